/** The status of this broker, from its metrics. */
import { unservedBy } from '../../../api/common/unserved.ts'
import { packageVersion } from '../../../config/package-version.ts'
import type { Usage } from '../../../cost/bill.ts'
import type { BrokerStatus } from '../../../contract/cluster.ts'
import { countersOf, sumOf } from './counters.ts'
import type { AdminParts } from './parts.ts'
import { ownSample } from './usage.ts'

export interface StatusReport {
  readonly status: BrokerStatus
  /** The number of topics that the broker leads. */
  readonly topics: number
  readonly partitions: number
  readonly groups: number
  /** The number of tables into which records cannot be flushed. */
  readonly troubledTables: number
  /** What the broker cannot serve (groups, share groups, transactions or schemas), and why. */
  readonly unserved: readonly string[]
  /** The errors that the checks of the store have found. */
  readonly storeErrors: readonly string[]
  /** Whether one of these errors is that the store is full. */
  readonly isStoreFull: boolean
  readonly usage: Usage
}

const version = packageVersion()

export async function statusReport(parts: AdminParts): Promise<StatusReport> {
  const { broker, source, startedAt } = parts
  const { registry } = broker.metrics
  const sum = (name: string): Promise<number> => sumOf(registry, name)
  const topics = source.topics()
  // Nobody waits for the tables of internal topics.
  const tables = topics.flatMap(({ internal, table }) => (internal ? [] : [table]))
  const tableBytes = await sum('bayou_table_bytes')
  const status: BrokerStatus = {
    id: broker.node.id,
    version,
    startedAt,
    sampledAt: broker.env.clock.now(),
    notReady: await source.notReady(),
    connections: await sum('bayou_connections'),
    memoryBytes: process.memoryUsage.rss(),
    tableBytes,
    unflushedRecords: tables.reduce((total, table) => total + table.unflushedRecords, 0),
    flushLagSeconds: tables.reduce((most, table) => Math.max(most, table.lagMs), 0) / 1000,
    counters: await countersOf(registry),
  }
  return {
    status,
    topics: await sum('bayou_topics'),
    partitions: await sum('bayou_partitions'),
    groups: broker.groups.groupCount,
    troubledTables: topics.filter(({ table }) => table.trouble !== null).length,
    unserved: unservedBy(broker).map(({ reason }) => reason),
    storeErrors: parts.storeMonitor.findings.flatMap(({ severity, message }) => (severity === 'error' ? [message] : [])),
    isStoreFull: parts.storeMonitor.findings.some(({ id, severity }) => id === 'store.full' && severity === 'error'),
    usage: parts.usage.upTo(await ownSample(parts)),
  }
}
