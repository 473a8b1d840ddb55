/**
 * The lag of groups by topic. The coordinator measures it on demand and at intervals, and asks the other leaders about their logs. So
 * produce, fetch and commit requests do no work for it.
 */
import type { StorageEngine } from '../../storage/engine/engine.ts'
import { isAttached } from '../../storage/journal/locations.ts'
import { storedTopic } from '../../storage/journal/soft-deleted-topics.ts'
import type { Scope } from '../../storage/tasks/scope.ts'
import { SingleFlight } from '../../storage/tasks/single-flight.ts'
import { within } from '../../storage/tasks/timeout.ts'
import { TimeSlice } from '../../storage/tasks/time-slices.ts'
import type { Incarnation, TopicId } from '../../storage/types.ts'
import type { Config } from '../config/settings.ts'
import type { WaitingConsumers } from '../cost/waiting-consumers.ts'
import type { GroupCoordinator } from '../groups/coordinator.ts'
import { firstEndOf, lacksFirstEnds } from '../groups/first-ends.ts'
import { recordsBehind } from '../groups/progress.ts'
import type { TopicProgress, TopicUse } from '../groups/progress.ts'
import type { Logger } from '../logging/logging.ts'
import { topicOfDerivedId } from '../security/derived-clients.ts'
import type { ShareCoordinator } from '../share/coordinator.ts'
import type { Bounds, LogBounds } from '../share/log-bounds.ts'
import { remoteLeaderOf } from '../share/topic-leaders.ts'
import type { ShareCluster } from '../share/topic-leaders.ts'
import type { Origins } from '../topics/describe-configs.ts'
import { withRetention } from '../topics/inherited-configs.ts'
import { logConfigOfTopic } from '../topics/topic-log-config.ts'
import { causeOf } from './cause.ts'
import type { Cause } from './cause.ts'
import { Position, STALL_MS } from './position.ts'
import type { Observation } from './position.ts'
import type { Answer, Question } from './record-times.ts'
import { boundsOfTopics } from './topic-bounds.ts'
import { HISTORY_MS, LagHistory, SAMPLE_EVERY_MS } from './trend.ts'
import type { Rates } from './trend.ts'

/** A measurement is reused for this multiple of the time that it took, but at most for `REUSE_MS_MAX`. */
const REUSE_FACTOR = 10
const REUSE_MS_MAX = 10_000
/** The pause between two samples is at least this multiple of the time that one takes. */
const SAMPLE_FACTOR = 20
const SAMPLE_PAUSE_MS_MAX = 120_000
/** A group that has lost records and has gone on is reported for so long. */
const LOSS_SHOWN_MS = 86_400_000
/** As JSON, so many fit into a string of the protocol. */
const QUESTIONS_PER_REQUEST = 400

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
export type AskLeader = (
  leader: Incarnation | null,
  questions: readonly Question[],
  mayUseStore: boolean,
) => Promise<readonly (Answer | null)[] | null>

export interface Lag {
  readonly group: string
  readonly topic: string
  readonly records: number
  readonly members: number | null
  /** When the group was last seen with a member, or has last committed in the topic, and whether that is within `STALL_MS`. */
  readonly activeMs: number
  readonly isActive: boolean
  /** Whether it has been idle for longer than `offsets.retention.minutes`. */
  readonly isAbandoned: boolean
  /** The largest known age; null if the group is behind, and none is known. */
  readonly seconds: number | null
  /** The partitions whose age is missing or outdated. */
  readonly unmeasured: number
  /** The age in partitions with a commit, as a part of `retention.ms`; null if records do not expire, or the group has left the topic. */
  readonly retentionRatio: number | null
  readonly deletedUnread: number
  /** Whether the group is at a deleted offset, or has lost records within the last day. */
  readonly hasLostRecords: boolean
  readonly cause: Cause | null
  /** The partitions without a commit, if consumers have committed in others. */
  readonly uncommitted: readonly number[]
}

export interface PartitionReport extends Pick<Observation, 'offset' | 'records'> {
  readonly partition: number
  readonly endOffset: number
  readonly seconds: number | null
}

