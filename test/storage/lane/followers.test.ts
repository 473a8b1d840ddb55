import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LaneWriter } from '../../../storage/lane/lane-writer.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { lane, laneOptions, TestEntry } from './support.ts'

const PUT_MS = 10

/** A lane with a linger of 5 ms. `send` calls back with the milliseconds until the batch is durable. */
function open() {
  const env = new SimEnv(1)
  const store = new MemoryStore()
  const put = store.putIfAbsent.bind(store)
  store.putIfAbsent = (key, body) => env.clock.sleep(PUT_MS).then(() => put(key, body))
  const segments: number[] = []
  const writer = new LaneWriter({
    store,
    env,
    lane,
    firstSeq: 0,
    options: { ...laneOptions, segmentBytesMax: 8 << 20 },
    observer: { segmentWritten: (_, batches) => segments.push(batches), segmentRetried: () => assert.fail() },
  })
  let offset = 0
  const send = (done: (ms: number) => void, payloadBytes = 39): void => {
    const sentMs = env.nowMs
    writer.append(new TestEntry(offset++, { payloadBytes, told: () => done(env.nowMs - sentMs) }))
  }
  return { env, segments, send }
}

/** Keeps five batches in flight for a second, and needs half a millisecond for each. Returns the batches of each segment. */
async function fiveInFlight(payloadBytes: number): Promise<number[]> {
  const { env, segments, send } = open()
  let freeMs = 0
  const next = (): void => {
    freeMs = Math.max(freeMs, env.nowMs) + 0.5
    if (freeMs < 1000) env.clock.schedule(freeMs - env.nowMs, () => send(next, payloadBytes))
  }
  for (let i = 0; i < 5; i++) next()
  await env.pass(1000)
  return segments
}

test('the five requests that a producer keeps in flight share a PUT', async () => {
  const segments = await fiveInFlight(16_000)
  assert.deepEqual(new Set(segments.slice(10)), new Set([5]))
})

test('large batches do not wait for each other', async () => {
  assert.ok((await fiveInFlight(300_000)).every(batches => batches < 5))
})

test('one batch after the other never waits', async () => {
  const { env, send } = open()
  const times: number[] = []
  const next = (): void => send(ms => times.push(ms) < 50 && next())
  next()
  await env.pass(1000)
  assert.deepEqual(times, Array(50).fill(PUT_MS))
})

test('if fewer batches follow, the wait is short and becomes rare', async () => {
  const { env, send } = open()
  const times: number[] = []
  // As a transaction of one record: two entries follow three, and three follow two.
  const next = (): void => {
    for (let i = times.length % 2; i < 2; i++) send(() => undefined)
    send(ms => times.push(ms) < 1000 && next())
  }
  next()
  await env.pass(20_000)
  assert.equal(times.length, 1000)
  assert.equal(Math.max(...times), PUT_MS + 5)
  assert.ok(times.slice(500).filter(ms => ms > PUT_MS).length <= 5)
})
