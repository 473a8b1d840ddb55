import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { test } from 'node:test'
import { Listener } from '../../src/server/listener.ts'
import { correlationId, echoFrame, echoHandler, eventually, gate, leapingClock, RawClient, startTestServer } from './harness.ts'

/** Resolves with false after this time, in which a pause of the process counts for at most 50 ms. */
async function afterTimers(ms) {
  for (let left = ms; left > 0; left -= 50) await new Promise(resolve => setTimeout(resolve, 50).unref())
  return false
}

test('a stop answers what is in flight, closes idle connections and accepts no more', async t => {
  const late = gate()
  const { port, server } = await startTestServer(t, [echoHandler(request => late.promise.then(() => request))])
  const busy = await RawClient.connect(port, t)
  const idle = await RawClient.connect(port, t)
  busy.write(Buffer.concat([echoFrame(1), echoFrame(2), echoFrame(3).subarray(0, 10)]))
  while (server.budget.usedBytes === 0) await new Promise(resolve => setImmediate(resolve))
  const stopped = server.stop(5000)
  await idle.receiveEnd()
  await assert.rejects(RawClient.connect(port, t), { code: 'ECONNREFUSED' })
  busy.write(echoFrame(4))
  late.open()
  await busy.receiveEnd()
  assert.deepEqual(busy.frames.map(correlationId), [1, 2])
  await stopped
  assert.equal(server.connections, 0)
  assert.equal(server.budget.usedBytes, 0)
})

test('handlers that wait are told by their signal, and a stop does not wait longer than it may', async t => {
  const handler = echoHandler((request, { signal }) =>
    request.id === 1 ? new Promise(resolve => signal.addEventListener('abort', () => resolve(request))) : new Promise(() => {}),
  )
  const { port, server } = await startTestServer(t, [handler])
  const polite = await RawClient.connect(port, t)
  const stubborn = await RawClient.connect(port, t)
  polite.write(echoFrame(1))
  stubborn.write(echoFrame(2))
  while (server.budget.usedBytes < 2 * echoFrame(1).length) await new Promise(resolve => setImmediate(resolve))
  const isInTime = await Promise.race([server.stop(100).then(() => true), afterTimers(2000)])
  assert.ok(isInTime)
  await polite.until(() => polite.closed)
  assert.deepEqual(polite.frames.map(correlationId), [1])
  await stubborn.until(() => stubborn.closed)
  assert.equal(stubborn.frames.length, 0)
})

test('clients that connect while nobody serves wait, and are served then', async t => {
  const listener = await Listener.bind({ host: '127.0.0.1', port: 0 })
  const early = await RawClient.connect(listener.address.port, t)
  early.write(echoFrame(1))
  await assert.rejects(Listener.bind(listener.address), { code: 'EADDRINUSE' })
  const { server } = await startTestServer(t, [echoHandler()])
  assert.equal(early.frames.length, 0)
  server.serve(listener, { name: 'PLAINTEXT', protocol: 'PLAINTEXT', advertised: listener.address })
  assert.deepEqual((await early.receive(1)).map(correlationId), [1])
})

test('a connection stays half-open for the idle time since its client has closed, or until the broker stops', async t => {
  const time = leapingClock()
  let asked = 0
  const handler = echoHandler((request, { connection }) => {
    connection!.staysHalfOpen = () => ++asked > 0
    return request
  })
  const { port, server } = await startTestServer(t, [handler], {}, undefined, time.clock)
  const [early, late] = [connect(port, '127.0.0.1'), connect(port, '127.0.0.1')]
  early.resume().end(echoFrame(1))
  late.write(echoFrame(1))
  await Promise.all([once(late, 'data'), eventually(() => asked === 1, 'the first has closed')])
  time.leap(40_000)
  late.end()
  await eventually(() => asked === 2, 'the second has closed')
  time.leap(30_000)
  await eventually(() => early.readableEnded, 'the first is ended')
  assert.deepEqual([server.connections, late.readableEnded], [1, false])
  await Promise.all([server.stop(1e9), once(late, 'end')])
})

test('beyond the idle time, one half-open connection stays for each open one of its address', async t => {
  const time = leapingClock()
  let asked = 0
  const handler = echoHandler((request, { connection }) => {
    connection!.staysHalfOpen = () => ++asked > 0
    return request
  })
  const { port, server } = await startTestServer(t, [handler], {}, undefined, time.clock)
  const old = [connect(port, '127.0.0.1'), connect(port, '127.0.0.1')]
  for (const socket of old) socket.resume().end(echoFrame(1))
  await eventually(() => asked === 2, 'both have closed')
  time.leap(40_000)
  const present = connect(port, '127.0.0.1')
  present.write(echoFrame(1))
  await once(present, 'data')
  time.leap(30_000)
  await eventually(() => old.some(({ readableEnded }) => readableEnded), 'one is ended')
  assert.equal(server.connections, 2)
  present.resetAndDestroy()
  await eventually(() => old.every(({ readableEnded }) => readableEnded), 'both are ended')
})
