import assert from 'node:assert/strict'
import dns from 'node:dns'
import dnsPromises from 'node:dns/promises'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import { connect } from 'node:net'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import type { HttpSource, TopicDetail, TopicSummary } from '../../src/http/http-source.ts'
import { Metrics } from '../../src/metrics/metrics.ts'
import { openHttp } from '../../src/wiring/open-http.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { defaultConfig } from '../../src/config/settings.ts'
import { silentLogger } from '../support/silent-logger.ts'

const offsets = { leaderEpoch: 3, logStartOffset: 0 }
const orders: TopicDetail = {
  name: 'orders',
  id: 'AAAAAAAAAAAAAAAAAAAAAQ',
  internal: false,
  partitions: [
    { partition: 0, ...offsets, flushedOffset: 90, highWatermark: 100, lastStableOffset: 100, logEndOffset: 105, unflushedRecords: 10 },
    { partition: 1, ...offsets, flushedOffset: 5, highWatermark: 5, lastStableOffset: 5, logEndOffset: 5, unflushedRecords: 0 },
  ],
  table: { location: '/data/topics/orders', version: 12, flushIntervalMs: 1000, unflushedRecords: 10, lagMs: 40, trouble: null },
}
const summary: TopicSummary = { name: 'orders', id: orders.id, internal: false, partitions: 2, table: orders.table }

async function start(
  t: TestContext,
  source: Partial<HttpSource> = {},
  metrics = new Metrics({ process: false }),
  host = '127.0.0.1',
): Promise<(path: string) => Promise<Response>> {
  const server = await openHttp({
    config: defaultConfig({ http: { host, port: 0 } }),
    clock: realEnv.clock,
    source: {
      notReady: () => null,
      topics: () => [summary],
      elsewhere: () => [],
      topic: name => (name === 'orders' ? orders : null),
      versions: async () => null,
      ...source,
    },
    metrics,
    log: silentLogger(),
    broker: () => null,
  })
  assert.ok(server !== null)
  t.after(() => server.close())
  return path => fetch(`http://${host}:${server.address.port}${path}`)
}

test('pipelined requests are worked on one at a time, and all are answered', async t => {
  const calls = { open: 0, most: 0 }
  const versions = async () => {
    calls.most = Math.max(calls.most, ++calls.open)
    await realEnv.clock.sleep(1)
    calls.open--
    return null
  }
  const { port } = new URL((await (await start(t, { versions }))('/health/live')).url)
  const request = 'GET /v1/topics/orders/versions/1 HTTP/1.1\r\nHost: 127.0.0.1\r\n'
  const socket = connect(Number(port), '127.0.0.1')
  socket.write(`${`${request}\r\n`.repeat(9)}${request}Connection: close\r\n\r\n`)
  const responses = (await socket.toArray()).join('')
  assert.deepEqual([responses.match(/HTTP\/1.1 404/g)?.length, calls.most], [10, 1])
})

test('a request overtakes the thousands that another client has sent before it, and these are not parsed ahead', async t => {
  const [connections, depth] = [10, 500]
  let answered = 0
  const begun = Promise.withResolvers<void>()
  let before = 0
  const get = await start(t, { topics: () => (begun.resolve(), answered++, []), notReady: () => ((before = answered - before), null) })
  const { port } = new URL((await get('/health/live')).url)
  const [probe, ...flood] = Array.from({ length: 1 + connections }, () => connect(Number(port), '127.0.0.1').resume())
  t.after(() => [probe!, ...flood].forEach(socket => socket.destroy()))
  await Promise.all([probe!, ...flood].map(socket => once(socket, 'connect')))
  let parsed = 0
  const count = () => void parsed++
  subscribe('http.server.request.start', count)
  t.after(() => unsubscribe('http.server.request.start', count))
  for (const socket of flood) socket.write('GET /v1/topics HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n'.repeat(depth))
  await begun.promise
  before = answered
  probe!.write('GET /health/ready HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n')
  await once(probe!, 'data')
  assert.ok(before < depth / 2, `${before} requests of the flood went first`)
  assert.ok(parsed <= answered + connections + 1, `${parsed} requests are parsed, and ${answered} answered`)
})

test('a client that closes its direction behind pipelined requests gets all responses', async t => {
  const { port } = new URL((await (await start(t))('/health/live')).url)
  const socket = connect(Number(port), '127.0.0.1').end('GET /health/live HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n'.repeat(20))
  assert.equal((await socket.toArray()).join('').match(/HTTP\/1.1 200/g)?.length, 20)
})

test('live is about the process, ready is about serving clients', async t => {
  let reason: string | null = 'recovering'
  const get = await start(t, { notReady: () => reason })
  assert.equal((await get('/health/live')).status, 200)
  const recovering = await get('/health/ready')
  assert.equal(recovering.status, 503)
  assert.deepEqual(await recovering.json(), { status: 'not ready', reason: 'recovering' })
  reason = null
  assert.equal((await get('/health/ready')).status, 200)
})

