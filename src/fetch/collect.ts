/**
 * Collects the records of one fetch: from memory at once, and from the store within a time limit. Then waits until the response is large
 * enough or its time is up. As in Kafka, partitions get the space of the response in their order, wherever their records are. Clients and
 * fetch sessions change that order.
 */
import type { Clock } from '../../storage/env.ts'
import { releaseAll } from '../../storage/partition/batch-memory.ts'
import { ReadSet } from '../../storage/partition/read-set.ts'
import type { ReadOutcome } from '../../storage/partition/types.ts'
import type { Slots } from '../../storage/tasks/slots.ts'
import type { PartitionFetch } from './partition-fetch.ts'

export interface CollectOptions {
  readonly maxBytes: number
  /** The answer waits up to `maxWaitMs` for so many bytes, unless it leaves records behind. */
  readonly minBytes: number
  readonly maxWaitMs: number
  readonly clock: Clock
  readonly storeReads: Slots
  /**
   * Returns the bytes that the memory budget currently allows for a response. Other requests may use up that budget while the store is
   * read.
   */
  readonly answerBytesMax?: () => number
  /** Aborts when the connection closes. */
  readonly signal: AbortSignal
  /**
   * Set for a fetch session, which may have more partitions than `reads`. After a call with a function, each such partition that changes is
   * added to `reads` and passed to `added`. A call with null ends this.
   */
  readonly watchOthers?: ((added: ((read: PartitionFetch) => void) | null) => void) | undefined
}

/** A fetch waits at least this long for reads from the store. Reads that take longer finish in the background, for the next fetch. */
const READ_WAIT_MIN_MS = 10_000
/**
 * The shorter wait if other partitions already have records: a slow store must not delay records from memory.
 */
const READ_WAIT_WITH_DATA_MS = 500
/**
 * The most partitions that one fetch reads together in a `ReadSet`, which makes its reads from tables share the cache of decoded rows. This
 * limits their memory.
 */
const READ_SET_PARTITIONS_MAX = 1024
/**
 * For partitions outside a `ReadSet`: how many one fetch reads from the store at once, and how many bytes from them are enough for a
 * response (P8).
 */
const STORE_READS_AT_ONCE = 4
const STORE_BYTES_ENOUGH = 4 * 1024 * 1024

/** A partition that must be read from the store. */
interface ColdRead {
  readonly read: PartitionFetch
  /** Its position among the cold reads of the fetch. */
  readonly index: number
  /** Bytes that the partitions before it have from memory. */
  readonly before: number
  /** Null until it is read. */
  outcome: ReadOutcome | null
}

/**
 * Fills `reads`. Returns null instead of a promise if memory alone satisfies the fetch, which is the usual case for consumers that keep up.
 */
export function collect(reads: readonly PartitionFetch[], options: CollectOptions): Promise<void> | null {
  const cold = readMemory(reads, options.maxBytes)
  return cold === null && isSatisfied(reads, options) ? null : waitFor(reads, cold, options)
}

/**
 * Reads partitions from memory, in order and within `maxBytes`, unless they already have records for the response. Partitions that changed
 * since they were read are read again from the same offset, so that the response has all records that are there when it is sent. Returns
 * the partitions that must be read from the store, or null if there are none.
 */
function readMemory(reads: readonly PartitionFetch[], maxBytes: number): ColdRead[] | null {
  let total = 0
  for (const read of reads) {
    read.forgetStale()
    total += read.bytes
  }
  const cold: ColdRead[] = []
  let before = 0
  for (const read of reads) {
    if (before >= maxBytes && before > 0) break
    if (read.bytes === 0 && !read.finished && !read.isAtEnd) {
      if (read.isCold) cold.push({ read, index: cold.length, before, outcome: null })
      else if (total < maxBytes || total === 0) total += readAtOnce(read, maxBytes - total, total === 0)
    }
    before += read.bytes
  }
  return cold.length === 0 ? null : cold
}

