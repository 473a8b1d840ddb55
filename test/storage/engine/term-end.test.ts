/** The parts of a `LedShard` follow its table, and its end waits for them. `test/simulation/returns/` ends a term at every await point. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { DeltaTable } from '../../../storage/delta/table.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { Door, TestBroker, keysOf } from './support.ts'

const simulated = (name: string, body: (env: SimEnv, store: MemoryStore) => Promise<void>): void => {
  test(name, () => {
    const env = new SimEnv(1)
    return env.run(body(env, new MemoryStore({ clock: env.clock })))
  })
}

simulated(
  'the removal of a deleted topic waits for a read of its log, which may write a commit again; no read follows',
  async (env, store) => {
    let door: Door | undefined
    const broker = await TestBroker.start(env, store, {
      gate: (operation, key) => (operation === 'get' && key.startsWith('topics/') ? door?.pass() : undefined),
    })
    const id = await broker.createTopic('orders')
    await broker.produce(id, ['a'])
    await broker.flushed(id)
    const { table } = broker.engine.shard(id)!
    door = new Door()
    const read = table.poll()
    await door.reached
    await broker.deleteTopic(id)
    await env.clock.sleep(1000)
    assert.notDeepEqual(await keysOf(store, 'topics/'), [])
    door.open()
    await read
    await env.clock.sleep(1000)
    assert.deepEqual(await keysOf(store, 'topics/'), [])
    await assert.rejects(table.poll(), { name: 'StoreError' })
  },
)

simulated('maintenance that began before the table got another folder works on that folder', async (env, store) => {
  const theirs = new DeltaTable(store, env, 'topics/orders', { checkpoints: new InlineCheckpointEngine() })
  await theirs.create({ topicId: 'AAAAAAAAAAAAAAAAAAAAAQ' }, 'their commit')
  const door = new Door()
  const broker = await TestBroker.start(env, store, { gate: (_operation, key) => (key.startsWith('topics/') ? door.pass() : undefined) })
  const id = await broker.createTopic('orders')
  await broker.produce(id, ['a', 'b'])
  assert.equal((await broker.engine.deleteRecords(id, 0, 1)).kind, 'deleted')
  door.open()
  for (let i = 0; i < 10; i++) {
    await broker.produce(id, ['c'])
    await broker.flushed(id)
  }
  await env.clock.sleep(600_000)
  assert.ok((await keysOf(store, `topics/orders.${id}/`)).some(key => key.endsWith('.checkpoint.parquet')))
})
