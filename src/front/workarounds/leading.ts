/**
 * Which brokers lead something. kafkajs cannot leave a node that has gone silent, so its front should be a broker that it needs anyway,
 * and not a standby (ADR 16).
 */
import { isInternalBundle } from '../../../storage/journal/internal-bundles.ts'
import { topicOfShard } from '../../../storage/journal/shards.ts'
import type { JournalState } from '../../../storage/journal/state.ts'
import type { Incarnation } from '../../../storage/types.ts'
import type { Broker } from '../../api/common/services.ts'

/** Clients are moved only when the same brokers have led for this time. By then all brokers have read that in the journal. */
const STEADY_MS = 5000

export class Leading {
  readonly #broker: Pick<Broker, 'journal' | 'engine' | 'env'>
  #state: JournalState | null = null
  #brokers: ReadonlySet<Incarnation> = new Set()
  #changedMs = -Infinity
  /** When this broker last ceased to be the only one that leads. */
  #spreadMs = -Infinity

  constructor(broker: Pick<Broker, 'journal' | 'engine' | 'env'>) {
    this.#broker = broker
  }

  /** The brokers that lead a topic, or the coordinators if there is none. It is the same object for as long as they are the same. */
  get brokers(): ReadonlySet<Incarnation> {
    const { journal, env } = this.#broker
    if (this.#state === journal.state) return this.#brokers
    const brokers = leadingIn((this.#state = journal.state))
    if (brokers.size === this.#brokers.size && [...brokers].every(one => this.#brokers.has(one))) return this.#brokers
    this.#changedMs = env.clock.monotonic()
    if (this.#isOnlyHere(this.#brokers)) this.#spreadMs = this.#changedMs
    return (this.#brokers = brokers)
  }

  /** Whether this broker leads all topics. */
  get isOnlyHere(): boolean {
    return this.#isOnlyHere(this.brokers)
  }

  /**
   * Returns why a client that connected at `sinceMs` should get its front chosen anew, or null. `standby`: this broker leads nothing.
   * `spread`: it has led everything since then, and so has more than its share of the clients.
   */
  reasonToMove(sinceMs: number): 'standby' | 'spread' | null {
    const { brokers } = this
    const { engine, env } = this.#broker
    if (brokers.size === 0 || env.clock.monotonic() - this.#changedMs < STEADY_MS) return null
    if (!brokers.has(engine.incarnation)) return 'standby'
    return brokers.size > 1 && sinceMs <= this.#spreadMs ? 'spread' : null
  }

  #isOnlyHere(brokers: ReadonlySet<Incarnation>): boolean {
    return brokers.size === 1 && brokers.has(this.#broker.engine.incarnation)
  }
}

function leadingIn(state: JournalState): Set<Incarnation> {
  const leading = new Set<Incarnation>()
  const coordinators = new Set<Incarnation>()
  for (const [id, { leader }] of state.leaders)
    if (isInternalBundle(id)) coordinators.add(leader)
    else if (!leading.has(leader) && topicOfShard(state.topics, id) !== undefined) leading.add(leader)
  // In a spread cluster every broker coordinates. A front can leave a silent coordinator, which its clients could not.
  return leading.size > 0 ? leading : coordinators
}