/** Reads a partition whose records are in memory. Returns the bytes that it now has for the response. */
function readAtOnce(read: PartitionFetch, maxBytes: number, atLeastOne: boolean): number {
  const outcome = read.read(maxBytes, atLeastOne)
  if (outcome !== null && !(outcome instanceof Promise)) read.accept(outcome)
  return read.bytes
}

/** Sets the outcomes of the partitions that `readMemory` returned, until the response is large enough or `over` is aborted. */
async function readStore(cold: readonly ColdRead[], maxBytes: number, storeReads: Slots, over: AbortSignal): Promise<void> {
  if (!(await storeReads.enter(over))) return
  // A table's files may decode to far more bytes than their size suggests. So results that no longer fit into the response are dropped as
  // they arrive.
  let [kept, last] = [0, cold.length - 1]
  const keep = (one: ColdRead, outcome: ReadOutcome | null): void => {
    if (over.aborted || one.index > last) return discard(outcome)
    one.outcome = outcome
    kept += bytesOf(outcome)
    for (; kept - bytesOf(cold[last]!.outcome) >= Math.max(1, maxBytes); last--) {
      kept -= bytesOf(cold[last]!.outcome)
      discard(cold[last]!.outcome)
      cold[last]!.outcome = null
    }
  }
  const readOne = async (one: ColdRead, limit: number, readSet?: ReadSet): Promise<number> => {
    const outcome = await one.read.read(Math.min(limit, maxBytes - one.before), one.before === 0, readSet)
    keep(one, outcome)
    return bytesOf(outcome)
  }
  const readInGroups = async (all: readonly ColdRead[]): Promise<void> => {
    let total = 0
    for (let next = 0; next < all.length && !over.aborted; next += STORE_READS_AT_ONCE) {
      if (total > 0 && (total + all[next]!.before >= maxBytes || total >= STORE_BYTES_ENOUGH)) return
      const group = all.slice(next, next + STORE_READS_AT_ONCE)
      // The reads of a group share `STORE_BYTES_ENOUGH`, so that the response stays small in case the client never reads it.
      const share = Math.min(maxBytes - total, Math.ceil(STORE_BYTES_ENOUGH / group.length))
      for (const bytes of await Promise.all(group.map(one => readOne(one, share)))) total += bytes
    }
  }
  try {
    const { inSet = [], others = [] } = Object.groupBy(cold, ({ read }) => (read.usesReadSet ? 'inSet' : 'others'))
    // The partitions of the `ReadSet` are read all at once, so that a file that they share is decoded only once.
    const readSet = new ReadSet()
    await Promise.all([...inSet.slice(0, READ_SET_PARTITIONS_MAX).map(one => readOne(one, Infinity, readSet)), readInGroups(others)])
  } finally {
    storeReads.leave()
  }
}

/** Calls `readStore` with a time limit. Reads that take longer finish in the background and fill the cache for the next fetch. */
async function readStoreFor(
  ms: number,
  cold: readonly ColdRead[],
  reads: readonly PartitionFetch[],
  { maxBytes, answerBytesMax, storeReads, clock, signal }: CollectOptions,
): Promise<void> {
  const over = new AbortController()
  const end = (): void => over.abort()
  const timer = clock.schedule(ms, end)
  signal.addEventListener('abort', end, { once: true })
  const ended = new Promise<void>(resolve => over.signal.addEventListener('abort', () => resolve(), { once: true }))
  try {
    await Promise.race([readStore(cold, maxBytes, storeReads, over.signal), ended])
  } catch (error) {
    end()
    for (const { outcome } of cold) discard(outcome)
    throw error
  } finally {
    timer.cancel()
    signal.removeEventListener('abort', end)
  }
  fillInOrder(reads, cold, Math.min(maxBytes, answerBytesMax?.() ?? Infinity))
}

/**
 * Adds the results from the store to the response, in partition order. Later records that then no longer fit are dropped, even those from
 * memory; the next fetch reads them again.
 */
