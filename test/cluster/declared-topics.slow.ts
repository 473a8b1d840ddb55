/** Brokers that start with the setting topic.declarations. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { declareTopics } from '../../src/topics/declared-topics.ts'
import { explain } from '../../src/start/start-error.ts'
import { Scope } from '../../storage/tasks/scope.ts'
import { apiAt, produce, quickFlags, urlOf } from '../admin/support.ts'
import { startBayou } from '../link/start-bayou.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'
import type { ClusterBroker } from '../support/cluster.ts'

async function emptyCluster(t: TestContext, flags = {}): Promise<TestCluster> {
  const cluster = await TestCluster.start(0, { flags: { ...quickFlags, '--num-partitions': '1', ...flags } })
  t.after(() => cluster.stop())
  return cluster
}

const dutiesOf = ({ engine }: ClusterBroker) => engine.duties.list().filter(({ kind }) => kind === 'declared-topic')

/** Starts or restarts a broker, and waits for the first attempt at each declaration. */
async function start(cluster: TestCluster, declarations: string, id = 0): Promise<ClusterBroker> {
  await cluster.brokers[id]?.stop()
  const broker = await cluster.add(id, { '--topic-declarations': declarations })
  await eventually('the declarations', () => dutiesOf(broker).every(({ state }) => state === 'failing'))
  return broker
}

const problemsOf = (broker: ClusterBroker) => Object.fromEntries(dutiesOf(broker).map(({ subject, reason }) => [subject, reason]))
const settled = (broker: ClusterBroker) => eventually('all declarations', () => dutiesOf(broker).length === 0)

function shapeOf({ services }: ClusterBroker, name: string) {
  const topic = services.topics.byName(name)
  return topic && [topic.partitions, topic.configs]
}

test('topics are created, stay as they are, grow, and outlive their declarations', async t => {
  const cluster = await emptyCluster(t, { '--topic-defaults': 'o* segment.ms=60000', '--num-partitions': '2' })
  const first = 'orders partitions=3 retention.ms=604800000 cleanup.policy="delete, compact"; plain'
  let broker = await start(cluster, first)
  const configs = { 'segment.ms': '60000', 'retention.ms': '604800000', 'cleanup.policy': 'delete,compact' }
  assert.deepEqual(shapeOf(broker, 'orders'), [3, configs])
  assert.deepEqual(shapeOf(broker, 'plain'), [2, {}])
  const { id } = broker.services.topics.byName('orders')!

  // Each change of a topic replaces its record.
  const record = broker.services.topics.byName('orders')
  await start(cluster, first, 1)
  await cluster.sync()
  assert.equal(broker.services.topics.byName('orders'), record)
  await cluster.brokers[1]!.stop()

  broker = await start(cluster, 'orders partitions=5 retention.ms=-1')
  assert.deepEqual(shapeOf(broker, 'orders'), [5, { ...configs, 'retention.ms': '-1' }])
  assert.deepEqual([shapeOf(broker, 'plain'), broker.services.topics.byName('orders')!.id, problemsOf(broker)], [[2, {}], id, {}])
})

test('brokers that start at once agree, and a coordinator with older declarations undoes nothing', async t => {
  const cluster = await emptyCluster(t)
  const old = await start(cluster, 'a partitions=1 max.message.bytes=1000')
  const names = Array.from('abcdefgh')
  const declarations = names.map(name => `${name} partitions=4 max.message.bytes=2000`).join('\n')
  const others = await Promise.all([1, 2, 3].map(id => start(cluster, declarations, id)))
  assert.deepEqual(others.map(problemsOf), [{}, {}, {}])
  await Promise.all(others.map(broker => broker.stop()))
  await cluster.sync()
  for (const name of names) assert.deepEqual(shapeOf(old, name), [4, { 'max.message.bytes': '2000' }])
})

