/** The names and help texts of the gauges that `Metrics.watch` samples. */

/** Values that are sampled at each scrape. Missing ones are not shown. */
export interface GaugeSource {
  readonly isReady: () => number
  readonly hasKernelFault: () => number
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

export const gauges: Readonly<Record<keyof GaugeSource, readonly [name: string, help: string]>> = {
  isReady: ['bayou_ready', '1 if this broker can serve clients, as /health/ready tells, else 0'],
  hasKernelFault: ['bayou_kernel_fault', '1 if the fast code for typed columns was wrong, and is off until a restart, else 0'],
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
