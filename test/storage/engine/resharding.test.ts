/** Partitions keep their records, producers and transactions when they change their shard. */
import assert from 'node:assert/strict'
import { shardIdsOf } from '../../../storage/journal/shards.ts'
import { simulated } from './split-scene.ts'

const idsOf = scene => shardIdsOf(scene.leaderOf(0).journal.state.topics.get(scene.topic))

simulated(
  'a split takes an open transaction along, also if the new leader dies, and a join waits while its markers may be on their way',
  async scene => {
    const [first, second] = [scene.leaderOf(0).engine, scene.leaderOf(2).engine]
    for (const partition of [0, 1, 2]) await scene.write(7, partition, `a${partition}`)
    const into = [first, second].map(({ incarnation }, partition) => ({ first: partition, leader: incarnation }))
    await first.bundles.reshard({ bundles: [scene.topic], into })
    await scene.pass()
    assert.equal(scene.leaderOf(1).engine, second)
    await scene.write(7, 1, 'b1')
    await scene.commit(7, 1000, 1)
    const join = async () => {
      const { engine } = scene.leaderOf(1)
      await engine.bundles.reshard({ bundles: idsOf(scene).slice(1), into: [{ first: 1, leader: engine.incarnation }] })
      await scene.pass()
      return idsOf(scene).length
    }
    assert.equal(await join(), 3)
    await scene.start(scene.kill(2))
    await scene.pass()
    await scene.commit(7, 1000, 0, 2)
    await scene.pass()
    assert.equal(await join(), 2)
    await scene.flush([2], 'c')
    assert.deepEqual(await scene.versions(), ['a0 a1 a2 b1', 'c2'])
    assert.deepEqual(scene.warnings, [])
  },
)

simulated('a split loses no transaction that the table has passed in one partition and not in another', async scene => {
  const { engine } = scene.leaderOf(0)
  scene.topic = await scene.leaderOf(0).createTopic('whole', 2)
  await scene.pass()
  await scene.write(8, 1, 'open')
  for (const partition of [0, 1]) await scene.write(7, partition, `a${partition}`)
  await scene.commit(7, 1000, 0, 1)
  await scene.plain(0, 'after')
  await scene.pass()
  const split = async () => {
    await engine.bundles.reshard({ bundles: [scene.topic], into: [0, 1].map(first => ({ first, leader: engine.incarnation })) })
    await scene.pass()
  }
  await split()
  await scene.commit(8, 2000, 1)
  await scene.pass()
  await split()
  assert.deepEqual([idsOf(scene).length, await scene.values('topics/whole')], [2, 'a0 a1 after open'])
})

/** Creates a whole topic of two partitions, and returns functions that split and join it at its leader. */
async function whole(scene) {
  const { engine } = scene.leaderOf(0)
  scene.topic = await scene.leaderOf(0).createTopic('whole', 2)
  await scene.pass()
  const reshard = (...starts) =>
    engine.bundles.reshard({ bundles: idsOf(scene), into: starts.map(first => ({ first, leader: engine.incarnation })) })
  return { split: () => reshard(0, 1), join: () => reshard(0) }
}

simulated('a topic is split although its table always lacks a committed transaction', async scene => {
  const { split } = await whole(scene)
  let [isSplit, count] = [false, 0]
  // The open transaction of each producer holds back a marker of the other.
  const begin = producerId => Promise.all([0, 1].map(partition => scene.write(producerId, partition, `${count++}`)))
  await begin(7)
  for (let turn = 0; !isSplit; turn++) {
    assert.ok(turn < 5)
    await begin(8 - (turn % 2))
    await scene.commit(7 + (turn % 2), 1000 + turn, 0, 1)
    await scene.env.clock.sleep(100)
    assert.ok(scene.log(0).endedTransactions.some(({ lastOffset }) => lastOffset >= scene.log(0).tableEnd))
    isSplit = await split()
    await scene.pass()
  }
  for (const producerId of [7, 8]) await scene.commit(producerId, 2000, 0, 1)
  await scene.pass()
  assert.equal((await scene.values('topics/whole')).split(' ').length, count)
})

simulated('a join keeps the transactions of two shards apart, and the parts of each together', async scene => {
  const { split, join } = await whole(scene)
  assert.ok(await split())
  await scene.pass()
  // Both shards give the number 0 to their first transaction.
  await scene.write(8, 1, 'open')
  for (const partition of [0, 1]) await scene.write(7, partition, `a${partition}`)
  await scene.commit(7, 1000, 0, 1)
  await scene.write(9, 0, 'alone')
  await scene.commit(9, 1000, 0)
  assert.ok(await join())
  await scene.pass()
  assert.equal(await scene.values('topics/whole'), 'alone')
  await scene.commit(8, 2000, 1)
  await scene.pass()
  assert.equal(await scene.values('topics/whole'), 'a0 a1 alone open')
})
