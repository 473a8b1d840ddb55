/** Why tables are not being flushed, by the id of the topic or shard. An entry is there from the first failure until a flush succeeds. */
import type { LedBundles } from '../../storage/engine/led-bundles.ts'
import { internalBundle } from '../../storage/journal/cluster-changes.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import { topicOfShard } from '../../storage/journal/shards.ts'
import type { Uuid } from '../../storage/types.ts'

export class FlushTroubles {
  readonly #byShard = new Map<Uuid, string>()

  /** From now on forgets the trouble of a shard that comes back, because another broker may have flushed it meanwhile. */
  follow(bundles: Pick<LedBundles, 'watch'>, journal: Pick<Journal, 'state'>): void {
    bundles.watch((bundle, status) => {
      if (status !== 'arriving') return
      if (bundle !== internalBundle) return void this.#byShard.delete(bundle)
      for (const id of this.#byShard.keys()) if (topicOfShard(journal.state.topics, id)?.internal !== false) this.#byShard.delete(id)
    })
  }

  /** `cause`: the error behind the message, if any. */
  failed(shardId: Uuid, message: string, cause?: unknown): void {
    this.#byShard.set(shardId, cause instanceof Error ? `${message}: ${cause.message}` : message)
  }

  flushed(shardId: Uuid): void {
    this.#byShard.delete(shardId)
  }

  of(shardId: Uuid): string | null {
    return this.#byShard.get(shardId) ?? null
  }
}
