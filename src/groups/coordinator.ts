/**
 * The group coordinator of this broker: membership of groups. Finds the partition of a group, makes the checks that do not depend on the state
 * of the group, and answers in the terms of the protocol. It knows no API versions; the handlers in `src/api/` translate.
 */
import { Buffer } from 'node:buffer'
import { KafkaError, errorMessage } from '../../protocol/errors.ts'
import type { Timer } from '../../storage/env.ts'
import type { Owner } from '../quotas/shares.ts'
import { failedJoin, failedSync } from './classic/replies.ts'
import type { GroupLimits, JoinEvent, JoinReply, LeavingMember, SyncEvent, SyncReply } from './classic/types.ts'
import { ASSIGNORS } from './consumer/assignors.ts'
import { malformed, refused } from './consumer/consumer-group.ts'
import type { ConsumerLimits, HeartbeatReply, HeartbeatRequest } from './consumer/types.ts'
import { GroupDescriptions } from './describe.ts'
import { GroupPartitions } from './group-partitions.ts'
import { KeptOffsets } from './kept-offsets.ts'
import { OffsetRequests } from './offset-requests.ts'
import type { GroupConfig, GroupCoordinatorOptions } from './ports.ts'
import { ShareRequests } from './share-requests.ts'
import { StreamsRequests } from './streams-requests.ts'

/** Kafka's constant: the JoinGroup of a new member is given up after this time. */
const NEW_MEMBER_JOIN_TIMEOUT_MS = 5 * 60 * 1000
/** The consumer of kafkajs crashes if a join is refused because the group is being loaded, so joins wait longer than other requests. */
const JOIN_LOAD_WAIT_MS = 15_000
/** Member ids begin with an id that the client chose, cut to this length: a member id must fit its length field. */
const ID_PREFIX_LENGTH_MAX = 255

export type JoinRequest = Omit<JoinEvent, 'kind' | 'ticket' | 'newMemberId'> & { readonly groupId: string }
export type SyncRequest = Omit<SyncEvent, 'kind' | 'ticket'> & { readonly groupId: string }

export class GroupCoordinator {
  /** Commits and reads offsets. */
  readonly offsets: OffsetRequests
  /** Describes and lists groups. */
  readonly descriptions: GroupDescriptions
  /** The members of share groups. */
  readonly share: ShareRequests
  readonly streams: StreamsRequests
  readonly #options: GroupCoordinatorOptions
  readonly #consumerLimits: ConsumerLimits
  readonly #loadedPartitions: GroupPartitions
  readonly #keptOffsets: KeptOffsets
  #sweepTimer: Timer | null = null
  #sweepNext = 0

