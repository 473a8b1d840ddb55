/**
 * Committed offsets: OffsetCommit, TxnOffsetCommit, OffsetFetch and OffsetDelete, and the markers of transactions that have offsets. Finds
 * the partition of the group, checks topics and members, and answers in the terms of the protocol.
 */
import { KafkaError } from '../../protocol/errors.ts'
import { ZERO_UUID } from '../../protocol/schema/field.ts'
import type { Clock } from '../../storage/env.ts'
import type { TransactionMarker } from '../../storage/partition/types.ts'
import { TimeSlice } from '../../storage/tasks/time-slices.ts'
import type { TopicId } from '../../storage/types.ts'
import { COMMIT_DURABILITY } from '../config/group-settings.ts'
import type { PartitionLag } from '../cost/waiting-consumers.ts'
import type { Owner } from '../quotas/shares.ts'
import { CONSUMER_PROTOCOL_TYPE } from './classic/consumer-protocol.ts'
import { admitCommit, admitTransactionalCommit } from './classic/group.ts'
import { subscribedTopicsOf } from './classic/subscription.ts'
import { admitConsumerFetch, subscribesTo } from './consumer/consumer-group.ts'
import { isFree, memberCountOf } from './group-entry.ts'
import type { GroupEntry } from './group-entry.ts'
import type { GroupPartitions } from './group-partitions.ts'
import { REWRITE_SHARE, belongsTo } from './offset-table.ts'
import type { PendingOffsets } from './pending-offsets.ts'
import type { GroupCoordinatorOptions, GroupMetrics, LeadershipCheck, TopicIndex } from './ports.ts'
import { firstEndOf, noteFirstEnds } from './first-ends.ts'
import { progressOf, recordsBehind } from './progress.ts'
import type { TopicProgress } from './progress.ts'
import type { Producer } from './record-log.ts'
import type { CommittedOffset, OffsetCommit } from './records.ts'
import type { GroupPartition } from './partition.ts'
import { resumeWithinLogs } from './undone-offsets.ts'
import type { InheritedOffset } from './undone-offsets.ts'

export interface CommitRequest {
  readonly groupId: string
  readonly memberId: string
  readonly instanceId: string | null
  /** -1 for a commit from outside of the group's membership. */
  readonly generation: number
  /** True from OffsetCommit v9 and TxnOffsetCommit v6 on: the client knows the errors for unknown groups and old member epochs. */
  readonly namesUnknownGroup: boolean
  /** Set by OffsetCommit v2 to v4; -1 stands for the broker's retention time. */
  readonly retentionMs: number
  readonly owner?: Owner
  readonly topics: readonly CommitTopic[]
}

export type TransactionalCommitRequest = CommitRequest & Producer

export interface CommitTopic {
  /** Either the name or, from v10 on, the id; the other one is empty or the zero UUID. */
  readonly name: string
  readonly topicId: TopicId
  readonly partitions: readonly {
    readonly partitionIndex: number
    readonly committedOffset: number
    readonly committedLeaderEpoch: number
    readonly committedMetadata: string | null
  }[]
}

export interface CommitTopicReply {
  readonly name: string
  readonly topicId: TopicId
  readonly partitions: readonly { readonly partitionIndex: number; readonly errorCode: number }[]
}

export interface FetchTopic {
  readonly name: string
  readonly topicId: TopicId
  readonly partitionIndexes: readonly number[]
}

export interface FetchReply {
  readonly errorCode: number
  readonly topics: readonly FetchTopicReply[]
}

export interface FetchTopicReply {
  readonly name: string
  readonly topicId: TopicId
  readonly partitions: readonly FetchPartitionReply[]
}

export interface FetchPartitionReply {
  readonly partitionIndex: number
  /** -1 when nothing is committed. */
  readonly committedOffset: number
  readonly committedLeaderEpoch: number
  readonly metadata: string
  readonly errorCode: number
}

