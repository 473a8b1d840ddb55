/** What the query of a derived topic makes of records, and which queries are refused. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partitionOfKey } from '../../storage/parquet/foreign/partitioner.ts'
import { seededRandom } from '../support/env.ts'
import { jobInProcess } from '../sql/in-process.ts'
import { compiled, message } from './in-process.ts'

const order = {
  id: 1,
  price: 10,
  email: 'a@example.com',
  user: { name: 'ann', age: 30 },
  items: [{ sku: 'x' }, { sku: 'y' }],
  tags: ['p', 'q'],
}

test('queries of derived topics', async t => {
  const job = await jobInProcess(t)
  const query = (sql: string, samples: Record<string, readonly unknown[]> = { t: [order], u: [order] }) => compiled(job, sql, samples)
  const valuesOf = async (sql: string, values?: readonly unknown[]) => {
    const { values: found, failed } = await (await query(sql)).run(values)
    assert.deepEqual(failed, [])
    return found
  }

  await t.test('what does not follow from one record is refused, with the reason', async () => {
    const refused = {
      'SELECT count(*) FROM t': /the aggregate count/,
      'SELECT geomean(price) FROM t': /the aggregate geomean/,
      'SELECT id FROM t GROUP BY id': /GROUP BY/,
      'SELECT id FROM t GROUP BY ALL': /GROUP BY/,
      'SELECT lag(id) OVER () FROM t': /window/,
      'SELECT DISTINCT id FROM t': /DISTINCT/,
      'FROM (SELECT id FROM t ORDER BY id)': /ORDER BY/,
      'WITH c AS (SELECT id FROM t LIMIT 1) FROM c': /LIMIT/,
      'SELECT id FROM t USING SAMPLE 10%': /sample/,
      'SELECT id FROM t UNION SELECT id FROM u': /UNION without ALL/,
      'SELECT id FROM t EXCEPT ALL SELECT id FROM u': /EXCEPT/,
      'SELECT id FROM t UNION ALL SELECT 1': /reads no topic/,
      'SELECT 1': /reads no topic/,
      'SELECT t.id FROM t JOIN u USING (id)': /join of topics/,
      'SELECT t.id FROM t SEMI JOIN u USING (id)': /join of topics/,
      'SELECT id FROM t WHERE id IN (SELECT id FROM u)': /looks up rows/,
      'WITH c AS (FROM u) SELECT (SELECT max(id) FROM c) FROM t': /looks up rows/,
      'SELECT id FROM t, (VALUES (1)) v(n) JOIN (VALUES (1)) w(m) ON m IN (SELECT id FROM u)': /looks up rows/,
      'SELECT n FROM t RIGHT JOIN (VALUES (1)) v(n) ON id = n': /without a record/,
      'SELECT n FROM t FULL JOIN (VALUES (1)) v(n) ON id = n': /without a record/,
      'SELECT n FROM t POSITIONAL JOIN (VALUES (1)) v(n)': /POSITIONAL/,
      'WITH RECURSIVE r AS (SELECT id FROM t UNION ALL SELECT id FROM r) FROM r': /recursion/,
      'SELECT now() FROM t': /now, which/,
      'SELECT id FROM t WHERE timestamp > ago(INTERVAL 1 DAY)': /ago, which/,
      'SELECT current_date FROM t': /current_date, which/,
      'SELECT current_localtimestamp() FROM t': /current_localtimestamp/,
      'SELECT (SELECT random()) FROM t': /random, which/,
      'SELECT uuid() FROM t': /uuid, which/,
      'SELECT t FROM t': /whole row/,
      'SELECT j FROM t, (SELECT t.*) AS s(j)': /t\.\* in a subquery/,
      'SELECT id AS a, price AS A FROM t': /two columns/,
      'SELECT t.to_json() FROM t': /whole row/,
      "SELECT COLUMNS('.*') FROM t": /COLUMNS/,
      "SELECT * LIKE 'v%' FROM t": /star in an expression/,
      'SELECT #6 FROM t': /position/,
      'SELECT * EXCLUDE (key) FROM t': /stands only for fields/,
      'SELECT value, id FROM t': /beside the column value/,
      'SELECT key FROM t': /without a column for the message/,
      'SELECT email AS timestamp, id FROM t': /cannot be VARCHAR/,
      'SELECT __bayou_row FROM t': /names that begin/,
      "SELECT headers['a'] AS a FROM t": /a name as the index/,
      'SELECT $1 FROM t': /parameters/,
      'SELECT missing FROM t': /"missing" not found/,
      "SELECT * FROM read_text('x')": /not allowed/,
      'DESCRIBE t': /cannot have/,
    }
    for (const [sql, reason] of Object.entries(refused)) await assert.rejects(query(sql), { name: 'SqlError', message: reason }, sql)
    await assert.rejects(query('SELECT user FROM t', { t: [{ id: 1 }] }), /user, which is no field/)
  })

  await t.test('filters, subqueries, common table expressions and joins with VALUES', async () => {
    const orders = [order, { ...order, id: 2 }, { id: 3 }]
    assert.deepEqual(await valuesOf('SELECT id, user.name FROM t WHERE id > 1', orders), ['{"id":2,"name":"ann"}', '{"id":3,"name":null}'])
    const joined =
      "WITH c AS (SELECT id AS n FROM t), v(n, word) AS (VALUES (3, 'three'), (1, 'one')) SELECT * FROM (FROM c) JOIN v USING (n)"
    assert.deepEqual(await valuesOf(joined, orders), ['{"n":1,"word":"one"}', '{"n":3,"word":"three"}'])
    assert.deepEqual(await valuesOf('SELECT (SELECT count(*) FROM unnest(tags)) AS n, x.email.upper() AS e FROM t x'), [
      '{"n":2,"e":"A@EXAMPLE.COM"}',
    ])
    assert.deepEqual(await valuesOf('SELECT id FROM t UNION ALL BY NAME SELECT price FROM t'), [
      '{"id":1,"price":null}',
      '{"id":null,"price":10}',
    ])
    assert.deepEqual(await valuesOf('SELECT "partition" AS p, "offset" AS o, user FROM t', [{}, order]), [
      '{"p":0,"o":0,"user":null}',
      '{"p":0,"o":1,"user":{"name":"ann","age":30}}',
    ])
  })

  await t.test('times, bytes and numbers are valid JSON', async () => {
    const { run } = await query(
      "SELECT at2, [{'t': at2}] AS l, at2::DATE AS d, 'é'.encode() AS b, 0.1::FLOAT AS f, 2 ** 0.5 > 1 AS yes FROM t",
      {
        t: [{ at2: '2024-08-23 04:52:13.066217 -0400' }],
      },
    )
    const at = '2024-08-23T08:52:13.066217Z'
    const { values, failed } = await run([{ at2: at }, { at2: '2024-08-23T08:52:13.066217123Z' }])
    // The time in `l` would lose its nanoseconds.
    assert.deepEqual(failed, ['1 type at2'])
    assert.deepEqual(JSON.parse(values[0]), { at2: at, l: [{ t: at }], d: '2024-08-23', b: 'w6k=', f: 0.1, yes: true })
  })

  await t.test('unnested rows keep the order of records and lists', async () => {
    const random = seededRandom(7)
    const records = Array.from({ length: 3000 }, (_, id) => ({
      id,
      tags: Array.from({ length: Math.floor(random() * 4) }, () => `${random()}`.slice(2, 4)),
    }))
    const rows = (tagsOf: (tags: string[]) => unknown[]) =>
      records.flatMap(({ id, tags }) => tagsOf(tags).map(tag => JSON.stringify({ id, tag })))
    for (const sql of [
      'SELECT id, unnest(tags) AS tag FROM t',
      'SELECT id, tag FROM t, unnest(tags) AS u(tag)',
      'SELECT id, tag FROM t, unnest(tags) WITH ORDINALITY AS u(tag, n)',
      'SELECT * EXCLUDE (tags) FROM (SELECT id, tags FROM t) s, unnest(tags) AS tag',
      'SELECT id, tag FROM (SELECT id, unnest(tags) AS tag FROM t) JOIN range(100) AS r(n) ON n = tag::INT',
    ])
      assert.deepEqual(
        await valuesOf(sql, records),
        rows(tags => tags),
        sql,
      )
    const left = await valuesOf('SELECT id, tag FROM t LEFT JOIN unnest(tags) AS u(tag) ON true', records)
    assert.deepEqual(
      left,
      rows(tags => (tags.length === 0 ? [null] : tags)),
    )
  })

  await t.test('a bare star passes the bytes on, and no other star shows what is left out', async () => {
    const odd = ['{ "id" : 2,"more":1 }', '{"id":1}']
    assert.deepEqual(await valuesOf('SELECT * FROM t WHERE id > 1', odd), [odd[0]])
    assert.deepEqual(await valuesOf('FROM t', ['no JSON']), ['no JSON'])
    const samples = { t: [{ id: 1, email: 'secret', Email: 'secret', timestamp: 5 }] }
    const records = [...samples.t, { id: 2, email: { at: 'secret' }, later: 'secret' }, { id: 'text', email: 'secret' }]
    for (const sql of [
      'SELECT * EXCLUDE (email) FROM t',
      'SELECT x.* EXCLUDE (x.EMAIL) FROM t x',
      'SELECT * FROM (SELECT * EXCLUDE (email) FROM t)',
      "SELECT * EXCLUDE (email) FROM t WHERE coalesce(email, '') <> 'x' AND value IS NOT NULL",
    ]) {
      const result = await (await query(sql, samples)).run(records, { explains: false })
      assert.deepEqual(
        [result.values, result.failed],
        [['{"id":1,"timestamp":5}', '{"id":2,"timestamp":null}', '{"id":"text","timestamp":null}'], []],
        sql,
      )
      assert.doesNotMatch(JSON.stringify([result.rows, result.failures]), /secret/)
    }
    assert.deepEqual(await valuesOf('SELECT * EXCLUDE (user, items, tags) REPLACE (md5(email)[:4] AS email) FROM t'), [
      '{"id":1,"price":10,"email":"b418"}',
    ])
  })

  await t.test('a bad record fails alone, and only for what the query names', async () => {
    const { run } = await query(
      "SELECT id, 100 // price AS n, upper(user.name) AS name, price / (id - 9) AS r FROM t WHERE id <> 8 OR error('eight')",
    )
    const ok = (id: number) => ({ id, price: 10, user: { name: 'ann', age: 'old' }, tags: 7 })
    const records = [
      ok(0),
      'no JSON',
      { id: 'two' },
      { id: 3, price: 0 },
      ok(4),
      { id: 5, user: ['ann'] },
      Buffer.from([0, 0, 0, 0, 9, 1]),
      ok(7),
      ok(8),
    ]
    const { values, failed, failures } = await run(records)
    assert.deepEqual(
      values.map(value => JSON.parse(value).id),
      [0, 4, 7],
    )
    assert.deepEqual(failed, ['1 unreadable', '2 type id', '3 expression', '5 type user', '6 schema', '8 expression'])
    assert.match(failures.at(-1).detail, /eight/)
    assert.equal(
      (await run(records, { explains: false })).failures.some(({ detail }) => detail !== undefined),
      false,
    )
    assert.deepEqual((await (await query('SELECT email::DOUBLE AS n FROM t')).run([{ email: 'nan' }, { email: '1' }])).failed, ['0 json'])
    const large = await (
      await query("SELECT repeat('x', id) AS s FROM t, range(price)")
    ).run(
      [
        { id: 2e6, price: 1 },
        { id: 1, price: 1 },
      ],
      { target: { batchBytesMax: 120 } },
    )
    assert.deepEqual([large.failed, large.values], [['0 size'], ['{"s":"x"}']])
    const many = await (
      await query("SELECT repeat('x', id) AS s FROM t, range(price)")
    ).step([
      { id: 9e5, price: 20 },
      { id: 1, price: 1 },
    ])
    assert.deepEqual([many.failed, many.next], [['0 size'], { partition: 0, offset: 1 }])
  })

  await t.test('seeded streams with bad records yield what each record yields alone', async () => {
    const { run } = await query('SELECT id, price, 12 // id AS n, unnest(tags) AS tag FROM t')
    for (let seed = 1; seed <= 3; seed++) {
      const random = seededRandom(seed)
      const pick = <T>(...all: T[]): T => all[Math.floor(random() ** 2 * all.length)]!
      const records = Array.from({ length: 25 }, () => ({
        id: pick<unknown>(1, 2, 0, 'x', 2.5),
        price: pick<unknown>(3, 0.5, null, true),
        tags: pick(['a', 'b'], []),
      }))
      const [together, alone] = [await run(records), []]
      for (const record of records) alone.push(await run([record]))
      assert.deepEqual(
        together.values,
        alone.flatMap(({ values }) => values),
      )
      assert.deepEqual(
        together.failures.map(({ offset }) => offset),
        alone.flatMap(({ failed }, at) => (failed.length > 0 ? [at] : [])),
      )
    }
  })

  await t.test('TRY finds the errors of a plain query, and leaves alone what a condition before has filtered', async () => {
    const { plan, run } = await query(
      'SELECT * EXCLUDE (user, items, tags, price) REPLACE (email::INT AS email) FROM t WHERE id <> 0 AND 1 // (id - 1) >= 0',
    )
    const { values, failed, failures } = await run([0, 1, 2, 3].map(id => ({ id, email: id === 2 ? '7' : 'x' })))
    assert.deepEqual([typeof plan.probe, values, failed], ['string', ['{"id":2,"email":7}'], ['1 expression', '3 expression']])
    assert.match(failures[1].detail, /Could not convert string 'x'/)
  })

  await t.test('numbers widen for the records that need it', async () => {
    const records = [
      { id: 9007199254740991, price: 2 },
      { id: 2, price: 2.5 },
      '{"id":123456789012345678901,"price":3}',
      { id: 'five' },
      '{"id":1,"price":0.10000000000000001}',
      { id: '5' },
    ]
    const { values, failed } = await (await query('SELECT id + 0 AS id, price * 2 AS twice FROM t')).run(records)
    assert.deepEqual(
      [values, failed],
      [
        ['{"id":9007199254740991,"twice":4}', '{"id":2,"twice":5.0}', '{"id":1,"twice":0.2}', '{"id":5,"twice":null}'],
        ['2 type id', '3 type id'],
      ],
    )
  })

  await t.test('a step ends before the failure that is one too many', async () => {
    const { run, step } = await query('SELECT id FROM t')
    const first = await run([{ id: 1 }, 'bad', { id: 3 }], { failuresMax: 0 })
    assert.deepEqual(
      [first.values, first.failed, first.next, first.stoppedBy.kind],
      [['{"id":1}'], [], { partition: 0, offset: 1 }, 'unreadable'],
    )
    const third = await run(['bad', { id: 1 }, 'bad', 'bad', 'bad'], { failuresMax: 2, failuresBefore: 1 })
    assert.deepEqual([third.failed.length, third.next.offset], [3, 4])
    assert.deepEqual((await step([{ id: 1 }, { id: 2 }], { recordsMax: 1 })).next, { partition: 0, offset: 1 })
    const all = await run([{ id: 1 }, 'bad', { id: 3 }], { recordsMax: 1 })
    assert.deepEqual([all.values, all.failed, all.next], [['{"id":1}', '{"id":3}'], ['1 unreadable'], null])
  })

  await t.test('keys, timestamps, headers and partitions', async () => {
    const headers = ['trace', '__value_schema_id', 'bayou.origin'].map(key => ({ key, value: Buffer.from('h') }))
    const [records, target] = [[message(order, 'k', { headers })], { partitions: 7 }]
    const rowOf = async (sql: string) => (await (await query(sql)).run(records, { target })).rows[0]
    const usual = { partition: 0, key: 'k', value: '{"id":1}', timestamp: 1000, headers: ['trace=h', 'bayou.origin=id:0:0'] }
    const selected = { ...usual, key: null, headers: ['bayou.origin=id:0:0'] }
    for (const item of ['id', 'id + 0 AS id']) assert.deepEqual(await rowOf(`SELECT ${item} FROM t`), selected)
    assert.deepEqual(await rowOf('SELECT key, headers, id FROM t'), usual)
    assert.deepEqual((await rowOf('SELECT value FROM t')).headers, ['__value_schema_id=h', 'bayou.origin=id:0:0'])
    assert.deepEqual((await rowOf('SELECT * FROM t')).headers, ['trace=h', '__value_schema_id=h', 'bayou.origin=id:0:0'])
    assert.deepEqual(
      await rowOf("SELECT user.name AS key, to_timestamp(price) AS timestamp, MAP {'a': id} AS headers, 'é' AS value FROM t"),
      {
        partition: partitionOfKey(Buffer.from('ann'), 7),
        key: 'ann',
        value: 'é',
        timestamp: 10_000,
        headers: ['a=1', 'bayou.origin=id:0:0'],
      },
    )
    assert.deepEqual(await rowOf('SELECT NULL AS key, NULL AS headers, id FROM t'), {
      ...usual,
      key: null,
      headers: ['bayou.origin=id:0:0'],
    })
    assert.equal((await rowOf('SELECT key, id FROM t UNION ALL SELECT key, id FROM u')).partition, partitionOfKey(Buffer.from('k'), 7))
    const mixed = await (await query('SELECT key, id FROM t UNION ALL SELECT encode(email), id FROM t')).run(records)
    assert.deepEqual(
      mixed.rows.map(({ key }) => key),
      ['k', order.email],
    )
    assert.deepEqual((await (await query('SELECT -5 AS timestamp, id FROM t')).run()).failed, ['0 timestamp'])
  })

  await t.test('tombstones', async () => {
    const records = [message({ id: 1 }, 'a'), message(null, 'b'), message({ id: 0 }, 'c'), message({ id: 1 })]
    const run = async (sql: string, isCompacted: boolean) => {
      const { rows, failed } = await (await query(sql)).run(records, { target: { isCompacted } })
      return [...rows.map(({ key, value }) => `${String(key)} ${String(value)}`), ...failed]
    }
    assert.deepEqual(await run('SELECT key, id FROM t', false), ['a {"id":1}', 'b null', 'c {"id":0}', 'null {"id":1}'])
    assert.deepEqual(await run('SELECT key, id FROM t WHERE id > 0', false), ['a {"id":1}', 'null {"id":1}'])
    assert.deepEqual(await run('SELECT key, id FROM t WHERE id > 0', true), ['a {"id":1}', 'b null', 'c null', '3 key'])
  })
})
