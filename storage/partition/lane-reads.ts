/**
 * Reads flushed batches from the segments that the lane keeps for a while: consumers that are minutes behind get the bytes that the
 * producers sent, without decoding. An *extent* is a byte range of a segment with consecutive batches of one partition. Adjacent extents
 * share one ranged GET, called a *span*. The next extents of a sequential reader are prefetched.
 */
import { BATCH_HEADER_SIZE, MAGIC_V2, baseOffset, batchSize, computeCrc, crc, lastOffset, magic } from '../../protocol/records/batch.ts'
import { LaneObjectMissingError } from '../lane/read-batches.ts'
import { SegmentCorruptError } from '../lane/segment.ts'
import type { LaneId } from '../lane/types.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { laneSegmentKey } from '../paths.ts'
import type { LogVersion, Offset } from '../types.ts'
import { BatchMemory } from './batch-memory.ts'
import type { LaneExtent, RetainedBatches } from './retained-batches.ts'
import type { ReadRequest } from './types.ts'

/** Number of responses for which a sequential reader's extents are fetched in advance, to hide the latency of the store. */
const RESPONSES_AHEAD = 2
/**
 * Requests that are sent together cost the broker and the store less, so a sequential reader prefetches in bursts. A burst is
 * `BURST_SHARE * (BURST_SHARE * bytesMax - needed)` bytes, where `needed` is what readers have yet to read.
 */
const BURST_SHARE = 3 / 4
/** A chunk smaller than this share of its span is copied, so that a slow client does not keep the whole span in memory. */
const SHARE_MIN = 1 / 5
/** Below the size from which the allocator maps fresh pages for a buffer (ADR 3). */
const SPAN_BYTES_MAX = 4 * 1024 * 1024 - 4096
/** Spans of several extents are kept small enough for the cache to hold at least this many. */
const SPANS_MIN = 8
/** A span is abandoned if it is not read while the cache serves this many times its own size. */
const ABANDONED_AFTER = 8

/** The lane of this process, which keeps its newest segments for consumers. */
export interface RetainedLane {
  readonly lane: LaneId
  /** The first segment that it keeps. */
  readonly firstSeq: LogVersion
  /**
   * Size that the extents of a partition must have on average. Otherwise its oldest ones are forgotten, and read from the table instead.
   */
  readonly extentBytesMin: number
  readonly reads: LaneReads
}

export interface LaneReadsConfig {
  readonly store: ObjectStore
  /** The lane that keeps its segments. */
  readonly lane: LaneId
  /** Limit on what is fetched in advance or kept for other readers. */
  readonly bytesMax: number
  /** Called when a consumer keeps reading from the store. */
  readonly catchingUp: () => void
}

/** Whole batches, one after the other. */
export interface LaneChunks {
  readonly chunks: readonly Uint8Array[]
  readonly bytes: number
  /** One after the last offset in them. */
  readonly endOffset: Offset
}

export class LaneReads {
  readonly #config: LaneReadsConfig
  /** Spans that are in memory or being fetched, by the `placeOf` key of each of their extents. */
  readonly #spans = new Map<string, Span>()
  /** The same spans, split into those that were read to their end and the others. Least recently used first. */
  readonly #read = new Set<Span>()
  readonly #unread = new Set<Span>()
  #bytes = 0
  #unreadBytes = 0
  /** Bytes of all responses so far. The age of spans is measured in them. */
  #servedBytes = 0

  constructor(config: LaneReadsConfig) {
    this.#config = config
  }

  /** Bytes of extents that are in memory or being fetched. */
  get cachedBytes(): number {
    return this.#bytes
  }

  /**
   * Returns batches of `extents`, which are consecutive ones of `retained` and begin with the requested offset. Their memory is added to
   * `held`, for the caller to release. Nothing is fetched in advance from `memoryStart` on. Throws LaneObjectMissingError,
   * SegmentCorruptError and StoreErrors.
   */
  async read(
    retained: RetainedBatches,
    extents: readonly LaneExtent[],
    memoryStart: Offset,
    request: ReadRequest,
    held: BatchMemory[],
  ): Promise<LaneChunks> {
    const { fromOffset, maxBytes, atLeastOne } = request
    const parts = this.#fetch(extents, this.#ahead(retained, extents, memoryStart, request))
    const chunks: Uint8Array[] = []
    let bytes = 0
    let endOffset = fromOffset
    try {
      for (const { span, start, end } of parts) {
        // If a later span fails, respond with the batches that were already read.
        const content = span.content ?? (await span.arrives.catch(error => (bytes > 0 ? null : Promise.reject(error))))
        if (content === null) break
        const batches = content.subarray(start - span.start, end - span.start)
        const slice = sliceOf(batches, endOffset, maxBytes - bytes, atLeastOne && bytes === 0)
        if (slice === null) break
        const chunk = batches.subarray(slice.start, slice.end)
        chunks.push(chunk.length < span.bytes * SHARE_MIN ? chunk.slice() : span.share(chunk, held))
        bytes += chunk.length
        endOffset = slice.endOffset
        if (slice.end < batches.length) break
        if (end === span.end) this.#wasRead(span)
      }
    } finally {
      for (const { span } of parts) span.leave()
    }
    this.#servedBytes += bytes
    return { chunks, bytes, endOffset }
  }

