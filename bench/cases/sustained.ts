/** What a broker sustains when its tables are merged and trimmed too, and a check of the model that simulates weeks of that. */
import kafkajs from 'kafkajs'
import { realEnv } from '../../src/runtime/real-env.ts'
import { mergedBytesMax } from '../../storage/delta/file-weight.ts'
import { InlineCheckpointEngine } from '../../test/support/inline-checkpoint-engine.ts'
import type { TableFile } from '../../storage/delta/snapshot.ts'
import { DeltaTable } from '../../storage/delta/table.ts'
import { listPages } from '../../storage/objects/list-pages.ts'
import { RECORD_BYTES } from '../../test/simulation/week/hollow-files.ts'
import { Week } from '../../test/simulation/week/week.ts'
import { eventually } from '../../test/support/broker.ts'
import { secondsOfSink } from '../peers/sinks.ts'
import { cpuSecondsOf } from '../process-usage.ts'
import type { Numbers } from '../stats.ts'
import type { Target } from '../target.ts'
import type { Case, CaseContext } from './case.ts'
import { bandwidth, bayouAlone, clientPerGb, cpuPerGb, storePerGb, withKafka } from './case.ts'
import { MB, Meter, flushed, load, secondsOf, sleep } from './parts.ts'

export const topic = 'sustained'
const shape = { topic, partitions: 4, size: 1024 }
/** A little more than one bulk merge of this shape takes. The sink compacts as often. */
const ROUND_RECORDS = 1_331_200
const SAMPLE_MS = 250
const WAIT_MS_MAX = 300_000

export const sustainedCases: readonly Case[] = [
  {
    name: 'sustained',
    theme: 'Produce',
    about:
      'unthrottled, 1 KiB half random, four partitions, until the records are in large files of a table and older ones are deleted; ' +
      'Kafka with a sink of kcat and delta-rs that compacts',
    subjects: withKafka,
    stores: ['minio'],
    needs: 'python',
    columns: [bandwidth, { key: 'mergedPercent', title: 'in large files', unit: '%', better: 'higher' }, cpuPerGb, storePerGb, clientPerGb],
    async run(context) {
      const rounds = Math.max(1, Math.round(((context.gigabytes ?? (context.quick ? 1.4 : 2.7)) * 1e9) / shape.size / ROUND_RECORDS))
      const records = rounds * ROUND_RECORDS
      const target = await context.start({ args: ['--log-retention-check-interval-ms', '1000'] })
      await load(context, target, 'create', shape)
      const produce = async (): Promise<void> => void (await load(context, target, 'produce', { ...shape, records, seconds: 3600 }))
      const meter = await Meter.start(target)
      const { seconds, mergedPercent } = await (target.subject === 'bayou' ? untilMerged : untilCompacted)(
        context,
        target,
        records,
        produce,
      )
      const megabytes = (records * shape.size) / MB
      const cost = await meter.stop(megabytes)
      await target.stop()
      return { megabytesPerSecond: megabytes / seconds, mergedPercent, ...cost }
    },
  },
  {
    name: 'week-model',
    theme: 'Recovery and upkeep',
    about: 'ten minutes of 5 MB/s into 48 partitions, over the same in the model of test/simulation/week',
    onRequest: true,
    subjects: bayouAlone,
    stores: ['s3'],
    columns: [
      { key: 'writesRatio', title: 'bytes written to the table', unit: '×', better: 'lower' },
      { key: 'largeFilesRatio', title: 'large files', unit: '×', better: 'lower' },
      { key: 'fileSizeRatio', title: 'their size', unit: '×', better: 'higher' },
      { key: 'commitsRatio', title: 'commits', unit: '×', better: 'lower' },
    ],
    run: besideModel,
  },
]

interface Outcome {
  readonly seconds: number
  readonly mergedPercent: number
}

async function untilCompacted(context: CaseContext, target: Target, records: number, produce: () => Promise<void>): Promise<Outcome> {
  const args = [target.address, topic, records, shape.size, ROUND_RECORDS, context.store.freshUrl()].map(String)
  return { seconds: await secondsOfSink(context.python(), 'compacting_sink.py', args, context.store.env, produce), mergedPercent: 100 }
}

/**
 * After each merge, deletes the records of those before it. Merges wait for some seconds after a burst of producers, and the time for which
 * the broker is idle because of that does not count.
 */
