/** Derived topics of release 0.10.0 that cannot go on as they are: the doctor lists them, and they stop until their owner has chosen. */
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { cp, rm } from 'node:fs/promises'
import { test } from 'node:test'
import { checkPlans } from '../../src/cli/doctor-plans.ts'
import { examineStore } from '../../src/doctor/without-broker.ts'
import type { Api } from '../../src/contract/routes.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { apiAt } from '../admin/support.ts'
import { output } from '../cli/support.ts'
import { caughtUp, consumed, create, send, stopped } from '../derive/support.ts'
import { freshStore, patiently, removeStore, startTestBroker } from '../support/broker.ts'
import { programOf, releaseNamed } from './releases.ts'

const program = programOf(releaseNamed('0.10.0'))
const args = ['--offsets-topic-num-partitions=2', '--sql-timeout-ms=150000']

async function listed(store: string): Promise<string[]> {
  const { findings } = JSON.parse(await output({}, `doctor --store ${store} --json`))
  return findings.flatMap(({ id, subject }) => (id === 'derived.upgrade' ? subject : [])).sort()
}

test('a filter whose first rows are gone cannot hide the keys that it rejects, so it stops until its owner has chosen', async t => {
  const store = await freshStore()
  t.after(() => removeStore(store))
  const names = ['altered', 'resumed', 'whole']
  const old = await startTestBroker({ store, args, program })
  try {
    const api = apiAt(old.http)
    await api.call('POST /topics', { name: 'accounts', partitions: 1, configs: { 'cleanup.policy': 'compact' } })
    for (const key of ['ada', 'bob']) await send(api, 'accounts', [{ tenant: 'a' }], { key })
    for (const name of names) {
      // The table of one topic keeps the rows that the topic has lost, as every table does for a moment.
      const configs = { 'cleanup.policy': 'compact,delete', ...(name === 'altered' && { 'bayou.table.retention.ms': '-1' }) }
      await api.call('POST /derived-topics', { name, sql: "SELECT * FROM accounts WHERE tenant = 'a'", configs })
      await caughtUp(api, name)
      if (name !== 'whole') await api.call('DELETE /topics/:topic/records', { topic: name, before: 1 })
    }
    assert.deepEqual(await listed(store), ['topic altered', 'topic resumed'], 'while the broker runs')
  } finally {
    await old.stop()
  }
  assert.deepEqual(await listed(store), ['topic altered', 'topic resumed'])

  const damaged = await freshStore()
  t.after(() => removeStore(damaged))
  await cp(store, damaged, { recursive: true })
  await rm(`${damaged}/lanes`, { recursive: true })
  const findings = await examineStore(damaged, realEnv, () => undefined, { checkPlans })
  const verdicts = findings.filter(({ id }) => ['derived.upgrade', 'lane.object'].includes(id)).map(({ severity }) => severity)
  assert.deepEqual(new Set(verdicts), new Set(['error']), 'without the log starts, the doctor cannot say that all is well')

  const broker = await startTestBroker({ store, args })
  try {
    const [api, env] = [apiAt(broker.http), { BAYOU_URL: broker.http, BAYOU_BROKER: broker.address }]
    await send(api, 'accounts', [{ tenant: 'e' }], { key: 'eve' })
    for (const [name, command] of Object.entries({ altered: 'alter', resumed: 'resume' })) {
      await stopped(api, name, /keys that it rejects/)
      await output(env, `derive ${command} ${name}`)
    }
    for (const name of names) {
      const { warnings } = await caughtUp(api, name)
      const { records } = await api.call('GET /topics/:topic/records', { topic: name, from: 'earliest' })
      const shows = name === 'resumed'
      assert.deepEqual(
        [records.some(({ key }) => key === 'eve'), /keys that the query rejects/.test(warnings.join())],
        [shows, shows],
        name,
      )
    }
  } finally {
    await broker.stop()
  }
})

test('such a filter also stops if 0.10.0 has forgotten its log start with the write-ahead log', async t => {
  const store = await freshStore()
  t.after(() => removeStore(store))
  const during = async (options: object, use: (api: Api) => Promise<unknown>): Promise<void> => {
    const broker = await startTestBroker({ store, args, ...options })
    await use(apiAt(broker.http)).finally(() => broker.stop())
  }
  const old = { program }
  await during(old, async api => {
    await api.call('POST /topics', { name: 'accounts', partitions: 1, configs: { 'cleanup.policy': 'compact' } })
    for (const key of ['ada', 'bob']) await send(api, 'accounts', [{ tenant: 'a' }], { key })
    const configs = { 'cleanup.policy': 'compact,delete' }
    await api.call('POST /derived-topics', { name: 'filter', sql: "SELECT * FROM accounts WHERE tenant = 'a'", configs })
    await caughtUp(api, 'filter')
    await api.call('DELETE /topics/:topic/records', { topic: 'filter', before: 1 })
    await patiently('the deletion in the table', () =>
      globSync(`${store}/topics/filter/_delta_log/*.json`).some(file => readFileSync(file, 'utf8').includes('/0/start')),
    )
  })
  await rm(`${store}/lanes`, { recursive: true })
  await during(old, api => caughtUp(api, 'filter'))
  await during({}, api => stopped(api, 'filter', /keys that it rejects/))
})

test('a topic that has shifted a local time the wrong way is listed by the doctor, and stops until it is altered', async t => {
  const store = await freshStore()
  t.after(() => removeStore(store))
  const fields = [{ field: 'pickup', type: 'int64', name: 'io.debezium.time.MicroTimestamp' }]
  const messages = {
    debezium: { schema: { type: 'struct', fields }, payload: { pickup: 1772359200000000 } },
    zoned: { pickup: '2026-03-01T10:00:00Z' },
  }
  const [wrong, right] = ['{"t":"2026-03-01T05:00:00"}', '{"t":"2026-03-01T15:00:00Z"}']
  const old = await startTestBroker({ store, args, program })
  try {
    const api = apiAt(old.http)
    for (const [source, message] of Object.entries(messages)) {
      await create(api, source, [message])
      for (const [name, cast] of Object.entries({ [`${source}_bare`]: '', [`${source}_cast`]: '::TIMESTAMP' })) {
        await api.call('POST /derived-topics', { name, sql: `SELECT pickup${cast} AT TIME ZONE 'America/New_York' AS t FROM ${source}` })
        await caughtUp(api, name)
      }
    }
  } finally {
    await old.stop()
  }
  assert.deepEqual(await listed(store), ['topic debezium_bare', 'topic zoned_bare'])

  const broker = await startTestBroker({ store, args })
  try {
    const api = apiAt(broker.http)
    for (const [source, message] of Object.entries(messages)) {
      await send(api, source, [message])
      if (source !== 'zoned') {
        await stopped(api, `${source}_bare`, /AT TIME ZONE/)
        await output({ BAYOU_URL: broker.http, BAYOU_BROKER: broker.address }, `derive alter ${source}_bare`)
      }
      for (const [name, rows] of Object.entries({ bare: [wrong, source === 'zoned' ? wrong : right], cast: [right, right] })) {
        await caughtUp(api, `${source}_${name}`)
        assert.deepEqual(await consumed(broker, `${source}_${name}`), rows, `${source}_${name}`)
      }
    }
    assert.deepEqual(await listed(store), [])
  } finally {
    await broker.stop()
  }
})
