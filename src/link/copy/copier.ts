/**
 * Copies the partitions of a link's mirrors that this broker leads. It looks up their leaders at the source, runs one fetcher for each
 * source broker, and handles failed fetches.
 */
import { KafkaError } from '../../../protocol/errors.ts'
import { isMirror } from '../../../storage/journal/links.ts'
import type { MirrorCause } from '../../../storage/journal/links.ts'
import { shardIdsOf } from '../../../storage/journal/shards.ts'
import { skipTo } from '../../../storage/link/copy.ts'
import { lastRecordOf } from '../../../storage/link/last-record.ts'
import { UnreadableError } from '../../../storage/link/source-batches.ts'
import type { StoredPartitionLog } from '../../../storage/partition/log.ts'
import { Slots } from '../../../storage/tasks/slots.ts'
import { SliceQueue } from '../../../storage/tasks/time-slices.ts'
import type { Offset } from '../../../storage/types.ts'
import { MirrorEnds } from '../../fetch/told-ends.ts'
import { RateLimiter } from '../../logging/logging.ts'
import { WorkLoop } from '../../../storage/tasks/work-loop.ts'
import { isRepartitionTopic } from '../applications.ts'
import { mirrorSet, mirrorsAmong, topicsOfLink } from '../mirror-changes.ts'
import type { LinkContext } from '../parts.ts'
import type { PartitionReport } from '../reports.ts'
import { SourceError, refusalText } from '../source/source-error.ts'
import type { SourceTopic } from '../source/source.ts'
import { Fetcher } from './fetcher.ts'
import type { FetcherOwner } from './fetcher.ts'
import { Followers, isAtFollower } from './followers.ts'
import { MirrorPartition } from './mirror-partition.ts'
import type { Route, Stretch } from './mirror-partition.ts'
import { Pace } from './pace.ts'
import { storeEpochs } from './source-epochs.ts'
import { uncomparedReason } from './uncompared.ts'

/** Minimum time between two rounds, so that changes in quick succession are handled together. */
const ROUND_MS_MIN = 20
/** The source's leader epochs that change within this time share an entry of the journal. */
const EPOCHS_MS = 50
/** Limit of concurrent searches for a partition's last record. Each may read from a table. */
const SEARCHES_MAX = 8

export class Copier implements FetcherOwner {
  readonly pace: Pace
  readonly followers: Followers
  readonly sliceQueue: SliceQueue
  changes = 0
  readonly #context: LinkContext
  #partitions = new Map<StoredPartitionLog, MirrorPartition>()
  readonly #fetchers = new Map<number, Fetcher>()
  readonly #loop: WorkLoop
  readonly #epochLoop: WorkLoop
  readonly #searches = new Slots(SEARCHES_MAX)
  readonly #logLimiter: RateLimiter
  #isStale = true

  constructor(context: LinkContext) {
    const { env, scope } = context
    this.#context = context
    this.#loop = new WorkLoop(env.clock, scope, context.log)
    this.#logLimiter = new RateLimiter(env.clock)
    this.pace = new Pace(env.clock)
    this.sliceQueue = new SliceQueue(env.clock)
    this.followers = new Followers(
      context,
      () => this.#partitions.values(),
      partition => this.failed(partition, null),
    )
    this.#loop.start(ROUND_MS_MIN, () => this.#round())
    this.#epochLoop = new WorkLoop(env.clock, scope, context.log)
    this.#epochLoop.start(EPOCHS_MS, () => storeEpochs(context, [...this.#partitions.values()]))
  }

  changed(): void {
    this.#isStale = true
    this.changes++
    this.#loop.wake()
  }

