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
    this.#requests = make.tallied('bayou_requests_total', 'Requests answered, by API and first error', ['api', 'error'])
    this.#requestSeconds = make.histogram('bayou_request_seconds', 'From a whole request to its answer', requestSeconds, ['api'])
    this.#requestBytes = make.tallied('bayou_request_bytes_total', 'Bytes of requests', ['api'])
    this.#responseBytes = make.tallied('bayou_response_bytes_total', 'Bytes of answers', ['api'])
    this.#throttledRequests = make.counter('bayou_throttled_requests_total', 'Requests that exceeded a quota', ['api'])
    this.#throttledSeconds = make.counter('bayou_throttle_seconds_total', 'Time for which clients had to pause because of quotas', ['api'])
    this.#connections = make.gauge('bayou_connections', 'Open client connections')
    this.#authentications = make.counter('bayou_authentications_total', 'Authentications with SASL', ['mechanism', 'result'])
    this.#connectionsRefused = make.counter('bayou_connections_refused_total', 'Connections closed as they arrived', ['reason'])
    this.#certificateExpiry = make.gauge(
      'bayou_certificate_expiry_timestamp_seconds',
      'Unix time at which the first certificate of a port with TLS expires',
      ['listener'],
    )
  }

  request(api: string, errorCode: number, seconds: number, requestBytes: number, responseBytes: number): void {
    let metrics = this.#apis.get(api)
    if (metrics === undefined) {
      metrics = {
        seconds: this.#requestSeconds.labels(api),
        requestBytes: this.#requestBytes.labels(api),
        responseBytes: this.#responseBytes.labels(api),
        errors: new Map(),
      }
      this.#apis.set(api, metrics)
    }
    let count = metrics.errors.get(errorCode)
    if (count === undefined) {
      count = this.#requests.labels(api, errorName(errorCode))
      metrics.errors.set(errorCode, count)
    }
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
