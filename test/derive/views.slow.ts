/** Derived topics as views for other teams: a name stays a name, a mask holds, and a definition says who sees what. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { changeDerivation } from '../../src/derive/changes.ts'
import { planOf, planText } from '../../src/sql/derive/plan.ts'
import { jobInProcess } from '../sql/in-process.ts'
import { compiled, message } from './in-process.ts'
import { apiOf, caughtUp, clusterOf, consumed, create, send, stopped } from './support.ts'

const person = { id: 1, email: 'Ann@example.org', at: '2024-12-31T21:00:00-05:00', user: { "it's": 'x', key: 'k' }, items: [{ "it's": 2 }] }
const overOne = (name: string) => `SELECT id, (SELECT ${name}(x) OVER () FROM range(1) AS r(x)) AS n FROM t`

const pairs = "t, unnest(string_split(email, '&')) u(pair)"

test('names and masks in queries', async t => {
  const job = await jobInProcess(t)
  const query = (sql: string) => compiled(job, sql, { t: [person], u: [person] })
  /** Reviews a query as an earlier release has stored it. */
  const lostMaskOf = async (sql: string) => {
    const sources = ['t', 'u'].map(name => ({ paths: [[name]], fields }))
    const plan = await job.derive('compile', { sql, sources, copiesParts: true })
    return (await job.derive('review', { sql, plan })).lostMask
  }
  const fields = (await query('SELECT *, 1 AS one FROM t')).plan.sources[0].named
  const rowOf = async (sql: string) => {
    const { rows, failed } = await (await query(sql)).run([message(person, 'secret')])
    assert.deepEqual([rows.length, failed], [1, []], sql)
    return rows[0]
  }

  await t.test('a quoted name never becomes SQL', async () => {
    const names = ['(SELECT count(*) FROM duckdb_settings()) + sum', '1 + sum', 'sum(x) OVER () --', "it's", 'select']
    for (const name of names) await assert.rejects(query(overOne(`"${name}"`)), /does not print as it has read it/, name)
    const macro = '1) AS n FROM t); CREATE MACRO md5(x) AS x; SELECT * FROM (SELECT (SELECT sum'
    await assert.rejects(query(overOne(`"${macro}"`)), /does not print as it has read it/)
    assert.equal((await rowOf(`SELECT md5('') AS h FROM t`)).value, '{"h":"d41d8cd98f00b204e9800998ecf8427e"}')
    assert.equal((await rowOf(overOne('"sum"'))).value, '{"id":1,"n":0}')
  })

  await t.test('a name with an apostrophe works', async () => {
    const items = `user."it's" AS a, (user)."it's" AS b, items[1]."it's" + 1 AS c, (decode(value)::JSON)."user"."it's" AS "d's"`
    assert.equal((await rowOf(`SELECT ${items} FROM t`)).value, `{"a":"x","b":"x","c":3,"d's":"x"}`)
  })

  await t.test('SQL that DuckDB only spells otherwise is accepted', async () => {
    const values = {
      'id::"int"': 1,
      'id OPERATOR(main.+) 1': 2,
      "email LIKE 'A%' ESCAPE '!'": true,
      '[x FOR x IN [1, 2] IF x > id]': [2],
      '(VALUES (3))': 3,
      '(SELECT max(a) FROM (VALUES (1), (4)) AS v(a) WHERE a > 0 AND (a < 9 AND a <> id))': 4,
      'struct_pack(id, b := -1)': { id: 1, b: -1 },
    }
    const sql = `SELECT ${Object.keys(values)
      .map((item, at) => `${item} AS c${at}`)
      .join()} FROM t`
    assert.deepEqual(Object.values(JSON.parse((await rowOf(sql)).value)), Object.values(values))
    const star = 'SELECT * EXCLUDE (user, t.items) REPLACE (2 AS id, 3 AS email) RENAME ("at" AS z) FROM t'
    assert.deepEqual(JSON.parse((await rowOf(star)).value), { id: 2, email: 3, z: person.at })
  })

  await t.test('a mask that does not reach the result hides the part all the same, and is found in an earlier query', async () => {
    for (const sql of [
      'WITH m AS (SELECT id, NULL AS key FROM t) SELECT id FROM m',
      'SELECT id FROM (SELECT id, NULL AS "HEADERS" FROM t)',
      'SELECT id FROM (SELECT id, md5(key) AS "record.key" FROM t)',
      'SELECT id FROM (SELECT id, NULL::VARCHAR AS key FROM t) WHERE key IS NULL',
      "WITH a AS (SELECT id, 'x' AS key FROM t), b AS (SELECT id, key FROM a) SELECT id FROM b",
      'SELECT * EXCLUDE (key) FROM (SELECT id, NULL AS key FROM t)',
      'SELECT id FROM (SELECT * REPLACE (NULL AS key) FROM (SELECT id, key FROM t))',
      'SELECT id FROM (SELECT * RENAME (email AS key) FROM t)',
      'WITH m(id, key) AS (SELECT id, NULL FROM t) SELECT id FROM m',
      'SELECT id FROM (SELECT id, NULL FROM t) AS m(id, headers)',
      'SELECT id, email FROM t UNION ALL SELECT id, NULL AS key FROM u',
      'SELECT * EXCLUDE (key) FROM (SELECT id, key FROM t)',
      "SELECT id FROM (SELECT id, MAP {'secret': 'p'}[decode(key)] AS key FROM t)",
      'SELECT id FROM (SELECT id, TRY_CAST(decode(key) AS INT) AS key FROM t)',
      'SELECT id FROM (SELECT id, TRY_CAST(decode(key) AS INT)::VARCHAR AS key FROM t)',
      'SELECT id FROM (SELECT id, md5(key) AS key FROM t, unnest(items) u(item))',
      'WITH a AS (FROM t), m AS (SELECT id, NULL AS key FROM a) SELECT id FROM m',
      "SELECT id FROM (SELECT id, email || 'key' AS key FROM t)",
      ...["'x'", 'sha256(email)', 'left(decode(key), 2)'].map(mask => `SELECT n FROM (SELECT id + 1 AS n, ${mask} AS key FROM t)`),
      'WITH m(n, key) AS (SELECT id + 1, md5(email) FROM t) SELECT n FROM m',
      ...["'user-' || id AS key", 'id AS key', 'left(email, 1) AS key', "MAP {'id': id::VARCHAR} AS headers"].map(
        mask => `WITH m AS (SELECT id, sha256(email) AS e, ${mask} FROM t) SELECT id, e FROM m`,
      ),
      "WITH p AS (SELECT split_part(email, '@', 2) AS key, split_part(email, '@', 1) AS name FROM t) SELECT name FROM p",
      ...["'user-' || id", "split_part(pair, '=', 1)"].map(mask => `SELECT pair FROM (SELECT pair, ${mask} AS key FROM ${pairs})`),
    ]) {
      assert.deepEqual((await query(sql)).plan.omits, ['key', 'headers'], sql)
      assert.match(await lostMaskOf(sql), /^(key|headers)$/, sql)
    }
    for (const sql of [
      'SELECT *, NULL AS key FROM (SELECT id, key FROM t)',
      'SELECT * FROM (SELECT user.*, NULL AS key FROM t)',
      // The rows would lack the field, and have the key of the record in its place.
      'SELECT user.*, key FROM t',
      'SELECT unnest(user), key FROM t',
      'SELECT * RENAME (email AS key), key FROM t',
    ])
      await assert.rejects(query(sql), /two columns key/)
    for (const select of ['*', 'id, key', '* EXCLUDE (key), NULL AS key'])
      assert.equal((await rowOf(`WITH m AS (SELECT id, NULL AS key FROM t) SELECT ${select} FROM m`)).key, null)
  })

  await t.test('an inner column of that name which the query reads, or splits from a pair, is no mask', async () => {
    const unmasked = [
      `WITH p AS (SELECT split_part(pair, '=', 1) AS key, split_part(pair, '=', 2) AS v FROM ${pairs}) SELECT v FROM p`,
      `WITH p(headers, v) AS (SELECT split(pair, '=')[1], split(pair, '=')[2] FROM ${pairs}) SELECT v FROM p`,
      `WITH p AS (SELECT split_part(pair, '=', 1) AS key, split_part(pair, '=', 2) AS v FROM ${pairs}) SELECT v FROM p WHERE key = 'a'`,
      `WITH p(headers, v) AS (SELECT split(pair, '=')[1], split(pair, '=')[2] FROM ${pairs}) SELECT v, headers AS h FROM p`,
      'SELECT key AS pseudonym FROM (SELECT md5(key) AS key FROM t)',
      'SELECT id FROM (SELECT id, 0 AS timestamp FROM t)',
      "SELECT id FROM (SELECT id, decode(key) AS key FROM t) WHERE key <> ''",
      'SELECT id FROM (SELECT id, t.key AS key, headers FROM t)',
      'SELECT id FROM (SELECT id, decode(key) AS key FROM t)',
      'SELECT id FROM (SELECT id, [user][1].key AS key FROM t)',
      'SELECT id FROM (SELECT id, key::VARCHAR AS key FROM t)',
      'SELECT id FROM (SELECT id, key.decode()::TEXT AS key FROM t)',
      'WITH s(a, b) AS (SELECT email AS key, id FROM t) SELECT a, b FROM s',
      'SELECT a, b FROM (SELECT email AS key, id FROM t) s(a, b)',
      'SELECT id, email AS label FROM t UNION ALL SELECT id, email AS key FROM u',
      'SELECT key AS attr FROM (SELECT user.key FROM t UNION ALL SELECT NULL AS key FROM u)',
      "SELECT headers ->> 'host' AS host FROM (SELECT decode(value) -> 'headers' AS headers FROM t)",
      'WITH c(code) AS (VALUES (1)), l AS (SELECT code + 1 AS key, code FROM c) SELECT id FROM t JOIN l ON code = id',
      "SELECT key AS attr FROM (SELECT 'name' AS key FROM t UNION ALL SELECT NULL AS key FROM u)",
      'SELECT user.* EXCLUDE (key), user.key AS value_key FROM t',
      "SELECT label FROM t JOIN (VALUES (1, 'a', 'b')) AS v(id, key, label) USING (id)",
      "SELECT {'key': id} AS pair, struct_pack(key := id) AS other FROM t",
      'SELECT *, NULL AS key FROM (SELECT id AS key_1 FROM t)',
    ]
    for (const sql of unmasked) assert.equal(await lostMaskOf(sql), null, sql)
  })

  await t.test('the aliases of text functions read the text of the producer', async () => {
    const sql = 'SELECT lcase("at") AS l, ucase("at") AS u, char_length("at") AS c, character_length(items) AS n FROM t'
    assert.deepEqual(JSON.parse((await rowOf(sql)).value), { l: person.at.toLowerCase(), u: person.at, c: 25, n: 1 })
  })
})

