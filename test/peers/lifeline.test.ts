/** The sockets of lifelines, and what clients are told while a crash is judged. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { test } from 'node:test'
import { TLSSocket } from 'node:tls'
import { FindCoordinator } from '../../protocol/messages/10-find-coordinator.ts'
import { PeerIdentity, lifelineProtocol, peerProtocol } from '../../src/peers/identity.ts'
import { acceptLifeline, isRefused, openLifeline } from '../../src/peers/lifeline.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { ClusterMember } from '../../storage/cluster/member.ts'
import { metadata } from '../api/support.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'

const flags = { '--broker-session-timeout-ms': '600000' }

/** The other end of one lifeline. */
async function listen(t, protocol = lifelineProtocol) {
  const { key, secureContext } = new PeerIdentity()
  const accepted = Promise.withResolvers()
  const server = createServer(raw => {
    const socket = new TLSSocket(raw, { isServer: true, secureContext, ALPNProtocols: [protocol] }).on('error', () => {})
    socket.once('secure', () => accepted.resolve({ raw, socket }))
    t.after(() => socket.destroy())
  })
  t.after(() => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const address = { host: '127.0.0.1', port: server.address().port }
  const options = { address, key, identity: new PeerIdentity(), clock: realEnv.clock, signal: new AbortController().signal }
  return { options, accepted: accepted.promise }
}

for (const [end, close] of Object.entries({
  closed: ({ lifeline }) => lifeline.close(false),
  left: ({ lifeline }) => lifeline.close(true),
  broken: ({ raw }) => raw.resetAndDestroy(),
})) {
  test(`a lifeline tells how it has ended: ${end}`, async t => {
    const { options, accepted } = await listen(t)
    const opening = openLifeline(options)
    const { raw, socket } = await accepted
    const lifeline = acceptLifeline(socket)
    const { ended } = await opening
    close({ raw, lifeline })
    assert.equal(await ended, end)
  })
}

test('there is no lifeline to a process with another key', async t => {
  const other = await listen(t)
  assert.equal(await openLifeline({ ...other.options, key: new PeerIdentity().key }), null)
})

test('only a port without a listener refuses', async t => {
  const { options } = await listen(t, peerProtocol)
  assert.equal(await isRefused(options), false)
  // The local port of a connection is taken, and has no listener.
  const client = connect(options.address)
  t.after(() => client.destroy())
  await once(client, 'connect')
  assert.equal(await isRefused({ ...options, address: { host: '127.0.0.1', port: client.localPort } }), true)
})

test('behind a proxy that accepts every connection, a broker refuses if its handshakes keep being closed', async t => {
  const { options } = await listen(t, peerProtocol)
  const pass = near => near.pipe(connect(options.address).on('error', () => near.destroy())).pipe(near)
  const [close, reset, hold] = [near => near.end(), near => near.once('data', () => near.resetAndDestroy()), () => {}]
  let turns = []
  const proxy = createServer(near => {
    t.after(() => near.destroy())
    turns.shift()(near.on('error', () => {}))
  })
  t.after(() => proxy.close())
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  const refuses = (...next) => {
    turns = next
    return isRefused({ ...options, address: { host: '127.0.0.1', port: proxy.address().port } })
  }
  assert.deepEqual([await refuses(pass), await refuses(close, pass), await refuses(hold)], [false, false, false])
  assert.equal(await refuses(close, reset), true)
})

test('look-ups that name a broker which seems to have crashed wait for its successor, and others do not', async t => {
  const cluster = await TestCluster.start(2, { flags })
  t.after(() => cluster.stop())
  const [gone, stays] = cluster.brokers
  await cluster.createTopic('lost', gone)
  await cluster.createTopic('kept', stays)
  const gauge = stays.services.metrics.registry.getSingleMetric('bayou_cluster_lifelines')
  await eventually('the lifelines', async () => (await gauge.get()).values[0].value === 1)

  const verdict = Promise.withResolvers()
  t.mock.getter(ClusterMember.prototype, 'expectedFences', () => new Map([[gone.incarnation, verdict.promise]]))
  const asked = t.mock.method(stays.services.leaders, 'whenReplaced').mock
  const leaderOf = async name => (await metadata(await stays.connect(), [{ name }])).topics[0].partitions[0].leaderId
  const answers = [leaderOf('lost'), (await stays.connect()).send(FindCoordinator, 3, { key: 'g' }).then(({ nodeId }) => nodeId)]
  await eventually('both requests', () => asked.calls.filter(({ result }) => result !== null).length === 2)
  assert.equal(await leaderOf('kept'), 1)
  await gone.stop()
  await cluster.sync()
  verdict.resolve()
  assert.deepEqual(await Promise.all(answers), [1, 1])
})
