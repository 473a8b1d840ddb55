/** The brokers that a load needs, and the limits that it meets (bench/README.md, "The sizing model"). */
import { SHARDS_MAX } from '../../storage/journal/shards.ts'

export interface Load {
  /** Above 0. */
  readonly inBytesPerSecond: number
  readonly outBytesPerSecond: number
  /** Topics that share the rates evenly. */
  readonly tables: number
  readonly values: keyof typeof cpuSecondsPerGB.tables
  /** Null if the tables keep their records forever. */
  readonly retentionHours: number | null
  /** The brokers to price; null for as many as the load needs. */
  readonly brokers: number | null
}

export interface Limit {
  readonly name: 'commits' | 'main-threads' | 'parquet-threads'
  /** The total inbound rate at which the limit is reached, if the outbound rate grows in proportion. */
  readonly inBytesPerSecond: number
}

export interface Sizing {
  /** If false, the load is above the first limit, and the other figures are what it would need without limits. */
  readonly fits: boolean
  readonly brokers: number
  readonly cores: number
  readonly memoryBytes: number
  readonly shardsPerTable: number
  /** The share of a core that each thread of the busiest broker uses. */
  readonly utilization: { readonly main: number; readonly parquet: number }
  /** The lowest first. */
  readonly limits: readonly Limit[]
}

/** Measured on MinIO; see bench/README.md, "The sizing model". `tables` is the cost of writing a table: its flushes and, for JSON, its merges. */
export const cpuSecondsPerGB = { mainIn: 2.1, mainOut: 1.3, othersOut: 0.1, tables: { bytes: 2.1, json: 22.6, nested: 27.7 } } as const
/** The broker that was measured: a main thread and one Parquet thread, in the container of docs/PRODUCTION.md. */
export const brokerSize = { cores: 2, memoryBytes: 1024 ** 3 } as const
/**
 * Flushes of an unsplit topic (`whole`) and of a shard of a split one: their rate and reads as measured with the latency of S3 Standard,
 * and their default maximum size.
 */
export const flushOf = {
  whole: { perSecond: 3.9, bytes: 32 * 1024 ** 2, reads: 2 },
  shard: { perSecond: 1.5, bytes: 64 * 1024 ** 2, reads: 4 },
} as const
type Flush = (typeof flushOf)[keyof typeof flushOf]
/** The load to plan for on each thread. The rest is headroom for bursts and merges. */
export const TARGET_UTILIZATION = 0.7

export function sizeCluster({ inBytesPerSecond, outBytesPerSecond, tables, values }: Load): Sizing {
  const coresPerTable = (secondsIn: number, secondsOut: number): number =>
    (inBytesPerSecond * secondsIn + outBytesPerSecond * secondsOut) / 1e9 / tables
  const main = coresPerTable(cpuSecondsPerGB.mainIn, cpuSecondsPerGB.mainOut)
  const parquet = coresPerTable(cpuSecondsPerGB.tables[values], cpuSecondsPerGB.othersOut)
  const commitsAs = ({ perSecond, bytes }: Flush): number => inBytesPerSecond / tables / perSecond / bytes
  const limits: Limit[] = [
    { name: 'commits', inBytesPerSecond: (inBytesPerSecond * SHARDS_MAX) / commitsAs(flushOf.shard) },
    { name: 'main-threads', inBytesPerSecond: (inBytesPerSecond * SHARDS_MAX) / main },
    { name: 'parquet-threads', inBytesPerSecond: (inBytesPerSecond * SHARDS_MAX) / parquet },
  ]
  const fits = limits.every(limit => inBytesPerSecond <= limit.inBytesPerSecond)

  // Data that waits for a commit is held in the broker's cache, so the commit limit of a shard is also the limit of its broker.
  const brokersAs = (flush: Flush): number => Math.max(main, parquet, commitsAs(flush)) / TARGET_UTILIZATION
  const brokersPerTable = brokersAs(brokersAs(flushOf.whole) <= 1 ? flushOf.whole : flushOf.shard)
  // A table that cannot have more shards runs above the target.
  const shardsPerTable = Math.min(Math.ceil(brokersPerTable), fits ? SHARDS_MAX : Infinity)
  const shards = tables * shardsPerTable
  // A shard cannot be divided between brokers, so the shards per broker are rounded down.
  const brokers = Math.ceil(shards / Math.max(1, Math.floor(shardsPerTable / brokersPerTable)))
  const tablesOfBusiest = Math.ceil(shards / brokers) / shardsPerTable
  return {
    fits,
    brokers,
    cores: brokers * brokerSize.cores,
    memoryBytes: brokers * brokerSize.memoryBytes,
    shardsPerTable,
    utilization: { main: main * tablesOfBusiest, parquet: parquet * tablesOfBusiest },
    limits: limits.toSorted((a, b) => a.inBytesPerSecond - b.inBytesPerSecond),
  }
}
