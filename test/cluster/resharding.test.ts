/** An administrator splits and joins a topic while a client writes to it through a front. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import kafkajs from 'kafkajs'
import { shardConfig, shardCount } from '../../storage/journal/shards.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'

const PARTITIONS = [0, 1, 2, 3]

const cluster = await TestCluster.start(3, { flags: { '--broker-session-timeout-ms': '600000' } })
const kafka = new kafkajs.Kafka({ brokers: [cluster.brokers[0]!.address], logLevel: kafkajs.logLevel.NOTHING })
const [admin, producer, consumer] = [kafka.admin(), kafka.producer(), kafka.consumer({ groupId: 'readers', maxWaitTimeInMs: 100 })]
after(async () => {
  await Promise.all([admin, producer, consumer].map(client => client.disconnect()))
  await cluster.stop()
})

test('records without acknowledgements arrive once and in order through splits and joins', async () => {
  const topic = 'live'
  const id = await cluster.createTopic(topic, cluster.brokers[1]!, PARTITIONS.length)
  await Promise.all([admin, producer, consumer].map(client => client.connect()))
  const read = PARTITIONS.map((): number[] => [])
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ partition, message }) => void read[partition]!.push(Number(message.value)) })
  let sent = 0
  const send = async (): Promise<void> => {
    for (let i = 0; i < 3; i++, sent++)
      await producer.send({ topic, acks: 0, messages: PARTITIONS.map(partition => ({ partition, value: String(sent) })) })
  }
  for (const width of [2, 1, 4, 3, 4]) {
    const configEntries = [{ name: shardConfig, value: String(width) }]
    const resources = [{ type: kafkajs.ConfigResourceTypes.TOPIC, name: topic, configEntries }]
    let isAltered = false
    const altering = admin.alterConfigs({ validateOnly: false, resources }).finally(() => (isAltered = true))
    await eventually(`shards of ${width} partitions`, async () => {
      await send()
      await cluster.sync()
      return isAltered && shardCount(cluster.brokers[0]!.journal.state.topics.get(id)!) === Math.ceil(PARTITIONS.length / width)
    })
    await altering
  }
  await send()
  await eventually('the last records', () => read.every(values => values.at(-1) === sent - 1))
  for (const values of read) assert.deepEqual(values, [...Array(sent).keys()])
})
