/** The table of a derived topic has the rows and the types that SQL has for its query, wherever its steps are cut. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '../support/env.ts'
import { apiOf, caughtUp, clusterOf, create, send } from './support.ts'
import { seedRange } from '../support/seeds.ts'

/** By their names. Their types are those that a Delta table has. */
const items = {
  n: 'n',
  renamed: 'kind',
  u: 'u',
  member: 'u.n',
  tags: 'tags',
  seen: 'seen',
  price: 'price',
  money: 'amount::DECIMAL(12,2) * 3',
  half: 'n / 2',
  big: 'n > 1',
  loud: "upper(kind) || 'é'",
  digits: 'n::VARCHAR',
  date: 'seen::DATE',
  date_text: 'seen::DATE::VARCHAR',
  later: 'seen + INTERVAL 90 MINUTE',
  years: "year(age(seen, TIMESTAMPTZ '2020-07-05 12:00:00Z'))",
  bytes: 'encode(kind)',
  pair: "{'amount': amount::DECIMAL(9,2), 'next': n + 1}",
  sizes: 'list_transform(tags, lambda one: length(one))',
}
const joins = [
  ['', "''"],
  [', LATERAL unnest(tags) l(tag)', 'tag'],
  // A struct of the table also has the members that a message lacks.
  [" JOIN json_each(to_json(u)) e ON e.type <> 'NULL'", 'e.key'],
  [" JOIN (VALUES ('a', 'first'), ('b', 'second')) v(code, label) ON code = kind", 'label'],
]
const conditions = ['n > 0', "kind <> 'c'", 'u.n IS NOT NULL', "seen < '2026-01-01'", "(kind = 'b' OR price < 3)"]

test('generated queries', async t => {
  const api = apiOf((await clusterOf(t, 1)).brokers[0]!)
  // It passes all conditions, and has a value for each item.
  const first = { id: 0, n: 2, kind: 'a', u: { n: 1, s: 'x' }, tags: ['p'], seen: '2024-08-23T22:52:13-04:00', price: 1.5, amount: '0.10' }
  const query = (sql: string) => api.call('POST /sql', { sql })
  for (const seed of seedRange(joins.length)) {
    const random = seededRandom(seed)
    const pick = <T>(all: readonly T[]): T => all[Math.floor(random() * all.length)]!
    const some = <T>(all: readonly T[], share: number): T[] => all.filter(() => random() < share)
    const [source, name, [join, joined]] = [`source${seed}`, `derived${seed}`, joins[seed % joins.length]!]
    const chosen = [['number', 's.id'], ['joined', joined], ...some(Object.entries(items), 0.6)]
    const list = chosen.map(([alias, expression]) => `${expression} AS "${alias}"`).join(', ')
    const sql = `SELECT ${list} FROM ${source} s${join} WHERE ${['true', ...some(conditions, 0.3)].join(' AND ')}`
    const messageOf = (id: number) => ({
      id,
      ...Object.fromEntries(
        some(
          Object.entries({
            n: pick([0, 1, 2, -7, 2 ** 40]),
            kind: pick(['a', 'b', 'c', '"\n😀', null]),
            u: pick([{ n: 2, s: '' }, { s: 'y' }, { n: 3 }]),
            tags: pick([['p', 'qq'], ['r'], []]),
            seen: pick(['2026-03-01T00:30:00+09:00', '2021-07-05T12:00:00.123456Z']),
            price: pick([0.1, 2, 1e21]),
            amount: pick(['19.99', '-3', '1234567.5']),
          }),
          0.9,
        ),
      ),
    })
    await create(api, source, [first], { 'bayou.value.format': 'auto' })
    await api.call('POST /derived-topics', { name, sql })
    for (let id = 1; id < 40;) {
      await send(
        api,
        source,
        Array.from({ length: 1 + Math.floor(random() * 15) }, () => messageOf(id++)),
      )
      assert.equal((await caughtUp(api, name)).failed, 0, sql)
    }
    const names = chosen.map(([alias]) => `"${alias}"`).join()
    const [wanted, found] = [await query(`FROM (${sql}) ORDER BY 1, 2`), await query(`SELECT ${names} FROM ${name} ORDER BY 1, 2`)]
    assert.deepEqual([found.columns, found.rows, found.warnings], [wanted.columns, wanted.rows, []], `${seed}: ${sql}`)
  }
})
