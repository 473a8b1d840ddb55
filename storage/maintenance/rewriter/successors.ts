/** Builds the successors of files (the new files that replace them), checks their rows, and writes them to the store. */
import type { AddFile } from '../../delta/actions.ts'
import { mergedBytesMax } from '../../delta/file-weight.ts'
import { isMergeable } from '../../delta/merge-plan.ts'
import { isLasting } from '../../delta/locate-files.ts'
import { dataFileKey } from '../../delta/snapshot.ts'
import { assertLed } from '../../flush/table-position.ts'
import { joinBody } from '../../objects/keys.ts'
import type { ParquetInput } from '../../parquet/byte-source.ts'
import { NotMergeableError } from '../../parquet/errors.ts'
import type { ChangeType } from '../../parquet/format/row-group-writer.ts'
import type { OffsetRanges } from '../../parquet/merge-shared.ts'
import type { WrittenFile } from '../../parquet/topic-file-writer.ts'
import { allEnded } from '../../tasks/all-ended.ts'
import { changeFileKey, newestModifiedMs, openFiles, writeChangedRows, writeFile } from '../rewriting.ts'
import type { NewChangeFile, NewFile, RewritingDependencies, RewrittenShard } from '../rewriting.ts'
import { piecesOf } from './pieces.ts'
import { backfilledParts } from './backfilled-rows.ts'
import { uploadSuccessors } from './bulk-successors.ts'
import { explained } from './damaged-files.ts'
import { RowCheck, keepsAll } from './row-check.ts'
import type { Rewrite, RewriterDependencies, Staged } from './step.ts'
import { obstacleOf, rememberUnfit } from './unfit-files.ts'
import { lastArrivalMs, latenessOf } from '../../delta/retained.ts'
import { storedFormOf } from '../../delta/value-columns.ts'

/**
 * Maximum concurrent file writes. A file of many partitions may get a successor for each, and a deletion may rewrite a file in each
 * partition.
 */
const WRITES_AT_ONCE = 32

/** Successors that are in memory together. */
interface Part {
  readonly kept: readonly WrittenFile[]
  /** The rows that were left out or got other values, if the change data feed needs them. */
  readonly changed?: readonly WrittenFile[]
  /** The number of rows that were left out, if it was counted separately. */
  readonly dropped?: number
  readonly filled?: readonly string[]
  readonly rederivedRows?: number
}

/**
 * Returns null if the successors are not needed, or a file has left the table. Throws StoreError, FileGoneError, DamagedFileError, an
 * error that `isLasting` recognizes, or an Error if the successors have the wrong rows. Before it throws, it deletes what it wrote, if the
 * store responds.
 */
export async function writeSuccessors(
  shard: RewrittenShard,
  rewrite: Rewrite,
  hasFeed: boolean,
  deps: RewriterDependencies,
): Promise<Staged | null> {
  const { table } = shard
  const { files, rows, modifiedMs = newestModifiedMs(files) } = rewrite
  const arrivedMs = lastArrivalMs(files, latenessOf(table.snapshot))
  const check = await RowCheck.of(table.snapshot, files, rows, deps.env.clock)
  if (!files.every(({ path }) => table.snapshot.hasFile(path))) return null
  const partition = files[0]!.partition ?? -1
  const adds: AddFile[] = []
  const changes: NewChangeFile[] = []
  const filled = new Set<string>()
  let held: NewFile[] = []
  let dropped: number | null = null
  let rowsDropped = 0
  let rederivedRows = 0
  try {
    if (rewrite.bulk !== undefined) return { files, adds: await uploadSuccessors(shard, files, rewrite.bulk, check, deps), held: [] }
    for (const file of files) {
      const obstacle = obstacleOf(shard, file, rows.kind)
      if (obstacle !== undefined) throw new NotMergeableError(`${file.path}: ${obstacle}`)
    }
    for await (const [part, isLast] of partsOf(shard, rewrite, hasFeed, deps)) {
      for (const one of part.kept) check.add(one)
      if (part.dropped !== undefined) dropped = (dropped ?? 0) + part.dropped
      if (isLast) rowsDropped = check.end(dropped)
      if (rewrite.isNeeded?.(part.kept) === false) return null
      for (const name of part.filled ?? []) filled.add(name)
      rederivedRows += part.rederivedRows ?? 0
      held = []
      await inBatches(part.changed ?? [], async one => void changes.push(...(await writeChangedRows(table, partition, one, deps))))
      const written = await inBatches(part.kept, async one => {
        const file = await writeFile(table, partition, one, modifiedMs, deps, arrivedMs)
        if (file !== null) adds.push(file.add)
        return file
      })
      held = written.filter(file => file !== null)
    }
    // `adds` is in the order in which the writes ended. The files of the last part are put into the order of `held` instead, so that their
    // order in the commit does not depend on timing.
    const last = new Set(held.map(({ add }) => add))
    return { files, adds: [...adds.filter(add => !last.has(add)), ...last], held, rowsDropped, changes, filled: [...filled], rederivedRows }
  } catch (cause) {
    await discard(shard, [{ adds, changes }], deps)
    const error = await explained(shard, files, cause, deps)
    if (files.length === 1 && isLasting(error)) rememberUnfit(table, files[0]!, rows.kind, (error as Error).message)
    throw error
  }
}

/** Deletes successors that no commit refers to. Never rejects: the search for orphans finds what is left. */
export async function discard(
  { table }: RewrittenShard,
  staged: readonly Pick<Staged, 'adds' | 'changes'>[],
  { store }: RewritingDependencies,
): Promise<void> {
  const keys = staged.flatMap(({ adds, changes = [] }) => [
    ...adds.flatMap(add => dataFileKey(table.location, add) ?? []),
    ...changes.map(file => changeFileKey(table, file)),
  ])
  if (keys.length > 0) await store.delete(keys).catch(() => undefined)
}

