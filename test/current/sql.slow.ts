/** The columns of `current.<topic>` in SQL. test/readers/current.slow.ts compares its rows with those of a consumer. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import type { RecordToEncode } from '../../protocol/records/encoder.ts'
import { TopicClient } from '../readers/support.ts'
import { TestCluster } from '../support/cluster.ts'
import { compacted, envelope, record, withSchema } from './support.ts'

const cluster = await TestCluster.start(2, { flags: { '--http': '127.0.0.1:0', '--sql-timeout-ms': '150000' } })
const [leader, other] = cluster.brokers
const client = await TopicClient.connect(leader!)
after(async () => {
  client.close()
  await cluster.stop()
})

interface Answer {
  readonly status: number
  readonly columns: readonly { readonly name: string }[]
  readonly rows: unknown[][]
  readonly warnings: string[]
  readonly error: string
}

async function ask(path: string, body?: object): Promise<Answer> {
  const init = body && { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
  const response = await fetch(`http://127.0.0.1:${other!.addresses.http!.port}/api/v1/sql${path}`, init)
  return { status: response.status, ...((await response.json()) as object) } as Answer
}

async function create(name: string, records: readonly RecordToEncode[]): Promise<void> {
  await cluster.createTopic(name, leader!, 1, { ...compacted, 'bayou.value.format': 'json' })
  if (records.length > 0) await client.produce(name, 0, records)
}

const namesOf = ({ columns }: Answer): string[] => columns.map(({ name }) => name)

test('envelopes with and without a payload show their rows, whatever "since" says', async () => {
  const longAgo = Date.now() - 7_200_000
  await create('shop.orders', [
    record('1', envelope('c', { id: 1, total: 10 }), longAgo),
    record('2', envelope('c', { id: 2, total: 20 })),
    record('3', withSchema({ ...envelope('c', null), after: { id: 3, total: 30, "it's": 'new' } })),
    record('2', withSchema(envelope('d', { id: 2, total: 20 }))),
  ])
  const answer = await ask('', {
    sql: 'FROM current.shop.orders ORDER BY id',
    since: new Date(longAgo + 1000).toISOString(),
    allowIncomplete: true,
  })
  assert.equal(answer.status, 200, answer.error)
  assert.deepEqual(answer.rows, [
    [1, 10, null],
    [3, 30, 'new'],
  ])
  assert.deepEqual(namesOf(answer), ['id', 'total', "it's"])
  assert.deepEqual(namesOf(await ask('/tables/current.shop.orders')), namesOf(answer))
  assert.match(answer.warnings.join(), /"since" does not apply to current\.shop\.orders/)
})

test('other topics keep their columns, and views of several topics and of records can be joined', async () => {
  await create('empty', [])
  await create('deleted', [record('1', envelope('d', { id: 1, total: 10 }))])
  await create('audit', [record('a', { op: 'u', user: 'ann', after: { n: 1 } }), record('a', { op: 'd', user: 'bob', after: null })])
  await create('users', [record('a', { name: 'bob' }), record('b', { name: 'bob' }), record('a', null)])
  const counts = ['current.empty', 'current.deleted', 'audit'].map(name => `(SELECT count(*) FROM ${name})`)
  const sql = `SELECT a."offset", a.op, u.key, ${counts.join()} FROM current.audit a JOIN CURRENT.users u ON a."user" = u.name`
  assert.partialDeepStrictEqual(await ask('', { sql }), { status: 200, rows: [[1, 'd', 'b', 0, 0, 2]] })
})

test('a topic whose retention deletes keys has the map of its consumers, and a warning', async () => {
  await cluster.createTopic('expiring', leader!, 1, { 'retention.ms': '604800000' })
  await client.produce('expiring', 0, [record('a', { n: 1 }), record('b', { n: 2 }), record('a', { n: 3 }), record('b', null)])
  const { rows, warnings } = await ask('', { sql: 'SELECT key, n FROM current.expiring' })
  assert.deepEqual(rows, [['a', 3]])
  assert.match(warnings[0]!, /^current\.expiring may lack keys: its retention .* cleanup\.policy=compact/)
  assert.equal((await ask('/tables/current.expiring')).status, 200)
})

const priced = (id: number, scale: number, total: string | null, body = 'text') => {
  const decimal = { type: 'bytes', name: 'org.apache.kafka.connect.data.Decimal', parameters: { scale: `${scale}` }, field: 'total' }
  const schema = { type: 'struct', fields: [{ type: 'struct', fields: [decimal], field: 'after' }] }
  return record(`${id}`, { schema, payload: { ...envelope('c', null), after: { id, total, body } } })
}

test('decimals in Base64 have the scale of their own message', async () => {
  await create('prices', [priced(1, 2, 'B88='), priced(2, 4, 'Awzc'), priced(3, 2, '+DE='), priced(4, 2, null), priced(5, 0, 'AIA=')])
  const answer = await ask('', { sql: 'SELECT total::VARCHAR FROM current.prices ORDER BY id' })
  assert.deepEqual([answer.rows?.flat(), answer.warnings], [['19.9900', '19.9900', '-19.9900', null, '128.0000'], []], answer.error)
})

test('what an upsert cannot get right is refused with the column and the cure', async () => {
  const hints = { 'bayou.value.json.hints': 'schema:text,**.total:base64-decimal(10,2)' }
  await cluster.createTopic('flawed', leader!, 1, { 'retention.ms': '-1', 'bayou.value.format': 'json', ...hints })
  const warnings = async () => (await ask('', { sql: 'FROM current.flawed' })).error ?? ''
  await client.produce('flawed', 0, [priced(1, 2, 'B88=')])
  assert.equal(await warnings(), '')
  await client.produce('flawed', 0, [priced(2, 4, 'Awzc', '__debezium_unavailable_value'), { ...priced(3, 2, null), key: null }])
  assert.match(await warnings(), /placeholder in "body".*\n.*"total" lack their scale.*auto.*\n.*without a key/)
})
