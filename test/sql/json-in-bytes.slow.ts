/** Fields of JSON on a topic of bytes get types that hold every row which a statement reads, however few rows are examined. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Job } from '../../src/sql/job.ts'
import { apiOf, clusterOf, create, send } from '../derive/support.ts'
import { patiently } from '../support/broker.ts'

const bytes = { 'bayou.value.format': 'bytes' }

test('JSON in a topic of bytes', async t => {
  const api = apiOf((await clusterOf(t, 1, { flags: { '--table-compaction-enable': 'false' } })).brokers[0]!)
  const query = (sql: string) => api.call('POST /sql', { sql })
  const rows = async (sql: string) => (await query(sql)).rows
  await create(
    api,
    'rides',
    Array.from({ length: 1000 }, (_, ride) => ({ ride, fare: 1 })),
    bytes,
  )
  for (let count = 0; count < 2; count++)
    await send(
      api,
      'rides',
      Array.from({ length: 1000 }, () => ({ ride: 1000, fare: 1 })),
    )
  await rows('SELECT count(*) FROM rides')
  await send(api, 'rides', [{ ride: 1001, fare: 1.5, tip: 2 }])

  await t.test('a LIMIT examines only the first rows', async () => {
    assert.deepEqual(await rows('SELECT ride, typeof(fare) FROM rides LIMIT 1'), [[0, 'BIGINT']])
  })

  await t.test('a later row with another type or a new field counts', async () => {
    assert.deepEqual(await rows('SELECT fare FROM rides WHERE ride = 1001 LIMIT 1'), [[1.5]])
    assert.deepEqual(await rows('SELECT ride, tip FROM rides WHERE tip > 0 LIMIT 1'), [[1001, 2]])
  })

  await t.test('a repeated statement examines only new files, and follows their types', async () => {
    const sql = 'SELECT max(ride) FROM rides'
    assert.deepEqual(await rows(sql), [[1001]])
    const select = t.mock.method(Job.prototype, 'select')
    await send(api, 'rides', [{ ride: 1002 }])
    assert.deepEqual(await rows(sql), [[1002]])
    const parsing = select.mock.calls.map(call => call.arguments[0]).filter(text => text.includes('AS JSON'))
    assert.deepEqual(
      parsing.filter(text => !/LIMIT 1024|_file IN \(\d+\)/.test(text)),
      [],
    )
    await send(api, 'rides', [{ ride: 1002.5 }])
    assert.deepEqual(await rows(sql), [[1002.5]])
  })

  await t.test('an empty object is one of a struct, and values of different kinds are all there', async () => {
    const messages = [
      { bike: {}, stops: [], mixed: {}, none: {} },
      { bike: { model: '{}' }, stops: [{}, { dock: 1 }], mixed: 1 },
    ]
    await create(api, 'shapes', messages, bytes)
    const types = ['bike', 'stops', 'none'].map(name => `typeof(${name})`).join(', ')
    assert.deepEqual(await rows(`SELECT ${types} FROM shapes LIMIT 1`), [['STRUCT(model VARCHAR)', 'STRUCT(dock BIGINT)[]', 'JSON']])
    assert.deepEqual(await rows('SELECT mixed FROM shapes ORDER BY "offset"'), [['{}'], [1]])
  })

  await t.test('an object that was empty, or lacked the named member, gets the types of later rows', async () => {
    const early = Array.from({ length: 550 }, () => ({ stats: {}, note: 'none', parts: [{}] }))
    await create(api, 'docks', [...early, { note: 1 }], bytes)
    await send(api, 'docks', early)
    const repeated = ['stats.n', 'note.n', 'parts[1].n'].map(name => `SELECT max(${name}) FROM docks`)
    for (const sql of repeated) assert.deepEqual(await rows(sql), [[null]])
    await send(
      api,
      'docks',
      [9, 10].map(n => ({ stats: { n, city: 'Oslo' }, note: { n }, parts: [{ n }] })),
    )
    for (const sql of repeated) assert.deepEqual(await rows(sql), [[10]], sql)
    assert.deepEqual(await rows('SELECT stats.city FROM docks ORDER BY "offset" DESC LIMIT 1'), [['Oslo']])
  })

  await t.test('the names and kinds in deleted rows are forgotten', async () => {
    const typeOf = async (name: string) => (await rows(`SELECT any_value(typeof(${name})), count(${name}) FROM likes`))[0]![0]
    const types = async () => [await typeOf('users'), await typeOf('n')]
    await create(api, 'likes', [{ users: { alice: 1 }, n: 'none' }], bytes)
    await types()
    await send(api, 'likes', [{ users: { bob: 1 }, n: 1 }])
    assert.deepEqual(await types(), ['STRUCT(alice BIGINT, bob BIGINT)', 'VARCHAR'])
    await api.call('DELETE /topics/:topic/records', { topic: 'likes', before: 1 })
    await patiently('the deletion', async () => (await api.call('GET /topics/:topic/table', { topic: 'likes' })).rows === 1 || null)
    assert.deepEqual(await types(), ['STRUCT(bob BIGINT)', 'BIGINT'])
  })

  await t.test('an object with ids as keys stays JSON', async () => {
    await api.call('POST /topics', { name: 'votes', partitions: 1, configs: bytes })
    for (let from = 0; from < 3000; from += 1000)
      await send(
        api,
        'votes',
        Array.from({ length: 1000 }, (_, n) => ({ n: from + n, users: { [`u${from + n}`]: 1 } })),
      )
    assert.deepEqual(await rows('SELECT max(n), any_value(typeof(users)) FROM votes'), [[2999, 'JSON']])
  })
})
