/**
 * The delivery state of all share groups (KIP-932): finds the shard of a group, chooses start offsets, and ends the locks of sessions that
 * close. The members of share groups belong to the group coordinator.
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { Timer } from '../../storage/env.ts'
import type { PartitionLog } from '../../storage/partition/types.ts'
import { Turns } from '../../storage/turns.ts'
import { resetDurationMs } from '../cluster/config-values.ts'
import { partitionOfId } from '../internal-topics/record-codec.ts'
import { Shards, unavailable } from '../internal-topics/shards.ts'
import type { Lookup } from '../internal-topics/shards.ts'
import { StateSize } from '../internal-topics/state-size.ts'
import { RateLimiter } from '../logging.ts'
import { Archiver } from './archiver.ts'
import type { SharePartition } from './partition.ts'
import type { ShareCoordinatorOptions, ShareLimits } from './ports.ts'
import { ShareSessions } from './sessions.ts'
import type { Member, ShareSession } from './sessions.ts'
import { ShareShard } from './shard.ts'

/** A fetch spends at most about this time on start offsets. The next one continues. */
const START_MS_MAX = 5000
const RETRY_MS_MIN = 500
const SWEEP_INTERVAL_MAX_MS = 3_600_000

export class ShareCoordinator {
  readonly sessions: ShareSessions
  readonly #options: ShareCoordinatorOptions
  readonly #shards: Shards<ShareShard>
  readonly #archiver: Archiver
  readonly #size: StateSize
  readonly #limiter: RateLimiter
  /** Topics whose start offsets could not be found, with the monotonic time of the next attempt. */
  readonly #retryAtMs = new WeakMap<object, number>()
  #sweepTimer: Timer | null = null

