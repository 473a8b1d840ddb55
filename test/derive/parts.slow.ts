/** Expressions get a recursive part as bytes or as JSON. A query that needs both, or does not say which, is refused. */
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { test } from 'node:test'
import protobuf from 'protobufjs'
import { jobInProcess } from '../sql/in-process.ts'
import { compiled, register } from './in-process.ts'

const schema = `syntax = "proto3"; message M { int32 id = 1; M child = 2; Ping ping = 3; repeated M kids = 4; map<string, M> named = 5; repeated Item items = 6; }
  message Ping {} message Item { int32 n = 1; M a = 2; M b = 3; }`
const content = { id: 1, child: { id: 2 }, ping: {}, kids: [{ id: 3 }], named: { k: { id: 4 } }, items: [{ a: { id: 5 }, b: { id: 6 } }] }
const value = Buffer.concat([register('PROTOBUF', schema), protobuf.parse(schema).root.lookupType('M').encode(content).finish()])
const part = (id: number) => ({ id, child: null, ping: null, kids: [], named: {}, items: [] })

const ofBytes = {
  'hex(child)': '0802',
  'to_base64(child)': 'CAI=',
  "md5(child::BLOB || 'salt'::BLOB)": hash('md5', '\b\u0002salt'),
  'hex(coalesce(ping::BLOB, child::BLOB))': '',
  'hex((kids::BLOB[])[1])': '0803',
  'bit_length(child::BIT)': 16,
  'array_length(kids)': 1,
  'cardinality(named)': 1,
  "hex((named::MAP(VARCHAR, BLOB))['k'])": '0804',
  '[hex(k) FOR k IN kids::BLOB[]]': ['0803'],
  'list_transform(items::STRUCT(a BLOB)[], lambda i: hex(i.a))': ['0805'],
  '(SELECT hex(child))': '0802',
  "ping::BLOB = ''": true,
}
const ofJson = {
  child: part(2),
  ping: {},
  kids: [part(3)],
  'child.id': 2,
  "child ->> 'id'": '2',
  'coalesce(child, NULL)': part(2),
  'child::VARCHAR': JSON.stringify(part(2)),
  'kids[1]': part(3),
  "md5(child || 'salt')": hash('md5', `${JSON.stringify(part(2))}salt`),
  "list_transform(kids, lambda k: k ->> 'id')": ['3'],
  'items[1].b.id': 6,
  "ping = '{}'": true,
  'md5(kids[1]::VARCHAR)': hash('md5', JSON.stringify(part(3))),
  'md5(to_json(child))': hash('md5', JSON.stringify(part(2))),
}

