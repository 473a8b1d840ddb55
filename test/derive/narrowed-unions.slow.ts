/** A union of Avro loses a branch. test/releases/scenes/unions.ts has the tables that release 0.9.0 has left after such a change. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { urlOf } from '../admin/support.ts'
import { framed } from '../schemas/columns/support.ts'
import { RestClient } from '../schemas/support.ts'
import { record } from '../storage/values/layouts/support.ts'
import { apiOf, clusterOf, send } from './support.ts'

const [a, b] = [record('A', { x: 'int' }), record('B', { y: 'int' })]

test('a new query is refused if its path names a branch that the elements of a list have lost', async t => {
  const broker = (await clusterOf(t, 1)).brokers[0]!
  const [api, registry] = [apiOf(broker), new RestClient(urlOf(broker))]
  await api.call('POST /topics', { name: 'events', partitions: 1, configs: { 'bayou.value.format': 'auto' } })
  await registry.ok('PUT /config/events-value', { compatibility: 'NONE' })
  const produce = async (items: unknown, list: number[]): Promise<void> => {
    const { id } = await registry.register('events-value', JSON.stringify(record('Event', { d: { type: 'array', items } })))
    await send(api, 'events', [framed(id, list)])
  }
  const warningsOf = async (name: string, sql: string) => (await api.call('POST /derived-topics', { name, sql })).warnings.join()

  await produce([a, b], [2, 0, 2, 0])
  await produce(a, [2, 2, 0])
  await api.call('POST /sql', { sql: 'SELECT count(*) FROM events' })
  const through = (path: string) => warningsOf('paths', `SELECT e ->> '${path}' AS x FROM events, unnest(d) t(e)`)
  await assert.rejects(through('$.A.x'), { message: /names a branch/, hint: /d for d\.A/ })
  assert.equal(await through('$.x'), '')
  assert.doesNotMatch(await warningsOf('lengths', 'SELECT len(d) AS n FROM events'), /union/)
})

test('an object that is taken whole keeps a removed field of the records in which it was a branch', async t => {
  const broker = (await clusterOf(t, 1)).brokers[0]!
  const [api, registry] = [apiOf(broker), new RestClient(urlOf(broker))]
  await registry.ok('PUT /config/events-Event', { compatibility: 'NONE' })
  await api.call('POST /topics', { name: 'events', partitions: 1 })
  for (const [d, bytes] of [
    [[record('A', { x: 'int', removed: 'int' })], [0, 2, 4]],
    [a, [6]],
  ]) {
    const { id } = await registry.register('events-Event', JSON.stringify(record('Event', { d })))
    await send(api, 'events', [framed(id, bytes)])
  }
  // The subject of the topic lists the types of events, and is no version of any of them.
  await registry.register('events-value', JSON.stringify([record('Event', { d: a }), b]))
  const { records, failures } = await api.call('POST /derived-topic-trials', { sql: 'SELECT coalesce(d, NULL) AS d FROM events' })
  assert.deepEqual(failures, [])
  assert.deepEqual(
    records.map(({ value }) => JSON.parse(value).d).map(({ x, removed }) => [x, removed]),
    [
      [1, 2],
      [3, null],
    ],
  )
})
