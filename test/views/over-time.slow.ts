/** What takes hours, in virtual time: the bill of idle views, clean-ups, an erasure, and a broker that wakes up after its failover. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { objectsWith } from '../erase/search.ts'
import { rowsOf } from '../iceberg/support.ts'
import { Site } from '../monitoring/faults/site.ts'
import { FaultyWorld } from '../monitoring/faults/world.ts'
import { VirtualWorld } from '../together/virtual/world.ts'

const [MINUTE_MS, HOUR_MS] = [60_000, 3_600_000]

function inWorld(
  brokers: number,
  work: (site: Site, store: ObjectStore) => Promise<void>,
  world = new VirtualWorld(1, null),
): Promise<void> {
  return world.run(async () => {
    const site = new Site(world, 'main')
    for (let nodeId = 1; nodeId <= brokers; nodeId++) await site.start(nodeId)
    await work(site, await world.objectsOf(site.store))
    assert.deepEqual(world.bugs, [])
  })
}

const sql = async (site: Site, text: string) => (await site.api('POST', '/sql', { sql: text })).body.rows
const tableOf = async (site: Site, view: string) => (await site.get(`/views/${view}`)).table

test('a hundred idle views cost less than $5 a month', t =>
  inWorld(1, async (site, store) => {
    const VIEWS = 4
    const calls = ['get', 'getRange', 'head', 'list', 'put', 'putIfAbsent'].map(name => t.mock.method(store, name as 'get'))
    const isNoProbe = (call: { arguments: unknown[] }) => !String(call.arguments[0]).startsWith('probe/')
    /** S3 asks $0.0004 for a thousand reads, and $0.005 for as many writes or listings. */
    const monthly = async (): Promise<number> => {
      await site.world.clock.sleep(16 * MINUTE_MS)
      for (const { mock } of calls) mock.resetCalls()
      await site.world.clock.sleep(HOUR_MS / 2)
      return (
        (2 * 730 * calls.reduce((sum, { mock }, at) => sum + mock.calls.filter(isNoProbe).length * (at < 3 ? 0.0004 : 0.005), 0)) / 1000
      )
    }
    for (let at = 0; at < VIEWS; at++) await site.create(`topic${at}`)
    const without = await monthly()
    for (let at = 0; at < VIEWS; at++)
      await site.call('POST', '/views', { name: `view${at}`, sql: `SELECT count(*) AS n FROM topic${at}`, everyMs: 5000 })
    const dollars = (((await monthly()) - without) * 100) / VIEWS
    t.diagnostic(`a hundred idle views: $${dollars.toFixed(2)} a month`)
    assert.ok(dollars > 0 && dollars < 5, `$${dollars}`)
    assert.deepEqual(await store.list('views/view0/data/').then(files => files.length), 1)
    await site.write('topic0')
    await site.world.clock.sleep(8000)
    assert.deepEqual(await sql(site, 'FROM views.view0'), [[2]])
  }))

test('many refreshes leave a small table and a small log, and the catalog has only the newest rows', () =>
  inWorld(1, async (site, store) => {
    await site.call('POST', '/views', { name: 'clock', sql: 'SELECT now() AS time FROM range(3)', everyMs: MINUTE_MS })
    for (const minutes of [2, 2, 166]) {
      await site.world.clock.sleep(minutes * MINUTE_MS)
      const { body } = await site.http('GET', '/iceberg/v1/namespaces/views/tables/clock')
      assert.equal(await rowsOf(store, body.metadata), 3)
    }
    assert.ok((await tableOf(site, 'clock')).version > 160)
    const [files, log] = await Promise.all(['data', '_delta_log'].map(folder => store.list(`views/clock/${folder}/`)))
    assert.ok(files.length < 35 && log.length < 80, `${files.length} files, and ${log.length} in the log`)

    await store.delete((await store.list('views/clock/')).map(({ key }) => key))
    await site.world.clock.sleep(2 * MINUTE_MS)
    assert.equal((await tableOf(site, 'clock')).rows, 3)
  }))

