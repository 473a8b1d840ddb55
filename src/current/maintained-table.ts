/** Schedules the upserts into the current-state table of one topic, for as long as this broker leads the topic's first shard (one term). */
import { flawsProperty } from '../../storage/current/flaws.ts'
import { currentTableOf } from '../../storage/current/location.ts'
import { notedStartOf } from '../../storage/current/losses.ts'
import type { Layouts } from '../../storage/current/source-schema.ts'
import { endsOf } from '../../storage/current/table-format.ts'
import { TableLog } from '../../storage/current/table-log.ts'
import { flushAppId } from '../../storage/delta/app-ids.ts'
import { completeEnd } from '../../storage/delta/gaps.ts'
import type { FreshTables } from '../../storage/engine/fresh-tables.ts'
import type { Env } from '../../storage/env.ts'
import type { CurrentMaintainer } from '../../storage/erasure/current-table.ts'
import type { ErasureOrder } from '../../storage/erasure/documents.ts'
import { shardCount } from '../../storage/journal/shards.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { Serial } from '../../storage/tasks/serial.ts'
import { flushLagOf } from '../../storage/shard/flush-lag.ts'
import type { LedShard } from '../../storage/shard/led-shard.ts'
import type { Config } from '../config/settings.ts'
import type { Logger } from '../logging/logging.ts'
import { stepLimitsOf } from '../sql/changes/apply.ts'
import { SqlError } from '../sql/errors.ts'
import { tableOf } from '../sql/tables.ts'
import { Supervisor } from '../../storage/tasks/supervisor.ts'
import type { Patience } from '../../storage/tasks/supervisor.ts'
import { eraseRows, findRows } from './erase-rows.ts'
import type { EraseParts } from './erase-rows.ts'
import type { UpsertProcess } from './upsert-process.ts'
import { FILE_ROWS, WAIT_MS } from './upsert-step.ts'
import { upsert } from './upsert.ts'
import type { Revival, UpsertOutcome } from './upsert.ts'

export interface MaintainedTableParts {
  readonly config: Config
  readonly env: Env
  readonly log: Logger
  readonly store: ObjectStore
  readonly reader: FreshTables
  readonly process: UpsertProcess
  readonly layouts: Layouts
}

/** An upsert follows each flush. If at least this many records have been unflushed for this long, the upsert asks for a flush itself. */
const [BUSY_RECORDS, BUSY_MS] = [500, 3000]
/**
 * After an upsert, the next one waits for this multiple of its duration, so that changes accumulate while upserts are costly. If the
 * changes did not fit into one step, waiting gains nothing, and only `REST_MIN_MS` applies.
 */
const REST_FACTOR = 2
const REST_MIN_MS = 500
/** How often the table of a split topic is polled for the commits of other shards. */
const POLL_MS = 2000
const patience: Patience = { pauseMs: [1000, 60_000], hasJitter: false }

export class MaintainedTable implements CurrentMaintainer {
  readonly log: TableLog
  readonly #parts: MaintainedTableParts
  readonly #led: LedShard
  readonly #serial = new Serial()
  readonly #supervisor: Supervisor
  #isBusy = false
  /** When the pause after the last upsert ends. */
  #notBeforeMs = -Infinity
  /** When the next upsert is due, even if the topic does not change. */
  #dueMs = -Infinity
  /**
   * The state of the topic's table at its last read. `flushed` is the sum of the flushed offsets, which advance only after a flush has
   * committed.
   */
  #seen = { version: -1, flushed: 0 }
  /**
   * The state of the topic's table that the last upsert covered. `complete` is the sum, over all partitions, of the offset below which that
   * table had every record.
   */
  #upserted: { readonly ends: number; readonly complete: number; readonly editedAt: number; readonly metadata: unknown } | undefined
  /** The start of the first attempt since the table was last up to date; null while it is up to date. */
  #behindFromMs: number | null = null
  /** The fraction of the normal step size to use. It shrinks when a step exceeds the memory or spill limit. */
  #stepShare = 1

