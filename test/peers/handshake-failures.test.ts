/** A handshake between brokers that does not end is told from one that proves nothing. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { PeerIdentity, addresseeOf } from '../../src/peers/identity.ts'
import { PeerAcceptor } from '../../src/peers/peer-acceptor.ts'
import { Journal } from '../../storage/journal/journal.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import { SimulatedEnv } from '../support/env.ts'

/** The header of a TLS record whose 512 bytes are still on their way. */
const RECORD_START = Buffer.from([0x16, 3, 1, 2, 0])

async function handshake(t: TestContext, start: Buffer, isForThisBroker = true) {
  const [env, identity] = [new SimulatedEnv(1), new PeerIdentity()]
  const journal = await env.run(Journal.open(new MemoryStore(), env))
  const acceptor = new PeerAcceptor({ identity, journal, clock: env.clock, onLifeline: () => {} })
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const peer = connect((server.address() as AddressInfo).port, '127.0.0.1').on('error', () => peer.destroy())
  const [socket] = (await once(server, 'connection')) as [Socket]
  t.after(() => void [acceptor.close(), peer.destroy(), server.close()])
  const first = Buffer.concat([start, Buffer.from(isForThisBroker ? addresseeOf(identity.key) : 'another')])
  const outcome = new Promise(resolve => acceptor.accept(socket, first, resolve))
  return { env, peer, outcome }
}

test('a slow broker times out', async t => {
  const { env, outcome } = await handshake(t, RECORD_START)
  await env.run(env.clock.sleep(10_001))
  assert.deepEqual(await outcome, { unfinished: 'timeout after 10 s' })
})

test('a broker that gives up first is not called a stranger', async t => {
  const { peer, outcome } = await handshake(t, RECORD_START)
  peer.destroy()
  assert.deepEqual(await outcome, { unfinished: 'the other end has closed the connection, as after its own timeout' })
})

test('bytes that are no handshake, or are meant for another broker, prove nothing', async t => {
  assert.equal(await (await handshake(t, Buffer.from('no TLS at all'))).outcome, null)
  assert.equal(await (await handshake(t, RECORD_START, false)).outcome, null)
})
