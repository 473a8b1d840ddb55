/** A query gives the answer that the messages have, or the error INCOMPLETE with advice that works. */
import assert from 'node:assert/strict'
import { randomBytes, randomUUID } from 'node:crypto'
import { test } from 'node:test'
import type { ApiError } from '../../src/contract/api-error.ts'
import { apiAt, refused, startCluster, urlOf } from '../admin/support.ts'
import { avro, base64, withId } from '../schemas/messages.ts'
import { RestClient, record } from '../schemas/support.ts'
import { patient, rowsOf } from './support.ts'

const cluster = await startCluster(1, { ...patient, '--table-flush-interval-ms': '60000', '--sql-memory-bytes': String(2 ** 28) })
const api = apiAt(urlOf(cluster.brokers[0]!))
const registry = new RestClient(urlOf(cluster.brokers[0]!))

type Message = string | Buffer | null

async function send(topic: string, ...messages: Message[]): Promise<void> {
  const records = messages.map((one, at) => ({ key: String(at), value: Buffer.isBuffer(one) ? base64(one) : one }))
  await api.call('POST /topics/:topic/records', { topic, records })
}

async function create(name: string, messages: Message[], configs = {}): Promise<void> {
  await api.call('POST /topics', { name, partitions: 1, configs: { 'bayou.value.format': 'auto', ...configs } })
  await send(name, ...messages)
}

/** The message gets its columns by a backfill, so the record's columns keep their names. */
async function createLate(topic: string, message: string): Promise<void> {
  await create(topic, [message], { 'bayou.value.format': 'bytes' })
  await rowsOf(api, `SELECT count(*) FROM ${topic}`)
  await api.call('PATCH /topics/:topic/configs', { topic, configs: { 'bayou.value.format': 'auto' } })
  await cluster.sync()
}

async function expect(sql: string, ...rows: unknown[][]): Promise<void> {
  assert.deepEqual(await rowsOf(api, sql), rows, sql)
}

test('value is the message, also in typed rows', async () => {
  const { id } = await registry.register('whole-value', record('Order', { name: 'n', type: 'long' }))
  const messages = ['{"n":1,"user":{"name":"Zoë"},"tags":["a"]}', '{ "n": 2.50 }', null, 'text', '', '{}', withId(id, avro(7))]
  await create('whole', messages)
  const hex = messages.map(one => [one === null ? null : Buffer.from(one).toString('hex')])
  await expect('SELECT lower(hex(value)) FROM whole ORDER BY "offset"', ...hex)
  await expect('SELECT count(value), count(*) FILTER (value IS NULL) FROM whole', [6, 1])
  await expect(`SELECT n FROM whole WHERE decode(value, 'replace') LIKE '%Zoë%'`, [1])
  await expect('SELECT a.value FROM whole a JOIN whole b ON a.value = b.value WHERE b.n = 2.5', [messages[1]])
  assert.ok((await rowsOf(api, 'FROM whole LIMIT 1'))[0]!.includes(messages[0]))
  await refused(api.call('POST /sql', { sql: "SELECT __bayou_printed_message('bayou table 0', 0, 0)" }), 400, 'INVALID_SQL', /not allowed/)
})

test('value is the message in the current state and for an erasure', async () => {
  await create('people', ['{"name":"Ann"}', '{"name":"Bob"}'], { 'cleanup.policy': 'compact' })
  await send('people', '{"name":"Cy"}')
  await expect('SELECT decode(value) FROM current.people ORDER BY key', ['{"name":"Cy"}'], ['{"name":"Bob"}'])
  const preview = await api.call('POST /topics/:topic/erasures/preview', { topic: 'people', where: "decode(value) LIKE '%Bob%'" })
  assert.equal(preview.records, 1)
})

test('a whole row of the current state equals that of its record', async () => {
  for (const hasTable of [false, true]) {
    const topic = `staff_${hasTable}`
    await create(topic, ['{"name":"Ann"}', '{"name":"Bob"}'], { 'bayou.current.table': String(hasTable) })
    await send(topic, '{"name":"Cy"}')
    await expect(`SELECT name FROM (FROM ${topic} EXCEPT FROM current.${topic})`, ['Ann'])
    await expect(`SELECT count(*) FROM (FROM ${topic} INTERSECT ALL FROM current.${topic})`, [2])
    await expect(`SELECT name FROM ${topic} t WHERE t NOT IN (SELECT c FROM current.${topic} c)`, ['Ann'])
  }
  await expect("SELECT count(COLUMNS('^value$')) FROM current.staff_false", [2])
  assert.ok((await rowsOf(api, "FROM current.staff_false WHERE name = 'Cy'"))[0]!.includes('{"name":"Cy"}'))
})

test('only the files that a statement covers are read for value', async () => {
  await create('parts', ['{"n":0}'])
  for (let n = 1; n < 4; n++) await rowsOf(api, 'SELECT count(*) FROM parts').then(() => send('parts', `{"n":${n}}`))
  for (const [rest, n] of Object.entries({ 'LIMIT 1': 0, 'WHERE "offset" = 2': 2, 'ORDER BY "offset" DESC LIMIT 1': 3 })) {
    const { rows, tables } = await api.call('POST /sql', { sql: `SELECT decode(value) FROM parts ${rest}` })
    assert.deepEqual([rows, tables[0]!.files], [[[`{"n":${n}}`]], 1], rest)
  }
})

test('a name that only begins like a field does not make SQL read all messages', async () => {
  const long = () => JSON.stringify({ n: 1, text: randomBytes(300_000).toString('hex') })
  await create('notes', [long()])
  await rowsOf(api, 'SELECT count(*) FROM notes').then(() => send('notes', '{"n":2,"text":"short"}'))
  const { rows, tables } = await api.call('POST /sql', { sql: 'SELECT arg_max(t, n).text FROM notes t WHERE "offset" = 1' })
  assert.deepEqual(rows, [['short']])
  assert.ok(tables[0]!.bytes < 200_000, `${tables[0]!.bytes} bytes were read`)
})

test('a field that was always null keeps its name in the rows that lack it', async () => {
  await create('coupons', ['{"code":"a"}'])
  await create('carts', ['{"n":0,"user":null,"code":null}', '{"n":1}'])
  await expect('SELECT user FROM carts WHERE "offset" = 1', [null])
  await expect('SELECT count(*) FROM coupons WHERE code IN (SELECT code FROM carts WHERE "offset" = 1)', [0])
})

