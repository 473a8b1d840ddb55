/**
 * The columns of a document hold what `JSON.parse` finds in it, and its template gives its bytes back. For a long run:
 * `FUZZ_RUNS=1000 FUZZ_SEED=7 node --test test/storage/values/json/reader.slow.ts`.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fc } from '../../../support/fast-check.ts'
import { doubleTexts } from './samples.ts'
import { Rows, fuzzOf } from './support.ts'

const fuzz = fuzzOf(15)

/** Returns the number of documents that have got a template, so that a test cannot pass because all are stored as bytes. */
function check(documents) {
  const rows = new Rows()
  return documents.filter(document => rows.addParsed(document) === null).length
}

const fractions = ['', '.0', '.5', '.50', '.000', '.120', '.123', '.123000', '.123456', '.000001000', '.123456789', '.1234567891', '.']
const times = ['2026-03-01T10:00:59', '2024-02-29T23:59:60', '2025-02-29T00:00:00', '0001-01-01T00:00:00', '2026-03-01t10:00:00']
const numbers = ['1', '0', '-0', '-7', '1.0', '1.50', '0.00001', '0.0000001', '1e3', '01', '9007199254740993', '123456789012.345', '"5"']
const scalars = {
  text: ['"a"', '""', '"é"', String.raw`"\u00e9"`, '"<"', String.raw`"\u003c"`, String.raw`"\/\n"`, '"12"', '12', `"${'x'.repeat(40)}"`],
  whole: numbers,
  real: ['2.5', ...numbers],
  flag: ['true', 'false', '"true"'],
  time: [...times.flatMap(time => fractions.map(fraction => `"${time}${fraction}Z"`)), '"2026-03-01"', '"2026-03-01T10:00:00+01:00"'],
  day: ['"2026-03-01"', '"2026-13-01"', '"0000-01-01"', '"2026-03-01Z"', '"2026-03-01T00:00:00Z"'],
  ms: ['1790000000123', '999999999999999', ...numbers],
  ns: ['1790000000123456789', '1001', ...numbers],
  days: ['20000', '2146033979', ...numbers],
  money: numbers,
  id: numbers,
  map: ['{"a":1}', '{}', '{"a":1,"a":2}'],
}

function objects(depth, space) {
  const maybe = (value: fc.Arbitrary<string>) => fc.oneof({ arbitrary: value, weight: 8 }, fc.constant('null'))
  const listOf = item => fc.array(maybe(item), { maxLength: 3 }).map(items => `[${items.join(`,${space}`)}]`)
  const usually = values => fc.oneof({ arbitrary: fc.constant(values[0]), weight: 12 }, fc.constantFrom(...values))
  const fields: Record<string, fc.Arbitrary<string>> = {
    ...Object.fromEntries(Object.entries(scalars).map(([name, values]) => [name, usually(values)])),
    time: fc.constantFrom(...scalars.time.slice(0, 11)),
    lists: listOf(listOf(usually(numbers))),
    ...(depth > 0 && { inner: objects(depth - 1, space), items: listOf(objects(depth - 1, space)) }),
  }
  const memberOf = ([name, value]: [string, fc.Arbitrary<string>]) => maybe(value).map(text => `"${name}":${space}${text}`)
  const members = Object.entries(fields).map(field => fc.option(memberOf(field), { freq: 2 }))
  return fc.tuple(...members).map(some => `{${some.filter(Boolean).join(`,${space}`)}}`)
}

test('each spelling of a scalar, behind each other one', () => {
  let taken = 0
  for (const [name, values] of Object.entries(scalars))
    for (const first of values.slice(0, 14))
      taken += check(values.flatMap(value => [first, first, value]).map(value => `{"${name}":${value}}`))
  assert.ok(taken > 4000)
})

