/**
 * The numbered Iceberg metadata files of one table, called *publications*, and the clean-up of their folder.
 *
 * A publication uses only objects that it has written itself or that the one before it uses. So an object that publication n does not use,
 * and that was written for n or earlier, is used by no later one.
 */
import type { Env } from '../env.ts'
import { PutIfAbsentLog } from '../log/put-if-absent-log.ts'
import { provingAbsence } from '../objects/absence.ts'
import { listPages } from '../objects/list-pages.ts'
import { StoreError } from '../objects/object-store.ts'
import type { ObjectMeta, ObjectStore } from '../objects/object-store.ts'
import { icebergMetadataKey } from '../paths.ts'
import type { Publication } from './metadata.ts'

export interface Published {
  readonly number: number
  readonly publication: Publication
}

/**
 * A metadata file is kept at least this long. Within this time, a free number after a known one marks the end, not a gap left by the
 * clean-up.
 */
export const retentionMinMs = 600_000
const LIST_EVERY_MS = retentionMinMs / 2
/** Most publications that are read one by one to catch up. A broker that is further behind lists the folder. */
const READ_AHEAD_MAX = 8
const DELETED_AT_ONCE = 1000

export class Publications {
  readonly #store: ObjectStore
  readonly #env: Env
  readonly #folder: string
  readonly #log: PutIfAbsentLog<Publication>
  #newest: Published | null = null
  #listedAtMs = -Infinity
  #cleanedAtMs = -Infinity
  #checkedAtMs = -Infinity

  constructor(store: ObjectStore, env: Env, folder: string) {
    this.#store = store
    this.#env = env
    this.#folder = folder
    this.#log = new PutIfAbsentLog(store, env, {
      keyOf: number => this.#keyOf(number),
      decode: (value, number) => this.#decode(value, number),
    })
  }

  /** Returns the newest publication, or null if there is none. Calls of `newest` and `append` must not overlap. Throws StoreError. */
  async newest(): Promise<Published | null> {
    this.#checkedAtMs = this.#env.clock.monotonic()
    if (this.#checkedAtMs - this.#listedAtMs < LIST_EVERY_MS && (await this.#readOn())) return this.#newest
    let number = 0
    for await (const page of listPages(this.#store, `${this.#folder}/v`))
      for (const object of page) number = Math.max(number, numberOf(object) ?? 0)
    const publication = number === 0 ? null : await this.#log.read(number)
    if (number > 0 && publication === null) throw new StoreError('unavailable', `${this.#keyOf(number)} was deleted while it was read`)
    this.#listedAtMs = this.#checkedAtMs
    return (this.#newest = publication === null ? null : { number, publication })
  }

  /** Returns the publication that has the number now, which is that of another broker if it was faster. Throws StoreError. */
  async append(number: number, publication: Publication, signal: AbortSignal): Promise<Published> {
    const isLate = this.#env.clock.monotonic() - this.#checkedAtMs >= LIST_EVERY_MS
    const outcome = isLate ? null : await this.#log.append(number, publication, { signal })
    if (outcome === null || outcome.kind === 'aborted') throw new StoreError('timeout', 'writing the Iceberg metadata took too long')
    return (this.#newest = { number, publication: outcome.kind === 'won' ? publication : outcome.winner })
  }

  /**
   * Keeps each publication that was the newest at some time within `retentionMs`, and the objects that it needs, and deletes the older
   * ones. Does nothing if it ran recently. Throws StoreError.
   */
  async cleanUp(retentionMs: number): Promise<void> {
    const { clock } = this.#env
    if (clock.monotonic() - this.#cleanedAtMs < LIST_EVERY_MS) return
    this.#cleanedAtMs = clock.monotonic()
    const prefix = `${this.#folder}/`
    let oldestKept = 0
    for await (const page of listPages(this.#store, `${prefix}v`))
      for (const object of page)
        if (object.modifiedMs <= clock.now() - retentionMs) oldestKept = Math.max(oldestKept, numberOf(object) ?? 0)
    const kept = oldestKept === 0 ? null : await this.#log.read(oldestKept)
    if (kept === null) return
    const needed = new Set([this.#keyOf(oldestKept), ...Object.values(kept.bayou.parts).map(({ name }) => prefix + name)])
    for await (const page of listPages(this.#store, prefix, { pageObjects: DELETED_AT_ONCE })) {
      const keys = page.filter(object => (numberOf(object) ?? Infinity) <= oldestKept && !needed.has(object.key)).map(({ key }) => key)
      if (keys.length > 0) await this.#store.delete(keys)
    }
  }

  /**
   * Reads forward from the newest known publication. Returns false if it does not reach the end; another program may have deleted the
   * folder.
   */
  async #readOn(): Promise<boolean> {
    if (this.#newest === null || (await this.#store.head(this.#keyOf(this.#newest.number))) === null) return false
    for (let reads = 0; reads < READ_AHEAD_MAX; reads++) {
      const number: number = this.#newest.number + 1
      const publication = await this.#log.read(number)
      if (publication === null) return true
      this.#newest = { number, publication }
    }
    return false
  }

  #keyOf(number: number): string {
    return icebergMetadataKey(this.#folder, number)
  }

  #decode(value: unknown, number: number): Publication {
    const { bayou, schemas, snapshots } = (value ?? {}) as Partial<Publication>
    if (typeof bayou?.parts === 'object' && Array.isArray(schemas) && Array.isArray(snapshots)) return value as Publication
    throw new StoreError('invalid', `${this.#keyOf(number)} was not written by Bayou: delete its folder, which is then written anew`)
  }
}

/**
 * Deletes the publications from before a table's last erasure, because their manifests contain bounds of values. Also deletes objects from
 * before `beforeMs` that belong to no publication. Later publications use none of these. Throws StoreError.
 */
export async function deleteErasedPublications(
  store: ObjectStore,
  folder: string,
  { erasures, beforeMs }: { readonly erasures: number; readonly beforeMs: number },
): Promise<void> {
  const objects: ObjectMeta[] = []
  for await (const page of listPages(store, `${folder}/`)) objects.push(...page)
  const later = new Set<number | null>()
  for (const object of objects.filter(({ key }) => key.endsWith('.metadata.json')).toReversed()) {
    const bytes = await provingAbsence(store).get(object.key)
    if (bytes === null) continue
    if (((JSON.parse(new TextDecoder().decode(bytes)) as Partial<Publication>).bayou?.erasures ?? 0) < erasures) break
    later.add(numberOf(object))
  }
  const last = objects.findLast(object => object.key.endsWith('.metadata.json') && !later.has(numberOf(object)))
  const lastNumber = last === undefined ? 0 : (numberOf(last) ?? 0)
  const isErased = (object: ObjectMeta): boolean =>
    !later.has(numberOf(object)) && ((numberOf(object) ?? Infinity) <= lastNumber || object.modifiedMs <= beforeMs)
  // The metadata files sort last, so no number is used again before its other objects are gone.
  const keys = objects.filter(isErased).map(({ key }) => key)
  for (let at = 0; at < keys.length; at += DELETED_AT_ONCE) await store.delete(keys.slice(at, at + DELETED_AT_ONCE))
}

/** The publication for which an object was written; null for an object of another program. */
function numberOf({ key }: ObjectMeta): number | null {
  const [, ofMetadata, ofPart] = /\/(?:v(\d{20})\.metadata\.json|(\d{20})-[\w-]+\.(?:avro|parquet))$/.exec(key) ?? []
  const digits = ofMetadata ?? ofPart
  return digits === undefined ? null : Number(digits)
}
