/** Reads many objects, and large ones, within a budget of memory. */
import { crc32c } from '../../protocol/records/crc32c.ts'
import { provingAbsence } from '../objects/absence.ts'
import { atOnce } from '../tasks/at-once.ts'
import { compareKeys } from '../objects/keys.ts'
import { listPages } from '../objects/list-pages.ts'
import type { ObjectMeta, ObjectStore } from '../objects/object-store.ts'

const OBJECTS_AT_ONCE = 16
const PAGE_OBJECTS = 1000
const BYTES_AT_ONCE = 256 * 1024 * 1024
/** Each request has a deadline, so a large object is read in parts. */
const PART_BYTES = 32 * 1024 * 1024

export interface Progress {
  readonly step: string
  readonly bytes: number
  readonly bytesTotal: number
}

export type OnProgress = (progress: Progress) => void

export async function listAll(store: ObjectStore, prefix: string): Promise<ObjectMeta[]> {
  const objects: ObjectMeta[] = []
  for await (const page of listPages(store, prefix)) for (const object of page) objects.push(object)
  return objects
}

/** The sizes of those of `keys` that exist. The listing skips the objects between them, so it takes at most one request for each key. */
export async function sizesOf(store: ObjectStore, prefix: string, keys: readonly string[]): Promise<Map<string, number>> {
  const wanted = new Set(keys)
  const sizes = new Map<string, number>()
  let last = ''
  for (const next of [...wanted].sort(compareKeys)) {
    if (compareKeys(next, last) <= 0) continue
    const page = await store.list(prefix, { after: next.replace(/.$/su, ''), limit: PAGE_OBJECTS, takesMore: true })
    for (const { key, bytes } of page) if (wanted.has(key)) sizes.set(key, bytes)
    if (page.length < PAGE_OBJECTS) break
    last = page.at(-1)!.key
  }
  // Azure with a hierarchical namespace lists in another order, so the listing may have skipped keys that exist.
  const unseen = [...wanted].filter(key => !sizes.has(key))
  await atOnce(OBJECTS_AT_ONCE, unseen, async key => {
    const found = await store.head(key)
    if (found !== null) sizes.set(key, found.bytes)
  })
  return sizes
}

/** Null if the object is missing. `bytes` is its expected size; the result is at most one byte longer. */
export async function readObject(store: ObjectStore, key: string, bytes: number): Promise<Uint8Array[] | null> {
  const parts: Uint8Array[] = []
  for (let start = 0; start === 0 || start < bytes; start += PART_BYTES) {
    const end = start + PART_BYTES < bytes ? start + PART_BYTES : bytes + 1
    const part = bytes <= PART_BYTES ? await provingAbsence(store).get(key, end) : await provingAbsence(store).getRange(key, start, end)
    if (part === null) return null
    parts.push(part)
  }
  return parts
}

export function checksumOf(parts: readonly Uint8Array[]): number {
  return parts.reduce((sum, part) => crc32c(part, sum), 0)
}

/** Runs `task` for several objects at once. One that is larger than the budget runs alone. */
export async function eachObject<T extends { readonly bytes: number }>(
  objects: readonly T[],
  step: string,
  onProgress: OnProgress,
  task: (object: T) => Promise<void>,
): Promise<void> {
  const bytesTotal = objects.reduce((sum, { bytes }) => sum + bytes, 0)
  let [done, held] = [0, 0]
  let released = Promise.withResolvers<void>()
  onProgress({ step, bytes: 0, bytesTotal })
  await atOnce(OBJECTS_AT_ONCE, objects, async object => {
    const fits = (): boolean => held === 0 || held + object.bytes <= BYTES_AT_ONCE
    while (!fits()) await released.promise
    held += object.bytes
    try {
      await task(object)
    } finally {
      held -= object.bytes
      released.resolve()
      released = Promise.withResolvers<void>()
    }
    onProgress({ step, bytes: (done += object.bytes), bytesTotal })
  })
}
