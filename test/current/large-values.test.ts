/** Large values for which PostgreSQL's connector sends null, in typed columns. databases.slow.ts has the table and SQL. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SourceTables } from '../../storage/current/debezium/source-tables.ts'
import { envelopesOf, listsOf } from '../../storage/current/envelopes.ts'
import { tableFlawsOf } from '../../storage/current/flaws.ts'
import { fold } from '../../storage/current/fold.ts'
import { ChangeReader } from '../../storage/current/read-changes.ts'
import { rangeReaderOf } from '../../storage/parquet/byte-source.ts'
import { SchemaTable, avroOf, framed } from '../schemas/columns/support.ts'

interface Column {
  /** In Kafka Connect's JSON. */
  readonly json: object
  readonly avro: unknown
  readonly value: unknown
  readonly inAvro?: unknown
}

const byKeyOf = ({ changes }: ChangeReader) => changes.sort().map((_, rank) => changes.of(rank))

const formats = ['JSON', 'Avro'] as const
const struct = (fields: Record<string, object>) => ({
  type: 'struct',
  fields: Object.entries(fields).map(([field, type]) => ({ ...type, field, optional: true })),
})
const record = (name: string, fields: Record<string, unknown>) => ({
  type: 'record',
  name,
  fields: Object.entries(fields).map(([name, type]) => ({ name, type })),
})

/** Inserts a row, and updates it with null for `v`. Returns whether the table keeps the value with a flaw. */
async function afterNull(format: (typeof formats)[number], column: Column) {
  const table = new SchemaTable({ format: 'auto' })
  const [text, long] = [{ type: 'string' }, { type: 'int64' }]
  const schema = struct({ after: struct({ id: long, v: column.json }), source: struct({ connector: text, lsn: long }), op: text })
  const [after, source] = [
    record('Value', { id: 'long', v: ['null', column.avro] }),
    record('Source', { connector: 'string', lsn: 'long' }),
  ]
  const avro = JSON.stringify(record('Envelope', { after, source, op: 'string' }))
  const { id } = await table.register('t-value', avro)
  const change = (op: string, lsn: number, v: unknown) => {
    const payload = { after: { id: 1, v }, source: { connector: 'postgresql', lsn }, op }
    return format === 'JSON' ? Buffer.from(JSON.stringify({ schema, payload })) : framed(id, avroOf(avro, payload))
  }
  await table.write([{ key: Buffer.from('1'), value: change('c', 1, (format === 'Avro' && column.inAvro) || column.value) }])
  await table.write([{ key: Buffer.from('1'), value: change('u', 2, null) }])
  const { files, metadata } = table
  const known = { envelopes: envelopesOf(metadata), lists: listsOf(metadata) }
  const facts = { isDatabase: true, keysHaveIds: false, truncates: [], tables: [], shape: 'envelopes' } as const
  const reader = new ChangeReader({ ...known, facts, ranges: [], isLast: true, columns: ['id', 'v'], upserted: [], nowMs: 0 })
  for (const [at, file] of files.entries()) await reader.read(rangeReaderOf(file), at, 0)
  const tables = new SourceTables(reader.finish())
  const { rows } = fold(byKeyOf(reader), { tables, moved: [], waitsSinceMs: Infinity })
  const { carried, flaws } = rows[0]![0]!
  return carried.length > 0 && flaws.includes('kept:v')
}

const [kept, emptied] = [true, false]

const geometry = (bytes: number): Column => ({
  json: { ...struct({ wkb: { type: 'bytes' }, srid: { type: 'int32' } }), name: 'io.debezium.data.geometry.Geometry' },
  avro: record('Geometry', { wkb: 'bytes', srid: 'int' }),
  value: { wkb: Buffer.alloc(bytes, 1).toString('base64'), srid: 4326 },
  inAvro: { wkb: Buffer.alloc(bytes, 1), srid: 4326 },
})

function sparsevec(length: number): Column {
  const pairs = Array.from({ length }, (_, n) => [n + 1, n + 0.5])
  const vector = { type: 'map', keys: { type: 'int16' }, values: { type: 'double' } }
  return {
    json: { ...struct({ dimensions: { type: 'int16' }, vector }), name: 'io.debezium.data.SparseDoubleVector' },
    avro: record('Sparse', { dimensions: 'int', vector: { type: 'array', items: record('MapEntry', { key: 'int', value: 'double' }) } }),
    value: { dimensions: 1000, vector: pairs },
    inAvro: { dimensions: 1000, vector: pairs.map(([key, value]) => ({ key, value })) },
  }
}

for (const format of formats)
  test(`${format}: a large geometry or sparsevec is kept, and a small one becomes null`, async () => {
    for (const column of [geometry(3000), sparsevec(400)]) assert.deepEqual(await afterNull(format, column), kept)
    for (const column of [geometry(25), sparsevec(3)]) assert.deepEqual(await afterNull(format, column), emptied)
  })

const list = (items: object, avro: string, element: (n: number) => unknown): Column => ({
  json: { type: 'array', items },
  avro: { type: 'array', items: avro },
  value: Array.from({ length: 1200 }, (_, n) => element(n)),
})
const [small, label] = [(n: number) => n - 600, (n: number) => ['sad', 'ok'][n % 2]]

