/**
 * Keeps at least as many internal bundles as there are serving brokers, so that every broker is a coordinator (ADR 13). Each broker splits
 * the bundles that it leads; the cluster's load balancing moves them afterwards. A packed cluster, where one home broker leads everything,
 * needs only one bundle.
 */
import { Loads, weightless } from '../../storage/cluster/loads.ts'
import type { ClusterMember } from '../../storage/cluster/member.ts'
import { spread } from '../../storage/cluster/plans.ts'
import type { LedBundles } from '../../storage/engine/led-bundles.ts'
import type { Env } from '../../storage/env.ts'
import type { BundleId, Resharding } from '../../storage/journal/cluster-changes.ts'
import { liveIncarnations } from '../../storage/journal/cluster-state.ts'
import { SLOTS, firstPartitionAt, internalBundleAt, internalBundles, slotsOf } from '../../storage/journal/internal-bundles.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import { keepsShareGroupsWhole } from '../../storage/journal/resharding.ts'
import type { Incarnation } from '../../storage/types.ts'
import { OFFSETS_TOPIC, TRANSACTIONS_TOPIC } from '../topics/topic-names.ts'
import type { Topics } from '../topics/topics.ts'
import type { Logger } from '../logging/logging.ts'
import { partitionCountOf } from '../topics/coordinator-placement.ts'
import type { InternalPlacement } from '../topics/coordinator-placement.ts'

export interface SpreaderOptions extends InternalPlacement {
  readonly env: Env
  readonly log: Pick<Logger, 'info' | 'warn'>
  readonly journal: Pick<Journal, 'state' | 'poll'>
  readonly engine: { readonly incarnation: Incarnation; readonly bundles: Pick<LedBundles, 'statusOf' | 'reshard'> }
  readonly member: Pick<ClusterMember, 'packing'>
  readonly topics: Pick<Topics, 'byName' | 'autoCreate'>
}

/** The interval of checks, which make no request unless there is work. */
const CHECK_MS = 1000
/** The interval doubles up to this while a split has to wait. */
const CHECK_MAX_MS = 30_000
/** The set of brokers must be unchanged for this long before a split, so that brokers that start together cause only one. */
const SPLIT_AFTER_MS = 2000

export class Spreader {
  readonly #options: SpreaderOptions
  #brokers = ''
  #changedMs = 0
  #hasWarned = false
  /** Attempts in a row at which a split had to wait or has failed. */
  #waits = 0

  constructor(options: SpreaderOptions) {
    this.#options = options
  }

  /** Runs until the signal aborts. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { env, log } = this.#options
    while (!signal.aborted) {
      try {
        await env.clock.sleep(Math.min(CHECK_MS * 2 ** this.#waits, CHECK_MAX_MS) * (0.5 + env.random()), signal)
        await this.#step()
      } catch (err) {
        if (!signal.aborted) log.warn({ err }, 'a background task failed and will be tried again')
      }
    }
  }

  async #step(): Promise<void> {
    const { journal, engine, topics, log } = this.#options
    const waits = this.#waits
    this.#waits = 0
    if (this.#plan() === null) return
    this.#waits = waits + 1
    // Creates both internal topics first: all coordinators must agree on their partition counts, and know the topic that a transaction
    // marker goes to.
    for (const name of [OFFSETS_TOPIC, TRANSACTIONS_TOPIC]) {
      const outcome = await topics.autoCreate(name)
      if (outcome.kind === 'error') throw new Error(`${name} could not be created: ${outcome.message}`)
    }
    await journal.poll()
    const plan = this.#plan()
    if (plan === null) return
    if (waits === 0)
      log.info({ before: plan.bundles.length, after: plan.into.length }, 'dividing the groups and transactions anew among the brokers')
    if (await engine.bundles.reshard(plan)) this.#waits = 0
  }

  #plan(): Resharding | null {
    const { env, journal, engine, member, topics } = this.#options
    const { state } = journal
    const serving = liveIncarnations(state).flatMap(({ incarnation, status }) => (status === 'serving' ? [incarnation] : []))
    if (serving.join() !== this.#brokers) [this.#brokers, this.#changedMs] = [serving.join(), env.clock.monotonic()]
    const steadyMs = env.clock.monotonic() - this.#changedMs
    if (steadyMs < SPLIT_AFTER_MS || !serving.includes(engine.incarnation)) return null
    if (topics.byName(OFFSETS_TOPIC) === null && topics.byName(TRANSACTIONS_TOPIC) === null) return null
    if (serving.length > 1 && 'home' in member.packing) return null
    // A bundle is a range of the `SLOTS` slots over which the partitions of each internal topic are spread. The width, in slots, is a power
    // of two, so a bundle is only ever divided and never needs slots from its neighbours.
    const width = Math.max(1, SLOTS / 2 ** Math.ceil(Math.log2(serving.length)))
    const own = internalBundles(state.leaders).filter(id => engine.bundles.statusOf(id) === 'serving' && !state.assignments.has(id))
    for (const bundle of own) {
      const plan = this.#split(bundle, width)
      if (plan !== null) return plan
    }
    return null
  }

  #split(bundle: BundleId, width: number): Resharding | null {
    const { journal, engine } = this.#options
    const { first, end } = slotsOf(journal.state.leaders, bundle)
    const count = Math.max(partitionCountOf(this.#options, OFFSETS_TOPIC), partitionCountOf(this.#options, TRANSACTIONS_TOPIC))
    const starts: number[] = []
    for (let slot = first - (first % width) + width; slot < end; slot += width)
      if (firstPartitionAt(slot, count) < firstPartitionAt(Math.min(end, slot + width), count)) starts.push(slot)
    if (starts.length === 0 || !this.#keepsShareGroupsWhole()) return null
    const loads = new Loads(journal.state, new Map(), new Set())
    const pieces = starts.map((slot, i) => ({ ...weightless, id: internalBundleAt(slot), slots: (starts[i + 1] ?? end) - slot }))
    for (const piece of pieces) loads.shift(piece, loads.of(engine.incarnation), undefined)
    const placed = pieces.map((piece, i) => ({ first: starts[i]!, leader: spread(loads, piece)!.incarnation }))
    return { bundles: [bundle], into: [{ first, leader: engine.incarnation }, ...placed] }
  }

  #keepsShareGroupsWhole(): boolean {
    if (keepsShareGroupsWhole(this.#options.journal.state)) return true
    if (!this.#hasWarned) this.#options.log.warn('one broker coordinates all groups, because their internal topics differ in partitions')
    this.#hasWarned = true
    return false
  }
}
