/** Validity and compatibility of JSON Schemas. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Ajv } from 'ajv'
import { operations } from '../../storage/schemas/formats/operations.ts'
import { Refusal } from '../../storage/schemas/refusal.ts'
import { sourceOf } from './support.ts'
import { fc } from '../support/fast-check.ts'

const parse = (schema: unknown, others = {}) => operations.parse(sourceOf('JSON', schema, others))
const problems = (reader: unknown, writer: unknown) => operations.compare(sourceOf('JSON', reader), sourceOf('JSON', writer)).join('\n')
const [text, integer] = [{ type: 'string' }, { type: 'integer' }]
const open = (properties: object, more = {}) => ({ type: 'object', properties, ...more })
const closed = (properties: object, more = {}) => open(properties, { additionalProperties: false, ...more })
const sealed = { unevaluatedProperties: false }

test('a schema is checked against its draft', () => {
  const draft4 = { minimum: 0, exclusiveMinimum: true }
  assert.equal(parse({ $schema: 'http://json-schema.org/draft-04/schema#', ...draft4 }).flaw, null)
  assert.match(parse(draft4).flaw!, /exclusiveMinimum must be number/)
  assert.match(parse({ $schema: 'https://json-schema.org/draft/2020-12/schema', prefixItems: 1 }).flaw!, /prefixItems/)
  assert.match(parse({ $schema: 'https://json-schema.org/draft/2019-09/schema', type: 'text' }).flaw!, /type/)
  assert.match(parse({ pattern: '(' }).flaw!, /not a regular expression/)
  assert.equal(parse({ pattern: '^(?=.*\\d)', 'connect.index': 1 }).flaw, null)
  assert.throws(() => parse('[]'), /is an object/)
  assert.deepEqual(parse('{ "type": "integer", "maximum": 9223372036854775807 }'), {
    canonical: '{"type":"integer","maximum":9223372036854775807}',
    normal: '{"maximum":9223372036854775807,"type":"integer"}',
    flaw: null,
  })
})

test('a $ref leads into the schema or to a reference', () => {
  const other = JSON.stringify({ definitions: { 'a/b c': text, named: { $id: '#here' } } })
  for (const $ref of ['#', '#/$defs/own', 'other.json', 'http://shop.example/other.json#/definitions/a~1b%20c', './other.json#here'])
    assert.equal(
      parse({ $id: 'http://shop.example/own.json', $defs: { own: true }, items: { $ref } }, { 'http://shop.example/other.json': other })
        .flaw,
      null,
    )
  for (const $ref of ['#/definitions/none', '#/constructor', 'http://127.0.0.1:1/other.json'])
    assert.throws(() => parse({ items: { $ref } }), /leads to no schema/)
  assert.equal(parse({ properties: { $ref: text }, default: { $ref: 'data' } }).flaw, null)
})

test('a reader that accepts more is compatible, and the reverse is not', () => {
  const tree = (value: object) => ({
    $ref: '#/definitions/node',
    definitions: { node: open({ value, next: { $ref: '#/definitions/node' } }) },
  })
  const wider: [reader: object, writer: object, reverse: RegExp][] = [
    [{ type: 'number' }, integer, /allows the type number/],
    [{ oneOf: [{ type: 'null' }, text, integer] }, { type: ['string', 'null'] }, /allows the type integer/],
    [{ enum: ['a', 'b'] }, { const: 'a' }, /does not list the value "b"/],
    [{ ...text, maxLength: 2, pattern: '^a' }, { enum: ['ab'] }, /only the reader lists/],
    [{ ...integer, minimum: 0 }, { ...integer, exclusiveMinimum: 0 }, /minimum/],
    [{ multipleOf: 0.1 }, { multipleOf: 0.3 }, /multipleOf/],
    [closed({ a: text, b: text }), closed({ a: text }), /at \/b, the reader allows no value/],
    [open({ a: text }), open({ a: text, b: text }), /at \/b, the reader adds this property.*additionalProperties/],
    [open({ a: text }), open({ a: text }, { required: ['a'] }), /at \/a, only the reader requires/],
    [closed({}, { patternProperties: { '^x': text } }), closed({ x1: text }), /at \/\*/],
    [{ items: { type: 'number' } }, { items: [integer], additionalItems: false }, /at \/0/],
    [open({ a: text }), { allOf: [open({ a: text }), { required: ['a'] }] }, /requires/],
    [open({ a: text, b: text }, sealed), open({ a: text }, sealed), /at \/b, the reader allows no value/],
    [{ allOf: [open({ a: text }), open({ b: text })], ...sealed }, { allOf: [open({ a: text })], ...sealed }, /at \/b/],
    [{ prefixItems: [text, text], unevaluatedItems: false }, { prefixItems: [text], unevaluatedItems: false }, /at \/1/],
    [{ contains: text, maxContains: 3 }, { contains: text, minContains: 2, maxContains: 3 }, /contains/],
    [{ not: { const: 1 } }, { not: integer }, /not is stricter/],
    [{ dependencies: { a: ['b'] } }, { dependentRequired: { a: ['b', 'c'] } }, /dependency/],
    [tree({ type: 'number' }), tree(integer), /at \/value/],
  ]
  for (const [reader, writer, reverse] of wider) {
    assert.equal(problems(reader, writer), '', JSON.stringify(reader))
    assert.match(problems(writer, reader), reverse)
  }
  assert.match(problems(closed({ a: { ...text, default: '' } }, { required: ['a'] }), closed({})), /requir/)
})

