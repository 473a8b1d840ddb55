/** The server answers as a host of MinIO does that reaches half of the drives: it lists objects that it does not find. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { test } from 'node:test'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { credentials } from '../../../scripts/s3-bucket.ts'
import { FalseAbsence } from '../../../storage/objects/bucket/false-absence.ts'
import { textOf } from '../../../storage/objects/bucket/xml.ts'
import { openS3Store } from '../../../storage/objects/s3/s3-store.ts'
import { deltaCommitKey, journalKey, laneSegmentKey } from '../../../storage/paths.ts'
import { SimulatedEnv } from '../../support/env.ts'

const [SEGMENT, DELETED] = [laneSegmentKey(0, 1, 7), laneSegmentKey(0, 1, 6)]
const unavailable = { kind: 'unavailable', message: /lists the object/ }

async function open(t) {
  const state = { host: 'a'.repeat(64), listings: -1 }
  const server = createServer((request, response) => {
    response.setHeader('x-amz-id-2', state.host)
    if (request.method === 'PUT') return void request.resume().on('end', () => response.end())
    const prefix = new URL(request.url, 'http://store').searchParams.get('prefix')
    if (prefix === null) return void response.writeHead(404).end('<Error><Code>NoSuchKey</Code></Error>')
    state.listings++
    const contents = [SEGMENT, deltaCommitKey('t', 3)]
      .filter(key => key.startsWith(prefix))
      .map(key => `<Contents><Key>${key}</Key><Size>1</Size><LastModified>2026-01-01T00:00:00Z</LastModified></Contents>`)
    response.end(`<ListBucketResult><IsTruncated>false</IsTruncated>${contents.join('')}</ListBucketResult>`)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const env = new SimulatedEnv(1)
  const store = await openS3Store('lake', '', env, {
    endpoint: `http://127.0.0.1:${server.address().port}`,
    credentials,
    region: 'us-east-1',
  })
  t.after(() => store.close().then(() => server.close()))
  return { env, state, store }
}

test('an object that MinIO lists is not reported as missing', async t => {
  const { store } = await open(t)
  await assert.rejects(store.get(SEGMENT), unavailable)
  await assert.rejects(store.getRange(SEGMENT, 0, 1), unavailable)
  await assert.rejects(store.head(SEGMENT), unavailable)
  assert.equal(await store.get(DELETED), null)
})

const waysToLearn = {
  'it was listed': store => store.list('t/'),
  'a later one was created': store => store.putIfAbsent(deltaCommitKey('t', 4), []),
}

for (const [when, learn] of Object.entries(waysToLearn)) {
  test(`the read of a commit is no poll after ${when}`, async t => {
    const { state, store } = await open(t)
    await learn(store)
    state.host = 'b'.repeat(64)
    await assert.rejects(store.get(deltaCommitKey('t', 3)), unavailable)
  })
}

test('polls, other services, and a host that has just taken a write need no listing', async t => {
  const { env, state, store } = await open(t)
  for (const key of [journalKey(9), deltaCommitKey('t', 4)]) assert.equal(await store.get(key), null)
  await store.put('key', [])
  const listingsAfter = async host => {
    state.host = host
    assert.equal(await store.get(DELETED), null)
    return state.listings
  }
  assert.equal(await listingsAfter('a'.repeat(64)), 0)
  assert.equal(await listingsAfter('AnIdOfAnotherService+Base64=='), 0)
  assert.equal(await listingsAfter('b'.repeat(64)), 1)
  await env.run(env.clock.sleep(1001))
  assert.equal(await listingsAfter('a'.repeat(64)), 2)
})

test('the polls of a log that has begun again need one listing for each entry', async t => {
  const { state, store } = await open(t)
  await store.putIfAbsent(deltaCommitKey('t', 9), [])
  state.host = 'b'.repeat(64)
  for (let poll = 0; poll < 3; poll++) assert.equal(await store.get(deltaCommitKey('t', 4)), null)
  assert.equal(state.listings, 1)
  await assert.rejects(store.get(deltaCommitKey('t', 3)), unavailable)

  await store.putIfAbsent(deltaCommitKey('t', 5), [])
  state.host = 'c'.repeat(64)
  await store.get(deltaCommitKey('t', 4))
  assert.equal(state.listings, 3, 'a later entry exists, so this read is no poll')
})

test('a listed key does not keep its listing in memory', () => {
  setFlagsFromString('--expose-gc')
  const heapBytes = () => (runInNewContext('gc')(), process.memoryUsage().heapUsed)
  const absence = new FalseAbsence(new SimulatedEnv(1).clock)
  const before = heapBytes()
  for (let n = 0; n < 200; n++) absence.exists(textOf(`<Key>${deltaCommitKey(`topics/${n}`, 1)}</Key>`.padEnd(300_000), 'Key'))
  const grown = heapBytes() - before
  assert.ok(grown < 10e6, `${grown} bytes`)
  assert.ok(absence.needsCheck(deltaCommitKey('topics/0', 1), { header: () => 'a'.repeat(64) }))
})
