/**
 * Reads one partition, and looks up offsets by time. Records come from memory, from the lane (batches evicted before their flush, or
 * flushed ones whose segments are still kept), or from the table. A *reservation* is a batch that only reserves offsets for rows that
 * another program has appended; those rows are read from the table.
 */
import { NO_TIMESTAMP, baseOffset, isControl, isTransactional } from '../../protocol/records/batch.ts'
import { DecompressionError } from '../../protocol/records/errors.ts'
import { LaneObjectMissingError } from '../lane/read-batches.ts'
import type { BatchRef } from '../lane/read-batches.ts'
import { SegmentCorruptError } from '../lane/segment.ts'
import { StoreError } from '../objects/object-store.ts'
import { messageOf } from '../tasks/message-of.ts'
import { assertNever } from '../types.ts'
import type { Offset, ShardId } from '../types.ts'
import type { BatchList, BatchRun } from './batch-list.ts'
import { releaseAll } from './batch-memory.ts'
import type { BatchMemory } from './batch-memory.ts'
import type { EndRequest } from './end-polls.ts'
import type { RecentBatches } from './recent-batches.ts'
import type { RetainedLane } from './lane-reads.ts'
import { gapBatch, isReservation } from './markers.ts'
import type { LanePlace, TablePlaces } from './places.ts'
import { RECORD_BYTES_PER_TURN } from './record-jobs.ts'
import type { RecordJobs } from './record-jobs.ts'
import type { ReadSet } from './read-set.ts'
import { findTimestamp, maxTimestampOf } from './records-in-batch.ts'
import type { RetainedBatches } from './retained-batches.ts'
import type { PartitionTransactions } from './transactions.ts'
import type { AbortedTransaction, OffsetAndTimestamp, PartitionLog, ReadOutcome, ReadPlace, ReadRequest } from './types.ts'

/** Most attempts of a look-up by time, which starts again if batches are flushed and deleted from the lane during it. */
const LOOK_UPS_MAX = 4

/** Most consecutive reservations whose rows one read returns. */
const RESERVATIONS_PER_READ = 64

/** Reads below the flushed offset and at reserved offsets, from the table. */
export interface ColdReads {
  /**
   * Batches from the first row at or after `fromOffset` and below `endOffset`; empty if there is none. Their memory is added to `held`, for
   * the caller to release. `readSet` stands for the partitions of one fetch, which take turns if the cache is too small for all; the result
   * is null if it is not this partition's turn. Throws when the store fails.
   */
  read(
    log: PartitionLog,
    fromOffset: Offset,
    endOffset: Offset,
    maxBytes: number,
    held: BatchMemory[],
    readSet?: ReadSet,
  ): Promise<readonly Uint8Array[] | null>
  /** The files with the first of these rows; null if there are none. Throws when the store fails. */
  placesOf?(log: PartitionLog, fromOffset: Offset, endOffset: Offset): Promise<TablePlaces | null>
  offsetForTimestamp(log: PartitionLog, timestampMs: number, fromOffset?: Offset): Promise<OffsetAndTimestamp | null>
  offsetOfMaxTimestamp(log: PartitionLog): Promise<OffsetAndTimestamp | null>
}

/** Polls the tables of topics for changes by other programs. */
export interface TablePolling {
  /** Whether records that are in the table may only be served from memory or from the lane after a `poll`. */
  isDue(shardId: ShardId): boolean
  /** Reads new commits of the table, and forgets records in memory that they have changed. Never rejects, and ends soon. */
  poll(shardId: ShardId): Promise<void>
  /** Must be called when records that are in the table were served from memory or from the lane. Cheap. */
  served(shardId: ShardId): void
  /** Must be called when a reader is at the end of a partition, where appended rows would appear. Cheap. */
  awaited(shardId: ShardId, isPassive: boolean): void
  /**
   * Turns the rows that other programs added before the request into records. Returns null if it does not poll for them, and resolves to
   * false if some have no offsets yet. Never rejects, and ends soon.
   */
  refresh(shardId: ShardId, request: EndRequest): Promise<boolean> | null
}