async function* partsOf(
  shard: RewrittenShard,
  rewrite: Rewrite,
  hasFeed: boolean,
  deps: RewriterDependencies,
): AsyncGenerator<readonly [part: Part, isLast: boolean]> {
  const { files, rows } = rewrite
  const pieces = piecesFor(shard, rewrite, deps)
  const inputs = rewrite.opened ?? (await openFiles(shard, files, deps))
  if (rows.kind === 'backfilled') {
    const images = async (from: readonly ParquetInput[], only: OffsetRanges | undefined, changeType: ChangeType) =>
      (await merged(shard, { files, rows: { kind: 'all' }, opened: from }, { inputs: from, only, changeType }, deps)).kept
    for (const only of hasFeed ? pieces : []) yield [{ kept: [], changed: await images(inputs, only, 'update_preimage') }, false]
    for await (const part of backfilledParts(shard, files[0]!, inputs[0]!, rows, deps)) {
      const changed = hasFeed && part.parquet !== null ? await images([joinBody(part.parquet)], undefined, 'update_postimage') : []
      yield [{ kept: [part], changed, filled: part.filled, rederivedRows: part.rederivedRows }, part.next === null]
    }
    return
  }
  for (const [i, only] of pieces.entries()) {
    assertLed(shard)
    const merge = (changeType?: 'delete') => merged(shard, rewrite, { inputs, only, changeType }, deps)
    const part = await merge()
    // The Delta log does not say how many rows lie below a log start, so they are counted. In another program's file, two rows may share an
    // offset.
    const isCounted = rows.kind === 'from' && (hasFeed || !files.every(isMergeable))
    const deleted = isCounted || (hasFeed && (part.dropped ?? 0) > 0) ? (await merge('delete')).kept : []
    const counted = isCounted && { dropped: deleted.reduce((sum, one) => sum + one.rows, 0) }
    yield [{ ...part, ...counted, changed: hasFeed ? deleted : [] }, i === pieces.length - 1]
  }
}

/** Returns the offset ranges in which the files are rewritten. An undefined piece stands for all rows. */
function piecesFor({ table }: RewrittenShard, rewrite: Rewrite, { options }: RewriterDependencies): readonly (OffsetRanges | undefined)[] {
  const { wholeBytesMax = mergedBytesMax } = options
  const { files, rows, isNeeded } = rewrite
  // The plans of other merges limit their size.
  const isDivisible = rows.kind === 'distinct' || (files.length === 1 && rows.kind !== 'latest' && isNeeded === undefined)
  if (!isDivisible || files.reduce((sum, file) => sum + file.objectBytes, 0) <= wholeBytesMax) return [undefined]
  const slices = files.flatMap(file => (file.isShared ? table.snapshot.slicesOf(file) : file))
  // Half the limit, because the rows may take more space in our encoding than in the other writer's.
  return piecesOf(slices, wholeBytesMax / 2)
}

interface Merge {
  readonly inputs: readonly ParquetInput[]
  readonly only: OffsetRanges | undefined
  /** Set when writing a change data file. With `delete`, the file gets the rows that the rewrite drops. */
  readonly changeType: ChangeType | undefined
}

/** Runs the Parquet job that fits the rewrite's `rows`. */
async function merged(
  { table }: RewrittenShard,
  { files, rows, blockPartitions = Infinity, opened }: Rewrite,
  { inputs, only, changeType }: Merge,
  { parquet, options }: RewriterDependencies,
): Promise<Part> {
  const droppedOnly = changeType === 'delete'
  const request = {
    files: inputs,
    ownsBytes: keepsAll(rows) && opened === undefined && only === undefined,
    compression: options.parquetCompression,
    ...storedFormOf(table.snapshot.metadata),
    ...(changeType !== undefined && { changeType }),
    ...(rows.kind === 'completed' && { mapLeaves: rows.mapLeaves }),
  }
  const { partition } = files[0]!
  if (partition === null || rows.kind === 'widened' || files.some(file => file.partition !== partition)) {
    const kept = await parquet.mergeShared({
      ...request,
      blockPartitions,
      ...(only !== undefined && { only }),
      ...(rows.kind === 'widened' && { doubles: rows.doubles }),
      ...(rows.kind === 'from' && { fromOffsets: rows.logStarts, droppedOnly }),
      ...(rows.kind === 'without' && { without: rows.positions }),
    })
    return { kept }
  }
  const partitionColumn = table.snapshot.layout.partitionColumn(partition)
  if (rows.kind === 'latest') {
    const file = await parquet.mergeByKey({ ...request, ...rows.keys, partitionColumn, droppedOnly })
    return { kept: [file], dropped: file.dropped }
  }
  const [from, end] = only?.get(partition) ?? [0, Number.MAX_SAFE_INTEGER]
  const logStart = rows.kind === 'from' ? (rows.logStarts.get(partition) ?? 0) : 0
  const file = await parquet.mergeByOffset({
    ...request,
    partitionColumn,
    fromOffset: droppedOnly ? from : Math.max(from, logStart),
    endOffset: droppedOnly ? Math.min(end, logStart) : end,
    ...(rows.kind === 'without' && { without: { positions: rows.positions, partition } }),
  })
  return { kept: [file] }
}

/**
 * Runs the tasks in batches, and returns their results in the order of the items. If one fails, rejects only after its whole batch has
 * ended.
 */
export async function inBatches<T, R>(items: readonly T[], task: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = []
  for (let at = 0; at < items.length; at += WRITES_AT_ONCE)
    results.push(...(await allEnded(items.slice(at, at + WRITES_AT_ONCE).map(task))))
  return results
}
