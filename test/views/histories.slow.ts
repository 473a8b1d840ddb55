/**
 * Compares views with a computation in JavaScript, through late records, corrections, new fields, an erasure and kill -9 on three brokers.
 * `SEEDS` runs more histories. Most of its time is the erasure's waiting.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { realEnv } from '../../src/runtime/real-env.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import { apiAt } from '../admin/support.ts'
import { objectsWith } from '../erase/search.ts'
import { freshStore, patiently, removeStore, startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { DeltaReader, noDeltaReaders } from '../support/delta-reader.ts'
import { seededRandom } from '../support/env.ts'
import { seedRange } from '../support/seeds.ts'
import { rowsOf, send } from './support.ts'

type Order = { id: number; day: string; total: number; note: string; coupon?: number }
type Payment = { id: number; order_id: number; amount: number }

const SECRET = 'a-secret@example.org'
const ROUNDS = 4
const sum = (numbers: number[]) => numbers.reduce((a, b) => a + b, 0)
const sorted = (rows: unknown[][]) => rows.map(row => JSON.stringify(row)).sort()

/** Each view with its interval, the columns that are compared, and their rows. */
function viewsOf(orders: Order[], payments: Payment[]) {
  const latest = [...new Map(orders.map(order => [order.id, order])).values()]
  const paid = latest.map(({ id, total }) => [id, total - sum(payments.filter(one => one.order_id === id).map(({ amount }) => amount))])
  const hasCoupons = orders.some(({ coupon }) => coupon !== undefined)
  return [
    {
      name: 'revenue',
      everyMs: 2000,
      sql: 'SELECT day::VARCHAR AS day, sum(total) AS total FROM orders GROUP BY ALL',
      columns: 'day, total',
      rows: Array.from(
        Map.groupBy(orders, ({ day }) => day),
        ([day, all]) => [day, sum(all.map(({ total }) => total))],
      ),
    },
    {
      name: 'latest',
      everyMs: 2000,
      sql: 'FROM current.orders',
      columns: hasCoupons ? 'id, total, note, coupon' : 'id, total, note',
      rows: latest.map(({ id, total, note, coupon = null }) => [id, total, note, ...(hasCoupons ? [coupon] : [])]),
    },
    { name: 'paid', sql: 'SELECT order_id AS id, sum(amount) AS amount FROM payments GROUP BY ALL', columns: null, rows: [] },
    {
      name: 'due',
      everyMs: 2000,
      sql: 'SELECT id, total - coalesce(amount, 0) AS due, note FROM views.latest LEFT JOIN views.paid USING (id)',
      columns: 'id, due',
      rows: paid,
    },
    {
      name: 'ledger',
      everyMs: 1000,
      sql: 'SELECT id, amount FROM payments',
      columns: 'id, amount',
      rows: payments.map(({ id, amount }) => [id, amount]),
    },
  ]
}

