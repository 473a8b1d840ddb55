/** Finds clients that waste time or money, and names the setting to change in their library. */
import type { HeldBack } from '../cost/held-back.ts'
import type { ClientCounts, ClientUse } from '../metrics/client-usage.ts'
import { LIBRDKAFKA } from '../server/client-quirks.ts'
import type { Finding } from './finding.ts'

type Library = 'java' | 'librdkafka' | 'kafkajs' | 'kafka-python' | 'other'

interface Check {
  readonly id: string
  readonly severity: Finding['severity']
  /** Set for a habit that does harm only by making the client wait. It is named only in a client that is held back. */
  readonly explainsWaiting?: true
  /** Returns a description of the client's problem, or false if it has none. `rate` converts a count to a rate per second. */
  find(counts: ClientCounts, rate: (count: number) => number): string | false
  readonly advice: Partial<Record<Library, string>> & { readonly other: string }
}

/** Fewer events than this are too few to report a pattern. */
const EVENTS_MIN = 100
/** An idempotent producer has at most this many requests in flight, and each waits for a write to the store. */
const REQUESTS_IN_FLIGHT = 5
const WRITE_SECONDS = 0.05
const MB = 1_000_000

const checks: readonly Check[] = [
  {
    id: 'client.batch.size',
    severity: 'warning',
    explainsWaiting: true,
    find({ batches, defaultSizeBatches, batchBytes, produceRequests }) {
      if (defaultSizeBatches < EVENTS_MIN || defaultSizeBatches < batches / 2 || batchBytes / batches > 20_000) return false
      const limit = (REQUESTS_IN_FLIGHT * batchBytes) / (produceRequests || batches) / WRITE_SECONDS / MB
      return `The producer's batches are capped at about 16 KiB. With five requests in flight, this limits throughput to about ${limit.toFixed(1)} MB/s if an object store write takes 50 ms.`
    },
    advice: {
      java: 'Set batch.size=1000000 and linger.ms=20 in the producer. Raise buffer.memory if it writes to more than 30 partitions.',
      librdkafka: 'Set linger.ms=20, and leave batch.size at 1000000.',
      kafkajs: 'Pass more messages to each send() call, up to 1 MB.',
      'kafka-python': 'Set batch_size=1000000 and linger_ms=20.',
      other: 'Set batch.size=1000000 and linger.ms=20 in the producer.',
    },
  },
  {
    id: 'client.single.records',
    severity: 'warning',
    explainsWaiting: true,
    find: ({ batches, records, batchBytes }, rate) =>
      batches >= EVENTS_MIN &&
      rate(batches) >= 10 &&
      records < 2 * batches &&
      batchBytes / batches < 8192 &&
      `The producer sends ${Math.round(rate(batches))} batches per second with one record each. A producer that waits for every acknowledgement can send only one record per object store write.`,
    advice: {
      kafkajs: 'Pass many messages to each send() call.',
      'kafka-python': 'Set linger_ms=20, and do not call get() or flush() after each send().',
      other: 'Set linger.ms=20, and do not wait or flush after each record.',
    },
  },
  {
    id: 'client.compression',
    severity: 'info',
    find: ({ uncompressedBytes }, rate) =>
      uncompressedBytes >= 100 * MB &&
      rate(uncompressedBytes) >= MB &&
      `The producer sends ${Math.round(rate(uncompressedBytes) / MB)} MB/s uncompressed, which increases network traffic and the size of the write-ahead log.`,
    advice: {
      kafkajs: 'Pass compression: CompressionTypes.GZIP to send().',
      'kafka-python': "Set compression_type='zstd'.",
      other: 'Set compression.type=zstd or lz4 in the producer.',
    },
  },
  {
    id: 'client.commits',
    severity: 'warning',
    explainsWaiting: true,
    find: ({ commits }, rate) =>
      commits >= EVENTS_MIN &&
      rate(commits) >= 5 &&
      `The consumer commits offsets ${Math.round(rate(commits))} times per second. Each commit waits for an object store write, which your provider may charge for.`,
    advice: {
      kafkajs:
        'By default, it commits after each batch. Set autoCommit: false in consumer.run(), and call commitOffsets() every few seconds.',
      'kafka-python': 'Set auto_commit_interval_ms=5000, and do not call commit() for each record.',
      other: 'Set auto.commit.interval.ms=5000, and do not commit after each record.',
    },
  },
  {
    id: 'client.transactions',
    severity: 'info',
    find: ({ transactions, records }, rate) =>
      transactions >= EVENTS_MIN &&
      rate(transactions) >= 2 &&
      records < 10 * transactions &&
      `The producer completes ${Math.round(rate(transactions))} transactions per second with only a few records each. Each transaction needs several sequential object store writes.`,
    advice: { other: 'Put more records into each transaction. In Kafka Streams, set commit.interval.ms=1000.' },
  },
  {
    id: 'client.polling',
    severity: 'warning',
    find: ({ idleFetches, fetches }, rate) =>
      idleFetches >= EVENTS_MIN &&
      rate(idleFetches) >= 40 &&
      idleFetches > 0.9 * fetches &&
      `The consumer sends ${Math.round(rate(fetches))} fetch requests per second, and most of them return little or no data.`,
    advice: {
      librdkafka: 'Set fetch.wait.max.ms=500, and fetch.min.bytes to at least 1.',
      kafkajs: 'Set maxWaitTimeInMs: 500, and minBytes to at least 1.',
      'kafka-python': 'Set fetch_max_wait_ms=500, and fetch_min_bytes to at least 1.',
      other: 'Set fetch.max.wait.ms=500, and fetch.min.bytes to at least 1. New records are still delivered immediately.',
    },
  },
  {
    id: 'client.connections',
    severity: 'warning',
    find({ connections, producerIds }, rate) {
      if (producerIds >= EVENTS_MIN && rate(producerIds) >= 1)
        return `The client creates ${Math.round(rate(producerIds))} new producers per second.`
      return (
        connections >= 2 * EVENTS_MIN &&
        rate(connections) >= 2 &&
        `The client opens ${Math.round(rate(connections))} connections per second.`
      )
    },
    advice: {
      other: 'Create one client and reuse it, instead of creating one per message. Keep connections.max.idle.ms at several minutes.',
    },
  },
  {
    id: 'client.metadata',
    severity: 'info',
    find: ({ metadataRequests, connections }, rate) =>
      metadataRequests >= 5 * EVENTS_MIN + 2 * connections &&
      rate(metadataRequests) >= 10 &&
      `The client sends ${Math.round(rate(metadataRequests))} metadata requests per second.`,
    advice: {
      librdkafka: 'Set topic.metadata.refresh.interval.ms=300000, and check that the topics it uses exist.',
      kafkajs: 'Set metadataMaxAge: 300000, and check that the topics it uses exist.',
      'kafka-python': 'Set metadata_max_age_ms=300000, and check that the topics it uses exist.',
      other: 'Set metadata.max.age.ms=300000, and check that the topics it uses exist.',
    },
  },
]

