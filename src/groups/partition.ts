/**
 * The groups of one partition of `__consumer_offsets`: performs the effects of the state machine, keeps its timers, loads the state from
 * the log at the start, and writes the records from which it can be restored. The state in memory follows the log: an offset is visible
 * once it is durable (P1).
 */
import { KafkaError } from '../../protocol/errors.ts'
import { assertNever } from '../../storage/types.ts'
import { noteFirstEnds } from './first-ends.ts'
import { progressOf } from './progress.ts'
import type { Clock, Env } from '../../storage/env.ts'
import type { PartitionLog, TransactionMarker } from '../../storage/partition/types.ts'
import type { Owner } from '../quotas/shares.ts'
import { admitConsumerCommit, refused } from './consumer/consumer-group.ts'
import { consumerTombstones } from './consumer/records.ts'
import type { TopicMatchers } from './consumer/topic-matchers.ts'
import { JOIN_EPOCH } from './consumer/types.ts'
import type { ConsumerGroup, ConsumerLimits, HeartbeatReply, HeartbeatRequest } from './consumer/types.ts'
import { CommitBuffer } from './commit-buffer.ts'
import { ConsumerPartition } from './consumer-partition.ts'
import { heartbeat, step } from './classic/group.ts'
import { failedJoin, failedSync } from './classic/replies.ts'
import { PendingSize, commitGrowth, heartbeatGrowth, joinGrowth } from './admission.ts'
import { groupSize, hasConsumers, isFree, liveRecords, newEntry, stateRecords } from './group-entry.ts'
import type { GroupEntry } from './group-entry.ts'
import { PartitionSnapshots } from '../internal-topics/snapshots.ts'
import type { SnapshotsOptions } from '../internal-topics/snapshots.ts'
import { readLogState } from './log-state.ts'
import { ManagedPartition } from './managed-partition.ts'
import { groupFromMetadata, newGroup } from './classic/membership.ts'
import { awaitsRebalance } from './migration.ts'
import { homeOf, offsetMoves } from './offset-moves.ts'
import { OffsetTable, repeats } from './offset-table.ts'
import type { StateSize } from '../internal-topics/state-size.ts'
import { PendingOffsets } from './pending-offsets.ts'
import type { GroupLogger, GroupMetrics, TopicIndex, TopicLogs } from './ports.ts'
import { groupRecord, offsetRecord } from './records.ts'
import type { RecordBytes } from '../internal-topics/record-codec.ts'
import type { OffsetCommit, OffsetPlace } from './records.ts'
import { RecordLog } from './record-log.ts'
import type { Producer, Write } from './record-log.ts'
import type {
  Effect,
  Group,
  GroupEvent,
  GroupLimits,
  GroupMetadata,
  JoinEvent,
  LeavingMember,
  Now,
  PersistPurpose,
  SyncEvent,
} from './classic/types.ts'

/** Timers are capped, because very long ones overflow the runtime's; a tick that comes early finds nothing due. */
const TIMER_MAX_MS = 60 * 60 * 1000
const BATCH_BYTES_MAX = 512 * 1024
/**
 * Largest state of the members of one group, in bytes, without its offsets. A classic group is written as one record, which must not become
 * too large; for a consumer group, the topics of all members are processed together.
 */
const GROUP_BYTES_MAX = 16 * 1024 * 1024
const ASSIGNMENT_LOOK_MS = 100

export interface GroupPartitionOptions {
  readonly env: Env
  readonly sessionClock: Pick<Clock, 'monotonic' | 'schedule'>
  readonly log: GroupLogger
  readonly limits: GroupLimits
  /** The limits differ from group to group, because some are configs of the group. */
  readonly consumerLimitsOf: (groupId: string) => ConsumerLimits
  readonly groupConfig: (groupId: string, name: string) => string
  readonly size: StateSize
  readonly topics: TopicIndex
  readonly logs: TopicLogs
  readonly matchers: TopicMatchers
  readonly metrics: GroupMetrics
  readonly partitionLog: PartitionLog
  readonly snapshots: SnapshotsOptions
  readonly defer: (task: () => void) => void
  /** Longest wait for a write to become durable. */
  readonly writeTimeoutMs: number
  readonly readBytesMax: number
  /** Called when another broker leads the partition or it was deleted. This object cannot be used any more. */
  readonly onLost: () => void
}

