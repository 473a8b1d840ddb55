/** The metrics of what happens between brokers: moves, failovers and forwarded requests. */
import type { Counter } from 'prom-client'
import type { Instruments } from './instruments.ts'
import type { TalliedCounter, Tally } from './tallied-counter.ts'

export class ClusterMetrics {
  readonly #moves: Counter
  readonly #takeOvers: Counter
  readonly #peerFailures: Counter
  readonly #forwarded: TalliedCounter
  readonly #forwardedBytes: TalliedCounter
  readonly #forwardedByApi = new Map<string, readonly [requests: Tally, sent: Tally, received: Tally]>()
  readonly #forwardRepeats: Counter
  readonly #forwardRefusals: Counter

  constructor(make: Instruments) {
    this.#moves = make.counter('bayou_cluster_moves_total', 'Topics whose leadership this broker moved to another broker, by reason', [
      'reason',
    ])
    this.#takeOvers = make.counter(
      'bayou_cluster_takeovers_total',
      'Brokers that this broker fenced because they crashed or stopped sending heartbeats',
    )
    this.#peerFailures = make.counter('bayou_cluster_request_failures_total', 'Requests to other brokers that got no response', ['api'])
    this.#forwarded = make.tallied(
      'bayou_front_requests_total',
      'Client requests that were forwarded to another broker and got a response',
      ['api'],
    )
    this.#forwardedBytes = make.tallied('bayou_front_bytes_total', 'Bytes of forwarded client requests and their responses', [
      'api',
      'direction',
    ])
    this.#forwardRepeats = make.counter(
      'bayou_front_repeats_total',
      'Times that forwarded requests were held for a retry because the leader was unavailable',
    )
    this.#forwardRefusals = make.counter(
      'bayou_front_refusals_total',
      'Client requests rejected instead of forwarded because the leader was too slow',
    )
  }

  bundlesMoved(reason: string, bundles: number): void {
    this.#moves.labels(reason).inc(bundles)
  }

  brokerFenced(): void {
    this.#takeOvers.inc()
  }

  peerRequestFailed(api: string): void {
    this.#peerFailures.labels(api).inc()
  }

  forwarded(api: string, requestBytes: number, responseBytes: number): void {
    const tallies = this.#forwardedByApi.getOrInsertComputed(api, () => [
      this.#forwarded.labels(api),
      this.#forwardedBytes.labels(api, 'sent'),
      this.#forwardedBytes.labels(api, 'received'),
    ])
    tallies[0].add(1)
    tallies[1].add(requestBytes)
    tallies[2].add(responseBytes)
  }

  forwardRepeated(): void {
    this.#forwardRepeats.inc()
  }

  forwardRefused(): void {
    this.#forwardRefusals.inc()
  }
}
