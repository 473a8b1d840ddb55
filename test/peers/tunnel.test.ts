/** Connections through the store. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { PassThrough } from 'node:stream'
import type { Duplex } from 'node:stream'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { Tunnel } from '../../src/peers/tunnel.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { FaultyStore } from '../support/faulty-store.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import { laneMessageKey } from '../../storage/paths.ts'
import { eventually } from '../support/broker.ts'
import { SimulatedEnv } from '../support/env.ts'

/** The two ends of an open tunnel, whose listeners echo. */
function open(t: TestContext) {
  const store = new FaultyStore(new MemoryStore(), realEnv)
  const lanes = [1, 2].map(id => ({ brokerId: id, incarnation: id }))
  const failures: unknown[] = []
  const shared = {
    store,
    clock: realEnv.clock,
    connectHere: () => new PassThrough(),
    failed: (error: unknown) => void failures.push(error),
  }
  const [a, b] = lanes.map((own, i) => new Tunnel({ ...shared, own, peer: lanes[1 - i] }))
  for (const end of [a, b]) {
    end.setOpen(true)
    t.after(() => end.end())
  }
  return { store, a, b, failures }
}

async function echoes(connection: Duplex, size: number): Promise<void> {
  const [sent, got] = [randomBytes(size), [] as Buffer[]]
  connection.on('data', chunk => got.push(chunk))
  for (let at = 0; at < size; at += 100_001) connection.write(sent.subarray(at, at + 100_001))
  await eventually('the echo', () => got.reduce((sum, { length }) => sum + length, 0) >= size)
  assert.ok(Buffer.concat(got).equals(sent))
}

test('connections of both ends carry their bytes in order through an outage of the store, and leave no object', async t => {
  const { store, a, b, failures } = open(t)
  store.rules = [{ failBefore: 1 }]
  const all = Promise.all([echoes(a.connect(), 1), echoes(a.connect(), 5_000_000), echoes(b.connect(), 200_000)])
  await eventually('failures', () => failures.length >= 4)
  store.rules = []
  await all
  await eventually('an empty store', async () => (await store.list('')).length === 0)
})

test('a connection ends if the other end has closed the tunnel meanwhile, and new ones work', async t => {
  const { a, b } = open(t)
  const connection = a.connect()
  await echoes(connection, 10)
  b.setOpen(false)
  connection.write('late')
  b.setOpen(true)
  await once(connection, 'close')
  await echoes(a.connect(), 10)
})

test('damaged messages are reported, and end the connections', async t => {
  const { store, a, b, failures } = open(t)
  b.end()
  const connection = a.connect()
  const { random } = new SimulatedEnv(1)
  for (let number = 0; number < 200; number++) {
    const frames = Uint8Array.from({ length: 40 * random() }, () => (random() < 0.8 ? 0 : 256 * random() ** 8))
    await store.put(laneMessageKey(2, 2, 1, number), [frames])
  }
  await eventually('the last message', async () => (await store.head(laneMessageKey(2, 2, 1, 199))) === null)
  assert.deepEqual([...new Set(failures.map(String))], ['Error: a message is damaged'])
  assert.ok(connection.destroyed)
})