async function untilMerged(context: CaseContext, target: Target, records: number, produce: () => Promise<void>): Promise<Outcome> {
  await using reader = await tableOf(context, target)
  const admin = kafkaOf(target).admin()
  await admin.connect()
  const startedMs = performance.now()
  let [producedMs, idleMs, merged, ends] = [Infinity, 0, 0, [] as number[]]
  const follow = async (): Promise<void> => {
    while (records - merged >= 0.9 * ROUND_RECORDS || producedMs === Infinity) {
      const [sampledMs, cpuSeconds] = [performance.now(), await cpuSecondsOf(target.pid)]
      if (sampledMs - producedMs > WAIT_MS_MAX) throw new Error(`only ${merged} of ${records} records were merged`)
      await sleep(SAMPLE_MS)
      await reader.table.poll()
      if (sampledMs > producedMs && (await cpuSecondsOf(target.pid)) - cpuSeconds < 0.015) idleMs += performance.now() - sampledMs
      const endOf = (partition: number): number => (reader.table.snapshot.files(partition).findLast(isLarge)?.last ?? -1) + 1
      const [before, now] = [ends, Array.from({ length: shape.partitions }, (_, partition) => endOf(partition))]
      if (sum(now) === merged) continue
      ends = now
      merged = sum(now)
      const partitions = before.map((offset, partition) => ({ partition, offset: String(offset) }))
      if (partitions.length > 0) await admin.deleteTopicRecords({ topic, partitions })
    }
  }
  const producing = produce().then(() => flushed(target))
  try {
    await Promise.all([producing.finally(() => (producedMs = performance.now())), follow()])
  } finally {
    await admin.disconnect()
  }
  return { seconds: (performance.now() - startedMs - idleMs) / 1000, mergedPercent: (100 * merged) / records }
}

async function besideModel(context: CaseContext): Promise<Numbers> {
  const [seconds, partitions, rate] = [secondsOf(context, 600, 180), 48, 5000]
  const target = await context.start({ args: ['--lane-retention-bytes', '0'] })
  await load(context, target, 'create', { topic, partitions })
  const meter = await Meter.start(target)
  // With so many values, none repeats within a page, and merged files compress as flushed ones do.
  const sent = await load(context, target, 'spread', {
    topic,
    partitions,
    seconds,
    rate,
    size: RECORD_BYTES,
    linger: 200,
    distinct: 20_011,
  })
  if (sent.seconds! > seconds + 30) throw new Error(`the producer has needed ${sent.seconds} seconds instead of ${seconds}`)
  await flushed(target)
  const cost = await meter.stop()
  await target.stop()
  await using reader = await tableOf(context, target)
  // Replaced files stay in the store for an hour.
  const stored = (await Array.fromAsync(listPages(reader.store, `topics/${topic}/data/`))).flat()
  const real = figuresOf(reader.table, sum(stored.map(({ bytes }) => bytes)))
  const bytesPerSecond = rate * RECORD_BYTES
  const compression = (bytesPerSecond * seconds) / reader.table.snapshot.bytes
  console.error(`broker: ${JSON.stringify({ ...real, compression, lateMsMax: sent.generatorLateMsMax })}`)
  const week = await Week.start({ partitions, bytesPerSecond, compression, onRequest: () => undefined })
  await week.pass(seconds * 1000)
  if (week.problems.length > 0) throw new Error(`the model has failed: ${week.problems[0]}`)
  const model = figuresOf(week.topics[0]!.table, week.store.writtenBytes)
  console.error(`model: ${JSON.stringify(model)}`)
  if (model['largeFiles'] === 0) throw new Error('the run is too short for a bulk merge')
  return { ...real, ...Object.fromEntries(Object.entries(real).map(([key, value]) => [`${key}Ratio`, value / model[key]!])), ...cost }
}

function figuresOf({ snapshot }: DeltaTable, writtenBytes: number): Numbers {
  const large = [...snapshot.allFiles()].filter(isLarge).map(({ objectBytes }) => objectBytes)
  return { writes: writtenBytes / snapshot.bytes, largeFiles: large.length, fileSize: sum(large) / large.length, commits: snapshot.version }
}

export async function tableOf(context: CaseContext, target: Target) {
  const store = await context.store.open(target.store)
  const table = new DeltaTable(store, realEnv, `topics/${topic}`, { checkpoints: new InlineCheckpointEngine(), isReadOnly: true })
  await eventually('the table', async () => (await store.list(`${table.location}/`, { limit: 1 })).length > 0)
  await table.load()
  return { store, table, [Symbol.asyncDispose]: () => store.close() }
}

function kafkaOf({ address }: Target): kafkajs.Kafka {
  return new kafkajs.Kafka({ brokers: [address], logLevel: kafkajs.logLevel.NOTHING, connectionTimeout: 30_000 })
}

export function isLarge({ objectBytes }: TableFile): boolean {
  return objectBytes > mergedBytesMax
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0)
}
