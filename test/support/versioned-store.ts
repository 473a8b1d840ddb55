/** A store that counts the delete markers that a bucket with versioning would pass. */
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import type { ListOptions, ObjectMeta } from '../../storage/objects/object-store.ts'

export class VersionedStore extends MemoryStore {
  readonly #markers: string[] = []
  /** The delete markers that each listing has passed. */
  readonly passed: number[] = []

  override async delete(keys: readonly string[]): Promise<void> {
    this.#markers.push(...keys)
    await super.delete(keys)
  }

  override async list(prefix: string, options: ListOptions = {}): Promise<readonly ObjectMeta[]> {
    const after = options.after ?? (await options.deletedUpTo?.()) ?? ''
    this.passed.push(this.#markers.filter(key => key.startsWith(prefix) && key > after).length)
    return await super.list(prefix, { ...options, after })
  }
}
