/** A cluster works while some of its brokers have the previous release, through an upgrade and a rollback. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import kafkajs from 'kafkajs'
import { InitProducerId } from '../../protocol/messages/22-init-producer-id.ts'
import { AddOffsetsToTxn } from '../../protocol/messages/25-add-offsets-to-txn.ts'
import { EndTxn } from '../../protocol/messages/26-end-txn.ts'
import { httpClient } from '../../src/contract/http-client.ts'
import { isError } from '../api/support.ts'
import { eventually, freshStore, removeStore, startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { RawClient } from '../support/raw-client.ts'
import { lastRelease, programOf } from './releases.ts'

const args = [
  '--auto-leader-rebalance-enable=false',
  '--broker-session-timeout-ms=600000',
  '--offsets-topic-num-partitions=1',
  '--transaction-state-log-num-partitions=1',
]
// kafkajs sends each attempt of FindCoordinator to a random node that it knows, also to one that has stopped (docs/CLUSTERS.md).
const options = { logLevel: kafkajs.logLevel.NOTHING, connectionTimeout: 10_000, retry: { retries: 25, maxRetryTime: 2000 } }

/** Broker 0 coordinates. What kafkajs does not repeat is passed on to it. */
async function endTransactionAtOther(brokers: readonly TestBroker[]): Promise<void> {
  const clients = await Promise.all(brokers.map(({ address }) => RawClient.connect(address)))
  try {
    const transactionalId = 'raw'
    const { producerId, producerEpoch } = await clients[0]!.send(InitProducerId, 1, { transactionalId, transactionTimeoutMs: 60_000 })
    const request = { transactionalId, producerId, producerEpoch, groupId: 'g', committed: true }
    isError((await clients[1]!.send(AddOffsetsToTxn, 1, request)).errorCode, 'NONE')
    isError((await clients[1]!.send(EndTxn, 1, request)).errorCode, 'NONE')
  } finally {
    for (const client of clients) client.close()
  }
}

/** Whichever broker leads the topic and the group. The record that it adds changes no sum. */
async function useHttpApi(url: string, topic: string): Promise<void> {
  const api = httpClient({ url })
  const group = 'readers'
  const { records } = await api.call('POST /topics/:topic/records', { topic, records: [{ value: '{"amount":0}' }] })
  const { offset } = records[0]!
  assert.equal((await api.call('GET /topics/:topic/records', { topic })).records.at(-1)?.offset, offset)
  assert.equal((await api.call('GET /topics/:topic', { topic })).name, topic)
  assert.equal((await api.call('GET /topics/:topic/table', { topic })).freshness.trouble, null)
  await api.call('POST /groups/:group/reset', { group, topic, to: { offset } })
  assert.match(JSON.stringify(await api.call('GET /groups', {})), /"readers"/)
  assert.match(JSON.stringify(await api.call('GET /groups/:group', { group })), new RegExp(`"${topic}"`))
  await api.call('DELETE /groups/:group', { group })
}

for (const coordinator of ['old', 'new']) {
  test(`a broker of ${lastRelease.name} and a new one serve each other's topics and schemas; the ${coordinator} one coordinates`, async t => {
    const store = await freshStore()
    const oldId = coordinator === 'old' ? 0 : 1
    const start = (id: number, isOld = id === oldId, port = 0) =>
      startTestBroker({
        store,
        port,
        args: [...args, `--node-id=${id}`, '--sql-timeout-ms=150000'],
        readyMs: 120_000,
        ...(isOld && { program: programOf(lastRelease) }),
      })
    // The previous release cannot join a cluster that this one has created.
    if (oldId !== 0) assert.equal(await (await start(0, true)).stop(), 0)
    const brokers = [await start(0), await start(1)]
    const clients = brokers.map(({ address }) => new kafkajs.Kafka({ brokers: [address], ...options }))
    const admin = clients[0]!.admin()
    const producers = clients.map((kafka, id) =>
      kafka.producer({ transactionalId: `app-${id}`, createPartitioner: kafkajs.Partitioners.DefaultPartitioner }),
    )
    t.after(async () => {
      await Promise.all([admin, ...producers].map(client => client.disconnect()))
      await Promise.all(brokers.map(broker => broker.kill()))
      await removeStore(store)
    })
    const post = async (id: number, path: string, body: object): Promise<Record<string, unknown>> => {
      const headers = { 'content-type': 'application/json' }
      const response = await fetch(brokers[id]!.http + path, { method: 'POST', headers, body: JSON.stringify(body) })
      const text = await response.text()
      assert.equal(response.status, 200, `${path} of broker ${id}: ${text}`)
      return JSON.parse(text) as Record<string, unknown>
    }
    for (const { http } of brokers)
      await eventually('both brokers', async () => (await (await fetch(`${http}/metrics`)).text()).includes('\nbayou_cluster_brokers 2\n'))

    const topics = ['at_0', 'at_1']
    const configEntries = [{ name: 'bayou.value.format', value: 'json' }]
    await admin.createTopics({
      topics: topics.map((topic, id) => ({ topic, configEntries, replicaAssignment: [{ partition: 0, replicas: [id] }] })),
    })
    const commit = async (id: number, amount: number): Promise<void> => {
      await producers[id]!.connect()
      const transaction = await producers[id]!.transaction()
      for (const topic of topics) await transaction.send({ topic, messages: [{ value: JSON.stringify({ amount }) }] })
      await transaction.commit()
    }
    // The markers of a transaction may follow its acknowledgement.
    const expectSum = (id: number, sum: number): Promise<unknown> =>
      eventually(`the sum ${sum} at broker ${id}`, async () => {
        const sql = topics.map(topic => `SELECT sum(amount)::INTEGER FROM ${topic}`).join(' UNION ALL ')
        return String((await post(id, '/api/v1/sql', { sql }))['rows']) === `${sum},${sum}`
      })
    await commit(0, 1)
    await commit(1, 10)
    for (const id of [0, 1]) await expectSum(id, 11)
    for (const [id, type] of ['"string"', '"long"'].entries()) {
      const registered = await post(id, `/subjects/from-${id}/versions`, { schema: type })
      assert.equal((await post(1 - id, `/subjects/from-${id}`, { schema: type }))['id'], registered['id'])
    }

    for (const { http } of brokers) for (const topic of topics) await useHttpApi(http, topic)
    await endTransactionAtOther(brokers)
    const refused = httpClient({ url: brokers[1 - oldId]!.http }).call('POST /cluster/upgrade', {})
    await assert.rejects(refused, new RegExp(`Broker ${oldId} runs ${lastRelease.name}. Upgrade or stop it first`))

    // The upgrade ends, and both brokers are rolled back. The other broker serves during each restart.
    let sum = 11
    for (const [id, isOld] of [
      [oldId, false],
      [1 - oldId, true],
      [oldId, true],
    ] as const) {
      await producers[id]!.disconnect()
      assert.equal(await brokers[id]!.stop(), 0)
      await commit(1 - id, 100)
      brokers[id] = await start(id, isOld, Number(brokers[id]!.address.split(':')[1]))
      await commit(id, 1000)
      await expectSum(id, (sum += 1100))
    }
  })
}
