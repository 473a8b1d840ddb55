/**
 * Caches bytes of data files for all partitions and readers, within a byte budget. Ranges that are cached or being fetched are not fetched
 * again. Data files never change, so the bytes stay valid. What a read returns belongs to its caller.
 */
import type { Clock } from '../env.ts'
import { provingAbsence } from '../objects/absence.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { tailBytes } from '../parquet/byte-source.ts'
import type { RangeReader } from '../parquet/byte-source.ts'
import { release } from '../parquet/release.ts'
import { FileGoneError } from './fetch-ahead.ts'
import type { DataFile } from './fetch-ahead.ts'
import { SpareBuffers } from './spare-buffers.ts'

/** Bytes of one request. A connection to a store is slower than the decoder, so longer ranges are fetched in parallel. */
export const PIECE_BYTES = 2 * 1024 * 1024
/** Memory of a piece besides its bytes, so that the budget also limits their number. */
const PIECE_OVERHEAD_BYTES = 1024

interface Piece {
  readonly key: string
  readonly start: number
  readonly end: number
  readonly bytes: Promise<Uint8Array>
  /** Reference count: the cache, reads that have not copied their part yet, and jobs that hold the file. */
  holders: number
}

export class FileCache {
  readonly bytesMax: number
  readonly #store: ObjectStore
  /** By key, ascending and disjoint. */
  readonly #files = new Map<string, Piece[]>()
  /** Least recently used first. */
  readonly #pieces = new Set<Piece>()
  readonly #spares: SpareBuffers
  #bytes = 0

  constructor(store: ObjectStore, bytesMax: number, clock?: Pick<Clock, 'schedule'>) {
    this.#spares = new SpareBuffers(clock)
    this.#store = store
    this.bytesMax = bytesMax
  }

  get bytes(): number {
    return this.#bytes
  }