/**
 * `uses` must come from all brokers, because a client's requests are counted where it connects, and its batches at their leaders. `found`
 * includes their results of `checkHeldBack`.
 */
export function* checkClients(uses: readonly ClientUse[], found: readonly Finding[]): Generator<Finding> {
  const heldBack = new Set(found.filter(({ id }) => id === 'client.held.back').map(({ subject }) => subject))
  for (const parts of Map.groupBy(uses, ({ host, software, clientId }) => `${host} ${software} ${clientId}`).values()) {
    const { clientId, host, software } = parts[0]!
    const seconds = Math.max(...parts.map(part => part.seconds))
    const counts = parts.map(part => part.counts).reduce(added)
    const name = subjectOf(clientId, host)
    const subject = software === '' ? name : `${name} (${software})`
    for (const check of checks) {
      if (check.explainsWaiting && !heldBack.has(name)) continue
      const { id, severity, advice } = check
      const message = check.find(counts, count => count / seconds)
      if (message !== false) yield { id, severity, subject, message, advice: adviceFor(advice, software, clientId) }
    }
  }
}

export function checkHeldBack(clients: readonly (HeldBack & { readonly ageMs: number })[]): Finding[] {
  return clients.map(({ clientId, host, message, advice, ageMs }) => ({
    id: 'client.held.back',
    severity: 'warning',
    subject: subjectOf(clientId, host),
    message: `${message} Last observed ${Math.round(ageMs / 1000)} s ago.`,
    advice,
  }))
}

function subjectOf(clientId: string, host: string): string {
  return `client ${clientId || '(no id)'} at ${host}`
}

function added(a: ClientCounts, b: ClientCounts): ClientCounts {
  const sum = { ...a }
  // A broker of another release may lack a count.
  for (const name of Object.keys(sum) as (keyof ClientCounts)[]) sum[name] += b[name] || 0
  return sum
}

/**
 * kafkajs sends no software name, so with a custom client id it looks like an old client of another library. Such a client gets both pieces
 * of advice.
 */
function adviceFor(advice: Check['advice'], software: string, clientId: string): string {
  const library = libraryOf(software, clientId)
  const mayBeKafkajs = library === 'other' && software === '' && advice.kafkajs !== undefined
  return mayBeKafkajs ? `With kafkajs: ${advice.kafkajs} Otherwise: ${advice.other}` : (advice[library] ?? advice.other)
}

/** Identifies the library by its software name, or by its default client id if it sends none. */
function libraryOf(software: string, clientId: string): Library {
  const name = software || clientId
  if (name === 'apache-kafka-java') return 'java'
  if (LIBRDKAFKA.test(name)) return 'librdkafka'
  if (name.startsWith('kafka-python')) return 'kafka-python'
  return name.startsWith('kafkajs') ? 'kafkajs' : 'other'
}
