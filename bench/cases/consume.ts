/** Consume cases: records just written, records in the tables, and a backlog while producers continue. */
import type { LoadResult } from '../load.ts'
import { kcatConsume } from '../peers/kcat.ts'
import { median } from '../stats.ts'
import type { StoreName } from '../stores.ts'
import { topicOf } from '../target.ts'
import type { Target } from '../target.ts'
import type { Case, CaseContext, Column } from './case.ts'
import { andOther, bandwidth, bayouAlone, brokers, clientPerGb, cpuPerGb, mainPerGb, recordRate, storePerGb, withKafka } from './case.ts'
import { MB, Meter, atRest, commitsEvery, flushed, load, rates, secondsOf, sizeKey, sizeName } from './parts.ts'

/** Less than what Bayou keeps in memory by default. */
const hotBytes = 90 * MB

const readColumns: readonly [Column, ...Column[]] = [bandwidth, cpuPerGb, mainPerGb, storePerGb, clientPerGb]

export const consumeCases: readonly Case[] = [
  hotCase(100),
  hotCase(1024, { stores: ['minio', 'dir'] }),
  hotCase(18, { onRequest: true }),
  hotCase(10_240, { onRequest: true }),
  catchUpCase(1024),
  readBackCase(100),
  readBackCase(1024),
  readBackCase(100, 16),
  restedCase(1024),
  coldCase('consume-cold-100', 2_000_000, 500_000),
  coldCase('consume-cold-10m', 10_000_000, 10_000_000, true),
  {
    name: 'backlog',
    theme: 'Consume',
    about: 'a consumer reads a backlog of records of 100 B from the start while producers go on at 20,000 records/s',
    subjects: andOther(brokers),
    stores: ['minio'],
    columns: [recordRate, { key: 'produceP99Ms', title: 'p99 of the producers meanwhile', unit: 'ms', better: 'lower' }],
    async run(context) {
      const records = context.quick ? 1_000_000 : 3_000_000
      const target = await context.start()
      await load(context, target, 'create', { topic: 'backlog' })
      await load(context, target, 'produce', { topic: 'backlog', size: 100, records, seconds: 60, warmup: 0 })
      const meter = await Meter.start(target)
      const seconds = secondsOf(context, 8, 5)
      const producing = load(context, target, 'spread', { topic: 'backlog', size: 100, rate: 20_000, seconds, warmup: 1 })
      producing.catch(() => undefined)
      const drained = await load(context, target, 'consume', { topic: 'backlog', records })
      const produced = await producing
      const cost = await meter.stop()
      await target.stop()
      return {
        ...rates(drained),
        drainSeconds: drained.seconds ?? 0,
        produceP50Ms: produced.latencyMs!.p50,
        produceP99Ms: produced.latencyMs!.p99,
        ...cost,
      }
    },
  },
]

interface Hot {
  readonly onRequest?: boolean
  readonly stores?: readonly StoreName[]
}

function hotCase(size: number, { onRequest = false, stores = ['minio'] }: Hot = {}): Case {
  return {
    name: `consume-hot-${sizeKey(size)}`,
    theme: 'Consume',
    about: `read from memory, ${sizeName(size)}: a client that decodes, and one that looks at the headers of batches only`,
    onRequest,
    subjects: andOther(brokers),
    stores,
    columns: [
      { key: 'scanMegabytesPerSecond', title: 'by header', unit: 'MB/s', better: 'higher' },
      { key: 'scanRecordsPerSecond', title: 'by header', unit: 'records/s', better: 'higher' },
      { ...bandwidth, title: 'decoded' },
      { ...recordRate, title: 'decoded' },
      cpuPerGb,
    ],
    async run(context) {
      const target = await context.start()
      await load(context, target, 'create', { topic: 'hot' })
      const records = Math.floor(hotBytes / (size + 10))
      await load(context, target, 'produce', { topic: 'hot', size, records, seconds: 60, warmup: 0 })
      await flushed(target)
      await load(context, target, 'scan', { topic: 'hot' })
      await load(context, target, 'consume', { topic: 'hot' })
      const scans: LoadResult[] = []
      const reads: LoadResult[] = []
      const meter = await Meter.start(target)
      for (let i = 0; i < (context.quick ? 3 : 6); i++) {
        scans.push(await load(context, target, 'scan', { topic: 'hot' }))
        reads.push(await load(context, target, 'consume', { topic: 'hot' }))
      }
      const cost = await meter.stop((2 * scans.length * hotBytes) / MB)
      await target.stop()
      return {
        megabytesPerSecond: median(reads.map(read => read.megabytesPerSecond!)),
        recordsPerSecond: median(reads.map(read => read.recordsPerSecond!)),
        scanMegabytesPerSecond: median(scans.map(scan => scan.megabytesPerSecond!)),
        scanRecordsPerSecond: median(scans.map(scan => scan.recordsPerSecond!)),
        ...cost,
      }
    },
  }
}

