/**
 * Estimates the requests and the stored bytes of a cluster with the profile `balanced` that `sizing.ts` has sized for a load
 * (bench/README.md).
 */
import { SPREAD_FROM } from '../../storage/cluster/packing.ts'
import { laneShareMin } from '../../storage/lane/pacer.ts'
import { defaultConfig, presets } from '../config/settings.ts'
import { monthSeconds } from './bill.ts'
import type { Usage } from './bill.ts'
import { requestClass } from './prices.ts'
import type { StorePrices } from './prices.ts'
import { sizedTables } from './sized-tables.ts'
import type { Load, Sizing } from './sizing.ts'

const config = defaultConfig(presets.balanced)
/** The default of `lane.retention.bytes` in a bucket. */
const LANE_RETAINED_BYTES = 4 * 1024 ** 3
const READS_PER_HEARTBEAT = 4

/** The brokers that lead topics, and so write a lane. A small load is packed onto one, and no shard has two leaders. */
export function leadersOf({ inBytesPerSecond, outBytesPerSecond, tables, brokers }: Load, sizing: Sizing): number {
  if (sizing.brokers === 1 && inBytesPerSecond + outBytesPerSecond < SPREAD_FROM.traffic) return 1
  return Math.min(brokers ?? sizing.brokers, tables * sizing.shardsPerTable)
}

/** Returns the usage of one second. It depends on the prices, because the budget buys more writes where they are cheaper. */
export function sizedUsage(load: Load, sizing: Sizing, prices: StorePrices): Usage {
  const [bytes, brokers, leaders] = [load.inBytesPerSecond, load.brokers ?? sizing.brokers, leadersOf(load, sizing)]
  const tables = sizedTables(load, { ...sizing, brokers: leaders }, config)
  const tableWrites = tables.requests.reduce(
    (sum, { operation, requests }) => sum + (requestClass[operation] === 'writes' ? requests : 0),
    0,
  )
  const heartbeats = brokers === 1 ? 0 : (brokers * 1000) / config['broker.heartbeat.interval.ms']
  const budgetWrites = (leaders * config['cost.budget.dollars'] * 1e6) / prices.writes / monthSeconds
  const spareWrites = budgetWrites - tableWrites - (heartbeats * leaders) / brokers
  const segments = Math.max(bytes / config['lane.segment.bytes'], spareWrites, budgetWrites * laneShareMin)
  const inLanes = Math.min(leaders * LANE_RETAINED_BYTES, (bytes * config['lane.retention.ms']) / 1000)
  return {
    seconds: 1,
    storedBytes: tables.storedBytes + inLanes,
    requests: [
      { cause: 'lane', operation: 'putIfAbsent', requests: segments, bytes },
      ...tables.requests,
      { cause: 'metadata', operation: 'put', requests: heartbeats, bytes: 0 },
      { cause: 'metadata', operation: 'get', requests: heartbeats * READS_PER_HEARTBEAT, bytes: 0 },
    ],
  }
}
