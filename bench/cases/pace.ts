/** Whether typed tables keep their speed after pauses, and what a second Parquet thread gives one partition. */
import { readFile } from 'node:fs/promises'
import { Produce } from '../../protocol/messages/00-produce.ts'
import { encodeBatch } from '../../protocol/records/encoder.ts'
import { RawClient } from '../../test/support/raw-client.ts'
import { eventsFile } from '../json-documents.ts'
import { kcatConsume, kcatProduce } from '../peers/kcat.ts'
import { cpuSecondsOf, residentMb } from '../process-usage.ts'
import type { Numbers } from '../stats.ts'
import type { Target } from '../target.ts'
import type { Case, CaseContext } from './case.ts'
import { bayouAlone } from './case.ts'
import { fillTable, replayArgs } from './events.ts'
import { MB, atRest, flushed, load, sleep } from './parts.ts'

const common = { theme: 'JSON topics', subjects: bayouAlone, onRequest: true } as const
const WARM_UP_ROUNDS = 3
const BATCH_RECORDS = 2800
const REQUESTS_AT_ONCE = 8

export const paceCases: readonly Case[] = [
  {
    ...common,
    name: 'pauses',
    about: 'kcat produces 66 MB of JSON events and replays as many, twice without a pause and twice after a minute',
    stores: ['minio'],
    columns: [
      { key: 'ratioIn', title: 'CPU after a pause, over that without', unit: '×', better: 'lower' },
      { key: 'ratioBack', title: 'for the replay', unit: '×', better: 'lower' },
      { key: 'idleMb', title: 'memory in a pause', unit: 'MB', better: 'lower' },
    ],
    run: context => afterPauses(context, () => sleep(secondsOfPause(context) * 1000)),
  },
  {
    ...common,
    name: 'threads',
    about: 'a million JSON events into one partition and back, with one and two Parquet threads; the clients look at no record',
    stores: ['dir'],
    columns: [
      { key: 'ratioIn', title: 'rate of two threads, over one', unit: '×', better: 'higher' },
      { key: 'ratioBack', title: 'for the replay', unit: '×', better: 'higher' },
      { key: 'inMegabytesPerSecond', title: 'two threads', unit: 'MB/s', better: 'higher' },
      { key: 'backMegabytesPerSecond', title: 'their replay', unit: 'MB/s', better: 'higher' },
    ],
    async run(context) {
      const batches = await batchesOf(await eventsFile(context.quick ? 200_000 : 1_000_000))
      const [one, two] = [await withThreads(context, batches, 1), await withThreads(context, batches, 2)]
      const ratioOf = (key: string): number => two[key]! / one[key]!
      return { ...two, ratioIn: ratioOf('inMegabytesPerSecond'), ratioBack: ratioOf('backMegabytesPerSecond') }
    },
  },
]

function secondsOfPause({ seconds }: CaseContext): number {
  return seconds ?? 60
}

export async function afterPauses(context: CaseContext, pause: () => Promise<void>): Promise<Numbers> {
  const records = context.quick ? 20_000 : 200_000
  const file = await eventsFile(records)
  const args = [...replayArgs, '--table-compaction-enable', 'false']
  const filled = await context.start({ args })
  await fillTable(context, filled, 'old', file)
  await filled.stop()
  const target = await context.start({ args, url: filled.store })
  await load(context, target, 'create', { topic: 'new' })
  const cpuOf = async (work: () => Promise<unknown>): Promise<number> => {
    const before = await cpuSecondsOf(target.pid)
    await work()
    return (await cpuSecondsOf(target.pid)) - before
  }
  let idleMb = 0
  const rounds = async (count: number, before?: () => Promise<void>): Promise<{ into: number; back: number }> => {
    const sums = { into: 0, back: 0 }
    for (let round = 0; round < count; round++) {
      await before?.()
      idleMb = await residentMb(target.pid)
      sums.into += await cpuOf(() => kcatProduce(target.address, 'new', file).then(() => flushed(target)))
      sums.back += await cpuOf(() => kcatConsume(target.address, 'old', records))
    }
    return sums
  }
  await rounds(WARM_UP_ROUNDS)
  const [steady, paused] = [await rounds(2), await rounds(2, pause)]
  await target.stop()
  return { ratioIn: paused.into / steady.into, ratioBack: paused.back / steady.back, idleMb }
}

export async function batchesOf(file: string): Promise<Uint8Array[]> {
  const lines = (await readFile(file, 'utf8')).trimEnd().split('\n')
  return Array.from({ length: Math.ceil(lines.length / BATCH_RECORDS) }, (_, i) => {
    const texts = lines.slice(i * BATCH_RECORDS, (i + 1) * BATCH_RECORDS)
    return encodeBatch({ baseOffset: 0, records: texts.map(text => ({ timestamp: Date.now(), key: null, value: Buffer.from(text) })) })
  })
}

/** Each figure is that of the second pass. The replay follows a new start, so that it comes from the table. */
export async function withThreads(context: CaseContext, batches: readonly Uint8Array[], threads: number): Promise<Numbers> {
  const args = [...replayArgs, '--table-compaction-enable', 'false', '--table-worker-threads', String(threads)]
  const megabytes = batches.reduce((sum, { length }) => sum + length, 0) / MB
  const secondPass = async (target: Target, work: () => Promise<unknown>): Promise<[rate: number, cores: number]> => {
    await work()
    const [startedAt, before] = [performance.now(), await cpuSecondsOf(target.pid)]
    await work()
    const seconds = (performance.now() - startedAt) / 1000
    return [megabytes / seconds, ((await cpuSecondsOf(target.pid)) - before) / seconds]
  }
  const writer = await context.start({ args })
  await load(context, writer, 'create', { topic: 'events' })
  const [inMegabytesPerSecond, inCores] = await secondPass(writer, () => produce(writer, 'events', batches))
  await atRest(writer)
  await writer.stop()
  const reader = await context.start({ args, url: writer.store })
  const [rate, backCores] = await secondPass(reader, () => load(context, reader, 'scan', { topic: 'events' }))
  await reader.stop()
  // The topic has the batches twice.
  return { inMegabytesPerSecond, inCores, backMegabytesPerSecond: 2 * rate, backCores }
}

/** Resolves when the batches are in the table. */
async function produce(target: Target, name: string, batches: readonly Uint8Array[]): Promise<void> {
  const client = await RawClient.connect(target.address)
  const queue = batches.values()
  const send = async (): Promise<void> => {
    for (const batch of queue) {
      const topicData = [{ name, partitionData: [{ index: 0, records: [batch] }] }]
      const { responses } = await client.send(Produce, 9, { transactionalId: null, acks: -1, timeoutMs: 60_000, topicData })
      const { errorCode } = responses[0]!.partitionResponses[0]!
      if (errorCode !== 0) throw new Error(`a batch was refused with the error ${errorCode}`)
    }
  }
  await Promise.all(Array.from({ length: REQUESTS_AT_ONCE }, send)).finally(() => client.close())
  await flushed(target)
}
