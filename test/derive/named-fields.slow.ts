/** A query sees the fields that it names, whatever else the messages have, and whenever these fields came. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import avsc from 'avsc'
import { withLastValues } from '../../src/sql/child/last-values.ts'
import { mayRepeat } from '../../src/sql/child/may-repeat.ts'
import { jobInProcess } from '../sql/in-process.ts'
import { diceOf } from './forms/orders.ts'
import type { Dice } from './forms/orders.ts'
import { compiled, message, register } from './in-process.ts'
import { seedRange } from '../support/seeds.ts'

const odd = [1, 2.5, 'x', true, null, [], {}, [1, 'a'], { a: [{}] }, '2026-03-01T00:00:00.123456789Z', 1e300]
const wide = (count: number, valueOf: (at: number) => unknown) =>
  Object.fromEntries(
    Array.from({ length: count }, (_, at) => [`f${at.toString(26).replaceAll(/\d/g, digit => 'qrstuvwxyz'[+digit])}`, valueOf(at)]),
  )

/** Prints a value with further fields of any type in each object, and with earlier values of its own fields. */
function noisy(value: unknown, dice: Dice, width: number): string {
  if (Array.isArray(value))
    return value.length === 0 ? dice.pick(['[]', '{ }']) : `[${value.map(item => noisy(item, dice, 3)).join(' , ')}]`
  if (typeof value !== 'object' || value === null) return JSON.stringify(value)
  const before = [
    ...Object.entries(wide(dice.pick([0, width]), () => dice.pick(odd))),
    ...dice.some(Object.keys(value), 0.2).map(name => [name, dice.pick(odd)]),
  ]
  const members = [
    ...before.map(([name, one]) => `${JSON.stringify(name)}:${JSON.stringify(one)}`),
    ...Object.entries(value).map(([name, one]) => `${JSON.stringify(name)}: ${noisy(one, dice, width)}`),
  ]
  return members.length === 0 ? dice.pick(['[]', '{}']) : `{${members.join()}}`
}

