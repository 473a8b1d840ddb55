/** The store locks keys of the lane for two minutes, as MinIO does after the loss of a host. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { MovedError } from '../../../storage/backup/errors.ts'
import { LaneReader } from '../../../storage/backup/lanes.ts'
import { StorageEngine } from '../../../storage/engine/engine.ts'
import { decodeCluster, encodeCluster, skipsOf } from '../../../storage/journal/cluster-state.ts'
import { jsonFields } from '../../../storage/journal/json-fields.ts'
import { findBatches } from '../../../storage/lane/find-batches.ts'
import { bodyBytes } from '../../../storage/objects/keys.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import { laneSegmentKey } from '../../../storage/paths.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { offsetsOf, read } from '../partition/support.ts'
import { Door, TestBroker, engineOptions, keysOf } from './support.ts'

const LOCK_MS = 120_000

function scene(name, body) {
  test(name, () => {
    const env = new SimEnv(1)
    return env.run(setUp(env).then(body))
  })
}

/** Segment 0 has offset 0. */
async function setUp(env) {
  const store = new MemoryStore({ clock: env.clock })
  const faults = { isLocked: _key => false, gate: (_operation, _key) => undefined }
  const lockGate = async (_operation, key) => {
    await env.clock.sleep(5)
    if (!faults.isLocked(key) || env.nowMs > LOCK_MS) return
    await env.clock.sleep(10_000)
    throw new StoreError('timeout', 'no answer')
  }
  const options = { lane: { ...engineOptions.lane, inflightMax: 3 } }
  const start = (gate = lockGate) => TestBroker.start(env, store, { flushIntervalMs: 300_000, options, gate })
  const broker = await start((operation, key) => lockGate(operation, key).then(() => faults.gate(operation, key)))
  const topic = await broker.createTopic('orders')
  await broker.produce(topic, ['first'])
  const keyOf = seq => laneSegmentKey(1, broker.engine.incarnation, seq)
  const lock = (...seqs) => (faults.isLocked = key => seqs.map(keyOf).includes(key))
  /** Each record gets a segment of its own. */
  const produce = count =>
    Promise.all(Array.from({ length: count }, (_, i) => env.clock.sleep(50 * i).then(() => broker.produce(topic, ['record']))))
  const skips = () => skipsOf(broker.journal.state, broker.engine.lane)
  const recovered = async () => {
    const successor = await start()
    assert.deepEqual(successor.warnings, [])
    const log = successor.log(topic)
    let offsets = []
    while (offsets.length < log.highWatermark) offsets = offsets.concat(offsetsOf(await read(log, offsets.length)))
    return offsets
  }
  return { env, store, faults, broker, topic, keyOf, lock, produce, skips, recovered }
}

scene('producers and a successor go on while segments are locked', async ({ env, broker, lock, produce, skips, recovered }) => {
  lock(1, 3)
  assert.deepEqual(await produce(4), ['durable', 'durable', 'durable', 'durable'])
  assert.deepEqual(await recovered(), [0, 1, 2, 3, 4])
  assert.ok(env.nowMs < 18_000, `${env.nowMs} ms`)
  assert.deepEqual(skips(), [{ fromSeq: 1, toSeq: 5 }])
  const snapshot = JSON.parse(JSON.stringify(encodeCluster(broker.journal.state)))
  assert.deepEqual(skipsOf(decodeCluster(jsonFields(snapshot, 'snapshot')), broker.engine.lane), skips())
})

scene('a segment that is locked again is skipped again', async ({ lock, produce, skips, recovered }) => {
  lock(1, 3)
  await produce(2)
  assert.equal(skips().length, 2)
  assert.deepEqual(await recovered(), [0, 1, 2])
})

scene('skipped segments do not count if the broker dies before it has written them again', async s => {
  const door = new Door()
  s.faults.gate = (_, key) => (s.skips().length > 0 && key.startsWith('lanes/') ? door.pass() : undefined)
  s.lock(1)
  const outcomes = s.produce(2)
  await door.reached
  assert.deepEqual(await s.recovered(), [0])
  door.open()
  assert.ok(!(await outcomes).includes('durable'))
})

