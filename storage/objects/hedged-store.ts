/**
 * Sends a slow read a second time while reads are urgent. One in a thousand requests to a cloud store stalls for a second or two, and all
 * clients wait for the hundreds of reads of a take-over.
 */
import type { Clock } from '../env.ts'
import { Slots } from '../tasks/slots.ts'
import { multipart } from './multipart.ts'
import type { ListOptions, MultipartStep, ObjectMeta, ObjectStore, PutOutcome } from './object-store.ts'
import { StoreWrapper } from './store-wrapper.ts'

/** About three times the p99 of a small read from S3 Standard. */
export const HEDGE_AFTER_MS = 250
/** If all reads are slow, copies do not help, and must not double the load. */
export const COPIES_AT_ONCE = 8

export class HedgedStore extends StoreWrapper implements ObjectStore {
  /** Asked at the start of each read. */
  isUrgent = (): boolean => false
  readonly #clock: Pick<Clock, 'schedule'>
  readonly #copies = new Slots(COPIES_AT_ONCE)

  constructor(inner: ObjectStore, clock: Pick<Clock, 'schedule'>) {
    super(inner)
    this.#clock = clock
  }

  get(key: string, bytesMax?: number): Promise<Uint8Array | null> {
    return this.#hedge(() => this.inner.get(key, bytesMax))
  }

  getRange(key: string, start: number, endExclusive: number): Promise<Uint8Array | null> {
    return this.#hedge(() => this.inner.getRange(key, start, endExclusive))
  }

  head(key: string): Promise<ObjectMeta | null> {
    return this.#hedge(() => this.inner.head(key))
  }

  list(prefix: string, options?: ListOptions): Promise<readonly ObjectMeta[]> {
    return this.#hedge(() => this.inner.list(prefix, options))
  }

  putIfAbsent(key: string, body: readonly Uint8Array[], signal?: AbortSignal): Promise<PutOutcome> {
    return this.inner.putIfAbsent(key, body, signal)
  }

  put(key: string, body: readonly Uint8Array[]): Promise<void> {
    return this.inner.put(key, body)
  }

  multipart(key: string, step: MultipartStep): Promise<string> {
    return multipart(this.inner, key, step)
  }

  delete(keys: readonly string[]): Promise<void> {
    return this.inner.delete(keys)
  }

  /** The first answer counts. A failure of the copy does not, because the original may still succeed. */
  #hedge<T>(read: () => Promise<T>): Promise<T> {
    if (!this.isUrgent()) return read()
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const over = new AbortController()
    read().then(resolve, reject)
    const timer = this.#clock.schedule(HEDGE_AFTER_MS, () => void this.#copies.run(read, over.signal).then(resolve, () => undefined))
    return promise.finally(() => {
      timer.cancel()
      over.abort(null)
    })
  }
}