/** One group in one topic, for the API. */
export interface GroupReport extends Rates, Pick<Lag, 'topic' | 'records' | 'deletedUnread' | 'cause'> {
  /** 0 if there is no commit. */
  readonly committedMs: number
  readonly partitions: readonly PartitionReport[]
  readonly points: LagHistory['points']
}

/** How far one group has got in one topic. */
interface Progress {
  readonly groupId: string
  readonly topicId: TopicId
  readonly use: TopicUse
  readonly members: number | null
  readonly changedMs: number
  readonly partitions: readonly (Pick<Observation, 'offset' | 'from' | 'committedMs' | 'member'> & {
    partition: number
    lagIn: (log: Bounds) => number
  })[]
}

interface MeasuredTopic {
  readonly id: TopicId
  readonly name: string
  readonly partitions: number
  readonly retentionMs: number
}

interface Reader {
  readonly group: string
  readonly topic: MeasuredTopic
  readonly members: number | null
  readonly use: TopicUse
  /** When the group was last seen with a member, or has last committed. */
  readonly activeMs: number
  readonly positions: ReadonlyMap<number, Position>
  readonly history: LagHistory
  /** False if a leader has not answered since, because a partial lag would look like progress. */
  isCurrent: boolean
}

export class GroupLags {
  readonly #sources: LagSources
  readonly #ask: AskLeader
  readonly #measuring = new SingleFlight()
  /** By group and topic. */
  readonly #readers = new Map<string, Map<TopicId, Reader>>()
  #lags: readonly Lag[] = []
  #reusedUntilMs = -Infinity

  constructor(sources: LagSources, ask: AskLeader) {
    this.#sources = sources
    this.#ask = ask
  }

  /** Measures the loaded groups at intervals, for their history. That takes no request to the store. */
  keepSampling(scope: Scope, pauseMs = SAMPLE_EVERY_MS): void {
    const { engine, env } = this.#sources
    const sample = async (): Promise<void> => {
      const startedMs = env.clock.monotonic()
      await scope.attempt(
        async () => (await this.#hasActiveGroup()) && (await this.#measure(false)),
        error => this.#failed(error),
      )
      const restMs = Math.min(SAMPLE_PAUSE_MS_MAX, SAMPLE_FACTOR * (env.clock.monotonic() - startedMs))
      this.keepSampling(scope, Math.max(SAMPLE_EVERY_MS, restMs))
    }
    if (!engine.isReadOnly) scope.schedule(pauseMs, () => void sample())
  }

  /** Without one, nothing is sampled, so that idle brokers send each other nothing. */
  async #hasActiveGroup(): Promise<boolean> {
    const { clock } = this.#sources.env
    const [sinceMs, timeSlice] = [clock.now() - STALL_MS, new TimeSlice(clock)]
    const all = [this.#sources.groups.offsets.progress(), shareProgressOf(this.#sources)]
      .values()
      .flatMap<TopicProgress | Progress>(some => some)
    for (const { members, changedMs, partitions } of all) {
      if ((members ?? 0) > 0 || changedMs > sinceMs || partitions.some(({ committedMs }) => (committedMs ?? 0) > sinceMs)) return true
      if (timeSlice.isOver) await timeSlice.next()
    }
    return false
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

  /** Measures one group. If that takes longer than `waitMs`, the previous measurement counts. Empty unless this is its coordinator. */
  async ofGroup(group: string, waitMs: number): Promise<GroupReport[]> {
    const { engine, env, waitingConsumers } = this.#sources
    if (!engine.isReadOnly)
      await within(
        env.clock,
        waitMs,
        this.#measure(true, group).catch((error: unknown) => this.#failed(error)),
      )
    const waiting = waitingConsumers.byGroup()
    return Array.from(
      this.#readers
        .get(group)
        ?.values()
        .filter(({ isCurrent }) => isCurrent) ?? [],
      reader => {
        const { topic, records, deletedUnread, cause, members, isActive } = this.#lagOf(reader, waiting)
        const positions = [...reader.positions.values()]
        const isStopped = members === 0 && (reader.use !== 'self-assigned' || !isActive)
        const isHalted =
          isStopped || reader.use === 'not-subscribed' || (records > 0 && positions.every(one => one.isStuck || !one.isBehind))
        const committedMs = positions.reduce((ms, { seen }) => Math.max(ms, seen.committedMs ?? 0), 0)
        const partitions = positions.map(one => reportOf(one, env.clock.now()))
        return {
          topic,
          records,
          deletedUnread,
          cause,
          committedMs,
          partitions,
          points: reader.history.points,
          ...reader.history.rates(isHalted),
        }
      },
    )
  }

  /** The partitions in which only transaction markers and aborted records are left for a group. */
  async empty(waitMs: number): Promise<(Pick<GroupReport, 'topic' | 'partitions'> & { group: string })[]> {
    await this.current(waitMs)
    return Array.from(this.#readers.values().flatMap(readers => readers.values())).flatMap(({ group, topic, positions }) => {
      const empty = [...positions.values()].filter(({ records, seen }) => records < seen.records)
      return empty.length === 0 ? [] : [{ group, topic: topic.name, partitions: empty.map(one => reportOf(one, 0)) }]
    })
  }

  async #renew(): Promise<void> {
    const { clock } = this.#sources.env
    const startedMs = clock.monotonic()
    this.#lags = (await this.#measureAll().catch((error: unknown) => this.#failed(error))) ?? []
    this.#reusedUntilMs = clock.monotonic() + Math.min(REUSE_MS_MAX, REUSE_FACTOR * (clock.monotonic() - startedMs))
  }

