/** The audit log: which client was denied what, changed what, or got credentials for a table. */
import type { Clock } from '../../storage/env.ts'
import { RateLimiter } from '../logging/logging.ts'
import type { Logger } from '../logging/logging.ts'
import { clusterName } from './acls.ts'
import type { Operation, ResourceType } from './acls.ts'
import { peerBroker, principalText } from './principal.ts'
import type { Principal } from './principal.ts'

export interface AuditedClient {
  readonly principal: Principal
  readonly clientHost: string
  readonly clientId: string | null
}

/** A request that was denied by ACLs or by a setting. `route` is set for an HTTP request. */
export type Denial = { readonly api: string; readonly route?: string } & (
  | {
      readonly operation: Operation
      readonly type: ResourceType
      /** Undefined for the cluster. */
      readonly name: string | undefined
      readonly subject?: string
    }
  | { readonly setting: string }
)

/**
 * `allowed` lists changes such as `CREATE TOPIC orders`. Other fields are logged as they are, such as `count` if the list is incomplete.
 */
export type Changes = { readonly api: string; readonly allowed: readonly string[] } & Readonly<Record<string, unknown>>

/** What identifies credentials for a table. It has nothing secret. */
export interface VendedCredentials {
  readonly location: string
  readonly accessKeyId: string
  readonly expiresAt: string
}

/** Longest client id and name of a resource in a line. Clients choose both. */
const textLengthMax = 300
/** Token bucket for `offsetsSet`: a connection may log this many lines per group, and regains one every `RESET_MS`. */
const RESET_LINES = 20
const RESET_MS = 600_000
const RESETS_MAX = 10_000
const CHANGES_PER_LINE = 100
/** The client of the changes that a broker makes for its own files and settings. */
const ownClient: AuditedClient = { principal: peerBroker, clientHost: '/127.0.0.1', clientId: null }

export class AuditLog {
  readonly #log: Logger
  readonly #clock: Clock
  readonly #denials: RateLimiter
  /** The token buckets of `offsetsSet`, by connection and group. `fullAtMs` is the time at which the bucket is full again. */
  readonly #resets = new Map<string, { fullAtMs: number; suppressed: number }>()

  constructor(log: Logger, clock: Clock) {
    this.#log = log
    this.#clock = clock
    this.#denials = new RateLimiter(clock)
  }

  /** Writes at most one line for each user and operation in ten seconds. Each route of the HTTP port counts apart. */
  denied(denial: Denial, client: AuditedClient): void {
    const admitted = this.#denials.admit(`${client.principal.name} ${denial.route ?? ''} ${'setting' in denial ? '' : denial.operation}`)
    if (admitted === null) return
    if ('setting' in denial) return this.#log.warn({ ...auditedClient(client), ...denial, ...admitted }, 'denied')
    const { type, name, ...fields } = denial
    this.#log.warn({ ...auditedClient(client), ...fields, resource: auditedResource(type, name), ...admitted }, 'denied')
  }

  /** Writes a line about changes that were allowed. */
  changed(changes: Changes, client: AuditedClient): void {
    this.#log.info({ ...auditedClient(client), ...changes }, 'administration')
  }

  /** Writes a line about a change of a topic that the broker has made for the declarations in `setting`. */
  topicDeclared(setting: string, operation: Operation, name: string): void {
    this.changed({ api: 'Apply', route: setting, allowed: [`${operation} ${auditedResource('TOPIC', name)}`] }, ownClient)
  }

  /** Names all users or ACLs that the file of `setting` has changed, with the message and the field that a client's change has. */
  fileChanged(setting: string, message: string, field: 'users' | 'acls', changes: readonly string[]): void {
    for (let first = 0; first < changes.length; first += CHANGES_PER_LINE) {
      const some = changes.slice(first, first + CHANGES_PER_LINE)
      this.#log.info({ ...auditedClient(ownClient), route: setting, [field]: some, count: some.length }, message)
    }
  }

  /** Writes a line about credentials that a client has got. */
  vended(fields: VendedCredentials & { readonly api: string; readonly resource: string }, client: AuditedClient): void {
    this.#log.info({ ...auditedClient(client), ...fields }, 'credentials')
  }

  /**
   * Writes a line about offsets that a client sets for a group of which it is no member. Consumers that assign partitions to themselves
   * commit in this way all the time, so after the first lines of a connection for a group, it gets one in ten minutes.
   */
  offsetsSet(api: string, group: string, client: AuditedClient & { readonly connectionId: string }): void {
    const resource = auditedResource('GROUP', group)
    const key = `${client.connectionId} ${resource}`
    const nowMs = this.#clock.monotonic()
    const last = this.#resets.get(key) ?? { fullAtMs: nowMs, suppressed: 0 }
    const fullAtMs = Math.max(last.fullAtMs, nowMs) + RESET_MS
    if (fullAtMs - nowMs > RESET_LINES * RESET_MS) return void last.suppressed++
    this.#resets.delete(key)
    if (this.#resets.size >= RESETS_MAX) this.#resets.delete(this.#resets.keys().next().value!)
    this.#resets.set(key, { fullAtMs, suppressed: 0 })
    const { suppressed } = last
    this.changed({ api, allowed: [`READ ${resource}`], change: 'offsets', ...(suppressed > 0 && { suppressed }) }, client)
  }
}

/** `TOPIC orders` */
export function auditedResource(type: ResourceType, name: string = clusterName): string {
  return `${type} ${name.slice(0, textLengthMax)}`
}

/** The fields of a line that identify the client. */
export function auditedClient({ principal, clientHost, clientId }: AuditedClient): object {
  return { principal: principalText(principal), client: clientHost, clientId: clientId?.slice(0, textLengthMax) ?? null }
}
