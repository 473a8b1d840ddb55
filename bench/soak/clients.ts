/** The load of a soak: steady topics whose clients come and go, and visitors with topics and groups of their own. All check their records. */
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka, Partitioners, logLevel } from 'kafkajs'
import type { Consumer, ITopicConfig, Producer } from 'kafkajs'

const partitions = 3
const recordsPerSend = 60
const sendMs = 3000
/** Sends after which the producer and the consumer of a steady topic are replaced. */
const sendsPerClient = 20
/** How long an acknowledged record may take to its consumer. The machine may be busy. */
const arrivalMs = 120_000
const padding = 'x'.repeat(100)

type Kind = 'idempotent' | 'transactional'

export class SoakClients {
  /** `lost` and `aborted but read` must stay 0. */
  readonly totals = { acknowledged: 0, read: 0, lost: 0, 'aborted but read': 0, 'topics deleted': 0, 'failed rounds': 0 }
  readonly #address: string
  readonly #signal: AbortSignal
  #ids = 0

  constructor(address: string, signal: AbortSignal) {
    this.#address = address
    this.#signal = signal
  }

  /** Runs until the signal aborts, and all that was acknowledged is read. A visitor comes every `visitMs`. */
  async run(visitMs: number): Promise<void> {
    const steady = [
      { topic: 'steady-plain', kind: 'idempotent', configs: {} },
      { topic: 'steady-json', kind: 'transactional', configs: { 'bayou.value.format': 'json' } },
      { topic: 'steady-compacted', kind: 'idempotent', configs: { 'cleanup.policy': 'compact', 'min.compaction.lag.ms': '300000' } },
    ] as const
    const admin = this.#client().admin()
    await admin.connect()
    await admin.createTopics({ topics: steady.map(({ topic, configs }) => topicConfig(topic, configs)) })
    await admin.disconnect()
    await Promise.all([
      ...steady.map(({ topic, kind }) => this.#repeat(0, () => this.#exchange(topic, topic, kind, sendsPerClient))),
      ...[0, 1, 2, 3].map(i => this.#pause(i * visitMs).then(() => this.#repeat(4 * visitMs, () => this.#visit(i)))),
    ])
  }

  async #repeat(everyMs: number, round: () => Promise<void>): Promise<void> {
    while (!this.#signal.aborted) {
      const due = this.#pause(Math.max(everyMs, sendMs))
      await round().catch((error: unknown) => {
        this.totals['failed rounds']++
        console.error(`a round failed: ${String(error)}`)
      })
      await due
    }
  }

  /** Two of the four visitors always use the same name. Two delete their groups; those of the others expire. */
  async #visit(visitor: number): Promise<void> {
    const groupId = `visitor-${this.#ids++}`
    const topic = visitor < 2 ? `visitor-again-${visitor}` : groupId
    const admin = this.#client().admin()
    await admin.connect()
    try {
      await admin.createTopics({ topics: [topicConfig(topic, visitor === 3 ? { 'bayou.value.format': 'json' } : {})] })
      await this.#exchange(topic, groupId, visitor % 2 === 0 ? 'idempotent' : 'transactional', 2)
      if (visitor % 3 === 0) await admin.deleteGroups([groupId])
    } finally {
      await admin.deleteTopics({ topics: [topic], timeout: arrivalMs })
      this.totals['topics deleted']++
      await admin.disconnect()
    }
  }

  /** A new producer sends, and a new member of the group must read all that was acknowledged. */
  async #exchange(topic: string, groupId: string, kind: Kind, sends: number): Promise<void> {
    const id = `soak-${this.#ids++}`
    const client = this.#client()
    const producer = client.producer({
      createPartitioner: Partitioners.DefaultPartitioner,
      allowAutoTopicCreation: false,
      idempotent: true,
      ...(kind === 'transactional' && { transactionalId: id }),
    })
    const consumer = client.consumer({ groupId, allowAutoTopicCreation: false, maxWaitTimeInMs: 1000 })
    const acknowledged: string[] = []
    const read = new Set<string>()
    try {
      await Promise.all([producer.connect(), this.#consume(consumer, topic, read)])
      for (let n = 0; n < sends && !this.#signal.aborted; n++) {
        const isAborted = kind === 'transactional' && n % 5 === 4
        const values = Array.from({ length: recordsPerSend }, (_, i) => JSON.stringify({ id, n, i, isAborted, padding }))
        await send(producer, kind, topic, values, isAborted)
        if (!isAborted) acknowledged.push(...values)
        await this.#pause(sendMs)
      }
      const missing = (): number => acknowledged.filter(value => !read.has(value)).length
      for (const endMs = performance.now() + arrivalMs; missing() > 0 && performance.now() < endMs;) await sleep(200)
      this.totals.acknowledged += acknowledged.length
      this.totals.read += acknowledged.length - missing()
      this.totals.lost += missing()
      this.totals['aborted but read'] += [...read].filter(value => value.includes('"isAborted":true')).length
    } finally {
      await Promise.all([producer.disconnect(), consumer.disconnect()])
    }
  }

  async #consume(consumer: Consumer, topic: string, read: Set<string>): Promise<void> {
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({
      eachBatch: ({ batch }) => {
        for (const { value } of batch.messages) read.add(String(value))
        return Promise.resolve()
      },
    })
  }

  #client(): Kafka {
    const clientId = `client-${this.#ids++}`
    return new Kafka({ brokers: [this.#address], clientId, logLevel: logLevel.NOTHING, connectionTimeout: 30_000 })
  }

  /** Ends early at the signal. */
  async #pause(ms: number): Promise<void> {
    await sleep(ms, undefined, { signal: this.#signal }).catch(() => undefined)
  }
}

async function send(producer: Producer, kind: Kind, topic: string, values: readonly string[], isAborted: boolean): Promise<void> {
  const record = { topic, messages: values.map((value, i) => ({ key: String(i), value })) }
  if (kind === 'idempotent') return void (await producer.send(record))
  const transaction = await producer.transaction()
  await transaction.send(record)
  await (isAborted ? transaction.abort() : transaction.commit())
}

function topicConfig(topic: string, configs: Readonly<Record<string, string>>): ITopicConfig {
  return { topic, numPartitions: partitions, configEntries: Object.entries(configs).map(([name, value]) => ({ name, value })) }
}
