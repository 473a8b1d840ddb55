/** Consumers get the bytes of generated, damaged and real messages back from the file of a flush. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseHints } from '../../../../storage/values/json-forms/hints.ts'
import { realJson } from '../../../support/real-json.ts'
import { debeziumChange, debeziumHints, otlpHints, otlpTraces } from '../json-samples.ts'
import { rowsIn } from '../nested-table.ts'
import { assertComeBack, fileOf, fuzzOf } from './support.ts'
import { fc } from '../../../support/fast-check.ts'

const fuzz = fuzzOf(60)
/** The format `auto`, and the format `json` with and without lists. */
const formats = [{}, { format: 'json' }, { format: 'json', jsonHints: [] }]

const scalars = [
  fc.stringMatching(/^[a-z0-9 ]{0,20}$/),
  fc.string({ unit: 'grapheme', maxLength: 12 }),
  fc.string({ maxLength: 400, size: 'max' }),
  fc.maxSafeInteger(),
  fc.integer().map(cents => cents / 100),
  fc.double({ noNaN: true, noDefaultInfinity: true }),
  fc.boolean(),
  fc.date({ min: new Date(0), max: new Date(4e12), noInvalidDate: true }),
]
/** Draws an arbitrary of values that have one type. */
const { type } = fc.letrec(tie => ({
  type: fc.oneof({ maxDepth: 4 }, fc.constantFrom(...scalars), tie('list'), tie('object'), tie('optional')),
  list: tie('type').map(item => fc.array(item, { maxLength: 4 })),
  optional: tie('type').chain(value => fc.constantFrom(null, undefined).map(nil => fc.option(value, { nil, freq: 3 }))),
  object: fc
    .dictionary(fc.constantFrom('a', 'id', 'größe', 'a_rather_long_name_of_a_member', '`${x}"'), tie('type'), { maxKeys: 4 })
    .map(members => fc.record(members)),
}))

/** As JavaScript, Python and Go write a value, and with indentation. */
const escaped = character => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
const writers = [
  value => JSON.stringify(value),
  value =>
    JSON.stringify(value, null, 1)
      .replace(/,\n */g, ', ')
      .replace(/\n */g, '')
      .replace(/[^ -~]/g, escaped),
  value => JSON.stringify(value).replace(/[<>&\u2028\u2029]/g, escaped),
  value => JSON.stringify(value, null, 2),
]

/** Only a repeated document is sure to meet the forms and the order of keys that others have left. */
const repeated = documents => Array.from({ length: Math.min(40, Math.ceil(40_000 / documents.join().length)) + 1 }, () => documents).flat()

const damage = fc.record({ row: fc.nat(), at: fc.nat(), byte: fc.constantFrom(...Buffer.from('"0-,e.\\{}[]:n \0'), 0xc3, 0xff) })

function damaged(documents, damages) {
  const all = documents.map(one => Buffer.from(one))
  for (const { row, at, byte } of damages) all[row % all.length][at % all[row % all.length].length] = byte
  return all
}

/** A replacer for `JSON.stringify` that makes the order of fields, and of the pairs of maps, irrelevant. */
function sortedMaps(name, value) {
  if (typeof value !== 'object' || value === null || (Array.isArray(value) && name !== 'map')) return value
  return Object.fromEntries((Array.isArray(value) ? value : Object.entries(value)).toSorted(([a], [b]) => (a < b ? -1 : 1)))
}

test('documents of any form, of which some are damaged, change their types or come from another writer', async () => {
  const stream = fc
    .tuple(type, type, type, fc.constantFrom(...writers))
    .chain(([x, y, z, write]) => fc.array(fc.record({ x, y, z }).map(write), { minLength: 1, maxLength: 12 }))
  const streams = fc.array(stream, { minLength: 1, maxLength: 2 })
  let printed = 0
  const files = fc.record({ rowGroupRows: fc.constantFrom(100, 100_000), compression: fc.constantFrom('zstd', 'snappy', 'none') })
  const property = fc.property(streams, fc.array(damage), fc.constantFrom({}, ...formats), files, async (all, damages, format, file) => {
    const documents = damaged(repeated(all.flat()), damages)
    const { valuesAsBytes } = await assertComeBack(documents, { ...format, ...file })
    printed += documents.length - valuesAsBytes
  })
  await fc.assert(property, fuzz)
  assert.ok(printed > 10 * fuzz.numRuns, String(printed))
})