test('topics are listed with their tables, and one is shown with the offsets of its partitions', async t => {
  const get = await start(t)
  assert.deepEqual(await (await get('/v1/topics')).json(), { topics: [summary] })
  assert.deepEqual(await (await get('/v1/topics/orders')).json(), orders)
})

test('what is not there is a 404 with a reason, a failure a 500 without details', async t => {
  const get = await start(t, {
    topics: () => {
      throw new Error('secret detail')
    },
  })
  assert.deepEqual(await (await get('/v1/topics/nope')).json(), { error: 'no such topic: nope' })
  assert.equal((await get('/nowhere')).status, 404)
  const failed = await get('/v1/topics')
  assert.equal(failed.status, 500)
  assert.ok(!(await failed.text()).includes('secret'))
})

test('metrics show what was recorded', async t => {
  const metrics = new Metrics({ process: false })
  const get = await start(t, {}, metrics)
  metrics.watch({ flushLagSeconds: () => 1.5, hotCacheBytes: () => 42 })
  metrics.server.request('Produce', 0, 0.003, 100, 50)
  metrics.server.request('Produce', 6, 0.003, 100, 50)
  metrics.produced('orders', 100, 7)
  metrics.store.segmentWritten(1000, 3, 12)
  metrics.store.operation({ cause: 'lane', operation: 'putIfAbsent', outcome: 'exists', ms: 4, bytes: 1000 })
  metrics.server.connectionOpened()
  const response = await get('/metrics')
  assert.match(response.headers.get('content-type') ?? '', /^text\/plain/)
  const text = await response.text()
  for (const line of [
    'bayou_requests_total{api="Produce",error="NONE"} 1',
    'bayou_requests_total{api="Produce",error="NOT_LEADER_OR_FOLLOWER"} 1',
    'bayou_request_seconds_bucket{le="0.005",api="Produce"} 2',
    'bayou_produced_bytes_total{topic="orders"} 100',
    'bayou_produced_records_total{topic="orders"} 7',
    'bayou_lane_segments_total 1',
    'bayou_lane_put_seconds_count 1',
    'bayou_store_operations_total{cause="lane",operation="putIfAbsent",outcome="exists"} 1',
    'bayou_connections 1',
    'bayou_flush_lag_seconds 1.5',
    'bayou_cache_hot_bytes 42',
  ]) {
    assert.ok(text.split('\n').includes(line), `${line} in\n${text}`)
  }
})

test('a scrape stays small whatever the number of topics', async () => {
  const metrics = new Metrics({ process: false })
  for (let i = 0; i < 5000; i++) metrics.produced(`topic-${i}`, 1, 1)
  const text = await metrics.registry.metrics()
  assert.ok(text.split('\n').length < 1500)
  assert.match(text, /bayou_produced_bytes_total\{topic="\(other\)"\} 4800/)
})

test('a port that is in use is an error with the code of the system', async t => {
  const get = await start(t)
  const port = Number(new URL((await get('/health/live')).url).port)
  const options = {
    config: defaultConfig({ http: { host: '127.0.0.1', port } }),
    clock: realEnv.clock,
    source: { notReady: () => null, topics: () => [], elsewhere: () => [], topic: () => null, versions: async () => null },
    metrics: new Metrics({ process: false }),
    log: silentLogger(),
    broker: () => null,
  }
  await assert.rejects(openHttp(options), { code: 'EADDRINUSE' })
})

test('if localhost has two addresses, each answers or refuses the connection', async t => {
  const all = [
    { address: '127.0.0.1', family: 4 },
    { address: '::1', family: 6 },
  ]
  const { lookup } = dns
  t.mock.method(dns, 'lookup', (host, options, done = options) =>
    host === 'localhost' && options?.all === true ? done(null, all) : lookup(host, options, done),
  )
  const { port } = new URL((await (await start(t, {}, undefined, 'localhost'))('/health/live')).url)
  for (const host of ['127.0.0.1', '[::1]']) {
    const outcome = await fetch(`http://${host}:${port}/health/live`, { signal: AbortSignal.timeout(20_000) }).then(
      ({ status }) => status,
      error => error.cause?.syscall,
    )
    assert.ok(outcome === 200 || outcome === 'connect', host)
  }
})

test('localhost is served at 127.0.0.1 also if the system prefers ::1', async t => {
  const mocked = t.mock.method(dnsPromises, 'lookup', async (_, options) =>
    options?.order === 'ipv4first' ? { address: '127.0.0.1', family: 4 } : { address: '::1', family: 6 },
  )
  syncBuiltinESMExports()
  const get = await start(t, {}, undefined, 'localhost').finally(() => {
    mocked.mock.restore()
    syncBuiltinESMExports()
  })
  assert.equal((await get('/health/live')).status, 200)
})
