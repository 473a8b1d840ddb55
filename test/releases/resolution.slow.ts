/** Release 0.9.0 has put old rows into other columns after some compatible changes. A backfill corrects them, and a rollback still works. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { send } from '../derive/support.ts'
import { TopicClient } from '../readers/support.ts'
import { framed } from '../schemas/columns/support.ts'
import { record } from '../storage/values/layouts/support.ts'
import { patiently } from '../support/broker.ts'
import { eventsOn, release } from './events.ts'
import { onlyFor } from './releases.ts'

const [paid, card] = [record('Paid', { amount: 'int' }), record('Card', { till: 'int' })]
const versions = [
  { event: [paid], payment: ['null', card], placed: record('Placed', {}) },
  {
    event: [paid, record('Refunded', { code: 'int' })],
    payment: ['null', card, record('Cash', { coins: 'int' })],
    placed: { type: 'record', name: 'Placed', fields: [{ name: 'shop', type: 'int', default: 7 }] },
  },
]

test('misplaced rows of 0.9.0 get their columns, and its derived topics go on', onlyFor(release.commit), async t => {
  const { api, broker, restartWith, register, derive, valuesOf } = await eventsOn(t, 'release')
  const sent: Buffer[] = []
  /** Sends an event that is paid by card. */
  const produce = async (version: number) => {
    sent.push(framed(await register(versions[version]), [0, 20, 2, 2], version === 0 ? [] : [2]))
    await send(api(), 'events', sent.slice(-1))
  }
  const sums = () =>
    patiently('the end of the backfill', async () => {
      const sql = 'SELECT sum(event.Paid.amount)::INT, sum(placed.shop)::INT FROM events'
      const { rows, warnings } = await api().call('POST /sql', { sql })
      return warnings.some(warning => warning.includes('backfill')) ? null : { sums: rows[0], warnings }
    })
  const cards = async () => (await valuesOf('cards')).length

  await produce(0)
  await derive('cards', 'SELECT payment.till FROM events WHERE payment.till = 1')
  await produce(1)
  assert.deepEqual([(await sums()).sums, await cards()], [[10, 1], 1])

  await restartWith('current')
  assert.deepEqual(await sums(), { sums: [20, 8], warnings: [] })
  assert.deepEqual((await api().call('POST /sql', { sql: 'SELECT count(value)::INT FROM events' })).rows, [[0]])
  await produce(1)
  await produce(0)
  assert.deepEqual([await sums(), await cards()], [{ sums: [40, 16], warnings: [] }, 3])

  await restartWith('release')
  await produce(0)
  await sums()
  assert.equal(await cards(), 4)
  const client = await TopicClient.connect(broker())
  t.after(() => client.close())
  assert.deepEqual(
    (await client.consume('events', 0)).records.map(({ value }) => value),
    sent.map(value => value.toString('base64')),
  )
})

test(
  'the columns that 0.9.0 gave to changed unions stay, and derived topics on them keep their results',
  onlyFor(release.commit),
  async t => {
    const { api, restartWith, register, derive, valuesOf } = await eventsOn(t, 'release', 'NONE')
    const first = async (sql: string) => {
      await patiently('the end of the backfill', async () => {
        const { warnings } = await api().call('POST /sql', { sql: 'SELECT * FROM events' })
        return warnings.some(warning => warning.includes('backfill')) ? null : true
      })
      return (await api().call('POST /sql', { sql: `${sql} FROM events ORDER BY "offset"` })).rows[0]
    }
    const columns =
      'SELECT b_struct.string, coalesce(n, n_struct.int)::INT, coalesce(payment.till, payment.Card.till)::INT, coalesce(tip.amount, tip.Tip.amount)::INT'
    const [cash, refunded, tip] = [record('Cash', { coins: 'int' }), record('Refunded', { code: 'int' }), record('Tip', { amount: 'int' })]

    const oldId = await register({
      b: ['int', 'string'],
      n: ['int', 'long'],
      payment: [card, cash],
      event: [paid],
      one: ['int'],
      tip: [tip],
    })
    const newId = await register({ b: 'int', n: 'long', payment: card, event: [paid, refunded], one: ['int', 'string'], tip: tip })
    const old = framed(oldId, [2, 2, 115], [0, 2], [0, 4], [0, 20], [0, 6], [0, 8])
    await send(api(), 'events', [old, framed(newId, [2, 2, 2], [0, 2], [0, 2], [2])])
    assert.deepEqual(await first(columns), ['s', 1, 2, 4])
    const queries = {
      filtered: 'SELECT event.Paid.Paid.amount FROM events WHERE event.Paid.Paid.amount > 5',
      both: 'SELECT event.Paid.amount + 0 AS a, event.Paid.Paid.amount + 0 AS b, payment.till + 0 AS c, payment.Card.till + 0 AS d FROM events',
      alone: 'SELECT tip.Tip.amount + 0 AS n FROM events',
      scalar: 'SELECT one.int_struct.int + 0 AS n FROM events',
    }
    for (const [name, sql] of Object.entries(queries)) await derive(name, sql)
    const before = await Promise.all(Object.keys(queries).map(valuesOf))

    await restartWith('current')
    await send(api(), 'events', [old])
    await t.test('the table', async () => assert.deepEqual(await first(columns), ['s', 1, 2, 4]))
    for (const [at, name] of Object.keys(queries).entries())
      await t.test(name, async () => assert.deepEqual(await valuesOf(name), [...before[at], before[at][0]]))
    await t.test('a new query on the whole union gets the right branch', async () => {
      await derive('whole', 'SELECT event.Paid.amount + 0 AS n, one.int + 0 AS m, hash(event, one) > 0 AS h FROM events')
      assert.equal((await valuesOf('whole'))[0], '{"n":10,"m":3,"h":true}')
    })
  },
)