test('an always-null field keeps its name whatever the other rows have', async () => {
  const { id } = await registry.register('visits-value', record('Visit', { name: 'n', type: 'long' }))
  await create('visits', ['{"n":0,"user":null}', withId(id, avro(7))])
  await expect('SELECT user FROM visits WHERE "offset" = 0', [null])
})

test('a field named user keeps its name beside another field without a column', async () => {
  for (const format of ['auto', 'bytes']) {
    await create(`calls_${format}`, ['{"n":0,"user":null}', '{"n":1,"note":null}'], { 'bayou.value.format': format })
    await expect(`SELECT user, note FROM calls_${format} WHERE "offset" = 1`, [null, null])
  }
})

test('a field keeps its name if DuckDB has a function of that name for its session', async () => {
  const names = ['current_user', 'session_user', 'current_role', 'current_catalog', 'current_schema']
  const messageOf = (value: string | null) => JSON.stringify({ n: 0, ...Object.fromEntries(names.map(name => [name, value])) })
  await create('logins', [messageOf('ann')], { 'bayou.value.format': 'bytes' })
  await create('logouts', [messageOf(null), '{"n":1}'])
  for (const name of names) {
    await expect(`SELECT ${name} FROM logins`, ['ann'])
    await expect(`SELECT ${name} FROM logouts WHERE "offset" = 1`, [null])
  }
})

test('a name of a subquery or of the session does not give a field the type of other rows', async () => {
  const messages = ['{"n":1,"amount":"n/a","code":"a"}', '{"n":1,"amount":9}', '{"n":1,"amount":10}']
  await create('vouchers', ['{"code":1}'])
  await create('fees', messages, { 'bayou.value.format': 'bytes' })
  await create('tolls', messages, { 'bayou.value.columns.max': '1' })
  await expect('SELECT max(amount), current_schema FROM tolls WHERE "offset" > 0', [10, 'main'])
  await expect('SELECT max(amount), (SELECT max(code) FROM vouchers) FROM fees WHERE "offset" > 0', [10, 1])
  await create('stamps', ['{"code":1}'], { 'bayou.value.format': 'bytes' })
  for (const inner of ['vouchers', 'stamps', '(FROM vouchers)', '(VALUES (1)) v(code)'])
    await expect(`SELECT sum(amount) FROM fees WHERE "offset" > 0 AND n IN (SELECT code FROM ${inner})`, [19])
  await expect('SELECT count(*) FROM vouchers WHERE EXISTS (FROM fees f WHERE f."offset" > 0 AND f.amount > 0 AND code IS NOT NULL)', [0])
})

test('a field that only other rows have keeps its name, and changes no type', async () => {
  const messages = ['{"n":1,"amount":"n/a","code":"a","user":"ann","box":{"v":"n/a","w":1}}']
  for (const amount of [9, 10]) messages.push(JSON.stringify({ n: 1, amount, box: { v: amount } }))
  await create('tickets', ['{"k":1,"code":"a"}'], { 'bayou.value.format': 'bytes' })
  await create('gates', ['{"x":1}'])
  await create('fares', messages, { 'bayou.value.format': 'bytes' })
  await create('rides', messages, { 'bayou.value.columns.max': '1' })
  for (const topic of ['fares', 'rides']) {
    const rows = `FROM ${topic} WHERE "offset" > 0`
    await expect(`SELECT max(amount), max(user) ${rows}`, [10, null])
    await expect(`SELECT sum(amount), max(code) ${rows}`, [19, null])
    await expect(`SELECT max(box.v), max(box.w) ${rows}`, [10, null])
    await expect(
      `SELECT count(*) FROM tickets WHERE k = 1 AND EXISTS (${rows} AND amount > 0 AND EXISTS (FROM gates WHERE code = 'a'))`,
      [0],
    )
  }
})

test('an object that is a text in other rows has the members that only other rows have', async () => {
  const messages = ['{"box":{"v":1,"w":2}}', '{"box":"none"}', '{"box":{"v":9}}', '{"box":{"v":10}}']
  await create('crates', messages, { 'bayou.value.format': 'bytes' })
  await expect('SELECT count(box), max(box.v), max(box.w) FROM crates WHERE "offset" > 1', [2, 10, null])
  await expect('SELECT box, box.w FROM crates WHERE "offset" = 2', [{ v: 9, w: null }, null])
})

test('the spellings of a field without a column are one field', async () => {
  const messages = ['{"n":1,"code":"a","Name":"x"}', '{"n":1,"name":"y"}']
  await create('labels', messages, { 'bayou.value.format': 'bytes' })
  await create('badges', messages, { 'bayou.value.columns.max': '1' })
  for (const topic of ['labels', 'badges']) {
    await expect(`SELECT code, name FROM ${topic} WHERE "offset" = 1`, [null, 'y'])
    await expect(`SELECT name FROM ${topic} ORDER BY "offset"`, ['x'], ['y'])
  }
})

test('a field named user keeps its name in a lambda', async () => {
  await create('tips', ['{"n":1,"user":"ann"}', '{"n":1,"amount":9}'], { 'bayou.value.columns.max': '1' })
  await expect('SELECT amount, list_transform([1], lambda x: user) FROM tips WHERE "offset" = 1', [9, [null]])
})

test('an always-null field with a reserved name has its prefix', async () => {
  await create('timed', ['{"timestamp":5}'])
  await create('untimed', ['{"n":0,"timestamp":null}', '{"n":1}'])
  await expect('SELECT count(*) FROM timed WHERE value_timestamp IN (SELECT value_timestamp FROM untimed)', [0])
  await expect('SELECT value_timestamp FROM untimed', [null], [null])
})

test('a name of a subquery does not make SQL search the rows that the outer query leaves out', async () => {
  await create('wanted', ['{"number":2}'], { 'bayou.value.format': 'bytes' })
  await create('blobs', [randomBytes(300_000), '{"n":1}'])
  await rowsOf(api, 'SELECT count(*) FROM blobs').then(() => send('blobs', '{"n":2}'))
  const sql = 'SELECT n FROM blobs WHERE "offset" = 2 AND n IN (SELECT number FROM wanted)'
  const { rows, tables } = await api.call('POST /sql', { sql })
  assert.deepEqual([rows, tables.find(({ name }) => name === 'blobs')!.files], [[[2]], 1])
})

