/**
 * Decides when a step of maintenance runs. A table runs one step at a time, so its jobs never rewrite the same files concurrently. Steps of
 * different tables run concurrently, within the budget of threads and bytes; waiting for the store holds up no other table.
 *
 * Erasure and deletion are urgent. They wait only for the step that their table has begun, which then becomes urgent too.
 */
import { mergedBytesMax } from '../delta/file-weight.ts'
import type { Clock } from '../env.ts'
import { Allowance } from '../tasks/allowance.ts'
import type { Claim } from '../tasks/allowance.ts'
import type { Scope } from '../tasks/scope.ts'
import { Serial } from '../tasks/serial.ts'
import { BulkTurns } from './bulk-turns.ts'

/** Maximum number of tables that run a step at once. Each may hold a part of its log in memory. */
const TABLES_AT_ONCE = 16
/** Bytes for small rewrites, in addition to one rewrite of the largest size per thread. */
const SPARE_BYTES = 16 * 1024 * 1024
/**
 * For this long after producers had to wait or a consumer was catching up, large merges run only in the maintenance pass of each minute.
 */
const GIVE_WAY_MS = 10_000
/**
 * Maintenance yields to consumers that are catching up for at most this long; after that they are taken to read at their own pace. One pass
 * a minute would not keep up with a busy topic.
 */
const CATCH_UP_MS_MAX = 60_000

export interface BudgetLimits {
  /** Parquet jobs of maintenance that run at once. Default 1. */
  readonly threads?: number
  /** Bytes of memory for the keys of all passes of compaction by key. If absent, no topic is compacted. */
  readonly keyBytesMax?: number
  /** The size that merges aim at, until the store refuses a merged file as too large. Default `mergedBytesMax`. */
  readonly mergedBytes?: number
}

/** The maintenance that is due and not done, over all tables. */
export interface MaintenanceBacklog {
  /** Each shard of a split topic counts as one. */
  readonly tables: number
  /** Age of the oldest step; 0 if there is none. */
  readonly lagMs: number
  /** The topic of that step. */
  readonly topic: string | null
}

interface ScheduledShard {
  readonly name: string
  readonly scope: Scope
}

interface DueWork {
  readonly sinceMs: number
  readonly shard: ScheduledShard
}

function oldestOf(all: Iterable<DueWork>): DueWork | undefined {
  let oldest: DueWork | undefined
  for (const work of all) if (oldest === undefined || work.sinceMs < oldest.sinceMs) oldest = work
  return oldest
}

/** What the maintenance of all tables shares. */
export class MaintenanceBudget {
  readonly tables = new Allowance(TABLES_AT_ONCE)
  readonly threads: Allowance
  /** A bulk merge may take a minute, so it does not hold one of `threads`, for which the short jobs of all tables wait. */
  readonly bulkTurns: BulkTurns
  /** Memory for the files that are being rewritten: their successors are built in memory. */
  readonly bytes: Allowance
  /** Memory for the passes of compaction by key, which keep it from one step to the next. */
  readonly passBytes: Allowance
  /** Updated by the schedulers: all work that is due, and the schedulers that have such work. */
  readonly due = { work: new Set<DueWork>(), tables: new Set<TableScheduler>() }
  /** The size that merges and compaction by key aim at. It is halved whenever the store refuses a merged file as too large. */
  mergedBytes: number
  #givesWayUntilMs = -Infinity
  /** Times of the first and the last read of the current period in which consumers have been catching up without a pause. */
  readonly #catchUp = { firstMs: -Infinity, lastMs: -Infinity }

  constructor({ threads = 1, keyBytesMax = 0, mergedBytes = mergedBytesMax }: BudgetLimits) {
    this.mergedBytes = mergedBytes
    this.threads = new Allowance(threads)
    this.bulkTurns = new BulkTurns(threads)
    this.bytes = new Allowance(threads * mergedBytesMax + SPARE_BYTES)
    this.passBytes = new Allowance(keyBytesMax + SPARE_BYTES)
  }

  /** To be called when a producer has to wait. Postpones large merges, which would compete with it for CPU and the store. */
  giveWay(nowMs: number): void {
    this.#givesWayUntilMs = nowMs + GIVE_WAY_MS
  }

  /** To be called when a consumer keeps reading from the store. */
  giveWayToConsumer(nowMs: number): void {
    const catchUp = this.#catchUp
    if (nowMs - catchUp.lastMs > GIVE_WAY_MS) catchUp.firstMs = nowMs
    catchUp.lastMs = nowMs
    if (nowMs + GIVE_WAY_MS <= catchUp.firstMs + CATCH_UP_MS_MAX) this.giveWay(nowMs)
  }

