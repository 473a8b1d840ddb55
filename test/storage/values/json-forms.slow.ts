/** JSON with lists, times and hints: the columns that it gets, and the bytes that come back. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { DeltaField, DeltaType } from '../../../storage/delta/schema.ts'
import { FormReader } from '../../../storage/values/json-forms/form-reader.ts'
import { formPrinter } from '../../../storage/values/json-forms/form-printer.ts'
import { hintFor, parseHints } from '../../../storage/values/json-forms/hints.ts'
import type { Hint } from '../../../storage/values/json-forms/hints.ts'
import { PrintedBytes } from '../../../storage/values/printed-bytes.ts'
import { ValueSchema } from '../../../storage/values/schema-growth.ts'
import { TypedColumns } from '../../../storage/values/typed-columns.ts'
import { ValueWriter } from '../../../storage/values/value-writer.ts'
import { debeziumChange, debeziumHints, otlpHints, otlpTraces } from './json-samples.ts'
import { rowsIn, withoutNulls } from './nested-table.ts'
import { column, JsonTable, rowGroupsOf } from './support.ts'
import { fc } from '../../support/fast-check.ts'

const fuzz = { numRuns: Number(process.env['FUZZ_RUNS'] ?? 30) }

/** Flushes each list of documents, merges all files, and checks what consumers get. */
async function tableOf(hints: string, flushes: readonly (readonly (string | Uint8Array)[])[], table = new JsonTable(), groupRows = 1000) {
  table.jsonHints = parseHints(hints) as Hint[]
  const before = table.files.length === 0 ? [] : await table.consumed()
  for (const documents of flushes) await table.flush(documents, groupRows)
  const expected = [...before, ...flushes.flat()].map(document => Buffer.from(document).toString('latin1'))
  const consumed = async () => (await table.consumed()).map(value => value.toString('latin1'))
  assert.deepEqual(await consumed(), expected)
  await table.merge()
  assert.deepEqual(await consumed(), expected)
  const { fields } = JSON.parse(table.metadata.schemaString) as { fields: DeltaField[] }
  const types = typeText({ type: 'struct', fields: fields.slice(7).filter(({ name }) => name !== 'valueTemplate') })
  const missed = table.missed.map(({ field, reason }) => `${field} ${reason}`)
  return { table, types, missed, rows: rowsIn(table.files[0]!), asBytes: table.valuesAsBytes }
}

function typeText(type: DeltaType): string {
  if (typeof type === 'string') return type
  if (type.type === 'array') return `[${typeText(type.elementType)}]`
  if (type.type === 'map') return `map<${typeText(type.valueType)}>`
  return `{${type.fields.map(field => `${field.name}:${typeText(field.type)}`).join()}}`
}

test('arrays of scalars, objects and arrays are lists, whose elements may differ in their fields', async () => {
  const flushes = [
    ['{"l":[],"o":[{}]}', '{"l":[1,null,2.5],"o":[{"a":1},{"b":["x"]},null,{}],"ll":[[true],[],null]}', '{"l":null}', '{}'],
    ['{"o":[{"c":{"d":1}},{"a":2,"c":{}}]}', '{"o":[{}],"l":[]}'],
  ]
  const { types, rows, asBytes } = await tableOf('', flushes)
  assert.equal(types, '{l:[double],o:[{a:long,b:[string],c:{d:long}}],ll:[[boolean]]}')
  assert.deepEqual(rows, withoutNulls(flushes.flat().map(document => JSON.parse(document) as unknown)))
  assert.equal(asBytes, 0)
})

test('documents of any encoder are printed from their columns', async () => {
  const document = {
    id: 1,
    T: 'é',
    t: [
      { a: null, b: [1.5, 2] },
      { a: 'x', b: [] },
    ],
    key: { none: null, empty: [] },
  }
  const documents = [
    JSON.stringify(document),
    JSON.stringify(document, null, 2),
    `\uFEFF${JSON.stringify(document, null, '\t').replaceAll('\n', '\r\n')}\r\n`,
    '{"id": 2, "T": "\\u00e9", "t": [{"b": [1.0, 2.5], "a": "<"}]}',
    '{"t":[{"a":"\\u003c","b":[1.50,2.00]}],"\\u0069d":3}',
  ]
  const { types, asBytes } = await tableOf('', [[...documents, ...documents]])
  assert.equal(types, '{id:long,T:string,t_2:[{b:[double],a:string}]}')
  assert.equal(asBytes, 0)
})

