/** Searches lanes for batches that no checkpoint names any more, because they were flushed. */
import { atOnce } from '../tasks/at-once.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import type { LogVersion, Offset, ShardId } from '../types.ts'
import { listSegments } from './listing.ts'
import { readSegmentHead } from './scan.ts'
import { SegmentCorruptError } from './segment.ts'
import type { SegmentIndex } from './segment.ts'
import { isSkipped } from './skips.ts'
import type { SeqRange } from './skips.ts'
import type { LaneId, LaneRef, LaneRow } from './types.ts'

/** Segments whose indexes are read at once. */
const READS_AT_ONCE = 32

export interface SearchedPartition {
  readonly shardId: ShardId
  readonly partition: number
  readonly fromOffset: Offset
}

export interface FoundBatch {
  readonly row: LaneRow
  readonly ref: LaneRef
}

/** A lane and where it ends. Lists of these are ordered oldest first. */
export interface SearchedLane {
  readonly lane: LaneId
  readonly endSeq: LogVersion
  readonly skips: readonly SeqRange[]
}

/**
 * Returns for each partition the batches from `fromOffset` on that are still in the lanes, markers included, in the order of their offsets.
 * Reads the indexes of segments from the newest to the oldest, and stops when all partitions are complete. Leaves damaged segments out.
 * Returns about `batchesMax` at most, the newest ones. `stemOf` returns what the ids of all shards of a topic have in common; shards with
 * the same stem count as one, because a partition may have changed its shard. Throws StoreErrors.
 */
export async function findBatches(
  store: ObjectStore,
  lanes: readonly SearchedLane[],
  partitions: readonly SearchedPartition[],
  stemOf: (shardId: ShardId) => string,
  batchesMax = Infinity,
): Promise<Map<SearchedPartition, readonly FoundBatch[]>> {
  const found = new Map(partitions.map(partition => [partition, [] as FoundBatch[]]))
  const nameOf = ({ shardId, partition }: Omit<SearchedPartition, 'fromOffset'>): string => `${stemOf(shardId)}/${partition}`
  let count = 0
  for (const { lane, endSeq, skips } of lanes.toReversed()) {
    // A topic may have left a lane and returned, so each lane is searched for all partitions.
    const incomplete = new Map(partitions.map(partition => [nameOf(partition), partition]))
    const seqs: LogVersion[] = []
    for await (const { seq, kind } of listSegments(store, lane, 'mark'))
      if (kind === 'segment' && seq < endSeq && !isSkipped(seq, skips)) seqs.push(seq)
    while (seqs.length > 0 && incomplete.size > 0 && count < batchesMax) {
      const newest = seqs.splice(-READS_AT_ONCE)
      const indexes: (SegmentIndex | null)[] = []
      await atOnce(READS_AT_ONCE, [...newest.entries()], async ([at, seq]) => {
        indexes[at] = await readSegmentHead(store, lane, seq).catch(asMissing)
      })
      for (const index of indexes.toReversed()) {
        if (index?.kind !== 'segment') continue
        for (const row of index.rows.toReversed()) {
          const partition = incomplete.get(nameOf(row))
          if (partition === undefined) continue
          if (row.lastOffset >= partition.fromOffset) {
            found.get(partition)!.push({ row, ref: { lane, seq: index.seq, start: row.start, end: row.end } })
            count++
          }
          if (row.baseOffset <= partition.fromOffset) incomplete.delete(nameOf(partition))
        }
      }
    }
  }
  for (const batches of found.values()) batches.sort((a, b) => a.row.baseOffset - b.row.baseOffset)
  return found
}

function asMissing(error: unknown): null {
  if (error instanceof SegmentCorruptError) return null
  throw error
}