  #failed(error: unknown): undefined {
    this.#sources.log.error({ err: error }, 'the lag of groups could not be measured')
  }

  async #measureAll(): Promise<Lag[]> {
    const { groups, shares, env, waitingConsumers } = this.#sources
    await Promise.all([groups.offsets.loadAll(), shares.loadAll()])
    const readers = await this.#measure(true)
    const [waiting, timeSlice] = [waitingConsumers.byGroup(), new TimeSlice(env.clock)]
    const lags: Lag[] = []
    for (const reader of readers) {
      lags.push(this.#lagOf(reader, waiting))
      if (timeSlice.isOver) await timeSlice.next()
    }
    return lags
  }

  #lagOf({ group, topic, members, use, activeMs, positions: byPartition }: Reader, waiting: ReturnType<WaitingConsumers['byGroup']>): Lag {
    const { env, journal, config } = this.#sources
    const [positions, nowMs] = [[...byPartition.values()], env.clock.now()]
    const idleMs = nowMs - activeMs
    const derivedId = topicOfDerivedId(group)
    const isDerived = derivedId !== null && storedTopic(journal.state, derivedId)?.derivation !== undefined
    const isIgnored = isDerived || use === 'not-subscribed'
    const hasLost = ({ deletedUnread, deletedMs, seen }: Position): boolean =>
      deletedUnread > 0 && (seen.from < seen.logStartOffset || nowMs - deletedMs < LOSS_SHOWN_MS)
    return {
      group,
      topic: topic.name,
      members,
      activeMs,
      isActive: idleMs < STALL_MS,
      isAbandoned: idleMs > config['offsets.retention.minutes'] * 60_000,
      hasLostRecords: !isIgnored && positions.some(hasLost),
      cause: causeOf({ topic: topic.name, members, idleMs, use, isDerived, positions, waiting: waiting.get(group) }, nowMs),
      uncommitted: isIgnored ? [] : uncommittedOf(topic, byPartition),
      ...figuresOf(positions, use === 'not-subscribed' ? -1 : topic.retentionMs, nowMs),
    }
  }

  /** Measures all loaded groups, or one. Returns those topics of the groups whose leaders have all answered. */
  async #measure(mayUseStore: boolean, group?: string): Promise<Reader[]> {
    const sources = this.#sources
    const { clock } = sources.env
    const timeSlice = new TimeSlice(clock)
    const topicIds = new Set<TopicId>()
    const uncommitted: TopicProgress[] = []
    for (const progress of sources.groups.offsets.progress(group)) {
      topicIds.add(progress.topicId)
      if (lacksFirstEnds(progress)) uncommitted.push(progress)
      if (timeSlice.isOver) await timeSlice.next()
    }
    for (const { topicId } of shareProgressOf(sources, group)) topicIds.add(topicId)
    const [bounds] = await Promise.all([
      boundsOfTopics(sources, topicIds, mayUseStore ? 'current' : 'in memory'),
      sources.groups.offsets.noteFirstEnds(uncommitted),
    ])
    const byGroup = await this.#observe(bounds, timeSlice, group)
    const readers = byGroup.flat()
    await this.#askLeaders(readers, mayUseStore, timeSlice)
    for (const ofGroup of byGroup) {
      conclude(ofGroup, clock.now())
      if (timeSlice.isOver) await timeSlice.next()
    }
    return readers
  }

  /** Returns the readers of each group. */
  async #observe(bounds: Pick<LogBounds, 'of'>, timeSlice: TimeSlice, only?: string): Promise<Reader[][]> {
    const topics = new Map<TopicId, MeasuredTopic | null>()
    const found = new Map<string, Set<TopicId>>()
    for (const { groupId: group, topicId, use, members, changedMs, partitions } of progressOf(this.#sources, only)) {
      const [topic, nowMs] = [topics.getOrInsertComputed(topicId, id => topicOf(this.#sources, id)), this.#sources.env.clock.now()]
      if (topic === null) continue
      found.getOrInsert(group, new Set()).add(topicId)
      const readers = this.#readers.getOrInsert(group, new Map())
      const before = readers.get(topicId)
      const logs = partitions.map(({ partition }) => bounds.of(topicId, partition))
      if (logs.includes(null)) {
        if (before !== undefined) before.isCurrent = false
        continue
      }
      const lastMs = partitions.reduce((ms, one) => Math.max(ms, one.committedMs ?? 0), Math.max(changedMs, before?.activeMs ?? 0))
      const activeMs = members === 0 ? lastMs : nowMs
      const restedMs = before?.members === 0 ? activeMs - before.activeMs : 0
      const positions = new Map<number, Position>()
      for (const [at, { partition, lagIn, ...progress }] of partitions.entries()) {
        const { logStartOffset, highWatermark } = logs[at]!
        const seen = { ...progress, records: lagIn(logs[at]!), logStartOffset, highWatermark }
        const position = before?.positions.get(partition) ?? new Position(partition, seen, nowMs)
        position.observe(seen, nowMs)
        position.returnAfter(restedMs, activeMs)
        positions.set(partition, position)
      }
      readers.set(topicId, {
        group,
        topic,
        members,
        use,
        activeMs,
        positions,
        history: before?.history ?? new LagHistory(),
        isCurrent: true,
      })
      if (timeSlice.isOver) await timeSlice.next()
    }
    return (only === undefined ? [...this.#readers.keys()] : [only]).map(group => {
      const readers = this.#readers.get(group) ?? new Map<TopicId, Reader>()
      for (const topicId of readers.keys()) if (found.get(group)?.has(topicId) !== true) readers.delete(topicId)
      if (readers.size === 0) this.#readers.delete(group)
      return [...readers.values()].filter(({ isCurrent }) => isCurrent)
    })
  }

  /** Searches are scarce, so the partitions that have waited longest come first. Among new ones, each group's largest lag does. */
  async #askLeaders(readers: readonly Reader[], mayUseStore: boolean, timeSlice: TimeSlice): Promise<void> {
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
          const seen = some.map(({ position }) => position.seen)
          const answers = await this.#ask(leader, questions, mayUseStore)
          if (answers === null) return
          for (const [i, answer] of answers.entries())
            if (answer !== null) some[i]!.position.learn(answer, seen[i]!, this.#sources.env.clock.now())
          if (timeSlice.isOver) await timeSlice.next()
        }
      }),
    )
  }
}