scene('nothing is acknowledged while the skip is being recorded, and a successor makes it void', async s => {
  const door = new Door()
  s.faults.gate = (operation, key) => (operation === 'putIfAbsent' && key.startsWith('meta/journal/') ? door.pass() : undefined)
  s.lock(1)
  const outcomes = s.produce(2)
  await door.reached
  await s.env.clock.sleep(LOCK_MS)
  assert.equal(s.broker.log(s.topic).highWatermark, 1)
  assert.deepEqual(await s.recovered(), [0, 1, 2])
  door.open()
  assert.ok(!(await outcomes).includes('durable'))
  assert.deepEqual(s.skips(), [])
})

scene('backups and repairs find each batch once, and skipped segments are deleted', async s => {
  const { env, store, broker, topic } = s
  const { journal, engine } = broker
  const open = () => LaneReader.open(store, env.clock, journal.state, async () => journal.state)
  const outdated = await open()
  s.lock(1)
  await s.produce(2)
  assert.throws(() => outdated.assertFollows(topic, journal.state), MovedError)
  const reader = await open()
  await reader.advance()
  const seqsOf = batches => batches.map(({ ref }) => ref.seq)
  assert.deepEqual(seqsOf(reader.shard(topic, topic, journal.state).partitions[0].batches), [0, 3, 4])

  const lanes = [{ lane: engine.lane, endSeq: engine.committedSeq, skips: s.skips() }]
  const [found] = (await findBatches(store, lanes, [{ shardId: topic, partition: 0, fromOffset: 0 }], String)).values()
  assert.deepEqual(seqsOf(found), [0, 3, 4])

  const beganMs = env.nowMs
  for (let i = 0; i < 3; i++) await s.produce(1).then(() => engine.checkpoint())
  assert.ok(env.nowMs - beganMs < 1000, 'checkpoints do not wait for the lock')
  assert.deepEqual(await keysOf(store, s.keyOf(2)), [s.keyOf(2)])
  await env.clock.sleep(LOCK_MS)
  assert.deepEqual(await keysOf(store, s.keyOf(2)), [])
})

const withoutSkip = {
  'in an outage': ({ faults }) => (faults.isLocked = () => true),
  'if only large writes hang': ({ env, store }) => {
    const putIfAbsent = store.putIfAbsent.bind(store)
    const timeOut = () => env.clock.sleep(10_000).then(() => ({ kind: 'unknown', cause: new StoreError('timeout', 'no answer') }))
    store.putIfAbsent = (key, body) => (Buffer.concat(body).length > 100 && env.nowMs < LOCK_MS ? timeOut() : putIfAbsent(key, body))
  },
  'if only some connections are dead': ({ faults, keyOf }) => {
    let dead = 4
    faults.isLocked = key => key === keyOf(1) && dead-- > 0
  },
}

for (const [when, prepare] of Object.entries(withoutSkip)) {
  scene(`no segment is skipped ${when}`, async s => {
    prepare(s)
    assert.deepEqual(await s.produce(2), ['durable', 'durable'])
    assert.ok(s.env.nowMs > 20_000 && s.broker.journal.state.incarnations.values().every(({ skips }) => skips === undefined))
  })
}

test('once a late segment is being tested, a read alone does not prove it, since a copy may have been interrupted', async () => {
  const env = new SimEnv(1)
  const store = new MemoryStore({ clock: env.clock })
  const story = async () => {
    const options = { lane: { ...engineOptions.lane, resendShare: 0.02 } }
    const broker = await TestBroker.start(env, store, { flushIntervalMs: 300_000, options, locksKeys: () => true })
    const topic = await broker.createTopic('orders')
    await broker.produce(topic, ['first'])
    const key = laneSegmentKey(1, broker.engine.incarnation, broker.engine.committedSeq)
    const [putIfAbsent, getRange] = [store.putIfAbsent.bind(store), store.getRange.bind(store)]
    // The write and its hedged copy hang. The first copy of the test leaves an object and fails, and the slow read then finds that.
    let writes = 0
    store.putIfAbsent = async (asked, body) => {
      if (asked !== key) return await putIfAbsent(asked, body)
      if (++writes <= 2) await env.clock.sleep(8000)
      const outcome = await putIfAbsent(asked, body)
      return writes > 2 && env.nowMs < 8000 ? { kind: 'unknown', cause: new StoreError('unavailable', 'status 502') } : outcome
    }
    store.getRange = (...args) => env.clock.sleep(2000).then(() => getRange(...args))
    assert.equal(await broker.produce(topic, ['second']), 'durable')
    assert.ok(writes > 2 && env.nowMs > 8000, `${writes} writes, ${env.nowMs} ms`)
  }
  await env.run(story())
})

