/**
 * Decides when topics are flushed. Each flush costs some requests, however little there is. So the first records after a pause are flushed
 * soon, and while only a little keeps coming, the interval doubles from flush to flush, up to that of the topic. If much is waiting, flushes
 * follow each other at the shortest interval or without a pause. Where requests are free, many rows count as much, however small they are.
 * One flush of a topic runs at a time, and a few over all topics. A topic without anything to flush costs nothing.
 */
import type { Env, Timer } from '../env.ts'
import { WORTHWHILE_FLUSH_BYTES } from '../flush-sizes.ts'
import type { ShardId } from '../types.ts'
import { Flusher } from './flusher.ts'
import type { FlusherDependencies, FlusherOptions } from './flusher.ts'
import { commitBytesMax, flushableBytes, unflushedBytes } from './table-position.ts'
import type { FlushedShard } from './table-position.ts'

export interface FlushOptions extends FlusherOptions {
  /** Topics that are flushed at once. */
  readonly topicsAtOnce: number
  /**
   * Shortest interval between two flushes of a topic with little to flush, milliseconds. If absent, the interval is always that of the
   * topic.
   */
  readonly intervalMinMs?: number
  /** So many rows make a flush worthwhile, like `WORTHWHILE_FLUSH_BYTES`, unless the topic has its own interval. If absent, only bytes do. */
  readonly worthwhileRows?: number
}

export interface FlushScheduleDependencies extends FlusherDependencies {
  readonly options: FlushOptions
  readonly queue: FlushQueue
}

/** The first batch after a pause waits this long for more batches to share its file, but at most `GATHER_PART` of the flush interval. */
const GATHER_MS = 50
const GATHER_PART = 0.1
/**
 * A flush of half a full commit is part of a bulk load. The load has ended if nothing arrives for as long as that flush took, and at least
 * for this time. The rest of the load is then flushed at once.
 */
const LOAD_PAUSE_MS = 100
/** After a late flush, the next one may start up to this much early. Otherwise one delay would shift the schedule permanently. */
const EARLY_MS = 250
/** Topics that are flushed right after a pause, per second. If more wake up at once, they are spread over time. */
const PROMPT_PER_SECOND = 8
/** Flushes that only their rows make worthwhile, per second. More busy topics take turns, so that producers do not pay for them (ADR 10). */
const FOR_ROWS_PER_SECOND = 4

/** Spreads events evenly over time. Allows a burst of one second's worth, so that a few that come together need not wait for each other. */
class Turns {
  readonly #stepMs: number
  #nextMs = -Infinity

  constructor(perSecond: number) {
    this.#stepMs = 1000 / perSecond
  }

  /** The time of the next free turn, which may be in the past. */
  peek(nowMs: number): number {
    return Math.max(this.#nextMs, nowMs - 1000)
  }

  take(nowMs: number): number {
    const turnMs = this.peek(nowMs)
    this.#nextMs = turnMs + this.#stepMs
    return turnMs
  }
}

/** What the schedules of all topics share. */
export class FlushQueue {
  /** The schedules with a pending flush, except those that wait after a failure. */
  readonly waiting = new Set<FlushSchedule>()
  readonly forRows = new Turns(FOR_ROWS_PER_SECOND)
  readonly #prompt = new Turns(PROMPT_PER_SECOND)

  /**
   * Starts the scheduled flushes of the topics that hold most of the waiting bytes. The other topics together hold less than half, and
   * flushing thousands of quiet topics would free little.
   */
  hurry(): void {
    const waiting = [...this.waiting]
    const bytes = waiting.reduce((sum, { bytesSinceStart }) => sum + bytesSinceStart, 0)
    for (const schedule of waiting) if (schedule.bytesSinceStart * 2 * waiting.length >= bytes) schedule.hurry()
  }

  /** Starts the scheduled flushes of these shards. */
  hurryShards(ids: ReadonlySet<ShardId>): void {
    for (const schedule of [...this.waiting].filter(({ shardId }) => ids.has(shardId))) schedule.hurry()
  }

  /** Returns how long a topic that wakes up waits for its flush. */
  afterPauseMs(env: Env, gatherMs: number, withinMs: number): number {
    const nowMs = env.clock.monotonic()
    const delayMs = Math.max(gatherMs, this.#prompt.peek(nowMs) - nowMs)
    if (delayMs > withinMs) return gatherMs + env.random() * (withinMs - gatherMs)
    this.#prompt.take(nowMs)
    return delayMs
  }
}

/** The flushes of one topic. */
export class FlushSchedule {
  readonly flusher: Flusher
  /** Bytes that became durable since the last flush began. Adding up all partitions for every batch would cost too much. */
  bytesSinceStart = 0
  readonly #shard: FlushedShard
  readonly #deps: FlushScheduleDependencies
  #rowsSinceStart = 0
  /** The topic's last turn in `FlushQueue.forRows`. It keeps a turn that has not come yet, so it never has two. */
  #turnMs = -Infinity
  #timer: Timer | null = null
  #dueAtMs = Infinity
  #running: Promise<void> | null = null
  /** When the last flush began, or up to {@link EARLY_MS} before that if it was late. */
  #lastStartMs = -Infinity
  /** Number of recent flushes with little in them. It decreases by one per flush interval of the topic. */
  #smallFlushes = 0
  /** The last flush failed or could take nothing, so the next one waits, however much arrives meanwhile. */
  #isResting = false
  /** When a batch became durable last. */
  #touchedMs = 0
  /** The pause that ends a load; Infinity unless the last flush was part of one. */
  #loadPauseMs = Infinity

