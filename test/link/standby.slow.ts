/** A mirror beside the other features: it follows its source, or the user learns in what it differs. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { ListOffsets } from '../../protocol/messages/02-list-offsets.ts'
import { FindCoordinator } from '../../protocol/messages/10-find-coordinator.ts'
import { Acknowledge } from '../../src/share/deliveries.ts'
import { BUSY_SHARD } from '../../storage/cluster/shard-plans.ts'
import { shardCount } from '../../storage/journal/shards.ts'
import { record } from '../current/support.ts'
import { objectsWith } from '../erase/search.ts'
import { ShareConsumer } from '../share/consumer.ts'
import { DeltaReader, noDeltaReaders } from '../support/delta-reader.ts'
import { pairTest, withPair } from './virtual.ts'

const python = noDeltaReaders ? null : new DeltaReader(new URL('../together/other_program.py', import.meta.url))
after(() => python?.close())

async function endOf(client, name, partitionIndex = 0) {
  const topics = [{ name, partitions: [{ partitionIndex, timestamp: -1 }] }]
  return (await client.send(ListOffsets, 7, { replicaId: -1, topics })).topics[0].partitions[0].offset
}

pairTest(
  'a busy mirror splits, which raises the level, and its shards copy, pass producers on and are promoted',
  async ({ source, target, link, until }) => {
    await source.create('clicks', 2)
    for (const partition of [0, 1]) await source.write('clicks', ['a'], partition)
    await link()
    await target.values('clicks')
    const [{ topics }] = target.brokers()
    const shards = () => target.brokers().flatMap(({ engine }) => [...engine.shards()].filter(({ name }) => name === 'clicks'))
    assert.deepEqual(
      shards().map(({ bytesIn }) => bytesIn > 0),
      [true],
    )
    await until('the split', () => {
      for (const shard of shards()) shard.bytesIn += 10 * BUSY_SHARD
      return shardCount(topics.byName('clicks')) === 2
    })
    for (const [partition, side] of [source, target].entries()) await side.write('clicks', ['b'], partition)
    assert.deepEqual(await Promise.all([0, 1].map(partition => target.values('clicks', partition))), [
      ['a', 'b'],
      ['a', 'b'],
    ])
    assert.deepEqual(
      target.brokers().map(({ engine }) => shards().filter(one => engine.shard(one.id) === one).length),
      [1, 1],
    )
    await until('the promotion', async () => (await target.cluster.api('POST', '/links/old/promote', { topics: ['clicks'] })).isDone)
    await target.write('clicks', ['c'], 1)
    assert.deepEqual((await target.call('POST', '/sql', { sql: 'SELECT count(*)::int FROM clicks' })).rows, [[5]])
  },
  { brokers: [1, 2] },
)

pairTest('an erasure ends in a mirror with a receipt of its own, which the receipt of the source then counts', async pair => {
  const { run, source, target, link, until } = pair
  await source.create('people')
  await source.write('people', ['erased-ann', 'bob'])
  await link({ forward: false })
  await target.values('people')
  const stored = async () => await objectsWith(await run.world.objectsOf(target.cluster.store), 'erased-ann')
  assert.notDeepEqual(await stored(), [])
  const { id, mirrors } = await source.call('POST', '/topics/people/erasures', { keys: ['erased-ann'] })
  assert.deepEqual(
    mirrors.map(({ isErased }) => isErased),
    [false],
  )
  const receiptOf = async side => (await side.call('GET', '/topics/people/erasures')).erasures.find(one => one.id === id)
  await until('the count of the mirror', async () => (await receiptOf(source)).mirrors[0].isErased)
  const { step, records, requestedBy } = await receiptOf(target)
  assert.deepEqual([step, records, requestedBy], ['done', 1, 'Link:old'])
  assert.deepEqual([await stored(), await target.values('people')], [[], ['bob']])
})

test('the requests for ends grow with the brokers and the time, and not with clients or partitions', async () => {
  /** Each client asks for the end of a partition ten times a second. */
  const requestsFor = ({ brokers = 1, seconds = 2, clients = 8, partitions = 2 }) =>
    withPair(
      async ({ run, source, target, link }) => {
        await source.create('wide', partitions, { 'bayou.shard.partitions': `${partitions / brokers}` })
        await link()
        const topic = target.brokers()[0].topics.byName('wide')
        const count = async () => {
          const metrics = await Promise.all(source.brokers().map(one => one.metrics.registry.getSingleMetric('bayou_requests_total').get()))
          return metrics
            .flatMap(({ values }) => values)
            .reduce((sum, { labels, value }) => sum + (labels.api === 'ListOffsets' ? value : 0), 0)
        }
        const [before, client] = [await count(), () => target.connect()]
        const untilMs = run.nowMs + seconds * 1000
        const ask = async (_, i) => {
          await run.sleep((100 * i) / clients)
          for (const own = client(); run.nowMs < untilMs; await run.sleep(100))
            assert.equal(await endOf(own, topic.name, Math.floor((i * partitions) / clients)), 0)
        }
        await Promise.all(Array.from({ length: clients }, ask))
        return (await count()) - before
      },
      // One simulated connection in ten is slow. With this seed the source's is not, so the clients can reach the limit.
      { brokers: [brokers, 1], seed: 2 },
    )
  // Two requests in 50 ms, for each pair of brokers.
  for (const load of [{}, { clients: 64, partitions: 64 }, { seconds: 4 }, { brokers: 2, clients: 16 }]) {
    const share = (await requestsFor(load)) / (40 * (load.brokers ?? 1) * (load.seconds ?? 2))
    assert.ok(share > 0.7 && share < 1.1, `${share} of the limit with ${JSON.stringify(load)}`)
  }
})

