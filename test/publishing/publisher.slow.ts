/** Real brokers and the client for Unity Catalog against a mock. The tests call each pass of a publisher themselves. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { DeleteTopics } from '../../protocol/messages/20-delete-topics.ts'
import { publishedTopics } from '../../src/topics/published-topics.ts'
import { entryName } from '../../src/publishing/entries.ts'
import { Publisher } from '../../src/publishing/publisher.ts'
import { UnityCatalog } from '../../src/publishing/unity.ts'
import { FreshTables } from '../../storage/engine/fresh-tables.ts'
import { shardIdsOf } from '../../storage/journal/shards.ts'
import { batchOf, produceOk } from '../api/support.ts'
import { commitColumns } from '../current/support.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'
import type { ClusterBroker } from '../support/cluster.ts'
import { UnityMock } from './unity-mock.ts'
import { fc } from '../support/fast-check.ts'

const auto = { 'bayou.value.format': 'auto' }

async function world(t: TestContext, brokers = 1) {
  const mock = await UnityMock.start(t)
  const cluster = await TestCluster.start(brokers)
  t.after(() => cluster.stop())
  const warnings: string[] = []
  const readerOf = ({ engine, journal, store }: ClusterBroker) => {
    // These tables are too young for checkpoints, and none is attached.
    const reader = new FreshTables({ engine, journal, store, checkpoints: null!, placeOf: null!, flushesOnRead: true })
    t.after(() => reader.close())
    return reader
  }
  /** A new publisher knows nothing, like one after a restart. */
  const publisherOf = (broker: ClusterBroker, { topics = '*', credential = '', storeUrl = 's3://bucket' } = {}) =>
    new Publisher({
      engine: broker.engine,
      journal: broker.journal,
      reader: readerOf(broker),
      installation: { clusterId: broker.engine.clusterId, storeUrl },
      isPublished: publishedTopics({ ...broker.services.config, 'catalog.url': mock.url, 'catalog.topics': topics }),
      openCatalog: async () => new UnityCatalog(mock.url, credential, broker.engine.env.clock, t.signal),
      log: { info() {}, warn: (fields: object) => void warnings.push(JSON.stringify(fields)) },
      failed() {},
      signal: t.signal,
    })
  const a = cluster.brokers[0]!
  const create = async (name: string, partitions = 1, configs = {}) => {
    const id = await cluster.createTopic(name, a, partitions, { ...auto, ...configs })
    await a.engine.shard(id)!.ensureTable()
    return id
  }
  const write = async (broker: ClusterBroker, name: string, value: object, partition = 0) => {
    await produceOk(await broker.connect(), { name }, batchOf([JSON.stringify(value)]), { partition })
    await readerOf(broker).open(broker.services.topics.byName(name)!, { flush: true })
  }
  return { mock, cluster, a, warnings, publisherOf, create, write }
}

test('names are valid in both catalogs, never change, and differ for topics that can exist together', async () => {
  assert.deepEqual(['shop.public.orders', 'page-views', 'Orders'].map(entryName), ['shop_public_orders', 'page-views', 'orders__b7e8acdd'])
  const name = fc
    .tuple(fc.constantFrom('', 'x'.repeat(198), 'x'.repeat(245)), fc.stringMatching(/^[aA._-]{1,4}$/))
    .map(parts => parts.join(''))
  const property = fc.property(name, name, (one, other) => {
    assert.match(entryName(one), /^[a-z0-9_-]{1,240}$/)
    assert.equal(entryName(one) === entryName(other), one.replaceAll('.', '_') === other.replaceAll('.', '_'))
  })
  await fc.assert(property, { numRuns: 2000 })
})

test('the current-state table has an entry that follows its columns, and leaves with the topic', async t => {
  const { mock, cluster, a, warnings, publisherOf, create } = await world(t)
  const publisher = publisherOf(a)
  const id = await create('shop.orders', 1, { 'bayou.current.table': 'true' })
  await publisher.pass()
  assert.deepEqual([...mock.tables.keys()], ['shop_orders'])
  await commitColumns(cluster.store, 'current/shop.orders', 0, ['id'])
  await publisher.pass()
  assert.equal(mock.tables.get('shop_orders__current')?.storage_location, 's3://bucket/current/shop.orders')
  await commitColumns(cluster.store, 'current/shop.orders', 1, ['id', 'total'])
  await publisher.pass()
  assert.deepEqual(mock.columns('shop_orders__current'), ['id bigint', 'total bigint'])
  mock.requests.length = 0
  await publisher.pass()
  assert.deepEqual(mock.requests, [])
  await (await a.connect()).send(DeleteTopics, 5, { topicNames: ['shop.orders'], timeoutMs: 10_000 })
  await eventually('the deletion', () => a.engine.shard(id) === null)
  await publisher.pass()
  assert.deepEqual([mock.tables.size, warnings], [0, []])
})

