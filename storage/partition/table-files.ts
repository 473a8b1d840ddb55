/**
 * The files of a topic's table, for reads of one partition. Rows are found by the offset column wherever they are: other programs may rewrite
 * files at any time (P7). A file that is gone means that the table moved on: its newer commits are read, and the search starts again.
 */
import { readDeletionVector } from '../delta/deletion-vector.ts'
import { locateFiles } from '../delta/locate-files.ts'
import type { SnapshotView, TableFile } from '../delta/snapshot.ts'
import { dataFileKey } from '../delta/snapshot.ts'
import type { DeltaTable } from '../delta/table.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { rangeReaderOf } from '../parquet/byte-source.ts'
import type { ParquetInput } from '../parquet/byte-source.ts'
import type { ParquetCodec } from '../parquet/parquet-codec.ts'
import type { Uuid } from '../types.ts'
import { FetchAhead, FileGoneError } from './fetch-ahead.ts'
import type { DataFile } from './fetch-ahead.ts'
import type { FilePlace } from './places.ts'
import type { PartitionLog } from './types.ts'
import { UnfinishedFiles } from './unfinished-files.ts'

/** Smaller files are read whole; larger ones in ranges. */
const WHOLE_FILE_BYTES_MAX = 8 * 1024 * 1024
/** From this size on, a shared file is kept for the readers of its other partitions. */
const SHARED_FILE_BYTES_MIN = 512 * 1024
/** Bytes of files that are fetched ahead of decoding, for all readers. */
const FETCH_AHEAD_BYTES = 32 * 1024 * 1024
/** Readers see changes of other writers after at most this time. */
export const TABLE_AGE_MAX_MS = 1000
/** Most attempts of a search, which starts again if files vanish during it. */
const SEARCHES_MAX = 4

export interface TableFilesDependencies {
  readonly store: ObjectStore
  readonly parquet: Pick<ParquetCodec, 'offsetRange'>
  readonly tableOf: (topicId: Uuid) => Promise<DeltaTable | null>
}

type Located = Pick<DeltaTable, 'location'>

export class TableFiles {
  readonly #deps: TableFilesDependencies
  readonly #fetchAhead: FetchAhead
  readonly #unfinished = new UnfinishedFiles(key => this.#whole(key))

  constructor(deps: TableFilesDependencies) {
    this.#deps = deps
    this.#fetchAhead = new FetchAhead(deps.store, FETCH_AHEAD_BYTES)
  }

  /** Returns the table of a partition, with the commits of other writers up to about a second ago; null if there is no table. */
  async table(log: PartitionLog): Promise<DeltaTable | null> {
    const table = await this.#deps.tableOf(log.topicId)
    await table?.catchUp(TABLE_AGE_MAX_MS)
    return table
  }

  /** Runs a search on the table, again on its newer state when a file vanished under it. Null when there is no table. */
  async searching<T>(log: PartitionLog, search: (table: DeltaTable) => Promise<T>): Promise<T | null> {
    const table = await this.table(log)
    if (table === null) return null
    for (let attempt = 1; ; attempt++) {
      try {
        return await search(table)
      } catch (error) {
        if (!(error instanceof FileGoneError) || attempt >= SEARCHES_MAX) throw error
        await (attempt < SEARCHES_MAX - 1 ? table.poll() : table.load())
      }
    }
  }

  async #open(table: Located, file: FilePlace): Promise<ParquetInput> {
    const input = isLarge(file) ? this.#fetchAhead.reader(this.#dataFile(table, file)) : await this.#whole(this.#dataFile(table, file).key)
    return await this.#withoutDeleted(table, file, input)
  }

  /** As `#open`, for a reader that continues with `following`, or if it `comesBack` with the same file. */
  async openInOrder(table: Located, file: FilePlace, following: FilePlace | undefined, comesBack = false): Promise<ParquetInput> {
    if (!isLarge(file)) {
      const next = comesBack && following !== undefined && !isLarge(following) ? dataFileKey(table.location, following) : null
      return await this.#withoutDeleted(
        table,
        file,
        await this.#unfinished.read(this.#dataFile(table, file).key, next, comesBack || isForOthers(file)),
      )
    }
    // Of a shared file only some ranges are read.
    if (file.isShared) return await this.#open(table, file)
    const next = following === undefined || following.isShared || !isLarge(following) ? null : this.#dataFile(table, following)
    return await this.#withoutDeleted(table, file, this.#fetchAhead.readerInOrder(this.#dataFile(table, file), next))
  }

  /** A reader of `openInOrder` has got the last rows of the file. */
  passed(table: Located, file: FilePlace): void {
    if (!isForOthers(file)) this.#unfinished.passed(this.#dataFile(table, file).key)
  }

  /** Adds the deletion vector of the file, so that readers skip the rows that another program has deleted. */
  async #withoutDeleted(table: Located, file: FilePlace, input: ParquetInput): Promise<ParquetInput> {
    if (file.deletionVector === null) return input
    const deletionVector = await readDeletionVector(this.#deps.store, table.location, file.deletionVector)
    if (deletionVector === null) throw new FileGoneError(`the deletion vector of ${file.path} is gone`)
    return { ...rangeReaderOf(input), deletionVector }
  }

  #dataFile(table: Located, file: FilePlace): DataFile {
    const key = dataFileKey(table.location, file)
    if (key === null) throw new Error(`${file.path} lies outside of its table and cannot be read`)
    return { key, size: file.objectBytes }
  }

  async #whole(key: string): Promise<Uint8Array> {
    const bytes = await this.#deps.store.get(key, WHOLE_FILE_BYTES_MAX)
    if (bytes === null) throw new FileGoneError(`${key} is gone`)
    return bytes
  }

  /** Returns the snapshot with the offsets of all files of the partition. Files without statistics are read to find them. */
  async snapshot(log: PartitionLog, table: DeltaTable): Promise<SnapshotView> {
    for (let attempt = 1; ; attempt++) {
      if (table.snapshot.misleadsReaders) await table.repaired()
      const [unreadable] = await locateFiles(table, log.partition, this.#deps.parquet, file => this.#open(table, file))
      // The unreadable file may hold the requested rows.
      if (unreadable !== undefined) throw unreadable.cause
      // Commits may have come meanwhile.
      if (!table.snapshot.misleadsReaders || attempt === SEARCHES_MAX) return table.snapshot
    }
  }

  async filesInOrder(log: PartitionLog, table: DeltaTable): Promise<TableFile[]> {
    const snapshot = await this.snapshot(log, table)
    return [...snapshot.filesFrom(log.partition, log.logStartOffset)]
  }
}

function isForOthers(file: FilePlace): boolean {
  return file.isShared && file.objectBytes >= SHARED_FILE_BYTES_MIN
}

function isLarge(file: FilePlace): boolean {
  return file.objectBytes > WHOLE_FILE_BYTES_MAX
}
