/** Topics with several shards: joint commits of their flushes, and rounds, which put a transaction into one version of the table (P4). */
import assert from 'node:assert/strict'
import { brokerSource } from '../../../src/http/broker-source.ts'
import type { SourceParts } from '../../../src/http/broker-source.ts'
import { FlushTroubles } from '../../../src/metrics/flush-troubles.ts'
import { bundleOf } from '../../../storage/journal/cluster-state.ts'
import { dataFilesIn } from '../../support/table-rows.ts'
import { LOCATION, simulated } from './split-scene.ts'
import { Door } from './support.ts'

simulated('the flushes of all shards are one commit', async scene => {
  for (const partition of [0, 1, 2, 3]) await scene.plain(partition, `p${partition}`)
  await scene.pass()
  assert.deepEqual([await scene.versions(), scene.warnings], [['p0 p1 p2 p3'], []])
  scene.calls.length = 0
  await scene.env.clock.sleep(120_000)
  assert.deepEqual(scene.calls, [])
})

simulated('shards that do not reach each other flush by themselves', async scene => {
  scene.carry = () => new Promise(() => undefined)
  for (const partition of [0, 2]) await scene.plain(partition, `p${partition}`)
  await scene.pass()
  assert.deepEqual([await scene.versions(), scene.warnings], [['p0', 'p2'], []])
})

simulated('a shard whose files take long does not hold up the others', async scene => {
  const slow = scene.leaderOf(2).engine.lane.brokerId
  scene.gate = (nodeId, _, key) => (nodeId === slow && key.endsWith('.parquet') ? scene.env.clock.sleep(10_000) : undefined)
  for (const partition of [0, 2]) await scene.plain(partition, `p${partition}`)
  await scene.env.clock.sleep(1000)
  assert.deepEqual(await scene.versions(), ['p0'])
})

for (const isResponse of [false, true]) {
  simulated(`a part whose ${isResponse ? 'response' : 'request'} comes late is in the table once, with its file`, async scene => {
    scene.carry = (request, is) => (request.name === 'commitPart' && is === isResponse ? scene.env.clock.sleep(5000) : undefined)
    await scene.plain(2, 'late')
    await scene.env.clock.sleep(20_000)
    assert.deepEqual([await scene.versions(), scene.log(2).unflushedBytes, scene.warnings], [['late'], 0, []])
  })
}

simulated('a transaction waits for its marker in another shard, and is then one version', async scene => {
  await scene.plain(0, 'before')
  await scene.write(7, 0, 'a')
  await scene.write(7, 2, 'b')
  await scene.commit(7, 1000, 0)
  await scene.plain(1, 'beside')
  await scene.pass()
  assert.equal((await scene.versions()).join(' '), 'before beside')
  await scene.commit(7, 1000, 2)
  await scene.pass()
  assert.equal((await scene.versions()).at(-1), 'a b')
  for (const partition of [0, 1, 2]) assert.equal(scene.log(partition).unflushedBytes, 0)
  assert.deepEqual(
    scene.brokers.flatMap(({ warnings }) => warnings),
    [],
  )
})

simulated('transactions whose markers come in different orders are in the table together', async scene => {
  for (const producerId of [7, 8]) for (const partition of [0, 2]) await scene.write(producerId, partition, `${producerId}/${partition}`)
  await scene.commit(7, 1000, 0)
  await scene.commit(8, 1000, 2)
  await scene.commit(8, 1000, 0)
  await scene.pass()
  assert.deepEqual(await scene.versions(), [])
  await scene.commit(7, 1000, 2)
  await scene.pass()
  assert.deepEqual(await scene.versions(), ['7/0 7/2 8/0 8/2'])
})

simulated('a transaction does not wait for the next one of its producer in the same shards', async scene => {
  for (const partition of [0, 2]) await scene.write(7, partition, `first/${partition}`)
  await scene.commit(7, 1000, 0, 2)
  await scene.write(7, 3, 'second')
  await scene.pass()
  assert.deepEqual(await scene.versions(), ['first/0 first/2'])
})

simulated('the status tells of a transaction that waits for the next one of its producer in another shard', async scene => {
  const notices = (): string[] => {
    const { engine, journal } = scene.leaderOf(0)
    const parts = { store: scene.store, clock: scene.env.clock, troubles: new FlushTroubles(), started: { engine, tables: { journal } } }
    const [summary] = brokerSource(parts as unknown as SourceParts).topics()
    return summary!.table.notices?.map(({ text }) => text) ?? []
  }
  await scene.write(7, 0, 'first')
  await scene.pass()
  assert.deepEqual(notices(), [])
  await scene.commit(7, 1000, 0)
  await scene.write(7, 2, 'second')
  await scene.pass()
  assert.deepEqual(await scene.versions(), [])
  assert.match(notices().join(), /^committed transactions are not in the table yet/)
  await scene.commit(7, 2000, 2)
  await scene.pass()
  assert.deepEqual([await scene.values(), notices()], ['first second', []])
})

