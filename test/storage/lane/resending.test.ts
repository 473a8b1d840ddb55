/** Second copies of slow writes to the lane, in virtual time. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fenceLane } from '../../../storage/lane/fence.ts'
import { LaneWriter } from '../../../storage/lane/lane-writer.ts'
import { scanSegments } from '../../../storage/lane/scan.ts'
import { Resender } from '../../../storage/log/resender.ts'
import { FaultyStore } from '../../support/faulty-store.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import type { PutOutcome } from '../../../storage/objects/object-store.ts'
import { SimulatedEnv } from '../../support/env.ts'

const body = [new Uint8Array(100)]

/** `answer` gets the number of the request, and a function that performs it. */
function storeWith(answer: (request: number, write: () => Promise<PutOutcome>) => Promise<PutOutcome>) {
  const store = Object.assign(new MemoryStore(), { signals: [] as (AbortSignal | undefined)[] })
  const putIfAbsent = store.putIfAbsent.bind(store)
  store.putIfAbsent = (key, chunks, signal?: AbortSignal) => answer(store.signals.push(signal), () => putIfAbsent(key, chunks))
  return store
}

async function timesOf(share: number, latencyMs: (env: SimulatedEnv, request: number) => number) {
  const env = new SimulatedEnv(1)
  const store = storeWith((request, write) => env.clock.sleep(latencyMs(env, request)).then(write))
  const resender = new Resender(env.clock, share)
  const times: number[] = []
  const story = async (): Promise<void> => {
    for (let i = 0; i < 2000; i++) {
      const startedMs = env.clock.monotonic()
      await (share === 0 ? store.putIfAbsent(`k${i}`, body) : resender.putIfAbsent(store, `k${i}`, body))
      times.push(env.clock.monotonic() - startedMs)
    }
  }
  await env.run(story())
  return { p99Ms: times.toSorted((a, b) => a - b)[1980]!, copies: store.signals.length - times.length }
}

test('a long tail is cut, with at most the given share of copies, also while the store gets ever slower', async () => {
  const tail = (env: SimulatedEnv): number => (env.random() < 0.04 ? 400 : 20 + 20 * env.random())
  assert.equal((await timesOf(0, tail)).p99Ms, 400)
  const { p99Ms, copies } = await timesOf(0.1, tail)
  assert.ok(p99Ms < 100 && copies <= 203, `${p99Ms} ms, ${copies} copies`)
  assert.ok((await timesOf(0.1, (_, request) => request)).copies <= 203)
  assert.equal((await timesOf(0.1, env => 10 * env.random())).copies, 0, 'a fast store')
})

test('a write without an answer is repeated after a second, and given up then', async () => {
  for (const hasLanded of [false, true]) {
    const env = new SimulatedEnv(1)
    const store = storeWith(async (request, write) => {
      if (request === 1 && hasLanded) await write()
      return request === 1 ? new Promise(() => {}) : write()
    })
    const outcome = await env.run(new Resender(env.clock, 0.1).putIfAbsent(store, 'k', body))
    assert.deepEqual([outcome.kind, store.signals[0]!.aborted], [hasLanded ? 'exists' : 'created', true])
    assert.ok(env.clock.monotonic() < 1100)
  }
})

test('a copy that conflicts with the first one waits for it', async () => {
  const env = new SimulatedEnv(1)
  const store = storeWith(async (request, write) => (request === 1 ? env.clock.sleep(1200).then(write) : { kind: 'unknown', cause: 409 }))
  assert.deepEqual(await env.run(new Resender(env.clock, 0.1).putIfAbsent(store, 'k', body)), { kind: 'created' })
})

test('no copy follows an abort, after which the body may be released', async () => {
  const env = new SimulatedEnv(1)
  const store = storeWith((_, write) => env.clock.sleep(5000).then(write))
  const abort = new AbortController()
  const writing = new Resender(env.clock, 0.1).putIfAbsent(store, 'k', body, abort.signal)
  abort.abort()
  await env.run(writing)
  assert.equal(store.signals.length, 1)
})

test('a successor finds every durable entry, and the same end of the lane after late copies have landed', async () => {
  for (let seed = 0; seed < 5; seed++) {
    const env = new SimulatedEnv(seed)
    const inner = new MemoryStore()
    const faulty = new FaultyStore(inner, env, [{ loseReply: 0.03, landLate: 0.03, delayMs: [1, 20] }])
    const store = storeWith(() => assert.fail())
    store.getRange = faulty.getRange.bind(faulty)
    const keys: string[] = []
    store.putIfAbsent = async (key, chunks) => {
      keys.push(key)
      await env.clock.sleep(env.random() < 0.08 ? 60_000 * env.random() : 10)
      return faulty.putIfAbsent(key, chunks)
    }
    const lane = { brokerId: 0, incarnation: 1 }
    const options = { lingerMs: 2, inflightMax: 4, segmentBytesMax: 1000, bufferBytesMax: 1e6, resendShare: 0.5 }
    const writer = new LaneWriter({ store, env, lane, firstSeq: 0, options })
    let durable = 0
    const produce = async (): Promise<void> => {
      for (let i = 0; i < 300; i++) {
        const place = { shardId: 'A'.repeat(22), partition: 0, baseOffset: i, lastOffset: i, recordCount: 1 }
        const header = { maxTimestamp: 0, producerId: -1, producerEpoch: -1, baseSequence: -1, leaderEpoch: 0, attributes: 0, crc: 0 }
        writer.append({ ...place, ...header, bytes: body[0]!, durable: () => assert.equal(durable++, i), failed() {} })
        await env.clock.sleep(20)
      }
    }
    const succeed = async (): Promise<number> => {
      await env.clock.sleep(3000 + 2000 * env.random())
      return (await fenceLane(inner, env, lane, 0, 2)).fenceSeq
    }
    const [toSeq] = await env.run(Promise.all([succeed(), produce()]))
    await env.run(writer.close().then(() => env.clock.sleep(120_000)))
    assert.equal((await env.run(fenceLane(inner, env, lane, 0, 3))).fenceSeq, toSeq)
    const segments = await env.run(Array.fromAsync(scanSegments(inner, lane, 0, { toSeq })))
    assert.deepEqual([segments.length, writer.state], [writer.committedSeq, 'fenced'], `seed ${seed}`)
    assert.ok(durable > 0 && keys.length > new Set(keys).size)
  }
})

test('a write whose answer is late is proved by a read, and a read that finds other bytes or fails proves nothing', async () => {
  const reads = { mine: async () => true, foreign: async () => false, failing: () => Promise.reject(new Error('no answer')) }
  for (const [name, isThere] of Object.entries(reads)) {
    const env = new SimulatedEnv(1)
    const store = storeWith(request => env.clock.sleep(request === 1 ? 9000 : 500).then(() => ({ kind: 'exists' })))
    const { kind } = await env.run(new Resender(env.clock, 0.1).putIfAbsent(store, 'k', body, undefined, isThere))
    assert.deepEqual([kind, env.clock.monotonic() < 1100], name === 'mine' ? ['created', true] : ['exists', false], name)
  }
})
