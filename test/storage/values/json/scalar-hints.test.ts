/** The hints `int`, `float`, `string` and `time`, which release 0.11.0 does not know. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { levelError } from '../../../../src/topics/level-error.ts'
import { valueDocuments } from '../../../../storage/values/auto/documents.ts'
import { parseHints } from '../../../../storage/values/json-forms/hints.ts'
import type { Hint } from '../../../../storage/values/json-forms/hints.ts'
import { ValueSchema } from '../../../../storage/values/schema-growth.ts'
import { TypedColumns } from '../../../../storage/values/typed-columns.ts'
import { printedRows } from './support.ts'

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

test('a cluster that can be rolled back refuses only the hints that the previous release would ignore', () => {
  const isRefused = (level: number, hints: string): boolean => levelError({ level }, { 'bayou.value.json.hints': hints }) !== null
  const many = (count: number): string => Array.from({ length: count }, (_, at) => `c${at}:text`).join()
  for (const hints of ['a:int', 'a:float', 'a:string', 'a:time', many(101)])
    assert.deepEqual([isRefused(7, hints), isRefused(8, hints)], [true, false])
  for (const hints of ['', 'a:bigint,b:decimal(10,2),c:map', many(100)]) assert.equal(isRefused(7, hints), false)
})
