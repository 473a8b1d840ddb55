/** Collects the records of one fetch: from memory at once, from the store within a time limit, and waits until the answer is worth sending. */
import type { Clock } from '../../storage/env.ts'
import { releaseAll } from '../../storage/partition/batch-memory.ts'
import type { Slots } from '../../storage/tasks/slots.ts'
import type { PartitionFetch } from './partition-fetch.ts'

export interface CollectOptions {
  readonly maxBytes: number
  /** The answer waits up to `maxWaitMs` for so many bytes. */
  readonly minBytes: number
  readonly maxWaitMs: number
  readonly clock: Clock
  readonly storeReads: Slots
  /** Aborts when the connection closes. */
  readonly signal: AbortSignal
  /**
   * For sessions, which may have more partitions than `reads`. Until it is called with null, those that get news are added to `reads` and
   * passed to `added`.
   */
  readonly watchOthers?: ((added: ((read: PartitionFetch) => void) | null) => void) | undefined
}

/** A fetch waits at least this long for reads from the store. Reads that take longer finish in the background, for the next fetch. */
const READ_WAIT_MIN_MS = 10_000
/** The limit if other partitions already have as many bytes as the client waits for: a slow store must not delay records from memory. */
const READ_WAIT_WITH_DATA_MS = 500
/** Partitions that one fetch reads from the store at once, and bytes from the store that make its answer large enough (P8). */
const STORE_READS_AT_ONCE = 4
const STORE_BYTES_ENOUGH = 4 * 1024 * 1024

/** Fills `reads`. Returns null if that is done already, which is the usual case for consumers that keep up. */
export function collect(reads: readonly PartitionFetch[], options: CollectOptions): Promise<void> | null {
  const cold = readMemory(reads, options.maxBytes)
  return cold === null && isSatisfied(reads, options) ? null : waitFor(reads, cold, options)
}

/**
 * Reads partitions from memory, in order and within `maxBytes`, unless they already have records for the response. Partitions that changed
 * since they were read are read again from the same offset, so that the response has all records that are there when it is sent. Returns
 * the partitions that must be read from the store, or null if there are none.
 */
function readMemory(reads: readonly PartitionFetch[], maxBytes: number): PartitionFetch[] | null {
  let total = 0
  for (const read of reads) {
    read.forgetStale()
    total += read.bytes
  }
  const cold: PartitionFetch[] = []
  for (const read of reads) {
    if (read.bytes > 0 || read.finished || read.isAtEnd) continue
    if (total >= maxBytes && total > 0) break
    if (read.isCold) {
      cold.push(read)
      continue
    }
    const outcome = read.read(maxBytes - total, total === 0)
    if (outcome === null || outcome instanceof Promise) continue
    read.accept(outcome)
    total += read.bytes
  }
  return cold.length === 0 ? null : cold
}

/** Reads the partitions that `readMemory` returned, a few at a time, until the response is large enough or `over` is aborted. */
async function readStore(
  cold: readonly PartitionFetch[],
  reads: readonly PartitionFetch[],
  maxBytes: number,
  storeReads: Slots,
  over: AbortSignal,
): Promise<void> {
  if (!(await storeReads.enter(over))) return
  try {
    let total = 0
    for (const read of reads) total += read.bytes
    let fromStore = 0
    for (let next = 0; next < cold.length; next += STORE_READS_AT_ONCE) {
      if (total > 0 && (total >= maxBytes || fromStore >= STORE_BYTES_ENOUGH)) return
      const group = cold.slice(next, next + STORE_READS_AT_ONCE)
      // They share what is enough, so that an answer to a client that may never take it stays small.
      const share = Math.min(maxBytes - total, Math.ceil(STORE_BYTES_ENOUGH / group.length))
      const outcomes = await Promise.all(group.map(async read => read.read(share, total === 0)))
      for (const [index, outcome] of outcomes.entries()) {
        if (over.aborted) return
        // The limit holds for the whole; what does not fit is read again, from the cache, by the next fetch.
        if (outcome === null) continue
        if (outcome.kind === 'records' && total > 0 && total + outcome.bytes > maxBytes) {
          releaseAll(outcome.held ?? [])
          continue
        }
        const read = group[index]!
        read.accept(outcome)
        total += read.bytes
        fromStore += read.bytes
      }
    }
  } finally {
    storeReads.leave()
  }
}

/** Calls `readStore` with a time limit. Reads that take longer finish in the background and fill the cache for the next fetch. */
async function readStoreFor(
  ms: number,
  cold: readonly PartitionFetch[],
  reads: readonly PartitionFetch[],
  { maxBytes, storeReads, clock, signal }: CollectOptions,
): Promise<void> {
  const over = new AbortController()
  const end = (): void => over.abort()
  const timer = clock.schedule(ms, end)
  signal.addEventListener('abort', end, { once: true })
  const ended = new Promise<void>(resolve => over.signal.addEventListener('abort', () => resolve(), { once: true }))
  try {
    await Promise.race([readStore(cold, reads, maxBytes, storeReads, over.signal), ended])
  } finally {
    timer.cancel()
    signal.removeEventListener('abort', end)
  }
}

function isSatisfied(reads: readonly PartitionFetch[], { maxWaitMs, minBytes, maxBytes, watchOthers }: CollectOptions): boolean {
  if (maxWaitMs <= 0 || (reads.length === 0 && watchOthers === undefined)) return true
  let bytes = 0
  for (const read of reads) {
    if (read.finished) return true
    bytes += read.bytes
  }
  return bytes >= Math.min(minBytes, maxBytes)
}

/** Waits until the response satisfies the request, its time is over, or the connection closes. Partitions that change wake it. */
async function waitFor(
  reads: readonly PartitionFetch[],
  firstCold: readonly PartitionFetch[] | null,
  options: CollectOptions,
): Promise<void> {
  const { maxBytes, maxWaitMs, clock, signal } = options
  const startedMs = clock.monotonic()
  let wake: (() => void) | null = null
  let moved = false
  // From before the first read ends: what moves while the store is read must not be waited for once more.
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
      return hasAnswer && isSatisfied(reads, options) ? READ_WAIT_WITH_DATA_MS : Math.max(leftMs, READ_WAIT_MIN_MS)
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
    // The signal lives as long as the connection: what is left on it would pile up with every fetch.
    signal.removeEventListener('abort', giveUp)
    options.watchOthers?.(null)
    for (const read of reads) read.unwatch()
  }
}