/** Returns the results of the statements that the refusal suggests. */
async function advised(sql: string, reason: RegExp): Promise<unknown[][][]> {
  const error = await api.call('POST /sql', { sql }).then(
    () => assert.fail(`${sql} is not refused`),
    (thrown: ApiError) => thrown,
  )
  assert.deepEqual([error.status, error.code], [422, 'INCOMPLETE'], error.message)
  assert.match(error.message, reason)
  assert.match(error.hint!, /--allow-incomplete/)
  return await Promise.all(error.suggestions.map(suggestion => rowsOf(api, suggestion.sql)))
}

/** Each group of messages gets a file. The backfill is off, so that no column gets a wider type. */
async function mixed(name: string, ...groups: object[][]): Promise<void> {
  await create(name, [null], { 'bayou.table.retype.bytes.max': '0' })
  for (const group of groups) {
    await send(name, ...group.map(one => JSON.stringify(one)))
    await rowsOf(api, `SELECT count(*) FROM ${name}`)
  }
}

test('a field of several types is seen whole, or the refusal says how to read it', async () => {
  const both = (n: unknown) => ({ n, user: { n } })
  await mixed('kinds', [both(10), both(20), both(0)], [both('30'), both('n/a'), both({ a: 1 }), {}])
  for (const n of ['n', 'k.user.n']) {
    await expect(`SELECT count(${n}), count(*) FILTER (${n} IS NULL), count(DISTINCT ${n}) FROM kinds k`, [6, 2, 6])
    await expect(`SELECT sum(TRY_CAST(${n} AS DOUBLE)), count(*) FILTER (${n} IN ('n/a', '10')) FROM kinds k`, [60, 2])
    await expect(`SELECT count(*) FROM kinds k WHERE ${n} > 15`, [2])
    await expect(`SELECT count(*) FILTER (${n} <> 0), count(*) FILTER (NOT ${n} = 30), count(${n}) FROM kinds k`, [5, 5, 6])
    await expect(`SELECT sum(${n}) FROM kinds k WHERE "offset" < 5`, [60])
    await expect(`SELECT sum(${n}) FROM kinds k WHERE ${n} > 15`, [50])
    assert.deepEqual(
      await advised(
        `SELECT sum(${n}) FROM kinds k`,
        /n is not always a number: ("n\/a" at partition 0, offset 5|{"a":1} at partition 0, offset 6)/,
      ),
      [[[60]]],
    )
  }
  assert.equal((await rowsOf(api, "FROM kinds WHERE n = 'n/a'")).length, 1)
  assert.equal((await rowsOf(api, 'FROM kinds')).length, 8)
  await expect(`SELECT count(struct_extract(k.user, 'n')) FROM kinds k`, [6])
  await expect(`SELECT count(k.user ->> 'n') FROM kinds k`, [6])
  await expect('SELECT list(n ORDER BY "offset") FROM kinds WHERE n > 15 OR "offset" = 5', [[20, 30, 'n/a']])
  await expect('SELECT n, "user" FROM kinds WHERE "offset" IN (1, 5) ORDER BY "offset"', [10, { n: 10 }], ['n/a', { n: 'n/a' }])
  await expect('SELECT count(*) FROM kinds JOIN range(25) r(id) ON n = id', [3])
  await expect(`SELECT avg(n), max(n) FROM kinds WHERE n <> 'n/a' AND "offset" <> 6`, [15, 30])
  await expect(`SELECT n ->> 'a', n.a FROM kinds WHERE "offset" IN (5, 6) ORDER BY "offset"`, [null, null], ['1', 1])
  await expect('SELECT n, n_string FROM kinds WHERE "offset" = 5', [null, 'n/a'])
  const { rows, warnings } = await api.call('POST /sql', { sql: 'SELECT min(n) FROM kinds', allowIncomplete: true })
  assert.deepEqual([rows, warnings.length], [[[0]], 1])
})

test('a pattern takes whole fields', async () => {
  await mixed('picked', [{ id: 1, n: 1 }], [{ id: 2, n: 'n/a' }])
  for (const items of ["count(COLUMNS('^n$'))", "COLUMNS('^(n)$') AS 'm'", "COLUMNS(['n'])", "COLUMNS(lambda c: c = 'n')", "p.* LIKE 'n'"])
    await expect(`SELECT ${items} FROM (FROM picked) p WHERE id = 2`, [items.startsWith('count') ? 1 : 'n/a'])
  await expect("SELECT count(COLUMNS('^n')), sum(COLUMNS('^id$')) FROM picked", [2, 3])
  await expect(`SELECT count(COLUMNS('^n$')) FROM picked WHERE "offset" < 2`, [1])
  await expect("SELECT count(COLUMNS('^x$')), count(COLUMNS(['x', 'id'])) FROM picked, range(1) r(x)", [3, 2, 3])
})

test('a field of several columns is whole, or refused, if it is taken from a whole row', async () => {
  await mixed('packed', [{ id: 1, n: 1 }], [{ id: 2, n: 'n/a' }])
  await expect('SELECT count(n) FROM (SELECT unnest(p) FROM packed p WHERE id > 0)', [2])
  await expect('SELECT n FROM (SELECT unnest(arg_max(p, id)) FROM packed p)', ['n/a'])
  for (const from of ['SELECT max(COLUMNS(*)) FROM packed p WHERE id > 0', 'PIVOT packed ON id USING count(*)'])
    await advised(`SELECT count(n) FROM (${from})`, /n is not always a number/)
  const last = 'FROM (SELECT arg_max(p, id) AS last FROM packed p)'
  await expect(`SELECT last.id, last.n ${last}`, [2, 'n/a'])
  await expect(`SELECT last.n, last.n_string ${last}`, [null, 'n/a'])
  const step = 'SELECT p.* FROM packed p, r WHERE p.id = r.id - 1 AND r.n IS NOT NULL'
  await expect(`WITH RECURSIVE r AS (FROM packed WHERE id = 2 UNION ALL ${step}) SELECT count(*) FROM r`, [2])
  assert.equal((await rowsOf(api, 'SELECT p.*, r.n FROM packed p JOIN range(3) r(n) ON r.n = p.id')).length, 2)
})

test('a field of several columns is whole if it is taken by its position', async () => {
  await mixed('placed', [{ box: { n: 1 }, lid: { m: 1 } }], [{ box: { n: 'n/a' }, lid: { m: 2 } }])
  await expect('SELECT count(struct_extract_at(box, 1)) FROM placed', [2])
  await expect('SELECT count(struct_values(box)[1]) FROM placed', [2])
  await expect('SELECT sum(struct_extract_at(lid, 1)), sum(struct_values(lid)[1]) FROM placed', [3, 3])
  await expect('SELECT count(struct_extract_at(box, 1)), count(box.n_string) FROM placed', [1, 1])
})