  constructor(parts: MaintainedTableParts, led: LedShard, location: string) {
    const { config, env, store, reader, log } = parts
    this.#parts = parts
    this.#led = led
    this.#supervisor = new Supervisor(env, patience)
    const upkeep = {
      get logRetentionMs() {
        return Math.max(config['table.log.retention.ms'], led.config.logKeptMs ?? 0)
      },
      get deletedFileRetentionMs() {
        return Math.max(config['table.deleted.file.retention.ms'], led.config.fileDeleteDelayMs)
      },
      warn: (message: string, fields: object) => log.warn({ topic: led.name, ...fields }, message),
    }
    this.log = new TableLog({ store, env, checkpoints: reader.checkpoints, location, upkeep })
  }

  /** Whether the last upsert has marked the table as having *flaws*: reasons why its rows may differ from those of the source database. */
  get hasFlaws(): boolean {
    const { table } = this.log
    return table.isLoaded && flawsProperty in table.snapshot.metadata.configuration
  }

  /** How long upserts have been running, failing or waiting for a backfill since the table was last up to date. */
  get lagMs(): number {
    return this.#behindFromMs === null ? 0 : this.#nowMs - this.#behindFromMs
  }

  /** Starts an upsert or log upkeep if one is due. Otherwise makes no request. */
  check(): void {
    const led = this.#led
    const nowMs = this.#nowMs
    if (this.#isBusy || nowMs < this.#notBeforeMs || !this.#supervisor.isDue || led.isClosed || led.phase !== 'flushing') return
    const lag = flushLagOf(led.logs, nowMs)
    const flush = !led.isSoftDeleted && lag.records * shardCount(led.record) >= BUSY_RECORDS && lag.ms >= BUSY_MS
    const flushed = led.logs.reduce((sum, { flushedOffset }) => sum + flushedOffset, 0)
    const hasChanged = led.table.isLoaded && (led.table.snapshot.version !== this.#seen.version || flushed !== this.#seen.flushed)
    if (!(flush || hasChanged || led.isSplit || nowMs >= this.#dueMs || this.log.isUpkeepDue)) return
    this.#isBusy = true
    led.scope.spawn(() => this.#serial.run(() => this.#work(flush || this.#supervisor.hasFailed)).finally(() => (this.#isBusy = false)))
  }

  async catchUp(): Promise<void> {
    if (currentTableOf(this.#led.record) !== null) await this.withLog(() => this.#work(false))
  }

  findRows(keysBy: Parameters<CurrentMaintainer['findRows']>[0]): ReturnType<CurrentMaintainer['findRows']> {
    return this.withLog(() => findRows(this.#eraseParts, keysBy))
  }

  eraseRows(order: ErasureOrder): Promise<boolean> {
    return this.withLog(() => eraseRows(this.#eraseParts, order))
  }

  async revive({ revived, ends }: ErasureOrder): Promise<void> {
    if (revived === undefined) return
    await this.withLog(async log => {
      if ((await log.read()) === null) return
      const outcome = await this.#upsert(false, { revived, ends })
      if (outcome !== null && outcome.kind !== 'upserted') throw new StoreError('unavailable', 'the current-state table is not up to date')
    })
  }

  withLog<T>(task: (log: TableLog) => Promise<T>): Promise<T> {
    return this.#led.scope.run(() => this.#serial.run(() => task(this.log)))
  }

  get #eraseParts(): EraseParts {
    const { env, process, store, reader } = this.#parts
    const place = { store, location: this.log.table.location, log: { checkpoints: reader.checkpoints, clock: env.clock } }
    return { env, process, log: this.log, place, compression: this.#compression, signal: this.#led.scope.signal }
  }

  get #compression(): string {
    const codec = this.#parts.config['table.parquet.compression']
    return codec === 'none' ? 'uncompressed' : codec
  }

  get #nowMs(): number {
    return this.#parts.env.clock.monotonic()
  }

  async #work(flush: boolean): Promise<void> {
    const { log, env } = this.#parts
    const led = this.#led
    const startMs = this.#nowMs
    this.#behindFromMs ??= startMs
    try {
      const outcome = await this.#upsert(flush)
      if (outcome === null || outcome.kind === 'upserted') this.#behindFromMs = null
      const costMs = outcome?.kind === 'upserted' && outcome.wasBehind ? 0 : this.#nowMs - startMs
      const restMs = outcome === null ? (led.isSplit ? POLL_MS : 0) : Math.max(REST_MIN_MS, REST_FACTOR * costMs)
      this.#notBeforeMs = this.#nowMs + restMs
      if (outcome?.kind === 'typing' && outcome.problem !== undefined)
        throw new Error(`its new records cannot get their columns: ${outcome.problem}`)
      if (outcome?.kind === 'upserted')
        this.#dueMs = outcome.waitsFromMs === null ? Infinity : this.#nowMs + outcome.waitsFromMs + WAIT_MS - env.clock.now()
      else this.#dueMs = outcome === null ? (startMs >= this.#dueMs ? Infinity : this.#dueMs) : -Infinity
      if (this.log.isUpkeepDue) await this.log.keepUp()
      this.#supervisor.progressed()
    } catch (error) {
      if (led.isClosed) return
      if (error instanceof SqlError && (error.kind === 'memory' || error.kind === 'spill'))
        this.#stepShare = Math.max(1 / 256, this.#stepShare / 4)
      this.#dueMs = this.#notBeforeMs = -Infinity
      this.#supervisor.failed(String(error))
      log.warn({ topic: led.name, err: error }, 'the current-state table of a topic could not be updated; it is tried again')
    }
  }

  /** Returns null if there is nothing to upsert. */
  async #upsert(flush: boolean, revival?: Revival): Promise<UpsertOutcome | null> {
    const { config, env, reader, process, layouts, log } = this.#parts
    const led = this.#led
    const { record: topic, scope } = led
    const fresh = await reader.open(topic, { flush: flush && !led.isSoftDeleted, signal: scope.signal })
    const offsets = () => new Map(led.logs.map(({ partition, flushedOffset }) => [partition, flushedOffset]))
    const before = offsets()
    const state = await fresh.readIfExists()
    if (state === null) return null
    // The flushed offsets must be valid for the version that was read, and the read may have waited for a flush.
    const flushed = led.table.isLoaded && led.table.snapshot.version === state.version ? offsets() : before
    this.#seen = { version: state.version, flushed: flushed.values().reduce((a, b) => a + b, 0) }
    const completeBelow = (partition: number): number =>
      Math.min(completeEnd(state.txns, flushAppId(topic.id, partition)) ?? 0, flushed.get(partition) ?? Infinity)
    const ends = endsOf(state.txns, topic)
    let complete = 0
    for (let partition = 0; partition < topic.partitions; partition++) complete += completeBelow(partition)
    const { editedAt, metadata } = state
    const last = this.#upserted
    const isKnown = ends === last?.ends && complete === last.complete && editedAt === last.editedAt && metadata === last.metadata
    if (ends === 0 || (isKnown && revival === undefined && this.#nowMs < this.#dueMs)) return null
    const place = { store: fresh.store, location: fresh.location, log: { checkpoints: reader.checkpoints, clock: env.clock } }
    const { rows, bytes } = stepLimitsOf(config)
    const outcome = await upsert({
      env,
      process,
      layouts,
      log: this.log,
      topic,
      config: led.config,
      source: { ...tableOf(place, state), state },
      completeBelow,
      revival,
      logStartOf: partition => led.openPartition(partition)?.logStartOffset ?? notedStartOf(state, topic, partition),
      limits: { rows: rows * this.#stepShare, bytes: bytes * this.#stepShare },
      fileRows: FILE_ROWS,
      compression: this.#compression,
      warn: (message, advice) => log.warn({ topic: led.name, advice }, message),
      signal: scope.signal,
    })
    if (outcome.kind === 'upserted') this.#upserted = outcome.awaitsTyping ? undefined : { ends, complete, editedAt, metadata }
    return outcome
  }
}
