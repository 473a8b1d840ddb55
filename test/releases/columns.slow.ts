/** Tables of ordinary JSON and Protobuf through an upgrade from release 0.10.0, which typed them by other rules, and through a rollback. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { httpClient } from '../../src/contract/http-client.ts'
import { caughtUp, consumed, create, send, statusWhen } from '../derive/support.ts'
import { withId } from '../schemas/messages.ts'
import { eventually, freshStore, removeStore, startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { programOf, releaseNamed } from './releases.ts'

const schema = `syntax = "proto2";
  message Trip {
    message Stop { optional int32 wait = 1 [default = 5]; }
    required int32 number = 1;
    optional int32 seats = 2 [default = 7];
    optional bool is_full = 3 [default = false];
    repeated Stop stops = 4;
    optional Stop first = 5;
  }`
/** Has the number 1 and one empty stop. */
const trip = withId(1, Buffer.from([0, 8, 1, 34, 0]))
const events = ['1', '2', '"30"'].map(n => `{"at":"2026-03-01 12:30:00","n":${n},"share":0.50000000000000000000001}`)
const plain = '{"id":9007199254740993,"n":3,"day":"2026-03-01"}'
const texts = '{"id":"1.10","n":"12e3","day":"2026-03-01 10:00:00"}'
/** 0.10.0 would drop a row, write NULL for a default, leave out a new member, and cut off nanoseconds. */
const guarded = {
  filtered: 'SELECT number FROM trips WHERE seats = 7',
  copied: 'SELECT stops FROM trips',
  converted: 'SELECT CASE WHEN n > 0 THEN who END AS who FROM visits',
  shifted: 'SELECT seen + INTERVAL 1 HOUR AS seen FROM visits',
}

test('columns through an upgrade from 0.10.0 and a rollback', async t => {
  const store = await freshStore()
  let broker: TestBroker | undefined
  t.after(async () => {
    await broker?.kill()
    await removeStore(store)
  })
  const start = async (options: { readonly program?: string } = {}) => {
    await broker?.stop()
    broker = await startTestBroker({ store, args: ['--sql-timeout-ms=150000', '--lane-retention-bytes=0'], ...options })
    return httpClient({ url: broker.http })
  }
  const old = { program: programOf(releaseNamed('0.10.0')) }
  let api = await start(old)
  const rows = async (sql: string) => (await api.call('POST /sql', { sql })).rows
  const typesOf = (topic: string) => rows(`SELECT DISTINCT typeof("at"), typeof(n), typeof(share) FROM ${topic}`)
  await fetch(`${broker!.http}/subjects/trips-value/versions`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ schemaType: 'PROTOBUF', schema }),
  })
  await create(api, 'raw', events)
  await create(api, 'typed', events, { 'bayou.value.format': 'auto' })
  for (const format of ['auto', 'json']) await create(api, `kept_${format}`, [plain, plain, plain], { 'bayou.value.format': format })
  for (const format of ['auto', 'schema']) await create(api, `trips_${format}`, [trip], { 'bayou.value.format': format })
  await rows('SELECT count(*) FROM typed, kept_auto, kept_json, trips_auto, trips_schema')

  api = await start()
  await create(api, 'fresh', events)
  await create(api, 'trips', [trip])
  for (const topic of ['raw', 'typed']) await send(api, topic, events)
  await send(api, 'trips_schema', [trip])

  await t.test('only new topics get the new format and the new types', async () => {
    assert.deepEqual(await typesOf('fresh'), [['TIMESTAMP', 'BIGINT', 'DOUBLE']])
    assert.deepEqual(await rows('SELECT DISTINCT typeof("at"), typeof(share) FROM typed'), [['VARCHAR', 'VARCHAR']])
    assert.ok(!(await rows('DESCRIBE raw')).some(([name]) => name === 'n'))
  })

  await t.test('a text changes the type of no column that 0.10.0 has made', async () => {
    const typesIn = async (topic: string) => {
      await send(api, topic, [texts, '{"n":"30"}'])
      const types = new Map((await api.call('GET /sql/tables/:name', { name: topic })).columns.map(({ name, type }) => [name, type]))
      return ['id', 'n', 'day'].map(name => types.get(name))
    }
    assert.deepEqual(await typesIn('kept_auto'), ['BIGINT', 'BIGINT', 'DATE'])
    assert.deepEqual(await typesIn('kept_json'), ['BIGINT', 'BIGINT', 'VARCHAR'])
    assert.deepEqual(await rows('SELECT count(id), count(day), sum(n::DOUBLE) FROM kept_auto'), [[4, 4, 12_039]])
  })

  await t.test('older rows get declared defaults from a backfill, and are refused without one', async () => {
    const defaults = 'SELECT seats, is_full, stops[1].wait, first.wait FROM'
    const expected = [[7, false, 5, null]]
    assert.deepEqual(await eventually('the backfill', () => rows(`${defaults} trips_auto`).catch(() => null)), expected)
    for (const column of ['seats', 'is_full', 'stops[1].wait'])
      await assert.rejects(rows(`SELECT ${column} FROM trips_schema`), /reads its declared default, as at partition 0, offset 0/)
    assert.deepEqual(await rows('SELECT sum(number), count(first.wait) FROM trips_schema'), [[2, 0]])
    assert.deepEqual(await rows(`${defaults} trips_schema WHERE "offset" = 1`), expected)
  })

  await create(api, 'visits', [{ n: 1, who: { name: 'ann' }, seen: '2026-03-01T10:00:00Z' }])
  for (const [name, sql] of Object.entries({ ...guarded, numbers: 'SELECT number FROM trips' }))
    await api.call('POST /derived-topics', { name, sql })

  await t.test('consumers get every byte after a rollback', async () => {
    api = await start(old)
    assert.deepEqual(await consumed(broker!, 'fresh'), events)
    assert.deepEqual(await consumed(broker!, 'typed'), [...events, ...events])
    assert.deepEqual(await consumed(broker!, 'kept_auto'), [plain, plain, plain, texts, '{"n":"30"}'])
    for (const topic of ['trips', 'trips_auto']) assert.deepEqual(await consumed(broker!, topic), [String(trip)])
    assert.deepEqual(await rows('SELECT count("at"), sum(n), sum(share) FROM fresh'), [[3, 33, 1.5]])
  })

  await t.test('0.10.0 runs no query whose rows it would get wrong', async () => {
    await send(api, 'trips', [trip])
    await send(api, 'visits', [{ n: 1, who: { name: 'bob', age: 3 }, seen: '2026-03-01T10:00:00.123456789Z' }])
    await caughtUp(api, 'numbers')
    for (const name of Object.keys(guarded)) {
      const { problem } = await statusWhen(api, name, status => status.lag === 0 || /newer/.test(status.problem))
      assert.match(String(problem), /a newer release has compiled its query/, name)
    }
  })
})
