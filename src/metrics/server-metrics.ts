/** The metrics of listeners: requests, connections, authentications and certificates. */
import type { Counter, Gauge, Histogram } from 'prom-client'
import { errorName } from '../../protocol/errors.ts'
import type { RequestObserver } from '../server/dispatch.ts'
import type { ConnectionObserver } from '../server/server.ts'
import { requestSeconds } from './instruments.ts'
import type { Instruments } from './instruments.ts'
import type { TalliedCounter, Tally } from './tallied-counter.ts'

interface ApiMetrics {
  readonly seconds: Histogram.Internal<string>
  readonly requestBytes: Tally
  readonly responseBytes: Tally
  readonly errors: Map<number, Tally>
}

export class ServerMetrics implements RequestObserver, ConnectionObserver {
  readonly #requests: TalliedCounter
  readonly #requestSeconds: Histogram
  readonly #requestBytes: TalliedCounter
  readonly #responseBytes: TalliedCounter
  readonly #throttledRequests: Counter
  readonly #throttledSeconds: Counter
  readonly #connections: Gauge
  readonly #authentications: Counter
  readonly #connectionsRefused: Counter
  readonly #certificateExpiry: Gauge
  readonly #apis = new Map<string, ApiMetrics>()

  constructor(make: Instruments) {
    this.#requests = make.tallied('bayou_requests_total', 'Completed requests, by API and first error code', ['api', 'error'])
    this.#requestSeconds = make.histogram(
      'bayou_request_seconds',
      'Request latency, from receiving the complete request to the response',
      requestSeconds,
      ['api'],
    )
    this.#requestBytes = make.tallied('bayou_request_bytes_total', 'Request bytes received', ['api'])
    this.#responseBytes = make.tallied('bayou_response_bytes_total', 'Response bytes sent', ['api'])
    this.#throttledRequests = make.counter('bayou_throttled_requests_total', 'Requests that exceeded a quota', ['api'])
    this.#throttledSeconds = make.counter('bayou_throttle_seconds_total', 'Time that clients were throttled by quotas', ['api'])
    this.#connections = make.gauge('bayou_connections', 'Open client connections')
    this.#authentications = make.counter('bayou_authentications_total', 'SASL authentication attempts, by mechanism and result', [
      'mechanism',
      'result',
    ])
    this.#connectionsRefused = make.counter('bayou_connections_refused_total', 'Incoming connections that were rejected, by reason', [
      'reason',
    ])
    this.#certificateExpiry = make.gauge(
      'bayou_certificate_expiry_timestamp_seconds',
      "Earliest expiry time among a TLS listener's certificates, in Unix seconds",
      ['listener'],
    )
  }

  request(api: string, errorCode: number, seconds: number, requestBytes: number, responseBytes: number): void {
    const metrics = this.#apis.getOrInsertComputed(api, () => ({
      seconds: this.#requestSeconds.labels(api),
      requestBytes: this.#requestBytes.labels(api),
      responseBytes: this.#responseBytes.labels(api),
      errors: new Map(),
    }))
    const count = metrics.errors.getOrInsertComputed(errorCode, () => this.#requests.labels(api, errorName(errorCode)))
    count.add(1)
    metrics.seconds.observe(seconds)
    metrics.requestBytes.add(requestBytes)
    metrics.responseBytes.add(responseBytes)
  }

  throttled(api: string, seconds: number): void {
    this.#throttledRequests.labels(api).inc()
    this.#throttledSeconds.labels(api).inc(seconds)
  }

  connectionOpened(): void {
    this.#connections.inc()
  }

  connectionClosed(): void {
    this.#connections.dec()
  }

  connectionRefused(reason: string): void {
    this.#connectionsRefused.labels(reason).inc()
  }

  authentication(mechanism: string, succeeded: boolean): void {
    this.#authentications.labels(mechanism, succeeded ? 'success' : 'failure').inc()
  }

  readonly certificateExpiry = (listener: string, atMs: number): void => this.#certificateExpiry.set({ listener }, atMs / 1000)
}
