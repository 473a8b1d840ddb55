/**
 * Splits and joins the shards of this process: as the configs of their topics ask, and else by their traffic (ADR 13). A `ShardStep` is a
 * split, a join, or a *gather*, which moves a shard to its neighbour's leader to be joined there. The resharder makes store requests only
 * while a shard is busy, or may be joined, or differs from its config.
 */
import { Alarm } from '../tasks/alarm.ts'
import { atOnce } from '../tasks/at-once.ts'
import type { BundleId } from '../journal/cluster-changes.ts'
import type { JournalChange, TopicRecord } from '../journal/entries.ts'
import { obstacleInRecord, obstacleTo } from '../journal/obstacles.ts'
import { shardCount, shardWidth, topicOfShard } from '../journal/shards.ts'
import type { JournalState } from '../journal/state.ts'
import type { DutyStatus } from '../tasks/duties.ts'
import { messageOf } from '../tasks/message-of.ts'
import { backoffMs } from '../tasks/retry.ts'
import type { Incarnation } from '../types.ts'
import { peersOf } from './context.ts'
import { readPeerTraffic } from './heartbeat-object.ts'
import type { Traffic } from './heartbeat-object.ts'
import { Loads } from './loads.ts'
import type { MoverConfig } from './mover.ts'
import { BUSY_SHARD, QUIET_SHARDS, shardsIn, splitOf, stepsForBusy, stepsForQuiet, stepsToConfig } from './shard-plans.ts'
import type { Shard, ShardStep } from './shard-plans.ts'

const CHECK_MS = 10_000
/**
 * A shard must have been busy for this long to be split. By then the moving averages also fit the shards that a split or a join has made.
 */
const STEADY_MS = 60_000
/** A shard must have been quiet for this long before its neighbours are joined to it. */
const JOIN_AFTER_MS = 25 * 60_000
/**
 * A shard must be quiet for longer to be moved to its neighbour's leader, so that it is joined on arrival, before balancing separates them.
 */
const GATHER_AFTER_MS = 30 * 60_000
const RETRY_MS = 250
const RETRY_MAX_MS = 30_000
/** A step that still has to wait at this attempt is logged. Shorter waits are usual under load. */
const LOGGED_ATTEMPT = 7
/** A shard with so many hops stays as it is until it is settled, because a user who may configure a topic can ask for splits without end. */
const HOPS_MAX = 32
const STEPS_AT_ONCE = 4

type Reports = ReadonlyMap<Incarnation, Traffic>

interface Observation {
  /** This broker's shards that have been busy for `STEADY_MS`. */
  readonly busy: readonly Shard[]
  /** For how long each of this broker's shards has been quiet. */
  readonly quietMs: ReadonlyMap<BundleId, number>
  /** The topics with a shard here that has been quiet for `JOIN_AFTER_MS`. */
  readonly quiet: readonly TopicRecord[]
  /** The names of the shards that have existed for `STEADY_MS`, including those of other brokers. */
  readonly steady: ReadonlySet<string>
}

interface Retry {
  readonly attempts: number
  /** Monotonic time of the next attempt. */
  readonly atMs: number
  readonly status: DutyStatus
}

export class Resharder {
  readonly #deps: MoverConfig
  readonly #alarm: Alarm
  /** Since when conditions have held at every check, by their names. */
  #sinceMs = new Map<string, number>()
  #checkedMs: number
  /** The last check has found shards that may be joined with their neighbours. */
  #mayJoin = false
  /** For the steps that have to wait or have failed, by their first shard. */
  readonly #retries = new Map<BundleId, Retry>()
  /** The topics that have been split, as of one value of `JournalState.topics`. */
  #split: { readonly of: JournalState['topics']; readonly topics: readonly TopicRecord[] } | undefined

  constructor(deps: MoverConfig) {
    this.#deps = deps
    this.#alarm = new Alarm(deps.env.clock, deps.signal)
    this.#checkedMs = deps.env.clock.monotonic()
  }

