/** Derived topics go on exactly once with the queries that a release has stored. Those whose results could change wait for `alter`. */
import assert from 'node:assert/strict'
import { create, send } from '../../derive/support.ts'
import { framed } from '../../schemas/columns/support.ts'
import { isSince } from '../releases.ts'
import type { Release } from '../releases.ts'
import { PAYMENTS, auto, payment } from '../scene.ts'
import type { Scene } from '../scene.ts'
import type { Site } from '../site.ts'

const ofUnions = [
  ...'card cast copied mapped named other path plain star whole'.split(' ').map(name => `events_${name}`),
  ...'alone both filtered scalar'.split(' ').map(name => `bills_${name}`),
]
/** By release: the derived topics that the upgrade stops. */
const stoppedTopics: Record<string, string[]> = { '0.4.0': ['large'], '0.7.0': ['orders_1', 'orders_2'], '0.9.0': ofUnions }

export const stoppedAfter = ({ name }: Release): string[] => (stoppedTopics[name] ?? []).toSorted()

const pay = (site: Site, turn: number): Promise<number> =>
  site.side.send('transfers', payment(`large-${turn}`, 10 + turn, { note: 'x' }), payment(`small-${turn}`, 1, { note: 'x' }))

export const filter: Scene<null> = {
  name: 'a derived topic and its table',
  since: '0.4.0',
  async write({ main }) {
    await main.side.create('transfers', 1, auto)
    await pay(main, 0)
    await main.derive('large', 'SELECT key, * EXCLUDE (note) FROM transfers WHERE amount > 5')
    await main.expectTable('topics/large', PAYMENTS, [['large-0', 10]])
    return null
  },
  async goOn({ main, release }) {
    await pay(main, 1)
    if (stoppedAfter(release).includes('large'))
      await main.api.call('PATCH /derived-topics/:topic', {
        topic: 'large',
        sql: 'SELECT key, * EXCLUDE (note) FROM transfers WHERE amount > 5',
      })
    const rows = Object.entries({ 'large-0': 10, 'large-1': 11 })
    await main.expectTable('topics/large', PAYMENTS, rows)
    assert.deepEqual(
      await main.derived('large'),
      rows.map(([name, amount]) => JSON.stringify({ name, amount })),
    )
  },
}

/** Each query has its row, and the first release that takes it. The last one may also have the first release that refuses it. */
type Queries = readonly (readonly [since: string, sql: string, row: object, refusedSince?: string])[]

/** A source with one message, which is sent again after the upgrade. The notes are the number of queries. */
function plansOn(source: string, queries: Queries, messageOf: (site: Site) => Promise<unknown>): Scene<number> {
  const expectRows = async (site: Site, count: number, times: number): Promise<void> => {
    for (const [at, [, sql, row]] of queries.slice(0, count).entries())
      assert.deepEqual(await site.derived(`${source}_${at}`), Array(times).fill(JSON.stringify(row)), sql)
  }
  return {
    name: `plans on ${source}`,
    since: queries[0]![0],
    async write({ main, release }) {
      await create(main.api, source, [await messageOf(main)])
      const known = queries.filter(([since, , , refused]) => isSince(release, since) && !(refused && isSince(release, refused)))
      for (const [at, [, sql]] of known.entries()) await main.derive(`${source}_${at}`, sql)
      await expectRows(main, known.length, 1)
      return known.length
    },
    async goOn({ main, release }, count) {
      await send(main.api, source, [await messageOf(main)])
      for (const name of stoppedAfter(release).filter(one => one.startsWith(source))) await main.command(`derive alter ${name}`)
      await expectRows(main, count, 2)
    },
  }
}

const who = { name: 'ann', age: 3 }
const order = { id: 1, seen: '2026-03-01T00:30:00+09:00', who, items: [{ sku: 'a', parts: [{ code: 'p', n: 1 }] }] }

/** Release 0.7.0 stored each plan in three forms. */
export const jsonPlans = plansOn(
  'orders',
  [
    [
      '0.7.0',
      'SELECT upper(who.name) AS name, len(items) AS size, later::INT AS later FROM orders WHERE id > 0',
      { name: 'ANN', size: 1, later: null },
    ],
    [
      '0.7.0',
      "SELECT item.sku, part.code, decode(value) ->> 'id' AS id FROM orders, unnest(items) u(item), unnest(item.parts) v(part)",
      { sku: 'a', code: 'p', id: '1' },
    ],
    ['0.7.0', 'SELECT who AS value FROM orders', who],
    [
      '0.8.0',
      'SELECT * EXCLUDE (items), substr(seen, 1, 13) AS hour, who.nick::VARCHAR AS nick FROM orders',
      { ...order, items: undefined, hour: '2026-03-01T00', nick: null },
    ],
  ],
  () => Promise.resolve(order),
)

const tree = 'syntax = "proto3"; message M { int32 id = 1; M child = 2; repeated Item items = 3; } message Item { repeated int32 n = 1; }'
const child = { id: 2, child: null, items: [] }

/** Release 0.9.0 stored the first three with one, two and three later forms. */
export const protobufPlans = plansOn(
  'trees',
  [
    ['0.9.0', 'SELECT id + 1 AS next, child FROM trees', { next: 2, child }],
    ['0.9.0', "SELECT child ->> 'id' AS inner, item.n FROM trees, unnest(items) u(item)", { inner: '2', n: [7] }],
    ['0.9.0', 'SELECT id, m FROM trees, unnest(items) u(item), unnest(item.n) v(m)', { id: 1, m: 7 }],
    ['0.10.0', 'SELECT hex(child) AS bytes, child.id, child FROM trees', { bytes: '0802', id: 2, child }, '0.11.0'],
  ],
  async ({ registry }) => {
    const { id } = await registry.ok('POST /subjects/trees-value/versions', { schemaType: 'PROTOBUF', schema: tree })
    return framed(id, Buffer.from('00 0801 12020802 1a030a0107'.replaceAll(' ', ''), 'hex'))
  },
)
