/**
 * Reads the lanes of a cluster that may be running, without fencing them: first their checkpoints, and then, on each request, the new
 * segments.
 */
import { REPLACEABLE_MS } from '../delta/recent-commits.ts'
import type { Clock } from '../env.ts'
import { bundlesOf, isLive, noLeader, skipsOf, sourceOf } from '../journal/cluster-state.ts'
import type { Hop } from '../journal/cluster-state.ts'
import { shardsLevel } from '../journal/cluster-changes.ts'
import type { BundleId } from '../journal/cluster-changes.ts'
import { internalBundles } from '../journal/internal-bundles.ts'
import { storedTopicOfShard, storedTopics } from '../journal/soft-deleted-topics.ts'
import { partitionsOf } from '../journal/shards.ts'
import type { JournalState } from '../journal/state.ts'
import { checkpointSeqs, newestCheckpoint, readTransfer } from '../lane/checkpoint-store.ts'
import { listSegments } from '../lane/listing.ts'
import { readSegmentHead } from '../lane/scan.ts'
import { isSkipped, pastSkips } from '../lane/skips.ts'
import type { LaneId } from '../lane/types.ts'
import { StoreError } from '../objects/object-store.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import type { PartitionCheckpoint, UnflushedBatch } from '../partition/partition-checkpoint.ts'
import { laneSegmentKey } from '../paths.ts'
import { CheckpointReader } from '../recovery/checkpoint-codec.ts'
import type { ShardStates } from '../recovery/checkpoint-codec.ts'
import { LaneTail } from '../recovery/lane-tail.ts'
import { byNewShards } from '../recovery/resharded-transfer.ts'
import type { TopicCommit } from '../shard/control-rows.ts'
import type { LogVersion, Offset, ShardId } from '../types.ts'
import { hasPartition } from '../types.ts'
import { BackupError, MovedError, StaleCutError } from './errors.ts'

/** A partition with all its batches from `flushedOffset` on. */
export interface PartitionTail extends Pick<PartitionCheckpoint, 'shardId' | 'partition' | 'epochs'> {
  logStartOffset: Offset
  nextOffset: Offset
  flushedOffset: Offset
  batches: TailBatch[]
}

export interface TailBatch extends UnflushedBatch {
  /** Set for a marker that the backup has made. Its `ref` means nothing. */
  readonly bytes?: Uint8Array
  /** The store's time at which the batch's segment and all earlier ones were stored. Absent if the batch comes from a checkpoint. */
  readonly storedMs?: number
}

interface Source {
  readonly lane: LaneId
  readonly checkpoint: ShardStates
  /** The first segment that was not read; null for a transfer. */
  endSeq: LogVersion | null
  /** By shard, in the order of the lane. */
  readonly batches: Map<ShardId, TailBatch[]>
  readonly logStarts: LaneTail['logStarts']
  /** The value of `endSeq` when `hold` was last called; Infinity before that, and for a transfer. */
  heldSeq: LogVersion
  /** `TailBatch.storedMs` of the last segment that was read. */
  storedMs: number
}

export class LaneReader {
  readonly #store: ObjectStore
  readonly #sources = new Map<string, Source>()
  /** The state at which the checkpoints were read. */
  readonly #state: JournalState
  /** A journal state from after the checkpoints were read. */
  #opened: JournalState
  readonly #current: () => Promise<JournalState>
  readonly #clock: Clock
  /** Monotonic time until which the journal cannot have forgotten a broker that became a leader after `#state`. */
  readonly #followsUntilMs: number
  /** Bundles that have changed their leader since `#state`, and whose batches are sought in all lanes. */
  readonly #moved = new Set<BundleId>()

  private constructor(store: ObjectStore, clock: Clock, state: JournalState, current: () => Promise<JournalState>) {
    this.#store = store
    this.#current = current
    this.#state = this.#opened = state
    this.#clock = clock
    this.#followsUntilMs = clock.monotonic() + REPLACEABLE_MS
  }

