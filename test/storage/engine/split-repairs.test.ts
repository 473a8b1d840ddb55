/** Other programs replace commits of a split topic, or delete its files, its log or its folder. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { flushAppId } from '../../../storage/delta/app-ids.ts'
import { DeltaTable } from '../../../storage/delta/table.ts'
import { TableUpkeep } from '../../../storage/delta/upkeep.ts'
import { shardIdsOf } from '../../../storage/journal/shards.ts'
import { deltaCommitKey, deltaLogPrefix } from '../../../storage/paths.ts'
import { dataFilesIn } from '../../support/table-rows.ts'
import { foreign } from '../delta/support.ts'
import { textsOf } from '../partition/support.ts'
import { LOCATION, Scene, simulated } from './split-scene.ts'
import { keysOf } from './support.ts'

const minute = 60_000
const settings = { options: { cacheBytes: 0, flushedKeptMs: minute } }
const checkpoints = new InlineCheckpointEngine()

/** As Spark does on S3. */
function replace({ store }: Scene, version: number): Promise<void> {
  return store.put(deltaCommitKey(LOCATION, version), [Buffer.from('{"commitInfo":{"engineInfo":"Spark"}}\n')])
}

/** Writes a transaction to both shards, and waits for its round. */
async function transact(scene: Scene, value: string): Promise<void> {
  for (const partition of [0, 2]) await scene.write(7, partition, `${value}${partition}`)
  await scene.commit(7, Math.ceil(scene.env.clock.now()), 0, 2)
  for (const partition of [0, 2]) await scene.leaderOf(partition).flushed(scene.topic, partition)
}

async function deleteDataFiles({ store }: Scene): Promise<void> {
  await store.delete((await dataFilesIn(store, LOCATION)).map(({ key }) => key))
}

async function deleteAll({ store }: Scene, prefix: string): Promise<void> {
  await store.delete(await keysOf(store, prefix))
}

async function restart(scene: Scene, ...nodeIds: number[]): Promise<void> {
  for (const nodeId of nodeIds) await scene.start(nodeId)
  await scene.pass()
}

function assertNothingLost({ warnings }: Scene): void {
  assert.deepEqual(
    warnings.filter(message => message.includes('lost')),
    [],
  )
}

simulated('a replaced flush of a shard is made again once, behind the commits of the other', async scene => {
  await scene.flush([2], 'a')
  await scene.flush([0, 2], 'b')
  await replace(scene, 1)
  await scene.env.clock.sleep(2 * minute)
  assert.deepEqual([await scene.values(), scene.warnings.length], ['a2 b0 b2', 1])
})

simulated('a replaced round is made again in one version', async scene => {
  await transact(scene, 'a')
  await transact(scene, 'b')
  await replace(scene, 1)
  await scene.env.clock.sleep(2 * minute)
  assert.deepEqual(await scene.versions(), ['b0 b2', 'a0 a2'])
})

simulated('a shard that dies after a round, which is then replaced, has its records in the table once', async scene => {
  await transact(scene, 'a')
  const nodeId = scene.kill(2)
  await replace(scene, 1)
  await restart(scene, nodeId)
  await scene.env.clock.sleep(2 * minute)
  assert.equal(await scene.values(), 'a0 a2')
})

simulated('all leaders die after two rounds, and the first one is replaced', async scene => {
  // The second one waits for the marker of the other shard, so that no batch takes the copy of the first one along.
  for (const producerId of [7, 8]) await scene.write(producerId, producerId - 5, `t${producerId}`)
  await scene.write(8, 0, 'u8')
  await scene.commit(8, 2000, 3)
  await scene.commit(7, 1000, 2)
  await scene.leaderOf(2).flushed(scene.topic, 2)
  const { version } = await scene.snapshot()
  await scene.plain(2, 'v')
  await scene.commit(8, 2000, 0)
  await scene.leaderOf(2).flushed(scene.topic, 3)
  const nodeIds = [scene.kill(0), scene.kill(2)]
  await replace(scene, version)
  await restart(scene, ...nodeIds)
  await scene.env.clock.sleep(2 * minute)
  assert.equal(await scene.values(), 't7 t8 u8 v')
})

