/** The types that messages declare, under the format `auto`: the columns that they get, and the bytes that come back. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fromJson, toBinary } from '@bufbuild/protobuf'
import { ValueSchema as JsonValueSchema } from '@bufbuild/protobuf/wkt'
import { decimalText } from '../../../storage/values/decimals.ts'
import { keyDocuments, valueDocuments } from '../../../storage/values/auto/documents.ts'
import type { FieldNode } from '../../../storage/values/field-node.ts'
import { parseHints } from '../../../storage/values/json-forms/hints.ts'
import type { Hint } from '../../../storage/values/json-forms/hints.ts'
import { ValueSchema } from '../../../storage/values/schema-growth.ts'
import type { ValueField } from '../../../storage/values/schema-growth.ts'
import { TypedColumns } from '../../../storage/values/typed-columns.ts'
import { ValueWriter } from '../../../storage/values/value-writer.ts'
import { assembled, avroLayout, bytesOf, protoLayout, record, Rows } from './layouts/support.ts'
import { JsonTable } from './support.ts'
import { fc } from '../../support/fast-check.ts'

const fuzz = { numRuns: Number(process.env['FUZZ_RUNS'] ?? 15) }

function varint(value: bigint | number) {
  const bytes = []
  let rest = BigInt.asUintN(64, BigInt(value))
  for (; rest > 127n; rest >>= 7n) bytes.push(Number(rest & 127n) | 128)
  return Buffer.from([...bytes, Number(rest)])
}
const long = (value: bigint | number) => varint((BigInt(value) << 1n) ^ (BigInt(value) >> 63n))
const sized = (value: string | Buffer) => Buffer.concat([long(Buffer.from(value).length), Buffer.from(value)])
const field = (number: number, ...parts: Uint8Array[]) =>
  Buffer.concat([varint(number * 8 + 2), varint(Buffer.concat(parts).length), ...parts])
const numbers = (first: number, ...values: (bigint | number)[]) =>
  Buffer.concat(values.flatMap((value, i) => (BigInt(value) === 0n ? [] : [varint((first + i) * 8), varint(value)])))

/** As `BigInteger.toByteArray`. */
function unscaled(value: bigint) {
  const length = Math.floor((value < 0n ? ~value : value).toString(2).replace(/^0$/, '').length / 8) + 1
  const hex = BigInt.asUintN(8 * length, value).toString(16)
  return bytesOf(hex.padStart(2 * length, '0'))
}

const missedOf = ({ missed }: ValueSchema) => missed.list().map(({ field: name, reason }) => `${name} ${reason}`)

class Documents {
  readonly schema: ValueSchema
  readonly columns = new TypedColumns()
  readonly #read
  #row = -1

  constructor(table: readonly ValueField[] = [], hints = '', columnsMax = 200) {
    this.schema = new ValueSchema(table, [], { columnsMax, declaredMax: columnsMax, widens: true })
    this.#read = valueDocuments(this.schema, this.columns, parseHints(hints) as Hint[])
  }

