/**
 * Checks whether the data files of a predecessor's recent commits are in the store: after a start, and whenever
 * `inherited-files.ts` says so. Another program may have deleted them (VACUUM without retention, a rule of the bucket, by hand), and the predecessor, which had a
 * copy in memory, is gone. The lanes still have their batches, because flushed segments are kept for a while and nothing of earlier lanes is
 * deleted before the check after the start has ended. The batches are written to new files, and one commit puts these in place of the
 * missing ones.
 *
 * The work is bounded by what was flushed within a minute. Clients are served meanwhile.
 */
import { restoreVacuumed } from '../../appended/vacuumed-files.ts'
import { atOnce } from '../../tasks/at-once.ts'
import { rowsIn } from '../../delta/snapshot.ts'
import type { TableFile } from '../../delta/snapshot.ts'
import type { WrittenFile } from '../../flush/data-files.ts'
import { leftOutOf } from '../../flush/flush-plan.ts'
import type { PlannedRun } from '../../flush/flush-plan.ts'
import { addActions } from '../../flush/flusher.ts'
import { commitBytesMax, commitWhileLed, whileLed } from '../../flush/table-position.ts'
import { columnsOf } from '../../flush/typed-encoding.ts'
import { stemOf } from '../../journal/shards.ts'
import { findBatches } from '../../lane/find-batches.ts'
import type { FoundBatch, SearchedPartition } from '../../lane/find-batches.ts'
import { isApplied, rangesOf, removalOf } from '../../maintenance/rewriting.ts'
import { BatchList } from '../../partition/batch-list.ts'
import { isReservation } from '../../partition/markers.ts'
import type { EndedTransaction } from '../../partition/transactions.ts'
import { retry } from '../../tasks/retry.ts'
import type { Offset, ShardId } from '../../types.ts'
import { inTable } from './batches-in-table.ts'
import type { RepairDependencies, RepairedShard } from './repaired-shard.ts'
import { lastArrivalMs } from '../../delta/retained.ts'

/** Number of tables that are checked at once, and number of tables whose files are restored at once. */
const CHECKS_AT_ONCE = 4
const RESTORED_AT_ONCE = 2
const SUSPENDED_RETRY_MS = 10_000
/** Lost files that one log line names. */
const NAMED_MAX = 20

/**
 * An offset range of a partition whose files are missing. It has several files if their ranges overlap, as with interleaved transactions.
 */
interface Gap {
  readonly fromOffset: Offset
  endOffset: Offset
  readonly files: TableFile[]
  /** The lane search for the partition. It starts at the partition's first gap, and all its gaps share it. */
  readonly search: SearchedPartition
}

interface Refill {
  readonly gap: Gap
  readonly planned: PlannedRun
}

/** By partition: transactions that no flush has put into the table yet. */
type LeftOut = ReadonlyMap<number, readonly EndedTransaction[]>

interface RecentShard {
  readonly shard: RepairedShard
  readonly leftOut: LeftOut
}

/**
 * To be called when the logs of the shards agree with their tables, and while no flush of them runs. Resolves when the lanes are no longer
 * needed for this, or the signal was aborted. Never rejects.
 */
export async function restoreDeletedFiles(shards: readonly RepairedShard[], deps: RepairDependencies): Promise<void> {
  try {
    await restore(shards, deps)
  } catch (err) {
    if (!deps.signal.aborted) deps.warn('data files that another program deleted could not be restored', { err })
  }
}

async function restore(shards: readonly RepairedShard[], deps: RepairDependencies): Promise<void> {
  const recent: RecentShard[] = []
  // No `await` in this loop: a flush would add transactions that the missing files do not have.
  for (const shard of shards) {
    if (shard.table.recentCommits.length === 0 && shard.checkedFiles === null) continue
    recent.push({ shard, leftOut: leftOutOf(shard.logs) })
  }
  const gaps = new Map<RecentShard, readonly Gap[]>()
  await atOnce(CHECKS_AT_ONCE, recent, async one => {
    const found = await gapsOf(one.shard, deps)
    if (found.length > 0) gaps.set(one, found)
  })
  if (gaps.size === 0) return
  const searches = Array.from(new Set([...gaps.values()].flat().map(({ search }) => search)))
  const { env, store } = deps
  const batches = await retry(env, async () => findBatches(store, await deps.lanes(), searches, stemOf), { signal: deps.signal })
  await atOnce(RESTORED_AT_ONCE, [...gaps], ([one, missing]) =>
    one.shard.scope.attempt(
      () => refillGaps(one, missing, batches, deps),
      err => deps.warn('data files that another program deleted could not be restored', { topic: one.shard.name, err }),
    ),
  )
}

