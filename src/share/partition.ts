/** One share partition with the effects of its state machine: the timer of the locks, fetches that wait, and changes to store. */
import type { Clock, Timer } from '../../storage/env.ts'
import type { Counted, StateSize } from '../internal-topics/state-size.ts'
import type { Owner } from '../quotas/shares.ts'
import type { Deliveries, DeliveryLimits } from './deliveries.ts'
import type { ShareKey } from './records.ts'

/**
 * Estimated memory of a share partition, and of a record in flight, which can add two runs (ranges of offsets with the same delivery
 * state).
 */
const PARTITION_BYTES = 800
const RECORD_BYTES = 130
/**
 * Records in flight for which a share partition always has memory. Otherwise groups without members could hold all memory, and stall the
 * other groups for ever.
 */
export const RESERVED_RECORDS = 4

export interface PartitionHost {
  readonly clock: Clock
  readonly size: StateSize
  readonly ownerOf?: ((groupId: string) => Owner) | undefined
  readonly limitsOf: (groupId: string) => DeliveryLimits
  readonly store: (partition: SharePartition) => void
  /** Resolves with an error code when all changes so far are durable. */
  readonly durable: () => Promise<number>
}

export class SharePartition {
  readonly key: ShareKey
  /** Must be changed through `change` only. */
  readonly deliveries: Deliveries
  /** Called when records may have become available. */
  readonly listeners = new Set<() => void>()
  readonly host: PartitionHost
  /** When the state last changed, in Unix milliseconds. Only the coordinator sets it. */
  changedMs = 0
  #timer: Timer | null = null
  #timerAtMs = Infinity
  readonly #counted: Counted = { size: 0 }
  #isPaused = false
  #isClosed = false

  constructor(key: ShareKey, deliveries: Deliveries, host: PartitionHost) {
    this.key = key
    this.deliveries = deliveries
    this.host = host
    this.#count()
  }

  /** Whether the state was deleted or unloaded. */
  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Whether fetches have to wait: for the start offset to become durable, or for another fetch that reads from the store. */
  get isPaused(): boolean {
    return this.#isPaused
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.#wake()
  }

  /** Applies a change, and has it stored if that is necessary. */
  change<T>(apply: (deliveries: Deliveries) => T): T {
    const { revision } = this.deliveries
    const result = apply(this.deliveries)
    if (this.#isClosed) return result
    this.#count()
    this.#arm()
    if (this.deliveries.revision !== revision) {
      this.host.store(this)
      this.#wake()
    }
    return result
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
    this.#count()
  }

  #wake(): void {
    for (const listener of this.listeners) listener()
  }

  #count(): void {
    const records = Math.max(RESERVED_RECORDS, this.deliveries.inFlight)
    const bytes = this.#isClosed ? 0 : PARTITION_BYTES + this.key.groupId.length + RECORD_BYTES * records
    this.host.size.count(this.#counted, bytes, this.#counted.owner ?? this.host.ownerOf?.(this.key.groupId))
  }

  #arm(): void {
    const { clock, limitsOf } = this.host
    if (this.deliveries.nextExpiryMs >= this.#timerAtMs) return
    this.#timer?.cancel()
    this.#timerAtMs = this.deliveries.nextExpiryMs
    this.#timer = clock.schedule(Math.max(1, Math.ceil(this.#timerAtMs - clock.monotonic())), () => {
      const nowMs = clock.monotonic()
      this.#timerAtMs = Infinity
      this.change(deliveries => deliveries.abandon(({ untilMs }) => untilMs <= nowMs, limitsOf(this.key.groupId)))
    })
  }
}
