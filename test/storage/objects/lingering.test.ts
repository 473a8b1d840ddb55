/** A server may finish a deletion that has timed out, but not a read. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { test } from 'node:test'
import { HttpPool, HttpTimeoutError } from '../../../storage/objects/http/http-pool.ts'
import { Patience } from '../../../storage/objects/http/patience.ts'
import { SimulatedEnv } from '../../support/env.ts'

const endings = {
  'the server answers': ({ response }) => response.end(),
  '15 s have passed': ({ pass }) => pass(15_000),
  'the pool is closed': ({ pool }) => pool.close(),
}

for (const [when, end] of Object.entries(endings)) {
  test(`the socket of a deletion that has timed out stays open until ${when}`, async t => {
    const env = new SimulatedEnv(1)
    const pass = ms => env.run(env.clock.sleep(ms))
    const server = createServer({ keepAliveTimeout: 0 })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const host = `127.0.0.1:${server.address().port}`
    const pool = new HttpPool({ origin: `http://${host}`, clock: env.clock, connectionsMax: 1, patience: new Patience(10_000) })
    t.after(() => (pool.close(), server.close()))
    const timeOut = async method => {
      const failed = assert.rejects(pool.request({ method, path: '/', headers: { host }, body: [] }), HttpTimeoutError)
      const [{ socket }, response] = await once(server, 'request')
      const closed = once(socket, 'close')
      await pass(10_001)
      await failed
      return { socket, response, closed }
    }

    const deletion = await timeOut('POST')
    const read = await timeOut('GET')
    await read.closed
    assert.equal(deletion.socket.destroyed, false)
    await end({ ...deletion, pass, pool })
    await deletion.closed
  })
}
