/**
 * Decides who may do what, by the rules of Kafka's StandardAuthorizer: super users may do everything; an ACL that denies counts more than
 * one that allows; some operations imply others; without any ACL for a resource, `allow.everyone.if.no.acl.found` decides.
 */
import { clusterName, everyone, operations, resourceTypes, wildcard } from './acls.ts'
import type { AclEntry, Operation, ResourcePattern, ResourceType } from './acls.ts'
import { includes, parseNetwork } from './acl-hosts.ts'
import type { Network } from './acl-hosts.ts'
import { principalText } from './principal.ts'
import type { Principal } from './principal.ts'
import type { TopicId } from '../../storage/types.ts'
import { derivedClientAt, derivedIdOf } from './derived-clients.ts'

export type AclEntries = ReadonlyMap<ResourcePattern, readonly AclEntry[]>

export interface AuthorizerOptions {
  /** `User:alice` */
  readonly superUsers: ReadonlySet<string>
  readonly allowIfNoAcl: boolean
  /** Returns the ACLs in force. If it returns a different object than before, they may have changed. */
  acls(): AclEntries
  topicNameOf?(id: TopicId): string | undefined
}

/** What the client that runs a derived topic may do without an ACL: use its group and its transactions, and read that topic. */
type Own = (operation: Operation, type: ResourceType, name: string) => boolean

/** For an operation, the other operations whose ALLOW entries allow it too. */
const impliedBy: Readonly<Partial<Record<Operation, readonly Operation[]>>> = {
  DESCRIBE: ['READ', 'WRITE', 'DELETE', 'ALTER'],
  DESCRIBE_CONFIGS: ['ALTER_CONFIGS'],
}

/** Cache limits: the number of clients, and the number of decisions per client. A cache that reaches its limit is cleared. */
const accessesMax = 500
const decisionsMax = 500
/** Decisions about longer names are not remembered: names of 32 KiB would fill the heap. */
const rememberedLengthMax = 128

export class Authorizer {
  readonly #options: AuthorizerOptions
  /** By user, then by host. A joined key would have to be built and hashed for each request. */
  readonly #accesses = new Map<string, Map<string, Access>>()
  #accessCount = 0
  #acls: AclEntries | null = null
  #index = new AclIndex(new Map())
  #version = 0

  constructor(options: AuthorizerOptions) {
    this.#options = options
  }

