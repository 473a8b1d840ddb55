/** A store in virtual time with the waits and failures of `S3Model`. It reports each request. */
import type { Clock } from '../../storage/env.ts'
import { bodyBytes, joinBody } from '../../storage/objects/keys.ts'
import { bodyOf, multipart } from '../../storage/objects/multipart.ts'
import type { ListOptions, MultipartStep, ObjectMeta, ObjectStore, PutOutcome } from '../../storage/objects/object-store.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import type { RequestKind, S3Model } from '../support/s3-model.ts'

export interface StoreRequest {
  readonly kind: RequestKind
  readonly key: string
  readonly startMs: number
  readonly endMs: number
  readonly readBytes: number
}

export class SimulatedS3 implements ObjectStore {
  readonly description: string
  readonly url: string
  readonly endpoint = null
  readonly #inner: ObjectStore
  readonly #clock: Clock
  readonly #model: S3Model
  readonly #report: (request: StoreRequest) => void

  constructor(inner: ObjectStore, clock: Clock, model: S3Model, report: (request: StoreRequest) => void) {
    this.description = inner.description
    this.url = inner.url
    this.#inner = inner
    this.#clock = clock
    this.#model = model
    this.#report = report
  }

  get(key: string, bytesMax?: number): Promise<Uint8Array | null> {
    return this.#request('GET', key, 0, () => this.#inner.get(key, bytesMax))
  }

  getRange(key: string, start: number, endExclusive: number): Promise<Uint8Array | null> {
    return this.#request('GET', key, 0, () => this.#inner.getRange(key, start, endExclusive))
  }

  head(key: string): Promise<ObjectMeta | null> {
    return this.#request('HEAD', key, 0, () => this.#inner.head(key))
  }

  putIfAbsent(key: string, body: readonly Uint8Array[]): Promise<PutOutcome> {
    const bytes = joinBody(body)
    return this.#request('PUT', key, bytes.length, () => this.#inner.putIfAbsent(key, [bytes])).catch((cause: unknown) => {
      if (cause instanceof StoreError && cause.kind === 'unavailable') return { kind: 'unknown', cause }
      throw cause
    })
  }

  put(key: string, body: readonly Uint8Array[]): Promise<void> {
    const bytes = joinBody(body)
    return this.#request('PUT', key, bytes.length, () => this.#inner.put(key, [bytes]))
  }

  multipart(key: string, step: MultipartStep): Promise<string> {
    return this.#request(step.kind === 'abort' ? 'DELETE' : 'PUT', key, bodyBytes(bodyOf(step)), () => multipart(this.#inner, key, step))
  }

  list(prefix: string, options?: ListOptions): Promise<readonly ObjectMeta[]> {
    return this.#request('LIST', prefix, 0, () => this.#inner.list(prefix, options))
  }

  delete(keys: readonly string[]): Promise<void> {
    return this.#request('DELETE', keys[0] ?? '', 0, () => this.#inner.delete(keys))
  }

  close(): Promise<void> {
    return this.#inner.close()
  }

  async #request<T>(kind: RequestKind, key: string, sentBytes: number, effect: () => Promise<T>): Promise<T> {
    const [clock, model] = [this.#clock, this.#model]
    const [startMs, failure] = [clock.monotonic(), model.drawFailure()]
    const halfWaitMs = model.waitMs(kind, sentBytes) / 2
    let readBytes = 0
    try {
      await clock.sleep(model.transferMs('up', sentBytes, startMs) + halfWaitMs)
      if (failure === 'slow-down' || failure === 'error-before') throw new StoreError('unavailable', `${kind} ${key}: ${failure}`)
      const result = await effect()
      if (failure !== null) throw new StoreError('unavailable', `${kind} ${key}: ${failure}`)
      if (result instanceof Uint8Array) readBytes = result.length
      await clock.sleep(halfWaitMs + model.transferMs('down', readBytes, clock.monotonic() + halfWaitMs))
      return result
    } finally {
      this.#report({ kind, key, startMs, endMs: clock.monotonic(), readBytes })
    }
  }
}