simulated(
  'a transaction that is larger than a commit is one version',
  async scene => {
    for (let i = 0; i < 20; i++) await scene.write(7, i === 0 ? 0 : 2, `v${i}`)
    await scene.commit(7, 1000, 0, 2)
    await scene.pass()
    assert.deepEqual(
      (await scene.versions()).map(values => values.split(' ').length),
      [20],
    )
  },
  { flushBytes: 100 },
)

simulated(
  'transactions whose markers are in different orders and far apart do not wait until other partitions are quiet',
  async scene => {
    for (const producerId of [7, 8]) for (const partition of [0, 2]) await scene.write(producerId, partition, `${producerId}/${partition}`)
    await scene.commit(7, 1000, 0)
    await scene.commit(8, 1000, 2)
    for (let i = 0; i < 10; i++) await scene.plain(0, 'between')
    await scene.commit(8, 1000, 0)
    let rounds = 0
    scene.carry = async ({ name }, isResponse) => {
      if (name === 'report' && !isResponse && rounds++ < 100) await scene.plain(1, 'busy')
    }
    await Promise.all([scene.plain(1, 'busy'), scene.commit(7, 1000, 2)])
    await scene.env.clock.sleep(60_000)
    const versions = await scene.versions()
    const index = versions.findIndex(values => values.startsWith('7/0 7/2 8/0 8/2'))
    assert.ok(index >= 0 && index < versions.findLastIndex(values => values.includes('busy')), `version ${index} of ${versions.length}`)
  },
  { flushBytes: 100 },
)

for (const name of ['propose', 'report', 'stage', 'finish']) {
  simulated(`a round whose response to ${name} is lost is made up for`, async scene => {
    let lost = 0
    scene.carry = (request, isResponse) => {
      if (request.name === name && isResponse && lost++ === 0) throw new Error('lost')
    }
    for (const partition of [0, 2]) await scene.write(7, partition, `v${partition}`)
    await scene.commit(7, 1000, 0, 2)
    await scene.pass()
    assert.ok(lost > 0)
    assert.deepEqual([await scene.versions(), scene.log(2).unflushedBytes], [['v0 v2'], 0])
  })

  simulated(`a round goes on after a shard's leader was replaced during ${name}`, async scene => {
    const door = new Door()
    scene.carry = request => (request.name === name ? door.pass() : undefined)
    for (const partition of [0, 2]) await scene.write(7, partition, `v${partition}`)
    await scene.commit(7, 1000, 0, 2)
    await door.reached
    await scene.start(scene.leaderOf(2).engine.lane.brokerId)
    door.open()
    await scene.pass()
    assert.deepEqual([await scene.versions(), scene.log(2).unflushedBytes], [['v0 v2'], 0])
  })
}

simulated('shards that wait for their rounds do not keep other topics from being flushed', async scene => {
  scene.carry = () => new Promise(() => undefined)
  const broker = scene.leaderOf(0)
  for (const name of ['second', 'third']) {
    for (const partition of [0, 2]) await scene.write(7, partition, 'v')
    await scene.commit(7, 1000, 0, 2)
    scene.topic = await broker.createSplitTopic(name, 4, 2)
    await scene.pass()
  }
  await scene.plain(0, 'v')
  await scene.pass()
  assert.equal(scene.log(0).unflushedBytes, 0)
})

simulated('the report of a leader that was replaced does not count', async scene => {
  await scene.start(scene.leaderOf(2).engine.lane.brokerId)
  for (const partition of [0, 2]) await scene.write(7, partition, `v${partition}`)
  await scene.commit(7, 1000, 0)
  await scene.env.clock.sleep(3000)
  assert.deepEqual(await scene.versions(), [])
})

simulated('one broker leads both shards after a move, and flushes their transactions', async scene => {
  const [first, second] = [scene.leaderOf(0), scene.leaderOf(2)]
  for (const partition of [0, 2]) await scene.write(7, partition, `v${partition}`)
  await second.engine.bundles.move([bundleOf(second.journal.state.topics.get(scene.topic)!, 2)], first.engine.incarnation)
  await scene.pass()
  assert.equal(scene.leaderOf(2), first)
  await scene.commit(7, 1000, 0, 2)
  await scene.pass()
  assert.deepEqual([await scene.versions(), scene.calls], [['v0 v2'], []])
})

simulated(
  'shards that find a new column with different types agree on one',
  async scene => {
    await scene.write(7, 0, '{"x":1}')
    await scene.write(7, 2, '{"x":"one"}')
    await scene.commit(7, 1000, 0, 2)
    await scene.pass()
    assert.deepEqual(await scene.versions(), ['{"x":"one"} {"x":1}'])
    assert.equal((await dataFilesIn(scene.store, LOCATION)).length, 2, 'the files with the other type are deleted')
  },
  { isJson: true },
)

