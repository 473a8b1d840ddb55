/** The offsets of a version never pass over a transaction that it lacks, also while added partitions split the topic. */
import assert from 'node:assert/strict'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { versionsOfTopic } from '../../../storage/delta/version-search.ts'
import { simulated } from './split-scene.ts'

simulated('a transaction that a whole topic has left out is noted until the table has it', async scene => {
  const { store, env } = scene
  const broker = scene.leaderOf(0)
  const topicId = (scene.topic = await broker.createSplitTopic('grown', 2, 2))
  const location = 'topics/grown'
  const ends = async () => {
    const table = { store, clock: env.clock, checkpoints: new InlineCheckpointEngine(), location, topicId, isSplit: true }
    const { version } = await scene.snapshot(location)
    return await (await versionsOfTopic(table, version)).endsOf(version, [0, 1, 2])
  }
  await scene.pass()
  await scene.write(1, 0, 'a')
  await scene.write(2, 1, 'b')
  await scene.write(1, 1, 'c')
  await scene.commit(1, 1000, 0, 1)
  await scene.plain(0, 'd')
  await scene.pass()
  assert.equal(await scene.values(location), 'd')

  await broker.journal.append(() => [{ type: 'partitions-created', id: topicId, partitions: 4 }])
  await scene.pass()
  await scene.flush([2], 'e')
  assert.equal(await scene.values(location), 'd e2')
  assert.deepEqual(await ends(), [0, 0, 1])

  await scene.commit(2, 2000, 1)
  await scene.pass()
  assert.equal(await scene.values(location), 'a b c d e2')
  assert.deepEqual(await ends(), [3, 4, 1])
})
