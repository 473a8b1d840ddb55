/** What the stores that wrap another one have in common: they have its address and its deletion rules, and close it. */
import type { DeletionRules } from './deletion-rules.ts'
import type { ObjectStore } from './object-store.ts'

export abstract class StoreWrapper {
  readonly description: string
  readonly url: string
  readonly endpoint: string | null
  readonly inner: ObjectStore

  constructor(inner: ObjectStore) {
    this.description = inner.description
    this.url = inner.url
    this.endpoint = inner.endpoint
    this.inner = inner
  }

  async deletionRules(folders: readonly string[]): Promise<readonly DeletionRules[]> {
    return (await this.inner.deletionRules?.(folders)) ?? []
  }

  async close(): Promise<void> {
    await this.inner.close()
  }
}