pairTest('a link that may not ask its source tells no lower end after a restart, and a restored one tells its copy', async pair => {
  const { run, source, target, link, until } = pair
  await source.create('orders')
  await source.write('orders', ['a'])
  await link()
  await target.values('orders')
  await target.call('PATCH', '/links/old', { paused: true })
  await source.write('orders', ['b'])
  const restart = async () => {
    const old = target.cluster.anyBroker()
    await old.kill()
    await until('the restart', () => (target.cluster.anyBroker() ?? old) !== old)
    await until('the leader', () => target.brokers()[0].engine.shard(target.brokers()[0].topics.byName('orders').id))
  }
  assert.equal(await endOf(target.connect(), 'orders'), 2)
  await restart()
  await target.call('PATCH', '/links/old', { forward: false })
  await restart()
  assert.equal(await endOf(target.connect(), 'orders'), 2)

  const { store, backups } = target.cluster
  await run.command('backup', 'create', backups, '--store', store)
  const restored = pair.sideOf(run.newCluster())
  const { said } = await run.command('backup', 'restore', backups, '--store', restored.cluster.store)
  assert.match(said, /The link old is restored paused.*bayou link resume old/s)
  await run.addBroker(restored.cluster)
  assert.deepEqual(await restored.values('orders'), ['a'])
  assert.match(await restored.warnings('orders'), /the link is paused/)
  await restored.call('PATCH', '/links/old', { paused: false })
  assert.deepEqual(await restored.values('orders'), ['a', 'b'])
  const alone = await run.command('backup', 'restore', backups, '--store', store, '--topic', 'orders', '--as', 'copy')
  assert.match(alone.said, /orders was a mirror of the link old. It is restored as an ordinary topic/)
})

pairTest('SQL and a forced promotion say that a mirror may have a part of a transaction', async ({ run, source, target, link }) => {
  for (const topic of ['plain', 'paid']) await source.create(topic, 2)
  await source.write('plain', ['a'])
  const { kafka } = source.cluster
  const producer = await kafka.producer('payer')
  for (const partition of [0, 1]) await kafka.produce(producer, { topic: 'paid', partition }, [record('k', 'v', run.nowMs)])
  await link()
  await kafka.end(producer, true)
  for (const topic of ['plain', 'paid']) for (const partition of [0, 1]) await target.values(topic, partition)
  assert.equal(await target.warnings('plain'), '')
  assert.match(await target.warnings('paid'), /^The mirror paid may contain only part of the latest transactions[^\n]*$/)
  await source.cluster.end()
  const { topics } = await target.call('POST', '/links/old/promote', { topics: ['plain', 'paid'], force: true })
  assert.deepEqual(
    topics.map(one => one.mayCutTransactions),
    [false, true],
  )
  assert.equal(await target.warnings('paid'), '')
})

