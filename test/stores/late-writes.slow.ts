/**
 * The timers for a late write (docs/internals/FAILURES.md), all together: an engine with the default lane, on the layers that a broker
 * builds, over real connections to a mock of S3, in virtual time. Each test has a fault that the other timers alone do not overcome.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { credentials } from '../../scripts/s3-bucket.ts'
import { loadConfig } from '../../src/config/load.ts'
import { Metrics } from '../../src/metrics/metrics.ts'
import { engineOptions } from '../../src/wiring/engine-options.ts'
import { openStoreStack } from '../../src/wiring/open-store-stack.ts'
import { skipsOf } from '../../storage/journal/cluster-state.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import { SimEnv } from '../simulation/sim-env.ts'
import { TestBroker } from '../storage/engine/support.ts'
import { offsetsOf, read } from '../storage/partition/support.ts'
import { startS3Mock } from './mocks/s3.ts'
import { watchTraffic } from './mocks/traffic.ts'

const MIB = 1024 * 1024
const LATENCY_MS = 20
const forever = new Promise(() => {})
const isSegmentWrite = ({ method, path }) => method === 'PUT' && /\/lanes\/.*\d\/\d{20}$/.test(path)

/** `fault.hold` may hold each request up. Afterwards, a successor must find every record that was acknowledged. */
function scene(name, body, { skips = 0, isMinio = false, cacheBytes = 64 * MIB } = {}) {
  test(name, { timeout: 300_000 }, async t => {
    const server = await startS3Mock()
    // As behind nginx, which replaces the header Server.
    if (isMinio) server.ownHeaders = { ...server.ownHeaders, 'x-amz-id-2': 'ab'.repeat(32) }
    const env = new SimEnv(1, watchTraffic(t, server))
    const { config } = loadConfig({ flags: { '--store': 's3://bayou' }, environment: {} })
    const bucket = await openStore(config.store, env, { s3: { endpoint: server.endpoint, credentials, region: 'us-east-1' } })
    t.after(() => bucket.close().then(() => server.close()))
    const { store, budget, locksKeys } = openStoreStack({ config, env, metrics: new Metrics(), store: bucket })
    const { lane, checkpointIntervalMs, journalPollMs } = engineOptions(config, budget)
    const options = { lane, checkpointIntervalMs, journalPollMs, flushedKeptMs: undefined, cacheBytes }
    const start = () =>
      TestBroker.start(env, store, { options, locksKeys, flushIntervalMs: 5000, flushBytes: 64 * MIB, maxMessageBytes: MIB })
    const fault = { hold: (_call, _socket) => undefined }
    server.delay = (call, socket) => env.clock.sleep(LATENCY_MS).then(() => fault.hold(call, socket))

    const story = async () => {
      const broker = await start()
      const topic = await broker.createTopic('orders')
      /** Resolves to the milliseconds until the record is acknowledged. */
      const produce = async (text = 'record') => {
        const beganMs = env.nowMs
        assert.equal(await broker.produce(topic, [text]), 'durable')
        return env.nowMs - beganMs
      }
      const assertWithin = (ms, limitMs) => {
        t.diagnostic(`${Math.round(ms)} ms`)
        assert.ok(ms < limitMs, `it took ${Math.round(ms)} ms`)
      }
      await produce()
      await body({ env, server, store, fault, broker, topic, produce, assertWithin })
      assert.equal(skipsOf(broker.journal.state, broker.engine.lane).length, skips)
      fault.hold = () => undefined
      const acknowledged = broker.log(topic).highWatermark
      const successor = await start()
      assert.deepEqual([successor.log(topic).highWatermark, successor.warnings], [acknowledged, []])
    }
    await env.run(story(), 400_000)
  })
}

scene('one write is slow: its producer waits for a second', async ({ env, fault, produce, assertWithin }) => {
  let writes = 0
  fault.hold = call => isSegmentWrite(call) && writes++ === 0 && env.clock.sleep(8000)
  assertWithin(await produce(), 1500)
})

scene('a gateway forgets its connections: producers wait for two seconds', async ({ server, store, fault, produce, assertWithin }) => {
  // Concurrent reads leave idle connections, so a copy of the write takes a dead one too.
  await Promise.all(['a', 'b', 'c', 'd'].map(key => store.get(key)))
  const forgotten = new Set(server.sockets)
  fault.hold = (_, socket) => forgotten.has(socket) && forever
  assertWithin(await produce(), 3000)
})

scene('the store loses all requests for five seconds: producers go on', async ({ env, fault, produce, assertWithin }) => {
  const endMs = env.nowMs + 5000
  fault.hold = () => env.nowMs < endMs && forever
  assertWithin(await produce(), 15_000)
})

for (const isMinio of [true, false])
  scene(
    `a key is locked for two minutes: producers do not wait for it${isMinio ? '' : ', also if a proxy hides MinIO'}`,
    async ({ env, fault, produce, assertWithin }) => {
      const unlocked = env.clock.sleep(120_000)
      let locked
      fault.hold = call => {
        if (isSegmentWrite(call)) locked ??= call.path
        return call.path === locked && unlocked
      }
      assertWithin(await produce(), isMinio ? 10_000 : 20_000)
    },
    { skips: 1, isMinio },
  )