for (const seed of seedRange(1))
  test(`views equal an independent computation, with FUZZ_SEED=${seed}`, { skip: noDeltaReaders }, async t => {
    const random = seededRandom(seed)
    const below = (count: number) => Math.floor(random() * count)
    const url = await freshStore()
    const start = (id: number) => startTestBroker({ store: url, args: ['--node-id', `${id}`, '--sql-timeout-ms', '150000'] })
    const brokers: TestBroker[] = []
    const [store, reader] = [await openStore(url, realEnv), new DeltaReader()]
    t.after(async () => {
      await Promise.all([reader.close(), store.close(), ...brokers.map(broker => broker.kill())])
      await removeStore(url)
    })
    for (const id of [0, 1, 2]) brokers.push(await start(id))
    const api = (id = below(3)) => apiAt(brokers[id].http)
    const tableOf = (name: string, columns: string) => reader.query('deltalake', `${url}/views/${name}`, `SELECT ${columns} FROM {}`)

    let orders: Order[] = []
    const payments: Payment[] = []
    /** The numbers of payments that a whole result can have. */
    const wholes = new Set<number>()
    const feed = async (round: number, more: Order[] = []) => {
      // Ids repeat, which corrects an order, and days are in no order.
      const newOrders = Array.from({ length: 20 }, () => ({
        id: below(50),
        day: `2026-03-0${1 + below(9)}`,
        total: below(100),
        note: 'none',
        ...(round >= 2 && { coupon: below(10) }),
      }))
      const newPayments = Array.from({ length: 1 + below(20) }, (_, at) => ({
        id: payments.length + at,
        order_id: below(50),
        amount: below(30),
      }))
      orders.push(...newOrders, ...more)
      wholes.add(payments.push(...newPayments))
      await send(api(), 'orders', [...newOrders, ...more])
      await send(api(), 'payments', newPayments)
    }
    const compare = async () => {
      for (const { name, columns, rows } of viewsOf(orders, payments)) {
        if (columns === null) continue
        const [asked, expected] = [api(), sorted(rows)]
        const equals = async (reading: Promise<unknown[][]>) => isDeepStrictEqual(await reading.then(sorted, () => null), expected)
        await patiently(`the table of ${name}`, () => equals(tableOf(name, columns)), 300_000)
        await patiently(`views.${name}`, () => equals(rowsOf(asked, `SELECT ${columns} FROM views.${name}`)), 300_000)
      }
    }

    for (const name of ['orders', 'payments']) await api(0).call('POST /topics', { name, partitions: name === 'orders' ? 3 : 1 })
    await feed(0, [{ id: 1000, day: '2026-03-01', total: 1000, note: SECRET }])
    for (const { name, sql, everyMs } of viewsOf([], [])) await api(0).call('POST /views', { name, sql, everyMs })
    const copies = async () => new Set((await objectsWith(store, SECRET)).map(key => key.split('/').slice(0, 2).join('/')))
    assert.ok((await copies()).isSupersetOf(new Set(['views/latest', 'views/due'])))
    // Only an earlier version of this view has read the topic.
    await api(0).call('POST /views', { name: 'former', sql: 'SELECT note FROM orders', everyMs: 86_400_000 })
    await api(0).call('PATCH /views/:view', { view: 'former', sql: 'SELECT 1 AS one' })
    // This one fails from now on, so it cannot replace its rows.
    await api(0).call('POST /views', {
      name: 'broken',
      sql: `SELECT note FROM orders QUALIFY count(*) OVER () < 30 OR error('too many')`,
      everyMs: 86_400_000,
    })
    await feed(0)

    let isWatching = true
    const watching = (async () => {
      for (let seen = 0; isWatching; await sleep(300)) {
        const ids = (await tableOf('ledger', 'id')).flat()
        assert.ok(wholes.has(ids.length) && new Set(ids).size === ids.length, `${ids.length} rows are no whole result`)
        assert.ok(ids.length >= seen, 'an older result has replaced a newer one')
        seen = ids.length
      }
    })()
    watching.catch(() => undefined)
    t.after(() => (isWatching = false))

    const erasure = await api().call('POST /topics/:topic/erasures', { topic: 'orders', keys: ['1000'] })
    orders = orders.filter(({ id }) => id !== 1000)
    for (let round = 1; round < ROUNDS; round++) {
      await feed(round)
      await sleep(below(2500))
      const { duties } = await api().call('GET /duties', {})
      const victim = (round % 2 === 1 ? duties.find(({ kind }) => kind === 'view')?.brokerId : undefined) ?? below(3)
      await brokers[victim].kill()
      // The first time, another broker takes over before it is back.
      const survivor = api((victim + 1) % 3)
      if (round === 1)
        await patiently('the failover', async () => (await survivor.call('GET /duties', {})).duties.some(({ kind }) => kind === 'view'))
      brokers[victim] = await start(victim)
      await patiently('the topics', () => rowsOf(api(victim), 'SELECT count(*) FROM orders, payments').catch(() => null))
      await compare()
    }

    const hasReceipt = async () =>
      (await api(0).call('GET /topics/:topic/erasures/:id', { topic: 'orders', id: erasure.id })).endedAt !== null
    await patiently('the receipt', hasReceipt, 600_000)
    assert.deepEqual(await copies(), new Set())
    assert.equal((await api().call('GET /views/:view', { view: 'broken' })).state, 'failing')
    await feed(ROUNDS)
    await compare()
    isWatching = false
    await watching
  })
