/** A Protobuf field with a declared default has it in SQL and in derived topics, as it has for consumers. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { urlOf } from '../admin/support.ts'
import { apiOf, clusterOf, create, derivedValues } from '../derive/support.ts'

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

  await t.test('SQL reads them with each format', async () => {
    const columns = 'seats::VARCHAR, note, hex(mark), reach::VARCHAR, stops[1].state, stops[1].seats, first.state'
    for (const topic of ['t_auto', 't_schema', 't_bytes']) {
      const { rows } = await query(`SELECT ${columns} FROM ${topic} WHERE NOT is_deleted`)
      assert.deepEqual(rows, [['18446744073709551615', "it's", '01', 'inf', 'PLANNED', null, null]], topic)
    }
  })

  await t.test('a derived topic filters by them and copies them', async () => {
    const sql = "SELECT number, note, s.state FROM t_auto, unnest(stops) u(s) WHERE NOT is_deleted AND s.state = 'PLANNED'"
    await api.call('POST /derived-topics', { name: 'planned', sql })
    assert.deepEqual(await derivedValues(broker, 'planned'), [`{"number":1,"note":"it's","state":"PLANNED"}`])
  })
})
