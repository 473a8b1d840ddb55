/**
 * The batches of one partition from their append until they are in the table and out of memory: accepted, durable (with a place in a lane),
 * flushed, evicted. They are stored in columns: a partition whose producers send one record at a time has thousands of batches that wait to
 * be flushed, and every full garbage collection would visit as many objects, which adds to the latency of requests (ADR 3).
 *
 * A batch is known by its number in the list, counted from 0 and never used again.
 */
import type { LaneId, LaneRef, LaneRow } from '../lane/types.ts'
import type { LogVersion, Offset, ShardId } from '../types.ts'
import { BatchMemory } from './batch-memory.ts'
import { isReservation } from './markers.ts'

/**
 * Estimated memory that a batch takes besides its bytes: its row, its cache entry, and its `BatchMemory`. Batches of one record are smaller
 * than this, so a cache that did not count it would use many times its budget.
 */
export const RESIDENT_OVERHEAD_BYTES = 512

/** A row is 11 numbers of 8 bytes: six of them doubles, the other five hold ten integers of 32 bits. */
const ROW = 11
const INTS = 2 * ROW
const BASE_OFFSET = 0
const LAST_OFFSET = 1
const MAX_TIMESTAMP = 2
const PRODUCER_ID = 3
const LANE_SEQ = 4
const LANE_START = 5
const PRODUCER_EPOCH = 12
const BASE_SEQUENCE = 13
const LEADER_EPOCH = 14
const ATTRIBUTES = 15
const RECORD_COUNT = 16
const CRC = 17
/** Number of the lane in the list's own table; -1 while the batch is not durable. */
const LANE = 18
const BYTES = 19
/** Position of the bytes in their buffer. */
const AT = 20
const WEIGHT = 21

/**
 * A batch's weight is what it counts in flush budgets: its size, but at least 1 / `EXPANSION_MAX` of the uncompressed size of its records.
 * Usual compression ratios stay within that, so they cause no more commits than their bytes do. Lanes do not store weights, so recovered
 * batches count with their size; the limits of `flush/data-files.ts` apply to them too.
 */
const EXPANSION_MAX = 8

const LOG_APPEND_TIME_BIT = 1 << 3
const NO_LANE = -1
const ROWS_MIN = 4
const NEWEST_ROWS = 3
/** If more rows than this at the start of the buffer are no longer needed, the remaining rows may move to a new buffer. */
const IDLE_ROWS_MAX = 64

/** The buffer of a batch: released explicitly, or left to the garbage collector. */
type Memory = BatchMemory | ArrayBufferLike

/** Rows of some batches. The row of a durable batch does not change any more. */
class Rows {
  readonly doubles: Float64Array
  readonly ints: Int32Array

  constructor(capacity: number) {
    this.doubles = new Float64Array(capacity * ROW)
    this.ints = new Int32Array(this.doubles.buffer)
  }

  get capacity(): number {
    return this.doubles.length / ROW
  }
}

const NO_ROWS = new Rows(0)

/** Durable batches to flush, with offsets within [fromOffset, endOffset): all of them, or some that were picked. */
export interface FlushRun {
  readonly fromOffset: Offset
  readonly endOffset: Offset
  readonly batches: BatchRun
  /** Sum of the weights of the batches. */
  readonly bytes: number
}

/** The batches of a run before the position `at`, and those from there on; null for a part without batches. */
export function splitRun(run: FlushRun, at: number): [FlushRun | null, FlushRun] {
  if (at === 0) return [null, run]
  const { fromOffset, endOffset, batches } = run
  const offset = batches.baseOffset(at)
  let bytes = 0
  for (let i = 0; i < at; i++) bytes += batches.weight(i)
  return [
    { fromOffset, endOffset: offset, batches: batches.part(0, at), bytes },
    { fromOffset: offset, endOffset, batches: batches.part(at, batches.length), bytes: run.bytes - bytes },
  ]
}

