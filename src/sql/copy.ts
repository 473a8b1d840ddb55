/**
 * Copies what the child process of a job asks for into its scratch folder, and counts the bytes. DuckDB can write wherever it can read, so
 * it gets copies: never the files of a directory store, links to them, or a cache that jobs share.
 */
import { constants, open, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { isAbsolutePath } from '../../storage/delta/actions.ts'
import { readDeletionVector } from '../../storage/delta/deletion-vector.ts'
import { DeltaError } from '../../storage/delta/errors.ts'
import type { TableFile } from '../../storage/delta/table-file.ts'
import { provingAbsence } from '../../storage/objects/absence.ts'
import { FileGoneError } from '../../storage/partition/fetch-ahead.ts'
import { allEnded } from '../../storage/tasks/all-ended.ts'
import { Slots } from '../../storage/tasks/slots.ts'
import { dataPath, footersMax, statisticsPath, tailsPath, vectorPath } from './calls.ts'
import type { Ask, Range } from './calls.ts'
import { statisticsInLog, statisticsInSnapshot } from './log-statistics.ts'
import type { Statistics } from './log-statistics.ts'
import type { Table } from './tables.ts'

/** A copy holds at most `WRITE_BYTES` × `AT_ONCE` bytes in memory, and has at most `AT_ONCE` requests to the store in flight. */
const WRITE_BYTES = 2 * 1024 * 1024
const AT_ONCE = 16
/** Bounds the work of one turn of the event loop. */
const WRITE_PIECES = 64

export interface Target {
  readonly folder: string
  readonly id: string
  readonly signal: AbortSignal
  /** Waits for a read of the store, or rejects when `signal` aborts. */
  readonly unlessEnded: <T>(read: Promise<T>) => Promise<T>
}

type CopyStep = () => Promise<void>

/**
 * Pieces of data files that are adjacent in a scratch file and are written together. For a small piece, a separate write would cost more
 * than its bytes do.
 */
interface Write {
  readonly path: string
  readonly position: number
  readonly pieces: { readonly key: string; readonly start: number; readonly end: number }[]
  bytes: number
}

export class TableCopy {
  readonly table: Table
  /** The keys of the data files of which something was read. */
  readonly keys = new Set<string>()
  /** The bytes read from data files, deletion vectors and the Delta log. */
  bytes = 0
  readonly #target: Target
  readonly #vectors = new Set<number>()
  /** The file of statistics begins with so many bytes from the Delta log, which is read only once. */
  #loggedBytes: number | undefined

  constructor(table: Table, target: Target) {
    this.table = table
    this.#target = target
  }

  /** Settles when nothing writes to the folder any more. Rejects with FileGoneError, StoreError, DeltaError, or the reason of the signal. */
  async supply(ask: Ask): Promise<void> {
    if (ask.kind === 'statistics') return await this.#copyStatistics(ask)
    const steps = ask.kind === 'vectors' ? this.#stepsOfVectors(ask.files) : this.#stepsOfRanges(ask.ranges, ask.kind)
    // The first loop that fails closes the generator for all.
    const loops = Array.from({ length: AT_ONCE }, async () => {
      for (const step of steps) {
        this.#target.signal.throwIfAborted()
        await step()
      }
    })
    await allEnded(loops)
  }

  *#stepsOfRanges(ranges: readonly Range[], into: 'tails' | 'excerpts'): Generator<CopyStep> {
    const requests = new Slots(AT_ONCE)
    let failed: Promise<Uint8Array> | undefined
    // After a failure, the pieces that still wait for their turn fail with the same error, without a request.
    const read = (piece: Write['pieces'][number]): Promise<Uint8Array> =>
      requests.run(async () => {
        const reading = failed ?? this.#read(piece)
        return await reading.catch(() => (failed ??= reading))
      })
    for (const write of this.#writesOf(ranges, into)) yield async () => await writeAll(write, await allEnded(write.pieces.map(read)))
  }

  *#writesOf(ranges: readonly Range[], into: 'tails' | 'excerpts'): Generator<Write> {
    const { folder, id } = this.#target
    let write: Write | undefined
    for (const [index, start, end, at] of ranges) {
      const { key, objectBytes } = this.#fileAt(index)
      if (!(start >= 0 && end <= objectBytes)) throw new RangeError(`the range ${start}–${end} is not in ${key}`)
      const path = join(folder, into === 'tails' ? tailsPath(id) : dataPath(id, index))
      for (let from = start; from < end; from += WRITE_BYTES) {
        const [position, bytes] = [at + from - start, Math.min(WRITE_BYTES, end - from)]
        const isNext = write?.path === path && write.position + write.bytes === position
        if (write === undefined || !isNext || write.bytes + bytes > WRITE_BYTES || write.pieces.length === WRITE_PIECES) {
          if (write !== undefined) yield write
          write = { path, position, pieces: [], bytes: 0 }
        }
        write.pieces.push({ key, start: from, end: from + bytes })
        write.bytes += bytes
      }
    }
    if (write !== undefined) yield write
  }

  async #read({ key, start, end }: Write['pieces'][number]): Promise<Uint8Array> {
    const { store, location } = this.table
    this.#target.signal.throwIfAborted()
    const bytes = await this.#target.unlessEnded(provingAbsence(store).getRange(`${location}/${key}`, start, end))
    if (bytes === null) throw new FileGoneError(`the file ${key} is gone`)
    this.bytes += bytes.length
    this.keys.add(key)
    if (bytes.length < end - start) throw new DeltaError('corrupt', `the file ${key} is shorter than the log of the table says`)
    return bytes
  }

  *#stepsOfVectors(indexes: readonly number[]): Generator<CopyStep> {
    const { folder, id, unlessEnded } = this.#target
    for (const index of indexes) {
      const { key, deletionVector } = this.#fileAt(index)
      if (deletionVector === null || this.#vectors.has(index)) continue
      yield async () => {
        const vector = await unlessEnded(readDeletionVector(this.table.store, this.table.location, deletionVector))
        if (vector === null) throw new FileGoneError(`the deletion vector of ${key} is gone`)
        this.bytes += vector.length
        await writeFile(join(folder, vectorPath(id, index)), vector)
        this.#vectors.add(index)
      }
    }
  }

  async #copyStatistics({ files, paths }: Extract<Ask, { kind: 'statistics' }>): Promise<void> {
    const { folder, id, unlessEnded } = this.#target
    await using handle = await open(join(folder, statisticsPath(id)), 'a')
    await handle.truncate(this.#loggedBytes ?? 0)
    const append = async (pieces: Statistics): Promise<void> => {
      for (let piece; (piece = await unlessEnded(pieces.next())).done !== true;)
        await handle.appendFile(piece.value.map(line => `${JSON.stringify(line)}\n`).join(''))
    }
    const lacking = files.filter(index => this.#fileAt(index).columnStats === undefined)
    if (this.#loggedBytes === undefined && lacking.length > footersMax) {
      await append(statisticsInLog(this.table, bytes => (this.bytes += bytes)))
      this.#loggedBytes = (await handle.stat()).size
    }
    await append(statisticsInSnapshot(this.table, files, paths))
  }

  #fileAt(index: number): TableFile {
    const file = Number.isInteger(index) ? this.table.files[index] : undefined
    if (file === undefined) throw new RangeError(`the table has no file ${index}`)
    return file
  }
}

async function writeAll({ path, position, bytes }: Write, pieces: Uint8Array[]): Promise<void> {
  await using handle = await open(path, constants.O_WRONLY | constants.O_CREAT)
  let at = (await handle.writev(pieces, position)).bytesWritten
  // A write is only partial if the disk is nearly full.
  while (at < bytes) at += (await handle.write(Buffer.concat(pieces), at, bytes - at, position + at)).bytesWritten
}

/**
 * Throws DeltaError if the file lies outside of the table or has an impossible size. With `..` in a path, the writer of one table could
 * read the files of another.
 */
export function assertCopyable({ key, objectBytes }: TableFile): void {
  if (isAbsolutePath(key) || `/${key}/`.includes('/../')) throw new DeltaError('unsupported', `the file ${key} lies outside of the table`)
  if (!(objectBytes > 0)) throw new DeltaError('corrupt', `the log of the table has an impossible size for ${key}`)
}
