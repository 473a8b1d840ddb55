/** Collects the records of one share fetch: reads the partitions of a session in turn, locks what is available, and waits if nothing is. */
import { KafkaError } from '../../protocol/errors.ts'
import type { Clock } from '../../storage/env.ts'
import { releaseAll } from '../../storage/partition/batch-memory.ts'
import type { BatchMemory } from '../../storage/partition/batch-memory.ts'
import type { PartitionLog, ReadSource } from '../../storage/partition/types.ts'
import type { Slots } from '../../storage/tasks/slots.ts'
import { TimeSlice } from '../../storage/tasks/time-slices.ts'
import { collect } from '../fetch/collect.ts'
import { PartitionFetch } from '../fetch/partition-fetch.ts'
import { acquiredRecordsOf, chunksOf, spansOf } from './batches.ts'
import type { AcquiredRecords } from './batches.ts'
import { isDeliveredAlone } from './deliveries.ts'
import type { DeliveryLimits } from './deliveries.ts'
import { RESERVED_RECORDS } from './partition.ts'
import type { SharePartition } from './partition.ts'
import type { ShareLimits } from './ports.ts'
import type { ShareSession } from './sessions.ts'

/** Limits on one read of a partition: in all, and for each record that is wanted. */
const READ_BYTES_MAX = 1024 * 1024
const READ_BYTES_PER_RECORD = 32 * 1024
/** Limit on the records of one fetch, because each can need an offset range of its own in the response. */
const RECORDS_MAX = 50_000
/** How long a fetch keeps reading past offsets that have no record to deliver, even if its client does not want to wait. */
const SKIPPING_MS = 500

export interface Source {
  /** Its key in the session. */
  readonly key: string
  readonly partition: SharePartition
  readonly log: PartitionLog
}

export interface AcquisitionOptions {
  readonly session: ShareSession
  readonly limits: ShareLimits
  readonly maxRecords: number
  /** Whether `maxRecords` must not be exceeded to complete a batch (KIP-1206). */
  readonly isStrict: boolean
  readonly maxBytes: number
  /** Nothing is locked before so many bytes are available, or before `untilMs`. */
  readonly minBytes: number
  /** Monotonic time until which the fetch waits. */
  readonly untilMs: number
  readonly clock: Clock
  readonly storeReads: Slots
  readonly admitsRecords: () => boolean
  /** Aborts when the session or the connection ends. */
  readonly signal: AbortSignal
}

export interface Fetched {
  readonly errorCode: number
  readonly records: readonly Uint8Array[]
  readonly acquiredRecords: readonly AcquiredRecords[]
  readonly bytes: number
  readonly from: ReadSource
}

export class Acquisition {
  /** The partitions that have records or an error. */
  readonly results = new Map<Source, Fetched>()
  /** Memory of the records, which the caller releases when they are sent. */
  readonly held: BatchMemory[] = []
  readonly #options: AcquisitionOptions
  /** The sources that may have something to acquire. */
  #due: Set<Source>
  readonly #listeners = new Map<Source, () => void>()
  /** The bytes that each source had available at the last check, while the fetch waits for `minBytes`. */
  readonly #measured = new Map<Source, number>()
  #recordsLeft: number
  #bytes = 0
  #wake = (): void => {}

  constructor(sources: readonly Source[], options: AcquisitionOptions) {
    this.#options = options
    this.#due = new Set(sources)
    this.#recordsLeft = Math.min(options.maxRecords, RECORDS_MAX)
  }

