/** Takes the rows of an erasure out of a table by rewriting their files. A deletion vector would leave their bytes in the store. */
import { erasedAppId } from '../delta/app-ids.ts'
import { isLasting, locateFiles } from '../delta/locate-files.ts'
import { dataFileKey } from '../delta/snapshot.ts'
import type { TableFile } from '../delta/snapshot.ts'
import type { DeltaTable } from '../delta/table.ts'
import { assertLed } from '../flush/table-position.ts'
import { pause } from '../maintenance/rewriter/step.ts'
import type { Rewrite, JobSteps } from '../maintenance/rewriter/step.ts'
import { rangesOf, withDeletionVector } from '../maintenance/rewriting.ts'
import type { RewrittenShard } from '../maintenance/rewriting.ts'
import type { TableMaintenance } from '../maintenance/table-maintenance.ts'
import { provingAbsence } from '../objects/absence.ts'
import { StoreError } from '../objects/object-store.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import type { ParquetInput } from '../parquet/byte-source.ts'
import { NotMergeableError } from '../parquet/errors.ts'
import { hasPosition } from '../parquet/positions.ts'
import type { Positions } from '../parquet/positions.ts'
import { FileGoneError } from '../partition/fetch-ahead.ts'
import type { ColumnPath } from '../values/value-fields.ts'
import { ErasedNames } from './erased-names.ts'
import { ErasureRefusedError, withoutRecords } from './failures.ts'

/** Limits of one call of `advance`, which makes one commit. The new files are held in memory until then. */
const ADVANCE_MAX = { bytes: 64 * 1024 * 1024, files: 256 } as const

/** Opens a file without the rows of its deletion vector. Throws StoreError and FileGoneError, as its reader does. */
export async function visibleRows(store: ObjectStore, location: string, file: TableFile): Promise<ParquetInput> {
  const key = dataFileKey(location, file)
  if (key === null) throw new NotMergeableError(`${file.path} lies outside of its table`)
  const read = async (start: number, end: number): Promise<Uint8Array> => {
    const range = await provingAbsence(store).getRange(key, start, end)
    if (range === null) throw new FileGoneError(`${key} is gone`)
    return range
  }
  return await withDeletionVector(store, location, file, { size: file.objectBytes, read })
}

/** Commits a version with only a `txn` action, which counts the erasures of the table. Returns that version. Throws StoreError. */
export async function markErased(table: DeltaTable, commitId: string): Promise<number> {
  const from = table.snapshot.txn(erasedAppId) ?? null
  const txns = [{ appId: erasedAppId, from, to: (from ?? 0) + 1 }]
  const outcome = await table.commit({ commitId, operation: 'OPTIMIZE', adds: [], removes: [], txns })
  if (outcome.kind === 'committed') return outcome.version
  throw new StoreError('unavailable', outcome.kind === 'suspended' ? outcome.reason : 'another writer came first')
}

export interface RemovalShard extends RewrittenShard {
  readonly maintenance: Pick<TableMaintenance, 'deps' | 'urgentSteps'>
}

export class RowRemoval {
  readonly #shard: RemovalShard
  readonly #positions: Positions
  /** Keys of the files in which the current search has found none of the rows. */
  readonly #clean = new Set<string>()
  readonly #names: ErasedNames

  constructor(shard: RemovalShard, positions: Positions) {
    this.#shard = shard
    this.#positions = positions
    this.#names = new ErasedNames(shard.table, shard.maintenance.deps.parquet)
  }

  /**
   * Does a limited part of the work. Returns `clean` if the table has none of the rows, and `found` if it had some. Throws StoreError,
   * DeltaError, FileGoneError, and an error that names a file which cannot be rewritten.
   */
  advance(): Promise<'clean' | 'found' | 'more'> {
    return this.#shard.maintenance.urgentSteps(this.#steps())
  }

  /** See `ErasedNames.unfilled`. Throws as `advance`. */
  unfilledColumns(): Promise<ColumnPath[] | null> {
    const { table, maintenance } = this.#shard
    return this.#names.unfilled(file => visibleRows(maintenance.deps.store, table.location, file))
  }

  async *#steps(): JobSteps<'clean' | 'found' | 'more'> {
    const { store, parquet } = this.#shard.maintenance.deps
    const { table } = this.#shard
    await table.poll()
    yield pause
    // Another program's commit has repeated rows of the table. Wait for its repair, which brings back the files that it replaced.
    if (table.snapshot.repeating().length > 0) throw new StoreError('unavailable', 'a commit of another program is being taken back')
    const [unreadable] = await locateFiles(table, null, parquet, file => rangesOf(table, file, store))
    if (unreadable !== undefined) throw new ErasureRefusedError(`${unreadable.file.path} cannot be read`)
    const suspects = [...table.snapshot.allFiles()].filter(file => this.#isSuspect(file))
    const rewrites: Rewrite[] = []
    let bytes = 0
    for (const file of suspects.slice(0, ADVANCE_MAX.files)) {
      if (bytes >= ADVANCE_MAX.bytes) break
      assertLed(this.#shard)
      const rewrite = await this.#search(file).catch((error: unknown) => {
        throw isLasting(error) ? new ErasureRefusedError(`${file.path} cannot be read: ${withoutRecords(error).message}`) : error
      })
      if (rewrite === null) this.#clean.add(file.key)
      else rewrites.push(rewrite)
      bytes += file.objectBytes
    }
    if (rewrites.length === 0) {
      if (!suspects.every(({ key }) => this.#clean.has(key))) return 'more'
      this.#clean.clear()
      return 'clean'
    }
    const { commit } = yield { rewrites, predicate: 'erased', isErasure: true }
    if (commit?.kind === 'suspended') throw new ErasureRefusedError(commit.reason)
    return 'found'
  }

  /** Whether a file may contain rows to erase. Rows hidden by a deletion vector were never searched, so they may match the condition. */
  #isSuspect(file: TableFile): boolean {
    if (file.deletionVector !== null) return true
    if (this.#clean.has(file.key) || file.range.kind === 'none') return false
    return this.#slicesOf(file).some(({ partition, first, last }) => hasPosition(this.#positions, partition ?? -1, first, last))
  }

  #slicesOf(file: TableFile): readonly TableFile[] {
    return file.isShared ? this.#shard.table.snapshot.slicesOf(file) : [file]
  }

  /** Returns null if the file may stay. */
  async #search(file: TableFile): Promise<Rewrite | null> {
    const { table, shardWidth, maintenance } = this.#shard
    const { store, parquet } = maintenance.deps
    const partitions = this.#slicesOf(file).map(({ partition }) => partition ?? -1)
    const positions: Positions = new Map(partitions.map(partition => [partition, this.#positions.get(partition) ?? []]))
    const input = await visibleRows(store, table.location, file)
    const { matching, rows } = await parquet.findRows({ file: input, wanted: { positions }, partition: file.partition })
    if (matching === 0 && file.deletionVector === null) return null
    if (matching > 0) await this.#names.note(file, input)
    return { files: [file], rows: { kind: 'without', positions, matching, rows }, blockPartitions: shardWidth }
  }
}
