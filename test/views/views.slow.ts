/** Views through the API, the command line and the catalog, on one broker with a folder as its store. */
import assert from 'node:assert/strict'
import { existsSync, globSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { apiAt, refused } from '../admin/support.ts'
import { output } from '../cli/support.ts'
import { patiently } from '../support/broker.ts'
import { DeltaReader, engines, noDeltaReaders } from '../support/delta-reader.ts'
import { startEmbeddedBroker } from '../support/embedded-broker.ts'
import { rowsOf, send } from './support.ts'

const folder = mkdtempSync(join(tmpdir(), 'bayou-views-'))
const store = join(folder, 'live')
const args = ['--sql-timeout-ms', '150000']
const broker = await startEmbeddedBroker({ store, args })
after(async () => {
  await broker.stop()
  rmSync(folder, { recursive: true, force: true })
})
const api = apiAt(broker.http)
const bayou = (...args: string[]) => output({ BAYOU_BROKER: broker.address, BAYOU_URL: broker.http }, args)
const create = (name: string, sql: string, everyMs?: number) => api.call('POST /views', { name, sql, everyMs })
const describe = (view: string) => api.call('GET /views/:view', { view })
const remove = async (...views: string[]) => {
  for (const view of views) await api.call('DELETE /views/:view', { view })
}
const becomes = (sql: string, rows: unknown[][]) =>
  patiently(sql, async () => JSON.stringify(await rowsOf(api, sql).catch(() => null)) === JSON.stringify(rows))
const catalog = async (path: string) => {
  const response = await fetch(`${broker.http}/iceberg/v1/namespaces/views/tables${path}`)
  return { status: response.status, ...JSON.parse(await response.text()) }
}
const topic = async (name: string, messages: Record<string, unknown>[], configs = {}) => {
  await api.call('POST /topics', { name, configs })
  await send(api, name, messages)
}
const filesOf = (view: string) => globSync(`views/${view}/**/*.*`, { cwd: store })
const HOUR_MS = 3_600_000

await topic('orders', [
  { id: 1, country: 'fr', total: 3 },
  { id: 2, country: 'de', total: 2 },
  { id: 1, country: 'fr', total: 4 },
])

test('a view without a table is computed when it is read, also over current state and other views', async () => {
  await create('latest', 'SELECT id, country, total FROM current.orders; -- one row for each key')
  await create('sums', 'SELECT country, sum(total) FROM views.latest GROUP BY ALL')
  assert.deepEqual(await rowsOf(api, 'SELECT country, sum_total FROM Views.SUMS ORDER BY 1'), [
    ['de', 2],
    ['fr', 4],
  ])
  const joined = 'SELECT count(*), sum(sums.sum_total) FROM orders JOIN views.sums USING (country) WHERE country = $1'
  const { rows, tables } = await api.call('POST /sql', { sql: joined, params: ['fr'] })
  assert.deepEqual([rows, tables.map(({ name }) => name)], [[[2, 8]], ['orders', 'views.sums']])
  assert.deepEqual(
    (await rowsOf(api, 'DESCRIBE views.sums')).map(([name]) => name),
    ['country', 'sum_total'],
  )
  assert.deepEqual(await rowsOf(api, 'SELECT max(views.sums.sum_total) FROM views.sums'), [[4]])
  assert.deepEqual(await rowsOf(api, 'SHOW TABLES'), [['orders'], ['views.latest'], ['views.sums']])
  await refused(api.call('POST /sql', { sql: 'FROM views.sums', since: 1 }), 422, 'INCOMPLETE', /"since" does not apply/)
  await refused(api.call('POST /views/:view/refresh', { view: 'sums' }), 409, 'POLICY_VIOLATION', /has no table/)
  assert.equal(existsSync(join(store, 'views')), false)
})

test('a query that cannot run, a circle and a taken name are refused', async () => {
  await refused(create('bad', 'SELECT nothing FROM orders'), 400, 'INVALID_SQL', /nothing/)
  await refused(create('bad', 'SELECT country::INT FROM orders', 1000), 400, 'INVALID_SQL', /Conversion/)
  await refused(create('bad', 'FROM missing'), 404, 'UNKNOWN_TOPIC_OR_PARTITION')
  await refused(create('bad', 'FROM views.missing'), 404, 'NO_SUCH_VIEW', /missing/)
  await refused(create('bad', "FROM read_csv('/etc/passwd')"), 400, 'INVALID_SQL', /not allowed/)
  await refused(create('bad', 'FROM views.bad'), 400, 'INVALID_SQL', /read itself/)
  await refused(create('../bad', 'SELECT 1'), 400, 'INVALID_INPUT')
  await refused(create('sums', 'SELECT 1'), 409, 'VIEW_ALREADY_EXISTS')
  await refused(api.call('PATCH /views/:view', { view: 'latest', sql: 'FROM views.sums' }), 400, 'INVALID_SQL', /read itself/)
  await refused(remove('latest'), 409, 'POLICY_VIOLATION', /the view sums reads it/)
  mkdirSync(join(store, 'views/theirs'), { recursive: true })
  writeFileSync(join(store, 'views/theirs/file'), 'of another program')
  await refused(create('theirs', 'SELECT 1', 1000), 409, 'POLICY_VIOLATION', /is not empty/)
  await topic('views.Old', [{ id: 7 }])
  await refused(create('old', 'SELECT 1'), 409, 'POLICY_VIOLATION', /would hide the topic/)
  assert.deepEqual(await rowsOf(api, 'SELECT id FROM views.old'), [[7]])
  await remove('sums', 'latest')
  assert.deepEqual(await api.call('GET /views', {}), { views: [] })
})

test('a table follows its sources, through another view too, and is written only when they change', async () => {
  await topic('events', [{ id: 1 }])
  await create('counted', 'SELECT count(*) AS n FROM events', 1000)
  await create('doubled', 'SELECT 2 * n AS n FROM views.counted', 1000)
  await create('clock', 'SELECT count(*) AS n FROM events WHERE "timestamp" > now() - INTERVAL 1 DAY', 1000)
  await send(api, 'events', [{ id: 2 }])
  await becomes('FROM views.doubled', [[4]])
  const versions = () => Promise.all(['counted', 'doubled', 'clock'].map(async view => (await describe(view)).table!.version))
  const afterClock = async (ticks: number) => {
    const [, , first] = await versions()
    return await patiently('refreshes', async () => {
      const [counted, doubled, clock] = await versions()
      return clock >= first + ticks && [counted, doubled]
    })
  }
  const settled = await afterClock(2)
  assert.deepEqual(await afterClock(3), settled)
  const { tables } = await api.call('POST /sql', { sql: 'FROM views.counted' })
  assert.equal(tables[0].refreshedAt, (await describe('counted')).table!.refreshedAt)
  const later = await create('later', 'FROM views.counted', HOUR_MS)
  assert.equal(later.table!.refreshedAt, tables[0].refreshedAt)
  await remove('later', 'clock', 'doubled', 'counted')
  for (const name of ['clock', 'doubled', 'counted']) assert.deepEqual(filesOf(name), [])
})

test('other engines read plain columns, with the values that SQL shows', { skip: noDeltaReaders }, async t => {
  const reader = new DeltaReader()
  t.after(() => reader.close())
  await topic('mixed', [
    { id: 1, code: 5, box: { size: 1 } },
    { id: 2, code: 'five', box: { size: 'big' } },
  ])
  const sql = `SELECT id, code, box, [code] AS codes, sum(id) OVER (), 1.50 AS price, DATE '2026-01-02' AS day, TIMESTAMP '2026-01-02 03:04:05' AS at,
    INTERVAL 1 DAY AS span, MAP {'a': id::TINYINT} AS counts, [1, 2]::INT[2] AS pair, ROW(1, 'a') AS tuple, NULL AS nothing, hash(1) > 0 AS id,
    18446744073709551615::UBIGINT AS huge, TIMESTAMP_NS '2026-01-02 03:04:05.123456789' AS nanos, "offset", "timestamp" > '2020-01-01' AS "a b" FROM mixed`
  const { table, warnings } = await create('typed', sql, HOUR_MS)
  assert.match(warnings.join(), /sorts as text: code, box, codes\./)
  const names = 'id code box codes sum_id_OVER price day at span counts pair tuple nothing id_1 huge nanos offset a_b'
  assert.equal(table!.columns.map(({ name }) => name).join(' '), names)
  const [row] = await rowsOf(api, 'FROM views.typed WHERE "offset" = 1')
  assert.deepEqual(row.slice(0, 9), [2, 'five', { size: 'big' }, ['five'], 3, '1.50', '2026-01-02', '2026-01-02T03:04:05', '1 day'])
  assert.deepEqual(row.slice(9, 14), [{ a: 2 }, [1, 2], { column_1: 1, column_2: 'a' }, null, true])
  assert.deepEqual(row.slice(14), ['18446744073709551615', '2026-01-02 03:04:05.123456789', 1, true])
  const read = `SELECT code, box['size'], codes[1], CAST(price AS DOUBLE), CAST(huge AS VARCHAR) FROM {} ORDER BY id`
  for (const engine of engines) {
    assert.equal((await reader.query(engine, table!.location, 'SELECT CAST(count(*) AS INT) FROM (SELECT * FROM {}) AS t'))[0][0], 2)
    assert.deepEqual(await reader.query(engine, table!.location, read), [
      ['5', '1', '5', 1.5, '18446744073709551615'],
      ['five', 'big', 'five', 1.5, '18446744073709551615'],
    ])
  }
  const { metadata } = await catalog('/typed')
  assert.equal(
    metadata.schemas
      .at(-1)
      .fields.map(({ name }) => name)
      .join(' '),
    names,
  )

  await api.call('PATCH /views/:view', { view: 'typed', sql: 'PIVOT (SELECT country, total FROM orders) ON country USING sum(total)' })
  for (const engine of engines) assert.deepEqual(await reader.query(engine, table!.location, 'SELECT de, fr FROM {}'), [[2, 7]])
  assert.deepEqual((await catalog('/typed')).metadata.schemas.at(-1).fields.length, 2)
  // In the files of a topic, these names would be those of the record.
  const named = `SELECT 1 AS recordKey, 2 AS valueBytes, 3 AS "key", 4 AS "value", 'p' AS "partition", 'o' AS "offset", 't' AS "timestamp"`
  await api.call('PATCH /views/:view', { view: 'typed', sql: named })
  assert.deepEqual(await rowsOf(api, 'FROM views.typed WHERE valueBytes = 2 AND "key" = 3'), [[1, 2, 3, 4, 'p', 'o', 't']])
  await api.call('PATCH /views/:view', { view: 'typed', sql: 'SELECT id FROM orders WHERE false' })
  for (const engine of engines) assert.deepEqual(await reader.query(engine, table!.location, 'SELECT id FROM {}'), [])
  assert.deepEqual(await rowsOf(api, 'FROM views.typed'), [])
  await remove('typed')
})

test('a failing view keeps its last result, is refused with the cause, and recovers by itself', async () => {
  await topic('amounts', [{ id: 1, amount: 5 }])
  await create('total', 'SELECT sum(amount) AS total FROM current.amounts', 1000)
  await create('above', 'FROM views.total', 1000)
  const failing = async () => /^bayou_views_failing (\d+)$/m.exec(await (await fetch(`${broker.http}/metrics`)).text())![1]
  assert.equal(await failing(), '0')
  await send(api, 'amounts', [{ id: 2, amount: 'unknown' }])
  await patiently('the failures', async () => (await failing()) === '2')
  for (const view of ['total', 'above'])
    await refused(rowsOf(api, `FROM views.${view}`), 422, 'INCOMPLETE', /not been refreshed since.*unknown/s)
  const last = await api.call('POST /sql', { sql: 'FROM views.total', allowIncomplete: true })
  assert.deepEqual(last.rows, [[5]])
  assert.match(last.warnings[0], /not been refreshed/)
  assert.match((await catalog('/total')).error.message, /unknown/)
  assert.match(await bayou('view', 'describe', 'total'), /failing[^]*unknown/)

  await send(api, 'amounts', [{ id: 2, amount: 6 }])
  await becomes('FROM views.above', [[11]])
  assert.deepEqual([await failing(), (await catalog('/total')).status], ['0', 200])
  await remove('above', 'total')
})

test('a field that gets a second type is not compared as text in silence', async () => {
  await topic('scores', [{ id: 1, score: 10 }])
  await create('scored', 'SELECT id, score FROM scores')
  const warnings = async () => (await api.call('POST /sql', { sql: 'SELECT max(score) FROM views.scored' })).warnings
  assert.deepEqual(await warnings(), [])
  await send(api, 'scores', [{ id: 2, score: 'unknown' }])
  assert.match((await warnings()).join(), /sorts as text: score\./)
  await refused(rowsOf(api, 'SELECT max(s.score) FROM views.scored JOIN scores AS s USING (id)'), 422, 'INCOMPLETE', /unknown/)
  await remove('scored')
})

test('a declared view that fails on a record does not quote it in the log or the duties', async t => {
  const file = join(folder, 'declared.yaml')
  writeFileSync(file, 'views: [{name: ages, sql: "SELECT age::INT FROM people"}]')
  const declaring = await startEmbeddedBroker({ args: [...args, '--declarations-file', file] })
  t.after(() => declaring.stop())
  const other = apiAt(declaring.http)
  const failureOf = async () => /"declared-view".*/.exec(JSON.stringify(await other.call('GET /duties', {})))?.[0] ?? ''
  await patiently('the missing topic', async () => /people: does not exist/.test(await failureOf()))
  await other.call('POST /topics', { name: 'people' })
  await send(other, 'people', [{ id: 1, age: 'a-secret' }])
  await patiently('the failure', async () => /INVALID_SQL|a-secret/.test(await failureOf()))
  assert.doesNotMatch((await failureOf()) + JSON.stringify(declaring.log), /a-secret/)
})

test('the command line, declarations and a restore', async t => {
  assert.match(
    await bayou('view', 'create', 'revenue', '--every', '1h', 'SELECT sum(total) AS total FROM orders'),
    /Created views.revenue, with 1 row/,
  )
  await send(api, 'orders', [{ id: 3, country: 'it', total: 1 }])
  assert.deepEqual(await rowsOf(api, 'FROM views.revenue'), [[9]])
  await bayou('view', 'refresh', 'revenue')
  assert.deepEqual(await rowsOf(api, 'FROM views.revenue'), [[10]])
  assert.match(await bayou('view'), /revenue\s+ok\s+1h\s+1\s/)
  assert.deepEqual((await catalog('')).identifiers, [{ namespace: ['views'], name: 'revenue' }])
  await bayou('view', 'alter', 'revenue', '--no-every')
  assert.deepEqual([(await describe('revenue')).state, (await catalog('/revenue')).status], ['on-read', 404])
  assert.deepEqual(filesOf('revenue'), [])

  const text = `views: [{name: revenue, sql: SELECT sum(total) AS total FROM orders, every: 1d}, {name: a, sql: FROM views.revenue}, {name: b, sql: FROM views.a}]`
  const { differences } = await api.call('POST /declarations', { text })
  assert.deepEqual(
    differences.map(({ isApplied }) => isApplied),
    [true, true, true],
  )
  assert.deepEqual(differences[0].changes, ['every: 1d'])
  assert.equal((await api.call('POST /declarations', { text })).unchanged, 3)
  await refused(
    api.call('POST /declarations', { text: 'views: [{name: c, sql: SELECT 1, every: often}]' }),
    400,
    'INVALID_INPUT',
    /duration/,
  )

  await output({}, ['backup', 'create', '--store', store, join(folder, 'backups')])
  await output({}, ['backup', 'restore', join(folder, 'backups'), '--store', join(folder, 'restored')])
  const restored = await startEmbeddedBroker({ store: join(folder, 'restored'), args })
  t.after(() => restored.stop())
  const other = apiAt(restored.http)
  assert.deepEqual(await rowsOf(other, 'FROM views.b'), [[10]])
  await patiently('the table', async () => (await other.call('GET /views/:view', { view: 'revenue' })).table?.rows === 1)
  for (const view of ['b', 'a', 'revenue']) await bayou('view', 'delete', view, '--yes')
})
