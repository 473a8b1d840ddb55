/** What a user on S3 Standard gets, with the defaults of Bayou and of the clients. */
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { eventsFile } from '../json-documents.ts'
import { runProducerPerformance } from '../peers/kafka-tools.ts'
import { besideKafkajsConsumer, kafkajsSendRate } from '../peers/kafkajs-defaults.ts'
import { kcatConsume, kcatProduce } from '../peers/kcat.ts'
import { runToEnd } from '../peers/processes.ts'
import { median, quantiles } from '../stats.ts'
import type { Numbers } from '../stats.ts'
import type { Case, Column } from './case.ts'
import { bandwidth, bayouAlone, p50, p99, recordRate } from './case.ts'
import { MB, atRest, load, secondsOf } from './parts.ts'

const common = { theme: 'Default clients on S3', subjects: bayouAlone, stores: ['s3'] } as const
/** On AWS this is the default. Bayou tells that from the host of the endpoint. */
const args = ['--profile', 'balanced']
const STEADY = { rate: 1500, partitions: 24, warmupSeconds: 15 }
const limit = { timeoutMs: 900_000 }

interface Recipe {
  readonly name: string
  readonly title: string
  readonly profile: string
  readonly brokers: number
  readonly setting?: readonly [flag: string, value: string]
}

export const recipes: readonly Recipe[] = [
  { name: 'bucket-bill', title: 'Three brokers with their defaults', profile: 'balanced', brokers: 3 },
  {
    name: 'bucket-bill-interval',
    title: 'Three brokers with `--lane-interval-ms 250`',
    profile: 'balanced',
    brokers: 3,
    setting: ['--lane-interval-ms', '250'],
  },
  { name: 'bucket-bill-low-cost', title: 'Three brokers with `--profile low-cost`', profile: 'low-cost', brokers: 3 },
  { name: 'bucket-bill-one', title: 'One broker with `--profile low-cost`', profile: 'low-cost', brokers: 1 },
]

const named = (column: Column, key: string, title: string): Column => ({ ...column, key, title })

const clients: Case = {
  ...common,
  name: 'bucket-clients',
  needs: ['kafka-tools', 'python'],
  about: 'librdkafka sends 1,500 records a second to 24 partitions, which kafkajs consumes; then each client sends as fast as it can',
  columns: [
    p50,
    p99,
    named(p50, 'consumedP50Ms', 'until consumed, p50'),
    named(p50, 'concurrentP50Ms', 'with concurrent partitions, p50'),
    named(recordRate, 'kafkajsSerial', 'kafkajs, one send at a time'),
    named(recordRate, 'kafkajsParallel', 'kafkajs, 1,000 at once'),
    named(recordRate, 'kafkajsIdempotent', 'kafkajs, idempotent'),
    named(bandwidth, 'javaMegabytesPerSecond', 'Java'),
    named(bandwidth, 'librdkafkaMegabytesPerSecond', 'librdkafka'),
  ],
  async run(context) {
    const [target, file] = [await context.start({ args }), await eventsFile(1_000_000)]
    const { address } = target
    const seconds = secondsOf(context, 5, 2)
    await load(context, target, 'create', { topic: 'keyed', partitions: STEADY.partitions })
    await load(context, target, 'create', { topic: 'flood' })

    // The warm-up spends what the budget has saved for a burst.
    const steady = [
      join(import.meta.dirname, '../peers/steady_producer.py'),
      address,
      'keyed',
      STEADY.rate,
      STEADY.warmupSeconds,
      2 * seconds,
    ]
    const produce = (): Promise<string> => runToEnd(context.python(), steady.map(String), limit)
    const besideTuned = (): Promise<[string, number[]]> => besideKafkajsConsumer(address, 'keyed', produce, STEADY.partitions)
    const [[printed, tunedAgesMs], agesMs] = await besideKafkajsConsumer(address, 'keyed', besideTuned)
    const acknowledged = quantiles(JSON.parse(printed) as number[])

    const kafkajsParallel = await kafkajsSendRate(address, 'flood', 1000, seconds)
    // A serial producer is quicker until it has spent what the budget has saved.
    await kafkajsSendRate(address, 'flood', 1, 2 * seconds)
    const kafkajsSerial = await kafkajsSendRate(address, 'flood', 1, seconds)
    const kafkajsIdempotent = await kafkajsSendRate(address, 'flood', 10, seconds, { idempotent: true })
    const flags = { topic: 'flood', 'num-records': 1500 * seconds, 'record-size': 1000, throughput: -1, 'bootstrap-server': address }
    const java = await runProducerPerformance(context.kafkaTools(), flags)
    const startMs = performance.now()
    await kcatProduce(address, 'flood', file)
    const kcatSeconds = (performance.now() - startMs) / 1000
    await target.kill()
    return {
      p50Ms: acknowledged.p50,
      p99Ms: acknowledged.p99,
      consumedP50Ms: median(agesMs.slice(-acknowledged.count)),
      concurrentP50Ms: median(tunedAgesMs.slice(-acknowledged.count)),
      kafkajsSerial,
      kafkajsParallel,
      kafkajsIdempotent,
      javaMegabytesPerSecond: java['megabytesPerSecond']!,
      librdkafkaMegabytesPerSecond: (await stat(file)).size / MB / kcatSeconds,
    }
  },
}

const replay: Case = {
  ...common,
  name: 'bucket-replay',
  about: 'kcat reads a million JSON events from a typed table with one partition, and from one with fifty, after a new start of the broker',
  columns: [named(bandwidth, bandwidth.key, 'one partition'), named(bandwidth, 'fiftyMegabytesPerSecond', 'fifty partitions')],
  async run(context) {
    const records = context.quick ? 200_000 : 1_000_000
    const file = await eventsFile(records)
    const typed = [...args, '--table-value-format', 'auto', '--lane-retention-bytes', '0']
    const writer = await context.start({ args: typed })
    for (const partitions of [1, 50]) {
      await load(context, writer, 'create', { topic: `events-${partitions}`, partitions })
      await kcatProduce(writer.address, `events-${partitions}`, file)
    }
    await atRest(writer)
    await writer.stop()
    const reader = await context.start({ args: typed, url: writer.store })
    const megabytes = ((await stat(file)).size - records) / MB
    const rateOf = async (topic: string): Promise<number> => megabytes / (await kcatConsume(reader.address, topic, records))
    const rates = { megabytesPerSecond: await rateOf('events-1'), fiftyMegabytesPerSecond: await rateOf('events-50') }
    await reader.kill()
    return rates
  },
}

function billCase({ name, title, profile, brokers, setting = [] }: Recipe): Case {
  const dollars: Column = { key: 'dollars', title: 'requests', unit: '$/month', better: 'lower' }
  let seed = 0
  return {
    ...common,
    name,
    about: `${title}, in virtual time: 50 topics, 300 records a second and 20 groups, and the same without records`,
    columns: [dollars, named(dollars, 'idleDollars', 'without records')],
    async run() {
      const command = [join(import.meta.dirname, '../small-cluster.ts'), profile, brokers, ++seed, ...setting]
      return JSON.parse(await runToEnd(process.execPath, command.map(String), limit)) as Numbers
    },
  }
}

export const bucketCases: readonly Case[] = [clients, replay, ...recipes.map(billCase)]
