/** The JSON of the usual libraries, including NaN and the infinities: its columns, and the bytes that come back. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { messageOrUndefined, parseMessage } from '../../../storage/json/message-json.ts'
import { scalarPrinter } from '../../../storage/values/json-forms/scalar-printers.ts'
import { skipValue } from '../../../storage/values/json/json-syntax.ts'
import { foundNumber } from '../../../storage/values/json/json-numbers.ts'
import { LeafColumn } from '../../../storage/values/leaf-column.ts'
import { PrintedBytes } from '../../../storage/values/printed-bytes.ts'
import { writtenBy, writtenText } from '../../support/json-writers.ts'
import { JsonTable, column } from './support.ts'
import { fc } from '../../support/fast-check.ts'

const columnsOf = async (documents: readonly string[]) => {
  const table = new JsonTable()
  await table.flush(documents)
  await table.merge()
  assert.deepEqual((await table.consumed()).map(String), documents)
  return table.columns()
}

test('all libraries get the same columns', async () => {
  const documents = Object.values(writtenBy)
  const all = (value: unknown) => documents.map(() => value)
  assert.deepEqual(await columnsOf(documents), { text: all(writtenText), large: all(1e25), small: all(1e-7) })
})

test('NaN and the infinities are doubles, and other words are not', async () => {
  const words = ['1', '2', '3', '4', 'NaN', 'Infinity', '-Infinity', '0.5', '-NaN', 'None', 'Infinit', 'NaN1']
  const { id, x } = await columnsOf(words.map(word => `{"id": 7, "x": ${word}}`))
  assert.deepEqual(x, [1, 2, 3, 4, NaN, Infinity, -Infinity, 0.5, null, null, null, null])
  assert.deepEqual(
    id,
    x.map(value => (value === null ? null : 7n)),
  )
})

test('with the format json too, a DOUBLE takes NaN in quotes, and a TIMESTAMP a date', async () => {
  const table = new JsonTable(200, [column('x', 'double'), column('at', 'timestamp')])
  const documents = ['{"x":0.5,"at":"1970-01-01T00:00:01Z"}', '{"x":"NaN","at":"1970-01-02"}', '{"x":"-Infinity"}']
  await table.flush(documents)
  assert.deepEqual(table.columns(), { x: [0.5, NaN, -Infinity], at: [1_000_000n, 86_400_000_000n, null] })
  assert.deepEqual((await table.consumed()).map(String), documents)
})

test('a stored string that reads NaN keeps its quotes in a column of strings and other JSON', () => {
  for (const [text, expected] of Object.entries({ NaN: '"NaN"', '[-Infinity]': '"[-Infinity]"', '[1]': '[1]' })) {
    const [column, out] = [new LeafColumn('string', ['a']), new PrintedBytes(64)]
    column.setBytes(0, Buffer.from(text), 0, text.length)
    scalarPrinter('string', 'plain|json')(out, column, 0, 0)
    assert.equal(Buffer.from(out.bytes.subarray(0, out.used)).toString(), expected)
  }
})

test('the parsers of bytes and of strings accept the same messages', async () => {
  assert.deepEqual(parseMessage(String.raw`{"NaN":[NaN,-Infinity,"\"NaN\\",Infinity,2]}`), { NaN: [NaN, -Infinity, '"NaN\\', Infinity, 2] })
  const unit = fc.constantFrom('NaN', 'Infinity', '-', '1', '.', 'e', ',', ',', '"', '[', ']', '{"a":', '{', ':', '}', ' ')
  const agree = (inner: string) => {
    const bytes = Buffer.from(`[${inner}]`)
    return (skipValue(bytes, 0, bytes.length, foundNumber(), 0) === bytes.length) === (messageOrUndefined(String(bytes)) !== undefined)
  }
  await fc.assert(fc.property(fc.string({ unit, maxLength: 5 }), agree), { numRuns: 2000 })
})
