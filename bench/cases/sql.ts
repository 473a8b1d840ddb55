/** SQL over topics: a small query, and a sum over a large table against DuckDB alone. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { link, mkdir, readFile, readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { httpClient } from '../../src/contract/http-client.ts'
import { TopicClient } from '../../test/readers/support.ts'
import { seededRandom } from '../../test/support/env.ts'
import { runToEnd } from '../peers/processes.ts'
import { median } from '../stats.ts'
import type { Target } from '../target.ts'
import type { Case, CaseContext } from './case.ts'
import { bayouAlone } from './case.ts'
import { atRest, commitsEvery, flushed, unflushedRecords } from './parts.ts'

const common = { theme: 'JSON topics', subjects: bayouAlone, stores: ['minio'], onRequest: true } as const
const COUNTRIES = 30
/** As the merged files of a large table. */
const LINKED_FILE_BYTES = 18e6
const BATCH_RECORDS = 5000
/** Below the limit of 1 MiB for a batch. */
const WIDE_BATCH_RECORDS = 700
const ROUNDS = 7
const SUM = 'SELECT country, sum(amount) FROM orders GROUP BY 1 ORDER BY 1'
const ONE_SUM = 'SELECT sum(amount) FROM orders'
const TEXT_FIELDS = 17
/** Random, so that a record takes about `TEXT_FIELDS` times this in the table. A multiple of 3. */
const TEXT_BYTES = 48
const SMALL_ROUNDS = 21
/** Between the queries of a person. */
const PAUSE_MS = 300

export const sqlCases: readonly Case[] = [
  {
    ...common,
    name: 'sql-small',
    about: 'a sum by country over 1,000 JSON records, over HTTP',
    columns: [
      { key: 'pausedMs', title: 'after a pause', unit: 'ms', better: 'lower' },
      { key: 'nextMs', title: 'one after the other', unit: 'ms', better: 'lower' },
      { key: 'firstMs', title: 'the first', unit: 'ms', better: 'lower' },
    ],
    async run(context) {
      const target = await context.start()
      await produceOrders(target, 1000)
      const api = httpClient({ url: target.http! })
      const query = async (): Promise<void> => assert.equal((await api.call('POST /sql', { sql: SUM })).rows.length, COUNTRIES)
      const firstMs = await timed(query)
      const [paused, next]: [number[], number[]] = [[], []]
      for (let round = 0; round < SMALL_ROUNDS; round++) next.push(await timed(query))
      for (let round = 0; round < ROUNDS; round++) paused.push(await sleep(PAUSE_MS).then(() => timed(query)))
      await target.stop()
      return { pausedMs: median(paused), nextMs: median(next), firstMs }
    },
  },
  {
    ...common,
    name: 'sql-column',
    stores: ['dir'],
    needs: 'python',
    about: 'the sum of one of twenty columns of an attached table of 10 GB, whose files are hard links to one that the broker has written',
    columns: [
      { key: 'ratio', title: 'the sum over DuckDB alone', unit: '×', better: 'lower' },
      { key: 'sumMs', title: 'the sum', unit: 'ms', better: 'lower' },
      { key: 'aloneMs', title: 'DuckDB alone', unit: 'ms', better: 'lower' },
    ],
    async run(context) {
      assert.equal(context.store.name, 'dir', 'hard links need a directory')
      const target = await context.start(commitsEvery(5000))
      await produceWide(target, LINKED_FILE_BYTES)
      const table = join(target.store, 'linked')
      await linkTable(join(target.store, 'topics', 'orders'), table, (context.gigabytes ?? (context.quick ? 0.1 : 10)) * 1e9)
      const client = await TopicClient.connect(target)
      await client.create('linked', 1, { 'bayou.attach.table': table })
      client.close()
      await atRest(target)
      const api = httpClient({ url: target.http! })
      const query = () => api.call('POST /sql', { sql: ONE_SUM.replace('orders', 'linked') })
      const { rows } = await query()
      const times: number[] = []
      for (let round = 0; round < ROUNDS; round++) times.push(await sleep(PAUSE_MS).then(() => timed(query)))
      await target.stop()
      const alone = await inDuckDbAlone(context, table, ONE_SUM)
      assert.deepEqual(rows, alone.rows)
      return { ratio: median(times) / alone.ms, sumMs: median(times), aloneMs: alone.ms, files: alone.files, tableBytes: alone.tableBytes }
    },
  },
]

