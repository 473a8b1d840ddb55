/**
 * The only place that turns the three outcomes of a conditional write (`created`, `exists`, `unknown`) into an answer to the question of
 * whose object is at the key.
 *
 * An unknown outcome is settled by occupying the key: the same body, with the same commit id inside, is written again until the store says
 * `created` or `exists`. A read alone would settle nothing, because the lost write may still land after it. `exists` is no answer either:
 * one of our own tries may have been first, so the object is read and its commit id compared.
 */
import type { Env } from '../env.ts'
import type { ObjectStore, PutOutcome } from '../objects/object-store.ts'
import { StoreError } from '../objects/object-store.ts'
import { backoffMs } from '../tasks/retry.ts'
import type { Resender } from './resender.ts'

export type CreateOnceOutcome =
  /** The object is durable and its bytes are ours. */
  | { readonly kind: 'created' }
  /** Another writer owns the key for good; `winner` is the object there (its first `winnerBytesMax` bytes). */
  | { readonly kind: 'taken'; readonly winner: Uint8Array }
  /** The signal ended the tries before the outcome was settled: the object may be there, now or later. */
  | { readonly kind: 'aborted' }

export interface CreateOnceOptions {
  /** Ends the tries. Without it they go on until the store answers. */
  readonly signal?: AbortSignal
  /** Whether `signal` also aborts a write in flight. Only for a signal that belongs to this object alone. A resender always does that. */
  readonly abortsWrites?: boolean
  /** Delay before the second try, doubled up to `delayMaxMs`; each delay is drawn from its upper half. Default 10 ms. */
  readonly delayMs?: number
  /** Default 2,000 ms. */
  readonly delayMaxMs?: number
  /** How many bytes of the object at the key are read to find out whose it is. Default: all. */
  readonly winnerBytesMax?: number
  /** Sends a second copy of a try that is slow. */
  readonly resender?: Resender | undefined
  /** Whether a copy of the write that the caller has sent has failed. A read alone then proves nothing, because it may find a part. */
  readonly hasLostCopy?: () => boolean
  /** Called before each wait. */
  readonly onRetry?: (retry: CreateOnceRetry) => void
}

export interface CreateOnceRetry {
  readonly key: string
  /** 1 for the first try that settled nothing. */
  readonly attempt: number
  readonly delayMs: number
  readonly cause: unknown
}

/**
 * Creates `key` with `body` exactly once, or returns the object that another writer has put there. `isMine` returns whether the
 * bytes of the object carry the commit id of this body; a body is never used for two calls with different keys at the same time.
 *
 * Throws a StoreError that is not retriable (no permission, no bucket). After a throw, as after `aborted`, the object may exist.
 */
export async function createOnce(
  store: ObjectStore,
  env: Pick<Env, 'clock' | 'random'>,
  key: string,
  body: readonly Uint8Array[],
  isMine: (bytes: Uint8Array) => boolean,
  options: CreateOnceOptions = {},
): Promise<CreateOnceOutcome> {
  const read = (): Promise<Uint8Array | null> =>
    options.winnerBytesMax === undefined ? store.get(key) : store.getRange(key, 0, options.winnerBytesMax)
  const isThere = (): Promise<boolean> => read().then(bytes => bytes !== null && isMine(bytes) && options.hasLostCopy?.() !== true)
  const write = (): Promise<PutOutcome> => store.putIfAbsent(key, body, options.abortsWrites === true ? options.signal : undefined)
  let occupied = false
  for (let attempt = 1; options.signal?.aborted !== true; attempt++) {
    let cause: unknown
    try {
      if (!occupied) {
        // After a failed try, only a write may find the object, since it completes what was interrupted (`objects/s3/torn-writes.ts`).
        const proof = attempt === 1 ? isThere : undefined
        const outcome = await (options.resender?.putIfAbsent(store, key, body, options.signal, proof) ?? write())
        if (outcome.kind === 'created') return { kind: 'created' }
        occupied = outcome.kind === 'exists'
        if (outcome.kind === 'unknown') cause = outcome.cause
      }
      if (occupied) {
        const winner = await read()
        if (winner !== null) return isMine(winner) ? { kind: 'created' } : { kind: 'taken', winner }
        // It was deleted in between: the key is free again and must be occupied.
        occupied = false
        cause = new StoreError('unavailable', `${key} existed and then was gone`)
      }
    } catch (error) {
      if (!(error instanceof StoreError) || !error.retriable) throw error
      cause = error
    }
    const delayMs = backoffMs(env, attempt, options.delayMs ?? 10, options.delayMaxMs ?? 2000)
    options.onRetry?.({ key, attempt, delayMs, cause })
    await env.clock.sleep(delayMs, options.signal)
  }
  return { kind: 'aborted' }
}
