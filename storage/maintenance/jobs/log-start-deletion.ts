/**
 * Removes rows below the log start (moved by DeleteRecords or retention) from the table: whole files, and the lower rows of a file that
 * spans the log start, which is rewritten. A topic whose table keeps rows for longer (`bayou.table.retention.ms`) loses only whole files
 * that are old enough. Rows that wait for the current-state table stay until their upsert (`retention-rule.ts`). Commits have
 * dataChange=true, so that readers of the table see the deletion.
 *
 * A shard knows only its own log starts. When it rewrites a file that it shares with other shards, it also splits the file by shard. If the
 * file is not rewritten, each shard publishes its log starts as `txn` actions once they have passed its rows, and the last shard removes
 * the file. Every deletion publishes them too, so that the shard that keeps a current-state table knows which records are gone.
 */
import { logStartAppId } from '../../delta/app-ids.ts'
import type { CommitOutcome, TxnStep } from '../../delta/change.ts'
import { agesFromMs, latenessOf } from '../../delta/retained.ts'
import type { SnapshotView, TableFile } from '../../delta/snapshot.ts'
import { historyFromMs } from '../../retention-rule.ts'
import { DamagedFileError } from '../../parquet/errors.ts'
import type { RetentionConfig } from '../../partition/types.ts'
import type { Offset } from '../../types.ts'
import { awaitedRows } from '../awaited-rows.ts'
import type { MaintainedShard, MaintenanceDependencies, MaintenanceJob } from '../job.ts'
import { damageOf, damagesOf } from '../rewriter/damaged-files.ts'
import { pause } from '../rewriter/step.ts'
import type { Rewrite, JobSteps } from '../rewriter/step.ts'
import { isFit } from '../rewriter/unfit-files.ts'
import { owns } from '../shard-files.ts'
import { locateRows } from './locate-rows.ts'

/** Damaged files whose rows below the log start could not be taken out. */
const failedOn = new WeakSet<TableFile>()

export const deletionJob: MaintenanceJob = {
  name: 'deletion',
  isDue(table, occasion) {
    if (occasion === 'minute') return table.isBehind(deletionJob)
    return table.isTrimDue || (occasion === 'pass' && table.isMinutePass && table.isBehind(deletionJob))
  },
  async *steps(table, deps) {
    // Set before the deletion, during which a log start may move again. Unflushed rows below a log start trigger another maintenance pass
    // when they are flushed.
    table.isTrimDue = table.shard.logs.some(log => log.flushedOffset < log.logStartOffset)
    const { isTrimRequested } = table
    table.isTrimRequested = false
    try {
      const wasWaiting = awaitsRestore(table.shard)
      const done = yield* deleteBelowLogStarts(table.shard, !isTrimRequested, deps)
      table.setBehind(deletionJob, wasWaiting || awaitsRestore(table.shard))
      return done
    } catch (error) {
      table.setBehind(deletionJob, true)
      table.isTrimDue = true
      table.isTrimRequested ||= isTrimRequested
      throw error
    }
  },
}

/** Whether deletions pass over a file that is still damaged. */
function awaitsRestore({ table }: MaintainedShard): boolean {
  return damagesOf(table).some(({ path }) => failedOn.has(table.snapshot.file(path)!))
}

/** Limits of the files that are rewritten for one commit, roughly: their successors are in memory until then. */
const COMMIT = { bytes: 64 * 1024 * 1024, files: 256 } as const

/** Attempts after a conflict. DeleteRecords often reaches all shards at once, and one of them wins a file that they share. */
const ATTEMPTS_MAX = 4

/** By partition of the shard: its log start, or the first row below it that waits for the current-state table. */
type LogStarts = ReadonlyMap<number, Offset>

interface Deletion {
  readonly whole: readonly TableFile[]
  /** Files to rewrite, because only some of their rows are below a log start. They may hold one partition or several. */
  readonly cut: readonly TableFile[]
  /** Log starts that other shards need to know. */
  readonly published: readonly TxnStep[]
  readonly logStarts: LogStarts
}

/**
 * Old rows of a partition stay in a shared file until the others are old too, if that takes at most this share of `retention.ms`. Otherwise
 * every file would be rewritten when its first partition expires.
 */
const WAIT_SHARE = 0.1

