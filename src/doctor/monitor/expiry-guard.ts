/** Keeps a broker from acknowledging records that a life-cycle rule of its buckets would delete (ADR 19). */
import type { Env } from '../../../storage/env.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import type { ObjectStore } from '../../../storage/objects/object-store.ts'
import { retry } from '../../../storage/tasks/retry.ts'
import { checkExpiry } from '../expiry.ts'
import type { Expiry } from '../expiry.ts'
import { RULES_MS, SETTLED_MS } from './checks.ts'
import type { StoreCheck, StoreFinding } from './store-monitor.ts'

/** Records are refused from this long before the first deletion. */
const WEEK_MS = 7 * 86_400_000
/** While records are refused, the removal of the rule is noticed after this time. */
const REFUSING_MS = 20_000
const REFUSAL = 'a lifecycle rule of the bucket would delete the records: run bayou doctor, and remove the rule'

/** A new cluster would begin under a rule that deletes it. */
export class ExpiringStoreError extends Error {
  override readonly name = 'ExpiringStoreError'
}

export class ExpiryGuard implements StoreCheck {
  readonly freshMs = 10_000
  /** Why records are refused; null if they are not. */
  refusal: string | null = null
  readonly #stores: readonly (readonly [ObjectStore, subject: string])[]
  readonly #env: Env
  #hasRun = false

  constructor(stores: readonly (readonly [ObjectStore, subject: string])[], env: Env) {
    this.#stores = stores
    this.#env = env
  }

  /** Throws ExpiringStoreError if the cluster is new and a rule will delete its objects within a year. */
  async start(isNewCluster: boolean): Promise<void> {
    const expiries = await retry(this.#env, () => this.#check(), { attempts: 3 }).catch((error: unknown) => {
      // The monitor repeats the check within seconds, and reports its failure.
      if (error instanceof StoreError) return []
      throw error
    })
    const harmful = expiries.find(({ finding }) => finding.severity === 'error')?.finding
    if (isNewCluster && harmful !== undefined)
      throw new ExpiringStoreError(`the store cannot be used: ${harmful.message} ${harmful.advice}`)
  }

  isDue(sinceMs: number): boolean {
    return sinceMs >= (!this.#hasRun ? SETTLED_MS : this.refusal === null ? RULES_MS : REFUSING_MS)
  }

  async run(): Promise<StoreFinding[]> {
    const expiries = await this.#check()
    this.#hasRun = true
    return expiries.map(({ finding, fromMs }) =>
      this.#isNear(fromMs) ? { ...finding, message: `${finding.message} Brokers refuse new records until the rule is removed.` } : finding,
    )
  }

  async #check(): Promise<Expiry[]> {
    const expiries: Expiry[] = []
    for (const [store, subject] of this.#stores)
      for (const one of await checkExpiry(store, this.#env.clock.now())) expiries.push({ ...one, finding: { ...one.finding, subject } })
    this.refusal = expiries.some(({ fromMs }) => this.#isNear(fromMs)) ? REFUSAL : null
    return expiries
  }

  #isNear(fromMs = Infinity): boolean {
    return fromMs - this.#env.clock.now() < WEEK_MS
  }
}