test('fields in many orders need no second copy', async () => {
  const orders = await fc.sample(fc.shuffledSubarray('a b c d e f g h'.split(' '), { minLength: 8 }), { numRuns: 50 })
  const documents = Array.from({ length: 3000 }, (_, n) => `{${orders[n % 50]!.map(name => `"${name}":${n}`).join()}}`)
  assert.equal((await tableOf('', [documents])).asBytes, 0)
})

test('the id of a JSON Schema is in the template', () => {
  const columns = new TypedColumns()
  const reader = new FormReader(new ValueSchema([], [], { columnsMax: 10 }), columns, { hints: [] })
  const values = [1, 2, 1].map(id => Buffer.from([0, 0, 0, 0, id, ...Buffer.from(`{"l":[${id}]}`)]))
  const writer = new ValueWriter()
  for (const [row, value] of values.entries()) assert.equal(reader.read(value, 0, 5, value.length, row), null)
  for (const row of values.keys()) writer.print(columns, row)
  assert.deepEqual(Buffer.from(writer.bytes.subarray(0, writer.used)), Buffer.concat(values))
  assert.equal(columns.templates.length, 2)
})

test('times and dates get their types, in every usual spelling', async () => {
  const times = ['10:00:00Z', '10:00:00.000Z', '10:00:00.12Z', '11:00:00.123456+01:00', '04:30:00-0530', '10:00:00.123456789Z']
  const documents = [
    ...times.map(time => `{"at":"2026-03-01T${time}","day":"2026-03-01"}`),
    '{"at":"0001-01-01 00:00:00Z","day":"1969-12-31","all":["9999-12-31T23:59:59.5Z","1969-12-31T23:59:59.25Z"]}',
    '{"local":"2026-03-01T10:00:00","some":"2026-03-01T10:00:00.000000001Z","no":"2026-02-30"}',
    '{"some":"soon"}',
  ]
  const { types, rows, asBytes } = await tableOf('', [documents])
  assert.equal(types, '{at:timestamp,day:date,at_nanos:long,all:[timestamp],local:timestamp,some:string,no:string}')
  const at = Date.parse('2026-03-01T10:00:00Z') * 1000
  const expected = [0, 0, 120_000, 123_456, 0, 123_456].map((micros, i) => ({ at: at + micros, day: 20_513, at_nanos: i === 5 ? 789 : 0 }))
  assert.deepEqual(rows.slice(0, 6), expected)
  assert.equal(asBytes, 0)
})

test('times as Java, PostgreSQL, BigQuery and others print them', async () => {
  const times = ['T10:00Z', 'T11:00+01:00', 't10:00:00z', ' 11:00:00+01', 'T11:00:00+01:00[Europe/Paris]', ' 10:00:00 UTC', 'T09:59:60Z']
  const { types, rows, asBytes } = await tableOf('', [[...times, ' 05:00:00 -0500'].map(time => `{"at":"2026-03-01${time}"}`)])
  assert.equal(types, '{at:timestamp}')
  assert.deepEqual(
    rows,
    Array.from({ length: 8 }, () => ({ at: Date.parse('2026-03-01T10:00Z') * 1000 })),
  )
  // A TIMESTAMP has no leap second.
  assert.equal(asBytes, 1)
  // Java leaves out seconds that are zero, also in one list.
  const java = await tableOf('', [['{"l":["2026-03-01T09:59:59.120Z","2026-03-01T10:00Z","2026-03-01T10:00:01Z"]}']])
  assert.deepEqual([java.types, java.asBytes], ['{l:[timestamp]}', 0])
})

