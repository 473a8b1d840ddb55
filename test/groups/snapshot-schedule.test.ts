import assert from 'node:assert/strict'
import { test } from 'node:test'
import { PartitionSnapshots } from '../../src/internal-topics/snapshots.ts'
import { emptyJournalState } from '../../storage/journal/state.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import { snapshotsIn } from '../../src/internal-topics/snapshot-store.ts'
import { SimEnv } from '../simulation/sim-env.ts'
import { TestBroker } from '../storage/engine/support.ts'

test('many records lead to a snapshot after seconds, few after a minute, and fewer than it would have after ten', () => {
  const env = new SimEnv(1)
  const run = async (): Promise<void> => {
    const store = new MemoryStore({ clock: env.clock })
    const broker = await TestBroker.start(env, store)
    const partitionLog = broker.log(await broker.createTopic('state'))
    const snapshots = new PartitionSnapshots({
      env,
      log: { warn: (_, text) => assert.fail(text) },
      partitionLog,
      store: snapshotsIn(store, { state: emptyJournalState }),
    })
    const due = (live: number): number[] => [99, 100, 2000].filter(applied => snapshots.isDue(applied, () => live))
    snapshots.take(0, [], () => true)
    await env.clock.sleep(20_000)
    assert.deepEqual(due(1), [2000])
    await env.clock.sleep(45_000)
    assert.deepEqual([due(1), due(101)], [[100, 2000], [2000]])
    await env.clock.sleep(540_000)
    assert.deepEqual(due(1_000_000), [100, 2000])
  }
  return env.run(run())
})

test('a snapshot follows a flush, and many small writes, so that a load needs neither the table nor many segments', () => {
  const env = new SimEnv(1)
  const run = async (): Promise<void> => {
    const store = new MemoryStore({ clock: env.clock })
    const broker = await TestBroker.start(env, store)
    const topic = await broker.createTopic('state')
    const log = { warn: (_: object, text: string) => assert.fail(text) }
    const snapshots = new PartitionSnapshots({
      env,
      log,
      partitionLog: broker.log(topic),
      store: snapshotsIn(store, { state: emptyJournalState }),
    })
    const isDue = (applied = 1): boolean => snapshots.isDue(applied, () => 1)
    const renew = (): Promise<void> => (snapshots.take(0, [], () => true), env.clock.sleep(20_000))
    await renew()
    assert.equal(isDue(), false)
    await broker.produce(topic, ['a'])
    await broker.flushed(topic)
    assert.deepEqual([isDue(0), isDue()], [false, true])
    await renew()
    assert.equal(Array.from({ length: 200 }, () => isDue()).indexOf(true), 127)
  }
  return env.run(run())
})
