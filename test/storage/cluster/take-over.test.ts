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

clusterTest('if the table cannot be read at first, the loss is reported later, and the topic goes on after its end', async cluster => {
  const { leader, successor, id } = await scene(cluster)
  const { promise: held, resolve: release } = Promise.withResolvers<void>()
  successor.gate = (operation, key) => {
    if (!key.startsWith('topics/')) return undefined
    return successor.broker.engine.bundles.statusOf(id) === 'serving' ? held : away(operation, key)
  }
  await loseFlushedRecords(cluster, { leader, successor, id })
  await cluster.produce([id])
  successor.gate = null
  release()
  await cluster.pass(5000)
  assert.match(successor.broker.warnings.join(), /has lost its last segments/)
  await cluster.produce([id])
  const log = successor.broker.log(id)
  assert.ok(log.highWatermark > LOST_OFFSETS_MAX)
  await cluster.until(() => log.flushedOffset === log.highWatermark, 120_000)
})
