/**
 * The files of a topic's table, for reads of one partition. Rows are found by the offset column wherever they are: other programs may rewrite
 * files at any time (P7). A file that is gone means that the table moved on: its newer commits are read, and the search starts again.
 */
import { readDeletionVector } from '../delta/deletion-vector.ts'
import { locateFiles } from '../delta/locate-files.ts'
import type { SnapshotView, TableFile } from '../delta/snapshot.ts'
import { dataFileKey } from '../delta/snapshot.ts'
import type { DeltaTable } from '../delta/table.ts'
import type { Clock } from '../env.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { tailBytesOf } from '../parquet/byte-source.ts'
import type { ParquetInput } from '../parquet/byte-source.ts'
import type { ParquetCodec } from '../parquet/parquet-codec.ts'
import { isOwnDataFile } from '../paths.ts'
import { Slots } from '../tasks/slots.ts'
import type { Offset, ShardId } from '../types.ts'
import { FileGoneError } from './fetch-ahead.ts'
import type { DataFile } from './fetch-ahead.ts'
import { FileCache, PIECE_BYTES } from './file-cache.ts'
import type { FilePlace } from './places.ts'
import type { ReadShare } from './read-budget.ts'
import type { PartitionLog } from './types.ts'

/** Shared files (with rows of several partitions) up to this size are read whole, because a row group has the rows of many partitions. */
const WHOLE_SHARED_BYTES_MAX = 8 * 1024 * 1024
/** Files that are fetched ahead for one partition. */
const FILES_AHEAD_MAX = 32
/** If a partition has less memory than this, prefetched ranges would be evicted before they are read. */
const AHEAD_BYTES_MIN = 2 * PIECE_BYTES
/** Readers see changes of other writers after at most this time. */
export const TABLE_AGE_MAX_MS = 1000
/** Most attempts of a search, which starts again if files vanish during it. */
const SEARCHES_MAX = 4
/**
 * Maximum number of partitions that read files without statistics at once. Waiting partitions then find the offsets of shared files already
 * known.
 */
const LOCATING_AT_ONCE = 4

export interface TableFilesDependencies {
  readonly store: ObjectStore
  readonly parquet: Pick<ParquetCodec, 'offsetRange'>
  readonly tableOf: (shardId: ShardId) => Promise<DeltaTable | null>
  readonly clock?: Pick<Clock, 'schedule'>
}

type Located = Pick<DeltaTable, 'location'>

/** How much to prefetch beyond the ranges that a reader of a large file asks for. */
export interface Ahead {
  readonly bytes: number
  /** Approximate bytes that the partition still has in the file. The bytes after them belong to another partition. */
  readonly leftBytes: number
}

export const NOTHING_AHEAD: Ahead = { bytes: 0, leftBytes: 0 }

export class TableFiles {
  readonly #deps: TableFilesDependencies
  readonly #cache: FileCache
  readonly #locating = new Slots(LOCATING_AT_ONCE)

  constructor(deps: TableFilesDependencies, cacheBytes: number) {
    this.#deps = deps
    this.#cache = new FileCache(deps.store, cacheBytes, deps.clock)
  }

