/**
 * Removes rows below the log start (moved by DeleteRecords or retention) from the table: whole files, and the lower rows of a file that
 * spans the log start, which is rewritten. A topic whose table keeps rows for longer (`bayou.table.retention.ms`) loses only whole files
 * that are old enough. Commits have dataChange=true, so that readers of the table see the deletion.
 */
import type { TableChange } from '../delta/change.ts'
import { isMergeable, mergedBytesMax } from '../delta/compaction.ts'
import { isLasting } from '../delta/locate-files.ts'
import { hasChangeDataFeed, partitionColumnOf } from '../delta/schema.ts'
import { newestRecordMs } from '../delta/snapshot.ts'
import type { TableFile } from '../delta/snapshot.ts'
import { NotMergeableError } from '../parquet/errors.ts'
import type { ParquetCodec } from '../parquet/parquet-codec.ts'
import type { WrittenFile } from '../parquet/topic-file-writer.ts'
import type { RetentionConfig } from '../partition/types.ts'
import type { Offset } from '../types.ts'
import { assertMergedFrom } from './merged-bounds.ts'
import { commitFiles, rangesOf, removalOf, writeDeletedRows, writeFile } from './rewriting.ts'
import type { NewChangeFile, NewFile, RewritingDependencies, RewrittenTopic } from './rewriting.ts'

export interface TrimmedTopic extends RewrittenTopic {
  readonly isClosed: boolean
  /** Absent if the cleanup policy lacks `delete`. */
  readonly retention: RetentionConfig | undefined
  readonly logs: readonly { readonly partition: number; readonly logStartOffset: Offset; readonly flushedOffset: Offset }[]
  /** Reads the table unless it was read before. Throws StoreError or DeltaError. */
  ensureTable(): Promise<void>
}

export interface DeletionDependencies extends RewritingDependencies {
  readonly parquet: Pick<ParquetCodec, 'mergeByOffset' | 'mergeShared'>
  readonly options: { readonly parquetCompression: 'zstd' | 'snappy' | 'none' }
}

/** Bytes of files that are rewritten for one commit, roughly: their successors are in memory until then. */
const COMMIT_BYTES_MAX = 64 * 1024 * 1024

/** A file of one partition or several with rows below a log start, and others. */
interface CutFile {
  readonly file: TableFile
  /** Log starts by partition. */
  readonly logStarts: ReadonlyMap<number, Offset>
}

/**
 * Old rows of a partition stay in a shared file until the others are old too, if that takes at most this share of `retention.ms`. Otherwise
 * every file would be rewritten when its first partition expires.
 */
const WAIT_SHARE = 0.1

/** Files whose rewrite would lose something. They are not read again. */
const uncuttable = new WeakSet<TableFile>()

/**
 * Returns what was done, or null if there was nothing to do. Rejects if the table changed meanwhile or the store failed: then call again.
 */
export async function deleteBelowLogStarts(
  topic: TrimmedTopic,
  deps: DeletionDependencies,
): Promise<{ readonly files: number; readonly rewritten: number } | null> {
  if (!topic.logs.some(log => log.logStartOffset > 0 && log.flushedOffset > 0) || topic.retention?.tableMs === -1) return null
  await topic.ensureTable()
  // Until then, appended rows may seem to be below the log start.
  if (topic.table.snapshot.misleadsReaders) await topic.table.repaired()
  const { whole, cut } = filesBelowLogStarts(topic, deps.env.clock.now())
  let removed = whole
  let rewritten = 0
  // If a commit has change data files, they must contain all its changes. A commit of their own for whole files saves writing their rows
  // once more.
  if (hasChangeDataFeed(topic.table.snapshot.metadata) && whole.length > 0) {
    await commit(topic, whole, [], deps)
    removed = []
  }
  for (let at = 0; at < cut.length && !topic.isClosed;) {
    const portion: Successor[] = []
    for (let bytes = 0; at < cut.length && bytes < COMMIT_BYTES_MAX; at++) {
      bytes += cut[at]!.file.bytes
      const successor = await rewrite(topic, cut[at]!, deps)
      if (successor !== null) portion.push(successor)
    }
    if (portion.length === 0) continue
    await commit(topic, [...removed, ...portion.map(({ of }) => of)], portion, deps)
    removed = []
    rewritten += portion.length
  }
  if (removed.length > 0) await commit(topic, removed, [], deps)
  return whole.length + rewritten === 0 ? null : { files: whole.length + rewritten, rewritten }
}

function filesBelowLogStarts(
  topic: TrimmedTopic,
  nowMs: number,
): { readonly whole: readonly TableFile[]; readonly cut: readonly CutFile[] } {
  const whole: TableFile[] = []
  const cut: CutFile[] = []
  const keptMs = topic.retention?.tableMs
  for (const { partition, logStartOffset } of topic.logs) {
    if (logStartOffset === 0) continue
    for (const file of topic.table.snapshot.files(partition)) {
      if (file.isShared) continue
      // Rows without an offset are not below the log start, and consumers have not seen them.
      if (file.range.kind !== 'known' || file.first >= logStartOffset || (file.nullOffsets ?? 0) > 0) continue
      if (keptMs !== undefined && newestRecordMs(file) >= nowMs - keptMs) continue
      if (file.last < logStartOffset) whole.push(file)
      else if (keptMs === undefined && canCut(topic, file)) cut.push({ file, logStarts: new Map([[partition, logStartOffset]]) })
    }
  }
  const logStarts = new Map(topic.logs.map(log => [log.partition, log.logStartOffset]))
  for (const file of topic.table.snapshot.sharedFiles()) {
    if ((file.nullOffsets ?? 0) > 0) continue
    const slices = topic.table.snapshot.slicesOf(file)
    const below = slices.filter(slice => slice.first < (logStarts.get(slice.partition!) ?? 0))
    if (below.length === 0) continue
    const isWhole = below.length === slices.length && slices.every(slice => slice.last < logStarts.get(slice.partition!)!)
    if (keptMs !== undefined && newestRecordMs(file) >= nowMs - keptMs) continue
    if (isWhole) whole.push(file)
    else if (keptMs === undefined && canCut(topic, file) && !expiresSoon(file, below, topic.retention, nowMs)) cut.push({ file, logStarts })
  }
  return { whole, cut }
}

