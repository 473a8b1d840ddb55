/**
 * Tests, while a broker runs, that only one writer can create a key. Unlike the probe of a start, it draws no conclusion from a read or from
 * a failed write: a violation is two answers of `created` for one key, which no delay, retry or lost reply can cause.
 */
import type { Env } from '../env.ts'
import { StoreError } from './object-store.ts'
import type { ObjectStore } from './object-store.ts'

export const poolsHint = 'MinIO does this as soon as it has several pools: docs/MINIO.md shows how to move all data to one pool'

/** Two pools of equal free space pass a round once in 2 ** (KEYS * (WRITERS - 1)) times. */
const KEYS = 8
const WRITERS = 4

export class RaceProbe {
  readonly #store: ObjectStore
  readonly #env: Pick<Env, 'uuid'>
  /** The keys of the last round, until they are deleted. No key is used twice, because its deletion may land late. */
  #left: readonly string[] = []

  constructor(store: ObjectStore, env: Pick<Env, 'uuid'>) {
    this.#store = store
    this.#env = env
  }

  /** Runs one round, and returns false for a proven violation. Throws StoreError if too few writes were answered to tell. */
  async holds(): Promise<boolean> {
    await this.#cleanUp()
    const name = `probe/${this.#env.uuid()}`
    const keys = (this.#left = Array.from({ length: KEYS }, (_, i) => `${name}-${i}`))
    let [isViolated, unanswered] = [false, 0]
    // One race at a time leaves the connections to the work of the broker.
    for (const key of keys) {
      const outcomes = await Promise.all(Array.from({ length: WRITERS }, (_, writer) => this.#create(key, writer)))
      isViolated = outcomes.filter(kind => kind === 'created').length > 1
      // The losers of a race may get a conflict or be throttled.
      if (outcomes.every(kind => kind === 'unknown')) unanswered++
      if (isViolated || unanswered > 1) break
    }
    // The next round deletes them otherwise.
    await this.#cleanUp().catch(asUnknown)
    if (unanswered > 1) throw new StoreError('unavailable', 'the store has not answered the conditional writes of a test')
    return !isViolated
  }

  #create(key: string, writer: number): Promise<'created' | 'exists' | 'unknown'> {
    return this.#store.putIfAbsent(key, [Uint8Array.of(writer)]).then(({ kind }) => kind, asUnknown)
  }

  async #cleanUp(): Promise<void> {
    if (this.#left.length > 0) await this.#store.delete(this.#left)
    this.#left = []
  }
}

function asUnknown(error: unknown): 'unknown' {
  if (error instanceof StoreError) return 'unknown'
  throw error
}