for (const dead of [[], [0], [2], [0, 2]]) {
  simulated(
    `a VACUUM deletes the files of flushes and of a round, and the leaders of the partitions [${dead.join()}] die`,
    async scene => {
      await scene.flush([0, 3], 'a')
      await transact(scene, 'b')
      await scene.env.clock.sleep(500)
      const nodeIds = dead.map(partition => scene.kill(partition))
      await deleteDataFiles(scene)
      await foreign(scene.store, (await scene.snapshot()).version + 1, {}, 'VACUUM END')
      await restart(scene, ...nodeIds)
      await scene.env.clock.sleep(30_000)
      assert.equal(await scene.values(), 'a0 a3 b0 b2')
      assertNothingLost(scene)
    },
    settings,
  )
}

for (const isInCheckpoint of [false, true]) {
  simulated(
    `the last flush of a dead leader is checked although others followed${isInCheckpoint ? ', and a checkpoint' : ''}`,
    async scene => {
      await scene.flush([2], 'a')
      const nodeId = scene.kill(2)
      await deleteDataFiles(scene)
      await scene.flush([0], 'b', 'c')
      const table = new DeltaTable(scene.store, scene.env, LOCATION, { checkpoints })
      await table.load()
      if (isInCheckpoint) await new TableUpkeep(scene.store, scene.env, table, checkpoints).checkpoint()
      await scene.flush([0], 'd')
      await restart(scene, nodeId)
      assert.equal(await scene.values(), 'a2 b0 c0 d0')
    },
    settings,
  )
}

for (const [what, prefix] of [
  ['log', deltaLogPrefix(LOCATION)],
  ['folder', `${LOCATION}/`],
] as const) {
  for (const { dead = [], busy = 2, isInLanes = false } of [
    {},
    { busy: 0 },
    { dead: [0] },
    { dead: [2] },
    { dead: [0, 2] },
    { dead: [0, 2], isInLanes: true },
  ]) {
    simulated(
      `the ${what} is deleted, the leaders of [${dead.join()}] die${isInLanes ? ' after a checkpoint' : ''}, and partition ${busy} goes on`,
      async scene => {
        await scene.flush([0, 1], 'a')
        await scene.flush([2, 3], 'b', 'c')
        // Files that are gone return from the memory of a leader that has read the table, or from the lanes of one that has not.
        if (isInLanes) for (const { engine } of scene.brokers) await engine.checkpoint()
        const nodeIds = dead.map(partition => scene.kill(partition))
        await deleteAll(scene, prefix)
        await restart(scene, ...nodeIds)
        await scene.flush([busy], 'd')
        await scene.env.clock.sleep(2 * minute)
        await scene.flush([1, 3], 'e')
        assert.equal(await scene.values(), `a0 a1 b2 b3 c2 c3 d${busy} e1 e3`)
        assert.equal((await scene.snapshot()).txn(flushAppId(scene.topic, 2)), busy === 2 ? 3 : 2)
        assert.deepEqual(await textsOf(scene.log(3), 0), ['b3', 'c3', 'e3'])
        assert.ok(scene.warnings.filter(message => message.includes('made anew with')).length <= 1, scene.warnings.join('\n'))
      },
      settings,
    )
  }
}

simulated('shards that commit to the same version of a deleted log keep their records', async scene => {
  await scene.flush([2], 'a')
  await scene.flush([0], 'b')
  await deleteAll(scene, deltaLogPrefix(LOCATION))
  await scene.flush([2], 'c', 'd')
  await scene.env.clock.sleep(2 * minute)
  assert.equal(await scene.values(), 'a2 b0 c2 d2')
})