pairTest(
  'SQL warns of rows that another program has appended to a mirror, until the promotion makes records of them',
  async ({ run, source, target, link, until }) => {
    await source.create('orders')
    await source.write('orders', ['a'])
    await link()
    await target.values('orders')
    assert.equal(await target.warnings('orders'), '')
    const { location: table } = await target.call('GET', '/topics/orders/table')
    await run.world.runJob({ op: 'append', table, rows: [{ partition: 0, timestamp: run.nowMs, key: btoa('x'), value: btoa('x') }] })
    await source.write('orders', ['b'])
    assert.deepEqual(await target.values('orders'), ['a', 'b'])
    assert.match(await target.warnings('orders'), /Another program has appended 1 row to the mirror orders/)
    await target.call('POST', '/links/old/promote', { topics: ['orders'], force: true })
    await until('the record', async () => (await target.values('orders')).join() === 'a,b,x')
    assert.equal(await target.warnings('orders'), '')
  },
  { python, skip: noDeltaReaders },
)

pairTest('a deleted mirror is copied anew, and its undelete under another name says that it is no mirror', async pair => {
  const { source, target, link } = pair
  await source.create('orders')
  await source.write('orders', ['a'])
  await link()
  await target.values('orders')
  await target.call('DELETE', '/topics/orders')
  await source.write('orders', ['b'])
  assert.deepEqual(await target.values('orders'), ['a', 'b'])
  const { warnings } = await target.call('POST', '/deleted-topics/orders/undelete', { as: 'old' })
  assert.deepEqual(warnings, [
    'orders was a mirror on link old. old is a regular topic and will not receive records from the source cluster.',
    'The folder topics/orders has the table of old, and not that of orders. bayou table shows where a table is.',
  ])
  await target.write('old', ['c'])
  assert.deepEqual(
    [await target.values('old'), await source.values('orders')],
    [
      ['a', 'c'],
      ['a', 'b'],
    ],
  )
})

pairTest('a share group goes on at its oldest unacknowledged record of the source', async ({ run, source, target, link }) => {
  await source.create('jobs')
  const join = async (side, groupId) => {
    const consumer = new ShareConsumer(side.connect(), groupId, side.brokers()[0].topics.byName('jobs'))
    await consumer.client.send(FindCoordinator, 0, { key: groupId })
    while ((await consumer.heartbeat()) !== 'NONE' || consumer.partitions.length === 0) await run.sleep(500)
    return consumer
  }
  const fetched = async consumer => {
    const values = []
    for (let i = 0; i < 5; i++, await run.sleep(1000)) values.push(...(await consumer.fetch()).deliveries.map(({ value }) => value))
    return values.join('')
  }
  const workers = await Promise.all(['early', 'late'].map(group => join(source, group)))
  for (const worker of workers) await fetched(worker)
  await source.write('jobs', ['a', 'b', 'c'])
  for (const worker of workers)
    assert.deepEqual([await fetched(worker), await worker.acknowledge([[0, 0, Acknowledge.ACCEPT]])], ['abc', 'NONE'])
  await link()
  await target.values('jobs')
  assert.equal(await fetched(await join(target, 'early')), 'bc')
  assert.equal(await fetched(await join(target, 'new')), '')
  await target.call('POST', '/links/old/promote', { topics: ['jobs'], force: true })
  assert.equal(await fetched(await join(target, 'late')), 'bc')

  await source.cluster.end()
  const last = await join(target, 'last')
  assert.equal(await fetched(last), 'abc')
  await target.write('jobs', ['d'])
  assert.equal(await fetched(last), 'd')
})
