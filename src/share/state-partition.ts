/**
 * The share partitions of the groups in one partition of `__share_group_state`. The state in memory includes changes that are not durable
 * yet; only responses wait for durability (P1).
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { RecordCursor } from '../../protocol/records/record.ts'
import { ProtocolError } from '../../protocol/wire/protocol-error.ts'
import type { BundleId } from '../../storage/journal/cluster-changes.ts'
import type { PartitionLog } from '../../storage/partition/types.ts'
import type { TopicId } from '../../storage/types.ts'
import type { RecordBytes } from '../internal-topics/record-codec.ts'
import { PartitionSnapshots } from '../internal-topics/snapshots.ts'
import { StateLog } from '../internal-topics/state-log.ts'
import { Deliveries } from './deliveries.ts'
import { SharePartition } from './partition.ts'
import type { PartitionHost } from './partition.ts'
import type { ShareCoordinatorOptions } from './ports.ts'
import { decodeStateRecord, placeKey, stateRecord } from './records.ts'
import type { ShareKey, StoredState } from './records.ts'
import { StateWriter } from './state-writer.ts'

export interface ShareStatePartitionOptions
  extends Pick<ShareCoordinatorOptions, 'env' | 'log' | 'snapshots' | 'observe'>, Pick<PartitionHost, 'size' | 'ownerOf' | 'limitsOf'> {
  readonly partitionLog: PartitionLog
  /** Called with a share partition that has records which wait for their dead letters, after it was loaded or has changed. */
  readonly onArchiving: (partition: SharePartition) => void
  /** Called when the partition cannot be used any more. */
  readonly onFailed: (reason: string) => void
}

/**
 * A leader that is not the coordinator works on a copy of the delivery state of one group and one bundle. A claim is the right of such a
 * copy to replace that state here. It is not stored.
 */
export interface Claim {
  readonly id: string
  readonly copyId: string
}

const LOST = 'it takes no writes from this broker'
const NO_PARTITIONS: ReadonlyMap<string, SharePartition> = new Map()

export class ShareStatePartition {
  readonly #options: ShareStatePartitionOptions
  readonly #log: StateLog
  readonly #writer: StateWriter
  readonly #snapshots: PartitionSnapshots
  readonly #host: PartitionHost
  readonly #groups = new Map<string, Map<string, SharePartition>>()
  /** By group (the key is its map of share partitions), then by topic id, then by bundle. */
  readonly #claims = new WeakMap<object, Map<TopicId, Map<BundleId, Claim>>>()
  #count = 0
  #recordsSinceSnapshot = 0
  #isClosed = false