for (const format of formats)
  test(`${format}: a large array of smallint or of an enum is kept, and one that has a placeholder becomes null`, async () => {
    for (const column of [list({ type: 'int16' }, 'int', small), list({ type: 'string', name: 'io.debezium.data.Enum' }, 'string', label)])
      assert.deepEqual(await afterNull(format, column), kept)
    for (const column of [list({ type: 'int32' }, 'int', n => n * 100), list({ type: 'string' }, 'string', n => `tag ${n}`)])
      assert.deepEqual(await afterNull(format, column), emptied)
  })

test('the schema in JSON tells arrays of integer and text from those with the same values', async () => {
  for (const column of [list({ type: 'int32' }, 'int', small), list({ type: 'string' }, 'string', label)])
    assert.deepEqual(await afterNull('JSON', column), emptied)
})

type Message = readonly [id: number, op: string, v: unknown, header?: string]

/** Returns the warnings of the table. No change waits for another. */
async function warningsAfter(form: 'envelopes' | 'flattened', items: object, ...messages: Message[]): Promise<string> {
  const table = new SchemaTable({ format: 'auto' })
  const [text, long] = [{ type: 'string' }, { type: 'int64' }]
  const row = { id: long, v: { type: 'array', items } }
  const valueOf = ([id, op, v]: Message, lsn: number) =>
    form === 'flattened'
      ? { schema: struct({ ...row, __deleted: text, __op: text }), payload: { id, v, __deleted: 'false', __op: op } }
      : {
          schema: struct({ after: struct(row), source: struct({ connector: text, lsn: long }), op: text }),
          payload: { after: { id, v }, source: { connector: 'postgresql', lsn }, op },
        }
  await table.write(
    messages.map((message, lsn) => ({
      key: Buffer.from(`${message[0]}`),
      value: Buffer.from(JSON.stringify(valueOf(message, lsn))),
      headers: message[3] === undefined ? [] : [{ key: `__debezium.${message[3]}`, value: Buffer.from('9') }],
    })),
  )
  const { files, metadata } = table
  const known = { envelopes: envelopesOf(metadata), lists: listsOf(metadata) }
  const before = { isDatabase: true, keysHaveIds: false, truncates: [], tables: [], shape: form }
  const reader = new ChangeReader({ ...known, facts: before, ranges: [], isLast: true, columns: ['id', 'v'], upserted: [], nowMs: 0 })
  await reader.read(rangeReaderOf(files[0]!), 0, 0)
  const facts = reader.finish()
  const { rows } = fold(byKeyOf(reader), { tables: new SourceTables(facts), moved: [], waitsSinceMs: Infinity })
  const parts = rows.map(own => ({ flaws: own![0]!.flaws, oldestMs: 1 }))
  return tableFlawsOf(facts, parts)
    .map(({ text }) => text)
    .join()
}

const LOST = /may have lost a large value in "v".*REPLICA IDENTITY FULL/
const many = (element: (n: number) => unknown, length = 300) => Array.from({ length }, (_, n) => element(n))
const [addresses, text] = [many(n => `10.0.${n >> 8}.${n & 255}`), { type: 'string' }]

test('a null after a large array of inet, citext, ranges or oid is warned of, also after further updates', async () => {
  const arrays = [
    [text, addresses],
    [text, many(n => `Name ${n} `.repeat(30), 20)],
    [text, many(n => `[${n},${n + 5})`)],
    [{ type: 'int64' }, many(n => 70_000 + n)],
  ] as const
  for (const [items, value] of arrays)
    assert.match(await warningsAfter('envelopes', items, [1, 'c', value], [1, 'u', null], [1, 'u', null]), LOST)
})

test('that null is a real one in a snapshot, after a small array, or in a column that has had a placeholder', async () => {
  const nulled: Message[] = [
    [1, 'c', addresses],
    [1, 'u', null],
  ]
  const histories: Message[][] = [
    [...nulled, [1, 'r', null]],
    [...nulled, [2, 'c', addresses], [2, 'u', ['__debezium_unavailable_value']]],
    [nulled[0]!, [1, 'u', ['10.0.0.1']], [1, 'c', null]],
  ]
  for (const history of histories) assert.deepEqual(await warningsAfter('envelopes', text, ...history), '')
  const hashes = many(n => n * 2 ** 40)
  assert.deepEqual(await warningsAfter('envelopes', { type: 'int64' }, [1, 'c', hashes], [1, 'u', null]), '')
})

test('a null after a large list in flattened changes is warned of', async () => {
  const [items, vector] = [{ type: 'double' }, many(n => n + 0.5)]
  assert.match(await warningsAfter('flattened', items, [1, 'c', vector], [1, 'u', null]), LOST)
  assert.deepEqual(await warningsAfter('flattened', items, [1, 'c', vector], [1, 'u', null], [1, 'r', null]), '')
  assert.deepEqual(await warningsAfter('flattened', items, [1, 'c', [0.5]], [1, 'u', null]), '')
})

test('a row whose earlier key is not found in time is warned of, with a placeholder and with a null', async () => {
  const moved = async (v: unknown) => await warningsAfter('envelopes', text, [1, 'c', addresses], [2, 'c', v, 'oldkey'])
  assert.match(await moved(['__debezium_unavailable_value']), /placeholder in "v"/)
  assert.match(await moved(null), LOST)
})
