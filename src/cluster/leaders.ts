/** The brokers of the cluster and what they lead, as reported to clients (docs/internals/CLUSTER.md, "Clients"). */
import { hasSuccessor } from '../../storage/cluster/drain.ts'
import type { BundleStatus, LedBundles } from '../../storage/engine/led-bundles.ts'
import type { Clock, Env } from '../../storage/env.ts'
import { addressOf, internalBundle } from '../../storage/journal/cluster-changes.ts'
import type { BundleId, Registration } from '../../storage/journal/cluster-changes.ts'
import { liveIncarnations } from '../../storage/journal/cluster-state.ts'
import type { IncarnationRecord } from '../../storage/journal/cluster-state.ts'
import { withLeaders } from '../../storage/journal/state.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import { watchCalm } from '../../storage/tasks/calm.ts'
import type { Incarnation } from '../../storage/types.ts'
import { JournalLease } from './journal-lease.ts'
import type { LeasedJournal } from './journal-lease.ts'
import { JournalReads } from './journal-reads.ts'

/** A broker process that has not been fenced. */
export interface LiveBroker extends Registration {
  readonly brokerId: number
  readonly incarnation: Incarnation
}

export interface Leader {
  readonly broker: LiveBroker
  readonly epoch: number
}

/** A broker as the clients of one listener see it. */
export interface BrokerNode {
  readonly nodeId: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
}

type Sender = 'client' | 'broker'

export interface LeadersConfig {
  readonly journal: LeasedJournal
  readonly bundles: Pick<LedBundles, 'statusOf' | 'watch' | 'servesAny'>
  readonly clock: Clock
  readonly idleMs?: Env['idleMs']
  readonly self: LiveBroker
  /** A read-only broker is not in the journal. It presents itself as the only broker, which leads everything. */
  readonly isReadOnly: boolean
  /**
   * The brokers that seem to have crashed, each with a promise that resolves when it is fenced or no longer expected to be
   * (`ClusterMember.expectedFences`).
   */
  readonly expectedFences: () => ReadonlyMap<Incarnation, Promise<void>>
}

/** Requests wait for a bundle during this time after it began to arrive or leave. A stuck one must not delay the other topics of a client. */
const TRANSIT_WAIT_MS = 2000
/**
 * Requests wait up to this time, which is below the request timeouts of clients, in two cases. While a broker serves no bundle, like a
 * standby that takes over, they delay no other topic. While a take-over lacks CPU, their retries would slow it and all other topics.
 */
const TRANSIT_WAIT_MS_MAX = 24_000
/** Requests that arrive this soon after their bundle has left were sent before the move, so the journal is not read for them. */
const JUST_LEFT_MS = 100
/** While a coordinator drains, clients that look it up wait at most `DRAIN_WAIT_MS`, and the journal is read every `DRAIN_READ_MS`. */
const DRAIN_WAIT_MS = 3000
const DRAIN_READ_MS = 50

interface View {
  readonly state: JournalState
  readonly leaders: JournalState['leaders']
  readonly brokers: ReadonlyMap<Incarnation, LiveBroker>
}

/** A bundle that arrives or leaves. */
interface Transit {
  readonly over: Readonly<Record<Sender, Promise<void>>>
  readonly end: () => void
}

export class Leaders {
  readonly lease: JournalLease
  readonly #deps: LeadersConfig
  readonly #reads: JournalReads
  readonly #transits = new Map<BundleId, Transit>()
  readonly #justLeft = new Set<BundleId>()
  #cached: View | null = null
  /** The wait for each internal bundle to leave its broker. All requests share it, and later ones do not wait again. */
  readonly #departures = new Map<BundleId, { readonly epoch: number; readonly over: Promise<void> }>()

