/** An upsert of many steps. Steps and files are small here, so that a few thousand records are a large topic. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { UpsertProcess } from '../../src/current/upsert-process.ts'
import { upsert } from '../../src/current/upsert.ts'
import { tableOf } from '../../src/sql/tables.ts'
import { TableLog } from '../../storage/current/table-log.ts'
import { flushAppId } from '../../storage/delta/app-ids.ts'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import { stateOf } from '../../storage/delta/table-state.ts'
import { topicByName } from '../../storage/journal/state.ts'
import { alterTopic } from '../api/support.ts'
import { seededRandom } from '../support/env.ts'
import { LEFT_OUT, change, client, clock, cluster, expectRows, leader, sql } from './maintained-tables.ts'
import { record } from './support.ts'

const [RECORDS, STEP_ROWS, FILE_ROWS] = [4000, 160, 160]

/** Returns the bytes of the data files that it has written, as a multiple of those that the table has. */
async function build(name: string, stepRows = STEP_ROWS): Promise<number> {
  const { engine, journal, services } = leader!
  const { env, layouts } = engine
  const topic = topicByName(journal.state, name)!
  const led = engine.shard(topic.id)!
  const state = stateOf(led.table)
  const checkpoints = new InlineCheckpointEngine()
  let written = 0
  const store = new Proxy(cluster.store, {
    get:
      (target, method: 'put') =>
      (...input: Parameters<typeof target.put>) => {
        if (method === 'put' && input[0].includes('/data/')) written += input[1].reduce((sum, part) => sum + part.length, 0)
        return target[method](...input)
      },
  })
  const upkeep = { logRetentionMs: 3_600_000, deletedFileRetentionMs: 3_600_000 }
  const log = new TableLog({ store, env, checkpoints, location: `current/${name}`, upkeep })
  const process = new UpsertProcess(services.config, clock, error => assert.ifError(error))
  after(() => process.close())
  await upsert({
    env,
    process,
    layouts,
    log,
    topic,
    config: led.config,
    compression: 'zstd',
    signal: new AbortController().signal,
    source: { ...tableOf({ store, location: topic.location, log: { checkpoints, clock } }, state), state },
    completeBelow: partition => state.txns.get(flushAppId(topic.id, partition))!,
    logStartOf: () => 0,
    limits: { rows: stepRows, bytes: 2 ** 25 },
    fileRows: FILE_ROWS,
    warn: message => assert.fail(message),
  })
  return written / (await log.read())!.files.reduce((sum, { objectBytes }) => sum + objectBytes, 0)
}

test('scattered keys do not rewrite the table in each step, and their changes count as in the order of the topic', async () => {
  await cluster.createTopic('scattered', leader!, 2, { 'bayou.value.format': 'auto' })
  const random = seededRandom(1)
  const below = (end: number) => Math.floor(random() * end)
  const rows = new Map<number, [n: number, body: string]>()
  const sent = [[], []] as ReturnType<typeof change>[][]
  const startMs = Date.now() - 60_000
  for (let lsn = 1; lsn <= RECORDS; lsn++) {
    const send = (id: number, one: ReturnType<typeof change>) => sent[id % 2]!.push({ ...one, timestamp: startMs + lsn })
    const [fresh, kind] = [below(2 ** 31), rows.size < 10 ? 9 : below(20)]
    // A hot key has more changes than fit into a step.
    const id = kind < 3 ? rows.keys().next().value! : [...rows.keys()][1 + below(rows.size - 1)]!
    if (kind < 5) {
      rows.set(id, [lsn, rows.get(id)![1]])
      send(id, change('u', lsn, id, { n: lsn, body: LEFT_OUT }))
    } else if (kind < 7) {
      send(id, change('d', lsn, id, null, kind === 6 ? 'newkey' : undefined))
      send(id, record(`{"id":${id}}`, null))
      if (kind === 6) {
        rows.set(fresh, [lsn, rows.get(id)![1]])
        send(fresh, change('c', lsn, fresh, { n: lsn, body: LEFT_OUT }, 'oldkey'))
      }
      rows.delete(id)
    } else {
      rows.set(fresh, [lsn, `text ${lsn}`])
      send(fresh, change('c', lsn, fresh, { n: lsn, body: `text ${lsn}` }))
    }
  }
  for (const [partition, records] of sent.entries()) await client.produce('scattered', partition, records)
  await sql('SELECT count(*) FROM scattered')
  const copies = await build('scattered')
  // With a rewrite in each step it is 15.
  assert.ok(copies < 11, `the table was written ${copies} times`)
  await alterTopic(client.raw, { name: 'scattered' }, 'bayou.current.table', 'true')
  const expected = [...rows].reduce((sum, [id, [n, body]]) => sum + (id % 1000) * n * Number(body.slice(5)), 0)
  await expectRows('scattered', 'count(*), sum(id % 1000 * n * body[6:]::BIGINT)::DOUBLE', [[rows.size, expected]])
})

test('ascending keys are written once, also if a step changes the last file', async () => {
  await cluster.createTopic('ascending', leader!, 1, { 'bayou.value.format': 'auto' })
  const ids = Array.from({ length: 1600 }, (_, at) => (at === 800 ? 1799 : 1000 + at))
  await client.produce(
    'ascending',
    0,
    ids.map((id, n) => record(`k${id}`, JSON.stringify({ id, n }))),
  )
  await sql('SELECT count(*) FROM ascending')
  const copies = await build('ascending')
  assert.ok(copies < 1.2, `the table was written ${copies} times`)
  await alterTopic(client.raw, { name: 'ascending' }, 'bayou.current.table', 'true')
  await expectRows('ascending', 'count(*), count(DISTINCT id), max(n) FILTER (id = 1799)', [[1599, 1599, 800]])
})

test('a step with thousands of keys updates and deletes rows in all files, and notes each delete', async () => {
  await cluster.createTopic('many', leader!, 2, { 'bayou.value.format': 'auto' })
  const ids = Array.from({ length: 2000 }, (_, at) => (at * 7) % 2000)
  const startMs = Date.now() - 60_000
  const upsertOf = async (partition: number, afterMs: number, sent: readonly number[], n: (id: number) => number | null) => {
    const records = sent.map(id => record(`k${id}`, n(id) === null ? null : JSON.stringify({ id, n: n(id) })))
    await client.produce(
      'many',
      partition,
      records.map(one => ({ ...one, timestamp: startMs + afterMs })),
    )
    await sql('SELECT count(*) FROM many')
    await build('many', RECORDS)
  }
  await upsertOf(0, 0, ids, () => 1)
  const changed = ids.filter(id => id % 4 > 0)
  await upsertOf(0, 2000, changed, id => (id % 4 === 1 ? null : id))
  // These records are older than the changes, so they count only for the other keys.
  await upsertOf(1, 1000, ids, () => 2)
  await alterTopic(client.raw, { name: 'many' }, 'bayou.current.table', 'true')
  const expected = ids.filter(id => id % 4 !== 1).map(id => [id, id % 4 === 0 ? 2 : id])
  await expectRows('many', 'count(*), sum(id * n)::DOUBLE', [[expected.length, expected.reduce((sum, [id, n]) => sum + id! * n!, 0)]])
})
