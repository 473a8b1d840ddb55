/** Counters of the bytes sent between zones, and of the store reads and parcels that avoid such traffic. */
import { Counter } from 'prom-client'
import type { Registry } from 'prom-client'
import { TalliedCounter } from './tallied-counter.ts'

export class ZoneTraffic {
  /** Counts a request to a broker in another zone, or its response. Only the sender of the request counts them. */
  readonly withBroker: (bytes: number) => void
  readonly withClient: (bytes: number) => void
  /** Counts records of a leader in another zone that came through the store. */
  readonly read: (bytes: number) => void
  readonly #failures: Counter
  readonly #parcelled: Counter

  constructor(registry: Registry) {
    const bytes = new TalliedCounter(
      'bayou_zone_bytes_total',
      'Bytes sent to and received from brokers and clients in other availability zones',
      ['peer'],
      registry,
    )
    const reads = new TalliedCounter(
      'bayou_zone_read_bytes_total',
      'Bytes of records read from the object store instead of from a leader in another availability zone',
      [],
      registry,
    )
    const [broker, client, read] = [bytes.labels('broker'), bytes.labels('client'), reads.labels()]
    this.withBroker = count => broker.add(count)
    this.withClient = count => client.add(count)
    this.read = count => read.add(count)
    this.#failures = new Counter({
      name: 'bayou_zone_read_failures_total',
      help: "Failed object store reads of another zone's records, which were then requested from the leader instead",
      labelNames: ['reason'],
      registers: [registry],
    })
    this.#parcelled = new Counter({
      name: 'bayou_parcel_bytes_total',
      help: 'Bytes of Produce requests collected into parcels (objects passed through the object store) for leaders in other zones, by outcome',
      labelNames: ['outcome'],
      registers: [registry],
    })
  }

  /**
   * Counts bytes that were collected for a parcel. Only with the outcome `read` have they avoided the network: the leader has read them
   * from the store. `unwritten` means that no parcel was written, and `failed` that the leader could not use it.
   */
  parcelled(outcome: 'read' | 'unwritten' | 'failed', bytes: number): void {
    this.#parcelled.labels(outcome).inc(bytes)
  }

  readFailed(reason: string): void {
    this.#failures.labels(reason).inc()
  }
}
