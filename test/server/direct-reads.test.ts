/** Reads of TLS sockets into given memory, which depend on parts of Node that are not documented. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { test } from 'node:test'
import { connect, createServer } from 'node:tls'
import { withDirectReads } from '../../src/server/direct-reads.ts'
import { FrameAssembler } from '../../src/server/frame-assembler.ts'
import { createAuthority } from '../support/certificates.ts'

function framed(body) {
  const length = Buffer.alloc(4)
  length.writeInt32BE(body.length)
  return Buffer.concat([length, body])
}

test('frames arrive whole through TLS, also those that are decrypted after a pause', async t => {
  const authority = await createAuthority()
  const server = createServer(await authority.issue([{ shortName: 'CN', value: 'broker' }])).listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  const bodies = [8, 100, 700_000, 9, 20_000, 16_380, 5000, 5000, 5000, 2_000_000, 40_000, 30].map(bytes => randomBytes(bytes))
  const client = connect({ port: server.address().port, host: '127.0.0.1', servername: 'localhost', ca: authority.cert })
  t.after(() => client.destroy())
  client.end(Buffer.concat(bodies.map(framed)))
  const [accepted] = await once(server, 'secureConnection')

  const frames = new FrameAssembler(1 << 24)
  const scratch = Buffer.alloc(64 * 1024)
  const received = []
  const { promise: done, resolve } = Promise.withResolvers()
  let isPaused = false
  let directBytes = 0
  // Pauses after each frame, as a connection does that has too many requests in flight.
  const proceed = () => {
    const frame = frames.next()
    isPaused = frame !== null
    if (frame === null) return void socket.resume()
    socket.pause()
    if (received.push(frame) === bodies.length) resolve()
    else setImmediate(proceed)
  }
  const socket = withDirectReads(accepted, {
    space: () => frames.space() ?? scratch,
    received(bytes, space) {
      if (space === scratch) frames.push(scratch.subarray(0, bytes), true)
      else frames.written(bytes)
      if (space !== scratch) directBytes += bytes
      if (!isPaused) proceed()
      frames.keep()
      scratch.fill(0)
    },
  })
  assert.notEqual(socket, null, 'this version of Node needs another way')
  socket.resume()
  await done
  assert.deepEqual(received, bodies)
  assert.ok(directBytes > 2_000_000, `${directBytes} bytes were read into their frames`)
})