test('counts since 1970 may have a fraction', async () => {
  const values = [
    '1700000000.5',
    '1700000000.0',
    '1700000000',
    '"1700000000.000200"',
    '1700000000.123000000',
    '-0.25',
    '1700000000.1234567',
  ]
  const { types, rows, asBytes } = await tableOf('s:epoch-seconds,ms:epoch-millis', [[...values.map(s => `{"s":${s}}`), '{"ms":1.5}']])
  assert.equal(types, '{s:timestamp,s_nanos:long,ms:timestamp}')
  const micros = [500_000, 0, 0, 200, 123_000].map(fraction => 1.7e15 + fraction)
  const expected = [...[...micros, -250_000].map(s => ({ s, s_nanos: 0 })), { s: 1.7e15 + 123_456, s_nanos: 700 }, { ms: 1500 }]
  assert.deepEqual({ rows, asBytes }, { rows: expected, asBytes: 0 })
  const refused = await tableOf('s:epoch-seconds,d:epoch-days', [['{"s":1.0000000001}', '{"d":1.5}']])
  assert.deepEqual(refused.missed, ['s type', 'd type'])
})

test('strings with escapes have the types of their text', async () => {
  const { rows, missed } = await tableOf('b:base64', [[String.raw`{"b":"\/w==","at":"1970-01-01T01:00:01\u002B01:00"}`]])
  assert.deepEqual({ rows, missed }, { rows: [{ b: 'ff', at: 1e6 }], missed: [] })
})

for (const [hint, type, values, stored] of [
  ['decimal(6,2)', 'decimal(6,2)', ['1.5', '"-0.07"', '12', '3.0', '9999.990'], ['1.50', '-0.07', '12.00', '3.00', '9999.99']],
  ['base64-decimal(10, 2)', 'decimal(10,2)', ['"AA=="', '"/w=="', '"AIA="'], ['0.00', '-0.01', '1.28']],
  ['epoch-seconds', 'timestamp', ['0', '-1', '"7"'], [0, -1e6, 7e6]],
  ['epoch-millis', 'timestamp', ['0', '-1', '1001', '-1000'], [0, -1000, 1_001_000, -1e6]],
  ['epoch-micros', 'timestamp', ['5', '-1000001'], [5, -1_000_001]],
  ['epoch-days', 'date', ['20513', '-1'], [20_513, -1]],
  ['timestamp', 'timestamp', ['"1970-01-01 00:00:01.5"', '"1970-01-01T00:00:01Z"', '"1970-01-01T00:01"'], [1.5e6, 1e6, 6e7]],
  ['bigint', 'long', ['"-12"', '7'], [-12, 7]],
  ['double', 'double', ['1', '"2.5"'], [1, 2.5]],
  ['base64', 'binary', ['"AQI="', '""'], ['0102', '']],
  ['text', 'string', ['{"a": [1]}', '"2026-03-01"', '[]'], ['{"a": [1]}', '2026-03-01', '[]']],
  [
    'map',
    'map<string>',
    ['{"a": 1, "b": "x", "c": null}', '{}'],
    [
      [
        ['a', '1'],
        ['b', 'x'],
        ['c', null],
      ],
      [],
    ],
  ],
] as const) {
  test(`the hint ${hint}`, async () => {
    const { types, rows, asBytes } = await tableOf(`l.x:${hint}`, [values.map(value => `{"l":[{"x":${value}}]}`)])
    assert.deepEqual({ types, rows, asBytes }, { types: `{l:[{x:${type}}]}`, rows: stored.map(x => ({ l: [{ x }] })), asBytes: 0 })
  })
}