  constructor(options: GroupCoordinatorOptions) {
    const { config, env, topics } = options
    const classic: GroupLimits = {
      initialRebalanceDelayMs: config['group.initial.rebalance.delay.ms'],
      maxSize: config['group.max.size'],
      newMemberJoinTimeoutMs: NEW_MEMBER_JOIN_TIMEOUT_MS,
    }
    this.#options = options
    this.#keptOffsets = new KeptOffsets(options)
    this.#consumerLimits = consumerLimitsFrom(config)
    this.#loadedPartitions = new GroupPartitions(options, { classic, consumerOf: groupId => this.#consumerLimitsOf(groupId) })
    this.offsets = new OffsetRequests(this.#loadedPartitions, {
      clock: env.clock,
      topics,
      metadataMax: config['offset.metadata.max.bytes'] ?? 4096,
      retentionMs: config['offsets.retention.minutes'] * 60_000,
      log: options.log,
      groupConfig: options.groupConfig,
      logs: options.logs,
      leadership: options.leadership ?? null,
      metrics: options.metrics ?? {},
    })
    this.share = new ShareRequests(this.#loadedPartitions, config['group.share.max.size'] ?? 200)
    this.streams = new StreamsRequests(this.#loadedPartitions, config['group.streams.max.size'] ?? 500, env.clock)
    this.descriptions = new GroupDescriptions(this.#loadedPartitions, { topics, assignors: this.#consumerLimits.assignors })
  }

  /** Begins the periodic search for expired offsets. It loads partitions that no request has asked for, one by one. */
  start(): void {
    this.#scheduleSweep()
  }

  /** Answers all waiting joins and syncs with NOT_COORDINATOR and refuses further requests. Commits in progress are still answered. */
  stop(): void {
    this.#sweepTimer?.cancel()
    this.#loadedPartitions.stop()
  }

  /** Like `stop`, but only for the partitions that this broker no longer serves. */
  follow(): void {
    this.#loadedPartitions.follow()
  }

  /** The number of partitions of `__consumer_offsets` that could not be loaded. */
  get failedPartitions(): number {
    return this.#loadedPartitions.failedCount
  }

  /** Number of groups in the partitions that are loaded. */
  get groupCount(): number {
    let count = 0
    for (const statePartition of this.#loadedPartitions.loaded()) count += statePartition.groupCount
    return count
  }

  /** The principal to which the group's memory is charged, if the group is loaded. */
  ownerOf(groupId: string): Owner {
    return this.#loadedPartitions.entryOf(groupId)?.owner
  }

  /** Resolves when the rebalance that the join begins or takes part in is over. */
  async join(request: JoinRequest, owner?: Owner): Promise<JoinReply> {
    const { config } = this.#options
    const { groupId, memberId, sessionTimeoutMs } = request
    if (groupId === '') return failedJoin(memberId, KafkaError.INVALID_GROUP_ID)
    if (sessionTimeoutMs < config['group.min.session.timeout.ms'] || sessionTimeoutMs > config['group.max.session.timeout.ms']) {
      return failedJoin(memberId, KafkaError.INVALID_SESSION_TIMEOUT)
    }
    const found = await this.#loadedPartitions.of(groupId, Math.min(JOIN_LOAD_WAIT_MS, Math.max(0, request.rebalanceTimeoutMs) / 2))
    if (found.kind === 'unavailable') return failedJoin(memberId, found.errorCode)
    const newMemberId = this.#newMemberId(request)
    return new Promise(resolve => found.statePartition.join(groupId, { ...request, kind: 'join', ticket: resolve, newMemberId }, owner))
  }

  /** Resolves when the assignment of the generation is durable. */
  async sync(request: SyncRequest): Promise<SyncReply> {
    const { groupId } = request
    if (groupId === '') return failedSync(KafkaError.INVALID_GROUP_ID)
    const found = await this.#loadedPartitions.of(groupId)
    if (found.kind === 'unavailable') {
      // The generation cannot be checked while the group is being loaded, so the member has to join again.
      const loading = found.errorCode === KafkaError.COORDINATOR_LOAD_IN_PROGRESS
      return failedSync(loading ? KafkaError.REBALANCE_IN_PROGRESS : found.errorCode)
    }
    return new Promise(resolve => found.statePartition.sync(groupId, { ...request, kind: 'sync', ticket: resolve }))
  }

  /** Returns an error code. While the group is being loaded every heartbeat succeeds. */
  async heartbeat(groupId: string, memberId: string, instanceId: string | null, generation: number): Promise<number> {
    if (groupId === '') return KafkaError.INVALID_GROUP_ID
    const found = await this.#loadedPartitions.of(groupId)
    if (found.kind === 'ready') return found.statePartition.heartbeat(groupId, memberId, instanceId, generation)
    return found.errorCode === KafkaError.COORDINATOR_LOAD_IN_PROGRESS ? KafkaError.NONE : found.errorCode
  }

  /** Handles a heartbeat of the consumer protocol (KIP-848); `version` is that of the API. Resolves when its changes are durable. */
  async consumerHeartbeat(request: HeartbeatRequest, version: number, owner?: Owner): Promise<HeartbeatReply> {
    const bad = malformed(request, version, this.#consumerLimits)
    if (bad !== null) return bad
    const found = await this.#loadedPartitions.of(request.groupId)
    if (found.kind === 'unavailable') return refused({ errorCode: found.errorCode, message: errorMessage(found.errorCode) })
    const memberId = request.memberId === '' ? this.#options.env.uuid() : request.memberId
    if (request.topicRegex !== null && request.topicRegex !== '') await this.#loadedPartitions.prepareRegex(request.topicRegex)
    if (found.statePartition.isClosed)
      return refused({ errorCode: KafkaError.NOT_COORDINATOR, message: errorMessage(KafkaError.NOT_COORDINATOR) })
    return new Promise(done => found.statePartition.consumerHeartbeat({ ...request, memberId }, done, owner))
  }

  /** Returns an error code for the request, and one for each member. */
  async leave(groupId: string, members: readonly LeavingMember[]): Promise<{ errorCode: number; errorCodes: readonly number[] }> {
    if (groupId === '') return { errorCode: KafkaError.INVALID_GROUP_ID, errorCodes: [] }
    const found = await this.#loadedPartitions.of(groupId)
    if (found.kind === 'unavailable') return { errorCode: found.errorCode, errorCodes: [] }
    const errorCodes = await new Promise<readonly number[]>(done => found.statePartition.leave(groupId, members, done))
    return { errorCode: KafkaError.NONE, errorCodes }
  }

  /** Deletes a group without members, with its offsets, also those of open transactions. Returns an error code. */
  async delete(groupId: string): Promise<number> {
    if (!this.#loadedPartitions.mayHave(groupId)) return KafkaError.GROUP_ID_NOT_FOUND
    const found = await this.#loadedPartitions.of(groupId)
    if (found.kind === 'unavailable') return found.errorCode
    const { statePartition } = found
    if (statePartition.get(groupId)?.managed?.type === 'share') {
      // Delete the delivery state first. In the other order, a crash in between would leave state that no request can reach.
      const errorCode = await this.#options.deleteShareState(groupId)
      if (errorCode !== KafkaError.NONE) return errorCode
      // If a member has joined meanwhile, it counts as being in a new group and the deletion succeeds. A refusal would claim that the
      // delivery state is still there.
      if ((statePartition.get(groupId)?.managed?.memberCount ?? 0) > 0) return KafkaError.NONE
    }
    if (statePartition.isClosed) return KafkaError.NOT_COORDINATOR
    const entry = statePartition.get(groupId)
    if (entry === undefined || entry.group.phase === 'Dead') return KafkaError.GROUP_ID_NOT_FOUND
    if (entry.group.phase !== 'Empty' || (entry.consumer?.members.size ?? entry.managed?.memberCount ?? 0) > 0)
      return KafkaError.NON_EMPTY_GROUP
    const places = Array.from(entry.offsets.topics(), ([topic, partitions]) =>
      Array.from(partitions.keys(), partition => ({ topic, partition })),
    ).flat()
    for (const place of statePartition.pending.places(groupId)) {
      if (entry.offsets.get(place.topic, place.partition) === undefined) places.push(place)
    }
    return new Promise(done => statePartition.remove(entry, places, true, done))
  }

  /** The limits of a consumer group, with its own configs. */
  #consumerLimitsOf(groupId: string): ConsumerLimits {
    const { ownConfig } = this.#options
    const sessionTimeoutMs = ownConfig?.(groupId, 'consumer.session.timeout.ms') ?? null
    const heartbeatIntervalMs = ownConfig?.(groupId, 'consumer.heartbeat.interval.ms') ?? null
    if (sessionTimeoutMs === null && heartbeatIntervalMs === null) return this.#consumerLimits
    return {
      ...this.#consumerLimits,
      ...(sessionTimeoutMs !== null && { sessionTimeoutMs: Number(sessionTimeoutMs) }),
      ...(heartbeatIntervalMs !== null && { heartbeatIntervalMs: Number(heartbeatIntervalMs) }),
    }
  }

  #newMemberId({ clientId, instanceId }: JoinRequest): string {
    const hex = Buffer.from(this.#options.env.uuid(), 'base64url').toString('hex')
    const uuid = hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
    // The cut may split a surrogate pair. Encoding would replace the remaining half and so change the id; replace it now instead.
    return `${(instanceId ?? clientId).slice(0, ID_PREFIX_LENGTH_MAX).toWellFormed()}-${uuid}`
  }

  /** Schedules the next partition's search for expired offsets, so that every partition is searched once per interval. */
  #scheduleSweep(): void {
    if (this.#loadedPartitions.isStopped) return
    const { env, config } = this.#options
    const intervalMs = (config['offsets.retention.check.interval.ms'] ?? 600_000) / this.#loadedPartitions.count
    this.#sweepTimer = env.clock.schedule(Math.max(1, Math.round(intervalMs)), () => {
      const partition = this.#sweepNext % this.#loadedPartitions.count
      this.#sweepNext = partition + 1
      this.#sweep(partition)
        .catch((error: unknown) => this.#options.log.error({ partition, err: error }, 'a bug: expired offsets could not be looked for'))
        .finally(() => this.#scheduleSweep())
    })
  }

  async #sweep(partition: number): Promise<void> {
    const { metrics } = this.#options
    if (!this.#options.offsetsPartitions.exists()) return
    const found = await this.#loadedPartitions.at(partition)
    if (found.kind === 'unavailable') return
    const { statePartition } = found
    const expiredOf = await this.#keptOffsets.expiryIn(statePartition, this.#loadedPartitions.loaded())
    for (const entry of Array.from(statePartition.entries())) {
      const moving = statePartition.placeOffsets(entry.group.id)
      if (moving !== null && (await moving) !== KafkaError.NONE) continue
      const { places, group } = expiredOf(entry)
      if (places.length === 0 && !group) continue
      metrics?.offsetsExpired?.(places.length)
      await new Promise<number>(done => statePartition.remove(entry, places, group, done))
    }
  }
}

function consumerLimitsFrom(config: GroupConfig): ConsumerLimits {
  const policy = config['group.consumer.migration.policy'] ?? 'bidirectional'
  return {
    sessionTimeoutMs: config['group.consumer.session.timeout.ms'] ?? 45_000,
    heartbeatIntervalMs: config['group.consumer.heartbeat.interval.ms'] ?? 5_000,
    maxSize: config['group.consumer.max.size'] ?? 2_147_483_647,
    assignors: config['group.consumer.assignors'] ?? [...ASSIGNORS.keys()],
    upgrade: policy === 'bidirectional' || policy === 'upgrade',
    downgrade: policy === 'bidirectional' || policy === 'downgrade',
    classicMaxSize: config['group.max.size'],
  }
}
