/** Validity, printing and compatibility of Avro schemas. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { operations } from '../../storage/schemas/formats/operations.ts'
import { Refusal } from '../../storage/schemas/refusal.ts'
import { avroSchema } from './avro-pairs.ts'
import { record, sourceOf } from './support.ts'
import { fc } from '../support/fast-check.ts'

const parse = (schema: unknown) => operations.parse(sourceOf('AVRO', schema))
const problems = (reader: unknown, writer: unknown) => operations.compare(sourceOf('AVRO', reader), sourceOf('AVRO', writer))

test('invalid schemas are refused with their reason', () => {
  const field = { name: 'a', type: 'int' }
  const cases: [unknown, RegExp][] = [
    ['int', /not JSON/],
    ['"constructor"', /not defined/],
    [{ type: 'array' }, /"items" is missing/],
    [['int', ['long']], /contains a union/],
    [['int', { type: 'int' }], /branch int twice/],
    [record('R', field, field), /field a twice/],
    [record('R', { name: 'a', type: JSON.parse(record('R')) }), /defined twice/],
    [record(`${'n'.repeat(1000)}.R`), /more than 1000 characters/],
    [record('int'), /may not be named/],
    [{ type: 'enum', name: 'E', symbols: ['A'], default: 'B' }, /not a symbol/],
    [{ type: 'fixed', name: 'F', size: -1 }, /not the size/],
  ]
  for (const [schema, reason] of cases) assert.throws(() => parse(schema), reason)
})

test('wrong names and defaults are flaws; the largest long and a default of a later branch are none', () => {
  assert.match(parse(record('a-b')).flaw!, /not a valid name/)
  assert.match(parse(record('R', { name: 'a', type: 'int', default: 2 ** 31 })).flaw!, /does not fit/)
  assert.equal(parse(record('host-1.R', { name: 'größe', type: ['int', 'null'], default: null })).flaw, null)
  const text = '{"type":"record","name":"R","fields":[{"name":"a","type":"long","default":9223372036854775807}]}'
  assert.deepEqual(parse(`\uFEFF${text}\r\n`), { canonical: text, normal: text, flaw: null })
})

test('comments are skipped as in Java, but not in strings', () => {
  const text = String.raw`{"type":"int","doc":"a \" // b /* c */ \\"}`
  assert.equal(parse(`/* "licence\n */ ${text.replace(',', ', // it\'s "x\r')} // end`).canonical, text)
})

test('the stored text keeps every attribute, in a fixed order', () => {
  const fields = [
    { x: 1, default: 0, doc: 'd', type: { logicalType: 'date', type: 'int' }, name: 'f' },
    { name: 'g', type: ['null', 'a.R'] },
  ]
  assert.equal(
    parse({ aliases: ['a.Q'], fields, name: 'a.R', type: 'record' }).canonical,
    '{"type":"record","name":"R","namespace":"a","fields":[{"name":"f","type":{"type":"int","logicalType":"date"},"doc":"d","default":0,"x":1},{"name":"g","type":["null","R"]}],"aliases":["Q"]}',
  )
})

test('promotions, aliases, enum defaults and recursion', () => {
  const list = (type: string) => record('L', { name: 'v', type }, { name: 'next', type: ['null', 'L'] })
  assert.deepEqual(problems(list('long'), list('int')), [])
  assert.deepEqual(problems(list('int'), list('long')), ['at /v, the reader has the type int and the writer long'])
  assert.deepEqual(problems(record('R', { name: 'b', aliases: ['a'], type: 'bytes' }), record('x.R', { name: 'a', type: 'string' })), [])
  const [few, many] = [['A'], ['A', 'B']].map(symbols => ({ type: 'enum', name: 'E', symbols }))
  assert.match(problems(few, many)[0]!, /lacks B/)
  assert.deepEqual(problems({ ...few, default: 'A' }, many), [])
})

test('a printed schema prints the same again, and is compatible with its source', () => {
  for (let seed = 1; seed <= 300; seed++) {
    const text = avroSchema(seed)
    const parsed = parse(text)
    assert.deepEqual(parse(parsed.canonical), parsed)
    assert.deepEqual([parsed.flaw, problems(text, parsed.normal), problems(parsed.normal, text)], [null, [], []])
  }
})

test('any JSON is parsed or refused', async () => {
  const word = fc.constantFrom(
    'type',
    'name',
    'namespace',
    'fields',
    'items',
    'symbols',
    'size',
    'default',
    'aliases',
    'order',
    '__proto__',
  )
  const { value } = fc.letrec(tie => ({
    value: fc.oneof(
      { maxDepth: 3 },
      fc.constantFrom('record', 'enum', 'fixed', 'array', 'int', 'a.b', '.', '', 1, null),
      fc.array(tie('value'), { maxLength: 2 }),
      fc.dictionary(word, tie('value')),
    ),
  }))
  const property = fc.property(fc.nat(), fc.nat(), value, (seed, place, damage) => {
    let count = 0
    const text = JSON.stringify(JSON.parse(avroSchema(seed)), (_, item) => (count++ === place % 25 ? damage : item))
    let canonical: string
    try {
      canonical = parse(text).canonical
    } catch (error) {
      return assert.ok(error instanceof Refusal, error as Error)
    }
    assert.equal(parse(canonical).canonical, canonical)
  })
  await fc.assert(property, { numRuns: 1500 })
})