export class BatchList {
  readonly shardId: ShardId
  readonly partition: number
  #rows = NO_ROWS
  /** Buffers by row; null if the batch was evicted. */
  #memories: (Memory | null)[] = []
  /** Only appended to. Usually one; more if lanes of earlier incarnations hold unflushed batches. */
  readonly #lanes: LaneId[] = []
  /** Numbers of the batch in the first row, of the first batch that is kept, and of the next batch. */
  #origin = 0
  #first = 0
  #end = 0

  constructor(shardId: ShardId, partition: number) {
    this.shardId = shardId
    this.partition = partition
  }

  /** Number of the oldest batch that is kept. */
  get first(): number {
    return this.#first
  }
  /** One after the number of the newest batch. */
  get end(): number {
    return this.#end
  }

  /**
   * Adds a batch and returns its number. `memory` is the buffer of `bytes` and is held until the batch is evicted; null if the garbage
   * collector frees it. `recordBytes` is the size of the records without compression.
   */
  push(row: LaneRow, bytes: Uint8Array, memory: BatchMemory | null, recordBytes = 0): number {
    if (memory !== null && memory.buffer !== bytes.buffer) throw new RangeError('a batch outside of the memory that it is said to lie in')
    const at = this.#append(row, bytes.length)
    this.#rows.ints[at * INTS + AT] = bytes.byteOffset
    this.#rows.ints[at * INTS + WEIGHT] = Math.max(bytes.length, Math.floor(recordBytes / EXPANSION_MAX))
    memory?.hold()
    this.#memories.push(memory ?? bytes.buffer)
    return this.#end++
  }

  /** Adds a durable batch whose bytes are only in its lane. */
  pushDurable(row: LaneRow, ref: LaneRef): number {
    this.#append(row, ref.end - ref.start)
    this.#memories.push(null)
    const number = this.#end++
    this.setDurable(number, ref.lane, ref.seq, ref.start)
    return number
  }

  setDurable(number: number, lane: LaneId, seq: LogVersion, start: number): void {
    const at = number - this.#origin
    const { doubles, ints } = this.#rows
    doubles[at * ROW + LANE_SEQ] = seq
    doubles[at * ROW + LANE_START] = start
    ints[at * INTS + LANE] = this.#laneNumber(lane)
  }

  baseOffset(number: number): Offset {
    return this.#rows.doubles[(number - this.#origin) * ROW + BASE_OFFSET]!
  }
  lastOffset(number: number): Offset {
    return this.#rows.doubles[(number - this.#origin) * ROW + LAST_OFFSET]!
  }
  maxTimestamp(number: number): number {
    return this.#rows.doubles[(number - this.#origin) * ROW + MAX_TIMESTAMP]!
  }
  producerId(number: number): number {
    return this.#rows.doubles[(number - this.#origin) * ROW + PRODUCER_ID]!
  }
  attributes(number: number): number {
    return this.#rows.ints[(number - this.#origin) * INTS + ATTRIBUTES]!
  }
  /** Bytes of the batch, resident or not. */
  batchBytes(number: number): number {
    return this.#rows.ints[(number - this.#origin) * INTS + BYTES]! >>> 0
  }
  weight(number: number): number {
    return this.#rows.ints[(number - this.#origin) * INTS + WEIGHT]! >>> 0
  }
  isDurable(number: number): boolean {
    return this.#rows.ints[(number - this.#origin) * INTS + LANE] !== NO_LANE
  }
  isResident(number: number): boolean {
    return number >= this.#first && this.#memories[number - this.#origin] !== null
  }

  /** Number of the first batch whose last offset is at or after `offset`; `end` when there is none. */
  firstAtOrAfter(offset: Offset): number {
    let low = this.#first
    let high = this.#end
    // Fetches and flushes mostly ask for the newest batches. A search from the middle would miss the processor's cache at every step.
    if (high - low > NEWEST_ROWS && this.lastOffset(high - NEWEST_ROWS - 1) < offset) low = high - NEWEST_ROWS
    while (low < high) {
      const middle = Math.floor((low + high) / 2)
      if (this.lastOffset(middle) < offset) low = middle + 1
      else high = middle
    }
    return low
  }