test('definitions of views', async t => {
  const broker = (await clusterOf(t, 1)).brokers[0]!
  const api = apiOf(broker)
  const derive = (name: string, sql: string, more = {}) => api.call('POST /derived-topics', { name, sql, ...more })
  const alter = (topic: string, sql: string) => api.call('PATCH /derived-topics/:topic', { topic, sql })
  /** Gives a topic another text of its query, and a plan as 0.8.0 has stored it. */
  const setEarlier = (name: string, sql: string) =>
    changeDerivation(broker.services, broker.services.topics.byName(name)!, current => {
      const plan = { ...planOf(current), compiler: undefined, isChecked: undefined, mergesUnions: undefined, rules: undefined }
      return { ...current, sql, plan: planText(plan) }
    })
  await create(api, 't', [person])

  await t.test('an earlier plan with a misread name or a lost mask stops', async () => {
    const masked = (select: string) => `SELECT ${select} FROM (SELECT id, NULL AS key FROM t)`
    const earlier = { misread: overOne('"1 + sum"'), unmasked: masked('id'), plain: 'SELECT key, NULL AS headers, "id" FROM t' }
    for (const [name, sql] of Object.entries(earlier)) {
      await derive(name, name === 'plain' ? sql : 'SELECT id FROM t', { from: 'latest' })
      await setEarlier(name, sql)
    }
    await send(api, 't', [person])
    await stopped(api, 'misread', /compiles its query in another way/)
    assert.deepEqual(await consumed(broker, 'misread'), [])
    await stopped(api, 'unmasked', /tries to hide the key/)
    assert.deepEqual((await caughtUp(api, 'plain')).warnings, [])
    await alter('misread', 'SELECT id FROM t')
    await alter('unmasked', masked('*'))
    for (const name of ['misread', 'unmasked']) {
      assert.deepEqual((await caughtUp(api, name)).warnings, [])
      assert.deepEqual(await consumed(broker, name), ['{"id":1}'])
    }
  })

  await t.test('the fields that a query names get columns beside a wide star', async () => {
    const wide = Object.fromEntries(Array.from({ length: 250 }, (_, at) => [`f${at}`, at]))
    await create(api, 'wide', [wide, { ...wide, email: 'a' }])
    const sql = 'SELECT * EXCLUDE (email), md5(email) AS person FROM wide'
    assert.doesNotMatch((await derive('hashed', sql)).warnings.join(), /may get no column/)
    await caughtUp(api, 'hashed')
    assert.deepEqual((await api.call('POST /sql', { sql: 'SELECT count(person) FROM hashed' })).rows, [[1]])
    const limited = await api.call('POST /derived-topic-trials', { sql, configs: { 'bayou.value.columns.max': '100' } })
    assert.match(limited.warnings.join(), /251 fields, so person may get no column/)
    const unnamed = await api.call('POST /derived-topic-trials', { sql: 'SELECT * EXCLUDE (email) FROM wide' })
    assert.equal(unnamed.configs['bayou.value.columns.max'], undefined)
  })

  await t.test('alter names a field that it reads as another type, with a form that keeps the result', async () => {
    await create(api, 'sales', [{ id: 1 }])
    const sql = 'SELECT id + 1 AS id, sold::DATE AS day FROM sales'
    await derive('days', sql, { from: 'latest' })
    await send(api, 'sales', [{ id: 2, sold: person.at }])
    await caughtUp(api, 'days')
    const retyped = async (text: string) => (await alter('days', text)).warnings.filter(one => one.includes('now read'))
    assert.match(
      (await retyped(sql)).join('\n'),
      /^Expressions now read sold of sales as timestamp, no longer as string.*\(sold ->> '\$'\)\.$/,
    )
    assert.deepEqual([await retyped(sql), await retyped(sql.replace('sold', () => "(sold ->> '$')"))], [[], []])
    await send(api, 'sales', [{ id: 2, sold: person.at }])
    await caughtUp(api, 'days')
    assert.deepEqual(await consumed(broker, 'days'), Array(2).fill('{"id":3,"day":"2024-12-31"}'))
  })
})
