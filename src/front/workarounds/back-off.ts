/**
 * Finds a moment at which the connection of a kafkajs producer can close. If it closes during a Produce request, kafkajs forgets the node, and
 * other calls fail with "Broker not connected" until it has a new connection. After a refusal it asks for metadata and then sleeps, for 300 ms
 * by default. A connection that closes during that sleep is simply made again.
 */
import type { Clock } from '../../../storage/env.ts'

/** An idempotent producer queues its calls, and sends the next one together with the request for metadata. Both arrive within this time. */
const BURST_MS = 20
/**
 * The front gives up on a client that has not slept after both this time and this many refusals: it is too busy, and its calls must not use
 * up their five retries. A time limit alone would also give up on a slow client with few calls.
 */
const PATIENCE_MS = 500
const PATIENCE_REFUSALS = 8

export class BackOff {
  readonly #clock: Clock
  readonly #untilMs: number
  readonly #asleep: () => void
  #requests = 0
  #refusals = 0
  /** The count of requests when the last refused one arrived. */
  #refused = -1
  #burstMs = 0

  /** `asleep` is called when the client has no request in flight. */
  constructor(clock: Clock, asleep: () => void) {
    this.#clock = clock
    this.#untilMs = clock.monotonic() + PATIENCE_MS
    this.#asleep = asleep
  }

  get isGivenUp(): boolean {
    return this.#refusals >= PATIENCE_REFUSALS && this.#clock.monotonic() >= this.#untilMs
  }

  /** To be called for each request of the client. `response` is passed if the request asks about the cluster. */
  saw(api: string, response?: Promise<unknown>): void {
    const isAlone = api === 'Metadata' && this.#refused === this.#requests
    const count = ++this.#requests
    if (!isAlone) return
    void Promise.allSettled([response]).then(() => this.#clock.schedule(this.#burstMs, () => count === this.#requests && this.#asleep()))
  }

  /** Resolves with `refusal` when the requests that were sent together with this one have arrived. */
  async refuse(refusal: unknown, isIdempotent: boolean): Promise<unknown> {
    const count = this.#requests
    this.#refusals++
    this.#burstMs = isIdempotent ? BURST_MS : 0
    if (isIdempotent) await this.#clock.sleep(BURST_MS)
    this.#refused = count
    return refusal
  }
}
