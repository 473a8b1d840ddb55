/** The metrics of consumer groups, share groups and transactions. */
import type { Counter, Histogram } from 'prom-client'
import type { GroupMetrics } from '../groups/ports.ts'
import type { DeliveryEvent } from '../share/deliveries.ts'
import type { TransactionMetrics } from '../transactions/ports.ts'
import { flushSeconds } from './instruments.ts'
import type { Instruments } from './instruments.ts'

export class CoordinatorMetrics {
  readonly #rebalances: Counter
  readonly #offsetCommits: Counter
  readonly #offsetExpirations: Counter
  readonly #groupLoadSeconds: Histogram
  readonly #shareRecords: Counter
  readonly #transactions: Counter

  constructor(make: Instruments) {
    this.#rebalances = make.counter('bayou_group_rebalances_total', 'Completed consumer group rebalances')
    this.#offsetCommits = make.counter('bayou_group_offset_commits_total', 'Committed offsets, counted once per partition in each commit')
    this.#offsetExpirations = make.counter('bayou_group_offset_expirations_total', 'Committed offsets that expired')
    this.#groupLoadSeconds = make.histogram('bayou_group_load_seconds', 'Time to load one partition of __consumer_offsets', flushSeconds)
    this.#shareRecords = make.counter('bayou_share_records_total', 'Share group records, by delivery event', ['event'])
    this.#transactions = make.counter('bayou_transactions_total', 'Completed transactions, by outcome', ['end'])
  }

  readonly groups: Required<GroupMetrics> = {
    rebalanceCompleted: () => this.#rebalances.inc(),
    offsetsCommitted: count => this.#offsetCommits.inc(count),
    offsetsExpired: count => this.#offsetExpirations.inc(count),
    partitionLoaded: ms => this.#groupLoadSeconds.observe(ms / 1000),
  }

  readonly transactions: TransactionMetrics = {
    ended: how => this.#transactions.labels(how).inc(),
  }

  shareRecords(event: DeliveryEvent, records: number): void {
    this.#shareRecords.labels(event).inc(records)
  }
}
