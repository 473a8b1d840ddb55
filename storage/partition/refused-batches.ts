/**
 * Batches that were refused a moment ago, and that their producers will send again. If a partition arrives at this broker between two
 * requests in flight, the second batch must be refused like the first. A partition that does not know the producer would accept it
 * (KIP-360), so it would overtake the first. A partition that knows the producer would reject it as out of order. librdkafka then bumps its
 * epoch and resends all unacknowledged batches of all partitions, which duplicates those that were already written.
 */
import { BATCH_HEADER_SIZE, baseSequence, producerId, recordCount } from '../../protocol/records/batch.ts'
import type { Clock } from '../env.ts'
import { forgetOldest } from '../forget-oldest.ts'

/** The default request timeout of clients. A producer that has given up a batch can go on after this time. */
const REMEMBERED_MS = 30_000
/** Beyond this number, the oldest are forgotten (P8). */
const BATCHES_MAX = 100_000

export class RefusedBatches {
  readonly #clock: Pick<Clock, 'monotonic'>
  /** Expiry time of each refused batch, by producer id and base sequence, across all partitions. */
  readonly #untilMs = new Map<string, number>()
  /** The same expiry times, by producer id and the sequence that follows the batch. */
  readonly #followedUntilMs = new Map<string, number>()

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock
  }

  /** To be called for each batch that gets a retriable error. The batch need not be valid. */
  refused(batch: Uint8Array | undefined): void {
    if (batch === undefined || batch.length < BATCH_HEADER_SIZE || baseSequence(batch, 0) < 0) return
    const [id, sequence, untilMs] = [producerId(batch, 0), baseSequence(batch, 0), this.#clock.monotonic() + REMEMBERED_MS]
    remember(this.#untilMs, `${id}/${sequence}`, untilMs)
    remember(this.#followedUntilMs, `${id}/${sequence + recordCount(batch, 0)}`, untilMs)
  }

  has(id: number, sequence: number): boolean {
    return this.#clock.monotonic() < (this.#untilMs.get(`${id}/${sequence}`) ?? -Infinity)
  }

  /** Whether a refused batch of this producer ends right before this sequence. */
  precedes(id: number, sequence: number): boolean {
    return this.#clock.monotonic() < (this.#followedUntilMs.get(`${id}/${sequence}`) ?? -Infinity)
  }
}

function remember(map: Map<string, number>, key: string, untilMs: number): void {
  map.delete(key)
  forgetOldest(map, BATCHES_MAX)
  map.set(key, untilMs)
}