  /** Returns the table of a partition, with the commits of other writers up to about a second ago; null if there is no table. */
  async table(log: PartitionLog): Promise<DeltaTable | null> {
    const table = await this.#deps.tableOf(log.shardId)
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
        if (!(error instanceof FileGoneError)) throw error
        if (attempt >= SEARCHES_MAX) {
          table.noteIncident('a data file of the table was deleted; consumers stop before its records', { err: error })
          throw error
        }
        await (attempt < SEARCHES_MAX - 1 ? table.poll() : table.load())
      }
    }
  }

  /**
   * Opens a file with its deletion vector, so that readers skip the rows that another program has deleted. With `closers`, which the caller
   * must call after its job, the job gets only the row groups that it needs of a shared file, and not a copy of all.
   */
  async open(table: Located, file: FilePlace, ahead = NOTHING_AHEAD, closers?: (() => void)[]): Promise<ParquetInput> {
    const data = this.#dataFile(table, file)
    const held = closers !== undefined && data.size > PIECE_BYTES && isReadWhole(file) ? await this.#cache.hold(data, closers) : null
    if (held === null && isReadWhole(file)) {
      if (file.deletionVector === null) return await this.#cache.whole(data)
      this.#cache.prefetch(data, 0, data.size)
    }
    const aheadBytes = ahead.bytes < AHEAD_BYTES_MIN ? 0 : ahead.bytes
    const reader = held ?? this.#cache.reader(data, aheadBytes, file.isShared ? ahead.leftBytes : Infinity)
    if (file.deletionVector === null) return reader
    const deletionVector = await readDeletionVector(this.#deps.store, table.location, file.deletionVector)
    if (deletionVector === null) throw new FileGoneError(`the deletion vector of ${file.path} is gone`)
    return { ...reader, deletionVector }
  }

  /** Like `open`, for a reader of a few short ranges. A shared file is not fetched whole for it. */
  openForRanges(table: Located, { path, objectBytes, deletionVector }: FilePlace): Promise<ParquetInput> {
    return this.open(table, { path, objectBytes, deletionVector, isShared: false })
  }

  /** Starts to fetch the files with the offsets [from, end) of a partition, as far as the limits on prefetched bytes in `share` allow. */
  prefetch(table: DeltaTable, partition: number, from: Offset, end: Offset, share: ReadShare): void {
    /** The fraction of the partition's share that is left. */
    let left = 1
    let count = 0
    const filesMax = Math.min(FILES_AHEAD_MAX, 2 * (share.chunk.files ?? Infinity))
    for (const file of table.snapshot.filesFrom(partition, from)) {
      const key = dataFileKey(table.location, file)
      if (key === null || file.first >= end || left <= 0 || ++count > filesMax) return
      const data = { key, size: file.objectBytes }
      if (isReadWhole(file)) {
        left -= data.size / (file.isShared ? share.sharedAheadBytes : share.ownAheadBytes)
        if (left >= 0) this.#cache.prefetch(data, 0, data.size)
        continue
      }
      if (share.ownAheadBytes < AHEAD_BYTES_MIN) return
      // A reader that is already inside the file prefetches by itself. Only the footer tells where a partition begins in a shared file.
      if (file.first >= from) {
        this.#cache.prefetch(data, data.size - tailBytesOf(data.size), data.size)
        if (!file.isShared) this.#cache.prefetch(data, 0, Math.ceil((left * share.ownAheadBytes) / PIECE_BYTES) * PIECE_BYTES)
      }
      left -= bytesFrom(file, from) / share.ownAheadBytes
    }
  }

  /** Drops the bytes of a file, or of all files of the table. */
  forget(table: Located, file?: FilePlace): void {
    this.#cache.forget(file === undefined ? `${table.location}/` : this.#dataFile(table, file).key)
  }

  #dataFile(table: Located, file: FilePlace): DataFile {
    const key = dataFileKey(table.location, file)
    if (key === null) throw new Error(`${file.path} lies outside of its table and cannot be read`)
    return { key, size: file.objectBytes }
  }

  /** Returns the snapshot with the offsets of all files of the partition. Files without statistics are read to find them. */
  async snapshot(log: PartitionLog, table: DeltaTable): Promise<SnapshotView> {
    for (let attempt = 1; ; attempt++) {
      if (table.snapshot.misleadsReaders) await table.repaired()
      const locate = () => locateFiles(table, log.partition, this.#deps.parquet, file => this.open(table, file))
      const [unreadable] = table.snapshot.unlocated(log.partition).length === 0 ? [] : await this.#locating.run(locate)
      // The unreadable file may hold the requested rows.
      if (unreadable !== undefined) throw unreadable.cause
      // Commits may have come meanwhile.
      if (!table.snapshot.misleadsReaders || attempt === SEARCHES_MAX) return table.snapshot
    }
  }

  async filesInOrder(log: PartitionLog, table: DeltaTable, fromOffset: Offset = 0): Promise<TableFile[]> {
    const snapshot = await this.snapshot(log, table)
    return [...snapshot.filesFrom(log.partition, Math.max(fromOffset, log.logStartOffset))]
  }
}

/**
 * Whether one job decodes the file for all partitions. That needs a file of Bayou: only its footer says where each partition's rows are.
 */
export function isDecodedJointly({ objectBytes, isShared, path }: FilePlace): boolean {
  return isShared && objectBytes <= WHOLE_SHARED_BYTES_MAX && isOwnDataFile(path)
}

export function isLargeAndForeign({ objectBytes, path }: FilePlace): boolean {
  return objectBytes > WHOLE_SHARED_BYTES_MAX && !isOwnDataFile(path)
}

function isReadWhole(file: FilePlace): boolean {
  return file.objectBytes <= PIECE_BYTES || isDecodedJointly(file)
}

/** Estimates the bytes that the partition's rows from this offset on take in a file. */
export function bytesFrom({ bytes, first, last }: TableFile, from: Offset): number {
  return (bytes * (last + 1 - Math.max(first, from))) / (last + 1 - first)
}
