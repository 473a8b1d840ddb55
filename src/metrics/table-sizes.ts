/** The data files that a broker counts in its gauges. Each file of a split topic counts for one shard, so that sums over brokers are right. */
import type { SnapshotView, TableFile } from '../../storage/delta/snapshot.ts'
import { isFirstShard } from '../../storage/journal/shards.ts'
import type { LedShard } from '../../storage/shard/led-shard.ts'
import { hasPartition } from '../../storage/types.ts'

type TableSize = Pick<SnapshotView, 'fileCount' | 'bytes'>

/** The bytes that a shard stores and that are in no topic. The first shard counts the removed files of all. */
export function removedBytesOf(shard: LedShard): number {
  return (isFirstShard(shard) ? shard.removedBytes : 0) + (shard.isSoftDeleted ? tableSizeOf(shard).bytes : 0)
}

/** Returns the number and bytes of a shard's data files; zero if its table is not loaded. */
export function tableSizeOf(shard: LedShard): TableSize {
  if (shard.table.isLoaded && !shard.isSplit) return shard.table.snapshot
  const files = Array.from(dataFilesOf(shard))
  return { fileCount: files.length, bytes: files.reduce((sum, { objectBytes }) => sum + objectBytes, 0) }
}

/** A file belongs to the shard of its first partition, or to the first shard if it has none. */
export function* dataFilesOf({ table, isSplit, partitions, record }: LedShard): Generator<TableFile> {
  if (!table.isLoaded) return
  const { snapshot } = table
  for (const file of snapshot.allFiles()) {
    const first = isSplit ? (file.partition ?? snapshot.partitionSpan(file)?.first ?? 0) : 0
    if (hasPartition(partitions, first < record.partitions ? first : 0)) yield file
  }
}
