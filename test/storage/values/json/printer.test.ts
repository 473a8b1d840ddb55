/** What the printer writes several bytes at a time must agree with JavaScript's own texts. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { templateOf } from '../../../../storage/values/json-forms/form.ts'
import { javaText } from '../../../../storage/values/json-forms/number-spellings.ts'
import { floatText } from '../../../../storage/values/json/json-numbers.ts'
import { TypedColumns } from '../../../../storage/values/typed-columns.ts'
import { fuzzOf, printedRows } from './support.ts'
import { doubles } from './samples.ts'
import { fc } from '../../../support/fast-check.ts'

const fuzz = fuzzOf(10)
const many = values => fc.array(values, { minLength: 100, maxLength: 100 })

/** Prints values as the only field of documents. `spelling` is that of a form, or a mark such as `?a`. */
function printed(type, spelling, values, key = '"v":') {
  const columns = new TypedColumns()
  const leaf = columns.leaf(type, ['v'])
  const form = { root: { members: [{ key, column: 'v', form: { spelling } }] } }
  const template = columns.templateId(spelling.startsWith('?') ? Buffer.from(`{${key}${spelling}}`) : templateOf(form))
  for (const [row, value] of values.entries()) {
    if (type === 'string') leaf.setBytes(leaf.entry(row, 0), value, 0, value.length)
    else if (type === 'date' || type === 'integer') leaf.setWord(leaf.entry(row, 0), value)
    else leaf.setWords(leaf.entry(row, 0), ...new Int32Array((type === 'double' ? Float64Array : BigInt64Array).of(value).buffer))
    columns.setTemplate(row, template)
  }
  const texts = printedRows(columns, values.length)
  return texts.map(text => text.toString().slice(1 + key.length, -1))
}

test('whole numbers of each length have their digits', async () => {
  const check = values => {
    for (const spelling of ['plain', '?']) assert.deepEqual(printed('long', spelling, values), values.map(String))
    const small = values.map(value => Number(BigInt.asIntN(32, value)))
    assert.deepEqual(printed('integer', 'plain', small), small.map(String))
  }
  const borders = [...Array.from({ length: 19 }, (_, n) => 10n ** BigInt(n)), 2n ** 31n, 2n ** 32n, 2n ** 53n, 90_071_992n * 10n ** 8n]
  check([...borders.flatMap(border => [border - 1n, border, border + 1n]).flatMap(value => [value, -value]), 2n ** 63n - 1n, -(2n ** 63n)])
  await fc.assert(
    fc.property(many(fc.integer({ min: 1, max: 63 }).chain(bits => fc.bigInt(-(2n ** BigInt(bits)), 2n ** BigInt(bits) - 1n))), check),
    fuzz,
  )
})

test('a double has the digits that JavaScript finds, in each spelling', async () => {
  const fixed = (value, places) => (Number(value.toFixed(places)) === value ? value.toFixed(places) : String(value))
  await fc.assert(
    fc.property(many(doubles), fc.nat(17), (all, places) => {
      const spellings = { plain: String, '?': String, float: floatText, '?f': floatText, java: javaText, [places]: fixed }
      const values = [...all.filter(Number.isFinite), 0, -0]
      for (const [spelling, write] of Object.entries(spellings))
        assert.deepEqual(
          printed('double', spelling, values),
          values.map(value => write(value, places)),
          spelling,
        )
      for (const spelling of ['plain', 'float', `${places}`])
        assert.deepEqual(printed('double', spelling, [NaN, -Infinity]), ['null', 'null'])
    }),
    { ...fuzz, numRuns: 10 * fuzz.numRuns },
  )
})

test('times have the digits of toISOString, with each number of places', async () => {
  const micros = many(fc.bigInt(-62_135_596_800_000_000n, 253_402_300_799_999_999n))
  await fc.assert(
    fc.property(micros, fc.nat(9), fc.constantFrom('', '"'), (values, places, quote) => {
      const expected = values.map(value => {
        const rest = ((value % 1_000_000n) + 1_000_000n) % 1_000_000n
        const fraction = places === 0 ? '' : `.${`${String(rest).padStart(6, '0')}000`.slice(0, places)}`
        return `${quote}${new Date(Number((value - rest) / 1000n)).toISOString().slice(0, 19)}${fraction}Z${quote}`
      })
      assert.deepEqual(printed('timestamp', `${quote}T${places}Z${quote}`, values), expected)
    }),
    fuzz,
  )
})