test('an entry follows the columns and the life of its topic, and commits cost no request', async t => {
  const { mock, a, warnings, publisherOf, create, write } = await world(t)
  const publisher = publisherOf(a)
  const id = await create('shop.orders')
  await publisher.pass()
  assert.equal(mock.tables.get('shop_orders')?.storage_location, 's3://bucket/topics/shop.orders')

  mock.tables.get('shop_orders')!.comment = 'by a user'
  await write(a, 'shop.orders', { amount: 1 })
  await publisher.pass()
  assert.ok(mock.columns('shop_orders').includes('amount bigint'))
  assert.equal(mock.tables.get('shop_orders')?.comment, 'by a user')

  mock.requests.length = 0
  await write(a, 'shop.orders', { amount: 2 })
  await publisher.pass()
  assert.deepEqual(mock.requests, [])
  await publisherOf(a).pass()
  assert.deepEqual(mock.requests, ['GET'], 'a restart only lists')

  const amounts = async () => (await publisher.pass(), mock.columns('shop_orders').filter(column => column.startsWith('amount')))
  await write(a, 'shop.orders', { amount: 2.5 })
  await eventually('the wider type', async () => (await amounts()).join() === 'amount double')
  await a.services.topics.alterConfigs('shop.orders', () => ({ 'bayou.value.format': 'bytes' }), {})
  await eventually('the column has left', async () => (await amounts()).length === 0)

  await a.services.topics.delete(id)
  const again = await create('shop.orders')
  await publisher.pass()
  assert.equal(mock.tables.get('shop_orders')?.storage_location, `s3://bucket/topics/shop.orders.${again}`)
  await a.services.topics.delete(again)
  await publisher.pass()
  assert.deepEqual([mock.names, warnings, publisher.pending], [[], [], 0])
})

test('a catalog that is away delays no flush, and a later process does what was left', async t => {
  const { mock, a, warnings, publisherOf, create, write } = await world(t)
  const publisher = publisherOf(a)
  const ids = [await create('a'), await create('b'), await create('c.d'), await create('gone')]
  await publisher.pass()
  const [asked, released] = [Promise.withResolvers<void>(), Promise.withResolvers<number>()]
  mock.before = () => (asked.resolve(), released.promise)
  await write(a, 'a', { first: 1 })
  const hanging = publisher.pass()
  await asked.promise
  await write(a, 'a', { second: 1 })
  for (const id of ids.slice(2)) await a.services.topics.delete(id)
  await create('c_d')
  released.resolve(503)
  await hanging
  await publisher.pass()
  assert.equal(warnings.length, 1)
  assert.equal(publisher.pending, 3)

  mock.before = () => undefined
  await publisherOf(a).pass()
  assert.deepEqual(mock.names, ['a', 'b', 'c_d'])
  assert.ok(mock.columns('a').includes('second bigint'))
  assert.equal(mock.tables.get('c_d')?.storage_location, 's3://bucket/topics/c_d')
  await publisher.pass()
  assert.equal(publisher.pending, 0)
})

