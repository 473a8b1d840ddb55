/**
 * Limits what clients use of the broker: bytes that they produce and consume, processor time, and changes of partitions. A client that
 * exceeds a quota gets its response at once, with the time for which it has to pause, and the broker reads nothing from it until then
 * (KIP-219), also on a new connection. Without quotas nothing is measured.
 */
import type { Clock } from '../../storage/env.ts'
import { clientQuotaKeys, entityText } from './quota-entity.ts'
import type { ClientQuotaKey, QuotaTable } from './quota-entity.ts'
import { TokenBucket, WindowedRate } from './rates.ts'
import type { Windows } from './rates.ts'

export interface QuotaClient {
  readonly principal: { readonly name: string }
  readonly clientId: string | null
}

/** What one request has used: bytes, and for `request_percentage` hundredths of a second of processor time. */
export type Use = Readonly<Partial<Record<MeasuredKey, number>>>

type MeasuredKey = Exclude<ClientQuotaKey, 'controller_mutation_rate'>

export interface ClientQuotasOptions {
  readonly clock: Clock
  /** Returns all quotas, and the same object until they change. */
  readonly table: () => QuotaTable
  readonly windows: Windows
  readonly mutationWindows: Windows
}

/** The message of THROTTLING_QUOTA_EXCEEDED. */
export const QUOTA_EXCEEDED = 'The throttling quota has been exceeded.'

/** The quotas of one client. Clients that share a quota share what they have used. */
interface Limits {
  readonly measured: readonly { readonly key: MeasuredKey; readonly perSecond: number; readonly rate: WindowedRate }[]
  readonly mutations: { readonly perSecond: number; readonly bucket: TokenBucket } | null
}

/** The longest pause that a response can name. */
const pauseMsMax = 2_147_483_647
/** Maximum number of clients that are tracked. Beyond it, idle ones are forgotten first, and then the oldest. */
const clientsMax = 10_000

export class ClientQuotas {
  readonly #options: ClientQuotasOptions
  #table: QuotaTable = new Map()
  #isActive = false
  readonly #limits = new Map<string, Limits>()
  /** Usage, by quota key and the set of clients that share the quota. It outlives changes of the quotas. */
  readonly #rates = new Map<string, WindowedRate>()
  readonly #buckets = new Map<string, TokenBucket>()

  constructor(options: ClientQuotasOptions) {
    this.#options = options
  }

  /** Whether any client has a quota. */
  get isActive(): boolean {
    const table = this.#options.table()
    if (table !== this.#table) {
      this.#table = table
      this.#isActive = [...table.values()].some(limits => clientQuotaKeys.some(key => limits[key] !== undefined))
      this.#limits.clear()
    }
    return this.#isActive
  }

  /** Counts what a request has used, and returns for how many milliseconds the client has to pause. */
  charge(client: QuotaClient, use: Use): number {
    if (!this.isActive) return 0
    const { clock, windows } = this.#options
    let pauseMs = 0
    for (const { key, perSecond, rate } of this.#limitsOf(client).measured) {
      const amount = use[key]
      if (amount === undefined) continue
      const nowMs = clock.monotonic()
      // As in Kafka, the pause for `request_percentage` is capped at one window, so that a client with slow requests can still send
      // heartbeats.
      const ms = Math.min(rate.use(amount, perSecond, nowMs), key === 'request_percentage' ? windows.ms : Infinity)
      rate.pause(ms, perSecond, nowMs)
      pauseMs = Math.max(pauseMs, ms)
    }
    return Math.min(Math.round(pauseMs), pauseMsMax)
  }

  /** Returns how many milliseconds are left of the pauses that the client, or one that shares its quota, got because of this quota. */
  owedMs(client: QuotaClient, key: ClientQuotaKey): number {
    if (!this.isActive) return 0
    const { measured, mutations } = this.#limitsOf(client)
    const limit = measured.find(one => one.key === key)
    const nowMs = this.#options.clock.monotonic()
    const ms =
      key === 'controller_mutation_rate' ? mutations?.bucket.waitMs(mutations.perSecond, nowMs) : limit?.rate.owedMs(limit.perSecond, nowMs)
    return Math.min(Math.round(ms ?? 0), pauseMsMax)
  }

  /** The most bytes that a client can fetch at once without having to pause, if it has fetched nothing before. */
  fetchBytesMax(client: QuotaClient): number {
    if (!this.isActive) return Infinity
    const { windows } = this.#options
    const limit = this.#limitsOf(client).measured.find(({ key }) => key === 'consumer_byte_rate')
    return limit === undefined ? Infinity : Math.max(1, (limit.perSecond * (windows.count - 1) * windows.ms) / 1000)
  }

