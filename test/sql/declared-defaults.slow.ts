/** A statement that names a Protobuf field with a declared default gets a warning with the `coalesce` that works. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { urlOf } from '../admin/support.ts'
import { apiOf, clusterOf, create } from '../derive/support.ts'

const schema = String.raw`syntax = "proto2";
  message Other { optional uint32 number = 1 [default = 9]; }
  message Trip {
    enum State { PLANNED = 1; SKIPPED = 2; }
    message Stop { optional State state = 1 [default = PLANNED]; optional uint32 seats = 2; }
    required uint32 number = 1;
    optional bool is_deleted = 2 [default = false];
    optional uint64 seats = 3 [default = 18446744073709551615];
    repeated Stop stops = 4;
    optional Stop first = 5;
    optional string note = 6 [default = "it's"];
    optional bytes mark = 7 [default = "\001"];
    optional double reach = 8 [default = inf];
  }`
const curesIn = (warnings: string[]) => warnings.flatMap(text => /Protobuf schema declares\. Write (.*)\.$/.exec(text)?.[1] ?? []).join()

test('declared defaults of Protobuf', async t => {
  const [broker] = (await clusterOf(t, 1)).brokers
  const api = apiOf(broker)
  const response = await fetch(`${urlOf(broker)}/subjects/trips-value/versions`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ schemaType: 'PROTOBUF', schema }),
  })
  const value = Buffer.from([0, 0, 0, 0, (await response.json()).id, 2, 2, 8, 1, 34, 0])
  for (const format of ['auto', 'schema', 'bytes']) await create(api, `t_${format}`, [value], { 'bayou.value.format': format })
  const query = (sql: string) => api.call('POST /sql', { sql })

  await t.test('SQL warns with each format', async () => {
    for (const topic of ['t_auto', 't_schema', 't_bytes']) {
      const { rows, warnings } = await query(`SELECT number FROM ${topic} WHERE NOT is_deleted`)
      assert.deepEqual([rows, curesIn(warnings)], [[], 'coalesce(is_deleted, false)'], topic)
    }
  })

  await t.test('the advice yields the defaults, and ends the warning', async () => {
    const cures = curesIn((await query('SELECT t.seats, note, mark, reach, first.state FROM t_auto t')).warnings)
    const { rows, warnings } = await query(`SELECT [${cures.replaceAll(/\)(?=, coalesce|$)/g, ')::VARCHAR')}] FROM t_auto t`)
    assert.deepEqual([rows, warnings], [[[['18446744073709551615', "it's", String.raw`\x01`, 'inf', 'PLANNED']]], []])
  })

  await t.test('it follows aliases and subscripts, and stays quiet if NULL is handled or no default is declared', async () => {
    for (const [sql, cure] of [
      ["SELECT 1 FROM t_auto, unnest(stops) u(s) WHERE s.state <> 'SKIPPED'", "coalesce(s.state, 'PLANNED')"],
      ['SELECT stops[1].state FROM t_auto', "coalesce((…).state, 'PLANNED')"],
      ['SELECT coalesce(max(note), 0::VARCHAR) FROM (FROM t_auto)', "coalesce(note, 'it''s')"],
      ['SELECT 1 FROM t_auto WHERE is_deleted IS NULL OR NOT is_deleted', ''],
      ['SELECT ifnull(note, 0::VARCHAR), coalesce(seats - 1, 0) FROM t_auto WHERE is_deleted IS NOT TRUE', ''],
      ["SELECT 1 FROM (SELECT unnest(stops, recursive := true) FROM t_auto) WHERE state = 'PLANNED'", "coalesce(state, 'PLANNED')"],
      ["SELECT 1 FROM (SELECT first.* FROM t_auto) WHERE state = 'PLANNED'", "coalesce(state, 'PLANNED')"],
      ["SELECT 1 FROM (SELECT s.* FROM t_auto, unnest(stops) u(s)) WHERE state = 'PLANNED'", "coalesce(state, 'PLANNED')"],
      ["SELECT 1 FROM (SELECT unnest(first) FROM t_auto) WHERE coalesce(state, 'PLANNED') = 'PLANNED'", ''],
      ['SELECT 1 FROM t_auto WHERE is_deleted IS FALSE', 'coalesce(is_deleted, false)'],
      ['SELECT 1 FROM t_auto WHERE (NOT is_deleted) IS TRUE', 'coalesce(is_deleted, false)'],
      ["SELECT 1 FROM t_auto WHERE first.state IS DISTINCT FROM 'PLANNED'", "coalesce(first.state, 'PLANNED')"],
      ["SELECT 1 FROM t_auto WHERE first.state IS DISTINCT FROM 'SKIPPED' AND is_deleted IS TRUE", ''],
      ['SELECT t.*, number AS state FROM t_auto t ORDER BY state', ''],
      ['SELECT *, number AS state FROM t_auto ORDER BY state', ''],
      ['SELECT number, first.seats, s.seats FROM t_auto, unnest(stops) u(s)', ''],
    ])
      assert.equal(curesIn((await query(sql)).warnings), cure, sql)
  })

  await t.test('the query of a derived topic gets the same warning', async () => {
    for (const [at, [sql, cure]] of [
      ['SELECT number FROM t_bytes WHERE NOT is_deleted', 'coalesce(is_deleted, false)'],
      ['SELECT s.state FROM t_auto, unnest(stops) u(s)', "coalesce(s.state, 'PLANNED')"],
      ["SELECT state FROM (SELECT first.* FROM t_auto) WHERE state = 'PLANNED'", "coalesce(state, 'PLANNED')"],
      ['SELECT * FROM t_auto WHERE NOT coalesce(is_deleted, false)', ''],
    ].entries())
      assert.equal(curesIn((await api.call('POST /derived-topics', { name: `rows_${at}`, sql })).warnings), cure, sql)
  })
})
