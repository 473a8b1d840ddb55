/** The client of one request. The code that serves it asks `Caller` what the ACLs allow, and `Caller` writes the audit log. */
import type { SliceClock } from '../../storage/tasks/time-slices.ts'
import { TimeSlice } from '../../storage/tasks/time-slices.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import { topicByName } from '../../storage/journal/state.ts'
import { ownerOf } from '../quotas/shares.ts'
import type { Operation } from '../security/acls.ts'
import { auditedResource } from '../security/audit-log.ts'
import type { AuditLog, AuditedClient, VendedCredentials } from '../security/audit-log.ts'
import type { Authorizer } from '../security/authorizer.ts'
import type { Principal } from '../security/principal.ts'
import { ApiError } from '../contract/api-error.ts'
import type { Exposes, Permission } from './permission.ts'

export const CLIENT_ID = 'bayou-http'

/** A client that has authenticated as far as it has to. */
export interface Identity {
  readonly principal: Principal
  /** Set if the client may see the metrics and `/v1/topics` without an ACL. */
  readonly isMonitor?: true
  /** Set if the client has a token that the Kafka port accepts. */
  readonly isOAuth?: true
  /** Whether the user was deleted or has another password, or the token has expired. The gate then closes its open requests. */
  isRevoked(): boolean
  /** Issues a token for the Iceberg catalog (see `issueToken`). Only users with a password have this function. */
  readonly newToken?: () => string | null
}

export interface JournalReader {
  /** Polls the journal before a refusal, and resolves to whether it had new entries. Returns null if the budget for such polls is spent. */
  readBeforeRefusal(budget: string): Promise<boolean> | null
}

/** An operation on a resource. */
export interface Need {
  readonly operation: Operation
  readonly type: 'CLUSTER' | 'TOPIC' | 'GROUP' | 'TRANSACTIONAL_ID'
  /** Undefined for the cluster. */
  readonly name?: string | undefined
  /** Another resource of the type. An ACL that denies the operation on it counts too, but one that allows it does not. */
  readonly unlessDeniedOn?: string
  /** The subject of the registry for which the resource stands; null for the whole registry. */
  readonly subject?: string | null
  /** Set for monitoring figures, which a client whose identity has `isMonitor` may see without an ACL. */
  readonly isMonitoring?: true
}

export function onCluster(operation: Operation): Need {
  return { operation, type: 'CLUSTER' }
}

export function onTopic(operation: Operation, name: string): Need {
  return { operation, type: 'TOPIC', name }
}

/** The right to see the metrics of the cluster, or the offsets and the table of a topic in `/v1/topics`. */
export function toMonitor(topic?: string): Need {
  return { ...(topic === undefined ? onCluster('DESCRIBE') : onTopic('DESCRIBE', topic)), isMonitoring: true }
}

/** The parts of a started broker that access decisions need. */
export interface Authority {
  /** Null if all clients may do everything. */
  readonly authorizer: Authorizer | null
  readonly audit: AuditLog
  readonly journal: Journal
  readonly leaders: JournalReader
}

export interface CallerParts {
  readonly identity: Identity
  readonly address: string
  readonly permission: Permission
  /** The fields of the audit log that name the route. */
  readonly audited: { readonly api: string; readonly route: string }
  /** Null while the broker recovers. Users cannot authenticate until then. */
  readonly authority: Authority | null
  readonly clock: SliceClock
}

export class Caller implements AuditedClient {
  readonly clientId = CLIENT_ID
  readonly identity: Identity
  readonly principal: Principal
  readonly address: string
  readonly clientHost: string
  /** What `http.api` allows this caller. */
  readonly permission: Permission
  /** The account that the request is charged to in shared limits: the user, or the address of a client that has not authenticated. */
  readonly holder: string
  readonly isUser: boolean
  /** Whether ACLs have denied the caller something that it asked for by name. */
  wasDenied = false
  readonly #parts: CallerParts

  constructor(parts: CallerParts) {
    this.#parts = parts
    this.identity = parts.identity
    this.principal = parts.identity.principal
    this.address = parts.address.replace(/^::ffff:(?=\d+\.)/, '')
    this.clientHost = `/${this.address}`
    this.permission = parts.permission
    const owner = ownerOf(this.principal)
    this.isUser = owner !== undefined
    this.holder = owner === undefined ? this.clientHost : `User:${owner}`
  }

