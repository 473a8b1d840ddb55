/** A slow read stays open beside its copy. Only the one that is answered first downloads the object. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { HttpPool, HttpTimeoutError } from '../../../storage/objects/http/http-pool.ts'
import { ResponseReader } from '../../../storage/objects/http/http-response.ts'
import { Patience } from '../../../storage/objects/http/patience.ts'
import { readPatiently } from '../../../storage/objects/http/patient-reads.ts'
import { SilenceWatch } from '../../../storage/objects/http/silence-watch.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import { RetryingStore } from '../../../storage/objects/retrying-store.ts'
import { SimulatedEnv } from '../../support/env.ts'

async function setUp(t, deadUntilMs = 0, hasAnswers = () => true) {
  const env = new SimulatedEnv(1)
  const server = createServer()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const host = `127.0.0.1:${server.address().port}`
  const silence = new SilenceWatch(env.clock)
  t.mock.method(silence, 'hasAnswerWithin', () => hasAnswers(env.clock.monotonic()))
  t.mock.method(silence, 'isDead', () => env.clock.monotonic() < deadUntilMs)
  const pool = new HttpPool({ origin: `http://${host}`, clock: env.clock, connectionsMax: 4, patience: new Patience(10_000), silence })
  t.after(() => (pool.close(), server.close()))
  return { env, server, get: () => readPatiently(pool, { method: 'GET', path: '/', headers: { host }, body: [] }) }
}

/** Returns a read that has timed out once, with the server's responses to it and to its copy. */
async function overdueRead({ env, server, get }) {
  const read = get()
  const [, original] = await once(server, 'request')
  const copied = once(server, 'request')
  await env.run(env.clock.sleep(10_001))
  return { read, original, copy: (await copied)[1] }
}

for (const [first, name] of ['slow read', 'copy'].entries())
  test(`if the ${name} is answered first, the other response is not downloaded`, { timeout: 20_000 }, async t => {
    const { read, original, copy } = await overdueRead(await setUp(t))
    const responses = first === 0 ? [original, copy] : [copy, original]
    const closed = once(responses[1], 'close')
    const heard = t.mock.method(ResponseReader.prototype, 'push')
    responses[0].writeHead(200, { 'content-length': 2 }).write('a')
    while (heard.mock.callCount() === 0) await setImmediate()
    responses[1].writeHead(200, { 'content-length': 2 }).write('x')
    await closed
    responses[0].end('b')
    assert.equal(String(Buffer.from((await read).body)), 'ab')
  })

test('a copy goes on when the slow read times out', { timeout: 20_000 }, async t => {
  const { env, server, get } = await setUp(t, 4000, () => false)
  const read = get()
  const closed = once((await once(server, 'request'))[1], 'close')
  const copy = once(server, 'request')
  await env.run(env.clock.sleep(4000))
  const response = (await copy)[1]
  await env.run(env.clock.sleep(6100))
  await closed
  response.end('a')
  assert.equal(String(Buffer.from((await read).body)), 'a')
})

for (const status of [400, 403, 408, 429, 504])
  test(`a copy goes on when a gateway fails the slow read with ${status}`, { timeout: 20_000 }, async t => {
    const { read, original, copy } = await overdueRead(await setUp(t))
    const heard = t.mock.method(ResponseReader.prototype, 'push')
    original.writeHead(status).end()
    while (heard.mock.callCount() === 0) await setImmediate()
    copy.end('a')
    assert.equal(String(Buffer.from((await read).body)), 'a')
  })

test('a slow read gives up its connection only when another request needs it', { timeout: 20_000 }, async t => {
  const scene = await setUp(t)
  const { read, original, copy } = await overdueRead(scene)
  const [reads, responses, closed] = [[read], [copy], once(original, 'close')]
  for (let count = 0; count < 3; count++) {
    assert.equal(original.closed, false)
    reads.push(scene.get())
    responses.push((await once(scene.server, 'request'))[1])
  }
  await closed
  for (const response of responses) response.end('a')
  for (const one of reads) assert.equal(String(Buffer.from((await one).body)), 'a')
})

test('no read stays open while requests wait for connections', { timeout: 20_000 }, async t => {
  const { env, get } = await setUp(t)
  const reads = Promise.allSettled(Array.from({ length: 4 }, get))
  await env.run(env.clock.sleep(5000))
  const waiting = get().catch(error => error)
  await env.run(env.clock.sleep(5001))
  for (const { reason } of await reads) assert.ok(reason instanceof HttpTimeoutError)
  t.after(() => waiting)
})

const retrying = (env, get) =>
  new RetryingStore({ get: () => get().catch(cause => Promise.reject(new StoreError('timeout', 'no answer', { cause }))) }, env)

for (const { traffic, hasAnswers, limitMs } of [
  { traffic: 'steady', hasAnswers: () => true, limitMs: 51_000 },
  { traffic: 'no', hasAnswers: () => false, limitMs: 41_000 },
  { traffic: 'intermittent', hasAnswers: ms => ms % 20_000 > 5000 && ms % 20_000 < 15_000, limitMs: 41_000 },
])
  test(`beside ${traffic} traffic, a read without an answer fails after its four tries`, { timeout: 20_000 }, async t => {
    const { env, get } = await setUp(t, 0, hasAnswers)
    await assert.rejects(env.run(retrying(env, get).get('key')), { kind: 'timeout', retriable: true })
    assert.ok(env.clock.monotonic() >= 40_000 && env.clock.monotonic() < limitMs, `${env.clock.monotonic()} ms`)
  })

test('a copy that was given up for a response that then stalls does not count as a try', { timeout: 20_000 }, async t => {
  const { env, server, get } = await setUp(t)
  const { original, read } = await overdueRead({ env, server, get: () => retrying(env, get).get('key') })
  for (let copies = 1; copies < 3; copies++) await Promise.all([once(server, 'request'), env.run(env.clock.sleep(10_001))])
  const heard = t.mock.method(ResponseReader.prototype, 'push')
  original.writeHead(200, { 'content-length': 2 }).write('a')
  while (heard.mock.callCount() === 0) await setImmediate()
  server.on('request', (_, response) => response.end('ab'))
  const [answer] = await Promise.all([read, env.run(env.clock.sleep(11_000))])
  assert.equal(String(Buffer.from(answer.body)), 'ab')
})