test('a count since 1970 is rounded down to its unit, whatever its size', async () => {
  const round = fc.tuple(fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n), fc.nat(12), fc.nat(9))
  const micros = many(round.map(([value, digits, zeros]) => (value / 10n ** BigInt(digits + zeros)) * 10n ** BigInt(zeros)))
  const floor = (value, unit) => (value - (((value % unit) + unit) % unit)) / unit
  await fc.assert(
    fc.property(micros, times => {
      for (const [name, nanos] of Object.entries({ seconds: 10n ** 9n, millis: 10n ** 6n, micros: 1000n, nanos: 1n }))
        assert.deepEqual(
          printed('timestamp', name, times),
          times.map(time => String(floor(time * 1000n, nanos))),
        )
    }),
    fuzz,
  )
})

test('a text of a template keeps its bytes, whatever its length', () => {
  for (let length = 0; length < 70; length++)
    for (const spelling of ['plain', '?']) assert.deepEqual(printed('long', spelling, [7n], `"v":${' '.repeat(length)}`), ['7'])
})

test('one byte with an escape is found at each place of a string, in each style', () => {
  const ascii = Array.from({ length: 128 }, (_, byte) => String.fromCharCode(byte))
  const around = piece =>
    [0, 1, 3, 4, 6, 7, 8, 9, 16].map(at => Buffer.concat([Buffer.alloc(at, 'a'), Buffer.from(piece), Buffer.from('z')]))
  const texts = [...ascii, 'é', '€', '😀', '\u2028', '\u2029', '\u2027'].flatMap(around)
  const escaped = character => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
  const [none, beyondAscii, markup] = [/$^/g, /[^ -~]/g, /[<>&\u2028\u2029]/g]
  const styles = { plain: none, '?': none, ascii: beyondAscii, '?a': beyondAscii, html: markup, '?h': markup }
  for (const [spelling, pattern] of Object.entries(styles))
    assert.deepEqual(
      printed('string', spelling, texts),
      texts.map(text => JSON.stringify(String(text)).replace(pattern, escaped)),
    )

  // Other programs can write strings that are not UTF-8.
  const damaged = Array.from({ length: 128 }, (_, n) => [[128 + n], [0xf0, 128 + n], [0xe2, 0x80, 128 + n]])
    .flat()
    .flatMap(around)
  assert.deepEqual(
    printed('string', 'plain', damaged),
    damaged.map(text => `"${text.toString()}"`),
  )
  for (const spelling of ['ascii', 'html'])
    for (const text of printed('string', spelling, damaged)) assert.equal(typeof JSON.parse(text), 'string')
})

test('a string is printed as it is if its spelling allows that, and it is JSON other than a string or null', () => {
  const texts = ['', '12', '-', 'null', 'true', '{}', '[1', ' 1', '"a"', '1e5']
  const expected = ['""', '12', '"-"', '"null"', 'true', '{}', '"[1"', '" 1"', String.raw`"\"a\""`, '1e5']
  const values = texts.map(text => Buffer.from(text))
  assert.deepEqual(printed('string', 'plain|json', values), expected)
  for (const spelling of ['json', '?j']) assert.deepEqual(printed('string', spelling, values), texts)
})

test('templates of the same columns do not affect each other', () => {
  const columns = new TypedColumns()
  const [a, b] = [columns.leaf('long', ['a']), columns.leaf('long', ['b'])]
  const member = (column, more) => ({ key: `"${column}":`, column, form: { spelling: 'plain' }, ...more })
  const [usualA, usualB] = [member('a'), member('b')]
  const cases = [
    [{ members: [usualA, usualB] }, '{"a":1,"b":2}'],
    [{ members: [usualB, usualA] }, '{"b":2,"a":1}'],
    [{ members: [usualA, usualB], open: '{ ' }, '{ "a":1,"b":2}'],
    [{ members: [usualA, usualB], comma: ', ' }, '{"a":1, "b":2}'],
    [{ members: [member('a', { key: '"a": ' }), member('B')] }, '{"a": 1,"B":2}'],
    [{ members: [member('a', { form: { spelling: '"plain"' } }), usualB] }, '{"a":"1","b":2}'],
    [{ members: [usualA, usualB] }, '{"a":1}'],
    [{ members: [usualA, member('b', { otherwise: 'null' })] }, '{"a":1,"b":null}'],
    // A column is printed only once.
    [{ members: [usualA, usualA] }, '{"a":1}'],
  ]
  const rows = cases.flatMap(one => [cases[0], one])
  for (const [row, [root, text]] of rows.entries()) {
    a.setWords(row, 1, 0)
    if (text.includes('2')) b.setWords(row, 2, 0)
    // White space of its own makes each template a new one.
    columns.setTemplate(row, columns.templateId(templateOf({ before: ' '.repeat(row), root })))
  }
  assert.deepEqual(
    printedRows(columns, rows.length).map(String),
    rows.map(([, text], row) => ' '.repeat(row) + text),
  )
})
