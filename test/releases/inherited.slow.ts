/** Topics of release 0.10.0 keep the format and the retention that its settings gave them, although their records state neither. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { httpClient } from '../../src/contract/http-client.ts'
import { create } from '../derive/support.ts'
import { withId } from '../schemas/messages.ts'
import { RestClient } from '../schemas/support.ts'
import { eventually, freshStore, removeStore, startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { programOf, releaseNamed } from './releases.ts'

const run = promisify(execFile)
const program = programOf(releaseNamed('0.10.0'))

test('a table that 0.10.0 has typed keeps its columns without the setting', async t => {
  const store = await freshStore()
  const brokers: TestBroker[] = []
  t.after(async () => {
    await Promise.all(brokers.map(broker => broker.kill()))
    await removeStore(store)
  })
  const start = async (nodeId: number, isOld: boolean, ...own: string[]) => {
    const args = [`--node-id=${nodeId}`, '--sql-timeout-ms=150000', '--auto-leader-rebalance-enable=false', ...own]
    const old = { program, args: [...args, '--table-value-format=auto', '--log-retention-ms=-1'] }
    brokers.push(await startTestBroker({ store, args, ...(isOld && old) }))
    return { ...brokers.at(-1)!, api: httpClient({ url: brokers.at(-1)!.http }) }
  }
  const topic = 'payments'
  const sumAfter = async ({ api }: Awaited<ReturnType<typeof start>>, amount: number) => {
    await api.call('POST /topics/:topic/records', { topic, records: [{ value: JSON.stringify({ amount }) }] })
    const { rows, warnings } = await api.call('POST /sql', { sql: `SELECT sum(amount) FROM ${topic}` })
    return [Number(rows[0]![0]), ...warnings]
  }
  const old = await start(0, true)
  await old.api.call('POST /topics', { name: topic, partitions: 1 })
  assert.deepEqual(await sumAfter(old, 3.5), [3.5])
  await old.stop()

  await assert.rejects(start(1, false), /the broker ended with [12]/)
  const fresh = await start(1, false, '--log-retention-ms=-1')
  await eventually('the format', async () =>
    JSON.stringify(await fresh.api.call('GET /topics/:topic/table/preview', { topic })).includes('"format":"auto"'),
  )
  assert.deepEqual(await sumAfter(fresh, 10), [13.5])
  await fresh.stop()

  const bare = await start(1, false)
  const [summary] = (await bare.api.call('POST /topic-summaries', { topics: [topic] })).topics
  assert.deepEqual(summary!.retention, { ms: null, bytes: null, isCompacted: false })
  assert.deepEqual(await sumAfter(bare, 100), [113.5])
})

test('a new broker knows the seven days and the absent defaults of a topic of 0.10.0', async t => {
  const store = await freshStore()
  const brokers: TestBroker[] = []
  t.after(async () => {
    await Promise.all(brokers.map(broker => broker.kill()))
    await removeStore(store)
  })
  const start = async (nodeId: number, options: { readonly program?: string } = {}) => {
    const args = [`--node-id=${nodeId}`, '--auto-leader-rebalance-enable=false', '--sql-timeout-ms=150000']
    brokers.push(await startTestBroker({ store, args, ...options }))
    return httpClient({ url: brokers.at(-1)!.http })
  }
  const old = await start(0, { program })
  for (const [topic, configs] of Object.entries({ accounts: { 'cleanup.policy': 'compact' }, events: {} })) {
    await old.call('POST /topics', { name: topic, partitions: 1, configs })
    await old.call('POST /topics/:topic/records', { topic, records: [{ key: 'k', value: 'v' }] })
  }
  const schema = 'syntax = "proto2"; message Trip { required int32 number = 1; optional int32 seats = 2 [default = 7]; }'
  await new RestClient(brokers[0]!.http).ok('POST /subjects/trips-value/versions', { schemaType: 'PROTOBUF', schema })
  await create(old, 'trips', [withId(1, Buffer.from([0, 8, 1]))], { 'bayou.value.format': 'auto' })
  await old.call('POST /sql', { sql: 'FROM trips' })
  await brokers[0]!.stop()
  const fresh = await start(1)
  const apply = async (name: string, configs: object): Promise<string> =>
    JSON.stringify(await fresh.call('POST /declarations', { text: JSON.stringify({ topics: [{ name, configs }] }), dryRun: true }))
  assert.match(await apply('accounts', { 'cleanup.policy': 'compact,delete' }), /retention\.ms would delete records/)
  assert.doesNotMatch(await apply('events', { 'retention.ms': String(30 * 86_400_000) }), /would delete records/)
  const [summary] = (await fresh.call('POST /topic-summaries', { topics: ['events'] })).topics
  assert.equal(summary!.retention!.ms, 7 * 86_400_000)
  assert.deepEqual((await fresh.call('POST /sql', { sql: 'SELECT number FROM trips' })).rows, [[1]])
  // Until the backfill has ended, the query is refused. It never reads NULL.
  const refused = (error: Error): null => (assert.match(error.message, /reads its declared default/), null)
  const { rows } = await eventually('the backfill', () => fresh.call('POST /sql', { sql: 'SELECT seats FROM trips' }).catch(refused))
  assert.deepEqual(rows, [[7]])
})

test('a restored backup of 0.10.0 keeps the retention that the settings of its cluster gave', async t => {
  const [store, target, restored] = [await freshStore(), await freshStore(), await freshStore()]
  const brokers: TestBroker[] = []
  t.after(async () => {
    await Promise.all(brokers.map(broker => broker.kill()))
    await Promise.all([store, target, restored].map(removeStore))
  })
  const args = ['--log-retention-ms=-1', '--log-cleanup-policy=compact,delete']
  brokers.push(await startTestBroker({ store, program, args }))
  const old = httpClient({ url: brokers[0]!.http })
  await old.call('POST /topics', { name: 'events', partitions: 1 })
  await old.call('POST /topics', { name: 'clicks', partitions: 1, configs: { 'retention.ms': '86400000' } })
  await brokers[0]!.stop()
  await run(process.execPath, [program, 'backup', 'create', target, '--store', store])
  await run(process.execPath, ['bin/bayou.js', 'backup', 'restore', target, '--store', restored])

  brokers.push(await startTestBroker({ store: restored }))
  const { topics } = await httpClient({ url: brokers[1]!.http }).call('POST /topic-summaries', { topics: ['events', 'clicks'] })
  assert.deepEqual(Object.fromEntries(topics.map(({ name, retention }) => [name, retention])), {
    events: { ms: null, bytes: null, isCompacted: true },
    clicks: { ms: 86_400_000, bytes: null, isCompacted: true },
  })
})
