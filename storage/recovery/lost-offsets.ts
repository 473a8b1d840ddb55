/**
 * After a loss of lane objects, acknowledged records may be missing, and their number is unknown. Their offsets must not be assigned again
 * (P2): a consumer that has read them would skip the new ones, and two records would have been acknowledged at one offset. So each
 * partition continues after the highest offset that it may have had.
 */
import { atOnce } from '../tasks/at-once.ts'
import { flushAppId, logStartAppId } from '../delta/app-ids.ts'
import { settledEnd } from '../flush/table-position.ts'
import type { StoredPartitionLog } from '../partition/log.ts'
import type { Offset } from '../types.ts'
import type { LostObject, RecoveredBatch } from './recovered-state.ts'
import type { LedShard } from '../shard/led-shard.ts'

/** Far more records than the segments that a broker writes between two checkpoints hold. A batch can span a gap of this size. */
export const LOST_OFFSETS_MAX = 1_000_000_000
/** Tables that are read at once. */
const TABLES_AT_ONCE = 16
/** Gaps that are logged one by one. */
const GAPS_LOGGED_MAX = 100

type Warn = (message: string, fields: Readonly<Record<string, unknown>>) => void

export class LostOffsets {
  readonly #warn: Warn
  readonly #intactFrom: number
  /** Partitions with batches after the last loss, so that their end is known. */
  readonly #certain = new Set<StoredPartitionLog>()
  #gaps = 0

  /** `intactFrom`: nothing was lost after the recovered batch with this index; Infinity if that is not known. */
  constructor(warn: Warn, lost: readonly LostObject[], intactFrom: number) {
    this.#warn = warn
    this.#intactFrom = intactFrom
    for (const { lane, ...fields } of lost) {
      const name = lane === null ? null : `${lane.brokerId}/${lane.incarnation}`
      const advice = 'See "Lost objects" in docs/DISASTER-RECOVERY.md.'
      warn('an object of the write-ahead log is missing or damaged: acknowledged records are lost', { lane: name, ...fields, advice })
    }
  }

  /** Must be called before a batch is replayed. `index` is its position among the recovered batches. */
  beforeReplay(log: StoredPartitionLog, topic: string, { row }: RecoveredBatch, index: number): void {
    if (index >= this.#intactFrom) this.#certain.add(log)
    const count = row.baseOffset - log.durableEnd
    if (count <= 0) return
    if (++this.#gaps <= GAPS_LOGGED_MAX)
      this.#warn('records are lost', { topic, partition: log.partition, fromOffset: log.durableEnd, count })
    log.skipTo(row.baseOffset)
  }

  /**
   * Skips offsets in all partitions whose end is not known, and takes the log starts from the tables. Must be called after all
   * batches were replayed, and before a checkpoint is written.
   */
  async skip(shards: Iterable<LedShard>): Promise<void> {
    let partitions = 0
    await atOnce(TABLES_AT_ONCE, [...shards], async shard => {
      const isReadable = await shard.readTable().catch((error: unknown) => {
        this.#warn('the table of a topic could not be read at start', { topic: shard.name, err: error })
        return false
      })
      for (let { first: partition } = shard.partitions; partition < shard.partitions.end; partition++) {
        const log = shard.partition(partition)!
        if (isReadable) {
          const flushed = flushedEnd(shard, log)
          log.skipTo(Math.max(flushed, settledEnd(shard, log)))
          log.moveLogStart(Math.min(flushed, tableStart(shard, log)))
        }
        if (this.#certain.has(log)) continue
        log.skipTo(log.durableEnd + LOST_OFFSETS_MAX)
        partitions++
      }
    })
    if (partitions > 0)
      this.#warn('offsets are skipped, so that those of lost records are not assigned again', { partitions, offsets: LOST_OFFSETS_MAX })
  }
}

/** Returns the log start that the table has recorded, or its first offset if that is lower: offsets may have been assigned again. */
function tableStart(shard: LedShard, log: StoredPartitionLog): Offset {
  const { snapshot } = shard.table
  const noted = snapshot.txn(logStartAppId(shard.topicId, log.partition)) ?? 0
  return Math.min(noted, snapshot.files(log.partition)[0]?.first ?? Infinity)
}

function flushedEnd(shard: LedShard, { partition }: StoredPartitionLog): Offset {
  return shard.table.flushedOffset(flushAppId(shard.topicId, partition), partition).offset
}