/**
 * Returns what was done, or null if there was nothing to do. Rejects if the table changed meanwhile or the store failed: then call again.
 * `mayWait`: see `WAIT_SHARE`.
 */
async function* deleteBelowLogStarts(
  shard: MaintainedShard,
  mayWait: boolean,
  deps: MaintenanceDependencies,
): JobSteps<{ readonly files: number; readonly rewritten: number } | null> {
  if (!shard.logs.some(log => log.logStartOffset > 0 && log.flushedOffset > 0)) return null
  if (historyFromMs(shard.config, deps.env.clock.now()) === -Infinity) return null
  const done = { files: 0, rewritten: 0 }
  for (let attempt = 1; ; attempt++) {
    const refusal = yield* carryOut(shard, yield* planDeletion(shard, mayWait, deps), done, deps)
    if (refusal === null) return done.files === 0 ? null : done
    if (refusal.kind === 'suspended') throw new Error(refusal.reason)
    if (refusal.kind === 'conflict' && attempt === ATTEMPTS_MAX) throw new Error(refusal.detail)
    // The files of the commit that won may lack statistics.
    await locateRows(shard, deps)
  }
}

/** Plans a deletion. First publishes this shard's log starts if other shards need them. */
async function* planDeletion(shard: MaintainedShard, mayWait: boolean, deps: MaintenanceDependencies): JobSteps<Deletion> {
  const deletion = yield* rowsToDelete(shard, mayWait, deps)
  // Publishing is a commit, which also reads what other shards have published. Without a commit, catch up explicitly: they may have
  // rewritten the same files.
  if (deletion.published.length > 0) yield { txns: deletion.published }
  else if (shard.isSplit && deletion.cut.length > 0) await shard.table.catchUp(0)
  else return deletion
  return yield* rowsToDelete(shard, mayWait, deps)
}

async function* rowsToDelete(shard: MaintainedShard, mayWait: boolean, deps: MaintenanceDependencies): JobSteps<Deletion> {
  const { clock } = deps.env
  yield pause
  const all = new Map(shard.logs.map(log => [log.partition, log.logStartOffset]))
  const deletion = filesBelowLogStarts(shard, all, mayWait, clock.now())
  const { whole, cut, published } = deletion
  if (shard.config.hasCurrentTable !== true || whole.length + cut.length + published.length === 0) return deletion
  const awaited = await awaitedRows(shard, deps)
  yield pause
  const merged = new Map(Array.from(all, ([partition, start]) => [partition, Math.min(start, awaited(partition))]))
  return filesBelowLogStarts(shard, merged, mayWait, clock.now())
}

/**
 * Commits the deletion, and adds the numbers of files to `done`. Returns the outcome of a failed commit, or null on success. Throws
 * DamagedFileError only after the other files are done.
 */
async function* carryOut(
  shard: MaintainedShard,
  { whole, cut, logStarts }: Deletion,
  done: { files: number; rewritten: number },
  { observer }: MaintenanceDependencies,
): JobSteps<CommitOutcome | null> {
  const message = 'rows below the log start cannot be taken out of a file; they stay in the table until all its rows are deleted'
  const damages: DamagedFileError[] = []
  const unfit = (file: TableFile, err: Error): void => {
    if (err instanceof DamagedFileError) {
      failedOn.add(file)
      damages.push(err)
      return
    }
    observer.warn(shard.name, message, { path: file.path, err, advice: 'Delete the rows with another program.' })
    shard.table.noteIncident(message, { path: file.path, err })
  }
  for (let at = 0, removed = whole; at < cut.length || removed.length > 0; removed = []) {
    const rewrites: Rewrite[] = []
    for (let bytes = 0; at < cut.length && bytes < COMMIT.bytes && rewrites.length < COMMIT.files; bytes += cut[at++]!.bytes)
      rewrites.push({ files: [cut[at]!], rows: { kind: 'from', logStarts }, blockPartitions: shard.shardWidth })
    const txns = stepsTo(logStarts, shard)
    const outcome = yield { removed, rewrites, txns, predicate: 'below the log start', unfit }
    done.files += outcome.files
    done.rewritten += outcome.rewritten
    if (!outcome.isDone) return outcome.commit
  }
  if (damages.length > 0) throw damages[0]!
  return null
}