test('the other spelling of a field is refused if it is taken from a whole row or a struct', async () => {
  await create('trades', ['{"t":1,"T":2,"k":{"v":3,"V":4}}'])
  const last = 'FROM (SELECT arg_max(r, "offset") AS last FROM trades r)'
  await advised(`SELECT last."T" ${last}`, /The field "T" is in/)
  await advised('SELECT candle."V" FROM (SELECT k AS candle FROM trades)', /The field "V" is in/)
  await expect(`SELECT last.t, last.k.v ${last}`, [1, 3])
})

test('a boolean beside other values is cast to a number', async () => {
  await mixed('flags', [{ f: true }, { f: true }, { f: false }], [{ f: 1 }, { f: 'unknown' }])
  await expect('SELECT sum(TRY_CAST(f AS INTEGER)), count(f) FROM flags', [3, 5])
})

test('a field beyond the limit of columns is read from the messages', async () => {
  await create('full', ['{"id":1,"n":1}', '{"id":2,"n":2}'], { 'bayou.value.columns.max': '3' })
  await rowsOf(api, 'SELECT count(*) FROM "full"')
  await send('full', '{"id":3,"n":"n/a"}')
  await rowsOf(api, 'SELECT count(*) FROM "full"')
  await send('full', '{"id":4,"issue":{"title":"a"},"user":"ann"}')
  await expect('SELECT max(issue.title), count(n) FROM "full"', ['a', 3])
  await expect('SELECT max(user) FROM "full"', ['ann'])
  const older = `SELECT count(*) FROM "full" WHERE timestamp < '2021-01-01'`
  await expect(older, [0])
  await send('full', '{"id":5,"timestamp":"2020-05-01T10:00:00Z"}')
  assert.deepEqual(await advised(older, /"timestamp" of full is ambiguous/), [[[1]], [[0]]])
})

test('many fields without a column are read as if they had one', async () => {
  await create('crowded', ['{"id":1,"n":1,"note":"a"}'], { 'bayou.value.columns.max': '3' })
  await rowsOf(api, 'SELECT count(*) FROM crowded')
  const others = Array.from({ length: 60 }, (_, at) => [`field_${String.fromCodePoint(97 + (at % 26), 97 + Math.floor(at / 26))}`, at])
  await send('crowded', ...others.map(entry => JSON.stringify(Object.fromEntries([['id', 1], entry]))), '{"id":1,"n":"n/a"}')
  await expect('SELECT count(note), sum(id) FROM crowded', [1, 62])
  for (const items of ['count(n)', "count(COLUMNS('^n$'))"]) await expect(`SELECT ${items} FROM crowded`, [2])
  await expect("SELECT max(COLUMNS('_ab$')) FROM crowded", [26])
  for (const items of ['*', '* EXCLUDE (value)']) {
    const { columns, rows, warnings } = await api.call('POST /sql', { sql: `SELECT ${items} FROM crowded` })
    assert.deepEqual([rows.length, columns.filter(({ name }) => name.startsWith('field_')).length, warnings], [62, 60, []])
  }
})

test('an object that is too wide for columns has its members, lists and times', async () => {
  const issue = (n: number) => ({ title: 'bug', opened: '2026-03-01T10:00:00Z', size: n, labels: [{ name: 'docs' }], state: 'open' })
  await create(
    'issues',
    [9, 10].map(n => JSON.stringify({ id: n, issue: issue(n) })),
    { 'bayou.value.columns.max': '3' },
  )
  await expect('SELECT typeof(issue) FROM issues LIMIT 1', ['JSON'])
  await expect("SELECT max(issue.size), max(year(issue.opened)) FROM issues WHERE issue.title LIKE 'b%'", [10, 2026])
  await expect('SELECT label.name, count(*) FROM issues, unnest(issue.labels) AS u(label) GROUP BY 1', ['docs', 2])
  await expect("SELECT issue ->> 'state' FROM issues WHERE id = 9", ['open'])
})

test('a filter that leaves out a word works while no row has it', async () => {
  await create('batteries', ['{"level":40}', '{"level":60}'])
  await expect("SELECT avg(level) FROM batteries WHERE level <> 'n/a'", [50])
  await send('batteries', '{"level":"n/a"}')
  await expect("SELECT avg(level) FROM batteries WHERE level <> 'n/a'", [50])
  await send('batteries', '{"level":"low"}')
  await advised("SELECT avg(level) FROM batteries WHERE level <> 'n/a'", /^level is not always a number: "low" at partition 0, offset 3/)
})

test('ids as keys refuse neither a star nor another field', async () => {
  await create('by_id', ['{"note":"a"}', JSON.stringify({ [randomUUID()]: 1 }), 'text'])
  await expect('SELECT count(note) FROM by_id', [1])
  assert.equal((await rowsOf(api, 'SELECT * FROM by_id')).length, 3)
})

test('a text column with numbers and words is compared with numbers', async () => {
  await mixed('texts', [{ n: 'n/a' }, { n: 9 }, { n: '10' }, { n: 'none' }])
  await expect('SELECT count(*) FROM texts WHERE n > 9', [1])
  await expect('SELECT count(*) FROM texts WHERE n <> 9', [3])
  await expect('SELECT n FROM texts WHERE n BETWEEN 10 AND 11', ['10'])
  assert.deepEqual(await advised('SELECT sum(n) FROM texts', /^n is not always a number: "n\/a" at partition 0, offset 1\./), [[[19]]])
  await create('prices', ['{"p":"9.4"}', '{"p":"10"}', '{"p":"free"}'], { 'bayou.value.json.hints': 'p:text' })
  await expect('SELECT count(*) FROM prices WHERE p = 9', [0])
  await expect('SELECT max(p) FROM prices WHERE p > 0', [10])
  await send('prices', '{"p":"$4,000"}')
  await advised('SELECT count(*) FROM prices WHERE p > 1000', /^p is not always a number: "\$4,000" at partition 0, offset 3\./)
})

test('spellings of a name are one field, unless a message has both', async () => {
  await mixed('spelled', [{ userId: 1, t: 1, T: 2 }], [{ userid: 2, t: 3, T: 4 }])
  await expect('SELECT sum(userId), sum(userid), sum(t) FROM spelled', [3, 3, 4])
  assert.deepEqual(await advised('SELECT sum("T") FROM spelled', /is in "T_2"/), [[[6]]])
})

