/** kafkajs.ts [--guarded] BROKERS CLIENT…: runs clients of workloads.ts, and prints the lines of history.ts. */
import { parseArgs } from 'node:util'
import kafkajs from 'kafkajs'
import type { KafkaConfig, Producer } from 'kafkajs'
import { leavingSilentBrokers } from '../../../examples/kafkajs/silent-brokers.ts'
import { nextBeat } from '../time.ts'

const { values, positionals } = parseArgs({ options: { guarded: { type: 'boolean' } }, allowPositionals: true })
const [brokers, ...clients] = positionals
const make: typeof leavingSilentBrokers =
  values.guarded === true ? leavingSilentBrokers : (config, create) => create(new kafkajs.Kafka(config))

class Client {
  readonly #name: string
  readonly #topics: string[]
  readonly #config: KafkaConfig

  constructor(name: string, topics: string[]) {
    this.#name = name
    this.#topics = topics
    const logCreator = () => (entry: { log: object }) => console.error(name, JSON.stringify({ ...entry.log, stack: undefined }))
    this.#config = { clientId: name, brokers: [brokers!], logCreator }
  }

  /** The calls for different topics are concurrent, as in a server that shares one producer. */
  async produce(idempotent: boolean): Promise<void> {
    const producer = make(this.#config, kafka => kafka.producer({ idempotent }))
    // On a busy machine, the first connections can take longer than kafkajs waits.
    while (!(await producer.connect().then(() => true, this.#fail))) await nextBeat()
    const streams = this.#topics.map(async topic => {
      for (let number = 0; ; number++) {
        await nextBeat()
        this.#mark('sent', [topic], number)
        await this.#send(producer, topic, number).then(() => this.#mark('acked', [topic], number), this.#fail)
      }
    })
    await Promise.all(streams)
  }

  async transact(): Promise<void> {
    for (let number = 0; ; number++) {
      const producer = make(this.#config, kafka =>
        kafka.producer({ transactionalId: this.#name, idempotent: true, maxInFlightRequests: 1 }),
      )
      try {
        await producer.connect()
        for (; ; number++) {
          this.#mark('sent', this.#topics, number)
          const transaction = await producer.transaction()
          for (const topic of this.#topics) await this.#send(transaction, topic, number)
          this.#mark('held', this.#topics, number)
          await nextBeat()
          this.#mark('resumed', this.#topics, number)
          await transaction.commit()
          this.#mark('acked', this.#topics, number)
        }
      } catch (error) {
        this.#fail(error)
      }
      producer.disconnect().catch(console.error)
      await nextBeat()
    }
  }

  /** kafkajs restarts a consumer after most crashes. The others are errors, after which the application makes a new one. */
  async consume(groupId: string): Promise<void> {
    for (; ; await nextBeat()) {
      const consumer = make(this.#config, kafka => kafka.consumer({ groupId }))
      const crash = new Promise(resolve => consumer.on('consumer.crash', ({ payload }) => payload.restart || resolve(payload.error)))
      try {
        await consumer.subscribe({ topics: this.#topics, fromBeginning: true })
        await consumer.run({ eachMessage: async ({ message }) => this.#say('read', String(message.value).split(' ', 1)[0]!) })
        this.#fail(await crash)
      } catch (error) {
        this.#fail(error)
      }
    }
  }

  #send(sender: Pick<Producer, 'send'>, topic: string, number: number): Promise<unknown> {
    return sender.send({ topic, messages: [{ key: this.#name, value: `${this.#name}/${topic}/${number}` }] })
  }

  #mark(event: string, topics: readonly string[], number: number): void {
    for (const topic of topics) this.#say(event, `${this.#name}/${topic}/${number}`)
  }

  readonly #fail = (error: unknown): void => this.#say('error', String(error).replaceAll('\n', ' '))

  #say(event: string, text: string): void {
    console.log(`${Date.now()} ${this.#name} ${event} ${text}`)
  }
}

await Promise.all(
  clients.map(words => {
    const [role, name, topics, group] = words.split(':')
    const client = new Client(name!, topics!.split(','))
    if (role === 'group') return client.consume(group!)
    return role === 'transactional' ? client.transact() : client.produce(role === 'idempotent')
  }),
)
