/** A field keeps its name, in the table and in SQL, and the record stays whole whatever its columns are called. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, test } from 'node:test'
import { apiAt, refused } from '../admin/support.ts'
import { caughtUp } from '../derive/support.ts'
import { patient, rowsOf } from '../sql/support.ts'
import { eventually } from '../support/broker.ts'
import { DeltaReader, noDeltaReaders } from '../support/delta-reader.ts'
import { startEmbeddedBroker } from '../support/embedded-broker.ts'

const broker = await startEmbeddedBroker({ args: [...Object.entries(patient).flat(), '--table-flush-interval-ms', '60000'] })
after(() => broker.stop())
const api = apiAt(broker.http)

const usual = ['partition', 'offset', 'timestamp', 'timestampType', 'key', 'value', 'headers']
const reading = (n: number) => ({ id: n, offset: 10 * n, timestamp: `2020-03-0${n}T10:00:00Z`, key: `field ${n}`, value: n + 0.5 })

/** Each call makes a file. */
async function flush(topic: string, ...messages: (object | string)[]): Promise<void> {
  const records = messages.map((one, at) => ({ key: `k${at}`, value: typeof one === 'string' ? one : JSON.stringify(one) }))
  await api.call('POST /topics/:topic/records', { topic, records })
  await rowsOf(api, `SELECT count(*) FROM ${topic}`)
}

async function create(name: string, messages: (object | string)[], configs = {}): Promise<void> {
  await api.call('POST /topics', { name, partitions: 1, configs })
  await flush(name, ...messages)
}

const tableOf = (topic: string) => api.call('GET /topics/:topic/table', { topic })
const columnsOf = async (topic: string): Promise<string[]> => (await tableOf(topic)).columns.map(({ name }) => name)
const pathOf = (topic: string): string => `${broker.store}/topics/${topic}`

async function expect(sql: string, ...rows: unknown[][]): Promise<void> {
  assert.deepEqual(await rowsOf(api, sql), rows, sql)
}

async function alter(topic: string, configs: Record<string, string>): Promise<void> {
  await api.call('PATCH /topics/:topic/configs', { topic, configs })
}

test('the fields of the first rows get the names of the record, whose columns get others', async () => {
  await create('readings', [reading(1), reading(2)])
  const record = ['partition', 'recordOffset', 'recordTimestamp', 'timestampType', 'recordKey', 'valueBytes', 'headers', 'valueTemplate']
  assert.deepEqual(await columnsOf('readings'), [...record, 'id', 'offset', 'timestamp', 'key', 'value'])
  await flush('readings', reading(3))
  await expect(`SELECT "offset", key, value, timestamp::DATE::VARCHAR FROM readings WHERE id = 2`, [20, 'field 2', 2.5, '2020-03-02'])
  await expect(`SELECT count(*) FROM readings WHERE timestamp < '2021-01-01' AND recordTimestamp > '2021-01-01' AND "offset" >= 20`, [2])
  await expect('SELECT id, decode(recordKey), decode(recordValue) FROM readings WHERE recordOffset = 2', [
    3,
    'k0',
    JSON.stringify(reading(3)),
  ])
  await expect('SELECT id FROM readings ORDER BY "offset" DESC LIMIT 1', [3])
  await expect('SELECT value_value, record."offset", decode(record.key), decode(key) FROM readings record WHERE id = 2', [
    2.5,
    1,
    'k1',
    'k1',
  ])
  const shown = (await api.call('POST /sql', { sql: 'FROM readings LIMIT 1' })).columns.map(({ name }) => name)
  assert.deepEqual(shown, [...record.slice(0, 5), 'recordValue', 'headers', 'id', 'offset', 'timestamp', 'key', 'value'])
  assert.deepEqual((await rowsOf(api, "SELECT column_name FROM information_schema.columns WHERE table_name = 'readings'")).flat(), shown)
  assert.deepEqual((await tableOf('readings')).notices, [])
})

