/** What the forms of rows tell of an ALTER TABLE, over several upserts. source-changes.slow.ts has the table and SQL. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { envelopesOf } from '../../storage/current/envelopes.ts'
import { ChangeReader } from '../../storage/current/read-changes.ts'
import { sourceFlawsOf } from '../../storage/current/source-flaws.ts'
import { followSchema } from '../../storage/current/source-schema.ts'
import { withNumbers } from '../../storage/current/table-format.ts'
import type { Facts } from '../../storage/current/table-format.ts'
import { rangeReaderOf } from '../../storage/parquet/byte-source.ts'
import { SchemaTable, avroOf, framed } from '../schemas/columns/support.ts'

/**
 * A column is `name`, `name=` with a default, `name!` for NOT NULL, or `name:type`. The time is also the position in the log. `before`: the
 * row before the update.
 */
type Upsert = readonly [timestamp: number, columns: string, before?: object]

const decimal = (scale: number) => ({
  json: { type: 'bytes', name: 'org.apache.kafka.connect.data.Decimal', parameters: { scale: String(scale) } },
  avro: { type: 'bytes', logicalType: 'decimal', precision: 20, scale },
  value: null,
})
const named = (json: string, avro: string, name: string) => ({
  json: { type: json, name },
  avro: { type: avro, 'connect.name': name },
  value: null,
})
const types: Record<string, { json: object; avro: unknown; value: unknown }> = {
  bigint: { json: { type: 'int64' }, avro: 'long', value: 1 },
  int: { json: { type: 'int32' }, avro: 'int', value: 1 },
  boolean: { json: { type: 'boolean' }, avro: 'boolean', value: true },
  text: { json: { type: 'string' }, avro: 'string', value: 'x' },
  json: named('string', 'string', 'io.debezium.data.Json'),
  millis: named('int64', 'long', 'io.debezium.time.Timestamp'),
  micros: named('int64', 'long', 'io.debezium.time.MicroTimestamp'),
  zoned: named('string', 'string', 'io.debezium.time.ZonedTimestamp'),
  scale2: decimal(2),
  scale4: decimal(4),
}

const nameOf = (column: string) => column.replace(/[=!:].*/, '')
const typeIn = (column: string) => types[column.split(':')[1] ?? 'bigint']!

function jsonSchemaOf(columns: readonly string[]) {
  const fields = columns.map(one => ({
    field: nameOf(one),
    ...typeIn(one).json,
    optional: !one.endsWith('!'),
    ...(one.endsWith('=') && { default: 0 }),
  }))
  const source = [
    { field: 'connector', type: 'string' },
    { field: 'lsn', type: 'int64' },
  ]
  const structs = Object.entries({ before: fields, after: fields, source }).map(([field, fields]) => ({ field, type: 'struct', fields }))
  return { type: 'struct', fields: [...structs, { field: 'op', type: 'string' }] }
}

function avroSchemaOf(columns: readonly string[]): string {
  const typeOf = (one: string) =>
    one.endsWith('=')
      ? { type: ['long', 'null'], default: 0 }
      : one.endsWith('!')
        ? { type: 'long' }
        : { type: ['null', typeIn(one).avro], default: null }
  const row = { type: 'record', name: 'Value', fields: columns.map(one => ({ name: nameOf(one), ...typeOf(one) })) }
  const source = [
    { name: 'connector', type: 'string' },
    { name: 'lsn', type: 'long' },
  ]
  const fields = [
    { name: 'before', type: ['null', row] },
    { name: 'after', type: ['null', 'Value'] },
    { name: 'source', type: { type: 'record', name: 'Source', fields: source } },
    { name: 'op', type: 'string' },
  ]
  return JSON.stringify({ type: 'record', name: 'Envelope', fields })
}