  givesWay(nowMs: number): boolean {
    return nowMs < this.#givesWayUntilMs
  }

  backlog(nowMs: number): MaintenanceBacklog {
    const oldest = oldestOf(this.due.work)
    return { tables: this.due.tables.size, lagMs: Math.max(0, nowMs - (oldest?.sinceMs ?? nowMs)), topic: oldest?.shard.name ?? null }
  }
}

/** Schedules the steps of one table. A call that waits for the budget rejects when the scope is closed. */
export class TableScheduler {
  readonly #budget: MaintenanceBudget
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #shard: ScheduledShard
  readonly #steps = new Serial()
  readonly #urgent = new Set<Promise<unknown>>()
  readonly #claims = new Set<Claim>()
  /** The work that is due and not done. */
  readonly #due = new Set<DueWork>()
  readonly #behind = new Map<object, DueWork>()

  constructor(budget: MaintenanceBudget, clock: Pick<Clock, 'monotonic'>, shard: ScheduledShard) {
    this.#budget = budget
    this.#clock = clock
    this.#shard = shard
    // A step may still run after the shard has left this broker, but then no longer counts as backlog.
    shard.scope.defer(async () => this.#due.forEach(work => this.#forget(work)))
  }

  /** Age of the oldest step that is due and not done; 0 if there is none. */
  get lagMs(): number {
    const oldest = oldestOf(this.#due)
    return oldest === undefined ? 0 : Math.max(0, this.#clock.monotonic() - oldest.sinceMs)
  }

  /** Runs a task as a step, after those that were asked for before. It must not wait for another step of the table. */
  step<T>(task: () => Promise<T>): Promise<T> {
    return this.whileDue(this.#steps.run(() => this.holding(this.#budget.tables, 1, task)))
  }

  /** Until `work` has ended, the steps of the table are urgent. */
  async urgently<T>(work: () => Promise<T>): Promise<T> {
    const ended = Promise.withResolvers<void>()
    this.#urgent.add(ended.promise)
    for (const claim of this.#claims) claim.hurry()
    try {
      return await work()
    } finally {
      this.#urgent.delete(ended.promise)
      ended.resolve()
    }
  }

  /** Like `step`, but first waits for the urgent work in progress. It does not wait for later urgent work, which could starve it. */
  async ordinaryStep<T>(task: () => Promise<T>): Promise<T> {
    if (this.#urgent.size > 0) await this.whileDue(Promise.all(this.#urgent))
    return await this.step(task)
  }

  /** Counts a wait in `lagMs`. Settles as `waiting` does. */
  async whileDue<T>(waiting: Promise<T>): Promise<T> {
    if (this.#shard.scope.isClosed) return await waiting
    const work = this.#note(this.#clock.monotonic())
    try {
      return await waiting
    } finally {
      this.#forget(work)
    }
  }

  behindSinceMs(job: object): number | null {
    return this.#behind.get(job)?.sinceMs ?? null
  }

  /** Notes since when a job has work that it has not asked a step for yet; null if it has none. `lagMs` counts from then on. */
  setBehind(job: object, sinceMs: number | null): void {
    if (this.#behind.has(job)) this.#forget(this.#behind.get(job)!)
    if (sinceMs === null || this.#shard.scope.isClosed) this.#behind.delete(job)
    else this.#behind.set(job, this.#note(sinceMs))
  }

  #note(sinceMs: number): DueWork {
    const work = { sinceMs, shard: this.#shard }
    this.#due.add(work)
    this.#budget.due.work.add(work)
    this.#budget.due.tables.add(this)
    return work
  }

  #forget(work: DueWork): void {
    this.#due.delete(work)
    this.#budget.due.work.delete(work)
    if (this.#due.size === 0) this.#budget.due.tables.delete(this)
  }

  /** Claims an amount of the budget beyond one step. The caller waits for it between two steps, and releases it. */
  reserve(allowance: Allowance, amount: number): Claim {
    const claim = allowance.claim(amount, false, this.#shard.scope.signal)
    return { ...claim, granted: this.whileDue(claim.granted) }
  }

  /** Runs a part of a step with an amount of the budget. A task that holds bytes may ask for a thread, but not the reverse. */
  async holding<T>(allowance: Allowance, amount: number, task: () => Promise<T>): Promise<T> {
    const claim = allowance.claim(amount, this.#urgent.size > 0, this.#shard.scope.signal)
    this.#claims.add(claim)
    try {
      await claim.granted
      return await task()
    } finally {
      this.#claims.delete(claim)
      claim.release()
    }
  }
}
