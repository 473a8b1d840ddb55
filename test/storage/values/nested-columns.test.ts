/** Lists, maps and decimals in the files and in the schema of a table. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { valueFieldsOf, withValueFields } from '../../../storage/delta/value-columns.ts'
import { footerOf } from '../../../storage/parquet/format/footer.ts'
import { setUnscaled, setUnscaledBytes, unscaledAt, unscaledLength, writeUnscaled } from '../../../storage/values/decimals.ts'
import type { FieldNode, Shape } from '../../../storage/values/field-node.ts'
import { LeafColumn } from '../../../storage/values/leaf-column.ts'
import { ValueSchema } from '../../../storage/values/schema-growth.ts'
import { TypedColumns } from '../../../storage/values/typed-columns.ts'
import { fitsInto, joinedFields } from '../../../storage/values/value-fields.ts'
import { histories, rowsIn, rowsOf, tableOf } from './nested-table.ts'
import { column, JsonTable } from './support.ts'
import { fc } from '../../support/fast-check.ts'

const array = (elementType: unknown, containsNull = true) => ({ type: 'array', elementType, containsNull })
const map = (keyType: unknown, valueType: unknown) => ({ type: 'map', keyType, valueType, valueContainsNull: true })
const struct = (...fields: unknown[]) => ({ type: 'struct', fields })
const schemaOf = ({ metadata }: JsonTable, columnsMax = 100) => new ValueSchema(valueFieldsOf(metadata), [], { columnsMax })
const columnsOf = ({ metadata }: JsonTable): unknown[] => (JSON.parse(metadata.schemaString) as { fields: unknown[] }).fields.slice(8)

function commit(table: JsonTable, schema: ValueSchema): void {
  table.metadata = withValueFields(table.metadata, schema.fields(true)) ?? table.metadata
  assert.equal(withValueFields(table.metadata, schema.fields()), null)
}

test('rows with different parts of the columns are flushed and merged', async () => {
  await fc.assert(
    fc.property(histories, async history => assert.deepEqual((await tableOf(history)).files.flatMap(rowsIn), rowsOf(history))),
    { numRuns: Number(process.env['FUZZ_RUNS'] ?? 40), endOnFailure: true },
  )
})

test('lists of more than a page of strings', async () => {
  const rows = Array.from({ length: 6 }, (_, i) => ({ a: Array.from({ length: 1500 }, (_, k) => `${i} ${k}`.padEnd(300)) }))
  const table = await tableOf([{ rows: rows.map(row => [{ fields: { a: { element: 'string' } } }, row]), groupRows: 100, merged: 1 }])
  assert.deepEqual(rowsIn(table.files[0]!), rows)
})

test('structs in lists and maps grow, and a field with another type gets a second column', () => {
  const table = new JsonTable()
  for (const field of ['a', 'b']) {
    const schema = schemaOf(table)
    schema.column((schema.column(schema.root, 'l', { element: 'struct' }) as FieldNode).element, field, 'long')
    schema.column((schema.column(schema.root, 'm', { key: 'long', value: 'struct' }) as FieldNode).value, field, 'long')
    schema.column(schema.root, 'x', field === 'a' ? { element: 'long' } : { element: 'decimal(38,2)' })
    commit(table, schema)
  }
  const both = struct(column('a', 'long'), column('b', 'long'))
  assert.deepEqual(columnsOf(table), [
    column('l', array(both)),
    column('m', map('long', both)),
    column('x', array('long')),
    { ...column('x_list_decimal_38_2', array('decimal(38,2)')), metadata: { 'bayou.field': 'x:list_decimal_38_2' } },
  ])
  const schema = schemaOf(table)
  const nameOf = (field: string, shape: Shape) => (schema.column(schema.root, field, shape) as FieldNode).name
  assert.equal(nameOf('x', { element: 'decimal(38,2)' }), 'x_list_decimal_38_2')
  assert.deepEqual(schema.fields(true), [])
  assert.equal(nameOf('x_list_decimal_38_2', { element: 'decimal(38,2)' }), 'x_list_decimal_38_2_2')
})

test('a list is no struct, although both have fields', () => {
  const [list, object] = [array('long'), struct(column('a', 'long'))].map(type =>
    valueFieldsOf(new JsonTable(9, [column('x', type)]).metadata),
  )
  assert.ok(!fitsInto(list!, object!))
  assert.deepEqual(joinedFields(list!, object!), list)
})

test('columns are limited in number and depth', () => {
  const schema = schemaOf(new JsonTable(), 2)
  const lists = (count: number): Shape => (count === 0 ? 'long' : { element: lists(count - 1) })
  assert.equal(schema.column(schema.root, 'deep', lists(16)), 'limit')
  assert.equal((schema.column(schema.root, 'deep', lists(15)) as FieldNode).type, 'list')
  assert.equal(schema.column(schema.root, 'm', { key: 'string', value: 'long' }), 'limit')
})

test('JSON topics go on with lists, maps and decimals that other programs have declared', async () => {
  const strict = { ...column('n', 'long'), nullable: false }
  const table = new JsonTable(100, [
    column('tags', array('string')),
    column('price', 'decimal(10, 2)'),
    column('m', map('string', struct(column('a', 'long'), column('s', 'short')))),
    ...[array('long', false), array(struct(strict)), map('string', 'short'), map(struct(strict), 'long'), array(null)].map((type, i) =>
      column(`other${i}`, type),
    ),
  ])
  const documents = ['{"tags":["a"],"price":1.5,"m":{"k":{"a":1}},"other0":[1],"id":1}', '{"tags":null,"price":null,"id":2}']
  await table.flush(documents)
  await table.flush(documents)
  await table.merge()
  assert.deepEqual((await table.consumed()).map(String), [...documents, ...documents])
  assert.equal(table.valuesAsBytes, 2)
  assert.deepEqual(footerOf(table.files[0]!).columns.slice(8), ['tags', 'price', 'm', 'id'])
})

test('columns that a layout names do not become DOUBLE', () => {
  const from = new TypedColumns()
  from.leaf('long', ['n']).setWords(0, 1, 0)
  from.setTemplate(0, from.templateId(Buffer.from('avro - 0 {}')))
  const to = new TypedColumns()
  to.leaf('double', ['n'])
  assert.throws(() => to.copyRow(0, from, 0), /keep their types/)
})

test('decimals are read from and written as bytes, within their precision', async () => {
  const leaf = new LeafColumn('decimal(38,0)', ['d'])
  const numbers = fc.integer({ min: 1, max: 140 }).chain(bits => fc.bigInt(-(1n << BigInt(bits)), 1n << BigInt(bits)))
  await fc.assert(
    fc.property(numbers, fc.nat(3), (number, padding) => {
      let length = 1
      while (BigInt.asIntN(length * 8, number) !== number) length++
      const bytes = Buffer.from(
        BigInt.asUintN((length + padding) * 8, number)
          .toString(16)
          .padStart((length + padding) * 2, '0'),
        'hex',
      )
      const fits = String(number).replace('-', '').length <= 38
      assert.equal(setUnscaled(leaf, 1, number), fits)
      assert.equal(setUnscaledBytes(leaf, 0, bytes, 0, bytes.length), fits)
      if (!fits) return
      assert.deepEqual([unscaledAt(leaf, 0), unscaledAt(leaf, 1), unscaledLength(leaf, 0)], [number, number, length])
      const again = Buffer.alloc(bytes.length)
      writeUnscaled(leaf, 0, bytes.length, again, 0)
      assert.deepEqual(again, bytes)
    }),
    { numRuns: 500 },
  )
})
