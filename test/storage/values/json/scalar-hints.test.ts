/** The hints that release 0.11.0 does not know. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { levelError } from '../../../../src/topics/level-error.ts'
import { valueDocuments } from '../../../../storage/values/auto/documents.ts'
import { decimalText } from '../../../../storage/values/decimals.ts'
import { shortestFloat } from '../../../../storage/values/floats.ts'
import { parseHints } from '../../../../storage/values/json-forms/hints.ts'
import type { Hint } from '../../../../storage/values/json-forms/hints.ts'
import { ValueSchema } from '../../../../storage/values/schema-growth.ts'
import { TypedColumns } from '../../../../storage/values/typed-columns.ts'
import { fc } from '../../../support/fast-check.ts'
import { fuzzOf, printedRows } from './support.ts'

/** Returns the leaves with their types. Every document must be printed from them. */
function leavesOf(hints: string, documents: readonly string[]): string[] {
  const [schema, columns] = [new ValueSchema([], [], { columnsMax: 20, widens: true }), new TypedColumns()]
  const read = valueDocuments(schema, columns, parseHints(hints) as Hint[])
  for (const [row, text] of documents.entries()) assert.equal(read(Buffer.from(text), 0, 0, text.length, row), null, text)
  assert.deepEqual(printedRows(columns, documents.length).map(String), documents)
  return schema.leaves.map(({ path, type, column }) => `${path.join('.')} ${type} ${column.sqlType ?? ''}`.trim())
}

test('int and float give narrow columns, and what exceeds them goes to another column', () => {
  const documents = ['{"n":-2147483648,"x":"NaN"}', '{"n":7,"x":0.1}', '{"n":null,"x":1.0E10}']
  assert.deepEqual(leavesOf('n:int,x:float', documents), ['n integer', 'x float'])
  assert.deepEqual(leavesOf('n:int', ['{"n":1}', '{"n":2147483648}']), ['n integer', 'n_long long'])
  assert.deepEqual(leavesOf('x:float', ['{"x":1.5}', '{"x":1e+300}']), ['x float', 'x_double double'])
})

test('string keeps a list, unlike text', () => {
  assert.deepEqual(leavesOf('a:string,b:text', ['{"a":["2026-01-01"],"b":["2026-01-01"]}']), ['a.(list).element string', 'b string'])
})

test('a column is TIME only while SQL can cast all its values', () => {
  assert.deepEqual(leavesOf('t:time', ['{"t":"08:30"}', '{"t":"23:59:59.123456000"}']), ['t string TIME'])
  for (const other of ['"soon"', '"08:30:00.000000001"'])
    assert.deepEqual(leavesOf('t:time', ['{"t":"08:30"}', `{"t":${other}}`]), ['t string plain'])
})

test('with an exclamation mark, a null is enough for a column', () => {
  const hints = 'a:text,b:text!,c:local-timestamp!,d:date!,e:boolean!'
  const leaves = ['b string', 'c timestamp TIMESTAMP', 'd date', 'e boolean']
  assert.deepEqual(leavesOf(hints, ['{"a":null,"b":null,"c":null,"d":null,"e":null}', '{"d":"2026-03-01","e":true}']), leaves)
  for (const text of ['a:map!', 'a:text!!', 'a:!', Array(101).fill('*:text').join()]) assert.equal(typeof parseHints(text), 'string', text)
})

test('decimals of any length come back as they were written', async () => {
  const unscaled = fc.integer({ min: 0, max: 17 }).chain(digits => fc.bigInt({ min: -(10n ** BigInt(digits)), max: 10n ** BigInt(digits) }))
  const property = fc.property(fc.array(fc.tuple(unscaled, fc.nat(4)), { minLength: 1 }), numbers => {
    const documents = numbers.map(([value, places]) => `{"d":${decimalText(value, places)}}`)
    assert.deepEqual(leavesOf('d:decimal(22,4)', documents), ['d decimal(22,4)'])
  })
  await fc.assert(property, fuzzOf(200))
  assert.deepEqual(leavesOf('d:decimal(3,2)', ['{"d":-9.99}', '{"d":10}']), ['d decimal(3,2)', 'd_long long'])
})

test('a FLOAT is printed with the digits that toPrecision finds', () => {
  const single = new Float32Array(1)
  const spread = Array.from({ length: 50_000 }, (_, at) => ((new Uint32Array(single.buffer)[0] = at * 85_889), single[0]!))
  for (const value of [...spread.filter(Number.isFinite), 0.001, 100, 999_999.5, 1_234_567.5, 0.5, 2.5].map(Math.fround)) {
    const shortest = [6, 7, 8, 9].map(digits => Number(value.toPrecision(digits))).find(short => Math.fround(short) === value)
    assert.equal(shortestFloat(value, 6), shortest)
  }
})

test('a cluster that can be rolled back refuses only the hints that the previous release would ignore', () => {
  const isRefused = (level: number, hints: string): boolean => levelError({ level }, { 'bayou.value.json.hints': hints }) !== null
  const many = (count: number): string => Array.from({ length: count }, (_, at) => `c${at}:text`).join()
  for (const hints of ['a:int', 'a:float', 'a:string', 'a:time', 'a:date', 'a:boolean', 'a:local-timestamp', 'a:text!', many(101)])
    assert.deepEqual([isRefused(7, hints), isRefused(8, hints)], [true, false])
  for (const hints of ['', 'a:bigint,b:decimal(10,2),c:map', many(100)]) assert.equal(isRefused(7, hints), false)
})

test('it also refuses fixed columns and their validation, which the previous release would not enforce', () => {
  for (const configs of [{ 'bayou.value.columns': 'fixed' }, { 'bayou.value.validate': 'columns' }]) {
    assert.match(JSON.stringify(levelError({ level: 7 }, configs)), /needs journal level 8, but the cluster has level 7/)
    assert.equal(levelError({ level: 8 }, configs), null)
  }
  assert.equal(levelError({ level: 7 }, { 'bayou.value.columns': 'evolving', 'bayou.value.validate': 'full' }), null)
})