  constructor(deps: LeadersConfig) {
    this.#deps = deps
    this.lease = new JournalLease(deps.journal, deps.clock)
    this.#reads = new JournalReads(deps.journal, deps.clock)
    deps.bundles.watch((bundle, status) => this.#changed(bundle, status))
  }

  /** Whether this broker knows of no other one. */
  get isAlone(): boolean {
    const { brokers } = this.#view
    return brokers.size === 1 && brokers.has(this.#deps.self.incarnation)
  }

  /** Returns the live brokers, sorted by id. */
  brokers(): LiveBroker[] {
    return [...this.#view.brokers.values()]
  }

  /** The brokers that have a listener of this name. */
  nodes(listener: string): BrokerNode[] {
    return this.brokers().flatMap(broker => nodeOf(broker, listener) ?? [])
  }

  /** Returns the leader of a bundle, or null if the bundle does not exist or no broker is alive. */
  of(bundle: BundleId): Leader | null {
    const { leaders, brokers } = this.#view
    const leadership = leaders.get(bundle)
    if (leadership === undefined) return null
    const broker = this.#deps.isReadOnly ? this.#deps.self : brokers.get(leadership.leader)
    return broker === undefined ? null : { broker, epoch: leadership.epoch }
  }

  /** The first coordinator, which also does the work that a cluster needs once. */
  get coordinator(): Leader | null {
    return this.of(internalBundle)
  }

  /** Whether the leader of an internal bundle drains, so that another broker is about to take its place. */
  isCoordinatorLeaving(bundle: BundleId): boolean {
    const { state } = this.#deps.journal
    const incarnation = this.of(bundle)?.broker.incarnation
    return incarnation !== undefined && state.incarnations.get(incarnation)?.status === 'draining' && hasSuccessor(state, incarnation)
  }

  /** Call only while `isCoordinatorLeaving` is true. Resolves when it becomes false, or after `DRAIN_WAIT_MS`. Never rejects. */
  whenCoordinatorHasLeft(bundle: BundleId): Promise<void> {
    const { clock } = this.#deps
    const { epoch } = this.of(bundle)!
    const wait = async (untilMs: number): Promise<void> => {
      while (this.isCoordinatorLeaving(bundle) && clock.monotonic() < untilMs)
        await Promise.all([clock.sleep(DRAIN_READ_MS), this.refresh()])
    }
    if (this.#departures.get(bundle)?.epoch !== epoch)
      this.#departures.set(bundle, { epoch, over: wait(clock.monotonic() + DRAIN_WAIT_MS) })
    return this.#departures.get(bundle)!.over
  }

  /**
   * Returns null unless a broker that a response names seems to have crashed just now. The promise resolves when its successors are known, or
   * are no longer expected. A client that is sent to the dead broker would ask again only after a back-off.
   */
  whenReplaced(isNamed: (nodeId: number) => boolean): Promise<unknown> | null {
    const fences = [...this.#deps.expectedFences()].flatMap(([incarnation, fenced]) => {
      const broker = this.#view.brokers.get(incarnation)
      return broker !== undefined && isNamed(broker.brokerId) ? [fenced] : []
    })
    return fences.length === 0 ? null : Promise.all(fences)
  }

  /** Whether the journal names another process as the leader of a bundle. */
  isElsewhere(bundle: BundleId): boolean {
    const leader = this.of(bundle)
    return leader !== null && leader.broker.incarnation !== this.#deps.self.incarnation
  }

  /**
   * Resolves when this broker knows the changes that other brokers have made so far, or when the store is unreachable. A broker that knows
   * of no other broker reads the journal only if a rate limit allows it; each `budget` name has a limit of its own. Never rejects.
   */
  async refresh(budget = 'other'): Promise<void> {
    if (this.isAlone) await this.readBeforeRefusal(budget)
    else await this.#reads.read()
  }

  /**
   * Reads the journal, so that no request is refused because of a stale view. Call it before a final refusal for lack of something that
   * another process may just have created, such as a broker, a topic, a user or an ACL. Returns null if the budget for this kind of refusal
   * is spent; the refusal then stands. Otherwise the promise resolves to whether the state has changed meanwhile, and never rejects.
   */
  readBeforeRefusal(budget: string): Promise<boolean> | null {
    const { journal, isReadOnly } = this.#deps
    if (isReadOnly || !this.#reads.grant(budget)) return null
    const { version } = journal.state
    return this.#reads.read().then(() => journal.state.version !== version)
  }

  /**
   * Returns whether a look-up should wait for `refresh`: never if this broker is alone, and otherwise within a rate limit on journal reads.
   * Each call counts against that limit.
   */
  grantLookUpRead(): boolean {
    return !this.isAlone && this.#reads.grant('look-ups')
  }

  /** Whether a client that asks this broker for the bundle may know of a journal entry that this broker has not read yet. */
  mayBeNews(bundle: BundleId): boolean {
    return this.#deps.bundles.statusOf(bundle) === 'elsewhere' && !this.#justLeft.has(bundle)
  }

  /**
   * Resolves when none of the bundles arrives or leaves, or when that takes too long. Never rejects.
   * A lack of CPU does not extend the wait of a `broker`, whose requests for all bundles share a connection and have short timeouts.
   */
  async whenSteady(bundles: Iterable<BundleId>, sender: Sender = 'client'): Promise<void> {
    await Promise.all([...bundles].flatMap(bundle => this.#transits.get(bundle)?.over[sender] ?? []))
  }

  get #view(): View {
    const { journal, self, isReadOnly } = this.#deps
    const { state } = journal
    if (this.#cached?.state !== state) {
      const live = isReadOnly ? [self] : withOwnAddresses(liveIncarnations(state), self).sort((a, b) => a.brokerId - b.brokerId)
      this.#cached = { state, leaders: withLeaders(state).leaders, brokers: new Map(live.map(broker => [broker.incarnation, broker])) }
    }
    return this.#cached
  }

  #changed(bundle: BundleId, status: BundleStatus): void {
    const { bundles, clock } = this.#deps
    const transit = this.#transits.get(bundle)
    if (status === 'arriving' || status === 'leaving') {
      if (transit === undefined) this.#beginTransit(bundle)
      return
    }
    // If the target of a move has gone, the bundle arrives back here, and its requests keep waiting.
    if (transit === undefined || bundles.statusOf(bundle) === 'arriving') return
    transit.end()
    if (status !== 'elsewhere') return
    this.#justLeft.add(bundle)
    clock.schedule(JUST_LEFT_MS, () => this.#justLeft.delete(bundle))
  }

  #beginTransit(bundle: BundleId): void {
    const [client, broker] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const end = (): void => {
      timer.cancel()
      this.#transits.delete(bundle)
      client.resolve()
      broker.resolve()
    }
    const { bundles, clock, idleMs } = this.#deps
    const untilMs = clock.monotonic() + TRANSIT_WAIT_MS_MAX
    const wasCalm = watchCalm(clock, idleMs)
    const check = (): void => {
      if (bundles.servesAny) broker.resolve()
      const lacksCpu = !wasCalm() && bundles.statusOf(bundle) === 'arriving'
      if ((bundles.servesAny && !lacksCpu) || clock.monotonic() >= untilMs) end()
      else timer = clock.schedule(TRANSIT_WAIT_MS, check)
    }
    let timer = clock.schedule(TRANSIT_WAIT_MS, check)
    this.#transits.set(bundle, { over: { client: client.promise, broker: broker.promise }, end })
  }
}

/**
 * Lists each address for only one broker, because kafkajs treats two nodes with the same address as one and loses records. This broker
 * keeps its own addresses; any other goes to the newest broker that claims it. A starting broker ranks last, since it may yet be refused
 * (`storage/cluster/own-address.ts`).
 */
function withOwnAddresses(brokers: readonly IncarnationRecord[], self: LiveBroker): LiveBroker[] {
  const rank = ({ incarnation, status }: IncarnationRecord): number =>
    incarnation === self.incarnation ? 2 : status === 'starting' ? 0 : 1
  const ranked = brokers.toSorted((a, b) => rank(a) - rank(b) || a.incarnation - b.incarnation)
  const owners = new Map(ranked.flatMap(broker => broker.endpoints.map(endpoint => [addressOf(endpoint), broker])))
  return brokers.map(broker => ({ ...broker, endpoints: broker.endpoints.filter(endpoint => owners.get(addressOf(endpoint)) === broker) }))
}

/** Null if the broker has no listener of this name. */
export function nodeOf({ brokerId, endpoints, rack }: LiveBroker, listener: string): BrokerNode | null {
  const endpoint = endpoints.find(({ name }) => name === listener)
  return endpoint === undefined ? null : { nodeId: brokerId, host: endpoint.host, port: endpoint.port, rack: rack ?? null }
}