  /** Returns what a client may do. The result is valid for one request. `host` is the client's address, with or without a leading slash. */
  accessOf(principal: Principal, host: string): Access {
    this.#readAcls()
    if (principal.type === 'Broker') return new Access(this.#index, principalText(principal), host, true, true)
    const known = this.#accesses.get(principal.name)?.get(host)
    if (known !== undefined) return known
    if (++this.#accessCount % accessesMax === 0) this.#accesses.clear()
    const text = principalText(principal)
    const { superUsers, allowIfNoAcl } = this.#options
    const derived = derivedClientAt(host)
    const address = (derived?.ownerHost ?? host).replace(/^\//, '')
    const own: Own | null =
      derived &&
      ((operation, type, name) =>
        type === 'TOPIC'
          ? (operation === 'READ' || operation === 'DESCRIBE') && name === this.#options.topicNameOf?.(derived.topicId)
          : (type === 'GROUP' || type === 'TRANSACTIONAL_ID') && name === derivedIdOf(derived.topicId))
    const access = new Access(this.#index, text, address, superUsers.has(text), allowIfNoAcl, own)
    this.#accesses.set(principal.name, (this.#accesses.get(principal.name) ?? new Map<string, Access>()).set(host, access))
    return access
  }

  /** Selects the topics that a client may describe. The result can be kept: it always goes by the ACLs in force. */
  visibleTopics(principal: Principal, host: string): { readonly version: number; select(names: readonly string[]): readonly string[] } {
    this.#readAcls()
    return {
      version: this.#version,
      select: names => {
        const access = this.accessOf(principal, host)
        return names.filter(name => access.can('DESCRIBE', 'TOPIC', name))
      },
    }
  }

  #readAcls(): void {
    const acls = this.#options.acls()
    if (acls === this.#acls) return
    this.#acls = acls
    this.#index = new AclIndex(acls)
    this.#version++
    this.#accesses.clear()
  }
}

/** What one principal may do from one host. */
export class Access {
  readonly #index: AclIndex
  readonly #principal: string
  readonly #host: string
  /** Parsed when the first ACL with a host needs it. */
  #address: Network | null | undefined
  readonly #isSuper: boolean
  readonly #allowIfNoAcl: boolean
  readonly #own: Own | null
  /** Decisions by operation and type, then by name. */
  readonly #decisions = new Map<number, Map<string, boolean>>()
  readonly #decisionsOnAny = new Map<number, boolean>()
  #count = 0

  constructor(index: AclIndex, principal: string, host: string, isSuper: boolean, allowIfNoAcl: boolean, own: Own | null = null) {
    this.#own = own
    this.#index = index
    this.#principal = principal
    this.#host = host
    this.#isSuper = isSuper
    this.#allowIfNoAcl = allowIfNoAcl
  }

  can(operation: Operation, type: ResourceType, name: string = clusterName): boolean {
    if (this.#isSuper || this.#own?.(operation, type, name) === true) return true
    if (name.length > rememberedLengthMax) return this.#decide(operation, type, name)
    const kind = kindOf(operation, type)
    const byName = this.#decisions.getOrInsertComputed(kind, () => new Map())
    const known = byName.get(name)
    if (known !== undefined) return known
    if (++this.#count > decisionsMax) {
      this.#decisions.clear()
      this.#count = 0
    }
    const decision = this.#decide(operation, type, name)
    byName.set(name, decision)
    return decision
  }

  /** Whether an ACL denies the operation. It may be refused without one, for lack of an ACL that allows it. */
  isDenied(operation: Operation, type: ResourceType, name: string): boolean {
    const denies = (entry: AclEntry): boolean =>
      entry.permission === 'DENY' && (entry.operation === operation || entry.operation === 'ALL') && this.#concerns(entry)
    return !this.#isSuper && this.#index.entriesFor(type, name).some(entries => entries.some(denies))
  }

  /** Whether the operation is allowed on at least one resource of the type, existing or not (KIP-679). */
  canAny(operation: Operation, type: ResourceType): boolean {
    const kind = kindOf(operation, type)
    return this.#decisionsOnAny.getOrInsertComputed(kind, () => this.#decideOnAny(operation, type))
  }

  #decideOnAny(operation: Operation, type: ResourceType): boolean {
    // As in Kafka, try an arbitrary name first: it passes if the client may use every resource, or any resource that has no ACL.
    if (this.can(operation, type, 'hardcode')) return true
    const denied: ResourcePattern[] = []
    const allowed: ResourcePattern[] = []
    for (const [pattern, entries] of this.#index.ofType(type)) {
      for (const entry of entries) {
        if (!this.#concerns(entry) || (entry.operation !== operation && entry.operation !== 'ALL')) continue
        ;(entry.permission === 'DENY' ? denied : allowed).push(pattern)
      }
    }
    const isAll = ({ pattern, name }: ResourcePattern): boolean => pattern === 'LITERAL' && name === wildcard
    if (denied.some(isAll)) return false
    // A pattern counts unless a denied one includes all of it.
    return allowed.some(
      own =>
        isAll(own) ||
        !denied.some(other =>
          other.pattern === 'PREFIXED' ? own.name.startsWith(other.name) : own.pattern === 'LITERAL' && own.name === other.name,
        ),
    )
  }

  /** The operations that are allowed as a bit field (KIP-430). */
  allowed(candidates: readonly Operation[], type: ResourceType, name?: string): number {
    return candidates.reduce((field, operation) => (this.can(operation, type, name) ? field | (1 << operations[operation]) : field), 0)
  }

  #decide(operation: Operation, type: ResourceType, name: string): boolean {
    const implying = impliedBy[operation] ?? []
    let isAllowed = false
    let isNamed = false
    for (const entries of this.#index.entriesFor(type, name)) {
      for (const entry of entries) {
        isNamed = true
        if (!this.#concerns(entry)) continue
        const isSame = entry.operation === operation || entry.operation === 'ALL'
        if (entry.permission === 'DENY') {
          if (isSame) return false
        } else if (isSame || implying.includes(entry.operation)) isAllowed = true
      }
    }
    return isAllowed || (!isNamed && this.#allowIfNoAcl)
  }

  #concerns({ principal, host }: AclEntry): boolean {
    if (principal !== this.#principal && principal !== everyone) return false
    if (host === wildcard || host === this.#host) return true
    const network = this.#index.networkOf(host)
    this.#address ??= parseNetwork(this.#host)
    return network !== null && this.#address !== null && includes(network, this.#address)
  }
}

function kindOf(operation: Operation, type: ResourceType): number {
  return (operations[operation] << 8) | resourceTypes[type]
}

type Entries = readonly AclEntry[]

/** Finds the ACLs of a resource without looking at those of others. */
class AclIndex {
  readonly #literal = new Map<ResourceType, Map<string, Entries>>()
  readonly #prefixed = new Map<ResourceType, { readonly byPrefix: Map<string, Entries>; readonly lengths: Set<number> }>()
  readonly #networks = new Map<string, Network | null>()
  readonly #acls: AclEntries

  constructor(acls: AclEntries) {
    this.#acls = acls
    for (const [{ type, pattern, name }, entries] of acls) {
      if (pattern === 'LITERAL') {
        this.#literal.getOrInsertComputed(type, () => new Map()).set(name, entries)
      } else {
        const prefixed = this.#prefixed.getOrInsertComputed(type, () => ({ byPrefix: new Map(), lengths: new Set() }))
        prefixed.byPrefix.set(name, entries)
        prefixed.lengths.add(name.length)
      }
    }
  }

  networkOf(host: string): Network | null {
    return this.#networks.getOrInsertComputed(host, () => parseNetwork(host))
  }

  *ofType(wanted: ResourceType): Generator<readonly [ResourcePattern, Entries]> {
    for (const item of this.#acls) if (item[0].type === wanted) yield item
  }

  *entriesFor(type: ResourceType, name: string): Generator<Entries> {
    const literal = this.#literal.get(type)
    const named = literal?.get(name)
    if (named !== undefined) yield named
    const all = name === wildcard ? undefined : literal?.get(wildcard)
    if (all !== undefined) yield all
    const prefixed = this.#prefixed.get(type)
    if (prefixed === undefined) return
    for (const length of prefixed.lengths) {
      const entries = length <= name.length ? prefixed.byPrefix.get(name.slice(0, length)) : undefined
      if (entries !== undefined) yield entries
    }
  }
}
