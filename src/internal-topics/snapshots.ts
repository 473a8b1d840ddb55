/**
 * Snapshots of one partition of an internal topic, so that a load reads the current state and not the whole log. A snapshot is taken in the
 * background when more records have been written since the last one than the state has, which limits its cost to a share of the cost of
 * writing. A large state that changes slowly gets one every ten minutes, because the time of a load grows with the number of files that it
 * reads.
 *
 * After a crash, all clients of the partition wait for the load. It takes a request for each write since the snapshot, and much longer if
 * it needs the table. So a snapshot also follows many writes, and each flush.
 */
import type { RecordCursor } from '../../protocol/records/record.ts'
import type { Env } from '../../storage/env.ts'
import { topicIdOfFirstShard } from '../../storage/journal/shards.ts'
import type { PartitionLog } from '../../storage/partition/types.ts'
import { SingleFlight } from '../../storage/tasks/single-flight.ts'
import type { Offset, ShardId, TopicId } from '../../storage/types.ts'
import { TimeSlice } from '../../storage/tasks/time-slices.ts'
import type { RecordBytes } from './record-codec.ts'
import { encodeSnapshot, readSnapshot } from './snapshot.ts'

/** Stores snapshots. A saved one may get lost, and an older one may be returned. */
export interface SnapshotStore {
  /** Maps the shard id of a log to its topic id. Snapshots are stored by topic id, so that they stay valid when the topic is split. */
  topicIdOf?(shardId: ShardId): TopicId
  load(topicId: TopicId, partition: number): Promise<Uint8Array | null>
  save(topicId: TopicId, partition: number, body: readonly Uint8Array[]): Promise<void>
}

export interface SnapshotLimits {
  /** Minimum number of records since the last snapshot. Unless a snapshot is overdue, there must also be as many as it would contain. */
  readonly recordsMin: number
  readonly intervalMs: number
}

export interface SnapshotsOptions {
  readonly env: Env
  readonly log: { warn(fields: object, message: string): void }
  readonly partitionLog: PartitionLog
  /** Null disables snapshots. */
  readonly store: SnapshotStore | null
  readonly limits?: SnapshotLimits
}

const LIMITS: SnapshotLimits = { recordsMin: 2_000, intervalMs: 15_000 }
/**
 * Records that arrive slowly are spread over many files, each of which the next coordinator would have to read. So after a longer interval,
 * fewer records trigger a snapshot.
 */
const SLOW_LIMITS: SnapshotLimits = { recordsMin: 100, intervalMs: 60_000 }
/** So many writes lead to a snapshot, however few records they have. */
const WRITES_MAX = 128
/** A snapshot is due regardless of the state's size if the last one is this old, or if none has been taken since the load. */
const OVERDUE_MS = 10 * 60_000

export class PartitionSnapshots {
  readonly #options: SnapshotsOptions
  readonly #limits: readonly SnapshotLimits[]
  readonly #place: { readonly topicId: TopicId; readonly partition: number }
  readonly #saving = new SingleFlight()
  #takenAtMs = -Infinity
  /** Where the log ended at the last snapshot, and the writes since. */
  #endOffset = 0
  #writes = 0

  constructor(options: SnapshotsOptions) {
    const { shardId, partition } = options.partitionLog
    this.#place = { topicId: options.store?.topicIdOf?.(shardId) ?? topicIdOfFirstShard(shardId), partition }
    this.#options = options
    this.#limits = options.limits === undefined ? [LIMITS, SLOW_LIMITS] : [options.limits]
  }

  /** Visits the records of the snapshot and returns the offset from which the log has to be read. */
  async load(visit: (cursor: RecordCursor) => void): Promise<Offset> {
    const { env, partitionLog, store, log } = this.#options
    const { topicId, partition } = this.#place
    if (store === null) return 0
    try {
      const bytes = await store.load(topicId, partition)
      const place = { ...this.#place, highWatermark: partitionLog.highWatermark }
      this.#endOffset = (bytes && readSnapshot(bytes, place, env.clock.now(), visit)) ?? 0
      return this.#endOffset
    } catch (error) {
      log.warn({ topicId, partition, err: error }, 'a snapshot of an internal topic could not be loaded; the log is read instead')
      return 0
    }
  }

  /**
   * To be called after each write: whether it is time for a snapshot. `applied`: records since the last one. `live`: how many records it
   * would have.
   */
  isDue(applied: number, live: () => number): boolean {
    const { env, store, partitionLog, limits } = this.#options
    this.#writes++
    if (store === null || this.#saving.running !== null) return false
    const sinceMs = env.clock.monotonic() - this.#takenAtMs
    const isLoadSlow = limits === undefined && applied > 0 && (this.#writes >= WRITES_MAX || partitionLog.flushedOffset > this.#endOffset)
    const isReached = ({ recordsMin, intervalMs }: SnapshotLimits): boolean => applied >= recordsMin && sinceMs >= intervalMs
    if (!(isLoadSlow && sinceMs >= LIMITS.intervalMs) && !this.#limits.some(isReached)) return false
    return sinceMs >= OVERDUE_MS || applied >= live()
  }

  /**
   * Encodes and saves a snapshot in the background.
   *
   * @param nextOffset the offset from which the log is read after this snapshot
   * @param records encoders of the records that rebuild the state, which must not change any more
   * @param wanted called before the snapshot is saved: whether all of it is durable and this broker still leads the partition
   */
  take(nextOffset: Offset, records: readonly (() => RecordBytes)[], wanted: () => boolean | Promise<boolean>): void {
    this.#takenAtMs = this.#options.env.clock.monotonic()
    this.#endOffset = this.#options.partitionLog.highWatermark
    this.#writes = 0
    void this.#saving.run(() => this.#save(nextOffset, records, wanted))
  }

  async #save(nextOffset: Offset, records: readonly (() => RecordBytes)[], wanted: () => boolean | Promise<boolean>): Promise<void> {
    const { env, store, log } = this.#options
    const { topicId, partition } = this.#place
    try {
      const place = { topicId, partition, nextOffset, takenAtMs: env.clock.now() }
      const body = await encodeSnapshot(place, records, new TimeSlice(env.clock))
      if (await wanted()) await store?.save(topicId, partition, body)
    } catch (error) {
      log.warn({ topicId, partition, err: error }, 'a snapshot of an internal topic could not be saved')
    }
  }
}
