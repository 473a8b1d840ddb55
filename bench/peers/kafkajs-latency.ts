/** Produces one record after the other with kafkajs, in the process of the bench. */
import { Kafka, Partitioners, logLevel } from 'kafkajs'

/** Returns the milliseconds that each record of 100 B took until its acknowledgement. */
export async function kafkajsLatencies(address: string, topic: string, seconds: number): Promise<number[]> {
  const kafka = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  const record = { topic, acks: -1, messages: [{ value: Buffer.alloc(100, 'x') }] }
  const ms: number[] = []
  await producer.connect()
  try {
    // The first one also asks for metadata and opens a connection.
    await producer.send(record)
    for (const end = performance.now() + seconds * 1000; performance.now() < end;) {
      const started = performance.now()
      await producer.send(record)
      ms.push(performance.now() - started)
    }
  } finally {
    await producer.disconnect()
  }
  return ms
}
