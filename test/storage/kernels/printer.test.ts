/** What the kernel prints several bytes at a time must agree with the reference, and with JavaScript's own texts. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { templateOf } from '../../../storage/values/json-forms/form.ts'
import { TypedColumns } from '../../../storage/values/typed-columns.ts'
import { byKernel, fuzzOf, printedByBoth } from './both.ts'
import { doubles } from './samples.ts'
import { fc } from '../../support/fast-check.ts'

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
  const before = byKernel.printed
  const texts = printedByBoth(columns, values.length)
  assert.equal(byKernel.printed - before, values.length)
  return texts.map(text => text.toString().slice(1 + key.length, -1))
}

test('whole numbers of each length have their digits', () => {
  const check = values => {
    for (const spelling of ['plain', '?']) assert.deepEqual(printed('long', spelling, values), values.map(String))
    const small = values.map(value => Number(BigInt.asIntN(32, value)))
    assert.deepEqual(printed('integer', 'plain', small), small.map(String))
  }
  const borders = [...Array.from({ length: 19 }, (_, n) => 10n ** BigInt(n)), 2n ** 31n, 2n ** 32n, 2n ** 53n, 90_071_992n * 10n ** 8n]
  check([...borders.flatMap(border => [border - 1n, border, border + 1n]).flatMap(value => [value, -value]), 2n ** 63n - 1n, -(2n ** 63n)])
  fc.assert(
    fc.property(many(fc.integer({ min: 1, max: 63 }).chain(bits => fc.bigInt(-(2n ** BigInt(bits)), 2n ** BigInt(bits) - 1n))), check),
    fuzz,
  )
})

test('a double is written as JavaScript writes it, and in the other spellings as the reference does', () => {
  fc.assert(
    fc.property(many(doubles), fc.nat(17), (values, places) => {
      const finite = values.filter(value => Number.isFinite(value) && !Object.is(value, -0))
      assert.deepEqual(printed('double', 'plain', finite), finite.map(String))
      for (const spelling of ['plain', 'float', 'java', '"plain"', '"float"', `${places}`, `"${places}"`, '?', '?f', '?j'])
        printed('double', spelling, values)
    }),
    fuzz,
  )
})

test('times have the digits of toISOString, with each number of places', () => {
  const micros = many(fc.bigInt(-62_135_596_800_000_000n, 253_402_300_799_999_999n))
  fc.assert(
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

test('times and dates of any size, in each spelling', () => {
  const round = fc.tuple(fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n), fc.nat(12), fc.nat(9))
  const micros = many(round.map(([value, digits, zeros]) => (value / 10n ** BigInt(digits + zeros)) * 10n ** BigInt(zeros)))
  const clocks = ['T', ' ', 't'].flatMap(separator =>
    ['0', '3', '9', 's', 'm', 'j', 'u'].flatMap(places => ['', 'Z', '+05:30', '-0800', ' UTC'].map(zone => separator + places + zone)),
  )
  fc.assert(
    fc.property(micros, many(fc.oneof(fc.integer(), fc.integer({ min: -800_000, max: 3_000_000 }))), (times, days) => {
      for (const name of [...clocks, 'seconds', 'millis', 'micros', 'nanos']) printed('timestamp', `"${name}"`, times)
      printed('timestamp', '?', times)
      for (const spelling of ['"date"', '"plain"', 'days', '?']) printed('date', spelling, days)
    }),
    { ...fuzz, numRuns: Math.ceil(fuzz.numRuns / 5) },
  )
})

test('a text of a template keeps its bytes, whatever its length', () => {
  for (let length = 0; length < 70; length++)
    for (const spelling of ['plain', '?']) assert.deepEqual(printed('long', spelling, [7n], `"v":${' '.repeat(length)}`), ['7'])
})

test('one byte with an escape is found at each place of a string, in each style', () => {
  const ascii = Array.from({ length: 128 }, (_, byte) => String.fromCharCode(byte))
  const around = piece => [0, 1, 14, 15, 16, 17].map(at => Buffer.concat([Buffer.alloc(at, 'a'), Buffer.from(piece), Buffer.from('z')]))
  const texts = [...ascii, 'é', '€', '😀', '\u2028', '\u2029', '\u2027'].flatMap(around)
  const damaged = Array.from({ length: 128 }, (_, n) => [[128 + n], [0xf0, 128 + n], [0xe2, 0x80, 128 + n]])
    .flat()
    .flatMap(around)
  const numberLike = ['', '12', '-', 'null', 'true', '{}', '[1', ' 1', '"a"', '1e5'].map(text => Buffer.from(text))
  for (const spelling of ['plain', '?'])
    assert.deepEqual(
      printed('string', spelling, texts),
      texts.map(text => JSON.stringify(String(text))),
    )
  for (const spelling of ['plain', 'ascii', 'html', 'json', 'plain|json', 'ascii|json', '?a', '?h', '?j'])
    printed('string', spelling, [...texts, ...damaged, ...numberLike])
})
