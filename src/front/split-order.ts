/** After a split, earlier requests of a client may still be in the line of the old bundle. Those for the new one must not overtake them. */
import type { BundleId } from '../../storage/journal/cluster-changes.ts'

interface Pending {
  /** Null while it waits for earlier ones. */
  line: BundleId | null
  readonly bundleNow: () => BundleId
  readonly done: Promise<void>
}

export class SplitOrder {
  readonly #pending = new Set<Pending>()

  /** Calls `enter` with the bundle of a request, as soon as all earlier requests for that are in its line or done. */
  async run<T>(bundleNow: () => BundleId, enter: (line: BundleId) => Promise<T>): Promise<T> {
    const bundle = bundleNow()
    const earlier = [...this.#pending].filter(one => one.line !== bundle && one.bundleNow() === bundle)
    const { promise: done, resolve } = Promise.withResolvers<void>()
    const pending: Pending = { line: null, bundleNow, done }
    this.#pending.add(pending)
    try {
      if (earlier.length > 0) await Promise.all(earlier.map(one => one.done))
      return await enter((pending.line = bundle))
    } finally {
      this.#pending.delete(pending)
      resolve()
    }
  }
}
