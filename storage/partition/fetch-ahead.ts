/**
 * Fetches bytes of attached tables ahead of a sequential reader: while the rows of one range are decoded, the next range is on its way. The
 * footer of a file, which is needed to decode any of its rows, is fetched once. Data files never change, so fetched bytes stay valid. What
 * a reader returns belongs to its caller.
 */
import { provingAbsence } from '../objects/absence.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { tailBytes, tailBytesOf } from '../parquet/byte-source.ts'
import type { RangeReader } from '../parquet/byte-source.ts'
import { release } from '../parquet/release.ts'

/** A file that is read in ranges. */
export interface DataFile {
  readonly key: string
  readonly size: number
}

/** Thrown if a file has been deleted because newer versions of the table no longer contain it. */
export class FileGoneError extends Error {}

/** Row groups of a file have about the same size. The next range is this much larger than the last one, to hold a whole row group. */
const MARGIN = 1.1
/** Number of files whose last bytes, with the footer, are kept. */
const TAILS_MAX = 64

interface Ahead {
  readonly start: number
  readonly end: number
  /** Null when it could not be fetched. */
  readonly bytes: Promise<Uint8Array | null>
}

export class FetchAhead {
  readonly #store: ObjectStore
  readonly #bytesMax: number
  /** One prefetched range per file, by object key, the oldest first. */
  readonly #ahead = new Map<string, Ahead>()
  readonly #tails = new Map<string, Promise<Uint8Array | null>>()
  #bytes = 0

  /** `bytesMax` bounds the bytes that were fetched ahead and not read yet, over all files. */
  constructor(store: ObjectStore, bytesMax: number) {
    this.#store = store
    this.#bytesMax = bytesMax
  }

  /** Reads ranges of `file` in any order. Rejects with FileGoneError, StoreError. */
  reader({ key, size }: DataFile): RangeReader {
    return { size, read: (start, end) => this.#get(key, start, end) }
  }

  /** As `reader`, for ranges in ascending order: after each range it fetches the next one ahead. */
  readerInOrder(file: DataFile): RangeReader {
    return {
      size: file.size,
      read: async (start, end) => {
        if (end === file.size) return await this.#tail(file, start)
        const bytes = await this.#range(file, start, end)
        this.#fetchBehind(file, end, end - start)
        return bytes
      },
    }
  }

  async #tail(file: DataFile, start: number): Promise<Uint8Array> {
    const known = file.size - start === Math.min(file.size, tailBytesOf(file.size)) ? await this.#keepTail(file) : null
    return known?.slice() ?? (await this.#get(file.key, start, file.size))
  }

  #keepTail(file: DataFile): Promise<Uint8Array | null> {
    let tail = this.#tails.get(file.key)
    if (tail === undefined) tail = this.#try(file.key, Math.max(0, file.size - tailBytesOf(file.size)), file.size)
    this.#tails.delete(file.key)
    this.#tails.set(file.key, tail)
    for (const oldest of this.#tails.keys()) {
      if (this.#tails.size <= TAILS_MAX) break
      this.#tails.delete(oldest)
    }
    return tail
  }

  async #range(file: DataFile, start: number, end: number): Promise<Uint8Array> {
    const ahead = this.#ahead.get(file.key)
    if (ahead === undefined || start < ahead.start || start >= ahead.end) return await this.#get(file.key, start, end)
    this.#forget(file.key)
    const [first, rest] = await Promise.all([ahead.bytes, end > ahead.end ? this.#get(file.key, ahead.end, end) : null])
    if (first === null) return await this.#get(file.key, start, end)
    const inHand = first.subarray(start - ahead.start, end - ahead.start)
    if (rest === null) return inHand
    const whole = Buffer.concat([inHand, rest])
    release(first)
    release(rest)
    return whole
  }

  #fetchBehind(file: DataFile, from: number, lastBytes: number): void {
    const bytes = Math.ceil(lastBytes * MARGIN)
    // What is left of this file may be its footer alone.
    if (file.size - from > tailBytes) this.#fetch(file, from, Math.min(from + bytes, file.size))
  }

  #fetch(file: DataFile, start: number, end: number): void {
    if (end - start > this.#bytesMax || this.#ahead.get(file.key)?.start === start) return
    this.#forget(file.key)
    this.#ahead.set(file.key, { start, end, bytes: this.#try(file.key, start, end) })
    this.#bytes += end - start
    for (const oldest of this.#ahead.keys()) {
      if (this.#bytes <= this.#bytesMax) break
      this.#forget(oldest)
    }
  }

  #forget(key: string): void {
    const ahead = this.#ahead.get(key)
    if (ahead === undefined) return
    this.#ahead.delete(key)
    this.#bytes -= ahead.end - ahead.start
  }

  /** Returns null if the request fails. The reader that needs the bytes then repeats it and gets the error. */
  async #try(key: string, start: number, end: number): Promise<Uint8Array | null> {
    try {
      return await this.#get(key, start, end)
    } catch {
      this.#tails.delete(key)
      return null
    }
  }

  async #get(key: string, start: number, end: number): Promise<Uint8Array> {
    const bytes = await provingAbsence(this.#store).getRange(key, start, end)
    if (bytes === null) throw new FileGoneError(`${key} is gone`)
    return bytes
  }
}