  /** Returns the extents after `wanted` that are to be fetched in advance. */
  #ahead(retained: RetainedBatches, wanted: readonly LaneExtent[], memoryStart: Offset, request: ReadRequest): LaneExtent[] {
    const isContinued = this.#has(wanted[0]!)
    if (!isContinued && request.fromOffset !== wanted[0]!.firstOffset) return []
    const missingWithin = (bytes: number): LaneExtent[] =>
      retained.from(wanted.at(-1)!.lastOffset + 1, bytes).filter(extent => extent.firstOffset < memoryStart && !this.#has(extent))
    const soon = missingWithin(RESPONSES_AHEAD * request.maxBytes)
    if (soon.length === 0) return soon
    this.#expire()
    const { bytesMax, catchingUp } = this.#config
    if (isContinued) catchingUp()
    // Prefetching must not evict what readers still need, so with many readers each gets less.
    const needed = this.#unreadBytes + bytesOf(wanted.filter(extent => !this.#has(extent)))
    const next = within(soon, bytesMax / 2 - needed)
    if (!isContinued || next.length < soon.length) return next
    const burstBytes = Math.max(bytesOf(soon), BURST_SHARE * (BURST_SHARE * bytesMax - needed))
    return within(missingWithin(RESPONSES_AHEAD * request.maxBytes + burstBytes), burstBytes)
  }

