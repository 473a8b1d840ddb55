/**
 * The log of one partition: assigns offsets to appended batches, tracks what is durable and what is flushed, and can be checkpointed and
 * recovered. Checks of batches are in `append-rules.ts`, reads in `log-reads.ts`, and what stays after a flush in `recent-batches.ts`. Outcomes
 * are values, which `src/api` turns into Kafka's error codes.
 */
import { isControl, isTransactional, patchBatch } from '../../protocol/records/batch.ts'
import type { LaneId, LaneRef, LaneRow } from '../lane/types.ts'
import type { LogVersion, Offset, ShardId } from '../types.ts'
import { judgeBatch, judgeBatchWithin, memoryOf } from './append-rules.ts'
import { BatchList } from './batch-list.ts'
import type { BatchRun, FlushRun } from './batch-list.ts'
import type { BatchMemory } from './batch-memory.ts'
import { currentEnd } from './current-end.ts'
import { newEndRequest } from './end-polls.ts'
import { RecentBatches } from './recent-batches.ts'
import { LeaderEpochs } from './leader-epochs.ts'
import type { PartitionCheckpoint } from './partition-checkpoint.ts'
import { LogReads } from './log-reads.ts'
import type { ReadableLog } from './log-reads.ts'
import { gapAtEnd, isCommit, isReservation, markerBatch, reservationBatch } from './markers.ts'
import type { HostOf } from './partition-host.ts'
import { PartitionProducers } from './partition-producers.ts'
import { PendingBatch } from './pending-batch.ts'
import type { BatchOwner } from './pending-batch.ts'
import type { ActiveProducer } from './producer-state.ts'
import { RECORD_BYTES_PER_TURN } from './record-jobs.ts'
import { PartitionTransactions, TopicTransactions } from './transactions.ts'
import { UnflushedSince } from './unflushed-since.ts'
import type { EndedTransaction } from './transactions.ts'
import type {
  AcceptedBatch,
  AppendOptions,
  AppendOutcome,
  DurableOutcome,
  EndCheck,
  EpochEnd,
  MarkerAppend,
  RefusedMarker,
  OffsetAndTimestamp,
  ReadOutcome,
  ReadPlace,
  ReadRequest,
  RefusedAppend,
  TopicLogConfig,
  TransactionMarker,
} from './types.ts'
import { LogWaiters } from './waiters.ts'

const NO_TRANSACTIONS: readonly never[] = []

const MIRROR = 'the topic is a mirror, and takes only the records of its source'

export type PartitionHost = HostOf<StoredPartitionLog>

export class StoredPartitionLog implements ReadableLog, BatchOwner {
  readonly usesReadSet = true
  readonly shardId: ShardId
  readonly partition: number
  readonly leaderEpoch: number
  /** Changed by this class and by `recent` only. */
  readonly batches: BatchList
  readonly recent: RecentBatches
  readonly producers = new PartitionProducers()
  endCheck: EndCheck | null = null
  readonly #host: PartitionHost
  #config: TopicLogConfig
  #state: 'open' | 'notLeader' | 'deleted' = 'open'
  #isHidden = false
  #isSealed = false
  #isReleased = false
  #logStart: Offset = 0
  #flushed: Offset = 0
  #tableEnd: Offset = 0
  #durableEnd: Offset = 0
  #logEnd: Offset = 0
  #unsettled: LaneRow | null = null
  readonly #epochs = new LeaderEpochs()
  /** Transactions in the durable part. Null until the first one. */
  #transactions: PartitionTransactions | null = null
  readonly #topicTransactions: TopicTransactions
  readonly #waiters: LogWaiters
  readonly #reads: LogReads
  /** Null until the first batch is durable. */
  #unflushedSince: UnflushedSince | null = null

  /** `topicTransactions` is shared by the partitions of a topic. */
  constructor(
    host: PartitionHost,
    shardId: ShardId,
    partition: number,
    leaderEpoch: number,
    config: TopicLogConfig,
    topicTransactions = new TopicTransactions(),
  ) {
    this.#host = host
    this.shardId = shardId
    this.partition = partition
    this.leaderEpoch = leaderEpoch
    this.batches = new BatchList(shardId, partition)
    this.recent = new RecentBatches(this, host.cache)
    this.#waiters = new LogWaiters(this, error => host.callbackFailed(error))
    this.#reads = new LogReads(this, host)
    this.#config = config
    this.#topicTransactions = topicTransactions
  }