/** What reads need from the storage engine. */
export interface ReadHost {
  readLane(refs: readonly BatchRef[]): Promise<readonly Uint8Array[]>
  readonly cold: ColdReads
  /** Null if flushed segments are not kept. */
  readonly retainedLane: RetainedLane | null
  readonly tables: TablePolling
  /**
   * Reads the journal, and returns false if this process is fenced or read-only. If it returns true, a log that is still open knew
   * everything that was acknowledged before the call. Throws StoreError.
   */
  confirmLeadership(): Promise<boolean>
  /**
   * Whether the records of a shard must not be read for now, because a restore has brought back erased records that are not yet erased
   * again.
   */
  withholds?(shardId: ShardId): boolean
  /** Reports that neither the lanes nor the table returned records that should exist. The client is told to retry. */
  readFailed(shardId: ShardId, partition: number, fromOffset: Offset, error: unknown): void
  /** For batches with too many records to decode on the event loop. */
  readonly recordJobs: RecordJobs
}

/** The part of a partition log that reads use. */
export interface ReadableLog extends PartitionLog {
  readonly state: 'open' | 'notLeader' | 'deleted'
  readonly isHidden: boolean
  /** Batches that are unflushed or in memory. */
  readonly batches: BatchList
  readonly recent: RecentBatches
  /** Transactions in the durable part; null until there was one. */
  readonly transactions: PartitionTransactions | null
}

const NO_TRANSACTIONS: readonly never[] = []
const NOTHING: ReadOutcome = { kind: 'records', chunks: [], bytes: 0, source: 'memory' }

export class LogReads {
  readonly #log: ReadableLog
  readonly #host: ReadHost

  constructor(log: ReadableLog, host: ReadHost) {
    this.#log = log
    this.#host = host
  }

  placeOf(fromOffset: Offset, isolation: ReadRequest['isolation'], isPassive = false): ReadPlace {
    const place = this.#storedAt(fromOffset, isolation)
    if (place === 'end') this.#host.tables.awaited(this.#log.shardId, isPassive)
    const isInTable = fromOffset < this.#log.flushedOffset && (place === 'memory' || place === 'lane')
    return isInTable && this.#host.tables.isDue(this.#log.shardId) ? 'unchecked' : place
  }

  /** As `placeOf`, but without regard to what other programs may have done to the table. */
  #storedAt(fromOffset: Offset, isolation: ReadRequest['isolation']): Exclude<ReadPlace, 'unchecked'> {
    const log = this.#log
    if (log.state !== 'open' || log.isHidden) return 'closed'
    if (fromOffset < log.logStartOffset) return 'outOfRange'
    // A consumer that has switched over from the source cluster may be ahead of the mirror, and waits for it to catch up.
    if (fromOffset > log.logEndOffset) return log.config?.isMirror === true ? 'end' : 'beyondEnd'
    const limit = endOf(log, isolation)
    if (fromOffset >= limit) return 'end'
    if (this.#isDropped(fromOffset)) return log.recent.retained?.has(fromOffset) === true ? 'lane' : 'table'
    const { batches } = log
    const number = batches.firstAtOrAfter(fromOffset)
    if (number === batches.end) return 'gap'
    if (batches.lastOffset(number) >= limit) return 'end'
    if (isReservation(batches.attributes(number))) return 'table'
    return batches.isResident(number) ? 'memory' : 'lane'
  }

  /** Where a read of the table ends that begins at this offset: after the reservations there, or else at the flushed offset. */
  #tableEndFrom(offset: Offset): Offset {
    const { batches, flushedOffset } = this.#log
    if (this.#isDropped(offset)) return flushedOffset
    const first = batches.firstAtOrAfter(offset)
    let end = first
    while (end < Math.min(batches.end, first + RESERVATIONS_PER_READ) && isReservation(batches.attributes(end))) end++
    return end === first ? flushedOffset : batches.lastOffset(end - 1) + 1
  }

