/** Three brokers on a store that locks keys as MinIO does: a lock that a failed host has left, and slowness that only looks like one. */
import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { Renewals } from '../../../storage/cluster/renewals.ts'
import { AddressTakenError } from '../../../storage/cluster/own-address.ts'
import { confirmSameStore } from '../../../storage/cluster/same-store.ts'
import { skipsOf } from '../../../storage/journal/cluster-state.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import { heartbeatKey, journalKey, laneSegmentKey, spareHeartbeatKeys } from '../../../storage/paths.ts'
import { keysOf } from '../engine/support.ts'
import { Members, away, session } from './support.ts'

const LOCK_MS = 120_000
const isWrite = operation => operation.startsWith('put') || operation === 'delete'

/** Every release reports a write that takes more than half of the session timeout. */
const isNewWarning = message => !message.startsWith('this broker cannot write its lane')

function scenario(name, body, options = {}) {
  test(name, () => {
    const cluster = new Members(1, true)
    return cluster.env.run(setUp(cluster, options).then(body))
  })
}

async function setUp(cluster, options) {
  for (const id of [0, 1, 2]) await cluster.add(id, options)
  await cluster.pass(10_000)
  const { nodes } = cluster
  const topic = await nodes[0].createTopic()
  await cluster.produce([topic])
  const leader = cluster.leaderOf(topic)
  const { engine, journal } = leader.broker
  const now = () => cluster.env.clock.monotonic()
  const gateAll = gate => nodes.forEach(node => (node.gate = gate))
  /** Writes of the keys time out, and every request takes `latencyMs` longer. */
  const lock = (keys, latencyMs = 0, timeoutMs = 10_000) => {
    const endMs = now() + LOCK_MS
    gateAll(async (operation, key) => {
      await cluster.pass(latencyMs)
      if (!isWrite(operation) || !keys.includes(key) || now() > endMs) return
      await cluster.pass(timeoutMs)
      throw new StoreError('timeout', 'no answer')
    })
  }
  const nextSegment = () => laneSegmentKey(engine.lane.brokerId, engine.incarnation, engine.committedSeq)
  const skips = () => skipsOf(journal.state, engine.lane).length
  const warnings = () => nodes.flatMap(({ broker }) => broker.warnings)
  const assertNoFailover = async () => assert.deepEqual([await cluster.liveIds(), cluster.leaderOf(topic) === leader], [[0, 1, 2], true])
  return { cluster, nodes, topic, leader, engine, now, gateAll, lock, nextSegment, skips, warnings, assertNoFailover }
}

for (const hasHeartbeat of [false, true])
  for (const [latencyMs, limitMs] of [
    [0, 10_000],
    [500, 15_000],
    [1300, 21_000],
  ])
    scenario(
      `a locked segment ${hasHeartbeat ? 'and heartbeat ' : ''}cause a skip and no failover, at ${latencyMs} ms a request`,
      async s => {
        s.lock([s.nextSegment(), ...(hasHeartbeat ? [heartbeatKey(s.engine.incarnation)] : [])], latencyMs)
        const pauseMs = await s.cluster.produce([s.topic])
        assert.ok(pauseMs < limitMs, `${pauseMs} ms`)
        await s.cluster.pass(30_000)
        assert.deepEqual([s.skips(), s.leader.member.isCutOff], [1, false])
        await s.assertNoFailover()
      },
    )

for (const latencyMs of [0, 700])
  scenario(`the skip is recorded at least 3 s before a peer would fence the broker, at ${latencyMs} ms a request`, async s => {
    s.lock([s.nextSegment()], latencyMs)
    const { journal } = s.leader.broker
    let skipMs
    // The entry is held back at the moment at which it would have landed.
    const gate = s.leader.gate
    s.leader.gate = async (operation, key) => {
      await gate(operation, key)
      if (operation !== 'putIfAbsent' || key !== journalKey(journal.state.version + 1)) return
      skipMs ??= s.now()
      await s.cluster.pass(LOCK_MS)
    }
    void s.leader.broker.produce(s.topic, ['record'])
    await s.cluster.until(async () => (await s.cluster.liveIds()).length < 3)
    assert.ok(s.now() - skipMs > (latencyMs === 0 ? 7000 : 3000), `${s.now() - skipMs} ms`)
  })

scenario(
  'after a slow write, a locked segment is still skipped before a session of 5 s ends in a failover',
  async s => {
    s.leader.gate = operation => (operation === 'putIfAbsent' ? s.cluster.pass(1100) : undefined)
    await s.cluster.produce([s.topic])
    s.lock([s.nextSegment()])
    assert.ok((await s.cluster.produce([s.topic])) < 10_000)
    await s.assertNoFailover()
  },
  { session: { intervalMs: 1000, timeoutMs: 5000 } },
)

