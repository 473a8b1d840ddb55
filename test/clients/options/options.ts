/**
 * The options of each library that change what a broker sees, with values that its documentation and tuning guides advise. Each option also
 * has its default. Settings that are only valid together are one option. Those that begin with `app.` say how the application uses the
 * library. Partitioners are left out, because each record names its partition, so that the records of two runs can be compared.
 */
export type Settings = Readonly<Record<string, string | number | boolean>>
export type Option = readonly Settings[]
export type Library = 'kafkajs' | 'librdkafka' | 'java'

const KiB = 1024
const MiB = 1024 * KiB
const either = (...choices: Settings[]): Option => [{}, ...choices]
const values = (name: string, ...all: Settings[string][]): Option => either(...all.map(value => ({ [name]: value })))
const codecs = ['gzip', 'snappy', 'lz4', 'zstd']

/** What Java and librdkafka call by the same names. */
const producerOfBoth = [
  either(
    { acks: 0, 'enable.idempotence': false },
    { acks: 1, 'enable.idempotence': false },
    { acks: 'all', 'enable.idempotence': true },
    { 'app.transactions': true },
  ),
  values('compression.type', ...codecs),
  values('linger.ms', 0, 20, 100),
  values('max.in.flight.requests.per.connection', 1, 5),
  values('request.timeout.ms', 15_000, 60_000),
  values('app.flush', true),
]
const consumerOfBoth = [
  values('fetch.min.bytes', 100_000, MiB, 10 * MiB),
  values('max.partition.fetch.bytes', 64 * KiB, 10 * MiB),
  values('isolation.level', 'read_committed', 'read_uncommitted'),
  values('client.rack', 'zone-a'),
  either({ 'auto.commit.interval.ms': 100 }, { 'enable.auto.commit': false, 'app.commit': true }),
]
const groups = (cooperative: string): Option =>
  either(
    { 'app.assign': true },
    { 'group.protocol': 'consumer' },
    { 'partition.assignment.strategy': cooperative, 'session.timeout.ms': 10_000, 'heartbeat.interval.ms': 1000 },
    { 'group.instance.id': 'static', 'session.timeout.ms': 120_000, 'max.poll.interval.ms': 600_000 },
  )

export const options: Readonly<Record<Library, { readonly producer: readonly Option[]; readonly consumer: readonly Option[] }>> = {
  kafkajs: {
    producer: [
      either({ acks: 0 }, { acks: 1 }, { idempotent: true }, { 'app.transactions': true, idempotent: true }),
      values('compression', ...codecs),
      values('maxInFlightRequests', 1, 5),
      values('timeout', 5000),
      values('metadataMaxAge', 1000),
      values('allowAutoTopicCreation', false),
      values('app.callBytes', 100 * KiB, 900 * KiB),
    ],
    consumer: [
      values('minBytes', 100_000, MiB, 10 * MiB),
      values('maxWaitTimeInMs', 100, 500, 2000),
      values('maxBytesPerPartition', 64 * KiB, 10 * MiB),
      values('maxBytes', MiB, 50 * MiB),
      values('readUncommitted', true),
      values('rackId', 'zone-a'),
      values('maxInFlightRequests', 1),
      values('partitionsConsumedConcurrently', 3),
      either({ sessionTimeout: 10_000, heartbeatInterval: 1000 }, { sessionTimeout: 120_000, rebalanceTimeout: 300_000 }),
      either({ autoCommit: false }, { autoCommitInterval: 100 }, { autoCommitThreshold: 500, 'app.eachMessage': true }),
    ],
  },
  librdkafka: {
    producer: [
      ...producerOfBoth,
      values('batch.size', 16 * KiB, 200_000),
      values('batch.num.messages', 100, 100_000),
      values('socket.nagle.disable', true, false),
      values('socket.send.buffer.bytes', MiB),
    ],
    consumer: [
      ...consumerOfBoth,
      values('fetch.wait.max.ms', 10, 100, 2000),
      values('fetch.max.bytes', MiB, 100 * MiB),
      either(
        { 'queued.min.messages': 1000, 'fetch.queue.backoff.ms': 10 },
        { 'queued.max.messages.kbytes': 1024, 'fetch.queue.backoff.ms': 100 },
      ),
      values('check.crcs', true),
      values('enable.partition.eof', true),
      values('socket.receive.buffer.bytes', MiB),
      groups('cooperative-sticky'),
    ],
  },
  java: {
    producer: [
      ...producerOfBoth,
      values('batch.size', 64 * KiB, 200_000, 1_000_000),
      values('max.request.size', 256 * KiB, 10 * MiB),
      values('send.buffer.bytes', -1, MiB),
      values('metadata.max.age.ms', 1000),
    ],
    consumer: [
      ...consumerOfBoth,
      values('fetch.max.wait.ms', 10, 100, 2000),
      values('fetch.max.bytes', MiB, 100 * MiB),
      values('max.poll.records', 100, 5000),
      values('receive.buffer.bytes', -1, MiB),
      groups('org.apache.kafka.clients.consumer.CooperativeStickyAssignor'),
    ],
  },
}

/** What most guides advise for throughput. It is also tried alone, where each read fills its partition's limit. */
export const mostAdvised: Readonly<Record<Library, Settings>> = {
  kafkajs: { minBytes: MiB },
  librdkafka: { 'fetch.min.bytes': MiB, 'fetch.wait.max.ms': 2000 },
  java: { 'fetch.min.bytes': MiB, 'fetch.max.wait.ms': 2000 },
}
