/** The metrics of requests to the object store, and of the write-ahead log. */
import type { Counter, Histogram } from 'prom-client'
import type { LaneObserver } from '../../storage/lane/types.ts'
import type { StoreObservation } from '../../storage/objects/metered-store.ts'
import { storeSeconds } from './instruments.ts'
import type { Instruments } from './instruments.ts'

export class StoreMetrics implements LaneObserver {
  readonly #laneSegments: Counter
  readonly #laneBytes: Counter
  readonly #laneBatches: Counter
  readonly #laneRetries: Counter
  readonly #laneSeconds: Histogram
  readonly #storeOperations: Counter
  readonly #storeSeconds: Histogram
  readonly #storeBytes: Counter

  constructor(make: Instruments) {
    this.#laneSegments = make.counter('bayou_lane_segments_total', 'Write-ahead log segments durably written')
    this.#laneBytes = make.counter('bayou_lane_bytes_total', 'Bytes written to the write-ahead log')
    this.#laneBatches = make.counter('bayou_lane_batches_total', 'Record batches written to the write-ahead log')
    this.#laneRetries = make.counter('bayou_lane_retries_total', 'Retries of write-ahead log segment writes')
    this.#laneSeconds = make.histogram('bayou_lane_put_seconds', 'Time to write one write-ahead log segment', storeSeconds)
    this.#storeOperations = make.counter('bayou_store_operations_total', 'Requests to the object store', ['cause', 'operation', 'outcome'])
    this.#storeSeconds = make.histogram('bayou_store_seconds', 'Latency of object store requests', storeSeconds, ['operation'])
    this.#storeBytes = make.counter('bayou_store_bytes_total', 'Bytes sent to and received from the object store', ['cause', 'operation'])
  }

  segmentWritten(bytes: number, batches: number, millis: number): void {
    this.#laneSegments.inc()
    this.#laneBytes.inc(bytes)
    this.#laneBatches.inc(batches)
    this.#laneSeconds.observe(millis / 1000)
  }

  segmentRetried(): void {
    this.#laneRetries.inc()
  }

  /** An arrow function, so that it can be handed to a MeteredStore as it is. */
  readonly operation = ({ cause, operation, outcome, ms, bytes }: StoreObservation): void => {
    this.#storeOperations.labels(cause, operation, outcome).inc()
    this.#storeSeconds.labels(operation).observe(ms / 1000)
    if (bytes > 0) this.#storeBytes.labels(cause, operation).inc(bytes)
  }
}
