/** What a replay costs after an OPTIMIZE of delta-rs, beside a replay of the same records from Bayou's own files (ADR 5). */
import { join } from 'node:path'
import { TopicClient } from '../../test/readers/support.ts'
import { storageOptions } from '../peers/delta-queue.ts'
import { runToEnd } from '../peers/processes.ts'
import { cpuSecondsOf, residentMb } from '../process-usage.ts'
import type { Numbers } from '../stats.ts'
import type { Case, CaseContext } from './case.ts'
import { bayouAlone } from './case.ts'
import { MB, flushed } from './parts.ts'

const topic = 'events'
const partitions = 12
/** No record is left in the write-ahead log, and only delta-rs rewrites files. */
const args = ['--lane-retention-bytes', '0', '--table-compaction-enable', 'false']
const stepMsMax = 15 * 60_000

interface Values {
  readonly name: string
  readonly about: string
  readonly size: number
  readonly isJson: boolean
}

interface Layout {
  readonly name: string
  readonly about: string
  readonly megabytes: number
  /** Arguments of `optimize` in optimize.py. */
  readonly job: object
}

const allValues: readonly Values[] = [
  { name: 'bytes', about: 'random values of 4,000 B', size: 4000, isJson: false },
  { name: 'typed', about: 'JSON of 400 B in typed columns', size: 400, isJson: true },
]

const layouts: readonly Layout[] = [
  { name: 'optimize', about: 'an OPTIMIZE with its defaults', megabytes: 90, job: {} },
  { name: 'optimize-large', about: 'an OPTIMIZE into one row group', megabytes: 360, job: { target_size: 2 ** 30 } },
  { name: 'optimize-by-key', about: 'a Z-ORDER by key', megabytes: 360, job: { z_order: ['key'] } },
]

export const optimizeCases: readonly Case[] = layouts.flatMap(layout => allValues.map(values => optimizeCase(layout, values)))

function optimizeCase(layout: Layout, values: Values): Case {
  return {
    name: `${layout.name}-${values.name}`,
    theme: 'Other writers',
    about: `librdkafka replays ${layout.megabytes} MB of ${values.about} from ${partitions} partitions, before and after ${layout.about} by delta-rs`,
    onRequest: true,
    subjects: bayouAlone,
    stores: ['minio'],
    needs: 'python',
    columns: [
      { key: 'fetchedRatio', title: 'fetched, over the size of the table', unit: '×', better: 'lower' },
      { key: 'ownFetchedRatio', title: 'the same before', unit: '×', better: 'lower' },
      { key: 'rssPeakMb', title: 'peak memory', unit: 'MB', better: 'lower' },
      { key: 'ratioMemory', title: 'over that before', unit: '×', better: 'lower' },
      { key: 'ratioCpu', title: 'CPU time over that before', unit: '×', better: 'lower' },
      { key: 'rowGroupMb', title: 'row group', unit: 'MB', better: 'lower' },
    ],
    async run(context) {
      const megabytes = context.gigabytes === null ? layout.megabytes / (context.quick ? 3 : 1) : context.gigabytes * 1000
      const filled = await fill(context, values, Math.round((megabytes * MB) / values.size))
      const own = await replay(context, filled)
      await step(context, 'optimize', { ...tableOf(context, filled), ...layout.job })
      const other = await replay(context, filled)
      return {
        ...other,
        ownFetchedRatio: own.fetchedRatio,
        ownRssPeakMb: own.rssPeakMb,
        ownCpuSeconds: own.cpuSeconds,
        ratioMemory: other.rssPeakMb / own.rssPeakMb,
        ratioCpu: other.cpuSeconds / own.cpuSeconds,
      }
    },
  }
}

interface Filled {
  /** The broker's place in the store. */
  readonly url: string
  readonly records: number
  readonly checksum: number
}

async function fill(context: CaseContext, { size, isJson }: Values, records: number): Promise<Filled> {
  const target = await context.start({ args })
  const client = await TopicClient.connect(target)
  await client.create(topic, partitions, isJson ? { 'bayou.value.format': 'auto' } : {})
  client.close()
  const { checksum } = await step(context, 'produce', { brokers: target.address, topic, partitions, records, size, is_json: isJson })
  await flushed(target)
  await target.stop()
  return { url: target.store, records, checksum: checksum! }
}

/** Each replay has a new broker, whose caches are empty and whose peak of memory is that of the replay. */
async function replay(
  context: CaseContext,
  filled: Filled,
): Promise<Numbers & Record<'fetchedRatio' | 'rssPeakMb' | 'cpuSeconds', number>> {
  const { bytes, rowGroupBytes, columns } = await step(context, 'describe', tableOf(context, filled))
  const target = await context.start({ args, url: filled.url })
  const cpuBefore = await cpuSecondsOf(target.pid)
  const { checksum, seconds } = await step(context, 'consume', { brokers: target.address, topic, partitions, records: filled.records })
  const [cpuAfter, rssPeakMb, metrics] = await Promise.all([cpuSecondsOf(target.pid), residentMb(target.pid, 'VmHWM'), target.metrics()])
  await target.stop()
  if (checksum !== filled.checksum) throw new Error('the replay has other records than those that were sent')
  const ofReads = (metric: string): number =>
    Object.entries(metrics).reduce((sum, [name, value]) => sum + (name.startsWith(`${metric}{cause="reads"`) ? value : 0), 0)
  return {
    fetchedRatio: ofReads('bayou_store_bytes_total') / bytes!,
    requests: ofReads('bayou_store_operations_total'),
    rssPeakMb,
    cpuSeconds: cpuAfter - cpuBefore,
    seconds: seconds!,
    tableMb: bytes! / MB,
    rowGroupMb: rowGroupBytes! / MB,
    columns: columns!,
  }
}

function tableOf({ store }: CaseContext, { url }: Filled): object {
  return { url: `${url}/topics/${topic}`, storage: storageOptions(store) }
}

async function step(context: CaseContext, name: string, options: object): Promise<Numbers> {
  const words = [join(import.meta.dirname, 'optimize.py'), name, JSON.stringify(options)]
  return JSON.parse(await runToEnd(context.python(), words, { timeoutMs: stepMsMax, env: context.store.env })) as Numbers
}
