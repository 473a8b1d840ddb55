/** Flushes a topic, or a shard, ahead of its schedule, because a reader of its table waits. */
import type { Clock } from '../env.ts'
import { StoreError } from '../objects/object-store.ts'
import { newEndRequest } from '../partition/end-polls.ts'
import type { PartitionLog } from '../partition/types.ts'
import { SingleFlight } from '../tasks/single-flight.ts'
import type { FlushSchedule } from './flush-schedule.ts'
import { assertLed } from './table-position.ts'
import type { FlushedShard } from './table-position.ts'

export interface ReadCalls {
  /** Returns once the table has all records that were stable at the call, with a version that contains them. */
  flushForRead(args: null): ReadFlush
  /** Sent to the first shard after the flushes. Returns once all rows are backfilled with the newest schemas, unless that is much work. */
  retypeForRead(args: null): TablePlace
  /** Returns numbers that change with the shard's table and with its records, as far as the leader knows them. Makes no request. */
  positionsInMemory(args: null): [tableVersion: number, sumOfStableEnds: number]
}

/** `suspended`: why the table accepts no records, although some are waiting. */
export type ReadFlush = TablePlace | { readonly suspended: string }

export interface TablePlace {
  readonly location: string
  /** Distinguishes a Delta log from one that it has replaced. */
  readonly createdTime: number | null
  readonly version: number
  /** Set if the reader must also call `retypeForRead`, because the table may need a backfill. */
  readonly isRetyped?: true
}

export function placeOf({ location, snapshot }: FlushedShard['table']): TablePlace {
  return { location, createdTime: snapshot.metadata.createdTime ?? null, version: snapshot.version }
}

/** Readers cause at most one flush in this time. Readers that arrive meanwhile share the next flush. */
const INTERVAL_MS = 1000
const FRUITLESS_FLUSHES_MAX = 3

type ReadShard = FlushedShard & { readonly flushes: FlushSchedule; readonly logs: readonly Pick<PartitionLog, 'refresh'>[] }

export class ReadFlushes {
  readonly #shard: ReadShard
  readonly #clock: Clock
  readonly #flush = new SingleFlight()
  #nextMs = -Infinity

  constructor(shard: ReadShard, clock: Clock) {
    this.#shard = shard
    this.#clock = clock
  }

  /** Implements `ReadCalls.flushForRead`. Throws StoreError and DeltaError. */
  async flushForRead(): Promise<ReadFlush> {
    const shard = this.#shard
    // Rows appended by other programs get their offsets first, as they do for a consumer. A reader does not fail if that takes long,
    // because the rows are already in the table.
    const request = newEndRequest()
    await Promise.all(shard.logs.flatMap((log: Pick<PartitionLog, 'refresh'>) => log.refresh?.(request) ?? []))
    const ends = shard.logs.filter(log => log.flushableBytes > 0).map(log => ({ log, end: log.stableEnd }))
    const missing = (): number =>
      ends.reduce((sum, { log, end }) => sum + (log.flushableBytes > 0 ? Math.max(0, end - log.tableEnd) : 0), 0)
    const { flusher } = shard.flushes
    // `heldChecks` counts the flusher's checks of what open transactions hold back. The next one to end may have begun before this call, so
    // only the second is trusted.
    const trustedCheck = flusher.heldChecks + 2
    await shard.ensureTable()
    for (let fruitless = 0, before = missing(); before > 0; before = missing()) {
      const isOwn = this.#flush.running === null
      await this.#flush.run(() => this.#flushWhile(() => missing() > 0))
      assertLed(shard)
      if (missing() < before || !isOwn) continue
      if (shard.table.suspended !== null) return { suspended: shard.table.suspended }
      if (flusher.heldChecks >= trustedCheck && ends.every(({ log, end }) => log.tableEnd >= end || flusher.isHeld(log))) break
      if (++fruitless === FRUITLESS_FLUSHES_MAX) throw new StoreError('unavailable', 'its flushes fail')
    }
    return placeOf(shard.table)
  }

  async #flushWhile(isNeeded: () => boolean): Promise<void> {
    const { flushes, scope } = this.#shard
    const waitMs = this.#nextMs - this.#clock.monotonic()
    if (waitMs > 0) await this.#clock.sleep(waitMs, scope.signal)
    this.#nextMs = this.#clock.monotonic() + INTERVAL_MS
    // The first call may join a flush that was planned before the records came.
    for (let calls = 0; calls < 2 && isNeeded(); calls++) await flushes.flushNow()
  }
}