/** Never rejects for a table that cannot be read, because other tables need the check too. */
async function gapsOf(shard: RepairedShard, deps: RepairDependencies): Promise<readonly Gap[]> {
  const find = async (): Promise<readonly Gap[]> => {
    await shard.ensureTable()
    const { table } = shard
    table.recent.markChecked()
    const before = table.recent.adds
    // This restores the missing files of appended rows, and undoes merges whose result is missing. So it may bring files of flushes back
    // into the table. Its commit may also end the tracking of older commits, which is why the recent files are read both before and after it.
    await restoreVacuumed(shard, true, deps.appended)
    const recent = [...before, ...table.recent.adds].map(({ path }) => path)
    const paths = [...new Set([...(shard.checkedFiles ?? []), ...recent])].filter(path => table.snapshot.hasFile(path))
    const missing = await table.missingFiles(paths)
    shard.checkedFiles = paths
    const files = missing.flatMap(path => table.snapshot.file(path) ?? [])
    return gapsBetween(
      shard.id,
      files.flatMap(file => (file.isShared ? table.snapshot.slicesOf(file) : [file])),
    )
  }
  const failed = (err: unknown): void => deps.warn('the data files of recent commits could not be checked', { topic: shard.name, err })
  return (await shard.scope.attempt(() => whileLed(shard, deps.env, find), failed)) ?? []
}

async function refillGaps(
  { shard, leftOut }: RecentShard,
  gaps: readonly Gap[],
  found: ReadonlyMap<SearchedPartition, readonly FoundBatch[]>,
  deps: RepairDependencies,
) {
  const refills: Refill[] = []
  const lost = new Set<string>()
  for (const gap of gaps) {
    const planned = await runOf(shard, gap, found.get(gap.search)!, leftOut.get(gap.search.partition) ?? [], deps)
    if (planned === null) for (const { key } of gap.files) lost.add(key)
    else refills.push({ gap, planned })
  }
  // A shared file is given up if the records of any of its partitions are lost: otherwise consumers would skip those records.
  const isLost = ({ gap }: Refill): boolean => gap.files.some(({ key }) => lost.has(key))
  for (let before = -1; before < lost.size;) {
    before = lost.size
    for (const refill of refills) if (isLost(refill)) for (const { key } of refill.gap.files) lost.add(key)
  }
  // A shared file must leave the table in the same commit that refills the gaps of all its partitions.
  const bytesMax = shard.table.snapshot.layout.sharesFiles ? Infinity : commitBytesMax(shard)
  let next: Refill[] = []
  let bytes = 0
  const due = refills.filter(one => !isLost(one))
  // A file with a deletion vector is written alone, so that the vector fits its successor.
  const alone = new Set<Refill>()
  for (const [key, same] of Map.groupBy(due, ({ gap }) => gap.files[0]!.key)) {
    if (same[0]!.gap.files[0]!.deletionVector === null) continue
    if (due.some(({ gap }) => gap.files.length > 1 && gap.files.some(file => file.key === key))) continue
    await replace(shard, same, deps)
    for (const refill of same) alone.add(refill)
  }
  for (const refill of due.filter(one => !alone.has(one))) {
    next.push(refill)
    bytes += refill.planned.run.bytes
    if (bytes < bytesMax) continue
    await replace(shard, next, deps)
    next = []
    bytes = 0
  }
  if (next.length > 0) await replace(shard, next, deps)
  if (lost.size > 0)
    shard.table.report('records are lost: another program deleted their data files, and the write-ahead log no longer has them', {
      files: lost.size,
      paths: [...lost].slice(0, NAMED_MAX),
      advice: 'See "Lost objects" in docs/DISASTER-RECOVERY.md.',
    })
}

/**
 * Returns the batches that the missing files had, or null if the lanes no longer have all of them. Superseded or deleted records that a
 * missing file no longer had may return; the next compaction or deletion removes them.
 */
async function runOf(
  shard: RepairedShard,
  gap: Gap,
  found: readonly FoundBatch[],
  leftOut: readonly EndedTransaction[],
  deps: RepairDependencies,
): Promise<PlannedRun | null> {
  const { search, fromOffset, endOffset, files } = gap
  const { partition } = search
  const log = shard.partition(partition)
  const overlapping = found.filter(({ row }) => row.lastOffset >= fromOffset && row.baseOffset < endOffset)
  if (log === null || !isCovered(gap, overlapping)) return null
  const others: TableFile[] = []
  for (const file of shard.table.snapshot.filesFrom(partition, fromOffset)) {
    if (file.first >= endOffset) break
    if (!files.some(({ key }) => key === file.key)) others.push(file)
  }
  const list = new BatchList(shard.id, partition)
  let bytes = 0
  let rows = 0
  for (const { row, ref } of inTable(found, leftOut)) {
    if (row.lastOffset < fromOffset || row.baseOffset >= endOffset) continue
    if (await isIn(shard, others, Math.max(row.baseOffset, fromOffset), deps)) continue
    list.pushDurable(row, ref)
    bytes += ref.end - ref.start
    rows += row.recordCount
  }
  // Rows that other programs appended were never in the lanes.
  if (rows < rowsIn(files) && overlapping.some(({ row }) => isReservation(row.attributes))) return null
  return list.end === 0 ? null : { log, run: { fromOffset, endOffset, batches: list.run(0, list.end), bytes } }
}