function filesBelowLogStarts(shard: MaintainedShard, logStarts: LogStarts, mayWait: boolean, nowMs: number): Deletion {
  const { snapshot } = shard.table
  const whole: TableFile[] = []
  const cut: TableFile[] = []
  const keptFromMs = historyFromMs(shard.config, nowMs)
  const hasHistory = keptFromMs !== Infinity
  const isHistory = hasHistory ? historyTest(snapshot, keptFromMs) : () => false
  const mayCut = (file: TableFile): boolean =>
    !hasHistory && isFit(shard, file, 'from') && !(failedOn.has(file) && damageOf(shard.table, file) !== undefined)
  const shared = new Set<TableFile>()
  for (const [partition, logStartOffset] of logStarts) {
    if (logStartOffset === 0) continue
    for (const file of snapshot.filesFrom(partition, 0)) {
      if (file.first >= logStartOffset) break
      if (file.isShared) shared.add(snapshot.fileByKey(file.key)!)
      // Rows without an offset are not below the log start, and consumers have not seen them.
      if (file.isShared || (file.nullOffsets ?? 0) > 0) continue
      if (isHistory(file)) continue
      if (file.last < logStartOffset) whole.push(file)
      else if (mayCut(file)) cut.push(file)
    }
  }
  const published = new Map<string, TxnStep>()
  for (const file of shared) {
    if ((file.nullOffsets ?? 0) > 0 || isHistory(file)) continue
    const slices = snapshot.slicesOf(file)
    const own = slices.filter(slice => owns(shard, slice.partition!))
    const below = own.filter(slice => slice.first < (logStarts.get(slice.partition!) ?? 0))
    const isBelow = ({ partition, last }: TableFile): boolean =>
      last < ((owns(shard, partition!) ? logStarts.get(partition!) : snapshot.txn(logStartAppId(shard.topicId, partition!))) ?? 0)
    if (slices.every(isBelow)) whole.push(file)
    else if (mayCut(file) && !(mayWait && expiresSoon(file, below, shard.config.retention, nowMs))) cut.push(file)
    else if (own.every(isBelow)) {
      for (const { partition, last } of own) {
        const appId = logStartAppId(shard.topicId, partition!)
        const from = snapshot.txn(appId) ?? null
        if ((from ?? 0) <= last) published.set(appId, { appId, from, to: logStarts.get(partition!)! })
      }
    }
  }
  return { whole, cut, published: [...published.values()], logStarts }
}

/**
 * Returns a test of whether a file below the log start stays in the table. It stays if it is young enough, or if it has tombstones and an
 * earlier file of one of its partitions is young enough: timestamps need not grow with offsets, and a deleted key would otherwise reappear.
 */
function historyTest(snapshot: SnapshotView, keptFromMs: number): (file: TableFile) => boolean {
  const late = latenessOf(snapshot)
  const isYoung = (file: TableFile): boolean => agesFromMs(snapshot.fileByKey(file.key) ?? file, late) >= keptFromMs
  const firstYoung = new Map<number, Offset>()
  const followsYoung = ({ partition, last }: TableFile): boolean => {
    if (!firstYoung.has(partition!)) firstYoung.set(partition!, snapshot.files(partition!).find(isYoung)?.first ?? Infinity)
    return last > firstYoung.get(partition!)!
  }
  return file => isYoung(file) || (file.nullValues !== 0 && (file.isShared ? snapshot.slicesOf(file) : [file]).some(followsYoung))
}

/** Whether the file's rows below the log starts have expired by age, and its other rows will expire soon (`WAIT_SHARE`). */
function expiresSoon(file: TableFile, below: readonly TableFile[], retention: RetentionConfig | undefined, nowMs: number): boolean {
  if (retention === undefined || retention.ms < 0) return false
  const expiredMs = nowMs - retention.ms
  return below.every(slice => agesFromMs(slice) < expiredMs) && agesFromMs(file) < expiredMs + retention.ms * WAIT_SHARE
}

function stepsTo(logStarts: LogStarts, { table, topicId }: MaintainedShard): TxnStep[] {
  return [...logStarts].flatMap(([partition, to]) => {
    const appId = logStartAppId(topicId, partition)
    const from = table.snapshot.txn(appId) ?? null
    return to > (from ?? 0) ? [{ appId, from, to }] : []
  })
}
