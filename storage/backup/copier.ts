/**
 * Copies the objects of a *cut*, a consistent state of the cluster as read from its store (`cut.ts`), to the *target*, the store of the
 * backups. Only objects that the target lacks are copied. A backup takes a new cut if one turns out to be stale, and one copier serves all
 * of them.
 */
import { encodeSnapshot } from '../journal/state.ts'
import { readBatches } from '../lane/read-batches.ts'
import { bodyBytes } from '../objects/keys.ts'
import { putAnySize } from '../objects/multipart.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { encodeCheckpoint, encodePartition } from '../recovery/checkpoint-codec.ts'
import { FIRST, UNKNOWN } from './chain.ts'
import type { Cut } from './cut.ts'
import { StaleCutError } from './errors.ts'
import type { TailBatch } from './lanes.ts'
import { checksumOf, eachObject, readObject } from './objects.ts'
import type { OnProgress } from './objects.ts'
import type { SourceObject } from './tables.ts'
import { checkpointsOf } from './tails.ts'
import { keysIn, ownKey, sharedPrefix, unlessDamaged } from './target.ts'
import type { BackupTarget, Contents, Copy, ObjectCopy } from './target.ts'

/** Limits of an object with batches, which becomes one segment in a restore. */
const CHUNK_BYTES = 8 * 1024 * 1024
const CHUNK_BATCHES = 16_384
/** A data file counts as lost once it is missing for this many cuts that name it. A single miss may be due to a vacuum or a repair. */
const MISSES_MAX = 5

export interface CopyOptions {
  /** Compares every object with its copy, and does not rely on earlier backups. */
  readonly isFull: boolean
  readonly onProgress: OnProgress
  readonly warn: (message: string) => void
}

export class Copier {
  copiedBytes = 0
  /** The data files that the last cut names, and that are neither in the store nor in the last backup. */
  lost: string[] = []
  readonly #store: ObjectStore
  readonly #target: BackupTarget
  readonly #options: CopyOptions
  /** The last backup, and its keys in the target. */
  #base = { id: FIRST, keys: new Set<string>() }
  /** The keys in the target that were free until this backup. */
  readonly #fresh = new Set<string>()
  #hasVariants = false
  /** The copies of the last backup, by their keys in the store. */
  readonly #earlier = new Map<string, ObjectCopy>()
  /** The copies that this backup has made, and the earlier copies that it relies on. */
  readonly #known = new Map<string, ObjectCopy>()
  readonly #misses = new Map<string, number>()

  private constructor(store: ObjectStore, target: BackupTarget, options: CopyOptions) {
    this.#store = store
    this.#target = target
    this.#options = options
  }

  static async open(store: ObjectStore, target: BackupTarget, options: CopyOptions): Promise<Copier> {
    const copier = new Copier(store, target, options)
    const last = await target.newest()
    if (last === null) return copier
    copier.#base = { id: last.backup.id, keys: new Set(keysIn(last.contents)) }
    const present = options.isFull ? null : await target.sizesOf(last.contents.objects)
    for (const copy of last.contents.objects) {
      copier.#earlier.set(copy.key, copy)
      if (present?.get(copy.at) === copy.bytes) copier.#known.set(copy.key, copy)
    }
    return copier
  }

  /**
   * Returns `ChainEntry.follows` for a backup with these contents: the id of the last backup (`FIRST` if there is none) if every object is
   * either in that backup or new, otherwise `UNKNOWN`.
   */
  follows(contents: Contents): string {
    const isChained = !this.#hasVariants && keysIn(contents).every(key => this.#base.keys.has(key) || this.#fresh.has(key))
    return isChained ? this.#base.id : UNKNOWN
  }

