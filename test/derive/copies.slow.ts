/** What a query only passes on keeps the text of its producer, and no record's fate depends on its neighbours. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '../support/env.ts'
import { jobInProcess } from '../sql/in-process.ts'
import { compiled, message, register } from './in-process.ts'
import { seedRange } from '../support/seeds.ts'

const scalars = [
  '1',
  '-0',
  '5.0',
  '1E+2',
  '0.99999999999999999',
  '123456789012345678901234567890',
  '1e400',
  'true',
  'null',
  '""',
  '"2026-03-01"',
  '"2026-03-01T00:30:00+09:00"',
  '"0001-01-01T00:00:00"',
  '"2026-03-01T00:00:00.123456789Z"',
  '"é\\u00e9\\/\\n"',
  '"😀\\ud83d"',
  '"nan"',
  '"a,\\"}"',
]

function generator(seed: number) {
  const random = seededRandom(seed)
  const pick = <T>(all: readonly T[]): T => all[Math.floor(random() * all.length)]!
  const some = <T>(all: readonly T[]): T[] => all.filter(() => random() < 0.7).sort(() => random() - 0.5)
  const space = () => pick(['', '', '', ' ', '\n  '])
  const objectOf = (members: readonly (readonly [string, string])[]) =>
    `{${members.map(([name, text]) => `${space()}${JSON.stringify(name)}:${space()}${text}${space()}`).join(',')}}`
  const value = (depth = 0): string => {
    const kind = depth > 2 ? 0 : random()
    if (kind < 0.6) return pick(scalars)
    if (kind < 0.8)
      return `[${some([1, 2, 3])
        .map(() => space() + value(depth + 1))
        .join()}]`
    return objectOf(some(['x', 'y', 'X', 'x y']).map(name => [name, value(depth + 1)]))
  }
  return { random, pick, some, objectOf, value }
}

test('fields that a query passes on', async t => {
  const job = await jobInProcess(t)
  const run = async (sql: string, sample: readonly unknown[], records = sample, options = {}) =>
    await (await compiled(job, sql, { t: sample, u: sample })).run(records, options)

  await t.test('generated messages keep the text of each field that is named, and none fails', async () => {
    const sample = [{ id: 1, a: 1, b: '2026-03-01T00:00:00Z', c: { x: 1 }, email: 'x' }]
    const queries = {
      'SELECT a, b, c FROM t': 'a b c',
      'SELECT c AS a, t.a AS c, b FROM t WHERE id >= 0': 'a=c c=a b',
      'SELECT * EXCLUDE (email) RENAME (a AS z) FROM (SELECT email, a, c FROM t WHERE id >= 0)': 'z=a c',
      'WITH w(p, q) AS (SELECT b, c, id FROM t) SELECT q, p FROM w WHERE id >= 0': 'q=c p=b',
      'SELECT a, b FROM t UNION ALL SELECT b, c FROM u': 'a b',
      'SELECT a, c FROM t WHERE id % 2 = 0 UNION ALL BY NAME SELECT c, a FROM t WHERE id % 2 = 1': 'a c',
      'SELECT b, c FROM t, (VALUES (1)) v(one)': 'b c',
    }
    for (const [seed, [sql, columns]] of Object.entries(queries).entries()) {
      const { some, objectOf, value } = generator(seed + 1)
      const records = Array.from({ length: 300 }, (_, id) => [
        ['id', `${id}`] as const,
        ...some(['a', 'b', 'c', 'email', 'later']).map(name => [name, value()] as const),
      ])
      const { values, failed } = await run(sql, sample, records.map(objectOf))
      const rowOf = (texts: Map<string, string>) =>
        `{${columns
          .split(' ')
          .map(one => `"${one[0]}":${texts.get(one.at(-1)!) ?? 'null'}`)
          .join()}}`
      assert.deepEqual([failed, values], [[], records.map(members => rowOf(new Map(members)))], sql)
    }
  })

  await t.test('a star keeps the text of generated messages, but no member that came later', async () => {
    for (let seed = 1; seed <= 5; seed++) {
      const { random, pick, some, objectOf } = generator(seed)
      const sample = [{ a: 1, o: { x: '2026-03-01', l: [{ y: 1 }] }, email: 'x' }]
      const later = () => (random() < 0.3 ? [['later', pick(['"secret"', '{"x":"secret"}', '["secret"]'])] as const] : [])
      const item = () => objectOf(some([['y', pick(scalars)], ...later()]))
      const nested = () => objectOf(some([['x', pick(scalars)], ['l', `[${item()},${item()}]`], ...later()]))
      const records = Array.from({ length: 100 }, () =>
        objectOf([['a', pick(scalars)], ['o', nested()], ['email', '"secret"'], ...later()]),
      )
      const { values, failed, notes } = await run('SELECT * EXCLUDE (email) FROM t', sample, records)
      const withTexts = (json: string) =>
        JSON.parse(json, (name, value, { source = value }) => (name === 'later' || name === 'email' ? undefined : source))
      assert.deepEqual([failed, values.map(withTexts)], [[], records.map(withTexts)])
      assert.doesNotMatch(values.join(), /secret|later/)
      assert.equal(notes.leftOut, records.filter(record => record.includes('later')).length)
      assert.ok(
        ['later', 'o.later', 'o.l.later'].every(name => notes.fields.includes(name)),
        notes.fields.join(),
      )
    }
  })

  await t.test('a star leaves out the name of a later member that is empty', async () => {
    const later = { o: { 'ann@example.org': {}, x: 1, bob: null, eve: [] } }
    const { values, notes } = await run('SELECT * EXCLUDE (email) FROM t', [{ o: { x: 1 }, email: 'x' }], [later])
    assert.deepEqual([values, notes.leftOut], [['{"o":{"x":1}}'], 0])
  })

  await t.test('members of objects, unwrapped values and envelopes', async () => {
    const sample = [{ id: 1, u: { at: '2026-03-01T00:00:00Z', n: 1 } }]
    const record = '{"id":2,"u":{"n":2,"at":"2026-03-01T00:30:00+09:00","later":1.10}}'
    const valueOf = async (sql: string, one: unknown = record) => (await run(sql, sample, [one])).values[0]
    assert.equal(await valueOf('SELECT u.at, u.n + 1 AS n FROM t WHERE u.n > 1'), '{"at":"2026-03-01T00:30:00+09:00","n":3}')
    assert.equal(await valueOf('SELECT u.* FROM t'), '{"at":"2026-03-01T00:30:00+09:00","n":2}')
    assert.equal(await valueOf('SELECT u AS value FROM t'), '{"n":2,"at":"2026-03-01T00:30:00+09:00","later":1.10}')
    assert.equal(await valueOf('SELECT id AS x, x + 1 AS y FROM t'), '{"x":2,"y":3}')
    assert.equal(await valueOf('SELECT 7 AS id, * EXCLUDE (u) FROM (SELECT u, id AS n FROM t)'), '{"id":7,"n":2}')
    assert.equal(await valueOf('SELECT id FROM t', `{"schema":null,"payload":${record}}`), '{"id":2}')
    const decimal = { type: 'bytes', name: 'org.apache.kafka.connect.data.Decimal', parameters: { scale: '2' }, field: 'id' }
    assert.equal(
      await valueOf('SELECT id FROM t', { schema: { type: 'struct', fields: [decimal] }, payload: { id: 'BOI=' } }),
      '{"id":12.50}',
    )
    assert.deepEqual((await run('SELECT id FROM t', sample, ['{"id":1', '[1]', '{"id":1} x', ''])).failed.length, 4)
  })

  await t.test('a record that fits only compressed is passed on', async () => {
    const large = { id: 1, text: 'a line of a report '.repeat(100_000) }
    for (const sql of ['SELECT * FROM t WHERE id > 0', 'SELECT id, text FROM t']) {
      const { batches, failed } = await run(sql, [{ id: 1, text: 'x' }], [{ id: 1 }, large, { id: 1 }])
      assert.deepEqual([failed, batches.map(([, { length }]) => length < 100_000)], [[], [true, true, true]])
    }
  })

  await t.test('a name that is both a field and a part of the record is refused, with both spellings', async () => {
    const sample = [message({ id: 1, value: 2.5, timestamp: 7 }, 'k')]
    for (const sql of [
      'SELECT id, value AS v FROM t',
      'SELECT id FROM t r WHERE r.timestamp > 0',
      'SELECT * EXCLUDE (value) FROM t WHERE value_value > 0',
      'SELECT id, value_timestamp AS timestamp FROM t',
      // Each would publish the whole message in Base64.
      'SELECT id, value AS v FROM t WHERE value_value > 1',
      'SELECT id, value AS v FROM t AS record WHERE record.value IS NOT NULL',
      "SELECT decode(value) ->> 'id' AS id, value AS v FROM t",
    ])
      await assert.rejects(run(sql, sample), { message: /is a part of the Kafka record.*: value_(value|timestamp)/ }, sql)
    const { rows } = await run(
      'SELECT value_value, epoch_ms(record.timestamp) AS sent, value_timestamp AS "record.timestamp" FROM t AS record',
      sample,
    )
    assert.deepEqual([rows[0].value, rows[0].timestamp], ['{"value":2.5,"sent":1000}', 7])
    assert.deepEqual((await run("SELECT decode(t.value) ->> 'id' AS id, decode(key) AS k FROM t", sample)).values, ['{"id":"1","k":"k"}'])
  })

  await t.test('a later field with the name of a part of the record fails a query that may mean it', async () => {
    const failed = async (sql: string, known: unknown[], ...later: unknown[]) => (await run(sql, known, later)).failed
    const [known, timed] = [
      [{ id: 1 }],
      [{ id: 2 }, { id: 3, Timestamp: 7 }, { id: 4, timestamp: null }, { timestamp: {} }, { inner: { timestamp: 7 } }],
    ]
    for (const where of ['timestamp IS NOT NULL', 'timestamp IS NULL'])
      assert.deepEqual(await failed(`SELECT * FROM t WHERE ${where}`, known, ...timed), ['1 name timestamp'])
    for (const sql of ['SELECT * FROM t AS record WHERE record.timestamp IS NOT NULL', 'SELECT id, id AS timestamp FROM t'])
      assert.deepEqual(await failed(sql, known, ...timed.slice(0, 2)), [], sql)
    const keyed = message({ id: 2, key: 'field' }, 'k')
    assert.deepEqual(await failed('SELECT key, id FROM t', known, keyed), [])
    assert.deepEqual(await failed('SELECT key, id::INT AS id FROM t', [], keyed), ['0 name key'])
    assert.deepEqual(await failed('SELECT key, md5(key) AS k FROM t', known, keyed), ['0 name key'])

    const avro = (...names: string[]) => {
      const schema = { type: 'record', name: 'Reading', fields: names.map(name => ({ name, type: 'int' })) }
      return Buffer.concat([register('AVRO', JSON.stringify(schema)), Buffer.alloc(names.length, 2)])
    }
    const [first, second] = [avro('id'), avro('id', 'offset')]
    assert.deepEqual(await failed('SELECT * FROM t WHERE "offset" < 0', [first], first, second), ['1 name offset'])

    const { upgrade } = await compiled(job, 'SELECT * FROM t WHERE timestamp IS NULL', { t: known })
    assert.deepEqual((await upgrade()).sources[0].bare, ['timestamp'])
    assert.equal((await upgrade({ compiler: undefined, rules: undefined })).sources[0].bare, undefined)
  })

  await t.test('values that only look as if they had schema ids do not repeat a step for each hundred of them', async () => {
    const values = Array.from({ length: 2000 }, (_, at) => Buffer.from([0, 1, 0, at >> 8, at & 255, 7]))
    for (const [sql, rows] of [
      ['SELECT * FROM t WHERE partition = 0', values.length],
      ['SELECT id FROM t WHERE partition > 0', 0],
    ] as const) {
      const { step } = await compiled(job, sql, { t: [{ id: 1 }] })
      const derive = t.mock.method(job, 'derive')
      const result = await step(values)
      assert.deepEqual([result.rows.length, result.failed, derive.mock.callCount()], [rows, [], 2], sql)
      derive.mock.restore()
    }
  })

  await t.test('a cast declares a field, and a tombstone of a filter has no header of its record', async () => {
    const { plan, run: step } = await compiled(job, "SELECT key, headers, n::INT + 1 AS n FROM t WHERE t.kind::VARCHAR = 'a'", {
      t: [{ id: 1 }],
    })
    const headers = [{ key: 'by', value: Buffer.from('secret') }]
    const records = [message({ n: 1, kind: 'a' }, 'k'), message({ n: '2', kind: 'a' }, 'k'), message({ kind: 'b' }, 'k', { headers })]
    const { values, rows } = await step(records, { target: { isCompacted: true } })
    assert.deepEqual(
      [plan.declared.toSorted(), values, rows[2].headers],
      [['kind', 'n'], ['{"n":2}', '{"n":3}', null], ['bayou.origin=id:0:2']],
    )
  })

  await t.test('age of two times, json_each and lateral subqueries work, and nothing reads the offset of today', async () => {
    const sample = [{ seen: '2024-07-05T12:00:00Z', tags: ['q', 'p', 'r'], o: { b: 1, a: 2 } }]
    const valuesOf = async (sql: string) => (await run(sql, sample)).values.map(value => JSON.parse(value).x).join()
    assert.equal(await valuesOf("SELECT age(seen, TIMESTAMPTZ '2020-07-05 12:00:00Z') AS x FROM t"), '4 years')
    assert.equal(await valuesOf('SELECT e.key AS x FROM t, json_each(to_json(o)) AS e'), 'b,a')
    for (const list of ['LATERAL unnest(tags) l(x)', 'LATERAL (SELECT unnest(tags) AS x)', 'LATERAL (SELECT * FROM unnest(tags) u(x)) l'])
      assert.equal(await valuesOf(`SELECT * EXCLUDE (seen, tags, o) FROM t, ${list}`), 'q,p,r', list)
    assert.equal(await valuesOf("SELECT hour(seen AT TIME ZONE 'Europe/Berlin') AS x FROM t"), '14')
    for (const expression of [
      'age(seen)',
      "seen::TIMETZ AT TIME ZONE 'Europe/Berlin'",
      '(SELECT max(utc_offset) FROM pg_timezone_names())',
    ])
      await assert.rejects(run(`SELECT ${expression} AS x FROM t`, sample), { message: /cannot have/ }, expression)
  })

  await t.test('generated queries yield the same rows and failures wherever the steps are cut', async () => {
    const sample = [{ id: 1, n: 1, v: 'x', kind: 'a', tags: ['a'], u: { n: 1 } }]
    const items = ['id', 'n', 'u', 'u.n AS m', 'v::INT AS i', '12 // n AS q', 'n * 1.5 AS p', 'upper(kind) AS k', 'unnest(tags) AS tag']
    const conditions = ['v::INT > 5', "kind = 'a'", '12 // n > 1', 'u.n IS NOT NULL', "(kind = 'b' OR v::INT < 9)"]
    for (const seed of seedRange(12)) {
      const { random, pick, some } = generator(seed)
      const select = `SELECT ${['true AS ok', ...some(items)].join(', ')} FROM ${pick(['t', 't', '(FROM t) t'])}`
      const sql = `${select} WHERE ${['true', ...some(conditions).slice(0, 3)].join(' AND ')}`
      const records = Array.from({ length: 20 }, (_, id) => ({
        id,
        n: pick([1, 2, 3, 0, 2.5, 'x']),
        v: pick(['7', '7', '8', '3', 'abc']),
        kind: pick(['a', 'a', 'b']),
        tags: pick([['a', 'b'], ['c'], []]),
        u: pick([{ n: 1 }, { n: 2, more: 1 }, {}]),
      }))
      const { step } = await compiled(job, sql, { t: sample })
      const inSteps = async (size: () => number) => {
        const [values, failed] = [[], []]
        for (let from = 0, to = 0; from < records.length; from = to) {
          const result = await step(records.slice(from, from + size()))
          // A step with many failures ends early when its time is up.
          assert.ok(result.records > 0)
          to = from + result.records
          values.push(...result.values)
          failed.push(...result.failures.map(({ offset, kind }) => `${from + offset} ${kind}`))
        }
        return { values, failed }
      }
      assert.deepEqual(await inSteps(() => 1 + Math.floor(random() * 5)), await inSteps(() => records.length), `${seed}: ${sql}`)
    }
  })
})