test('a union of a thousand types may grow, also in another order or with a change in each branch', () => {
  const branches = (count: number, more = {}) =>
    Array.from({ length: count }, (_, n) => closed({ kind: { const: n }, ...more }, { required: ['kind'] }))
  for (const oneOf of [branches(1001).toReversed(), branches(1001, { note: text })])
    assert.equal(problems({ oneOf }, { oneOf: branches(1000) }), '')
  assert.match(problems({ oneOf: branches(999) }, { oneOf: branches(1000) }), /does not list the value 999/)
})

test('no pattern is run by backtracking, and an explosion of alternatives is refused', () => {
  assert.match(problems({ pattern: '^(a+)+$' }, { const: `${'a'.repeat(5000)}b` }), /pattern/)
  assert.match(problems({ pattern: '((a{1000}){1000}){1000}' }, { const: 'a' }), /pattern/)
  assert.throws(() => parse({ pattern: 'a'.repeat(10_001) }), /more than 10000/)
  const patternProperties = Object.fromEntries(Array.from({ length: 300 }, (_, n) => [n + '[a-z]{999}'.repeat(15), text]))
  assert.throws(() => problems({ patternProperties }, open({ a: text })), /too complex/)
  const allOf = Array.from({ length: 40 }, (_, n) => ({ anyOf: [{ minimum: n }, { maximum: n }] }))
  assert.throws(() => problems(text, { allOf }), /too complex/)
})

test('if two generated schemas are compatible, Ajv finds no value that only the writer accepts', async () => {
  const scalars = [null, true, 0, 1, 2, 1.5, '', 'a', 'ab', 'b']
  const values = [...scalars, [], {}, ...scalars.flatMap(value => [[value], [1, value], { a: value }, { b: value }, { a: 1, ab: value }])]
  const [small, name] = [fc.nat(2), fc.constantFrom('a', 'b')]
  const { keyword } = fc.letrec<{ keyword: object; schema: unknown }>(tie => {
    const one = (key: string, value: fc.Arbitrary<unknown>) => value.map(item => ({ [key]: item }))
    const list = fc.array(tie('schema'), { minLength: 1, maxLength: 2 })
    return {
      schema: fc.oneof({ maxDepth: 2 }, fc.constantFrom(true, false, text, integer), tie('keyword')),
      keyword: fc.oneof(
        one('type', fc.constantFrom('null', 'integer', 'number', 'string', 'array', 'object')),
        one('enum', fc.uniqueArray(fc.constantFrom(...values), { minLength: 1, maxLength: 2 })),
        ...'minimum exclusiveMaximum minLength maxLength minItems maxProperties'.split(' ').map(key => one(key, small)),
        one('required', fc.tuple(name)),
        one('pattern', name),
        one('dependencies', fc.dictionary(name, fc.oneof(fc.tuple(name), tie('schema')))),
        ...['properties', 'patternProperties'].map(key => one(key, fc.dictionary(name, tie('schema')))),
        ...'additionalProperties items additionalItems not propertyNames'.split(' ').map(key => one(key, tie('schema'))),
        ...['anyOf', 'allOf', 'items'].map(key => one(key, list)),
      ),
    }
  })
  const ajv = new Ajv({ strict: false, validateSchema: false, code: { optimize: false } })
  const keywords = fc.array(keyword, { maxLength: 2 })
  let compatible = 0
  const property = fc.property(keywords, keyword, keywords, (shared, own, others) => {
    const [reader, writer] = [Object.assign({}, ...shared, own), Object.assign({}, ...shared, ...others)]
    if (problems(reader, writer) !== '') return
    compatible++
    const [reads, writes] = [ajv.compile(reader), ajv.compile(writer)]
    assert.deepEqual(
      values.filter(value => writes(value) && !reads(value)),
      [],
    )
  })
  await fc.assert(property, { numRuns: 1500 })
  assert.ok(compatible > 200, `${compatible}`)
})

test('any JSON is parsed and compared, or refused', async () => {
  const word = fc.constantFrom(
    ...'type $ref $id enum items allOf oneOf not required properties patternProperties dependencies multipleOf minimum __proto__'.split(
      ' ',
    ),
  )
  const { value } = fc.letrec(tie => ({
    value: fc.oneof(
      { maxDepth: 3 },
      fc.constantFrom('#', '#/not', 'object', '%', 0, null, false),
      fc.array(tie('value'), { maxLength: 2 }),
      fc.dictionary(word, tie('value'), { maxKeys: 3 }),
    ),
  }))
  const schema = fc.dictionary(word, value, { maxKeys: 4 })
  const property = fc.property(schema, schema, (a, b) => {
    try {
      assert.equal(problems(parse(a).normal, a), '')
      problems(a, b)
    } catch (error) {
      assert.ok(error instanceof Refusal, error as Error)
    }
  })
  await fc.assert(property, { numRuns: 1000 })
})
