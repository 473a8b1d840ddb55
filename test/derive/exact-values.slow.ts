/** A value reaches a derived row exactly, or its record fails. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { jobInProcess } from '../sql/in-process.ts'
import { compiled } from './in-process.ts'

test('exact values in derived topics', async t => {
  const job = await jobInProcess(t)
  const run = async (sql: string, sample: unknown, records: readonly unknown[]) =>
    await (await compiled(job, sql, { t: [sample] })).run(records)

  await t.test('a whole number is a BIGINT however it is written', async () => {
    const records = ['{"a":5}', '{"a":5.0}', '{"a":2.5}', '{"a":5e0}', '{"a":5.0,"b":0.5}']
    const { rows, failed } = await run('SELECT a AS key, a * 2 AS twice, b FROM t', { a: 1, b: 1 }, records)
    const five = '5 {"twice":10,"b":null}'
    assert.deepEqual(
      [rows.map(({ key, value }) => [key, value].join(' ')), failed],
      [[five, five, '2.5 {"twice":5.0,"b":null}', five, '5 {"twice":10,"b":0.5}'], []],
    )
    const nested = await run('SELECT coalesce(u) AS u, coalesce(l) AS l, "offset" AS o FROM t', { u: { n: 1, s: 'x' }, l: [{ n: [1] }] }, [
      '{"u":{"n":5.0,"s":"y"},"l":[{"n":[1.0,null,2]},null]}',
      '{"l":[{"n":[1.0]},{"n":[1.5]}]}',
      '{"u":{"n":5.0,"s":"y","later":1}}',
    ])
    assert.deepEqual(nested.failed, ['2 type u'])
    assert.deepEqual(nested.values, [
      '{"u":{"n":5,"s":"y"},"l":[{"n":[1,null,2]},null],"o":0}',
      '{"u":null,"l":[{"n":[1.0]},{"n":[1.5]}],"o":1}',
    ])
  })

  await t.test('a BIGINT beside a fraction is not rounded', async () => {
    const [sample, records] = [
      { a: 1, b: 1 },
      ['{"a":1.5,"b":9007199254740993}', '{"a":1.25e-7,"b":-9223372036854775808}', '{"a":1.5,"b":2}'],
    ]
    assert.deepEqual(
      (await run('SELECT a FROM t UNION ALL SELECT b FROM t', sample, records)).values,
      ['1.5', '9007199254740993.0', '0.000000125', '-9223372036854775808.000000000', '1.5', '2.0'].map(a => `{"a":${a}}`),
    )
    assert.deepEqual((await run('SELECT coalesce(b, a)::BIGINT AS value FROM t', sample, records)).values, [
      '9007199254740993',
      '-9223372036854775808',
      '2',
    ])
    assert.equal((await run('SELECT b, a * 2 AS twice FROM t', sample, records)).values[0], '{"b":9007199254740993,"twice":3.0}')
  })

  await t.test('an integer that the query computes is not rounded beside a fraction', async () => {
    const sample = { a: 1, b: 1, t: '2024-01-01T00:00:00Z', u: { n: 1 } }
    const records = ['{"a":1.5,"b":3,"t":"2024-01-01T00:00:00.000001Z"}']
    const ns = '1704067200000001000'
    for (const [sql, ...expected] of [
      ['SELECT epoch_ns(t) AS value FROM t UNION ALL SELECT a FROM t', `${ns}.0`, '1.5'],
      ['SELECT n + a AS value FROM (SELECT epoch_ns(t) AS n, a FROM t)', '1704067200000001001.5'],
      ['WITH c AS (SELECT b * 3002399751580331 AS b, a FROM t) SELECT coalesce(b, a) AS value FROM c', '9007199254740993.0'],
      ['SELECT coalesce(9007199254740993, a) AS value FROM t', '9007199254740993.0'],
      ['SELECT coalesce(epoch_ns(t)::HUGEINT, a) AS value FROM t', `${ns}.0`],
      ['SELECT list_concat([epoch_ns(t)], [a]) AS value FROM t', `[${ns}.0,1.5]`],
      ['SELECT a AS value FROM t WHERE epoch_ns(t) + a > epoch_ns(t) AND a / 2 > 0', '1.5'],
    ])
      assert.deepEqual((await run(sql, sample, records)).values, expected, sql)
    const mixed = await run('SELECT b * 3002399751580331 + a AS value FROM t', sample, ['{"a":0.5,"b":3.0}', '{"a":1e-30,"b":3}'])
    assert.deepEqual([mixed.values, mixed.failed], [['9007199254740993.5'], ['1 type a']])
    assert.deepEqual((await run('SELECT coalesce(a, b::DECIMAL(38, 0)) AS n FROM t', sample, records)).failed, ['0 type a'])
    const apart = 'SELECT a * b * u.n * 5000000000 > 0 AS ok, epoch_ms(t) / 2 AS half, a::DECIMAL(9, 2) AS d FROM t WHERE b > 0'
    assert.deepEqual((await run(apart, sample, ['{"a":1e-30,"b":3,"u":{"n":1}}'])).values, ['{"ok":true,"half":null,"d":0.0}'])
  })

  await t.test('a time that is passed on keeps its nanoseconds, and no column shows them', async () => {
    const [micro, nano, far] = ['2024-01-01T00:00:00.5Z', '1969-12-31T23:59:59.00000001Z', '9999-12-31T00:00:00Z']
    const of = (time: string) => ({ id: 1, 'seen at': time, u: { t: time, far }, l: [{ t: time }] })
    const records = [of(micro), { ...of(nano), later: 1, u: { t: nano, far } }]
    for (const sample of [of(micro), of(nano)]) {
      const rowsOf = async (sql: string) => (await run(sql, sample, records)).values.map(value => JSON.parse(value))
      for (const sql of ['SELECT t.* FROM t, range(1)', 'SELECT * REPLACE (1 AS id) FROM t', 'SELECT id, Seen_At, x.u, l FROM t x'])
        assert.deepEqual(await rowsOf(sql), [of(micro), of(nano)], sql)
      assert.deepEqual(await rowsOf("SELECT u.t, seen_at AS s, epoch_ms(seen_at) AS ms FROM t WHERE seen_at < '2000-01-01'"), [
        { t: nano, s: nano, ms: -1000 },
      ])
      assert.deepEqual(
        await rowsOf('SELECT u.t FROM t UNION ALL SELECT u.far FROM (SELECT * FROM t)'),
        [micro, far, nano, far].map(time => ({ t: time })),
      )
    }
    const union = await compiled(job, 'SELECT a AS key, a, a AS timestamp FROM t UNION ALL SELECT a, a, a FROM u', {
      t: [{ a: micro }],
      u: [{ a: micro }],
    })
    const late = '2024-01-01T00:00:00.123499789Z'
    const [row] = (await union.run([{ a: late }], { source: 1 })).rows
    assert.deepEqual([row.key, row.value, row.timestamp], [late, `{"a":"${late}"}`, Date.parse(late)])
  })

  await t.test('other nanoseconds fail their record, or the definition says that they are cut', async () => {
    const [micro, nano] = ['2024-01-01T00:00:00Z', '2024-01-01T00:00:00.123456789Z']
    assert.deepEqual((await run('SELECT l AS key, l FROM t', { l: [micro] }, [{ l: [micro] }, { l: [nano] }])).failed, ['1 type l'])
    assert.deepEqual((await run('SELECT epoch_ms(l[1]) AS ms FROM t', { l: [micro] }, [{ l: [nano] }])).failed, [])
    for (const [list, failed] of [
      ['coalesce(a, b) AS a', ['1 type a']],
      ['a + INTERVAL 1 DAY AS a', ['1 type a']],
      ['coalesce(a, b)::TIMESTAMPTZ AS a, a AS c, hour(a) AS h', []],
      ['a, b + INTERVAL 1 DAY AS b', []],
    ] as const)
      assert.deepEqual((await run(`SELECT ${list} FROM t`, { a: micro, b: micro }, [{ a: micro }, { a: nano }])).failed, failed, list)
    const cut = async (sql: string, a: string) => (await compiled(job, sql, { t: [{ a }] })).plan.inMicroseconds
    assert.deepEqual(await cut('SELECT a, a AS b, b + INTERVAL 1 DAY AS c, a AS timestamp FROM t', nano), ['c'])
    assert.deepEqual([await cut('SELECT coalesce(a) AS a FROM t', nano), await cut('SELECT coalesce(a) AS a FROM t', micro)], [['a'], []])
  })

  await t.test('a number that would be rounded fails its record', async () => {
    const records = ['{"a":9223372036854775808}', '{"a":1.2345678901234568e18}', '{"a":1e-30,"b":9007199254740993}', '{"a":1e-30}']
    const { values, failed } = await run('SELECT a + 0 AS a, b + 0 AS b FROM t', { a: 1, b: 1 }, records)
    assert.deepEqual([values, failed], [['{"a":1e-30,"b":null}'], ['0 type a', '1 type a', '2 type a']])
  })
})
