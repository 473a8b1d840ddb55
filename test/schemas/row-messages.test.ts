/** The messages that appended rows become, read by avsc. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import avro from 'avsc'
import { rowSchemasOf } from '../../storage/appended/row-schemas.ts'
import type { DeltaType } from '../../storage/parquet/foreign/json-text.ts'
import { RowMessages } from '../../storage/parquet/foreign/messages/row-messages.ts'
import { layoutOf } from '../../storage/schemas/formats/layouts.ts'
import { array, field, struct } from '../storage/parquet/foreign-tables.ts'
import { seededRandom } from '../support/env.ts'
import { record, sourceOf } from './support.ts'

/** The message of a row whose columns are `[name, type, value]`, or why there is none. */
function messageOf(schema: string, ...columns: [string, DeltaType | string, unknown][]): Buffer | string {
  const layout = layoutOf(sourceOf(schema.startsWith('syntax') ? 'PROTOBUF' : 'AVRO', schema))!
  const type = struct(...columns.map(([name, inner]) => field(name, inner)))
  const value = new Map(columns.map(([name, , cell]) => [name, cell]))
  return messageOrReason(new RowMessages({ schema: layout, prefix: new Uint8Array(0) }), { type, value })
}

function messageOrReason(messages: RowMessages, row: Parameters<RowMessages['of']>[0]): Buffer | string {
  try {
    return messages.of(row) as Buffer
  } catch (error) {
    return /does not fit the schema \((.*)\)/.exec((error as Error).message)![1]!
  }
}

const one = (type: unknown, more = {}): string => record('R', { name: 'f', type, ...more })
const written = (schema: string, value: unknown): Buffer => avro.Type.forSchema(JSON.parse(schema)).toBuffer(value)
const decimal = (more = {}) => ({ type: 'bytes', logicalType: 'decimal', precision: 4, scale: 2, ...more })
const state = { type: 'enum', name: 'E', symbols: ['A', 'B'] }

test('random rows have the bytes that avsc writes', () => {
  const random = seededRandom(1)
  const long = () => Math.round((random() - 0.5) * 2 ** (52 * random())) || 0
  const item = JSON.parse(record('Item', { name: 'n', type: ['long', 'null'] }, { name: 'x', type: 'float' }))
  const schema = record('R', { name: 'text', type: ['null', 'string'] }, { name: 'items', type: { type: 'array', items: item } })
  for (let i = 0; i < 200; i++) {
    const text = random() < 0.2 ? null : 'é🐢'.repeat(random() * 40)
    const items = Array.from({ length: random() * 80 }, () => ({ n: random() < 0.2 ? null : long(), x: Math.fround(random()) }))
    const cells = items.map(({ n, x }) => new Map(Object.entries({ n: n === null ? null : BigInt(n), x })))
    const message = messageOf(schema, ['text', 'string', text], ['items', array(struct(field('n', 'long'), field('x', 'float'))), cells])
    assert.deepEqual(message, written(schema, { text, items }))
  }
})

test('NULL in a field that cannot be null is its default, or else does not fit', () => {
  const inner = JSON.parse(record('Inner', { name: 'a', type: 'int' }, { name: 'b', type: ['null', 'string'] }))
  for (const [type, given, value = given] of [
    ['string', 'é'],
    ['double', 2],
    ['boolean', true],
    ['bytes', 'ÿ', Buffer.of(255)],
    [{ type: 'fixed', name: 'F', size: 1 }, 'a', Buffer.from('a')],
    [state, 'B'],
    [['int', 'string'], 3],
    [{ type: 'map', values: { type: 'array', items: 'long' } }, { k: [1, 2] }],
    [inner, { a: 1, b: null }],
    [['string', 'null'], 'x', null],
  ]) {
    assert.deepEqual(messageOf(one(type, { default: given })), written(one(type), { f: value }))
    if (value === null) assert.deepEqual(messageOf(one(type)), written(one(type), { f: null }))
    else assert.match(messageOf(one(type)) as string, /^f.*(it is NULL|no branch of a union has a value)/)
  }
  const greatest = one('long', { default: 0 }).replace(':0', ':9223372036854775807')
  assert.deepEqual(messageOf(greatest), Buffer.from('feffffffffffffffff01', 'hex'))
})

test("a value of the schema `bytes` has no length, as Confluent's deserializers expect", () => {
  assert.deepEqual(messageOf('"bytes"', ['value', 'binary', Buffer.of(255, 216)]), Buffer.of(255, 216))
})

test('a zero is written for a Protobuf field that declares it as its default', () => {
  const schema = `syntax = "proto2"; message R { optional int32 n = 1 [default = 0]; optional string s = 2 [default = ""]; }`
  assert.deepEqual(messageOf(schema, ['n', 'integer', 0], ['s', 'string', '']), Buffer.from('08001200', 'hex'))
  assert.deepEqual(messageOf(schema, ['n', 'integer', null], ['s', 'string', '']), Buffer.from('1200', 'hex'))
  assert.deepEqual(messageOf('syntax = "proto3"; message R { int32 n = 1; }', ['n', 'integer', 0]), Buffer.of())
})

