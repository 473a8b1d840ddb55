/**
 * Tracks which files cannot be rewritten (unfit files), and why. If a rewrite fails because of the file itself, that is remembered, so that
 * no job reads the file again.
 */
import { flushAppId } from '../../delta/app-ids.ts'
import { dataFileKey } from '../../delta/snapshot.ts'
import type { TableFile } from '../../delta/snapshot.ts'
import type { DeltaTable } from '../../delta/table.ts'
import { isOwnDataFile } from '../../paths.ts'
import type { Offset } from '../../types.ts'
import { sourceIdOf } from '../rewriting.ts'
import type { RewrittenShard } from '../rewriting.ts'
import { damageOf } from './damaged-files.ts'
import type { SurvivingRows } from './step.ts'

/** Failure reasons by file id and kind of rewrite: a file that cannot be backfilled may still be merged. */
const failures = new WeakMap<DeltaTable, Map<string, { readonly path: string; readonly reasons: Map<SurvivingRows['kind'], string> }>>()

export function rememberUnfit(table: DeltaTable, file: TableFile, kind: SurvivingRows['kind'], reason: string): void {
  if (!failures.has(table)) failures.set(table, new Map())
  const known = failures.get(table)!
  for (const [id, { path }] of known) if (!table.snapshot.hasFile(path)) known.delete(id)
  const reasons = known.get(sourceIdOf(file))?.reasons ?? new Map<SurvivingRows['kind'], string>()
  known.set(sourceIdOf(file), { path: file.path, reasons: reasons.set(kind, reason) })
}

/** Returns why this kind of rewrite failed for the file before, or the file's damage, which may pass; undefined if neither applies. */
export function failureOf(table: DeltaTable, file: TableFile, kind: SurvivingRows['kind']): string | undefined {
  // A deletion makes one attempt of its own, because the damage may be in the rows that it deletes.
  const damage = kind === 'from' ? undefined : damageOf(table, file)
  return damage ?? failures.get(table)?.get(sourceIdOf(file))?.reasons.get(kind)
}

/**
 * Returns why the file cannot be rewritten now, judging by the Delta log alone; undefined if it can. `file` is an entire file, not a slice.
 */
export function obstacleOf(shard: RewrittenShard, file: TableFile, kind: SurvivingRows['kind']): string | undefined {
  const { snapshot, location } = shard.table
  if (dataFileKey(location, file) === null) return 'it lies outside of its table'
  if (file.range.kind !== 'known' || (file.nullOffsets ?? 0) > 0) return 'it has rows of another program that are no records yet'
  if (isOwnDataFile(file.key) || kind === 'distinct' || kind === 'backfilled') return undefined
  // Offsets in a file of ours count as flushed, so offsets that another program has made up must not get into one.
  const flushedOf = (partition: number): Offset =>
    Math.max(shard.openPartition?.(partition)?.flushedOffset ?? 0, snapshot.txn(flushAppId(shard.topicId, partition)) ?? 0)
  const isFlushed = (file.isShared ? snapshot.slicesOf(file) : [file]).every(({ partition, last }) => last < flushedOf(partition ?? -1))
  return isFlushed ? undefined : 'it has rows of another program that are no records yet'
}

/** Whether a job may plan this kind of rewrite for the file. */
export function isFit(shard: RewrittenShard, file: TableFile, kind: SurvivingRows['kind']): boolean {
  return failureOf(shard.table, file, kind) === undefined && obstacleOf(shard, file, kind) === undefined && !isRepeating(shard.table, file)
}

/**
 * Whether the file was added by another writer's commit that copied rows from files which had already left the table, so that the table has
 * these rows twice. A rewrite would make it impossible to revert that commit.
 */
export function isRepeating({ snapshot }: DeltaTable, file: TableFile): boolean {
  return snapshot.repeating().some(({ added }) => added.some(({ key }) => key === file.key))
}
