/** Versioning is turned on after a bucket has passed its test. ceph/run.ts does the same to brokers on a real gateway. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { credentials } from '../../scripts/s3-bucket.ts'
import { guaranteesCheck } from '../../src/doctor/monitor/checks.ts'
import { createOnce } from '../../storage/log/create-once.ts'
import { openBucket } from '../../storage/objects/open-store.ts'
import { probeStore } from '../../storage/objects/probe.ts'
import { heartbeatKey } from '../../storage/paths.ts'
import { eventually } from '../support/broker.ts'
import { testEnv } from '../support/env.ts'
import { s3Error, startS3Mock } from './mocks/s3.ts'

const env = testEnv()

async function tested(t, options = {}, { isVersioned = false } = {}) {
  const mock = await startS3Mock(options)
  t.after(() => mock.close())
  mock.isVersioned = isVersioned
  const store = await openBucket('s3://bayou', env, { s3: { endpoint: mock.endpoint, region: 'us-east-1', credentials } })
  t.after(() => store.close())
  await probeStore(store, env)
  const writes = []
  mock.delay = ({ method, path }) => void (method === 'PUT' && writes.push(path))
  return {
    mock,
    store,
    /** A round has 32 writes. */
    rounds: () => writes.filter(path => path.includes('/probe/')).length / 32,
    writes,
    put: async (key, text = '') => (await store.putIfAbsent(key, [Buffer.from(text)])).kind,
    create: (key, text) => createOnce(store, env, key, [Buffer.from(text)], found => Buffer.from(found).toString() === text),
    textAt: key => mock.objects.get(key)?.body.toString(),
  }
}

test('a store that keeps the condition takes one test for each change, and no write fails', async t => {
  const { mock, put, rounds } = await tested(t)
  assert.deepEqual([await put('a'), rounds()], ['created', 0])
  mock.isVersioned = true
  assert.deepEqual(await Promise.all(['a', 'b', 'c'].map(key => put(key))), ['exists', 'created', 'created'])
  assert.deepEqual([await put('d'), rounds()], ['created', 1])
  mock.isVersioned = false
  assert.deepEqual([await put('e'), await put('f'), rounds()], ['created', 'created', 2])
  assert.deepEqual([...mock.objects.keys()].sort(), ['a', 'b', 'c', 'd', 'e', 'f'])
})

test('a bucket that does not change takes no test', async t => {
  for (const [options, isVersioned] of [
    [{}, true],
    [{ feignsVersions: true }, false],
  ]) {
    const { store, put, rounds } = await tested(t, options, { isVersioned })
    await store.put(heartbeatKey(1), [])
    assert.deepEqual([await put('a'), rounds()], ['created', 0])
  }
})

test('folders that MinIO excludes from versioning take one test', async t => {
  for (const excluded of ['probe', 'lanes']) {
    const { mock, put, rounds } = await tested(t, {}, { isVersioned: excluded !== 'probe' })
    mock.rule = ({ path }) => void (mock.isVersioned = !path.includes(excluded))
    for (const key of ['meta/1', 'lanes/1', 'meta/2', 'lanes/2']) assert.equal(await put(key), 'created')
    assert.equal(rounds(), 1)
  }
})

test('on Ceph no write counts, what it has replaced comes back, and the broker halts', async t => {
  const { mock, store, writes, put, create, textAt } = await tested(t, { isCeph: true })
  const check = guaranteesCheck({ store, subject: 'store', env, isCloud: false, recoveries: () => 0, brokers: () => new Set() })
  await put('taken', 'of another broker')
  mock.isVersioned = true
  assert.equal(check.isDue(0), false)
  const refusal = { kind: 'unsupported', message: /since its versioning was turned on\. Ceph does this .*: suspend versioning/ }
  await Promise.all(['taken', 'free'].map(key => assert.rejects(create(key, 'ours'), refusal)))
  assert.deepEqual([textAt('taken'), textAt('free')], ['of another broker', 'ours'])
  mock.isVersioned = false
  await assert.rejects(put('later'), refusal)
  assert.deepEqual(writes.filter(path => !path.includes('/probe/')).length, 3)

  assert.equal(check.isDue(0), true)
  const [{ halts, advice }] = await check.run()
  assert.equal(halts, true)
  assert.doesNotMatch(advice, /MinIO/)
  mock.isVersioned = true
  await assert.rejects(probeStore(store, env), ({ message }) => /suspend versioning/.test(message) && !/MinIO/.test(message))
})

test('a key that could not be restored is named', async t => {
  const { mock, store, put, create } = await tested(t, { isCeph: true })
  await put('taken')
  mock.isVersioned = true
  mock.rule = ({ query }) => (query.has('versions') ? s3Error(403, 'AccessDenied') : undefined)
  await assert.rejects(create('taken', 'ours'), /delete all but the oldest: taken\./)
  await assert.rejects(store.get('taken'), { kind: 'unsupported' })
})

test('a read is no proof of a write whose answer is late', async t => {
  const { mock, store, put } = await tested(t, { isCeph: true })
  const answer = Promise.withResolvers()
  mock.isVersioned = true
  mock.delay = ({ method, path, body }) => {
    if (method !== 'PUT' || path !== '/bayou/late') return undefined
    mock.objects.set('late', { body, at: new Date(), id: 'v' })
    return answer.promise
  }
  const write = put('late', 'ours').catch(() => 'refused')
  await eventually('the object is there', () => mock.objects.has('late'))
  await assert.rejects(store.get('late'), /has not passed a test/)
  answer.resolve()
  assert.equal(await write, 'refused')
})

test('a heartbeat shows the change, so that no conditional write is sent', async t => {
  const { mock, store, writes, create } = await tested(t, { isCeph: true })
  mock.isVersioned = true
  await store.put(heartbeatKey(1), [])
  await assert.rejects(create('a', 'ours'), { kind: 'unsupported' })
  assert.ok(!writes.includes('/bayou/a'))
})

test('a test that gets no answer is no pass, and neither is one that Ceph answers without versions', async t => {
  const { mock, put, textAt } = await tested(t, { isCeph: true })
  await put('taken', 'of another broker')
  mock.isVersioned = true
  mock.rule = ({ path }) => (path.includes('/probe/') ? [503] : undefined)
  assert.equal(await put('taken', 'ours'), 'unknown')
  mock.rule = () => void (mock.isVersioned = false)
  assert.equal(await put('taken', 'ours'), 'unknown')
  assert.deepEqual([await put('taken', 'ours'), textAt('taken'), await put('free')], ['exists', 'of another broker', 'created'])
})