test('documents with repeated fields get the columns that they get after JSON.parse', async () => {
  const maybe = (value: fc.Arbitrary<string>) => fc.oneof({ arbitrary: value, weight: 4 }, fc.constant('null'))
  const objectOf = members => fc.array(fc.oneof(...members), { maxLength: 6 }).map(some => `{${some.join()}}`)
  const member = (name, value) => maybe(value).map(text => `"${name}":${text}`)
  const numbers = fc.nat(9).map(String)
  const objects = depth => {
    const inner = depth === 0 ? [] : [objects(depth - 1)]
    return objectOf([
      ...['n', String.raw`\u006e`].map(name => member(name, numbers)),
      member('s', fc.constantFrom('"a"', '"long enough"')),
      member('map', objectOf([member('x', numbers), member('y', numbers)])),
      ...inner.map(one => member('inner', one)),
      ...inner.map(one =>
        member(
          'list',
          fc.array(one, { maxLength: 2 }).map(items => `[${items.join()}]`),
        ),
      ),
    ])
  }
  const configs = fc.constantFrom({ jsonHints: parseHints('**.map:map') }, { format: 'json', jsonHints: [] })
  const property = fc.property(fc.array(objects(2), { minLength: 1, maxLength: 6 }), configs, async (some, config) => {
    const documents = repeated(some)
    await assertComeBack(documents, config)
    const rowsOf = async all => rowsIn((await fileOf(all, config)).file).map(row => JSON.stringify(row, sortedMaps))
    assert.deepEqual(await rowsOf(documents), await rowsOf(documents.map(text => JSON.stringify(JSON.parse(text)))))
  })
  await fc.assert(property, fuzz)
})

test('traces and changes of a database', async () => {
  const numbers = Array.from({ length: 200 }, (_, n) => n)
  assert.ok((await assertComeBack(numbers.map(otlpTraces), { format: 'json', jsonHints: parseHints(otlpHints) })).valuesAsBytes < 100)
  assert.ok(
    (await assertComeBack(numbers.map(debeziumChange), { format: 'json', jsonHints: parseHints(debeziumHints) })).valuesAsBytes < 100,
  )
})

test('many small documents between values that are no JSON', async () => {
  const documents = Array.from({ length: 60_000 }, (_, n) =>
    n % 7001 === 7000 ? 'no JSON' : JSON.stringify({ id: n, name: `user ${n % 13}`, tags: ['a', 'b'].slice(n % 3) }),
  )
  assert.deepEqual((await assertComeBack(documents, {})).asBytes, { 'no-id': 8 })
})

test('documents of many megabytes', async () => {
  const sizes = [10, 3 << 20, 10, 9 << 20, 10, 17 << 20, 10]
  const documents = sizes.flatMap(size => repeated([JSON.stringify({ text: `é\n${'x'.repeat(size)}`, n: size })]).slice(1))
  const dense = JSON.stringify({ list: Array.from({ length: 600_000 }, (_, n) => n % 10) })
  assert.equal((await assertComeBack([...documents, dense, dense], {})).valuesAsBytes, 0)
})

for (const [name, messagesOf] of Object.entries(realJson))
  test(`real JSON: ${name}`, async () => {
    const messages = messagesOf()
    await assertComeBack(messages, formats[1])
    await assertComeBack([...messages, ...damaged(messages, await fc.sample(damage, { ...fuzz, numRuns: 40 }))], {})
  })
