/** Divides files that several partitions share: by partition for compaction by key, and by shard for merges. */
import { PAYLOAD_BYTES_MAX, isMergeable } from '../delta/merge-plan.ts'
import { weightOf } from '../delta/file-weight.ts'
import { isLasting } from '../delta/locate-files.ts'
import type { TableFile } from '../delta/snapshot.ts'
import { NotMergeableError } from '../parquet/errors.ts'
import type { RewriteStep, JobSteps } from './rewriter/step.ts'
import { isFit } from './rewriter/unfit-files.ts'
import type { RewrittenShard } from './rewriting.ts'
import { partOf } from './shard-files.ts'

/** Limits of the files that are separated at once. */
const SEPARATED_BYTES = 16 * 1024 * 1024
const SEPARATED_FILES = 256

/**
 * Returns the step that replaces files by new ones with the same rows. Partitions with the same `floor(partition / blockPartitions)` share
 * a new file.
 */
export function mergeOf(files: readonly TableFile[], blockPartitions = Infinity): RewriteStep {
  return { rewrites: [{ files, rows: { kind: 'all' }, blockPartitions }] }
}

/**
 * Rewrites shared files into one file for each partition, for jobs that cannot work on part of a file. Skips files that cannot be
 * rewritten.
 */
export async function* separate(shard: RewrittenShard, files: readonly TableFile[]): JobSteps<void> {
  const groups: TableFile[][] = []
  let bytes = 0
  let payloadBytes = 0
  for (const slice of files) {
    const file = shard.table.snapshot.file(slice.path)
    if (file === undefined || !isFit(shard, file, 'all')) continue
    const group = groups.at(-1)
    const isSmall = bytes + weightOf(file) <= SEPARATED_BYTES && payloadBytes + (file.payloadBytes ?? 0) <= PAYLOAD_BYTES_MAX
    const fits = group !== undefined && isSmall && group.length < SEPARATED_FILES
    // Files of other programs may have columns that would be lost. They must not keep the others from being rewritten.
    if (fits && isMergeable(file) && isMergeable(group[0]!)) group.push(file)
    else {
      groups.push([file])
      bytes = 0
      payloadBytes = 0
    }
    bytes += weightOf(file)
    payloadBytes += file.payloadBytes ?? 0
  }
  for (const group of groups) {
    try {
      // Readers of a stream of changes expect rewritten files in compacted topics.
      yield { ...mergeOf(group, 1), failsConcurrentWriters: true }
    } catch (error) {
      // A file of another program that cannot be rewritten is skipped here without a report, because compaction reports it.
      if (!isLasting(error) || (isMergeable(group[0]!) && !(error instanceof NotMergeableError))) throw error
    }
  }
}

/**
 * Splits small files of Bayou that have rows of this shard and of others into one for each shard, which can then be merged with their neighbours.
 * Returns the files that it has replaced.
 */
export async function* splitByShard(shard: RewrittenShard): JobSteps<TableFile[]> {
  const { table } = shard
  const replaced: TableFile[] = []
  const isSpanning = (file: TableFile): boolean => isMergeable(file) && partOf(shard, file) === 'some' && isFit(shard, file, 'all')
  for (const file of table.snapshot.smallSharedFiles().filter(isSpanning)) {
    // Another shard may already have split this file.
    await table.catchUp(0)
    if (table.snapshot.repeating().length > 0) break
    if ((yield mergeOf([file], shard.shardWidth)).isDone) replaced.push(file)
  }
  return replaced
}
