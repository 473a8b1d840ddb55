/** The result of `bayou cost --in`, as data and as text. */
import { SHARDS_MAX } from '../../storage/journal/shards.ts'
import { billsAsJson, monthlyBill } from './bill.ts'
import { storePrices } from './prices.ts'
import { billTable } from './report.ts'
import { PARQUET_RATIO } from './sized-tables.ts'
import { leadersOf, sizedUsage } from './sized-usage.ts'
import { TARGET_UTILIZATION, flushOf, sizeCluster } from './sizing.ts'
import type { Limit, Load } from './sizing.ts'

const limitTexts: Readonly<Record<Limit['name'], string>> = {
  commits: `commits to the Delta log (${flushOf.shard.perSecond} a second for a table on S3, with ${flushOf.shard.bytes / 1024 ** 2} MiB of each of ${SHARDS_MAX} shards)`,
  'main-threads': `the main threads of a table's ${SHARDS_MAX} shards`,
  'parquet-threads': `the Parquet threads of a table's ${SHARDS_MAX} shards`,
}

const WEEK_HOURS = 168

const lacks = [
  'the price of machines, and of traffic between zones or out of the region',
  'a spare broker for failover, unless --brokers includes it',
  'limits of the network, and of the bandwidth and request rate of the store',
  'CPU time and memory for TLS, fronts, large merges, transactions, SQL, and many groups or topics',
]

export function sizingReport(load: Load): { readonly json: object; readonly text: string } {
  const sizing = sizeCluster(load)
  const { fits, brokers, cores, memoryBytes, shardsPerTable, utilization, limits } = sizing
  const bills = storePrices.map(prices => monthlyBill(sizedUsage(load, sizing, prices), prices))
  const [priced, leaders] = [load.brokers ?? brokers, leadersOf(load, sizing)]
  const isEndless = load.retentionHours === null
  const weekly = monthlyBill(sizedUsage({ ...load, retentionHours: WEEK_HOURS }, sizing, storePrices[0]), storePrices[0])
  const assumes = [
    'CPU time as measured for one broker on MinIO, with large batches, growing linearly',
    load.values === 'bytes'
      ? 'values that stay bytes (--values)'
      : `${load.values === 'json' ? 'flat' : 'nested'} JSON events (--values) with the format auto, and their merges; wide JSON can need several times the CPU`,
    `an even load on tables and shards, and threads at up to ${percent(TARGET_UTILIZATION)} while shards can be added`,
    'the profile balanced, cache.bytes of 256 MiB, producers that never pause, and consumers that read from memory',
    `tables that keep ${load.retentionHours === null ? 'their records forever' : counted(load.retentionHours, 'hour')} (--retention-hours), at ${percent(PARQUET_RATIO)} of the produced size, and files for streams that pause`,
  ]
  const text = [
    `${rate(load.inBytesPerSecond)} into ${counted(load.tables, 'table')} and ${rate(load.outBytesPerSecond)} out: ` +
      (fits ? 'within the limits of the model.' : 'out of reach. Spread the load over more tables (--tables).'),
    ...limits.map((limit, i) => `${i === 0 ? 'First' : 'Next'} limit, at ${rate(limit.inBytesPerSecond)} in: ${limitTexts[limit.name]}.`),
    '',
    `${fits ? 'It needs' : 'Without these limits it would need'} ${counted(brokers, 'broker')}, with ${cores} cores and ` +
      `${memoryBytes / 1024 ** 3} GiB of memory in all, and ${counted(shardsPerTable, 'shard')} for each table.`,
    `The busiest broker has its main thread at ${percent(utilization.main)} and its Parquet thread at ${percent(utilization.parquet)}.`,
    ...(fits && shardsPerTable > 1
      ? ['Give each topic at least as many partitions. It splits by itself, or at once with bayou.shard.partitions.']
      : []),
    '',
    `The store for ${counted(priced, 'broker')}, in US dollars for a month${isEndless ? ', after a year without a retention limit' : ''}:`,
    '',
    ...billTable(bills, true),
    ...(isEndless
      ? [
          `Each further year adds as much storage again. With --retention-hours ${WEEK_HOURS}, the total on ${storePrices[0].name} stays at $${weekly.total.toFixed(2)}.`,
        ]
      : []),
    ...(priced < brokers ? [`The load needs ${brokers} brokers, so ${priced} would not keep up (--brokers).`] : []),
    ...(leaders < priced ? [`Only ${leaders} of the ${priced} brokers would lead this load, and pay for a write-ahead log.`] : []),
    '',
    'This estimate assumes:',
    ...assumes.map(line => `- ${line}`),
    'It lacks:',
    ...lacks.map(line => `- ${line}`),
    '',
  ].join('\n')
  return { json: { load, ...sizing, leaders, stores: billsAsJson(bills), assumes, lacks }, text }
}

function rate(bytesPerSecond: number): string {
  const [size, unit] = bytesPerSecond >= 1e9 ? [1e9, 'GB'] : bytesPerSecond >= 1e6 ? [1e6, 'MB'] : [1e3, 'kB']
  return `${Number((bytesPerSecond / size).toPrecision(3))} ${unit}/s`
}

function percent(share: number): string {
  return `${Math.round(share * 100)} %`
}

function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}