/** A lone broker on a store that locks keys. `delayOf` returns how long a request is held on its way. */
function lateScene(name, body, settings = {}) {
  test(name, async () => {
    const env = new SimEnv(1)
    const store = new MemoryStore({ clock: env.clock })
    const faults = { delayOf: (_operation, _key) => 0 }
    const gate = (operation, key) => env.clock.sleep(5 + faults.delayOf(operation, key))
    const options = { lane: { ...engineOptions.lane, resendShare: 0.02, segmentBytesMax: 2_000_000, bufferBytesMax: 10_000_000 } }
    const story = async () => {
      const broker = await TestBroker.start(env, store, { flushIntervalMs: 300_000, options, gate, locksKeys: () => true, ...settings })
      const topic = await broker.createTopic('orders')
      await broker.produce(topic, ['first'])
      const key = laneSegmentKey(1, broker.engine.incarnation, broker.engine.committedSeq)
      const produce = async () => {
        const beganMs = env.nowMs
        assert.equal(await broker.produce(topic, ['record']), 'durable')
        return env.nowMs - beganMs
      }
      await body({ env, store, faults, broker, key, produce })
    }
    await env.run(story())
  })
}

lateScene('a copy that creates a late segment acknowledges it, without a slow read', async ({ env, faults, broker, key, produce }) => {
  const endMs = env.nowMs + 2000
  faults.delayOf = (operation, asked) => (asked !== key ? 0 : operation !== 'putIfAbsent' ? 30_000 : env.nowMs < endMs ? 5000 : 0)
  assert.ok((await produce()) < 5000)
  assert.deepEqual(broker.warnings, [])
})

lateScene('a read proves a late segment if no copy has failed', async ({ env, store, faults, key, produce }) => {
  const putIfAbsent = store.putIfAbsent.bind(store)
  store.putIfAbsent = async (asked, body) => {
    const outcome = await putIfAbsent(asked, body)
    if (asked === key && outcome.kind === 'created') await env.clock.sleep(9000)
    return outcome
  }
  faults.delayOf = operation => (operation === 'getRange' ? 2000 : 0)
  assert.ok((await produce()) < 3500)
})

lateScene(
  'after a failed trial write, the next late segments get none',
  async ({ env, store, broker }) => {
    const topic = await broker.createTopic('large')
    const produce = async () => assert.equal(await broker.produce(topic, [randomBytes(400_000).toString('hex')]), 'durable')
    // These show that the uplink carries this size.
    for (let i = 0; i < 10; i++) await produce()
    const trials = []
    for (const name of ['put', 'putIfAbsent']) {
      const write = store[name].bind(store)
      store[name] = async (key, body) => {
        if (key.includes('trial')) trials.push(key)
        await env.clock.sleep(bodyBytes(body) > 600_000 ? 5000 : 0)
        return await write(key, body)
      }
    }
    await produce()
    const first = trials.length
    await produce()
    assert.ok(first > 0 && trials.length === first, `${first}, then ${trials.length}`)
  },
  { maxMessageBytes: 2_000_000 },
)

lateScene(
  'a short session does not hasten the skip of a broker without peers',
  async ({ env, faults, broker, key, produce }) => {
    const endMs = env.nowMs + 8500
    faults.delayOf = (_operation, asked) => (asked === key ? Math.max(0, endMs - env.nowMs) : 0)
    await produce()
    assert.deepEqual(skipsOf(broker.journal.state, broker.engine.lane), [])
  },
  { start: deps => StorageEngine.start({ ...deps, registration: { endpoints: [], session: { intervalMs: 1000, timeoutMs: 6000 } } }, {}) },
)
