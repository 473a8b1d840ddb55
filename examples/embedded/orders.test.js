// A test of an application against a real broker in the same process. Run it with: node --test orders.test.js
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { start } from 'bayou'
import { Kafka, Partitioners, logLevel } from 'kafkajs'

test('a consumer receives the order that was sent', async () => {
  await using broker = await start()
  const kafka = new Kafka({ brokers: [broker.address], logLevel: logLevel.ERROR })
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  // kafkajs disconnects only after its last fetch has returned, which takes 5 s by default.
  const consumer = kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 100 })
  try {
    await producer.connect()
    await producer.send({ topic: 'orders', messages: [{ key: '17', value: JSON.stringify({ total: 42 }) }] })

    const received = Promise.withResolvers()
    await consumer.subscribe({ topic: 'orders', fromBeginning: true })
    await consumer.run({ eachMessage: async ({ message }) => received.resolve(message) })
    const { key, value } = await received.promise
    assert.equal(String(key), '17')
    assert.deepEqual(JSON.parse(value), { total: 42 })
  } finally {
    await Promise.all([producer.disconnect(), consumer.disconnect()])
  }
})
