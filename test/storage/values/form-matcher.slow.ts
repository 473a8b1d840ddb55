/** A document that follows others of its form takes a shorter way. It must get the same columns, and its bytes must come back. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { FormMatcher } from '../../../storage/values/json-forms/form-matcher.ts'
import { FormReader } from '../../../storage/values/json-forms/form-reader.ts'
import { parseHints } from '../../../storage/values/json-forms/hints.ts'
import { ObjectCodes, compiled, objectCodes, sourceOf } from '../../../storage/values/json-forms/object-code.ts'
import { parseEpoch, parseTime, parseUsualTime, setEpoch } from '../../../storage/values/json-forms/times.ts'
import { wordsOf } from '../../../storage/values/leaf-column.ts'
import { firstEntry } from '../../../storage/values/repeats.ts'
import { ValueSchema } from '../../../storage/values/schema-growth.ts'
import { TypedColumns } from '../../../storage/values/typed-columns.ts'
import { ValueWriter } from '../../../storage/values/value-writer.ts'

const fuzz = { numRuns: Number(process.env['FUZZ_RUNS'] ?? 15), seed: Number(process.env['FUZZ_SEED'] ?? 1) }
const hints = parseHints('**.ms:epoch-millis,**.ns:epoch-nanos,**.days:epoch-days,**.money:decimal(12,2),**.id:bigint,**.map:map')

function readerOf() {
  const [schema, columns] = [new ValueSchema([], [], { columnsMax: 500, widens: true }), new TypedColumns()]
  return { schema, columns, reader: new FormReader(schema, columns, { hints, isAuto: true }) }
}

function entriesOf({ leaves }, row) {
  return leaves.map(({ type, path, depth, repeats, levels, words, starts, ends, bytes }) => {
    const entries = []
    for (let at = firstEntry(repeats, row); at < firstEntry(repeats, row + 1); at++) {
      const step = wordsOf(type)
      const value = step === 0 ? bytes.subarray(starts[at], ends[at]) : words.subarray(at * step, (at + 1) * step)
      entries.push(`${repeats?.levels[at] ?? 0} ${levels[at] ?? 0} ${levels[at] === depth ? value : ''}`)
    }
    return `${path.join('.')}: ${entries.join('|') || '0 0 '}`
  })
}

/** Decides whether an object gets its code. Without this, only frequent ones do. */
let afterRead = () => null
objectCodes.afterRead = step => afterRead(step)
const known = new Map()
const codeOf = source => known.get(source) ?? known.set(source, compiled(source)).get(source)

/** Whether the matcher has accepted the last document; null if it was not asked. */
let wasMatched = null
let matches = 0
const { fill } = Object.getOwnPropertyDescriptors(FormMatcher.prototype)
FormMatcher.prototype.fill = function (...args) {
  wasMatched = fill.value.apply(this, args)
  matches += Number(wasMatched)
  return wasMatched
}

function readWith(codes, { reader }, bytes, end, row) {
  afterRead = codes
  wasMatched = null
  return { reason: reader.read(bytes, 0, 0, end, row), wasMatched }
}

function check(documents) {
  const [whole, coded, general, writer] = [readerOf(), readerOf(), readerOf(), new ValueWriter()]
  for (const [row, text] of documents.entries()) {
    // What follows a document in its batch must not count.
    const [bytes, end] = [Buffer.from(`${text}0Z"}]}`), Buffer.byteLength(text)]
    const outcome = readWith(() => null, whole, bytes, end, row)
    const { reason } = outcome
    assert.deepEqual(
      readWith(step => codeOf(sourceOf(step)), coded, bytes, end, row),
      outcome,
      text,
    )
    assert.ok(general.reader.fill(bytes, 0, end, row) === null || reason !== null, text)
    const entries = entriesOf(general.columns, row).join()
    for (const { columns } of [whole, coded]) assert.equal(entriesOf(columns, row).join(), entries, text)
    if (reason !== null) continue
    writer.used = 0
    assert.ok(writer.print(whole.columns, row))
    assert.equal(Buffer.from(writer.bytes.subarray(0, writer.used)).toString(), bytes.toString('utf8', 0, end))
  }
  for (const { schema } of [whole, coded]) {
    assert.deepEqual(schema.fields(true), general.schema.fields(true))
    assert.equal(schema.needsOtherTypes, general.schema.needsOtherTypes)
  }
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
  matches = 0
  for (const [name, values] of Object.entries(scalars))
    for (const first of values.slice(0, 14))
      check(values.flatMap(value => [first, first, first, first, value]).map(value => `{"${name}":${value}}`))
  assert.ok(matches > 4000)
})

test('times with an offset, behind each other one', () => {
  matches = 0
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
      check(others.flatMap(other => [first, first, first, first, other]))
    }
  assert.ok(matches > 4000)
})