/** An offset that a group has committed at the source of a link. */
export interface CopiedOffset {
  readonly topic: string
  readonly partition: number
  /** -1 if the source has none. */
  readonly offset: number
  readonly metadata: string
  /** When the link saw this offset replace another one at the source, in Unix milliseconds; 0 if it is the first that the link saw. */
  readonly movedMs: number
}

/** The leader epoch that marks a copied offset. Clients get no epoch for such an offset, because the source's epochs mean nothing here. */
const COPIED_EPOCH = -0x8000_0000
/**
 * The shortest default offset retention of Kafka. If a copy is older than this, the source may have let its offset expire because the group
 * has moved here, so a missing offset at the source need not mean a deletion.
 */
const SOURCE_RETENTION_MS = 24 * 3_600_000

export interface OffsetRequestsOptions extends Pick<GroupCoordinatorOptions, 'log' | 'groupConfig' | 'logs'> {
  readonly clock: Clock
  readonly topics: TopicIndex
  /** Longer metadata of an offset is refused. */
  readonly metadataMax: number
  readonly retentionMs: number
  readonly leadership: LeadershipCheck | null
  readonly metrics: GroupMetrics
}

export class OffsetRequests {
  readonly #loadedPartitions: GroupPartitions
  readonly #options: OffsetRequestsOptions

  constructor(loadedPartitions: GroupPartitions, options: OffsetRequestsOptions) {
    this.#loadedPartitions = loadedPartitions
    this.#options = options
  }

  /** Whether the commits of a group may be answered before they are durable (ADR 7). */
  isBuffered(groupId: string): boolean {
    return this.#options.groupConfig(groupId, COMMIT_DURABILITY) === 'buffered'
  }

  /**
   * Resolves when the offsets are durable or buffered. Partitions that do not exist are refused one by one; all others succeed or fail
   * together.
   */
  commit(request: CommitRequest): Promise<CommitTopicReply[]> {
    return this.#commit(request, commits => this.#commitTo(request, commits))
  }

