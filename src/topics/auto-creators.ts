/** The connected clients that have asked for a topic with automatic creation allowed. They would create it again after its deletion. */
import type { TopicId } from '../../storage/types.ts'
import type { RequestContext } from '../server/handler.ts'

export type AutoCreator = Pick<RequestContext, 'principal' | 'clientHost' | 'clientId'>

/** Further pairs of a connection and a topic are not noted. */
const NOTES_MAX = 200_000
const ID_LENGTH_MAX = 100

export class AutoCreators {
  /** By the signal of the connection. */
  readonly #clients = new Map<AbortSignal, AutoCreator & { readonly topics: Set<TopicId> }>()
  #notes = 0

  note(topic: TopicId, { connection, signal, principal, clientHost, clientId }: RequestContext): void {
    if (connection === null || signal.aborted || this.#notes === NOTES_MAX) return
    const { topics } = this.#clients.getOrInsertComputed(signal, () => {
      signal.addEventListener('abort', () => this.#forget(signal))
      return { principal, clientHost, clientId: clientId?.slice(0, ID_LENGTH_MAX) ?? null, topics: new Set() }
    })
    if (topics.size < topics.add(topic).size) this.#notes++
  }

  of(topic: TopicId): AutoCreator[] {
    return [...this.#clients.values()].filter(({ topics }) => topics.has(topic))
  }

  #forget(signal: AbortSignal): void {
    this.#notes -= this.#clients.get(signal)!.topics.size
    this.#clients.delete(signal)
  }
}
