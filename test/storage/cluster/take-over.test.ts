/** A successor serves before it reads the tables, and still notices a lane that has lost its end. */
import assert from 'node:assert/strict'
import { heartbeatKey, laneSegmentKey } from '../../../storage/paths.ts'
import { LOST_OFFSETS_MAX } from '../../../storage/recovery/lost-offsets.ts'
import { away, clusterTest } from './support.ts'
import type { Members, TestNode } from './support.ts'

interface Scene {
  readonly leader: TestNode
  readonly successor: TestNode
  readonly id: string
}

/** A topic with one record, which no lane checkpoint knows to be flushed. */
async function scene(cluster: Members): Promise<Scene> {
  const nodes = await cluster.start(2)
  const id = await nodes[0].createTopic()
  await cluster.pass(5000)
  const leader = cluster.leaderOf(id)!
  leader.gate = (operation, key) => (key.includes('/checkpoints/') ? away(operation, key) : undefined)
  await cluster.produce([id])
  await cluster.pass(3000)
  return { leader, successor: nodes.find(node => node !== leader)!, id }
}

/** Lets no table be loaded, though single commits can be read. Returns a function that lets the requests go on. */
function holdTables(node: TestNode): () => void {
  const { promise, resolve } = Promise.withResolvers<void>()
  node.gate = (_, key) => (key.startsWith('topics/') && !key.endsWith('.json') ? promise : undefined)
  return resolve
}

async function loseSegments(cluster: Members, { broker: { engine } }: TestNode, fromSeq: number): Promise<void> {
  for (let seq = fromSeq; seq < engine.committedSeq; seq++)
    await cluster.store.delete([laneSegmentKey(engine.lane.brokerId, engine.incarnation, seq)])
}

/** The leader flushes three more records and crashes. The store loses their segments, of which no heartbeat has told. */
async function loseFlushedRecords(cluster: Members, { leader, id }: Scene): Promise<void> {
  const { engine } = leader.broker
  const { committedSeq } = engine
  leader.gate = (operation, key) =>
    key === heartbeatKey(engine.incarnation) || key.includes('/checkpoints/') ? away(operation, key) : undefined
  await leader.broker.produce(id, ['a', 'b', 'c'])
  await engine.shard(id)!.flushNow()
  cluster.crash(leader)
  await loseSegments(cluster, leader, committedSeq)
}

for (const last of ['a record', 'a flush'])
  clusterTest(`after ${last} and a crash, records are acknowledged while no table can be loaded`, async cluster => {
    const { leader, successor, id } = await scene(cluster)
    await cluster.produce([id])
    if (last === 'a flush') await leader.broker.engine.shard(id)!.flushNow()
    const release = holdTables(successor)
    cluster.crash(leader)
    assert.ok((await cluster.produce([id])) < 2000)
    release()
    await cluster.until(() => successor.broker.log(id).flushedOffset === 3)
  })

clusterTest('after the crash of an earlier release, the tables are read first', async cluster => {
  const { leader, successor, id } = await scene(cluster)
  const release = holdTables(successor)
  leader.kill()
  await cluster.store.put(heartbeatKey(leader.broker.engine.incarnation), [Buffer.from('{"v":1,"n":1,"bundles":[],"rest":0}')])
  await cluster.pass(20_000)
  assert.equal(successor.broker.engine.bundles.statusOf(id), 'arriving')
  release()
  await cluster.produce([id])
})

clusterTest('the offsets of lost segments that a heartbeat has named are not used again, though no table has them', async cluster => {
  const { leader, successor, id } = await scene(cluster)
  const { committedSeq } = leader.broker.engine
  await cluster.produce([id])
  await cluster.pass(3000)
  cluster.crash(leader)
  await loseSegments(cluster, leader, committedSeq)
  await cluster.produce([id])
  assert.ok(successor.broker.log(id).highWatermark > LOST_OFFSETS_MAX)
})

for (const known of ['no commit', 'the commit before', 'an older commit'])
  clusterTest(`offsets that only the table has are not used again, if the lane knows ${known}`, async cluster => {
    const { leader, successor, id } = await scene(cluster)
    if (known !== 'no commit') await cluster.produce([id])
    if (known === 'an older commit') await leader.broker.engine.shard(id)!.flushNow()
    successor.gate = (_, key) => (key.startsWith('topics/') ? cluster.env.clock.sleep(500) : undefined)
    await loseFlushedRecords(cluster, { leader, successor, id })
    await cluster.produce([id])
    const log = successor.broker.log(id)
    assert.ok(log.highWatermark > LOST_OFFSETS_MAX)
    await cluster.until(() => log.flushedOffset === log.highWatermark, 120_000)
    assert.doesNotMatch(successor.broker.warnings.join(), /has lost its last segments/)
  })

for (const isLost of [true, false]) {
  const end = isLost ? 'goes on after the end of its table' : 'goes on without a gap'

  clusterTest(`after a crash, a topic takes no records while its table cannot be read, and then ${end}`, async cluster => {
    const { leader, successor, id } = await scene(cluster)
    successor.gate = (operation, key) => (key.startsWith('topics/') ? away(operation, key) : undefined)
    if (isLost) await loseFlushedRecords(cluster, { leader, successor, id })
    else cluster.crash(leader)
    await cluster.until(() => successor.broker.engine.bundles.statusOf(id) === 'serving', 120_000)
    assert.equal(await successor.broker.produce(id, ['early']), 'notLeader')
    assert.match(successor.broker.warnings.join(), /takes no records after a crash/)
    successor.gate = null
    await cluster.produce([id])
    const log = successor.broker.log(id)
    assert.ok(isLost ? log.highWatermark > LOST_OFFSETS_MAX : log.highWatermark === 2)
    await cluster.until(() => log.flushedOffset === log.highWatermark, 120_000)
    assert.doesNotMatch(successor.broker.warnings.join(), /has lost its last segments/)
  })

  for (const next of ['a record', 'a pause', 'a move'])
    clusterTest(`after a crash and ${next}, a topic of which the lane has no record ${end}`, async cluster => {
      const nodes = await cluster.start(3)
      const id = await nodes[0].createTopic()
      await cluster.pass(5000)
      const leader = cluster.leaderOf(id)!
      const others = nodes.filter(node => node !== leader)
      const { promise: held, resolve: release } = Promise.withResolvers<void>()
      for (const node of others) node.gate = (_, key) => (key.startsWith('topics/') ? held : undefined)
      if (isLost) await loseFlushedRecords(cluster, { leader, successor: others[0]!, id })
      else cluster.crash(leader)
      await cluster.until(() => others.some(({ broker }) => broker.engine.bundles.statusOf(id) === 'serving'))
      if (next === 'a move') {
        await cluster.pass(300_000)
        const successor = cluster.leaderOf(id)!
        await successor.broker.engine.bundles.move([id], others.find(node => node !== successor)!.broker.engine.incarnation)
      }
      release()
      if (next === 'a pause') await cluster.until(() => others[0]!.broker.journal.state.leaders.get(id)!.hops.length === 0, 600_000)
      await cluster.produce([id])
      const log = cluster.leaderOf(id)!.broker.log(id)
      assert.ok(isLost ? log.highWatermark > LOST_OFFSETS_MAX : log.highWatermark === 1)
      await cluster.until(() => log.flushedOffset === log.highWatermark, 120_000)
    })
}
