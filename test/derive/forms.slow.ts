/** Proves the forms of `provedForms`: generated queries yield the rows of an oracle, while messages and schemas change. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { provedForms } from '../../src/sql/derive/forms.ts'
import { planOf, planText } from '../../src/sql/derive/plan.ts'
import { jobInProcess } from '../sql/in-process.ts'
import { conditions, expressions, fails, records, tails, wrappers } from './forms/oracle.ts'
import { diceOf, formats, ordersOf } from './forms/orders.ts'
import type { Order } from './forms/orders.ts'
import { compiled, message, register } from './in-process.ts'
import { seedRange } from '../support/seeds.ts'

const nothing = { constructs: [], converted: [] }
const asJson = (value: unknown): unknown => JSON.parse(JSON.stringify(value, (_, inner) => inner ?? null))

test('the forms of queries', async t => {
  const job = await jobInProcess(t)
  const query = (sql: string, sample: unknown = ordersOf('JSON', 1)[0]!.bytes, read = planOf) =>
    compiled(job, sql, { orders: [sample], refunds: [sample] }, read)

  for (const [number, format] of formats.entries())
    await t.test(`each proved construct yields the rows of the oracle over ${format}`, async () => {
      const proved = new Set<string>()
      for (const seed of seedRange(1)) {
        const dice = diceOf(seed * formats.length + number)
        const [first] = ordersOf(format, 1)
        const check = async (sql: string, rowsOf: (order: Order) => (readonly [key: unknown, value: unknown])[]) => {
          const { plan, run } = await query(sql, first.bytes)
          assert.deepEqual([plan.unproved, plan.sources[0].wholes], [nothing, undefined], sql)
          const orders = [first, ...[1, 2, 3].flatMap(() => ordersOf(format, 8, dice))]
          const { rows, failed } = await run(
            orders.map(({ bytes }) => message(bytes, 'k')),
            { source: dice.pick([...plan.sources.keys()]) },
          )
          const wanted = orders.map(({ order }) => rowsOf(order))
          const isFailed = wanted.map(all => all.some(([, value]) => Object.values(value ?? {}).includes(fails)))
          assert.deepEqual(
            asJson([failed, rows.map(({ key, value }) => [key, JSON.parse(value)])]),
            asJson([isFailed.flatMap((is, at) => (is ? `${at} expression` : [])), wanted.filter((_, at) => !isFailed[at]).flat()]),
          )
          if (rows.length > 0) for (const construct of plan.constructs) proved.add(construct)
          return rows.length > 0
        }
        const named: typeof check = (sql, rowsOf) =>
          check(sql, rowsOf).catch((cause: unknown) => assert.fail(`seed ${seed}: ${sql}\n${String(cause)}`))
        // Each expression is dealt to one query.
        const hands = Map.groupBy(Object.keys(expressions), () => dice.pick(Object.keys(tails)))
        for (const [at, [tail, rowsOf]] of Object.entries(tails).entries()) {
          const [items, drawn] = [hands.get(tail) ?? [], dice.some([dice.pick(Object.keys(conditions))], 0.6)]
          const select = `SELECT ${[...items.map((item, place) => `${item} AS c${place}`), tail].join(', ')}`
          const hasRows = (where: string[]) =>
            named(wrappers[(at + seed + number) % wrappers.length]!([select, ...where].join(' WHERE ')), order => {
              const columns = Object.fromEntries(items.map((item, place) => [`c${place}`, expressions[item]!(order)]))
              return where.every(one => conditions[one]!(order) === true) ? rowsOf(order).map(row => [null, { ...columns, ...row }]) : []
            })
          // A condition that no order meets proves nothing about the expressions.
          if (!(await hasRows(drawn))) await hasRows([])
        }
        for (const [sql, rowsOf] of Object.entries(records)) await named(sql, rowsOf)
      }
      assert.deepEqual(
        Object.values(provedForms)
          .flat()
          .filter(construct => !proved.has(construct)),
        [],
      )
    })

  await t.test('the manual has each form with its constructs, and with an example that gets no warning', async () => {
    const page = readFileSync(new URL('../../docs/DERIVED.md', import.meta.url), 'utf8')
    const rows = [...page.matchAll(/^\| ([\w ]+) \| `(.+)` \| `(.+)` \|$/gm)]
    assert.deepEqual(Object.fromEntries(rows.map(([, name, list]) => [name, list.replaceAll('\\|', '|').split('`, `')])), provedForms)
    for (const [, , , sql] of rows) assert.deepEqual((await query(sql)).plan.unproved, nothing, sql)
  })

  await t.test('any other form runs and is named, and so is each object that it takes whole', async () => {
    for (const [sql, named] of Object.entries({
      'SELECT hash(id) AS h, qty::FLOAT AS f FROM orders': 'hash,::FLOAT;',
      'SELECT id FROM orders SEMI JOIN (VALUES (1)) v(id) USING (id)': 'SEMI JOIN;',
      'SELECT coalesce(props) AS p FROM orders': ';props',
      "SELECT (SELECT props ->> 'a') AS a FROM orders": 'a subquery in an expression,SELECT without FROM;props',
      "SELECT list_transform(items, lambda props: props ->> 'sku') AS a FROM orders": ';items',
      'SELECT props AS key, id FROM orders': ';props',
      'SELECT unnest(items, recursive := true) FROM orders': ';items',
      'SELECT v.*, created FROM orders, (VALUES (1)) v(one)': ';',
      'SELECT v.*, props FROM orders, (VALUES (1)) v(one)': ';props',
      'SELECT created FROM orders UNION ALL SELECT props.seen FROM orders': ';',
    })) {
      const { plan, run } = await query(sql)
      assert.equal(
        `${plan.unproved.constructs.join()};${plan.sources[0].wholes?.map(({ path }) => path.join('.')).join() ?? ''}`,
        named,
        sql,
      )
      assert.notEqual((await run()).values.length, 0, sql)
    }
  })

  await t.test('columns keep their names over texts, and the plan is stored in one form', async () => {
    for (const [sql, names] of Object.entries({
      "SELECT id, props ->> 'page', props -> 'page' FROM orders": ['id', "(props ->> 'page')", "(props -> 'page')"],
      'SELECT unnest(tags) FROM orders': ['unnest(tags)'],
      'SELECT item.n, tag FROM orders, unnest(items) u(item), unnest(tags) v(tag)': ['n', 'tag'],
      'SELECT id, item.sku, item.n + 1 AS n FROM orders, unnest(items) AS item': ['id', 'sku', 'n'],
      'SELECT u.* FROM orders, unnest(tags) WITH ORDINALITY u(tag)': ['tag', 'ordinality'],
    })) {
      const { plan, run } = await query(sql)
      assert.deepEqual([plan.unproved, Object.keys(JSON.parse((await run()).values[0]))], [nothing, names], sql)
      assert.deepEqual([planOf({ plan: planText(plan) }), planText(plan).split('"statement":').length - 1], [plan, 1])
    }
  })

  await t.test('elements keep their text, a star names what it leaves out of them, and a bad list fails alone', async () => {
    const { run } = await query('SELECT item.* EXCLUDE (sku) FROM orders, unnest(items) u(item)')
    const lists = ['[ {"n":1.10,"off":1} , {"due":1e400,"off":2} ]', '{"n":1}', '[{"n":"\\\u0002"}]', '[{"n":"\xff"}]', '[1']
    const { values, failed, notes } = await run([...lists.map(list => Buffer.from(`{"items":${list}}`, 'latin1')), null])
    assert.deepEqual(values, ['{"n":1.10,"due":null}', '{"n":null,"due":1e400}', '{"n":"\ufffd","due":null}'])
    assert.deepEqual([failed, notes.leftOut, notes.fields], [['1 type items', '2 unreadable', '4 unreadable'], 1, ['items.off']])
  })

  await t.test('a record that is older than the query keeps its symbol, and gets the defaults of added fields', async () => {
    const versionOf = (symbols: string[], ...more: object[]) => {
      const fields = [{ name: 'status', type: { type: 'enum', name: 'Status', symbols, default: 'NEW' } }, ...more]
      return register('AVRO', JSON.stringify({ type: 'record', name: 'Order', fields }))
    }
    const [older, newer] = [versionOf(['NEW', 'HELD']), versionOf(['NEW'], { name: 'qty', type: 'int', default: 1 })]
    const { run } = await query('SELECT status, qty FROM orders', Buffer.from([...newer, 0, 0]))
    assert.deepEqual((await run([Buffer.from([...older, 2])])).values, ['{"status":"HELD","qty":1}'])
  })
})