simulated('a shard that has missed a commit of a deleted log, and read the next one, does not hide it', async scene => {
  await scene.flush([0], 'a')
  await scene.flush([2], 'b')
  await deleteAll(scene, deltaLogPrefix(LOCATION))
  await scene.flush([2], 'c')
  await scene.flush([0], 'd', 'e')
  await scene.env.clock.sleep(2 * minute)
  assert.equal(await scene.values(), 'a0 b2 c2 d0 e0')
})

simulated('a shard without records does not put an empty log in the place of a deleted one', async scene => {
  await scene.flush([0], 'a')
  await scene.env.clock.sleep(5 * minute)
  await deleteAll(scene, deltaLogPrefix(LOCATION))
  await scene.flush([2], 'b')
  assert.equal(await scene.values(), 'a0 b2')
})

simulated('the table does not move away from a foreign one while another shard has records in it', async scene => {
  await scene.flush([2], 'a')
  await scene.env.clock.sleep(5 * minute)
  const nodeId = scene.kill(0)
  await deleteAll(scene, deltaLogPrefix(LOCATION))
  await new DeltaTable(scene.store, scene.env, LOCATION, { checkpoints }).create({ topicId: 'AAAAAAAAAAAAAAAAAAAAAQ' }, 'theirs')
  await restart(scene, nodeId)
  // After the crash, the shard waits for a table with which it can compare its logs.
  assert.equal(await scene.leaderOf(0).produce(scene.topic, ['b']), 'notLeader')
  await scene.pass()
  assert.equal(scene.leaderOf(0).journal.state.topics.get(scene.topic)!.location, LOCATION)
  await deleteAll(scene, deltaLogPrefix(LOCATION))
  await scene.pass()
  await scene.plain(0, 'b')
})

test('all shards follow the table to another folder if its own is occupied', () => {
  const scene = new Scene()
  const run = async (): Promise<void> => {
    await new DeltaTable(scene.store, scene.env, LOCATION, { checkpoints }).create({ topicId: 'AAAAAAAAAAAAAAAAAAAAAQ' }, 'theirs')
    await scene.begin()
    await scene.flush([2, 0], 'a')
    assert.deepEqual([await scene.values(`${LOCATION}.${scene.topic}`), await scene.files(), scene.warnings.length], ['a0 a2', [], 1])
  }
  return scene.env.run(run())
})

/** Makes one shard of the two, or three. The last one goes to the leader of the first. */
async function reshard(scene: Scene, how: 'split' | 'join'): Promise<void> {
  const [first, second] = [scene.leaderOf(0), scene.leaderOf(2)]
  const ids = shardIdsOf(first.journal.state.topics.get(scene.topic)!)
  const leader = first.engine.incarnation
  if (how === 'split')
    assert.ok(await second.engine.bundles.reshard({ bundles: ids.slice(1), into: [2, 3].map(at => ({ first: at, leader })) }))
  else {
    await second.engine.bundles.move(ids, leader)
    await scene.pass()
    assert.ok(await first.engine.bundles.reshard({ bundles: ids, into: [{ first: 0, leader }] }))
  }
}

for (const how of ['split', 'join'] as const) {
  simulated(`a flush that is replaced after a ${how} is made again once`, async scene => {
    await scene.flush([2, 3], 'a')
    await reshard(scene, how)
    await scene.pass()
    await replace(scene, 1)
    await scene.flush([3], 'b')
    await scene.env.clock.sleep(2 * minute)
    assert.equal(await scene.values(), 'a2 a3 b3')
  })

  simulated(
    `files that are deleted at a ${how} are written again from the lane of the earlier shard`,
    async scene => {
      await scene.flush([3], 'a')
      await reshard(scene, how)
      await deleteDataFiles(scene)
      await foreign(scene.store, (await scene.snapshot()).version + 1, {}, 'VACUUM END')
      await scene.pass()
      await scene.env.clock.sleep(2 * minute)
      assert.equal(await scene.values(), 'a3')
      assertNothingLost(scene)
    },
    settings,
  )
}