  partitionOf(log: StoredPartitionLog): MirrorPartition | undefined {
    if (!this.#partitions.has(log)) this.#follow()
    return this.#partitions.get(log)
  }

  report(): PartitionReport[] {
    const { env, journal } = this.#context
    this.#follow()
    return Array.from(this.#partitions.values(), ({ shard, log, sourceEnd, sourceStable, supervisor, writers }) => ({
      topicId: shard.topicId,
      partition: log.partition,
      end: log.highWatermark,
      sourceEnd: sourceEnd === null ? null : MirrorEnds.of(log).highWatermark,
      sourceStable,
      problem: supervisor.trouble,
      ...writers.seen(env.clock.now()),
      heldFor: (writers.open === 0 && journal.state.topics.get(shard.topicId)?.mirror?.attempt) || null,
    }))
  }

  /** Whether a partition should be fetched, according to the journal's current state. */
  isCopying({ shard, log }: MirrorPartition): boolean {
    const state = this.#context.journal.state.topics.get(shard.topicId)?.mirror?.state
    return (state === 'copying' || state === 'promoting') && log.takesCopies && !this.#context.link().paused
  }

  /** Records a failure. The partition is tried again after a pause, with new metadata. */
  failed(partition: MirrorPartition, problem: string | null): void {
    const { log } = this.#context
    if (problem !== null && isAtFollower(partition.stretch)) this.followers.failed()
    partition.stretch = null
    this.changes++
    partition.supervisor.failed(problem)
    this.#loop.wake()
    if (problem === null || partition.supervisor.trouble === null) return
    const admitted = this.#logLimiter.admit('failed')
    if (admitted !== null)
      log.warn({ topic: partition.shard.name, reason: problem, ...admitted }, 'a link cannot copy a topic, and tries again')
  }

  storeEpochs(): void {
    this.#epochLoop.wake()
  }

  redirect(stretch: Stretch, brokerId: number): void {
    this.changes++
    this.#fetch({ ...stretch, brokerId })
  }

  /**
   * Stops the mirror of the partition's whole topic. If the journal append fails, the next fetch attempt finds the same reason and calls
   * this again.
   */
  stop(partition: MirrorPartition, cause: MirrorCause, why: string): void {
    const { journal, scope, log } = this.#context
    const reason = `partition ${partition.log.partition}: ${why}`
    this.failed(partition, reason)
    const { topicId, name: topic } = partition.shard
    const append = async (): Promise<void> => {
      const outcome = await journal.append(
        state =>
          mirrorsAmong(state, [topicId]).flatMap(one =>
            one.mirror.state === 'stopped' ? [] : [mirrorSet(one, { state: 'stopped', reason, cause })],
          ),
        { signal: scope.signal },
      )
      if (outcome.kind === 'appended' && outcome.changes.length > 0)
        log.error({ topic, reason, advice: 'Run bayou link status.' }, 'a mirror has stopped')
    }
    void scope.attempt(append, err => log.warn({ err }, 'a background task failed and will be tried again'))
  }

  /** Advances the mirror's log start offset to the source's, but not beyond the mirror's end. */
  followStart(partition: MirrorPartition): void {
    const { engine, scope } = this.#context
    const { log, shard } = partition
    const below = Math.min(partition.sourceStart, log.logEndOffset)
    if (below <= log.logStartOffset || partition.isMovingStart) return
    partition.isMovingStart = true
    const move = async (): Promise<void> => {
      const isMoved =
        (await durable(log, below)) && (await engine.deleteRecords(shard.topicId, log.partition, below, true)).kind === 'deleted'
      partition.isMovingStart = false
      if (isMoved) this.followStart(partition)
    }
    void scope.attempt(move, error => {
      partition.isMovingStart = false
      this.failed(partition, String(error))
    })
  }

  /**
   * Looks up the source leaders of the waiting partitions that are due, and starts fetching them. Returns the time until the next one is
   * due.
   */
  async #round(): Promise<number> {
    const { scope, log } = this.#context
    this.#follow()
    const due = this.#waiting().filter(({ supervisor }) => supervisor.isDue)
    if (due.length > 0) {
      await this.#route(due).catch((error: unknown) => {
        if (scope.isClosed) return
        if (!(error instanceof SourceError)) log.error({ err: error }, 'a bug: a round of a link has failed')
        for (const partition of due) if (partition.stretch === null) this.failed(partition, (error as Error).message)
      })
    }
    return this.#waiting().reduce((ms, { supervisor }) => Math.min(ms, supervisor.pauseMs), Infinity)
  }

  /** Brings the partitions in line with the journal and with what this broker leads. */
  #follow(): void {
    if (!this.#isStale) return
    this.#isStale = false
    const { engine, journal, env, link } = this.#context
    const shardIds = topicsOfLink(journal.state, link().name).filter(isMirror).flatMap(shardIdsOf)
    const before = this.#partitions
    this.#partitions = new Map()
    for (const shard of shardIds.flatMap(id => engine.shard(id) ?? [])) {
      for (let number = shard.partitions.first; number < shard.partitions.end; number++) {
        const log = shard.partition(number)!
        if (log.takesCopies) this.#partitions.set(log, before.get(log) ?? new MirrorPartition(shard, log, env))
      }
    }
    for (const partition of before.values()) {
      if (this.isCopying(partition)) continue
      partition.stretch = null
      this.changes++
      partition.supervisor.progressed()
    }
    const leaders = new Set(shardIds.map(id => journal.state.leaders.get(id)?.leader))
    this.pace.bytesPerSecond = (link().maxBytesPerSecond ?? Infinity) / Math.max(1, leaders.size)
  }

  /** The partitions that lack a fetcher, or a route (their leader at the source) for forwarding the requests of their producers. */
  #waiting(): MirrorPartition[] {
    const { forward } = this.#context.link()
    return [...this.#partitions.values()].filter(one => (this.isCopying(one) ? one.stretch === null : forward && one.route === null))
  }

  /** Looks up the source leaders of these partitions and starts fetching them. Rejects with SourceError. */
  async #route(due: readonly MirrorPartition[]): Promise<void> {
    const { source, scope } = this.#context
    const { topics } = await source.metadata([...new Set(due.map(({ shard }) => shard.name))])
    for (const partition of due) partition.route = this.#routeOf(partition, topics.get(partition.shard.name))
    const outside = due.filter(({ route, isOutOfRange }) => route !== null && isOutOfRange)
    const asked = [...new Set(outside.map(({ shard }) => topics.get(shard.name)!))]
    const [starts, ends] = await Promise.all([source.offsets(asked, 'start'), source.offsets(asked, 'end')])
    for (const partition of outside) {
      const [start, end] = [starts.get(partition.shard.name)!, ends.get(partition.shard.name)!]
      if (start instanceof SourceError) this.failed(partition, start.message)
      else if (end instanceof SourceError) this.failed(partition, end.message)
      else if (this.isCopying(partition)) await this.#enterRange(partition, start[partition.log.partition]!, end[partition.log.partition]!)
    }
    await Promise.all(due.map(partition => this.#searches.run(() => this.#begin(partition), scope.signal)))
  }

  #routeOf(partition: MirrorPartition, found: SourceTopic | undefined): Route | null {
    const { name, record } = partition.shard
    const sourceId = record.mirror?.sourceId
    const place = found?.partitions[partition.log.partition]
    if (found === undefined || found.errorCode === KafkaError.UNKNOWN_TOPIC_OR_PARTITION)
      this.failed(partition, `the topic ${name} no longer exists at the source`)
    else if (found.errorCode !== KafkaError.NONE) this.failed(partition, refusalText(found.errorCode, 'DESCRIBE', `the topic ${name}`))
    else if (sourceId !== undefined && (found.id ?? sourceId) !== sourceId)
      this.stop(partition, 'diverged', `the topic was deleted and made again at the source: its id is ${found.id}, and was ${sourceId}`)
    else if (place === undefined || place.leaderId < 0)
      this.failed(partition, `partition ${partition.log.partition} has no leader at the source`)
    else return { leaderId: place.leaderId, leaderEpoch: place.leaderEpoch, topicId: found.id }
    return null
  }

  /**
   * Handles a fetch offset that is out of range at the source: skips to the source's start if that is allowed, or else stops the mirror.
   * `start` and `end` are the source's offsets.
   */
  async #enterRange(partition: MirrorPartition, start: Offset, end: Offset): Promise<void> {
    const { log, shard, searched } = partition
    // The mirror also deletes the records below the source's start. So a last record that can no longer be compared matters only if a table
    // keeps its row.
    const last = searched?.end === log.logEndOffset && start <= searched.end && searched.end <= end ? searched.last : null
    const isGone = last !== null && last.offset < start && partition.keepsRows
    const uncompared = isGone ? await uncomparedReason(this.#context, partition, last.offset) : null
    if (!this.isCopying(partition)) return
    if (uncompared !== null) return this.stop(partition, 'uncompared', uncompared)
    const position = log.logEndOffset
    partition.isOutOfRange = false
    if (position > end)
      return this.stop(
        partition,
        'diverged',
        `the source has lost records that were copied: it ends at ${end}, and the mirror at ${position}`,
      )
    if (position < start && start > skippableBelow(partition))
      return this.stop(
        partition,
        'missing-records',
        `the source has deleted the offsets ${position} to ${start - 1} before they were copied`,
      )
    try {
      skipTo(log, start)
    } catch (error) {
      if (!(error instanceof UnreadableError)) throw error
      return this.stop(partition, 'missing-records', error.message)
    }
    if (position > 0 && position < start) {
      const fields = { topic: shard.name, partition: log.partition, from: position, below: start }
      this.#context.log.warn(fields, 'a mirror begins later, because the source has deleted old records before they were copied')
    }
    partition.sourceStart = start
    partition.supervisor.progressed()
    this.followStart(partition)
  }

  /** Adds a partition to the fetcher for its route. */
  async #begin(partition: MirrorPartition): Promise<void> {
    const { log, route } = partition
    if (route === null || !partition.supervisor.isDue) return
    if (!this.isCopying(partition)) return partition.supervisor.progressed()
    const end = log.logEndOffset
    if (end > partition.sourceStart && partition.searched?.end !== end) {
      const last = (await durable(log, end)) ? await lastRecordOf(log, this.#context.engine.recordJobs) : 'unavailable'
      if (last === 'unavailable') return this.failed(partition, 'the last record of the mirror cannot be read from the store')
      partition.searched = { end, last }
    }
    if (partition.route !== route || log.logEndOffset !== end) return
    const last = partition.searched?.end === end ? partition.searched.last : null
    const unconfirmed = last !== null && last.offset >= partition.sourceStart ? last : null
    this.#fetch({ partition, route, brokerId: route.leaderId, unconfirmed })
  }

  #fetch(stretch: Stretch): void {
    const { partition, brokerId } = stretch
    partition.stretch = stretch
    this.#fetchers.getOrInsertComputed(brokerId, () => new Fetcher(this.#context, brokerId, this)).add(stretch)
  }
}

/**
 * Returns the offset up to which the mirror may skip records that the source has deleted. History that expires while it is copied may be
 * skipped: the result is the same as if the mirror had been created later. But a table that outlives the retention would get a gap between
 * its rows. Without a retention, records are deleted only on purpose, for example by an application that has read them.
 */
function skippableBelow(partition: MirrorPartition): Offset {
  const [{ record }, { log }] = [partition.shard, partition]
  const isPurged = record.configs['retention.ms'] === '-1' && (record.configs['retention.bytes'] ?? '-1') === '-1'
  if (isRepartitionTopic(record.name) || (isPurged && !partition.keepsRows)) return Infinity
  const history = partition.keepsRows && log.logEndOffset > 0 ? undefined : record.mirror?.history
  return Math.max(partition.skipBelow, history?.[log.partition] ?? 0)
}

/** Resolves to whether everything below the offset has become durable. */
function durable(log: StoredPartitionLog, below: Offset): Promise<boolean> {
  return new Promise(resolve => log.whenDurable(below - 1, outcome => resolve(outcome === 'durable')))
}