scene('a host that shuts down answers 499: the write is repeated at once', async ({ server, produce, assertWithin }) => {
  let writes = 0
  const error = '<Error><Code>ClientDisconnected</Code></Error>'
  server.rule = call => (isSegmentWrite(call) && writes++ < 3 ? [499, error] : undefined)
  assertWithin(await produce(), 500)
})

const onMinio = { isMinio: true }

scene(
  'a host of MinIO hangs: a read that takes 30 s succeeds',
  async ({ env, store, fault, assertWithin }) => {
    await store.put('object', [Buffer.from('content')])
    fault.hold = ({ path }) => path.endsWith('/object') && env.clock.sleep(30_000)
    const beganMs = env.nowMs
    assert.equal(String(Buffer.from(await store.get('object'))), 'content')
    assertWithin(env.nowMs - beganMs, 31_000)
  },
  onMinio,
)

scene('on another store, a read that hangs is tried four times, and gets no extra time', async ({ env, store, fault, assertWithin }) => {
  let reads = 0
  fault.hold = ({ path }) => path.endsWith('/object') && ++reads && forever
  const beganMs = env.nowMs
  await assert.rejects(store.get('object'), { kind: 'timeout' })
  assertWithin(env.nowMs - beganMs, 45_000)
  assert.equal(reads, 4)
})

scene(
  'a read is lost twice: it is repeated as soon as after a timeout',
  async ({ env, store, fault, assertWithin }) => {
    let reads = 0
    fault.hold = ({ path }) => path.endsWith('/object') && reads++ < 2 && forever
    const beganMs = env.nowMs
    assert.equal(await store.get('object'), null)
    assertWithin(env.nowMs - beganMs, 21_000)
  },
  onMinio,
)

scene(
  'the store answers nothing: reads get no extra time',
  async ({ env, store, fault, assertWithin }) => {
    const endMs = env.nowMs + 50_000
    fault.hold = () => env.nowMs < endMs && forever
    await assert.rejects(store.get('object'), { kind: 'timeout' })
    assertWithin(env.nowMs - (endMs - 50_000), 45_000)
    await env.clock.sleep(30_000)
  },
  onMinio,
)

/** Shares its rate evenly among the uploads. Their bytes wait in buffers, so the sender sees no progress and cannot take them back. */
function lineOf({ clock }, bytesPerMs) {
  let running = 0
  return async ({ body }) => {
    running++
    for (let left = body.length; left > 0; left -= (200 * bytesPerMs) / running)
      await clock.sleep(Math.min(200, (left * running) / bytesPerMs))
    running--
  }
}

/** A record has it as its key and as its value. */
const largeText = 'x'.repeat(50_000)

scene('the uplink is narrow: a write that takes longer than the timeout ends', async ({ env, fault, produce, assertWithin }) => {
  fault.hold = lineOf(env, 100)
  const waits = await Promise.all(Array.from({ length: 15 }, () => produce(largeText)))
  assertWithin(Math.max(...waits), 180_000)
})

scene('the uplink is narrow and flooded: producers get answers in time', async ({ env, fault, broker, produce, assertWithin }) => {
  fault.hold = lineOf(env, 300)
  const floodUntil = async ms => {
    const waits = []
    for (; env.nowMs < ms; await env.clock.sleep(200)) while (broker.engine.hasRoom) waits.push(produce(largeText))
    return waits
  }
  await floodUntil(150_000)
  const waits = await Promise.all(await floodUntil(240_000))
  assert.ok(waits.length > 50, `${waits.length} batches`)
  // The request timeout of Kafka's clients.
  assertWithin(Math.max(...waits), 30_000)
})

scene(
  'a host of MinIO vanishes: consumers can read the table again',
  async ({ env, fault, broker, topic, produce, assertWithin }) => {
    let isProducing = true
    const producer = (async () => {
      while (isProducing) await env.clock.sleep(2000).then(() => produce())
    })()
    // From now on, the broker deletes flushed segments.
    await env.clock.sleep(75_000)
    // Reads and deletions wait 10 s for the host. MinIO leaves it out once a deletion has waited that long without being cancelled.
    let isLeftOut = false
    fault.hold = async ({ method }, socket) => {
      if (isLeftOut || method === 'PUT') return
      await env.clock.sleep(10_000)
      isLeftOut ||= method === 'POST' && !socket.destroyed
    }
    const beganMs = env.nowMs
    while (offsetsOf(await read(broker.log(topic), 0))[0] !== 0 && env.nowMs - beganMs < 120_000) await env.clock.sleep(500)
    while (!isLeftOut && env.nowMs - beganMs < 120_000) await env.clock.sleep(500)
    assertWithin(env.nowMs - beganMs, 30_000)
    isProducing = false
    await producer
  },
  { cacheBytes: 0 },
)