test('what does not fit is counted, and its message is stored as bytes', async () => {
  const first = '{"d":1,"m":{"a":1},"l":[1],"at":"2026-03-01","ts":1}'
  const others = ['{"d":1.234}', '{"d":100}', '{"m":{"a":1,"a":2}}', '{"l":[1,"x"]}', '{"l":{"a":1}}', '{"at":"x"}', '{"ts":1e-9}']
  const damaged = ['{"l":[1,]}', '{"new":[1', '[1]', '{"l":[1]} x']
  const { types, missed, asBytes, rows } = await tableOf('d:decimal(4,2),m:map,ts:epoch-millis', [[first], [...others, ...damaged]])
  assert.equal(types, '{d:decimal(4,2),m:map<long>,l:[long],at:date,ts:timestamp}')
  assert.deepEqual(missed, ['d number', 'l type', 'at type', 'ts type', '* message'])
  assert.equal(asBytes, others.length + damaged.length)
  assert.deepEqual(rows.slice(3, 5), [{ m: [['a', 2]] }, { l: [1, null] }])
})

test('columns of a table keep their types, and a later hint adds a column', async () => {
  const table = new JsonTable(200, [column('price', 'decimal(10,2)'), column('l', 'string'), column('at', 'string')])
  const document = '{"l":[1],"at":"2026-03-01","ts":5,"price":1.5}'
  await table.flush([document])
  const { types, asBytes } = await tableOf('ts:epoch-millis', [[document]], table)
  assert.equal(types, '{price:decimal(10,2),l:string,at:string,ts:long,ts_timestamp:timestamp}')
  assert.equal(asBytes, 0)
})

test('depth, entries and columns are limited', async () => {
  const deep = await tableOf('', [[`{"l":${'['.repeat(90)}1${']'.repeat(90)}}`, `{"o":${'{"o":'.repeat(90)}1${'}'.repeat(91)}`]])
  assert.equal(deep.types, `{l:${'['.repeat(15)}string${']'.repeat(15)},o:${'{o:'.repeat(30)}string${'}'.repeat(31)}`)
  assert.equal(deep.asBytes, 0)
  const wide = JSON.stringify(Object.fromEntries(Array.from({ length: 150 }, (_, i) => [`f${i}`, 1])))
  const long = await tableOf('', [[`{"l":[${wide}${',{}'.repeat(30_000)}]}`]])
  assert.deepEqual([long.asBytes, long.rows], [1, [{}]])
  const scarce = await tableOf('m:map', [['{"a":1,"m":{"k":1}}']], new JsonTable(2))
  assert.deepEqual([scarce.types, scarce.missed], ['{a:long}', ['m limit']])
})

test('messages of OpenTelemetry and Debezium need no second copy', async () => {
  for (const [hints, message] of [
    [otlpHints, otlpTraces],
    [debeziumHints, debeziumChange],
  ] as const) {
    const { asBytes, missed } = await tableOf(hints, [Array.from({ length: 200 }, (_, n) => message(n))])
    assert.deepEqual({ asBytes, missed }, { asBytes: 0, missed: [] })
  }
})

const names = fc.constantFrom('a', 'b', 'A', 'a_nanos', 'a:nanos', 'm', '')
const scalars = fc.oneof(
  fc.constantFrom(null, true, 0, -1, 2.5, 1e21, 2 ** 60, '', '1', 'é', '\uD800', '2026-03-01', '2026-03-01T10:00:00.000000001Z', [], {}),
  fc.integer(),
)
const { value: anyValue } = fc.letrec(tie => ({
  value: fc.oneof({ maxDepth: 4 }, scalars, fc.array(tie('value'), { maxLength: 3 }), fc.dictionary(names, tie('value'), { maxKeys: 3 })),
}))

test('arbitrary and damaged documents come back', async () => {
  const text = fc
    .tuple(fc.dictionary(names, anyValue), fc.constantFrom(0, 0, 1))
    .map(([value, indent]) => JSON.stringify(value, null, indent))
  const damaged = fc.tuple(text, fc.nat(), fc.constantFrom('', '"', ',', ']', '}', ' ', '\\', '0')).map(([one, n, part]) => {
    const at = n % one.length
    return one.slice(0, at) + part + one.slice(at + 1)
  })
  const flushes = fc.array(fc.array(fc.oneof(text, text, damaged), { minLength: 1, maxLength: 6 }), { minLength: 1, maxLength: 3 })
  const hints = fc.constantFrom('', '**.m:map', '**.a:epoch-nanos,**.b:decimal(12,1)', '**.a:map,**.b:text,**.A:bigint')
  await fc.assert(
    fc.property(hints, flushes, fc.constantFrom(2, 100), fc.constantFrom(3, 200), async (hint, documents, groupRows, columnsMax) => {
      await tableOf(hint, documents, new JsonTable(columnsMax), groupRows)
    }),
    fuzz,
  )
})