test('the fields that a query names', async t => {
  const job = await jobInProcess(t)
  const run = async (sql: string, sample: readonly unknown[], records = sample) => {
    const { values, failed } = await (await compiled(job, sql, { t: sample })).run(records)
    return [...values, ...failed]
  }

  await t.test('generated fields that a query does not use never affect it, nor do the earlier values of those that it does', async () => {
    const sqls = [
      'SELECT id, upper(who.name) AS name, who.age + 1 AS next, geo IS NOT NULL AS located FROM t WHERE n > 0',
      "SELECT len(items) AS size, items[1].sku AS one, list_transform(items, lambda item: item.n * 2) AS twice, who ->> 'name' AS name FROM t",
      "SELECT id, item.sku, part.code, part.n + item.n AS n, item ->> 'sku' AS again FROM t, unnest(items) u(item), unnest(item.parts) v(part)",
      "SELECT substr(seen, 1, 16) AS minute, year(seen) AS year, (CASE WHEN n > 1 THEN who END).name AS name, decode(value) ->> 'n' AS n FROM t",
      'WITH parts AS (SELECT id, unnest(item.parts) AS part FROM (SELECT id, unnest(items) AS item FROM t)) SELECT id, part.code FROM parts WHERE part.n < 3',
    ]
    for (const seed of seedRange(sqls.length)) {
      const [dice, sql] = [diceOf(seed), sqls[seed % sqls.length]]
      const some = <T>(make: () => T): T[] => Array.from({ length: dice.pick([0, 1, 2, 3]) }, make)
      const records = Array.from({ length: 30 }, (_, id) => ({
        id,
        n: dice.pick([0, 1, 2]),
        seen: dice.pick(['2026-03-01T00:30:00+09:00', '2021-12-31T22:15:07-04:00']),
        who: id % 4 === 3 ? {} : { name: dice.pick(['ann', 'é']), age: dice.pick([3, 4.5]) },
        ...(id % 2 === 0 && { geo: { lat: 1 } }),
        items: some(() => ({
          sku: dice.pick(['a', 'b']),
          n: dice.pick([1, 2]),
          parts: some(() => ({ code: dice.pick(['p', 7]), n: dice.pick([1, 3]) })),
        })),
      }))
      const [plain, others] = [await run(sql, records), records.map(record => noisy(record, dice, 300))]
      assert.ok(plain.length > 5 && plain.every(row => row.startsWith('{')), sql)
      assert.deepEqual(await run(sql, records, others), plain, `${seed}, later: ${sql}`)
      assert.deepEqual(await run(sql, others), plain, `${seed}, from the start: ${sql}`)
    }
  })

  await t.test('an object that is compared keeps all its members', async () => {
    const other = "(SELECT {'a': 1::BIGINT, 'b': 'y'} AS s) v"
    for (const rest of [
      'WHERE l[1] <> l[2]',
      'WHERE len(list_distinct(l)) = 2',
      'WHERE (SELECT count(*) FROM (SELECT DISTINCT e FROM unnest(l) u(e))) = 2',
      'WHERE (SELECT count(*) FROM (SELECT e FROM unnest(l) u(e) GROUP BY e)) = 2',
      `, unnest(l) u(e) JOIN ${other} ON s = e`,
      `, unnest(l) u(e) JOIN ${other} ON s IS NOT DISTINCT FROM e`,
    ])
      assert.deepEqual(await run(`SELECT l[1].a AS a FROM t ${rest}`, ['{"l":[{"a":1,"b":"x"},{"a":1,"b":"y"}]}']), ['{"a":1}'], rest)
  })

  await t.test('a text without repeated fields is that of JSON.parse', () => {
    const dice = diceOf(1)
    for (let round = 0; round < 300; round++) {
      const text = Buffer.from(` ${noisy({ a: { 'é"': 1, b: [{ c: '":' }] }, d: '\\' }, dice, dice.pick([2, 300]))}`)
      const once = withLastValues(text, 0, text.length) ?? text
      assert.deepEqual([JSON.parse(once.toString()), withLastValues(once, 0, once.length)], [JSON.parse(text.toString()), null])
      assert.equal(withLastValues(text, 0, dice.pick([...text.keys()])), null)
    }
  })

  await t.test('an escaped name takes the costly search for repeats only if its object has it twice', () => {
    const names = ['größe', 'größer', 'имя', 'имю', '名前', '😀', '😁', 'a/b', 'a\n', 'an', '"', '\\']
    const escaped = (name: string) => `"${name.replaceAll(/[^]/g, unit => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)}"`
    for (const one of names)
      for (const other of names) {
        const text = Buffer.from(`{${JSON.stringify(one).replace('/', '\\/')}:1,${escaped(other)}:2}`)
        assert.equal(mayRepeat(text, 0, text.length), one === other, text.toString())
      }
  })

  await t.test('a name means the same field, whether that came before or after the query', async () => {
    const record = {
      value: 3.5,
      'unit name': 'bar',
      optOut: true,
      who: { id: 1, 'Last Seen': 7 },
      items: [{ n: 1, Off: 2 }],
      meta: { trace: 'x' },
    }
    const sql = `SELECT value_value::DOUBLE AS v, unit_name::VARCHAR AS unit, optout AS o, who.last_seen::INT AS seen, item.off::INT AS off,
      meta.trace::VARCHAR AS trace FROM t, unnest(items) u(item) WHERE optout::BOOLEAN`
    for (const sample of [record, { who: { id: 1 }, items: [{ n: 1 }] }, { optOut: null, who: { id: 1, 'Last Seen': null }, items: [] }])
      assert.deepEqual(await run(sql, [sample], [record]), ['{"v":3.5,"unit":"bar","o":true,"seen":7,"off":2,"trace":"x"}'])
    const twins = ['{"optout":1,"optOut":2}', '{"optOut":2,"optout":1}']
    assert.deepEqual(await run('SELECT optout, optout::INT AS n FROM t', [{ id: 1 }], twins), Array(2).fill('{"optout":1,"n":1}'))
    const schema = {
      type: 'record',
      name: 'Reading',
      fields: [
        { name: 'value', type: 'double' },
        { name: 'optOut', type: 'boolean' },
        { name: 'Unit_No', type: 'int' },
      ],
    }
    const avro = Buffer.concat([register('AVRO', JSON.stringify(schema)), avsc.Type.forSchema(schema).toBuffer({ ...record, Unit_No: 4 })])
    assert.deepEqual(
      await run('SELECT value_value::DOUBLE AS v, unit_no FROM t WHERE optout::BOOLEAN AND unit_no::INT > 0', [{ id: 1 }], [avro]),
      ['{"v":3.5,"unit_no":4}'],
    )
  })

  await t.test('a field without a value needs no cast, and an element or a producer may lend a name', async () => {
    const [sample, later] = [
      { a: null, o: { b: null }, l: [], 'c d': 1, tag: 0 },
      { a: 1, o: { b: [2] }, l: ['x'], 'c d': 2, tag: 0 },
    ]
    assert.deepEqual(await run('SELECT a, o.b, tag, "c d" FROM t, unnest(l) u(tag)', [sample], [later]), [
      '{"a":1,"b":[2],"tag":"x","c d":2}',
    ])
    for (const name of ['e', 'o.e']) await assert.rejects(run(`SELECT ${name} FROM t`, [sample]), { name: 'SqlError' })
  })

  await t.test('a cast gets a value of another type as text, and any other expression fails its record', async () => {
    const records = [5, 4.5, 'Not yet rated', '4', true, { a: 1 }, [], 1e300].map(n => ({ n, l: [{ n }] }))
    const cleaned = [5, 4.5, null, 4, null, null, null, 1e300].map(n => ({ a: n, b: n }))
    const sql = 'SELECT TRY_CAST(m AS DOUBLE) AS a, TRY_CAST(l[1].n AS DOUBLE) AS b FROM (SELECT n AS m, l FROM t)'
    for (const sample of [records.slice(0, 1), records])
      assert.deepEqual(
        (await run(sql, sample, records)).map(row => JSON.parse(row)),
        cleaned,
      )
    assert.deepEqual(await run('SELECT n::INT AS n FROM t', [{ n: 1 }], records.slice(2, 4)), ['{"n":4}', '0 expression'])
    const time = '2026-03-01T00:00:00Z'
    for (const item of [
      'n + 1',
      'n > 3',
      'coalesce(n, 0)',
      "seen > '2020-01-01'",
      'coalesce(seen)',
      'greatest(n, n)',
      '(SELECT max(x) FROM unnest([n]) u(x))',
    ])
      assert.match(
        (await run(`SELECT ${item} AS x FROM t`, [{ n: 1, seen: time }], [{ n: 'four', seen: 'so on' }])).join(),
        /^0 type (n|seen)$/,
        item,
      )
    assert.deepEqual(await run('SELECT seen AS timestamp, n FROM t', [{ n: 1, seen: time }], [{ seen: 'March 1' }]), ['0 type seen'])
  })

  await t.test('a field that is compared with a word is a text there, and a time that is printed anew is named', async () => {
    const records = [12, 3, 'n/a', 14].map(n => ({ n, ok: n === 3 ? 'high' : false, seen: '2026-03-01T00:30:00+09:00' }))
    assert.deepEqual(await run("SELECT n FROM t WHERE n <> 'n/a' AND n::DOUBLE > 10", records), ['{"n":12}', '{"n":14}'])
    assert.deepEqual(await run("SELECT nullif(n, 'n/a')::INT AS n FROM t WHERE ok IN ('low', 'high') OR n = ''", records), ['{"n":3}'])
    assert.deepEqual(await run("SELECT seen ->> '$' AS value FROM t WHERE n = '12.0'", ['{"n":12.0,"seen":"2026-03-01T00:30:00+09:00"}']), [
      records[0].seen,
    ])
    assert.deepEqual(await run('SELECT seen::VARCHAR AS value FROM t', records.slice(0, 1)), ['2026-02-28 15:30:00+00'])
  })

  await t.test('a record that a condition rejects does not fail for the type of another field', async () => {
    const sample = [{ kind: 'a', e: { n: 1 }, l: [1] }]
    const records = [...sample, { kind: 'b', e: { n: 'x' }, l: 'y' }, { e: { n: 'x' } }, { kind: 'a', e: { n: 'x' }, l: [1] }]
    for (const from of ['t', 't, unnest(l) u(x)'])
      assert.deepEqual(await run(`SELECT e.n + 1 AS n FROM ${from} WHERE t.e.n > 0 AND kind = 'a'`, sample, records), [
        '{"n":2}',
        '3 type e.n',
      ])
    const twice = "SELECT e.n + 1 AS n FROM t WHERE kind = 'a' UNION ALL SELECT e.n FROM t"
    assert.deepEqual(await run(twice, sample, [records[1]]), ['0 type e.n'])
  })

  await t.test('a text has no members, however common it is', async () => {
    const records = ['Ann <a@example.org>', 'Bob', { name: 'eve' }].map(author => ({ author }))
    assert.deepEqual(
      await run("SELECT upper(author.name) AS a, author IS NULL AS b, author ->> 'name' AS c, left(author, 3) AS d FROM t", records),
      ['{"a":null,"b":false,"c":null,"d":"Ann"}', '{"a":null,"b":false,"c":null,"d":"Bob"}', '{"a":"EVE","b":false,"c":"eve","d":"{\\"n"}'],
    )
    assert.deepEqual(await run("SELECT coalesce(author['name'], author::VARCHAR) AS value FROM t", records), [
      'Ann <a@example.org>',
      'Bob',
      'eve',
    ])
    assert.deepEqual(await run("SELECT 1 AS x FROM t WHERE author = 'Bob'", records), ['{"x":1}'])
  })

  await t.test('a text column stays a text, unless the query takes its members or elements', async () => {
    const [text, object] = [
      { m: 'hello', l: ['x'] },
      { m: { a: 1 }, l: [{ a: 1 }] },
    ]
    for (const [sample, older] of [
      [[text, object], []],
      [[object], [text]],
    ]) {
      const rows = async (items: string, rest = '') => {
        const step = await compiled(job, `SELECT ${items} FROM t ${rest}`, { t: sample }, undefined, older)
        const { values, failed } = await step.run([text, object, { m: '{"a":7}' }])
        return [...values, ...failed]
      }
      assert.deepEqual(await rows("coalesce(m, '-') AS value"), ['hello', '{"a":1}', '{"a":7}'])
      assert.deepEqual(await rows("CASE WHEN json_valid(m) THEN m ->> 'a' ELSE m END AS value"), ['hello', '1', '7'])
      assert.deepEqual(await rows('m AS value', 'WHERE try(json_type(m)) IS NULL'), ['hello'])
      assert.deepEqual(await rows('m AS value', "WHERE (TRY_CAST(m AS JSON) ->> '$') IS NULL"), ['hello'])
      assert.deepEqual(await rows('m AS value', "WHERE try(m -> '$') IS NULL"), ['hello'])
      assert.deepEqual(await rows('json_type(m) AS value'), ['VARCHAR', 'OBJECT', 'OBJECT'])
      assert.deepEqual(await rows('m[1] AS value'), ['h', '{', '{'])
      assert.deepEqual(await rows("m ->> 'a' AS a"), ['{"a":null}', '{"a":"1"}', '{"a":"7"}'])
      assert.deepEqual(await rows("coalesce(e, '-') AS value", ', unnest(l) u(e)'), ['x', '{"a":1}'])
      assert.deepEqual(await rows('e.a + 1 AS a', ', unnest(l) u(e)'), ['{"a":2}', '0 type l'])
    }
  })

  await t.test('a list that has only been empty never turns its later elements into texts unasked', async () => {
    const [sample, later] = [[{ id: 1, l: [] }], [{ l: [1, { a: 2 }] }]]
    assert.deepEqual(await run('SELECT l::JSON AS a, l::VARCHAR AS b FROM t', sample, later), ['{"a":[1,{"a":2}],"b":"[1,{\\"a\\":2}]"}'])
    assert.deepEqual(await run('SELECT l, len(l) AS n FROM t WHERE l IS NOT NULL', sample, later), ['{"l":[1,{"a":2}],"n":2}'])
    await assert.rejects(run('SELECT to_json(l) AS a FROM t', sample), { name: 'SqlError' })
  })

  await t.test('an alias wins over a field beyond the column limit, which the query gets if it needs it', async () => {
    const records = [{ p: 2, ...wide(210, () => 1), total: 0 }]
    assert.deepEqual(await run('SELECT p * 2 AS total FROM t WHERE total > 1', records), ['{"total":4}'])
    assert.deepEqual(await run('SELECT total + 1 AS total FROM t', records), ['{"total":1}'])
  })

  await t.test('a cast declares a field for subqueries and unions too', async () => {
    const rows = (sql: string) => run(sql, [{ id: 1 }], [{ amount: 5 }])
    assert.deepEqual(await rows('SELECT s.amount::INT AS n FROM (SELECT id, amount FROM t) s'), ['{"n":5}'])
    assert.deepEqual(await rows('SELECT t.amount::VARCHAR AS value FROM t UNION ALL SELECT amount FROM t'), ['5', '5'])
  })

  await t.test('a list of objects is counted whatever its elements are, and an object is cast as SQL prints it', async () => {
    assert.deepEqual(await run('SELECT len(l) AS n FROM t', [{ l: [{ a: 1 }] }], [{ l: [{ a: 1 }, [1], 'x'] }]), ['{"n":3}'])
    const counted = await compiled(job, 'SELECT id FROM t WHERE len(l) > 0', { t: [{ id: 1, l: [{ a: 1 }] }] })
    const { values, failed } = await counted.run([[{ a: 1 }], [], { a: 1 }, 'abc'].map((l, id) => ({ id, l })))
    assert.deepEqual([values, failed], [['{"id":0}'], ['2 type l', '3 type l']])
    assert.deepEqual(await run('SELECT o::VARCHAR AS value FROM t', [{ o: { a: 1 } }]), ["{'a': 1}"])
  })

  await t.test('a star keeps to the column limit if the fields are too many for a plan', async () => {
    const record = Object.fromEntries(Array.from({ length: 900 }, (_, at) => [`sensor_reading_${at}_mv`, at]))
    const { plan } = await compiled(job, 'SELECT *, 1 AS one FROM t', { t: [record] })
    assert.equal(plan.columns.length, 201)
  })

  await t.test('a star copies wide objects and maps, and members that were empty while they stay so', async () => {
    const recordOf = (id: number) => ({
      id,
      ...wide(300, () => 1),
      wide: wide(300, at => ({ at })),
      map: { [`u${id}`]: { n: id } },
      o: { n: 1, none: null, l: [] },
    })
    const [sample, later] = [Array.from({ length: 120 }, (_, id) => ({ ...recordOf(id), email: 'x' })), recordOf(500)]
    const { plan, run: step } = await compiled(job, 'SELECT * EXCLUDE (email) FROM t', { t: sample })
    const { values, notes } = await step([later, { ...later, wide: { ...later.wide, ssn: 1 }, o: { n: 1, none: 2, l: [3] } }])
    assert.deepEqual(
      values.map(value => JSON.parse(value)),
      [later, { ...later, o: { n: 1 } }],
    )
    assert.deepEqual([plan.unlisted, notes.fields], [[['map']], ['wide.ssn', 'o.none', 'o.l']])
  })

  await t.test('a map stays an object in an expression, a count takes lists of any depth, and a star renames any field', async () => {
    const records = Array.from({ length: 250 }, (_, id) => ({
      deps: { [`p${id}`]: id },
      arcs: id === 1 ? [[[1]], [[2]]] : [[1]],
      'a b': 1,
    }))
    const sql = `SELECT * EXCLUDE (deps, arcs) RENAME ("a b" AS c), {'all': deps} AS meta, len(arcs) AS n FROM t`
    assert.deepEqual(await run(sql, records, [records[1]]), ['{"c":1,"meta":{"all":{"p1":1}},"n":2}'])
  })

  await t.test('fields of nested lists are copied, also beside a large outer element', async () => {
    const logs = Array.from({ length: 500 }, (_, n) => `{"n":${n},"at":1.10,"pad":"${'x'.repeat(200)}"}`)
    const sql = 'SELECT g.name, l.at FROM t, unnest(groups) a(g) LEFT JOIN unnest(g.logs) b(l) ON true'
    assert.deepEqual(
      await run(sql, [{ groups: [{ name: 'a', logs: [{ at: 1 }] }] }], [`{"groups":[{"name":7,"logs":[${logs.join()}]},{"name":"b"}]}`]),
      [...Array(500).fill('{"name":7,"at":1.10}'), '{"name":"b","at":null}'],
    )
  })

  await t.test('a cast of bytes to text is named, and a message with only two used fields is no envelope', async () => {
    const castsBytes = async (item: string) =>
      (await compiled(job, `SELECT ${item} AS x FROM t`, { t: [message({ n: 1 }, 'k')] })).plan.unproved.castsBytes
    for (const item of ['CAST(key AS VARCHAR)', "concat(key, 'x')", 'headers[1].value::TEXT'])
      assert.equal(await castsBytes(item), true, item)
    for (const item of ['decode(key)', 'key', 'n::VARCHAR', 'md5(key)']) assert.equal(await castsBytes(item), undefined, item)
    assert.deepEqual(await run('SELECT payload.n + 1 AS n FROM t WHERE schema IS NULL', [{ schema: null, payload: { n: 1 }, id: 1 }]), [
      '{"n":2}',
    ])
  })
})
