/**
 * Finds out which file has made a rewrite fail, with the check of `bayou doctor --verify` (ADR 217). Jobs then leave that file alone, and the
 * table's status names it, until it is restored or has left the table.
 */
import { isLasting } from '../../delta/locate-files.ts'
import { dataFileKey } from '../../delta/snapshot.ts'
import type { TableFile } from '../../delta/snapshot.ts'
import type { DeltaTable } from '../../delta/table.ts'
import { StoreError } from '../../objects/object-store.ts'
import { DamagedFileError, NotMergeableError } from '../../parquet/errors.ts'
import { FileGoneError } from '../../partition/fetch-ahead.ts'
import { isOwnDataFile } from '../../paths.ts'
import { rangesOf } from '../rewriting.ts'
import type { RewrittenShard } from '../rewriting.ts'
import type { RewriterDependencies } from './step.ts'

const RECHECK_MS = 10 * 60_000

interface Damage {
  readonly file: TableFile
  readonly error: DamagedFileError
  /** Monotonic time. */
  readonly checkedAtMs: number
}

/** By the path of the file. */
const damages = new WeakMap<DeltaTable, Map<string, Damage>>()

/** The damaged files that are known and still in the table. */
export function damagesOf(table: DeltaTable): Damage[] {
  return [...(damages.get(table)?.values() ?? [])].filter(({ file }) => table.snapshot.hasFile(file.path))
}

/** Names the file and the remedy; undefined unless the file is known to be damaged. */
export function damageOf(table: DeltaTable, { path }: TableFile): string | undefined {
  return damages.get(table)?.get(path)?.error.message
}

/** Returns what to throw after a rewrite of `files` has failed: a DamagedFileError if one of them is damaged, and otherwise `error`. */
export async function explained(
  shard: RewrittenShard,
  files: readonly TableFile[],
  error: unknown,
  deps: RewriterDependencies,
): Promise<unknown> {
  if ([StoreError, FileGoneError, NotMergeableError].some(kind => error instanceof kind)) return error
  let first: DamagedFileError | null = null
  for (const file of files) {
    if (!isOwnDataFile(file.path) || shard.scope.isClosed) continue
    // A check that fails proves nothing. It is repeated when the rewrite fails again.
    const found = damages.get(shard.table)?.get(file.path)?.error ?? (await check(shard.table, file, deps).catch(() => null))
    first ??= found
  }
  return first ?? error
}

/** The damaged files that are due for another `check`, since they may have been restored. */
export function filesToRecheck(table: DeltaTable, nowMs: number): TableFile[] {
  return damagesOf(table).flatMap(({ file, checkedAtMs }) => (nowMs - checkedAtMs >= RECHECK_MS ? [file] : []))
}

/** Reads a file from the store, and remembers whether it is damaged. Throws StoreError, FileGoneError, ParquetWorkerError. */
export async function check(
  table: DeltaTable,
  file: TableFile,
  { env, store, parquet }: RewriterDependencies,
): Promise<DamagedFileError | null> {
  try {
    await parquet.verify({ file: rangesOf(table, file, store), isOwn: false, hasRecords: true })
    damages.get(table)?.delete(file.path)
    return null
  } catch (cause) {
    if (!isLasting(cause)) throw cause
    const error = new DamagedFileError(dataFileKey(table.location, file) ?? file.path, cause as Error)
    if (!damages.has(table)) damages.set(table, new Map())
    damages.get(table)!.set(file.path, { file, error, checkedAtMs: env.clock.monotonic() })
    return error
  }
}
