/** Reports every operation of a store to a callback, with what it was for. */
import type { Clock } from '../env.ts'
import { bodyBytes } from './keys.ts'
import { bodyOf, multipart } from './multipart.ts'
import type { ListOptions, MultipartStep, ObjectMeta, ObjectStore, PutOutcome, StoreErrorKind, StoreOperation } from './object-store.ts'
import { StoreError } from './object-store.ts'
import { RetryingStore } from './retrying-store.ts'
import { StoreWrapper } from './store-wrapper.ts'

/**
 * What a request is for. Metrics have a series for each, so there are few.
 * - `lane`: the write-ahead log and its checkpoints
 * - `tables`: flushes, and looking for commits of other writers
 * - `maintenance`: merging, compaction, checkpoints and clean-up of tables
 * - `reads`: consumers that are behind
 * - `parcels`: Produce requests on their way to another zone
 * - `backups`: scheduled backups, with the requests to their target
 * - `metadata`: the journal, and snapshots of groups and transactions
 */
export type StoreCause = 'lane' | 'tables' | 'maintenance' | 'reads' | 'parcels' | 'backups' | 'metadata'

export interface StoreObservation {
  readonly cause: StoreCause
  readonly operation: StoreOperation
  /** `ok`, `absent` (a read found nothing), the outcomes of putIfAbsent, the kind of a StoreError, or `error`. */
  readonly outcome: 'ok' | 'absent' | PutOutcome['kind'] | StoreErrorKind | 'error'
  readonly ms: number
  /** Payload bytes sent by a write or received by a read; 0 if there are none. */
  readonly bytes: number
}

/** Adds a meter to a store. It goes below the store's retries, so that each try is reported. */
export function metered(
  store: ObjectStore,
  clock: Pick<Clock, 'monotonic'>,
  observe: (observation: StoreObservation) => void,
  cause?: StoreCause,
): ObjectStore {
  if (store instanceof RetryingStore) return store.over(new MeteredStore(store.inner, clock, observe, cause))
  return new MeteredStore(store, clock, observe, cause)
}

export class MeteredStore extends StoreWrapper implements ObjectStore {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #observe: (observation: StoreObservation) => void
  readonly #cause: StoreCause | undefined

  /** `observe` must not throw. Without `cause`, the key of each request determines it. */
  constructor(inner: ObjectStore, clock: Pick<Clock, 'monotonic'>, observe: (observation: StoreObservation) => void, cause?: StoreCause) {
    super(inner)
    this.#clock = clock
    this.#observe = observe
    this.#cause = cause
  }

  async get(key: string, bytesMax?: number): Promise<Uint8Array | null> {
    return this.#run('get', key, this.inner.get(key, bytesMax), readBytes, readOutcome)
  }

  async getRange(key: string, start: number, endExclusive: number): Promise<Uint8Array | null> {
    return this.#run('getRange', key, this.inner.getRange(key, start, endExclusive), readBytes, readOutcome)
  }

  async head(key: string): Promise<ObjectMeta | null> {
    return this.#run('head', key, this.inner.head(key), () => 0, readOutcome)
  }

  async putIfAbsent(key: string, body: readonly Uint8Array[], signal?: AbortSignal): Promise<PutOutcome> {
    const bytes = bodyBytes(body)
    return this.#run(
      'putIfAbsent',
      key,
      this.inner.putIfAbsent(key, body, signal),
      () => bytes,
      outcome => outcome.kind,
    )
  }

  async put(key: string, body: readonly Uint8Array[]): Promise<void> {
    const bytes = bodyBytes(body)
    return this.#run('put', key, this.inner.put(key, body), () => bytes)
  }

  async multipart(key: string, step: MultipartStep): Promise<string> {
    const bytes = bodyBytes(bodyOf(step))
    return this.#run(step.kind === 'abort' ? 'delete' : 'put', key, multipart(this.inner, key, step), () => bytes)
  }

  async list(prefix: string, options?: ListOptions): Promise<readonly ObjectMeta[]> {
    return this.#run('list', prefix, this.inner.list(prefix, options))
  }

  async delete(keys: readonly string[]): Promise<void> {
    return this.#run('delete', keys[0] ?? '', this.inner.delete(keys))
  }

  async #run<T>(
    operation: StoreOperation,
    key: string,
    work: Promise<T>,
    bytesOf: (result: T) => number = () => 0,
    outcomeOf: (result: T) => StoreObservation['outcome'] = () => 'ok',
  ): Promise<T> {
    const started = this.#clock.monotonic()
    const cause = this.#cause ?? causeOf(operation, key)
    try {
      const result = await work
      this.#observe({ cause, operation, outcome: outcomeOf(result), ms: this.#clock.monotonic() - started, bytes: bytesOf(result) })
      return result
    } catch (error) {
      this.#observe({ cause, operation, outcome: outcomeOfError(error), ms: this.#clock.monotonic() - started, bytes: 0 })
      throw error
    }
  }
}

export function outcomeOfError(error: unknown): StoreObservation['outcome'] {
  return error instanceof StoreError ? error.kind : 'error'
}

function causeOf(operation: StoreOperation, key: string): StoreCause {
  if (key.startsWith('topics/')) return 'tables'
  if (key.startsWith('parcels/')) return 'parcels'
  if (!key.startsWith('lanes/')) return 'metadata'
  return operation === 'get' || operation === 'getRange' ? 'reads' : 'lane'
}

function readOutcome(result: unknown): 'ok' | 'absent' {
  return result === null ? 'absent' : 'ok'
}

function readBytes(result: Uint8Array | null): number {
  return result?.byteLength ?? 0
}