export class GroupPartition {
  readonly managed: ManagedPartition
  readonly #options: GroupPartitionOptions
  readonly #records: RecordLog
  readonly #buffer: CommitBuffer
  readonly #groups = new Map<string, GroupEntry>()
  readonly #consumers: ConsumerPartition
  readonly #snapshots: PartitionSnapshots
  #pending = new PendingOffsets()
  readonly #pendingSize: PendingSize
  #closed = false

  constructor(options: GroupPartitionOptions) {
    this.#options = options
    this.#records = new RecordLog({
      log: options.partitionLog,
      env: options.env,
      defer: options.defer,
      timeoutMs: options.writeTimeoutMs,
      batchBytesMax: BATCH_BYTES_MAX,
      readBytesMax: options.readBytesMax,
      onApplied: () => this.#considerSnapshot(),
      onLost: options.onLost,
      onBug: error => options.log.error({ err: error }, 'a bug in the group coordinator; it goes on'),
    })
    this.#buffer = new CommitBuffer({ ...options, clock: options.env.clock, write: this.#writeOffsets.bind(this) })
    this.#pendingSize = new PendingSize(options.size)
    this.#snapshots = new PartitionSnapshots(options.snapshots)
    this.#consumers = new ConsumerPartition({
      log: options.log,
      topics: options.topics,
      matchers: options.matchers,
      limitsOf: options.consumerLimitsOf,
      now: () => this.now(),
      closed: () => this.#closed,
      write: (entry, records, on) => {
        if (records.length > 0) this.#membersChanged(entry)
        this.#write(entry, records, on)
      },
      dispatch: (entry, event) => this.dispatch(entry, event),
      touched: entry => this.#touched(entry),
      restoreManaged: entry => this.managed.restore(entry),
    })
    this.managed = new ManagedPartition({
      ...options,
      statePartition: this,
      admits: (groupId, bytes, owner) => this.#admitsMember(groupId, bytes, owner),
      write: (entry, records, done) => this.#consumers.answer(entry, records, done),
      change: (entry, change) => {
        this.#change(entry, change)
        this.#touched(entry)
      },
    })
  }

  now(): Now {
    const { env, sessionClock } = this.#options
    return { monotonicMs: sessionClock.monotonic(), wallMs: env.clock.now() }
  }

  get(groupId: string): GroupEntry | undefined {
    return this.#groups.get(groupId)
  }

  /** A closed partition looks empty, so code that has waited must check this before it reads. */
  get isClosed(): boolean {
    return this.#closed
  }

  get groupCount(): number {
    return this.#groups.size
  }

  /** Offsets of transactions that are open. */
  get pending(): PendingOffsets {
    return this.#pending
  }

  entries(): Iterable<GroupEntry> {
    return this.#groups.values()
  }

  getOrCreate(groupId: string): GroupEntry {
    const entry = this.#groups.get(groupId)
    return entry ?? this.#add(newGroup(groupId, this.#options.env.clock.now()))
  }

  /** Applies an event to a classic group and performs its effects. */
  dispatch(entry: GroupEntry, event: GroupEvent): void {
    this.#change(entry, () => {
      const effects = step(entry.group, event, this.now(), this.#options.limits)
      for (const effect of effects) this.#contain(entry, () => this.#perform(entry, effect))
      this.#touched(entry)
    })
  }

  /** Changes a group. An exception is a bug that may have left it half changed: then it is restored from its records. */
  #change<T>(entry: GroupEntry, change: () => T): T {
    try {
      return change()
    } catch (error) {
      // If the group is already being restored, this exception does not start it again.
      if (!entry.lost) {
        entry.lost = true
        this.#contain(entry, () => this.#consumers.restoreIfLost(entry))
      }
      throw error
    }
  }

  /** Runs a task whose exception must not prevent the next steps of the caller. */
  #contain(entry: GroupEntry, task: () => void): void {
    try {
      task()
    } catch (error) {
      this.#options.log.error({ group: entry.group.id, err: error }, 'a bug in the group coordinator; it goes on')
    }
  }

  /** Whether offsets may be committed that make the state grow. */
  admitsOffsets(groupId: string, commits: readonly OffsetCommit[], owner?: Owner): boolean {
    return this.#admits(groupId, commitGrowth(commits, this.#groups.get(groupId)), owner)
  }

  /** Whether the members of a group may take so many bytes more. */
  #admitsMember(groupId: string, growth: number, owner: Owner): boolean {
    const entry = this.#groups.get(groupId)
    const members = entry === undefined ? 0 : entry.size - entry.offsets.bytes
    return (growth <= 0 || members + growth <= GROUP_BYTES_MAX) && this.#admits(groupId, growth, owner)
  }

  /** Whether a group may grow. If so, it is created if necessary, and charged to `owner` from now on. */
  #admits(groupId: string, growth: number, owner: Owner): boolean {
    const { size } = this.#options
    if (!size.admits(growth, owner, this.#groups.get(groupId))) return false
    const entry = this.getOrCreate(groupId)
    if (growth > 0 || entry.owner === undefined) size.count(entry, entry.size, owner)
    return true
  }

  /** A JoinGroup, answered when the rebalance that it begins, or takes part in, is over. */
  join(groupId: string, event: JoinEvent, owner?: Owner): void {
    const known = this.#groups.get(groupId)
    // Only a join without a member id may create a group; a known id means that the group existed before.
    if (known === undefined && event.memberId !== '') return event.ticket(failedJoin(event.memberId, KafkaError.UNKNOWN_MEMBER_ID))
    if (known?.lost === true) return event.ticket(failedJoin(event.memberId, KafkaError.COORDINATOR_NOT_AVAILABLE))
    if (!this.#admitsMember(groupId, joinGrowth(event, known), owner))
      return event.ticket(failedJoin('', KafkaError.GROUP_MAX_SIZE_REACHED))
    const entry = known ?? this.getOrCreate(groupId)
    if (entry.managed !== null && !this.managed.vacate(entry))
      return event.ticket(failedJoin(event.memberId, KafkaError.INCONSISTENT_GROUP_PROTOCOL))
    this.#change(entry, () => {
      if (hasConsumers(entry.consumer) && this.#consumers.join(entry, entry.consumer, event)) return
      if (entry.consumer !== null && event.memberId === '') this.#consumers.vacate(entry, entry.consumer)
      this.dispatch(entry, event)
    })
  }

  /** A SyncGroup, answered when the assignment of the generation is durable. */
  sync(groupId: string, event: SyncEvent): void {
    const entry = this.#groups.get(groupId)
    if (entry === undefined) return event.ticket(failedSync(KafkaError.UNKNOWN_MEMBER_ID))
    if (entry.lost) return event.ticket(failedSync(KafkaError.COORDINATOR_NOT_AVAILABLE))
    const { consumer } = entry
    if (hasConsumers(consumer)) this.#change(entry, () => this.#consumers.sync(entry, consumer, event))
    else this.dispatch(entry, event)
  }

  /** Handles a Heartbeat of the classic protocol, and returns an error code. */
  heartbeat(groupId: string, memberId: string, instanceId: string | null, generation: number): number | Promise<number> {
    const entry = this.#groups.get(groupId)
    if (entry === undefined) return KafkaError.UNKNOWN_MEMBER_ID
    if (entry.lost) return KafkaError.COORDINATOR_NOT_AVAILABLE
    const { consumer } = entry
    if (!hasConsumers(consumer)) return heartbeat(entry.group, memberId, instanceId, generation, this.now())
    return this.#change(entry, () => this.#consumers.heartbeatClassic(entry, consumer, { memberId, instanceId, generation }))
  }

  /** Handles a LeaveGroup. `done` gets an error code for each member. */
  leave(groupId: string, members: readonly LeavingMember[], done: (errorCodes: readonly number[]) => void): void {
    const entry = this.#groups.get(groupId)
    if (entry === undefined) return done(members.map(() => KafkaError.UNKNOWN_MEMBER_ID))
    if (entry.lost) return done(members.map(() => KafkaError.COORDINATOR_NOT_AVAILABLE))
    const { consumer } = entry
    if (hasConsumers(consumer)) this.#change(entry, () => this.#consumers.leave(entry, consumer, members, done))
    else this.dispatch(entry, { kind: 'leave', members, done: errorCodes => this.#answerLeave(groupId, errorCodes, done) })
  }

  /** A member that has left can rely on its commits. Unlike the other protocols, the classic one waits for no write of its own. */
  #answerLeave(groupId: string, errorCodes: readonly number[], done: (errorCodes: readonly number[]) => void): void {
    if (this.hasBuffered(groupId)) this.barrier(errorCode => done(errorCodes.map(own => own || errorCode)))
    else done(errorCodes)
  }

  /** Handles a heartbeat of the consumer protocol, with any epoch. Calls `done` when its changes are durable. */
  consumerHeartbeat(request: HeartbeatRequest, done: (reply: HeartbeatReply) => void, owner?: Owner): void {
    const existing = this.#groups.get(request.groupId)
    if (existing === undefined && request.memberEpoch !== JOIN_EPOCH) {
      return done(refused({ errorCode: KafkaError.GROUP_ID_NOT_FOUND, message: `Group ${request.groupId} not found.` }))
    }
    if (!this.#admitsMember(request.groupId, heartbeatGrowth(request), owner)) {
      return done(
        refused({ errorCode: KafkaError.GROUP_MAX_SIZE_REACHED, message: 'The group, or the state of all groups, is too large.' }),
      )
    }
    const entry = existing ?? this.getOrCreate(request.groupId)
    this.#change(entry, () => this.#consumers.heartbeat(entry, request, done))
  }

  /** Checks whether these offsets may be committed to a consumer group, and returns an error code. */
  admitConsumerCommit(
    group: ConsumerGroup,
    memberId: string,
    memberEpoch: number,
    knowsEpochs: boolean,
    commits: readonly OffsetCommit[],
  ): number {
    const partitions = commits.map(({ partition, value }) => ({ topicId: value.topicId, partition }))
    return admitConsumerCommit(group, { memberId, memberEpoch, knowsEpochs }, partitions)
  }

  /**
   * Moves a group's offsets to the topic name under which they now belong: those of a soft-deleted topic to `deleted/<topic id>` once
   * another topic has its name, and those of an undeleted topic to its current name. Returns null if all are in place; otherwise resolves
   * to the write's error code.
   */
  placeOffsets(groupId: string): Promise<number> | null {
    const { topics } = this.#options
    const entry = this.#groups.get(groupId)
    if (entry === undefined) return null
    if (entry.movingOffsets !== null || entry.offsetsPlacedFor === topics.all()) return entry.movingOffsets
    entry.offsetsPlacedFor = topics.all()
    const { from, to } = offsetMoves(entry.offsets, topics)
    // A tombstone would also delete the offset of an open transaction.
    const left = from.filter(({ topic, partition }) => !this.#pending.has(groupId, topic, partition))
    if (left.length + to.length === 0) return null
    const { promise, resolve } = Promise.withResolvers<number>()
    entry.movingOffsets = promise
    const records = [
      ...left.map(({ topic, partition }) => offsetRecord(groupId, topic, partition, null)),
      ...to.map(({ topic, partition, value }) => offsetRecord(groupId, topic, partition, value)),
    ]
    this.#write(entry, records, {
      apply: recordOffset => {
        for (const { topic, partition } of left) entry.offsets.delete(topic, partition)
        for (const commit of to) {
          this.#setOffset(entry, commit)
          this.#pending.overtake(groupId, commit.topic, commit.partition, recordOffset)
        }
      },
      done: errorCode => {
        entry.movingOffsets = null
        if (errorCode !== KafkaError.NONE) entry.offsetsPlacedFor = null
        resolve(errorCode)
      },
    })
    return promise
  }

  #setOffset(entry: GroupEntry, { topic, partition, value }: OffsetCommit): void {
    entry.offsets.set(topic, partition, value)
    if (homeOf(value, topic, this.#options.topics) !== topic) entry.offsetsPlacedFor = null
  }

  /** Whether these offsets are durable, were written less than `ageMsMax` ago, and nothing that is under way can replace them. */
  hasCommitted(groupId: string, commits: readonly OffsetCommit[], ageMsMax: number): boolean {
    const entry = this.#groups.get(groupId)
    if (entry === undefined || this.placeOffsets(groupId) !== null || entry.writes > 0 || this.#records.isInDoubt) return false
    return commits.every(
      ({ topic, partition, value }) =>
        !this.#pending.has(groupId, topic, partition) && repeats(value, entry.offsets.get(topic, partition), ageMsMax),
    )
  }

  /** Writes offsets, which become visible when they are durable. */
  commit(groupId: string, commits: readonly OffsetCommit[], done: (errorCode: number) => void): void {
    void this.placeOffsets(groupId)
    this.#writeOffsets(this.getOrCreate(groupId), commits, false, done)
  }

  /** Like `commit`, but a member of a stable group may get its answer before the offsets are durable. */
  commitBuffered(groupId: string, commits: readonly OffsetCommit[], done: (errorCode: number) => void): void {
    void this.placeOffsets(groupId)
    const entry = this.getOrCreate(groupId)
    const isStable = (entry.consumer ?? entry.managed) === null ? entry.group.phase === 'Stable' : !isFree(entry)
    const isInTransaction = commits.some(({ topic, partition }) => this.#pending.has(groupId, topic, partition))
    this.#buffer.commit(entry, commits, isStable && !isInTransaction && !entry.lost && !this.#records.isInDoubt, done)
  }

  /** Whether the group may have commits that were answered, and are durable only after a `barrier`. */
  hasBuffered(groupId: string): boolean {
    const entry = this.#groups.get(groupId)
    return entry !== undefined && this.#buffer.has(entry)
  }

  #writeOffsets(writer: GroupEntry, commits: readonly OffsetCommit[], isForward: boolean, done: (errorCode: number) => void): void {
    const groupId = writer.group.id
    const records = commits.map(({ topic, partition, value }) => offsetRecord(groupId, topic, partition, value))
    this.#write(writer, records, {
      isForward,
      apply: recordOffset => {
        if (this.#closed) return
        // After a timeout the group may have been forgotten before its records became durable.
        const entry = this.getOrCreate(groupId)
        for (const commit of commits) {
          this.#setOffset(entry, commit)
          this.#pending.overtake(groupId, commit.topic, commit.partition, recordOffset)
        }
        this.#count(entry)
        this.#options.metrics.offsetsCommitted?.(commits.length)
      },
      done,
    })
  }

  /** Writes offsets, which become visible when the open transaction of the producer commits. */
  commitTransactional(groupId: string, producer: Producer, commits: readonly OffsetCommit[], done: (errorCode: number) => void): void {
    void this.placeOffsets(groupId)
    const records = commits.map(({ topic, partition, value }) => offsetRecord(groupId, topic, partition, value))
    const entry = this.getOrCreate(groupId)
    const { owner } = entry
    this.#write(entry, records, {
      producer,
      apply: recordOffset => {
        this.getOrCreate(groupId)
        for (const { topic, partition, value } of commits) {
          this.#pending.add(producer.producerId, { group: groupId, topic, partition, value, recordOffset })
        }
        this.#pendingSize.added(producer.producerId, owner, this.#pending.bytes)
        this.#options.metrics.offsetsCommitted?.(commits.length)
      },
      done: errorCode => {
        if (errorCode !== KafkaError.NONE) this.#forgetIfUnused(entry)
        done(errorCode)
      },
    })
  }

  /** Ends a transaction. Its offsets become visible or are dropped when the marker is durable. Returns whether the marker was appended. */
  endTransaction(marker: TransactionMarker, done: (errorCode: number) => void): boolean {
    const { producerId, committed } = marker
    return this.#records.end(marker, {
      apply: () => {
        const groups = this.#pending.end(producerId, committed, offset => this.#setOffset(this.getOrCreate(offset.group), offset))
        for (const groupId of groups) {
          const entry = this.#groups.get(groupId)
          if (entry === undefined) continue
          this.#count(entry)
          this.#forgetIfUnused(entry)
        }
        this.#pendingSize.ended(producerId, this.#pending.bytes)
      },
      done,
    })
  }

  /** Deletes offsets, also pending ones. `withGroup` deletes the group too, unless a member has joined by the time this is durable. */
  remove(entry: GroupEntry, places: readonly OffsetPlace[], withGroup: boolean, done: (errorCode: number) => void): void {
    const { id } = entry.group
    const records: RecordBytes[] = places.map(({ topic, partition }) => offsetRecord(id, topic, partition, null))
    const tombstone = withGroup && entry.persisted
    if (tombstone) records.push(groupRecord(id, null))
    const { consumer, managed } = entry
    if (withGroup && managed !== null) {
      records.push(...managed.tombstones())
      entry.managed = null
    }
    if (withGroup && consumer !== null) {
      records.push(...consumerTombstones(consumer))
      entry.consumer = null
    }
    const apply = (): void => {
      if (withGroup) entry.consumerRecords.clear()
      for (const { topic, partition } of places) {
        entry.offsets.delete(topic, partition)
        this.#pending.delete(id, topic, partition)
      }
      this.#count(entry)
      this.#pendingSize.set(this.#pending.bytes)
      if (tombstone) entry.durable = null
      const unused = isFree(entry) && (entry.consumer ?? entry.managed) === null && entry.offsets.size === 0 && !this.#pending.hasGroup(id)
      if (withGroup && unused && entry.writes <= 1) this.#drop(entry)
    }
    if (withGroup) entry.persisted = false
    this.#write(entry, records, {
      apply,
      done: errorCode => {
        if ((consumer ?? managed) !== null && withGroup) this.#consumers.settle(entry, errorCode)
        done(errorCode)
      },
    })
  }

  /** Calls back when every write so far is durable or has failed. */
  barrier(done: (errorCode: number) => void): void {
    this.#buffer.drain()
    this.#records.barrier(done)
  }

  /** Answers all waiting joins and syncs with `errorCode`. Writes that have begun are finished if this broker still leads the partition. */
  close(errorCode: number, stillOurs: boolean): void {
    if (this.#closed) return
    this.#closed = true
    this.#buffer.drain()
    if (stillOurs) this.#records.refuse()
    else this.#records.close()
    for (const entry of this.#groups.values()) {
      entry.timer?.cancel()
      entry.timer = null
      for (const effect of step(entry.group, { kind: 'unload', errorCode }, this.now(), this.#options.limits)) this.#perform(entry, effect)
    }
    const entries = [...this.#groups.values()]
    this.#groups.clear()
    for (const entry of entries) this.#count(entry)
    this.#pending = new PendingOffsets()
    this.#pendingSize.set(this.#pending.bytes)
  }

  /**
   * Loads the state of the partition. Members are restored in the generation of the last record, with new sessions.
   *
   * @throws Error when the partition cannot be read
   */
  async load(): Promise<void> {
    const { env, log, metrics, partitionLog } = this.#options
    const startedMs = env.clock.monotonic()
    const { offsets, metadata, consumers, pending, damaged } = await readLogState(partitionLog, this.#records, this.#snapshots)
    if (damaged > 0) log.warn({ records: damaged }, 'records of __consumer_offsets could not be read')
    const now = this.now()
    for (const [groupId, value] of metadata) {
      if (value === null) continue
      const entry = this.#add(groupFromMetadata(groupId, value, now), offsets.get(groupId))
      entry.persisted = true
      entry.durable = value
    }
    for (const [groupId, records] of consumers) {
      if (records.size > 0) this.#restoreConsumer(groupId, records, offsets.get(groupId))
    }
    for (const [groupId, table] of offsets) {
      if (table.size > 0 && !this.#groups.has(groupId)) this.#add(newGroup(groupId, now.wallMs), table)
    }
    this.#pending = pending
    for (const groupId of pending.groups()) this.getOrCreate(groupId)
    for (const entry of this.#groups.values()) {
      this.#count(entry)
      this.#resume(entry)
    }
    this.#pendingSize.set(this.#pending.bytes)
    metrics.partitionLoaded?.(env.clock.monotonic() - startedMs)
    this.#considerSnapshot()
  }

  /** Sets the timer of a group that was loaded, and begins a rebalance if one was due. */
  #resume(entry: GroupEntry): void {
    const { durable, group } = entry
    this.#arm(entry)
    if (entry.consumer !== null || durable === null) return
    if (awaitsRebalance(durable)) this.dispatch(entry, { kind: 'rebalance', why: 'the group was on its way back to the classic protocol' })
    else if (group.members.size > this.#options.limits.maxSize)
      this.dispatch(entry, { kind: 'rebalance', why: 'the group is over its limit' })
  }

  /**
   * Takes a snapshot if one is due. Pending offsets are not in it, so the next start reads the log from the first of them on. Applying the
   * records behind it a second time changes nothing.
   */
  #considerSnapshot(): void {
    const applied = this.#records.applied()
    if (applied === null || this.#closed || !this.#snapshots.isDue(applied.records, () => liveRecords(this.#groups))) return
    this.#records.resetAppliedRecords()
    const nextOffset = Math.min(applied.nextOffset, this.#pending.firstOffset ?? Infinity)
    this.#snapshots.take(nextOffset, stateRecords(this.#groups), () => !this.#closed)
  }

  #add(group: Group, offsets: OffsetTable = new OffsetTable()): GroupEntry {
    const entry = newEntry(group, offsets)
    this.#groups.set(group.id, entry)
    return entry
  }

  #drop(entry: GroupEntry): void {
    if (this.#groups.get(entry.group.id) === entry) this.#groups.delete(entry.group.id)
    entry.timer?.cancel()
    entry.timer = null
    entry.group.phase = 'Dead'
    this.#count(entry)
  }

  /** Keeps the size of the state up to date. */
  #count(entry: GroupEntry): void {
    this.#options.size.count(entry, this.#groups.get(entry.group.id) === entry ? groupSize(entry) : 0)
  }

  /** Drops a group that has no members, offsets or records, such as one that was created for a join that was refused. */
  #forgetIfUnused(entry: GroupEntry): void {
    if (entry.persisted || (entry.consumer ?? entry.managed) !== null || entry.consumerRecords.size > 0) return
    if (isFree(entry) && entry.writes === 0 && entry.offsets.size === 0 && !this.#pending.hasGroup(entry.group.id)) this.#drop(entry)
  }

  #write(entry: GroupEntry, records: readonly RecordBytes[], on: Omit<Write, 'records'> & { readonly isForward?: boolean }): void {
    this.#buffer.drain()
    const changes = records.length === 0 || on.isForward === true ? 0 : 1
    entry.writes++
    entry.changes += changes
    this.#records.append({
      ...on,
      records,
      done: errorCode => {
        entry.writes--
        entry.changes -= changes
        on.done(errorCode)
        this.#count(entry)
        if (entry.lost) this.#consumers.restoreIfLost(entry)
      },
    })
  }

  #restoreConsumer(groupId: string, records: Map<string, RecordBytes>, offsets: OffsetTable | undefined): void {
    try {
      const consumer = this.#consumers.load(groupId, records.values())
      const entry = this.#groups.get(groupId) ?? this.#add(newGroup(groupId, this.now().wallMs), offsets)
      for (const record of records.values()) entry.consumerRecords.apply(record)
      entry.consumer = consumer
      entry.managed = this.managed.restore(entry)
    } catch (error) {
      this.#options.log.warn({ group: groupId, err: error }, 'a consumer group could not be restored; its members have to join again')
    }
  }

  #touched(entry: GroupEntry): void {
    this.#count(entry)
    this.#arm(entry)
    this.#forgetIfUnused(entry)
  }

  #perform(entry: GroupEntry, effect: Effect): void {
    switch (effect.kind) {
      case 'joinReply':
        return effect.ticket(effect.reply)
      case 'syncReply':
        return effect.ticket(effect.reply)
      case 'leaveReply':
        return effect.done(effect.errorCodes)
      case 'persist':
        return this.#persist(entry, effect.value, effect.purpose)
      case 'note':
        if (effect.text === 'stable') this.#membersChanged(entry)
        return this.#note(entry.group, effect)
      default:
        return assertNever(effect)
    }
  }

  /** Looks at the new assignment soon. Many members can change in a row, and a look takes time for each partition, so looks are spaced. */
  #membersChanged(entry: GroupEntry): void {
    const { env, topics, logs, log } = this.#options
    const waitMs = env.clock.now() - entry.changedMs < ASSIGNMENT_LOOK_MS ? ASSIGNMENT_LOOK_MS : 0
    entry.changedMs = env.clock.now()
    if (entry.isReassigned) return
    entry.isReassigned = true
    env.clock.schedule(waitMs, () => {
      entry.isReassigned = false
      if (this.#closed) return
      noteFirstEnds(progressOf(entry, topics), logs).catch((error: unknown) =>
        log.error({ group: entry.group.id, err: error }, 'the lag of groups could not be measured'),
      )
    })
  }

  #persist(entry: GroupEntry, value: GroupMetadata, purpose: PersistPurpose): void {
    this.#membersChanged(entry)
    const persisted = (errorCode: number): void => {
      // INVALID_COMMIT_OFFSET_SIZE means that the record is too large, but clients expect that code only for offsets.
      const code = errorCode === KafkaError.INVALID_COMMIT_OFFSET_SIZE ? KafkaError.UNKNOWN_SERVER_ERROR : errorCode
      if (!this.#closed) this.dispatch(entry, { kind: 'persisted', purpose, errorCode: code })
    }
    let record: RecordBytes
    try {
      record = groupRecord(entry.group.id, value)
    } catch (error) {
      persisted(KafkaError.UNKNOWN_SERVER_ERROR)
      throw error
    }
    entry.persisted = true
    this.#write(entry, [record], {
      apply: () => {
        entry.durable = value
      },
      done: persisted,
    })
  }

  #note(group: Group, note: Effect & { kind: 'note' }): void {
    const { log, metrics } = this.#options
    if (note.text === 'stable') metrics.rebalanceCompleted?.()
    const fields: Record<string, unknown> = { group: group.id, generation: group.generation, members: group.members.size }
    if (note.memberId !== undefined) fields['member'] = note.memberId
    if (note.reason !== undefined) fields['reason'] = note.reason
    log.info(fields, `group: ${note.text}`)
  }

  /** Makes sure that a tick comes when the group's next deadline is due. A deadline that moved later costs nothing here. */
  #arm(entry: GroupEntry): void {
    const wakeAtMs = Math.min(entry.group.wakeAtMs, (entry.consumer ?? entry.managed)?.wakeAtMs ?? Infinity)
    if (wakeAtMs >= entry.timerAtMs || this.#closed || entry.group.phase === 'Dead') return
    entry.timer?.cancel()
    const clock = this.#options.sessionClock
    const nowMs = clock.monotonic()
    const delayMs = Math.min(Math.max(Math.ceil(wakeAtMs - nowMs), 0), TIMER_MAX_MS)
    entry.timerAtMs = nowMs + delayMs
    entry.timer = clock.schedule(delayMs, () => {
      entry.timer = null
      entry.timerAtMs = Infinity
      this.#contain(entry, () => this.#change(entry, () => (entry.managed === null ? this.#consumers : this.managed).expire(entry)))
      this.#contain(entry, () => this.dispatch(entry, { kind: 'tick' }))
    })
  }
}
