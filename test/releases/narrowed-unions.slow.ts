/** A union of Avro loses a branch. Release 0.9.0 has left the older rows in the columns of the branches, where its queries read them. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { caughtUp, send } from '../derive/support.ts'
import { framed } from '../schemas/columns/support.ts'
import { record } from '../storage/values/layouts/support.ts'
import { patiently } from '../support/broker.ts'
import { noDeltaReaders } from '../support/delta-reader.ts'
import { eventsOn, release } from './events.ts'
import { onlyFor } from './releases.ts'

const [a, b] = [record('A', { x: 'int' }), record('B', { y: 'int' })]
const [card, cash, paid] = [record('Card', { till: 'int' }), record('Cash', { coins: 'int' }), record('Paid', { amount: 'int' })]
const mapOf = (values: unknown) => ({ type: 'map', values })
const wide = { d: ['null', a, b], m: mapOf(['null', 'A', 'B']), n: ['int', 'long'], payment: ['null', card], event: [paid] }
const narrow = { ...wide, d: ['null', a], m: mapOf(['null', 'A']), n: 'long', event: [paid, record('Refunded', { code: 'int' })] }
const restored = { ...wide, payment: ['null', card, cash], event: narrow.event }

/** Each has a row for the records of `wide` and `restored`. */
const ofBranches = {
  named: 'SELECT d.A.x FROM events WHERE d.A.x = 1',
  copied: 'SELECT d.A.x FROM events WHERE "offset" <> 1',
  other: 'SELECT d.B.y FROM events WHERE n_struct.int = 3',
  cast: "SELECT d.A.x::VARCHAR AS x FROM events WHERE d.A.x::VARCHAR = '1'",
  mapped: "SELECT m['k'].A.x AS x FROM events WHERE m['k'].A.x = 2",
  whole: 'SELECT d, hash(d) > 0 AS h FROM events WHERE d.A.x = 1 OR d.x = 0',
  card: 'SELECT payment.till FROM events WHERE d.A.x = 1 OR payment.till = 0',
}
const path = "SELECT d ->> '$.A.x' AS x FROM events WHERE (d ->> '$.A.x') = '1'"
const running = { ...ofBranches, path, star: 'SELECT * EXCLUDE (payment, event) FROM events WHERE "offset" <> 1' }
const plain = 'SELECT d.x, n FROM events WHERE d.x = 1'