async function isIn({ table }: RepairedShard, files: readonly TableFile[], offset: Offset, deps: RepairDependencies): Promise<boolean> {
  for (const file of files) {
    if (offset < file.first || offset > file.last) continue
    const input = rangesOf(table, file, deps.store)
    const partitionColumn = table.snapshot.layout.partitionColumn(file.partition!)
    const only = { fromOffset: offset, endOffset: offset + 1, maxBytes: 1 }
    const { batches } = await deps.parquet.decode({ file: input, partitionColumn, ...only })
    if (batches.length > 0) return true
  }
  return false
}

async function replace(shard: RepairedShard, refills: readonly Refill[], deps: RepairDependencies): Promise<void> {
  const missing = new Map(refills.flatMap(({ gap }) => gap.files.map(file => [file.key, file] as const)))
  const runs = refills.map(({ planned }) => planned)
  const { env, warn } = deps
  const files = await whileLed(shard, env, () => deps.files.write(shard, runs, { withoutGone: false }))
  const [nowMs, arrivedMs] = [env.clock.now(), lastArrivalMs([...missing.values()])]
  const thinned = [...missing.keys()].flatMap(key => shard.table.snapshot.fileByKey(key) ?? []).filter(file => file.deletionVector !== null)
  const isSame = missing.size === 1 && files.length === 1 && files[0]!.rows === thinned[0]?.records
  const deleted = isSame && { deletionVector: thinned[0]!.deletionVector! }
  const change = {
    commitId: env.uuid(),
    operation: 'OPTIMIZE' as const,
    adds: addActions(files, nowMs, () => arrivedMs).map(add => ({ ...add, ...deleted, dataChange: false })),
    removes: Array.from(missing.values(), file => removalOf(file, false, nowMs)),
    txns: [],
    ...columnsOf(files),
  }
  let outcome = await commitWhileLed(shard, env, change)
  while (outcome.kind === 'suspended' && (await shard.scope.sleep(SUSPENDED_RETRY_MS))) outcome = await commitWhileLed(shard, env, change)
  if (outcome.kind === 'closed' || !isApplied(outcome)) return await deps.files.discard(shard, files)
  await shard.committedFiles.settle(files.flatMap(inMemory))
  if (thinned.length > 0 && !isSame)
    shard.table.report('rows that another program deleted are back, because their file was lost; repeat the DELETE', {
      path: thinned[0]!.path,
    })
  warn('another program deleted data files soon after their commit; their records were written again from the write-ahead log', {
    topic: shard.name,
    files: missing.size,
    records: files.reduce((sum, { rows }) => sum + rows, 0),
    advice: 'Never run VACUUM with zero retention.',
  })
}

function inMemory({ path, encoded: { parquet } }: WrittenFile): { path: string; parquet: readonly Uint8Array[] }[] {
  return parquet === null ? [] : [{ path, parquet }]
}

/** The offsets that the files held, as ranges that do not overlap. */
function gapsBetween(shardId: ShardId, files: readonly TableFile[]): Gap[] {
  const gaps: Gap[] = []
  for (const file of files.toSorted((a, b) => (a.partition ?? -1) - (b.partition ?? -1) || a.first - b.first)) {
    const { partition, first: fromOffset } = file
    if (partition === null || file.range.kind !== 'known') continue
    const last = gaps.at(-1)
    const isSame = last?.search.partition === partition
    if (isSame && fromOffset < last.endOffset) {
      last.files.push(file)
      last.endOffset = Math.max(last.endOffset, file.last + 1)
      continue
    }
    const search = isSame ? last.search : { shardId, partition, fromOffset }
    gaps.push({ fromOffset, endOffset: file.last + 1, files: [file], search })
  }
  return gaps
}

/** Whether the batches, markers included, leave out no offset. */
function isCovered({ fromOffset, endOffset }: Gap, batches: readonly FoundBatch[]): boolean {
  let next = fromOffset
  for (const { row } of batches) {
    if (row.baseOffset > next) return false
    next = row.lastOffset + 1
  }
  return next >= endOffset
}