/** Whether a file may be rewritten without its rows below the log starts. */
function canCut({ table: { snapshot }, logs }: TrimmedTopic, file: TableFile): boolean {
  if (uncuttable.has(file)) return false
  if (isMergeable(file)) return true
  if (file.deletionVector !== null || file.objectBytes > mergedBytesMax || snapshot.repeating().length > 0) return false
  // Offsets in a file of ours count as flushed, so offsets that another program has made up must not get into one.
  const flushed = new Map(logs.map(log => [log.partition, log.flushedOffset]))
  return (file.isShared ? snapshot.slicesOf(file) : [file]).every(slice => slice.last < (flushed.get(slice.partition!) ?? 0))
}

/** Whether the rows below the log starts are there because they are old, and the others of the file are nearly as old. */
function expiresSoon(file: TableFile, below: readonly TableFile[], retention: RetentionConfig | undefined, nowMs: number): boolean {
  if (retention === undefined || retention.ms < 0) return false
  const expiredMs = nowMs - retention.ms
  return below.every(slice => newestRecordMs(slice) < expiredMs) && newestRecordMs(file) < expiredMs + retention.ms * WAIT_SHARE
}

/** The replacement for a file that was cut. */
interface Successor {
  readonly of: TableFile
  /** Null if all rows were below the log start. */
  readonly rest: NewFile | null
  readonly changes: readonly NewChangeFile[]
}

/**
 * Returns null for a file that cannot be rewritten, for example because another writer added columns. Its rows stay until all of them are
 * below the log start.
 */
async function rewrite({ table }: TrimmedTopic, { file, logStarts }: CutFile, deps: DeletionDependencies): Promise<Successor | null> {
  const { store, parquet, options } = deps
  const { metadata } = table.snapshot
  const isForeign = !isMergeable(file)
  const compression = options.parquetCompression
  /** The rows from the log starts on, or those below them. */
  const rewritten = async (which: 'kept' | 'deleted'): Promise<WrittenFile | null> => {
    const files = [rangesOf(table, file, store)]
    const change = which === 'kept' ? {} : ({ changeType: 'delete' } as const)
    if (file.isShared) {
      const limits = { blockPartitions: Infinity, fromOffsets: logStarts, droppedOnly: which === 'deleted' }
      return (await parquet.mergeShared({ files, compression, ...limits, ...change }))[0] ?? null
    }
    const [[partition, logStartOffset]] = [...logStarts] as [[number, Offset]]
    const limits = which === 'kept' ? { fromOffset: logStartOffset } : { endOffset: logStartOffset }
    return await parquet.mergeByOffset({
      files,
      compression,
      partitionColumn: partitionColumnOf(metadata, partition),
      ...limits,
      ...change,
    })
  }
  try {
    const kept = await rewritten('kept')
    if (kept !== null) assertMergedFrom([file], kept, null)
    const deleted = isForeign || hasChangeDataFeed(metadata) ? await rewritten('deleted') : null
    if (isForeign && (kept?.rows ?? 0) + (deleted?.rows ?? 0) !== file.records)
      throw new NotMergeableError('rows that have the offsets of others would be lost')
    const partition = file.partition ?? -1
    return {
      of: file,
      rest: kept === null ? null : await writeFile(table, partition, kept, file.modifiedMs, deps),
      changes: deleted === null || !hasChangeDataFeed(metadata) ? [] : await writeDeletedRows(table, partition, deleted, deps),
    }
  } catch (error) {
    const isRefused = isForeign ? isLasting(error) : error instanceof NotMergeableError
    if (!isRefused) throw error
    uncuttable.add(file)
    return null
  }
}

async function commit(
  topic: TrimmedTopic,
  removed: readonly TableFile[],
  successors: readonly Successor[],
  deps: DeletionDependencies,
): Promise<void> {
  const { env } = deps
  const nowMs = env.clock.now()
  const files = successors.flatMap(({ rest }) => rest ?? [])
  const changes = successors.flatMap(successor => successor.changes)
  const change: TableChange = {
    commitId: env.uuid(),
    operation: 'DELETE',
    operationParameters: { predicate: '["below the log start"]' },
    adds: files.map(({ add }) => add),
    removes: removed.map(file => removalOf(file, true, nowMs)),
    txns: [],
    ...(changes.length === 0 ? {} : { cdc: changes.map(({ cdc }) => cdc) }),
  }
  const outcome = await commitFiles(topic, change, files, changes, deps)
  if (outcome.kind === 'conflict') throw new Error(outcome.detail)
  if (outcome.kind === 'suspended') throw new Error(outcome.reason)
}
