/** The metrics of the broker, with one typed function per event. Operators' alerts depend on names and labels. */
import { Counter, Gauge, Histogram, Registry } from 'prom-client'
import { errorName } from '../../protocol/errors.ts'
import type { LaneObserver } from '../../storage/lane/types.ts'
import type { StoreObservation } from '../../storage/objects/metered-store.ts'
import type { ReadSource } from '../../storage/partition/types.ts'
import { asBytesReasons } from '../../storage/values/as-bytes-reasons.ts'
import type { AsBytesCounts } from '../../storage/values/as-bytes-reasons.ts'
import { printable } from '../config/printable.ts'
import type { GroupMetrics } from '../groups/ports.ts'
import type { RequestObserver } from '../server/dispatch.ts'
import type { ConnectionObserver } from '../server/server.ts'
import type { DeliveryEvent } from '../share/deliveries.ts'
import type { TransactionMetrics } from '../transactions/ports.ts'
import type { PushedPoint } from '../telemetry/otlp.ts'
import { ClientUsage } from './client-usage.ts'
import { collectProcessMetrics } from './process-metrics.ts'
import { TalliedCounter } from './tallied-counter.ts'
import type { Tally } from './tallied-counter.ts'
import { TopicTraffic } from './topic-traffic.ts'
import { ZoneTraffic } from './zone-traffic.ts'

/** Values that are sampled at each scrape. Missing ones are not shown. */
export interface GaugeSource {
  readonly isReady: () => number
  readonly unserved: () => number
  readonly storeSilentSeconds: () => number
  readonly liveBrokers: () => number
  readonly lifelines: () => number
  readonly cutPeers: () => number
  readonly isCoordinator: () => number
  readonly coordinatorSlots: () => number
  readonly bundlesLed: () => number
  readonly bundlesUnsettled: () => number
  readonly unsettledSeconds: () => number
  readonly heldTransfers: () => number
  readonly frontClients: () => number
  readonly frontMemoryBytes: () => number
  readonly frontMemoryLimitBytes: () => number
  readonly forwardedMemoryBytes: () => number
  readonly requestMemoryBytes: () => number
  readonly requestMemoryLimitBytes: () => number
  readonly requestMemoryWaiting: () => number
  readonly hotCacheBytes: () => number
  readonly coldCacheBytes: () => number
  readonly laneBufferBytes: () => number
  readonly laneBufferLimitBytes: () => number
  readonly laneRetainedBytes: () => number
  readonly topics: () => number
  readonly partitions: () => number
  /** Data files of the tables that were read since the start. */
  readonly tableFiles: () => number
  readonly tableBytes: () => number
  readonly tableRemovedBytes: () => number
  readonly currentTableBytes: () => number
  /** Groups in those partitions of `__consumer_offsets` that are loaded. */
  readonly groups: () => number
  readonly shareSessions: () => number
  readonly shareRecordsInFlight: () => number
  /** Transactions in those partitions of `__transaction_state` that are loaded. Soon after a start that is all of them. */
  readonly openTransactions: () => number
  /** Durable records that are not in their tables yet, over all topics. */
  readonly flushLagRecords: () => number
  /** Age of the oldest durable record that is not in its table yet; 0 if there is none. */
  readonly flushLagSeconds: () => number
  readonly untypedBytes: () => number
  readonly flawedTables: () => number
  readonly flawedCurrentStates: () => number
  readonly currentTableLagSeconds: () => number
  readonly haltedDerivedTopics: () => number
  readonly derivedLagRecords: () => number
  readonly maintenanceLagSeconds: () => number
}

