/**
 * Decides which files of a table a shard maintains. A flush writes files of one shard, but other programs may combine the rows of several
 * shards in one file. Each of these shards may then split the file, and the first commit wins.
 */
import type { TableFile } from '../delta/snapshot.ts'
import type { RewrittenShard } from './rewriting.ts'

/** Whether the shard has this partition, or would have it if it were added. */
export function owns({ partitions: { first }, shardEnd }: RewrittenShard, partition: number): boolean {
  return partition >= first && partition < shardEnd
}

/** Whether all rows of a shared file (one with rows of several partitions) belong to the shard, none, or some. */
export function partOf(shard: RewrittenShard, file: TableFile): 'all' | 'none' | 'some' {
  const { snapshot } = shard.table
  const { first, last } = snapshot.partitionSpan(file)!
  if (owns(shard, first) && owns(shard, last)) return 'all'
  if (last < shard.partitions.first || first >= shard.shardEnd) return 'none'
  return snapshot.fileSlices(file).some(({ partition }) => owns(shard, partition)) ? 'some' : 'none'
}

/** Whether all rows of a file belong to the shard. */
export function isOfShard(shard: RewrittenShard, file: TableFile): boolean {
  return file.isShared ? partOf(shard, file) === 'all' : file.partition !== null && owns(shard, file.partition)
}

/** What the shard may merge: its small shared files, and its partitions with small files of their own. */
export function smallFilesOf(shard: RewrittenShard): { readonly shared: TableFile[]; readonly partitions: number[] } {
  const { snapshot } = shard.table
  return {
    shared: snapshot.smallSharedFiles().filter(file => partOf(shard, file) === 'all'),
    partitions: snapshot.partitionsToMerge().filter(partition => owns(shard, partition)),
  }
}
