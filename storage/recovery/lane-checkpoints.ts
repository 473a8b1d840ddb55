/**
 * Writes the checkpoints of the lane, and deletes what they make superfluous: a segment is deleted when a recovery no longer reads it, all of
 * its batches have been in their tables for a while (P5), no transfer refers to it, and it is not kept for consumers.
 */
import { REPLACEABLE_MS } from '../delta/recent-commits.ts'
import type { Env } from '../env.ts'
import { checkpointsKept, writeCheckpoint } from '../lane/checkpoint-store.ts'
import { LaneCollector } from '../lane/collector.ts'
import type { LaneWriter } from '../lane/lane-writer.ts'
import type { LaneId } from '../lane/types.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import type { StoredPartitionLog } from '../partition/log.ts'
import type { PartitionCheckpoint } from '../partition/partition-checkpoint.ts'
import { expireProducers } from '../partition/producer-expiry.ts'
import type { PartitionLog } from '../partition/types.ts'
import { laneCheckpointKey } from '../paths.ts'
import { Serial } from '../tasks/serial.ts'
import { emptyControl } from '../shard/control-rows.ts'
import type { TopicCommit } from '../shard/control-rows.ts'
import type { LedShard } from '../shard/led-shard.ts'
import { eachInSteps, runInSlices, STEP_ITEMS, TimeSlice } from '../tasks/time-slices.ts'
import type { LogVersion } from '../types.ts'
import { encodeCheckpoint, encodePartition } from './checkpoint-codec.ts'
import type { EncodedRows } from './checkpoint-codec.ts'
import type { LaneRetention } from './lane-retention.ts'
import { LaneUsage } from './lane-usage.ts'

export interface LaneCheckpointsConfig {
  readonly store: ObjectStore
  readonly env: Env
  readonly writer: LaneWriter
  /** Null if flushed segments are not kept. */
  readonly retention: LaneRetention | null
  /** All shards that the process has recovered or created. */
  readonly shards: () => Iterable<LedShard>
  /** Called for each commit that another writer may still replace, when it is in a durable checkpoint. */
  readonly onCopyDurable: (commit: TopicCommit) => void
  readonly producerExpirationMs: number
  /** How long a segment is kept after its last batch was flushed (`lane-usage.ts`). Default: as long as commits are copied. */
  readonly flushedKeptMs: number | undefined
  /** Aborted when the process no longer owns the lane or stops. */
  readonly signal: AbortSignal
}

/** Segments that must stay, as of the state of one checkpoint. */
interface NeededSegments {
  readonly all: ReadonlySet<LogVersion>
  /** The segments with unflushed batches. */
  readonly unflushed: ReadonlySet<LogVersion>
}

/** State of a partition in a checkpoint: encoded, or still to be encoded. */
type PartitionLine = PartitionCheckpoint | readonly Uint8Array[]

export class LaneCheckpoints {
  readonly #deps: LaneCheckpointsConfig
  readonly #lane: LaneId
  readonly #collector: LaneCollector
  readonly flushedKeptMs: number
  readonly #usage: LaneUsage
  /** Segments that transfers refer to, and skipped ones that may still be locked. */
  readonly #held = new Set<ReadonlySet<LogVersion>>()
  #asOf: LogVersion = 0
  #count = 0
  /** Lines of partitions that have not changed since the last checkpoint. */
  readonly #lines = new WeakMap<PartitionLog, PartitionLine>()
  readonly #rows = new WeakMap<PartitionLog, EncodedRows>()
  /** Checkpoints of this lane that are in the store, ascending. */
  readonly #seqs: LogVersion[] = []
  #dirty = false
  /** True after a start and after a failed collection: segments may be deletable although no partition has changed. */
  #collectionDue = true
  readonly #runs = new Serial()
  /** The needed segments as of the newest durable checkpoint. Null until there is one. */
  #needed: NeededSegments | null = null
  readonly #collections = new Serial()
  /** The first flushed segment that partitions may still refer to. */
  #firstKept = 0
  /** Whether the lane has got batches since the last checkpoint. */
  #hasNewBatches = false
  /** From this position on, segments have no records, and checkpoints have no commit copies (whose statistics contain record values). */
  #emptyFrom: LogVersion = 0

  constructor(deps: LaneCheckpointsConfig) {
    this.#deps = deps
    this.#lane = deps.writer.lane
    this.flushedKeptMs = deps.flushedKeptMs ?? REPLACEABLE_MS
    this.#usage = new LaneUsage(deps.env.clock, this.flushedKeptMs)
    this.#collector = new LaneCollector({ store: deps.store, lane: this.#lane, of: { kind: 'live', firstSeq: deps.writer.nextSeq } })
  }