const gauges: Readonly<Record<keyof GaugeSource, readonly [name: string, help: string]>> = {
  isReady: ['bayou_ready', '1 if this broker can serve clients, as /health/ready tells, else 0'],
  unserved: [
    'bayou_unserved',
    'How many of groups, share groups, transactions and schemas this broker cannot serve, because it cannot read their state',
  ],
  storeSilentSeconds: [
    'bayou_store_silent_seconds',
    'Time for which requests to the object store have failed or waited without any answer',
  ],
  liveBrokers: ['bayou_cluster_brokers', 'Brokers that are not fenced, as this one knows them'],
  cutPeers: ['bayou_cluster_cut_peers', 'Other brokers that run, but that this one reaches only through the store'],
  lifelines: ['bayou_cluster_lifelines', 'Other brokers whose crash this one would notice at once'],
  isCoordinator: ['bayou_cluster_coordinator', '1 if this broker is the first coordinator, else 0'],
  coordinatorSlots: [
    'bayou_cluster_coordinator_slots',
    'Of the 64 slots of groups and transactional ids, those that this broker coordinates',
  ],
  bundlesLed: [
    'bayou_cluster_bundles_led',
    'Topics and shards of split topics that this broker leads; the internal topics count once for each part',
  ],
  bundlesUnsettled: ['bayou_cluster_bundles_unsettled', 'Those of them that still need the write-ahead log of an earlier leader'],
  unsettledSeconds: ['bayou_cluster_unsettled_seconds', 'Time since the oldest unsettled one came to this broker'],
  heldTransfers: ['bayou_cluster_transfers_held', 'Moves for whose targets this broker keeps parts of its write-ahead log'],
  frontClients: ['bayou_front_connections', 'Client connections whose requests this broker passes on to the leaders'],
  frontMemoryBytes: [
    'bayou_front_memory_bytes',
    'Bytes of requests that wait for their leaders, and of what is kept for forwarded fetches',
  ],
  frontMemoryLimitBytes: ['bayou_front_memory_limit_bytes', 'Limit of bayou_front_memory_bytes, and of bayou_front_received_memory_bytes'],
  forwardedMemoryBytes: ['bayou_front_received_memory_bytes', 'Bytes of requests that other brokers have passed on, and of their answers'],
  requestMemoryBytes: ['bayou_request_memory_bytes', 'Bytes of requests in flight and of answers not yet sent'],
  requestMemoryLimitBytes: ['bayou_request_memory_limit_bytes', 'Limit of bayou_request_memory_bytes (queued.max.request.bytes)'],
  requestMemoryWaiting: ['bayou_request_memory_waiting_connections', 'Connections that are not read because that limit is reached'],
  hotCacheBytes: ['bayou_cache_hot_bytes', 'Bytes of record batches in the memory cache'],
  coldCacheBytes: ['bayou_cache_cold_bytes', 'Bytes of records read back from lanes and tables in the cache'],
  laneBufferBytes: ['bayou_lane_buffer_bytes', 'Bytes accepted and not yet durable'],
  laneBufferLimitBytes: ['bayou_lane_buffer_limit_bytes', 'Present limit of bayou_lane_buffer_bytes, at most lane.buffer.bytes'],
  laneRetainedBytes: [
    'bayou_lane_retained_bytes',
    'Bytes of the newest segments of the write-ahead log that are kept for consumers (lane.retention.bytes)',
  ],
  topics: ['bayou_topics', 'Topics that this broker leads; a split topic counts at the leader of its first shard'],
  partitions: ['bayou_partitions', 'Partitions that this broker leads'],
  tableFiles: ['bayou_table_files', 'Data files of the tables in use since the start'],
  tableBytes: ['bayou_table_bytes', 'Bytes of these files'],
  tableRemovedBytes: [
    'bayou_table_removed_bytes',
    'Bytes of removed files and old commits that are kept for readers, and of deleted topics',
  ],
  currentTableBytes: ['bayou_current_table_bytes', 'Bytes of the current-state tables, with the files that upserts have replaced'],
  groups: ['bayou_groups', 'Consumer groups'],
  shareSessions: ['bayou_share_sessions', 'Share consumers that fetch'],
  shareRecordsInFlight: ['bayou_share_records_in_flight', 'Records that were delivered to a share group and are not finished'],
  openTransactions: ['bayou_transactions_open', 'Transactions that have begun and not ended'],
  flushLagRecords: ['bayou_flush_lag_records', 'Durable records that are not in their tables yet'],
  flushLagSeconds: ['bayou_flush_lag_seconds', 'Age of the oldest durable record that is not in its table yet'],
  flawedCurrentStates: ['bayou_current_flawed_topics', 'Topics whose current state is known to differ from its source'],
  currentTableLagSeconds: [
    'bayou_current_table_lag_seconds',
    'Longest time for which the merge of a current-state table has run, failed or waited',
  ],
  flawedTables: ['bayou_table_flawed_topics', 'Topics whose table lacks values of their messages in its columns'],
  haltedDerivedTopics: ['bayou_derived_halted_topics', 'Derived topics that have stopped, or are held up'],
  derivedLagRecords: ['bayou_derived_lag_records', 'Offsets of their sources that running derived topics have still to read'],
  untypedBytes: ['bayou_table_retype_bytes', 'Bytes of data files that the format auto has still to type again'],
  maintenanceLagSeconds: [
    'bayou_table_maintenance_lag_seconds',
    'Age of the oldest step of the maintenance of tables that is due and not done',
  ],
}

