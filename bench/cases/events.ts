/** The whole way of JSON events: from kcat into a typed table, and from there back to kcat. */
import { stat } from 'node:fs/promises'
import { eventsFile } from '../json-documents.ts'
import { secondsUntilSunk } from '../peers/sinks.ts'
import { kcatConsume, kcatProduce } from '../peers/kcat.ts'
import type { Codec } from '../peers/kcat.ts'
import type { Numbers } from '../stats.ts'
import { topicOf } from '../target.ts'
import type { Target } from '../target.ts'
import type { Case, CaseContext } from './case.ts'
import { andOther, bandwidth, clientPerGb, cpuPerGb, mainPerGb, storePerGb, withKafka } from './case.ts'
import { MB, Meter, atRest, flushed, load } from './parts.ts'

const common = { theme: 'JSON topics', subjects: andOther(withKafka), stores: ['minio'] } as const
const typed = ['--table-value-format', 'auto']
/** After a new start with these flags, no record is in the write-ahead log. */
export const replayArgs = [...typed, '--lane-retention-bytes', '0']
const costColumns = [cpuPerGb, mainPerGb, storePerGb, clientPerGb] as const

export const eventCases: readonly Case[] = [
  {
    ...common,
    name: 'events-table',
    needs: 'python',
    about: 'kcat produces a million JSON events, until they are in a table with `auto`; Kafka without a table, and with a sink of delta-rs',
    columns: [
      { ...bandwidth, title: 'Kafka without a table' },
      { key: 'sinkMegabytesPerSecond', title: 'Kafka with a sink', unit: 'MB/s', better: 'higher' },
      ...costColumns,
    ],
    async run(context) {
      const events = await eventsOf(context)
      const target = await context.start({ args: typed })
      await fillTable(context, target, 'warm-up', events.file)
      const meter = await Meter.start(target)
      const seconds = await fillTable(context, target, 'events', events.file)
      const cost = await meter.stop(events.megabytes)
      const sinkSeconds = target.subject === 'bayou' ? seconds : await fillWithSink(context, target, events)
      await target.stop()
      return { megabytesPerSecond: events.megabytes / seconds, sinkMegabytesPerSecond: events.megabytes / sinkSeconds, ...cost }
    },
  },
  {
    ...common,
    name: 'events-zstd',
    about: 'the same events from kcat with zstd, until they are in the table; also without compression, for the ratio',
    columns: [cpuPerGb, { key: 'ratioCpu', title: 'over that without compression', unit: '×', better: 'lower' }, bandwidth],
    async run(context) {
      const events = await eventsOf(context)
      const target = await context.start({ args: typed })
      const measure = async (topic: string, codec: Codec): Promise<Numbers> => {
        const meter = await Meter.start(target)
        const seconds = await fillTable(context, target, topic, events.file, codec)
        return { megabytesPerSecond: events.megabytes / seconds, ...(await meter.stop(events.megabytes)) }
      }
      await fillTable(context, target, 'warm-up', events.file, 'zstd')
      const [plain, zstd] = [await measure('plain', 'none'), await measure('zstd', 'zstd')]
      await target.stop()
      return { ...zstd, ...(target.pid !== 0 && { ratioCpu: zstd['cpuSeconds']! / plain['cpuSeconds']! }) }
    },
  },
  {
    ...common,
    name: 'events-replay',
    about: 'kcat reads a million JSON events; Bayou was started again, and prints them from the typed columns of its table',
    columns: [bandwidth, ...costColumns],
    async run(context) {
      const events = await eventsOf(context)
      const target = await context.start({ args: replayArgs })
      for (const topic of ['warm-up', 'events']) await fillTable(context, target, topic, events.file)
      return await replay(context, target, 'events', events)
    },
  },
]

interface Events {
  readonly file: string
  readonly records: number
  /** Of the values. */
  readonly megabytes: number
}

async function eventsOf({ quick }: CaseContext): Promise<Events> {
  const records = quick ? 200_000 : 1_000_000
  const file = await eventsFile(records)
  return { file, records, megabytes: ((await stat(file)).size - records) / MB }
}

/** Returns the seconds until all lines of the file are acknowledged, and with Bayou in the table. */
export async function fillTable(context: CaseContext, target: Target, topic: string, file: string, codec?: Codec): Promise<number> {
  await load(context, target, 'create', { topic })
  if (target.subject === 'bayou') await atRest(target)
  const startedAt = performance.now()
  await kcatProduce(target.address, topicOf(target, topic), file, codec)
  await flushed(target)
  return (performance.now() - startedAt) / 1000
}

/** Measures a read of `topic` after one of the topic `warm-up`, and stops the broker. Bayou is started again first. */
export async function replay(context: CaseContext, filled: Target, topic: string, { records, megabytes }: Events): Promise<Numbers> {
  let target = filled
  if (target.subject === 'bayou') {
    await atRest(target)
    await target.stop()
    target = await context.start({ args: replayArgs, url: target.store })
  }
  await kcatConsume(target.address, topicOf(target, 'warm-up'), records)
  const meter = await Meter.start(target)
  const seconds = await kcatConsume(target.address, topicOf(target, topic), records)
  const cost = await meter.stop(megabytes)
  await target.stop()
  return { megabytesPerSecond: megabytes / seconds, ...cost }
}

async function fillWithSink(context: CaseContext, target: Target, { file, records }: Events): Promise<number> {
  const { address } = target
  await load(context, target, 'create', { topic: 'sunk' })
  const topic = topicOf(target, 'sunk')
  const options = { python: context.python(), env: context.store.env, address, topic, records, table: context.store.freshUrl() }
  return await secondsUntilSunk(options, () => kcatProduce(address, topic, file))
}
