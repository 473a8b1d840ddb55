/** Objects in memory, with the exact semantics of `ObjectStore`. For tests, simulation and `--store memory:`. */
import type { Clock } from '../env.ts'
import { assertKey, assertPrefix, assertRange, compareKeys, joinBody } from './keys.ts'
import { bodyOf } from './multipart.ts'
import type { ListOptions, MultipartStep, ObjectMeta, ObjectStore, PutOutcome, StoreOperation } from './object-store.ts'
import { StoreError } from './object-store.ts'
import { SortedKeys } from './sorted-keys.ts'

export interface MemoryStoreOptions {
  /** Source of `modifiedMs`, which is 0 without it. */
  readonly clock?: Pick<Clock, 'now'>
  /** Runs before an operation has its effect; may wait or throw. `key` is the prefix of a list, the first key of a delete. */
  readonly before?: (operation: StoreOperation, key: string) => Promise<void> | void
  /** Runs after the effect and before the answer; what it throws is what the caller sees. */
  readonly after?: (operation: StoreOperation, key: string) => Promise<void> | void
}

interface StoredObject {
  readonly bytes: Uint8Array
  readonly modifiedMs: number
}

export class MemoryStore implements ObjectStore {
  readonly description = 'memory'
  readonly url = 'memory'
  readonly endpoint = null
  readonly #objects = new Map<string, StoredObject>()
  readonly #options: MemoryStoreOptions
  readonly #keys = new SortedKeys()
  readonly #uploads = new Map<string, Uint8Array[]>()
  #lastUpload = 0

  constructor(options: MemoryStoreOptions = {}) {
    this.#options = options
  }

  async get(key: string, bytesMax?: number): Promise<Uint8Array | null> {
    assertKey(key)
    return this.#run('get', key, () => this.#objects.get(key)?.bytes.slice(0, bytesMax) ?? null)
  }

  async getRange(key: string, start: number, endExclusive: number): Promise<Uint8Array | null> {
    assertKey(key)
    assertRange(start, endExclusive)
    return this.#run('getRange', key, () => this.#objects.get(key)?.bytes.slice(start, endExclusive) ?? null)
  }

  async head(key: string): Promise<ObjectMeta | null> {
    assertKey(key)
    return this.#run('head', key, () => this.#meta(key))
  }

  async putIfAbsent(key: string, body: readonly Uint8Array[]): Promise<PutOutcome> {
    assertKey(key)
    const bytes = joinBody(body)
    return this.#run('putIfAbsent', key, (): PutOutcome => {
      if (this.#objects.has(key)) return { kind: 'exists' }
      this.#set(key, bytes)
      return { kind: 'created' }
    })
  }

  async put(key: string, body: readonly Uint8Array[]): Promise<void> {
    assertKey(key)
    const bytes = joinBody(body)
    return this.#run('put', key, () => this.#set(key, bytes))
  }

  async multipart(key: string, step: MultipartStep): Promise<string> {
    assertKey(key)
    const bytes = joinBody(bodyOf(step))
    return this.#run('put', key, () => {
      const id = step.kind === 'begin' ? String(++this.#lastUpload) : step.id
      const parts = this.#uploads.get(id)
      if (step.kind === 'begin') this.#uploads.set(id, [])
      else if (step.kind === 'abort') this.#uploads.delete(id)
      else if (parts === undefined) throw new StoreError('unavailable', `${key} has no upload ${id}`)
      else if (step.kind === 'part') parts[step.index] = bytes
      else {
        this.#set(key, joinBody(parts))
        this.#uploads.delete(id)
      }
      return id
    })
  }

  async list(prefix: string, options: ListOptions = {}): Promise<readonly ObjectMeta[]> {
    assertPrefix(prefix)
    return this.#run('list', prefix, () => {
      const limit = options.limit ?? 1000
      const after = options.after ?? ''
      const found: ObjectMeta[] = []
      for (const key of this.#keys.from(compareKeys(prefix, after) < 0 ? after : prefix)) {
        if (!key.startsWith(prefix) || found.length >= limit) break
        if (key !== after) found.push(this.#meta(key) as ObjectMeta)
      }
      return found
    })
  }

  async delete(keys: readonly string[]): Promise<void> {
    for (const key of keys) assertKey(key)
    return this.#run('delete', keys[0] ?? '', () => {
      for (const key of keys) if (this.#objects.delete(key)) this.#keys.delete(key)
    })
  }

  async close(): Promise<void> {}

  /** Number of objects; for tests. */
  get size(): number {
    return this.#objects.size
  }

  /** Number of multipart uploads that have not ended; for tests. */
  get uploads(): number {
    return this.#uploads.size
  }

  async #run<T>(operation: StoreOperation, key: string, effect: () => T): Promise<T> {
    await this.#options.before?.(operation, key)
    const result = effect()
    await this.#options.after?.(operation, key)
    return result
  }

  #set(key: string, bytes: Uint8Array): void {
    if (!this.#objects.has(key)) this.#keys.add(key)
    this.#objects.set(key, { bytes, modifiedMs: this.#options.clock?.now() ?? 0 })
  }

  #meta(key: string): ObjectMeta | null {
    const object = this.#objects.get(key)
    return object === undefined ? null : { key, bytes: object.bytes.byteLength, modifiedMs: object.modifiedMs }
  }
}
