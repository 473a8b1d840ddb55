/** Which fields and keys of its source the rows of a derived topic have, and under which names. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { planOf } from '../../src/sql/derive/plan.ts'
import { jobInProcess } from '../sql/in-process.ts'
import { compiled, message } from './in-process.ts'

test('fields and keys of derived topics', async t => {
  const job = await jobInProcess(t)
  const run = async (sql: string, records: readonly unknown[], options = {}) =>
    await (await compiled(job, sql, { t: records })).run(records, options)

  await t.test('a field that a star leaves out or replaces takes its other columns along', async () => {
    const usual = { id: 1, ssn: 123, email: 'a', u: { ssn: 1, n: 1 } }
    const records = [usual, usual, usual, { id: 2, ssn: 'SECRET' }, { id: 3, Email: 'SECRET' }, { id: 4, u: { ssn: 'SECRET' } }]
    for (const sql of [
      'WITH c AS (SELECT * FROM t WHERE id > 0) SELECT * EXCLUDE (ssn, email, u) FROM c',
      'SELECT c.* EXCLUDE (c.ssn, c.email, c.u) FROM (FROM t) c',
      'SELECT * EXCLUDE (x, email, u) FROM (SELECT * RENAME (ssn AS x) FROM t)',
      'SELECT * EXCLUDE (u) REPLACE (md5(email) AS email, NULL AS ssn) FROM t',
      'SELECT id, u.* EXCLUDE (ssn) FROM t',
      'SELECT * EXCLUDE (ssn) FROM (SELECT id, unnest(u) FROM t)',
      'SELECT id, struct_update(u, ssn := NULL) AS u FROM t',
    ]) {
      const { values, failed } = await run(sql, records)
      assert.doesNotMatch(values.join(), /SECRET/, sql)
      assert.ok(values.length >= 4 && values.length + failed.length === records.length, sql)
    }
  })

  await t.test('a scalar field has the values of its name in another case, as its column in the source has', async () => {
    const known = [{ userId: 1, name: 'a', u: { id: 1 }, items: [{ sku: 'x' }], e: 'trade', E: 1 }]
    const later = [
      { userid: 2, NAME: 'b', u: { ID: 2 }, items: [{ SKU: 'y' }], E: 2 },
      { USERID: 9, userId: 3, userid: 9, Name: { other: 1 }, u: { id: 3, Id: 9 }, items: [{ sku: 'z' }], e: 'quote' },
    ]
    for (const [sql, ...expected] of [
      ['SELECT userId, name, u.id FROM t', '{"userId":2,"name":"b","id":2}', '{"userId":3,"name":null,"id":3}'],
      ['SELECT userId + u.id AS n FROM t WHERE userId > 1', '{"n":4}', '{"n":6}'],
      ['SELECT upper(name) AS n FROM t', '{"n":"B"}', '{"n":null}'],
      ['SELECT item.sku FROM t, unnest(items) AS l(item)', '{"sku":"y"}', '{"sku":"z"}'],
      ['SELECT * EXCLUDE (name, u, items, e) FROM t', '{"userId":2}', '{"userId":3}'],
      ['SELECT coalesce(u, NULL) AS u FROM t WHERE userId = 2', '{"u":{"id":2}}'],
      ["SELECT e, e = 'quote' AS q, userId + 1 AS n FROM t", '{"e":null,"q":null,"n":3}', '{"e":"quote","q":true,"n":4}'],
    ]) {
      const { values, failed } = await (await compiled(job, sql!, { t: known })).run(later)
      assert.deepEqual([values, failed], [expected, []], sql)
    }
    // A stored query of 0.11.0 keeps its meaning.
    const older: typeof planOf = derivation => {
      const plan = planOf(derivation)
      return { ...plan, sources: plan.sources.map(source => ({ ...source, anyCase: undefined })) }
    }
    const stored = await compiled(job, 'SELECT userId, userId + 1 AS n FROM t', { t: known }, older)
    assert.equal((await stored.run(later)).values[0], '{"userId":null,"n":null}')
    assert.equal((await stored.upgrade()).sources[0].anyCase, undefined)
  })

  await t.test('a new member beside one with its name in another case is a new member', async () => {
    const later = [
      { n: 1, u: { ID: 'new', id: 2 } },
      { n: 1, u: { ID: 3 } },
    ]
    const run = async (sql: string) => await (await compiled(job, sql, { t: [{ n: 1, u: { id: 1 } }] })).run(later)
    assert.deepEqual((await run('SELECT * EXCLUDE (n) FROM t')).values, ['{"u":{"id":2}}', '{"u":{"ID":3}}'])
    const { values, failed } = await run('SELECT coalesce(u, NULL) AS u FROM t')
    assert.deepEqual([values, failed], [['{"u":{"id":3}}'], ['0 type u']])
  })

  await t.test('the key of the source stays that through aliases and subqueries', async () => {
    const setsKey = async (sql: string) => (await compiled(job, sql, { t: [{ id: 1, s: 'x' }] })).plan.sets.key
    for (const sql of [
      'SELECT t.key, id FROM t',
      'WITH c AS (SELECT key, id FROM t) SELECT id, c.key FROM c',
      'FROM (SELECT key, id FROM t)',
    ])
      assert.equal(await setsKey(sql), false, sql)
    for (const sql of [
      'SELECT key, id FROM (SELECT s AS key, id FROM t)',
      'WITH c(id, key) AS (SELECT key, id FROM t) SELECT key, id FROM c',
      'SELECT key, id FROM (SELECT key, id FROM t) c(id, key)',
      'SELECT * REPLACE (id AS key) FROM (SELECT key, id FROM t)',
      'SELECT key, id FROM t UNION ALL SELECT encode(s), key FROM t',
      "SELECT v.key, id FROM t, (VALUES ('a')) v(key)",
    ])
      assert.equal(await setsKey(sql), true, sql)
    await assert.rejects(setsKey('SELECT s AS key, key, id FROM t'), /two columns with the name key/)
  })

  await t.test('a tombstone deletes its key although the query raises an error for it', async () => {
    const sql = "SELECT key, CASE WHEN id > 0 THEN id ELSE error('x') END AS id FROM t"
    const { rows, failed } = await run(sql, [message({ id: 1 }, 'a'), message(null, 'a'), message({ id: 0 }, 'b')], {
      target: { isCompacted: true },
    })
    assert.deepEqual(
      [rows.map(({ key, value }) => [key, value]), failed],
      [
        [
          ['a', '{"id":1}'],
          ['a', null],
        ],
        ['2 expression'],
      ],
    )
  })

  await t.test('fields keep the names that their producer gave them', async () => {
    const record = { 'first name': 'a', name: 'b', Name: 'c', value_key: 5, key: 6 }
    assert.deepEqual(
      (await run('SELECT * EXCLUDE (id) FROM t', [{ id: 1, ...record }])).values.map(value => JSON.parse(value)),
      [record],
    )
    assert.deepEqual((await run('SELECT first_name AS first_name FROM t', [record])).values, ['{"first_name":"a"}'])
    await assert.rejects(run('SELECT first_name, 1 AS "first name" FROM t', [record]), /two columns/)
  })

  await t.test('NaN and infinity in the source are numbers, and are copied as they are', async () => {
    const records = ['{"id":1,"x":0.5}', '{"id":2,"x":NaN}', '{"id":3,"x":-Infinity}']
    const { values, failed } = await run('SELECT id, x FROM t WHERE NOT isfinite(x)', records)
    assert.deepEqual([values, failed], [records.slice(1), []])
  })

  await t.test('NaN and infinity fail their record in any spelling', async () => {
    const { values, failed } = await run('SELECT decode(value)::JSON AS raw FROM t', ['{"a":"info"}', '{"a":nan}', '{"a":-inf}'])
    assert.deepEqual([values, failed], [['{"raw":{"a":"info"}}'], ['1 json', '2 json']])
  })

  await t.test('a struct without names may have times', async () => {
    assert.match((await run("SELECT (id, TIMESTAMP '2024-01-01') AS f FROM t", [{ id: 1 }])).values[0], /1,.*"2024-01-01T00:00:00"/)
  })

  await t.test('a column for values of another type can be read without the first one', async () => {
    const { values, failed } = await run('SELECT d_string FROM t', [{ d: 1 }, { d: 2 }, { d: 'x' }])
    assert.deepEqual([values.at(-1), failed], ['{"d_string":"x"}', []])
  })
})
