/** Where the partitions of a split topic end at each version of its table. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { loadTable } from '../../../storage/delta/load.ts'
import { versionsOfTopic } from '../../../storage/delta/version-search.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { TestBroker } from '../engine/support.ts'
import { batchOf } from '../partition/support.ts'

async function scene(env: SimEnv, partitions: number) {
  const { clock } = env
  const store = new MemoryStore({ clock })
  const broker = await TestBroker.start(env, store)
  const topicId = await broker.createSplitTopic('orders', partitions, 2)
  const table = { store, clock, checkpoints: new InlineCheckpointEngine(), location: 'topics/orders', topicId, isSplit: true }
  const write = (producerId: number, partition: number): void => {
    const batch = batchOf(['t'], { producerId, producerEpoch: 0, baseSequence: 0, transactional: true })
    assert.equal(broker.log(topicId, partition).append(batch, { origin: 'client' }).kind, 'appended')
  }
  const commit = (producerId: number, partition: number): void => {
    const marker = { producerId, producerEpoch: 0, coordinatorEpoch: 0, committed: true, decidedMs: clock.now() }
    assert.equal(broker.log(topicId, partition).appendMarker(marker).kind, 'appended')
  }
  const known = new Map<number, readonly number[]>()
  /** Lets the shards flush, and returns the ends at the newest version. Checks that those of earlier ones have stayed. */
  const ends = async (): Promise<readonly number[]> => {
    await clock.sleep(5000)
    const { version } = (await loadTable(store, clock, table.location, table.checkpoints)).snapshot
    const versions = await versionsOfTopic(table, version)
    const newest = await versions.endsOf(version, [0, 1, 2, 3])
    for (const [at, all] of known.set(version, newest))
      for (const [partition, end] of all.entries()) assert.deepEqual(await versions.endsOf(at, [partition]), [end])
    return newest
  }
  return { broker, topicId, write, commit, ends, produce: (partition: number) => broker.produce(topicId, ['x'], partition) }
}

test('a shard ends before a transaction that its flush has left out, also after flushes of other shards', () => {
  const env = new SimEnv(1)
  const run = async (): Promise<void> => {
    const { write, commit, ends, produce } = await scene(env, 4)
    await produce(2)
    assert.deepEqual(await ends(), [0, 0, 1, 0])
    // The marker of producer 1 follows a record of an open transaction, so the flush passes its record and not its marker.
    write(1, 2)
    await produce(2)
    write(2, 2)
    await produce(2)
    write(3, 2)
    commit(1, 2)
    assert.deepEqual(await ends(), [0, 0, 1, 0])
    await produce(0)
    assert.deepEqual(await ends(), [1, 0, 1, 0])
    // A round for another transaction moves the end, and still lacks the first one.
    write(4, 3)
    commit(4, 3)
    commit(2, 2)
    assert.deepEqual(await ends(), [1, 0, 1, 2])
    commit(3, 2)
    assert.deepEqual(await ends(), [1, 0, 9, 2])
  }
  return env.run(run())
})

test('a transaction that was left out before the topic was split is noted by the next flush of its shard', () => {
  const env = new SimEnv(1)
  const run = async (): Promise<void> => {
    const { broker, topicId, write, commit, ends, produce } = await scene(env, 2)
    write(1, 0)
    await produce(0)
    write(2, 0)
    commit(1, 0)
    assert.deepEqual(await ends(), [0, 0, 0, 0])
    await broker.journal.append(() => [{ type: 'partitions-created', id: topicId, partitions: 4 }])
    await produce(1)
    assert.deepEqual(await ends(), [0, 1, 0, 0])
    commit(2, 0)
    assert.deepEqual(await ends(), [5, 1, 0, 0])
  }
  return env.run(run())
})