function fillInOrder(reads: readonly PartitionFetch[], cold: readonly ColdRead[], maxBytes: number): void {
  let total = 0
  let next = 0
  for (const read of reads) {
    const outcome = cold[next]?.read === read ? cold[next++]!.outcome : null
    if (outcome !== null) read.accept(outcome)
    if (total > 0 && read.bytes > Math.max(0, Math.min(maxBytes - total, read.bytesMax))) {
      const isInMemory = read.source === 'memory'
      read.forget()
      if (isInMemory && total < maxBytes && !read.isCold) readAtOnce(read, maxBytes - total, false)
    }
    total += read.bytes
  }
}

function bytesOf(outcome: ReadOutcome | null): number {
  return outcome?.kind === 'records' ? outcome.bytes : 0
}

function discard(outcome: ReadOutcome | null): void {
  if (outcome?.kind === 'records') releaseAll(outcome.held ?? [])
}

function isSatisfied(reads: readonly PartitionFetch[], { maxWaitMs, minBytes, maxBytes, watchOthers }: CollectOptions): boolean {
  if (maxWaitMs <= 0 || (reads.length === 0 && watchOthers === undefined)) return true
  let bytes = 0
  let decoded = 0
  for (const read of reads) {
    if (read.finished) return true
    bytes += read.bytes
    if (read.source === 'table') decoded += read.bytes
  }
  // Many bytes decoded from tables end the wait early, because no memory budget counts the records of a waiting fetch.
  if (bytes >= Math.min(minBytes, maxBytes) || decoded >= STORE_BYTES_ENOUGH) return true
  // `minBytes` is about the records that exist, not those that one response holds. A read ends before the batch that would exceed a limit,
  // and at the end of a file or of the table, and no wait makes it longer (ADR 4).
  return bytes > 0 && reads.some(read => read.isBehind)
}

/** Waits until the response satisfies the request, its time is over, or the connection closes. Partitions that change wake it. */
async function waitFor(reads: readonly PartitionFetch[], firstCold: readonly ColdRead[] | null, options: CollectOptions): Promise<void> {
  const { maxBytes, maxWaitMs, clock, signal } = options
  const startedMs = clock.monotonic()
  let wake: (() => void) | null = null
  let moved = false
  // Watching starts before the first read, so that a change during a read from the store is not missed.
  const onMoved = (): void => {
    moved = true
    wake?.()
  }
  for (const read of reads) read.watch(onMoved)
  options.watchOthers?.(read => {
    read.watch(onMoved)
    onMoved()
  })
  const giveUp = (): void => wake?.()
  signal.addEventListener('abort', giveUp, { once: true })
  try {
    const waitMs = (leftMs: number): number => {
      // A client that does not wait for more records still waits for those that are there.
      const hasAnswer = reads.some(read => read.finished || read.bytes > 0)
      return hasAnswer ? READ_WAIT_WITH_DATA_MS : Math.max(leftMs, READ_WAIT_MIN_MS)
    }
    if (firstCold !== null) await readStoreFor(waitMs(maxWaitMs), firstCold, reads, options)
    while (!signal.aborted && !isSatisfied(reads, options)) {
      const leftMs = startedMs + maxWaitMs - clock.monotonic()
      if (leftMs <= 0) return
      if (!moved) {
        await new Promise<void>(resolve => {
          const timer = clock.schedule(leftMs, resolve)
          wake = () => {
            timer.cancel()
            resolve()
          }
        })
        wake = null
      }
      if (!moved) return
      moved = false
      const cold = readMemory(reads, maxBytes)
      if (cold !== null) await readStoreFor(waitMs(leftMs), cold, reads, options)
    }
  } finally {
    // The signal lives as long as the connection, so listeners left on it would pile up with every fetch.
    signal.removeEventListener('abort', giveUp)
    options.watchOthers?.(null)
    for (const read of reads) read.unwatch()
  }
}
