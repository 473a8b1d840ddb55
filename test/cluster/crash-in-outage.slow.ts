/** A broker falls silent while the others have lost the store, so that they can neither fence it nor see whether it has fenced them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ApiVersions } from '../../protocol/messages/18-api-versions.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { Lifelines } from '../../storage/cluster/lifelines.ts'
import { ClusterMember } from '../../storage/cluster/member.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import { eventually, freshStore, removeStore, startTestBroker } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'

const flags = { '--broker-heartbeat-interval-ms': '200', '--broker-session-timeout-ms': '4000' }

/** Returns what a new client gets from each of the other brokers, once they are cut off. */
async function answersAfter(t, signal, others) {
  const joins = t.mock.method(ClusterMember.prototype, 'join').mock
  const store = await freshStore()
  const victim = await startTestBroker({ store, args: ['--node-id', '9'] })
  const cluster = await TestCluster.start(others, { store: await openStore(store, realEnv), flags })
  t.after(async () => {
    await victim.kill()
    for (const broker of cluster.brokers) broker.store.rules = []
    await cluster.stop()
    await removeStore(store)
  })
  for (const { services } of cluster.brokers) {
    const gauge = services.metrics.registry.getSingleMetric('bayou_cluster_lifelines')
    await eventually('the lifelines', async () => (await gauge.get()).values[0].value === others)
  }
  for (const broker of cluster.brokers) broker.store.rules = [{ failBefore: 1 }]
  victim.process.kill(signal)
  await eventually('the cut', () => joins.calls.every(call => call.this.isCutOff))
  const answerOf = async ({ connect }) => {
    const client = await connect()
    return await client.send(ApiVersions, 0, {}).then(
      () => 'answer',
      error => /closed/.exec(error.message)?.[0] ?? error,
    )
  }
  return await Promise.all(cluster.brokers.map(answerOf))
}

test('brokers that confirm each other serve on without one that has crashed', async t => {
  assert.deepEqual(await answersAfter(t, 'SIGKILL', 2), ['answer', 'answer'])
})

test('a broker whose only peer has crashed has no confirmation', async t => {
  assert.deepEqual(await answersAfter(t, 'SIGKILL', 1), ['closed'])
})

test('a peer that still listens must confirm, even if it has closed its lifelines', async t => {
  t.mock.method(Lifelines.prototype, 'isGone', () => true)
  assert.deepEqual(await answersAfter(t, 'SIGSTOP', 2), ['closed', 'closed'])
})
