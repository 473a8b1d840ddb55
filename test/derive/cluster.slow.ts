/** Derived topics beside moves, splits, take-overs, erasures and restores: each row is there once. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { bundlesOf } from '../../storage/journal/cluster-state.ts'
import { apiAt } from '../admin/support.ts'
import { output } from '../cli/support.ts'
import { rowsOf } from '../sql/support.ts'
import { eventually, freshStore, patiently, removeStore, startTestBroker } from '../support/broker.ts'
import { startEmbeddedBroker } from '../support/embedded-broker.ts'
import { abortSteps, apiOf, caughtUp, clusterOf, consumed, create, flags, send, stopped } from './support.ts'

const range = (from: number, to: number) => Array.from({ length: to - from }, (_, at) => ({ id: from + at }))

test('through aborted steps, moves, a split and a take-over, consumers of both isolation levels see each row once', async t => {
  const cluster = await clusterOf(t, 2)
  const [first, second] = cluster.brokers
  await cluster.createTopic('source', second, 2)
  let sent = 0
  const feed = async () => {
    for (const partition of [0, 1]) await send(apiOf(first), 'source', range(sent, (sent += 30)), { partition })
  }
  await feed()
  const sql = 'SELECT id, unnest([0, 1]) AS n FROM source WHERE id % 3 > 0'
  await apiOf(first).call('POST /derived-topics', { name: 'out', sql })
  const topic = () => first.services.topics.byName('out')!
  await caughtUp(apiOf(first), 'out')

  const areAborted = abortSteps(t, 2)
  await feed()
  await caughtUp(apiOf(first), 'out')
  assert.ok(areAborted())
  const expected = (partition: number) =>
    range(0, sent).flatMap(({ id }) =>
      Math.floor(id / 30) % 2 === partition && id % 3 > 0 ? [0, 1].map(n => JSON.stringify({ id, n })) : [],
    )
  assert.deepEqual(await consumed(await cluster.leaderOf(topic().id), 'out'), expected(0))

  await Promise.all([feed(), cluster.move(topic().id, first)])
  await Promise.all([feed(), cluster.move(topic().id, second)])
  await Promise.all([
    feed(),
    apiOf(first).call('PATCH /topics/:topic/configs', { topic: 'out', configs: { 'bayou.shard.partitions': '1' } }),
  ])
  await eventually('the split', () => bundlesOf(topic()).length === 2)
  await cluster.move(bundlesOf(topic())[0], second)
  await cluster.move(bundlesOf(topic())[1], first)
  await feed()
  // Its successor fences it, wherever its step is.
  await cluster.add(1)
  await second.fatal
  void second.stop()
  await feed()
  await caughtUp(apiOf(first), 'out')
  for (const partition of [0, 1])
    assert.deepEqual(await consumed(await cluster.leaderOf(bundlesOf(topic())[partition]), 'out', partition), expected(partition))
  assert.deepEqual(
    await rowsOf(apiOf(first), `(${sql} EXCEPT ALL SELECT id, n FROM "out") UNION ALL (SELECT id, n FROM "out" EXCEPT ALL ${sql})`),
    [],
  )
})

test('an erasure follows into derived rows through every level, and a restored cluster goes on exactly', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'bayou-derive-'))
  const brokers = []
  t.after(async () => {
    await Promise.all(brokers.map(broker => broker.stop()))
    rmSync(folder, { recursive: true, force: true })
  })
  const start = async (name: string) => {
    const { '--http': _, ...others } = flags
    brokers.push(await startEmbeddedBroker({ store: join(folder, name), args: Object.entries(others).flat() }))
    return apiAt(brokers.at(-1).http)
  }
  let api = await start('live')
  await create(api, 'people', range(0, 3), { 'bayou.value.format': 'auto' })
  await api.call('POST /derived-topics', { name: 'twice', sql: 'SELECT unnest([id, id + 100]) AS n FROM people' })
  await caughtUp(api, 'twice')
  await api.call('POST /derived-topics', { name: 'third', sql: 'SELECT -n AS n FROM twice' })
  const numbers = async (topic: string) => (await consumed(brokers.at(-1), topic)).map(text => JSON.parse(text).n)
  await caughtUp(api, 'third')
  await api.call('POST /derived-topics/:topic/pause', { topic: 'third' })
  await send(api, 'people', range(3, 4))
  await caughtUp(api, 'twice')

  const backups = join(folder, 'backups')
  await output({}, ['backup', 'create', '--store', join(folder, 'live'), backups])
  await brokers.pop().stop()
  await output({}, ['backup', 'restore', backups, '--store', join(folder, 'restored')])
  api = await start('restored')
  await send(api, 'people', range(4, 5))
  await caughtUp(api, 'twice')
  assert.deepEqual(await numbers('twice'), [0, 100, 1, 101, 2, 102, 3, 103, 4, 104])

  const request = { topic: 'people', where: 'id IN (1, 3)' }
  assert.match((await api.call('POST /topics/:topic/erasures/preview', request)).sideEffects.join(), /erased too.*twice, third/)
  const { id } = await api.call('POST /topics/:topic/erasures', request)
  const erasureOf = async (topic: string) => (await api.call('GET /topics/:topic/erasures', { topic })).erasures[0]
  await patiently('the rows to leave the last level', async () => ![undefined, 'rows'].includes((await erasureOf('third'))?.step), 400_000)
  await api.call('POST /derived-topics/:topic/resume', { topic: 'third' })
  await send(api, 'people', range(5, 6))
  await caughtUp(api, 'twice')
  await caughtUp(api, 'third')
  const left = [0, 100, 2, 102, 4, 104, 5, 105]
  assert.deepEqual([await numbers('twice'), await numbers('third')], [left, left.map(n => 0 - n)])
  const receipt = await patiently(
    'the receipt',
    async () => ((await erasureOf('people')).endedAt === null ? null : erasureOf('people')),
    900_000,
  )
  assert.deepEqual([receipt.id, receipt.derived.map(({ topic, records }) => `${topic} ${records}`)], [id, ['twice 4', 'third 2']])
})

test('a query that never ends stops its topic', async t => {
  const cluster = await clusterOf(t, 1)
  let api = apiOf(cluster.brokers[0]!)
  await create(api, 'sizes', [{ id: 1 }])
  await api.call('POST /derived-topics', { name: 'endless', sql: 'SELECT id FROM sizes, range(id) AS r(n) WHERE hash(n) = id' })
  await caughtUp(api, 'endless')
  // On a busy machine, the definition would exceed so short a limit.
  await cluster.brokers[0]!.stop()
  api = apiOf(await cluster.add(0, { '--sql-timeout-ms': '4000' }))
  await send(api, 'sizes', [{ id: 1e15 }])
  // Which limit comes first depends on the speed of the disk.
  await stopped(api, 'endless', /runs longer than sql.timeout.ms|spills more than sql.spill.bytes.max/)
})

test('a broker that is killed while its sources are written loses and repeats no row, also of an attached table', async t => {
  const store = await freshStore()
  const start = () => startTestBroker({ store, args: Object.entries(flags).flat() })
  let broker = await start()
  t.after(async () => {
    await broker.kill()
    await removeStore(store)
  })
  const api = () => apiAt(broker.http)
  await create(api(), 'in', range(0, 100), { 'bayou.value.format': 'auto' })
  await api().call('POST /derived-topics', { name: 'out', sql: 'SELECT unnest([id, -id - 1]) AS n FROM "in"' })
  let sent = 100
  for (let kills = 0; kills < 2; kills++) {
    await caughtUp(api(), 'out')
    for (let batches = 0; batches < 10; batches++) await send(api(), 'in', range(sent, (sent += 100)))
    await broker.kill()
    broker = await start()
  }
  const numbers = async (topic: string) => (await caughtUp(api(), topic), await consumed(broker, topic)).map(text => JSON.parse(text).n)
  const expected = range(0, sent).flatMap(({ id }) => [id, -id - 1])
  assert.deepEqual(await numbers('out'), expected)

  const { rows } = await api().call('POST /sql', { sql: 'SELECT count(*), count(DISTINCT n) FROM "out"' })
  assert.deepEqual(rows, [[expected.length, expected.length]])
  await api().call('POST /attachments', { table: 'topics/out', name: 'attached' })
  await api().call('POST /derived-topics', { name: 'few', sql: 'SELECT n FROM attached WHERE n BETWEEN 0 AND 2' })
  assert.deepEqual(await numbers('few'), [0, 1, 2])
})

test('a filter over states deletes only keys with a row, through an aborted step and in a topic that two brokers lead', async t => {
  const cluster = await clusterOf(t, 2)
  const [first, second] = cluster.brokers
  const api = apiOf(first)
  await api.call('POST /topics', { name: 'states', partitions: 2, configs: { 'cleanup.policy': 'compact' } })
  const set = async (value: unknown, name: string) => {
    for (const partition of [0, 1]) await send(api, 'states', [value], { key: `${name}${partition}`, partition })
  }
  await set({ id: 1 }, 'ann')
  const configs = { 'bayou.shard.partitions': '1' }
  await api.call('POST /derived-topics', { name: 'out', sql: 'SELECT * FROM states WHERE id > 0', configs })
  await caughtUp(api, 'out')
  const bundles = () => bundlesOf(first.services.topics.byName('out')!)
  await eventually('the split', () => bundles().length === 2)
  for (const [at, broker] of [second, first].entries()) await cluster.move(bundles()[at], broker)
  const areAborted = abortSteps(t, 1)
  for (const name of ['ann', 'eve']) await set(null, name)
  await caughtUp(api, 'out')
  assert.ok(areAborted())
  for (const [at, broker] of [second, first].entries()) assert.deepEqual(await consumed(broker, 'out', at), ['{"id":1}', null])
})