  /** Fills `results`. */
  async run(): Promise<void> {
    const { clock, signal, untilMs, minBytes } = this.#options
    const wake = (): void => this.#wake()
    const timer = clock.schedule(Math.max(0, Math.ceil(untilMs - clock.monotonic())), () => {
      isLate = true
      wake()
    })
    const lastMs = Math.max(untilMs, clock.monotonic() + SKIPPING_MS)
    let isLate = false
    signal.addEventListener('abort', wake)
    try {
      for (let timeSlice = new TimeSlice(clock); ;) {
        if (minBytes <= 1 || isLate || clock.monotonic() >= untilMs || (await this.#measureDue(timeSlice)) || isLate) {
          await this.#visitDue(timeSlice)
          if (this.results.size > 0 || clock.monotonic() > lastMs) return
        }
        if (signal.aborted || this.#recordsLeft <= 0) return
        if (this.#due.size > 0) continue
        if (isLate) return
        await new Promise<void>(resolve => (this.#wake = resolve))
        timeSlice = new TimeSlice(clock)
      }
    } finally {
      timer.cancel()
      signal.removeEventListener('abort', wake)
      for (const [{ partition, log }, listener] of this.#listeners) {
        partition.listeners.delete(listener)
        log.offAdvance(listener)
      }
    }
  }

  /** Reads without locking, and returns whether the wait for `minBytes` is over. It is also over if a read fails or is full. */
  async #measureDue(timeSlice: TimeSlice): Promise<boolean> {
    const { clock, storeReads, signal, minBytes, maxBytes, untilMs } = this.#options
    const wanted = Math.min(minBytes, maxBytes)
    let total = [...this.#measured.values()].reduce((sum, bytes) => sum + bytes, 0)
    for (const source of Array.from(this.#due)) {
      if (timeSlice.isOver) await timeSlice.next()
      if (signal.aborted || clock.monotonic() >= untilMs) return true
      this.#due.delete(source)
      this.#watch(source)
      total -= this.#measured.get(source) ?? 0
      this.#measured.delete(source)
      const read = this.#nextRead(source)
      if (read === null) continue
      try {
        await collect([read], { maxBytes: wanted, minBytes: 0, maxWaitMs: 0, clock, storeReads, signal })
        this.#measured.set(source, read.bytes)
        total += read.bytes
        if (total >= wanted || read.finished || read.isBehind) return true
      } finally {
        read.forget()
      }
    }
    return false
  }

  async #visitDue(timeSlice: TimeSlice): Promise<void> {
    const { signal, maxBytes } = this.#options
    if (this.#measured.size > 0) this.#due = new Set([...this.#measured.keys(), ...this.#due])
    this.#measured.clear()
    for (const source of Array.from(this.#due)) {
      if (timeSlice.isOver) await timeSlice.next()
      if (signal.aborted || this.#recordsLeft <= 0 || (this.#bytes > 0 && this.#bytes >= maxBytes)) return
      this.#due.delete(source)
      if (this.results.size === 0) this.#watch(source)
      const read = this.#nextRead(source)
      // Once a record is acquired its lock is running, so the response must not wait for the store. The next fetch begins with this
      // partition.
      if (read === null || (read.isCold && this.results.size > 0)) continue
      try {
        const pending = this.#read(source, read)
        if (pending !== null) await pending
        if (!signal.aborted && !source.partition.isClosed) this.#acquire(source, read)
        if (pending !== null) source.partition.resume()
      } catch (error) {
        source.partition.resume()
        throw error
      } finally {
        read.forget()
      }
    }
  }

  #watch(source: Source): void {
    if (this.#listeners.has(source)) return
    const listener = (): void => {
      this.#due.add(source)
      this.#wake()
    }
    this.#listeners.set(source, listener)
    source.partition.listeners.add(listener)
    source.log.onAdvance(listener)
  }

  /** Returns a read from the first available offset, or null if there is none. */
  #nextRead({ key, partition, log }: Source): PartitionFetch | null {
    const { isolation } = this.#options.limits
    if (partition.isPaused || partition.isClosed) return null
    if (log.logStartOffset > partition.deliveries.startOffset) partition.change(deliveries => deliveries.skipTo(log.logStartOffset))
    const fetchOffset = partition.deliveries.nextOffset(this.#limits())
    if (fetchOffset === null || fetchOffset > log.highWatermark || log.placeOf(fetchOffset, isolation) === 'end') return null
    const partitionMaxBytes = Math.min(READ_BYTES_MAX, READ_BYTES_PER_RECORD * this.#recordsLeft)
    const asked = { partition: log.partition, fetchOffset, partitionMaxBytes, currentLeaderEpoch: -1, lastFetchedEpoch: -1 }
    const read = new PartitionFetch(key, partition.key.topicId, '', asked)
    read.begin(log, KafkaError.NONE, isolation)
    return read
  }

  /** Returns null if the records were in memory. Otherwise the partition is paused, because other fetches would read the same records. */
  #read(source: Source, read: PartitionFetch): Promise<void> | null {
    const { clock, storeReads, signal, maxBytes } = this.#options
    const pending = collect([read], { maxBytes: maxBytes - this.#bytes, minBytes: 0, maxWaitMs: 0, clock, storeReads, signal })
    if (pending === null) return null
    source.partition.pause()
    this.#moveToEnd(source)
    return pending.then(() => {
      // The store did not answer in time. Without an error the fetch would wait as long for each further partition.
      if (read.bytes === 0 && !read.finished && read.isCold) read.accept({ kind: 'unavailable', reason: 'timeout' })
    })
  }

  #acquire(source: Source, read: PartitionFetch): void {
    const { session, limits, isStrict, minBytes, maxBytes, clock } = this.#options
    if (this.#bytes > 0 && this.#bytes + read.bytes > maxBytes) return
    const from = read.source
    const heldBefore = this.held.length
    const { errorCode = 0, records: chunks, abortedTransactions } = read.take(false, this.held)!
    // The log start has moved meanwhile; the next read begins there.
    if (errorCode === KafkaError.OFFSET_OUT_OF_RANGE) return
    const demand = {
      lock: { memberId: session.memberId, untilMs: clock.monotonic() + limits.lockMs },
      records: this.#recordsLeft,
      // Batches from the table can be far larger than those of the producer, and than what a consumer can process within the lock.
      completesBatch: !isStrict && from !== 'table',
      isFirst: this.#bytes === 0,
    }
    const spans = spansOf(chunks ?? [], read.fetchOffset, abortedTransactions ?? [])
    const acquired = source.partition.change(deliveries => deliveries.acquire(spans, demand, this.#limits()))
    if (acquired.length === 0 && errorCode === KafkaError.NONE) return releaseAll(this.held.splice(heldBefore))
    const records = chunksOf(acquired)
    const bytes = records.reduce((sum, { length }) => sum + length, 0)
    this.#bytes += bytes
    for (const { first, end, deliveries } of acquired) this.#recordsLeft -= isDeliveredAlone(deliveries, limits) ? Infinity : end - first
    if (bytes > 0 && this.#bytes >= minBytes) {
      // Every member is assigned all partitions. If several start together, the first would take all of a short backlog and leave the
      // others idle. So a session's first acquisition stops here.
      if (session.hasAcquired !== true) this.#recordsLeft = 0
      session.hasAcquired = true
    }
    this.results.set(source, { errorCode, records, acquiredRecords: acquiredRecordsOf(acquired), bytes, from })
    this.#moveToEnd(source)
  }

  /** Keeps a busy or slow partition from starving the others. */
  #moveToEnd({ key }: Source): void {
    const { places } = this.#options.session
    const place = places.get(key)
    if (place !== undefined && places.delete(key)) places.set(key, place)
  }

  /** If memory for records in flight is used up, a partition is limited to `RESERVED_RECORDS`. */
  #limits(): DeliveryLimits {
    const { limits, admitsRecords } = this.#options
    return admitsRecords() ? limits : { ...limits, inFlightMax: RESERVED_RECORDS }
  }
}
