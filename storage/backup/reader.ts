/** Reads the metadata, objects and records of a backup directly from its target. Methods throw BackupError and StoreError. */
import { isControl, patchBatch, lastOffset } from '../../protocol/records/batch.ts'
import type { CheckpointEngine } from '../delta/checkpoint-engine.ts'
import { dataFileKey } from '../delta/snapshot.ts'
import type { SnapshotView } from '../delta/snapshot.ts'
import type { Clock } from '../env.ts'
import type { TopicRecord } from '../journal/entries.ts'
import { shardIdsOf } from '../journal/shards.ts'
import { decodeSnapshot } from '../journal/state.ts'
import type { JournalState } from '../journal/state.ts'
import { provingAbsence } from '../objects/absence.ts'
import { compareKeys } from '../objects/keys.ts'
import type { ObjectMeta, ObjectStore } from '../objects/object-store.ts'
import { ParquetFormatError, UnsupportedColumnError } from '../parquet/errors.ts'
import { CheckpointReader } from '../recovery/checkpoint-codec.ts'
import { BackupError } from './errors.ts'
import type { OnProgress } from './objects.ts'
import { readTable } from './tables.ts'
import type { BackupTarget, Contents, Manifest, ObjectCopy } from './target.ts'

const DECODED_BYTES = 8 * 1024 * 1024

export interface SavedBackup {
  readonly contents: Contents
  readonly state: JournalState
  readonly partitions: CheckpointReader
}

export async function readSavedBackup(target: BackupTarget, backup: Manifest): Promise<SavedBackup> {
  const contents = await target.contentsOf(backup)
  const state = decodeSnapshot(Buffer.concat(await target.read(contents.journal)))
  return { contents, state, partitions: new CheckpointReader(Buffer.concat(await target.read(contents.partitions))) }
}

export class BackupReader {
  readonly saved: SavedBackup
  /** A read-only view of the backup's objects under their original keys. */
  readonly store: ObjectStore
  readonly #target: BackupTarget
  readonly #clock: Clock
  readonly #checkpoints: CheckpointEngine

  constructor(target: BackupTarget, saved: SavedBackup, clock: Clock, checkpoints: CheckpointEngine) {
    this.saved = saved
    this.store = storeOf(target, saved.contents.objects)
    this.#target = target
    this.#clock = clock
    this.#checkpoints = checkpoints
  }

  /** Null if the topic has no table. */
  async tableOf({ location }: TopicRecord): Promise<SnapshotView | null> {
    return (await readTable(this.store, this.#clock, location, this.#checkpoints))?.snapshot ?? null
  }

  /** All committed batches of a topic, also those below its log start, in no particular order. `table`: from `tableOf`. */
  async *batchesOf(topic: TopicRecord, table: SnapshotView | null, onProgress: OnProgress): AsyncGenerator<Uint8Array> {
    if (table !== null) yield* this.#inTable(topic, table, onProgress)
    const unflushed = [...this.saved.partitions.partitions(shardIdsOf(topic))].flatMap(({ unflushed: all, transactions }) => {
      const aborted = (transactions?.ended ?? []).filter(([, , , isCommitted]) => isCommitted === 0)
      return [...all].filter(
        ({ attributes, producerId, baseOffset }) =>
          !isControl(attributes) && !aborted.some(([id, first, last]) => id === producerId && first <= baseOffset && baseOffset <= last),
      )
    })
    for (const [chunk, batches] of Map.groupBy(unflushed, ({ ref }) => ref.seq)) {
      const body = Buffer.concat(await this.#target.read(this.saved.contents.batches[chunk]!))
      for (const batch of batches) {
        const bytes = body.subarray(batch.ref.start, batch.ref.end)
        patchBatch(bytes, 0, batch)
        yield bytes
      }
    }
  }

  async *#inTable(topic: TopicRecord, table: SnapshotView, onProgress: OnProgress): AsyncGenerator<Uint8Array> {
    const parquet = new (await import('../parquet/inline-parquet.ts')).InlineParquet()
    const files = [...table.allFiles()].filter(({ records, nullOffsets }) => records === undefined || nullOffsets !== records)
    const progress = { step: `Reading ${topic.name}`, bytes: 0, bytesTotal: files.reduce((sum, file) => sum + file.objectBytes, 0) }
    for (const file of files) {
      onProgress({ ...progress })
      const key = dataFileKey(topic.location, file)!
      const body = await provingAbsence(this.store).get(key)
      // The store had already lost this file when the backup was taken; the backup's warnings report that.
      if (body === null) continue
      const slices = table.fileSlices(file).map(({ partition }) => partition)
      const inColumn = slices.length > 0 ? slices : Array.from({ length: topic.partitions }, (_, partition) => partition)
      for (const partitionColumn of table.metadata.partitionColumns.length === 0 ? inColumn : [undefined]) {
        for (let fromOffset = 0, isDone = false; !isDone;) {
          const { batches, done } = await parquet
            .decode({ file: body, partitionColumn, fromOffset, maxBytes: DECODED_BYTES })
            .catch((error: unknown) => {
              const isOfFile = error instanceof ParquetFormatError || error instanceof UnsupportedColumnError
              throw isOfFile ? new BackupError(`${key} cannot be read: ${error.message}`) : error
            })
          yield* batches
          if (batches.length > 0) fromOffset = lastOffset(batches.at(-1)!, 0) + 1
          isDone = done
        }
      }
      progress.bytes += file.objectBytes
    }
  }
}

function storeOf(target: BackupTarget, objects: readonly ObjectCopy[]): ObjectStore {
  const sorted = objects.toSorted((a, b) => compareKeys(a.key, b.key))
  const copies = new Map(objects.map(copy => [copy.key, copy]))
  const metaOf = ({ key, bytes, stamp }: ObjectCopy): ObjectMeta => ({ key, bytes, modifiedMs: stamp })
  const getRange = async (key: string, start: number, end?: number): Promise<Uint8Array | null> => {
    const copy = copies.get(key)
    return copy === undefined ? null : new Uint8Array(Buffer.concat(await target.read(copy)).subarray(start, end))
  }
  const refuse = (): never => {
    throw new RangeError('a backup takes no writes')
  }
  return {
    description: `a backup in ${target.store.description}`,
    url: target.store.url,
    endpoint: target.store.endpoint,
    get: (key, bytesMax) => getRange(key, 0, bytesMax),
    getRange,
    head: async key => (copies.has(key) ? metaOf(copies.get(key)!) : null),
    list: async (prefix, { after = '', limit = 1000 } = {}) =>
      sorted
        .filter(({ key }) => key.startsWith(prefix) && compareKeys(key, after) > 0)
        .slice(0, limit)
        .map(metaOf),
    put: refuse,
    putIfAbsent: refuse,
    delete: refuse,
    close: refuse,
  }
}
