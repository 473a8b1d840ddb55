/** The applications of the routine, as kafkajs with its defaults. */
import kafkajs from 'kafkajs'
import type { Producer } from 'kafkajs'
import { PARTITIONS } from './routine.ts'
import type { Clients, Habits, Message, Reader } from './routine.ts'

const { Kafka, Partitioners, logLevel } = kafkajs
/** kafkajs gives up within seconds while a broker restarts, and leaves further attempts to the application. */
const ATTEMPTS = 5

export class KafkajsClients implements Clients {
  readonly #kafka: kafkajs.Kafka
  /** By transactional id. */
  readonly #producers = new Map<string | undefined, Promise<Producer>>()

  constructor(brokers: () => string[]) {
    this.#kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING })
  }

  async send(topic: string, messages: readonly Message[]): Promise<void> {
    await this.#withProducer(undefined, producer => producer.send(recordOf(topic, messages)))
  }

  transact(id: string, topic: string, messages: readonly Message[]): ReturnType<Clients['transact']> {
    return this.#withProducer(id, async producer => {
      const transaction = await producer.transaction()
      await transaction.send(recordOf(topic, messages))
      // If the end fails, the next producer with this id ends the transaction.
      return (isCommitted: boolean) =>
        (isCommitted ? transaction.commit() : transaction.abort()).catch(error => this.#replace(id, producer, error))
    })
  }

  async read(groupId: string, topic: string, { fromEnd, neverCommits }: Habits = {}): Promise<Reader> {
    const consumer = this.#kafka.consumer({ groupId })
    const atEnd = new Set<number>()
    consumer.on(consumer.events.END_BATCH_PROCESS, ({ payload }) => payload.offsetLag === '0' && atEnd.add(payload.partition))
    consumer.on(consumer.events.CRASH, ({ payload }) => console.log(`the consumer of ${groupId} has crashed: ${payload.error.message}`))
    await consumer.subscribe({ topic, fromBeginning: !fromEnd })
    await consumer.run({ autoCommit: !neverCommits, eachMessage: async () => {} })
    return {
      get hasCaughtUp() {
        return atEnd.size === PARTITIONS
      },
      stop: () => consumer.disconnect(),
    }
  }

  async #withProducer<T>(transactionalId: string | undefined, use: (producer: Producer) => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      if (!this.#producers.has(transactionalId)) {
        const fresh = this.#kafka.producer({ transactionalId, createPartitioner: Partitioners.DefaultPartitioner })
        this.#producers.set(
          transactionalId,
          fresh.connect().then(() => fresh),
        )
      }
      const producer = await this.#producers.get(transactionalId)!
      try {
        return await use(producer)
      } catch (error) {
        if (attempt === ATTEMPTS) throw error
        await this.#replace(transactionalId, producer, error as Error)
      }
    }
  }

  async #replace(transactionalId: string | undefined, producer: Producer, { message }: Error): Promise<void> {
    console.log(`a producer is replaced: ${message}`)
    this.#producers.delete(transactionalId)
    await producer.disconnect()
  }
}

function recordOf(topic: string, messages: readonly Message[]): kafkajs.ProducerRecord {
  return { topic, messages: messages.map(message => ({ ...message, timestamp: `${message.timestamp}` })) }
}
