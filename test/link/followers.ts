/** A link fetches from the follower in its rack, in a cluster of Apache Kafka. LINK_KAFKA as in kafka.ts. Needs Maven and a JDK. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Metadata } from '../../protocol/messages/03-metadata.ts'
import { eventually } from '../support/broker.ts'
import { folderWith } from '../support/certificates.ts'
import { TestCluster } from '../support/cluster.ts'
import { RealKafka } from './real-kafka.ts'
import { Side, Target, ask, metricSum } from './support.ts'

test('a link follows client.rack, and leaves a follower that is gone', async t => {
  const kafka = await RealKafka.start(2, {
    'broker.rack': id => `rack-${id}`,
    'replica.selector.class': 'org.apache.kafka.common.replica.RackAwareReplicaSelector',
    'replica.lag.time.max.ms': 2000,
    'broker.session.timeout.ms': 60_000,
  })
  const folder = await folderWith(t, { 'client.properties': 'client.rack=rack-1' })
  const flags = { '--http': '127.0.0.1:0', '--link-config-dir': folder, '--log-level': process.env['LINK_LOG'] ?? 'silent' }
  const cluster = await TestCluster.start(1, { flags })
  const [source, target] = [new Side(kafka.addresses[0]!), Target.of(cluster.brokers[0]!)]
  t.after(() => Promise.all([source.close(), target.close()]).then(() => Promise.all([cluster.stop(), kafka.stop()])))
  await eventually('both brokers', async () => (await ask(source.address, Metadata, 4, { topics: [] })).brokers.length === 2)
  const topics = [{ topic: 'orders', replicaAssignment: [{ partition: 0, replicas: [0, 1] }] }]
  await source.admin.createTopics({ topics, waitForLeaders: false })
  await target.ok(`link create prod --bootstrap ${source.address} --topics orders --command-config client.properties`)
  const comesFrom = (replica: string) =>
    eventually(`a record from the ${replica}`, async () => {
      const bytes = () => metricSum(cluster, 'bayou_link_copied_bytes_total', `replica="${replica}"`)
      const before = await bytes()
      await source.send('orders', 'x'.repeat(1000))
      await target.caughtUp(source, 'orders')
      return (await bytes()) > before
    })
  await comesFrom('follower')
  await kafka.kill(1)
  await comesFrom('leader')
  assert.ok((await target.equals(source, 'orders')).length >= 2)
})