function catchUpCase(size: number): Case {
  return {
    name: `catch-up-tables-${sizeKey(size)}`,
    theme: 'Consume',
    about: `a consumer starts at the beginning, minutes after the producers; all records come from the table, ${sizeName(size)}, one partition; headers of batches only`,
    subjects: andOther(withKafka),
    stores: ['minio', 'dir'],
    columns: [bandwidth, recordRate, cpuPerGb],
    async run(context) {
      const target = await context.start({ args: ['--lane-retention-bytes', '0', '--cache-bytes', '0'] })
      await load(context, target, 'create', { topic: 'behind' })
      const records = Math.floor(((context.quick ? 4 : 12) * hotBytes) / (size + 10))
      await load(context, target, 'produce', { topic: 'behind', size, records, seconds: 120, warmup: 0 })
      await flushed(target)
      const meter = await Meter.start(target)
      const read = await load(context, target, 'scan', { topic: 'behind' })
      const cost = await meter.stop((read.megabytesPerSecond ?? 0) * (read.seconds ?? 0))
      await target.stop()
      return { ...rates(read), ...cost }
    },
  }
}

function readBackCase(size: number, partitions = 1): Case {
  return backlogCase(size, {
    name: `read-back-${sizeKey(size)}${partitions === 1 ? '' : `-${partitions}p`}`,
    about: `franz-go decodes 1 GB of ${sizeName(size)}${partitions === 1 ? '' : ` in ${partitions} partitions`} right after it was produced, while flushes and merges are due`,
    partitions,
    read: async (context, target, topic, records) => (await load(context, target, 'consume', { topic, records, partitions })).seconds!,
  })
}

function restedCase(size: number): Case {
  return backlogCase(size, {
    name: `read-rested-${sizeKey(size)}`,
    about: `kcat reads 1 GB of ${sizeName(size)} from a broker at rest`,
    waitsForRest: true,
    read: (_context, target, topic, records) => kcatConsume(target.address, topicOf(target, topic), records),
  })
}

interface Backlog {
  readonly name: string
  readonly about: string
  readonly partitions?: number
  readonly waitsForRest?: boolean
  /** Reads the first records of a topic. Returns the seconds that this took. */
  readonly read: (context: CaseContext, target: Target, topic: string, records: number) => Promise<number>
}

/** Warms the broker up by reads of another topic, fills a topic as fast as possible, and times one read of it. */
function backlogCase(size: number, { name, about, partitions = 1, waitsForRest = false, read }: Backlog): Case {
  return {
    name,
    theme: 'Consume',
    about,
    subjects: andOther(withKafka),
    stores: ['minio'],
    columns: readColumns,
    async run(context) {
      const target = await context.start()
      const whole = await Meter.start(target)
      const fill = async (topic: string, bytes: number): Promise<number> => {
        await load(context, target, 'create', { topic, partitions })
        const options = { topic, partitions, size, records: Math.floor(bytes / size), seconds: 120, warmup: 0 }
        return (await load(context, target, 'produce', options)).records!
      }
      const warmUpRecords = await fill('warm-up', (context.quick ? 50 : 250) * MB)
      for (let i = 0; i < (context.quick ? 1 : 4); i++) await read(context, target, 'warm-up', warmUpRecords)
      const records = await fill('behind', (context.quick ? 500 : 1000) * MB)
      if (waitsForRest) await atRest(target)
      const megabytes = (records * size) / MB
      const meter = await Meter.start(target)
      const seconds = await read(context, target, 'behind', records)
      const cost = await meter.stop(megabytes)
      const { rssPeakMb } = await whole.stop()
      await target.kill()
      return {
        megabytesPerSecond: megabytes / seconds,
        recordsPerSecond: records / seconds,
        ...cost,
        ...(rssPeakMb !== undefined && { rssPeakMb }),
      }
    },
  }
}

function coldCase(name: string, full: number, quick: number, onRequest = false): Case {
  return {
    name,
    theme: 'Consume',
    about: `all ${full / 1e6} M rows of 100 B read back from Parquet after a restart, one consumer`,
    onRequest,
    subjects: bayouAlone,
    stores: ['minio'],
    columns: [
      recordRate,
      { key: 'firstMs', title: 'first records after', unit: 'ms', better: 'lower' },
      { key: 'restartMs', title: 'restart', unit: 'ms', better: 'lower' },
    ],
    async run(context) {
      const records = context.quick ? quick : full
      const first = await context.start(commitsEvery(500))
      await load(context, first, 'create', { topic: 'cold' })
      await load(context, first, 'produce', { topic: 'cold', size: 100, records, seconds: 120, warmup: 0 })
      await flushed(first)
      await first.stop()
      const startedAt = performance.now()
      const second = await context.start({ url: first.store })
      const restartMs = performance.now() - startedAt
      const meter = await Meter.start(second)
      const read = await load(context, second, 'consume', { topic: 'cold' })
      const cost = await meter.stop()
      await second.stop()
      return { ...rates(read), restartMs, firstMs: read.firstMs ?? 0, ...cost }
    },
  }
}
