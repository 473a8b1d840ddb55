/**
 * Of two brokers that cannot reach each other, one *withdraws*: it drains, and joins again as a new incarnation when the network has healed
 * (docs/internals/CLUSTER.md, "Cuts"). The journal orders the withdrawals, and each needs another serving broker, so one always stays.
 */
import type { IncarnationRecord } from '../journal/cluster-state.ts'
import type { JournalChange } from '../journal/entries.ts'
import type { JournalState } from '../journal/state.ts'
import { SingleFlight } from '../tasks/single-flight.ts'
import type { Incarnation } from '../types.ts'
import { peersOf } from './context.ts'
import type { MemberContext } from './context.ts'
import { PULSE_MS } from './cuts.ts'
import type { Cuts } from './cuts.ts'
import { hasSuccessor, ledCount } from './drain.ts'
import type { Hearing } from './heartbeat-object.ts'
import type { Lifelines } from './lifelines.ts'

/** The part of a broker that faces its clients. */
export interface ClientSide {
  /** The time since a client last sent a request to this broker's own port. */
  idleMs(): number
  /** The broker has withdrawn, and must send its clients to the others. */
  sendAway(): void
  /** The broker must stop, and join again with this number as its `earlierCuts`. */
  rejoin(cuts: number): void
  /** The number of cuts in close succession that earlier incarnations of this process have had. */
  readonly earlierCuts: number
}

export interface WithdrawalConfig extends MemberContext {
  readonly cuts: Cuts
  readonly lifelines: Lifelines
  readonly clients: () => ClientSide | null
}

interface Side extends Hearing {
  readonly incarnation: Incarnation
}

/** A broker joins again when it has heard all serving peers for so long. Each earlier cut multiplies that time. */
const HEALED_PULSES = 15
const RELAPSE_FACTOR = 4
/** Earlier cuts do not count when a broker has served for so long. */
const CALM_MS = 900_000
/** A broker also joins again when it has only reached them for so long, because its own name may resolve only while it is ready. */
const REACHING_PULSES = 600
/** A heartbeat that has not changed for so many of its intervals may be that of a dead broker. */
const FRESH_INTERVALS = 1.5

export class Withdrawal {
  readonly #deps: WithdrawalConfig
  readonly #appending = new SingleFlight()
  #stage: 'serving' | 'proposed' | 'withdrawn' | 'returning' = 'serving'
  readonly #startedMs: number
  #earlierCuts = 0
  #healedPulses = 0
  #healedAtVersion = 0
  #reachingPulses = 0

  constructor(deps: WithdrawalConfig) {
    this.#deps = deps
    this.#startedMs = deps.env.clock.monotonic()
  }

  /** False while no other broker serves: this one then leads and serves again. */
  get isOn(): boolean {
    const { journal, incarnation } = this.#deps
    return (this.#stage === 'withdrawn' || this.#stage === 'returning') && hasSuccessor(journal.state, incarnation)
  }

  /** To be called at each pulse. */
  check(): void {
    this.#noteEntry()
    if (this.#stage === 'withdrawn') this.#checkHealing()
    else if (this.#isDue(this.#deps.journal.state)) void this.#appending.run(() => this.#withdraw())
  }

  #isDue(state: JournalState): boolean {
    const { env, incarnation: own, options, cuts } = this.#deps
    if (cuts.hearing === null || state.incarnations.get(own)?.status !== 'serving') return false
    const sides: Side[] = [{ incarnation: own, ...cuts.hearing }]
    let hasLasted = false
    for (const { incarnation, session = options.session } of servingPeers(state, own)) {
      const { read, route, missed = 0 } = cuts.contactWith(incarnation) ?? {}
      // A silent peer may be on either side.
      if (!read || env.clock.monotonic() - read.renewedMs > FRESH_INTERVALS * session.intervalMs + PULSE_MS) return false
      sides.push({ incarnation, unheard: [], hasClients: false, ...read.hearing })
      hasLasted ||= route === 'store' && missed * PULSE_MS >= options.session.timeoutMs
    }
    return hasLasted && yields(sides[0]!, sides, state)
  }

  async #withdraw(): Promise<void> {
    const { journal, incarnation, observer, signal } = this.#deps
    const changes = (state: JournalState): JournalChange[] => (this.#isDue(state) ? [{ type: 'incarnation-draining', incarnation }] : [])
    try {
      this.#stage = 'proposed'
      await journal.append(changes, { signal })
      this.#noteEntry()
      if (this.#stage === 'proposed') this.#stage = 'serving'
    } catch (err) {
      if (!signal.aborted) observer.warn('topics could not be moved to another broker yet', { err })
    }
  }

  /** An append that has failed may still take effect. */
  #noteEntry(): void {
    const { env, journal, incarnation, cuts, clients, observer } = this.#deps
    if (this.#stage !== 'proposed' || journal.state.incarnations.get(incarnation)?.status !== 'draining') return
    this.#stage = 'withdrawn'
    if (env.clock.monotonic() - this.#startedMs < CALM_MS) this.#earlierCuts = clients()?.earlierCuts ?? 0
    observer.warn('this broker is cut off from other brokers, and gives up its topics and clients until the network has healed', {
      nodeIds: cuts.peers.map(({ brokerId }) => brokerId),
    })
    clients()?.sendAway()
  }

  #checkHealing(): void {
    const { journal, incarnation, cuts, lifelines, clients, observer } = this.#deps
    const relevant = hasSuccessor(journal.state, incarnation) ? servingPeers : peersOf
    // A broker that joins meanwhile needs a moment for its lifelines, and must not make the count begin again.
    if (this.#healedPulses === 0) this.#healedAtVersion = journal.state.version
    const peers = relevant(journal.state, incarnation).flatMap(peer => (peer.incarnation > this.#healedAtVersion ? [] : [peer.incarnation]))
    const reachesAll = peers.every(peer => lifelines.reaches(peer))
    const hearsAll = reachesAll && peers.every(peer => cuts.contactWith(peer)?.isHeard !== false)
    this.#reachingPulses = reachesAll ? this.#reachingPulses + 1 : 0
    this.#healedPulses = hearsAll ? this.#healedPulses + 1 : 0
    if (this.#healedPulses < HEALED_PULSES * RELAPSE_FACTOR ** this.#earlierCuts && this.#reachingPulses < REACHING_PULSES) return
    this.#stage = 'returning'
    observer.info('this broker reaches the others again, and joins the cluster anew', {})
    clients()?.rejoin(this.#earlierCuts + 1)
  }
}

function servingPeers(state: JournalState, own: Incarnation): IncarnationRecord[] {
  return peersOf(state, own).filter(({ status }) => status === 'serving')
}

/**
 * Whether `own` must give way to all brokers from which it is cut. The one with more cuts does; among equals the one without clients, then
 * the one that leads less, then the newer. A broker with clients stays until another one has some too, because they may reach no other.
 */
function yields(own: Side, sides: readonly Side[], state: JournalState): boolean {
  const cutFrom = (one: Side): Side[] =>
    sides.filter(other => one.unheard.includes(other.incarnation) && other.unheard.includes(one.incarnation))
  const rivals = cutFrom(own)
  const lead = (rival: Side): number =>
    rivals.length - cutFrom(rival).length ||
    Number(rival.hasClients) - Number(own.hasClients) ||
    ledCount(state, rival.incarnation) - ledCount(state, own.incarnation) ||
    own.incarnation - rival.incarnation
  return rivals.length > 0 && rivals.every(rival => lead(rival) > 0) && (!own.hasClients || rivals.some(({ hasClients }) => hasClients))
}
