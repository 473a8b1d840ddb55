/**
 * The batches that are durable in lanes and not in their tables yet. They are bounded (P8) in three ways:
 * - Bytes that flushes could take. If producers are faster than the flusher, the lanes grow, and with them the time of a recovery. So
 *   beyond a limit all producers wait. Batches count by their stored size, not by their weight in flush budgets, which is higher if they
 *   compress unusually well: by weight, a few megabytes could stop all producers.
 * - *Gathered* bytes: the large batches of each shard, up to the size of a worthwhile flush. They need no memory, because a flush can read
 *   them back, so they count towards the first limit only beyond an allowance of their own (ADR 10).
 * - Batches that no flush can take, because their table cannot be written or a transaction is open for long. They do not count towards the
 *   first limit, so that other shards go on. But each of them is in every checkpoint of the lane, which all shards share. So beyond a
 *   limit, the shards that hold most of them take no more records.
 */
import { GATHERED_PER_LIMIT, LARGE_BATCH_BYTES, WORTHWHILE_FLUSH_BYTES } from '../flush-sizes.ts'
import type { ShardId } from '../types.ts'

/** Default limit on batches that no flush can take, over all shards. Each takes about 110 bytes of every checkpoint. */
const HELD_BACK_BATCHES_MAX = 200_000
/** The part of the allowance for gathered bytes that is freed at a time. Small steps stagger the shards, which doubles their flushes' size. */
const RELIEF_PART = 1 / 32

/** Starts flushes that are due later: those of `shards`, or else any that free much. */
type Hurry = (shards?: ReadonlySet<ShardId>) => void

interface ShardBacklog {
  bytes: number
  batches: number
  largeBytes: number
  /** Bytes that the last flush could not take; Infinity if it failed. */
  heldBackBytes: number
  /** What the shard contributes to the sums over all shards. */
  flushableBytes: number
  gatheredBytes: number
  heldBackBatches: number
}

export class FlushBacklog {
  readonly #bytesMax: number
  readonly #heldBackBatchesMax: number
  readonly #gatheredBytesMax: number
  readonly #hurry: Hurry
  readonly #shards = new Map<ShardId, ShardBacklog>()
  #flushableBytes = 0
  #gatheredBytes = 0
  #gatheredSinceRelief = 0
  /** Bytes of large batches in the lanes of earlier leaders. */
  #inheritedBytes = 0
  #heldBackBatches = 0
  /** Number of shards with batches that no flush can take. */
  #holders = 0
  #waiters: (() => void)[] = []

  /** `hurry` is called at half of `bytesMax`, above the allowance for gathered bytes, and whenever a producer has to wait. */
  constructor(bytesMax: number, hurry: Hurry = () => undefined, heldBackBatchesMax = HELD_BACK_BATCHES_MAX) {
    this.#bytesMax = bytesMax
    this.#gatheredBytesMax = GATHERED_PER_LIMIT * bytesMax
    this.#hurry = hurry
    this.#heldBackBatchesMax = heldBackBatchesMax
  }

  /** Bytes that flushes could take. */
  get bytes(): number {
    return this.#flushableBytes
  }

  get hasRoom(): boolean {
    return this.#countedBytes < this.#bytesMax
  }

