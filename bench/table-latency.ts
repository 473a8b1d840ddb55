/**
 * The latency table of Pathway's articles on Delta tables as a queue: the seconds from the moment at which a message of 18 B is due until a
 * reader has it. The readers are delta-rs on the table and a kafkajs consumer, one at a time, each on a new topic with one partition.
 */
import { parseArgs } from 'node:util'
import { Kafka, logLevel } from 'kafkajs'
import { realEnv } from '../src/runtime/real-env.ts'
import { withTimeout } from '../storage/tasks/timeout.ts'
import { untilIdle } from './idle.ts'
import { buildLoad, runLoad } from './load.ts'
import { deltaPython, startTableReader } from './peers/delta-queue.ts'
import { median } from './stats.ts'
import { openBenchStore, storeNames } from './stores.ts'
import type { BenchStore } from './stores.ts'
import { startBayou } from './target.ts'
import type { Target } from './target.ts'

const usage = `node bench/table-latency.ts [flags]
  --rates N,…       messages a second; default 10000,30000,70000,150000,250000
  --seconds S       measured for each row and run; default 20
  --warmup S        seconds before that; default 5
  --runs N          each figure is the median of so many runs; default 3
  --readers NAMES   default delta-rs,kafkajs
  --flush MS,…      table.flush.interval.ms, or "default"; default default,100
  --store NAME      default minio
  --now             does not wait for an idle machine
  --profile DIR     CPU profiles of Bayou`

