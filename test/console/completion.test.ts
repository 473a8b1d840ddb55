/** What the SQL editor offers, and the values of its charts. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { firstAxes, linesOf } from '../../console/sql/chart-data.ts'
import { completionAt, fieldsOf } from '../../console/sql/completion.ts'
import { nameOf, quoteName, tokensOf } from '../../console/sql/tokens.ts'
import { fc } from '../support/fast-check.ts'

const topics = [...Array.from({ length: 10_000 }, (_, at) => `t${at}`), 'order', 'orders', 'shop.web-clicks', '1st']
const columns = Object.entries({
  offset: 'BIGINT',
  country: 'VARCHAR',
  customer: 'STRUCT(name VARCHAR, address STRUCT("zip code" VARCHAR))',
  'customer.name': 'VARCHAR',
  'customer.address': 'STRUCT("zip code" VARCHAR)',
  'customer.address.zip code': 'VARCHAR',
  'geo.lat': 'DOUBLE',
}).map(([name, type]) => ({ name, type }))
const names = { topics, fieldsOf: ({ topic }: { topic: string }) => (topic === 'orders' ? fieldsOf(columns) : []) }

/** Returns the text after each suggestion. `|` is the caret. */
function completed(marked: string): string[] {
  const sql = marked.replace('|', '')
  const found = completionAt(sql, marked.indexOf('|'), names, false)
  return found?.suggestions.map(({ text }) => sql.slice(0, found.start) + text + sql.slice(found.end)) ?? []
}

test('topics are completed where a table belongs, with quotes where they need them', () => {
  assert.deepEqual(completed('from ord|'), ['from "order"', 'from orders', 'from current."order"', 'from current.orders'])
  for (const typed of ['shop.web-c|', '"shop.|', '"sh|"', 'CLICK|'])
    assert.equal(completed(`FROM ${typed} x`)[0], 'FROM "shop.web-clicks" x')
  assert.deepEqual(completed('FROM t1 JOIN current.1s|'), ['FROM t1 JOIN current."1st"'])
  assert.equal(completed('FROM (SELECT 1), t9999|')[0], 'FROM (SELECT 1), t9999')
  assert.equal(completed('FROM cur|')[0], 'FROM current.t0')
  assert.equal(completed('FROM |').length, 50)
})

test('columns are completed by their paths, also before the FROM and behind an alias', () => {
  assert.deepEqual(completed('SELECT zi| FROM orders'), ['SELECT customer.address."zip code" FROM orders'])
  assert.equal(completed('SELECT o.customer.| FROM current.orders AS o')[0], 'SELECT o.customer.name FROM current.orders AS o')
  assert.deepEqual(completed('SELECT "ge| FROM "orders"'), ['SELECT "geo.lat" FROM "orders"'])
  assert.equal(completed('FROM orders ORDER BY 1, off|')[0], 'FROM orders ORDER BY 1, "offset"')
  assert.deepEqual(completed('FROM orders wh|'), ['FROM orders WHERE', 'FROM orders WHEN'])
})

test('nothing is offered in strings and comments, or for a new name', () => {
  for (const marked of ["FROM orders WHERE a = 'cou|", 'FROM orders -- cou|', 'SELECT 1 AS cou| FROM orders', 'FROM orders o|', 'SELECT |'])
    assert.deepEqual(completed(marked), [], marked)
})

test('any text is split without loss and can be completed, and a quoted name is read back', async () => {
  const parts = fc.constantFrom('FROM', 'current', 'orders', ' ', '\n', '"', "'", '.', ',', '(', ')', '--', '/*', '$$', '1', '😀')
  const text = fc.oneof(fc.string({ unit: parts, maxLength: 20 }), fc.string())
  const property = fc.property(text, fc.nat(), (sql, position) => {
    assert.equal(
      tokensOf(sql)
        .map(token => token.text)
        .join(''),
      sql,
    )
    const caret = position % (sql.length + 1)
    const found = completionAt(sql, caret, { ...names, topics: ['orders'] }, true)
    assert.ok(found === null || (found.start <= caret && caret <= found.end && found.end <= sql.length))
    if (!sql.includes('\n')) assert.deepEqual(tokensOf(quoteName(sql)).map(nameOf), [sql])
  })
  await fc.assert(property, { numRuns: 500 })
})

test('a chart sorts times, has a line for each category, and leaves out what is no number', () => {
  const result = {
    columns: Object.entries({ day: 'TIMESTAMP', country: 'VARCHAR', sum: 'DECIMAL(9,2)' }).map(([name, type]) => ({ name, type })),
    rows: [
      ['1970-01-01T00:02:00', 'fr', '2.50'],
      ['1970-01-01T00:01:00Z', null, 'NaN'],
      ['1970-01-01 00:01:00', 'fr', '-1.00'],
      ['infinity', 'fr', '9.00'],
    ],
  }
  assert.deepEqual(linesOf(result as never, firstAxes(result as never)!, 6), {
    xs: [60, 120],
    lines: [
      { label: 'fr', values: [-1, 2.5] },
      { label: 'NULL', values: [null, null] },
    ],
    all: 2,
  })
})