simulated('a deleted topic is forgotten when the leaders of all its shards have purged it', async scene => {
  for (const partition of [0, 2]) await scene.plain(partition, 'v')
  await scene.pass()
  const first = scene.leaderOf(0)
  await first.deleteTopic(scene.topic)
  await scene.env.clock.sleep(100_000)
  assert.ok(first.journal.state.deletedTopics.has(scene.topic))
  await scene.pass()
  await scene.env.clock.sleep(100_000)
  await scene.pass()
  const { deletedTopics, leaders } = first.journal.state
  assert.deepEqual([deletedTopics.size, [...leaders.keys()], await scene.store.list(`${LOCATION}/`)], [0, ['internal'], []])
})

simulated('a shard that moves away and back does not wait for a call that hangs', async scene => {
  scene.carry = () => new Promise(() => undefined)
  const [first, second] = [scene.leaderOf(0), scene.leaderOf(2)]
  for (const partition of [0, 2]) await scene.write(7, partition, `v${partition}`)
  await scene.commit(7, 1000, 0, 2)
  await scene.pass()
  scene.carry = () => undefined
  const bundle = bundleOf(second.journal.state.topics.get(scene.topic)!, 2)
  await second.engine.bundles.move([bundle], first.engine.incarnation)
  await scene.pass()
  assert.deepEqual(await scene.versions(), ['v0 v2'], 'the round does not wait for the earlier leader')
  await first.engine.bundles.move([bundle], second.engine.incarnation)
  await scene.pass()
  assert.equal(scene.leaderOf(2), second)
})

simulated('a shard may stage for minutes, and no response is outstanding for long meanwhile', async scene => {
  const { clock } = scene.env
  let [askedMs, longestMs, files] = [0, 0, 0]
  scene.carry = ({ name }, isResponse) => {
    if (name === 'stage' && isResponse) longestMs = Math.max(longestMs, clock.monotonic() - askedMs)
    else if (name === 'stage') askedMs = clock.monotonic()
  }
  const door = new Door()
  scene.gate = (_, operation, key) => (isDataFile(operation, key) && ++files ? door.pass() : undefined)
  for (const partition of [0, 2]) await scene.write(7, partition, `v${partition}`)
  await scene.commit(7, 1000, 0, 2)
  await clock.sleep(200_000)
  door.open()
  await scene.pass()
  assert.deepEqual([await scene.versions(), files], [['v0 v2'], 2])
  assert.ok(longestMs <= 1000, `${longestMs} ms`)
})

simulated('no more shards stage at once than topics are flushed', async scene => {
  const broker = scene.leaderOf(0)
  const door = new Door()
  let files = 0
  scene.gate = (_, operation, key) => (isDataFile(operation, key) && ++files ? door.pass() : undefined)
  for (let i = 0; i < 6; i++) scene.topic = await broker.createSplitTopic(`topic-${i}`, 4, 2)
  await scene.pass()
  const topics = [...broker.journal.state.topics.keys()]
  for (scene.topic of topics) {
    await scene.write(7, 2, 'v')
    await scene.commit(7, 1000, 2)
  }
  await scene.pass()
  assert.ok(files <= 2, `${files} files`)
  door.open()
  await scene.pass()
  for (scene.topic of topics) assert.equal(scene.log(2).unflushedBytes, 0)
})

simulated(
  'records that wait for a transaction in another shard enlarge no round, and do not make other producers wait',
  async scene => {
    await scene.write(7, 0, 'first')
    await scene.write(7, 2, 'first')
    await scene.commit(7, 1000, 0)
    for (let i = 0; i < 30; i++) await scene.plain(0, 'behind')
    await scene.plain(1, 'beside')
    await scene.pass()
    const { engine } = scene.leaderOf(0)
    let [withoutRoom, stretched] = [0, 0]
    scene.carry = ({ name, args }) => {
      if (name === 'propose' && JSON.stringify(args) !== '{"scale":1,"stretches":[]}') stretched++
      if (!engine.hasRoom) withoutRoom++
    }
    for (let i = 0; i < 2; i++) {
      await scene.plain(1, 'beside')
      await scene.pass()
    }
    assert.equal(scene.log(1).unflushedBytes, 0)
    assert.deepEqual({ withoutRoom, stretched }, { withoutRoom: 0, stretched: 0 })
  },
  { flushBytes: 200, options: { backlogBytesMax: 2000 } },
)

function isDataFile(operation: string, key: string): boolean {
  return operation.startsWith('put') && key.endsWith('.parquet')
}

simulated('a shard that leaves while it stages its files returns no part to the round', async scene => {
  const copies = new Door()
  await scene.write(7, 0, 'a')
  await scene.write(7, 2, 'b')
  const { engine } = scene.leaderOf(2)
  const shard = engine.shardOf(scene.topic, 2)!
  shard.table.keepCopies = () => copies.pass()
  await scene.commit(7, 1000, 0, 2)
  await copies.reached
  // The first shard has not read of the move when the response comes.
  scene.gate = (nodeId, _, key) => (nodeId !== engine.lane.brokerId && key.startsWith('meta/') ? scene.env.clock.sleep(2000) : undefined)
  engine.bundles.watch(() => shard.isClosed && copies.open())
  await engine.bundles.move([shard.id], engine.incarnation)
  await scene.env.clock.sleep(30_000)
  assert.deepEqual(await scene.versions(), ['a b'])
})