scenario('a broker that dies after a locked heartbeat is replaced in time, and its spare heartbeat is deleted', async s => {
  s.lock([heartbeatKey(s.engine.incarnation)])
  await s.cluster.pass(20_000)
  s.gateAll(null)
  await s.cluster.pass(15_000)
  const spare = () => keysOf(s.cluster.store, spareHeartbeatKeys(s.engine.incarnation)[0])
  assert.equal((await spare()).length, 1)
  s.leader.kill()
  assert.ok((await s.cluster.until(async () => (await s.cluster.liveIds()).length < 3)) < session.timeoutMs)
  await s.cluster.produce([s.topic])
  await s.cluster.until(async () => (await spare()).length === 0, 120_000)
})

scenario('hosts that end one after the other lock the heartbeat and two spare ones, and cause no failover', async s => {
  const keys = [heartbeatKey(s.engine.incarnation), ...spareHeartbeatKeys(s.engine.incarnation)]
  for (const count of [1, 2, 3]) {
    // A broker's store tries each write four times.
    s.lock(keys.slice(0, count), 0, 40_000)
    await s.cluster.pass(30_000)
  }
  await s.cluster.pass(60_000)
  await s.assertNoFailover()
})

scenario('a broker whose writes hang unless they are empty is replaced in time', async s => {
  const put = s.cluster.store.put.bind(s.cluster.store)
  const isOwn = key => key.startsWith(heartbeatKey(s.engine.incarnation))
  s.cluster.store.put = (key, body) => (isOwn(key) && body.length > 0 ? s.cluster.pass(LOCK_MS) : put(key, body))
  assert.ok((await s.cluster.until(async () => (await s.cluster.liveIds()).length < 3)) < session.timeoutMs + 1000)
})

scenario('spare heartbeats do not hide a broker that cannot write its lane', async s => {
  s.leader.gate = (operation, key) => (isWrite(operation) && !key.includes('.spare-') ? s.cluster.pass(LOCK_MS) : undefined)
  void s.leader.broker.produce(s.topic, ['record'])
  await s.cluster.until(async () => (await s.cluster.liveIds()).length < 3, 30_000)
})

for (const [how, list] of Object.entries({ fail: away, 'take 8 s': cluster => cluster.pass(8000) }))
  scenario(`while listings ${how}, no broker is cut off, and a dead one is replaced in time`, async s => {
    s.gateAll(operation => (operation === 'list' ? list(s.cluster) : undefined))
    await s.cluster.pass(20_000)
    assert.ok(s.nodes.every(({ member }) => !member.isCutOff))
    s.leader.kill()
    assert.ok((await s.cluster.until(async () => (await s.cluster.liveIds()).length < 3)) < session.timeoutMs)
  })

scenario('a store whose writes all take 2.5 s gets no trial writes or spare heartbeats', async s => {
  const keys = []
  s.gateAll((operation, key) => (operation.startsWith('put') ? (keys.push(key), s.cluster.pass(2400)) : undefined))
  await s.cluster.pass(10_000)
  keys.length = 0
  for (let i = 0; i < 10; i++) await s.cluster.produce([s.topic])
  assert.deepEqual(
    keys.filter(key => /spare|trial/.test(key)),
    [],
  )
})

scenario(
  'with a short heartbeat interval, requests that are lost for 3 s cause no failover',
  async s => {
    s.leader.gate = () => s.cluster.pass(10_000).then(away)
    await s.cluster.pass(3000)
    s.leader.gate = null
    await s.cluster.pass(30_000)
    await s.assertNoFailover()
  },
  { session: { intervalMs: 500, timeoutMs: 9000 } },
)

scenario('a broker whose heartbeat is locked still replaces a dead one', async s => {
  const others = s.nodes.filter(node => node !== s.leader)
  s.lock(others.map(({ broker }) => heartbeatKey(broker.engine.incarnation)))
  s.leader.kill()
  assert.ok((await s.cluster.produce([s.topic])) < 20_000)
})

scenario('a broker that can write nothing is replaced', async s => {
  s.leader.gate = operation => (isWrite(operation) ? s.cluster.pass(LOCK_MS) : undefined)
  assert.ok((await s.cluster.until(async () => (await s.cluster.liveIds()).length < 3)) < session.timeoutMs + 1000)
})