test('objects and lists whose fields come and go', () => {
  const documents = fc.constantFrom('', ' ').chain(space => fc.array(objects(1, space), { minLength: 2, maxLength: 8 }))
  fc.assert(
    fc.property(documents, all => check(all.flatMap((one, at) => [one, one, one, ...all.slice(0, at + 2)]))),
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
  for (const length of [0, 1, 2, 3, 4, 5, 11, 12, 13, 60, 61]) {
    const documentOf = key => `{"${key}":1,"é${key}":true}`
    const usual = documentOf('k'.repeat(length))
    const others = Array.from({ length }, (_, at) => 'k'.repeat(at) + 'l' + 'k'.repeat(length - at - 1))
    for (const key of length > 20 ? [others[0], others[30], others.at(-1)] : others) check([usual, usual, usual, usual, documentOf(key)])
  }
})

test('a document that ends with its batch, at any byte', () => {
  const document = Buffer.from('{"text":"a","whole":12,"flag":true,"inner":{"flag":false}}')
  for (let end = 0; end <= document.length; end++) {
    const reader = readerOf()
    const read = (bytes, row) => readWith(step => codeOf(sourceOf(step)), reader, bytes, bytes.length, row)
    for (let row = 0; row < 4; row++) read(document, row)
    assert.equal(read(Buffer.from(new Uint8Array(document.subarray(0, end)).buffer), 4).wasMatched, end === document.length)
  }
})

test('only a frequent object gets code, which the next file finds, and no text of a document is in it', () => {
  const codes = new ObjectCodes()
  const bytes = Buffer.from(String.raw`{"secret\");process.exit()//":"secret"}`)
  const readsUntilCode = () => {
    const reader = readerOf()
    let code = null
    for (let row = 0; row < 40_000; row++) {
      assert.equal(readWith(step => (code = codes.afterRead(step)), reader, bytes, bytes.length, row).reason, null)
      if (code === null) continue
      assert.doesNotMatch(String(code), /secret|exit/)
      return row
    }
    return Infinity
  }
  const [first, second] = [readsUntilCode(), readsUntilCode()]
  assert.ok(first > 30_000 && first < Infinity && second < 600, `${first}, then ${second}`)
})

test('usual times and counts are read as all others', () => {
  const [quick, general] = [
    { seconds: 0, nanos: 0 },
    { seconds: 0, nanos: 0 },
  ]
  const pair = (max: number) => fc.nat(max).map(n => String(n).padStart(2, '0'))
  const texts = fc
    .tuple(pair(99), pair(99), pair(13), pair(32), pair(24), pair(60), pair(60), fc.constantFrom(...fractions))
    .map(
      ([century, year, month, day, hour, minute, second, rest]) => `${century}${year}-${month}-${day}T${hour}:${minute}:${second}${rest}Z`,
    )
  fc.assert(
    fc.property(texts, text => {
      const isUsual = parseUsualTime(Buffer.from(text), 0, text.length, quick) === text.length
      assert.equal(isUsual, parseTime(text, general) !== null && !text.includes(':60', 16), text)
      if (isUsual) assert.deepEqual(quick, general)
    }),
    { ...fuzz, numRuns: 100 * fuzz.numRuns },
  )
  const counts = fc.tuple(fc.maxSafeNat(), fc.nat(15)).map(([count, digits]) => Math.floor(count / 10 ** digits))
  fc.assert(
    fc.property(counts, fc.constantFrom('days', 'seconds', 'millis', 'micros', 'nanos'), (count, unit) => {
      assert.equal(setEpoch(count, unit, quick), parseEpoch(String(count), unit, general))
      assert.deepEqual(quick, general)
    }),
    { ...fuzz, numRuns: 100 * fuzz.numRuns },
  )
})

test('strings of every length, with each kind of byte at each place', () => {
  for (const odd of ['', ' ', '~', '\x7f', 'é', '<', String.raw`\"`, String.raw`\\`, String.raw`\n`, '\n', '\0', '"', '\\'])
    check(
      [0, 1, 2, 3, 4, 5, 7, 8, 9, 1023, 1024, 1025].flatMap(before =>
        [0, 1, 2, 3, 4].flatMap(after => ['a', 'a', 'a', 'x'.repeat(before) + odd + 'y'.repeat(after)].map(text => `{"text":"${text}"}`)),
      ),
    )
})

test('whole numbers of every length', () => {
  const sizes = Array.from({ length: 19 }, (_, digits) => 10n ** BigInt(digits)).flatMap(size => [size - 1n, size, size + 1n])
  const wholes = [...sizes, 2n ** 31n, 2n ** 32n, 2n ** 53n - 1n].flatMap(size => [`${size}`, `-${size}`, `0${size}`])
  check(wholes.flatMap(whole => ['1', '1', '1', whole]).map(whole => `{"whole":${whole}}`))
})
