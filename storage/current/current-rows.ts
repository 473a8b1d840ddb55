/** Which rows of a table are `current.<topic>`, for SQL and the Iceberg catalog alike (docs/internals/adr/0042-current-state-is-a-set-of-positions.md). */
import { provingAbsence } from '../objects/absence.ts'
import { atOnce } from '../tasks/at-once.ts'
import { isCleanAppId } from '../delta/app-ids.ts'
import { readDeletionVector } from '../delta/deletion-vector.ts'
import { isLasting } from '../delta/locate-files.ts'
import { dataFileKey } from '../delta/snapshot.ts'
import type { TableFile } from '../delta/snapshot.ts'
import type { TableState } from '../delta/table-state.ts'
import type { Clock } from '../env.ts'
import { StoreError } from '../objects/object-store.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import type { RangeReader } from '../parquet/byte-source.ts'
import type { DatabaseFacts } from './database-rows.ts'
import type { ParquetCodec } from '../parquet/parquet-codec.ts'
import { isOwnDataFile } from '../paths.ts'
import { Slots } from '../tasks/slots.ts'
import { TimeSlice } from '../tasks/time-slices.ts'
import { MOVED_KEYS, compactionFlawsOf, doubtsOf, flawsOf } from './flaws.ts'
import { envelopesOf, listsOf } from './envelopes.ts'
import { followSchema } from './source-schema.ts'
import type { FollowedSchema, Layouts } from './source-schema.ts'

export interface CurrentRowsParts {
  readonly store: ObjectStore
  readonly clock: Clock
  readonly parquet: Pick<ParquetCodec, 'countRows' | 'latestRows' | 'hasViewColumns'>
  readonly layouts: Layouts
  /** The memory in bytes that one scan may use for keys: the setting `log.cleaner.dedupe.buffer.size`. */
  readonly keyBytesMax: number
}

export interface FileRows {
  readonly rows: number
  /** One bit per row, set for current rows, the lowest bit of a byte first. Rows that a deletion vector names are not current. */
  readonly bits: Uint8Array
}

/** Only files that have a current row. */
export type CurrentFiles = ReadonlyMap<TableFile, FileRows>

export interface CurrentState {
  readonly files: CurrentFiles
  /** Null unless the topic has the changes of a database. */
  readonly database: (DatabaseFacts & FollowedSchema) | null
  /** Whether a key has records in several partitions. Only for topics that do not have the changes of a database. */
  readonly hasMovedKeys: boolean
}

/** The current state of the table cannot be computed, and another try will not help. The message is for the user. */
export class NoCurrentStateError extends Error {
  override readonly name = 'NoCurrentStateError'
}

/**
 * Limits on the rows of one table, and on the rows that all passes over it read together. A scan must end within the minutes that the
 * publication of a table's Iceberg metadata may take.
 */
const ROWS_MAX = 50_000_000
const READ_ROWS_MAX = 100_000_000
const PASSES_MAX = 8
const FILES_AT_ONCE = 8
const FLAWED_TABLES_MAX = 1000

export class CurrentRows {
  readonly #parts: CurrentRowsParts
  readonly #known = new WeakMap<TableState, CurrentState>()
  readonly #hasViews = new WeakMap<TableFile, boolean>()
  /** One scan at a time, because each may take `keyBytesMax`. */
  readonly #scans = new Slots(1)

  readonly #flaws = new Map<string, readonly string[]>()

  constructor(parts: CurrentRowsParts) {
    this.#parts = parts
  }

  /**
   * By the location of a table: the flaws that the last scan of this broker has found. A flaw is a message for the user that says why the
   * current rows may differ from those of their source.
   */
  get flaws(): ReadonlyMap<string, readonly string[]> {
    return this.#flaws
  }

  /** For readers that cannot be warned: like `withFacts`, but also throws NoCurrentStateError if the rows differ from the database's. */
  async of(state: TableState): Promise<CurrentFiles> {
    const { files, database } = await this.withFacts(state)
    const flaws = database === null ? [] : flawsOf(database)
    if (flaws.length > 0) throw new NoCurrentStateError(flaws.map(({ text }) => text).join('. Also, '))
    return files
  }

  /** Calls for one state share a scan. The signal only ends the wait for a turn. Throws NoCurrentStateError, StoreError and DeltaError. */
  async withFacts(state: TableState, signal?: AbortSignal): Promise<CurrentState> {
    const scanOnce = async (): Promise<CurrentState> => {
      const found = this.#known.get(state) ?? (await this.#scan(state, false))
      if (found.database?.isDoubtful !== true) this.#known.set(state, found)
      this.#noteFlaws(state, found)
      return found
    }
    try {
      return this.#known.get(state) ?? (await this.#scans.run(scanOnce, signal))
    } catch (error) {
      throw failureOf(error)
    }
  }