  /** Must be called when segment `seq` holds one more batch of this size that is not in its table. */
  retain(lane: LaneId, seq: LogVersion, bytes: number): void {
    // Other lanes keep their segments until the bundle is settled.
    if (lane.incarnation === this.#lane.incarnation) this.#usage.retain(seq, bytes)
    if (lane === this.#lane) this.#deps.retention?.add(seq, bytes)
    this.#hasNewBatches = true
  }

  /** Must be called when such a batch is in its table, or its topic was deleted. */
  release(lane: LaneId, seq: LogVersion): void {
    if (lane.incarnation === this.#lane.incarnation) this.#usage.release(seq)
  }

  /** Must be called when the state of a partition has changed: the next checkpoint encodes it again. */
  changed(log: PartitionLog): void {
    this.#dirty = true
    this.#lines.delete(log)
  }

  /** Checkpoints that were written so far. */
  get count(): number {
    return this.#count
  }

  /** Must be called once `shards` returns everything that the journal has assigned to this process up to `version`. */
  recovered(version: LogVersion): void {
    this.#asOf = version
    this.#dirty = true
  }

  /** Writes the first checkpoint of the lane. Nothing may be appended to the lane before it is durable. */
  async begin(): Promise<void> {
    await this.#write()
  }

  /** Keeps segments until `unhold` is called with the same set. They must be uncommitted or have unflushed batches now. */
  hold(segments: ReadonlySet<LogVersion>): void {
    this.#held.add(segments)
  }

  unhold(segments: ReadonlySet<LogVersion>): void {
    this.#held.delete(segments)
    this.#collectionDue = true
  }

  /** Encodes the current state of shards, in the format of a checkpoint. */
  async encodeTransfer(shards: readonly LedShard[]): Promise<Uint8Array[]> {
    const logs = shards.flatMap(shard => shard.logs)
    if (logs.length > STEP_ITEMS) await this.#prepare(logs)
    const partitions = this.#partitions(logs)
    const commits = recentCommits(shards)
    // Do not reuse the encoded rows kept for checkpoints, because a checkpoint may be in the middle of encoding.
    return encodeCheckpoint(partitions.length, await this.#encode(partitions, () => undefined), commits)
  }

  /** Like `run`, but writes a checkpoint also if nothing changed. */
  async force(): Promise<void> {
    this.#dirty = true
    await this.run()
  }

  /**
   * Replaces all checkpoints, and stops retaining the segments that are durable by now for consumers. Returns the first segment that may
   * stay.
   */
  async leaveBehind(): Promise<LogVersion> {
    const seq = this.#deps.writer.committedSeq
    this.#deps.retention?.dropBelow(seq)
    for (const until = this.#count + checkpointsKept; this.#count < until; await this.force()) this.#deps.signal.throwIfAborted()
    return seq
  }

  /** Whether all segments below `seq` are deleted. */
  isClearBelow(seq: LogVersion): boolean {
    return this.#collector.isClearBelow(seq)
  }

  /** Writes the recovery state if anything changed, then deletes segments that are no longer needed. One call runs at a time. */
  async run(): Promise<void> {
    this.#dirty ||= this.#holdsBackRecords()
    if (!this.#dirty && !this.#collectionDue && this.#deps.retention?.isDue !== true) return
    await this.#runs.run(() => this.#writeAndCollect())
  }

  /** Called when the store is full: deletes all flushed segments that are safe to delete, even if no checkpoint can be written. */
  async makeRoom(): Promise<void> {
    const needed = this.#needed
    if (needed === null || needed.all === needed.unflushed) return
    this.#deps.retention?.clear()
    this.#needed = { ...needed, all: needed.unflushed }
    try {
      await this.#collections.run(() => this.#deleteSegments())
    } catch (error) {
      this.#needed = needed
      throw error
    }
  }

  /**
   * Whether records stay in the lane only because the oldest checkpoint that is kept lies before their segments or has commit copies. On an
   * idle broker no change would replace that checkpoint.
   */
  #holdsBackRecords(): boolean {
    const { retention, shards } = this.#deps
    if ((this.#seqs[0] ?? Infinity) >= this.#emptyFrom || this.#usage.isKeepingFlushed || (retention?.bytes ?? 0) > 0) return false
    return recentCommits([...shards()]).length === 0
  }

  async #writeAndCollect(): Promise<void> {
    if (this.#deps.signal.aborted) return
    // If nothing has changed, the newest checkpoint is of the current state.
    if (this.#dirty) await this.#write()
    else this.#needed = this.#neededSegments()
    this.#collectionDue = this.#usage.isKeepingFlushed
    try {
      await this.#collections.run(() => this.#deleteSegments())
    } catch (error) {
      this.#collectionDue = true
      throw error
    }
  }

  /** Writes a checkpoint, and notes the segments that were still needed at its position. */
  async #write(): Promise<void> {
    const { store, env, writer, producerExpirationMs, signal } = this.#deps
    const open = [...this.#deps.shards()].flatMap(shard => shard.logs)
    expireProducers(open, env.clock.now(), producerExpirationMs)
    if (open.length > STEP_ITEMS) await this.#prepare(open)
    if (this.#seqs.at(-1) === writer.committedSeq) await this.#advanceLane()
    if (signal.aborted) return
    // No `await` until the state of all partitions is taken: it must be that of one lane position.
    const seq = writer.committedSeq
    this.#dirty = false
    const asOf = this.#asOf
    const shards = [...this.#deps.shards()]
    const logs = shards.flatMap(shard => shard.logs)
    const partitions = this.#partitions(logs)
    const needed = this.#neededSegments()
    const commits = recentCommits(shards)
    if (commits.length > 0) this.#emptyFrom = seq + 1
    else if (this.#hasNewBatches) this.#emptyFrom = seq
    this.#hasNewBatches = false
    try {
      const body = encodeCheckpoint(partitions.length, await this.#encode(partitions, log => this.#rowsOf(log)), commits, asOf)
      const written = await writeCheckpoint(store, env, this.#lane, seq, body, { signal })
      if (written === 'exists' && this.#count === 0) {
        const key = laneCheckpointKey(this.#lane.brokerId, this.#lane.incarnation, seq)
        throw new Error(`${key} exists, so the newest entries of the journal are missing: run bayou doctor --store STORE --verify`)
      }
      if (written !== 'written') throw new Error(`the checkpoint of the lane was not written: ${written}`)
    } catch (error) {
      this.#dirty = true
      throw error
    }
    this.#seqs.push(seq)
    this.#count++
    this.#needed = needed
    for (const commit of commits) this.#deps.onCopyDurable(commit)
  }

  /**
   * A checkpoint is never replaced. If there were only flushes since the last one, an empty control row moves the lane to the next number.
   */
  #advanceLane(): Promise<void> {
    return new Promise(resolve => {
      if (!this.#deps.writer.appendControl(emptyControl, { durable: () => resolve(), failed: () => resolve() })) resolve()
    })
  }

  /** Captures partition states in time slices, so that the synchronous step that needs all of them captures only those changed since. */
  async #prepare(logs: readonly StoredPartitionLog[]): Promise<void> {
    await runInSlices(
      this.#deps.env.clock,
      eachInSteps(logs, log => this.#partitions([log])),
    )
  }

  #partitions(logs: readonly StoredPartitionLog[]): (readonly [PartitionLog, PartitionLine])[] {
    const partitions: [PartitionLog, PartitionLine][] = []
    for (const log of logs) {
      if (log.logEndOffset === 0 && log.highWatermark === 0) continue
      let line = this.#lines.get(log)
      if (line === undefined) {
        line = log.checkpoint()
        this.#lines.set(log, line)
      }
      partitions.push([log, line])
    }
    return partitions
  }

  /** Encodes in slices of a few milliseconds: thousands of partitions or many unflushed batches take longer than clients should wait. */
  async #encode(
    partitions: readonly (readonly [PartitionLog, PartitionLine])[],
    rowsOf: (log: PartitionLog) => EncodedRows | undefined,
  ): Promise<Uint8Array[]> {
    const timeSlice = new TimeSlice(this.#deps.env.clock)
    const lines: Uint8Array[] = []
    for (const [log, state] of partitions) {
      if (!('shardId' in state)) {
        for (const piece of state) lines.push(piece)
        continue
      }
      const line: Uint8Array[] = []
      for (const piece of encodePartition(state, rowsOf(log))) {
        line.push(piece)
        if (timeSlice.isOver) await timeSlice.next()
      }
      if (this.#lines.get(log) === state) this.#lines.set(log, line)
      for (const piece of line) lines.push(piece)
    }
    return lines
  }

  #rowsOf(log: PartitionLog): EncodedRows {
    let rows = this.#rows.get(log)
    if (rows === undefined) {
      rows = { flushedOffset: 0, pieces: [] }
      this.#rows.set(log, rows)
    }
    return rows
  }

  #neededSegments(): NeededSegments {
    return { all: this.#usage.needed(), unflushed: this.#usage.unflushed() }
  }

  /** Deletes segments that are below the oldest checkpoint that is kept, without unflushed batches, not held and not kept for consumers. */
  async #deleteSegments(): Promise<void> {
    const { store, retention, signal } = this.#deps
    const needed = this.#needed
    if (needed === null || signal.aborted) return
    retention?.trim()
    const firstKept = retention?.firstSeq ?? Infinity
    // Consumers must not look for records in segments that are gone.
    if (firstKept > this.#firstKept)
      for (const { logs } of this.#deps.shards()) for (const log of logs) log.recent.forgetSegments(firstKept)
    this.#firstKept = firstKept
    const { brokerId, incarnation } = this.#lane
    const old = this.#seqs.slice(0, -checkpointsKept)
    if (old.length > 0) await store.delete(old.map(seq => laneCheckpointKey(brokerId, incarnation, seq)))
    this.#seqs.splice(0, old.length)
    const isNeeded = (seq: LogVersion): boolean =>
      seq >= firstKept || needed.all.has(seq) || this.#held.values().some(held => held.has(seq))
    await this.#collector.collect({ belowSeq: this.#seqs[0]!, isNeeded })
  }
}

function recentCommits(shards: readonly LedShard[]): TopicCommit[] {
  return shards.flatMap(({ id, table }) => table.recentCommits.map(copy => ({ shardId: id, ...copy })))
}
