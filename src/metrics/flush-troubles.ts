/**
 * Tracks, for each shard, what flushes fail to get into its table: why they fail, from the first failure until one succeeds, and which
 * fields of JSON messages had no column.
 */
import type { LedBundles } from '../../storage/engine/led-bundles.ts'
import { bundleOfShard } from '../../storage/journal/cluster-state.ts'
import { isInternalBundle } from '../../storage/journal/internal-bundles.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import { topicOfShard } from '../../storage/journal/shards.ts'
import type { ShardId } from '../../storage/types.ts'
import { MissedFields } from '../../storage/values/missed-fields.ts'
import type { MissedField } from '../../storage/values/missed-fields.ts'

export class FlushTroubles {
  readonly #byShard = new Map<ShardId, string>()
  readonly #missed = new Map<ShardId, MissedFields>()
  readonly #plain = new Set<ShardId>()

  /**
   * Watches leadership changes. The trouble of a shard that returns to this broker is forgotten, because another broker may have flushed it
   * meanwhile.
   */
  follow(bundles: Pick<LedBundles, 'watch'>, journal: Pick<Journal, 'state'>): void {
    bundles.watch((bundle, status) => {
      if (status === 'elsewhere' && !isInternalBundle(bundle)) for (const seen of [this.#missed, this.#plain]) seen.delete(bundle)
      if (status !== 'arriving') return
      if (!isInternalBundle(bundle)) return void this.#byShard.delete(bundle)
      for (const id of this.#byShard.keys()) {
        const topic = topicOfShard(journal.state.topics, id)
        if (topic === undefined || bundleOfShard(topic, id) === bundle) this.#byShard.delete(id)
      }
    })
  }

  /** `cause`: the error behind the message, if any. */
  failed(shardId: ShardId, message: string, cause?: unknown): void {
    this.#byShard.set(shardId, cause instanceof Error ? `${message}: ${cause.message}` : message)
  }

  flushed(shardId: ShardId): void {
    this.#byShard.delete(shardId)
  }

  /** Counts values without a column. Returns the fields that are new. */
  missed(shardId: ShardId, fields: readonly MissedField[]): MissedField[] {
    if (fields.length === 0) return []
    const all = this.#missed.getOrInsertComputed(shardId, () => new MissedFields())
    return all.add(fields)
  }

  /** Notes a flush of text or bytes. Returns whether it is the shard's first. */
  isFirstPlain(shardId: ShardId): boolean {
    return this.#plain.size < this.#plain.add(shardId).size
  }

  missedBy(shardId: ShardId): MissedField[] {
    return this.#missed.get(shardId)?.list() ?? []
  }

  of(shardId: ShardId): string | null {
    return this.#byShard.get(shardId) ?? null
  }
}
