/** Release 0.7.0 typed the first value of a repeated field, and stored each plan of a derived topic in three forms. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apiAt } from '../admin/support.ts'
import { awaitsNewerRelease, caughtUp, consumed, create, send } from '../derive/support.ts'
import { freshStore, removeStore, startTestBroker } from '../support/broker.ts'
import { onlyFor, programOf, releases } from './releases.ts'

const release = releases.find(({ commit }) => commit === '993f0877')!
const args = ['--offsets-topic-num-partitions=2', '--table-flush-interval-ms=200', '--sql-timeout-ms=150000']
const lines = Array.from({ length: 10 }, (_, n) => `{"level":30,"user":"anonymous","user":"u${n % 2}","req":{"ids":[0],"ids":[${n}]}}`)
const order = {
  id: 1,
  seen: '2026-03-01T00:30:00+09:00',
  who: { name: 'ann', age: 3 },
  items: [{ sku: 'a', parts: [{ code: 'p', n: 1 }] }],
}

/** The queries that both releases can set come first. */
const queries = {
  'SELECT upper(who.name) AS name, len(items) AS size, later::INT AS later FROM orders WHERE id > 0': { name: 'ANN', size: 1, later: null },
  "SELECT item.sku, part.code, decode(value) ->> 'id' AS id FROM orders, unnest(items) u(item), unnest(item.parts) v(part)": {
    sku: 'a',
    code: 'p',
    id: '1',
  },
  'SELECT who AS value FROM orders': order.who,
  'SELECT * EXCLUDE (items), substr(seen, 1, 13) AS hour, who.nick::VARCHAR AS nick FROM orders': {
    ...order,
    items: undefined,
    hour: '2026-03-01T00',
    nick: null,
  },
}

test('its tables and derived topics, through an upgrade and a rollback', onlyFor(release.commit), async t => {
  const store = await freshStore()
  t.after(() => removeStore(store))
  const topics = new Map<string, object>()
  for (const [turn, isOld] of [true, false, true].entries()) {
    const broker = await startTestBroker({ store, args, ...(isOld && { program: programOf(release) }) })
    const api = apiAt(broker.http)
    const answerTo = async (sql: string) => {
      const { rows, warnings } = await api.call('POST /sql', { sql })
      return [rows, warnings]
    }
    try {
      if (turn > 0) await send(api, 'orders', [order])
      else await create(api, 'orders', [order])
      for (const [at, [sql, row]] of Object.entries(queries).slice(0, [3, 4, 0][turn]).entries()) {
        await api.call('POST /derived-topics', { name: `derived_${turn}_${at}`, sql })
        topics.set(`derived_${turn}_${at}`, row)
      }
      for (const [name, row] of topics) {
        const waits = isOld && name.startsWith('derived_1')
        await (waits ? awaitsNewerRelease(api, name) : caughtUp(api, name))
        assert.deepEqual(await consumed(broker, name), Array(waits ? turn : turn + 1).fill(JSON.stringify(row)), `${name} in turn ${turn}`)
      }
      for (const format of turn === 2 ? [] : ['auto', 'json']) {
        if (isOld) await create(api, format, lines, { 'bayou.value.format': format })
        else await send(api, format, [...lines, '{"user":"u1"}', null])
        const [rows, warnings] = await answerTo(`SELECT count(*) FROM "${format}" WHERE "user" = 'u1'`)
        assert.deepEqual([rows, warnings], [[[isOld ? 0 : 11]], []], format)
        if (isOld) continue
        assert.deepEqual(await answerTo(`SELECT count(*), count("user") FROM "${format}" WHERE "offset" <> 3`), [[[21, 20]], []])
        const preview = (where: string) => api.call('POST /topics/:topic/erasures/preview', { topic: format, where })
        const [last, first] = [await preview(`"user" = 'u1'`), await preview(`"user" = 'anonymous'`)]
        assert.deepEqual([last.records, last.warnings, first.records, first.notReached], [11, [], 10, last.notReached], format)
        assert.match(first.warnings.join(), /^The condition matches 10 rows only on the first value/)
      }
      if (!isOld) assert.deepEqual(await answerTo('SELECT sum(req.ids[1]) FROM auto'), [[[90]], []])
    } finally {
      await broker.stop()
    }
  }
})
