/** The metrics that clients push (KIP-714), with a bounded number of series. */
import type { Gauge } from 'prom-client'
import { printable } from '../config/printable.ts'
import type { PushedPoint } from '../telemetry/otlp.ts'
import type { Instruments } from './instruments.ts'

/** Maximum number of series that clients may push. The least recently pushed one is removed first. */
const clientSeriesMax = 5000
const clientLabelLengthMax = 200

export class PushedMetrics {
  readonly #clientMetric: Gauge
  readonly #clientSeries = new Map<string, readonly [client: string, name: string, attributes: string]>()

  constructor(make: Instruments) {
    this.#clientMetric = make.gauge(
      'bayou_client_metric',
      'Latest metric values pushed by clients (KIP-714), by client id, name and attributes',
      ['client', 'name', 'attributes'],
    )
  }

  /** Sets the metrics that a client has pushed. */
  set(clientId: string, points: readonly PushedPoint[]): void {
    for (const { name, value, attributes } of points) {
      const pairs = Array.from(attributes, ([key, of]) => `${key}=${of}`)
        .toSorted()
        .join(',')
      const labels = [clientId, name, pairs].map(text => printable(text.slice(0, clientLabelLengthMax)).slice(0, clientLabelLengthMax)) as [
        string,
        string,
        string,
      ]
      const series = JSON.stringify(labels)
      this.#clientMetric.labels(...labels).set(value)
      this.#clientSeries.delete(series)
      this.#clientSeries.set(series, labels)
    }
    for (const [series, labels] of this.#clientSeries) {
      if (this.#clientSeries.size <= clientSeriesMax) break
      this.#clientSeries.delete(series)
      this.#clientMetric.remove(...labels)
    }
  }
}
