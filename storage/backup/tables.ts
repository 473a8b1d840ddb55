/**
 * The newest version of a Delta table, as the objects that a copy of it needs. It is read as part of the *cut*: the consistent state of the
 * cluster that a backup reads from the store, and whose files it then copies.
 */
import type { CheckpointEngine } from '../delta/checkpoint-engine.ts'
import { deletionVectorKey } from '../delta/deletion-vector.ts'
import { DeltaError } from '../delta/errors.ts'
import { loadTable, withoutColumnStats } from '../delta/load.ts'
import type { LoadedTable } from '../delta/load.ts'
import { lastCheckpointKey } from '../delta/log-files.ts'
import { dataFileKey } from '../delta/snapshot.ts'
import type { Clock } from '../env.ts'
import { provingAbsence } from '../objects/absence.ts'
import type { ObjectMeta, ObjectStore } from '../objects/object-store.ts'
import { deltaCommitKey } from '../paths.ts'
import { BackupError } from './errors.ts'

/** An object of the store that belongs into a backup. */
export interface SourceObject {
  readonly key: string
  /** 0 for a file that was missing at the cut, and whose size is unknown. */
  readonly bytes: number
  /** With key and size, it tells whether an earlier backup has this content. 0 for a file whose name is never used again. */
  readonly stamp: number
  /** Set if the object was read with the cut, because it may be replaced. */
  readonly body?: Uint8Array
}

export interface TableVersion extends LoadedTable {
  readonly location: string
  readonly log: readonly SourceObject[]
  readonly files: readonly SourceObject[]
}

/** Returns null if there is no table. Reuses unchanged log files from `earlier`. Throws BackupError, DeltaError and StoreError. */
export async function readTable(
  store: ObjectStore,
  clock: Clock,
  location: string,
  engine: CheckpointEngine,
  earlier: TableVersion | null = null,
): Promise<TableVersion | null> {
  const read = new Map<string, Uint8Array>()
  const listed = new Map<string, ObjectMeta>()
  const known = new Map(earlier?.log.map(object => [object.key, object]))
  const recorder = recording(store, read, listed, known)
  const loaded = await loadTable(recorder, clock, location, engine, withoutColumnStats).catch((error: unknown) => {
    if (error instanceof DeltaError && error.kind === 'missing') return null
    throw error
  })
  if (loaded === null) return null
  // Other readers expect the commit of a checkpoint beside it.
  if (loaded.checkpointVersion >= 0) await recorder.get(deltaCommitKey(location, loaded.checkpointVersion))
  read.delete(lastCheckpointKey(location))
  const files = new Map<string, SourceObject>()
  for (const file of loaded.snapshot.allFiles()) {
    const { deletionVector: vector } = file
    const key = dataFileKey(location, file)
    const vectorKey = vector === null || vector.storageType === 'i' ? undefined : deletionVectorKey(location, vector)
    if (key === null || vectorKey === null || vectorKey?.includes('/../') === true)
      throw new BackupError(`the table ${location} names a file outside of its folder, with ${file.path}`, 'Rewrite it with OPTIMIZE.')
    files.set(key, { key, bytes: file.objectBytes, stamp: 0 })
    if (vectorKey !== undefined && !files.has(vectorKey)) files.set(vectorKey, await vectorFile(store, vectorKey))
  }
  const log = Array.from(read, ([key, body]) => ({ key, bytes: body.length, stamp: listed.get(key)?.modifiedMs ?? 0, body }))
  return { ...loaded, location, log, files: [...files.values()] }
}

/** The log does not tell the size of a file of deletion vectors, so it is read at once. */
async function vectorFile(store: ObjectStore, key: string): Promise<SourceObject> {
  const body = await provingAbsence(store).get(key)
  return body === null ? { key, bytes: 0, stamp: 0 } : { key, bytes: body.length, stamp: 0, body }
}

/**
 * A view of the store that records each object that is read, and serves a `known` object from memory if it is listed unchanged. The
 * recorded bytes are a copy, because a reader may transfer its buffer to a thread.
 */
function recording(
  store: ObjectStore,
  read: Map<string, Uint8Array>,
  listed: Map<string, ObjectMeta>,
  known: ReadonlyMap<string, SourceObject>,
): ObjectStore {
  const get = async (key: string, bytesMax?: number): Promise<Uint8Array | null> => {
    const [object, meta] = [known.get(key), listed.get(key)]
    const isSame = object !== undefined && object.stamp === meta?.modifiedMs && object.bytes === meta.bytes
    const bytes = isSame ? object.body!.slice(0, bytesMax) : await store.get(key, bytesMax)
    if (bytes !== null) read.set(key, new Uint8Array(bytes))
    return bytes
  }
  const refuse = (): never => {
    throw new RangeError('a backup does not write to a table')
  }
  return {
    description: store.description,
    url: store.url,
    endpoint: store.endpoint,
    get,
    getRange: async (key, start, end) => (read.get(key) ?? (await get(key)))?.slice(start, end) ?? null,
    head: key => store.head(key),
    async list(prefix, options) {
      const objects = await store.list(prefix, options)
      for (const object of objects) listed.set(object.key, object)
      return objects
    },
    put: refuse,
    putIfAbsent: refuse,
    delete: refuse,
    close: refuse,
  }
}
