/** Release 0.9.0 has left old rows in other columns when a union of Avro changed, and its derived topics read them there. These stop. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { consumed, send } from '../../derive/support.ts'
import { framed } from '../../schemas/columns/support.ts'
import { record } from '../../storage/values/layouts/support.ts'
import { auto } from '../scene.ts'
import type { Scene } from '../scene.ts'
import type { Site } from '../site.ts'

const only = { since: '0.9.0', until: '0.9.0' }

async function createSource({ side, registry }: Site, topic: string, compatibility: string): Promise<void> {
  await side.create(topic, 1, auto)
  await registry.ok(`PUT /config/${topic}-value`, { compatibility })
}

async function sendAvro({ api, registry }: Site, topic: string, fields: object, ...parts: number[][]): Promise<void> {
  const { id } = await registry.register(`${topic}-value`, JSON.stringify(record('Event', fields)))
  await send(api, topic, [framed(id, ...parts)])
}

const [a, b] = [record('A', { x: 'int' }), record('B', { y: 'int' })]
const [card, cash] = [record('Card', { till: 'int' }), record('Cash', { coins: 'int' })]
const [paid, refunded] = [record('Paid', { amount: 'int' }), record('Refunded', { code: 'int' })]
const mapOf = (values: unknown) => ({ type: 'map', values })
const wide = { d: ['null', a, b], m: mapOf(['null', 'A', 'B']), n: ['int', 'long'], payment: ['null', card], event: [paid] }
const narrow = { ...wide, d: ['null', a], m: mapOf(['null', 'A']), n: 'long', event: [paid, refunded] }
const restored = { ...wide, payment: ['null', card, cash], event: narrow.event }

/** Sends a record with d.x = 1, m.k.x = 2, n = 3, payment.till = 4 and event.amount = 5. */
const sendEvent = (site: Site, topic: string, fields: object): Promise<void> =>
  sendAvro(site, topic, fields, [2, 2], [2, 2, 107, 2, 4, 0], fields === narrow ? [6] : [0, 6], [2, 8], [0, 10])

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

async function expectBranchesInTable(site: Site): Promise<void> {
  const select = (items: string) => site.sql(`SELECT ${items} FROM events ORDER BY "offset"`)
  await select('*')
  const expected = {
    'd.A.x': [[1, null, 1], /"d"."A"."x" of events is in "d"."x"/],
    'd.x': [[null, 1, null], /"d"."x" of events is in "d"."A"."x"/],
    "m['k'].x": [[null, 2, null], /"m"."x" of events is in "m"."A"."x"/],
    "m['k'].A.x": [[2, null, 2], /"m"."A"."x" of events is in "m"."x"/],
    'n_struct.int': [[3, null, 3], /"n_struct"."int" of events is in "n"/],
    n: [[null, 3, null], /n is not always a number|"n" of events is in "n_struct"/],
    'event.Paid.Paid.amount': [[null, null, null], /is in "event"."Paid"."amount"/],
    'coalesce(d.x, d.A.x)': [[1, 1, 1], /^$/],
    'event.Paid.amount': [[5, 5, 5], /^$/],
    'payment.till': [[4, 4, 4], /^$/],
  } as const
  for (const [item, [values, warning]] of Object.entries(expected)) {
    const found = await select(`(${item})::INT`)
    assert.deepEqual(found.rows.flat(), values, item)
    assert.match(found.warning, warning)
  }
  assert.equal((await select('event')).warning, '')
  const { columnFlaws } = await site.api.call('GET /topics/:topic/table', { topic: 'events' })
  assert.deepEqual(
    columnFlaws.map(flaw => /"(\w+)" have a different type/.exec(flaw)?.[1]),
    ['d', 'm', 'n'],
  )
  // SQL still warns after another program has rewritten the files.
  await site.reader.ask({ op: 'zorder', table: join(site.broker.store, 'topics', 'events'), columns: ['offset'] })
  assert.match((await select('d.x')).warning, /"d"."x" of events is in "d"."A"."x"/)
}

/** The notes have the values that 0.9.0 gives each query for `wide`, `narrow`, `wide` and `restored`, from a twin of the source. */
export const narrowedUnions: Scene<Record<string, unknown[]>> = {
  name: 'a union that has lost a branch',
  ...only,
  async write({ main }) {
    const queries = Object.entries({ ...running, plain })
    for (const source of ['events', 'twin']) {
      await createSource(main, source, 'NONE')
      for (const fields of [wide, narrow]) await sendEvent(main, source, fields)
      await main.sql(`SELECT * FROM ${source}`)
      for (const [name, sql] of queries) await main.derive(`${source}_${name}`, sql.replace('FROM events', `FROM ${source}`))
      for (const [name] of queries) assert.equal((await main.derived(`${source}_${name}`)).length, 1, name)
    }
    for (const fields of [wide, restored]) await sendEvent(main, 'twin', fields)
    const notes: Record<string, unknown[]> = {}
    for (const [name] of queries) notes[name] = await main.derived(`twin_${name}`)
    await main.side.admin.deleteTopics({ topics: queries.map(([name]) => `twin_${name}`) })
    return notes
  },
  async goOn({ main }, notes) {
    await sendEvent(main, 'events', wide)
    await expectBranchesInTable(main)

    // A query that names a former branch is refused. Any other gets all records in the form of the newest schema.
    for (const [name, sql] of Object.entries({ ...ofBranches, path }))
      await assert.rejects(
        main.derive(`new_${name}`, sql),
        { message: /names a branch of a union/, hint: /d\.x for d\.A\.x|d for d\.A/ },
        name,
      )
    for (const name of Object.keys(running)) assert.deepEqual(await consumed(main.broker, `events_${name}`), notes[name]!.slice(0, 1), name)
    await main.command('derive alter events_plain')
    await sendEvent(main, 'events', restored)
    assert.deepEqual(await main.derived('events_plain'), Array(3).fill(notes['plain']![0]))
  },
}

