/** Of a slow read and its copy, only the one that is answered first downloads the object. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { HttpPool } from '../../../storage/objects/http/http-pool.ts'
import { ResponseReader } from '../../../storage/objects/http/http-response.ts'
import { Patience } from '../../../storage/objects/http/patience.ts'
import { readPatiently } from '../../../storage/objects/http/patient-reads.ts'
import { SilenceWatch } from '../../../storage/objects/http/silence-watch.ts'
import { SimulatedEnv } from '../../support/env.ts'

for (const [first, name] of ['slow read', 'copy'].entries())
  test(`if the ${name} is answered first, the other response is not downloaded`, { timeout: 20_000 }, async t => {
    const env = new SimulatedEnv(1)
    const server = createServer()
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const host = `127.0.0.1:${server.address().port}`
    const silence = new SilenceWatch(env.clock)
    t.mock.method(silence, 'hasAnswerWithin', () => true)
    t.mock.method(silence, 'isDead', () => false)
    const pool = new HttpPool({ origin: `http://${host}`, clock: env.clock, connectionsMax: 8, patience: new Patience(10_000), silence })
    t.after(() => (pool.close(), server.close()))
    const read = readPatiently(pool, { method: 'GET', path: '/', headers: { host }, body: [] })
    const responses = [(await once(server, 'request'))[1]]
    const copy = once(server, 'request')
    await env.run(env.clock.sleep(10_001))
    responses.push((await copy)[1])
    if (first === 1) responses.reverse()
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
  const env = new SimulatedEnv(1)
  const server = createServer()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const host = `127.0.0.1:${server.address().port}`
  const silence = new SilenceWatch(env.clock)
  t.mock.method(silence, 'isDead', () => env.clock.monotonic() < 4000)
  const pool = new HttpPool({ origin: `http://${host}`, clock: env.clock, connectionsMax: 8, patience: new Patience(10_000), silence })
  t.after(() => (pool.close(), server.close()))
  const read = readPatiently(pool, { method: 'GET', path: '/', headers: { host }, body: [] })
  const closed = once((await once(server, 'request'))[1], 'close')
  const copy = once(server, 'request')
  await env.run(env.clock.sleep(4000))
  const response = (await copy)[1]
  await env.run(env.clock.sleep(6100))
  await closed
  response.end('a')
  assert.equal(String(Buffer.from((await read).body)), 'a')
})