  /** Whether a file with both current and outdated rows has columns of Arrow's view types. Throws like `of`. */
  async skipsRowsOfViews(state: TableState): Promise<boolean> {
    const foreign = state.files.filter(({ key }) => !isOwnDataFile(key))
    if (foreign.length === 0) return false
    const current = await this.of(state)
    const partly = foreign.filter(file => current.has(file) && !areAllCurrent(current.get(file)!))
    let isFound = false
    await atOnce(FILES_AT_ONCE, partly, async file => {
      if (isFound) return
      const hasViews = this.#hasViews.get(file) ?? (await this.#parts.parquet.hasViewColumns({ file: await this.#open(state, file) }))
      this.#hasViews.set(file, hasViews)
      isFound ||= hasViews
    }).catch((error: unknown) => {
      throw failureOf(error)
    })
    return isFound
  }

  #noteFlaws({ location, txns }: TableState, { database, hasMovedKeys }: CurrentState): void {
    const flaws = hasMovedKeys ? [MOVED_KEYS] : []
    if (database !== null) flaws.push(...flawsOf(database).map(({ text }) => text), ...doubtsOf(database))
    if (database !== null && txns.keys().some(isCleanAppId)) flaws.push(...compactionFlawsOf(database))
    this.#flaws.delete(location)
    if (flaws.length > 0) this.#flaws.set(location, flaws)
    if (this.#flaws.size > FLAWED_TABLES_MAX) this.#flaws.delete(this.#flaws.keys().next().value!)
  }

  async #scan(state: TableState, keysHaveIds: boolean): Promise<CurrentState> {
    const { parquet, clock, layouts, keyBytesMax } = this.#parts
    const timeSlice = new TimeSlice(clock)
    // Files of appended rows are skipped: any offsets in them were not assigned by the topic.
    const files = state.files.filter(({ range }) => range.kind !== 'none')
    const readers = new Map<TableFile, { readonly reader: RangeReader; readonly rows: number }>()
    let total = 0
    await atOnce(FILES_AT_ONCE, files, async file => {
      if (timeSlice.isOver) await timeSlice.next()
      const reader = await this.#open(state, file)
      const rows = file.records ?? (await parquet.countRows({ file: reader }))
      readers.set(file, { reader, rows })
      if ((total += rows) > ROWS_MAX)
        throw new NoCurrentStateError(`it has more than ${ROWS_MAX} rows; bayou.current.table=true has no such limit`)
    })
    if (total === 0) return { files: new Map(), database: null, hasMovedKeys: false }
    const starts = new Uint32Array(files.length + 1)
    for (const [at, file] of files.entries()) starts[at + 1] = starts[at]! + Math.ceil(readers.get(file)!.rows / 8) * 8
    const all = await parquet.latestRows({
      files: files.map(file => readers.get(file)!.reader),
      starts,
      partitions: Int32Array.from(files, file => (state.metadata.partitionColumns.length > 0 ? (file.partition ?? -1) : -1)),
      envelopes: envelopesOf(state.metadata),
      lists: listsOf(state.metadata),
      keysHaveIds,
      keyBytesMax,
      passesMax: Math.min(PASSES_MAX, READ_ROWS_MAX / total),
    })
    if (all === null)
      throw new NoCurrentStateError('it has too many keys; raise log.cleaner.dedupe.buffer.size, or set bayou.current.table=true')
    const database = all.database && { ...all.database, ...(await followSchema(all.database.source, all.database.seen, layouts)) }
    // The scan takes a key of eight bytes for a number, although it may be a schema id with a short key. If all keys are that long, only
    // the registry can tell. If it shows that they have ids, and the keys have several forms, scan again.
    if (database?.keysHaveIds === true && !all.database!.keysHaveIds && database.seen.keys.length > 1) return await this.#scan(state, true)
    const current = new Map<TableFile, FileRows>()
    for (const [at, file] of files.entries()) {
      if (timeSlice.isOver) await timeSlice.next()
      const bits = all.bits.subarray(starts[at]! / 8, starts[at + 1]! / 8)
      if (bits.some(byte => byte !== 0)) current.set(file, { rows: readers.get(file)!.rows, bits })
    }
    return { files: current, database, hasMovedKeys: all.hasMovedKeys }
  }

  async #open({ location }: TableState, file: TableFile): Promise<RangeReader> {
    const { store } = this.#parts
    const key = dataFileKey(location, file)
    if (key === null) throw new NoCurrentStateError(`its file ${file.path} lies outside of its folder`)
    const gone = (): never => {
      throw new StoreError('unavailable', `${file.path} or its deletion vector is not in the store`)
    }
    const vector = file.deletionVector === null ? undefined : ((await readDeletionVector(store, location, file.deletionVector)) ?? gone())
    return {
      size: file.objectBytes,
      // A copy, because a view would take its whole buffer to the thread.
      deletionVector: vector && Uint8Array.from(vector),
      read: async (start, end) => (await provingAbsence(store).getRange(key, start, end)) ?? gone(),
    }
  }
}

function failureOf(error: unknown): unknown {
  if (isLasting(error)) return new NoCurrentStateError(`one of its files cannot be read: ${(error as Error).message}`)
  const isBusy = error instanceof Error && error.name === 'ParquetWorkerError' && 'retriable' in error && error.retriable === true
  return isBusy ? new StoreError('unavailable', error.message) : error
}

export function areAllCurrent({ rows, bits }: FileRows): boolean {
  const whole = rows >> 3
  return bits.subarray(0, whole).every(byte => byte === 0xff) && (bits[whole] ?? 0) === (1 << (rows & 7)) - 1
}