test('an ambiguous name is refused, with a statement for each meaning', async () => {
  await createLate('events', '{"id":1,"timestamp":"2020-05-01T10:00:00Z","offset":7}')
  for (const sql of [
    "SELECT count(*) /* é */ FROM events WHERE timestamp < '2021-01-01'",
    `SELECT count(e.id) FROM events AS e WHERE e."timestamp" < '2021-01-01';`,
    `SELECT count(*) FROM (SELECT timestamp FROM events) WHERE timestamp < '2021-01-01'`,
    `SELECT count(*) FROM events WHERE timestamp::VARCHAR LIKE '2020%'`,
    `WITH e AS (FROM events) SELECT count(*) FROM e WHERE timestamp < '2021-01-01'`,
    `SELECT count(*) FROM events a, events b WHERE a.timestamp = b.timestamp AND b.timestamp < '2021-01-01'`,
  ])
    assert.deepEqual(await advised(sql, /"timestamp" of events is ambiguous/), [[[1]], [[0]]], sql)
  assert.deepEqual(await advised('SELECT count(*) FROM events a JOIN events USING (timestamp)', /is ambiguous/), [[[1]], [[1]]])
  await expect('SELECT max(id) AS "offset" FROM events HAVING "offset" > 0', [1])
  const erased = async (where: string) => (await api.call('POST /topics/:topic/erasures/preview', { topic: 'events', where })).records
  assert.deepEqual([await erased('id = 1'), await erased('value_offset = 7'), await erased('record."offset" = 7')], [1, 1, 0])
  for (const where of ['"offset" = 7', `"offset"::TEXT = '7'`])
    await assert.rejects(erased(where), { code: 'INCOMPLETE', hint: undefined, suggestions: [] })
})

test('a name of an inner query or a lambda is not ambiguous in the table around it', async () => {
  await createLate('readings', '{"id":1,"timestamp":"2020-05-01T10:00:00Z","key":"b","value":7}')
  await create('sensors', ['{"id":1}'])
  for (const sql of [
    "SELECT count(*) FROM readings WHERE id IN (SELECT id FROM sensors WHERE timestamp > '2021-01-01')",
    'SELECT id FROM readings, (SELECT max(timestamp) FROM sensors)',
    'SELECT list_transform([id], lambda value: value)[1] FROM readings',
    `SELECT (SELECT count(*) FROM json_each('{"a":1}') WHERE key = 'a') FROM readings`,
    "SELECT id FROM (SELECT * EXCLUDE (timestamp), now() AS timestamp FROM readings) WHERE timestamp > '2021-01-01'",
  ])
    await expect(sql, [1])
  const correlated = "SELECT count(*) FROM readings r WHERE EXISTS (FROM sensors WHERE r.timestamp < '2021-01-01')"
  assert.deepEqual(await advised(correlated, /is ambiguous/), [[[1]], [[0]]])
})

test('a member of bytes is refused, since it would be NULL', async () => {
  await create('raw_json', ['{"user":{"id":7}}'])
  for (const sql of [
    "SELECT value ->> '$.user.id' FROM raw_json",
    "SELECT value::JSON ->> '$.user.id' FROM raw_json",
    "SELECT r.value -> 'user' ->> 'id' FROM raw_json r",
    `SELECT from_json(value, '{"user":{"id":"TEXT"}}').user.id FROM raw_json`,
    "SELECT e.value ->> 'id' FROM raw_json r, json_each(r.value) e",
    "WITH e AS (SELECT value FROM raw_json) SELECT value ->> '$.user.id' FROM e",
    "SELECT w ->> '$.user.id' FROM (SELECT v AS w FROM (SELECT value AS v FROM raw_json))",
  ])
    assert.deepEqual(await advised(sql, /decode\(value\) is the text/), [[['7']]], sql)
  const members = "SELECT r.key::VARCHAR AS key, e.value::VARCHAR, e.value ->> 'id' FROM raw_json r, json_each(decode(r.value)) e"
  await expect(members, ['0', '{"id":7}', '7'])
  const preview = api.call('POST /topics/:topic/erasures/preview', { topic: 'raw_json', where: "(value ->> '$.user.id') = '7'" })
  await assert.rejects(preview, { code: 'INCOMPLETE' })
  await expect("SELECT value ->> 'id' FROM (SELECT e.* FROM raw_json r, json_each(decode(r.value)) e)", ['7'])
})

test('a cast that escapes, an unknown schema and an ignored since are refused', async () => {
  await create('gaps', ['{"city":"Köln"}'], { 'cleanup.policy': 'compact' })
  const texts = ['value::VARCHAR', 'concat(key, value)', "value || '!'", "format('{}', value)", "coalesce(value, '')::TEXT"]
  const renamed = ['(SELECT value AS v FROM gaps)', '(SELECT value FROM gaps) s(v)', '(WITH s(v) AS (SELECT value FROM gaps) FROM s)']
  for (const rows of [...texts.map(text => `gaps WHERE ${text}`), ...renamed.map(table => `${table} WHERE v::TEXT`)])
    assert.deepEqual(await advised(`SELECT count(*) FROM ${rows} LIKE '%Köln%'`, /decode\(value\)/), [[[1]]], rows)
  for (const table of ['gaps', '(FROM gaps)']) await advised(`SELECT v::TEXT FROM ${table} s(p, o, t, y, k, v)`, /decode\(value\)/)
  await advised('WITH c AS (SELECT value FROM gaps) SELECT v::TEXT FROM c s(v)', /decode\(value\)/)
  await expect('SELECT k::TEXT || o, octet_length(v) FROM gaps s(p, o, t, y, k, v)', ['00', 16])
  await expect('SELECT octet_length(key || value) FROM gaps', [17])
  await refused(api.call('POST /sql', { sql: 'FROM current.gaps', since: 5 }), 422, 'INCOMPLETE', /"since" does not apply/)
  await send('gaps', '{"city":')
  await expect('SELECT count(city) FROM gaps', [1])
  await send('gaps', withId(99_999, avro('Oslo')))
  await advised('SELECT count(city) FROM gaps', /its schema is unknown, as at partition 0, offset 2/)
  await expect('SELECT count(*), count(value) FROM gaps', [3, 3])
})

