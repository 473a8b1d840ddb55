/**
 * Merges files that several partitions share, and arranges their rows by partition. Which files, and when, is decided by
 * `delta/compaction.ts`. Compaction by key needs files of one partition each, and has them made here.
 */
import type { CompactionPlan } from '../delta/compaction.ts'
import { PAYLOAD_BYTES_MAX, compactionChange, isMergeable, mergedBytesMax, planOf } from '../delta/compaction.ts'
import { weightOf } from '../delta/file-weight.ts'
import { hasChangeDataFeed } from '../delta/schema.ts'
import type { TableFile } from '../delta/snapshot.ts'
import { NotMergeableError } from '../parquet/errors.ts'
import type { FileSlice } from '../parquet/file-slices.ts'
import type { ParquetCodec } from '../parquet/parquet-codec.ts'
import type { WrittenFile } from '../parquet/topic-file-writer.ts'
import { Turns } from '../turns.ts'
import { commitFiles, isApplied, newestModifiedMs, recentInputsOf, writeFile } from './rewriting.ts'
import type { NewFile, RewritingDependencies, RewrittenTopic } from './rewriting.ts'
import { partOf } from './shard-files.ts'
import type { ShardOfTopic } from './shard-files.ts'

/** Limits of the files that are separated at once. */
const SEPARATED_BYTES = 16 * 1024 * 1024
const SEPARATED_FILES = 256

export interface ArrangementDependencies extends RewritingDependencies {
  readonly parquet: Pick<ParquetCodec, 'mergeShared'>
  readonly options: { readonly parquetCompression: 'zstd' | 'snappy' | 'none' }
}

/**
 * Replaces files by one for each block of partitions (`SharedMergeOptions`). `dataChange`: see `compactionChange`. Returns false if another writer has changed them meanwhile.
 * Throws StoreError, FileGoneError, NotMergeableError, and an Error if the new files differ from the old ones, which then stay.
 */
export async function arrange(
  topic: RewrittenTopic,
  plan: CompactionPlan,
  blockPartitions: number,
  deps: ArrangementDependencies,
  dataChange = false,
): Promise<boolean> {
  const { env, parquet, options } = deps
  const { table } = topic
  const before: Bounds = new Map()
  const turns = new Turns(env.clock)
  for (const file of plan.files) {
    if (turns.isOver) await turns.next()
    boundsOf(table.snapshot.fileSlices(file), before)
  }
  if (!plan.files.every(({ path }) => table.snapshot.hasFile(path))) return false
  const files = await recentInputsOf(topic, plan.files, deps)
  const merged = await parquet.mergeShared({ files, ownsBytes: true, blockPartitions, compression: options.parquetCompression })
  assertArrangedFrom(before, merged)
  const written: NewFile[] = []
  for (const one of merged) {
    const file = await writeFile(table, one.slices[0]!.partition, one, newestModifiedMs(plan.files), deps)
    if (file !== null) written.push(file)
  }
  const adds = written.map(({ add }) => add)
  return isApplied(await commitFiles(topic, compactionChange(plan, adds, env.uuid(), env.clock.now(), dataChange), written, [], deps))
}

/**
 * Gives the partitions of shared files files of their own, for jobs that cannot work on a part of a file. Files that cannot be rewritten, or
 * are too large for it, stay.
 */
export async function separate(topic: RewrittenTopic, files: readonly TableFile[], deps: ArrangementDependencies): Promise<void> {
  // An OPTIMIZE of delta-rs 1.6 that began before the commit would otherwise succeed after it, and repeat rows. Readers of a stream of changes
  // expect rewritten files in compacted topics; a change data feed would show all rows as deleted and inserted.
  const dataChange = !hasChangeDataFeed(topic.table.snapshot.metadata)
  const groups: TableFile[][] = []
  let bytes = 0
  let payloadBytes = 0
  for (const slice of files) {
    const file = topic.table.snapshot.file(slice.path)
    if (file === undefined || file.objectBytes > mergedBytesMax || file.deletionVector !== null || (file.nullOffsets ?? 0) > 0) continue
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
      await arrange(topic, planOf(group), 1, deps, dataChange)
    } catch (error) {
      if (!(error instanceof NotMergeableError)) throw error
    }
  }
}

/**
 * Splits files of Bayou that have rows of this shard and of others into one for each shard, which can then be merged with their neighbours.
 * Returns the files that it has replaced. Throws as `arrange`.
 */
export async function splitByShard(topic: ShardOfTopic, deps: ArrangementDependencies): Promise<TableFile[]> {
  const { table } = topic
  const replaced: TableFile[] = []
  const isSpanning = (file: TableFile): boolean => isMergeable(file) && file.objectBytes <= mergedBytesMax && partOf(topic, file) === 'some'
  for (const file of table.snapshot.sharedFiles().filter(isSpanning)) {
    // Another shard may have done it.
    await table.catchUp(0)
    if (table.snapshot.repeating().length > 0) break
    if (await arrange(topic, planOf([file]), topic.shardWidth, deps)) replaced.push(file)
  }
  return replaced
}

/** Throws unless each partition has as many rows as before, and the same bounds. */
export function assertArrangedFrom(before: Bounds, merged: readonly WrittenFile[]): void {
  const found = boundsOf(merged.flatMap(({ slices }) => slices))
  for (const partition of new Set([...before.keys(), ...found.keys()])) {
    const [was, is] = [textOf(before, partition), textOf(found, partition)]
    if (was !== is) throw new Error(`partition ${partition} had ${was} in shared files, and would have ${is}`)
  }
}

/** Rows and offsets by partition. */
type Bounds = Map<number, { rows: number; first: number; last: number }>

/** Adds the slices to `bounds`, and returns it. */
export function boundsOf(slices: readonly FileSlice[], bounds: Bounds = new Map()): Bounds {
  for (const { partition, rows, firstOffset, lastOffset } of slices) {
    let known = bounds.get(partition)
    if (known === undefined) bounds.set(partition, (known = { rows: 0, first: firstOffset, last: lastOffset }))
    known.rows += rows
    known.first = Math.min(known.first, firstOffset)
    known.last = Math.max(known.last, lastOffset)
  }
  return bounds
}

function textOf(bounds: Bounds, partition: number): string {
  const known = bounds.get(partition)
  return known === undefined ? 'nothing' : `${known.rows} rows from ${known.first} to ${known.last}`
}