test('a column of another type is taken if nothing is lost', () => {
  for (const [type, column, value, expected] of [
    ['long', 'double', 3, '06'],
    [decimal(), 'double', -1.29, '04ff7f'],
    [decimal({ type: 'fixed', name: 'D', size: 3 }), 'integer', -1, 'ffff9c'],
    [{ type: 'long', logicalType: 'timestamp-millis' }, 'timestamp_ntz', -1n, '01'],
    [{ type: 'int', logicalType: 'date' }, 'date', 86_400_000, '02'],
    [JSON.parse(record('Raw', { name: 'a', type: 'int' })), 'binary', Buffer.of(4), '04'],
  ] as const)
    assert.deepEqual(messageOf(one(type), ['F', column, value]), Buffer.from(expected, 'hex'))
})

test('a value that its field cannot hold is not changed to fit', () => {
  const both = [struct(field('long', 'long'), field('string', 'string')), new Map(Object.entries({ long: 1n, string: '' }))] as const
  const oneof = 'syntax = "proto3"; message M { oneof o { uint32 f = 1; string g = 2; } }'
  for (const [schema, column, value, reason] of [
    [one('int'), 'long', 2n ** 31n, /^f: 2147483648 is no integer of 32 bits/],
    [one('long'), 'double', 0.5, /more than 0 digits/],
    [one('long'), 'string', '1', /type string is no number/],
    [one(decimal()), 'double', 0.001, /more than 2 digits/],
    [one({ type: 'fixed', name: 'F', size: 2 }), 'binary', Buffer.of(1), /1 bytes instead of 2/],
    [one(state), 'string', 'C', /no such symbol/],
    [one(['long', 'string']), ...both, /several branches/],
    [one(JSON.parse(record('Raw', { name: 'a', type: 'int' }))), 'binary', Buffer.of(128), /BINARY column/],
    [one('R'), 'string', null, /too many values/],
    [one({ type: 'fixed', name: 'F', size: 2 ** 30 }), 'binary', null, /it is NULL/],
    [oneof, 'long', -1n, /no unsigned integer/],
  ] as const)
    assert.match(messageOf(schema, ['f', column, value]) as string, reason)
  assert.match(messageOf(oneof, ['f', 'long', 1n], ['g', 'string', '']) as string, /several fields of a oneof/)
})

test('the subject and the message are those of the topic, and a file is written again with the schema that it had', async () => {
  const layout = layoutOf(sourceOf('PROTOBUF', 'syntax = "proto3"; message A {} message B { message C {} }'))!
  const layouts = {
    latest: async (subject: string) =>
      subject === 't-key' ? { schema: 'unknown-schema', length: 0 } : { schema: layout, length: 0, id: 258 },
    byRef: async () => ({ schema: layout, length: 0 }),
  }
  const schemasOf = (values: object, file?: object) =>
    rowSchemasOf({ name: 't', config: { values: { format: 'schema', ...values } } } as never, layouts as never, file as never)
  const first = await schemasOf({ keyFormat: 'schema' })
  assert.deepEqual([[...first.value!.prefix], first.key!.schema], [[0, 0, 0, 1, 2, 0], 'none'])
  assert.deepEqual([...(await schemasOf({ message: 'B.C' })).value!.prefix], [0, 0, 0, 1, 2, 4, 2, 0])
  assert.deepEqual([...(await schemasOf({ subject: 'plain' })).value!.prefix], [])
  layouts.latest = async () => ({ schema: layout, length: 0, id: 300 })
  assert.deepEqual(await schemasOf({ keyFormat: 'schema' }, { tags: first.tags }), { ...first, key: null })
  layouts.latest = async () => ({ schema: 'registry', length: 0 })
  await assert.rejects(schemasOf({}), /registry does not answer/)
})

test('under auto, columns with declared types are written in the unit and form of their fields', () => {
  const declared = (kind: 'AVRO' | 'PROTOBUF', schema: string, type: string, cell: unknown) => {
    const messages = new RowMessages({ schema: layoutOf(sourceOf(kind, schema))!.declared!, prefix: new Uint8Array(0) })
    return messageOrReason(messages, { type: struct(field('f', type)), value: new Map([['f', cell]]) })
  }
  const debezium = (type: string, name: string) => one({ type, 'connect.name': `io.debezium.time.${name}` })
  const seconds = (nanos: number) => ['decimal(38,9)', Uint32Array.of(nanos, 0, 0, 0)] as const
  for (const [type, name, [column, cell], expected] of [
    ['long', 'MicroTime', seconds(1.5e9), 1_500_000],
    ['int', 'Time', seconds(1.5e9), 1500],
    ['long', 'Timestamp', ['timestamp', 7_000_000n], 7000],
    ['long', 'NanoTimestamp', ['timestamp', 7n], 7000],
    ['string', 'ZonedTimestamp', ['timestamp', 7_500_000n], '1970-01-01T00:00:07.5Z'],
  ] as const)
    assert.deepEqual(declared('AVRO', debezium(type, name), column, cell), written(one(type), { f: expected }), name)
  assert.equal(declared('AVRO', debezium('int', 'Time'), ...seconds(1)), 'f: a number has more than 3 digits after the point')
  const proto = 'syntax = "proto3"; import "google/protobuf/struct.proto"; message M { google.protobuf.ListValue f = 1; }'
  assert.deepEqual(declared('PROTOBUF', proto, 'string', '[true]'), Buffer.from('0a040a022001', 'hex'))
  assert.equal(declared('PROTOBUF', proto, 'string', '[true'), 'f: a text is no google-list')
})