test('a cast that escapes the value of a header is refused', async () => {
  await create('headed', ['{"id":0}'])
  const records = ['Bonn', 'Köln'].map(value => ({ key: 'k', value: '{"id":1}', headers: [{ key: 'city', value }] }))
  await api.call('POST /topics/:topic/records', { topic: 'headed', records })
  for (const rows of [
    'headed WHERE headers[1].value::VARCHAR',
    'headed WHERE headers::VARCHAR',
    "headed WHERE [h.value FOR h IN headers IF h.key = 'city'][-1] || ''",
    'headed WHERE [h.value::TEXT FOR h IN headers][1]',
    'headed, unnest(headers) u(h) WHERE h.value::VARCHAR',
    '(SELECT unnest(headers, recursive := true) FROM headed) WHERE value::VARCHAR',
    '(SELECT headers[1].value AS v FROM headed) WHERE v::VARCHAR',
    "headed, unnest(headers) u(h) WHERE h['value']::VARCHAR",
    'headed, unnest(headers) u(h) WHERE h::VARCHAR',
    "headed WHERE [h['value']::VARCHAR FOR h IN headers][1]",
    '(SELECT headers AS hs FROM headed) WHERE hs[1].value::VARCHAR',
    '(SELECT id, headers FROM headed) s(n, hs) WHERE hs[1].value::VARCHAR',
    '(WITH s(v) AS (SELECT headers[1].value FROM headed) FROM s) WHERE v::VARCHAR',
    "(SELECT map_from_entries(headers) AS m FROM headed) WHERE m['city']::VARCHAR",
  ])
    await advised(`SELECT count(*) FROM ${rows} LIKE '%Köln%'`, /A cast of headers/)
  await advised('SELECT hs::TEXT FROM headed s(p, o, t, y, k, v, hs)', /A cast of headers/)
  await expect('SELECT max(k::TEXT || n) FROM (SELECT key, len(headers) FROM headed) s(k, n)', ['k1'])
  await expect('SELECT headers[1].value::VARCHAR FROM headed WHERE "offset" = 1', ['Bonn'])
  await expect("SELECT max([decode(h.value, 'replace') FOR h IN headers]::VARCHAR) FROM headed", ['[Köln]'])
  await expect('SELECT max(r.key::VARCHAR || h.key || decode(h.value)) FROM headed r, unnest(headers) u(h)', ['kcityKöln'])
  await expect("SELECT max([h['key'] || decode(h['value']) FOR h IN headers IF h.key = 'city'][1]) FROM headed", ['cityKöln'])
})

test('a derived topic that is behind is waited for, and one that is not running is refused with its descendants', async () => {
  const sales = Array.from({ length: 5000 }, (_, id) => `{"id":${id}}`)
  await create('raw', sales)
  await api.call('POST /derived-topics', { name: 'clean', sql: 'SELECT key, id FROM raw' })
  await api.call('POST /derived-topics', { name: 'cleaner', sql: 'SELECT key, id::BIGINT AS id FROM clean' })
  await expect('SELECT count(id) FROM cleaner', [5000])
  await send('raw', ...sales)
  await expect('SELECT count(id) FROM range(1), cleaner', [10_000])
  await api.call('POST /derived-topics/:topic/pause', { topic: 'clean' })
  await advised('SELECT count(*) FROM clean', /clean is paused/)
  await advised('SELECT count(*) FROM cleaner', /stems from clean, which is paused/)
  assert.equal((await api.call('POST /topics/:topic/erasures/preview', { topic: 'cleaner', where: 'id = 1' })).records, 2)
})

test('the current state is refused only for the column that a stopped backfill has not widened', async () => {
  await create('levels', ['{"id":1,"n":1}'], { 'cleanup.policy': 'compact', 'bayou.table.retype.bytes.max': '0' })
  await expect('SELECT sum(n) FROM current.levels', [1])
  await send('levels', '{"id":2,"n":2.5}', '{"id":3,"n":3}')
  await expect('SELECT count(*), sum(id) FROM current.levels', [2, 5])
  for (const items of ['sum(n)', '*']) await advised(`SELECT ${items} FROM current.levels`, /may lack values/)
})

test('a current-state table that is behind by more than one step is waited for', async () => {
  await api.call('POST /topics', { name: 'burst', configs: { 'bayou.value.format': 'bytes', 'bayou.current.table': 'true' } })
  for (let burst = 1; burst <= 2; burst++) {
    for (let part = 0; part < 5; part++) {
      const records = Array.from({ length: 8 }, () => ({ key: randomUUID(), value: base64(randomBytes(500_000)) }))
      await api.call('POST /topics/:topic/records', { topic: 'burst', records })
    }
    await expect('SELECT count(*) FROM current.burst', [burst * 40])
  }
})

test('an alias does not hide a field without a column', async () => {
  await create('members', ['{"id":1,"email":"a"}', '{"id":2,"email":"b"}'])
  await create('blocked', ['{"id":7,"email":"b"}'], { 'bayou.value.format': 'bytes' })
  await expect('SELECT lower(email) AS email FROM members WHERE email IN (SELECT email FROM blocked)', ['b'])
  await expect('SELECT "offset" AS id FROM blocked WHERE id = 7', [0])
  await create('unnoted', ['{"id":1,"note":null}'])
  await expect('SELECT id AS note FROM unnoted WHERE note IS NULL', [1])
  await expect('SELECT id + 1 AS next FROM unnoted WHERE next = 2', [2])
})

test('a subquery is sorted by its own field without a column, not by that of the outer query', async () => {
  await create('senders', ['{"email":"a"}'])
  await create('receivers', ['{"email":"m"}', '{"email":"z"}', '{"email":"c"}'], { 'bayou.value.format': 'bytes' })
  await expect('SELECT (SELECT "offset" FROM receivers ORDER BY email DESC LIMIT 1) FROM senders', [1])
})

test('a comparison of a flag with true does not pass over a word such as yes', async () => {
  await create('consents', ['{"given":1}', '{"given":0}', '{"given":"Yes"}'])
  const preview = api.call('POST /topics/:topic/erasures/preview', { topic: 'consents', where: 'given = true' })
  await refused(preview, 422, 'INCOMPLETE', /given is not always true or false: "Yes"/)
  await expect('SELECT count(*), sum(given)::INT FROM consents WHERE given >= 0', [2, 1])
})

test('a text that is only tested for being a number stays a text elsewhere', async () => {
  await create('zips', ['{"zip":"00501"}', '{"zip":"99999"}', '{"zip":"1000"}'])
  await expect('SELECT min(zip), max(zip) FROM zips WHERE zip <> 0', ['00501', '99999'])
})