  /** Reads the checkpoints of all lanes, and the transfers, that a recovery at `state` might need. `current` reads the journal. */
  static async open(store: ObjectStore, clock: Clock, state: JournalState, current: () => Promise<JournalState>): Promise<LaneReader> {
    const reader = new LaneReader(store, clock, state, current)
    const serving = [...state.incarnations.values()].filter(({ status }) => status === 'serving' || status === 'draining')
    const hops = [...storedTopics(state)].flatMap(bundlesOf).flatMap(bundle => state.leaders.get(bundle)!.hops)
    const all: Hop[] = [...serving.map(({ incarnation }) => ({ incarnation, epoch: incarnation })), ...hops]
    await Promise.all(Array.from(new Map(all.map(hop => [sourceOf(hop), hop])).values(), hop => reader.#open(hop)))
    reader.#opened = await current()
    return reader
  }

  /** Reads at least the segments that were durable before the call. */
  async advance(): Promise<void> {
    try {
      await Promise.all(Array.from(this.#sources.values(), source => this.#advance(source)))
    } catch (error) {
      // The read may have waited for a locked segment that its broker has skipped meanwhile.
      if (error instanceof StoreError && error.retriable) this.#assertSameSkips(await this.#current())
      throw error
    }
  }

  /** Marks how far each lane has been read. From now on, `shard` with `isHeld` leaves out the batches of segments that are read later. */
  hold(): void {
    for (const source of this.#sources.values()) source.heldSeq = source.endSeq ?? Infinity
  }

  /** Throws MovedError unless all that was acknowledged in a bundle up to the state `later` is in the lanes that are read here. */
  assertFollows(bundle: BundleId, later: JournalState): void {
    if (!later.leaders.has(bundle)) throw new MovedError('the shards of a topic were joined')
    this.#assertSameSkips(later)
    const { leader, epoch, hops } = later.leaders.get(bundle)!
    const before = this.#state.leaders.get(bundle)
    const isSame = before === undefined ? hops.length === 0 : before.leader === leader && before.epoch === epoch
    const isSilent = leader === noLeader || later.incarnations.get(leader)!.status === 'starting'
    if (isSame && (isSilent || this.#sources.has(`${leader}`))) return
    if (!this.#canFollow(bundle, later)) throw new MovedError('a topic was split or joined, or has moved while a broker started')
    this.#moved.add(bundle)
  }

  #assertSameSkips(later: JournalState): void {
    if (this.#sources.values().some(({ lane }) => skipsOf(later, lane).length > skipsOf(this.#state, lane).length))
      throw new MovedError('a broker has written segments again under other numbers')
  }

  /**
   * Whether a bundle has moved only among the lanes that are read here, and only after their checkpoints were read. Otherwise the
   * checkpoints may lack the bundle.
   */
  #canFollow(bundle: BundleId, later: JournalState): boolean {
    const first = this.#state
    const [before, opened] = [first.leaders.get(bundle), this.#opened.leaders.get(bundle)]
    if (before === undefined || before.leader !== opened?.leader || before.epoch !== opened.epoch) return false
    const hasNewLane = later.incarnations
      .values()
      .some(
        ({ incarnation, status }) =>
          status !== 'starting' &&
          !this.#sources.has(`${incarnation}`) &&
          (!first.incarnations.has(incarnation) || isLive(first, incarnation)),
      )
    if (hasNewLane || this.#clock.monotonic() > this.#followsUntilMs) return false
    // Each change of a topic, and so of its shards, makes a new record.
    if (!internalBundles(first.leaders).includes(bundle)) return storedTopicOfShard(first, bundle) === storedTopicOfShard(later, bundle)
    const hasSameBundles = internalBundles(first.leaders).join() === internalBundles(later.leaders).join()
    return hasSameBundles && later.topics.values().every(topic => !topic.internal || topic === first.topics.get(topic.id))
  }

  /** The partitions of a shard, as far as the lanes are read, and the recent commits of its table. `later`: a state that has the bundle. */
  shard(shardId: ShardId, bundle: BundleId, later: JournalState, isHeld = true): { partitions: PartitionTail[]; commits: TopicCommit[] } {
    const { leader, epoch, hops: earlier } = this.#state.leaders.get(bundle) ?? later.leaders.get(bundle)!
    const hops: readonly Hop[] = this.#sources.has(`${leader}`) ? [...earlier, { incarnation: leader, epoch }] : earlier
    const all = hops.map(hop => this.#sources.get(sourceOf(hop))!)
    // As in a recovery: a checkpoint from before the arrival of the bundle does not know it.
    const sources = all.slice(all.findLastIndex(({ checkpoint }, at) => at === 0 || checkpoint.asOf >= hops[at]!.epoch))
    const partitions = new Map<number, PartitionTail>()
    for (const known of sources[0]?.checkpoint.partitions([shardId]) ?? []) {
      const { shardId, partition, logStartOffset, nextOffset, flushedOffset, epochs, unflushed } = known
      partitions.set(partition, { shardId, partition, logStartOffset, nextOffset, flushedOffset, epochs, batches: [...unflushed] })
    }
    const tailOf = (partition: number): PartitionTail => {
      const empty = { shardId, partition, logStartOffset: 0, nextOffset: 0, flushedOffset: 0, epochs: [], batches: [] }
      return partitions.get(partition) ?? partitions.set(partition, empty).get(partition)!
    }
    // Before a split, the lanes had more partitions under this id.
    const range = partitionsOf(storedTopicOfShard(later, shardId)!, shardId)
    const hasMoved = this.#moved.has(bundle)
    const lanes = hasMoved ? [...this.#sources.values()] : sources
    const batches = lanes.flatMap(({ batches: byShard, heldSeq }) =>
      (byShard.get(shardId) ?? []).filter(({ ref, partition }) => (!isHeld || ref.seq < heldSeq) && hasPartition(range, partition)),
    )
    if (hasMoved) batches.sort((a, b) => a.baseOffset - b.baseOffset)
    for (const batch of batches) {
      const tail = tailOf(batch.partition)
      // The lane of the old leader was read before its last write, and that of the new one after its first.
      if (hasMoved && batch.baseOffset > tail.nextOffset) throw new MovedError('a topic has moved while its lanes were read')
      append(tail, batch)
    }
    for (const { partition, offset } of lanes.flatMap(({ logStarts }) => logStarts.filter(start => start.shardId === shardId))) {
      if (!hasPartition(range, partition)) continue
      const tail = tailOf(partition)
      tail.logStartOffset = Math.max(tail.logStartOffset, Math.min(offset, tail.nextOffset))
    }
    return { partitions: [...partitions.values()], commits: sources[0]?.checkpoint.commits([shardId]) ?? [] }
  }

  async #open(hop: Hop): Promise<void> {
    const { brokerId, incarnation, level } = this.#state.incarnations.get(hop.incarnation)!
    // The markers of such old releases do not say which of them belong to one transaction.
    if (level < shardsLevel)
      throw new BackupError(
        `broker ${brokerId} was of a release that is too old for backups`,
        'Run brokers of this release on the store for five minutes.',
      )
    const lane = { brokerId, incarnation }
    const found =
      hop.transfer === undefined
        ? await newestCheckpoint(this.#store, lane)
        : { seq: null, body: await readTransfer(this.#store, lane, hop.transfer.number) }
    if (found === null) throw new StaleCutError(`the lane ${brokerId}/${incarnation} has no checkpoint`)
    if (typeof found.body === 'string') throw new StaleCutError(found.body)
    const stored = new CheckpointReader(found.body)
    const checkpoint = hop.transfer?.isResharded === true ? byNewShards(stored, this.#state) : stored
    this.#sources.set(sourceOf(hop), {
      lane,
      checkpoint,
      endSeq: found.seq,
      batches: new Map(),
      logStarts: [],
      heldSeq: Infinity,
      storedMs: -Infinity,
    })
  }

  async #advance(source: Source): Promise<void> {
    const { lane, endSeq: fromSeq } = source
    if (fromSeq === null) return
    const skips = skipsOf(this.#state, lane)
    let [endSeq, lastSeq] = [pastSkips(fromSeq, skips), -1]
    const storedMs: number[] = []
    for await (const { seq, kind, modifiedMs } of listSegments(this.#store, lane, fromSeq)) {
      if (kind !== 'segment' || isSkipped(seq, skips)) continue
      if (seq === endSeq) {
        storedMs[seq - fromSeq] = source.storedMs = Math.max(source.storedMs, modifiedMs)
        endSeq = pastSkips(seq + 1, skips)
      } else lastSeq = seq
    }
    const tail = new LaneTail()
    await Promise.all([tail.read(this.#store, lane, fromSeq, { toSeq: endSeq, skips }), this.#assertEnd(lane, endSeq, lastSeq)])
    for (const { row, ref } of tail.batches) {
      const batches = source.batches.get(row.shardId) ?? source.batches.set(row.shardId, []).get(row.shardId)!
      batches.push({ ...row, ref, storedMs: storedMs[ref.seq - fromSeq]! })
    }
    for (const logStart of tail.logStarts) source.logStarts.push(logStart)
    source.endSeq = endSeq
  }

  /**
   * Throws if the first free number is a deleted segment and not the end of the lane. A checkpoint or the segment `lastSeq` reveals that.
   */
  async #assertEnd(lane: LaneId, endSeq: LogVersion, lastSeq: LogVersion): Promise<void> {
    const last = lastSeq === -1 ? null : await readSegmentHead(this.#store, lane, lastSeq)
    const checkpointSeq = (await checkpointSeqs(this.#store, lane)).at(-1) ?? Infinity
    if (Math.max(checkpointSeq, last?.kind === 'segment' ? last.durableSeq : 0) <= endSeq) return
    if ((await readSegmentHead(this.#store, lane, endSeq))?.kind !== 'segment')
      throw new StaleCutError(`${laneSegmentKey(lane.brokerId, lane.incarnation, endSeq)} is missing`)
  }
}

/** Has no effect if the partition has the batch already. */
export function append(tail: PartitionTail, batch: TailBatch): void {
  if (batch.lastOffset < tail.nextOffset) return
  if (batch.baseOffset !== tail.nextOffset)
    throw new StaleCutError(`partition ${tail.partition} of ${tail.shardId} lacks offsets ${tail.nextOffset} to ${batch.baseOffset - 1}`)
  tail.batches.push(batch)
  tail.nextOffset = batch.lastOffset + 1
}