  /**
   * Commits offsets that become visible when their transaction commits (TxnOffsetCommit). The caller has asked the transaction coordinator.
   * If the group's partition of `__consumer_offsets` is loaded, the offsets are already queued for its log when this call returns.
   */
  commitTransactional(request: TransactionalCommitRequest): Promise<CommitTopicReply[]> {
    return this.#commit(request, async commits => {
      return request.groupId === '' ? KafkaError.INVALID_GROUP_ID : this.#commitTransactionalTo(request, commits)
    })
  }

  /**
   * Appends the marker of a transaction behind everything written to that partition of `__consumer_offsets`: before this returns if the
   * partition is loaded (`appended`), otherwise after loading it. `done` resolves with an error code when the marker is durable and the
   * pending offsets are taken over or dropped. After an error there is no marker in the log.
   */
  endTransaction(partition: number, marker: TransactionMarker): { readonly appended: boolean; readonly done: Promise<number> } {
    let appended = false
    const done = this.#loadedPartitions.run(partition, statePartition => {
      return new Promise<number>(resolve => {
        appended = statePartition.endTransaction(marker, resolve)
      })
    })
    return { appended, done }
  }

  /**
   * Returns the committed offsets of these partitions, or of all partitions if `topics` is null. A group that does not exist has none,
   * which is no error. `requireStable` waits for commits that are being written, and returns UNSTABLE_OFFSET_COMMIT for partitions with an
   * offset in an open transaction (KIP-447). A member of the consumer protocol is refused if `memberEpoch` is not its epoch.
   */
  async fetch(
    groupId: string,
    topics: readonly FetchTopic[] | null,
    requireStable: boolean,
    member: { readonly memberId: string | null; readonly memberEpoch: number; readonly isOwn?: boolean } = {
      memberId: null,
      memberEpoch: -1,
    },
  ): Promise<FetchReply> {
    if (!this.#loadedPartitions.mayHave(groupId)) {
      return { errorCode: KafkaError.NONE, topics: topics === null ? [] : await this.#someOffsets(undefined, topics, null) }
    }
    const found = await this.#loadedPartitions.of(groupId)
    if (found.kind === 'unavailable') return { errorCode: found.errorCode, topics: [] }
    const { statePartition } = found
    const moving = statePartition.placeOffsets(groupId)
    if (requireStable || moving !== null || statePartition.hasBuffered(groupId)) {
      let errorCode = moving === null ? KafkaError.NONE : await moving
      if (errorCode === KafkaError.NONE)
        errorCode = await (statePartition.placeOffsets(groupId) ?? new Promise<number>(done => statePartition.barrier(done)))
      // The store is slow or unavailable, but this broker is still the coordinator.
      if (errorCode === KafkaError.COORDINATOR_NOT_AVAILABLE) return { errorCode: KafkaError.COORDINATOR_LOAD_IN_PROGRESS, topics: [] }
      if (errorCode !== KafkaError.NONE) return { errorCode: KafkaError.NOT_COORDINATOR, topics: [] }
    }
    if (statePartition.isClosed) return { errorCode: KafkaError.NOT_COORDINATOR, topics: [] }
    const entry = statePartition.get(groupId)
    const consumer = entry?.consumer ?? null
    const refusal = consumer === null ? KafkaError.NONE : admitConsumerFetch(consumer, member.memberId, member.memberEpoch)
    if (refusal !== KafkaError.NONE) return { errorCode: refusal, topics: [] }
    const pending = requireStable ? statePartition.pending : null
    if (topics === null) return { errorCode: KafkaError.NONE, topics: this.#allOffsets(entry, pending) }
    const inherited: InheritedOffset[] | undefined = entry !== undefined && !isFree(entry) && this.isBuffered(groupId) ? [] : undefined
    const replies = await this.#someOffsets(entry, topics, pending, inherited)
    if (inherited !== undefined && !(await resumeWithinLogs(groupId, inherited, this.#options)))
      return { errorCode: KafkaError.COORDINATOR_LOAD_IN_PROGRESS, topics: [] }
    if (entry === undefined || member.isOwn !== true) return { errorCode: KafkaError.NONE, topics: replies }
    return { errorCode: KafkaError.NONE, topics: replies.map(topic => this.#withFirstEnds(entry, topic)) }
  }

  /** Only for the HTTP API and the command line: the metadata of a partition without a commit is the offset from which its lag counts. */
  #withFirstEnds({ firstEnds }: GroupEntry, topic: FetchTopicReply): FetchTopicReply {
    const topicId = this.#resolve(topic)?.id
    const told = (one: FetchPartitionReply): FetchPartitionReply =>
      one.committedOffset >= 0 ? one : { ...one, metadata: String((topicId && firstEndOf(firstEnds, topicId, one.partitionIndex)) ?? '') }
    return { ...topic, partitions: topic.partitions.map(told) }
  }

  /**
   * Deletes committed offsets (KIP-496), except those of topics that a consumer group with members subscribes to. Offsets that do not exist
   * are no error. The result has an error code for the request, and one for each partition of topics that exist.
   */
  async delete(
    groupId: string,
    topics: readonly { readonly name: string; readonly partitionIndexes: readonly number[] }[],
  ): Promise<{ errorCode: number; topics: { name: string; partitions: { partitionIndex: number; errorCode: number }[] }[] }> {
    if (!this.#loadedPartitions.mayHave(groupId)) return { errorCode: KafkaError.GROUP_ID_NOT_FOUND, topics: [] }
    const found = await this.#loadedPartitions.of(groupId)
    if (found.kind === 'unavailable') return { errorCode: found.errorCode, topics: [] }
    const { statePartition } = found
    const entry = statePartition.get(groupId)
    if (entry === undefined || entry.group.phase === 'Dead' || entry.managed?.type === 'share')
      return { errorCode: KafkaError.GROUP_ID_NOT_FOUND, topics: [] }
    const { group, consumer } = entry
    const live = group.phase !== 'Empty'
    if (live && group.protocolType !== CONSUMER_PROTOCOL_TYPE) return { errorCode: KafkaError.NON_EMPTY_GROUP, topics: [] }
    // Unreadable subscriptions may name any topic.
    const named = live ? subscribedTopicsOf(group) : new Set<string>()
    const subscribed = (topic: string): boolean =>
      named === null ||
      named.has(topic) ||
      entry.managed?.subscribesTo(topic) === true ||
      (consumer !== null && subscribesTo(consumer, topic))
    const places: { topic: string; partition: number }[] = []
    const results = topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map(partitionIndex => {
        const partitions = this.#options.topics.resolve(name)?.partitions ?? 0
        if (!(partitionIndex >= 0 && partitionIndex < partitions))
          return { partitionIndex, errorCode: KafkaError.UNKNOWN_TOPIC_OR_PARTITION }
        if (subscribed(name)) return { partitionIndex, errorCode: KafkaError.GROUP_SUBSCRIBED_TO_TOPIC }
        const committed = entry.offsets.get(name, partitionIndex) !== undefined
        if (committed || statePartition.pending.has(groupId, name, partitionIndex)) places.push({ topic: name, partition: partitionIndex })
        return { partitionIndex, errorCode: KafkaError.NONE }
      }),
    }))
    if (places.length === 0) return { errorCode: KafkaError.NONE, topics: results }
    const errorCode = await new Promise<number>(done => statePartition.remove(entry, places, false, done))
    return { errorCode, topics: errorCode === KafkaError.NONE ? results : [] }
  }

  /**
   * Stores offsets from the source of a link, and returns an error code. An offset that the group has committed here stays, unless the
   * group has gone back to the source and passed it. While the group has members here, offsets are stored only if `isAsked`, which means
   * that a consumer is about to begin with these partitions. A copied offset that the source no longer has is deleted, unless the group has
   * committed anything here.
   */
  copy(groupId: string, offsets: readonly CopiedOffset[], isAsked: boolean): Promise<number> {
    const { clock, topics, metadataMax } = this.#options
    return this.#loadedPartitions.run(this.#loadedPartitions.partitionOf(groupId), async statePartition => {
      const entry = statePartition.get(groupId)
      if (entry?.managed?.type === 'share' || (!isAsked && (entry?.group.phase ?? 'Empty') !== 'Empty')) return KafkaError.NONE
      const gone =
        entry === undefined
          ? []
          : deletedAtSource(entry, offsets, clock.now()).filter(one => !statePartition.pending.has(groupId, one.topic, one.partition))
      const deleted = gone.length === 0 ? KafkaError.NONE : new Promise<number>(done => statePartition.remove(entry!, gone, false, done))
      const commits = offsets.flatMap(({ topic, partition, offset, metadata, movedMs }): OffsetCommit[] => {
        if (offset < 0) return []
        const found = topics.resolve(topic)
        if (found === undefined || partition < 0 || partition >= found.partitions || statePartition.pending.has(groupId, topic, partition))
          return []
        const here = entry?.offsets.get(topic, partition)
        if (here !== undefined && belongsTo(here, found.id)) {
          if (here.leaderEpoch === COPIED_EPOCH ? here.offset === offset : movedMs <= here.commitTimestampMs || offset <= here.offset)
            return []
        }
        const times = { commitTimestampMs: clock.now(), expireTimestampMs: -1 }
        const kept = metadata.length > metadataMax ? '' : metadata
        return [{ topic, partition, value: { offset, leaderEpoch: COPIED_EPOCH, metadata: kept, ...times, topicId: found.id } }]
      })
      if (commits.length === 0) return deleted
      if (!statePartition.admitsOffsets(groupId, commits)) return KafkaError.INVALID_COMMIT_OFFSET_SIZE
      return (await new Promise<number>(done => statePartition.commit(groupId, commits, done))) || deleted
    })
  }

  /** Lowers the copied offsets in a topic to `ends`, for the groups of one partition of `__consumer_offsets`. Returns an error code. */
  limitCopies(offsetsPartition: number, topic: string, ends: readonly number[]): Promise<number> {
    const limit = (statePartition: GroupPartition): Promise<number>[] =>
      [...statePartition.entries()].flatMap(({ group, offsets }) => {
        const commits = Array.from(offsets.of(topic)).flatMap(([partition, value]): OffsetCommit[] => {
          const offset = ends[partition] ?? Infinity
          return value.leaderEpoch === COPIED_EPOCH && value.offset > offset ? [{ topic, partition, value: { ...value, offset } }] : []
        })
        return commits.length === 0 ? [] : [new Promise<number>(done => statePartition.commit(group.id, commits, done))]
      })
    return this.#loadedPartitions.run(
      offsetsPartition,
      async statePartition => (await Promise.all(limit(statePartition))).find(code => code !== KafkaError.NONE) ?? KafkaError.NONE,
    )
  }

  /** Whether a partition of `__consumer_offsets` is loaded. If not, and this broker serves it, loading begins. */
  isLoaded(partition: number): boolean {
    return this.#loadedPartitions.isLoaded(partition)
  }

  /** Waits a short time until a partition of `__consumer_offsets` is loaded, and returns an error code. */
  load(partition: number): Promise<number> {
    return this.#loadedPartitions.run(partition, async () => KafkaError.NONE)
  }

  /** The partition of `__consumer_offsets` that a group's offsets go to. */
  partitionOf(groupId: string): number {
    return this.#loadedPartitions.partitionOf(groupId)
  }

  /** Calls `write` with the offsets of partitions that exist. `write` resolves with an error code. */
  async #commit(request: CommitRequest, write: (commits: readonly OffsetCommit[]) => Promise<number>): Promise<CommitTopicReply[]> {
    const { clock, metadataMax } = this.#options
    const nowMs = clock.now()
    const expireTimestampMs = request.retentionMs === -1 ? -1 : nowMs + request.retentionMs
    // A partition that is named twice is committed once, with the last offset.
    const commits = new Map<string, OffsetCommit>()
    let known = 0
    const verdicts = request.topics.map(topic => {
      const found = this.#resolve(topic)
      const unknown = topic.name === '' ? KafkaError.UNKNOWN_TOPIC_ID : KafkaError.UNKNOWN_TOPIC_OR_PARTITION
      return topic.partitions.map((partition): number => {
        if (found === undefined) return unknown
        if (!(partition.partitionIndex >= 0 && partition.partitionIndex < found.partitions)) return KafkaError.UNKNOWN_TOPIC_OR_PARTITION
        known++
        const metadata = partition.committedMetadata ?? ''
        if (metadata.length > metadataMax) return KafkaError.OFFSET_METADATA_TOO_LARGE
        const value: CommittedOffset = {
          offset: partition.committedOffset,
          leaderEpoch: partition.committedLeaderEpoch,
          metadata,
          commitTimestampMs: nowMs,
          expireTimestampMs,
          topicId: found.id,
          isOwn: true,
        }
        commits.set(`${partition.partitionIndex}/${found.name}`, { topic: found.name, partition: partition.partitionIndex, value })
        return KafkaError.NONE
      })
    })
    // If no requested partition exists, the group is not consulted.
    const errorCode = known === 0 ? KafkaError.NONE : await write([...commits.values()])
    const { NONE, OFFSET_METADATA_TOO_LARGE } = KafkaError
    const valid = (code: number): boolean => code === NONE || code === OFFSET_METADATA_TOO_LARGE
    return request.topics.map((topic, i) => ({
      name: topic.name,
      topicId: topic.topicId,
      partitions: topic.partitions.map(({ partitionIndex }, j) => {
        const verdict = verdicts[i]?.[j] ?? KafkaError.UNKNOWN_SERVER_ERROR
        return { partitionIndex, errorCode: errorCode !== NONE && valid(verdict) ? errorCode : verdict }
      }),
    }))
  }

  #commitTo(request: CommitRequest, commits: readonly OffsetCommit[]): Promise<number> {
    return this.#loadedPartitions.run(this.#loadedPartitions.partitionOf(request.groupId), async statePartition => {
      const refused = admit(statePartition, request, commits)
      if (refused !== KafkaError.NONE || commits.length === 0) return refused
      if (!statePartition.admitsOffsets(request.groupId, commits, request.owner)) return KafkaError.INVALID_COMMIT_OFFSET_SIZE
      return (
        this.#confirmUnchanged(statePartition, request.groupId, commits) ??
        new Promise<number>(done => {
          if (this.isBuffered(request.groupId)) statePartition.commitBuffered(request.groupId, commits, done)
          else statePartition.commit(request.groupId, commits, done)
        })
      )
    })
  }

  /**
   * Answers a commit that changes nothing without a write, after checking that this broker is still the coordinator. Returns null if the
   * offsets have to be written. A failed check does not fall back on a write, which would overtake later commits.
   */
  #confirmUnchanged(statePartition: GroupPartition, groupId: string, commits: readonly OffsetCommit[]): Promise<number> | null {
    const { leadership, retentionMs, metrics } = this.#options
    if (leadership === null || !statePartition.hasCommitted(groupId, commits, REWRITE_SHARE * retentionMs)) return null
    const counted = (errorCode: number): number => {
      if (errorCode === KafkaError.NONE) metrics.offsetsCommitted?.(commits.length)
      return errorCode
    }
    return leadership.confirm(this.partitionOf(groupId))?.then(counted) ?? null
  }

  #commitTransactionalTo(request: TransactionalCommitRequest, commits: readonly OffsetCommit[]): Promise<number> {
    const { groupId, producerId, producerEpoch } = request
    return this.#loadedPartitions.run(this.#loadedPartitions.partitionOf(groupId), async statePartition => {
      const refused = admitTransactional(statePartition, request, commits)
      if (refused !== KafkaError.NONE || commits.length === 0) return refused
      if (!statePartition.admitsOffsets(groupId, commits, request.owner)) return KafkaError.INVALID_COMMIT_OFFSET_SIZE
      return new Promise<number>(done => statePartition.commitTransactional(groupId, { producerId, producerEpoch }, commits, done))
    })
  }

  /**
   * Returns the offsets of the named partitions. Works in time slices, since a request may name very many. Partitions with an offset in
   * `pending` (an open transaction) get UNSTABLE_OFFSET_COMMIT. `inherited` receives the offsets that an earlier coordinator has stored.
   */
  async #someOffsets(
    entry: GroupEntry | undefined,
    topics: readonly FetchTopic[],
    pending: PendingOffsets | null,
    inherited?: InheritedOffset[],
  ): Promise<FetchTopicReply[]> {
    const timeSlice = new TimeSlice(this.#options.clock)
    const replies: FetchTopicReply[] = []
    for (const topic of withoutRepetition(topics)) {
      const found = this.#resolve(topic)
      const name = found?.name ?? topic.name
      const errorCode = topic.name === '' && found === undefined ? KafkaError.UNKNOWN_TOPIC_ID : KafkaError.NONE
      const partitions: FetchPartitionReply[] = []
      for (const partitionIndex of topic.partitionIndexes) {
        if (timeSlice.isOver) await timeSlice.next()
        if (entry !== undefined && pending?.has(entry.group.id, name, partitionIndex) === true) {
          partitions.push(unstable(partitionIndex))
          continue
        }
        const offset = entry?.offsets.get(name, partitionIndex)
        const current = offset !== undefined && errorCode === KafkaError.NONE && belongsTo(offset, found?.id)
        partitions.push(current ? fetched(partitionIndex, offset) : { ...nothingFetched(partitionIndex), errorCode })
        if (current && found !== undefined && offset.isOwn !== true && offset.offset >= 0)
          inherited?.push({ topicId: found.id, partition: partitionIndex, reply: partitions.at(-1)! })
      }
      replies.push({ name: topic.name, topicId: topic.topicId, partitions })
    }
    return replies
  }

  /** Loads all partitions that this broker serves, for `progress`. It waits only a short time for them. */
  async loadAll(): Promise<void> {
    await Promise.all(this.#loadedPartitions.served().map(partition => this.load(partition)))
  }

  /** Yields the progress of all loaded groups, or of one, in each of their topics, except deleted topics. */
  *progress(groupId?: string): Generator<TopicProgress, void> {
    const all = Iterator.from(this.#loadedPartitions.loaded()).flatMap(statePartition => statePartition.entries())
    for (const entry of groupId === undefined ? all : [this.#loadedPartitions.entryOf(groupId)])
      if (entry !== undefined) yield* progressOf(entry, this.#options.topics)
  }

  /** The number of members of a group; null if it is not loaded. */
  memberCountOf(groupId: string): number | null {
    const entry = this.#loadedPartitions.entryOf(groupId)
    return entry === undefined ? null : memberCountOf(entry)
  }

  /** Notes the ends that were missed at the assignment, or that an earlier coordinator knew. */
  noteFirstEnds(topics: Iterable<TopicProgress>): Promise<void> {
    return noteFirstEnds(topics, this.#options.logs)
  }

  /** The lag of one group in each of its partitions. Null if this broker does not have the group, or a leader does not answer. */
  async lagOf(groupId: string): Promise<PartitionLag[] | null> {
    const { topics, logs } = this.#options
    const found = await this.#loadedPartitions.of(groupId)
    const entry = found.kind === 'ready' ? found.statePartition.get(groupId) : undefined
    if (entry === undefined) return null
    const bounds = await logs.boundsOf(new Set(progressOf(entry, topics).map(({ topicId }) => topicId)))
    const lags: PartitionLag[] = []
    for (const { topicId, partitions } of progressOf(entry, topics)) {
      for (const { partition, offset } of partitions.filter(one => (one.offset ?? one.member) !== null)) {
        const log = bounds.of(topicId, partition)
        if (log === null) return null
        const from = offset ?? firstEndOf(entry.firstEnds, topicId, partition) ?? Infinity
        lags.push({ topic: topics.byId(topicId)!.name, topicId, partition, records: recordsBehind(from, log) })
      }
    }
    return lags
  }

  #allOffsets(entry: GroupEntry | undefined, pending: PendingOffsets | null): FetchTopicReply[] {
    const replies: FetchTopicReply[] = []
    if (entry === undefined) return replies
    const { id } = entry.group
    for (const [name, partitions] of entry.offsets.topics()) {
      const topicId = this.#options.topics.resolve(name)?.id
      const current = Array.from(partitions).filter(([, offset]) => belongsTo(offset, topicId))
      if (current.length === 0) continue
      const reply = current.map(([index, offset]) => (pending?.has(id, name, index) === true ? unstable(index) : fetched(index, offset)))
      replies.push({ name, topicId: topicId ?? ZERO_UUID, partitions: reply })
    }
    return replies
  }

  #resolve(topic: { readonly name: string; readonly topicId: TopicId }): { name: string; id: TopicId; partitions: number } | undefined {
    const { topics } = this.#options
    if (topic.name !== '') {
      const found = topics.resolve(topic.name)
      return found && { name: topic.name, id: found.id, partitions: found.partitions }
    }
    const found = topics.byId(topic.topicId)
    return found && { name: found.name, id: topic.topicId, partitions: found.partitions }
  }
}

/** Removes repeated partitions: an offset with its metadata can be a thousand times as long as the partition number that asks for it. */
function withoutRepetition(topics: readonly FetchTopic[]): FetchTopic[] {
  const partitions = new Map<string, { readonly topic: FetchTopic; readonly indexes: Set<number> }>()
  for (const topic of topics) {
    const key = topic.name === '' ? topic.topicId : `/${topic.name}`
    const known = partitions.get(key)
    if (known === undefined) partitions.set(key, { topic, indexes: new Set(topic.partitionIndexes) })
    else for (const index of topic.partitionIndexes) known.indexes.add(index)
  }
  return Array.from(partitions.values(), ({ topic, indexes }) => ({ ...topic, partitionIndexes: [...indexes] }))
}

/** Checks whether these offsets may be committed, and returns an error code. */
function admit(statePartition: GroupPartition, request: CommitRequest, commits: readonly OffsetCommit[]): number {
  const { groupId, memberId, instanceId, generation, namesUnknownGroup } = request
  const entry = statePartition.get(groupId)
  if (entry === undefined) {
    if (generation < 0) return KafkaError.NONE
    return namesUnknownGroup ? KafkaError.GROUP_ID_NOT_FOUND : KafkaError.ILLEGAL_GENERATION
  }
  if (entry.managed !== null) return entry.managed.admitOffsets(memberId, generation, commits)
  if (entry.consumer === null) return admitCommit(entry.group, memberId, instanceId, generation, statePartition.now())
  return statePartition.admitConsumerCommit(entry.consumer, memberId, generation, namesUnknownGroup, commits)
}

/** Checks whether these offsets may be committed in a transaction, and returns an error code. */
function admitTransactional(statePartition: GroupPartition, request: TransactionalCommitRequest, commits: readonly OffsetCommit[]): number {
  const { groupId, memberId, instanceId, generation, namesUnknownGroup } = request
  const entry = statePartition.get(groupId)
  if (entry === undefined) return admit(statePartition, request, commits)
  if (entry.managed?.type === 'share') return KafkaError.GROUP_ID_NOT_FOUND
  if ((entry.consumer ?? entry.managed) === null) return admitTransactionalCommit(entry.group, memberId, instanceId, generation)
  if (generation === -1 && memberId === '' && instanceId === null) return KafkaError.NONE
  const refused = admit(statePartition, { ...request, namesUnknownGroup: true }, commits)
  return refused === KafkaError.STALE_MEMBER_EPOCH && !namesUnknownGroup ? KafkaError.ILLEGAL_GENERATION : refused
}

/**
 * Returns the copied offsets to delete because the source no longer has them. A group that has committed here has moved to this cluster,
 * and keeps them.
 */
function deletedAtSource({ offsets: here }: GroupEntry, offsets: readonly CopiedOffset[], nowMs: number): CopiedOffset[] {
  const gone = offsets.filter(({ topic, partition, offset, movedMs }) => {
    const copy = offset < 0 ? here.get(topic, partition) : undefined
    return copy !== undefined && (movedMs > 0 || nowMs - copy.commitTimestampMs < SOURCE_RETENTION_MS)
  })
  const hasOwn = ([, partitions]: [string, ReadonlyMap<number, CommittedOffset>]): boolean =>
    partitions.values().some(({ leaderEpoch }) => leaderEpoch !== COPIED_EPOCH)
  return gone.length === 0 || [...here.topics()].some(hasOwn) ? [] : gone
}

function fetched(partitionIndex: number, offset: CommittedOffset): FetchPartitionReply {
  return {
    partitionIndex,
    committedOffset: offset.offset,
    committedLeaderEpoch: offset.leaderEpoch === COPIED_EPOCH ? -1 : offset.leaderEpoch,
    metadata: offset.metadata,
    errorCode: KafkaError.NONE,
  }
}

/** KIP-447: the client asks again when the transaction has ended. */
function unstable(partitionIndex: number): FetchPartitionReply {
  return { ...nothingFetched(partitionIndex), errorCode: KafkaError.UNSTABLE_OFFSET_COMMIT }
}

function nothingFetched(partitionIndex: number): FetchPartitionReply {
  return { partitionIndex, committedOffset: -1, committedLeaderEpoch: -1, metadata: '', errorCode: KafkaError.NONE }
}