test('an erasure leaves no copy in any view, also in one that fails, no longer reads the topic, or is deleted meanwhile', () =>
  inWorld(1, async (site, store) => {
    const SECRET = 'a-secret@example.org'
    for (const topic of ['people', 'other']) await site.create(topic)
    await site.write('people', { key: 'erased', value: { id: 2, mail: SECRET } })
    const queries = {
      direct: 'SELECT id, mail FROM people',
      above: 'FROM views.direct',
      former: 'SELECT mail FROM people',
      broken: `SELECT mail FROM people QUALIFY count(*) OVER () = 2 OR error('too few')`,
      pivoted: 'PIVOT (SELECT id, mail FROM people) ON mail USING count(*)',
      pivoted_broken: `PIVOT (SELECT id, mail FROM people QUALIFY count(*) OVER () = 2 OR error('too few')) ON mail USING count(*)`,
      unrelated: 'SELECT id FROM other',
      deleted: 'SELECT id FROM people',
    }
    for (const [name, query] of Object.entries(queries)) await site.call('POST', '/views', { name, sql: query, everyMs: 24 * HOUR_MS })
    for (const name of ['direct', 'pivoted']) await site.http('GET', `/iceberg/v1/namespaces/views/tables/${name}`)
    await site.call('PATCH', '/views/former', { sql: 'SELECT 1 AS one' })
    const copies = async () => (await objectsWith(store, SECRET)).flatMap(key => /^views\/(\w+)/.exec(key)?.[1] ?? [])
    assert.deepEqual([...new Set(await copies())], ['above', 'broken', 'direct', 'former', 'pivoted', 'pivoted_broken'])

    const { id } = (await site.api('POST', '/topics/people/erasures', { keys: ['erased'] })).body
    for (let seconds = 0; (await tableOf(site, 'deleted')).version === 0; seconds++) {
      assert.ok(seconds < 300, 'the erasure does not refresh the view')
      await site.world.clock.sleep(1000)
    }
    await site.call('DELETE', '/views/deleted')
    for (let minutes = 0; (await site.get(`/topics/people/erasures/${id}`)).endedAt === null; minutes++) {
      assert.ok(minutes < 8, `the erasure does not end: ${site.world.warnings.join('\n')}`)
      await site.world.clock.sleep(MINUTE_MS)
    }
    await site.http('GET', '/iceberg/v1/namespaces/views/tables/pivoted')
    assert.deepEqual(await objectsWith(store, SECRET), [])
    assert.deepEqual(await sql(site, 'FROM views.above'), [[1, null]])
    assert.deepEqual([(await site.get('/views/broken')).state, (await tableOf(site, 'unrelated')).version], ['failing', 0])
  }))

test('a commit that is delayed beyond a failover does not replace a newer result', () =>
  inWorld(
    2,
    async (site, store) => {
      const { clock } = site.world
      await site.create('events')
      await site.call('POST', '/views', { name: 'counted', sql: 'SELECT count(*) AS n FROM events', everyMs: 5000 })
      const coordinator = site.brokers.get((await site.get('/duties')).duties.find(({ kind }) => kind === 'view').brokerId)!
      const commits = { prefix: 'views/counted/_delta_log/', operations: ['putIfAbsent'] as const }
      site.world.addRule({ ...commits, landLate: 1, lateMs: [2 * MINUTE_MS, 2 * MINUTE_MS], untilMs: clock.monotonic() + 10_000 })
      await site.write('events')
      await clock.sleep(9000)
      assert.equal((await store.list('views/counted/data/')).length, 2, 'the refresh has uploaded its rows')
      await site.kill(coordinator.nodeId)
      await site.write('events')
      await clock.sleep(MINUTE_MS)
      assert.deepEqual(await sql(site, 'FROM views.counted'), [[3]])
      const { version } = await tableOf(site, 'counted')
      await clock.sleep(3 * MINUTE_MS)
      assert.deepEqual([await sql(site, 'FROM views.counted'), (await tableOf(site, 'counted')).version], [[[3]], version])
    },
    new FaultyWorld(),
  ))