test('a flag that some producers write as a number has all its values', async () => {
  for (const format of ['auto', 'bytes']) {
    const topic = `flags_${format}`
    const messages = [1, 0, 1, true, false].map((active, n) => JSON.stringify({ n, active }))
    await create(topic, messages, { 'bayou.value.format': format })
    for (const [where, sum] of Object.entries({ 'active = true': 5, active: 5, 'active IS NOT TRUE': 5, 'active = 1': 2 }))
      await expect(`SELECT sum(n)::INT FROM ${topic} WHERE ${where}`, [sum])
    const preview = await api.call('POST /topics/:topic/erasures/preview', { topic, where: 'active = false' })
    assert.equal(preview.records, 2)
  }
})

test('a field of several types has the members of its messages, also if they have several types', async () => {
  await create('twice', ['{"a":{"x":1}}', '{"a":{"x":"w"}}', '{"a":[1]}'])
  await expect('SELECT a, to_json(a)::VARCHAR FROM twice ORDER BY "offset"', [{ x: 1 }, '{"x":1}'], [{ x: 'w' }, '{"x":"w"}'], [[1], '[1]'])
})

test('json_valid sees a text as it is, beside a JSON operator', async () => {
  await create('remarks', [JSON.stringify({ s: '{"k":1}' }), '{"s":"plain"}'])
  await expect(`SELECT json_valid(s), s ->> 'k' FROM remarks ORDER BY "offset"`, [true, '1'], [false, null])
})

test('a truncated message refuses no query, but an array of objects does', async () => {
  await create('poisoned', ['{"id":1}', '{"id":2}', '{"id":9,"am'])
  const { rows, warnings } = await api.call('POST /sql', { sql: 'SELECT max(id) FROM poisoned' })
  assert.deepEqual([rows, warnings.length], [[[2]], 1])
  await send('poisoned', '[{"id":3}]')
  await refused(api.call('POST /sql', { sql: 'SELECT max(id) FROM poisoned' }), 422, 'INCOMPLETE', /no JSON object/)
})

test('a sum over lists with a word offers the sum of their numbers', async () => {
  await create('trolleys', ['{"ns":[1,2],"items":[{"n":1},{"n":2}]}', '{"ns":[3,"unknown"],"items":[{"n":3},{"n":"unknown"}]}'])
  for (const list of ['ns', '[item.n FOR item IN items]']) {
    const refusal = await api.call('POST /sql', { sql: `SELECT sum(list_sum(${list})) FROM trolleys` }).catch(error => error)
    assert.match(refusal.message, /is not always a number: "unknown" at partition 0, offset 1/)
    await expect(refusal.suggestions[0].sql, [6])
  }
})

test('a filter beside a star finds a field without a column in a late row', async () => {
  await create('late', ['{"a":0}'], { 'bayou.value.columns': 'fixed' })
  await expect('SELECT a FROM late', [0])
  for (let from = 0; from < 3000; from += 1000)
    await send('late', ...Array.from({ length: 1000 }, (_, n) => JSON.stringify({ a: 1, b: from + n })))
  const { rows } = await api.call('POST /sql', { sql: 'SELECT * FROM late WHERE b % 1000 = 999', rowFormat: 'objects' })
  assert.deepEqual(
    rows.map(({ b }) => b),
    [999, 1999, 2999],
  )
})

test('a field without a column has its empty lists, also in rows that lack nothing else', async () => {
  await create('tagged_issues', ['{"id":1,"issue":{"n":1,"labels":[]},"tags":[]}'], { 'bayou.value.columns.max': '2' })
  await expect('SELECT count(*) FROM tagged_issues', [1])
  await send(
    'tagged_issues',
    '{"id":2,"issue":{"n":2,"labels":["bug"]},"tags":["a","b"]}',
    '{"id":3,"issue":{"n":3},"tags":[]}',
    '{"id":4}',
  )
  await expect('SELECT len(tags) FROM tagged_issues ORDER BY id', [0], [2], [0], [null])
  await expect('SELECT len(tags) FROM current.tagged_issues ORDER BY id', [2], [0], [null])
  await expect('SELECT len(issue.labels) FROM tagged_issues ORDER BY id', [0], [1], [null], [null])
  assert.deepEqual((await rowsOf(api, 'SELECT issue FROM tagged_issues ORDER BY id'))[0], [{ n: 1, labels: [] }])
  const { rows } = await api.call('POST /sql', { sql: 'FROM tagged_issues ORDER BY id', rowFormat: 'objects' })
  assert.deepEqual(
    rows.map(({ tags }) => tags),
    [[], ['a', 'b'], [], null],
  )
})

test('a field of several types keeps its values where only whole rows are compared', async () => {
  await create(
    'ratings',
    ['1', '2', '"n/a"', '"none"', '2'].map((value, id) => `{"id":${id},"stars":${value},"items":[{"n":1,"x":${value}}]}`),
  )
  await expect('SELECT count(stars), sum(item.n) FROM ratings, unnest(items) AS u(item)', [5, 5])
  await expect('SELECT count(*) FROM (SELECT stars FROM ratings WHERE stars <> 1 INTERSECT SELECT stars FROM ratings)', [3])
  await expect('SELECT count(*) FROM (SELECT stars FROM ratings UNION SELECT stars FROM ratings)', [4])
  await expect('SELECT len(list(DISTINCT stars)), len(list(DISTINCT items)) FROM ratings', [4, 4])
  await expect('SELECT DISTINCT count(DISTINCT stars) OVER () FROM ratings', [4])
  await expect('SELECT TRY_CAST(arg_max(stars, id) AS DOUBLE) FROM ratings WHERE id < 3', [null])
  await expect(`SELECT count(TRY_CAST(coalesce(stars, '0') AS DOUBLE)) FROM ratings`, [3])
  for (const item of ['arg_max(id, stars)', 'arg_max(id, items)', `MAP {1: 'bad', 2: 'good'}[stars]`])
    await refused(api.call('POST /sql', { sql: `SELECT ${item} FROM ratings` }), 422, 'INCOMPLETE', /not always a number/)
})

test('equal numbers are one group, also in a field that began with booleans', async () => {
  await create('switches', ['{"state":true}', '{"state":false}', '{"state":true}'], { 'bayou.value.columns.max': '1' })
  await expect('SELECT count(state) FROM switches', [3])
  await send('switches', '{"state":0.5}', '{"state":4.0}')
  await expect('SELECT count(state) FROM switches', [5])
  await send('switches', '{"state":4}')
  await expect('SELECT count(DISTINCT state) FROM switches', [4])
  await send('switches', '{"state":"beta"}', '{"state":"1.10"}')
  await expect(`SELECT count(*) FROM switches WHERE state::VARCHAR IN ('beta', '1.10')`, [2])
})