test('a union that has lost a branch', onlyFor(release.commit), async t => {
  const { store, api, restartWith, register, derive, valuesOf } = await eventsOn(t, 'release', 'NONE')
  /** Sends a record with d.x = 1, m.k.x = 2, n = 3, payment.till = 4 and event.amount = 5. */
  const produce = async (fields: object) => {
    const id = await register(fields)
    await send(api(), 'events', [framed(id, [2, 2], [2, 2, 107, 2, 4, 0], fields === narrow ? [6] : [0, 6], [2, 8], [0, 10])])
  }
  const select = (items: string) =>
    patiently('the end of the backfill', async () => {
      const { rows, warnings } = await api().call('POST /sql', { sql: `SELECT ${items} FROM events ORDER BY "offset"` })
      return warnings.some(warning => warning.includes('backfill')) ? null : { values: rows.flat(), warning: warnings.join() }
    })

  await produce(wide)
  await produce(narrow)
  await select('*')
  const rows = new Map<string, string>()
  for (const [name, sql] of Object.entries({ ...running, plain })) {
    await derive(name, sql)
    const values = await valuesOf(name)
    assert.equal(values.length, 1, name)
    rows.set(name, values[0])
  }

  await restartWith('current')
  await produce(wide)

  await t.test('the table keeps the values of the branches, and SQL says where the other rows are', async () => {
    await select('*')
    const expected = {
      'd.A.x': [[1, null, 1], /"d"."A"."x": 1 row in "d"."x"/],
      'd.x': [[null, 1, null], /"d"."x": 2 rows in "d"."A"."x"/],
      "m['k'].x": [[null, 2, null], /"m"."x": 2 rows in "m"."A"."x"/],
      'n_struct.int': [[3, null, 3], /"n_struct"."int": 1 row in "n"/],
      n: [[null, 3, null], /\("n": 2 rows in "n_struct"\)/],
      'event.Paid.Paid.amount': [[null, null, null], /3 rows in "event"."Paid"."amount"/],
      'coalesce(d.x, d.A.x)': [[1, 1, 1], /^$/],
      'event.Paid.amount': [[5, 5, 5], /^$/],
      'payment.till': [[4, 4, 4], /^$/],
    } as const
    for (const [item, [values, warning]] of Object.entries(expected)) {
      const found = await select(`(${item})::INT`)
      assert.deepEqual(found.values, values, item)
      assert.match(found.warning, warning, item)
    }
    assert.equal((await select('event')).warning, '')
    const { columnFlaws } = await api().call('GET /topics/:topic/table', { topic: 'events' })
    const fields = columnFlaws.map(flaw => /^some values of "(\w+)" have a different type/.exec(flaw)?.[1])
    assert.deepEqual(fields, ['d', 'm', 'n'])
  })

  await t.test('SQL still warns after another program has rewritten the files', { skip: noDeltaReaders }, async () => {
    const program = "import deltalake, sys; deltalake.DeltaTable(sys.argv[1]).optimize.z_order(['offset'])"
    execFileSync(process.env['BAYOU_PYTHON']!, ['-c', program, `${store}/topics/events`])
    assert.match((await select('d.x')).warning, /"d"."x": 2 rows in "d"."A"."x"/)
  })

  await t.test('a new query reads the form that it names', async () => {
    assert.doesNotMatch(await derive('new_plain', plain), /union/)
    assert.deepEqual(await valuesOf('new_plain'), Array(3).fill(rows.get('plain')))
    assert.match(await derive('new_path', path), /JSON paths/)
    for (const [name, sql] of Object.entries(ofBranches)) {
      assert.match(await derive(`new_${name}`, sql), /names a column of an older union/, name)
      assert.deepEqual(await valuesOf(`new_${name}`), Array(2).fill(rows.get(name)), name)
    }
  })

  for (const name of Object.keys(running))
    await t.test(`${name} keeps its rows`, async () => assert.deepEqual(await valuesOf(name), Array(2).fill(rows.get(name))))
  await produce(restored)
  await t.test('a query of 0.9.0 that reads no branch follows a newer schema', async () =>
    assert.deepEqual(await valuesOf('plain'), Array(2).fill(rows.get('plain'))),
  )

  const before = [await valuesOf('new_plain'), await valuesOf('new_named')]
  for (const name of Object.keys(running)) await caughtUp(api(), name)

  await restartWith('release')
  await produce(restored)
  await t.test('a union that gains a type is merged beside one that is restored', async () =>
    assert.deepEqual((await valuesOf('card')).slice(2), ['{"till":4}', '{"till":null}']),
  )
  for (const name of Object.keys(running).filter(one => one !== 'card')) {
    await t.test(`${name} has the row that 0.9.0 gives it when the union is restored`, async () => {
      const values = await valuesOf(name)
      assert.deepEqual([values.length, values[2]], [4, values[3]])
    })
  }
  await t.test('0.9.0 runs the new plans', async () => {
    await produce(narrow)
    await produce(wide)
    assert.deepEqual(await valuesOf('new_plain'), [...before[0], rows.get('plain')])
    assert.deepEqual(await valuesOf('new_named'), [...before[1], rows.get('named'), rows.get('named')])
  })
})

test('a new query is warned of paths into the elements of a list whose union has lost a branch', onlyFor(release.commit), async t => {
  const { api, register, derive } = await eventsOn(t, 'current', 'NONE')
  for (const [items, list] of [
    [
      [a, b],
      [2, 0, 2, 0],
    ],
    [a, [2, 2, 0]],
  ]) {
    const id = await register({ d: { type: 'array', items } })
    await send(api(), 'events', [framed(id, list)])
  }
  await api().call('POST /sql', { sql: 'SELECT count(*) FROM events' })
  assert.match(await derive('paths', "SELECT e ->> '$.A.x' AS x FROM events, unnest(d) t(e)"), /JSON paths/)
  assert.doesNotMatch(await derive('lengths', 'SELECT len(d) AS n FROM events'), /union/)
})
