/**
 * Vocabulary of the write-ahead log. A lane belongs to one incarnation of a broker: segments 0, 1, 2, … each created once.
 * Segment n is committed when 0..n are durable or skipped (`skips.ts`); a fence ends a lane for ever.
 */
import type { Incarnation, LogVersion, Offset, ShardId } from '../types.ts'

export interface LaneId {
  readonly brokerId: number
  readonly incarnation: Incarnation
}

/** Where the bytes of one batch lie in a segment object. */
export interface LaneRef {
  readonly lane: LaneId
  readonly seq: LogVersion
  /** Bytes [start, end) of the segment object. */
  readonly start: number
  readonly end: number
}

/** One row of a segment's index: what recovery and ranged reads need to know of a batch without reading it. */
export interface LaneRow {
  readonly shardId: ShardId
  readonly partition: number
  readonly baseOffset: Offset
  readonly lastOffset: Offset
  readonly maxTimestamp: number
  readonly producerId: number
  readonly producerEpoch: number
  readonly baseSequence: number
  readonly leaderEpoch: number
  /** Attributes of the batch header: codec, timestamp type, transactional, control. */
  readonly attributes: number
  readonly recordCount: number
  /** CRC-32C of the batch as an unsigned integer. */
  readonly crc: number
}

/** A batch on its way into the lane. The object is the caller's own; the lane calls exactly one of its two methods, in append order. */
export interface LaneEntry extends LaneRow {
  /** The batch verbatim, offsets and leader epoch already patched; must not change any more. */
  readonly bytes: Uint8Array
  /** The segment that holds it, and all before it, are on the store (P1). */
  durable(lane: LaneId, seq: LogVersion, start: number, end: number): void
  /** It will never be durable in this lane: a successor fenced it, or the lane was closed. */
  failed(reason: LaneFailure): void
}

export type LaneFailure = 'fenced' | 'closed'

/** State other than batches that must become durable in order with them, e.g. that the log of a partition begins at a later offset. */
export interface LaneControl {
  readonly type: number
  readonly shardId: ShardId
  readonly partition: number
  readonly payload: Uint8Array
}

/** Callbacks of a control row. Exactly one of them is called, in append order with the batches around it. */
export interface LaneControlCallbacks {
  durable(lane: LaneId, seq: LogVersion): void
  failed(reason: LaneFailure): void
}

export interface LaneOptions {
  /** How long an open segment waits for more when another PUT is in flight, milliseconds. With nothing in flight it is written at once. */
  readonly lingerMs: number
  /** Least time between the starts of two PUTs on average, milliseconds, unless a segment is full. Default 0. */
  readonly intervalMs?: number
  /**
   * Most idle time, in milliseconds, that is saved up for later PUTs, so that no producer waits after a pause. Default 0: every PUT keeps
   * the interval.
   */
  readonly savedMsMax?: number
  /** If set, the interval is lengthened until all writes of the process fit into this budget. */
  readonly budget?: LaneBudget
  /** Most second copies of slow PUTs, as a fraction of all PUTs. Only for a bucket, where a request can be aborted. Default 0. */
  readonly resendShare?: number
  /** PUTs at once. */
  readonly inflightMax: number
  /** A segment is sealed when its batches reach this size. */
  readonly segmentBytesMax: number
  /**
   * The size of a segment that the store has refused as too large. Segments are then limited to half of it, unless a single batch is
   * larger.
   */
  readonly refusedBytes?: number
  /** Bytes accepted and not yet durable; beyond it `hasRoom` is false and producers wait. */
  readonly bufferBytesMax: number
}

/** A budget for the cost of writes. Each amount of money is expressed as the milliseconds in which the budget earns it. */
export interface LaneBudget {
  /** The price of one write to the lane. */
  readonly writeMs: number
  /** The cost of all writes of the process so far, including those to the lane. */
  readonly spentMs: number
}

/** Counters for metrics; a no-op if there are no metrics. */
export interface LaneObserver {
  segmentWritten(bytes: number, batches: number, millis: number): void
  segmentRetried(cause: unknown): void
}

/** Log messages for operators; already rate-limited. */
export type LaneLog = (level: 'info' | 'warn' | 'error', message: string, fields: Readonly<Record<string, unknown>>) => void
