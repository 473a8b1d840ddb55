/** A world in which several brokers serve at once, and clients look for the leader of their partition. */
import { bundleOf } from '../../../storage/journal/cluster-state.ts'
import type { JournalState } from '../../../storage/journal/state.ts'
import type { FaultRule } from '../../support/faulty-store.ts'
import type { PartitionLedger, TopicLedger } from '../ledger.ts'
import type { BrokerSettings, SimBroker } from '../sim-broker.ts'
import { World } from '../world.ts'
import { connectOffers } from './offers.ts'
import { connectShards } from './shard-calls.ts'
import type { Transaction } from './transactions.ts'

export class ClusterWorld extends World {
  readonly clients: { readonly done: Promise<unknown> }[] = []
  /** Topics whose producers are transactional. Their logs have gaps, so they have a checker of their own. */
  readonly transactions = new Map<TopicLedger, Transaction[]>()
  /** Run when the cluster has come to rest. */
  readonly lastChecks: (() => Promise<void>)[] = []
  /** For the brokers that start from now on. Must be set before the first one. */
  settings!: BrokerSettings
  rules: readonly FaultRule[] = []
  /** Each move offer arrives once, and soon. */
  areOffersReliable = false
  readonly #pausing: (() => void)[] = []
  #nodeIdMax = 0

  /** Starts a broker, by default with a node id that none had before. */
  join(nodeId: number | 'auto' = ++this.#nodeIdMax): SimBroker {
    const broker = this.startBroker({ ...this.settings, engine: { ...this.settings.engine, nodeId } }, this.rules)
    void broker.started.then(() => {
      connectOffers(this, broker)
      connectShards(this, broker)
      const rejoin = (): void =>
        void this.env.setTimer(0, () => {
          broker.kill()
          this.join(nodeId)
        })
      broker.member?.serves({ idleMs: () => 0, sendAway: () => this.count('withdrawals'), rejoin, earlierCuts: 0 })
    })
    return broker
  }

  /** Also those that are paused, or do not know yet that they are fenced. */
  serving(): SimBroker[] {
    return this.brokers.filter(broker => broker.serving)
  }

  override pause(ms: number): Promise<void> {
    return new Promise(resolve => {
      this.env.setTimer(this.draining ? Math.min(ms, 30) : ms, resolve)
      this.#pausing.push(resolve)
    })
  }

  /** Ends the pauses of all producers within `ms`, so that an accident meets requests although these are few. */
  stir(ms: number): void {
    for (const wake of this.#pausing.splice(0)) this.env.setTimer(this.env.random() * ms, wake)
  }

  pick<T>(items: readonly T[]): T | null {
    return items[this.env.below(items.length)] ?? null
  }

  /** The broker that the journal names for a partition. Without one, any broker: each may change the journal. */
  override leader(ledger?: PartitionLedger): SimBroker | null {
    if (ledger === undefined) return this.pick(this.serving())
    const leader = leaderIn(this.disk.journal, ledger)
    return this.serving().find(({ engine }) => engine!.incarnation === leader) ?? null
  }

  /** Asks any broker for the leader, as a client does with Metadata. The answer may be old. */
  override contact(ledger: PartitionLedger): SimBroker | null {
    const serving = this.serving()
    const asked = this.pick(serving)
    const leader = asked === null ? undefined : leaderIn(asked.journal!.state, ledger)
    return serving.find(({ engine }) => engine!.incarnation === leader) ?? null
  }
}

function leaderIn({ leaders, topics }: JournalState, { topic: { record }, partition }: PartitionLedger): number | undefined {
  return leaders.get(bundleOf(topics.get(record.id) ?? record, partition))?.leader
}
