/** The bytes that a broker stores beside the live files of its topics: the bill has them, and a full store gets them back. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { realEnv } from '../../src/runtime/real-env.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { eventually } from '../support/broker.ts'
import { apiAt, newTopic, startCluster, urlOf } from './support.ts'

const { store, brokers } = await startCluster(1, { '--store': 'folder-in-memory', '--lane-retention-bytes': '0' })
const api = apiAt(urlOf(brokers[0]!))
const dataFiles = async (prefix: string) =>
  (await store.list(prefix)).filter(({ key }) => /^(?!.*\/_(delta_log|bayou)).*\.parquet$/.test(key))
const tableOf = (topic: string) => api.call('GET /topics/:topic/table', { topic })
const send = (topic: string, key: string) =>
  api.call('POST /topics/:topic/records', { topic, records: [{ key, value: randomBytes(3000).toString('base64') }] })

test('the bill has a current-state table and its replaced files, also after the topic is deleted', async () => {
  const topic = await newTopic(api, 1, { 'bayou.current.table': 'true' })
  for (const upserts of [1, 2]) {
    await send(topic, 'same')
    await eventually('the upsert', async () => (await dataFiles('current/')).length >= upserts, 120_000)
  }
  const isBilled = async (): Promise<boolean> =>
    (await api.call('GET /usage', {})).brokers[0]!.usage!.storedBytes === (await dataFiles('')).reduce((sum, { bytes }) => sum + bytes, 0)
  await eventually('the bill has all files', isBilled)
  await api.call('DELETE /topics/:topic', { topic })
  await eventually('it still has them', isBilled)
})

test('a producer that finds the store full goes on when the files for streams are deleted', async t => {
  const topic = await newTopic(api)
  const prefix = `topics/${topic}/`
  for (let rows = 1; (await tableOf(topic)).files === rows - 1; rows++) {
    await send(topic, `${rows}`)
    await eventually('the flush', async () => (await tableOf(topic)).rows === rows)
  }
  const { maintenance } = brokers[0]!.engine.shards().find(({ name }) => name === topic)!
  t.mock.method(realEnv.clock, 'now', () => Date.now() + 2 * 3_600_000)
  await maintenance.upkeep.window.advance()
  const kept = (await dataFiles(prefix)).length
  assert.ok(kept > (await tableOf(topic)).files + 2)
  assert.deepEqual((await tableOf(topic)).streamPause, { ms: 7 * 86_400_000, limit: 'maximum' })
  for (const write of ['put', 'putIfAbsent'] as const) {
    const put = store[write].bind(store)
    t.mock.method(store, write, async (...args: Parameters<typeof put>) => {
      if ((await dataFiles(prefix)).length >= kept) throw new StoreError('full', 'no space left')
      return await put(...args)
    })
  }
  await send(topic, 'last')
  assert.ok((await dataFiles(prefix)).length < kept)
})