const { values: flags } = parseArgs({
  options: {
    rates: { type: 'string', default: '10000,30000,70000,150000,250000' },
    seconds: { type: 'string', default: '20' },
    warmup: { type: 'string', default: '5' },
    runs: { type: 'string', default: '3' },
    readers: { type: 'string', default: 'delta-rs,kafkajs' },
    flush: { type: 'string', default: 'default,100' },
    store: { type: 'string', default: 'minio' },
    profile: { type: 'string' },
    now: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})

const PERCENTS = [50, 75, 85, 95, 99] as const
const VALUE_BYTES = 18
/** Messages are due in so many equal bursts a second. */
const TICKS = 100
/** A reader that is further behind at the end fails the run. */
const GIVE_UP_SECONDS = 90

interface Scene {
  readonly store: BenchStore
  readonly target: Target
  readonly topic: string
  readonly records: number
  readonly warmup: number
  /** Resolves when all records are acknowledged. */
  readonly produce: () => Promise<unknown>
}

/** Each returns the milliseconds at `PERCENTS`. */
const readers = {
  async 'delta-rs'({ store, target, topic, records, warmup, produce }: Scene): Promise<number[]> {
    const reader = await startTableReader(await deltaPython(), store, `${target.store}/topics/${topic}`, records, warmup)
    await produce()
    const ages = await reader.result()
    if (ages.rows !== records) throw new Error(`delta-rs had ${ages.rows} of ${records} rows`)
    return PERCENTS.map(percent => ages[`p${percent}`])
  },

  async kafkajs({ target, topic, records, warmup, produce }: Scene): Promise<number[]> {
    const consumer = new Kafka({ brokers: [target.address], logLevel: logLevel.NOTHING }).consumer({ groupId: topic })
    const ages = new Float64Array(records)
    const [fetching, done] = [Promise.withResolvers<unknown>(), Promise.withResolvers<void>()]
    let [received, measured, firstDueMs] = [0, 0, Infinity]
    consumer.on(consumer.events.FETCH_START, fetching.resolve)
    try {
      await consumer.subscribe({ topic, fromBeginning: true })
      await consumer.run({
        async eachBatch({ batch: { messages } }) {
          const nowMs = Date.now()
          for (const { value } of messages) {
            const dueMs = (value!.readUInt32BE(0) * 2 ** 32 + value!.readUInt32BE(4)) / 1e6
            firstDueMs = Math.min(firstDueMs, dueMs)
            if (dueMs >= firstDueMs + warmup * 1000) ages[measured++] = nowMs - dueMs
          }
          received += messages.length
          if (received >= records) done.resolve()
        },
      })
      await inTime(fetching.promise, 'kafkajs does not fetch')
      await produce()
      await inTime(done.promise, 'kafkajs lacks records')
    } finally {
      // Waits for the last fetch, so it ends beside the next row.
      disconnects.push(consumer.disconnect())
    }
    const sorted = ages.subarray(0, measured).sort()
    return PERCENTS.map(percent => sorted[Math.floor((percent / 100) * measured)]!)
  },
}
const disconnects: Promise<void>[] = []

async function inTime(event: Promise<unknown>, failure: string): Promise<void> {
  const hasHappened = event.then(() => true)
  if ((await withTimeout(realEnv.clock, GIVE_UP_SECONDS * 1000, hasHappened)) !== true) throw new Error(failure)
}

function numberOf(flag: string, text: string, least: number): number {
  if (text.trim() === '' || !(Number(text) >= least)) throw new Error(`--${flag} ${text}: a number of at least ${least}`)
  return Number(text)
}

function oneOf<T extends string>(flag: string, text: string, names: readonly T[]): T {
  const name = names.find(one => one === text)
  if (name === undefined) throw new Error(`--${flag} ${text}: ${names.join(', ')}`)
  return name
}

async function main(): Promise<void> {
  const rates = flags.rates.split(',').map(rate => numberOf('rates', rate, TICKS))
  const [seconds, warmup, runs] = [
    numberOf('seconds', flags.seconds, 1),
    numberOf('warmup', flags.warmup, 0),
    numberOf('runs', flags.runs, 1),
  ]
  const names = flags.readers.split(',').map(name => oneOf('readers', name, ['delta-rs', 'kafkajs'] as const))
  const intervals = flags.flush.split(',').map(ms => (ms === 'default' ? null : numberOf('flush', ms, 1)))
  const program = await buildLoad(console.error)
  if (!flags.now) await untilIdle()
  const store = await openBenchStore(oneOf('store', flags.store, storeNames))
  /** The percentiles of each run, by the first cells of their row. */
  const rows = new Map<string, number[][]>()
  for (let run = 1; run <= runs; run++) {
    for (const intervalMs of intervals) {
      const args = intervalMs === null ? [] : ['--table-flush-interval-ms', String(intervalMs)]
      const target = await startBayou(store, { args, ...(flags.profile !== undefined && { profileDir: flags.profile }) })
      for (const [index, { name, rate }] of names.flatMap(name => rates.map(rate => ({ name, rate }))).entries()) {
        const [topic, burst] = [`times-${index}`, Math.round(rate / TICKS)]
        const records = Math.ceil(((warmup + seconds) * rate) / burst) * burst
        const common = { brokers: target.address, topic }
        await runLoad(program, 'create', common)
        const produce = (): Promise<unknown> =>
          runLoad(program, 'times', { ...common, size: VALUE_BYTES, rate, burst, records }, warmup + seconds + GIVE_UP_SECONDS)
        const ms = await readers[name]({ store, target, topic, records, warmup, produce })
        const row = `${name} | ${intervalMs === null ? 'default' : `${intervalMs} ms`} | ${rate.toLocaleString('en-US')}`
        rows.set(row, [...(rows.get(row) ?? []), ms])
        console.error(`run ${run}: ${lineOf(row, [ms])}`)
      }
      await Promise.all(disconnects.splice(0))
      await target.stop()
    }
  }
  await store.close()
  console.log(`Seconds on ${store.name}; medians of ${runs} × ${seconds} s, each after ${warmup} s.\n`)
  console.log(`| Reader | Flush interval | Messages a second | ${PERCENTS.map(percent => `p${percent}`).join(' | ')} |`)
  console.log(`|---|---|--:|${'--:|'.repeat(PERCENTS.length)}`)
  for (const name of names) for (const [row, all] of rows) if (row.startsWith(name)) console.log(lineOf(row, all))
}

function lineOf(row: string, runs: readonly (readonly number[])[]): string {
  return `| ${row} | ${PERCENTS.map((_, i) => (median(runs.map(ms => ms[i]!)) / 1000).toFixed(3)).join(' | ')} |`
}

// The exit handlers end the broker and the store, and remove their folders.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => process.exit(1))

try {
  if (flags.help) console.log(usage)
  else await main()
} catch (error) {
  console.error(error instanceof Error ? error.message : String(error))
  process.exit(1)
}
