/** An erasure finds the rows of a current-state table whose records have left the topic, in each shape of that table, and no others. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import type { ErasurePreview } from '../../src/contract/erasures.ts'
import { apiAt, newTopic } from '../admin/support.ts'
import { variablesOf } from '../backup/support.ts'
import { bayou, fails, output } from '../cli/support.ts'
import { hasUpserted, withSchema } from '../current/support.ts'
import { freshStore, patiently, removeStore, startTestBroker } from '../support/broker.ts'

// Records that are trimmed before their upsert leave at the next check.
const broker = await startTestBroker({ args: ['--sql-timeout-ms', '150000', '--log-retention-check-interval-ms', '5000'] })
after(() => broker.stop().then(() => removeStore(broker.store)))
const run = (line: string | string[], input = '') => output(variablesOf(broker), line, { input })
const json = async <T>(...args: string[]) => JSON.parse(await run([...args, '--json'])) as T

const change = (row: unknown) => ({ before: null, after: row, source: { connector: 'postgresql' }, op: 'c' })
const keyWithSchema = (id: number, type: string) => JSON.stringify({ schema: { type, name: 'shop.Key' }, payload: { id } })
const shapes = [
  { topic: 'envelopes', format: 'json', value: change, field: 'after.email', never: 'op IS NULL' },
  {
    topic: 'payloads',
    format: 'json',
    value: (row: object) => withSchema(change(row)),
    field: 'payload.after.email',
    never: 'payload.op IS NULL',
  },
  {
    topic: 'documents',
    format: 'auto',
    value: (row: object) => change(JSON.stringify(row)),
    field: `(after->>'email')`,
    never: 'op IS NULL',
  },
  {
    topic: 'flattened',
    format: 'auto',
    value: (row: object) => ({ ...row, __deleted: 'false' }),
    field: 'email',
    never: '__deleted IS NULL',
  },
  { topic: 'bytes', format: 'bytes', value: change, field: 'after.email', never: 'op IS NULL' },
]

for (const { topic, format, value, field, never } of shapes)
  test(topic, async () => {
    await run(`topics create ${topic} -p 1 -c bayou.value.format=${format} -c bayou.current.table=true`)
    const lines = [0, 1, 2].map(id => `${keyWithSchema(id, 'int32')}|${JSON.stringify(value({ id, email: `${id}@example.org` }))}\n`)
    await run(`produce ${topic} -K |`, lines.join(''))
    await patiently('an upsert', () => hasUpserted(broker.http, topic))
    await run(`topics trim ${topic} --before 3 --yes`)
    await patiently('the records to leave', async () => (await json<{ rows: unknown[] }>('sql', `FROM topics.${topic}`)).rows.length === 0)
    const found = async (...by: string[]) =>
      (await json<ErasurePreview>('erase', topic, ...by, '--dry-run')).partitions.map(one => [one.firstOffset, one.lastOffset])
    assert.deepEqual(await found('--where', `${field} = '1@example.org'`), [[1, 1]])
    assert.deepEqual(await found('--key', keyWithSchema(2, 'int64')), [[2, 2]])
    assert.deepEqual(await found('--where', `${never} OR key IS NULL OR timestamp IS NULL`), [])
    if (topic === 'envelopes')
      await fails(
        bayou(variablesOf(broker), ['erase', topic, '--where', 'source IS NULL', '--yes']),
        1,
        /could erase rows that do not match/,
      )
    await run(`produce ${topic} -K |`, `${keyWithSchema(3, 'int32')}|${JSON.stringify({ ...value({ id: 3, email: 'x' }), extra: 1 })}\n`)
    if (topic === 'bytes') assert.deepEqual(await found('--where', `extra = 1 OR ${field} = '2@example.org'`), [[2, 3]])
  })

test('rows leave a file that has a column which the table has lost', async () => {
  const api = apiAt(broker.http)
  const topic = await newTopic(api, 1, { 'bayou.value.format': 'auto', 'bayou.current.table': 'true' })
  const send = async (field: object, rows: number, ...keys: string[]) => {
    const schema = JSON.stringify({ type: 'record', name: 'Member', fields: [{ ...field, type: 'string' }] })
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ schema }) }
    const { id } = (await (await fetch(`${broker.http}/subjects/${topic}-value/versions`, request)).json()) as { id: number }
    const valueOf = (key: string) => Buffer.from([0, 0, 0, 0, id, 2 * key.length, ...Buffer.from(key)]).toString('base64')
    await api.call('POST /topics/:topic/records', { topic, records: keys.map(key => ({ key, value: { base64: valueOf(key) } })) })
    await patiently('an upsert', async () => {
      await fetch(`${broker.http}/iceberg/v1/namespaces/current/tables/${topic}`)
      return (await api.call('GET /topics/:topic/table', { topic })).current?.rows === rows
    })
  }
  await send({ name: 'nick' }, 2, 'ann', 'ben')
  await send({ name: 'handle', aliases: ['nick'] }, 3, 'cid')
  const { id } = await api.call('POST /topics/:topic/erasures', { topic, keys: ['ben'] })
  await patiently('the rows to leave', async () => (await api.call('GET /topics/:topic/erasures/:id', { topic, id })).step !== 'rows')
  const { rows } = await json<{ rows: unknown[] }>('sql', `SELECT handle FROM current."${topic}" ORDER BY 1`)
  assert.deepEqual(rows, [['ann'], ['cid']])
})

test('the rows keep an object of which only an erased record had a member', async () => {
  const api = apiAt(broker.http)
  const topic = await newTopic(api, 1, { 'bayou.current.table': 'true' })
  const cities = async () => (await json<{ rows: unknown[] }>('sql', `SELECT address.city FROM current."${topic}" ORDER BY 1`)).rows
  await run(`produce ${topic} -K |`, 'ann|{"address":{"city":"Oslo"}}\n')
  await cities()
  await patiently('an upsert', async () => (await api.call('GET /topics/:topic/table', { topic })).current?.rows === 1)
  await run(`topics trim ${topic} --before 1 --yes`)
  await patiently('the record to leave', async () => (await json<{ rows: unknown[] }>('sql', `FROM topics."${topic}"`)).rows.length === 0)
  await run(`produce ${topic} -K |`, 'ben|{"address":{"city":"Bern","floor":2}}\ncid|{"address":{"city":"Rome"}}\n')
  const { id } = await api.call('POST /topics/:topic/erasures', { topic, keys: ['ben'] })
  await patiently('the rows to leave', async () => (await api.call('GET /topics/:topic/erasures/:id', { topic, id })).step !== 'rows')
  assert.deepEqual(await cities(), [['Oslo'], ['Rome']])
})

test('a restore finds an older row of an erased key, whose record neither the backup nor the topic has', async t => {
  const api = apiAt(broker.http)
  const [topic, target] = [await newTopic(api, 1, { 'bayou.current.table': 'true' }), await freshStore()]
  t.after(() => removeStore(target))
  const currentOf = async (name: string) => (await json<{ rows: unknown[] }>('sql', `SELECT decode(value) FROM current."${name}"`)).rows
  const upserted = (rows: number) =>
    patiently('an upsert', async () => (await api.call('GET /topics/:topic/table', { topic })).current?.rows === rows)
  await run(`produce ${topic} -K |`, 'alice|old\nbob|stays\n')
  await currentOf(topic).then(() => upserted(2))
  await run(`topics trim ${topic} --before 2 --yes`)
  await patiently('the records to leave', async () => (await json<{ rows: unknown[] }>('sql', `FROM topics."${topic}"`)).rows.length === 0)
  await output(process.env as Record<string, string>, `backup create ${target} --store ${broker.store}`)
  await run(`produce ${topic} -K |`, 'alice|new\ncarol|later\n')
  await currentOf(topic).then(() => upserted(3))
  assert.equal((await api.call('POST /topics/:topic/erasures', { topic, keys: ['alice'] })).records, 1)
  const line = `backup restore ${target} --store ${broker.store} --topic ${topic} --as restored`
  assert.match(
    await output(process.env as Record<string, string>, line),
    /0 records of restored again, plus any that match the erasure's fingerprints/,
  )
  assert.deepEqual(await currentOf('restored'), [['stays']])
})

test('the newest record of a key is erased only with a choice for its earlier ones, and the current state then agrees with the topic', async () => {
  const api = apiAt(broker.http)
  for (const earlier of ['erase', 'keep'] as const) {
    const topic = await newTopic(api, 1, { 'bayou.value.format': 'auto', 'bayou.current.table': 'true' })
    const rowsOf = async (view: string) =>
      (await api.call('POST /sql', { sql: `SELECT decode(key) || n FROM ${view}."${topic}" ORDER BY "offset"` })).rows.join()
    const records = 'a1 a2 b1 c1 d1 a0 b0 b2 c'.split(' ').map(([key, n]) => ({ key, value: n === undefined ? null : `{"n":${n}}` }))
    await api.call('POST /topics/:topic/records', { topic, records })
    await patiently('an upsert', () => hasUpserted(broker.http, topic))
    const line = ['erase', topic, '--where', 'n = 0 OR "offset" = 8', '--yes']
    await fails(bayou(variablesOf(broker), line), 1, /not all earlier ones \(3 in all\)[^]*--earlier erase.*--earlier keep/)
    const { id } = await json<{ id: string }>(...line, '--earlier', earlier)
    await patiently('the rows to leave', async () => (await api.call('GET /topics/:topic/erasures/:id', { topic, id })).step !== 'rows')
    const expected = earlier === 'erase' ? ['b1,d1,b2', 'd1,b2'] : ['a1,a2,b1,c1,d1,b2', 'a2,c1,d1,b2']
    assert.deepEqual([await rowsOf('topics'), await rowsOf('current')], expected)
  }
})