  /** Whether the offset lies in a *reservation* in this list: a batch that reserves offsets for rows that another program has appended. */
  isReserved(offset: Offset): boolean {
    const number = this.firstAtOrAfter(offset)
    return number < this.#end && this.baseOffset(number) <= offset && isReservation(this.attributes(number))
  }

  /** Weight of the batches with offsets in [fromOffset, endOffset). */
  bytesBetween(fromOffset: Offset, endOffset: Offset): number {
    const end = this.firstAtOrAfter(endOffset)
    let bytes = 0
    for (let number = this.firstAtOrAfter(fromOffset); number < end; number++) bytes += this.weight(number)
    return bytes
  }

  /** LogAppendTime of the batch at this offset; -1 on CreateTime topics, or if the batch is no longer in the list. */
  logAppendTimeOf(baseOffset: Offset): number {
    const number = this.firstAtOrAfter(baseOffset)
    const isThere = number < this.#end && this.baseOffset(number) === baseOffset
    return isThere && (this.attributes(number) & LOG_APPEND_TIME_BIT) !== 0 ? this.maxTimestamp(number) : -1
  }

  /** A view on the bytes, which becomes empty when their memory is released; null if they are not in memory. */
  bytes(number: number): Uint8Array | null {
    const memory = number >= this.#first ? this.#memories[number - this.#origin] : null
    if (memory === null || memory === undefined) return null
    const at = (number - this.#origin) * INTS
    const buffer = memory instanceof BatchMemory ? memory.buffer : memory
    return new Uint8Array(buffer, this.#rows.ints[at + AT]! >>> 0, this.#rows.ints[at + BYTES]! >>> 0)
  }

  /**
   * Holds the memory of a batch for a caller that uses its bytes beyond this turn of the event loop, and adds it to `held` to be released.
   */
  hold(number: number, held: BatchMemory[]): void {
    const memory = this.#memories[number - this.#origin]
    if (!(memory instanceof BatchMemory)) return
    memory.hold()
    held.push(memory)
  }

  /** Releases the bytes; the row stays. */
  evict(number: number): void {
    const at = number - this.#origin
    const memory = this.#memories[at]
    if (memory instanceof BatchMemory) memory.release()
    this.#memories[at] = null
  }

  /** Forgets the batches before `number`, none of which is resident. */
  drop(number: number): void {
    this.#first = number
    const idle = this.#first - this.#origin
    if (this.#first === this.#end) {
      if (idle > 0) this.#move(0)
    } else if (idle > IDLE_ROWS_MAX && idle * 2 > this.#end - this.#origin) this.#move(capacityFor(this.#end - this.#first))
  }

  /** Batches [from, to) as they are now. All of them must be durable. */
  run(from: number, to: number): BatchRun {
    return new BatchRun(this, this.#rows, this.#lanes, from - this.#origin, from, to - from)
  }

  /**
   * The batches in [fromOffset, endOffset), up to a weight of `bytesMax` but at least one; null if there is none. If the caller knows their weight,
   * `bytesOfAll` saves adding it up.
   */
  flushRun(fromOffset: Offset, endOffset: Offset, bytesMax: number, bytesOfAll: number | null): FlushRun | null {
    const first = this.firstAtOrAfter(fromOffset)
    const end = this.firstAtOrAfter(endOffset)
    if (first >= end) return null
    if (bytesOfAll !== null && bytesOfAll <= bytesMax) return { fromOffset, endOffset, batches: this.run(first, end), bytes: bytesOfAll }
    let to = first
    let bytes = 0
    while (to < end && (to === first || bytes + this.weight(to) <= bytesMax)) bytes += this.weight(to++)
    // Offsets of lost records may follow the last batch.
    return { fromOffset, endOffset: to === end ? endOffset : this.lastOffset(to - 1) + 1, batches: this.run(first, to), bytes }
  }

  #append(row: LaneRow, bytes: number): number {
    if (this.#end > this.#first && row.baseOffset <= this.lastOffset(this.#end - 1)) {
      throw new RangeError(`a batch at offset ${row.baseOffset} after one that ends at ${this.lastOffset(this.#end - 1)}`)
    }
    const at = this.#end - this.#origin
    if (at === this.#rows.capacity) {
      this.#move(capacityFor(this.#end - this.#first + 1))
      return this.#append(row, bytes)
    }
    const { doubles, ints } = this.#rows
    const d = at * ROW
    doubles[d + BASE_OFFSET] = row.baseOffset
    doubles[d + LAST_OFFSET] = row.lastOffset
    doubles[d + MAX_TIMESTAMP] = row.maxTimestamp
    doubles[d + PRODUCER_ID] = row.producerId
    const i = at * INTS
    ints[i + PRODUCER_EPOCH] = row.producerEpoch
    ints[i + BASE_SEQUENCE] = row.baseSequence
    ints[i + LEADER_EPOCH] = row.leaderEpoch
    ints[i + ATTRIBUTES] = row.attributes
    ints[i + RECORD_COUNT] = row.recordCount
    ints[i + CRC] = row.crc
    ints[i + LANE] = NO_LANE
    ints[i + BYTES] = bytes
    ints[i + WEIGHT] = bytes
    return at
  }

  /** Copies the rows that are kept into a new buffer. Runs that were taken before keep the old one. */
  #move(capacity: number): void {
    const idle = this.#first - this.#origin
    const rows = capacity === 0 ? NO_ROWS : new Rows(capacity)
    rows.doubles.set(this.#rows.doubles.subarray(idle * ROW, (this.#end - this.#origin) * ROW))
    this.#rows = rows
    this.#memories = this.#memories.slice(idle)
    this.#origin = this.#first
  }

  #laneNumber(lane: LaneId): number {
    const lanes = this.#lanes
    const last = lanes.length - 1
    if (last >= 0 && lanes[last] === lane) return last
    const known = lanes.findIndex(({ brokerId, incarnation }) => brokerId === lane.brokerId && incarnation === lane.incarnation)
    return known >= 0 ? known : lanes.push(lane) - 1
  }
}

/** Returns a capacity with space for half as many more, so that a list of constant length does not move with each batch. */
function capacityFor(count: number): number {
  let capacity = ROWS_MIN
  while (capacity < count * 1.5) capacity *= 2
  return capacity
}

/** Consecutive durable batches. A run stays valid when the list drops its batches. */
export class BatchRun {
  readonly length: number
  readonly #list: BatchList
  readonly #rows: Rows
  readonly #lanes: readonly LaneId[]
  readonly #row: number
  readonly #number: number
  /** Positions in the run if only some batches were picked; else null. */
  readonly #picks: readonly number[] | null

  /** `row` and `number` are those of the first of `length` batches. */
  constructor(
    list: BatchList,
    rows: Rows,
    lanes: readonly LaneId[],
    row: number,
    number: number,
    length: number,
    picks: readonly number[] | null = null,
  ) {
    this.#list = list
    this.#rows = rows
    this.#lanes = lanes
    this.#row = row
    this.#number = number
    this.#picks = picks
    this.length = picks?.length ?? length
  }

  /** Returns a run of only the batches at the ascending positions `picks`. Must not be called on a run that has picks itself. */
  pick(picks: readonly number[]): BatchRun {
    return new BatchRun(this.#list, this.#rows, this.#lanes, this.#row, this.#number, this.length, picks)
  }

  /** Returns the batches from position `from` on. Must not be called on a run that has picks. */
  slice(from: number): BatchRun {
    return new BatchRun(this.#list, this.#rows, this.#lanes, this.#row + from, this.#number + from, Math.max(0, this.length - from))
  }

  /** The batches at the positions [from, to). */
  part(from: number, to: number): BatchRun {
    const picks = Array.from({ length: to - from }, (_, i) => this.#place(from + i))
    return new BatchRun(this.#list, this.#rows, this.#lanes, this.#row, this.#number, this.length, picks)
  }

  #place(i: number): number {
    return this.#picks === null ? i : this.#picks[i]!
  }

  baseOffset(i: number): Offset {
    return this.#rows.doubles[(this.#row + this.#place(i)) * ROW + BASE_OFFSET]!
  }
  maxTimestamp(i: number): number {
    return this.#rows.doubles[(this.#row + this.#place(i)) * ROW + MAX_TIMESTAMP]!
  }
  lastOffset(i: number): Offset {
    return this.#rows.doubles[(this.#row + this.#place(i)) * ROW + LAST_OFFSET]!
  }
  producerId(i: number): number {
    return this.#rows.doubles[(this.#row + this.#place(i)) * ROW + PRODUCER_ID]!
  }
  leaderEpoch(i: number): number {
    return this.#rows.ints[(this.#row + this.#place(i)) * INTS + LEADER_EPOCH]!
  }
  attributes(i: number): number {
    return this.#rows.ints[(this.#row + this.#place(i)) * INTS + ATTRIBUTES]!
  }
  batchBytes(i: number): number {
    return this.#rows.ints[(this.#row + this.#place(i)) * INTS + BYTES]! >>> 0
  }
  weight(i: number): number {
    return this.#rows.ints[(this.#row + this.#place(i)) * INTS + WEIGHT]! >>> 0
  }
  recordCount(i: number): number {
    return this.#rows.ints[(this.#row + this.#place(i)) * INTS + RECORD_COUNT]!
  }
  /** CRC-32C that the batch must have. */
  crc(i: number): number {
    return this.#rows.ints[(this.#row + this.#place(i)) * INTS + CRC]! >>> 0
  }
  lane(i: number): LaneId {
    return this.#lanes[this.#rows.ints[(this.#row + this.#place(i)) * INTS + LANE]!]!
  }
  laneSeq(i: number): LogVersion {
    return this.#rows.doubles[(this.#row + this.#place(i)) * ROW + LANE_SEQ]!
  }

  /** Position of the batch in its lane, and its base offset, which the checksum does not cover. */
  ref(i: number): LaneRef & { readonly baseOffset: Offset } {
    const start = this.#rows.doubles[(this.#row + this.#place(i)) * ROW + LANE_START]!
    return { lane: this.lane(i), seq: this.laneSeq(i), start, end: start + this.batchBytes(i), baseOffset: this.baseOffset(i) }
  }

  isResident(i: number): boolean {
    return this.#list.isResident(this.#number + this.#place(i))
  }

  /** Returns the bytes of the batch, or null if they are no longer in memory. */
  bytes(i: number): Uint8Array | null {
    return this.#list.bytes(this.#number + this.#place(i))
  }

  /** Holds the memory of the batch for use beyond this turn of the event loop, and adds it to `held`, which the caller must release. */
  hold(i: number, held: BatchMemory[]): void {
    this.#list.hold(this.#number + this.#place(i), held)
  }

  /** Position of the batch that begins at `baseOffset`; -1 if there is none. */
  indexOf(baseOffset: Offset): number {
    for (let i = 0; i < this.length; i++) if (this.baseOffset(i) === baseOffset) return i
    return -1
  }

  /** The rows that checkpoints of the lane store for a recovery. */
  *[Symbol.iterator](): Generator<LaneRow & { readonly ref: LaneRef }, void> {
    const { shardId, partition } = this.#list
    const { doubles, ints } = this.#rows
    for (let n = 0; n < this.length; n++) {
      const d = (this.#row + this.#place(n)) * ROW
      const i = (this.#row + this.#place(n)) * INTS
      yield {
        shardId,
        partition,
        baseOffset: doubles[d + BASE_OFFSET]!,
        lastOffset: doubles[d + LAST_OFFSET]!,
        maxTimestamp: doubles[d + MAX_TIMESTAMP]!,
        producerId: doubles[d + PRODUCER_ID]!,
        producerEpoch: ints[i + PRODUCER_EPOCH]!,
        baseSequence: ints[i + BASE_SEQUENCE]!,
        leaderEpoch: ints[i + LEADER_EPOCH]!,
        attributes: ints[i + ATTRIBUTES]!,
        recordCount: ints[i + RECORD_COUNT]!,
        crc: ints[i + CRC]! >>> 0,
        ref: this.ref(n),
      }
    }
  }
}