  get state(): 'open' | 'notLeader' | 'deleted' {
    return this.#state
  }
  get isHidden(): boolean {
    return this.#isHidden
  }
  /** Why nothing can be appended; null if the log is open and not sealed. */
  get refusal(): 'notLeader' | 'deleted' | null {
    return this.#state !== 'open' ? this.#state : this.#isSealed ? 'notLeader' : null
  }
  get transactions(): PartitionTransactions | null {
    return this.#transactions
  }
  get logStartOffset(): Offset {
    return this.#logStart
  }
  get flushedOffset(): Offset {
    return this.#flushed
  }
  get highWatermark(): Offset {
    return this.#unsettled === null ? this.#durableEnd : Math.min(this.#durableEnd, this.#unsettled.baseOffset)
  }
  /** The reservation (see `reserve`) whose rows may still come into the table, or null. The high watermark stops before it. */
  get unsettled(): LaneRow | null {
    return this.#unsettled
  }
  get hasListeners(): boolean {
    return this.#waiters.hasListeners
  }
  get hasPassiveListeners(): boolean {
    return this.#waiters.hasPassiveListeners
  }
  /** Everything below it is durable. */
  get durableEnd(): Offset {
    return this.#durableEnd
  }
  get lastStableOffset(): Offset {
    return Math.max(this.stableEnd, this.#logStart)
  }
  /**
   * First offset of the oldest open transaction, or the high watermark if none is open. Flushes end here. The log start may have moved past
   * it.
   */
  get stableEnd(): Offset {
    return Math.min(this.#transactions?.firstOpenOffset ?? Infinity, this.highWatermark)
  }
  get logEndOffset(): Offset {
    return this.#logEnd
  }
  get config(): TopicLogConfig {
    return this.#config
  }
  /**
   * The table has everything below this offset except transactions that have not yet ended below it in all of their partitions; of those it
   * has nothing (P4). Equal to the flushed offset if there is no such transaction; otherwise the flushed offset is where the first one
   * begins.
   */
  get tableEnd(): Offset {
    return this.#tableEnd
  }
  /** Bytes of durable batches from the flushed offset on. */
  get unflushedBytes(): number {
    return this.#unflushedSince?.bytes ?? 0
  }
  /**
   * Total weight of the same batches. A batch's weight is what it counts in flush budgets: its size, or more if it is very highly
   * compressed (`batch-list.ts`).
   */
  get unflushedWeight(): number {
    return this.#unflushedSince?.weight ?? 0
  }
  /**
   * The part of `unflushedWeight` that a flush can take: without batches that an open transaction holds back, and without those before
   * `tableEnd`.
   */
  get flushableBytes(): number {
    if (this.#transactions === null || this.#transactions.isIdle) return this.unflushedWeight
    return this.batches.bytesBetween(this.#tableEnd, this.stableEnd)
  }
  /** Monotonic time at which the oldest unflushed batch became durable; null when all is flushed. */
  get oldestUnflushedMs(): number | null {
    return this.#unflushedSince?.oldestMs ?? null
  }

  setConfig(config: TopicLogConfig): void {
    // Keep `copiedEnds`, the offsets below which the batches of a promoted mirror are copies. Deleting the link removes them from the
    // journal, but they are still needed to check the first batch of a producer that moves over from the source.
    const { copiedEnds = this.#config.copiedEnds } = config
    this.#config = copiedEnds === config.copiedEnds ? config : { ...config, ...(copiedEnds && { copiedEnds }) }
  }

  activeProducers(): (ActiveProducer & { readonly transactionStart: Offset | null })[] {
    return this.producers.active()
  }

  openTransaction(producerId: number, producerEpoch?: number): Offset | null {
    return this.producers.openTransaction(producerId, producerEpoch)
  }

  /**
   * Transactions that have ended in this partition and are not in the table yet, in the order of their markers. Aborted ones may stay
   * longer.
   */
  get endedTransactions(): readonly EndedTransaction[] {
    return this.#transactions?.ended ?? NO_TRANSACTIONS
  }

  // ---- append -----------------------------------------------------------------------------------------------------------------

  append(records: Uint8Array, options: AppendOptions): AppendOutcome {
    const nowMs = this.#host.env.clock.now()
    const judged = judgeBatch(records, options.origin, this.#config, nowMs)
    return this.#append(judged, nowMs, memoryOf(judged, records, options), options)
  }

  appendWithinTurn(records: Uint8Array, options: AppendOptions, recordBytesMax = RECORD_BYTES_PER_TURN): AppendOutcome | null {
    const nowMs = this.#host.env.clock.now()
    const judged = judgeBatchWithin(recordBytesMax, records, options.origin, this.#config, nowMs)
    return judged === null ? null : this.#append(judged, nowMs, memoryOf(judged, records, options), options)
  }

  judgeLarge(records: Uint8Array, origin: AppendOptions['origin']): Promise<AcceptedBatch | RefusedAppend> {
    const { env, recordJobs } = this.#host
    return recordJobs.run('judgeBatch', records, origin, this.#config, env.clock.now())
  }

  appendJudged(judged: AcceptedBatch | RefusedAppend, options: AppendOptions): AppendOutcome {
    return this.#append(judged, this.#host.env.clock.now(), null, options)
  }

  /** `memory`: the buffer of the accepted bytes, or null if the garbage collector frees it. */
  #append(judged: AcceptedBatch | RefusedAppend, nowMs: number, memory: BatchMemory | null, options: AppendOptions): AppendOutcome {
    if (this.refusal !== null) return { kind: this.refusal }
    if (this.#isUnchecked()) return { kind: 'notLeader' }
    if (this.#host.isReadOnly) return { kind: 'readOnly' }
    if (this.#config.isMirror === true) return { kind: 'readOnly', reason: MIRROR }
    const reason = options.origin === 'client' ? this.#host.recordRefusal(this.shardId) : null
    if (reason !== null) return { kind: 'readOnly', reason }
    if (judged.kind !== 'accepted') return judged
    const excess = this.excessOf(judged.bytes)
    if (excess !== null) return { kind: 'tooLarge', reason: excess }
    const { header, logAppendTimeMs } = judged
    if (header.producerId >= 0) {
      const verdict = this.producers.judge(header, options, this.#config.copiedEnds?.[this.partition])
      if (verdict.kind === 'duplicate') return { ...verdict, logAppendTimeMs: this.batches.logAppendTimeOf(verdict.baseOffset) }
      if (verdict.kind !== 'next') return verdict
    }
    const { baseOffset, lastOffset } = this.#accept(judged, nowMs, memory)
    return { kind: 'appended', baseOffset, lastOffset, logAppendTimeMs }
  }

  appendMarker(marker: TransactionMarker): MarkerAppend {
    if (this.refusal !== null) return { kind: this.refusal }
    if (this.#isUnchecked()) return { kind: 'notLeader' }
    if (this.#host.isReadOnly || this.#config.isMirror === true) return { kind: 'readOnly' }
    const refusal = this.refusalOf(marker)
    if (refusal !== null) return refusal
    const nowMs = this.#host.env.clock.now()
    const { baseOffset, lastOffset } = this.#accept(markerBatch(marker, marker.decidedMs ?? nowMs), nowMs, null, marker)
    return { kind: 'appended', baseOffset, lastOffset }
  }

  /** Also begins the check, so that a repetition of the refused append succeeds. */
  #isUnchecked(): boolean {
    void this.endCheck?.()
    return this.endCheck !== null
  }

  get batchBytesMax(): number {
    return this.#host.batchBytesMax ?? Infinity
  }

  /** Returns the reason why the store would refuse a segment with this batch, or null if it fits. */
  excessOf({ length }: Uint8Array): string | null {
    return length > this.batchBytesMax ? `the batch has ${length} bytes; the object store takes no more than ${this.batchBytesMax}` : null
  }

  /** Whether this is the log of a mirror and can accept copied batches now. */
  get takesCopies(): boolean {
    return this.#config.isMirror === true && this.refusal === null && !this.#host.isReadOnly
  }

  /** Appends a batch from the source cluster, which must begin at the end of the log. Requires `takesCopies`. `memory`: as in `#append`. */
  appendCopy(batch: AcceptedBatch, memory: BatchMemory | null): void {
    this.#accept(batch, this.#host.env.clock.now(), memory)
  }

  /** Skips the offsets up to `endOffset`, as far as one gap batch can span. Requires `takesCopies`. */
  appendGap(endOffset: Offset): void {
    this.appendCopy(gapAtEnd(this.#logEnd, endOffset), null)
  }

  /**
   * Reserves the offsets up to `endOffset` for rows that another program has appended. The log must be open, and `unsettled` must be null.
   */
  reserve(endOffset: Offset): void {
    this.#unsettled = this.#accept(reservationBatch(endOffset - this.#logEnd), this.#host.env.clock.now(), null)
  }

  /** Notes that the table has all rows that it will ever have at reserved offsets below `below`, so the high watermark may pass them. */
  settle(below: Offset = Infinity): void {
    if (this.#unsettled === null || this.#unsettled.lastOffset >= below) return
    this.#unsettled = null
    this.#waiters.advanced()
  }

  lastMarkerOffset(producerId: number): Offset {
    return this.producers.lastMarkerOffset(producerId)
  }

  coordinatorEpochOf(producerId: number): number {
    return this.producers.coordinatorEpochOf(producerId)
  }

  refusalOf(marker: TransactionMarker): RefusedMarker | null {
    return this.producers.refusalOf(marker)
  }

  /** Appends a batch to the end of the log and submits it to the lane. `memory`: as in `#append`. */
  #accept(accepted: AcceptedBatch, nowMs: number, memory: BatchMemory | null, marker?: TransactionMarker): PendingBatch {
    const baseOffset = this.#logEnd
    patchBatch(accepted.bytes, 0, { baseOffset, leaderEpoch: this.leaderEpoch })
    const batch = new PendingBatch(this, this.batches.end, baseOffset, accepted)
    if (batch.producerId >= 0) this.producers.accepted(batch, this.#durableEnd, nowMs, marker)
    this.batches.push(batch, batch.bytes, memory, accepted.recordBytes)
    this.#epochs.assign(this.leaderEpoch, baseOffset)
    this.#logEnd = batch.lastOffset + 1
    this.#host.cache.add(this.recent, batch.number)
    this.#host.submit(batch)
    return batch
  }

  whenDurable(lastOffset: Offset, done: (outcome: DurableOutcome) => void): void {
    if (lastOffset < this.#durableEnd) return done('durable')
    if (this.#state !== 'open') return done(this.#state)
    this.#waiters.whenDurable(lastOffset, done)
  }

  batchDurable(batch: PendingBatch, lane: LaneId, seq: LogVersion, start: number): void {
    this.batches.setDurable(batch.number, lane, seq, start)
    // A deleted topic does not need its batches in the lane.
    if (this.#isReleased) return
    if (batch.baseOffset !== this.#durableEnd) {
      // Acknowledging later batches would hide the gap.
      this.#close('notLeader')
      throw new Error(
        `partition ${this.partition} of topic ${this.shardId}: offset ${batch.baseOffset} became durable after ${this.#durableEnd - 1}`,
      )
    }
    this.#durableEnd = batch.lastOffset + 1
    if (isTransactional(batch.attributes)) this.#follow(batch)
    this.#noteUnflushed(batch.number, lane, seq)
    this.#waiters.advanced()
  }

  /** Updates the transaction state when a transactional batch or a marker has become durable. */
  #follow(row: LaneRow): void {
    const transactions = (this.#transactions ??= new PartitionTransactions(this.partition, this.#topicTransactions))
    if (isControl(row.attributes)) transactions.marked(row.producerId, row.baseOffset, isCommit(row))
    else transactions.written(row.producerId, row.baseOffset)
  }

  batchFailed(): void {
    this.#close('notLeader')
  }

  /** Refuses appends from now on. What was accepted still becomes durable, and reads go on. */
  seal(): void {
    this.#isSealed = true
  }

  /** Refuses appends and reads from now on. Waiting callers are called at once. */
  close(): void {
    this.#close('notLeader')
  }

  #noteUnflushed(number: number, lane: LaneId, seq: LogVersion): void {
    const unflushed = (this.#unflushedSince ??= new UnflushedSince())
    unflushed.durable(this.batches.baseOffset(number), this.#host.env.clock.monotonic())
    unflushed.bytes += this.batches.batchBytes(number)
    unflushed.weight += this.batches.weight(number)
    const rows = this.batches.lastOffset(number) - this.batches.baseOffset(number) + 1
    this.#host.batchDurable(this, this.batches.batchBytes(number), lane, seq, this.batches.weight(number), rows)
  }

  /** The topic is deleted or has another leader: memory is freed and the lanes no longer keep its batches for this log. */
  delete(state: 'notLeader' | 'deleted' = 'deleted'): void {
    this.#isReleased = true
    this.#close(state)
    const durable = this.batches.run(this.batches.first, this.batches.firstAtOrAfter(this.#durableEnd))
    const unflushed = this.batches.firstAtOrAfter(this.#flushed) - this.batches.first
    this.recent.clear(this.#durableEnd)
    this.#unflushedSince = null
    this.#release(durable, unflushed)
  }

  /** Hides the log of a soft-deleted topic: reads, including waiting ones, end as if it were deleted. Markers are still appended. */
  hide(isHidden: boolean): void {
    if (isHidden === this.#isHidden) return
    this.#isHidden = isHidden
    this.#waiters.advanced()
  }

  #close(state: 'notLeader' | 'deleted'): void {
    if (this.#state !== 'open') return
    this.#state = state
    this.#waiters.closed(state)
  }

  onAdvance(listener: () => void, isPassive = false): void {
    this.#waiters.onAdvance(listener, isPassive)
  }

  offAdvance(listener: () => void): void {
    this.#waiters.offAdvance(listener)
  }

  // ---- read -------------------------------------------------------------------------------------------------------------------

  read(request: ReadRequest): ReadOutcome | Promise<ReadOutcome> {
    return this.#reads.read(request)
  }

  refresh(request = newEndRequest()): Promise<boolean> | null {
    return currentEnd(this, this.#host.env.clock, this.#host.tables.refresh(this.shardId, request))
  }

  placeOf(fromOffset: Offset, isolation: ReadRequest['isolation'], isPassive = false): ReadPlace {
    return this.#reads.placeOf(fromOffset, isolation, isPassive)
  }

  offsetForTimestamp(timestampMs: number): Promise<OffsetAndTimestamp | null> {
    return this.#reads.offsetForTimestamp(timestampMs)
  }

  firstRecordFrom(offset: Offset, mayUseStore: () => boolean): Promise<OffsetAndTimestamp | null> | null {
    return this.#reads.firstRecordFrom(offset, mayUseStore)
  }

  offsetOfMaxTimestamp(): Promise<OffsetAndTimestamp | null> {
    return this.#reads.offsetOfMaxTimestamp()
  }

  endOffsetForEpoch(leaderEpoch: number): EpochEnd | null {
    return this.#epochs.endOffset(leaderEpoch, this.leaderEpoch, this.#logEnd)
  }

  epochOf(offset: Offset): number {
    return this.#epochs.epochOf(offset)
  }

  // ---- flush ------------------------------------------------------------------------------------------------------------------

  /** The stable batches from `fromOffset` on, up to `bytesMax` but at least one; null if there is none. */
  flushRun(bytesMax: number, fromOffset: Offset = this.#tableEnd): FlushRun | null {
    const isAll = fromOffset === this.#flushed && this.stableEnd === this.#durableEnd
    return this.batches.flushRun(fromOffset, this.stableEnd, bytesMax, isAll ? this.unflushedWeight : null)
  }

  /** Stable batches below `endOffset` that are not flushed. */
  unflushed(endOffset: Offset): BatchRun {
    const batches = this.batches
    const from = batches.firstAtOrAfter(this.#flushed)
    return batches.run(from, Math.max(from, batches.firstAtOrAfter(Math.min(endOffset, this.stableEnd))))
  }

  /**
   * The table has everything below `offset`, and everything below `tableEnd` except for some transactions. Both offsets only move forward.
   */
  markFlushed(offset: Offset, tableEnd: Offset = offset): void {
    // A flush may end after its topic was deleted. `delete` has then released the batches already, and must be the only one to do so,
    // because each segment counts how many of its batches are still needed.
    if (this.#isReleased) return
    this.settle(tableEnd)
    const { batches } = this
    // Any offsets after the last batch belong to lost records, so they count as flushed too.
    const reached = (to: Offset): Offset => (batches.firstAtOrAfter(to) === batches.end ? Infinity : to)
    this.#tableEnd = Math.max(this.#tableEnd, Math.min(reached(tableEnd), this.#durableEnd))
    if (offset <= this.#flushed) return
    const from = batches.firstAtOrAfter(this.#flushed)
    this.#flushed = Math.min(reached(offset), this.#durableEnd)
    const next = batches.firstAtOrAfter(this.#flushed)
    const released = batches.run(from, next)
    this.#unflushedSince?.subtract(released)
    this.#unflushedSince?.flushed(this.#flushed, next === batches.end || !batches.isDurable(next))
    this.recent.flushed(released, this.#host.retainedLane)
    // This must come last: producers that waited for space append at once, which may evict batches and so change the list.
    this.#release(released, 0)
  }

  #release(batches: BatchRun, from: number): void {
    for (let i = from; i < batches.length; i++) this.#host.batchReleased(this, batches.batchBytes(i), batches.lane(i), batches.laneSeq(i))
  }

  /**
   * Rows of the table below `below` were compacted or changed by another program. Forgets the batches that hold them, in memory and in the
   * lane, so that consumers read the table.
   */
  forgetFlushed(below: Offset): void {
    this.recent.forgetBelow(Math.min(below, this.#flushed))
  }

  /** Moves the log start after the deletion below `offset` has become durable. Throws RangeError beyond the high watermark. */
  moveLogStart(offset: Offset): void {
    if (offset > this.#durableEnd) throw new RangeError(`a log start of ${offset} beyond the high watermark ${this.#durableEnd}`)
    this.#logStart = Math.max(this.#logStart, offset)
    this.#waiters.advanced()
  }

  // ---- recovery ---------------------------------------------------------------------------------------------------------------

  /**
   * Returns the state of everything durable. Call it in the same turn of the event loop as the read of the lane's committed position. Later
   * changes do not affect the result.
   */
  checkpoint(): PartitionCheckpoint {
    // Durable batches do not change, so that it is enough to take them by reference.
    const unflushed = this.batches.run(this.batches.firstAtOrAfter(this.#flushed), this.batches.firstAtOrAfter(this.#durableEnd))
    return {
      shardId: this.shardId,
      partition: this.partition,
      logStartOffset: this.#logStart,
      nextOffset: this.#durableEnd,
      flushedOffset: this.#flushed,
      epochs: this.#epochs.snapshot().filter(([, start]) => start < this.#durableEnd || start === 0),
      producers: this.producers.snapshot(this.#durableEnd),
      transactions: this.#transactions?.snapshot(this.#flushed) ?? null,
      unflushed,
    }
  }

  /** Restores the state of a checkpoint; later rows follow with `replay`. Only on a fresh log. */
  restore(state: PartitionCheckpoint): void {
    this.#logStart = state.logStartOffset
    this.#flushed = state.flushedOffset
    this.#tableEnd = state.flushedOffset
    this.#durableEnd = state.nextOffset
    this.#logEnd = state.nextOffset
    this.#epochs.restore(state.epochs)
    this.producers.restore(state.producers, state.transactions)
    if (state.transactions !== null) {
      this.#transactions = new PartitionTransactions(this.partition, this.#topicTransactions)
      this.#transactions.restore(state.transactions)
    }
    for (const batch of state.unflushed) this.#adopt(batch, batch.ref)
  }

  /** For recovery: the log goes on at `offset`, since what was before it is lost. Producers may go on with any sequence. */
  skipTo(offset: Offset): void {
    if (offset <= this.#durableEnd) return
    this.#durableEnd = offset
    this.#logEnd = offset
    this.producers.expire(Infinity)
    if (this.unflushedBytes === 0) this.markFlushed(offset)
  }

  /** Applies one batch that recovery found in a lane. Has no effect if the log has it already. */
  replay(row: LaneRow, ref: LaneRef, nowMs: number): void {
    if (row.lastOffset < this.#durableEnd) return
    if (row.baseOffset !== this.#durableEnd) {
      throw new Error(
        `partition ${this.partition} of topic ${this.shardId}: offset ${row.baseOffset} follows ${this.#durableEnd - 1} in the lane`,
      )
    }
    this.#durableEnd = row.lastOffset + 1
    this.#logEnd = this.#durableEnd
    this.#epochs.assign(row.leaderEpoch, row.baseOffset)
    if (isTransactional(row.attributes)) this.#follow(row)
    if (row.producerId >= 0) this.producers.accepted(row, this.#durableEnd, nowMs)
    this.#adopt(row, ref)
  }

  #adopt(row: LaneRow, ref: LaneRef): void {
    // Only the last reservation can be unsettled.
    if (isReservation(row.attributes)) this.#unsettled = row
    this.#noteUnflushed(this.batches.pushDurable(row, ref), ref.lane, ref.seq)
  }
}