const versions = [
  { event: [paid], payment: ['null', card], placed: record('Placed', {}) },
  {
    event: [paid, refunded],
    payment: ['null', card, cash],
    placed: { type: 'record', name: 'Placed', fields: [{ name: 'shop', type: 'int', default: 7 }] },
  },
]

/** Sends a sale that is paid by card. */
const sell = (site: Site, version: number): Promise<void> =>
  sendAvro(site, 'sales', versions[version]!, [0, 20, 2, 2], version === 0 ? [] : [2])
const sums = (site: Site) => site.sql('SELECT sum(event.Paid.amount)::INT, sum(placed.shop)::INT FROM sales')

export const misplacedRows: Scene<null> = {
  name: 'misplaced rows get their columns, and derived topics on them go on',
  ...only,
  async write({ main }) {
    await createSource(main, 'sales', 'BACKWARD')
    await sell(main, 0)
    await main.derive('cards', 'SELECT payment.till FROM sales WHERE payment.till = 1')
    await sell(main, 1)
    assert.deepEqual([(await sums(main)).rows, (await main.derived('cards')).length], [[[10, 1]], 1])
    return null
  },
  async goOn({ main }) {
    assert.deepEqual(await sums(main), { rows: [[20, 8]], warning: '' })
    await main.expectTable('topics/sales', 'SELECT count(value) FROM {}', [[0]])
    await sell(main, 1)
    await sell(main, 0)
    assert.deepEqual([await sums(main), (await main.derived('cards')).length], [{ rows: [[40, 16]], warning: '' }, 3])
  },
}

const tip = record('Tip', { amount: 'int' })
const before = { b: ['int', 'string'], n: ['int', 'long'], payment: [card, cash], event: [paid], one: ['int'], tip: [tip] }
const after = { b: 'int', n: 'long', payment: card, event: [paid, refunded], one: ['int', 'string'], tip }
const sendBefore = (site: Site): Promise<void> => sendAvro(site, 'bills', before, [2, 2, 115], [0, 2], [0, 4], [0, 20], [0, 6], [0, 8])
const onBills = {
  filtered: 'SELECT event.Paid.Paid.amount FROM bills WHERE event.Paid.Paid.amount > 5',
  both: 'SELECT event.Paid.amount + 0 AS a, event.Paid.Paid.amount + 0 AS b, payment.till + 0 AS c, payment.Card.till + 0 AS d FROM bills',
  alone: 'SELECT tip.Tip.amount + 0 AS n FROM bills',
  scalar: 'SELECT one.int_struct.int + 0 AS n FROM bills',
}

async function expectFirstBill(site: Site): Promise<void> {
  await site.sql('SELECT * FROM bills')
  const merged = ['n, n_struct.int', 'payment.till, payment.Card.till', 'tip.amount, tip.Tip.amount'].map(pair => `coalesce(${pair})::INT`)
  assert.deepEqual((await site.sql(`SELECT b_struct.string, ${merged.join()} FROM bills ORDER BY "offset"`)).rows[0], ['s', 1, 2, 4])
}

export const changedUnions: Scene<Record<string, unknown[]>> = {
  name: 'the columns of changed unions stay, and derived topics on them keep their results',
  ...only,
  async write({ main }) {
    await createSource(main, 'bills', 'NONE')
    await sendBefore(main)
    await sendAvro(main, 'bills', after, [2, 2, 2], [0, 2], [0, 2], [2])
    await expectFirstBill(main)
    const notes: Record<string, unknown[]> = {}
    for (const [name, sql] of Object.entries(onBills)) {
      await main.derive(`bills_${name}`, sql)
      notes[name] = await main.derived(`bills_${name}`)
    }
    return notes
  },
  async goOn({ main }, notes) {
    await sendBefore(main)
    await expectFirstBill(main)
    for (const [name, values] of Object.entries(notes)) assert.deepEqual(await consumed(main.broker, `bills_${name}`), values, name)
    await assert.rejects(main.derive('doubled', onBills.filtered), { hint: /event\.Paid for event\.Paid\.Paid/ })
    await main.derive('whole', 'SELECT event.Paid.amount + 0 AS n, one.int + 0 AS m, hash(event, one) > 0 AS h FROM bills')
    assert.equal((await main.derived('whole'))[0], '{"n":10,"m":3,"h":true}')
  },
}