test('a field with the name of a column of the record is noticed if its first value is null', async () => {
  await create('null_offsets', ['{"offset":null}', '{"offset":[]}', '{"offset":7}'], { 'bayou.value.format': 'bytes' })
  await refused(api.call('POST /sql', { sql: 'SELECT max("offset") FROM null_offsets' }), 422, 'INCOMPLETE', /is ambiguous/)
})

test('equal values are one group, also if one spelling of the field has them in a column of text', async () => {
  await create(
    'spelled_ids',
    ['"a"', '"b"', '"c"', '"d"', '"e"', 'true', '4'].map(value => `{"Order ID":${value}}`),
  )
  await expect('SELECT count(*) FROM spelled_ids', [7])
  await send('spelled_ids', '{"Order_ID":4}', '{"Order_ID":0.5}', '{"Order_ID":true}')
  await expect('SELECT count(*), count(DISTINCT Order_ID) FROM spelled_ids', [10, 8])
})

test('with the format json, a list has its items in the rows from before its column', async () => {
  await create('unfilled', ['{"id":1,"items":[]}', '{"id":2,"items":[{"n":null}]}'], { 'bayou.value.format': 'json' })
  await expect('SELECT count(*) FROM unfilled', [2])
  await send('unfilled', '{"id":3,"items":[{"n":1},{"n":2}]}', '{"id":4}')
  await expect('SELECT len(items) FROM unfilled ORDER BY id', [0], [1], [2], [null])
})

test('a field with objects that is named through its row does not count as shown in value', async () => {
  await create('wrapped', ['{"n":1}', '{"n":2}', '{"n":{"a":1}}'], { 'bayou.table.retype.bytes.max': '0' })
  await expect('SELECT count(n) FROM wrapped', [3])
  await send('wrapped', '{"n":2.5}')
  await refused(api.call('POST /sql', { sql: 'SELECT s.r.n FROM (SELECT r FROM wrapped AS r) AS s' }), 422, 'INCOMPLETE', /n of wrapped/)
})

test('a mixed field keeps its values beside a text that the statement takes for a number', async () => {
  await create('floors', ['{"site":"a","floor":1,"qty":"1","price":10}', '{"site":"a","floor":2,"qty":"2","price":20}'])
  await expect('SELECT count(*) FROM floors', [2])
  await send('floors', '{"site":"b","floor":"ground","qty":"4","price":"n/a"}')
  await expect(`SELECT site || '/' || floor::VARCHAR FROM floors WHERE qty > 1 ORDER BY 1`, ['a/2'], ['b/ground'])
  await expect('SELECT sum(TRY_CAST(price AS DOUBLE) * qty) FROM floors', [50])
  await refused(api.call('POST /sql', { sql: 'SELECT sum(price * qty) FROM floors' }), 422, 'INCOMPLETE', /price is not always a number/)
})

test('a text stays a text beside another that the statement takes for a number', async () => {
  const rows = [
    { origin: 'a', target: 'x', qty: '1', price: '9.4', n: 1 },
    { origin: 'b', target: 'y', qty: '2', price: '9.4', n: 2 },
    { origin: 'd', target: 'a', qty: '3', price: '9', n: 3 },
  ]
  await create(
    'routes',
    rows.map(one => JSON.stringify(one)),
    { 'bayou.value.json.hints': 'qty:text,price:text' },
  )
  await expect('SELECT origin FROM routes WHERE qty > 1 AND origin < target', ['b'])
  await expect('SELECT origin FROM routes WHERE qty > 1 AND origin < (SELECT max(target) FROM routes WHERE n = 2) ORDER BY 1', ['b'], ['d'])
  await expect(`SELECT origin || if(price = 9, '!', '') FROM routes WHERE qty > 1 ORDER BY 1`, ['b'], ['d!'])
})

test('a text with a fraction is not rounded to the whole number that it is compared with', async () => {
  await create('weights', ['{"n":1,"qty":"1","kg":"9.4"}', '{"n":2,"qty":"2","kg":"9"}'], { 'bayou.value.json.hints': 'qty:text,kg:text' })
  for (const rest of ['JOIN (SELECT 9 AS kg) USING (kg)', 'NATURAL JOIN (SELECT 9 AS kg)', 'WHERE qty = n AND kg = n + 8'])
    await refused(api.call('POST /sql', { sql: `SELECT n FROM weights ${rest}` }), 422, 'INCOMPLETE', /kg is not always .*"9\.4"/)
  await expect(`SELECT count(*) FROM (SELECT kg FROM weights UNION ALL SELECT '1') WHERE kg = 9`, [1])
  await expect('SELECT kg = 9, count(*) FROM weights GROUP BY kg = 9 ORDER BY 1', [false, 1], [true, 1])
  await expect('SELECT kg FROM weights JOIN (SELECT 1 AS qty) USING (qty)', ['9.4'])
})

test('a text that is compared with a number may stand in a window, in TRY and behind an alias', async () => {
  await create('replies', ['{"n":1,"status":"200"}', '{"n":2,"status":"404"}', '{"n":3,"status":"200"}'], {
    'bayou.value.json.hints': 'status:text',
  })
  const aliased = 'SELECT n, status = 200 AS ok FROM replies WHERE ok ORDER BY n'
  await expect(aliased, [1, true], [3, true])
  await expect(
    'SELECT count(*) OVER (PARTITION BY status = 200), try(status = 404) FROM replies ORDER BY n',
    [2, false],
    [1, true],
    [2, false],
  )
  await send('replies', '{"n":4,"status":"2xx"}')
  await refused(api.call('POST /sql', { sql: aliased }), 422, 'INCOMPLETE', /status is not always a number: "2xx" at partition 0, offset 3/)
})

test('a text keeps its characters beside another that is compared with a number', async () => {
  await create('builds', ['{"version":"1.5","zip":"10115","sizes":"[7]"}'], { 'bayou.value.json.hints': 'version:text,zip:text' })
  await expect('SELECT version[1] FROM builds WHERE zip = 10115', ['1'])
  await expect('SELECT version[1] FROM builds WHERE zip > 1', ['1'])
  await refused(api.call('POST /sql', { sql: 'SELECT version[1] FROM builds WHERE sizes[1] = 7' }), 400, 'INVALID_SQL', /Could not convert/)
  for (const condition of ['version = 2', 'version = 2 AND left(zip, 2) = 10'])
    await refused(api.call('POST /sql', { sql: `SELECT version[1:2] FROM builds WHERE ${condition}` }), 422, 'INCOMPLETE', /"1\.5"/)
})