  /** Rejects with FileGoneError, StoreError. The result is shorter if the object is. */
  async read(file: DataFile, start: number, end: number): Promise<Uint8Array> {
    // Bypass the cache: a range this large would evict what all other readers need.
    if (end - start > this.bytesMax / 2) return present(file.key, await provingAbsence(this.#store).getRange(file.key, start, end))
    const pieces = this.#cover(file, start, end)
    for (const piece of pieces) piece.holders++
    this.#trim()
    try {
      return this.#spares.join(await partsOf(pieces, start, end))
    } finally {
      pieces.forEach(letGo)
    }
  }

  /** Like `read`, for a whole file. For a small file it returns the object's actual bytes, whatever size the table states. */
  async whole(file: DataFile): Promise<Uint8Array> {
    if (file.size > PIECE_BYTES) return await this.read(file, 0, file.size)
    const piece = this.#cover({ key: file.key, size: Math.max(1, file.size) }, 0, 1)[0]!
    piece.holders++
    this.#trim()
    try {
      return new Uint8Array(await piece.bytes)
    } finally {
      letGo(piece)
    }
  }

  /**
   * Fetches a whole file, and returns a reader that copies ranges of it. Even if the file is evicted, that reader needs no further request
   * until the function that is added to `closers` is called. Rejects as `read`.
   */
  async hold(file: DataFile, closers: (() => void)[]): Promise<RangeReader> {
    const pieces = this.#cover(file, 0, file.size)
    for (const piece of pieces) piece.holders++
    closers.push(() => pieces.forEach(letGo))
    this.#trim()
    return {
      size: (await partsOf(pieces, 0, file.size)).reduce((sum, { length }) => sum + length, 0),
      read: async (start, end) => this.#spares.join(await partsOf(pieces, start, end)),
      spent: bytes => this.#spares.keep(bytes),
    }
  }

  /** Starts to fetch bytes that will be read soon. If that fails, the read fetches them again and gets the error. */
  prefetch(file: DataFile, start: number, end: number): void {
    this.#cover(file, Math.max(0, start), Math.min(end, file.size))
    this.#trim()
  }

  /**
   * Returns a reader that prefetches up to `aheadBytes` after each range except the footer, but no further than `bytesMax` from the start
   * of its first range.
   */
  reader(file: DataFile, aheadBytes = 0, bytesMax = Infinity): RangeReader {
    let limit: number | undefined
    return {
      size: file.size,
      read: (start, end, isScattered = false) => {
        const bytes = this.read(file, start, end)
        if (isScattered || end >= file.size - tailBytes) return bytes
        limit ??= start + bytesMax
        // Round down to a multiple of `PIECE_BYTES`, so that short reads do not cause short requests.
        const until = Math.min(end + aheadBytes, limit)
        this.prefetch(file, end, until >= file.size ? until : until - (until % PIECE_BYTES))
        return bytes
      },
      spent: bytes => this.#spares.keep(bytes),
    }
  }

  /** Drops the files whose keys begin with `prefix`. */
  forget(prefix: string): void {
    for (const piece of this.#pieces) if (piece.key.startsWith(prefix)) this.#drop(piece)
  }

  /** Returns the pieces with the bytes [start, end), and fetches those that are missing. */
  #cover(file: DataFile, start: number, end: number): Piece[] {
    if (start >= end) return []
    const isWhole = file.size <= PIECE_BYTES
    const pieces = this.#files.getOrInsert(file.key, [])
    const covering: Piece[] = []
    for (let i = 0, at = isWhole ? 0 : start; at < end; i++) {
      let piece = pieces[i]
      if (piece !== undefined && piece.end <= at) continue
      if (piece === undefined || piece.start > at) {
        piece = this.#fetch(file, at, isWhole ? file.size : Math.min(end, at + PIECE_BYTES, piece?.start ?? end))
        pieces.splice(i, 0, piece)
      }
      this.#pieces.delete(piece)
      this.#pieces.add(piece)
      covering.push(piece)
      at = piece.end
    }
    return covering
  }

  #fetch({ key, size }: DataFile, start: number, end: number): Piece {
    const fetched =
      end - start === size ? provingAbsence(this.#store).get(key, PIECE_BYTES) : provingAbsence(this.#store).getRange(key, start, end)
    const piece = { key, start, end, bytes: fetched.then(bytes => present(key, bytes)), holders: 1 }
    piece.bytes.catch(() => this.#drop(piece))
    this.#bytes += end - start + PIECE_OVERHEAD_BYTES
    return piece
  }

  #trim(): void {
    for (const oldest of this.#pieces) {
      if (this.#bytes <= this.bytesMax) return
      this.#drop(oldest)
    }
  }

  #drop(piece: Piece): void {
    if (!this.#pieces.delete(piece)) return
    const pieces = this.#files.get(piece.key)!
    pieces.splice(pieces.indexOf(piece), 1)
    if (pieces.length === 0) this.#files.delete(piece.key)
    this.#bytes -= piece.end - piece.start + PIECE_OVERHEAD_BYTES
    letGo(piece)
  }
}

/** Returns views on the bytes [start, end) of pieces that follow each other. They end early if the object does. */
async function partsOf(pieces: readonly Piece[], start: number, end: number): Promise<Uint8Array[]> {
  const fetched = await Promise.all(pieces.map(piece => piece.bytes))
  const parts: Uint8Array[] = []
  for (const [i, piece] of pieces.entries()) {
    if (piece.start >= end) break
    parts.push(fetched[i]!.subarray(Math.max(0, start - piece.start), Math.min(end, piece.end) - piece.start))
    if (piece.start + fetched[i]!.length < piece.end) break
  }
  return parts
}

function letGo(piece: Piece): void {
  // Reads report the errors.
  if (--piece.holders === 0) piece.bytes.then(release, () => undefined)
}

export function present(key: string, bytes: Uint8Array | null): Uint8Array {
  if (bytes === null) throw new FileGoneError(`${key} is gone`)
  return bytes
}