test('other tables keep the usual names, and recordKey works on each', async () => {
  await create('texts', ['a line'])
  await create('orders', [{ id: 1, recordOffset: 7 }])
  assert.deepEqual((await columnsOf('texts')).slice(0, 7), usual)
  assert.deepEqual((await columnsOf('orders')).slice(0, 7), usual.with(5, 'valueBytes'))
  await expect('SELECT recordOffset, decode(recordKey), decode(recordValue) FROM texts', [0, 'k0', 'a line'])
  await expect('SELECT recordOffset, "offset", decode(value) FROM orders', [7, 0, '{"id":1,"recordOffset":7}'])
  await create('raw', [{ recordKey: 'a field' }], { 'bayou.value.format': 'bytes' })
  await expect('SELECT recordKey FROM raw', ['a field'])
})

test('a later field has a prefix until the command that the table names gives it its name', async () => {
  await create('later', ['a line'])
  await flush('later', reading(1))
  await flush('later', 'another line')
  assert.deepEqual((await columnsOf('later')).slice(-4), ['value_offset', 'value_timestamp', 'value_key', 'value_value'])
  await refused(api.call('POST /sql', { sql: 'SELECT timestamp FROM later' }), 422, 'INCOMPLETE', /is ambiguous/)
  const { notices } = await tableOf('later')
  const [, name, value] = notices.map(({ text }) => /bayou topics alter later --config (\S+)=(\S+)$/.exec(text)).find(Boolean)!
  await alter('later', { [name!]: value! })
  await eventually('the swap', async () => (await columnsOf('later')).includes('recordKey'))
  await expect('SELECT recordOffset, "offset", value FROM later ORDER BY 1', [0, null, null], [1, 10, 1.5], [2, null, null])

  await alter('later', { 'bayou.value.format': 'bytes' })
  await eventually('the usual names', async () => (await columnsOf('later')).slice(0, 7).join() === usual.join())
  await expect(
    'SELECT decode(value) FROM later AS record ORDER BY record."offset"',
    ['a line'],
    [JSON.stringify(reading(1))],
    ['another line'],
  )
})

test('a derived query keeps a selected field as a field', async () => {
  await create('source', [reading(1), reading(2)])
  const sql = 'SELECT recordKey, recordOffset, key, timestamp, value * 2 AS value FROM source WHERE value > 2'
  await api.call('POST /derived-topics', { name: 'doubled', sql })
  await eventually('the row', async () => (await rowsOf(api, 'FROM doubled')).length > 0)
  const message = '{"recordOffset":1,"key":"field 2","timestamp":"2020-03-02T10:00:00Z","value":5.0}'
  await expect(`SELECT decode(recordKey), decode(recordValue), recordTimestamp > '2021-01-01', value FROM doubled`, [
    'k1',
    message,
    true,
    5,
  ])
})

test('the current state and an erasure tell the key of the record from the field', async () => {
  await create('states', [reading(1), reading(2)], { 'cleanup.policy': 'compact', 'bayou.current.table': 'true' })
  await flush('states', reading(3))
  const current = 'SELECT decode(recordKey), key, "offset" FROM current.states ORDER BY 1'
  await expect(current, ['k0', 'field 3', 30], ['k1', 'field 2', 20])
  const stored = async () => (await api.call('GET /sql/tables/:name', { name: 'current.states' })).columns.map(({ name }) => name)
  await eventually('the table', async () => ((await tableOf('states')).current?.rows ?? 0) === 2)
  assert.deepEqual((await stored()).slice(-4), ['offset', 'timestamp', 'key', 'value'])
  const preview = async (where: string) => (await api.call('POST /topics/:topic/erasures/preview', { topic: 'states', where })).records
  assert.deepEqual([await preview('"offset" = 20'), await preview('"offset" = 1'), await preview('record."offset" = 1')], [1, 0, 1])
  await api.call('POST /topics/:topic/erasures', { topic: 'states', where: `key = 'field 2'` })
  await eventually('the erasure', async () => (await rowsOf(api, current)).length === 1)
  await expect('SELECT id FROM states ORDER BY recordOffset', [1], [3])
})

