/**
 * The lag of groups by topic. The coordinator measures it on demand, and asks the other leaders about their logs. So produce, fetch and
 * commit requests do no work for it.
 */
import type { StorageEngine } from '../../storage/engine/engine.ts'
import { isAttached } from '../../storage/journal/locations.ts'
import { storedTopic } from '../../storage/journal/soft-deleted-topics.ts'
import { SingleFlight } from '../../storage/tasks/single-flight.ts'
import { within } from '../../storage/tasks/timeout.ts'
import { TimeSlice } from '../../storage/tasks/time-slices.ts'
import type { Incarnation, TopicId } from '../../storage/types.ts'
import type { Config } from '../config/settings.ts'
import type { WaitingConsumers } from '../cost/waiting-consumers.ts'
import type { GroupCoordinator } from '../groups/coordinator.ts'
import { recordsBehind } from '../groups/progress.ts'
import type { TopicUse } from '../groups/progress.ts'
import type { Logger } from '../logging/logging.ts'
import { topicOfDerivedId } from '../security/derived-clients.ts'
import type { ShareCoordinator } from '../share/coordinator.ts'
import { LogBounds } from '../share/log-bounds.ts'
import type { Bounds } from '../share/log-bounds.ts'
import { remoteLeaderOf } from '../share/topic-leaders.ts'
import type { ShareCluster } from '../share/topic-leaders.ts'
import type { Origins } from '../topics/describe-configs.ts'
import { withRetention } from '../topics/inherited-configs.ts'
import { logConfigOfTopic } from '../topics/topic-log-config.ts'
import { STALL_MS, causeOf } from './cause.ts'
import type { Cause } from './cause.ts'
import { Position } from './position.ts'
import type { Observation } from './position.ts'
import type { Answer, Question } from './record-times.ts'

/** A measurement is reused for this multiple of the time that it took, but at most for `REUSE_MS_MAX`. */
const REUSE_FACTOR = 10
const REUSE_MS_MAX = 10_000
/** As JSON, so many fit into a string of the protocol. */
export const QUESTIONS_PER_REQUEST = 400

export interface LagSources extends ShareCluster {
  readonly config: Config
  readonly configOrigins: Origins
  readonly log: Pick<Logger, 'error'>
  readonly engine: Pick<StorageEngine, 'isReadOnly'>
  readonly groups: GroupCoordinator
  readonly shares: ShareCoordinator
  readonly waitingConsumers: Pick<WaitingConsumers, 'byGroup'>
}

/** Asks a leader; null stands for this broker. Resolves to null if it does not answer in time. */
export type AskLeader = (leader: Incarnation | null, questions: readonly Question[]) => Promise<readonly (Answer | null)[] | null>

export interface Lag {
  readonly group: string
  readonly topic: string
  readonly records: number
  readonly members: number | null
  /** When the group was last seen with a member, or has last committed in the topic, and whether that is within `STALL_MS`. */
  readonly activeMs: number
  readonly isActive: boolean
  /** The largest known age; null if the group is behind, and none is known. */
  readonly seconds: number | null
  /** The partitions whose age is missing or outdated. */
  readonly unmeasured: number
  /** The age in partitions with a commit, as a part of `retention.ms`; null if records do not expire, or the group has left the topic. */
  readonly retentionRatio: number | null
  readonly deletedUnread: number
  readonly cause: Cause | null
  /** The partitions without a commit, if consumers have committed in others. */
  readonly uncommitted: readonly number[]
}

/** How far one group has got in one topic. */
interface Progress {
  readonly groupId: string
  readonly topicId: TopicId
  readonly use: TopicUse
  readonly partitions: readonly (Pick<Observation, 'offset' | 'beganAt' | 'committedMs' | 'isAssigned'> & {
    partition: number
    lagIn: (log: Bounds) => number
  })[]
}

interface MeasuredTopic {
  readonly id: TopicId
  readonly name: string
  readonly partitions: number
  readonly retentionMs: number
  readonly bounds: LogBounds
}

interface Reader {
  readonly group: string
  readonly topic: MeasuredTopic
  readonly members: number | null
  readonly use: TopicUse
  /** When the group was last seen with a member, or has last committed. */
  readonly activeMs: number
  readonly positions: ReadonlyMap<number, Position>
}

export class GroupLags {
  readonly #sources: LagSources
  readonly #ask: AskLeader
  readonly #measuring = new SingleFlight()
  /** By topic id and group. */
  #readers = new Map<string, Reader>()
  #lags: readonly Lag[] = []
  #reusedUntilMs = -Infinity

  constructor(sources: LagSources, ask: AskLeader) {
    this.#sources = sources
    this.#ask = ask
  }

