/** Keys and values as JSON, and schemas as lines. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hunksOf, linesOf } from '../../src/display/changes.ts'
import { decodeValues } from '../../src/display/decode-values.ts'
import type { SchemaSource } from '../../storage/schemas/schema-lookup.ts'
import { avro, protobuf } from '../schemas/messages.ts'
import { record, sourceOf } from '../schemas/support.ts'
import { fc } from '../support/fast-check.ts'

function shown(source: SchemaSource, bytes: Uint8Array, message: string | null = null): string {
  const [outcome] = decodeValues(
    [{ bytes, start: 0, end: bytes.length, attempts: [{ source, start: 0, indexes: 'prefix', message }] }],
    {},
  ).outcomes
  return 'error' in outcome! ? `! ${outcome.error}` : outcome!.json
}
const ofAvro = (type: unknown, ...parts: Parameters<typeof avro>) => shown(sourceOf('AVRO', JSON.stringify(type)), avro(...parts))
const hex = (text: string) => Buffer.from(text, 'hex')
const named = (name: string, ...fields: object[]): unknown => JSON.parse(record(name, ...fields))

test('Avro longs keep all their digits', async () => {
  await fc.assert(fc.property(fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n), value => ofAvro('long', value) === String(value)))
})

test('the types of Avro', () => {
  const logical = (type: string, logicalType: string, more = {}) => ({ type, logicalType, ...more })
  const cases: [unknown, Parameters<typeof avro>, string][] = [
    ['float', [hex('cdcccc3d')], '0.1'],
    ['double', [hex('000000000000f87f')], '"NaN"'],
    ['bytes', [hex('00ff')], '"AP8="'],
    [logical('int', 'date'), [-1], '"1969-12-31"'],
    [logical('int', 'time-millis'), [3_600_001], '"01:00:00.001"'],
    [logical('long', 'timestamp-micros'), [1_800_000_000_000_010n], '"2027-01-15T08:00:00.000010Z"'],
    [logical('long', 'timestamp-millis'), [0], '"1970-01-01T00:00:00.000Z"'],
    [logical('long', 'timestamp-millis'), [253_402_300_799_999n], '"9999-12-31T23:59:59.999Z"'],
    [logical('long', 'timestamp-millis'), [253_402_300_800_000n], '253402300800000'],
    [logical('long', 'timestamp-micros'), [-1], '"1969-12-31T23:59:59.999999Z"'],
    [logical('long', 'local-timestamp-nanos'), [1_700_000_000_123_456_789n], '"2023-11-14T22:13:20.123456789"'],
    [logical('long', 'timestamp-millis'), [2n ** 63n - 1n], '9223372036854775807'],
    [logical('bytes', 'decimal', { precision: 9, scale: 3 }), [1, hex('fb')], '-0.005'],
    [logical('fixed', 'decimal', { name: 'D', size: 9, precision: 20 }), [hex('00ffffffffffffffff')], '18446744073709551615'],
    [{ type: 'enum', name: 'E', symbols: ['A', 'B'] }, [1], '"B"'],
    // The second block has its size.
    [{ type: 'map', values: ['null', 'boolean'] }, [1, '2', 0, -1, 4, '1', 1, hex('01'), 0], '{"2":null,"1":true}'],
    [named('List', { name: 'next', type: ['null', 'List'] }), [1, 0], '{"next":{"next":null}}'],
    [[named('A'), named('B', { name: 'é', type: 'string' })], [1, '"\n'], '{"B":{"é":"\\"\\n"}}'],
  ]
  for (const [type, parts, json] of cases) assert.equal(ofAvro(type, ...parts), json)
})

test('bytes that do not match, counts that lie and endless types are refused', () => {
  for (const parts of [[], [1, 1], [2n ** 40n]]) assert.match(ofAvro('int', ...parts), /do not match/)
  assert.match(ofAvro('string', 1000, hex('61')), /do not match/)
  assert.match(ofAvro({ type: 'array', items: 'null' }, 2 ** 30, 0), /too many items/)
  assert.match(ofAvro(named('Loop', { name: 'a', type: 'Loop' })), /too many items or is nested too deeply/)
  const wide = { type: 'array', items: named('Wide', { name: 'a'.repeat(10_000), type: 'null' }) }
  assert.match(ofAvro(wide, 4000, 0), /would exceed 16 MiB/)
  assert.match(ofAvro('Unknown'), /not defined/)
})

const shop = sourceOf(
  'PROTOBUF',
  `syntax = "proto3"; package shop;
  import "google/protobuf/timestamp.proto"; import "google/protobuf/any.proto"; import "google/protobuf/wrappers.proto"; import "money.proto";
  message Order {
    uint64 order_id = 1; State state = 2; repeated sint32 counts = 3; map<int32, Line> lines = 4; optional string note = 5;
    message Line { Money price = 1; }
    enum State { NEW = 0; }
  }
  message Event { google.protobuf.Timestamp at = 1; google.protobuf.Any what = 2; google.protobuf.Int64Value size = 3; }`,
  { 'money.proto': 'syntax = "proto3"; message Money { int64 cents = 1; }' },
)

test('Protobuf by message indexes, by name and without either', () => {
  const line = protobuf([1, protobuf([1, -5])])
  const order = protobuf([1, 2n ** 64n - 1n], [2, 7], [3, hex('0102')], [4, protobuf([1, 9], [2, line])], [99, 1])
  const json = '{"order_id":18446744073709551615,"state":7,"counts":[-1,1],"lines":{"9":{"price":{"cents":-5}}},"[99]":["AQ=="]}'
  assert.equal(shown(shop, avro(0, order)), json)
  assert.equal(shown(shop, order), json)
  assert.equal(shown(shop, avro(0)), '{"order_id":0,"state":"NEW","counts":[],"lines":{}}')
  // The entry of the map has the index 0.
  assert.equal(shown(shop, avro(2, 0, 1, line)), '{"price":{"cents":-5}}')
  const event = protobuf([1, protobuf([1, 1], [2, 5])], [2, protobuf([1, 'x/Other'], [2, 'a'])], [3, protobuf([1, 2n ** 62n])])
  const expected = '{"at":"1970-01-01T00:00:01.000000005Z","what":{"type_url":"x/Other","value":"YQ=="},"size":4611686018427387904}'
  assert.deepEqual([shown(shop, avro(1, 1, event)), shown(shop, event, 'Event')], [expected, expected])
  assert.match(shown(shop, event, 'None'), /no message type None/)
})

test('JSON becomes one line with its own digits', () => {
  const source = sourceOf('JSON', {})
  assert.equal(shown(source, Buffer.from('\uFEFF{\r\n  "a": 1.10, "b": 9007199254740993\n}')), '{"a": 1.10, "b": 9007199254740993}')
  assert.equal(shown(source, Buffer.from('[NaN, "NaN", -Infinity]')), '["NaN", "NaN", "-Infinity"]')
  assert.match(shown(source, Buffer.from('1}, "x": {2')), /not valid JSON/)
})

test('any bytes become JSON or a reason', async () => {
  const tree = sourceOf('AVRO', record('T', { name: 'a', type: ['null', 'float', 'string', { type: 'array', items: 'T' }] }))
  let decoded = 0
  const holds = (bytes: Uint8Array) => {
    for (const text of [shown(tree, bytes), shown(shop, bytes)]) {
      if (text.startsWith('! ')) assert.match(text, /do not match|too many items/)
      else decoded += Number(JSON.parse(text) !== null)
    }
  }
  await fc.assert(fc.property(fc.uint8Array({ max: 40, maxLength: 12 }), holds), { numRuns: 300 })
  assert.ok(decoded > 20, String(decoded))
})

test('a schema that is no JSON, or whose indentation would be huge, is shown as it is', () => {
  for (const schema of ['{ // a comment', `${'['.repeat(150)}${'0,'.repeat(50_000)}0${']'.repeat(150)}`])
    assert.deepEqual(linesOf({ schemaType: 'JSON', schema }), [schema])
})

test('distant changes in a long schema are found one by one', () => {
  const version = (...longs: number[]) => ({
    schemaType: 'AVRO',
    schema: record('R', ...Array.from({ length: 3000 }, (_, n) => ({ name: `f${n}`, type: longs.includes(n) ? 'long' : 'int' }))),
  })
  const changes = hunksOf(version(), version(1, 1700, 2998)).map(hunk => hunk.filter(line => !line.startsWith(' ')).toSorted())
  const change = ['+      "type": "long"', '-      "type": "int"']
  assert.deepEqual(changes, [change, change, change])
})
