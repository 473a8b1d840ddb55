/** The connected clients that have asked for a topic with automatic creation allowed. They would create it again after its deletion. */
import type { TopicId } from '../../storage/types.ts'
import type { Authorizer } from '../security/authorizer.ts'
import type { Principal } from '../security/principal.ts'

interface Request {
  readonly principal: Principal
  readonly clientHost: string
  readonly clientId: string | null
  /** Null for a request from inside the broker. */
  readonly connection: object | null
  /** Aborted when the connection closes. */
  readonly signal: AbortSignal
}

export interface AutoCreator {
  readonly clientId: string
  readonly host: string
}

interface Client extends AutoCreator {
  readonly topics: Set<TopicId>
  /** Whether the ACLs allow it now. */
  mayCreate(name: string): boolean
}

/** Further pairs of a connection and a topic are not noted. */
const NOTES_MAX = 200_000
const ID_LENGTH_MAX = 100

export class AutoCreators {
  /** By the signal of the connection. */
  readonly #clients = new Map<AbortSignal, Client>()
  #notes = 0

  note(topic: TopicId, { connection, signal, principal, clientHost, clientId }: Request, authorizer: Authorizer | null): void {
    if (connection === null || signal.aborted || this.#notes === NOTES_MAX) return
    const { topics } = this.#clients.getOrInsertComputed(signal, () => {
      signal.addEventListener('abort', () => this.#forget(signal))
      return {
        clientId: (clientId ?? '').slice(0, ID_LENGTH_MAX),
        host: clientHost.replace(/^\//, ''),
        topics: new Set(),
        mayCreate(name) {
          const access = authorizer?.accessOf(principal, clientHost)
          return access === undefined || access.can('CREATE', 'CLUSTER') || access.can('CREATE', 'TOPIC', name)
        },
      }
    })
    if (topics.size < topics.add(topic).size) this.#notes++
  }

  of({ id, name }: { readonly id: TopicId; readonly name: string }): AutoCreator[] {
    const found = [...this.#clients.values()].filter(client => client.topics.has(id) && client.mayCreate(name))
    return found.map(({ clientId, host }) => ({ clientId, host }))
  }

  #forget(signal: AbortSignal): void {
    this.#notes -= this.#clients.get(signal)!.topics.size
    this.#clients.delete(signal)
  }
}
