/** Deleted topics are kept, and come back whole. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { OffsetCommit } from '../../protocol/messages/08-offset-commit.ts'
import { OffsetFetch } from '../../protocol/messages/09-offset-fetch.ts'
import { DeleteTopics } from '../../protocol/messages/20-delete-topics.ts'
import { httpClient } from '../../src/contract/http-client.ts'
import { internalBundle } from '../../storage/journal/cluster-changes.ts'
import { decodeSnapshot, encodeSnapshot } from '../../storage/journal/state.ts'
import { batchOf, endOffset, exists, fetchOne, isError, produce, produceOk, readFrom } from '../api/support.ts'
import type { TestTopic } from '../api/support.ts'
import { bayou, fails, output } from '../cli/support.ts'
import { eventually, freshStore, startTestBroker } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'
import type { ClusterBroker } from '../support/cluster.ts'
import { DeltaReader, engines, noDeltaReaders } from '../support/delta-reader.ts'
import type { RawClient } from '../support/raw-client.ts'

async function world(t: TestContext, flags: Record<string, string> = {}) {
  const cluster = await TestCluster.start(2, { flags: { '--topic-delete-delay-ms': '3600000', '--http': '127.0.0.1:0', ...flags } })
  t.after(() => cluster.stop())
  const [a, b] = cluster.brokers as [ClusterBroker, ClusterBroker]
  const [atA, atB] = [await a.connect(), await b.connect()]
  const create = async (name: string, configs = {}, partitions = 1) =>
    ({ name, id: await cluster.createTopic(name, b, partitions, configs), partitions }) as TestTopic
  const remove = async (name: string) =>
    isError((await atA.send(DeleteTopics, 5, { topicNames: [name], timeoutMs: 0 })).responses[0]!.errorCode, 'NONE')
  return { cluster, a, b, atA, atB, create, remove, env: { BAYOU_URL: `http://127.0.0.1:${a.addresses.http!.port}` } }
}

async function commit(client: RawClient, name: string, committedOffset: number): Promise<void> {
  const request = {
    groupId: 'g',
    generationIdOrMemberEpoch: -1,
    memberId: '',
    topics: [{ name, partitions: [{ partitionIndex: 0, committedOffset }] }],
  }
  await eventually('a commit', async () => (await client.send(OffsetCommit, 8, request)).topics[0]!.partitions[0]!.errorCode === 0)
}

async function committed(client: RawClient, name: string): Promise<number> {
  const { topics } = await eventually('an answer', async () => {
    const response = await client.send(OffsetFetch, 7, { groupId: 'g', topics: [{ name, partitionIndexes: [0] }] })
    return response.errorCode === 0 ? response : null
  })
  return topics[0]!.partitions[0]!.committedOffset
}

const valuesOf = async (client: RawClient, topic: TestTopic) => (await readFrom(client, topic)).map(({ value }) => value)

test('a topic comes back with its records, configs and offsets, also beside a new one of its name and after a take-over', async t => {
  const { cluster, a, b, atA, atB, create, remove, env } = await world(t)
  const old = await create('orders', { 'retention.ms': '-1' })
  await produceOk(atB, old, batchOf(['1', '2', '3']))
  await commit(atA, 'orders', 2)
  const waiting = fetchOne(await b.connect(), old, 3, { maxWaitMs: 60_000, minBytes: 1 })
  await remove('orders')
  assert.notEqual((await waiting).errorCode, 0)
  assert.deepEqual([await exists(atB, 'orders'), await committed(atA, 'orders')], [false, -1])
  isError((await produce(atB, old, batchOf(['late']))).errorCode, 'UNKNOWN_TOPIC_OR_PARTITION')
  assert.deepEqual(decodeSnapshot(encodeSnapshot(a.journal.state)).softDeletedTopics, a.journal.state.softDeletedTopics)
  await output(env, 'topics undelete orders')
  assert.deepEqual([await valuesOf(atB, old), await committed(atA, 'orders')], [['1', '2', '3'], 2])

  await produceOk(atB, old, batchOf(['4']))
  await remove('orders')
  const anew = await create('orders')
  await produceOk(atB, anew, batchOf(['new']))
  await commit(atA, 'orders', 1)
  assert.match(await output(env, 'topics list --deleted'), new RegExp(`orders +${old.id}`))
  await fails(bayou(env, 'topics undelete orders'), 1, /already exists/)
  await fails(bayou(env, 'topics undelete orders --as __transaction_state'), 1, /internal/)
  const successor = await cluster.add(1)
  const atSuccessor = await successor.connect()
  await cluster.move(internalBundle, successor)
  await fails(bayou(env, 'topics undelete orders --as saved'), 0, /warning: The folder topics\/orders has the table of saved/)
  const saved = { ...old, name: 'saved' }
  assert.deepEqual([await valuesOf(atSuccessor, saved), await valuesOf(atSuccessor, anew)], [['1', '2', '3', '4'], ['new']])
  assert.deepEqual([await committed(atSuccessor, 'saved'), await committed(atSuccessor, 'orders')], [2, 1])
  assert.deepEqual(a.services.topics.byName('saved')!.configs, { 'retention.ms': '-1' })
  await produceOk(atSuccessor, saved, batchOf(['5']))
  assert.equal(await endOffset(atSuccessor, saved), 5)
  await fails(bayou(env, 'topics undelete orders'), 1, /no deleted topic with this name/)
})

test('other programs cannot read the table of a deleted topic as that of a new one', { skip: noDeltaReaders }, async t => {
  const [store, reader] = [await freshStore(), new DeltaReader()]
  let broker = await startTestBroker({ store })
  t.after(() => Promise.all([broker.kill(), reader.close()]))
  const api = () => httpClient({ url: broker.http })
  const write = async (topic: string, ...keys: string[]): Promise<void> => {
    await api().call('POST /topics/:topic/records', { topic, records: keys.map(key => ({ key, value: '{"n":1}', partition: 0 })) })
    await api().call('POST /sql', { sql: `SELECT count(*) FROM current.${topic}` })
  }
  const create = () => api().call('POST /topics', { name: 'orders', configs: { 'bayou.current.table': 'true' } })
  const counts = (folder: string) =>
    Promise.all(
      engines.map(engine =>
        reader.summary(engine, join(store, folder)).then(
          ({ count }) => count,
          () => 'error',
        ),
      ),
    )
  const areErrors = async (folder: string) => (await counts(folder)).every(count => count === 'error')
  await create()
  await write('orders', 'a', 'b')
  await eventually('both tables', async () =>
    [await counts('topics/orders'), await counts('current/orders')].flat().every(count => count === 2),
  )
  await api().call('DELETE /topics/:topic', { topic: 'orders' })
  await create()
  await eventually('the refusals', async () => (await areErrors('topics/orders')) && (await areErrors('current/orders')))

  await broker.kill()
  assert.match(await output({}, `doctor --store ${store} --verify`), /^0 errors/m)
  broker = await startTestBroker({ store })
  const { warnings } = await api().call('POST /deleted-topics/:topic/undelete', { topic: 'orders', as: 'saved' })
  assert.match(warnings.join(), /topics\/orders has the table of saved/)
  assert.deepEqual(await counts('current/orders'), [2, 2])
  await write('saved', 'c')
  await eventually('the new row', async () => (await counts('topics/orders')).every(count => count === 3))
  assert.deepEqual(
    broker.log.filter(({ level }) => level === 'error'),
    [],
  )
})

test('transactions that are open at the deletion end in the kept topic, which a drain moves', async t => {
  const { cluster, a, b, atB, create, remove, env } = await world(t)
  const topic = await create('orders')
  const { transactions } = a.services
  const begin = async (id: string) => {
    const { errorCode: _, ...producer } = await eventually('an id', async () => {
      const given = await transactions.init({ transactionalId: id, timeoutMs: 60_000, expected: null })
      return given.errorCode === 0 ? given : null
    })
    isError(await transactions.addPartitions(id, producer, new Map([['orders', new Set([0])]]), 0), 'NONE')
    await produceOk(atB, topic, batchOf([id], { ...producer, baseSequence: 0, transactional: true }), { transactionalId: id })
    return async (isCommitted: boolean) =>
      isError((await transactions.end({ transactionalId: id, ...producer, committed: isCommitted, clientVersion: 0 })).errorCode, 'NONE')
  }
  const [endFirst, endSecond] = [await begin('first'), await begin('second')]
  await remove('orders')
  await endFirst(true)
  await create('orders')
  await b.stop()
  await output(env, 'topics undelete orders --as saved')
  await cluster.leaderOf(topic.id)
  await endSecond(false)
  const log = a.engine.partition(topic.id, 0)!
  assert.deepEqual([log.lastStableOffset, log.highWatermark], [4, 4])
  assert.equal(await output(env, 'consume saved --from earliest --until-end'), 'first\n')
})

test('a purge, the end of the delay and a full cluster remove the files', async t => {
  const { cluster, a, create, remove, env } = await world(t, { '--broker-partitions-max': '4' })
  const isGone = (name: string) => eventually(`the end of ${name}`, async () => (await cluster.store.list(`topics/${name}/`)).length === 0)
  const softDeleted = () => Array.from(a.journal.state.softDeletedTopics.values(), ({ name }) => name)
  for (const name of ['now', 'later', 'due', 'oldest']) await create(name)
  await output(env, 'topics delete now --purge')
  await output(env, 'topics delete later oldest')
  assert.deepEqual(softDeleted(), ['later', 'oldest'])
  await output(env, 'topics purge later')
  await a.services.topics.delete(a.services.topics.byName('due')!.id, { keepMs: 1 })
  await create('wide', {}, 4)
  await fails(bayou(env, 'topics undelete oldest'), 1, /broker\.partitions\.max/)
  await remove('wide')
  for (const name of ['now', 'later', 'due', 'oldest']) await isGone(name)
  assert.deepEqual(softDeleted(), ['wide'])
})

test('a leader that has not read the journal for a while takes no record for a topic that was deleted and made again', async t => {
  const { a, b, atB, create, remove } = await world(t, { '--broker-session-timeout-ms': '600000' })
  const old = await create('orders')
  await produceOk(atB, old, batchOf(['old']))
  const woken = Promise.withResolvers<void>()
  const get = b.store.get.bind(b.store)
  t.mock.method(b.store, 'get', async (...args: Parameters<typeof get>) => {
    if (args[0].startsWith('meta/journal/')) await woken.promise
    return await get(...args)
  })
  // A broker that stands still answers no other one.
  const send = t.mock.method(a.services.peers, 'send', () => Promise.reject(new Error('paused')))
  const renew = b.services.leaders.lease.renew.bind(b.services.leaders.lease)
  t.mock.method(b.services.leaders.lease, 'renew', () => (woken.resolve(), renew()))
  await remove('orders')
  send.mock.restore()
  await a.services.topics.create({ name: 'orders', partitions: 1, replicationFactor: -1, configs: new Map() })
  const { errorCode, baseOffset } = await produce(atB, { name: 'orders' }, batchOf(['new']), { version: 12 })
  woken.resolve()
  assert.ok(errorCode !== 0 || baseOffset === 0, `acknowledged at offset ${baseOffset}`)
})
