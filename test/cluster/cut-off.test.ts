/** What clients and orchestrators see of a broker that has peers and has lost the store. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ApiVersions } from '../../protocol/messages/18-api-versions.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'

test('a broker that is cut off is not ready and answers nothing, until the store is back', async t => {
  const cluster = await TestCluster.start(1)
  t.after(() => cluster.stop())
  const peer = cluster.brokers[0]!
  // The peer sees no heartbeats, so it fences nobody, however slow the machine is.
  peer.store.rules = [{ operations: ['get'], prefix: 'meta/brokers/', failBefore: 1 }]
  const broker = await cluster.add(1, {
    '--http': '127.0.0.1:0',
    '--broker-heartbeat-interval-ms': '100',
    '--broker-session-timeout-ms': '1000',
  })
  const ready = (): Promise<Response> => fetch(`http://127.0.0.1:${broker.addresses.http!.port}/health/ready`)
  const ask = async (): Promise<number> => (await (await broker.connect()).send(ApiVersions, 0, {})).errorCode

  broker.store.rules = [{ prefix: 'meta/brokers/', failBefore: 1 }]
  await eventually('the reason', async () => (await (await ready()).text()).includes('cut off'))
  await assert.rejects(ask(), /closed/)

  broker.store.rules = []
  await eventually('readiness', async () => (await ready()).ok)
  assert.equal(await ask(), 0)
})
