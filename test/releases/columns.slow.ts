/** Tables of ordinary JSON and Protobuf through an upgrade from release 0.10.0, which typed them by other rules. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { httpClient } from '../../src/contract/http-client.ts'
import { consumed, create, send } from '../derive/support.ts'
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

test('columns through an upgrade from 0.10.0', async t => {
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
  let api = await start({ program: programOf(releaseNamed('0.10.0')) })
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

  await t.test('consumers get every byte', async () => {
    assert.deepEqual(await consumed(broker!, 'typed'), [...events, ...events])
    assert.deepEqual(await consumed(broker!, 'kept_auto'), [plain, plain, plain, texts, '{"n":"30"}'])
    assert.deepEqual(await consumed(broker!, 'trips_auto'), [String(trip)])
  })
})
