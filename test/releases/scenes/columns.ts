/** Typed columns whose rules have changed, and current-state tables. */
import assert from 'node:assert/strict'
import { consumed, create, send } from '../../derive/support.ts'
import { lastRelease } from '../releases.ts'
import { PAYMENTS, auto, payment } from '../scene.ts'
import type { Scene } from '../scene.ts'
import type { Site } from '../site.ts'

export const currentState: Scene<null> = {
  name: 'current-state tables',
  since: '0.3.0',
  async write({ main }) {
    await main.side.create('accounts', 1, { ...auto, 'bayou.current.table': 'true' })
    await main.side.send('accounts', payment('ann', 1), payment('bob', 2), payment('eve', 3), payment('ann', 4))
    await main.side.send('accounts', { key: 'eve', value: null })
    await main.expectTable('current/accounts', PAYMENTS, Object.entries({ ann: 4, bob: 2 }))
    return null
  },
  writeLast: async ({ main }) => void (await main.side.send('accounts', payment('cay', 8))),
  async goOn({ main }) {
    await main.side.send('accounts', payment('bob', 5))
    const rows = Object.entries({ ann: 4, bob: 5, cay: 8 })
    assert.deepEqual((await main.sql(PAYMENTS.replace('{}', 'current.accounts'))).rows, rows)
    await main.expectTable('current/accounts', PAYMENTS, rows)
  },
}

const change = (op: string, table: string, lsn: number, name: string) => ({
  key: name,
  value: JSON.stringify({ after: { name, amount: lsn }, source: { connector: 'postgresql', table, lsn }, op }),
})

export const mixedTables: Scene<null> = {
  name: 'a current-state table that mixes two tables is built again, or goes on with a warning',
  since: '0.3.0',
  until: '0.3.0',
  async write({ main }) {
    // A compacted topic may not give the same rows again.
    for (const [topic, policy] of Object.entries({ rebuilt: 'delete', continued: 'compact' })) {
      await main.side.create(topic, 1, { ...auto, 'cleanup.policy': policy })
      await main.side.send(topic, change('c', 'a', 1, 'ann'), change('c', 'b', 2, 'ann'), change('c', 'a', 3, 'bob'))
      // If a merge of 0.3.0 begins during a flush, its records do not count as merged. The next one would bring back the first row.
      await main.flushed(topic)
      await main.api.call('PATCH /topics/:topic/configs', { topic, configs: { 'bayou.current.table': 'true' } })
    }
    for (const topic of ['rebuilt', 'continued']) await main.expectTable(`current/${topic}`, PAYMENTS, Object.entries({ ann: 2, bob: 3 }))
    return null
  },
  async goOn({ main }) {
    for (const topic of ['rebuilt', 'continued']) await main.side.send(topic, change('u', 'a', 4, 'bob'), change('c', 'b', 5, 'cay'))
    const rows = Object.entries({ ann: 2, bob: 4, cay: 5 })
    await main.expectTable('current/rebuilt', PAYMENTS, [['ann', 1], ...rows])
    await main.expectTable('current/continued', PAYMENTS, rows)
    const flawsOf = async (topic: string) => (await main.api.call('GET /topics/:topic/table', { topic })).currentFlaws.join()
    assert.equal(await flawsOf('rebuilt'), '')
    assert.match(await flawsOf('continued'), /merged without their table/)
  },
}

/** The second cluster has `table.value.format=auto` only in the release. */
export const inheritedFormat: Scene<null> = {
  name: 'a table that a setting has typed keeps its columns without it',
  since: '0.3.0',
  async write({ second }) {
    await second.side.create('typed')
    await second.side.send('typed', payment('ann', 1))
    await second.expectTable('topics/typed', PAYMENTS, [['ann', 1]])
    return null
  },
  async goOn({ second }) {
    await second.side.send('typed', payment('bob', 2))
    await second.expectTable('topics/typed', PAYMENTS, Object.entries({ ann: 1, bob: 2 }))
  },
}

