/** Partitions keep their records, producers and transactions when they change their shard. */
import assert from 'node:assert/strict'
import { shardIdsOf } from '../../../storage/journal/shards.ts'
import { simulated } from './split-scene.ts'

const idsOf = scene => shardIdsOf(scene.leaderOf(0).journal.state.topics.get(scene.topic))

simulated('a split and a join take unflushed records along, also if the new leader dies', async scene => {
  const [first, second] = [scene.leaderOf(0).engine, scene.leaderOf(2).engine]
  for (const partition of [0, 1, 2]) await scene.write(7, partition, `a${partition}`)
  const into = [first, second].map(({ incarnation }, partition) => ({ first: partition, leader: incarnation }))
  await first.bundles.reshard({ bundles: [scene.topic], into })
  await scene.pass()
  assert.equal(scene.leaderOf(1).engine, second)
  await scene.write(7, 1, 'b1')
  await second.bundles.reshard({ bundles: idsOf(scene).slice(1), into: into.slice(1) })
  await scene.pass()
  assert.equal(idsOf(scene).length, 2)
  await scene.write(7, 2, 'b2')
  await scene.start(scene.kill(2))
  await scene.pass()
  await scene.commit(7, 1000, 0, 1, 2)
  await scene.pass()
  assert.deepEqual(await scene.versions(), ['a0 a1 a2 b1 b2'])
  assert.deepEqual(scene.warnings, [])
})