test('what would lose data is reported and not done, and the broker serves', async t => {
  const cluster = await emptyCluster(t)
  await start(cluster, 'wide partitions=4; long retention.ms=-1; gone; free retention.ms=-1')
  let broker = cluster.brokers[0]!
  await produce(apiAt(urlOf(broker)), 'long', ['kept'])
  const { id } = broker.services.topics.byName('gone')!
  await broker.services.topics.delete(id, { keepMs: 3_600_000 })

  const changed = 'wide partitions=2 segment.ms=5; long partitions=2 retention.ms=1000 segment.ms=5; gone partitions=2'
  broker = await start(cluster, `${changed}; free retention.ms=1000 allow.data.loss=true`)
  const { wide, long, gone, ...others } = problemsOf(broker)
  assert.match(wide, /^wide has 4 partitions, and partitions cannot be removed\. Declare 4 instead of 2/)
  assert.match(long, /^The configs of long are not changed, because retention\.ms would delete records .* allow\.data\.loss=true/)
  assert.match(gone, /^gone is deleted, and its records are kept/)
  assert.deepEqual(others, {})
  assert.deepEqual(
    ['wide', 'long', 'gone', 'free'].map(name => shapeOf(broker, name)),
    [[4, { 'segment.ms': '5' }], [2, { 'retention.ms': '-1' }], null, [1, { 'retention.ms': '1000' }]],
  )
  const api = apiAt(urlOf(broker))
  await produce(api, 'long', ['served'])
  assert.partialDeepStrictEqual((await api.call('GET /duties', {})).duties, [{ kind: 'declared-topic', subject: 'wide', state: 'failing' }])
  assert.match(await broker.services.metrics.registry.metrics(), /^bayou_duties\{kind="declared-topic",state="failing"\} 3$/m)

  // The causes go away without a restart.
  await broker.services.deletedTopics.undelete(id, 'gone')
  await broker.services.topics.alterConfigs('long', () => ({ 'retention.ms': '1000' }), {})
  await broker.services.topics.delete(broker.services.topics.byName('wide')!.id)
  await settled(broker)
  assert.deepEqual(
    ['wide', 'long', 'gone'].map(name => shapeOf(broker, name)),
    [
      [2, { 'segment.ms': '5' }],
      [2, { 'retention.ms': '1000', 'segment.ms': '5' }],
      [2, {}],
    ],
  )
  assert.equal(broker.services.topics.byName('gone')!.id, id)
})

test('the use of a deleted topic creates it as declared', async t => {
  const broker = await start(await emptyCluster(t), 'a partitions=2 retention.ms=-1')
  const { topics } = broker.services
  await topics.delete(topics.byName('a')!.id, { keepMs: 3_600_000 })
  await produce(apiAt(urlOf(broker)), 'a', ['served'])
  assert.deepEqual(shapeOf(broker, 'a'), [2, { 'retention.ms': '-1' }])
})

test('an invalid declaration ends the start before it replaces a broker', async t => {
  const cluster = await emptyCluster(t)
  const broker = await start(cluster, 'a')
  const error = await cluster.add(0, { '--topic-declarations': 'b; a cleanup.policy=compcat' }).catch((thrown: unknown) => thrown)
  assert.match(explain(error, broker.services.config, String) ?? '', /^topic\.declarations has "a cleanup\.policy=compcat": Invalid value/)
  await produce(apiAt(urlOf(broker)), 'a', ['served'])
  assert.equal(shapeOf(broker, 'b'), null)
})

test('many declarations let other work run in between', async t => {
  const { services } = await start(await emptyCluster(t), '')
  const declarations = Array.from({ length: 70 }, (_, i) => ({ name: `t${i}`, partitions: 1, configs: {}, allowsDataLoss: false }))
  const scope = new Scope(services.env.clock)
  t.after(() => scope.close())
  // Each slice seems to have used up its time.
  let nowMs = 0
  const clock = Object.assign(Object.create(services.env.clock), { monotonic: () => (nowMs += 1000) })
  const declaring = declareTopics(declarations, { ...services, env: { ...services.env, clock } }, scope)
  await setImmediate()
  assert.equal(services.topics.byName('t69'), null)
  await declaring
  assert.equal([...services.topics.all()].length, 70)
})

test('an attached topic fits its declaration at the next start', async t => {
  const cluster = await emptyCluster(t)
  await start(cluster, 'source')
  await eventually('the table', async () => (await cluster.store.list('topics/source/_delta_log/', { limit: 1 })).length > 0)
  const declaration = 'shown bayou.attach.table=topics/source bayou.attach.from=latest'
  await start(cluster, declaration)
  const broker = await start(cluster, declaration)
  assert.deepEqual(problemsOf(broker), {})
  assert.match(broker.services.topics.byName('shown')!.configs['bayou.attach.from']!, /^version:/)
})

test('a mirror follows its source, and its declaration once it is promoted', async t => {
  const [[, source], [cluster, target]] = await Promise.all([startBayou(t, 1), startBayou(t, 1)])
  for (const name of ['orders', 'own']) await source.create(name)
  await target.ok(['link', 'create', 'old', '--bootstrap', source.address, '--topics', 'orders,own'])
  await eventually('the mirrors', () => ['orders', 'own'].every(name => shapeOf(cluster.brokers[0]!, name)))
  const broker = await start(cluster, 'orders partitions=9 max.message.bytes=5000; own bayou.table.retention.ms=-1', 1)
  assert.deepEqual(Object.keys(problemsOf(broker)), ['orders'])
  assert.match(problemsOf(broker)['orders'], /^orders is a mirror of the link old: change the number of partitions at the source/)
  assert.equal(broker.services.topics.byName('own')!.configs['bayou.table.retention.ms'], '-1')
  await target.ok(['link', 'promote', 'old', 'orders'])
  await settled(broker)
  assert.partialDeepStrictEqual(shapeOf(broker, 'orders'), [9, { 'max.message.bytes': '5000' }])
})