scenario('while reads take 30 s and block heartbeats, no broker is replaced, also after a new journal entry', async s => {
  const readers = new Map()
  s.gateAll(async (operation, key) => {
    if (isWrite(operation)) while (readers.get(key) > 0) await s.cluster.pass(250)
    if (!operation.startsWith('get') || (await s.cluster.store.head(key)) === null) return
    readers.set(key, (readers.get(key) ?? 0) + 1)
    await s.cluster.pass(30_000)
    readers.set(key, readers.get(key) - 1)
  })
  for (let second = 0; second < 200; second += 5) {
    if (second % 70 === 0) await s.leader.broker.journal.append(() => [{ type: 'bundle-assigned', bundle: s.topic }])
    assert.ok((await s.cluster.produce([s.topic])) < 1000)
    assert.equal(s.leader.member.isCutOff, false)
    await s.cluster.pass(5000)
  }
  await s.assertNoFailover()
})

scenario('while reads take 30 s, three brokers with locked segments do not wait for the entries of each other', async s => {
  const topics = await s.nodes[0].createTopics(6)
  await s.cluster.produce(topics)
  await s.cluster.pass(5000)
  const engines = s.nodes.map(({ broker }) => broker.engine)
  const offer = (to, entries) => engines.find(({ incarnation }) => incarnation === to).offers.receive(entries)
  // An offer is slower than a poll, and than the competing writes.
  for (const { offers } of engines) offers.send = (to, entries) => void s.cluster.pass(1500).then(() => offer(to, entries))
  const locked = engines.map(({ lane, committedSeq }) => laneSegmentKey(lane.brokerId, lane.incarnation, committedSeq))
  s.gateAll(async (operation, key) => {
    if (isWrite(operation) && locked.includes(key)) await s.cluster.pass(LOCK_MS)
    else if (operation.startsWith('get') && (await s.cluster.store.head(key)) !== null) await s.cluster.pass(30_000)
  })
  const pauseMs = await s.cluster.produce(topics)
  assert.ok(pauseMs < 15_000, `${pauseMs} ms`)
  const state = await s.cluster.state()
  assert.deepEqual(
    engines.map(({ lane }) => skipsOf(state, lane).length),
    [1, 1, 1],
  )
})

scenario('brokers without requests do not read the next key of the journal, and still follow its entries', async s => {
  const { journal } = s.leader.broker
  // The peers have yet to read the entry that created the topic.
  await s.cluster.pass(session.intervalMs)
  let reads = 0
  s.gateAll((operation, key) => void (reads += Number(operation !== 'list' && key === journalKey(journal.state.version + 1))))
  await s.cluster.pass(60_000)
  assert.equal(reads, 0)
  await journal.append(() => [{ type: 'bundle-assigned', bundle: s.topic }])
  await s.cluster.pass(session.intervalMs)
  assert.equal(new Set(s.nodes.map(({ broker }) => broker.journal.state.version)).size, 1)
})

scenario('a host that is cut off lists its own drive: no poll succeeds, and its broker notices', async s => {
  const { journal } = s.leader.broker
  s.leader.gate = async operation => {
    if (operation === 'list') return
    await s.cluster.pass(10_000)
    throw new StoreError('timeout', 'no answer')
  }
  await s.cluster.pass(500)
  const { polledMs } = journal
  await assert.rejects(journal.poll(), { kind: 'timeout' })
  assert.deepEqual([journal.polledMs, s.leader.member.isCutOff], [polledMs, true])
})

scenario('one write that holds its key for 8.5 s is not skipped', async s => {
  const [key, endMs] = [s.nextSegment(), s.now() + 8500]
  s.gateAll((_, asked) => (asked === key ? s.cluster.pass(Math.max(0, endMs - s.now())) : undefined))
  await s.cluster.produce([s.topic])
  await s.cluster.pass(10_000)
  assert.deepEqual([s.skips(), s.warnings().filter(isNewWarning)], [0, []])
})

for (const medianMs of [200, 600])
  scenario(`an overloaded store with a median of ${medianMs} ms and writes of up to 9 s causes no skip, failover or warning`, async s => {
    const { random } = s.cluster.env
    const freeMs = new Map()
    let outliers = 0
    s.gateAll(async (operation, key) => {
      // A slow write holds the lock on its key, so its copies wait too.
      const isOutlier = /^lanes\/\d+\/\d+\/\d+$/.test(key) && operation === 'putIfAbsent' && !freeMs.has(key) && random() < 0.1
      const ms = isOutlier ? 2000 + 7000 * random() : medianMs * 2 ** (2 * random() - 1)
      if (operation === 'putIfAbsent' && !freeMs.has(key)) freeMs.set(key, s.now() + ms)
      outliers += Number(isOutlier && ms > 7000)
      await s.cluster.pass(Math.max(ms, (freeMs.get(key) ?? 0) - s.now()))
    })
    while (outliers < 4) await s.cluster.produce([s.topic])
    assert.equal(s.skips(), 0)
    await s.assertNoFailover()
    assert.deepEqual(s.warnings().filter(isNewWarning), [])
  })