  /** Whether the records at this offset are flushed and have left memory. */
  #isDropped(offset: Offset): boolean {
    return offset < this.#log.flushedOffset && offset < this.#log.recent.memoryStart
  }

  read(request: ReadRequest): ReadOutcome | Promise<ReadOutcome> {
    const place = this.placeOf(request.fromOffset, request.isolation)
    // As with a slow store, clients get no records and ask again.
    if (place !== 'closed' && this.#host.withholds?.(this.#log.shardId) === true) return NOTHING
    return place === 'unchecked' ? this.#readChecked(request) : this.#readAt(place, request)
  }

  /** Another program may have deleted or changed the records, so its commits are read first. */
  async #readChecked(request: ReadRequest): Promise<ReadOutcome> {
    await this.#host.tables.poll(this.#log.shardId)
    return await this.#readAt(this.#storedAt(request.fromOffset, request.isolation), request)
  }

  #readAt(place: Exclude<ReadPlace, 'unchecked'>, request: ReadRequest): ReadOutcome | Promise<ReadOutcome> {
    const log = this.#log
    switch (place) {
      case 'memory':
        return this.#readMemory(request, log.batches.firstAtOrAfter(request.fromOffset), endOf(log, request.isolation))
      case 'gap':
        return this.#gap(request, endOf(log, request.isolation))
      case 'end':
        return NOTHING
      case 'lane':
        if (this.#isDropped(request.fromOffset)) return this.#readRetained(request, log.recent.retained!, this.#host.retainedLane!)
        return this.#readLane(request, log.batches.firstAtOrAfter(request.fromOffset), endOf(log, request.isolation))
      case 'table':
        return this.#readTable(request, endOf(log, request.isolation))
      case 'outOfRange':
        return { kind: 'outOfRange' }
      case 'beyondEnd':
        return this.#readBeyondEnd(request)
      case 'closed':
        return { kind: log.state === 'notLeader' ? 'notLeader' : 'deleted' }
      default:
        return assertNever(place)
    }
  }

  /**
   * An offset beyond the end is out of range only if this process is still the leader: the consumer may have got it from a new leader that
   * this process does not know of yet.
   */
  async #readBeyondEnd(request: ReadRequest): Promise<ReadOutcome> {
    try {
      if (!(await this.#host.confirmLeadership()) || this.#log.state !== 'open') return { kind: 'notLeader' }
    } catch (error) {
      return this.#unavailable(request, error)
    }
    return this.placeOf(request.fromOffset, request.isolation) === 'beyondEnd' ? { kind: 'outOfRange' } : NOTHING
  }

  /** There are no records up to `endOffset`, and the client must be able to pass the gap. */
  #gap(request: ReadRequest, endOffset: Offset): ReadOutcome {
    return limited([gapBatch(request.fromOffset, endOffset, offset => this.#log.epochOf(offset))], request)
  }

  /** Reads from memory, from batch number `from` up to the offset `limit`. */
  #readMemory(request: ReadRequest, from: number, limit: Offset): ReadOutcome {
    const chunks: Uint8Array[] = []
    const held: BatchMemory[] = []
    const { batches } = this.#log
    let bytes = 0
    let number = from
    for (; number < batches.end; number++) {
      if (!batches.isResident(number) || batches.lastOffset(number) >= limit || isReservation(batches.attributes(number))) break
      const batchBytes = batches.batchBytes(number)
      if (bytes + batchBytes > request.maxBytes && !(chunks.length === 0 && request.atLeastOne)) break
      const chunk = batches.bytes(number)!
      // Memory that was released too early may hold another batch by now.
      if (baseOffset(chunk, 0) !== batches.baseOffset(number))
        throw new Error(`the memory of offset ${batches.baseOffset(number)} holds something else`)
      chunks.push(chunk)
      batches.hold(number, held)
      bytes += batchBytes
    }
    if (request.fromOffset < this.#log.flushedOffset) this.#host.tables.served(this.#log.shardId)
    const outcome = { kind: 'records', chunks, bytes, source: 'memory', held, aborted: this.#abortedOf(request, from, number) } as const
    if (request.wantsPlaces !== true || number === from) return outcome
    const run = batches.run(from, number)
    return this.#isInLane(run) ? { ...outcome, places: { kind: 'lane', extents: placesOf(run) } } : outcome
  }

  /** Whether the segment of the first batch is still needed or kept. */
  #isInLane(run: BatchRun): boolean {
    const retained = this.#host.retainedLane
    if (run.baseOffset(0) >= this.#log.flushedOffset) return true
    return retained !== null && run.lane(0).incarnation === retained.lane.incarnation && run.laneSeq(0) >= retained.firstSeq
  }

  async #readLane(request: ReadRequest, from: number, limit: Offset): Promise<ReadOutcome> {
    const refs: BatchRef[] = []
    const { batches } = this.#log
    const run = batches.run(from, batches.firstAtOrAfter(limit))
    let bytes = 0
    for (let i = 0; i < run.length && !run.isResident(i) && !isReservation(run.attributes(i)); i++) {
      if (bytes + run.batchBytes(i) > request.maxBytes && !(refs.length === 0 && request.atLeastOne)) break
      refs.push(run.ref(i))
      bytes += run.batchBytes(i)
    }
    if (refs.length === 0) return NOTHING
    const aborted = this.#abortedOf(request, from, from + refs.length)
    if (request.wantsPlaces === true) {
      const places = { kind: 'lane', extents: placesOf(run.part(0, refs.length)) } as const
      return { kind: 'records', chunks: [], bytes, source: 'lane', aborted, places }
    }
    try {
      return { kind: 'records', chunks: await this.#host.readLane(refs), bytes, source: 'lane', aborted }
    } catch (error) {
      // The collector may have deleted the segment after a flush that happened meanwhile: the table has the records then.
      if (request.fromOffset < this.#log.flushedOffset) return this.#readTable(request, limit)
      return this.#unavailable(request, error)
    }
  }

  /** Reads flushed batches from the lane's retained segments, as their producers sent them. */
  async #readRetained(request: ReadRequest, retained: RetainedBatches, { reads, lane }: RetainedLane): Promise<ReadOutcome> {
    const log = this.#log
    const { fromOffset, isolation } = request
    const extents = retained.from(fromOffset, request.maxBytes)
    // Looked up before the read is awaited, because transactions are forgotten when their batches are dropped.
    const isCommitted = isolation === 'readCommitted' && log.transactions !== null
    const aborted = isCommitted ? log.transactions.aborted(fromOffset, extents.at(-1)!.lastOffset + 1) : NO_TRANSACTIONS
    if (request.wantsPlaces === true) {
      this.#host.tables.served(log.shardId)
      const bytes = Math.max(
        1,
        Math.min(
          request.maxBytes,
          extents.reduce((sum, { start, end }) => sum + end - start, 0),
        ),
      )
      const places = { kind: 'lane', extents: extents.map(extent => ({ ...extent, lane })) } as const
      return { kind: 'records', chunks: [], bytes, source: 'lane', aborted, places }
    }
    const held: BatchMemory[] = []
    try {
      const { chunks, bytes, endOffset } = await reads.read(retained, extents, log.recent.memoryStart, request, held)
      if (log.state !== 'open') {
        releaseAll(held)
        return { kind: log.state }
      }
      this.#host.tables.served(log.shardId)
      return { kind: 'records', chunks, bytes, source: 'lane', held, aborted: aborted.filter(({ firstOffset }) => firstOffset < endOffset) }
    } catch (error) {
      releaseAll(held)
      if (!(error instanceof LaneObjectMissingError || error instanceof SegmentCorruptError || error instanceof StoreError)) throw error
      // The segment was deleted meanwhile or is damaged, or the store does not answer. The table has the same records.
      return await this.#readTable(request, endOf(log, isolation))
    }
  }

  #unavailable({ fromOffset }: ReadRequest, error: unknown): ReadOutcome {
    // A move or a shutdown closes the table and the workers, so reads in progress are expected to fail.
    if (this.#log.state !== 'open') return { kind: this.#log.state }
    this.#host.readFailed(this.#log.shardId, this.#log.partition, fromOffset, error)
    return { kind: 'unavailable', reason: messageOf(error) }
  }

  async #readTable(request: ReadRequest, limit: Offset): Promise<ReadOutcome> {
    const log = this.#log
    const { batches } = log
    try {
      if (request.wantsPlaces === true && this.#isDropped(request.fromOffset)) {
        const places = (await this.#host.cold.placesOf?.(log, request.fromOffset, Math.min(limit, log.flushedOffset))) ?? null
        if (log.state !== 'open') return { kind: log.state }
        if (places !== null) return { kind: 'records', chunks: [], bytes: Math.max(1, request.maxBytes), source: 'table', places }
      }
      for (let from = request.fromOffset; from < limit;) {
        const endOffset = Math.min(limit, this.#tableEndFrom(from))
        const held: BatchMemory[] = []
        const readSet = from === request.fromOffset ? request.readSet : undefined
        const found = await this.#host.cold.read(log, from, endOffset, request.maxBytes, held, readSet)
        if (found === null) return NOTHING
        if (log.state !== 'open') {
          releaseAll(held)
          return { kind: log.state }
        }
        if (found.length > 0) return { ...limited(found, request), held }
        if (endOffset === limit) break
        // What follows `endOffset` is among the batches, or was flushed and dropped from them meanwhile.
        const next = batches.firstAtOrAfter(endOffset)
        if (next < batches.end && batches.baseOffset(next) <= endOffset && !isReservation(batches.attributes(next))) {
          if (batches.isResident(next)) return this.#readMemory(request, next, limit)
          return await this.#readLane({ ...request, fromOffset: endOffset }, next, limit)
        }
        // What follows `endOffset` is lost.
        if (endOffset <= from) return this.#gap(request, next < batches.end ? Math.min(limit, batches.baseOffset(next)) : limit)
        from = endOffset
      }
      // The table has no row up to the end of what is readable: all were deleted, or belong to aborted transactions.
      return this.#gap(request, limit)
    } catch (error) {
      return this.#unavailable(request, error)
    }
  }

  /**
   * Aborted transactions of the batches numbered [from, end). Must be called in the same turn of the event loop as the look-up of the
   * batches, because transactions are forgotten with the last batch that needs them.
   */
  #abortedOf({ isolation, fromOffset }: ReadRequest, from: number, end: number): readonly AbortedTransaction[] {
    const { transactions, batches } = this.#log
    if (transactions === null || isolation === 'readUncommitted' || from === end) return NO_TRANSACTIONS
    // Leave out transactions whose marker precedes `fromOffset`: clients would wait for that marker and skip the producer's later records.
    return transactions.aborted(Math.max(fromOffset, batches.baseOffset(from)), batches.lastOffset(end - 1) + 1)
  }

  // ---- look-ups by time ---------------------------------------------------------------------------------------------------------

  firstRecordFrom(offset: Offset, mayUseStore: () => boolean): Promise<OffsetAndTimestamp | null> | null {
    const { batches, highWatermark, logStartOffset } = this.#log
    const from = this.#skipUndelivered(Math.max(offset, logStartOffset))
    if (from >= highWatermark) return Promise.resolve(null)
    const search = async (): Promise<OffsetAndTimestamp | null> => {
      const found = await this.offsetForTimestamp(NO_TIMESTAMP, from)
      // A search that begins in the table can end at an aborted batch.
      const next = found && this.#skipUndelivered(found.offset)
      return next === null || next === found!.offset ? found : await this.firstRecordFrom(next, () => true)
    }
    if (!this.#isDropped(from)) {
      const number = batches.firstAtOrAfter(from)
      const run = batches.run(number, number + 1)
      const bytes = hasReservation(run) ? null : run.bytes(0)
      // The copy of a compacted batch may lack its last records.
      if (bytes)
        return this.#findTimestamp(bytes, NO_TIMESTAMP, from).then(found =>
          found ? { ...found, leaderEpoch: run.leaderEpoch(0) } : search(),
        )
    }
    return mayUseStore() ? search() : null
  }

  /** Returns the first offset from this one that is neither a marker nor aborted, or else the high watermark. The table has neither. */
  #skipUndelivered(offset: Offset): Offset {
    if (this.#isDropped(offset)) return offset
    const { batches, highWatermark, transactions } = this.#log
    const abortedTo = new Map<number, Offset>()
    for (let number = batches.firstAtOrAfter(offset), end = batches.firstAtOrAfter(highWatermark); number < end; number++) {
      const [attributes, base, producerId] = [batches.attributes(number), batches.baseOffset(number), batches.producerId(number)]
      const isAborted = (): boolean => isTransactional(attributes) && base < (abortedTo.get(producerId) ?? 0)
      if ((isControl(attributes) && !isReservation(attributes)) || isAborted()) continue
      for (const one of transactions?.aborted(base, base + 1) ?? []) abortedTo.set(one.producerId, one.lastOffset)
      if (!isAborted()) return Math.max(offset, base)
    }
    return highWatermark
  }

  offsetForTimestamp(timestampMs: number, fromOffset: Offset = 0): Promise<OffsetAndTimestamp | null> {
    const log = this.#log
    return this.#lookUp(async (batches, hasOlder) => {
      const cold = hasOlder ? await this.#host.cold.offsetForTimestamp(log, timestampMs, fromOffset) : null
      // Above the flushed offset the table has appended rows, and lacks held-back transactions, so a batch may have an earlier match.
      for (let i = 0; i < batches.length && batches.baseOffset(i) < (cold?.offset ?? Infinity); i++) {
        if (batches.lastOffset(i) < fromOffset || batches.maxTimestamp(i) < timestampMs || isControl(batches.attributes(i))) continue
        const bytes = batches.bytes(i) ?? (await this.#laneBytes(batches, i))
        const found = await this.#findTimestamp(bytes, timestampMs, fromOffset)
        if (found !== null) return { ...found, leaderEpoch: batches.leaderEpoch(i) }
      }
      return cold === null || cold.offset >= log.highWatermark ? null : { ...cold, leaderEpoch: log.epochOf(cold.offset) }
    })
  }

  offsetOfMaxTimestamp(): Promise<OffsetAndTimestamp | null> {
    const log = this.#log
    return this.#lookUp(async (batches, hasOlder) => {
      const cold = hasOlder ? await this.#host.cold.offsetOfMaxTimestamp(log) : null
      let best = -1
      let bestCut: OffsetAndTimestamp | null = null
      for (let i = 0; i < batches.length; i++) {
        if (isControl(batches.attributes(i))) continue
        // The log start cuts at most one batch. Its greatest timestamp may be that of a deleted record.
        if (batches.baseOffset(i) < log.logStartOffset) {
          const bytes = batches.bytes(i) ?? (await this.#laneBytes(batches, i))
          bestCut = { ...(await this.#maxTimestampOf(bytes, log.logStartOffset)), leaderEpoch: batches.leaderEpoch(i) }
          continue
        }
        if (batches.maxTimestamp(i) > (best >= 0 ? batches.maxTimestamp(best) : (bestCut?.timestampMs ?? cold?.timestampMs ?? -2))) best = i
      }
      if (best >= 0) {
        const bytes = batches.bytes(best) ?? (await this.#laneBytes(batches, best))
        return { ...(await this.#maxTimestampOf(bytes, 0)), leaderEpoch: batches.leaderEpoch(best) }
      }
      if (bestCut !== null && bestCut.offset >= 0 && bestCut.timestampMs > (cold?.timestampMs ?? -2)) return bestCut
      return cold === null ? null : { ...cold, leaderEpoch: log.epochOf(cold.offset) }
    })
  }

  /**
   * Runs a search over the table (if `hasOlder`) and then the batches. The batches are taken before anything is awaited: what leaves memory
   * during the search is in the table only, perhaps in a version that was not searched. If a batch turns out to be gone from its lane as
   * well, it has been flushed, and the search starts again without the flushed batches: an evicted one stays in the list as long as the cache
   * keeps one before it.
   */
  async #lookUp<T>(search: (batches: BatchRun, hasOlder: boolean) => Promise<T>): Promise<T> {
    const log = this.#log
    for (let attempt = 1; ; attempt++) {
      const from = Math.max(log.logStartOffset, attempt === 1 ? log.recent.memoryStart : log.flushedOffset)
      const visible = log.batches.run(log.batches.firstAtOrAfter(from), log.batches.firstAtOrAfter(log.highWatermark))
      const hasOlder = from > log.logStartOffset && log.flushedOffset > log.logStartOffset
      try {
        return await search(visible, hasOlder || hasReservation(visible))
      } catch (error) {
        if (!(error instanceof LaneObjectMissingError) || attempt >= LOOK_UPS_MAX) throw error
      }
    }
  }

  #findTimestamp(batch: Uint8Array, timestampMs: number, fromOffset: Offset): Promise<{ offset: Offset; timestampMs: number } | null> {
    const from = Math.max(fromOffset, this.#log.logStartOffset)
    return atOnceOrElsewhere(
      () => findTimestamp(batch, timestampMs, from, RECORD_BYTES_PER_TURN),
      () => this.#host.recordJobs.run('findTimestamp', batch, timestampMs, from),
    )
  }

  #maxTimestampOf(batch: Uint8Array, fromOffset: Offset): Promise<{ offset: Offset; timestampMs: number }> {
    return atOnceOrElsewhere(
      () => maxTimestampOf(batch, fromOffset, RECORD_BYTES_PER_TURN),
      () => this.#host.recordJobs.run('maxTimestampOf', batch, fromOffset),
    )
  }

  /** Reads a batch that is not in memory. */
  async #laneBytes(batches: BatchRun, i: number): Promise<Uint8Array> {
    const [bytes] = await this.#host.readLane([batches.ref(i)])
    return bytes!
  }
}

/** Returns the result of `now`, or that of `elsewhere` if there are too many records for the event loop. */
async function atOnceOrElsewhere<T>(now: () => T, elsewhere: () => Promise<T>): Promise<T> {
  try {
    return now()
  } catch (error) {
    if (!(error instanceof DecompressionError) || error.reason !== 'too-large') throw error
  }
  return await elsewhere()
}

/** Returns the byte ranges of the batches in their lanes. Adjacent batches share one range. */
function placesOf(run: BatchRun): LanePlace[] {
  const places: { -readonly [K in keyof LanePlace]: LanePlace[K] }[] = []
  for (let i = 0; i < run.length; i++) {
    const { lane, seq, start, end, baseOffset: firstOffset } = run.ref(i)
    const last = places.at(-1)
    if (last?.lane === lane && last.seq === seq && last.end === start && last.lastOffset + 1 === firstOffset) {
      last.end = end
      last.lastOffset = run.lastOffset(i)
    } else places.push({ lane, seq, start, end, firstOffset, lastOffset: run.lastOffset(i) })
  }
  return places
}

function hasReservation(batches: BatchRun): boolean {
  for (let i = 0; i < batches.length; i++) if (isReservation(batches.attributes(i))) return true
  return false
}

/** The offset at which reads with this isolation level end. */
function endOf(log: PartitionLog, isolation: ReadRequest['isolation']): Offset {
  return isolation === 'readCommitted' ? log.lastStableOffset : log.highWatermark
}

/** As many of the batches as fit into the limit of the request. */
function limited(batches: readonly Uint8Array[], request: ReadRequest): Extract<ReadOutcome, { kind: 'records' }> {
  const chunks: Uint8Array[] = []
  let bytes = 0
  for (const batch of batches) {
    if (bytes + batch.length > request.maxBytes && !(chunks.length === 0 && request.atLeastOne)) break
    chunks.push(batch)
    bytes += batch.length
  }
  return { kind: 'records', chunks, bytes, source: 'table' }
}