  constructor(options: ShareCoordinatorOptions) {
    const { env, log, config } = options
    this.#limiter = new RateLimiter(env.clock)
    this.#options = options
    this.#shards = new Shards(env.clock, partition => this.#open(partition))
    this.#archiver = new Archiver(options)
    this.#size = new StateSize(config['share.state.bytes'], () => {
      const admitted = this.#limiter.admit('full')
      if (admitted !== null)
        log.warn(admitted, 'share groups take all of share.state.bytes: they get few records at a time, and none of new partitions')
    })
    this.sessions = new ShareSessions(env.clock, config['group.share.max.share.sessions'], member => this.#release(member))
  }

  /** Begins the periodic search for the state of deleted topics. */
  start(): void {
    const { env, config, topics } = this.#options
    this.#sweepTimer = env.clock.schedule(Math.min(config['offsets.retention.check.interval.ms'], SWEEP_INTERVAL_MAX_MS), () => {
      this.start()
      for (const shard of this.#shards) {
        for (const partition of shard) if (topics.byId(partition.key.topicId) === null) shard.delete(partition)
      }
    })
  }

  /** Refuses further requests. Acknowledgements in progress are still answered, and records that are locked lose no attempt. */
  stop(): void {
    this.#sweepTimer?.cancel()
    this.#archiver.stop()
    for (const shard of this.#shards.stop()) void shard.durable().then(() => shard.close())
  }

  /** Whether there may be state. Without `__share_group_state` there is none, but only the coordinator can say so. */
  get hasState(): boolean {
    return this.#shards.isStopped || this.#options.statePartitions.exists()
  }

  /** Records that were delivered and are not done, in the shards that are loaded. */
  get inFlight(): number {
    let records = 0
    for (const shard of this.#shards) for (const { deliveries } of shard) records += deliveries.inFlight
    return records
  }

  /** Whether there is memory for more records in flight. */
  admitsRecords(): boolean {
    return this.#size.admits(1)
  }

  limitsOf(groupId: string): ShareLimits {
    const config = (name: string): string => this.#options.groupConfig(groupId, `share.${name}`)
    return {
      deliveriesMax: Number(config('delivery.count.limit')),
      inFlightMax: Number(config('partition.max.record.locks')),
      hasDeadLetterTopic: this.#options.groupConfig(groupId, 'errors.deadletterqueue.topic.name') !== '',
      lockMs: Number(config('record.lock.duration.ms')),
      mayRenew: config('renew.acknowledge.enable').toLowerCase() === 'true',
      isolation: config('isolation.level') === 'read_committed' ? 'readCommitted' : 'readUncommitted',
      reset: config('auto.offset.reset'),
    }
  }

  /** Returns the shard of a group, and waits a short time if it has to be loaded. */
  shardOf(groupId: string): Promise<Lookup<ShareShard>> {
    return this.#shards.at(partitionOfId(groupId, this.#options.statePartitions.count))
  }

  /** Returns the shard of a group if it is loaded. Otherwise no record of the group is locked. */
  loadedShardOf(groupId: string): ShareShard | null {
    const found = this.hasState ? this.#shards.now(partitionOfId(groupId, this.#options.statePartitions.count)) : null
    return found?.kind === 'ready' ? found.shard : null
  }

  /**
   * Returns the share partitions of the group of a session, after giving a start offset to those of the session that have none. Returns null
   * if nothing can be delivered at present. A group without members gets no records, so that it can be deleted or reset.
   */
  async prepare({ groupId, places, signal }: ShareSession): Promise<ReadonlyMap<string, SharePartition> | null> {
    const { env, topics, isReadOnly, hasMembers } = this.#options
    const found = !isReadOnly && (await hasMembers(groupId)) ? await this.shardOf(groupId) : null
    if (found?.kind !== 'ready') return null
    const { shard } = found
    const turns = new Turns(env.clock)
    const untilMs = env.clock.monotonic() + START_MS_MAX
    const known = shard.of(groupId)
    for (const [key, { topicId, partition }] of places) {
      const log = known.has(key) ? null : topics.partition(topicId, partition)
      const topic = log === null ? null : topics.byId(topicId)
      if (log === null || topic === null) continue
      if (turns.isOver) await turns.next()
      const startedMs = env.clock.monotonic()
      if (startedMs < (this.#retryAtMs.get(topic) ?? 0)) continue
      const startOffset = await this.#startOffset(log, this.limitsOf(groupId))
      if (signal.aborted || !(await hasMembers(groupId))) break
      // The topic is left alone for as long as its failure took, so that the other topics get their time.
      if (startOffset === null)
        this.#retryAtMs.set(topic, env.clock.monotonic() + Math.max(RETRY_MS_MIN, env.clock.monotonic() - startedMs))
      else if (!shard.of(groupId).has(key) && !shard.startAt({ groupId, topicId, partition }, startOffset)) break
      if (env.clock.monotonic() > untilMs) break
    }
    return shard.of(groupId)
  }

  /** Deletes all state of a group, and returns an error code. */
  async deleteGroup(groupId: string): Promise<number> {
    if (!this.hasState) return KafkaError.NONE
    const found = await this.shardOf(groupId)
    if (found.kind === 'unavailable') return found.errorCode
    if (await this.#options.hasMembers(groupId)) return KafkaError.NON_EMPTY_GROUP
    for (const partition of found.shard.of(groupId).values()) found.shard.delete(partition)
    return await found.shard.durable()
  }

  /** Returns null if the end of the log is not known, or if its table cannot be read. */
  async #startOffset(log: PartitionLog, { reset, isolation }: ShareLimits): Promise<number | null> {
    if (reset === 'earliest') return log.logStartOffset
    if ((await log.refresh?.()) === false) return null
    const end = isolation === 'readCommitted' ? log.lastStableOffset : log.highWatermark
    const durationMs = resetDurationMs(reset)
    if (durationMs === null) return end
    try {
      return (await log.offsetForTimestamp(Math.max(0, this.#options.env.clock.now() - durationMs)))?.offset ?? end
    } catch (error) {
      const admitted = this.#limiter.admit('start')
      if (admitted !== null)
        this.#options.log.warn(
          { ...admitted, topicId: log.topicId, err: error },
          'the start offset of a share group could not be looked up',
        )
      return null
    }
  }

  #release({ groupId, memberId }: Member): void {
    const limits = this.limitsOf(groupId)
    for (const partition of this.loadedShardOf(groupId)?.of(groupId).values() ?? []) {
      if (partition.deliveries.inFlight > 0) partition.change(deliveries => deliveries.abandon(lock => lock.memberId === memberId, limits))
    }
  }

  async #open(partition: number): Promise<Lookup<ShareShard>> {
    const { log, statePartitions } = this.#options
    let shard: ShareShard | null = null
    try {
      shard = new ShareShard({
        ...this.#options,
        partitionLog: await statePartitions.open(partition),
        size: this.#size,
        limitsOf: groupId => this.limitsOf(groupId),
        onArchiving: (sharePartition, itsShard) => this.#archiver.add(sharePartition, itsShard),
        onFailed: reason => {
          log.warn({ partition, reason }, 'a partition of __share_group_state could not be written')
          this.#shards.drop(partition)
          shard?.close()
        },
      })
      await shard.load()
      if (!this.#shards.isStopped) return { kind: 'ready', shard }
    } catch (error) {
      log.warn({ partition, err: error }, 'a partition of __share_group_state could not be loaded')
    }
    shard?.close()
    return unavailable(KafkaError.COORDINATOR_NOT_AVAILABLE)
  }
}
