/**
 * Producers whose first batch in some partition was refused a moment ago, and who will send it again. A partition that does not know a producer
 * takes any sequence (KIP-360). So if it arrives at this broker between two requests in flight, the second batch would overtake the first.
 */
import { BATCH_HEADER_SIZE, baseSequence, producerId } from '../../protocol/records/batch.ts'
import type { Clock } from '../env.ts'

/** The default request timeout of clients. A producer that has given up its first batch can go on after this time. */
const REMEMBERED_MS = 30_000
/** Beyond this number, all are forgotten (P8). */
const PRODUCERS_MAX = 100_000

export class RefusedStarts {
  readonly #clock: Pick<Clock, 'monotonic'>
  /** By producer id. */
  readonly #untilMs = new Map<number, number>()

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock
  }

  /** To be called for each batch that gets a retriable error. The batch need not be valid. */
  refused(batch: Uint8Array | undefined): void {
    if (batch === undefined || batch.length < BATCH_HEADER_SIZE || baseSequence(batch, 0) !== 0) return
    if (this.#untilMs.size >= PRODUCERS_MAX) this.#untilMs.clear()
    this.#untilMs.set(producerId(batch, 0), this.#clock.monotonic() + REMEMBERED_MS)
  }

  has(id: number): boolean {
    return this.#clock.monotonic() < (this.#untilMs.get(id) ?? -Infinity)
  }
}
