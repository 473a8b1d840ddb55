/** kafkajs with its default retries, and a cluster for it. */
import type { test } from 'node:test'
import kafkajs from 'kafkajs'
import { readFrom } from '../api/support.ts'
import type { TestTopic } from '../api/support.ts'
import { TestCluster } from '../support/cluster.ts'
import type { ClusterBroker } from '../support/cluster.ts'
import { hostOf } from '../support/loopback.ts'
import { quiet, startBalancer, topicAt } from './support.ts'

export const createPartitioner = kafkajs.Partitioners.DefaultPartitioner

/** Brokers with an address and a topic each. `ready` has those that are not stopping. */
export async function scene(t: test.TestContext, isBalanced: boolean, count = 3, flags: Record<string, string> = {}) {
  const ready = new Set<ClusterBroker>()
  const balancer = await startBalancer(() => [...ready])
  const cluster = await TestCluster.start(count, {
    hostOf,
    flags: { ...quiet, ...flags, ...(isBalanced && { '--one-address': balancer.address }) },
  })
  for (const broker of cluster.brokers) ready.add(broker)
  const topics = await Promise.all(cluster.brokers.map(leader => topicAt(cluster, leader)))
  const brokers = isBalanced ? [balancer.address] : cluster.brokers.map(({ address }) => address)
  const connected: { disconnect(): Promise<void> }[] = []
  t.after(async () => {
    await Promise.all(connected.map(client => client.disconnect()))
    await cluster.stop()
    balancer.close()
  })
  const kafka = (clientId: string, config: Partial<kafkajs.KafkaConfig> = {}): kafkajs.Kafka =>
    new kafkajs.Kafka({ brokers, clientId, logLevel: kafkajs.logLevel.NOTHING, connectionTimeout: 10_000, ...config })
  const connect = async <Client extends (typeof connected)[number] & { connect(): Promise<void> }>(client: Client): Promise<Client> => {
    connected.push(client)
    await client.connect()
    return client
  }
  const valuesOf = async (topic: TestTopic): Promise<string[]> =>
    (await readFrom(await (await cluster.leaderOf(topic.id)).connect(), topic)).map(({ value }) => value!)
  return { cluster, ready, topics, kafka, connect, valuesOf }
}