test('documents with optional fields of fixed types are all in their columns', async () => {
  const objects = (depth: number): fc.Arbitrary<unknown> => {
    const inner = depth === 0 ? {} : { o: objects(depth - 1), l: fc.array(fc.option(objects(depth - 1)), { maxLength: 3 }) }
    const ll = fc.array(fc.array(fc.nat(), { maxLength: 2 }), { maxLength: 2 })
    return fc.record({ s: fc.string(), n: fc.option(fc.integer()), ll, ...inner }, { requiredKeys: ['n'] })
  }
  // A column needs a value. Later flushes may add fields, and `n` has a column at each place from the start.
  const first = (depth: number): object => ({ n: 1, ll: [[1]], ...(depth > 0 && { o: first(depth - 1), l: [first(depth - 1)] }) })
  await fc.assert(
    fc.property(fc.array(fc.array(objects(2), { minLength: 1, maxLength: 6 }), { maxLength: 3 }), async later => {
      const flushes = [[first(2)], ...later].map(documents => documents.map(document => JSON.stringify(document)))
      const { rows, asBytes } = await tableOf('', flushes, new JsonTable(), 4)
      assert.deepEqual(rows, withoutNulls(flushes.flat().map(document => JSON.parse(document) as unknown)))
      assert.equal(asBytes, 0)
    }),
    fuzz,
  )
})

test('templates of other programs are refused, or print within bounds', async () => {
  const { table } = await tableOf('m:map', [['{"a":[{"b":1}],"m":{"k":"2026-03-01"}}']])
  const { leaves } = rowGroupsOf(table.files[0]!)[0]!
  const { form } = fc.letrec(tie => ({
    form: fc.oneof(
      { maxDepth: 5 },
      fc.oneof(fc.record({ spelling: fc.constantFrom('plain', '"99"', 'nanos', 5), nanos: names }), fc.jsonValue({ maxDepth: 1 })),
      fc.record(
        { members: fc.array(fc.record({ key: names, column: names, form: tie('form') })), anchor: anyValue },
        { requiredKeys: ['members'] },
      ),
      fc.record({ element: tie('form') }),
      fc.record({ keys: names, values: tie('form') }),
    ),
  }))
  await fc.assert(
    fc.property(form, root => {
      const out = new PrintedBytes(16)
      formPrinter(Buffer.from(`jsonform ${JSON.stringify({ root })}`), leaves)?.print(out, 0)
      return out.used < 10_000
    }),
    { ...fuzz, numRuns: fuzz.numRuns * 5 },
  )
  assert.equal(formPrinter(Buffer.from('jsonform {'), leaves), null)
})

test('paths of hints', () => {
  const matching = (path: string) =>
    ['ts', 'a.ts', 'a.b.ts', 'a.hosts', 'ts.a'].filter(name => hintFor(parseHints(`${path}:text`) as Hint[], name) !== undefined).join()
  assert.deepEqual(['ts', '*.ts', '**.ts', 'a.*', 'a.**', '**.*ts'].map(matching), [
    'ts',
    'a.ts',
    'ts,a.ts,a.b.ts',
    'a.ts,a.hosts',
    'a.ts,a.b.ts,a.hosts',
    'ts,a.ts,a.b.ts,a.hosts',
  ])
  assert.deepEqual(parseHints(' a:b : Decimal(5, 1) , c:map'), [
    { path: 'a:b', type: 'decimal(5,1)' },
    { path: 'c', type: 'map' },
  ])
  for (const text of ['a', ':map', 'a:map,', 'a:decimal(39,0)', 'a:constructor', `${'a'.repeat(301)}:map`, 'a:map,'.repeat(1000) + 'a:map'])
    assert.equal(typeof parseHints(text), 'string', text)
})
