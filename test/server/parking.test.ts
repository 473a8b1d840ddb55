/** Produce and OffsetCommit requests that wait for the store are limited by their memory, not by their number. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { OffsetCommit } from '../../protocol/messages/08-offset-commit.ts'
import { parkedBytes } from '../../src/server/exchange.ts'
import { batchOf, produceOk } from '../api/support.ts'
import { behindOneAddress, holdWrites, topicAt } from '../front/support.ts'
import { TestCluster } from '../support/cluster.ts'
import { RawClient, correlationId, echoFrame, echoHandler, eventually, startTestServer } from './harness.ts'

for (const [name, isThroughFront, flags, admitted] of [
  ['at their leader', false, {}, 300],
  ['through a front', true, {}, 300],
  ['unless connection.inflight.max is set', false, { '--connection-inflight-max': '64' }, 64],
] as const) {
  test(`hundreds of requests of one connection share a write, ${name}`, async t => {
    const cluster = await TestCluster.start(isThroughFront ? 2 : 1, { flags: { ...(isThroughFront && behindOneAddress), ...flags } })
    t.after(() => cluster.stop())
    const leader = cluster.brokers.at(-1)!
    const topic = await topicAt(cluster, leader)
    const client = await cluster.brokers[0]!.connect()
    await produceOk(client, topic, batchOf(['first']))
    const log = leader.services.engine.partition(topic.id, 0)!
    let acceptedAtFirstAnswer = 0
    const release = holdWrites(t, leader)
    const sent = Array.from({ length: 300 }, (_, n) => produceOk(client, topic, batchOf([`${n}`])))
    await eventually(() => log.logEndOffset > admitted, 'the requests are accepted')
    log.whenDurable(1, () => (acceptedAtFirstAnswer = log.logEndOffset - 1))
    release()
    assert.deepEqual(
      await Promise.all(sent),
      sent.map((_, n) => n + 1),
    )
    assert.equal(acceptedAtFirstAnswer, admitted)
  })

  test(`hundreds of commits of one connection share a write, ${name}`, async t => {
    const cluster = await TestCluster.start(isThroughFront ? 2 : 1, { flags: { ...(isThroughFront && behindOneAddress), ...flags } })
    t.after(() => cluster.stop())
    const coordinator = cluster.brokers[0]!
    const { offsets } = coordinator.services.groups
    const topic = await topicAt(cluster, cluster.brokers.at(-1)!)
    const client = await cluster.brokers.at(-1)!.connect()
    await produceOk(client, topic, batchOf(Array.from({ length: 307 }, () => 'record')))
    const commit = async (committedOffset: number): Promise<number> => {
      const topics = [{ name: topic.name, partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: '' }] }]
      return (await client.send(OffsetCommit, 8, { groupId: 'g', memberId: '', topics })).topics[0]!.partitions[0]!.errorCode
    }
    await commit(0)
    let inFirstTurn = 0
    const original = offsets.commit.bind(offsets)
    const { mock } = t.mock.method(offsets, 'commit', (request: Parameters<typeof original>[0]) => {
      queueMicrotask(() => (inFirstTurn ||= mock.callCount()))
      return original(request)
    })
    const release = holdWrites(t, coordinator)
    const sent = Array.from({ length: 300 }, (_, n) => commit(n + 1))
    await eventually(() => mock.callCount() >= admitted, 'the commits are accepted')
    assert.equal(mock.callCount(), admitted)
    assert.ok(inFirstTurn < 300, 'other clients get a turn')
    release()
    assert.deepEqual(new Set(await Promise.all(sent)), new Set([0]))
    assert.deepEqual(await offsets.lagOf('g'), [{ topic: topic.name, topicId: topic.id, partition: 0, records: 7 }])
  })
}

test('parked requests fill the memory budget, also those that park later, and return all of it', async t => {
  const { promise, resolve } = Promise.withResolvers<void>()
  let started = 0
  const handler = echoHandler(async (request, context) => {
    started++
    await Promise.resolve()
    context.park()
    await promise
    return request
  })
  const { port, server } = await startTestServer(t, [handler], { inflightMax: 4, budgetBytes: 200 * parkedBytes })
  const client = await RawClient.connect(port, t)
  const ids = Array.from({ length: 500 }, (_, id) => id)
  client.write(Buffer.concat(ids.map(id => echoFrame(id))))
  await eventually(() => server.budget.waiting === 1, 'the connection waits for memory')
  assert.ok(started > 90 && started < 110, `${started} requests take half of the budget`)
  resolve()
  assert.deepEqual((await client.receive(ids.length)).map(correlationId), ids)
  await eventually(() => server.budget.usedBytes === 0, 'all memory is free')
})
