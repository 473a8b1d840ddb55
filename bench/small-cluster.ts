/**
 * The bill of a small cluster: `node bench/small-cluster.ts PROFILE BROKERS SEED [FLAG VALUE]` runs whole brokers in virtual time on the
 * simulated S3, and prints its figures. It needs a process of its own, because such a world replaces sockets and threads.
 */
import { monthSeconds } from '../src/cost/bill.ts'
import { storePrices } from '../src/cost/prices.ts'
import { Bucket } from '../test/budgets/bucket.ts'
import { commit, createTopics, send, upTo } from '../test/budgets/clients.ts'
import type { Numbers } from './stats.ts'

const MINUTE_MS = 60_000
const BUSY = { topics: 5, everyMs: 200, records: 12 }
const QUIET = { topics: 45, everyMs: MINUTE_MS, records: 1 }
const GROUPS = { count: 20, everyMs: 5000 }
const PARTITIONS = 4

const [profile = 'balanced', brokers = '3', seed = '1', flag, value = ''] = process.argv.slice(2)
const bucket = new Bucket({ profile, seed: Number(seed) })
const { env } = bucket
let phase: 'load' | 'idle' | 'over' = 'load'

/** Begins the task at random times while the phase is one of these, without waiting for it. */
async function repeat(everyMs: number, phases: readonly string[], task: () => Promise<void>): Promise<void> {
  const open = new Set<Promise<unknown>>()
  for (await env.clock.sleep(everyMs * env.random()); phases.includes(phase); await env.clock.sleep(everyMs * (0.5 + env.random()))) {
    const one: Promise<unknown> = task().then(() => open.delete(one))
    open.add(one)
  }
  await Promise.all(open)
}

async function dollarsOf(minutes: number): Promise<number> {
  const { writes, reads } = storePrices[0]
  const prices = { PUT: writes, LIST: writes, GET: reads, HEAD: reads, DELETE: 0 }
  const requests = await bucket.requestsOf(() => env.clock.sleep(minutes * MINUTE_MS))
  return (requests.reduce((sum, { kind }) => sum + prices[kind] / 1e6, 0) * monthSeconds) / (minutes * 60)
}

async function run(): Promise<Numbers> {
  for (const n of upTo(Number(brokers))) await bucket.startNode(n + 1, flag === undefined ? {} : { [flag]: value })
  const topics = await createTopics(bucket, BUSY.topics + QUIET.topics, PARTITIONS)
  const sends = topics.map(() => 0)
  const producers = topics.map((topic, n) => {
    const { everyMs, records } = n < BUSY.topics ? BUSY : QUIET
    return repeat(everyMs, ['load'], async () => {
      await send(bucket, [topic], 1, records)
      sends[n]!++
    })
  })
  const groups = upTo(GROUPS.count).map(n =>
    repeat(GROUPS.everyMs, ['load', 'idle'], () => commit(bucket, `group-${n}`, topics[n]!, PARTITIONS, sends[n]!)),
  )
  // Until then, quiet topics are flushed more often.
  await env.clock.sleep(10 * MINUTE_MS)
  const dollars = await dollarsOf(5)
  phase = 'idle'
  await env.clock.sleep(7 * MINUTE_MS)
  const idleDollars = await dollarsOf(5)
  phase = 'over'
  await Promise.all([...producers, ...groups])
  await bucket.cluster.end()
  return { dollars, idleDollars }
}

console.log(JSON.stringify(await bucket.run(run)))
process.exit(0)
