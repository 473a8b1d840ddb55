/** Shared by the tests of the main use with kafkajs. */
import assert from 'node:assert/strict'
import { Kafka, logLevel } from 'kafkajs'
import type { KafkaMessage } from 'kafkajs'
import { eventually } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'

process.env['KAFKAJS_NO_PARTITIONER_WARNING'] = '1'
export const fast = [
  '--num-partitions=4',
  '--group-initial-rebalance-delay-ms',
  '0',
  '--table-flush-interval-ms',
  '100',
  '--lane-checkpoint-interval-ms',
  '200',
]

export function client(broker: TestBroker, retries = 300): Kafka {
  return new Kafka({
    brokers: [broker.address],
    logLevel: logLevel.NOTHING,
    retry: { retries, initialRetryTime: 50, maxRetryTime: 500 },
  })
}

interface Seen {
  readonly partition: number
  readonly message: KafkaMessage
}

export async function consume(kafka: Kafka, topic: string, count: number, groupId = `g-${Math.random()}`): Promise<Seen[]> {
  const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 100 })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  const seen: Seen[] = []
  await consumer.run({
    eachMessage: ({ partition, message }) => {
      seen.push({ partition, message })
      return Promise.resolve()
    },
  })
  await eventually(`${count} messages of ${topic} (${seen.length} so far)`, () => seen.length >= count)
  await consumer.disconnect()
  return seen
}

export function assertInOrder(seen: readonly Seen[]): void {
  const next = new Map<number, number>()
  for (const { partition, message } of seen) {
    assert.equal(Number(message.offset), next.get(partition) ?? 0, `partition ${partition}`)
    next.set(partition, Number(message.offset) + 1)
  }
}