/** Runs a scenario once for each seed, and returns the results. */
async function withSeeds(count, body): Promise<number[]> {
  const results = []
  for (let seed = 1; seed <= count; seed++) {
    const cluster = new Members(seed, true)
    results.push(await cluster.env.run(setUp(cluster, {}).then(body)))
  }
  return results
}

const logNormal = (random, sigma) => Math.exp(sigma * Math.sqrt(-2 * Math.log(1 - random())) * Math.cos(2 * Math.PI * random()))

for (const [how, delayMs] of Object.entries({
  'take about 8 s': random => 8000 * logNormal(random, 0.7),
  'are mostly lost': random => (random() < 0.7 ? LOCK_MS : 0),
}))
  test(`spare heartbeats do not keep a broker whose writes ${how}`, async () => {
    const times = await withSeeds(200, s => {
      s.leader.gate = operation => (isWrite(operation) ? s.cluster.pass(delayMs(s.cluster.env.random)) : undefined)
      const endMs = s.now() + 20_000
      return s.cluster.until(async () => s.now() >= endMs || (await s.cluster.liveIds()).length < 3, LOCK_MS)
    })
    // Without any spare heartbeat, about two thirds of these brokers are replaced by then.
    assert.ok(times.filter(ms => ms < 19_000).length >= 110, times.map(Math.round).join(' '))
  })

test('trial writes do not overload a store that only just keeps up', async () => {
  const cutOff = await withSeeds(6, async s => {
    // All brokers have read the journal. With requests this slow, catching up on two entries takes longer than a session.
    await s.cluster.pass(5000)
    const freeMs = [s.now(), s.now()]
    // Two workers take the requests in order.
    s.gateAll(operation => {
      const worker = freeMs.indexOf(Math.min(...freeMs))
      const tookMs = (operation.startsWith('put') ? 450 : 150) * logNormal(s.cluster.env.random, 0.5)
      freeMs[worker] = Math.max(s.now(), freeMs[worker]) + tookMs
      return s.cluster.pass(freeMs[worker] - s.now())
    })
    for (const endMs = s.now() + 120_000; s.now() < endMs;) {
      await Promise.race([s.leader.broker.produce(s.topic, ['r']), s.cluster.pass(15_000)])
      if (s.nodes.some(({ member }) => member.isCutOff)) return true
    }
    return false
  })
  assert.deepEqual(cutOff, Array(6).fill(false))
})

scenario('a store whose writes take 1 to 6 s for all brokers gets few spare heartbeats', async s => {
  const keys = []
  s.gateAll((operation, key) => {
    if (operation === 'put') keys.push(key)
    return isWrite(operation) ? s.cluster.pass(2500 * logNormal(s.cluster.env.random, 0.5)) : undefined
  })
  await s.cluster.pass(200_000)
  const spares = keys.filter(key => key.includes('.spare-')).length
  assert.ok(spares < keys.length / 20, `${spares} of ${keys.length}`)
})

for (const hangMs of [3500, 25_000])
  scenario(`after all writes have hung for ${hangMs} ms, a locked heartbeat causes no failover`, async s => {
    const [key, endMs] = [heartbeatKey(s.engine.incarnation), s.now() + hangMs]
    s.gateAll((operation, asked) => (isWrite(operation) && (asked === key || s.now() < endMs) ? s.cluster.pass(LOCK_MS) : undefined))
    await s.cluster.pass(hangMs + 40_000)
    assert.equal(s.leader.member.isCutOff, false)
    await s.assertNoFailover()
  })

scenario('a broker with the address of one whose heartbeat is locked is refused in time', async s => {
  s.lock([heartbeatKey(s.engine.incarnation)])
  await s.cluster.pass(3000)
  const startedMs = s.now()
  await assert.rejects(s.cluster.add(7, { addressOf: s.leader }), AddressTakenError)
  assert.ok(s.now() - startedMs < session.timeoutMs, `${s.now() - startedMs} ms`)
})

