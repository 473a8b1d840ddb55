/**
 * Retries all operations except `putIfAbsent`, which is passed through once: repeating a conditional write is up to `log/create-once.ts`.
 */
import type { Env } from '../env.ts'
import { retry } from '../tasks/retry.ts'
import type { RetryOptions } from '../tasks/retry.ts'
import { RepeatedReadError } from './http/patient-reads.ts'
import { multipart } from './multipart.ts'
import type { ListOptions, MultipartStep, ObjectMeta, ObjectStore, PutOutcome } from './object-store.ts'
import { StoreError } from './object-store.ts'
import { StoreWrapper } from './store-wrapper.ts'

const usualRetries: RetryOptions = { attempts: 4, delayMaxMs: 2000 }
/**
 * Extra attempts for throttled writes and deletes. R2 and GCS accept one change per second to a key, and may count failed attempts. With
 * these, the last pause is longer than that second.
 */
const THROTTLED_CHANGES_MORE = 4

/**
 * For requests during start-up, which fails if one of them does: retries for two or three seconds, or makes two attempts if the store does
 * not answer.
 */
export const startRetries: RetryOptions = { ...usualRetries, attempts: 7, withinMs: 15_000 }

export class RetryingStore extends StoreWrapper implements ObjectStore {
  readonly #env: Pick<Env, 'clock' | 'random'>
  readonly #options: RetryOptions

  constructor(inner: ObjectStore, env: Pick<Env, 'clock' | 'random'>, options: RetryOptions = {}) {
    super(inner)
    this.#env = env
    this.#options = { ...usualRetries, ...options }
  }

  /** Returns the same retries over another store. */
  over(inner: ObjectStore): RetryingStore {
    return new RetryingStore(inner, this.#env, this.#options)
  }

  async get(key: string, bytesMax?: number): Promise<Uint8Array | null> {
    return this.#retry(() => this.inner.get(key, bytesMax))
  }

  async getRange(key: string, start: number, endExclusive: number): Promise<Uint8Array | null> {
    return this.#retry(() => this.inner.getRange(key, start, endExclusive))
  }

  async head(key: string): Promise<ObjectMeta | null> {
    return this.#retry(() => this.inner.head(key))
  }

  async putIfAbsent(key: string, body: readonly Uint8Array[], signal?: AbortSignal): Promise<PutOutcome> {
    return this.inner.putIfAbsent(key, body, signal)
  }

  async put(key: string, body: readonly Uint8Array[]): Promise<void> {
    return this.#retryChange(() => this.inner.put(key, body))
  }

  async multipart(key: string, step: MultipartStep): Promise<string> {
    return this.#retryChange(() => multipart(this.inner, key, step))
  }

  async list(prefix: string, options?: ListOptions): Promise<readonly ObjectMeta[]> {
    return this.#retry(() => this.inner.list(prefix, options))
  }

  async delete(keys: readonly string[]): Promise<void> {
    return this.#retryChange(() => this.inner.delete(keys))
  }

  #retry<T>(operation: () => Promise<T>): Promise<T> {
    let failures = 0
    const when = (error: unknown): boolean => {
      if (!(error instanceof StoreError && error.retriable)) return false
      failures += 1 + (error.cause instanceof RepeatedReadError ? error.cause.failedCopies : 0)
      return failures < this.#options.attempts!
    }
    return retry(this.#env, operation, { when, ...this.#options })
  }

  #retryChange<T>(change: () => Promise<T>): Promise<T> {
    const attempts = this.#options.attempts!
    let failures = 0
    const when = (error: unknown): boolean =>
      error instanceof StoreError && error.retriable && (error.kind === 'throttled' || ++failures < attempts)
    return retry(this.#env, change, { when, ...this.#options, attempts: attempts + THROTTLED_CHANGES_MORE })
  }
}