test('times with an offset, behind each other one', () => {
  let taken = 0
  const zones = ['Z', '+00:00', '-00:00', '+09:00', ' -0400', '+01', '-23:59', ' UTC', ' +0100 CET', '+01:00[Europe/Paris]', '+24:00', '']
  const clocks = [...times, '2026-03-01 10:00:00', '2026-03-01T10:00', '9999-12-31T23:59:59', '2026-03-01']
  const all = (clocks, fractions, zones) =>
    clocks.flatMap(one => fractions.flatMap(rest => zones.map(zone => `{"time":"${one}${rest}${zone}"}`)))
  for (const zone of zones)
    for (const first of all([times[0], '2026-03-01 10:00:00'], ['', '.120', '.123456'], [zone])) {
      const others = [
        ...all(clocks, ['', '.123456'], [zone]),
        ...all(clocks.slice(0, 1), fractions, [zone]),
        ...all([times[0]], [''], zones),
      ]
      taken += check(others.flatMap(other => [first, first, other]))
    }
  assert.ok(taken > 4000)
})

test('objects and lists whose fields come and go', async () => {
  const documents = fc.constantFrom('', ' ').chain(space => fc.array(objects(1, space), { minLength: 2, maxLength: 8 }))
  await fc.assert(
    fc.property(documents, all => void check(all.flatMap((one, at) => [one, one, ...all.slice(0, at + 2)]))),
    fuzz,
  )
})

test('an empty list is not null in the column that it gets later', () => {
  const empty = '{"n":1,"l":[],"o":{}}'
  check([empty, empty, empty, '{"l":[1],"o":{"a":1},"n":1}', empty, empty, empty, empty])
})

test('a document with a byte more, less or changed', () => {
  const document =
    '{"text": "a", "real": 2.5, "none": null, "time": "2026-03-01T10:00:00.120Z", "items": [{"flag": true}, null, {}], "ms": 10}'
  for (const part of ['', '"', ',', ']', '}', ' ', '\\', '0', 'n'])
    for (const cut of [0, 1])
      check(document.split('').flatMap((_, at) => [document, document, document, document.slice(0, at) + part + document.slice(at + cut)]))
})

test('keys of every length, with another byte at each place', () => {
  for (const length of [0, 1, 2, 3, 4, 5, 6, 11, 12, 13, 14, 60, 61]) {
    const documentOf = key => `{"${key}":1,"é${key}":true}`
    const usual = documentOf('k'.repeat(length))
    const others = Array.from({ length }, (_, at) => 'k'.repeat(at) + 'l' + 'k'.repeat(length - at - 1))
    for (const key of length > 20 ? [others[0], others[30], others.at(-1)] : others) check([usual, usual, usual, usual, documentOf(key)])
  }
})

test('a document that ends at any byte', () => {
  const document = '{"text":"a","whole":12,"flag":true,"inner":{"flag":false}}'
  for (let end = 0; end <= document.length; end++)
    assert.equal(check([document, document, document.slice(0, end)]), end === document.length ? 3 : 2)
})

test('a field that comes twice, at each depth', () => {
  const usual = '{"whole":1,"text":"a","inner":{"flag":true},"items":[{"real":2.5,"lists":[[1]]}],"map":{"a":1}}'
  const repeats = [
    '{"whole":1,"whole":2}',
    '{"text":"long enough","whole":1,"text":"b"}',
    '{"text":"a","text":null}',
    '{"whole":"no number","whole":2}',
    '{"inner":{"flag":true},"inner":{}}',
    '{"inner":{"flag":true,"flag":false}}',
    '{"items":[{"real":1.5},{"real":2.5}],"items":[{"lists":[[1,2],[3]]}]}',
    '{"items":[{"real":1.5},{"lists":[[1,2],[3]],"real":2.5,"lists":[[4]]},{}]}',
    '{"map":{"a":1,"b":2,"a":3}}',
    String.raw`{"whole":1,"\u0077hole":2,"map":{"a":1,"\u0061":3}}`,
  ]
  assert.equal(check([usual, ...repeats, ...repeats, usual]), 2)
})

