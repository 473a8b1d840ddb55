/** JSON becomes the bytes of a schema. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import avsc from 'avsc'
import { decodeValues } from '../../src/display/decode-values.ts'
import { encodeValues } from '../../src/display/encode-values.ts'
import type { SchemaSource } from '../../storage/schemas/schema-lookup.ts'
import { record, sourceOf } from '../schemas/support.ts'
import { fc } from '../support/fast-check.ts'

function encoded(source: SchemaSource, text: string, message: string | null = null): Buffer {
  const { values, error } = encodeValues({ ...source, id: 258, guid: null }, { texts: [text], message, withId: true })
  if (error !== null) throw new Error(error)
  const bytes = Buffer.from(values[0]!.base64, 'base64')
  assert.equal(bytes.toString('hex', 0, 5), '0000000102')
  return bytes.subarray(5)
}

function shown(source: SchemaSource, bytes: Uint8Array): string {
  const [outcome] = decodeValues(
    [{ bytes, start: 0, end: bytes.length, attempts: [{ source, start: 0, indexes: 'prefix', message: null }] }],
    {},
  ).outcomes
  return 'error' in outcome! ? assert.fail(outcome.error) : outcome!.json
}

const avroSource = (type: unknown) => sourceOf('AVRO', JSON.stringify(type))
const named = (name: string, ...fields: object[]): unknown => JSON.parse(record(name, ...fields))
const logical = (type: string, logicalType: string, more = {}) => ({ type, logicalType, ...more })
const money = logical('bytes', 'decimal', { precision: 5, scale: 2 })

test('the JSON of what another Avro library has written becomes the same bytes', async () => {
  const fields: Record<string, [unknown, fc.Arbitrary<unknown>]> = {
    text: [['null', 'string'], fc.option(fc.string({ unit: 'grapheme' }))],
    ratio: ['double', fc.double({ noNaN: true })],
    single: ['float', fc.float({ noNaN: true })],
    raw: ['bytes', fc.uint8Array().map(bytes => Buffer.from(bytes))],
    at: [logical('long', 'timestamp-micros'), fc.integer({ min: -4e15, max: 4e15 })],
    day: [logical('int', 'date'), fc.integer({ min: -100_000, max: 4_000_000 })],
    flags: [{ type: 'map', values: { type: 'array', items: 'boolean' } }, fc.dictionary(fc.constantFrom('a', 'é'), fc.array(fc.boolean()))],
  }
  const schema = named('R', ...Object.entries(fields).map(([name, [type]]) => ({ name, type })))
  const [source, other] = [avroSource(schema), avsc.Type.forSchema(schema as never)]
  const values = fc.record(Object.fromEntries(Object.entries(fields).map(([name, [, value]]) => [name, value])))
  const holds = (value: unknown) => assert.deepEqual(encoded(source, shown(source, other.toBuffer(value))), other.toBuffer(value))
  await fc.assert(fc.property(values, holds), { numRuns: 60 })
})

test('the types, unions and defaults of Avro', () => {
  const cases: [type: unknown, text: string, shown?: string][] = [
    [['double', 'long'], '-9223372036854775807'],
    [['float', 'double'], '0.123456789012'],
    ['double', 'NaN', '"NaN"'],
    ['bytes', '"AP8="'],
    [['null', 'bytes'], '{"bytes":"\\u0000ÿ"}', '"AP8="'],
    [['null', { type: 'fixed', name: 'F', size: 4 }], '{"F":"word"}', '"d29yZA=="'],
    ['string', '12', '"12"'],
    [money, '-1.5', '-1.50'],
    [money, '"12.50"', '12.50'],
    [['null', money], '{"bytes":"5"}', '0.53'],
    [['null', money], '{"bytes":"ÿ\\u0000"}', '-2.56'],
    [['null', money], '{"bytes":0.53}', '0.53'],
    [['null', logical('fixed', 'decimal', { name: 'D', size: 2, precision: 5, scale: 2 })], '{"D":"12"}', '125.94'],
    [logical('fixed', 'decimal', { name: 'D', size: 12, precision: 22, scale: 1 }), '-18446744073709551615.1'],
    [logical('fixed', 'uuid', { name: 'U', size: 16 }), '"00112233-4455-6677-8899-aabbccddeeff"'],
    [logical('int', 'time-millis'), '"01:00:00.001"'],
    [logical('long', 'local-timestamp-nanos'), '"2023-11-14T22:13:20.123456789"'],
    [logical('long', 'timestamp-millis'), '"2026-03-01T10:00:00+01:00"', '"2026-03-01T09:00:00.000Z"'],
    [{ type: 'enum', name: 'E', symbols: ['A', 'B'] }, '"B"'],
    [['null', 'string'], '{"string":"a"}', '"a"'],
    [[named('A'), named('B')], '{"B":{}}'],
    [named('R', { name: 'a', type: money, default: 'ÿ' }, { name: 'b', type: ['int', 'null'] }), '\uFEFF{}', '{"a":-0.01,"b":null}'],
  ]
  for (const [type, text, expected = text] of cases) assert.equal(shown(avroSource(type), encoded(avroSource(type), text)), expected)
})

test('what Avro would lose is refused, with the name of the field', () => {
  const lines = ['null', { type: 'array', items: named('Line', { name: 'n', type: 'int' }) }]
  const cases: [unknown, string, RegExp][] = [
    [lines, '[{"n":1},{"n":1.5}]', /1\.n must be int/],
    [lines, '[{"n":2147483648}]', /0\.n must be int/],
    [lines, '[{}]', /0\.n is missing/],
    [lines, '[{"n":1,"m":1}]', /0\.m is not a field/],
    [lines, '[', /not valid JSON/],
    [['null', 'string'], 'NaN', /must be null or string/],
    [money, '1.005', /decimal\(5,2\)/],
    [money, '1000', /decimal\(5,2\)/],
    [money, '"5"', /decimal\(5,2\) without quotes/],
    [['null', { ...money, precision: 9 }], '{"bytes":"1.5"}', /without quotes/],
    [['null', 'bytes'], '{"bytes":"received"}', /bytes could be Base64 or its own characters/],
    ['long', '1e999999999', /must be long/],
    ['float', '1e39', /must be float/],
    [logical('long', 'timestamp-millis'), '"2026-03-01T10:00:00"', /timestamp-millis/],
    [named('Loop', { name: 'a', type: 'Loop', default: {} }), '{}', /too deeply|stack/],
  ]
  for (const [type, text, error] of cases) assert.throws(() => encoded(avroSource(type), text), error)
})

test('Protobuf gets its message indexes, and keeps long numbers', () => {
  const source = sourceOf(
    'PROTOBUF',
    `syntax = "proto3"; package shop;
    import "google/protobuf/timestamp.proto"; import "google/protobuf/struct.proto"; import "confluent/type/decimal.proto";
    message Order {
      uint64 order_id = 1; map<int32, Line> lines = 2; google.protobuf.Timestamp at = 3; google.protobuf.Struct more = 4; double x = 5;
      message Line { confluent.type.Decimal price = 1; }
    }`,
  )
  const order = '{"order_id":18446744073709551615,"lines":{"9":{"price":-1.50}},"at":"2026-03-01T10:00:00Z","more":{"a":[1e+30]},"x":"NaN"}'
  assert.equal(shown(source, encoded(source, order)), order)
  assert.equal(encoded(source, '{"orderId":"1"}').toString('hex'), '000801')
  assert.equal(shown(source, encoded(source, '{"price":2}', 'Order.Line')), '{"price":2}')
  assert.throws(() => encoded(source, '{"other":1}'), /"other" is unknown/)
  assert.throws(() => encoded(source, '{}', 'None'), /no message type None/)
  assert.throws(() => encoded(source, '{}', 'google.protobuf.Struct'), /is imported by the schema/)
})

test('JSON is checked against its schema, and keeps its text', () => {
  const source = sourceOf('JSON', { properties: { a: { type: 'number' } } })
  assert.equal(String(encoded(source, '{"a": 1.10}')), '{"a": 1.10}')
  assert.throws(() => encoded(source, '{"a":"x"}'), /\/a must be number/)
})
