/** Chooses the leaders of new topics. It counts the partitions of the brokers once for each journal entry, not for each topic. */
import type { TopicRecord } from '../journal/entries.ts'
import type { JournalState } from '../journal/state.ts'
import { firstShardId, shardCount } from '../journal/shards.ts'
import type { Incarnation, TopicId } from '../types.ts'
import type { Traffic } from './heartbeat-object.ts'
import { Loads, rackConfig, weightless } from './loads.ts'
import { place } from './plans.ts'

/** Fields of the journal's change `topic-created`. The journal chooses the leaders that are absent. */
export interface Leaders {
  readonly leader?: Incarnation
  readonly shardLeaders?: readonly Incarnation[]
}

export class Placement {
  #loads: Loads | null = null
  /**
   * The leaders that were chosen for the next journal entry. They are kept because the change that creates a topic may be built several
   * times.
   */
  readonly #chosen = new Map<TopicId, Incarnation | undefined>()

  /** `state` is that of the newest entry. */
  leadersOf(
    topic: TopicRecord,
    state: JournalState,
    excluded: ReadonlySet<Incarnation>,
    reports: ReadonlyMap<Incarnation, Traffic> = new Map(),
  ): Leaders {
    const { id, partitions, configs } = topic
    if (this.#loads?.state !== state) {
      this.#loads = new Loads(state, reports, excluded)
      this.#chosen.clear()
    }
    const load = { ...weightless, id: firstShardId(id), partitions, rack: configs[rackConfig], isShard: shardCount(topic) > 1 }
    const leader = this.#chosen.getOrInsertComputed(id, () => place(this.#loads!, load)?.incarnation)
    if (leader === undefined) return {}
    if (excluded.size === 0 || shardCount(topic) === 1) return { leader }
    // Name the shard leaders, because the journal would distribute the shards over all serving brokers, including the excluded ones.
    const targets = this.#loads.targets.map(({ incarnation }) => incarnation)
    const next = targets.indexOf(leader) + 1
    return { leader, shardLeaders: Array.from({ length: shardCount(topic) - 1 }, (_, i) => targets[(next + i) % targets.length]!) }
  }
}