  /** The bytes that count towards the limit. Inherited batches bring their allowance along, so that a failover stops no producer. */
  get #countedBytes(): number {
    const allowance = this.#gatheredBytesMax + Math.min(this.#inheritedBytes, this.#gatheredBytesMax)
    return this.#flushableBytes - Math.min(this.#gatheredBytes, allowance)
  }

  /** True if the shard must take no more records until a flush has taken some. Cheap while the limit on batches is not reached. */
  isStuck(shardId: ShardId): boolean {
    if (this.#heldBackBatches < this.#heldBackBatchesMax) return false
    const own = this.#shards.get(shardId)?.heldBackBatches ?? 0
    return own > 0 && own >= this.#heldBackBatches / this.#holders
  }

  /** Calls back when `hasRoom` is true; at once if it already is. The order of the calls is kept. */
  whenRoom(callback: () => void): void {
    this.#waiters.push(callback)
    this.#wake()
    if (this.#waiters.length > 0) this.#hurry()
  }

  /** Must be called when a batch is durable. */
  add(shardId: ShardId, bytes: number, isInherited = false): void {
    const counted = this.#countedBytes
    const gathered = this.#gatheredBytes
    this.#change(shardId, bytes, 1, isInherited)
    if (counted < this.#bytesMax / 2 && this.#countedBytes >= this.#bytesMax / 2) this.#hurry(this.#mostCounted())
    this.#gatheredSinceRelief += this.#gatheredBytes - gathered
    if (this.#gatheredBytes <= this.#gatheredBytesMax || this.#gatheredSinceRelief < this.#gatheredBytesMax * RELIEF_PART) return
    this.#gatheredSinceRelief = 0
    this.#hurry(this.#mostGathered())
  }

  /** Must be called when a batch is in its table, or its topic was deleted. */
  remove(shardId: ShardId, bytes: number, isInherited = false): void {
    this.#change(shardId, -bytes, -1, isInherited)
    this.#wake()
  }

  /** Must be called after a flush of the shard, with the bytes that it could not take; Infinity if it failed. */
  setHeldBack(shardId: ShardId, bytes: number): void {
    const shard = this.#shards.get(shardId)
    if (shard === undefined || shard.heldBackBytes === bytes) return
    shard.heldBackBytes = bytes
    this.#count(shard)
    this.#wake()
  }

  /** Calls back all waiters, because the lane takes no more entries. */
  release(): void {
    for (const callback of this.#waiters.splice(0)) callback()
  }

  /** The shards with at least half the mean of the counted bytes. Flushing the others would free little. */
  #mostCounted(): Set<ShardId> {
    const bytesMin = this.#countedBytes / this.#shards.size / 2
    const most = this.#shards.entries().filter(([, shard]) => shard.flushableBytes - shard.gatheredBytes >= bytesMin)
    return new Set(most.map(([id]) => id))
  }

  /** The fewest shards whose flushes bring the gathered bytes one step below their allowance. Some may be flushing already. */
  #mostGathered(): Set<ShardId> {
    const most = new Set<ShardId>()
    let excess = this.#gatheredBytes - this.#gatheredBytesMax * (1 - RELIEF_PART)
    for (const [id, { gatheredBytes }] of [...this.#shards].sort(([, a], [, b]) => b.gatheredBytes - a.gatheredBytes)) {
      if (excess <= 0) break
      most.add(id)
      excess -= gatheredBytes
    }
    return most
  }

  #change(shardId: ShardId, bytes: number, batches: number, isInherited: boolean): void {
    let shard = this.#shards.get(shardId)
    if (shard === undefined) {
      shard = { bytes: 0, batches: 0, largeBytes: 0, heldBackBytes: 0, flushableBytes: 0, gatheredBytes: 0, heldBackBatches: 0 }
      this.#shards.set(shardId, shard)
    }
    shard.bytes += bytes
    shard.batches += batches
    if (Math.abs(bytes) >= LARGE_BATCH_BYTES) {
      shard.largeBytes += bytes
      if (isInherited) this.#inheritedBytes += bytes
    }
    this.#count(shard)
    // A shard without batches is fully flushed or was deleted.
    if (shard.batches <= 0) this.#shards.delete(shardId)
  }

  #count(shard: ShardBacklog): void {
    const { bytes, batches, heldBackBytes } = shard
    const flushableBytes = Math.max(0, bytes - heldBackBytes)
    const heldBackBatches = heldBackBytes === 0 || bytes <= 0 ? 0 : Math.ceil(batches * Math.min(1, heldBackBytes / bytes))
    const gatheredBytes = Math.min(flushableBytes, shard.largeBytes, WORTHWHILE_FLUSH_BYTES)
    this.#gatheredBytes += gatheredBytes - shard.gatheredBytes
    this.#flushableBytes += flushableBytes - shard.flushableBytes
    this.#heldBackBatches += heldBackBatches - shard.heldBackBatches
    this.#holders += Number(heldBackBatches > 0) - Number(shard.heldBackBatches > 0)
    shard.gatheredBytes = gatheredBytes
    shard.flushableBytes = flushableBytes
    shard.heldBackBatches = heldBackBatches
  }

  #wake(): void {
    while (this.hasRoom) {
      const callback = this.#waiters.shift()
      if (callback === undefined) return
      callback()
    }
  }
}
