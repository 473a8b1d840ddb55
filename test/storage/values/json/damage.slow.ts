/**
 * Other programs can write any template, and only pages of zstd have a checksum. A replay then prints something or refuses the
 * file, and throws nothing else. For a long run: `FUZZ_RUNS=20000 FUZZ_SEED=7 node --test test/storage/values/json/damage.slow.ts`.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { footerOf } from '../../../../storage/parquet/format/footer.ts'
import { pagesOf } from '../../../../storage/parquet/format/page-codec.ts'
import { readTypedRows, typedSchemaOf } from '../../../../storage/parquet/format/typed-reader.ts'
import { parseHints } from '../../../../storage/values/json-forms/hints.ts'
import { fileOf, fuzzOf, printedRows, valuesIn } from './support.ts'
import { fc } from '../../../support/fast-check.ts'

const fuzz = fuzzOf(400)
const ROWS = 150

const documents = Array.from({ length: ROWS }, (_, n) =>
  JSON.stringify({
    id: n ** 7,
    kind: ['a', 'é"', '<b>'][n % 3],
    ...(n % 4 > 0 && { text: `text ${n * 7919}`, flag: n % 8 < 4 }),
    at: new Date(n * 1e10).toISOString(),
    day: n % 5 === 0 ? null : '2026-03-01',
    inner: n % 7 === 0 ? {} : { real: n / 7, none: null },
    items: Array.from({ length: n % 3 }, (_, i) => ({ sku: `s${i}`, sizes: [[n], [], null].slice(i) })),
    map: n % 2 === 0 ? {} : { [`key ${n}`]: n, other: null },
  }),
)
const configs = [{ jsonHints: parseHints('map:map') }, { format: 'json' }]
const files = []
for (const config of configs) files.push((await fileOf(documents, { ...config, compression: 'none' })).file)
const indexes = fc.nat(files.length - 1)

test('a damaged page gives messages, or an error of the format', async () => {
  const bodies = files.map(file =>
    footerOf(file).rowGroups[0].chunks.flatMap(({ start, end }) =>
      pagesOf(file.subarray(start, end)).map(({ body }) => ({ start: body.byteOffset - file.byteOffset, length: body.length })),
    ),
  )
  // Lengths, levels and the headers of blocks are near the start of a page.
  const place = fc.oneof(fc.nat(12), fc.nat(60), fc.nat())
  const damages = fc.array(fc.tuple(place, fc.oneof(fc.nat(255), fc.constantFrom(0, 1, 2, 3, 32, 64, 65, 127, 128, 255))), {
    minLength: 1,
    maxLength: 3,
  })
  const outcomeOf = (file, from) =>
    valuesIn(file, from).catch(error => (assert.equal(error.name, 'ParquetFormatError', error.stack), 'refused'))
  const outcomes = new Set()
  const property = fc.property(indexes, fc.nat(), damages, fc.constantFrom(0, 70), async (index, page, bytes, from) => {
    const file = Buffer.from(files[index])
    const { start, length } = bodies[index][page % bodies[index].length]
    for (const [at, byte] of bytes) file[start + (at % length)] = byte
    const outcome = await outcomeOf(file, from)
    if (outcome !== 'refused') assert.ok(outcome.length <= ROWS)
    outcomes.add(typeof outcome)
  })
  await fc.assert(property, fuzz)
  assert.equal(outcomes.size, 2)
})

test('a damaged template prints its rows, or is invalid', async () => {
  const typed = files.map(file => {
    const footer = footerOf(file)
    return readTypedRows(footer, footer.rowGroups[0], typedSchemaOf(footer).leaves, ({ start, end }) => file.subarray(start, end), false)
  })
  const tokensOf = template =>
    Buffer.from(template)
      .toString()
      .match(/"(?:[^"\\]|\\.)*"|\?\w?|\w+|[^]/g)
  const known = new Set(typed.flatMap(({ templates }) => templates.flatMap(tokensOf)))
  const odd = [
    '',
    ' ',
    '"',
    '\\',
    '\0',
    '\ufeff',
    '""',
    '"\\ud800"',
    '"\\u0069d"',
    '1',
    'null',
    '[]',
    '{}',
    '?f',
    '?j',
    '?h',
    '"json"',
    '"9"',
  ]
  const properties = ['open', 'comma', 'close', 'empty', 'colon', 'otherwise', 'nanos', 'prefix', 'before', 'after', 'column', 'key']
  const pieces = fc.constantFrom(
    ...known,
    ...odd,
    ...properties.flatMap(name => [`"${name}"`, `"${name}":"id",`, `,"${name}":"00"`]),
    '"anchor":["id"],',
  )
  const strings = fc.constantFrom(...[...known, ...odd].filter(token => /^".*"$/.test(token)))
  const edit = fc.oneof(
    fc.record({ at: fc.nat(), cut: fc.nat(2), piece: pieces, times: fc.constantFrom(1, 1, 1, 1, 1, 200) }),
    fc.record({ at: fc.nat(), string: strings }),
  )
  const edited = (template, edits) => {
    const tokens = tokensOf(template)
    const quoted = tokens.flatMap((token, at) => (token.startsWith('"') ? [at] : []))
    for (const { at, cut, piece, times, string } of edits)
      if (string === undefined) tokens.splice(at % tokens.length, cut, piece.repeat(times))
      else tokens[quoted[at % quoted.length]] = string
    return Buffer.from(tokens.join(''))
  }
  let printed = 0
  const property = fc.property(indexes, fc.array(edit, { minLength: 1, maxLength: 3 }), (index, edits) => {
    const texts = printedRows({ ...typed[index], templates: typed[index].templates.map(template => edited(template, edits)) }, 12)
    printed += texts.filter(text => text !== null).length
  })
  await fc.assert(property, { ...fuzz, numRuns: 10 * fuzz.numRuns })
  assert.ok(printed > fuzz.numRuns)
})
