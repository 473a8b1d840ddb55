/** Both sides of a link as tests see them. Records are read with a reader of their own, not with the code of links. */
import assert from 'node:assert/strict'
import { Kafka, Partitioners, logLevel } from 'kafkajs'
import type { Admin, Message, Producer, ProducerConfig } from 'kafkajs'
import { KafkaError, isRetriable } from '../../protocol/errors.ts'
import { Fetch } from '../../protocol/messages/01-fetch.ts'
import { ListOffsets } from '../../protocol/messages/02-list-offsets.ts'
import { Metadata } from '../../protocol/messages/03-metadata.ts'
import { DeleteRecords } from '../../protocol/messages/21-delete-records.ts'
import { ApiVersions } from '../../protocol/messages/18-api-versions.ts'
import { iterateBatches, readBatchHeader } from '../../protocol/records/batch.ts'
import { recordsOf } from '../../protocol/records/record.ts'
import { OWN_REPLICA } from '../../src/fetch/told-ends.ts'
import type { LinkStatus } from '../../src/contract/links.ts'
import { ASK_MS } from '../../src/link/sync/group-sync.ts'
import { Serial } from '../../storage/tasks/serial.ts'
import { bayou, output } from '../cli/support.ts'
import type { Result } from '../cli/support.ts'
import { eventually } from '../support/broker.ts'
import type { ClusterBroker, TestCluster } from '../support/cluster.ts'
import { RawClient } from '../support/raw-client.ts'
import type { AskedApi } from '../support/raw-client.ts'

export interface Read {
  readonly offset: number
  readonly timestamp: number
  readonly timestampType: number
  readonly key: string | null
  readonly value: string | null
  readonly headers: readonly (readonly [string, string | null])[]
}

const text = (bytes: Uint8Array | string | null): string | null => (bytes === null ? null : Buffer.from(bytes).toString())

export async function ask<In, Out>(address: string, api: AskedApi<In, Out>, version: number, request: NoInfer<In>): Promise<Out> {
  const client = await RawClient.connect(address)
  // A connection that begins with Fetch is taken for one of kafkajs.
  const greeting = api.name === 'Fetch' ? client.send(ApiVersions, 2, {}) : Promise.resolve()
  return await greeting.then(() => client.send(api, version, request)).finally(() => client.close())
}

/** Repeats a request as a client would. A mirror refuses one for which its source is too slow. */
export function answered<T extends { errorCode: number }>(what: string, send: () => Promise<T>): Promise<T> {
  return eventually(what, () => send().then(answer => !isRetriable(answer.errorCode) && answer)) as Promise<T>
}

/** The same for OffsetFetch. A coordinator that has waited `ASK_MS` for the source answers with its last copy. */
export function offsetsAnswered<T extends { errorCode: number }>(send: () => Promise<T>): Promise<T> {
  return answered('the offsets', async () => {
    const untilMs = performance.now() + ASK_MS
    const answer = await send()
    return performance.now() < untilMs ? answer : { ...answer, errorCode: KafkaError.REQUEST_TIMED_OUT }
  })
}

/** The sum of a metric over the brokers, in the series that have `label`. */
export async function metricSum({ brokers }: TestCluster, name: string, label = ''): Promise<number> {
  const texts = await Promise.all(brokers.map(({ services }) => services.metrics.registry.metrics()))
  const series = new RegExp(`^${name}[{ ].*`, 'gm')
  const lines = texts.flatMap(one => one.match(series) ?? []).filter(line => line.includes(label))
  return lines.reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0)
}

/** Apache Kafka or Bayou. */
export class Side {
  readonly address: string
  readonly kafka: Kafka
  readonly admin: Admin
  readonly #clients: { disconnect(): Promise<void> }[] = []
  #producer: Promise<Producer> | undefined

  constructor(address: string) {
    this.address = address
    this.kafka = new Kafka({
      brokers: address.split(','),
      logLevel: logLevel.NOTHING,
      retry: { initialRetryTime: 50, maxRetryTime: 1000, retries: 60 },
    })
    this.admin = this.kafka.admin()
    this.#clients.push(this.admin)
  }

  async create(topic: string, numPartitions = 1, configs: Readonly<Record<string, string>> = {}, replicationFactor = 1): Promise<void> {
    const configEntries = Object.entries(configs).map(([name, value]) => ({ name, value }))
    const topics = [{ topic, numPartitions, replicationFactor, configEntries }]
    await eventually(`the topic ${topic}`, () =>
      this.admin.createTopics({ topics, waitForLeaders: false, timeout: 25_000 }).catch(() => false),
    )
    await eventually(`the leaders of ${topic}`, async () => (await this.bounds(topic)).length === numPartitions)
  }

