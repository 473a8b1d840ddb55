/** kafkajs with its defaults, in the process of the bench. */
import { Kafka, Partitioners, logLevel } from 'kafkajs'
import type { ProducerConfig } from 'kafkajs'

const WARM_UP_MS = 1000

const kafkaAt = (address: string): Kafka => new Kafka({ brokers: [address], logLevel: logLevel.NOTHING })

/** Keeps this many calls of `send` open, each with a record of 1 kB. Returns the records a second. */
export async function kafkajsSendRate(
  address: string,
  topic: string,
  atOnce: number,
  seconds: number,
  config: ProducerConfig = {},
): Promise<number> {
  const producer = kafkaAt(address).producer({ createPartitioner: Partitioners.DefaultPartitioner, ...config })
  const record = { topic, messages: [{ value: Buffer.alloc(1000, 'x') }] }
  await producer.connect()
  try {
    await producer.send(record)
    const fromMs = performance.now() + WARM_UP_MS
    const untilMs = fromMs + seconds * 1000
    let records = 0
    const send = async (): Promise<void> => {
      for (await producer.send(record); performance.now() < untilMs; await producer.send(record)) if (performance.now() >= fromMs) records++
    }
    await Promise.all(Array.from({ length: atOnce }, send))
    return records / seconds
  } finally {
    await producer.disconnect()
  }
}

/** Consumes the topic during the work. Returns its result, and the age of each record on its arrival, in their order. */
export async function besideKafkajsConsumer<T>(
  address: string,
  topic: string,
  work: () => Promise<T>,
  partitionsConsumedConcurrently = 1,
  groupId = `${topic}-${partitionsConsumedConcurrently}`,
): Promise<[result: T, agesMs: number[]]> {
  const consumer = kafkaAt(address).consumer({ groupId })
  const agesMs: number[] = []
  await consumer.connect()
  try {
    await consumer.subscribe({ topic })
    await consumer.run({
      partitionsConsumedConcurrently,
      eachMessage: async ({ message }) => void agesMs.push(Date.now() - Number(message.timestamp)),
    })
    return [await work(), agesMs]
  } finally {
    await consumer.disconnect()
  }
}