async function produceOrders(target: Target, count: number): Promise<void> {
  const client = await TopicClient.connect(target)
  await client.create('orders', 1, { 'bayou.value.format': 'json' })
  const random = seededRandom(1)
  const below = (end: number): number => Math.floor(random() * end)
  for (let first = 0; first < count; first += BATCH_RECORDS) {
    const records = Array.from({ length: Math.min(BATCH_RECORDS, count - first) }, (_, index) => {
      const order = { id: first + index, country: `c${below(COUNTRIES)}`, amount: below(10_000), customer: `user-${below(100_000)}` }
      return { key: Buffer.from(order.customer), value: Buffer.from(JSON.stringify(order)), headers: [], timestamp: Date.now() }
    })
    await client.produce('orders', 0, records)
  }
  client.close()
  await flushed(target)
}

/** Produces until the table has about `tableBytes`, and waits for its merges. */
async function produceWide(target: Target, tableBytes: number): Promise<void> {
  const client = await TopicClient.connect(target)
  await client.create('orders', 1, { 'bayou.value.format': 'json' })
  const random = seededRandom(1)
  const length = (TEXT_BYTES / 3) * 4
  let [id, sent] = [0, Promise.resolve(0)]
  for (let batch = 1; id * TEXT_FIELDS * TEXT_BYTES < tableBytes; batch++) {
    const texts = randomBytes(WIDE_BATCH_RECORDS * TEXT_FIELDS * TEXT_BYTES).toString('base64')
    let at = 0
    const records = Array.from({ length: WIDE_BATCH_RECORDS }, () => {
      let json = `{"id":${id++},"country":"c${Math.floor(random() * 30)}","amount":${Math.floor(random() * 1e8)}`
      for (let field = 0; field < TEXT_FIELDS; field++) json += `,"text${field}":"${texts.slice(at, (at += length))}"`
      return { key: null, value: Buffer.from(`${json}}`), headers: [], timestamp: Date.now() }
    })
    await sent
    sent = client.produce('orders', 0, records)
    // The flusher may be slower than the producer.
    while (batch % 100 === 0 && (await unflushedRecords(target)) > 500_000) await sleep(100)
  }
  await sent
  client.close()
  await atRest(target)
}

/** Writes a table of about `tableBytes`. Each of its files is a link to the largest of the table in `source`. */
async function linkTable(source: string, table: string, tableBytes: number): Promise<void> {
  type Action = { protocol?: object; metaData?: object; add?: { path: string; size: number } }
  const commits = (await readdir(join(source, '_delta_log'))).filter(name => /^\d+\.json$/.test(name)).toSorted()
  const texts = await Promise.all(commits.map(name => readFile(join(source, '_delta_log', name), 'utf8')))
  const actions = texts.flatMap(text => text.trim().split('\n')).map(line => JSON.parse(line) as Action)
  const add = actions.flatMap(action => action.add ?? []).reduce((a, b) => (a.size > b.size ? a : b))
  const adds = Array.from({ length: Math.ceil(tableBytes / add.size) }, (_, index) => ({ add: { ...add, path: `${index}.parquet` } }))
  await mkdir(join(table, '_delta_log'), { recursive: true })
  for (const one of adds) await link(join(source, add.path), join(table, one.add.path))
  const commit = [actions.findLast(({ protocol }) => protocol), actions.findLast(({ metaData }) => metaData), ...adds]
  await writeFile(join(table, '_delta_log', commits[0]!), commit.map(action => `${JSON.stringify(action)}\n`).join(''))
}

async function inDuckDbAlone(context: CaseContext, table: string, sql: string) {
  const args = ['-B', fileURLToPath(new URL('../peers/query_sum.py', import.meta.url)), table, sql]
  const output = await runToEnd(context.python(), args, { timeoutMs: 600_000, env: context.store.env })
  return JSON.parse(output) as { ms: number; rows: unknown[][]; tableBytes: number; files: number }
}

async function timed(work: () => Promise<unknown>): Promise<number> {
  const startedMs = performance.now()
  await work()
  return performance.now() - startedMs
}