test('uses of recursive parts', async t => {
  const job = await jobInProcess(t)
  const resultOf = async (sql: string) => {
    const { plan, run } = await compiled(job, sql, { t: [value] })
    const { rows, values, failed } = await run()
    const hints = Object.fromEntries(plan.leaves.map(({ path, hint }) => [path.join('.'), hint]))
    return { row: JSON.parse(values[0] ?? 'null'), key: rows[0]?.key, failed, hints }
  }
  const assertRow = async (sql: string, expected: object) => {
    const { row, failed } = await resultOf(sql)
    assert.deepEqual([row, failed], [expected, []], sql)
  }

  await t.test('a use gets the same alone and beside all others of its form', async () => {
    for (const uses of [{ ...ofBytes, child: part(2), kids: [part(3)] }, ofJson]) {
      const list = Object.keys(uses).map((item, at) => `${item} AS c${at}`)
      await assertRow(`SELECT ${list.join(', ')} FROM t`, Object.fromEntries(Object.values(uses).map((one, at) => [`c${at}`, one])))
      for (const [item, x] of Object.entries(uses)) await assertRow(`SELECT ${item} AS x FROM t`, { x })
    }
  })

  await t.test('a part is followed through subqueries, unions and lists', async () => {
    for (const [sql, row] of Object.entries({
      'WITH m(x, y) AS (SELECT child, ping FROM t) SELECT hex(x) AS h, y::VARCHAR AS y FROM m': { h: '0802', y: '{}' },
      'SELECT hex(x) AS h, y FROM (SELECT child AS x, ping AS y FROM t UNION ALL SELECT child, ping FROM t)': { h: '0802', y: {} },
      'SELECT to_base64(k) AS h FROM t, unnest(kids::BLOB[]) u(k)': { h: 'CAM=' },
      'SELECT k FROM t, unnest(kids) u(k)': { k: part(3) },
      'SELECT hex(x) AS h, ping FROM (SELECT * RENAME (child AS x) FROM t)': { h: '0802', ping: {} },
      'SELECT child AS x, hex(x) AS h FROM t o WHERE o.child IS NOT NULL': { x: part(2), h: '0802' },
      "SELECT md5(child::VARCHAR) AS h FROM (SELECT child ->> 'id' AS child FROM t)": { h: hash('md5', '2') },
      'SELECT hex(child), upper(ping) IS NULL FROM t': { 'hex(child)': '0802', '(upper(ping) IS NULL)': false },
      'SELECT child FROM (SELECT hex(child) AS child FROM t)': { child: '0802' },
      'SELECT x FROM (SELECT kids[1] AS x FROM t) WHERE x IS NOT NULL': { x: part(3) },
    }))
      await assertRow(sql, row)
    const { key, row } = await resultOf('SELECT child AS key, child FROM t')
    assert.deepEqual([key, row], ['\b\u0002', { child: part(2) }])
  })

  await t.test('a constant text or a cast says which form a comparison means', async () => {
    for (const rest of [
      "WHERE ping = '{}' AND child::BLOB <> ''",
      "WHERE nullif(ping, '{}') IS NULL",
      "WHERE nullif(ping::BLOB, '') IS NULL",
      'WHERE ping = json_object()',
      'WHERE ping::VARCHAR = json_object()',
      "WHERE child::BLOB IN (SELECT unhex('0802'))",
      "JOIN (VALUES ('{}')) v(x) ON ping::VARCHAR = x",
    ])
      await assertRow(`SELECT id, kids[1].id AS kid FROM t ${rest}`, { id: 1, kid: 3 })
    for (const rest of [
      "WHERE child <> ''",
      "WHERE child = '\\x08\\x02'",
      "WHERE nullif(ping, '') IS NULL",
      "WHERE child = unhex('0802')",
      "WHERE child IN (SELECT unhex('0802'))",
      "WHERE (child, id) = ('', 1)",
      "WHERE md5(child || 'salt'::BLOB) = ''",
      "JOIN (VALUES (''::BLOB)) v(x) ON ping = x",
      "JOIN (VALUES (''::BLOB)) v(ping) USING (ping)",
    ])
      await assert.rejects(resultOf(`SELECT id FROM t ${rest}`), { message: /could mean its bytes or its JSON/, hint: /child::BLOB/ }, rest)
  })

  await t.test(
    'a part that is used in both forms, or whose bytes are not taken at its name, is refused, and the cast that the error names resolves it',
    async () => {
      for (const list of [
        'md5(child) AS h, child.id',
        "list_transform(kids, lambda k: hex(k) || (k ->> 'id')) AS x",
        'to_base64(child) AS h, coalesce(child, NULL) AS c',
        'child AS key, to_json(child) AS c',
        'hex(x) AS h, x FROM (SELECT coalesce(child, NULL) AS x',
        "ping IN ('', '{}') AS x",
        'child.hex()',
        'hex(coalesce(ping, child))',
        'hex(kids[1])',
        "hex(named['k'])",
        'hex(map_entries(named)[1].value)',
        '[hex(k) FOR k IN kids]',
        'list_transform(items, lambda i: hex(i.a))',
        'kids[1]::BLOB',
        'hash(items[1])',
        '(SELECT md5(max(k)) FROM unnest(kids) u(k))',
        'kids[1] AS key, id',
        'coalesce(child, NULL) AS value',
        'hex(k) FROM (SELECT unnest(kids) AS k',
        'k AS key, id FROM (SELECT id, unnest(kids) AS k',
        'hex(a) FROM (SELECT unnest(items, recursive := true)',
      ]) {
        const sql = `SELECT ${list} FROM t${list.includes('FROM (') ? ')' : ''}`
        await assert.rejects(resultOf(sql), { message: /its bytes or its JSON/, hint: /::VARCHAR.*::BLOB/ }, sql)
      }
      const json = JSON.stringify(part(2))
      await assertRow('SELECT md5(child::VARCHAR) AS h, to_base64(encode(child::VARCHAR)) AS b, child.id FROM t', {
        h: hash('md5', json),
        b: btoa(json),
        id: 2,
      })
    },
  )

  await t.test('the value of the record has the bytes of a part, unless the query asks for JSON', async () => {
    const valueOf = async (item: string) => (await (await compiled(job, `SELECT ${item} AS value FROM t`, { t: [value] })).run()).values
    assert.deepEqual([await valueOf('child'), await valueOf('child::VARCHAR')], [['\b\u0002'], [JSON.stringify(part(2))]])
  })

  await t.test('plain bytes beside a part are no use of its bytes', async () => {
    const prefix = register('PROTOBUF', 'syntax = "proto3"; message W { B b = 1; } message B { bytes raw = 1; E e = 2; } message E {}')
    const { run } = await compiled(job, 'SELECT coalesce(b, NULL) AS x FROM t', {
      t: [Buffer.concat([prefix, Buffer.from('0a050a01611200', 'hex')])],
    })
    assert.deepEqual((await run()).values, ['{"x":{"raw":"YQ==","e":{}}}'])
  })

  await t.test('a selected part has the hint for JSON, also if the query takes its bytes', async () => {
    const { hints } = await resultOf('SELECT child, kids, child::BLOB AS raw, hex((kids::BLOB[])[1]) AS h, id::JSON AS doc FROM t')
    assert.deepEqual(hints, { child: 'text', kids: 'map', 'kids.*': 'text', raw: 'base64', h: 'text', doc: null })
  })

  await t.test('other JSON beside a part keeps its columns in the table', async () => {
    for (const rest of [', child FROM t WHERE child IS NOT NULL', ", child ->> 'id' AS c FROM t", ' FROM t WHERE child.id > 0'])
      assert.equal((await resultOf(`SELECT json_object('a', id) AS doc${rest}`)).hints.doc, null, rest)
    for (const sql of [
      'SELECT s.id::JSON AS id FROM (FROM t) s WHERE child.id > 0',
      'SELECT * REPLACE (id::JSON AS id) FROM t WHERE child.id > 0',
      'SELECT id::JSON AS id, child FROM t UNION ALL SELECT id::JSON, ping FROM t',
    ])
      assert.equal((await resultOf(sql)).hints.id, null, sql)
  })

  await t.test('a computed part has its JSON and its hint, whatever syntax carries it', async () => {
    const [inList, item] = [
      { x: 'map', 'x.*': 'text' },
      { n: 0, a: part(5), b: part(6) },
    ]
    for (const [rest, x, hints] of [
      ['[i FOR i IN items IF i.n = 0] AS x FROM t', [item], { 'x.a': 'text', 'x.b': 'text', 'x.n': null }],
      ['[i.a FOR i IN items IF i.n = 0] AS x FROM t', [part(5)], inList],
      ['ARRAY(SELECT i.a FROM unnest(items) u(i)) AS x FROM t', [part(5)], inList],
      ["[i FOR i IN items IF i.n = 0][1].a ->> 'id' AS x FROM t", '5', { x: 'text' }],
      ['struct_pack(child, n := id) AS x FROM t', { child: part(2), n: 1 }, { 'x.child': 'text', 'x.n': null }],
      ['to_json(child) AS x FROM t', part(2), { x: 'text' }],
      ['s.* FROM (SELECT {x: child} AS s FROM t)', part(2), { x: 'text' }],
      ['to_json(kids) AS x FROM t', [part(3)], { x: 'text' }],
      ["i -> 'a' AS x FROM t, unnest(items) u(i)", part(5), { x: 'text' }],
      ['x FROM (SELECT to_json(child) FROM t) s(x)', part(2), { x: 'text' }],
      ["'1'::JSON AS x FROM t WHERE id < 0 UNION ALL SELECT to_json(child) FROM t", part(2), { x: 'text' }],
      ["json_object('c', child -> 'id') AS x FROM t", { c: 2 }, { x: 'text' }],
      ['map_entries(MAP {child: 1})[1].key AS x FROM t', part(2), { x: 'text' }],
      ["map_from_entries([{k: 'k', v: i.a} FOR i IN items]) AS x FROM t", { k: part(5) }, inList],
      ['(SELECT first(k) FROM unnest(kids) u(k)) AS x FROM t', part(3), { x: 'text' }],
      ['(SELECT arg_max(i, i.n) FROM unnest(items) u(i)) AS x FROM t', item, { 'x.a': 'text', 'x.b': 'text', 'x.n': null }],
      ['v.* FROM t, (VALUES (child)) v(x)', part(2), { x: 'text' }],
      ['(SELECT md5(max(k)) FROM unnest(kids::BLOB[]) u(k)) AS x FROM t', hash('md5', '\b\u0003'), { x: 'text' }],
    ] as const) {
      const result = await resultOf(`SELECT ${rest}`)
      assert.deepEqual([result.row, result.hints], [{ x }, hints], rest)
    }
  })
})