  constructor(shard: FlushedShard, deps: FlushScheduleDependencies) {
    this.#shard = shard
    this.#deps = deps
    this.flusher = new Flusher(shard, deps, () => this.#flushedInRound())
    shard.scope.defer(async () => this.#disarm())
  }

  get shardId(): ShardId {
    return this.#shard.id
  }

  /** Notes that a batch became durable. Cheap if a flush is already scheduled. */
  touch(bytes = 0, rows = 0): void {
    const [hadManyBytes, hadManyRows] = [this.#hasManyBytes, this.#hasManyRows]
    this.bytesSinceStart += bytes
    this.#rowsSinceStart += rows
    if (bytes > 0) this.#touchedMs = this.#now()
    const gotManyRows = this.#hasManyRows && !hadManyRows
    if (gotManyRows && this.#turnMs <= this.#now()) this.#turnMs = this.#deps.queue.forRows.take(this.#now())
    if (this.#running !== null) return
    const { flushBytes, flushIntervalMs } = this.#shard.config
    const isMuch = this.bytesSinceStart >= flushBytes
    if (this.#timer !== null) {
      if (isMuch) this.hurry()
      else if (gotManyRows || (this.#hasManyBytes && !hadManyBytes)) this.advance()
      return
    }
    if (isMuch || flushableBytes(this.#shard) >= flushBytes) return this.#arm(0)
    const { intervalMs } = this
    const untilDueMs = this.#lastStartMs + intervalMs - this.#now()
    const gatherMs = Math.min(intervalMs * GATHER_PART, GATHER_MS)
    this.#arm(untilDueMs > gatherMs ? untilDueMs : this.#deps.queue.afterPauseMs(this.#deps.env, gatherMs, flushIntervalMs))
  }

  /**
   * The current time between two flushes, milliseconds. Durable records reach the table at most about this long after the previous flush.
   */
  get intervalMs(): number {
    const minMs = intervalMinMs(this.#shard, this.#deps.options)
    if (this.#hasManyBytes) return minMs
    const doubledMs = minMs * 2 ** Math.max(0, this.#smallFlushesAt(this.#now()) - 1)
    const untilTurnMs = this.#hasManyRows ? Math.max(minMs, this.#turnMs - this.#lastStartMs) : Infinity
    return Math.min(this.#shard.config.flushIntervalMs, doubledMs, untilTurnMs)
  }

  /** Moves a scheduled flush forward if it is due earlier now. To be called when the configuration of the topic has changed. */
  advance(): void {
    if (this.#timer === null || this.#isResting) return
    const waitMs = this.#untilNextMs()
    if (this.#now() + waitMs < this.#dueAtMs) this.#arm(waitMs)
  }

  /** Begins the scheduled flush. */
  hurry(): void {
    if (!this.#isResting && this.#dueAtMs > this.#now()) this.#arm(0)
  }

  /** Flushes once, or waits for the flush that runs, and schedules what came meanwhile. Never rejects. */
  async flushNow(): Promise<void> {
    const shard = this.#shard
    if (this.#running === null && !shard.scope.isClosed) {
      this.#disarm()
      this.#running = shard.scope
        .run(() => this.#flushOnce())
        .then(restMs => {
          this.#running = null
          this.#isResting = restMs > 0
          if (unflushedBytes(shard) > 0) this.#arm(Math.max(restMs, this.#untilNextMs()))
        })
    }
    await this.#running
  }

  /**
   * Called when the first shard of a split topic collects the flushes of all shards for one commit. Begins the next flush if it is due
   * within half an interval, so that the schedules of the shards synchronize. Returns whether the first shard should expect files from this
   * one.
   */
  async flushAlong(): Promise<boolean> {
    if (this.flusher.isCommitting) await this.#running
    if (this.flusher.needsRound) return false
    if (this.#timer !== null && !this.#isResting && this.#dueAtMs - this.#now() <= this.intervalMs / 2) void this.flushNow()
    return this.#running !== null
  }

  /** Flushes everything that is durable now, for an orderly stop. Resolves when that is done, or a flush has taken nothing. */
  async drain(): Promise<void> {
    // The flush that runs may have been planned before the last batches came.
    await this.#running
    for (let before = flushableBytes(this.#shard); before > 0; before = flushableBytes(this.#shard)) {
      await this.flushNow()
      if (flushableBytes(this.#shard) >= before) return
    }
  }

  /**
   * Called after a round, which flushes all shards of a split topic in one commit. The round counts as the flush that was scheduled.
   * Otherwise each shard would ask for a round of all of them in each interval.
   */
  #flushedInRound(): void {
    if (this.#running !== null) return
    this.#lastStartMs = this.#now()
    this.#loadPauseMs = Infinity
    this.bytesSinceStart = this.#rowsSinceStart = 0
    this.#isResting = false
    this.#shard.heldBack(this.flusher.heldBackBytes)
    this.#arm(this.#untilNextMs())
  }

  get #hasManyBytes(): boolean {
    return this.bytesSinceStart >= WORTHWHILE_FLUSH_BYTES
  }

  get #hasManyRows(): boolean {
    return this.#rowsSinceStart >= (this.#deps.options.worthwhileRows ?? Infinity) && this.#shard.config.hasLongFlushInterval !== true
  }

  #untilNextMs(): number {
    const bytes = this.flusher.readyBytes
    if (this.flusher.hasWrittenAhead || bytes >= this.#shard.config.flushBytes) return 0
    const intervalMs = bytes >= WORTHWHILE_FLUSH_BYTES ? intervalMinMs(this.#shard, this.#deps.options) : this.intervalMs
    return Math.max(0, this.#lastStartMs + intervalMs - this.#now())
  }

  #untilLoadEndsMs(): number {
    return this.#loadPauseMs - (this.#now() - this.#touchedMs)
  }

  #smallFlushesAt(nowMs: number): number {
    return this.#smallFlushes === 0 ? 0 : Math.max(0, this.#smallFlushes - (nowMs - this.#lastStartMs) / this.#shard.config.flushIntervalMs)
  }

  #now(): number {
    return this.#deps.env.clock.monotonic()
  }

  #arm(delayMs: number): void {
    if (this.#shard.scope.isClosed) return
    this.#disarm()
    this.#dueAtMs = this.#now() + delayMs
    const untilPauseMs = this.#isResting ? Infinity : Math.max(0, this.#untilLoadEndsMs())
    this.#timer = this.#deps.env.clock.schedule(Math.min(delayMs, untilPauseMs), () => {
      if (untilPauseMs < delayMs && this.#untilLoadEndsMs() >= 1) this.#arm(Math.max(0, this.#dueAtMs - this.#now()))
      else void this.flushNow()
    })
    if (!this.#isResting) this.#deps.queue.waiting.add(this)
  }

  #disarm(): void {
    this.#timer?.cancel()
    this.#timer = null
    this.#deps.queue.waiting.delete(this)
  }

  /** Returns how long the topic has to wait before its next flush, in milliseconds; 0 if the usual schedule applies. */
  async #flushOnce(): Promise<number> {
    const shard = this.#shard
    const { slots, options, observer } = this.#deps
    if (!(await slots.enter(shard.scope.signal))) return 0
    const nowMs = this.#now()
    const isLoad = this.flusher.readyBytes >= commitBytesMax(shard) / 2
    // A timer may fire up to a millisecond early.
    const isForRows = this.#hasManyRows && this.#turnMs <= nowMs + 1
    const isSmall = !isForRows && flushableBytes(shard) < Math.min(WORTHWHILE_FLUSH_BYTES, shard.config.flushBytes)
    const { intervalMs } = this
    this.#smallFlushes = this.#smallFlushesAt(nowMs)
    // A late start counts as up to EARLY_MS earlier, so that there is one flush per interval on average.
    this.#lastStartMs = Math.min(nowMs, Math.max(this.#lastStartMs + intervalMs, nowMs - Math.min(EARLY_MS, intervalMs)))
    this.bytesSinceStart = this.#rowsSinceStart = 0
    let restMs = options.retryMs
    try {
      restMs = await this.flusher.flush()
      if (restMs === 0 && isSmall) this.#smallFlushes++
    } catch (error) {
      const message = 'the table could not be flushed; its records stay in the lanes and the flush is tried again'
      if (!shard.scope.isClosed) observer.trouble(shard, message, error)
    } finally {
      slots.leave()
    }
    this.#loadPauseMs = isLoad ? Math.max(LOAD_PAUSE_MS, this.#now() - nowMs) : Infinity
    // Bytes held back by an open transaction cannot be flushed, however often it is tried.
    shard.heldBack(restMs > 0 ? Infinity : this.flusher.heldBackBytes)
    return restMs
  }
}

/** The shortest flush interval of a topic, which applies after a pause. */
export function intervalMinMs({ config }: FlushedShard, options: FlushOptions): number {
  return Math.min(config.flushIntervalMs, options.intervalMinMs ?? Infinity)
}
