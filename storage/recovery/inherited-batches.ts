/**
 * Reads batches from lanes, and reads ahead the unflushed ones that a take-over has inherited (ADR 14). Quiet topics leave thousands of small
 * segments, each with a batch of many of them. So a segment is read once for all its topics, and stays in the cache until they are flushed.
 *
 * It only saves requests: a batch that is not here, for whatever reason, is read from its lane, and only that read reports damage.
 */
import { atOnce } from '../tasks/at-once.ts'
import type { Env } from '../env.ts'
import { LARGE_BATCH_BYTES } from '../flush-sizes.ts'
import { LaneObjectMissingError, readBatches } from '../lane/read-batches.ts'
import type { BatchRef } from '../lane/read-batches.ts'
import { SegmentCorruptError } from '../lane/segment.ts'
import type { LaneId } from '../lane/types.ts'
import { StoreError } from '../objects/object-store.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import type { CachedBatches, HotCache } from '../partition/hot-cache.ts'
import type { StoredPartitionLog } from '../partition/log.ts'
import type { Scope } from '../tasks/scope.ts'
import { TimeSlice } from '../tasks/time-slices.ts'
import type { Incarnation, LogVersion } from '../types.ts'

/** Segments that are read ahead at once. This uses most of the usual store connections; writes and the journal have their own. */
const AHEAD_AT_ONCE = 112
/** Concurrent requests per caller. */
const READS_AT_ONCE = 32
/** A larger batch is worth a request of its own. */
const BATCH_BYTES_MAX = 64 * 1024
/** Estimated memory that a batch takes besides its bytes: its `BatchRef`, and the view on its bytes. */
const BATCH_OVERHEAD_BYTES = 256
/** Maximum fraction of the cache that read-ahead may fill. */
const PART_OF_CACHE = 1 / 2

export interface InheritedBatchesConfig {
  readonly store: ObjectStore
  readonly env: Pick<Env, 'clock'>
  readonly scope: Scope
  readonly cache: HotCache
  readonly cacheBytes: number
}

/** Batches by their byte position in the segment. */
type Batches = ReadonlyMap<number, Uint8Array>

/** The inherited batches of a segment. The cache counts and evicts them together. */
interface Segment {
  readonly lane: LaneId
  readonly seq: LogVersion
  refs: BatchRef[]
  /** Estimated memory of `refs` with their batches. */
  bytes: number
  /** The part of `bytes` that is charged to the cache; 0 until the segment is read. */
  cachedBytes: number
  /** Number of the segment's unflushed batches, including those that are not in `refs`. */
  unflushed: number
  /** Null until the read begins. Resolves to null if the segment is gone or damaged. */
  batches: Promise<Batches | null> | null
}

export class InheritedBatches {
  readonly #deps: InheritedBatchesConfig
  readonly #lanes = new Map<Incarnation, Map<LogVersion, Segment>>()
  /** Estimated memory of all segments, read or not. */
  #bytes = 0

  constructor(deps: InheritedBatchesConfig) {
    this.#deps = deps
  }