const lines = Array.from({ length: 10 }, (_, n) => `{"level":30,"user":"anonymous","user":"u${n % 2}","req":{"ids":[0],"ids":[${n}]}}`)
const formats = ['auto', 'json']

export const repeatedFields: Scene<null> = {
  name: 'columns with the first value of a repeated field',
  since: '0.7.0',
  until: '0.7.0',
  async write({ main }) {
    for (const format of formats) {
      await create(main.api, `twice_${format}`, lines, { 'bayou.value.format': format })
      assert.deepEqual(await main.sql(`SELECT count(*) FROM twice_${format} WHERE "user" = 'u1'`), { rows: [[0]], warning: '' })
    }
    return null
  },
  async goOn({ main }) {
    for (const topic of formats.map(format => `twice_${format}`)) {
      await send(main.api, topic, [...lines, '{"user":"u1"}', null])
      assert.deepEqual(await main.sql(`SELECT count(*) FROM ${topic} WHERE "user" = 'u1'`), { rows: [[11]], warning: '' }, topic)
      assert.deepEqual(await main.sql(`SELECT count(*), count("user") FROM ${topic} WHERE "offset" <> 3`), {
        rows: [[21, 20]],
        warning: '',
      })
      const preview = (where: string) => main.api.call('POST /topics/:topic/erasures/preview', { topic, where })
      const [last, first] = [await preview(`"user" = 'u1'`), await preview(`"user" = 'anonymous'`)]
      assert.deepEqual([last.records, last.warnings, first.records, first.notReached], [11, [], 10, last.notReached], topic)
      assert.match(first.warnings.join(), /^The condition matches 10 rows only on the first value/)
    }
    assert.deepEqual(await main.sql('SELECT sum(req.ids[1]) FROM twice_auto'), { rows: [[90]], warning: '' })
  },
}

/** They have the names of the record's columns, a local time, an amount in quotes, names in two cases, an early `[]`, and PHP's escapes. */
const readings = [
  String.raw`{"timestamp":"2026-03-01T10:00:00Z","value":3,"seen":"2026-03-01 12:30:00","price":"99.95","userId":1,"tags":[],"url":"a\/b"}`,
  String.raw`{"timestamp":"2026-03-01T11:00:00Z","value":4,"seen":"2026-03-01 13:30:00","price":"10.50","userid":2,"tags":["x"],"url":"c\/d"}`,
]
const SEEN = 'SELECT value_timestamp AS measured, seen, price FROM readings'

/** The names and types of all columns, as another engine finds them once the table has so many rows. */
async function columnsOf(site: Site, topic: string, count: number): Promise<unknown> {
  assert.deepEqual((await site.sql(`SELECT count(seen) FROM ${topic}`)).rows, [[count]])
  await site.expectTable(`topics/${topic}`, 'SELECT count(seen) FROM {}', [[count]])
  return await site.reader.query('duckdb', `${site.broker.store}/topics/${topic}`, 'SELECT DISTINCT typeof(whole) FROM {} whole')
}

export const keptColumns: Scene<{ columns: unknown; derived: unknown[] }> = {
  name: 'columns keep their names and types',
  since: '0.11.0',
  async write({ main }) {
    await create(main.api, 'readings', readings)
    const columns = await columnsOf(main, 'readings', 2)
    await main.derive('readings_seen', SEEN)
    return { columns, derived: await main.derived('readings_seen') }
  },
  async goOn({ main, release }, { columns, derived }) {
    await send(main.api, 'readings', readings)
    assert.deepEqual(await columnsOf(main, 'readings', 4), columns)
    assert.deepEqual(await consumed(main.broker, 'readings'), [...readings, ...readings])
    await main.derive('readings_again', SEEN)
    for (const name of ['readings_seen', 'readings_again']) assert.deepEqual(await main.derived(name), [...derived, ...derived], name)
    if (release !== lastRelease) return
    // The cluster can still be rolled back, so even a new table gets the columns that the release would give it.
    await create(main.api, 'readings_later', readings)
    assert.deepEqual(await columnsOf(main, 'readings_later', 2), columns)
  },
}
