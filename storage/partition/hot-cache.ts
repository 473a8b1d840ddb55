/**
 * The cache of record batches, with one byte budget for all partitions (P8). It evicts the oldest batch first, and none before it is
 * durable: batches in flight are bounded by the lane's buffer, not by this budget.
 *
 * Small batches that are not in their table yet stay longer, in up to half of the budget. Quiet topics are flushed rarely, and each of their
 * batches would cost a request if busy topics had driven it out.
 */
import { LARGE_BATCH_BYTES } from '../flush-sizes.ts'
import { RESIDENT_OVERHEAD_BYTES } from './batch-list.ts'

/** The batches of one partition, known by their numbers. */
export interface CachedBatches {
  /** Estimated memory of a batch; 0 if it was evicted. */
  cachedBytes(number: number): number
  /** False while the batch is not durable yet. */
  isEvictable(number: number): boolean
  /** Whether a flush will need the batch. */
  isUnflushed(number: number): boolean
  evict(number: number): void
}

/** Only smaller unflushed batches are spared from eviction. */
const SPARED_BYTES_LIMIT = LARGE_BATCH_BYTES + RESIDENT_OVERHEAD_BYTES
/** A closed log, with the topic and the table that it refers to, takes about as much memory as this many entries of the queue. */
const ENTRIES_PER_OWNER = 1024
/** Fewer useless entries are not worth a pass over the queue. */
const USELESS_ENTRIES_MIN = 16 * ENTRIES_PER_OWNER

export class HotCache {
  readonly #bytesMax: number
  /** The queue: the owner of each batch, and its number there. */
  #owners: CachedBatches[] = []
  #numbers: number[] = []
  #head = 0
  #bytes = 0
  /** State of the current pass through the queue: the entries left in it, and the bytes that may still be spared from eviction. */
  #roundEntries = 0
  #spareBytes = 0
  /** Useless entries since the last sweep: one per batch that its owner evicted, and `ENTRIES_PER_OWNER` per closed owner. */
  #useless = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  get bytes(): number {
    return this.#bytes
  }

  add(owner: CachedBatches, number: number): void {
    this.#owners.push(owner)
    this.#numbers.push(number)
    this.#bytes += owner.cachedBytes(number)
    this.trim()
  }

  /** A batch of this size was evicted by its owner, for example by retention. Its entry in the queue stays for a while. */
  released(bytes: number): void {
    this.#bytes -= bytes
    if (bytes > 0) this.#useless++
  }

  /** Notes that an owner adds no more batches, and that only its entries in the queue keep it in memory. */
  ownerClosed(): void {
    this.#useless += ENTRIES_PER_OWNER
  }

  /** Evicts batches, oldest first, until the cache is within its budget or the oldest batch is not durable. */
  trim(): void {
    if (this.#useless > Math.max(USELESS_ENTRIES_MIN, this.#owners.length / 2)) this.#sweep()
    while (this.#head < this.#owners.length) {
      const owner = this.#owners[this.#head]!
      const number = this.#numbers[this.#head]!
      const bytes = owner.cachedBytes(number)
      // A batch that its owner evicted has 0 bytes: only its entry is removed.
      if (bytes > 0 && (this.#bytes <= this.#bytesMax || !owner.isEvictable(number))) return
      this.#head++
      if (bytes > 0 && !this.#spare(owner, number, bytes)) {
        this.#bytes -= bytes
        owner.evict(number)
      }
      if (this.#head > 1024 && this.#head * 2 > this.#owners.length) {
        this.#owners = this.#owners.slice(this.#head)
        this.#numbers = this.#numbers.slice(this.#head)
        this.#head = 0
      }
    }
  }

  /** Removes the entries of evicted batches. While the cache is within its budget, they would never reach the head of the queue. */
  #sweep(): void {
    const [owners, numbers] = [this.#owners, this.#numbers]
    let kept = 0
    for (let at = this.#head; at < owners.length; at++) {
      if (owners[at]!.cachedBytes(numbers[at]!) === 0) continue
      owners[kept] = owners[at]!
      numbers[kept++] = numbers[at]!
    }
    owners.length = numbers.length = kept
    this.#roundEntries = Math.min(this.#roundEntries, kept)
    this.#head = this.#useless = 0
  }

  /**
   * Moves a small unflushed batch to the end of the queue instead of evicting it, unless too many bytes were spared in the current pass.
   */
  #spare(owner: CachedBatches, number: number, bytes: number): boolean {
    if (--this.#roundEntries < 0) {
      this.#roundEntries = this.#owners.length - this.#head
      this.#spareBytes = this.#bytesMax / 2
    }
    if (bytes >= SPARED_BYTES_LIMIT || bytes > this.#spareBytes || !owner.isUnflushed(number)) return false
    this.#spareBytes -= bytes
    this.#owners.push(owner)
    this.#numbers.push(number)
    return true
  }
}
