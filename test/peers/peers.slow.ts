/** This process registers in the journal of a real broker with every kind of listener and an authorizer, and talks to it as a broker. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { after, test } from 'node:test'
import { TLSSocket, connect } from 'node:tls'
import { ApiVersions } from '../../protocol/messages/18-api-versions.ts'
import { DescribeAcls } from '../../protocol/messages/29-describe-acls.ts'
import { AlterClientQuotas } from '../../protocol/messages/49-alter-client-quotas.ts'
import { encodeRequestFrame } from '../../protocol/messages/header.ts'
import { EndStream } from '../../src/front/envelope.ts'
import { PeerIdentity, addresseeOf, peerProtocol } from '../../src/peers/identity.ts'
import { PeerConnection, PeerError } from '../../src/peers/peer-connection.ts'
import { Peers } from '../../src/peers/peers.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { clusterLevel } from '../../storage/journal/cluster-changes.ts'
import { liveIncarnations } from '../../storage/journal/cluster-state.ts'
import { Journal } from '../../storage/journal/journal.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import { eventually, freshStore, removeStore } from '../support/broker.ts'
import { startSecuredBroker } from '../support/secured-broker.ts'
import { silentLogger } from '../support/silent-logger.ts'

const { clock } = realEnv
// This process writes no heartbeats.
const broker = await startSecuredBroker(['--broker-session-timeout-ms', '600000'], await freshStore())
const journal = await Journal.open(await openStore(broker.store, realEnv), realEnv)
const { incarnation: target, endpoints, key } = liveIncarnations(journal.state)[0]!
const everyAcl = {
  resourceTypeFilter: 1,
  resourceNameFilter: null,
  patternTypeFilter: 1,
  principalFilter: null,
  hostFilter: null,
  operation: 1,
  permissionType: 1,
}

after(async () => {
  await broker.stop()
  await removeStore(broker.store)
})

/** Starts an incarnation, which replaces that of the previous call. */
async function register(): Promise<PeerIdentity> {
  const identity = new PeerIdentity()
  await journal.append(() => [
    { type: 'incarnation-started', brokerId: 77, host: {}, level: clusterLevel, endpoints: [], key: identity.key },
  ])
  return identity
}

function peersOf(identity: PeerIdentity, listenerName = ''): Peers {
  return new Peers({ identity, journal, listenerName, clock, log: silentLogger(), metrics: { peerRequestFailed: () => {} } })
}

const ask = (peers: Peers) => peers.send(target, DescribeAcls, 3, everyAcl)

test('a broker needs no certificate, password or ACL on any listener', async () => {
  const identity = await register()
  assert.equal(endpoints.length, 7)
  for (const { name } of endpoints) {
    const peers = peersOf(identity, name)
    for (const { errorCode, resources } of await Promise.all([ask(peers), ask(peers)]))
      assert.ok(errorCode === 0 && resources.length > 0, name)
    peers.close()
  }
})

test('quotas do not count for brokers', async () => {
  const peers = peersOf(await register())
  const entity = [{ entityType: 'user', entityName: null }]
  const entries = [{ entity, ops: [{ key: 'request_percentage', value: 0.0001, remove: false }] }]
  assert.equal((await peers.send(target, AlterClientQuotas, 1, { entries, validateOnly: false })).entries[0]!.errorCode, 0)
  for (let i = 0; i < 20; i++) assert.equal((await ask(peers)).throttleTimeMs, 0)
  peers.close()
})

test('a connection is closed when it has had no request for a while, and opened again', async t => {
  const sweeps: (() => void)[] = []
  const schedule: typeof clock.schedule = (ms, task) => (ms === 30_000 ? (sweeps.push(task), { cancel() {} }) : clock.schedule(ms, task))
  const options = { journal, listenerName: '', log: { warn: assert.fail }, metrics: { peerRequestFailed: assert.fail } }
  const peers = new Peers({ ...options, identity: await register(), clock: { ...clock, schedule } })
  t.after(() => peers.close())
  const askOnForwardingConnection = () => peers.sendOnForwardingConnection(target, EndStream, { stream: 0 })
  const answer = askOnForwardingConnection()
  for (let i = 0; i < 3; i++) sweeps.pop()!()
  await answer
  await askOnForwardingConnection()
  sweeps.pop()!()
  assert.ok(peers.hasForwardingConnection(target))
  sweeps.pop()!()
  assert.deepEqual([peers.hasForwardingConnection(target), sweeps], [false, []])
  await askOnForwardingConnection()
})

test('a key that the journal does not list is refused on every listener, and so is no key', async () => {
  await Promise.all(endpoints.map(({ name }) => assert.rejects(ask(peersOf(new PeerIdentity(), name)), PeerError)))
  for (const { host, port } of endpoints) {
    const socket = connect({ host, port, rejectUnauthorized: false, ALPNProtocols: [peerProtocol, addresseeOf(key!)] })
    socket.write(Buffer.concat(encodeRequestFrame(DescribeAcls, 3, { correlationId: 1, clientId: null }, everyAcl)))
    assert.deepEqual(await socket.toArray().catch(() => []), [])
  }
})

test('a client that does not know the key of the broker gets no handshake', async () => {
  for (const { host, port } of endpoints)
    await assert.rejects(once(connect({ host, port, rejectUnauthorized: false, ALPNProtocols: [peerProtocol] }), 'secureConnect'))
})

test('a broker that is replaced loses its connections', async () => {
  const peers = peersOf(await register())
  await ask(peers)
  await register()
  await eventually('a refusal', async () => (await ask(peers).catch((error: unknown) => error)) instanceof PeerError)
})

test('nothing is sent to a process with another key, and the next address is tried', async t => {
  const { secureContext } = new PeerIdentity()
  const impostor = createServer(socket => new TLSSocket(socket, { isServer: true, secureContext }).on('error', () => {}))
  t.after(() => impostor.close())
  await once(impostor.listen(0, '127.0.0.1'), 'listening')
  const addresses = [{ host: '127.0.0.1', port: (impostor.address() as AddressInfo).port }]
  const identity = await register()
  const wrong = new PeerConnection({ addresses, key: key!, identity, clock })
  await assert.rejects(wrong.send(DescribeAcls, 3, everyAcl, 10_000), /another process listens there/)
  const right = new PeerConnection({ addresses: [{ host: '127.0.0.1', port: 1 }, ...endpoints], key: key!, identity, clock })
  assert.equal((await right.send(DescribeAcls, 3, everyAcl, 10_000)).errorCode, 0)
  right.close('done')
})

test('more requests than a peer takes at once wait for their turn', async () => {
  const connection = new PeerConnection({ addresses: endpoints, key: key!, identity: await register(), clock })
  const answers = await Promise.all(Array.from({ length: 5000 }, () => connection.send(ApiVersions, 0, {}, 60_000)))
  assert.deepEqual(new Set(answers.map(({ errorCode }) => errorCode)), new Set([0]))
  connection.close('done')
})

test('requests to a silent process are limited in time', async t => {
  const silent = createServer(socket => socket.on('error', () => {})).listen(0, '127.0.0.1')
  t.after(() => silent.close())
  await once(silent, 'listening')
  const addresses = [{ host: '127.0.0.1', port: (silent.address() as AddressInfo).port }]
  const connection = new PeerConnection({ addresses, key: key!, identity: new PeerIdentity(), clock })
  const send = (): Promise<unknown> => connection.send(DescribeAcls, 3, everyAcl, 50).catch((error: Error) => error.message)
  const outcomes = await Promise.all(Array.from({ length: 5000 }, send))
  assert.deepEqual(new Set(outcomes), new Set(['no response within 50 ms']))
})
