/** The application of kafkajs (applications.ts). */
import { readFile } from 'node:fs/promises'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ConsumerConfig, ConsumerRunConfig, KafkaMessage, ProducerConfig, ProducerBatch } from 'kafkajs'
import { codecNumber } from '../../../protocol/records/compression.ts'
import type { CodecName } from '../../../protocol/records/compression.ts'
import { kafkajs } from '../support/client.ts'
import type { Job, Outcome, Received } from './applications.ts'
import { ABORTED_KEY, checksumOf } from './cases.ts'
import type { Call } from './cases.ts'

/** The default of one second for a connection is too short for a busy machine. */
const clientOf = ({ address, name }: Job) => kafkajs(address, { clientId: name, retry: {}, connectionTimeout: 20_000 })

async function produce(job: Job): Promise<Omit<Outcome, 'id'>> {
  const calls = JSON.parse(await readFile(job.file, 'utf8')) as Call[]
  const { acks, timeout, compression = 'none', 'app.transactions': hasTransactions } = job.settings
  const sending = { acks, timeout, compression: codecNumber(compression as CodecName) } as ProducerBatch
  const startedMs = Date.now()
  const producer = clientOf(job).producer({
    ...(job.settings as ProducerConfig),
    ...(hasTransactions === true && { transactionalId: job.name }),
  })
  try {
    await producer.connect()
    for (const { rows, isAborted, pauseMs } of calls) {
      const topicMessages = Array.from(
        Map.groupBy(rows, ([topic]) => topic),
        ([topic, own]) => ({
          topic: job.topics[topic]!,
          messages: own.map(([, partition, key, value, header, ms]) => ({
            partition,
            key,
            value,
            headers: header === null ? {} : { header },
            timestamp: String(ms),
          })),
        }),
      )
      const transaction = hasTransactions === true ? await producer.transaction() : null
      await (transaction ?? producer).sendBatch({ ...sending, topicMessages })
      await (isAborted ? transaction?.abort() : transaction?.commit())
      if (pauseMs > 0) await sleep(pauseMs)
    }
    return { startedMs, endedMs: Date.now() }
  } finally {
    await producer.disconnect()
  }
}

async function consume(job: Job): Promise<Omit<Outcome, 'id'>> {
  const startedMs = Date.now()
  const consumer = clientOf(job).consumer({ ...(job.settings as Partial<ConsumerConfig>), groupId: job.name })
  const received: Received[] = []
  const done = Promise.withResolvers<number>()
  const times = new Set<string>()
  const take = (topic: string, partition: number, { offset, key, value, headers, timestamp }: KafkaMessage): void => {
    const isAborted = String(key) === ABORTED_KEY
    received.push([
      job.topics.indexOf(topic),
      partition,
      Number(offset),
      checksumOf(key, value, headers?.['header'] ?? null, timestamp),
      isAborted,
    ])
    if (!isAborted && times.add(timestamp).size === job.count) done.resolve(Date.now())
  }
  const handler: ConsumerRunConfig =
    job.settings['app.eachMessage'] === true
      ? { eachMessage: async ({ topic, partition, message }) => take(topic, partition, message) }
      : { eachBatch: async ({ batch }) => batch.messages.forEach(message => take(batch.topic, batch.partition, message)) }
  const timer = setTimeout(() => done.reject(new Error(`${job.count - times.size} records are missing`)), job.timeoutMs)
  consumer.on('consumer.crash', ({ payload }) => done.reject(payload.error))
  try {
    await consumer.subscribe({ topics: [...job.topics], fromBeginning: true })
    const [endedMs] = await Promise.all([done.promise, consumer.run({ ...job.settings, ...handler })])
    return { startedMs, endedMs, received }
  } finally {
    clearTimeout(timer)
    // It waits for the end of its last fetch, which the next case need not do.
    consumer.disconnect().catch((error: unknown) => console.error(`${job.name} cannot disconnect: ${String(error)}`))
  }
}

createInterface({ input: process.stdin })
  .on('close', () => process.exit())
  .on('line', line => {
    const job = JSON.parse(line) as Job
    void (job.role === 'produce' ? produce(job) : consume(job))
      .catch((error: unknown) => ({ error: String(error) }))
      .then(outcome => console.log(JSON.stringify({ id: job.id, ...outcome })))
  })
