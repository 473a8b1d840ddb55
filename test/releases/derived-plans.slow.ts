/** The previous release runs the plans of derived topics that this one stores, and this one runs those of the previous release. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apiAt } from '../admin/support.ts'
import { caughtUp, consumed, create, send } from '../derive/support.ts'
import { freshStore, removeStore, startTestBroker } from '../support/broker.ts'
import { lastRelease, programOf } from './releases.ts'

const args = ['--offsets-topic-num-partitions=2', '--sql-timeout-ms=150000']
const schema = 'syntax = "proto3"; message M { int32 id = 1; M child = 2; repeated Item items = 3; } message Item { repeated int32 n = 1; }'
const value = Buffer.from('000000000100 0801 12020802 1a030a0107'.replaceAll(' ', ''), 'hex')
const child = { id: 2, child: null, items: [] }

const queries = {
  'SELECT id + 1 AS next, child FROM t': { next: 2, child },
  "SELECT child ->> 'id' AS inner, item.n FROM t, unnest(items) u(item)": { inner: '2', n: [7] },
  'SELECT id, m FROM t, unnest(items) u(item), unnest(item.n) v(m)': { id: 1, m: 7 },
  'SELECT hex(child) AS bytes, child FROM t': { bytes: '0802', child },
}

test('derived topics keep their rows through an upgrade and a rollback', async t => {
  const store = await freshStore()
  t.after(() => removeStore(store))
  const topics = new Map<string, object>()
  for (const [turn, isOld] of [true, false, true].entries()) {
    const broker = await startTestBroker({ store, args, ...(isOld && { program: programOf(lastRelease) }) })
    const api = apiAt(broker.http)
    try {
      const body = JSON.stringify({ schemaType: 'PROTOBUF', schema })
      await fetch(`${broker.http}/subjects/t-value/versions`, { method: 'POST', headers: { 'content-type': 'application/json' }, body })
      await (turn === 0 ? create(api, 't', [value]) : send(api, 't', [value]))
      for (const [at, [sql, row]] of Object.entries(turn < 2 ? queries : {}).entries()) {
        await api.call('POST /derived-topics', { name: `derived_${turn}_${at}`, sql })
        topics.set(`derived_${turn}_${at}`, row)
      }
      for (const [name, row] of topics) {
        await caughtUp(api, name)
        assert.deepEqual(await consumed(broker, name), Array(turn + 1).fill(JSON.stringify(row)), `${name} in turn ${turn}`)
      }
    } finally {
      await broker.stop()
    }
  }
})
