/** Gauges: current sizes of caches, queues and backlogs. */
import type { SnapshotView } from '../../storage/delta/snapshot.ts'
import type { StorageEngine } from '../../storage/engine/engine.ts'
import { flushLagOf } from '../../storage/engine/flush-lag.ts'
import type { FlushLag } from '../../storage/engine/flush-lag.ts'
import type { GroupCoordinator } from '../groups/coordinator.ts'
import type { KafkaServer } from '../server/server.ts'
import type { ShareLeader } from '../share/leader.ts'
import type { TransactionCoordinator } from '../transactions/coordinator.ts'
import type { Metrics } from './metrics.ts'

/** Registers the gauges, which are computed when metrics are scraped. */
export function watchGauges(
  metrics: Metrics,
  engine: StorageEngine,
  server: KafkaServer,
  broker: { readonly shareLeader: ShareLeader; readonly groups: GroupCoordinator; readonly transactions: TransactionCoordinator },
  coldCacheBytes: () => number,
): void {
  const lag = (): FlushLag => flushLagOf(Array.from(engine.topics(), topic => topic.logs).flat(), engine.env.clock.monotonic())
  const tables = (): SnapshotView[] => Array.from(engine.topics()).flatMap(({ table }) => (table.isLoaded ? [table.snapshot] : []))
  metrics.watch({
    tableFiles: () => tables().reduce((sum, { fileCount }) => sum + fileCount, 0),
    tableBytes: () => tables().reduce((sum, { bytes }) => sum + bytes, 0),
    hotCacheBytes: () => engine.cache.bytes,
    coldCacheBytes: () => coldCacheBytes() + (engine.retainedLane?.reads.cachedBytes ?? 0),
    laneBufferBytes: () => engine.pendingBytes,
    laneRetainedBytes: () => engine.retainedLane?.bytes ?? 0,
    requestMemoryBytes: () => server.budget.usedBytes,
    requestMemoryWaiting: () => server.budget.waiting,
    requestMemoryLimitBytes: () => server.budget.limitBytes,
    groups: () => broker.groups.groupCount,
    shareSessions: () => broker.shareLeader.sessions.size,
    shareRecordsInFlight: () => broker.shareLeader.inFlight,
    openTransactions: () => broker.transactions.openCount,
    topics: () => [...engine.topics()].length,
    partitions: () => [...engine.topics()].reduce((sum, topic) => sum + topic.record.partitions, 0),
    flushLagRecords: () => lag().records,
    flushLagSeconds: () => lag().ms / 1000,
  })
}
