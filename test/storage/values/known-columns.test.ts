/** A flush of wide messages takes the table's columns at once. That changes neither columns nor records, and spares narrow messages. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Slots } from '../../../storage/values/json-forms/slots.ts'
import { asLatin1, fileOf, valuesIn } from '../kernels/both.ts'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'

const parquet = new InlineParquet()
const text = 'x'.repeat(10_000)
const range = <T>(count: number, make: (n: number) => T): T[] => Array.from({ length: count }, (_, n) => make(n))
const json = (documents: readonly object[]) => documents.map(one => JSON.stringify(one))
const common = Object.fromEntries(range(30, n => [`common${n}`, n]))
const kinds = json(range(40, n => ({ ...common, text, [`kind${n}`]: { id: n, name: 'a' } })))

/** Encodes `documents` for the table that `earlier` have left. */
async function nextFile(earlier: readonly string[], documents: readonly string[], config = {}) {
  const { added: table } = (await fileOf(earlier, config)).values
  const batches = [encodeBatch({ baseOffset: 0, records: documents.map(one => ({ timestamp: 1, key: null, value: Buffer.from(one) })) })]
  const values = { format: 'auto', columnsMax: 200, table, added: [], ...config }
  const made = await parquet.encode({ batches, compression: 'none', values })
  const file = Buffer.concat(made.parquet)
  assert.deepEqual([made.values.isFinal, await valuesIn(file)], [true, asLatin1(documents)])
  return { ...made.values, names: (column: string) => file.includes(`"column":"${column}"`) }
}

test('only the first messages of a flush search for the columns that the table has', async t => {
  const discover = t.mock.method(Slots.prototype, 'discover')
  await fileOf(kinds)
  const ofNewTable = discover.mock.callCount()
  const { added, valuesAsBytes } = await nextFile(kinds, kinds)
  assert.deepEqual([added, valuesAsBytes, discover.mock.callCount() - 2 * ofNewTable], [[], 0, 3])
})

test('the templates of small messages, and of those with few fields, have only their own columns', async () => {
  const small = json(range(20, n => ({ ...common, [`kind${n}`]: { id: n } })))
  const few = json(range(5, n => ({ text, [`kind${n}`]: { id: n } })))
  for (const documents of [small, few]) assert.equal((await nextFile(kinds, documents)).names('kind39'), false)
  assert.equal((await nextFile(kinds, kinds.slice(0, 5))).names('kind39'), true)
})

test('messages stay in columns if a template with all columns of the table would be too long', async () => {
  const names = range(130, n => `${'k'.repeat(n)}_`.padEnd(250, 'k'))
  const more = Object.fromEntries(range(15, n => [`more${n}`, n]))
  const documents = json(names.map(name => ({ ...common, ...more, text, [name]: 1 })))
  assert.equal((await nextFile(documents, documents.slice(0, 5))).valuesAsBytes, 0)
})

test('nanoseconds, strays, lists, hints and new fields get their columns afterwards as before', async () => {
  const late = json([
    { at: '2020-01-01T00:00:00.000000111Z', mixed: 1, list: [{ a: 1 }], inner: { list: [1] }, hinted: 1, 'a:b': 1 },
    { at: '2020-01-01T00:00:00Z', mixed: 2, list: [{ b: 1 }, {}], inner: {} },
    { mixed: 'text', inner: null },
  ])
  const config = { jsonHints: [{ path: 'hinted', type: 'timestamp', encoding: 'nanos' }] }
  const unused = await nextFile([...kinds, ...late], kinds, config)
  assert.deepEqual([unused.added, unused.valuesAsBytes], [[], 0])
  const used = await nextFile([...kinds, ...late], [...kinds, ...late, '{"kind39":{"more":true}}'], config)
  assert.deepEqual([used.added, used.valuesAsBytes], [[{ name: 'kind39', type: [{ name: 'more', type: 'boolean' }] }], 0])
})

test('dates in a column that only a schema fills do not count against its type', async () => {
  const envelope = JSON.stringify({
    schema: { type: 'struct', fields: [{ field: 'day', type: 'string' }] },
    payload: { day: '2020-01-01' },
  })
  const { marks } = await nextFile([...kinds, envelope], [...kinds, envelope])
  assert.deepEqual(
    marks.filter(mark => mark.includes('day')),
    [],
  )
})
