/** Finds the partition of `__consumer_offsets` in which a group is kept. Loads it on first use. */
import { KafkaError, errorMessage } from '../../protocol/errors.ts'
import { LoadedPartitions, unavailable } from '../internal-topics/partitions.ts'
import type { Lookup, Tenure } from '../internal-topics/partitions.ts'
import { TopicMatchers } from './consumer/topic-matchers.ts'
import type { ConsumerLimits } from './consumer/types.ts'
import type { GroupLimits } from './classic/types.ts'
import type { GroupEntry } from './group-entry.ts'
import { refusal } from './managed-group.ts'
import type { ManagedGroup, Refusal } from './managed-group.ts'
import type { ManagedEvent } from './managed-partition.ts'
import type { Pace } from './pace.ts'
import type { GroupCoordinatorOptions } from './ports.ts'
import { GroupPartition } from './partition.ts'
import { StateSize } from '../internal-topics/state-size.ts'

const WARNING_INTERVAL_MS = 60_000

/** The limits that apply to groups. */
export interface PartitionLimits {
  readonly classic: GroupLimits
  readonly consumerOf: (groupId: string) => ConsumerLimits
}

export class GroupPartitions {
  readonly #options: GroupCoordinatorOptions
  readonly #limits: PartitionLimits
  readonly #matchers: TopicMatchers
  readonly #size: StateSize
  #warnedMs = -Infinity
  readonly #loadedPartitions: LoadedPartitions<GroupPartition>

  constructor(options: GroupCoordinatorOptions, limits: PartitionLimits) {
    this.#options = options
    this.#limits = limits
    this.#matchers = new TopicMatchers(options.topics, options.env.clock)
    const max = options.config['group.state.bytes'] ?? Infinity
    this.#size = new StateSize(max, () => this.#warnOfSize(max))
    this.#loadedPartitions = new LoadedPartitions(options.env.clock, options.offsetsPartitions, this.#open.bind(this), statePartition =>
      statePartition.close(KafkaError.NOT_COORDINATOR, true),
    )
  }

  get failedCount(): number {
    return this.#loadedPartitions.failedCount
  }

  get isStopped(): boolean {
    return this.#loadedPartitions.isStopped
  }

  /** How many partitions `__consumer_offsets` has, or will have. */
  get count(): number {
    return this.#options.offsetsPartitions.count
  }

  /** Whether the group may exist. False if this broker is its coordinator and `__consumer_offsets` has not been created yet. */
  mayHave(groupId: string): boolean {
    return this.#loadedPartitions.mayHave(groupId)
  }

  /** The numbers of the partitions that this broker serves. */
  served(): number[] {
    return this.#loadedPartitions.served()
  }

  /** The partitions that are loaded. */
  loaded(): Iterable<GroupPartition> {
    return this.#loadedPartitions
  }

  partitionOf(groupId: string): number {
    return this.#loadedPartitions.partitionOf(groupId)
  }

  of(groupId: string, waitMs?: number): Promise<Lookup<GroupPartition>> {
    return this.#loadedPartitions.at(this.partitionOf(groupId), waitMs)
  }

  /** Undefined unless the group is loaded. */
  entryOf(groupId: string): GroupEntry | undefined {
    const found = this.mayHave(groupId) ? this.#loadedPartitions.now(this.partitionOf(groupId)) : null
    return found?.kind === 'ready' ? found.statePartition.get(groupId) : undefined
  }

  isLoaded(partition: number): boolean {
    return this.#loadedPartitions.now(partition).kind === 'ready'
  }

  at(partition: number): Promise<Lookup<GroupPartition>> {
    return this.#loadedPartitions.at(partition)
  }

  /** Runs a task on a partition and returns its error code. If the partition is loaded, the task has begun when this returns. */
  async run(partition: number, task: (statePartition: GroupPartition) => Promise<number>): Promise<number> {
    const now = this.#loadedPartitions.now(partition)
    const found = now.kind === 'ready' ? now : await this.#loadedPartitions.at(partition)
    return found.kind === 'ready' ? task(found.statePartition) : found.errorCode
  }

  /** Applies an event to a managed group (a share group or streams group). Resolves when everything that its reply shows is durable. */
  async runManaged<G extends ManagedGroup, Reply>(groupId: string, event: ManagedEvent<G, Reply>, pace?: Pace): Promise<Reply | Refusal> {
    if (groupId === '') return refusal(KafkaError.INVALID_GROUP_ID, errorMessage(KafkaError.INVALID_GROUP_ID))
    if (!this.mayHave(groupId) && !event.creates) return refusal(KafkaError.GROUP_ID_NOT_FOUND, `Group ${groupId} not found.`)
    let found = await this.of(groupId)
    if (pace?.isBusy === true) found = await pace.turn().then(() => this.of(groupId))
    return found.kind === 'ready'
      ? await found.statePartition.managed.run(groupId, event)
      : refusal(found.errorCode, errorMessage(found.errorCode))
  }

  /** Answers all waiting joins and syncs with NOT_COORDINATOR and refuses further requests. Writes in progress are still answered. */
  stop(): void {
    this.#loadedPartitions.stop()
  }

  /** Like `stop`, but only for the partitions that this broker no longer serves. */
  follow(): void {
    this.#loadedPartitions.follow()
  }

  /** Must be awaited before a member subscribes with this regular expression. */
  async prepareRegex(pattern: string): Promise<void> {
    await this.#matchers.prepare(pattern)
  }

  async #open(partition: number, tenure: Tenure): Promise<Lookup<GroupPartition>> {
    const { env, log, config, metrics, offsetsPartitions, snapshots, snapshotLimits, defer, topics } = this.#options
    try {
      const partitionLog = await offsetsPartitions.open(partition)
      const statePartition: GroupPartition = new GroupPartition({
        env,
        sessionClock: this.#options.sessionClock ?? env.clock,
        log,
        limits: this.#limits.classic,
        consumerLimitsOf: this.#limits.consumerOf,
        groupConfig: this.#options.groupConfig,
        size: this.#size,
        topics,
        logs: this.#options.logs,
        matchers: this.#matchers,
        metrics: metrics ?? {},
        partitionLog,
        snapshots: { env, log, partitionLog, store: snapshots ?? null, ...(snapshotLimits && { limits: snapshotLimits }) },
        defer: defer ?? setImmediate,
        writeTimeoutMs: config['offsets.commit.timeout.ms'] ?? 5_000,
        readBytesMax: config['offsets.load.buffer.size'] ?? 5 * 1024 * 1024,
        onLost: () => {
          if (tenure.drop()) log.warn({ partition }, 'a partition of __consumer_offsets is no longer ours')
          statePartition.close(KafkaError.NOT_COORDINATOR, false)
        },
      })
      await statePartition.load()
      return { kind: 'ready', statePartition }
    } catch (error) {
      if (tenure.isCurrent()) log.warn({ partition, err: error }, 'a partition of __consumer_offsets could not be loaded')
      return unavailable(KafkaError.COORDINATOR_NOT_AVAILABLE)
    }
  }

  #warnOfSize(max: number): void {
    const { env, log } = this.#options
    const nowMs = env.clock.monotonic()
    if (nowMs - this.#warnedMs < WARNING_INTERVAL_MS) return
    this.#warnedMs = nowMs
    log.warn(
      { bytes: max },
      'groups and committed offsets take all of group.state.bytes: new ones are refused until some are deleted or expire',
    )
  }
}