  /** Runs until the signal aborts. */
  async run(): Promise<void> {
    const { env, journal, bundles, observer, signal } = this.#deps
    journal.watch(() => this.#alarm.ring())
    bundles.watch((bundle, status) => {
      if (status === 'elsewhere') this.#retries.delete(bundle)
      if (status !== 'serving') return
      if (this.#mayJoin) this.#checkedMs = -Infinity
      this.#alarm.ring()
    })
    while (!signal.aborted) {
      let untilMs = env.clock.monotonic() + CHECK_MS
      try {
        untilMs = await this.#step()
      } catch (err) {
        if (!signal.aborted) observer.warn('a background task failed and will be tried again', { err })
      }
      await this.#alarm.wait(untilMs - env.clock.monotonic())
    }
  }

  /** The steps that wait or fail. One that has missed its next attempt is no longer wanted. */
  heldUp(): DutyStatus[] {
    const nowMs = this.#deps.env.clock.monotonic()
    return [...this.#retries.values()].flatMap(({ atMs, status }) => (nowMs < atMs + 2 * CHECK_MS ? [status] : []))
  }

  /** Runs one round of the loop. Returns the monotonic time at which the next round is due. */
  async #step(): Promise<number> {
    const { env, journal, incarnation, options } = this.#deps
    const { state } = journal
    if (state.incarnations.get(incarnation)?.status !== 'serving') return Infinity
    const follows = options.balanceIntervalMs !== undefined && (this.#splitTopics().length > 0 || peersOf(state, incarnation).length > 0)
    const pinned = this.#splitTopics().filter(topic => shardWidth(topic) !== Infinity)
    const steps = pinned.flatMap(topic => stepsToConfig(topic, shard => this.#isOwn(shard)))
    await this.#takeAll(steps, new Map())
    if (follows && env.clock.monotonic() >= this.#checkedMs + CHECK_MS) await this.#followTraffic()
    const retriesMs = steps.map(({ shards }) => this.#retries.get(shards[0].id)?.atMs ?? 0)
    return retriesMs.reduce((first, atMs) => Math.min(first, atMs), follows ? this.#checkedMs + CHECK_MS : Infinity)
  }

  async #followTraffic(): Promise<void> {
    const { env, journal, unfit } = this.#deps
    const nowMs = (this.#checkedMs = env.clock.monotonic())
    const { steady, quietMs, busy, quiet } = this.#observe(nowMs)
    this.#mayJoin = quiet.length > 0
    if (busy.length + quiet.length === 0) return
    const reports = await this.#readTraffic()
    const { state } = journal
    const loads = new Loads(state, reports, unfit())
    const rateOf = ({ id }: Shard): number => reports.values().reduce((sum, { bundles }) => sum + (bundles.get(id) ?? 0), 0)
    const joinedRateOf = (shard: Shard): number =>
      steady.has(nameOf(shard)) && !state.assignments.has(shard.id) ? rateOf(shard) : Infinity
    const current = ({ id }: TopicRecord): TopicRecord[] => [state.topics.get(id) ?? []].flat().filter(followsTraffic)
    const splits = busy.flatMap(shard => current(shard.topic).flatMap(topic => stepsForBusy({ ...shard, topic }, rateOf(shard), loads)))
    const joins = quiet.flatMap(current).flatMap(topic => stepsForQuiet(topic, shard => this.#isOwn(shard), joinedRateOf))
    const isDue = ({ kind, shards }: ShardStep): boolean =>
      (quietMs.get(shards[0].id) ?? 0) >= (kind === 'join' ? JOIN_AFTER_MS : GATHER_AFTER_MS)
    // One split at a time, because each changes the loads.
    await this.#takeAll([...splits.slice(0, 1), ...joins.filter(isDue)], reports)
  }

  #observe(nowMs: number): Observation {
    const { journal, traffic } = this.#deps
    const { topics, assignments, leaders } = journal.state
    const rates = traffic().bundles
    const before = this.#sinceMs
    this.#sinceMs = new Map()
    const heldMs = (condition: string): number => {
      this.#sinceMs.set(condition, before.get(condition) ?? nowMs)
      return nowMs - this.#sinceMs.get(condition)!
    }
    const busy = [...rates].flatMap(([id, rate]) => {
      const topic = rate >= BUSY_SHARD && !assignments.has(id) ? topicOfShard(topics, id) : undefined
      const shard = topic !== undefined && followsTraffic(topic) ? shardsIn(topic).find(one => one.id === id) : undefined
      return shard !== undefined && this.#isOwn(shard) && heldMs(`busy ${nameOf(shard)}`) >= STEADY_MS ? [shard] : []
    })
    const quiet: TopicRecord[] = []
    const quietMs = new Map<BundleId, number>()
    const steady = new Set<string>()
    for (const topic of this.#splitTopics().filter(one => followsTraffic(one) && shardCount(one) > 1)) {
      const shards = shardsIn(topic)
      const own = shards.filter(({ id }) => leaders.get(id)?.leader === this.#deps.incarnation)
      if (own.length === 0) continue
      for (const name of shards.map(nameOf)) if (heldMs(name) >= STEADY_MS) steady.add(name)
      for (const { id } of own) if ((rates.get(id) ?? 0) < QUIET_SHARDS) quietMs.set(id, heldMs(`quiet ${id}`))
      if (own.some(({ id }) => (quietMs.get(id) ?? 0) >= JOIN_AFTER_MS)) quiet.push(topic)
    }
    return { busy, quietMs, quiet, steady }
  }

  /** Throws StoreError. */
  async #readTraffic(): Promise<Reports> {
    const { store, journal, incarnation: own, traffic } = this.#deps
    const reports = new Map([[own, traffic()]])
    await readPeerTraffic(store, peersOf(journal.state, own), reports)
    await journal.poll()
    return reports
  }

  async #takeAll(steps: readonly ShardStep[], reports: Reports): Promise<void> {
    const { env, observer, signal } = this.#deps
    const due = steps.filter(({ shards }) => (this.#retries.get(shards[0].id)?.atMs ?? 0) <= env.clock.monotonic())
    await atOnce(STEPS_AT_ONCE, due, async step => {
      const { id, topic, first } = step.shards[0]
      const before = this.#retries.get(id)
      const attempts = (before?.attempts ?? 0) + 1
      let failure = null as string | null
      const isDone = await this.#take(step, reports).catch((err: unknown) => {
        if (!signal.aborted) observer.warn('a background task failed and will be tried again', { err })
        failure = messageOf(err)
        return false
      })
      const fields = { topic: topic.name, partitions: `${first}-${step.shards.at(-1)!.end - 1}`, attempts }
      const reason = shardWidth(topic) === Infinity ? 'traffic' : 'config'
      if (isDone && step.kind === 'split') observer.info('split a topic', { ...fields, at: step.cuts, reason })
      if (isDone && step.kind === 'join') observer.info('joined shards of a topic', { ...fields, reason })
      if (!isDone && attempts === LOGGED_ATTEMPT)
        observer.info('a split or a join of a topic has to wait', { ...fields, reason, waitsFor: this.#obstacleOf(step) })
      if (isDone) return void this.#retries.delete(id)
      const state = failure === null ? 'waiting' : 'failing'
      const status: DutyStatus = {
        kind: step.kind === 'split' ? 'split' : 'join',
        subject: `${topic.name} ${fields.partitions}`,
        state,
        reason: failure ?? this.#obstacleOf(step),
        since: before?.status.state === state && this.heldUp().includes(before.status) ? before.status.since : env.clock.now(),
        failures: failure === null ? 0 : (before?.status.failures ?? 0) + 1,
      }
      this.#retries.set(id, { attempts, atMs: env.clock.monotonic() + backoffMs(env, attempts, RETRY_MS, RETRY_MAX_MS), status })
    })
  }

  /** Returns false if the step has to wait. */
  async #take(step: ShardStep, reports: Reports): Promise<boolean> {
    const { journal, bundles, incarnation, unfit } = this.#deps
    const { state } = journal
    const [shard] = step.shards
    const ids = step.shards.map(({ id }) => id)
    if (hasManyHops(state, step)) return false
    if (state.topics.get(shard.topic.id)?.configs !== shard.topic.configs) return false
    if (step.kind === 'join') {
      const isDone = await bundles.reshard({ bundles: ids, into: [{ first: shard.first, leader: incarnation }] })
      if (isDone) for (const one of step.shards) this.#warnOfLoss(one, state, shard.id)
      return isDone
    }
    if (step.kind === 'split') return await bundles.reshard(splitOf(shard, step.cuts, incarnation, new Loads(state, reports, unfit())))
    const leader = state.leaders.get(step.toward)?.leader ?? incarnation
    if (leader === incarnation || state.incarnations.get(leader)?.status !== 'serving' || unfit().has(leader)) return false
    const brokerId = state.assignments.get(shard.id)
    if (brokerId !== undefined) {
      // The shard is pinned to a broker. Pass that assignment to the first shard of the join (`step.toward`), so that this shard is not
      // moved back after the gather. If the first shard had no assignment, it gets this one and moves here instead.
      const passOn = ({ assignments, leaders }: JournalState): JournalChange[] =>
        assignments.get(shard.id) === brokerId && leaders.has(step.toward)
          ? [
              ...(assignments.has(step.toward) ? [] : [{ type: 'bundle-assigned', bundle: step.toward, brokerId } as const]),
              { type: 'bundle-assigned', bundle: shard.id },
            ]
          : []
      await journal.append(passOn)
      this.#warnOfLoss(shard, state, step.toward)
      if (!state.assignments.has(step.toward)) return false
    }
    await bundles.move(ids, leader)
    return journal.state.leaders.get(shard.id)?.leader !== incarnation
  }

  /** A joined shard can have only one assignment. */
  #warnOfLoss({ id, topic, first, end }: Shard, before: JournalState, joined: BundleId): void {
    const { journal, observer } = this.#deps
    const [was, assignedTo] = [before.assignments.get(id), journal.state.assignments.get(joined)]
    if (was === undefined || was === assignedTo) return
    const fields = { topic: topic.name, partitions: `${first}-${end - 1}`, was, assignedTo }
    observer.warn('partitions lose their assignment, because their shard is joined with one that has another', fields)
  }

  #obstacleOf(step: ShardStep): string {
    const { state } = this.#deps.journal
    if (hasManyHops(state, step)) return 'the settling of earlier moves'
    if (step.kind === 'gather') return 'the leader of the neighbouring shard'
    return obstacleTo('reshard', step.shards[0].topic, state)?.reason ?? 'transactions or appended rows to reach the table'
  }

  #isOwn({ id }: Shard): boolean {
    return this.#deps.bundles.statusOf(id) === 'serving'
  }

  #splitTopics(): readonly TopicRecord[] {
    const { topics } = this.#deps.journal.state
    if (this.#split?.of !== topics)
      this.#split = { of: topics, topics: [...topics.values()].filter(topic => topic.shards !== undefined && mayChangeShards(topic)) }
    return this.#split.topics
  }
}

function hasManyHops({ leaders }: JournalState, { shards }: ShardStep): boolean {
  return shards.some(({ id }) => (leaders.get(id)?.hops.length ?? Infinity) >= HOPS_MAX)
}

function mayChangeShards(topic: TopicRecord): boolean {
  return obstacleInRecord('reshard', topic) === null
}

function followsTraffic(topic: TopicRecord): boolean {
  return shardWidth(topic) === Infinity && mayChangeShards(topic)
}

function nameOf({ id, first, end }: Shard): string {
  return `${id} ${first} ${end}`
}
