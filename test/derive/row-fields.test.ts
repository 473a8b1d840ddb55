/** The fields of a plan's rows, and the hints that follow them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BIGINT, DECIMAL, ENUM, LIST, MAP, SQLNULL, STRUCT, TIMESTAMPTZ } from '@duckdb/node-api'
import { exceedsLimits } from '../../src/derive/step-processes.ts'
import { alteredHints } from '../../src/derive/admin/altered-hints.ts'
import { rowFieldsOf } from '../../src/topics/row-fields.ts'
import { SqlError } from '../../src/sql/errors.ts'

test('the fields of generated types are read back from the text that DuckDB prints for them', () => {
  let seed = 1
  const one = <T>(...items: T[]): T => items[(seed = (seed * 48_271) % 2_147_483_647) % items.length]!
  const piece = () => one('a', '"', "'", ',', '(', ')', ' ', '[]', '\n', 'ü')
  for (let round = 0; round < 300; round++) {
    const wanted = []
    const typeAt = (path: string[]) => {
      const leaf = one(BIGINT, SQLNULL, TIMESTAMPTZ, DECIMAL(9, 2), ENUM([piece()]))
      const [type, isList] = [one(String(leaf), 'MAP', path.length < 4 ? 'STRUCT' : 'MAP'), one(true, false)]
      wanted.push({ path, type, isList })
      const members = () => Object.fromEntries([0, 1, 2].map(n => piece() + n + piece()).map(name => [name, typeAt([...path, name])]))
      const element = type === 'STRUCT' ? STRUCT(members()) : type === 'MAP' ? MAP(BIGINT, STRUCT({ hidden: leaf })) : leaf
      return isList ? LIST(element) : element
    }
    const type = String(typeAt(['top']))
    assert.deepEqual(rowFieldsOf({ columns: [{ name: 'top', type }] }), wanted, type)
  }
})

test('a hint follows its column, unless it is the choice of the user', () => {
  const plan = (type: string) => ({ columns: [{ name: 'a', type }], sources: [] })
  for (const [text, before, after, wanted, kept] of [
    ['a:decimal(9, 2),gone:text', 'DECIMAL(9,2)', 'DECIMAL(5,4)', 'decimal(5,4)', 'a:decimal(11,4),gone:text'],
    ['a:decimal(11,4)', 'DECIMAL(5,4)', 'VARCHAR', 'text', 'a:text'],
    ['a:decimal(38,0)', 'DECIMAL(38,0)', 'DECIMAL(38,2)', 'decimal(38,2)', 'a:decimal(38,2)'],
    ['a:epoch-millis', 'BIGINT', 'VARCHAR', 'text', 'a:epoch-millis'],
    ['*:text', 'VARCHAR', 'BLOB', 'base64', '*:text'],
  ])
    assert.equal(alteredHints(text, plan(before), plan(after), [['a', wanted]]).kept, kept)
})

test('the kind of an error decides whether a step is tried with fewer records', () => {
  assert.deepEqual([new SqlError('crashed', 'gone'), new SqlError('invalid', 'DuckDB has failed')].map(exceedsLimits), [true, false])
})
