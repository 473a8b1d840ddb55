// An ordinary Kafka program: reads the topics of two shops, converts local time to epoch milliseconds, and writes the topic `sales`.
//
//   node unify.js COUNT      ends when COUNT records have been written
import { kafka } from '../etl/kafka.js'
import { epochOf } from '../etl/local-time.js'

const count = Number(process.argv[2])
const admin = kafka.admin()
const consumer = kafka.consumer({ groupId: 'unify', maxWaitTimeInMs: 200 })
const producer = kafka.producer({ idempotent: true, maxInFlightRequests: 1 })
await Promise.all([admin.connect(), consumer.connect(), producer.connect()])
const configEntries = [{ name: 'bayou.table.flush.interval.ms', value: '1000' }]
await admin.createTopics({ topics: [{ topic: 'sales', configEntries }] })
await consumer.subscribe({ topics: ['new-york', 'paris'], fromBeginning: true })

let written = 0
const done = Promise.withResolvers()
await consumer.run({
  eachBatch: async ({ batch }) => {
    const messages = batch.messages.map(({ key, value }) => {
      const { zone, at, ...sale } = JSON.parse(value.toString())
      return { key, value: JSON.stringify({ shop: batch.topic, ...sale, epochMs: epochOf(zone, at) }) }
    })
    await producer.send({ topic: 'sales', acks: -1, messages })
    written += messages.length
    if (written >= count) done.resolve()
  },
})
await done.promise
await consumer.disconnect()
await Promise.all([producer.disconnect(), admin.disconnect()])
console.log(`${written} sales written in UTC`)