/** Finds the partitions of a group that are stuck, and adds the lag in each of its topics to the history. */
function conclude(readers: readonly Reader[], nowMs: number): void {
  const all = readers.flatMap(({ positions }) => [...positions.values()])
  // A consumer that keeps crashing is often no member, so the group is judged as it was when it last had one.
  const atMs = readers.reduce(
    (ms, { use, activeMs, members }) => Math.max(ms, use === 'self-assigned' || members !== 0 ? nowMs : activeMs),
    0,
  )
  for (const ofMember of Map.groupBy(all, ({ seen }) => seen.member).values()) Position.judge(ofMember, atMs)
  for (const { positions, history, members, use, activeMs } of readers) {
    const sum = (key: 'records' | 'consumed' | 'arrived'): number => positions.values().reduce((total, one) => total + one[key], 0)
    const movedMs = positions.values().reduce((ms, one) => Math.max(ms, one.movedMs), 0)
    const isWorking = sum('records') > 0 && (members !== 0 || use === 'self-assigned')
    const reading = { atMs: nowMs, records: sum('records'), consumed: sum('consumed'), arrived: sum('arrived'), movedMs, isWorking }
    history.add(reading, nowMs - activeMs > HISTORY_MS)
  }
}

function reportOf(position: Position, nowMs: number): PartitionReport {
  const [{ partition, records, seen }, ageMs] = [position, position.ageMs(nowMs)]
  return { partition, offset: seen.offset, endOffset: seen.highWatermark, records, seconds: ageMs === null ? null : ageMs / 1000 }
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
): Pick<Lag, 'records' | 'seconds' | 'unmeasured' | 'retentionRatio' | 'deletedUnread'> {
  const ageMs = positions.reduce((most, one) => Math.max(most, one.ageMs(nowMs) ?? 0), 0)
  const committed = positions.filter(({ seen }) => seen.offset !== null)
  const retainedMs = committed.reduce((most, one) => Math.max(most, (one.ageMs(nowMs) ?? 0) - one.lateMs), 0)
  const isKnown = ageMs > 0 || positions.every(one => one.ageMs(nowMs) !== null)
  return {
    records: positions.reduce((sum, { records }) => sum + records, 0),
    seconds: isKnown ? ageMs / 1000 : null,
    unmeasured: positions.filter(one => one.searchFrom !== null || one.ageMs(nowMs) === null).length,
    retentionRatio: isKnown && retentionMs > 0 ? retainedMs / retentionMs : null,
    deletedUnread: positions.reduce((sum, one) => sum + one.deletedUnread, 0),
  }
}