  async producer(config: ProducerConfig = {}): Promise<Producer> {
    const defaults = { createPartitioner: Partitioners.DefaultPartitioner, allowAutoTopicCreation: false, transactionTimeout: 600_000 }
    const producer = this.kafka.producer({ ...defaults, ...config })
    this.#clients.push(producer)
    await producer.connect()
    return producer
  }

  /** One batch for each partition. A text is a value for partition 0. Returns the offset of the first batch. */
  async send(topic: string, ...messages: readonly (string | Message)[]): Promise<number> {
    const all = messages.map(one => (typeof one === 'string' ? { value: one, partition: 0 } : { partition: 0, ...one }))
    return Number((await (await (this.#producer ??= this.producer())).send({ topic, messages: all }))[0]!.baseOffset)
  }

  /** The log start and the end of each partition; none if there is no such topic. For a mirror, those of its copy. */
  async bounds(topic: string): Promise<[number, number][]> {
    const offsetOf = async (leader: string, partitionIndex: number, timestamp: number): Promise<number> => {
      const { topics } = await ask(leader, ListOffsets, 2, {
        replicaId: OWN_REPLICA,
        topics: [{ name: topic, partitions: [{ partitionIndex, timestamp }] }],
      })
      return topics[0]!.partitions[0]!.offset
    }
    return await eventually(`the offsets of ${topic}`, async () => {
      const bounds = await Promise.all(
        (await this.#leaders(topic)).map((leader, i) => Promise.all([offsetOf(leader, i, -2), offsetOf(leader, i, -1)])),
      )
      return bounds.flat().includes(-1) ? null : bounds
    })
  }

  /** In partition 0. */
  async deleteBelow(topic: string, offset: number): Promise<void> {
    const request = { topics: [{ name: topic, partitions: [{ partitionIndex: 0, offset }] }], timeoutMs: 30_000 }
    assert.equal((await ask((await this.#leaders(topic))[0]!, DeleteRecords, 1, request)).topics[0]!.partitions[0]!.errorCode, 0)
  }

  /** All committed records of a partition. */
  async read(topic: string, partition = 0): Promise<Read[]> {
    const [start, end] = (await this.bounds(topic))[partition]!
    const leader = (await this.#leaders(topic))[partition]!
    const found: Read[] = []
    for (let next = start; next < end;) {
      const topics = [{ topic, partitions: [{ partition, fetchOffset: next, partitionMaxBytes: 2 ** 22 }] }]
      const answer = (await ask(leader, Fetch, 11, { maxWaitMs: 100, minBytes: 1, isolationLevel: 1, topics })).responses[0]!.partitions[0]!
      assert.equal(answer.errorCode, 0)
      // A transaction is open.
      if (next === answer.lastStableOffset) break
      const bytes = Buffer.concat(answer.records ?? [])
      let aborted = answer.abortedTransactions ?? []
      for (const { start: at } of iterateBatches(bytes)) {
        const { baseOffset, lastOffsetDelta, producerId, isControl, isTransactional, timestampType } = readBatchHeader(bytes, at)
        const isOfBatch = (one: (typeof aborted)[number]): boolean => one.producerId === producerId && one.firstOffset <= baseOffset
        if (isControl) aborted = aborted.filter(one => !isOfBatch(one))
        else if (!(isTransactional && aborted.some(isOfBatch))) {
          for (const { offset, timestamp, key, value, headers } of recordsOf(bytes, at).filter(record => record.offset >= next))
            found.push({
              offset,
              timestamp,
              timestampType,
              key: text(key),
              value: text(value),
              headers: headers.map(one => [text(one.key)!, text(one.value)]),
            })
        }
        next = baseOffset + lastOffsetDelta + 1
      }
    }
    return found
  }

  /** Whether all replicas of all partitions are in sync. */
  async isInSync(): Promise<boolean> {
    const answers = await Promise.all(this.address.split(',').map(address => ask(address, Metadata, 4, { topics: null })))
    const partitions = answers.flatMap(({ topics }) => topics).flatMap(topic => topic.partitions)
    return (
      answers.every(({ topics }) => topics.length > 0) &&
      partitions.every(one => one.leaderId >= 0 && one.isrNodes.length === one.replicaNodes.length)
    )
  }

  /** Their addresses, by partition. */
  #leaders(topic: string): Promise<string[]> {
    return eventually(`the leaders of ${topic}`, async () => {
      const { brokers, topics } = await ask(this.address.split(',')[0]!, Metadata, 4, {
        topics: [{ name: topic }],
        allowAutoTopicCreation: false,
      })
      const partitions = topics[0]!.partitions.toSorted((a, b) => a.partitionIndex - b.partitionIndex)
      const leaders = partitions.map(({ leaderId }) => brokers.find(({ nodeId }) => nodeId === leaderId))
      return leaders.includes(undefined) ? null : leaders.map(leader => `${leader!.host}:${leader!.port}`)
    })
  }

  async values(topic: string, partition = 0): Promise<(string | null)[]> {
    return (await this.read(topic, partition)).map(({ value }) => value)
  }

  /** Commits an offset in partition 0 for a group without members. */
  async commit(groupId: string, topic: string, offset: number): Promise<void> {
    await this.admin.setOffsets({ groupId, topic, partitions: [{ partition: 0, offset: String(offset) }] })
  }

  /** Asks for all offsets of the group, as monitors do. */
  async committed(groupId: string, topic: string): Promise<number | undefined> {
    const found = (await this.admin.fetchOffsets({ groupId })).find(one => one.topic === topic)?.partitions.find(one => one.partition === 0)
    return found && Number(found.offset)
  }

  async close(): Promise<void> {
    await Promise.all(this.#clients.map(client => client.disconnect()))
  }
}

/** A Bayou with its command line. */
export class Target extends Side {
  readonly #environment: Record<string, string>
  /** A broker refuses a query that waits long for its turn. */
  readonly #queries = new Serial()

  constructor(address: string, url: string) {
    super(address)
    this.#environment = { BAYOU_BROKER: address, BAYOU_URL: url }
  }

  static of({ address, addresses }: ClusterBroker): Target {
    return new Target(address, `http://127.0.0.1:${addresses.http!.port}`)
  }

  run(line: string | readonly string[], input = ''): Promise<Result> {
    return bayou(this.#environment, line, { input })
  }

  /** For a command that must succeed. */
  ok(line: string | readonly string[]): Promise<string> {
    return output(this.#environment, line)
  }

  async status(link: string): Promise<LinkStatus> {
    const { out, error } = await this.run(`link status ${link} --json`)
    assert.notEqual(out, '', error)
    return JSON.parse(out) as LinkStatus
  }

  /** Waits for a topic of the link to fit. */
  async mirror(
    link: string,
    topic: string,
    fits: (mirror: LinkStatus['mirrors'][number]) => boolean,
  ): Promise<LinkStatus['mirrors'][number]> {
    let last: LinkStatus | undefined
    const find = async () => (last = await this.status(link)).mirrors.find(one => one.name === topic && fits(one))
    return await eventually(`the mirror ${topic}`, find).catch((error: Error) => assert.fail(`${error.message}: ${JSON.stringify(last)}`))
  }

  /** Waits until a topic begins and ends where it does at the source. */
  async caughtUp(source: Side, topic: string): Promise<void> {
    let [here, there] = ['', '']
    const isSame = async (): Promise<boolean> => {
      there = JSON.stringify(await source.bounds(topic))
      here = JSON.stringify(await this.bounds(topic))
      return here === there
    }
    await eventually(topic, isSame).catch(async (error: Error) =>
      assert.fail(`${error.message}: ${here} here, and ${there} at the source\n${(await this.run('link list --json')).out}`),
    )
  }

  /** Waits as `caughtUp`, and compares all records. Returns those of partition 0. */
  async equals(source: Side, topic: string): Promise<Read[]> {
    await this.caughtUp(source, topic)
    const partitions = (await source.bounds(topic)).map((_, partition) => partition)
    for (const partition of partitions) assert.deepEqual(await this.read(topic, partition), await source.read(topic, partition))
    return await this.read(topic)
  }

  /** Checks that a group of kafkajs gets these records of a topic with one partition, and then one that the source gets. */
  async consumes(source: Side, topic: string, records: readonly Read[]): Promise<void> {
    const groupId = `reads-${topic}`
    const expected = records.map(({ offset }) => offset)
    const consumer = this.kafka.consumer({ groupId, maxWaitTimeInMs: 100 })
    const offsets: number[] = []
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({ eachMessage: async ({ message }) => void offsets.push(Number(message.offset)) })
    try {
      await eventually(`the records of ${topic}`, () => offsets.length >= expected.length)
      expected.push(await source.send(topic, { key: 'last', value: '' }))
      await eventually(`the next record of ${topic}`, () => offsets.length >= expected.length)
    } finally {
      await consumer.disconnect()
    }
    assert.deepEqual(offsets, expected)
  }

  /** The offsets in partition 0 of the table. */
  async rows(topic: string, ...flags: string[]): Promise<number[]> {
    const statement = `SELECT "offset" FROM "${topic}" WHERE "partition" = 0 ORDER BY 1`
    const lines = await this.#queries.run(() => this.ok(['sql', '--csv', '--limit', '100000', ...flags, statement]))
    return lines.trim().split(/\r?\n/).slice(1).map(Number)
  }
}
