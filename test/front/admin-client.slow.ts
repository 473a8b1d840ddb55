/** The admin client of kafkajs asks a random connection for metadata, and does not repeat a call whose connection closes. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import { TestCluster } from '../support/cluster.ts'
import { topicAt } from './support.ts'

test('admin clients go on when their bootstrap broker begins to lead, and becomes their node', async t => {
  const cluster = await TestCluster.start(2)
  const standby = cluster.brokers[1]
  const admins = Array.from({ length: 32 }, (_, i) =>
    new Kafka({ clientId: `admin-${i}`, brokers: [standby.address], logLevel: logLevel.NOTHING }).admin(),
  )
  t.after(() => Promise.all(admins.map(admin => admin.disconnect())).then(() => cluster.stop()))
  const validate = async () => {
    for (const admin of admins)
      assert.ok(await admin.createTopics({ topics: [{ topic: 'new' }], validateOnly: true, waitForLeaders: false }))
  }
  await validate()
  await topicAt(cluster, standby)
  for (let round = 0; round < 4; round++) await validate()
})