  /** Waits up to `waitMs` for a measurement, and then returns the previous one. */
  async current(waitMs: number): Promise<readonly Lag[]> {
    const { engine, env } = this.#sources
    // A read-only broker sees the offsets as they were at its start.
    if (engine.isReadOnly || env.clock.monotonic() < this.#reusedUntilMs) return this.#lags
    const measured = this.#measuring.run(() => this.#renew())
    await within(env.clock, waitMs, measured)
    return this.#lags
  }

  async #renew(): Promise<void> {
    const { clock } = this.#sources.env
    const startedMs = clock.monotonic()
    this.#lags = await this.#measure().catch((error: unknown) => {
      this.#sources.log.error({ err: error }, 'the lag of groups could not be measured')
      return []
    })
    this.#reusedUntilMs = clock.monotonic() + Math.min(REUSE_MS_MAX, REUSE_FACTOR * (clock.monotonic() - startedMs))
  }

  async #measure(): Promise<Lag[]> {
    const { groups, shares, env, journal, waitingConsumers } = this.#sources
    await Promise.all([groups.offsets.loadAll(), shares.loadAll()])
    const timeSlice = new TimeSlice(env.clock)
    const readers = await this.#observe(await topicsOf(this.#sources, timeSlice), timeSlice)
    await this.#askLeaders(readers, timeSlice)
    const waiting = waitingConsumers.byGroup()
    const lags: Lag[] = []
    for (const { group, topic, members, use, activeMs, positions: byPartition } of readers) {
      const [positions, nowMs] = [[...byPartition.values()], env.clock.now()]
      const derivedId = topicOfDerivedId(group)
      const isDerived = derivedId !== null && storedTopic(journal.state, derivedId)?.derivation !== undefined
      const cause = causeOf({ topic: topic.name, members, use, isDerived, positions, waiting: waiting.get(group) }, nowMs)
      const figures = figuresOf(positions, use === 'not-subscribed' ? -1 : topic.retentionMs, nowMs)
      const uncommitted = isDerived || use === 'not-subscribed' ? [] : uncommittedOf(topic, byPartition)
      lags.push({ group, topic: topic.name, members, activeMs, isActive: nowMs - activeMs < STALL_MS, cause, uncommitted, ...figures })
      if (timeSlice.isOver) await timeSlice.next()
    }
    return lags
  }

  /** A topic is left out if one of its leaders does not answer, because a partial lag would look like progress. */
  async #observe(topics: ReadonlyMap<TopicId, MeasuredTopic>, timeSlice: TimeSlice): Promise<Reader[]> {
    const memberCounts = this.#sources.groups.offsets.memberCounts()
    const kept = new Map<string, Reader>()
    const observed: Reader[] = []
    for (const { groupId: group, topicId, use, partitions } of progressOf(this.#sources)) {
      const [key, topic, nowMs] = [`${topicId} ${group}`, topics.get(topicId), this.#sources.env.clock.now()]
      if (topic === undefined) continue
      const before = this.#readers.get(key)
      const members = memberCounts.get(group) ?? null
      const activeMs = members === 0 ? partitions.reduce((ms, one) => Math.max(ms, one.committedMs ?? 0), before?.activeMs ?? 0) : nowMs
      const restedMs = before?.members === 0 && members !== 0 ? nowMs - before.activeMs : 0
      const reader = { group, topic, members, use, activeMs, positions: new Map<number, Position>() }
      for (const { partition, lagIn, ...progress } of partitions) {
        const log = topic.bounds.of(topicId, partition)
        if (log === null) break
        const { logStartOffset, highWatermark } = log
        const seen = { ...progress, records: lagIn(log), logStartOffset, highWatermark }
        const position = before?.positions.get(partition) ?? new Position(partition, seen, nowMs)
        position.observe(seen, nowMs)
        position.returnAfter(restedMs, nowMs)
        reader.positions.set(partition, position)
      }
      const isWhole = reader.positions.size === partitions.length
      kept.set(key, isWhole ? reader : (before ?? reader))
      if (isWhole) observed.push(reader)
      if (timeSlice.isOver) await timeSlice.next()
    }
    this.#readers = kept
    return observed
  }

  /** Searches are scarce, so the partitions that have waited longest come first. Among new ones, each group's largest lag does. */
  async #askLeaders(readers: readonly Reader[], timeSlice: TimeSlice): Promise<void> {
    const asked: { leader: Incarnation | null; topicId: TopicId; position: Position; turn: number }[] = []
    for (const { topic, positions } of readers) {
      const behind = [...positions.values()].filter(one => one.isBehind)
      behind.sort((a, b) => b.seen.records - a.seen.records)
      for (const [turn, position] of behind.entries()) {
        const leader = remoteLeaderOf(this.#sources, { topicId: topic.id, partition: position.partition })?.broker.incarnation ?? null
        asked.push({ leader, topicId: topic.id, position, turn })
      }
      if (timeSlice.isOver) await timeSlice.next()
    }
    asked.sort((a, b) => a.position.searchedMs - b.position.searchedMs || a.turn - b.turn)
    const byLeader = Map.groupBy(asked, ({ leader }) => leader)
    await Promise.all(
      Array.from(byLeader, async ([leader, all]) => {
        for (let at = 0; at < all.length; at += QUESTIONS_PER_REQUEST) {
          const some = all.slice(at, at + QUESTIONS_PER_REQUEST)
          const questions = some.map(({ topicId, position }): Question => [topicId, position.partition, position.searchFrom])
          const answers = await this.#ask(leader, questions)
          if (answers === null) return
          for (const [i, answer] of answers.entries()) if (answer !== null) some[i]!.position.learn(answer, this.#sources.env.clock.now())
          if (timeSlice.isOver) await timeSlice.next()
        }
      }),
    )
  }
}

/** A share group has offsets, but no commits. */
function uncommittedOf({ partitions }: MeasuredTopic, positions: ReadonlyMap<number, Position>): number[] {
  const all = [...Array(partitions).keys()]
  const uncommitted = all.filter(partition => {
    const { offset = null, committedMs = null } = positions.get(partition)?.seen ?? {}
    return offset === null || committedMs === null
  })
  return uncommitted.length === partitions ? [] : uncommitted
}

function figuresOf(
  positions: readonly Position[],
  retentionMs: number,
  nowMs: number,
): Omit<Lag, 'group' | 'topic' | 'members' | 'activeMs' | 'isActive' | 'uncommitted' | 'cause'> {
  const ageMs = positions.reduce((most, one) => Math.max(most, one.ageMs(nowMs) ?? 0), 0)
  const committed = positions.filter(({ seen }) => seen.offset !== null)
  const retainedMs = committed.reduce((most, one) => Math.max(most, (one.ageMs(nowMs) ?? 0) - one.lateMs), 0)
  const isKnown = ageMs > 0 || positions.every(one => one.ageMs(nowMs) !== null)
  return {
    records: positions.reduce((sum, { seen }) => sum + seen.records, 0),
    seconds: isKnown ? ageMs / 1000 : null,
    unmeasured: positions.filter(one => one.searchFrom !== null || one.ageMs(nowMs) === null).length,
    retentionRatio: isKnown && retentionMs > 0 ? retainedMs / retentionMs : null,
    deletedUnread: positions.reduce((sum, one) => sum + one.deletedUnread, 0),
  }
}

/** Loads the bounds of the topics that groups read. Only the ends of mirrors and attached topics are not taken from memory. */
async function topicsOf(sources: LagSources, timeSlice: TimeSlice): Promise<Map<TopicId, MeasuredTopic>> {
  const [inMemory, current] = [new LogBounds(sources, 'in memory'), new LogBounds(sources)]
  const topics = new Map<TopicId, MeasuredTopic>()
  for (const { topicId: id } of progressOf(sources)) {
    const topic = topics.has(id) ? null : sources.topics.byId(id)
    if (topic !== null) {
      const { retention, isMirror = false } = logConfigOfTopic(withRetention(topic, sources), sources.config)
      const bounds = isMirror || isAttached(topic) ? current : inMemory
      topics.set(id, {
        id,
        name: topic.name,
        partitions: topic.partitions,
        retentionMs: isAttached(topic) ? -1 : (retention?.ms ?? -1),
        bounds,
      })
    }
    if (timeSlice.isOver) await timeSlice.next()
  }
  const loads = [inMemory, current].map(bounds => bounds.load(new Set(topics.keys().filter(id => topics.get(id)!.bounds === bounds))))
  await Promise.all([...loads, ...topics.keys().map(id => refreshAttached(sources, id))])
  return topics
}

/** Refreshes the end offset of an attached topic. It moves only when a request asks for it, and a group that is stuck sends no requests. */
async function refreshAttached(sources: LagSources, topicId: TopicId): Promise<void> {
  const topic = sources.topics.byId(topicId)
  if (topic === null || !isAttached(topic) || remoteLeaderOf(sources, { topicId, partition: 0 }) !== null) return
  await sources.topics.partition(topicId, 0)?.refresh?.()
}

/** A group has all partitions of its topics, except that of a derived topic, which does not begin at a commit. */
function* progressOf({ groups, shares, topics }: LagSources): Generator<Progress, void> {
  for (const { groupId, topicId, use, offsets, committedMs, beginnings } of groups.offsets.progress()) {
    const all = topicOfDerivedId(groupId) === null ? Array(topics.byId(topicId)?.partitions ?? 0).keys() : offsets.keys()
    const partitions = Array.from(all, partition => {
      const [offset, beganAt] = [offsets.get(partition) ?? null, beginnings?.of(topicId, partition) ?? 0]
      return {
        partition,
        offset,
        beganAt,
        committedMs: committedMs.get(partition) ?? null,
        isAssigned: use === 'assigned' && offsets.has(partition),
        lagIn: (log: Bounds) => recordsBehind(offset ?? beganAt, log),
      }
    })
    yield { groupId, topicId, use, partitions }
  }
  for (const [groupId, ofGroup] of shares.groups()) {
    for (const [topicId, ofTopic] of Map.groupBy(ofGroup.values(), ({ key }) => key.topicId)) {
      const partitions = ofTopic.map(({ key, deliveries }) => ({
        partition: key.partition,
        offset: deliveries.startOffset,
        beganAt: 0,
        committedMs: null,
        isAssigned: false,
        lagIn: (log: Bounds) => deliveries.lag(log.highWatermark) - deliveries.lag(log.logStartOffset),
      }))
      yield { groupId, topicId, use: 'unknown', partitions }
    }
  }
}