/** Maximum number of series that clients may push. The least recently pushed one is removed first. */
const clientSeriesMax = 5000
const clientLabelLengthMax = 200

const requestSeconds = [0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 30]
const storeSeconds = [0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10]
const flushSeconds = [0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 30, 60]

export class Metrics implements RequestObserver, ConnectionObserver, LaneObserver {
  readonly registry = new Registry()
  readonly clients = new ClientUsage()
  readonly #requests = this.#tallied('bayou_requests_total', 'Requests answered, by API and first error', ['api', 'error'])
  readonly #requestSeconds = this.#histogram('bayou_request_seconds', 'From a whole request to its answer', requestSeconds, ['api'])
  readonly #requestBytes = this.#tallied('bayou_request_bytes_total', 'Bytes of requests', ['api'])
  readonly #responseBytes = this.#tallied('bayou_response_bytes_total', 'Bytes of answers', ['api'])
  readonly #throttledRequests = this.#counter('bayou_throttled_requests_total', 'Requests that exceeded a quota', ['api'])
  readonly #throttledSeconds = this.#counter('bayou_throttle_seconds_total', 'Time for which clients had to pause because of quotas', [
    'api',
  ])
  readonly #clientMetric = new Gauge({
    name: 'bayou_client_metric',
    help: 'What clients pushed last (KIP-714), by client id, name and attributes',
    labelNames: ['client', 'name', 'attributes'],
    registers: [this.registry],
  })
  readonly #clientSeries = new Map<string, readonly [client: string, name: string, attributes: string]>()
  readonly #connections = this.#gauge('bayou_connections', 'Open client connections')
  readonly #authentications = this.#counter('bayou_authentications_total', 'Authentications with SASL', ['mechanism', 'result'])
  readonly #connectionsRefused = this.#counter('bayou_connections_refused_total', 'Connections closed as they arrived', ['reason'])
  readonly topics = new TopicTraffic(this.registry)
  readonly zones = new ZoneTraffic(this.registry)
  readonly #reads = this.#tallied('bayou_reads_total', 'Reads of record batches by where they came from', ['source'])
  readonly #readBytes = this.#tallied('bayou_read_bytes_total', 'Bytes of record batches by where they came from', ['source'])
  readonly #laneSegments = this.#counter('bayou_lane_segments_total', 'Write-ahead segments that became durable')
  readonly #laneBytes = this.#counter('bayou_lane_bytes_total', 'Bytes of write-ahead segments')
  readonly #laneBatches = this.#counter('bayou_lane_batches_total', 'Record batches in write-ahead segments')
  readonly #laneRetries = this.#counter('bayou_lane_retries_total', 'Writes of segments that were tried again')
  readonly #laneSeconds = this.#histogram('bayou_lane_put_seconds', 'Time to write one segment', storeSeconds)
  readonly #flushes = this.#counter('bayou_flushes_total', 'Commits of records to tables')
  readonly #flushRows = this.#counter('bayou_flush_records_total', 'Records committed to tables')
  readonly #flushBytes = this.#counter('bayou_flush_bytes_total', 'Bytes of data files committed to tables')
  readonly #flushSeconds = this.#histogram('bayou_flush_seconds', 'Time of one flush of a topic', flushSeconds)
  readonly #valuesAsBytes = this.#counter(
    'bayou_values_whole_total',
    'Messages of topics with typed columns that are in `value` as a whole',
    ['reason'],
  )
  readonly #appendedRows = this.#counter('bayou_appended_rows_total', 'Rows of other programs that have become records')
  readonly #appendedHeld = this.#counter(
    'bayou_appended_held_seconds_total',
    'Time for which consumers waited for such rows to get offsets',
  )
  readonly #appendedRefused = this.#counter(
    'bayou_appended_files_refused_total',
    'Files of other programs whose rows cannot become records',
  )
  readonly #flushTrouble = this.#counter('bayou_flush_failures_total', 'Flushes that failed and are tried again')
  readonly #moves = this.#counter('bayou_cluster_moves_total', 'Topics that this broker has given to others', ['reason'])
  readonly #takeOvers = this.#counter(
    'bayou_cluster_takeovers_total',
    'Brokers that this one has fenced because they had crashed or had no heartbeat',
  )
  readonly #peerFailures = this.#counter('bayou_cluster_request_failures_total', 'Requests to other brokers without a response', ['api'])
  readonly #forwarded = this.#tallied('bayou_front_requests_total', 'Requests that were passed on to another broker and answered', ['api'])
  readonly #forwardedBytes = this.#tallied('bayou_front_bytes_total', 'Bytes of these requests and of their answers', ['api', 'direction'])
  readonly #forwardedByApi = new Map<string, readonly [requests: Tally, sent: Tally, received: Tally]>()
  readonly #forwardRepeats = this.#counter('bayou_front_repeats_total', 'Times that requests were held because their leader was away')
  readonly #forwardRefusals = this.#counter('bayou_front_refusals_total', 'Requests that were refused because their leader is too slow')
  readonly #quarantined = this.#counter('bayou_quarantined_batches_total', 'Batches that are damaged and not in their table')
  readonly #maintenance = this.#counter('bayou_table_maintenance_total', 'Jobs that changed a table or its files, or failed', [
    'job',
    'outcome',
  ])
  readonly #storeOperations = this.#counter('bayou_store_operations_total', 'Requests to the object store', [
    'cause',
    'operation',
    'outcome',
  ])
  readonly #storeSeconds = this.#histogram('bayou_store_seconds', 'Time of requests to the object store', storeSeconds, ['operation'])
  readonly #storeBytes = this.#counter('bayou_store_bytes_total', 'Bytes sent to and received from the object store', [
    'cause',
    'operation',
  ])
  readonly #rebalances = this.#counter('bayou_group_rebalances_total', 'Rebalances of consumer groups that were completed')
  readonly #offsetCommits = this.#counter('bayou_group_offset_commits_total', 'Offsets committed, one for each partition')
  readonly #offsetExpirations = this.#counter('bayou_group_offset_expirations_total', 'Committed offsets that expired')
  readonly #groupLoadSeconds = this.#histogram('bayou_group_load_seconds', 'Time to load one partition of __consumer_offsets', flushSeconds)
  readonly #shareRecords = this.#counter('bayou_share_records_total', 'Records of share groups by what happened to them', ['event'])
  readonly #transactions = this.#counter('bayou_transactions_total', 'Transactions by how they ended', ['end'])
  readonly #sqlJobs = this.#counter('bayou_sql_queries_total', 'SQL queries by how they ended', ['outcome'])
  readonly #sqlSeconds = this.#counter('bayou_sql_seconds_total', 'Time for which SQL queries ran')
  readonly #sqlScanBytes = this.#counter('bayou_sql_scan_bytes_total', 'Bytes of data files that were copied for SQL queries')
  readonly #readsBy: Readonly<Record<ReadSource, { readonly reads: Tally; readonly bytes: Tally }>> = {
    memory: { reads: this.#reads.labels('memory'), bytes: this.#readBytes.labels('memory') },
    lane: { reads: this.#reads.labels('lane'), bytes: this.#readBytes.labels('lane') },
    table: { reads: this.#reads.labels('table'), bytes: this.#readBytes.labels('table') },
  }
  readonly #apis = new Map<string, ApiMetrics>()

  /** `process: false` leaves out the metrics of the process (CPU, memory, event-loop lag), which cost a timer. */
  constructor(options: { readonly process?: boolean } = {}) {
    if (options.process !== false) collectProcessMetrics(this.registry)
    for (const reason of asBytesReasons) this.#valuesAsBytes.inc({ reason }, 0)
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

  /** A record batch that was taken from a producer. */
  produced(topic: string, bytes: number, records: number): void {
    const metrics = this.topics.of(topic, bytes)
    metrics.producedBytes.add(bytes)
    metrics.producedRecords.add(records)
  }

  /** Record batches that are sent to a consumer. */
  fetched(topic: string, bytes: number): void {
    this.topics.of(topic, bytes).fetchedBytes.add(bytes)
  }

  /** Counts one read of a partition, under the slowest source that it needed. */
  read(source: ReadSource, bytes: number): void {
    const metrics = this.#readsBy[source]
    metrics.reads.add(1)
    metrics.bytes.add(bytes)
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

  flushed(rows: number, bytes: number, millis: number, asBytes: AsBytesCounts): void {
    for (const [reason, count] of Object.entries(asBytes)) this.#valuesAsBytes.inc({ reason }, count)
    this.#flushes.inc()
    this.#flushRows.inc(rows)
    this.#flushBytes.inc(bytes)
    this.#flushSeconds.observe(millis / 1000)
  }

  rowsAppended(rows: number, heldMs: number): void {
    this.#appendedRows.inc(rows)
    this.#appendedHeld.inc(heldMs / 1000)
  }

  appendedFileRefused(): void {
    this.#appendedRefused.inc()
  }

  flushFailed(): void {
    this.#flushTrouble.inc()
  }

  /** Sets the metrics that a client has pushed. */
  clientMetrics(clientId: string, points: readonly PushedPoint[]): void {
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

  maintained(job: string, outcome: 'done' | 'failed'): void {
    this.#maintenance.inc({ job, outcome })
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
    let tallies = this.#forwardedByApi.get(api)
    if (tallies === undefined) {
      tallies = [this.#forwarded.labels(api), this.#forwardedBytes.labels(api, 'sent'), this.#forwardedBytes.labels(api, 'received')]
      this.#forwardedByApi.set(api, tallies)
    }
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

  batchQuarantined(): void {
    this.#quarantined.inc()
  }

  readonly groups: Required<GroupMetrics> = {
    rebalanceCompleted: () => this.#rebalances.inc(),
    offsetsCommitted: count => this.#offsetCommits.inc(count),
    offsetsExpired: count => this.#offsetExpirations.inc(count),
    partitionLoaded: ms => this.#groupLoadSeconds.observe(ms / 1000),
  }

  shareRecords(event: DeliveryEvent, records: number): void {
    this.#shareRecords.labels(event).inc(records)
  }

  sqlEnded(outcome: string): void {
    this.#sqlJobs.labels(outcome).inc()
  }

  sqlRan(ms: number, scanBytes: number): void {
    this.#sqlSeconds.inc(ms / 1000)
    this.#sqlScanBytes.inc(scanBytes)
  }

  readonly transactions: TransactionMetrics = {
    ended: how => this.#transactions.labels(how).inc(),
  }

  /** An arrow function, so that it can be handed to a MeteredStore as it is. */
  readonly storeOperation = ({ cause, operation, outcome, ms, bytes }: StoreObservation): void => {
    this.#storeOperations.labels(cause, operation, outcome).inc()
    this.#storeSeconds.labels(operation).observe(ms / 1000)
    if (bytes > 0) this.#storeBytes.labels(cause, operation).inc(bytes)
  }

  readonly #certificateExpiry = new Gauge({
    name: 'bayou_certificate_expiry_timestamp_seconds',
    help: 'Unix time at which the first certificate of a port with TLS expires',
    labelNames: ['listener'],
    registers: [this.registry],
  })
  readonly certificateExpiry = (listener: string, atMs: number): void => this.#certificateExpiry.set({ listener }, atMs / 1000)

  /** Registers values that are sampled at each scrape. Each may be given once. */
  watch(source: Partial<GaugeSource>): void {
    for (const [key, sample] of Object.entries(source) as [keyof GaugeSource, () => number][]) {
      const [name, help] = gauges[key]
      const gauge: Gauge = new Gauge({
        name,
        help,
        registers: [this.registry],
        collect(): void {
          gauge.set(sample())
        },
      })
    }
  }

  #counter(name: string, help: string, labelNames: readonly string[] = []): Counter {
    return new Counter({ name, help, labelNames, registers: [this.registry] })
  }

  #tallied(name: string, help: string, labelNames: readonly string[]): TalliedCounter {
    return new TalliedCounter(name, help, labelNames, this.registry)
  }

  #gauge(name: string, help: string): Gauge {
    return new Gauge({ name, help, registers: [this.registry] })
  }

  #histogram(name: string, help: string, buckets: number[], labelNames: readonly string[] = []): Histogram {
    return new Histogram({ name, help, buckets, labelNames, registers: [this.registry] })
  }
}

interface ApiMetrics {
  readonly seconds: Histogram.Internal<string>
  readonly requestBytes: Tally
  readonly responseBytes: Tally
  readonly errors: Map<number, Tally>
}
