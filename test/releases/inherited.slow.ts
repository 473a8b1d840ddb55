/** Tables that the previous release has typed by a setting keep their columns without it. */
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
import { lastRelease, programOf } from './releases.ts'

const run = promisify(execFile)

test(`a table that ${lastRelease.name} has typed keeps its columns without the setting, and a rollback works`, async t => {
  const store = await freshStore()
  const brokers: TestBroker[] = []
  t.after(async () => {
    await Promise.all(brokers.map(broker => broker.kill()))
    await removeStore(store)
  })
  const start = async (nodeId: number, isOld: boolean, ...own: string[]) => {
    const args = [`--node-id=${nodeId}`, '--sql-timeout-ms=150000', '--auto-leader-rebalance-enable=false', ...own]
    const old = { program: programOf(lastRelease), args: [...args, '--table-value-format=auto', '--log-retention-ms=-1'] }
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

  await assert.rejects(start(1, false), /the broker ended with [12]/)
  const fresh = await start(1, false, '--log-retention-ms=-1')
  const { findings } = await fresh.api.call('GET /doctor', {})
  assert.ok(findings.some(({ id }) => id === 'cluster.settings'))
  await old.stop()
  await eventually('the format', async () =>
    JSON.stringify(await fresh.api.call('GET /topics/:topic/table/preview', { topic })).includes('"format":"auto"'),
  )
  assert.deepEqual(await sumAfter(fresh, 10), [13.5])
  assert.ok(fresh.log.some(({ msg }) => String(msg).includes('disagree')))
  await fresh.stop()

  const bare = await start(1, false)
  const [summary] = (await bare.api.call('POST /topic-summaries', { topics: [topic] })).topics
  assert.deepEqual(summary!.retention, { ms: null, bytes: null, isCompacted: false })
  await bare.stop()

  assert.deepEqual(await sumAfter(await start(0, true), 100), [113.5])
})

test(`a new broker knows the seven days and the absent defaults of a topic that ${lastRelease.name} leads`, async t => {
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
  const old = await start(0, { program: programOf(lastRelease) })
  for (const [topic, configs] of Object.entries({ accounts: { 'cleanup.policy': 'compact' }, events: {} })) {
    await old.call('POST /topics', { name: topic, partitions: 1, configs })
    await old.call('POST /topics/:topic/records', { topic, records: [{ key: 'k', value: 'v' }] })
  }
  const schema = 'syntax = "proto2"; message Trip { required int32 number = 1; optional int32 seats = 2 [default = 7]; }'
  await new RestClient(brokers[0]!.http).ok('POST /subjects/trips-value/versions', { schemaType: 'PROTOBUF', schema })
  await create(old, 'trips', [withId(1, Buffer.from([0, 8, 1]))], { 'bayou.value.format': 'auto' })
  await old.call('POST /sql', { sql: 'FROM trips' })
  const fresh = await start(1)
  const apply = async (name: string, configs: object): Promise<string> =>
    JSON.stringify(await fresh.call('POST /declarations', { text: JSON.stringify({ topics: [{ name, configs }] }), dryRun: true }))
  assert.match(await apply('accounts', { 'cleanup.policy': 'compact,delete' }), /retention\.ms would delete records/)
  assert.doesNotMatch(await apply('events', { 'retention.ms': String(30 * 86_400_000) }), /would delete records/)
  const [summary] = (await fresh.call('POST /topic-summaries', { topics: ['events'] })).topics
  assert.equal(summary!.retention!.ms, 7 * 86_400_000)
  await assert.rejects(
    fresh.call('POST /sql', { sql: 'SELECT seats FROM trips' }),
    /reads its declared default, as at partition 0, offset 0/,
  )
  assert.deepEqual((await fresh.call('POST /sql', { sql: 'SELECT number FROM trips' })).rows, [[1]])
})

test(`a restored backup of ${lastRelease.name} keeps the retention that the settings of its cluster gave`, async t => {
  const [store, target, restored] = [await freshStore(), await freshStore(), await freshStore()]
  const brokers: TestBroker[] = []
  t.after(async () => {
    await Promise.all(brokers.map(broker => broker.kill()))
    await Promise.all([store, target, restored].map(removeStore))
  })
  const args = ['--log-retention-ms=-1', '--log-cleanup-policy=compact,delete']
  brokers.push(await startTestBroker({ store, program: programOf(lastRelease), args }))
  const old = httpClient({ url: brokers[0]!.http })
  await old.call('POST /topics', { name: 'events', partitions: 1 })
  await old.call('POST /topics', { name: 'clicks', partitions: 1, configs: { 'retention.ms': '86400000' } })
  await brokers[0]!.stop()
  await run(process.execPath, [programOf(lastRelease), 'backup', 'create', target, '--store', store])
  await run(process.execPath, ['bin/bayou.js', 'backup', 'restore', target, '--store', restored])

  brokers.push(await startTestBroker({ store: restored }))
  const { topics } = await httpClient({ url: brokers[1]!.http }).call('POST /topic-summaries', { topics: ['events', 'clicks'] })
  assert.deepEqual(Object.fromEntries(topics.map(({ name, retention }) => [name, retention])), {
    events: { ms: null, bytes: null, isCompacted: true },
    clicks: { ms: 86_400_000, bytes: null, isCompacted: true },
  })
})