  /** Whether ACLs are in force. */
  get hasAcls(): boolean {
    return (this.#parts.authority?.authorizer ?? null) !== null
  }

  /** Returns whether the ACLs allow `need` at this address. It writes nothing to the audit log, so it suits filtering lists. */
  may({ operation, type, name, unlessDeniedOn, isMonitoring }: Need, principal = this.principal): boolean {
    if (isMonitoring === true && this.identity.isMonitor === true) return true
    const access = this.#parts.authority?.authorizer?.accessOf(principal, this.clientHost)
    if (access === undefined) return true
    return access.can(operation, type, name) && (unlessDeniedOn === undefined || !access.isDenied(operation, type, unlessDeniedOn))
  }

  /** As `may`, for at least one topic, whether it exists or not. */
  mayOnAnyTopic(operation: Operation): boolean {
    return this.#parts.authority?.authorizer?.accessOf(this.principal, this.clientHost).canAny(operation, 'TOPIC') ?? true
  }

  /** Returns whether the ACLs allow something that the client asked for by name. Unlike `may`, it writes a denial to the audit log. */
  isGranted(need: Need): boolean {
    if (this.may(need)) return true
    this.wasDenied = true
    const { operation, type, name, subject } = need
    this.#parts.authority?.audit.denied({ ...this.#parts.audited, operation, type, name, ...auditedSubject(subject) }, this)
    return false
  }

  /** Throws ApiError unless `isGranted(need)`. `what` names the action in the error message. */
  require(need: Need, what = 'this operation'): void {
    if (this.isGranted(need)) return
    const { operation, type, name, unlessDeniedOn, subject } = need
    if (subject !== undefined)
      throw new ApiError(403, 'SCHEMAS_NOT_ALLOWED', `User is denied: ${what} requires ${operation} on ${auditedResource(type, name)}.`)
    const message =
      name === undefined
        ? `cluster: ${what} requires ${operation} on the cluster`
        : `topic ${name}: ${what} requires ${operation} on the topic`
    const denial = unlessDeniedOn === undefined ? '' : `, and no ACL that denies ${operation} on ${unlessDeniedOn}`
    throw new ApiError(403, `${type}_AUTHORIZATION_FAILED`, message + denial, 'An administrator can grant this permission with an ACL.')
  }

  /** Returns whether `http.api` allows this. A refusal is written to the audit log. */
  isAllowed(exposes: Exposes): boolean {
    if (this.permission.allows(exposes)) return true
    this.#parts.authority?.audit.denied({ ...this.#parts.audited, setting: 'http.api' }, this)
    return false
  }

  /** Writes to the audit log that a change was allowed. As on the Kafka port, there is no such log without ACLs. */
  noteChange({ operation, type, name, subject }: Need): void {
    if (!this.hasAcls) return
    const allowed = [`${operation} ${auditedResource(type, name)}`]
    this.#parts.authority?.audit.changed({ ...this.#parts.audited, allowed, ...auditedSubject(subject) }, this)
  }

  /** Writes to the audit log that the caller has got credentials, also without ACLs: only this line ties the store's log to the user. */
  noteCredentials({ type, name }: Need, credentials: VendedCredentials): void {
    this.#parts.authority?.audit.vended({ ...this.#parts.audited, resource: auditedResource(type, name), ...credentials }, this)
  }

  /**
   * Returns the topic of this name, or else those whose names differ from it only in letter case. Internal topics and those that the caller
   * may not describe are treated as nonexistent.
   */
  async findTopic(name: string): Promise<TopicRecord[]> {
    const { journal } = this.#parts.authority!
    const isVisible = (topic: TopicRecord): boolean => !topic.internal && this.may(onTopic('DESCRIBE', topic.name))
    await journal.poll()
    const exact = topicByName(journal.state, name)
    if (exact !== null && isVisible(exact)) return [exact]
    const folded = name.toLowerCase()
    const timeSlice = new TimeSlice(this.#parts.clock)
    const alike: TopicRecord[] = []
    for (const topic of Array.from(journal.state.topics.values())) {
      if (topic.name.length === name.length && topic.name.toLowerCase() === folded) alike.push(topic)
      if (timeSlice.isOver) await timeSlice.next()
    }
    const visible = alike.filter(isVisible)
    if (visible.length === 0) this.isGranted(onTopic('DESCRIBE', (exact ?? alike[0])?.name ?? name))
    return visible
  }

  /** Returns the items for which the caller `may(needOf(item))`. It works in time slices. */
  async visible<T>(items: readonly T[], needOf: (item: T) => Need): Promise<T[]> {
    const timeSlice = new TimeSlice(this.#parts.clock)
    const kept: T[] = []
    for (const item of items) {
      if (this.may(needOf(item))) kept.push(item)
      if (timeSlice.isOver) await timeSlice.next()
    }
    return kept
  }
}

function auditedSubject(subject: string | null | undefined): { subject?: string } {
  return typeof subject === 'string' ? { subject: subject.slice(0, 1000) } : {}
}
