/**
 * A store whose writes wait for their turn on an `Uplink`, which limits the large writes that a broker has in flight, and report to it how
 * they went.
 */
import type { Clock } from '../env.ts'
import { lanesPrefix, parcelPrefix } from '../paths.ts'
import { bodyBytes } from './keys.ts'
import { multipart } from './multipart.ts'
import type { ListOptions, MultipartStep, ObjectMeta, ObjectStore, PutOutcome } from './object-store.ts'
import { StoreError } from './object-store.ts'
import { StoreWrapper } from './store-wrapper.ts'
import type { Uplink, Upload, UploadPurpose } from './uplink.ts'

export class QueuedStore extends StoreWrapper implements ObjectStore {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #uplink: Uplink
  readonly #purpose: UploadPurpose | undefined

  /** Without `purpose`, the key of each write determines it. */
  constructor(inner: ObjectStore, clock: Pick<Clock, 'monotonic'>, uplink: Uplink, purpose?: UploadPurpose) {
    super(inner)
    this.#clock = clock
    this.#uplink = uplink
    this.#purpose = purpose
  }

  get(key: string, bytesMax?: number): Promise<Uint8Array | null> {
    return this.inner.get(key, bytesMax)
  }

  getRange(key: string, start: number, endExclusive: number): Promise<Uint8Array | null> {
    return this.inner.getRange(key, start, endExclusive)
  }

  head(key: string): Promise<ObjectMeta | null> {
    return this.inner.head(key)
  }

  putIfAbsent(key: string, body: readonly Uint8Array[], signal?: AbortSignal): Promise<PutOutcome> {
    return this.#write(key, body, () => this.inner.putIfAbsent(key, body, signal), signal)
  }

  put(key: string, body: readonly Uint8Array[]): Promise<void> {
    return this.#write(key, body, () => this.inner.put(key, body))
  }

  async multipart(key: string, step: MultipartStep): Promise<string> {
    if (step.kind !== 'part') return await multipart(this.inner, key, step)
    let tag = ''
    await this.#write(key, step.body, async () => void (tag = await multipart(this.inner, key, step)))
    return tag
  }

  list(prefix: string, options?: ListOptions): Promise<readonly ObjectMeta[]> {
    return this.inner.list(prefix, options)
  }

  delete(keys: readonly string[]): Promise<void> {
    return this.inner.delete(keys)
  }

  async #write<T extends PutOutcome | void>(
    key: string,
    body: readonly Uint8Array[],
    write: () => Promise<T>,
    signal?: AbortSignal,
  ): Promise<T> {
    const uplink = this.#uplink
    const upload: Upload = { purpose: this.#purpose ?? purposeOf(key), key, bytes: bodyBytes(body) }
    const forget = (): void => uplink.forget(upload)
    const turn = uplink.enter(upload)
    if (turn !== null) {
      await turn
      // A view on released memory is empty, and would be written as such.
      if (signal?.aborted === true || bodyBytes(body) !== upload.bytes) {
        forget()
        throw new StoreError('unavailable', `write ${key}: it was given up while it waited for its turn`)
      }
    }
    signal?.addEventListener('abort', forget, { once: true })
    const startedMs = this.#clock.monotonic()
    let failure: unknown = null
    try {
      const outcome = await write()
      if (outcome?.kind === 'unknown') failure = outcome.cause
      return outcome
    } catch (error) {
      failure = error
      throw error
    } finally {
      signal?.removeEventListener('abort', forget)
      if (signal?.aborted === true) forget()
      else uplink.ended(upload, startedMs, failure)
    }
  }
}

/** Parcels count as writes of the log, because producers wait for them as they do for segments. */
function purposeOf(key: string): UploadPurpose {
  return key.startsWith(lanesPrefix) || key.startsWith(parcelPrefix) ? 'log' : 'tables'
}