test('a copy of amounts in quotes has the type of its source, also when other places follow', async () => {
  await create('releases', [{ version: '2.10', parts: [{ version: '2.10' }] }])
  await api.call('POST /derived-topics', { name: 'versions', sql: 'SELECT key, version, parts FROM releases' })
  await caughtUp(api, 'versions')
  await expect('SELECT typeof(version), typeof(parts[1].version) FROM versions', ['DECIMAL(18,2)', 'DECIMAL(18,2)'])
  await flush('releases', { version: '2.1', parts: [{ version: '2.1' }] })
  await caughtUp(api, 'versions')
  for (const topic of ['releases', 'versions'])
    await expect(`SELECT count(DISTINCT version), count(DISTINCT parts[1].version) FROM ${topic}`, [2, 2])
})

test('a copy of amounts in quotes is a DECIMAL before it has rows', async () => {
  await create('prices', [{ price: '0.10', all: ['0.100'] }])
  await api.call('POST /derived-topics', { name: 'dear', sql: 'SELECT key, price, "all" FROM prices WHERE price > 1' })
  await api.call('POST /derived-topics', { name: 'tripled', sql: 'SELECT key, price * 3 AS price, "all"[1] * 3 AS first FROM dear' })
  await flush('prices', { price: '1.10', all: ['1.100'] })
  for (const topic of ['dear', 'tripled']) await caughtUp(api, topic)
  await expect('SELECT price::TEXT, first::TEXT FROM tripled', ['3.30', '3.300'])
})

test('a derived query reads amounts in quotes as text unless the table of its source has them as a DECIMAL', async () => {
  await create('builds', [{ version: '2.10' }], { 'bayou.value.format': 'bytes' })
  await expect('SELECT typeof(version) FROM builds', ['VARCHAR'])
  await api.call('POST /derived-topics', { name: 'newer', sql: `SELECT key, version FROM builds WHERE version <> '2.1'` })
  await flush('builds', { version: '2.1' }, { version: '2.10.1' })
  await caughtUp(api, 'newer')
  await expect('SELECT version FROM newer ORDER BY ALL', ['2.10'], ['2.10.1'])
})

test('an erasure takes the name of a nested field out of the files of a current-state table', { skip: noDeltaReaders }, async t => {
  const reader = new DeltaReader()
  t.after(() => reader.close())
  await create('scores', [{ points: { redfox: 5 }, won: { redfox: 1 } }, { points: { bluejay: 7 } }], { 'bayou.current.table': 'true' })
  await eventually('the table', async () => (await tableOf('scores')).current?.rows === 2)
  const { id } = await api.call('POST /topics/:topic/erasures', { topic: 'scores', keys: ['k0'] })
  await eventually('the erasure', async () => (await api.call('GET /topics/:topic/erasures/:id', { topic: 'scores', id })).step !== 'rows')
  const folder = `${broker.store}/current/scores`
  const files = await reader.query('duckdb', folder, 'SELECT filename, points.bluejay FROM {}')
  assert.deepEqual(
    files.map(([path, points]) => [readFileSync(path.replace('file://', '')).includes('redfox'), points]),
    [[false, 7]],
  )
})

