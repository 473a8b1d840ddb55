/**
 * Uploads the data files of a table in parts. A store keeps and bills the parts of an upload that was never completed, and no listing of
 * objects shows them. So each upload has a *note* with its id in the table's folder, by which others can abort it after a crash.
 */
import { allEnded } from '../tasks/all-ended.ts'
import { provingAbsence } from './absence.ts'
import { multipart } from './multipart.ts'
import { StoreError } from './object-store.ts'
import type { ObjectMeta, ObjectStore } from './object-store.ts'

const NOTES = '/_bayou_uploads/'
const NOTE_ENDING = '.id'
const ID_BYTES_MAX = 4096
/** An upload takes seconds. After this time, its process is taken to be gone. */
export const abandonedAfterMs = 3_600_000

/** By store: the upload that it has not let this process abort yet, or null once it has. S3 has a permission of its own for that. */
const probes = new WeakMap<ObjectStore, { readonly key: string; readonly id: string } | null>()

/** Throws StoreError unless the store lets this process begin and abort uploads. */
export async function assertUploads(store: ObjectStore, location: string): Promise<void> {
  if (probes.get(store) === null) return
  const key = `${location}${NOTES}probe`
  const probe = probes.get(store) ?? { key, id: await multipart(store, key, { kind: 'begin' }) }
  probes.set(store, probe)
  await multipart(store, probe.key, { kind: 'abort', id: probe.id })
  probes.set(store, null)
}

/** One file. Methods throw StoreError. */
export class FileUpload {
  readonly path: string
  bytes = 0
  readonly #store: ObjectStore
  readonly #key: string
  readonly #noteKey: string
  readonly #tags: Promise<string>[] = []
  #id: string | undefined
  #begun: Promise<string> | undefined

  constructor(store: ObjectStore, location: string, path: string) {
    this.path = path
    this.#store = store
    this.#key = `${location}/${path}`
    this.#noteKey = `${location}${NOTES}${path}${NOTE_ENDING}`
  }

  /** Writes the next part. It need not wait for those before it. */
  async add(part: Uint8Array): Promise<void> {
    const index = this.#tags.length
    this.bytes += part.byteLength
    this.#begun ??= this.#begin()
    this.#tags.push(this.#begun.then(id => multipart(this.#store, this.#key, { kind: 'part', id, index, body: [part] })))
    await this.#tags[index]
  }

  async complete(): Promise<void> {
    const tags = await allEnded(this.#tags)
    try {
      await multipart(this.#store, this.#key, { kind: 'complete', id: this.#id!, tags })
    } catch (error) {
      // If the reply to an attempt was lost, the next one finds no upload.
      if ((await this.#store.head(this.#key))?.bytes !== this.bytes) throw error
    }
    await this.#store.delete([this.#noteKey])
  }

  /** Removes the parts, or the file if it is complete. No other call may be under way. */
  async discard(): Promise<void> {
    if (this.#id === undefined) return
    await multipart(this.#store, this.#key, { kind: 'abort', id: this.#id })
    await this.#store.delete([this.#key, this.#noteKey])
  }

  async #begin(): Promise<string> {
    this.#id = await multipart(this.#store, this.#key, { kind: 'begin' })
    await this.#store.put(this.#noteKey, [Buffer.from(this.#id)])
    return this.#id
  }
}

export function isUploadNote(key: string): boolean {
  return key.includes(NOTES) && key.endsWith(`.parquet${NOTE_ENDING}`)
}

/** Aborts the uploads whose notes are among `objects` and were written up to `untilMs`. Complete files stay. Throws StoreError. */
export async function abortUploads(store: ObjectStore, objects: readonly ObjectMeta[], untilMs = Infinity): Promise<void> {
  for (const { key, modifiedMs } of objects) {
    const at = key.lastIndexOf(NOTES)
    if (!isUploadNote(key) || modifiedMs > untilMs) continue
    const id = Buffer.from((await provingAbsence(store).get(key, ID_BYTES_MAX)) ?? []).toString()
    const file = `${key.slice(0, at)}/${key.slice(at + NOTES.length, -NOTE_ENDING.length)}`
    try {
      // With an empty id, a store may take the request for the deletion of the file.
      if (/^\S+$/.test(id)) await multipart(store, file, { kind: 'abort', id })
    } catch (error) {
      // The note was damaged, or copied from another store. There is no such upload.
      if (!(error instanceof StoreError && error.kind === 'invalid')) throw error
    }
    await store.delete([key])
  }
}

/**
 * Aborts the uploads that crashes have left in a table. A note that is listed but not found is left to the next call, because Ceph can list
 * a deleted object for good. Throws StoreError.
 */
export async function abortAbandoned(store: ObjectStore, location: string, nowMs: number): Promise<void> {
  for (const note of await store.list(location + NOTES))
    if (note.modifiedMs <= nowMs - abandonedAfterMs && (await store.head(note.key)) !== null) await abortUploads(store, [note])
}
