/**
 * Finds out which file has made a job fail, with the check of `bayou doctor --verify` (ADR 5). The table's status names that file
 * until it is restored or has left the table.
 *
 * The rule for all jobs: a job passes over a file for which `damageOf` is set, asks that anew each time, and does not count itself complete.
 */
import { isLasting } from '../../delta/locate-files.ts'
import { dataFileKey } from '../../delta/snapshot.ts'
import type { TableFile } from '../../delta/snapshot.ts'
import type { DeltaTable } from '../../delta/table.ts'
import { StoreError } from '../../objects/object-store.ts'
import { DamagedFileError, NotMergeableError } from '../../parquet/errors.ts'
import type { ParquetCodec } from '../../parquet/parquet-codec.ts'
import { FileGoneError } from '../../partition/fetch-ahead.ts'
import { isOwnDataFile } from '../../paths.ts'
import { rangesOf } from '../rewriting.ts'
import type { RewritingDependencies, RewrittenShard } from '../rewriting.ts'

interface CheckDependencies extends RewritingDependencies {
  readonly parquet: Pick<ParquetCodec, 'verify'>
}

const RECHECK_MS = 10 * 60_000

interface Damage {
  readonly path: string
  readonly error: DamagedFileError
  /** Monotonic time. */
  checkedAtMs: number
}

/** By the path of the file. */
const damages = new WeakMap<DeltaTable, Map<string, Damage>>()

/** The damaged files that are known and still in the table. */
export function damagesOf(table: DeltaTable): Damage[] {
  return [...(damages.get(table)?.values() ?? [])].filter(({ path }) => table.snapshot.hasFile(path))
}

/** Names the file and the remedy; undefined unless the file is known to be damaged and is still in the table. */
export function damageOf(table: DeltaTable, { path }: TableFile): string | undefined {
  const damage = damages.get(table)?.get(path)
  return damage !== undefined && table.snapshot.hasFile(path) ? damage.error.message : undefined
}

/** Returns what to throw after work on `files` has failed: a DamagedFileError if one of them is damaged, and otherwise `error`. */
export async function explained(
  { table, scope }: RewrittenShard,
  files: readonly TableFile[],
  error: unknown,
  deps: CheckDependencies,
): Promise<unknown> {
  if ([StoreError, FileGoneError, NotMergeableError].some(kind => error instanceof kind)) return error
  const own = files.filter(({ path }) => isOwnDataFile(path))
  const isKnown = (file: TableFile): boolean => damageOf(table, file) !== undefined
  let damage: DamagedFileError | null = null
  let ofStore: StoreError | null = null
  // A job that keeps failing on one file does not read all others each time.
  for (const suspects of [own.filter(isKnown), own.filter(file => !isKnown(file))]) {
    for (const file of suspects) {
      if (scope.isClosed) break
      try {
        const found = await check(table, file, deps)
        damage ??= found
      } catch (failure) {
        // A check that fails proves nothing. If the store was at fault, the job must not give up the file, but try again.
        if (failure instanceof StoreError) ofStore = failure
      }
    }
    if (damage !== null) return damage
  }
  return ofStore ?? error
}

/** Settles as `reading` does, but rejects with what `explained` returns. */
export function namingDamage<T>(
  shard: RewrittenShard,
  files: readonly TableFile[],
  deps: CheckDependencies,
  reading: Promise<T>,
): Promise<T> {
  return reading.catch(async (error: unknown) => Promise.reject(await explained(shard, files, error, deps)))
}

/** The damaged files that are due for another `check`, since they may have been restored. */
export function filesToRecheck(table: DeltaTable, nowMs: number): TableFile[] {
  return damagesOf(table).flatMap(({ path, checkedAtMs }) => (nowMs - checkedAtMs >= RECHECK_MS ? [table.snapshot.file(path)!] : []))
}

/** Reads a file from the store, and remembers whether it is damaged. Throws StoreError, FileGoneError, ParquetWorkerError. */
export async function check(
  table: DeltaTable,
  file: TableFile,
  { env, store, parquet }: CheckDependencies,
): Promise<DamagedFileError | null> {
  const known = damages.get(table)?.get(file.path)
  // Also a check that fails counts as one.
  if (known !== undefined) known.checkedAtMs = env.clock.monotonic()
  try {
    await parquet.verify({ file: rangesOf(table, file, store), isOwn: false, hasRecords: true })
    damages.get(table)?.delete(file.path)
    return null
  } catch (cause) {
    if (!isLasting(cause)) throw cause
    const error = new DamagedFileError(dataFileKey(table.location, file) ?? file.path, cause as Error)
    if (!damages.has(table)) damages.set(table, new Map())
    damages.get(table)!.set(file.path, { path: file.path, error, checkedAtMs: env.clock.monotonic() })
    return error
  }
}
