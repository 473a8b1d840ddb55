/** What delta-rs, DuckDB, Polars and PyIceberg read in the columns of a table is what its messages say, in any time zone. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { apiAt } from '../admin/support.ts'
import { patient, rowsOf } from '../sql/support.ts'
import { eventually } from '../support/broker.ts'
import { DeltaReader, noDeltaReaders } from '../support/delta-reader.ts'
import { startEmbeddedBroker } from '../support/embedded-broker.ts'
import { seededRandom } from '../support/env.ts'
import { seedRange } from '../support/seeds.ts'

const broker = await startEmbeddedBroker({ args: [...Object.entries(patient).flat(), '--table-flush-interval-ms', '60000'] })
after(() => broker.stop())
const api = apiAt(broker.http)

/** A value as it is sent, and as `read_messages.py` prints it. `isLate` is set after the first flush. */
type Kind = (n: number, isLate: boolean) => readonly [sent: unknown, read: unknown]

const same = (value: unknown) => [value, value] as const
const day = (n: number): string => `2026-03-${String(1 + (n % 28)).padStart(2, '0')}`
const local = (n: number): string => `${day(n)}T23:30:00`
const kinds: Record<string, Kind> = {
  whole: n => same(n - 500),
  widened: (n, isLate) => same(isLate ? n + 0.25 : n),
  text: n => same(`wörd ${n}`),
  flag: n => same(n % 2 === 0),
  money: n => same(`${n}.50`),
  zoned: n => [`${day(n)}T23:30:00+02:00`, `${day(n)}T21:30:00Z`],
  local: n => same(local(n)),
  dateThenLocal: (n, isLate) => (isLate ? same(local(n)) : [day(n), `${day(n)}T00:00:00`]),
  locals: n => same([local(n), local(n + 1)]),
  list: (n, isLate) => same(isLate ? [n, 1] : []),
  object: n => same({ at: local(n), key: n }),
}
const names = ['partition', 'offset', 'timestamp', 'timestampType', 'key', 'value', 'headers', 'amount', 'seen', 'user', 'tags', 'level']

test('each reader finds the values of the fields under their names', { skip: noDeltaReaders }, async t => {
  const reader = new DeltaReader(new URL('read_messages.py', import.meta.url), { TZ: 'Asia/Tokyo' })
  t.after(() => reader.close())
  for (const seed of seedRange(2)) {
    const random = seededRandom(seed)
    const shuffled = names.map(name => [random(), name] as const).toSorted(([a], [b]) => a - b)
    const fields = Object.values(kinds).map((kind, at) => [shuffled[at]![1], kind] as const)
    const topic = `varied_${seed}`
    await api.call('POST /topics', { name: topic, partitions: 2 })
    const expected: Record<string, unknown>[] = []
    for (const isLate of [false, true, true]) {
      const records = Array.from({ length: 20 }, (_, at) => {
        const id = expected.length
        // The first row has all fields, and a later one lacks some.
        const values = fields.map(
          ([name, kind]) => [name, at > 0 && random() < 0.2 ? [undefined, null] : kind(Math.floor(1000 * random()), isLate)] as const,
        )
        const objectOf = (side: 0 | 1) => ({ id, ...Object.fromEntries(values.map(([name, sides]) => [name, sides[side]])) })
        expected.push(objectOf(1))
        return { key: `k${id}`, value: JSON.stringify(objectOf(0)) }
      })
      await api.call('POST /topics/:topic/records', { topic, records })
      await rowsOf(api, `SELECT count(*) FROM ${topic}`)
    }
    await eventually('the backfill', async () => (await api.call('GET /topics/:topic/table', { topic })).typing?.files === 0)
    const ask = () =>
      reader.ask<object>({ table: `${broker.store}/topics/${topic}`, catalog: broker.http, topic, columns: Object.keys(expected[0]!) })
    const found = await ask()
    assert.deepEqual(Object.keys(found), ['delta-rs', 'DuckDB', 'Polars', 'PyIceberg'])
    for (const [engine, rows] of Object.entries(found)) assert.deepEqual(rows, expected, `${engine}, seed ${seed}`)
  }
})