test('a late write of an earlier leader is corrected by that broker', async t => {
  const { mock, cluster, a, publisherOf, create, write } = await world(t, 2)
  const b = cluster.brokers[1]!
  const id = await create('moved')
  const [first, second] = [publisherOf(a), publisherOf(b)]
  await first.pass()
  await write(a, 'moved', { old: 1 })
  const [asked, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  mock.before = method => (method === 'DELETE' ? (asked.resolve(), released.promise) : undefined)
  const late = first.pass()
  await asked.promise
  mock.before = () => undefined
  await cluster.move(id, b)
  await write(b, 'moved', { new: 1 })
  await second.pass()
  assert.ok(mock.columns('moved').includes('new bigint'))
  released.resolve()
  await late
  assert.ok(mock.columns('moved').includes('new bigint'))
})

test('any shard of a split topic publishes the columns that it adds', async t => {
  const { mock, cluster, a, publisherOf, create, write } = await world(t, 2)
  const b = cluster.brokers[1]!
  const id = await create('split', 2, { 'bayou.shard.partitions': '1' })
  await cluster.move(shardIdsOf(a.services.topics.byId(id)!)[1]!, b)
  const publishers = [publisherOf(b), publisherOf(a)]
  await Promise.all(publishers.map(publisher => publisher.pass()))
  await write(b, 'split', { added: 1 }, 1)
  for (const publisher of publishers) {
    await publisher.pass()
    assert.ok(mock.columns('split').includes('added bigint'))
  }
})

test('entries of others stay, and one refusal stops no other table', async t => {
  const { mock, a, warnings, publisherOf, create, write } = await world(t)
  mock.tables.set('taken', { name: 'taken' })
  const [taken] = [await create('taken'), await create('refused'), await create('filtered'), await create('fine')]
  mock.before = (_, body) => (body.includes('"refused"') ? 403 : undefined)
  const publisher = publisherOf(a)
  await publisher.pass()
  mock.tables.get('filtered')!.row_filter = { function_name: 'f' }
  await write(a, 'filtered', { secret: 1 })
  await publisher.pass()
  assert.equal(publisher.pending, 3)
  assert.match(warnings.join(), /not made by this cluster.*HTTP 403.*row filter/)
  assert.ok(mock.tables.get('filtered')?.row_filter)

  mock.tables.set('copy', { ...mock.tables.get('fine')!, name: 'copy' })
  await a.services.topics.delete(taken)
  await publisher.pass()
  await publisherOf(a, { topics: 'none', storeUrl: 's3://restored' }).pass()
  assert.deepEqual(mock.names, ['copy', 'filtered', 'fine', 'taken'])
  await publisherOf(a, { topics: 'none' }).pass()
  assert.deepEqual(mock.names, ['copy', 'taken'])
})

test('an entry with a grant, a tag or a policy is never deleted for a new column', async t => {
  const { mock, a, warnings, publisherOf, create, write } = await world(t)
  const names = ['column', 'free', 'granted', 'policy', 'table']
  for (const name of names) await create(name).then(() => write(a, name, { 'e-mail': 'a' }))
  const publisher = publisherOf(a)
  await publisher.pass()
  const ruled = ['columns/main.kafka.column.e-mail', 'TABLE/main.kafka.policy', 'tables/main.kafka.table']
  mock.rules = new Map(ruled.map(path => [path, 1]))
  mock.grants.set('granted', ['SELECT'])
  for (const name of names) await write(a, name, { added: 1 })
  await publisher.pass()
  const updated = () => names.filter(name => mock.columns(name).includes('added bigint'))
  assert.deepEqual([mock.names, updated(), publisher.pending], [names, ['free'], 4])
  for (const reason of [/a tag on the column e-mail/, /has a grant/, /has a policy/, /has a tag,/]) assert.match(warnings.join(), reason)

  // As after MSCK REPAIR TABLE … SYNC METADATA.
  mock.tables.get('column')!.columns = mock.tables.get('free')!.columns!
  mock.requests.length = 0
  const later = publisherOf(a)
  await later.pass()
  assert.deepEqual([later.pending, mock.requests.includes('DELETE')], [3, false])
})

test('a token or a client secret is sent, and never logged', async t => {
  const { mock, a, warnings, publisherOf, create } = await world(t)
  await create('a')
  mock.authorization = 'Bearer issued'
  for (const credential of ['wr0ng', 'client:wr0ng']) await publisherOf(a, { credential }).pass()
  assert.match(warnings.join(), /HTTP 401.*Bearer \*\*\*.*no token for catalog\.credential.*Basic \*\*\*/)
  for (const credential of ['issued', 'client:s3cret']) {
    mock.tables.clear()
    await publisherOf(a, { credential }).pass()
    assert.deepEqual(mock.names, ['a'])
  }
})

test('with catalog.url a broker publishes by itself, and these tables keep their history for a day', async t => {
  const mock = await UnityMock.start(t)
  const cluster = await TestCluster.start(1, { flags: { '--catalog-url': mock.url } })
  t.after(() => cluster.stop())
  const broker = cluster.brokers[0]!
  const historyOf = async (name: string, leader = broker) => {
    const { config } = leader.engine.shard(await cluster.createTopic(name, leader))!
    return [config.logKeptMs, config.fileDeleteDelayMs]
  }
  assert.deepEqual(await historyOf('_schemas'), [undefined, 60_000])
  assert.deepEqual(await historyOf('orders'), [86_400_000, 86_400_000])
  await eventually('the entry', () => mock.tables.has('orders'))
  assert.deepEqual(mock.names, ['orders'])
  assert.match(await broker.services.metrics.registry.metrics(), /^bayou_catalog_failures_total 0$/m)
  assert.deepEqual(await historyOf('short', await cluster.add(1, { '--table-log-retention-ms': '600000' })), [0, 86_400_000])
})
