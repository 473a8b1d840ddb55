/** Each use of a recursive part gets bytes or JSON, whatever else the query does with that part or with others. */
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
  'child.to_base64()': 'CAI=',
  "md5(child || 'salt'::BLOB)": hash('md5', '\b\u0002salt'),
  'hex(coalesce(ping, child))': '',
  'hex(kids[1])': '0803',
  'bit_length(child::BIT)': 16,
  "hex(named['k'])": '0804',
  'hex(map_entries(named)[1].value)': '0804',
  '[hex(k) FOR k IN kids]': ['0803'],
  'list_transform(items, lambda i: hex(i.a))': ['0805'],
  '(SELECT hex(child))': '0802',
  "ping = ''": true,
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
}

test('uses of recursive parts', async t => {
  const job = await jobInProcess(t)
  const resultOf = async (sql: string) => {
    const { plan, run } = await compiled(job, sql, { t: [value] })
    const { rows, values, failed } = await run()
    const hints = Object.fromEntries(plan.leaves.map(({ path, hint }) => [path.join('.'), hint]))
    return { row: JSON.parse(values[0] ?? 'null'), key: rows[0]?.key, failed, hints, partsAs: plan.partsAs }
  }
  const assertRow = async (sql: string, expected: object, form?: string) => {
    const { row, failed, partsAs } = await resultOf(sql)
    assert.deepEqual([row, failed, partsAs], [expected, [], form], sql)
  }

  await t.test('a use gets the same alone and beside all others', async () => {
    for (const uses of [ofBytes, ofJson, { ...ofBytes, ...ofJson }]) {
      const list = Object.keys(uses).map((item, at) => `${item} AS c${at}`)
      await assertRow(`SELECT ${list.join(', ')} FROM t`, Object.fromEntries(Object.values(uses).map((one, at) => [`c${at}`, one])))
    }
  })

  await t.test('a part is followed through subqueries, unions and lists', async () => {
    for (const [sql, row] of Object.entries({
      'SELECT hex(x) AS h, child FROM (SELECT coalesce(child, NULL) AS x, child FROM t)': { h: '0802', child: part(2) },
      'WITH m(x, y) AS (SELECT child, ping FROM t) SELECT hex(x) AS h, x.id, y FROM m': { h: '0802', id: 2, y: {} },
      'SELECT hex(x) AS h, y FROM (SELECT child AS x, ping AS y FROM t UNION ALL SELECT kids[1], ping FROM t)': { h: '0802', y: {} },
      'SELECT to_base64(k) AS h, k.id, k FROM t, unnest(kids) u(k)': { h: 'CAM=', id: 3, k: part(3) },
      'SELECT hex(a) AS h, b FROM (SELECT unnest(items, recursive := true) FROM t)': { h: '0805', b: part(6) },
      'SELECT hex(x) AS h, ping FROM (SELECT * RENAME (child AS x) FROM t)': { h: '0802', ping: {} },
      "SELECT child AS x, hex(x) AS h FROM t o WHERE (o.child ->> 'id') = '2'": { x: part(2), h: '0802' },
      "SELECT md5(child) AS h FROM (SELECT child ->> 'id' AS child FROM t)": { h: hash('md5', '2') },
      'SELECT hex(child), upper(child) IS NULL FROM t': { 'hex(child)': '0802', '(upper(child) IS NULL)': false },
    }))
      await assertRow(sql, row)
    const { key, row } = await resultOf('SELECT child AS key, child, child.id FROM t')
    assert.deepEqual([key, row], ['\b\u0002', { child: part(2), id: 2 }])
  })

  await t.test('a part that is compared with JSON gets JSON, wherever that comes from', async () => {
    for (const rest of [
      "WHERE ping = '{}'::JSON",
      'WHERE ping = json_object()',
      "WHERE nullif(ping, '{}') IS NULL",
      "WHERE child = (child -> '$')",
      "WHERE json_extract(kids[1], '$') IN (kids[1])",
      "JOIN (VALUES ('{}')) v(x) ON ping = x",
      "JOIN (VALUES ('{}')) v(ping) USING (ping)",
      "WHERE ping IN (SELECT '{}')",
      "WHERE child = unhex('080' || (items[1].a ->> 'id').replace('5', '2'))",
    ])
      await assertRow(`SELECT id FROM t ${rest}`, { id: 1 })
  })

  await t.test('a part that is compared with bytes gets bytes, also in a subquery or by USING', async () => {
    for (const rest of [
      "WHERE child IN (SELECT unhex('0802'))",
      "JOIN (VALUES ('')) v(ping) USING (ping)",
      "WHERE nullif(ping, '') IS NULL",
    ])
      await assertRow(`SELECT id, kids[1].id AS kid FROM t ${rest}`, { id: 1, kid: 3 })
  })

  await t.test('a part keeps its bytes in rows, lists and branches that are compared with bytes or hashed', async () => {
    const text =
      'syntax = "proto3"; message R { int32 id = 1; R child = 2; bytes raw = 3; string name = 4; repeated R kids = 5; R empty = 6; }'
    const fields = { id: 1, child: { id: 2 }, raw: Buffer.of(8, 2), name: 'a', kids: [{ id: 2 }], empty: {} }
    const samples = { t: [Buffer.concat([register('PROTOBUF', text), protobuf.parse(text).root.lookupType('R').encode(fields).finish()])] }
    const md5 = `'${hash('md5', fields.raw)}'`
    // A condition, and whether `create` warns that JSON does not match.
    for (const [condition, warns] of Object.entries({
      "(child, name) = (raw, 'a')": false,
      "(child, '{}') IN ((raw, '{}'), (NULL, 'b'))": false,
      "{a: child, b: '{}'} = {a: '\\x08\\x02'::BLOB, b: '{}'}": false,
      "(child, raw) = (json_merge_patch(kids[1], '{}'), raw)": false,
      "((child, raw)[1] ->> 'id') = '2'": false,
      'child IN [raw] AND raw IN kids': false,
      "contains(child, 'id')": false,
      'struct_position((raw, raw), child) = 1': false,
      "child = CASE WHEN name NOT LIKE '{%' THEN raw END": false,
      "if(json_valid(name), NULL, child) = '\\x08\\x02'": false,
      'nullif(raw, child) IS NULL': false,
      'EXISTS (SELECT child INTERSECT SELECT raw)': false,
      "hex(child || raw) = '08020802'": false,
      '(raw || child)::VARCHAR = (raw || raw)::VARCHAR': false,
      'coalesce(child, raw)::VARCHAR = raw::VARCHAR': false,
      'raw::VARCHAR IN (SELECT x::VARCHAR FROM (SELECT raw AS x UNION ALL SELECT empty))': false,
      'nullif(child, raw)::VARCHAR IS NULL': false,
      "(coalesce(child, raw) ->> 'id') = '2'": false,
      "(raw || name || child) LIKE '%}'": false,
      "nullif(child, raw) IS NULL AND (child ->> 'id') = '2'": false,
      "list_zip(kids, [raw])[1][1]::VARCHAR LIKE '{%'": false,
      "(SELECT value::VARCHAR FROM unnest(kids) u(value)) LIKE '{%'": false,
      'hash((child, 1)) = hash((raw, 1))': false,
      [`md5(list_aggregate(kids, 'min')) = ${md5}`]: false,
      [`md5(coalesce(child, '{}')) = ${md5}`]: false,
      [`md5(nullif(child, '{}')) = ${md5}`]: true,
      "child IN (raw, '{}')": true,
      "empty = if(id = 1, '', '{}')": true,
      "empty IN ('', '{}')": true,
      "child = if(id = 1, raw, '{}')": true,
      "CASE WHEN id = 1 THEN child ELSE '{}' END = raw": true,
    })) {
      const { plan, run } = await compiled(job, `SELECT id FROM t WHERE ${condition}`, samples)
      assert.deepEqual([(await run()).values, plan.partsAs, plan.comparesPartWithText], [['{"id":1}'], undefined, warns], condition)
    }
  })

  await t.test('the value of the record has the bytes of a part that a filter parses, unless the query asks for JSON', async () => {
    const valueOf = async (item: string) =>
      (await (await compiled(job, `SELECT ${item} AS value FROM t WHERE (child ->> 'id') = '2'`, { t: [value] })).run()).values
    assert.deepEqual([await valueOf('child'), await valueOf('child::VARCHAR')], [['\b\u0002'], [JSON.stringify(part(2))]])
  })

  await t.test('a comparison of the bytes of a part with a text is noticed, and no other comparison', async () => {
    const prefix = register(
      'PROTOBUF',
      'syntax = "proto3"; message N { N child = 1; string doc = 2; bytes raw = 3; repeated N kids = 4; repeated string docs = 5; }',
    )
    const samples = { t: [Buffer.concat([prefix, Buffer.from('0a00', 'hex')])] }
    const isNoticed = async (rest: string) =>
      (await compiled(job, `SELECT child ->> 'doc' AS d FROM t ${rest}`, samples)).plan.comparesPartWithText === true
    for (const rest of [
      'WHERE child = doc',
      'WHERE lower(doc) <> child',
      'WHERE child IN (doc, docs[1])',
      'WHERE nullif(child, doc) IS NULL',
      "WHERE (child, 1) = (doc || '', 1)",
      'JOIN unnest(docs) u(x) ON child = x',
    ])
      assert.equal(await isNoticed(rest), true, rest)
    for (const rest of [
      'WHERE child::VARCHAR = doc',
      'WHERE child = raw',
      'WHERE child = encode(doc)',
      'WHERE child = doc::BLOB',
      "WHERE child = ''",
      "WHERE child = kids[1] AND doc = 'a'",
      'WHERE raw = doc',
      "WHERE (child, doc) = (raw, 'a')",
      'WHERE child IN docs',
      'WHERE kids[doc::INTEGER] = raw',
    ])
      assert.equal(await isNoticed(rest), false, rest)
  })

  await t.test('a selected part has the hint for JSON, also if the query takes its bytes', async () => {
    const { hints } = await resultOf('SELECT child, kids, child::BLOB AS raw, hex(kids[1]) AS h, id::JSON AS doc FROM t')
    assert.deepEqual(hints, { child: 'text', kids: 'map', 'kids.*': 'text', raw: 'base64', h: 'text', doc: null })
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
      ['struct_pack(child, doc := id::JSON) AS x FROM t', { child: part(2), doc: 1 }, { 'x.child': 'text', 'x.doc': null }],
      ["map_from_entries([{k: 'k', v: i.a} FOR i IN items]) AS x FROM t", { k: part(5) }, inList],
      ['(SELECT first(k) FROM unnest(kids) u(k)) AS x FROM t', part(3), { x: 'text' }],
      ['(SELECT arg_max(i, i.n) FROM unnest(items) u(i)) AS x FROM t', item, { 'x.a': 'text', 'x.b': 'text', 'x.n': null }],
      ['v.* FROM t, (VALUES (child)) v(x)', part(2), { x: 'text' }],
      ['(SELECT md5(max(k)) FROM unnest(kids) u(k)) AS x FROM t', hash('md5', '\b\u0003'), { x: 'text' }],
      ['(SELECT md5(mode(k)) FROM unnest(kids) u(k)) AS x FROM t', hash('md5', '\b\u0003'), { x: 'text' }],
    ] as const) {
      const result = await resultOf(`SELECT ${rest}`)
      assert.deepEqual([result.row, result.hints, result.partsAs], [{ x }, hints, undefined], rest)
    }
  })

  await t.test('the bytes of a part that is not followed are never selected or parsed without a warning', async () => {
    const hidden = 'map_entries(MAP {child: 1})[1].key'
    for (const [use, form] of [
      ['hex', 'json'],
      ['to_base64', 'bytes'],
    ])
      for (const item of [hidden, `${hidden} ->> 'id'`])
        assert.equal((await resultOf(`SELECT ${item} AS x, ${use}(child) AS h FROM t`)).partsAs, form, item)
  })

  await t.test('if one name needs both forms, all expressions get the same, and the findings say which', async () => {
    await assertRow("SELECT list_transform(kids, lambda k: hex(k)[1:2] || (k ->> 'id')) AS x FROM t", { x: ['7B3'] }, 'json')
    await assertRow('SELECT list_transform(kids, lambda k: to_base64(k) || k::VARCHAR) AS x FROM t', { x: ['CAM=\\x08\\x03'] }, 'bytes')
  })
})
