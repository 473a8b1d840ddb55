/**
 * Tracks whether the store answers and whether it takes writes. Every outcome that only a working store can return counts as an answer,
 * "absent", "exists" and "full" included. Other errors, unknown outcomes and pending requests do not.
 */
import type { Clock } from '../env.ts'
import { multipart } from './multipart.ts'
import type { ListOptions, MultipartStep, ObjectMeta, ObjectStore, PutOutcome } from './object-store.ts'
import { StoreError, isFull } from './object-store.ts'
import { StoreWrapper } from './store-wrapper.ts'

/** Writes are refused although the store answers: it is full, or read-only, or does not permit them. */
export interface Refusal {
  readonly error: StoreError
  /** Monotonic time of the first refused write since the last accepted one. */
  readonly sinceMs: number
}

/** A store that is almost full takes small writes between the tries of a large one, so it counts as full for this long after a refusal. */
const FULL_MS = 15_000

export function isRefusal(error: unknown): error is StoreError {
  return error instanceof StoreError && (error.kind === 'full' || error.kind === 'denied')
}

export class WatchedStore extends StoreWrapper implements ObjectStore {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #partSilentMs: () => number
  #answers: Answers

  /** `partSilentMs` returns for how long some part of the store has not answered, which answers from the other parts would hide. */
  constructor(inner: ObjectStore, clock: Pick<Clock, 'monotonic'>, partSilentMs = (): number => 0) {
    super(inner)
    this.#partSilentMs = partSilentMs
    this.#clock = clock
    this.#answers = new Answers(clock)
  }

  /** Milliseconds for which requests have been failing or waiting since the last answer; 0 if there are no such requests. */
  get silentMs(): number {
    return Math.max(this.#partSilentMs(), this.#answers.silentMs)
  }

  /** Null if the store accepted the last write, or has had none. */
  get refusal(): Refusal | null {
    return this.#answers.refusal
  }

  get isFull(): boolean {
    return this.refusal?.error.kind === 'full' || this.#clock.monotonic() - this.#answers.fullMs < FULL_MS
  }

  /** Returns a view of `inner`, another way to the same store, whose requests count as those of this one. */
  over(inner: ObjectStore): ObjectStore {
    const view = new WatchedStore(inner, this.#clock)
    view.#answers = this.#answers
    return view
  }

  async get(key: string, bytesMax?: number): Promise<Uint8Array | null> {
    return this.#answers.watch(this.inner.get(key, bytesMax))
  }

  async getRange(key: string, start: number, endExclusive: number): Promise<Uint8Array | null> {
    return this.#answers.watch(this.inner.getRange(key, start, endExclusive))
  }

  async head(key: string): Promise<ObjectMeta | null> {
    return this.#answers.watch(this.inner.head(key))
  }

  async putIfAbsent(key: string, body: readonly Uint8Array[], signal?: AbortSignal): Promise<PutOutcome> {
    return this.#answers.watchWrite(
      this.#answers.watch(
        this.inner.putIfAbsent(key, body, signal),
        outcome => outcome.kind !== 'unknown' || isFull(outcome.cause),
        signal,
      ),
    )
  }

  async put(key: string, body: readonly Uint8Array[]): Promise<void> {
    return this.#answers.watchWrite(this.#answers.watch(this.inner.put(key, body)))
  }

  async multipart(key: string, step: MultipartStep): Promise<string> {
    return this.#answers.watch(multipart(this.inner, key, step))
  }

  async list(prefix: string, options?: ListOptions): Promise<readonly ObjectMeta[]> {
    return this.#answers.watch(this.inner.list(prefix, options))
  }

  async delete(keys: readonly string[]): Promise<void> {
    return this.#answers.watch(this.inner.delete(keys))
  }
}

class Answers {
  /** When a write was last refused for lack of space. */
  fullMs = -Infinity
  readonly #clock: Pick<Clock, 'monotonic'>
  /** Start times of the running requests, oldest first. */
  readonly #running = new Set<{ readonly sinceMs: number }>()
  #answeredMs = -Infinity
  /** Start of the first request that has failed since the last answer; Infinity if none has. */
  #failedSinceMs = Infinity
  #refusal: Refusal | null = null

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock
  }

  /** Negative infinity if no request is failing or waiting. */
  get silentMs(): number {
    let sinceMs = this.#failedSinceMs
    for (const request of this.#running) {
      // Only the oldest request counts, from the last answer on, because requests may wait behind a large one.
      sinceMs = Math.min(sinceMs, Math.max(request.sinceMs, this.#answeredMs))
      break
    }
    return this.#clock.monotonic() - sinceMs
  }

  get refusal(): Refusal | null {
    return this.#refusal
  }

  async watchWrite<T extends PutOutcome | void>(write: Promise<T>): Promise<T> {
    try {
      const result = await write
      if (result?.kind === 'unknown') this.#noteRefusal(result.cause)
      else this.#refusal = null
      return result
    } catch (error) {
      this.#noteRefusal(error)
      throw error
    }
  }

  #noteRefusal(error: unknown): void {
    if (isFull(error)) this.fullMs = this.#clock.monotonic()
    if (isRefusal(error)) this.#refusal ??= { error, sinceMs: this.#clock.monotonic() }
  }

  async watch<T>(work: Promise<T>, isAnswer: (result: T) => boolean = () => true, signal?: AbortSignal): Promise<T> {
    const request = { sinceMs: this.#clock.monotonic() }
    this.#running.add(request)
    // An aborted write, such as the slower copy of a hedged one, says nothing about the store's health.
    signal?.addEventListener('abort', () => this.#running.delete(request), { once: true })
    let answered = false
    try {
      const result = await work
      answered = isAnswer(result)
      return result
    } catch (error) {
      answered = isFull(error)
      throw error
    } finally {
      this.#running.delete(request)
      if (answered) {
        this.#answeredMs = this.#clock.monotonic()
        this.#failedSinceMs = Infinity
      } else if (signal?.aborted !== true) this.#failedSinceMs = Math.min(this.#failedSinceMs, Math.max(request.sinceMs, this.#answeredMs))
    }
  }
}
