/** Which connections are closed because librdkafka may wait for a coordinator that has left. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { ApiVersions } from '../../protocol/messages/18-api-versions.ts'
import { AddOffsetsToTxn } from '../../protocol/messages/25-add-offsets-to-txn.ts'
import { EndTxn } from '../../protocol/messages/26-end-txn.ts'
import { TxnOffsetCommit } from '../../protocol/messages/28-txn-offset-commit.ts'
import { TestCluster } from '../support/cluster.ts'
import type { RawClient } from '../support/raw-client.ts'
import { quiet } from './support.ts'

const cluster = await TestCluster.start(2, { flags: quiet })
after(() => cluster.stop())
const clients: RawClient[] = []
const producer = (client: RawClient) => ({ transactionalId: `x-${clients.indexOf(client)}`, producerId: 0, producerEpoch: 0 })
const addOffsets = (client: RawClient) => client.send(AddOffsetsToTxn, 3, { ...producer(client), groupId: 'g' })
const end = (client: RawClient) => client.send(EndTxn, 3, { ...producer(client), committed: true })

async function connect(clientSoftwareName: string): Promise<RawClient> {
  const client = await cluster.brokers[0]!.connect()
  await client.send(ApiVersions, 3, { clientSoftwareName, clientSoftwareVersion: '2.12.0' })
  clients.push(client)
  return client
}

test('librdkafka is disconnected if it is silent after AddOffsetsToTxn, and the brokers are new to its connection', async () => {
  const [java, ended, known] = [await connect('apache-kafka-java'), await connect('librdkafka'), await connect('librdkafka')]
  await addOffsets(java)
  await Promise.all([addOffsets(ended), end(ended), addOffsets(known), end(known), addOffsets(known)])
  const [healthy, toGroup] = [await connect('librdkafka'), await connect('librdkafka')]
  await addOffsets(healthy)
  await toGroup.send(TxnOffsetCommit, 2, { ...producer(healthy), groupId: 'g', topics: [] })
  const fresh = await connect('confluent-kafka-python')
  await addOffsets(fresh)
  await fresh.closed()
  assert.deepEqual([java.isOpen, ended.isOpen, healthy.isOpen, known.isOpen], [true, true, true, true])
  await cluster.brokers[1]!.stop()
  await known.closed()
  assert.deepEqual([java.isOpen, ended.isOpen], [true, true])
})

test('the repetition of a refused AddOffsetsToTxn does not make the brokers known to its connection', async () => {
  const client = await connect('librdkafka')
  assert.notEqual((await addOffsets(client)).errorCode, 0)
  await addOffsets(client)
  await client.closed()
})
