/**
 * Copies data files and deletion vectors into a scratch folder. DuckDB may write where it may read, so it never gets the files of a
 * directory store, links, or a cache that jobs share.
 */
import { constants, mkdir, open, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { isAbsolutePath } from '../../storage/delta/actions.ts'
import { readDeletionVector } from '../../storage/delta/deletion-vector.ts'
import { DeltaError } from '../../storage/delta/errors.ts'
import type { TableFile } from '../../storage/delta/table-file.ts'
import { FileGoneError } from '../../storage/partition/fetch-ahead.ts'
import { dataPath, vectorPath } from './calls.ts'
import type { Table } from './tables.ts'

/** A copy holds at most the product of these in memory. */
const PIECE_BYTES = 4 * 1024 * 1024
const PIECES_AT_ONCE = 8

export interface Target {
  readonly folder: string
  readonly id: string
  readonly signal: AbortSignal
  readonly prefetched: (file: TableFile) => Promise<Uint8Array | null>
  /** Waits for a read of the store, or rejects when `signal` aborts. */
  readonly unlessEnded: <T>(read: Promise<T>) => Promise<T>
}

/** Settles when nothing writes to the folder any more. Rejects with FileGoneError, StoreError, DeltaError, or the reason of the signal. */
export async function copyFiles(table: Table, target: Target): Promise<void> {
  await mkdir(join(target.folder, target.id))
  const steps = stepsOf(table, target)
  // The first loop that fails closes the generator for all.
  const loops = Array.from({ length: PIECES_AT_ONCE }, async () => {
    for (const step of steps) await step()
  })
  for (const outcome of await Promise.allSettled(loops)) if (outcome.status === 'rejected') throw outcome.reason
}

/** With `..`, the writer of one table could read the files of another. */
export function isOutside(key: string): boolean {
  return isAbsolutePath(key) || key.split('/').includes('..')
}

function* stepsOf(table: Table, target: Target): Generator<() => Promise<void>> {
  const { folder, id, signal, unlessEnded } = target
  for (const [index, file] of table.files.entries()) {
    const { key, objectBytes, deletionVector } = file
    signal.throwIfAborted()
    if (isOutside(key)) throw new DeltaError('unsupported', `the file ${key} lies outside of the table`)
    if (!(objectBytes > 0)) throw new DeltaError('corrupt', `the log of the table has an impossible size for ${key}`)
    for (let start = 0; start < objectBytes; start += PIECE_BYTES)
      yield () => copyPiece(table, file, start, join(folder, dataPath(id, index)), target)
    if (deletionVector === null) continue
    yield async () => {
      const vector = await unlessEnded(readDeletionVector(table.store, table.location, deletionVector))
      if (vector === null) throw new FileGoneError(`the deletion vector of ${key} is gone`)
      await writeFile(join(folder, vectorPath(id, index)), vector)
    }
  }
}

async function copyPiece({ store, location }: Table, file: TableFile, start: number, path: string, target: Target): Promise<void> {
  const end = Math.min(start + PIECE_BYTES, file.objectBytes)
  const whole = await target.unlessEnded(target.prefetched(file))
  const bytes = whole?.subarray(start, end) ?? (await target.unlessEnded(store.getRange(`${location}/${file.key}`, start, end)))
  if (bytes === null) throw new FileGoneError(`the file ${file.key} is gone`)
  if (bytes.length < end - start) throw new DeltaError('corrupt', `the file ${file.key} is shorter than the log of the table says`)
  await using handle = await open(path, constants.O_WRONLY | constants.O_CREAT)
  for (let at = 0; at < bytes.length;) at += (await handle.write(bytes, at, bytes.length - at, start + at)).bytesWritten
}