  /**
   * Copies a cut. Batches come first, because lanes keep them only for a minute after their flush. Delta logs come last, so that the files
   * that they name are already in the target.
   */
  async copy(id: string, cut: Cut): Promise<Contents> {
    const { batches, partitions } = await this.#copyTails(id, cut)
    this.lost = []
    for (const objects of cut.objects) {
      const lacking = objects.filter(object => !this.#has(object))
      await eachObject(lacking, 'Copying', this.#options.onProgress, object => this.#copyObject(object))
      const doubtful = this.lost.find(key => this.#misses.get(key)! < MISSES_MAX)
      if (doubtful !== undefined) throw new StaleCutError(`${doubtful} is missing, or has another size`)
    }
    const lost = new Set(this.lost)
    const objects = cut.objects.flat().flatMap(({ key }) => (lost.has(key) ? [] : [this.#known.get(key)!]))
    const journal = await this.#write(ownKey(id, 'journal.json'), [encodeSnapshot(cut.state)])
    const { aborted } = cut
    const contents = { journal, partitions, batches, aborted, objects }
    const named = new Set(keysIn(contents))
    const strays = [...this.#fresh].filter(key => !named.has(key))
    return { ...contents, ...(strays.length > 0 && { strays }) }
  }

  async #copyTails(id: string, { tails }: Cut): Promise<Pick<Contents, 'batches' | 'partitions'>> {
    const chunks: { readonly seq: number; bytes: number; readonly batches: TailBatch[] }[] = []
    const places = new Map<TailBatch, TailBatch['ref']>()
    // In the order of the lanes, so that few requests read them.
    const all = tails
      .flatMap(tail => tail.batches)
      .sort(({ ref: a }, { ref: b }) => a.lane.incarnation - b.lane.incarnation || a.seq - b.seq)
    for (const batch of all) {
      let chunk = chunks.at(-1)
      if (chunk === undefined || chunk.bytes >= CHUNK_BYTES || chunk.batches.length === CHUNK_BATCHES)
        chunks.push((chunk = { seq: chunks.length, bytes: 0, batches: [] }))
      const start = chunk.bytes
      chunk.bytes += batch.bytes?.length ?? batch.ref.end - batch.ref.start
      chunk.batches.push(batch)
      places.set(batch, { lane: { brokerId: 0, incarnation: 0 }, seq: chunk.seq, start, end: chunk.bytes })
    }
    const batches: Copy[] = []
    await eachObject(chunks, 'Copying the write-ahead log', this.#options.onProgress, async chunk => {
      const refs = chunk.batches.flatMap(({ bytes, ref, baseOffset }) => (bytes === undefined ? [{ ...ref, baseOffset }] : []))
      const read = (await readBatches(this.#store, refs)).values()
      const body = Buffer.concat(chunk.batches.map(({ bytes }) => bytes ?? read.next().value!))
      batches[chunk.seq] = await this.#write(ownKey(id, `batches/${chunk.seq}`), [body])
    })
    const placed = tails.map(tail => ({ ...tail, batches: tail.batches.map(batch => ({ ...batch, ref: places.get(batch)! })) }))
    const lines = checkpointsOf(placed).flatMap(partition => [...encodePartition(partition)])
    return {
      batches,
      partitions: await this.#write(ownKey(id, 'partitions.jsonl'), [Buffer.concat(encodeCheckpoint(placed.length, lines))]),
    }
  }

  #has({ key, bytes, stamp, body }: SourceObject): boolean {
    const known = this.#known.get(key)
    return known?.bytes === bytes && (body === undefined ? known.stamp === stamp : known.crc === checksumOf([body]))
  }

  /**
   * Repairs a damaged copy of the last backup, but overwrites no other copy that a backup may need: different content under the same key is
   * stored under another name.
   */
  async #copyObject({ key, bytes: expected, stamp, body }: SourceObject): Promise<void> {
    const earlier = this.#earlier.get(key)
    const isDataFile = body === undefined && stamp === 0
    const bytes = isDataFile && expected === 0 ? (earlier?.bytes ?? 0) : expected
    const parts = body === undefined ? await readObject(this.#store, key, bytes) : [body]
    const crc = parts !== null && bodyBytes(parts) === bytes ? checksumOf(parts) : null
    const isWhole = async (copy: Copy): Promise<boolean> => (await this.#target.read(copy).catch(unlessDamaged)) !== null
    // The file differs from its intact earlier copy. A data file never changes, so the store is at fault.
    if (isDataFile && earlier?.bytes === bytes && earlier.crc !== crc && (await isWhole(earlier))) {
      if (parts !== null) this.#options.warn(`${key} is damaged in the store. This backup has its earlier copy, ${earlier.at}`)
      return void this.#known.set(key, earlier)
    }
    if (isDataFile && crc === null) {
      this.#misses.set(key, (this.#misses.get(key) ?? 0) + 1)
      return void this.lost.push(key)
    }
    if (parts === null || crc === null) throw new StaleCutError(`${key} ${parts === null ? 'is missing' : `does not have ${bytes} bytes`}`)
    const isSame = earlier?.bytes === bytes && earlier.crc === crc
    const usual = { at: isSame ? earlier.at : `${sharedPrefix}${key}`, bytes, crc }
    const isTaken = (await this.#target.store.head(usual.at)) !== null
    const isThere = isTaken && (await isWhole(usual))
    const at = isTaken && !isThere && !isSame ? `${sharedPrefix}variants/${crc.toString(16)}/${key}` : usual.at
    if (!isTaken) this.#fresh.add(at)
    this.#hasVariants ||= at !== usual.at
    if (!isThere) {
      await putAnySize(this.#target.store, at, parts)
      this.copiedBytes += bytes
    }
    this.#known.set(key, { key, at, bytes, crc, stamp })
  }

  async #write(at: string, parts: readonly Uint8Array[]): Promise<Copy> {
    this.copiedBytes += bodyBytes(parts)
    this.#fresh.add(at)
    return await this.#target.write(at, parts)
  }
}