  constructor(options: ShareStatePartitionOptions) {
    const { env, log, partitionLog, snapshots, size, ownerOf, limitsOf, onFailed } = options
    this.#options = options
    this.#log = new StateLog(partitionLog, env)
    this.#writer = new StateWriter({ clock: env.clock, onFailed, write: (records, done) => this.#write(records, done) })
    this.#snapshots = new PartitionSnapshots({ env, log, partitionLog, store: snapshots })
    this.#host = {
      clock: env.clock,
      size,
      ownerOf,
      limitsOf,
      durable: () => this.durable(),
      store: partition => {
        partition.changedMs = env.clock.now()
        this.#writer.store(partition)
        this.#reportArchiving(partition)
      },
    }
  }

  /** The share partitions of a group by their `placeKey`. */
  of(groupId: string): ReadonlyMap<string, SharePartition> {
    return this.#groups.get(groupId) ?? NO_PARTITIONS
  }

  get groups(): ReadonlyMap<string, ReadonlyMap<string, SharePartition>> {
    return this.#groups
  }

  *[Symbol.iterator](): Generator<SharePartition, void> {
    for (const partitions of this.#groups.values()) yield* partitions.values()
  }

  /** Sets the start offset of a share partition, which may be new. Returns false if there is no memory for a new one. */
  startAt(key: ShareKey, startOffset: number): boolean {
    const known = this.of(key.groupId).get(placeKey(key.topicId, key.partition))
    if (known !== undefined) {
      this.#endClaims(key)
      known.change(deliveries => deliveries.reset(startOffset))
      return true
    }
    if (this.#isClosed || !this.#options.size.admits(1, this.#options.ownerOf?.(key.groupId))) return false
    const partition = this.#add(key, { startOffset, runs: [], changedMs: this.#options.env.clock.now() })
    // After a crash, a start offset that was not durable would be chosen anew, perhaps behind records that are not acknowledged.
    partition.pause()
    this.#writer.store(partition)
    this.#writer.whenDurable(() => partition.resume())
    return true
  }

  delete(partition: SharePartition): void {
    if (partition.isClosed) return
    this.#endClaims(partition.key)
    this.#remove(partition.key)
    this.#writer.store(partition)
  }

  /**
   * Assigns the claim to a copy, unless it holds it already. The group must have state for the topic. Resetting or deleting a share partition
   * ends all claims of its group on that topic.
   */
  claim(groupId: string, topicId: TopicId, bundle: BundleId, copyId: string): void {
    if (this.claimOn(groupId, topicId, bundle)?.copyId === copyId) return
    const claims = this.#claims.get(this.of(groupId)) ?? new Map<TopicId, Map<BundleId, Claim>>()
    const ofTopic = claims.get(topicId) ?? new Map<BundleId, Claim>()
    this.#claims.set(this.of(groupId), claims.set(topicId, ofTopic.set(bundle, { id: this.#options.env.uuid(), copyId })))
  }

  claimOn(groupId: string, topicId: TopicId, bundle: BundleId): Claim | undefined {
    return this.#claims.get(this.of(groupId))?.get(topicId)?.get(bundle)
  }

  /** Resolves with an error code when all changes so far are durable. */
  durable(): Promise<number> {
    return this.#writer.durable()
  }

  /**
   * Loads the state. No record is locked afterwards.
   *
   * @throws Error when the partition cannot be read
   */
  async load(): Promise<void> {
    let damaged = 0
    const visit = (cursor: RecordCursor): void => {
      try {
        const { key, state } = decodeStateRecord({ key: cursor.key() ?? new Uint8Array(0), value: cursor.value() })
        this.#remove(key)
        if (state !== null) this.#add(key, state)
      } catch (error) {
        if (!(error instanceof ProtocolError)) throw error
        damaged++
      }
    }
    const fromOffset = await this.#snapshots.load(visit)
    await this.#log.read(fromOffset, visit)
    if (damaged > 0)
      this.#options.log.warn({ partition: this.#log.partition, records: damaged }, 'records of __share_group_state could not be read')
    this.#considerSnapshot(this.#log.endOffset - fromOffset)
    for (const partition of this) this.#reportArchiving(partition)
  }

  close(): void {
    this.#isClosed = true
    this.#writer.close()
    for (const partition of this) partition.close()
    this.#groups.clear()
  }

  #endClaims({ groupId, topicId }: ShareKey): void {
    this.#claims.get(this.of(groupId))?.delete(topicId)
  }

  #write(records: readonly RecordBytes[], done: (failure: string | null) => void): void {
    const outcome = this.#log.append(records)
    if (outcome.kind !== 'appended') return done(outcome.kind === 'lost' ? LOST : outcome.reason)
    this.#log.whenDurable(outcome.lastOffset, isDurable => done(isDurable ? null : LOST))
    this.#considerSnapshot(records.length)
  }

  #reportArchiving(partition: SharePartition): void {
    if (partition.deliveries.archiving.length > 0) this.#options.onArchiving(partition)
  }

  #add(key: ShareKey, { startOffset, runs, changedMs }: StoredState): SharePartition {
    const partition = new SharePartition(key, new Deliveries(startOffset, runs, this.#options.observe), this.#host)
    partition.changedMs = changedMs
    this.#groups.getOrInsertComputed(key.groupId, () => new Map()).set(placeKey(key.topicId, key.partition), partition)
    this.#count++
    return partition
  }

  #remove({ groupId, topicId, partition }: ShareKey): void {
    const partitions = this.#groups.get(groupId)
    partitions?.get(placeKey(topicId, partition))?.close()
    if (partitions?.delete(placeKey(topicId, partition)) === true) this.#count--
    if (partitions?.size === 0) this.#groups.delete(groupId)
  }

  /**
   * Takes a snapshot if one is due. It may include changes that come after its offset in the log. It is saved only when these are durable,
   * and replaying them does no harm.
   */
  #considerSnapshot(newRecords: number): void {
    this.#recordsSinceSnapshot += newRecords
    if (!this.#snapshots.isDue(this.#recordsSinceSnapshot, () => this.#count)) return
    this.#recordsSinceSnapshot = 0
    const records = Array.from(
      this,
      ({ key, deliveries: { runs }, changedMs }) =>
        () =>
          stateRecord(key, runs, changedMs),
    )
    this.#snapshots.take(this.#log.endOffset, records, async () => (await this.durable()) === KafkaError.NONE)
  }
}
