/** A connection with a backlog of requests does not keep the event loop to itself. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { realEnv } from '../../src/runtime/real-env.ts'
import { Exchange } from '../../src/server/exchange.ts'
import { Guest } from '../../src/server/guest.ts'
import type { GuestClient } from '../../src/server/guest.ts'
import { RawClient, correlationId, echoFrame, echoHandler, eventually, startTestServer } from './harness.ts'

const ids = Array.from({ length: 500 }, (_, id) => id)

/** Sends all requests at once and closes. Returns the most that were handled in one turn, if each takes `costMs` on the server's clock. */
async function mostInOneTurn(t: test.TestContext, costMs: number): Promise<number> {
  let [nowMs, inTurn, most] = [0, 0, 0]
  const handler = echoHandler(request => {
    if (inTurn === 0) setImmediate(() => (inTurn = 0))
    most = Math.max(most, ++inTurn)
    nowMs += costMs
    return request
  })
  const { port } = await startTestServer(t, [handler], {}, undefined, { ...realEnv.clock, monotonic: () => nowMs })
  const client = await RawClient.connect(port, t)
  client.socket.end(Buffer.concat(ids.map(id => echoFrame(id))))
  assert.deepEqual((await client.receive(ids.length)).map(correlationId), ids)
  return most
}

test('slow requests are spread over many turns, and all are answered in order', async t => {
  const most = await mostInOneTurn(t, 1)
  assert.ok(most <= 16, `${most} requests in one turn`)
})

test('quick requests are not interrupted', async t => {
  assert.equal(await mostInOneTurn(t, 0.001), ids.length)
})

test('forwarded requests that were held start over many turns, and none overtakes them', async () => {
  const started: number[] = []
  const guest = new Guest({} as GuestClient, { answerBytesMax: 0 }, { ...realEnv.clock, monotonic: () => started.length })
  const start = (id: number): void => guest.start(new Exchange(guest, 0), () => void started.push(id))
  const release = guest.holdLater()
  for (const id of ids.slice(0, -1)) start(id)
  release()
  assert.deepEqual(started, [0, 1, 2])
  start(ids.at(-1)!)
  await eventually(() => started.length === ids.length, 'all have started')
  assert.deepEqual(started, ids)
})