function topicOf(sources: LagSources, id: TopicId): MeasuredTopic | null {
  const topic = sources.topics.byId(id)
  if (topic === null) return null
  const { retention } = logConfigOfTopic(withRetention(topic, sources), sources.config)
  return { id, name: topic.name, partitions: topic.partitions, retentionMs: isAttached(topic) ? -1 : (retention?.ms ?? -1) }
}

/** A partition without a commit is left out if it is not known which of its records wait for the group. */
function* progressOf(sources: LagSources, only?: string): Generator<Progress, void> {
  for (const { firstEnds, ...progress } of sources.groups.offsets.progress(only)) {
    const partitions = progress.partitions.flatMap(one => {
      const from = one.offset ?? firstEndOf(firstEnds, progress.topicId, one.partition)
      return from === null ? [] : [{ ...one, from, lagIn: (log: Bounds) => recordsBehind(from, log) }]
    })
    if (partitions.length > 0) yield { ...progress, partitions }
  }
  yield* shareProgressOf(sources, only)
}

function* shareProgressOf({ groups, shares }: LagSources, only?: string): Generator<Progress, void> {
  for (const [groupId, ofGroup] of shares.groups()) {
    if (groupId !== (only ?? groupId)) continue
    const members = groups.offsets.memberCountOf(groupId)
    for (const [topicId, ofTopic] of Map.groupBy(ofGroup.values(), ({ key }) => key.topicId)) {
      const partitions = ofTopic.map(({ key, deliveries }) => ({
        partition: key.partition,
        offset: deliveries.startOffset,
        from: deliveries.startOffset,
        committedMs: null,
        member: null,
        lagIn: (log: Bounds) => deliveries.lag(log.highWatermark) - deliveries.lag(log.logStartOffset),
      }))
      const changedMs = ofTopic.reduce((ms, one) => Math.max(ms, one.changedMs), 0)
      yield { groupId, topicId, use: 'unknown', members, changedMs, partitions }
    }
  }
}
