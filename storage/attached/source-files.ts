/** Opens data files of attached tables, and the objects that the broker keeps beside them. */
import { readDeletionVector } from '../delta/deletion-vector.ts'
import { provingAbsence } from '../objects/absence.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { rangeReaderOf } from '../parquet/byte-source.ts'
import type { ParquetInput, RangeReader } from '../parquet/byte-source.ts'
import { FetchAhead, FileGoneError } from '../partition/fetch-ahead.ts'
import type { DataFile } from '../partition/fetch-ahead.ts'
import { present } from '../partition/file-cache.ts'
import { rowOffsetsKey } from '../paths.ts'
import type { PlacedFile, SourceFile } from './offset-map.ts'
import type { TablePlace } from './source-table.ts'

/** Larger files are read in ranges. */
const WHOLE_FILE_BYTES_MAX = 8 * 1024 * 1024
/** Bytes of whole files that one job holds. */
const WHOLE_FILES_BYTES_MAX = 64 * 1024 * 1024
const FETCH_AHEAD_BYTES = 16 * 1024 * 1024

export class SourceFiles {
  readonly #fetchAhead = new WeakMap<ObjectStore, FetchAhead>()

  /** Opens a file with its deletion vector. `among`: the number of files in the same job. Throws FileGoneError, StoreError, DeltaError. */
  async open({ store, location }: TablePlace, file: SourceFile, among: number): Promise<ParquetInput> {
    const key = `${location}/${file.key}`
    const input = isReadWhole(file, among) ? await whole(store, key, file.bytes) : readerOf(this.#ranges(store), { key, size: file.bytes })
    if (file.deletionVector === null) return input
    const deletionVector = await readDeletionVector(store, location, file.deletionVector)
    if (deletionVector === null) throw new FileGoneError(`the deletion vector of ${key} is gone`)
    return { ...rangeReaderOf(input), deletionVector }
  }

  /** As `open`, but returns null if the file was deleted from the store. */
  async openIfPresent(place: TablePlace, file: SourceFile, among: number): Promise<ParquetInput | null> {
    if (!isReadWhole(file, among) && (await provingAbsence(place.store).head(`${place.location}/${file.key}`)) === null) return null
    try {
      return await this.open(place, file, among)
    } catch (error) {
      if (error instanceof FileGoneError) return null
      throw error
    }
  }

  #ranges(store: ObjectStore): FetchAhead {
    let ranges = this.#fetchAhead.get(store)
    if (ranges === undefined) this.#fetchAhead.set(store, (ranges = new FetchAhead(store, FETCH_AHEAD_BYTES)))
    return ranges
  }
}

/** The offset of each row of a file, as `parquet/foreign/row-offsets.ts` encodes them; null if the offsets are consecutive. */
export async function offsetsOf(store: ObjectStore, topicLocation: string, { offsets }: PlacedFile): Promise<Uint8Array | null> {
  return offsets === null ? null : await objectOf(store, topicLocation, offsets)
}

/** An object with offsets or with keys of tombstones. Throws FileGoneError, StoreError. */
export async function objectOf(store: ObjectStore, topicLocation: string, id: string): Promise<Uint8Array> {
  const key = rowOffsetsKey(topicLocation, id)
  return present(key, await provingAbsence(store).get(key))
}

/**
 * Only one read at a time prefetches. Concurrent ranges are pages of different columns, and prefetching after each would double the
 * traffic.
 */
function readerOf(ranges: FetchAhead, file: DataFile): RangeReader {
  const inOrder = ranges.readerInOrder(file)
  const plain = ranges.reader(file)
  let running = 0
  return { size: file.size, read: (start, end) => (running++ === 0 ? inOrder : plain).read(start, end).finally(() => running--) }
}

function isReadWhole({ bytes }: SourceFile, among: number): boolean {
  return bytes <= Math.min(WHOLE_FILE_BYTES_MAX, WHOLE_FILES_BYTES_MAX / among)
}

/** Uses a range request, because the object may be far larger than the Delta log says. */
async function whole(store: ObjectStore, key: string, bytes: number): Promise<Uint8Array> {
  return present(key, await provingAbsence(store).getRange(key, 0, bytes))
}