test('times and counts', async () => {
  const pair = (max: number) => fc.nat(max).map(n => String(n).padStart(2, '0'))
  const clocks = fc
    .tuple(pair(99), pair(99), pair(13), pair(32), pair(24), pair(60), pair(60), fc.constantFrom(...fractions))
    .map(
      ([century, year, month, day, hour, minute, second, rest]) => `${century}${year}-${month}-${day}T${hour}:${minute}:${second}${rest}Z`,
    )
  const counts = fc.tuple(fc.bigInt(-(2n ** 64n), 2n ** 64n), fc.nat(19)).map(([count, digits]) => count / 10n ** BigInt(digits))
  const documents = fc.oneof(
    clocks.map(clock => `{"time":"${clock}"}`),
    clocks.map(clock => `{"day":"${clock.slice(0, 10)}"}`),
    fc.tuple(fc.constantFrom('ms', 'ns', 'days', 'id', 'money'), counts).map(([name, count]) => `{"${name}":${count}}`),
  )
  const first = `{"time":"${times[0]}Z","day":"2026-03-01"}`
  await fc.assert(
    fc.property(fc.array(documents, { minLength: 100, maxLength: 100 }), all => check([first, ...all]) > 0),
    fuzz,
  )
})

test('doubles as each language writes them', async () => {
  await fc.assert(
    fc.property(
      fc.array(doubleTexts, { minLength: 300, maxLength: 300 }),
      all => check(['2.5', ...all].map(text => `{"real":${text}}`)) > 0,
    ),
    fuzz,
  )
})

test('strings with any bytes and escapes', async () => {
  const escapes = [
    '\\u00e9',
    '\\u00E9',
    '\\ud83d',
    '\\ude00',
    '\\u2028',
    '\\u003c',
    '\\u001f',
    '\\u000a',
    '\\u007f',
    '\\/',
    '\\b',
    '\\x',
    '\\u12',
  ]
  const pieces = fc.oneof(
    fc.constantFrom(...escapes, 'é', '€', '😀', '\u2028', '<', '12', 'null', '[', ' ', 'x'.repeat(13)).map(text => Buffer.from(text)),
    fc.array(fc.constantFrom(0x7f, 0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xbf, 0xc0, 0xc2, 0xe0, 0xed, 0xef, 0xf0, 0xf4, 0xf5), { maxLength: 4 }),
  )
  const documents = fc
    .tuple(fc.constantFrom(['{"text":"', '"}'], ['{"map":{"', '":1}}'], ['{"text":["', '"]}']), fc.array(pieces, { maxLength: 4 }))
    .map(([[open, close], some]) => Buffer.concat([open, ...some, close].map(piece => Buffer.from(piece))))
  await fc.assert(
    fc.property(fc.array(documents, { minLength: 200, maxLength: 200 }), all => check(['{"text":"a","map":{"a":1}}', ...all]) > 0),
    fuzz,
  )
})

test('strings of every length, with each kind of byte at each place', () => {
  for (const odd of ['', ' ', '~', '\x7f', 'é', '<', String.raw`\"`, String.raw`\\`, String.raw`\n`, '\n', '\0', '"', '\\'])
    check(
      [0, 1, 2, 3, 4, 5, 7, 8, 9, 15, 16, 17, 31, 32, 1023, 1024, 1025].flatMap(before =>
        [0, 1, 2, 3, 4].flatMap(after => ['a', 'a', 'a', 'x'.repeat(before) + odd + 'y'.repeat(after)].map(text => `{"text":"${text}"}`)),
      ),
    )
})

test('whole numbers of every length', () => {
  const sizes = Array.from({ length: 19 }, (_, digits) => 10n ** BigInt(digits)).flatMap(size => [size - 1n, size, size + 1n])
  const wholes = [...sizes, 2n ** 31n, 2n ** 32n, 2n ** 53n - 1n, 2n ** 63n - 1n, 2n ** 63n, 2n ** 63n + 1n, 2n ** 64n].flatMap(size => [
    `${size}`,
    `-${size}`,
    `0${size}`,
  ])
  check(wholes.flatMap(whole => ['1', '1', '1', whole]).map(whole => `{"whole":${whole}}`))
})