  #has(extent: LaneExtent): boolean {
    return this.#spans.has(placeOf(extent))
  }

  /**
   * Requests the missing extents, adjacent ones together. Returns the parts of spans that hold `wanted`. The caller must call `leave` on
   * each part's span.
   */
  #fetch(wanted: readonly LaneExtent[], ahead: readonly LaneExtent[]): Part[] {
    const missing = [...wanted.filter(extent => !this.#has(extent)), ...ahead]
    for (const extents of neighbours(missing, Math.min(SPAN_BYTES_MAX, this.#config.bytesMax / SPANS_MIN))) this.#add(extents)
    const parts: Part[] = []
    for (const extent of wanted) {
      const span = this.#spans.get(placeOf(extent))!
      const last = parts.at(-1)
      if (last?.span === span) last.end = extent.end
      else parts.push({ span, start: extent.start, end: extent.end })
    }
    for (const { span } of parts) {
      span.enter()
      span.usedAt = this.#servedBytes
      if (this.#unread.delete(span)) this.#unread.add(span)
    }
    this.#trim()
    return parts
  }

  #add(extents: readonly LaneExtent[]): void {
    const span = new Span(extents, this.#load(joined(extents)), this.#servedBytes)
    for (const place of span.places) this.#spans.set(place, span)
    this.#unread.add(span)
    this.#bytes += span.bytes
    this.#unreadBytes += span.bytes
    // Drop a span that failed, so that the next reader fetches it again.
    span.arrives.catch(() => this.#drop(span))
  }

  /** Marks a span as read to its end. Another reader may follow, so it stays cached while there is space. */
  #wasRead(span: Span): void {
    if (this.#unread.delete(span)) this.#unreadBytes -= span.bytes
    else if (!this.#read.delete(span)) return
    this.#read.add(span)
  }

  /** Drops spans that were prefetched for readers that have stopped. They would otherwise use up the prefetch budget forever. */
  #expire(): void {
    for (const span of this.#unread) {
      if (this.#servedBytes - span.usedAt <= ABANDONED_AFTER * this.#config.bytesMax) return
      this.#drop(span)
    }
  }

  #trim(): void {
    for (const spans of [this.#read, this.#unread]) {
      for (const span of spans) {
        if (this.#bytes <= this.#config.bytesMax) return
        this.#drop(span)
      }
    }
  }

  #drop(span: Span): void {
    if (this.#unread.delete(span)) this.#unreadBytes -= span.bytes
    else if (!this.#read.delete(span)) return
    for (const place of span.places) this.#spans.delete(place)
    this.#bytes -= span.bytes
    span.leave()
  }

  async #load(extent: LaneExtent): Promise<Uint8Array> {
    const { store, lane } = this.#config
    const key = laneSegmentKey(lane.brokerId, lane.incarnation, extent.seq)
    const bytes = await store.getRange(key, extent.start, extent.end)
    if (bytes === null) throw new LaneObjectMissingError(key)
    if (!isIntact(bytes, extent)) {
      throw new SegmentCorruptError(`${key}: bytes [${extent.start}, ${extent.end}) are not the batches that were written`)
    }
    return bytes
  }
}

/** Bytes [start, end) of the segment of a span. */
interface Part {
  readonly span: Span
  readonly start: number
  end: number
}

/** The extents of one GET, in memory or on their way. Its memory is released when neither the cache nor a reader or response needs it. */
class Span {
  readonly places: readonly string[]
  readonly start: number
  readonly end: number
  readonly arrives: Promise<Uint8Array>
  /** Null until it has arrived. */
  content: Uint8Array | null = null
  /** `#servedBytes` of the cache when this span was requested or last read. */
  usedAt: number
  /** Null if the garbage collector frees the bytes. */
  #memory: BatchMemory | null = null
  /** Reference count: the cache, and readers that wait. */
  #users = 1

  constructor(extents: readonly LaneExtent[], loaded: Promise<Uint8Array>, usedAt: number) {
    this.places = extents.map(placeOf)
    this.start = extents[0]!.start
    this.end = extents.at(-1)!.end
    this.usedAt = usedAt
    this.arrives = loaded.then(content => {
      this.content = content
      // A small answer of a store may share its buffer with others.
      if (content.buffer instanceof ArrayBuffer && content.buffer.byteLength === content.length)
        this.#memory = new BatchMemory(content.buffer)
      if (this.#users === 0) this.#memory?.release()
      return content
    })
  }

  get bytes(): number {
    return this.end - this.start
  }

  enter(): void {
    this.#users++
  }

  leave(): void {
    if (--this.#users === 0) this.#memory?.release()
  }

  /** Lets a response hold the memory of `view`, a part of the content, until it was sent. */
  share(view: Uint8Array, held: BatchMemory[]): Uint8Array {
    if (this.#memory !== null) {
      this.#memory.hold()
      held.push(this.#memory)
    }
    return view
  }
}

/** Groups extents of one partition that lie one after the other in a segment, up to `bytesMax` in a group. */
function neighbours(extents: readonly LaneExtent[], bytesMax: number): LaneExtent[][] {
  const groups: LaneExtent[][] = []
  for (const extent of extents) {
    const group = groups.at(-1) ?? []
    const last = group.at(-1)
    const follows = last?.seq === extent.seq && last.end === extent.start && last.lastOffset + 1 === extent.firstOffset
    if (follows && extent.end - group[0]!.start <= bytesMax) group.push(extent)
    else groups.push([extent])
  }
  return groups
}

function joined(extents: readonly LaneExtent[]): LaneExtent {
  const { end, lastOffset: last } = extents.at(-1)!
  return { ...extents[0]!, end, lastOffset: last }
}

/** The first extents, as far as they fit into `bytes`. */
function within(extents: readonly LaneExtent[], bytes: number): LaneExtent[] {
  let left = bytes
  return extents.filter(({ start, end }) => (left -= end - start) >= 0)
}

function bytesOf(extents: readonly LaneExtent[]): number {
  return extents.reduce((sum, { start, end }) => sum + end - start, 0)
}

/** The cache key of an extent. It includes the end, because an extent grows while its segment is flushed. */
function placeOf({ seq, start, end }: LaneExtent): string {
  return `${seq}/${start}/${end}`
}

export interface Slice {
  readonly start: number
  readonly end: number
  readonly endOffset: Offset
}

/** The batches from `fromOffset` on that fit into `maxBytes`, or the first one if `atLeastOne` is set; null if there is none. */
export function sliceOf(batches: Uint8Array, fromOffset: Offset, maxBytes: number, atLeastOne: boolean): Slice | null {
  let start = 0
  while (start < batches.length && lastOffset(batches, start) < fromOffset) start += batchSize(batches, start)
  let end = start
  let endOffset = fromOffset
  while (end < batches.length) {
    const size = batchSize(batches, end)
    if (end + size - start > maxBytes && !(atLeastOne && end === start)) break
    endOffset = lastOffset(batches, end) + 1
    end += size
  }
  return end === start ? null : { start, end, endOffset }
}

/** Whether these are the batches of the extent, one after the other. The checksum of a batch does not cover its offsets. */
export function isIntact(bytes: Uint8Array, { start, end, firstOffset, lastOffset: last }: LaneExtent): boolean {
  if (bytes.length !== end - start) return false
  let next = firstOffset
  for (let at = 0; at < bytes.length; at += batchSize(bytes, at)) {
    if (bytes.length - at < BATCH_HEADER_SIZE || batchSize(bytes, at) < BATCH_HEADER_SIZE || batchSize(bytes, at) > bytes.length - at)
      return false
    if (magic(bytes, at) !== MAGIC_V2 || baseOffset(bytes, at) !== next || computeCrc(bytes, at) !== crc(bytes, at)) return false
    next = lastOffset(bytes, at) + 1
  }
  return next === last + 1
}