test('other programs append fields, or keys and values, and merge the files', { skip: noDeltaReaders }, async t => {
  const reader = new DeltaReader()
  t.after(() => reader.close())
  const configs = { 'bayou.table.poll.interval.ms': '200' }
  const numbered = (topic: string, offset: number) =>
    eventually('the offset', async () => (await rowsOf(api, `SELECT max(recordOffset) FROM ${topic}`))[0]![0] === offset)
  await create('shared', [{ offset: 10, value: 1.5 }], configs)
  await reader.ask({ op: 'insert-select', table: pathOf('shared'), sql: 'SELECT 0::BIGINT AS "offset", 2.5::DOUBLE AS "value"' })
  await numbered('shared', 1)
  await reader.ask({ op: 'optimize', table: pathOf('shared') })
  await flush('shared', { offset: 30, value: 3.5 })
  const messages = ['{"offset":10,"value":1.5}', '{"offset":0,"value":2.5}', '{"offset":30,"value":3.5}']
  await expect('SELECT decode(recordValue) FROM shared ORDER BY recordOffset', ...messages.map(one => [one]))
  assert.deepEqual(await reader.query('duckdb', pathOf('shared'), 'SELECT recordOffset, value FROM {} WHERE "offset" = 0'), [[1, 2.5]])

  await create('plain', [{ id: 1 }], configs)
  await reader.ask({ op: 'insert-select', table: pathOf('plain'), sql: `SELECT 'k'::BLOB AS "key", 'hello'::BLOB AS "value"` })
  await numbered('plain', 1)
  await expect('SELECT decode(key), decode(value) FROM plain ORDER BY "offset"', ['k0', '{"id":1}'], ['k', 'hello'])
})

test('a current-state table has the names and the local times of its topic', { skip: noDeltaReaders }, async t => {
  const reader = new DeltaReader()
  t.after(() => reader.close())
  await create('shifts', [{ timestamp: '2026-03-01 23:30:00', value: 1 }], { 'bayou.current.table': 'true' })
  await eventually('the table', async () => (await tableOf('shifts')).current?.rows === 1)
  const sql = 'SELECT typeof(timestamp), timestamp::VARCHAR, value, decode(key) FROM {}'
  const rows = [['TIMESTAMP', '2026-03-01 23:30:00', 1, 'k0']]
  assert.deepEqual(await reader.query('duckdb', `${broker.store}/current/shifts`, sql), rows)
  await flush('shifts', { timestamp: '2026-03-01 23:30:00', value: 1 })
  for (const name of ['shifts WHERE recordOffset = 1', 'current.shifts']) await expect(sql.replace('{}', name), ...rows)
  await api.call('POST /derived-topics', { name: 'starts', sql: 'SELECT recordKey, timestamp, value FROM shifts' })
  await eventually('the row', async () => (await rowsOf(api, 'FROM starts')).length === 2)
  assert.deepEqual(await reader.query('duckdb', pathOf('starts'), sql), [...rows, ...rows])
})

test('a field does not get the name of a column value that another program has added', { skip: noDeltaReaders }, async t => {
  const reader = new DeltaReader()
  t.after(() => reader.close())
  await create('taken', [{ id: 1 }], { 'bayou.table.poll.interval.ms': '200' })
  await flush('taken', { value: 5, key: 'a' })
  await reader.ask({ op: 'insert-select', table: pathOf('taken'), sql: `SELECT 'hello'::BLOB AS "value"` })
  await eventually('the offset', async () => (await rowsOf(api, 'SELECT max(recordOffset) FROM taken'))[0]![0] === 2, 60_000)
  assert.match((await tableOf('taken')).notices.map(({ text }) => text).join(), /bayou\.value\.field\.names=key$/)
  await alter('taken', { 'bayou.value.field.names': 'key,value' })
  await eventually('the swap', async () => (await columnsOf('taken')).includes('recordKey'), 60_000)
  assert.deepEqual((await columnsOf('taken')).slice(-3), ['value_value', 'key', 'value'])
  await expect('SELECT decode(recordValue) FROM taken ORDER BY recordOffset', ['{"id":1}'], ['{"value":5,"key":"a"}'], ['hello'])
})

test('SQL sees further fields of a topic with fixed columns', async () => {
  await create('frozen', [{ id: 1 }], { 'bayou.value.columns': 'fixed' })
  const before = await columnsOf('frozen')
  await flush('frozen', { id: 2, user: { name: 'Ann' }, amount: 2.5 }, { id: 3, amount: 1 })
  await expect('SELECT sum(id), max(user.name), sum(amount) FROM frozen', [6, 'Ann', 3.5])
  assert.deepEqual(await columnsOf('frozen'), before)
})