  /** Returns why the value stays whole. Otherwise its template has to print it again. */
  add(text: string | Buffer) {
    const bytes = Buffer.concat([Buffer.from('}}'), Buffer.from(text), Buffer.from('"}')])
    const reason = this.#read(bytes, 2, 2, bytes.length - 2, ++this.#row)
    const writer = new ValueWriter(16)
    if (reason === null)
      assert.equal(writer.print(this.columns, this.#row) && Buffer.from(writer.bytes.subarray(0, writer.used)).toString(), text)
    return reason
  }

  row() {
    return assembled(this.columns.leaves, this.#row)
  }

  types() {
    return Object.fromEntries(this.columns.leaves.map(({ path, type }) => [path.join('.'), type]))
  }
}

const struct = (fields: Record<string, object>) => ({
  type: 'struct',
  fields: Object.entries(fields).map(([name, type]) => ({ ...type, optional: true, field: name })),
})
const envelope = (schema: unknown, payload: string) => `{"schema":${JSON.stringify(schema)},"payload":${payload}}`
const connectDecimal = (scale: number) => ({
  type: 'bytes',
  name: 'org.apache.kafka.connect.data.Decimal',
  parameters: { scale: `${scale}` },
})

/** A value of a type of Kafka Connect, as its converters write it, and what its column has. */
interface Sample {
  readonly json: string
  readonly avro: Buffer
  readonly columns: Record<string, unknown>
}

const counted = (value: bigint, v: unknown, more = {}): Sample => ({ json: String(value), avro: long(value), columns: { v, ...more } })
const texted = (text: string, v: unknown): Sample => ({ json: `"${text}"`, avro: sized(text), columns: { v } })
const between = (min: bigint, max: bigint) => fc.bigInt({ min, max })
const millis = between(-62_135_596_800_000n + 86_400_000n, 253_402_300_799_999n - 86_400_000n)
const days = between(-719_162n, 2_932_896n)
const isoOf = (ms: bigint) => new Date(Number(ms)).toISOString()
const floorRest = (value: bigint) => ((value % 1000n) + 1000n) % 1000n
const seconds = (value: bigint, places: bigint) => counted(value, decimalText(value * 10n ** (9n - places), 9))

const connectTypes: [name: string, type: string, samples: fc.Arbitrary<Sample>][] = [
  ['org.apache.kafka.connect.data.Date', 'int32', days.map(n => counted(n, String(n)))],
  ['org.apache.kafka.connect.data.Time', 'int32', between(0n, 86_400_000n).map(n => seconds(n, 3n))],
  ['org.apache.kafka.connect.data.Timestamp', 'int64', millis.map(n => counted(n, String(n * 1000n)))],
  ['io.debezium.time.Date', 'int32', days.map(n => counted(n, String(n)))],
  ['io.debezium.time.Timestamp', 'int64', millis.map(n => counted(n, String(n * 1000n)))],
  ['io.debezium.time.MicroTimestamp', 'int64', millis.map(n => counted(n * 1000n + 7n, String(n * 1000n + 7n)))],
  [
    'io.debezium.time.NanoTimestamp',
    'int64',
    between(-(2n ** 62n), 2n ** 62n).map(n => counted(n, String((n - floorRest(n)) / 1000n), { v_nanos: String(floorRest(n)) })),
  ],
  ['io.debezium.time.MicroTime', 'int64', between(0n, 86_400_000_000n).map(n => seconds(n, 6n))],
  ['io.debezium.time.NanoTime', 'int64', between(0n, 86_400_000_000_000n).map(n => seconds(n, 9n))],
  ['io.debezium.time.MicroDuration', 'int64', between(-(2n ** 63n), 2n ** 63n - 1n).map(n => seconds(n, 6n))],
  [
    'io.debezium.time.ZonedTimestamp',
    'string',
    fc
      .tuple(millis, fc.constantFrom<[RegExp, string, bigint]>([/\.?0*Z/, 'Z', 0n], [/Z/, '000Z', 0n], [/Z/, '+02:00', 7_200_000n]))
      .map(([n, [end, zone, offset]]) => texted(isoOf(n + offset).replace(end, zone), String(n * 1000n))),
  ],
  ['io.debezium.time.IsoDate', 'string', days.map(n => texted(`${isoOf(n * 86_400_000n).slice(0, 10)}Z`, String(n)))],
  [
    'io.debezium.data.VariableScaleDecimal',
    'struct',
    fc.tuple(between(-(10n ** 17n), 10n ** 17n), fc.integer({ min: -2, max: 18 })).map(([n, scale]) => ({
      json: `{"scale":${scale},"value":"${unscaled(n).toString('base64')}"}`,
      avro: Buffer.concat([long(scale), sized(unscaled(n))]),
      columns: { v: decimalText(n * 10n ** BigInt(18 - scale), 18) },
    })),
  ],
  [
    'org.apache.kafka.connect.data.Decimal',
    'bytes',
    between(1n - 10n ** 38n, 10n ** 38n - 1n).map(n => ({
      json: `"${unscaled(n).toString('base64')}"`,
      avro: sized(unscaled(n)),
      columns: { v: decimalText(n, 2) },
    })),
  ],
]

function avroOf(name: string, type: string) {
  const base = type === 'struct' ? record(name, { scale: 'int', value: 'bytes' }) : { type: { int32: 'int', int64: 'long' }[type] ?? type }
  return avroLayout(record('R', { v: ['null', { ...base, 'connect.name': name, 'connect.parameters': { scale: '2' } }] })).declared!
}

test('the types of Kafka Connect and Debezium have the same columns in JSON and in Avro, and their bytes come back', async () => {
  for (const [name, type, samples] of connectTypes) {
    const layout = avroOf(name, type)
    const schema = struct({ v: { type, name, parameters: { scale: '2' } } })
    const property = fc.property(fc.array(fc.option(samples), { minLength: 1, maxLength: 6 }), values => {
      const [rows, documents] = [new Rows(), new Documents()]
      for (const value of values) {
        assert.equal(rows.add(layout, value === null ? long(0) : Buffer.concat([long(1), value.avro])), null, name)
        assert.equal(documents.add(envelope(schema, `{"v":${value?.json ?? null}}`)), null, name)
        assert.deepEqual([rows.row(), documents.row()], [value?.columns ?? {}, value?.columns ?? {}], name)
      }
      assert.deepEqual(documents.types(), rows.types())
    })
    await fc.assert(property, fuzz)
  }
})

test('infinities are the ends of the years 1 to 9999, and numbers that no column holds are counted', () => {
  const [latest, earliest] = ['253402300799999999', '-62135596800000000']
  const cases: [string, string, Sample][] = [
    ['Timestamp', 'int64', counted(9_223_372_036_825_200_000n, latest)],
    ['MicroTimestamp', 'int64', counted(-9_223_372_036_832_400_000n, earliest)],
    ['NanoTimestamp', 'int64', counted(2n ** 63n - 1n, latest, { v_nanos: '0' })],
    ['ZonedTimestamp', 'string', texted('-infinity', earliest)],
    ['IsoTimestamp', 'string', texted('+292278994-08-16T23:00:00Z', latest)],
    ['Date', 'int32', counted(-2_147_472_692n, '2932896')],
    ['Date', 'int32', counted(2_146_033_979n, '2932896')],
    ['IsoDate', 'string', texted('+5877611-06-21Z', '2932896')],
    ['Date', 'int32', counted(-2_147_472_691n, '-719162')],
    ['Timestamp', 'int64', { ...counted(2n ** 62n, null), columns: {} }],
    ['ZonedTimestamp', 'string', { ...texted('soon', null), columns: {} }],
  ]
  for (const [kind, type, { json, avro, columns }] of cases) {
    const name = `io.debezium.time.${kind}`
    const [rows, documents] = [new Rows(), new Documents()]
    assert.notEqual(rows.add(avroOf(name, type), Buffer.concat([long(1), avro])), null)
    assert.notEqual(documents.add(envelope(struct({ v: { type, name } }), `{"v":${json}}`)), null)
    assert.deepEqual([rows.row(), documents.row()], [columns, columns], json)
    for (const { schema } of [rows, documents]) assert.equal(missedOf(schema).length, 'v' in columns ? 0 : 1)
  }
})

test('a NUMERIC without a scale is rounded to 18 places, which is counted, and its message is kept', () => {
  const name = 'io.debezium.data.VariableScaleDecimal'
  const cases: [bigint, number, string | null][] = [
    [33_333_333_333_333_333_333n, 20, '0.333333333333333333'],
    [-66_666_666_666_666_666_667n, 20, '-0.666666666666666667'],
    [5n, 19, '0.000000000000000001'],
    [-5n, 19, '-0.000000000000000001'],
    [49n, 20, '0.000000000000000000'],
    [10n ** 39n - 1n, 19, null],
  ]
  for (const [n, scale, v] of cases) {
    const [rows, documents] = [new Rows(), new Documents()]
    const json = `{"v":{"scale":${scale},"value":"${unscaled(n).toString('base64')}"}}`
    assert.notEqual(rows.add(avroOf(name, 'struct'), Buffer.concat([long(1), long(scale), sized(unscaled(n))])), null)
    assert.notEqual(documents.add(envelope(struct({ v: { type: 'struct', name } }), json)), null)
    for (const read of [rows, documents]) {
      assert.deepEqual(read.row(), v === null ? {} : { v }, json)
      assert.equal(missedOf(read.schema).length, 1)
    }
  }
})

test('logical types of Avro get columns under auto only', () => {
  const logical = (type: string, logicalType: string, more = {}) => ({ type, logicalType, ...more })
  const layout = avroLayout(
    record('R', {
      price: logical('bytes', 'decimal', { precision: 64, scale: 2 }),
      local: logical('long', 'local-timestamp-millis'),
      times: { type: 'array', items: logical('long', 'timestamp-nanos') },
      clock: logical('int', 'time-millis'),
      id: logical('fixed', 'uuid', { name: 'Id', size: 16 }),
      period: logical('fixed', 'duration', { name: 'Period', size: 12 }),
      wrong: logical('string', 'time-micros'),
    }),
  )
  const value = (nanos: number) =>
    Buffer.concat([
      sized(unscaled(-500n)),
      long(5),
      long(1),
      long(nanos),
      long(0),
      long(1500),
      bytesOf('00112233445566778899aabbccddeeff 01000000 02000000 bc0b0000'),
      sized('x'),
    ])
  const [plain, rows] = [new Rows(), new Rows()]
  assert.equal(plain.add(layout, value(7000)), null)
  assert.deepEqual(Object.values(plain.types()), ['binary', 'long', 'long', 'long', 'binary', 'binary', 'string'])
  assert.equal(rows.add(layout.declared!, value(7000)), null)
  const id = '00112233-4455-6677-8899-aabbccddeeff'
  assert.deepEqual(rows.row(), {
    price: '-5.00',
    local: '5000',
    times: ['7'],
    clock: '1.500000000',
    id,
    period: 'P1M2DT3.004S',
    wrong: 'x',
  })
  assert.equal(rows.add(layout.declared!, value(7001)), 'encoding')
  assert.equal(avroLayout(record('R', { day: logical('int', 'date') })).declared, undefined)
})

const wellKnown = protoLayout(`syntax = "proto3";
  import "google/protobuf/struct.proto"; import "google/protobuf/duration.proto"; import "google/type/date.proto";
  import "google/type/timeofday.proto"; import "confluent/type/decimal.proto"; import "confluent/meta.proto";
  message M {
    google.protobuf.Value any = 1;
    google.protobuf.Struct object = 2;
    repeated google.type.Date days = 3;
    google.protobuf.Duration took = 4;
    google.type.TimeOfDay clock = 5;
    confluent.type.Decimal price = 6 [(confluent.field_meta) = { params: [{ key: "scale", value: "2" }] }];
    confluent.type.Decimal ratio = 7;
  }`).declared!

test('well-known messages of Protobuf are one column each', () => {
  const rows = new Rows()
  const message = Buffer.concat([
    field(2, field(1, field(1, Buffer.from('a')), field(2, numbers(4, 1)))),
    field(3, numbers(1, 1970, 1, 3)),
    field(3, numbers(1, 1969, 12, 31)),
    field(4, numbers(1, -3, -5)),
    field(5, numbers(1, 1, 0, 2)),
    field(6, field(1, unscaled(500n)), numbers(2, 3, 2)),
    field(7, field(1, unscaled(-1250n)), numbers(2, 0, 3)),
  ])
  assert.equal(rows.add(wellKnown, message), null)
  const ratio = '-1.250000000000000000'
  assert.deepEqual(rows.row(), {
    object: '{"a":true}',
    days: ['2', '-1'],
    took: '-3.000000005',
    clock: '3602.000000000',
    price: '5.00',
    ratio,
  })
  // A field that occurs again is merged, and a birthday without a year is no date.
  assert.equal(
    rows.add(wellKnown, Buffer.concat([field(4, numbers(1, 1)), field(4, numbers(2, 1)), field(3, numbers(2, 1, 3))])),
    'encoding',
  )
  assert.deepEqual([rows.row(), missedOf(rows.schema)], [{ took: '1.000000001', days: [null] }, ['days number']])
})

test('a Value or Struct of Protobuf beyond the limit on items is stored as bytes', () => {
  const rows = new Rows()
  const repeated = (item: Buffer, count: number) => Buffer.alloc(item.length * count, item)
  const listOf = (count: number) => field(1, field(6, repeated(field(1, numbers(4, 1)), count)))
  assert.equal(rows.add(wellKnown, listOf(10_000)), null)
  assert.equal(rows.add(wellKnown, listOf(2_000_001)), 'limit')
  assert.equal(rows.add(wellKnown, field(2, repeated(field(1), 1_000_001))), 'limit')
  // Each of these bytes takes six in JSON.
  assert.equal(rows.add(wellKnown, field(1, field(3, Buffer.alloc(6_000_000, 1)))), 'limit')
})

test('a Value of Protobuf is its JSON text, and damaged bytes do no harm', async () => {
  const property = fc.property(fc.jsonValue({ maxDepth: 3 }), fc.nat(), fc.nat(255), (value, at, byte) => {
    const json = JSON.parse(JSON.stringify(value).replaceAll('"__proto__"', '"p"')) as null
    const rows = new Rows()
    const message = field(1, toBinary(JsonValueSchema, fromJson(JsonValueSchema, json)))
    assert.equal(rows.add(wellKnown, message), null)
    assert.equal(rows.row()['any'], JSON.stringify(json))
    rows.add(wellKnown, message.with(at % message.length, byte))
  })
  await fc.assert(property, { ...fuzz, numRuns: fuzz.numRuns * 5 })
})

test('the payload of an envelope has the columns of its schema, also where it is null', () => {
  const row = struct({ id: { type: 'int32' }, ratio: { type: 'float' }, size: { type: 'double' }, raw: { type: 'bytes' } })
  const maps = { map: { type: 'map', keys: { type: 'string' }, values: row }, pairs: { type: 'map', keys: { type: 'int8' }, values: row } }
  const schema = struct({ before: row, after: row, tags: { type: 'array', items: { type: 'string' } }, ...maps, ts_ms: { type: 'int64' } })
  const documents = new Documents([], '**.ts_ms:epoch-millis')
  assert.equal(documents.add(envelope(schema, 'null')), null)
  assert.deepEqual(documents.row(), {})
  const { 'before.ratio': ratio, 'map.(map).value.raw': raw, pairs, ts_ms: time } = documents.types()
  assert.deepEqual([ratio, raw, pairs, time], ['float', 'binary', 'string', 'timestamp'])
  const after = '{"id":1,"ratio":0.1,"size":1.0E10,"raw":"AAE="}'
  assert.equal(
    documents.add(envelope(schema, `{"before":null,"after":${after},"tags":["2026-03-01"],"map":{},"pairs":[],"ts_ms":1}`)),
    null,
  )
  const columns = { id: '1', ratio: Math.fround(0.1), size: 1e10, raw: '0001' }
  assert.deepEqual(documents.row(), { after: columns, tags: ['2026-03-01'], map: [], pairs: '[]', ts_ms: '1000' })
  const other = '{"id":null,"ratio":"NaN","size":2.5,"raw":null}'
  assert.equal(
    documents.add(envelope(schema, `{"before":${after},"after":${other},"tags":null,"map":null,"pairs":null,"ts_ms":null}`)),
    null,
  )
  assert.equal(documents.columns.templates.length, 2)
  assert.equal(documents.add(` { "payload" : {"more":[1]} , "schema" : ${JSON.stringify(schema)} }\n`), null)
  assert.deepEqual(documents.row(), { more: ['1'] })
})

test('only what Kafka Connect would read is an envelope', () => {
  const cases: [string, unknown][] = [
    [envelope(null, '{"a":1}'), { a: '1' }],
    [envelope({ type: 'string' }, '"a line"'), { value_value: 'a line' }],
    [envelope({ type: 'array', items: { type: 'int8' } }, '[1]'), { value_value: ['1'] }],
    [envelope({ type: 'object' }, '{"a":1}'), { schema: { type: 'object' }, payload: { a: '1' } }],
    [envelope('v1', '{"a":1}'), { schema: 'v1', payload: { a: '1' } }],
    ['{"payload":{"a":1},"schema":null,"id":2}', { payload: { a: '1' }, id: '2' }],
    ['{"payload":{"a":1}}', { payload: { a: '1' } }],
  ]
  for (const [text, row] of cases) {
    const documents = new Documents()
    assert.deepEqual([documents.add(text), documents.add(text), documents.row()], [null, null, row], text)
  }
})

test('each message is read with its own schema, into a column that may be wider', () => {
  const table: ValueField[] = Object.entries({ n: 'decimal(38,8)', at: 'timestamp', x: 'double' } as const).map(([name, type]) => ({
    name,
    type,
  }))
  const documents = new Documents(table, 'n:base64-decimal(10,1)')
  const time = (kind: string, type: string) => ({ type, name: `io.debezium.time.${kind}` })
  const cases: [object, string, object, string, string, string][] = [
    [connectDecimal(2), '"B88="', time('Timestamp', 'int64'), '86400000', 'float', '19.99'],
    [connectDecimal(4), '"Awzc"', time('MicroTimestamp', 'int64'), '86400000000', 'double', '19.99'],
    [connectDecimal(4), '19.9900', time('Date', 'int32'), '1', 'int64', '19.99'],
    [connectDecimal(8), '0E-8', time('IsoDate', 'string'), '"1970-01-02Z"', 'float', '0.00'],
    [connectDecimal(-2), '"Aw=="', time('ZonedTimestamp', 'string'), '"1970-01-02T00:00:00Z"', 'float', '300.00'],
    [{ type: 'int64' }, '"yA=="', time('Date', 'int32'), '1', 'float', '-5.60'],
  ]
  for (const [n, number, at, instant, type, expected] of cases) {
    const x = type === 'int64' ? '3' : '3.1'
    assert.equal(documents.add(envelope(struct({ n, at, x: { type } }), `{"n":${number},"at":${instant},"x":${x}}`)), null, number)
    assert.deepEqual(documents.row(), { n: `${expected}000000`, at: '86400000000', x: type === 'float' ? Math.fround(3.1) : Number(x) })
  }
  assert.equal(documents.add('{"n":"Aw==","at":"1970-01-02","x":1.0E-5}'), null)
  assert.deepEqual(documents.row(), { n: '0.30000000', at: '86400000000', x: 1e-5 })
})

test('if columns are scarce, the small fields of a change event get them first, and `before` last', () => {
  const row = struct({ a: { type: 'int8' }, b: { type: 'int8' } })
  const documents = new Documents([], '', 3)
  assert.equal(
    documents.add(envelope(struct({ before: row, after: row, op: { type: 'string' } }), '{"before":null,"after":{"a":1,"b":2},"op":"c"}')),
    null,
  )
  assert.deepEqual(Object.keys(documents.types()), ['op', 'after.a', 'after.b'])
})

test('whole numbers beyond BIGINT and DOUBLE are decimals', () => {
  const documents = new Documents([
    { name: 'x', type: 'double' },
    { name: 'y', type: 'decimal(38,18)' },
  ])
  for (const y of ['9007199254740993', '1.5', '2.0', '0.10']) assert.equal(documents.add(`{"id":18446744073709551615,"y":${y}}`), null)
  assert.deepEqual(documents.row(), { id: '18446744073709551615', y: '0.100000000000000000' })
  assert.equal(documents.add('{"x":9007199254740993}'), 'columns')
  assert.equal(documents.schema.leaves[0]!.wish, 'decimal(38,18)')
})

test('keys have lists, times and envelopes', () => {
  const { schema, columns } = new Documents()
  const read = keyDocuments(schema, columns, () => schema.keyStruct() as FieldNode)
  const keys = [
    envelope(struct({ n: connectDecimal(2) }), '{"n":"B88="}'),
    '{"l":["1970-01-02"]}',
    envelope({ type: 'int8' }, '7'),
    '{"l":[1',
  ]
  for (const [row, key] of keys.entries()) read(Buffer.from(key), 0, 0, key.length, row)
  const fields = keys.map((_, row) => assembled(columns.leaves, row)['keyFields'])
  assert.deepEqual(fields, [{ n: '19.99' }, { l: ['1'] }, { value: '7' }, undefined])
})

test('a string that is no UTF-8 has U+FFFD in its column, and leaves the other fields in theirs', async () => {
  for (const start of ['caf', 'x'.repeat(200)]) {
    const text = Buffer.from(`${start}é`, 'latin1')
    const expected = { n: '1', s: `${start}\ufffd` }
    const [avro, proto] = [new Rows(), new Rows()]
    assert.equal(avro.add(avroLayout(record('R', { s: 'string', n: 'long' })), Buffer.concat([sized(text), long(1)])), 'encoding')
    const message = protoLayout('syntax = "proto3"; message M { string s = 1; int64 n = 2; }')
    assert.equal(proto.add(message, Buffer.concat([field(1, text), numbers(2, 1)])), 'encoding')
    assert.deepEqual([avro.row(), proto.row()], [expected, expected])
    const documents = [`{"a":"x","s":"ok","n":1}`, `{"a":"y","s":"${start}é","n":1}`].map(json => Buffer.from(json, 'latin1'))
    const table = new JsonTable()
    await table.flush(documents)
    assert.deepEqual(table.columns(), { a: ['x', 'y'], s: ['ok', expected.s], n: [1n, 1n] })
    assert.deepEqual(await table.consumed(), documents)
  }
})