  /** To be called for recovered logs before they are served. Returns a function that begins to read ahead. */
  async adopt(logs: readonly StoredPartitionLog[]): Promise<() => void> {
    const timeSlice = new TimeSlice(this.#deps.env.clock)
    const added = new Set<Segment>()
    // Small batches get the memory first: they save the most requests, and the large ones alone may exceed it.
    for (const isLarge of [false, true]) {
      for (const { batches, flushedOffset, state } of logs) {
        if (state !== 'open') continue
        const run = batches.run(batches.firstAtOrAfter(flushedOffset), batches.end)
        for (let i = 0; i < run.length; i++) {
          if (run.batchBytes(i) >= LARGE_BATCH_BYTES === isLarge) added.add(this.#add(run.ref(i)))
          if (timeSlice.isOver) await timeSlice.next()
        }
      }
    }
    // The oldest first, as consumers and flushes need them.
    const segments = [...added].sort((a, b) => a.lane.incarnation - b.lane.incarnation || a.seq - b.seq)
    return () => this.#deps.scope.spawn(() => this.#readAll(segments))
  }

  /** Like `readBatches`. A segment that was not read ahead yet is read now, for all its topics. */
  async read(refs: readonly BatchRef[]): Promise<readonly Uint8Array[]> {
    const found = new Map<BatchRef, Uint8Array>()
    const inherited = Map.groupBy(this.#lanes.size === 0 ? [] : refs, ({ lane, seq }) => this.#segment(lane, seq))
    inherited.delete(undefined)
    await atOnce(READS_AT_ONCE, [...inherited], async ([segment, wanted]) => {
      const batches = await this.#batchesOf(segment!)
      for (const ref of wanted) if (batches?.has(ref.start) === true) found.set(ref, batches.get(ref.start)!)
    })
    const others = found.size === 0 ? refs : refs.filter(ref => !found.has(ref))
    const read = await readBatches(this.#deps.store, others, { concurrency: READS_AT_ONCE })
    let next = 0
    return found.size === 0 ? read : refs.map(ref => found.get(ref) ?? read[next++]!)
  }

  /** Must be called when a batch is in its table, or when its topic was deleted or is no longer led by this broker. */
  release(lane: LaneId, seq: LogVersion): void {
    const segment = this.#segment(lane, seq)
    if (segment !== undefined && --segment.unflushed === 0) this.#drop(segment)
  }

  #segment({ incarnation }: LaneId, seq: LogVersion): Segment | undefined {
    return this.#lanes.get(incarnation)?.get(seq)
  }

  #add(ref: BatchRef): Segment {
    const known = this.#segment(ref.lane, ref.seq)
    // If the segment's read for an earlier take-over has begun, it is read again, for the topics of both take-overs.
    const segment = known?.batches === null ? known : this.#open(ref, known)
    const bytes = ref.end - ref.start + BATCH_OVERHEAD_BYTES
    segment.unflushed++
    if (ref.end - ref.start > BATCH_BYTES_MAX || this.#bytes + bytes > this.#deps.cacheBytes * PART_OF_CACHE) return segment
    // Batches share a request only if their `lane` is the same object.
    segment.refs.push({ ...ref, lane: segment.lane })
    segment.bytes += bytes
    this.#bytes += bytes
    return segment
  }

  #open({ lane, seq }: BatchRef, before: Segment | undefined): Segment {
    const { refs = [], bytes = 0, unflushed = 0 } = before ?? {}
    const segment = { lane: before?.lane ?? lane, seq, refs: [...refs], bytes, unflushed, cachedBytes: 0, batches: null }
    if (before !== undefined) this.#drop(before)
    const segments = this.#lanes.get(lane.incarnation) ?? new Map<LogVersion, Segment>()
    this.#lanes.set(lane.incarnation, segments.set(seq, segment))
    this.#bytes += bytes
    return segment
  }

  /** Stops at the first store error. The remaining segments are then read on demand, and their reader gets the error. */
  async #readAll(segments: readonly Segment[]): Promise<void> {
    let hasFailed = false
    await atOnce(AHEAD_AT_ONCE, segments, async segment => {
      if (hasFailed || this.#deps.scope.isClosed) return
      await this.#batchesOf(segment).catch((error: unknown) => {
        if (!(error instanceof StoreError)) throw error
        hasFailed = true
      })
    })
  }

  /** Throws StoreErrors. */
  async #batchesOf(segment: Segment): Promise<Batches | null> {
    return this.#isKept(segment) ? await (segment.batches ??= this.#fetch(segment)) : null
  }

  async #fetch(segment: Segment): Promise<Batches | null> {
    const { refs } = segment
    try {
      const batches = await readBatches(this.#deps.store, refs)
      if (this.#isKept(segment) && refs.length > 0) this.#cache(segment)
      return new Map(refs.map(({ start }, i) => [start, batches[i]!]))
    } catch (error) {
      segment.batches = null
      if (!(error instanceof LaneObjectMissingError || error instanceof SegmentCorruptError)) throw error
      this.#drop(segment)
      return null
    }
  }

  #cache(segment: Segment): void {
    segment.cachedBytes = segment.bytes
    const entry: CachedBatches = {
      cachedBytes: () => segment.cachedBytes,
      isEvictable: () => true,
      isUnflushed: () => true,
      evict: () => {
        segment.cachedBytes = 0
        this.#drop(segment)
      },
    }
    this.#deps.cache.add(entry, 0)
  }

  #isKept(segment: Segment): boolean {
    return this.#segment(segment.lane, segment.seq) === segment
  }

  #drop(segment: Segment): void {
    if (!this.#isKept(segment)) return
    const segments = this.#lanes.get(segment.lane.incarnation)!
    segments.delete(segment.seq)
    if (segments.size === 0) this.#lanes.delete(segment.lane.incarnation)
    this.#bytes -= segment.bytes
    this.#deps.cache.released(segment.cachedBytes)
    // The cache's queue may refer to the segment for a long time, so free its contents now.
    segment.cachedBytes = 0
    segment.refs = []
    segment.batches = null
  }
}
