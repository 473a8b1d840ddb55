/** A topic is a table from its creation on, even if the store fails or another program uses its folder. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { DeltaTable } from '../../../storage/delta/table.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { TestBroker, keysOf } from './support.ts'
import type { Gate } from './support.ts'

const simulated = (name: string, body: (env: SimEnv, store: MemoryStore) => Promise<void>): void => {
  test(name, () => {
    const env = new SimEnv(1)
    return env.run(body(env, new MemoryStore({ clock: env.clock })))
  })
}

function tableAt(env: SimEnv, store: MemoryStore, location: string): DeltaTable {
  return new DeltaTable(store, env, location, { checkpoints: new InlineCheckpointEngine() })
}

simulated('a topic is a table before its first record', async (env, store) => {
  const broker = await TestBroker.start(env, store)
  const topic = await broker.createTopic('orders')
  await broker.engine.tableCreated(topic, 1000)
  const table = await tableAt(env, store, 'topics/orders').load()
  assert.equal(table.version, 0)
  assert.equal(table.metadata.configuration['bayou.topic.id'], topic)
})

simulated('a store that fails delays the table, and does not lose it', async (env, store) => {
  let failures = 0
  const gate: Gate = (operation, key) => {
    if (operation === 'putIfAbsent' && key.startsWith('topics/') && failures++ < 5) throw new StoreError('denied', 'no')
  }
  const broker = await TestBroker.start(env, store, { gate })
  const topic = await broker.createTopic('orders')
  await broker.engine.tableCreated(topic, 60_000)
  assert.equal(failures, 6)
  assert.equal((await tableAt(env, store, 'topics/orders').load()).version, 0)
})

simulated('a process that dies before the table was created leaves that to the next one', async (env, store) => {
  const gate: Gate = (operation, key) => {
    if (operation === 'putIfAbsent' && key.startsWith('topics/')) throw new StoreError('unavailable', 'no')
  }
  const first = await TestBroker.start(env, store, { gate })
  await first.createTopic('orders')
  await first.createTopic('invoices')
  await env.clock.sleep(1000)
  assert.deepEqual(await keysOf(store, 'topics/'), [])
  await TestBroker.start(env, store)
  await env.clock.sleep(1000)
  assert.deepEqual(await keysOf(store, 'topics/'), [
    'topics/invoices/_delta_log/00000000000000000000.json',
    'topics/orders/_delta_log/00000000000000000000.json',
  ])
})

simulated('a thousand topics are tables within seconds, and do not fill the connections to the store', async (env, store) => {
  let running = 0
  let most = 0
  const gate: Gate = async (_operation, key) => {
    if (!key.startsWith('topics/')) return
    most = Math.max(most, ++running)
    await env.clock.sleep(50)
    running--
  }
  const broker = await TestBroker.start(env, store, { gate })
  const topics = await Promise.all(Array.from({ length: 1000 }, (_, i) => broker.createTopic(`t${i}`)))
  const startedMs = env.clock.monotonic()
  await Promise.all(topics.map(topic => broker.engine.tableCreated(topic, 60_000)))
  assert.ok(env.clock.monotonic() - startedMs < 10_000, `${env.clock.monotonic() - startedMs} ms`)
  assert.ok(most <= 32, String(most))
  assert.equal((await keysOf(store, 'topics/')).length, 1000)
})

simulated('somebody who writes a table to the place of a topic first does not block the topic', async (env, store) => {
  const theirs = tableAt(env, store, 'topics/orders')
  await theirs.create({ topicId: 'AAAAAAAAAAAAAAAAAAAAAQ' }, 'their commit')
  const before = await keysOf(store, 'topics/orders/')
  const broker = await TestBroker.start(env, store)
  const topic = await broker.createTopic('orders')
  await broker.produce(topic, ['a'])
  await broker.flushed(topic)
  const { location } = broker.engine.shard(topic)!.record
  assert.equal(location, `topics/orders.${topic}`)
  assert.equal((await tableAt(env, store, location).load()).version, 1)
  assert.deepEqual(await keysOf(store, 'topics/orders/'), before, 'theirs is as it was')
  assert.deepEqual(broker.warnings, ['another program uses the folder that is named after a topic; the table of the topic is elsewhere'])

  // The journal knows the place.
  const next = await TestBroker.start(env, store)
  assert.equal(next.engine.shard(topic)!.table.location, location)
  await next.produce(topic, ['b'])
  await next.flushed(topic)
  assert.equal((await tableAt(env, store, location).load()).version, 2)
  await next.deleteTopic(topic)
  await env.clock.sleep(200_000)
  assert.deepEqual(await keysOf(store, 'topics/'), before)
})

simulated('a place with files of somebody else is not vacant; one that the store says nothing about is', async (env, store) => {
  await store.put('topics/taken/notes.txt', [new Uint8Array(1)])
  let trouble: 'none' | 'error' | 'silence' = 'none'
  const gate: Gate = async operation => {
    if (operation === 'list' && trouble === 'error') throw new StoreError('unavailable', 'no')
    if (operation === 'list' && trouble === 'silence') await env.clock.sleep(100_000)
  }
  const { engine } = await TestBroker.start(env, store, { gate })
  assert.equal(await engine.isVacant('topics/taken'), false)
  assert.equal(await engine.isVacant('topics/take'), true)
  for (trouble of ['error', 'silence'] as const) assert.equal(await engine.isVacant('topics/taken'), true, trouble)
  assert.ok(env.clock.monotonic() < 5000)
})

simulated('the store says where the table of a topic is that was made again', async (env, store) => {
  const places = async (): Promise<unknown> => JSON.parse(Buffer.from((await store.get('meta/tables')) ?? Buffer.from('null')).toString())
  const broker = await TestBroker.start(env, store)
  const first = await broker.createTopic('orders')
  await env.clock.sleep(1000)
  assert.equal(await places(), null, 'it is where its name says')
  await broker.deleteTopic(first)
  const second = await broker.createTopic('orders')
  await env.clock.sleep(1000)
  assert.deepEqual(await places(), { v: 1, tables: { orders: `topics/orders.${second}` } })
  await broker.deleteTopic(second)
  await env.clock.sleep(1000)
  assert.deepEqual(await places(), { v: 1, tables: {} })
})