scenario('the spare heartbeats of a dead broker do not keep its successor from its address', async s => {
  s.lock([heartbeatKey(s.engine.incarnation)])
  await s.cluster.pass(10_000)
  s.leader.kill()
  await s.cluster.add(7, { addressOf: s.leader })
  assert.ok((await s.cluster.liveIds()).includes(7))
})

scenario('a broker with another endpoint of the store does not wait for a locked heartbeat', async s => {
  s.lock([heartbeatKey(s.engine.incarnation)])
  await s.cluster.pass(3000)
  const { env, store } = s.cluster
  const { broker } = await s.cluster.add(7)
  const [journal, incarnation] = [broker.journal, broker.engine.incarnation]
  journal.state.incarnations.get(s.engine.incarnation).host = { store: 'another endpoint' }
  const told = []
  const observer = { info: message => told.push(message) }
  const startedMs = s.now()
  const context = { env, store, journal, incarnation, observer, options: { session }, locksKeys: () => true }
  await confirmSameStore(context, new AbortController().signal)
  assert.equal(told.length, 1)
  assert.ok(s.now() - startedMs < session.timeoutMs, `${s.now() - startedMs} ms`)
  assert.deepEqual(await s.cluster.liveIds(), [0, 1, 2, 7])
})

for (const waitMs of [8000, 40_000])
  scenario(`while all heartbeats wait for ${waitMs} ms and listings fail, no broker is replaced`, async s => {
    const endMs = s.now() + waitMs
    const keys = s.nodes.map(({ broker }) => heartbeatKey(broker.engine.incarnation))
    s.gateAll((operation, key) => {
      if (s.now() > endMs) return undefined
      return operation === 'list' ? away() : operation === 'put' && keys.includes(key) ? s.cluster.pass(endMs - s.now()) : undefined
    })
    await s.cluster.pass(waitMs + 30_000)
    await s.assertNoFailover()
  })

scenario('a broker that cannot write its lane is replaced while reads take longer than a heartbeat interval', async s => {
  const slowReads = async (operation, key) => {
    if (operation.startsWith('get') && (await s.cluster.store.head(key)) !== null) await s.cluster.pass(2200)
  }
  s.gateAll(slowReads)
  s.leader.gate = (operation, key) =>
    operation === 'putIfAbsent' && key.startsWith('lanes/') ? s.cluster.pass(10_000).then(away) : slowReads(operation, key)
  void s.leader.broker.produce(s.topic, ['record'])
  await s.cluster.until(async () => (await s.cluster.liveIds()).length < 3, 30_000)
})

scenario('a spare heartbeat that one listing has missed is no sign of life', async s => {
  const { env, store } = s.cluster
  const { incarnation } = s.engine
  for (const node of s.nodes) node.kill()
  await s.cluster.pass(3000)
  await store.put(spareHeartbeatKeys(incarnation)[0], [new Uint8Array(1)])
  mock.method(store, 'list', async () => [], { times: 1 })
  const renewals = new Renewals({ env, store, options: { session }, locksKeys: () => true }, new AbortController().signal)
  for (let i = 0; i < 4; i++) {
    assert.equal(await renewals.hasRenewed(incarnation), false)
    await s.cluster.pass(1000)
  }
})

scenario(
  'with a session of one second, listings that take as long cause no failover or warning',
  async s => {
    s.gateAll(operation => (operation === 'list' ? s.cluster.pass(950) : undefined))
    await s.cluster.pass(60_000)
    await s.assertNoFailover()
    assert.deepEqual(s.warnings(), [])
  },
  { session: { intervalMs: 300, timeoutMs: 1000 } },
)

scenario('blocked heartbeats that come free one after the other cause no failover, although listings fail', async s => {
  const endsMs = new Map(s.nodes.map(({ broker }, at) => [heartbeatKey(broker.engine.incarnation), s.now() + 30_000 + 1500 * at]))
  s.gateAll((operation, key) =>
    operation === 'list' ? away() : operation === 'put' ? s.cluster.pass(Math.max(0, (endsMs.get(key) ?? 0) - s.now())) : undefined,
  )
  await s.cluster.pass(60_000)
  s.gateAll(null)
  await s.assertNoFailover()
})

scenario('a dead broker is replaced while heartbeats take 3.5 s and listings fail', async s => {
  const keys = s.nodes.map(({ broker }) => heartbeatKey(broker.engine.incarnation))
  s.gateAll((operation, key) =>
    operation === 'list' ? away() : operation === 'put' && keys.includes(key) ? s.cluster.pass(3500) : undefined,
  )
  await s.cluster.pass(20_000)
  s.leader.kill()
  await s.cluster.until(async () => (await s.cluster.liveIds()).length < 3, 30_000)
})
