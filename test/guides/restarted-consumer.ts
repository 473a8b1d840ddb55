/** An application with the defaults of kafkajs, whose topic is created on first use. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import kafkajs from 'kafkajs'
import { eventually } from '../support/broker.ts'

const { Kafka, Partitioners, logLevel } = kafkajs

/** Its consumer handles one record and restarts. As with Kafka, it must get the eight records that were sent meanwhile. */
export async function assertRestartSkipsNothing(address: string): Promise<void> {
  const kafka = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING, connectionTimeout: 30_000 })
  const topic = `jobs-${randomUUID()}`
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  const send = (value: string) => producer.send({ topic, messages: [{ value }] })
  const seen: string[] = []
  const consumeUntil = async (last: string): Promise<void> => {
    const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 100 })
    let fetches = 0
    consumer.on(consumer.events.FETCH, () => fetches++)
    try {
      await consumer.subscribe({ topic })
      await consumer.run({ eachMessage: async ({ message }) => void seen.push(String(message.value)) })
      await eventually('a fetch', () => fetches > 0)
      await send(last)
      await eventually(`the record "${last}"`, () => seen.includes(last))
    } finally {
      await consumer.disconnect()
    }
  }
  const meanwhile = Array.from({ length: 8 }, (_, n) => `meanwhile ${n}`)
  await producer.connect()
  try {
    await consumeUntil('first')
    for (const value of meanwhile) await send(value)
    await consumeUntil('last')
  } finally {
    await producer.disconnect()
  }
  assert.deepEqual(seen, ['first', ...meanwhile, 'last'])
}