  /** The quota for a request that creates or deletes partitions (KIP-599). `isStrict`: its changes can be refused one by one. */
  mutations(client: QuotaClient, isStrict: boolean): MutationQuota {
    const limit = this.isActive ? this.#limitsOf(client).mutations : null
    return new MutationQuota(limit, isStrict, this.#options.clock)
  }

  #limitsOf(client: QuotaClient): Limits {
    const user = client.principal.name
    const clientId = client.clientId ?? ''
    const key = `${user.length} ${user}${clientId}`
    let limits = this.#limits.get(key)
    if (limits === undefined) {
      if (Math.max(this.#limits.size, this.#rates.size, this.#buckets.size) >= clientsMax) this.#forgetClients()
      limits = this.#findLimits(user, clientId)
      this.#limits.set(key, limits)
    }
    return limits
  }

  #findLimits(user: string, clientId: string): Limits {
    const { windows, mutationWindows } = this.#options
    const measured = []
    let mutations: Limits['mutations'] = null
    const quotas = levels(user, clientId).flatMap(({ entity, sharedBy }) => {
      const limits = this.#table.get(entity)
      return limits === undefined ? [] : [{ limits, sharedBy }]
    })
    for (const key of clientQuotaKeys) {
      const found = quotas.find(({ limits }) => limits[key] !== undefined)
      if (found === undefined) continue
      const perSecond = found.limits[key]!
      const name = `${key} ${found.sharedBy}`
      if (key === 'controller_mutation_rate') {
        mutations = { perSecond, bucket: this.#buckets.getOrInsertComputed(name, () => new TokenBucket(mutationWindows)) }
      } else measured.push({ key, perSecond, rate: this.#rates.getOrInsertComputed(name, () => new WindowedRate(windows)) })
    }
    return { measured, mutations }
  }

  #forgetClients(): void {
    const nowMs = this.#options.clock.monotonic()
    this.#limits.clear()
    for (const [name, rate] of this.#rates) if (rate.isForgotten(nowMs)) this.#rates.delete(name)
    for (const known of [this.#rates, this.#buckets]) {
      for (const name of known.keys()) {
        if (known.size <= clientsMax / 2) break
        known.delete(name)
      }
    }
  }
}

/** The quota for changes of partitions, during one request. */
export class MutationQuota {
  readonly #limit: Limits['mutations']
  readonly #isStrict: boolean
  readonly #clock: Clock
  #throttleTimeMs = 0

  constructor(limit: Limits['mutations'], isStrict: boolean, clock: Clock) {
    this.#limit = limit
    this.#isStrict = isStrict
    this.#clock = clock
  }

  /** For how many milliseconds the client has to pause after this request. */
  get throttleTimeMs(): number {
    return this.#throttleTimeMs
  }

  /** Counts a change of so many partitions. Returns false if it has to be refused. */
  take(partitions: number): boolean {
    if (this.#limit === null) return true
    const { perSecond, bucket } = this.#limit
    const waitMs = bucket.waitMs(perSecond, this.#clock.monotonic())
    if (waitMs > 0 && this.#isStrict) {
      this.#throttleTimeMs = Math.min(Math.ceil(waitMs), pauseMsMax)
      return false
    }
    bucket.take(partitions, perSecond, this.#clock.monotonic())
    if (!this.#isStrict) this.#throttleTimeMs = Math.min(Math.ceil(bucket.waitMs(perSecond, this.#clock.monotonic())), pauseMsMax)
    return true
  }

  /** Takes back a change that was not made. */
  giveBack(partitions: number): void {
    if (this.#limit !== null) this.#limit.bucket.take(-partitions, this.#limit.perSecond, this.#clock.monotonic())
  }
}

/**
 * Returns the entities whose quotas may apply to a client, in order of precedence. `sharedBy` names the set of clients that share each
 * quota.
 */
function levels(user: string, clientId: string): readonly { readonly entity: string; readonly sharedBy: string }[] {
  const both = entityText({ user, 'client-id': clientId })
  const [userAlone, clientAlone] = [entityText({ user }), entityText({ 'client-id': clientId })]
  return [
    { entity: both, sharedBy: both },
    { entity: entityText({ user, 'client-id': null }), sharedBy: both },
    { entity: userAlone, sharedBy: userAlone },
    { entity: entityText({ user: null, 'client-id': clientId }), sharedBy: both },
    { entity: entityText({ user: null, 'client-id': null }), sharedBy: both },
    { entity: entityText({ user: null }), sharedBy: userAlone },
    { entity: clientAlone, sharedBy: clientAlone },
    { entity: entityText({ 'client-id': null }), sharedBy: clientAlone },
  ]
}
