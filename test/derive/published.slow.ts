/** Ordinary queries over published schemas yield what the official libraries decode. `published/record.py` has recorded that. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import protobuf from 'protobufjs'
import { urlOf } from '../admin/support.ts'
import { apiOf, caughtUp, clusterOf, consumed, create, send } from './support.ts'

const { topics, queries } = JSON.parse(readFileSync(join(import.meta.dirname, 'published', 'recorded.json'), 'utf8'))

/** Keeps all digits of large integers. */
const parsed = (text: string) =>
  JSON.parse(text, (_, value, { source }) => (Number.isInteger(value) && /^-?\d{16,}$/.test(source) ? BigInt(source) : value))

test('queries over published schemas', async t => {
  const [broker] = (await clusterOf(t, 1)).brokers
  const api = apiOf(broker)
  for (const { name, type, files, message, values } of topics) {
    for (const [file, { schema, imports }] of Object.entries(files)) {
      const references = imports.map(other => ({ name: other, subject: other, version: 1 }))
      const response = await fetch(`${urlOf(broker)}/subjects/${encodeURIComponent(file)}/versions`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ schemaType: type, schema, references }),
      })
      assert.equal(response.status, 200, await response.text())
    }
    const configs = { 'bayou.value.subject': Object.keys(files).at(-1), ...(message && { 'bayou.value.message': message }) }
    const bodies = values.map(value => Buffer.from(value, 'base64'))
    await create(api, name, bodies, { 'bayou.value.format': 'auto', ...configs })
  }

  for (const [at, { sql, rows }] of queries.entries())
    await t.test(sql, async () => {
      await api.call('POST /derived-topics', { name: `rows_${at}`, sql })
      assert.equal((await caughtUp(api, `rows_${at}`)).failed, 0)
      assert.deepEqual((await consumed(broker, `rows_${at}`)).map(parsed), rows.map(parsed))
    })
})

test('recursive parts in a broker', async t => {
  const [broker] = (await clusterOf(t, 1)).brokers
  const api = apiOf(broker)
  const writerOf = async (subject: string, members: string) => {
    const schema = `syntax = "proto3"; message R { int32 id = 1; ${members} } message X { string op = 1; X l = 2; X r = 3; }`
    const response = await fetch(`${urlOf(broker)}/subjects/${subject}/versions`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ schemaType: 'PROTOBUF', schema }),
    })
    const [prefix, type] = [Buffer.of(0, 0, 0, 0, (await response.json()).id, 0), protobuf.parse(schema).root.lookupType('R')]
    return (value: object) => Buffer.concat([prefix, type.encode(value).finish()])
  }
  const write = await writerOf('rules', 'X expr = 2; optional string note = 3;')
  const treeOf = (depth: number) => ({ op: '+', ...(depth > 0 && { l: treeOf(depth - 1), r: treeOf(depth - 1) }) })
  const derived = async (name: string, sql: string) => {
    await api.call('POST /derived-topics', { name, sql })
    await caughtUp(api, name)
    return (await consumed(broker, name)).map(parsed)
  }

  await t.test('a copied tree takes no columns from the other fields', async () => {
    await create(api, 'trees', [write({ id: 1, expr: treeOf(8) }), write({ id: 2, note: 'late' })], { 'bayou.value.format': 'auto' })
    assert.equal((await derived('copies', 'SELECT id, expr, note FROM trees'))[0].expr.l.r.op, '+')
    const { rows, warnings } = await api.call('POST /sql', { sql: "SELECT expr.l ->> '$.r.op', note FROM copies ORDER BY id" })
    assert.deepEqual([rows.flat(), warnings], [['+', null, null, 'late'], []])
    assert.deepEqual((await derived('further', "SELECT expr.l ->> '$.r.op' AS op FROM copies"))[0], { op: '+' })
  })

  await t.test('a copied list of parts stays a list', async () => {
    const value = (await writerOf('lists', 'repeated R kids = 2;'))({ id: 1, kids: [{ id: 2 }, { id: 3 }] })
    await create(api, 'lists', [value], { 'bayou.value.format': 'auto' })
    await derived('kids', 'SELECT id, kids FROM lists')
    const { rows } = await api.call('POST /sql', { sql: 'SELECT len(kids)::INT, kids[2].id::INT FROM kids' })
    assert.deepEqual(rows, [[2, 3]])
  })

  await t.test('a tree in a list or a computed object takes no columns from the other fields', async () => {
    const writeForest = await writerOf('forests', 'repeated R kids = 2; X one = 3; optional string note = 4;')
    const values = [writeForest({ id: 1, kids: [{ one: treeOf(8) }], one: treeOf(8) }), writeForest({ id: 2, note: 'late' })]
    await create(api, 'forests', values, { 'bayou.value.format': 'auto' })
    for (const [at, [item, op]] of [
      ['kids AS x', "x[1].one ->> '$.op'"],
      ['[kids[1:2]] AS x', "x[1][1].one ->> '$.op'"],
      ["{'n': id, 'tree': one.l} AS x", "CASE WHEN typeof(x) LIKE 'STRUCT(n BIGINT%' THEN x.tree ->> '$.l.op' END"],
      ['to_json(one.l) AS x', "x ->> '$.l.op'"],
      ['one.l AS x, one.l.op AS op', "x ->> '$.l.op'"],
    ].entries()) {
      await derived(`forest_${at}`, `SELECT id, ${item}, note FROM forests`)
      const { rows, warnings } = await api.call('POST /sql', { sql: `SELECT ${op}, note FROM forest_${at} ORDER BY id` })
      assert.deepEqual([rows.flat(), warnings], [['+', null, null, 'late'], []], item)
    }
  })

  await t.test('a query that takes the bytes of a part can also select it, and parse another', async () => {
    const [row] = await derived('both_forms', "SELECT to_base64(expr.l) AS raw, expr.r ->> 'op' AS op, expr.l FROM trees")
    const { rows } = await api.call('POST /sql', { sql: "SELECT l ->> '$.r.op' FROM both_forms WHERE raw IS NOT NULL" })
    assert.deepEqual([row.raw.slice(0, 4), row.op, rows], ['CgEr', '+', [['+']]])
  })

  await t.test('a star keeps a part whose schema only older records have', async () => {
    const later = (await writerOf('clicks', ''))({ id: 2 })
    await create(api, 'events', [write({ id: 1, expr: treeOf(1) }), later], { 'bayou.value.format': 'auto' })
    await send(api, 'events', Array(10_000).fill(later))
    const [{ expr }] = await derived('old', 'SELECT * EXCLUDE (note) FROM events WHERE id = 1')
    assert.deepEqual(expr.l, { op: '+', l: null, r: null })
  })
})