/** Returns the warnings for the time of the oldest row. */
async function altered(format: string, connector: string, ...upserts: Upsert[]): Promise<(oldestMs: number) => string> {
  const topic = new SchemaTable({ format: 'auto' })
  let facts: Facts = { isDatabase: true, keysHaveIds: false, truncates: [], tables: [] }
  for (const [at, [timestamp, text, before = null]] of upserts.entries()) {
    const columns = text.split(' ')
    const payload = {
      before,
      after: Object.fromEntries(columns.map(one => [nameOf(one), typeIn(one).value])),
      source: { connector, lsn: timestamp },
      op: 'u',
    }
    const avro = avroSchemaOf(columns)
    const value =
      format === 'Avro' || (format === 'JSON, then Avro' && at > 0)
        ? framed((await topic.register(`s${timestamp}`, avro)).id, avroOf(avro, payload))
        : Buffer.from(JSON.stringify(format === 'bare JSON' ? payload : { schema: jsonSchemaOf(columns), payload }))
    await topic.write([{ key: Buffer.from('1'), value, timestamp }])
    const envelopes = envelopesOf(topic.metadata)
    const reader = new ChangeReader({ facts, envelopes, ranges: [], isLast: true, lists: [], columns: [], upserted: [], nowMs: 0 })
    await reader.read(rangeReaderOf(topic.files.at(-1)!), 0, 0)
    const read = reader.finish()
    const { schema } = await topic.env.run(followSchema(read, reader.seen(), topic.layouts))
    facts = withNumbers(JSON.parse(JSON.stringify({ ...read, ...schema })) as Facts)
  }
  return oldestMs =>
    sourceFlawsOf(facts, new Map([[0, oldestMs]]))
      .map(({ text }) => text)
      .join()
}

for (const format of ['JSON', 'Avro'])
  test(`${format}: a column that comes with a default or as NOT NULL is warned of while a row is older`, async () => {
    const warningsAt = await altered(format, 'postgresql', [10, 'id! a='], [20, 'id! a= b= c d!'])
    assert.match(warningsAt(10), /^"b", "d" was added with a default or NOT NULL.*incremental snapshot/)
    assert.equal(warningsAt(20), '')
  })

test('an added column counts from its first record in any partition, and no longer once it is dropped', async () => {
  const late = await altered('JSON', 'postgresql', [10, 'id!'], [30, 'id! a='], [20, 'id! a='])
  assert.deepEqual([late(10) !== '', late(20)], [true, ''])
  assert.equal((await altered('JSON', 'postgresql', [10, 'id!'], [20, 'id! a='], [30, 'id!']))(10), '')
})

test('in MySQL, a column that goes to the end may have been dropped and added again', async () => {
  const after = async (columns: string) => (await altered('JSON', 'mysql', [10, 'id a b c'], [20, columns]))(10)
  assert.match(await after('id b c a'), /^"a" was dropped and added again, unless it was only moved/)
  for (const moved of ['c id a b', 'id a c b', 'id c a b']) assert.equal(await after(moved), '', moved)
})

for (const format of ['JSON', 'Avro', 'JSON, then Avro']) {
  test(`${format}: a column that gets another type is warned of while a row is older`, async () => {
    const warningsAt = await altered(
      format,
      'postgresql',
      [10, 'id! a:text b:scale4 c:micros d:int e f'],
      [20, 'id! a b:scale2 c:zoned d:boolean e:millis f'],
    )
    assert.match(warningsAt(10), /^"a", "b", "c", "d", "e" got another type.*USING.*incremental snapshot/)
    assert.equal(warningsAt(20), '')
  })

  test(`${format}: a wider type is not warned of, also if the earlier one follows from a partition that lags`, async () => {
    const [narrow, wide] = ['id! a:int b:scale2 c:millis d:text e:zoned', 'id! a b:scale4 c:micros d:json e:zoned']
    assert.equal((await altered(format, 'postgresql', [10, narrow], [30, wide], [20, narrow], [5, narrow], [40, wide]))(0), '')
  })
}

test('another type counts from its first record in any partition, and no longer once the column is dropped', async () => {
  const late = await altered('JSON', 'postgresql', [10, 'id! a'], [30, 'id! a:text'], [20, 'id! a:text'], [15, 'id! a'])
  assert.deepEqual([late(15) !== '', late(20)], [true, ''])
  assert.equal((await altered('JSON', 'postgresql', [10, 'id! a'], [20, 'id! a:text'], [30, 'id!']))(10), '')
  assert.match((await altered('JSON', 'postgresql', [10, 'id! a'], [20, 'id! a:text b']))(10), /^"a" got another type/)
})

test("MySQL's BOOLEAN is a number in a snapshot, which is no other type", async () => {
  assert.equal((await altered('JSON', 'mysql', [10, 'id! a:int'], [20, 'id! a:boolean'], [30, 'id! a:int']))(10), '')
})

test('without schemas, a default shows if the first change with the column had a value before', async () => {
  const warningsAt = await altered(
    'bare JSON',
    'mysql',
    [10, 'id'],
    [20, 'id a b', { id: 1, a: 0, b: null }],
    [30, 'id a b', { id: 1, a: 1, b: 1 }],
  )
  assert.match(warningsAt(10), /^"a" was added with a default/)
  assert.equal(warningsAt(20), '')
})
