/**
 * Tests, while a broker runs, that only one writer can create a key. Unlike the probe of a start, it draws no conclusion from a read or from
 * a failed write: a violation is two answers of `created` for one key, which no delay, retry or lost reply can cause.
 */
import type { Env } from '../env.ts'
import { allEnded } from '../tasks/all-ended.ts'
import type { ServerSigns } from './bucket/server-signs.ts'
import { StoreError } from './object-store.ts'
import type { ObjectStore } from './object-store.ts'

/** Releases of MinIO skip the condition for a moment while they lack a quorum, so a violation must show again after this pause. */
export const confirmingPauseMs = 1000

/** Why a server of S3 may ignore the condition of a write, and the remedy. */
export function conditionHint({ server, hasVersionIds }: Pick<ServerSigns, 'server' | 'hasVersionIds'>): string {
  const pools = 'MinIO does this as soon as it has several pools: docs/MINIO.md shows how to move all data to one pool'
  const versioning = 'does this in a bucket with versioning: suspend versioning, or use a bucket without it, as docs/STORES.md shows'
  if (server === 'ceph') return hasVersionIds ? `Ceph ${versioning}` : 'docs/STORES.md says which setups of Ceph work'
  return hasVersionIds && server === null ? `A server such as Ceph ${versioning}. ${pools}` : pools
}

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

  /**
   * Runs one round, and returns false for a proven violation. Throws StoreError if too few writes were answered to tell. The races run one
   * at a time, which leaves the connections to the work of the broker, unless that work waits for the result.
   */
  async holds({ isAwaited = false } = {}): Promise<boolean> {
    await this.#cleanUp()
    const name = `probe/${this.#env.uuid()}`
    const keys = (this.#left = Array.from({ length: KEYS }, (_, i) => `${name}-${i}`))
    let [isViolated, unanswered] = [false, 0]
    const race = async (key: string): Promise<void> => {
      const outcomes = await Promise.all(Array.from({ length: WRITERS }, (_, writer) => this.#create(key, writer)))
      isViolated ||= outcomes.filter(kind => kind === 'created').length > 1
      // The losers of a race may get a conflict or be throttled.
      if (outcomes.every(kind => kind === 'unknown')) unanswered++
    }
    if (isAwaited) await allEnded(keys.map(race))
    else for (const key of keys) if (!isViolated && unanswered <= 1) await race(key)
    // The next round deletes them otherwise.
    await this.#cleanUp().catch(asUnknown)
    if (!isViolated && unanswered > 1) throw new StoreError('unavailable', 'the store has not answered the conditional writes of a test')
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
