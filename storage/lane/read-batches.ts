/** Reads batches from lane objects by ranged GETs: the read path between the memory cache and the table. */
import { baseOffset, batchSize, BATCH_HEADER_SIZE, computeCrc, crc, magic, MAGIC_V2 } from '../../protocol/records/batch.ts'
import { provingAbsence } from '../objects/absence.ts'
import { atOnce } from '../tasks/at-once.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { laneSegmentKey } from '../paths.ts'
import type { LogVersion, Offset } from '../types.ts'
import { SegmentCorruptError } from './segment.ts'
import type { LaneId, LaneRef } from './types.ts'

const noBytes = new Uint8Array(0)

/** Where a batch lies, and what it must be. */
export interface BatchRef extends LaneRef {
  /** If present, it is compared with the batch's base offset, which the batch's CRC does not cover. */
  readonly baseOffset?: Offset
}

/** The object is gone: its batches were flushed and it was collected, so they are in the table by now (or were never committed). */
export class LaneObjectMissingError extends Error {
  readonly key: string
  constructor(key: string) {
    super(`${key} is not there any more`)
    this.name = 'LaneObjectMissingError'
    this.key = key
  }
}

export interface ReadBatchesOptions {
  /** GETs at once; default 8. */
  readonly concurrency?: number
  /** Ranges of one object that are no further apart than this share a GET; default 64 KiB. */
  readonly gapBytesMax?: number
  /** A GET asks for no more than this, unless one batch is larger; default 8 MiB. */
  readonly spanBytesMax?: number
}

/**
 * Returns the batches in the order of `refs`. Each is checked: length, magic, CRC-32C, and the base offset if the ref has one. Batches may
 * share a buffer, of which they fill at least half.
 *
 * Throws LaneObjectMissingError, SegmentCorruptError and StoreErrors; never returns only some of the batches.
 */
export async function readBatches(store: ObjectStore, refs: readonly BatchRef[], options: ReadBatchesOptions = {}): Promise<Uint8Array[]> {
  const { concurrency = 8, gapBytesMax = 64 * 1024, spanBytesMax = 8 * 1024 * 1024 } = options
  const spans = planSpans(refs, gapBytesMax, spanBytesMax)
  const batches = Array.from({ length: refs.length }, () => noBytes)
  await atOnce(concurrency, spans, span => readSpan(store, refs, span, batches))
  return batches
}

/** A batch that differs from what was written. `bytes` are those that the object still has, or null if the object is gone. */
export interface DamagedBatch {
  readonly reason: string
  readonly bytes: Uint8Array | null
}

/**
 * For use after `readBatches` has found damage: returns the intact batches, and a `DamagedBatch` in place of each damaged one. Throws only
 * StoreErrors.
 */
export async function readDamagedBatches(store: ObjectStore, refs: readonly BatchRef[]): Promise<(Uint8Array | DamagedBatch)[]> {
  const batches: (Uint8Array | DamagedBatch)[] = Array.from({ length: refs.length }, () => noBytes)
  for (const { key, start, end, indexes } of planSpans(refs, 64 * 1024, 8 * 1024 * 1024)) {
    const bytes = await provingAbsence(store).getRange(key, start, end)
    for (const i of indexes) {
      const ref = refs[i]!
      // A copy, so that no batch keeps the bytes of the others in memory.
      const batch = bytes === null ? null : new Uint8Array(bytes.subarray(ref.start - start, ref.end - start))
      if (batch === null) batches[i] = { reason: `${key} is gone`, bytes: null }
      else if (batch.length < ref.end - ref.start) batches[i] = { reason: `${key} is cut off`, bytes: batch }
      else if (!isIntact(batch, ref)) batches[i] = { reason: `its bytes in ${key} have changed`, bytes: batch }
      else batches[i] = batch
    }
  }
  return batches
}

/** One GET: bytes [start, end) of an object, and the positions in `refs` that it serves. */
interface Span {
  readonly key: string
  start: number
  end: number
  batchBytes: number
  readonly indexes: number[]
}

/** Decides which ranges share a GET. Refs usually come in the order of the log, but need not. */
function planSpans(refs: readonly BatchRef[], gapBytesMax: number, spanBytesMax: number): Span[] {
  const byLane = new Map<LaneId, Map<LogVersion, Span>>()
  for (const [i, { lane, seq, start, end }] of refs.entries()) {
    let bySeq = byLane.get(lane)
    if (bySeq === undefined) byLane.set(lane, (bySeq = new Map<LogVersion, Span>()))
    const whole = bySeq.get(seq)
    if (whole === undefined) {
      bySeq.set(seq, { key: laneSegmentKey(lane.brokerId, lane.incarnation, seq), start, end, batchBytes: end - start, indexes: [i] })
      continue
    }
    whole.start = Math.min(whole.start, start)
    whole.end = Math.max(whole.end, end)
    whole.batchBytes += end - start
    whole.indexes.push(i)
  }
  const spans: Span[] = []
  for (const bySeq of byLane.values()) {
    for (const whole of bySeq.values()) {
      if (whole.end - whole.start <= Math.min(gapBytesMax, spanBytesMax)) spans.push(whole)
      else splitSpan(whole, refs, gapBytesMax, spanBytesMax, spans)
    }
  }
  return spans
}

/** Splits a span at gaps that are too large, and where it would get too long. */
function splitSpan({ key, indexes }: Span, refs: readonly BatchRef[], gapBytesMax: number, spanBytesMax: number, spans: Span[]): void {
  let span: Span | null = null
  for (const i of indexes.toSorted((a, b) => refs[a]!.start - refs[b]!.start)) {
    const { start, end } = refs[i]!
    if (span === null || start - span.end > gapBytesMax || end - span.start > spanBytesMax) {
      span = { key, start, end, batchBytes: 0, indexes: [] }
      spans.push(span)
    }
    span.end = Math.max(span.end, end)
    span.batchBytes += end - start
    span.indexes.push(i)
  }
}

async function readSpan(store: ObjectStore, refs: readonly BatchRef[], span: Span, batches: Uint8Array[]): Promise<void> {
  const bytes = await store.getRange(span.key, span.start, span.end)
  if (bytes === null) throw new LaneObjectMissingError(span.key)
  if (bytes.byteLength !== span.end - span.start) {
    throw new SegmentCorruptError(`${span.key}: bytes [${span.start}, ${span.end}) are only ${bytes.byteLength}`)
  }
  const isSparse = span.batchBytes * 2 < bytes.byteLength
  for (const i of span.indexes) {
    const ref = refs[i]!
    const batch = bytes.subarray(ref.start - span.start, ref.end - span.start)
    checkBatch(batch, ref, span.key)
    batches[i] = isSparse ? new Uint8Array(batch) : batch
  }
}

function checkBatch(batch: Uint8Array, ref: BatchRef, key: string): void {
  if (!isIntact(batch, ref)) throw new SegmentCorruptError(`${key}: bytes [${ref.start}, ${ref.end}) are not the batch that was written`)
}

function isIntact(batch: Uint8Array, ref: BatchRef): boolean {
  return (
    batch.byteLength >= BATCH_HEADER_SIZE &&
    batchSize(batch, 0) === batch.byteLength &&
    magic(batch, 0) === MAGIC_V2 &&
    computeCrc(batch, 0) === crc(batch, 0) &&
    (ref.baseOffset === undefined || ref.baseOffset === baseOffset(batch, 0))
  )
}
