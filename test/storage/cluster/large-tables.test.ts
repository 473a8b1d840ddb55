/** While a new leader loads a large table, all topics are served, and the others are flushed. A lost end of the lane is still noticed. */
import assert from 'node:assert/strict'
import { encodeCommit } from '../../../storage/delta/actions.ts'
import { deltaCommitKey, heartbeatKey, laneSegmentKey } from '../../../storage/paths.ts'
import { LOST_OFFSETS_MAX } from '../../../storage/recovery/lost-offsets.ts'
import { TestNode, away, clusterTest } from './support.ts'
import type { Members } from './support.ts'

/** One broker leads both topics. Each has an unflushed record, and the lane has no copy of a commit. */
async function scene(cluster: Members, hasPeer: boolean) {
  const leader = await cluster.add(0, { balanceIntervalMs: 1e9 })
  const [small, large] = (await leader.createTopics(2)) as [string, string]
  const peer = new TestNode()
  await cluster.pass(5000)
  const { location } = leader.broker.engine.shard(large)!.table
  const commit = (version: number, note = ''): Promise<void> => {
    const commitInfo = { timestamp: cluster.env.clock.now(), bayouCommitId: `c${version}`, operationParameters: { note } }
    return cluster.store.put(deltaCommitKey(location, version), [encodeCommit({ commitInfo })])
  }
  await commit(1, 'x'.repeat(3_000_000))
  for (let version = 2; version < 40; version++) await commit(version)
  if (hasPeer) await cluster.add(1, { balanceIntervalMs: 1e9 }, peer)
  await cluster.pass(10_000)
  if (hasPeer) await peer.broker.engine.bundles.move([small, large], leader.broker.engine.incarnation)
  await cluster.pass(180_000)
  const { promise, resolve: release } = Promise.withResolvers<void>()
  const hold = (): void => void (peer.gate = (_, key) => (key === deltaCommitKey(location, 1) ? promise : undefined))
  leader.gate = (operation, key) => (key.startsWith('topics/') && operation.startsWith('put') ? away(operation, key) : undefined)
  await cluster.produce([small, large])
  await cluster.pass(7000)
  assert.ok(cluster.leaderOf(small) === leader && cluster.leaderOf(large) === leader)
  return { leader, peer, small, large, hold, release }
}

for (const change of ['a crash', 'a restart', 'a move'])
  clusterTest(`after ${change}, no topic waits for the load of a large table`, async cluster => {
    const { leader, peer, small, large, hold, release } = await scene(cluster, change !== 'a restart')
    hold()
    if (change === 'a move') await leader.broker.engine.bundles.move([small, large], peer.broker.engine.incarnation)
    else cluster.crash(leader)
    if (change === 'a restart') await cluster.add(0, {}, peer)
    assert.ok((await cluster.produce([small, large])) < 2000)
    await cluster.until(() => peer.broker.log(small).flushedOffset === 2, 120_000)
    assert.equal(peer.broker.engine.shard(large)!.table.isLoaded, false)
    release()
    await cluster.until(() => peer.broker.log(large).flushedOffset === 2, 120_000)
    await cluster.until(() => [small, large].every(id => peer.broker.journal.state.leaders.get(id)!.hops.length === 0))
  })

for (const change of ['a crash', 'a restart'])
  clusterTest(`after ${change}, offsets that only a large table has are not used again`, async cluster => {
    const { leader, peer, large } = await scene(cluster, change !== 'a restart')
    const { engine } = leader.broker
    const { committedSeq } = engine
    leader.gate = (operation, key) =>
      key === heartbeatKey(engine.incarnation) || key.includes('/checkpoints/') ? away(operation, key) : undefined
    await leader.broker.produce(large, ['a', 'b', 'c'])
    const shard = engine.shard(large)!
    while (leader.broker.log(large).flushedOffset < 4) await shard.flushNow()
    for (const appId of ['a', 'b', 'c'])
      await shard.table.commit({ commitId: appId, operation: 'OPTIMIZE', adds: [], removes: [], txns: [{ appId, from: null, to: 1 }] })
    cluster.crash(leader)
    for (let seq = committedSeq; seq <= engine.committedSeq; seq++) await cluster.store.delete([laneSegmentKey(0, engine.incarnation, seq)])
    if (change === 'a restart') await cluster.add(0, {}, peer)
    await cluster.produce([large])
    assert.ok(peer.broker.log(large).highWatermark > LOST_OFFSETS_MAX)
    assert.doesNotMatch(peer.broker.warnings.join(), /has lost its last segments/)
  })

clusterTest('a stop right after a restart flushes the large table', async cluster => {
  const { leader, peer, large } = await scene(cluster, false)
  cluster.crash(leader)
  await cluster.add(0, {}, peer)
  const shard = peer.broker.engine.shard(large)!
  assert.equal(shard.phase, 'serving')
  await peer.broker.engine.close(30_000)
  assert.equal(shard.table.snapshot.fileCount, 1)
})

clusterTest('what has gathered during the load stays out of the flush backlog after a flush', async cluster => {
  const { leader, peer, large, hold } = await scene(cluster, false)
  hold()
  cluster.crash(leader)
  cluster.backlogBytesMax = 1000
  await cluster.add(0, {}, peer)
  const { engine } = peer.broker
  const shard = engine.shard(large)!
  shard.config = { ...shard.config, flushBytes: 100 }
  const texts = Array.from({ length: 100 }, () => 'record')
  await peer.broker.produce(large, texts)
  assert.ok(engine.hasRoom)
  // As a flush reports that it could take everything.
  shard.heldBack(0)
  assert.ok(engine.hasRoom)
  await peer.broker.produce(large, texts)
  assert.ok(!engine.hasRoom, 'further growth counts')
})
