/**
 * Sends the same requests, in the versions that Kafka 4 removed, to Bayou and to Apache Kafka 3.9, and compares the responses. Not in CI.
 *
 *   node --test test/conformance/old-versions.ts
 *
 * Needs Maven and a JDK, or a running broker in KAFKA_3_9=host:port.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { kafkaStarter } from '../../bench/peers/kafka.ts'
import { mavenClassPath } from '../../bench/peers/maven-jars.ts'
import { errorName } from '../../protocol/errors.ts'
import { ListOffsets } from '../../protocol/messages/02-list-offsets.ts'
import { Metadata } from '../../protocol/messages/03-metadata.ts'
import { OffsetCommit } from '../../protocol/messages/08-offset-commit.ts'
import { OffsetFetch } from '../../protocol/messages/09-offset-fetch.ts'
import { FindCoordinator } from '../../protocol/messages/10-find-coordinator.ts'
import { CreateTopics } from '../../protocol/messages/19-create-topics.ts'
import { DeleteTopics } from '../../protocol/messages/20-delete-topics.ts'
import { OffsetForLeaderEpoch } from '../../protocol/messages/23-offset-for-leader-epoch.ts'
import { DescribeConfigs } from '../../protocol/messages/32-describe-configs.ts'
import { CODEC_GZIP, CODEC_LZ4, CODEC_SNAPPY, CODEC_ZSTD } from '../../protocol/records/batch.ts'
import { decompress } from '../../protocol/records/compression.ts'
import { batchOf, bytesOf, createTopic, fetchOne, freshName, produce, produceOk, readFrom, useBroker } from '../api/support.ts'
import type { FetchOptions, TestTopic } from '../api/support.ts'
import { eventually } from '../support/broker.ts'
import { messageOf, withCrc } from '../support/message-sets.ts'
import { RawClient } from '../support/raw-client.ts'

/** Cases in which the brokers must differ, with the reason. */
const DIFFERENCES: readonly (readonly [cases: RegExp, why: string])[] = [
  [/two wrappers/, 'Kafka refuses more than one compressed message in a set'],
  [/a partial last message/, 'Kafka drops it and reports success; Bayou refuses the set'],
  [/Fetch.*offset 4/, 'Bayou sends the high watermark with OFFSET_OUT_OF_RANGE'],
  [/Fetch.*zstd/, 'Kafka does not convert zstd (ADR 4)'],
  [/Fetch v[012]: a small limit/, 'Kafka sends no whole message (ADR 4)'],
  [/ListOffsets v0: past/, 'Kafka finds no segment that is so old; Bayou returns the log start'],
  [/OffsetFetch v0/, 'Kafka needs ZooKeeper for this version'],
  [/DescribeConfigs v0: cleanup.policy/, 'Kafka does not mark the value as a default'],
]

const NOW = Date.now()
const kafkaAddress = process.env['KAFKA_3_9'] ?? (await startKafka())
const subject = useBroker()

const message = (format: number, content: string | Uint8Array, codec = 0): Buffer => messageOf(format, content, codec, BigInt(NOW))
const pair = (format: number): Buffer => Buffer.concat([message(format, 'a'), message(format, 'b').fill(1, 7, 8)])
const records = [
  { timestamp: NOW, key: Buffer.from('k'), value: Buffer.from('a'), headers: [{ key: 'h', value: null }] },
  { timestamp: NOW - 5, key: Buffer.alloc(0), value: null },
  { timestamp: NOW + 5, key: null, value: Buffer.alloc(0) },
]

for (const version of [0, 1, 2]) {
  const format = version >> 1
  const sets = {
    plain: pair(format),
    'the other format': pair(1 - format),
    gzip: message(format, pair(format), CODEC_GZIP),
    snappy: message(format, pair(format), CODEC_SNAPPY),
    lz4: message(format, pair(format), CODEC_LZ4),
    'equal inner offsets': message(format, Buffer.concat([message(format, 'a'), message(format, 'b')]), CODEC_GZIP),
    'no timestamp': messageOf(format, 'a', 0, -1n),
    'a record batch': batchOf(records),
    'two wrappers': Buffer.concat([message(format, pair(format), CODEC_GZIP), message(format, pair(format), CODEC_GZIP)]),
    'nested wrappers': message(format, message(format, pair(format), CODEC_GZIP), CODEC_GZIP),
    'an empty wrapper': message(format, '', CODEC_GZIP),
    'a wrong checksum': pair(format).fill(0, 12, 16),
    'the flag of LogAppendTime': withCrc(message(format, 'a').fill(8, 17, 18)),
    'a partial last message': pair(format).subarray(0, -1),
    'too large': message(format, 'x'.repeat(1_100_000)),
  }
  for (const [name, set] of Object.entries(sets))
    compare(`Produce v${version}: ${name}`, async (client, topic) => [
      await produce(client, topic, set, { version }),
      await readFrom(client, topic),
    ])
  compare(`Produce v${version}: unknown partition`, (client, topic) => produce(client, topic, sets.plain, { version, partition: 9 }))
  compare(`Produce v${version}: no key`, (client, topic) => produce(client, topic, sets.plain, { version }), {
    'cleanup.policy': 'compact',
  })
}

for (const version of [0, 1, 2, 3]) {
  const fetch =
    (offset: number, codec = 0, options: FetchOptions = {}) =>
    async (client: RawClient, topic: TestTopic) => {
      await produceOk(client, topic, batchOf(records, { codec }), { version: 9 })
      const partition = await fetchOne(client, topic, offset, { version, ...options })
      return { errorCode: partition.errorCode, highWatermark: partition.highWatermark, messages: unwrapped(bytesOf(partition)) }
    }
  for (const offset of [0, 1, 3, 4]) compare(`Fetch v${version}: offset ${offset}`, fetch(offset))
  compare(`Fetch v${version}: gzip`, fetch(0, CODEC_GZIP))
  compare(`Fetch v${version}: zstd`, fetch(0, CODEC_ZSTD))
  compare(`Fetch v${version}: a small limit`, fetch(2, 0, { partitionMaxBytes: 10 }))
  compare(`Fetch v${version}: unknown partition`, fetch(0, 0, { partition: 9 }))
  compare(`Fetch v${version}: conversion is off`, fetch(0), { 'message.downconversion.enable': 'false' })
}

for (const [name, timestamp] of Object.entries({ latest: -1, earliest: -2, past: 1000, future: NOW + 86_400_000 })) {
  compare(`ListOffsets v0: ${name}`, async (client, topic) => {
    const list = (maxNumOffsets: number, partitionIndex = 0) =>
      client.send(ListOffsets, 0, {
        replicaId: -1,
        topics: [{ name: topic.name, partitions: [{ partitionIndex, timestamp, maxNumOffsets }] }],
      })
    const empty = await list(5)
    await produceOk(client, topic, batchOf(records), { version: 9 })
    return [empty, await list(0), await list(1), await list(5), await list(1, 9)]
  })
}

compare(
  'Metadata v0: no topics are all topics',
  async (client, topic) =>
    (await client.send(Metadata, 0, { topics: [] })).topics.find(({ name }) => name === topic.name)?.partitions.length,
)

for (const version of [0, 1]) {
  compare(`OffsetCommit and OffsetFetch v${version}`, async (client, { name }) => {
    const read = (asked: number) => client.send(OffsetFetch, asked, { groupId: name, topics: [{ name, partitionIndexes: [0, 9] }] })
    await client.send(FindCoordinator, 0, { key: name })
    await eventually('a coordinator', async () => (await read(2)).errorCode === 0)
    const partitions = [0, 9].map(partitionIndex => ({ partitionIndex, committedOffset: 5, committedMetadata: 'm', commitTimestamp: NOW }))
    const before = await read(version)
    const { topics } = await client.send(OffsetCommit, version, { groupId: name, memberId: '', topics: [{ name, partitions }] })
    return [before, topics[0]!.partitions.toSorted((a, b) => a.partitionIndex - b.partitionIndex), await read(version)]
  })
  for (const [what, suffix, numPartitions] of [
    ['new', '-new', 2],
    ['existing', '', 1],
    ['bad name', '!', 1],
    ['no partitions', '-new', 0],
  ] as const) {
    compare(`CreateTopics v${version}: ${what}`, (client, { name }) =>
      client.send(CreateTopics, version, {
        topics: [{ name: name + suffix, numPartitions, replicationFactor: 1, assignments: [], configs: [] }],
      }),
    )
  }
  compare(`OffsetForLeaderEpoch v${version}: unknown epoch and partition`, (client, { name }) =>
    client.send(OffsetForLeaderEpoch, version, {
      topics: [{ topic: name, partitions: [0, 9].map(partition => ({ partition, leaderEpoch: 99 })) }],
    }),
  )
}

compare('DeleteTopics v0', async (client, { name }) => {
  const remove = () => client.send(DeleteTopics, 0, { topicNames: [name], timeoutMs: 30_000 })
  return [await remove(), await remove()]
})

for (const key of ['retention.ms', 'cleanup.policy']) {
  const describe = (client: RawClient, { name }: TestTopic) =>
    client.send(DescribeConfigs, 0, { resources: [{ resourceType: 2, resourceName: name, configurationKeys: [key] }] })
  compare(`DescribeConfigs v0: ${key}`, describe, { 'retention.ms': '86400000' })
}

/** Runs a case on a new topic of each broker. The texts of errors are not compared. */
function compare(
  title: string,
  run: (client: RawClient, topic: TestTopic) => Promise<unknown>,
  configs: Record<string, string> = {},
): void {
  test(title, async t => {
    const name = freshName()
    const [ours, theirs] = await Promise.all(
      [subject.address, kafkaAddress].map(async address => {
        const client = await RawClient.connect(address)
        t.after(() => client.close())
        const result = await run(client, await createTopic(client, { name, configs, waits: true }))
        return JSON.stringify(result, (key, value) => (key === 'errorCode' ? errorName(value) : key === 'errorMessage' ? undefined : value))
      }),
    )
    const why = DIFFERENCES.find(([cases]) => cases.test(title))?.[1]
    assert.equal(ours === theirs, why === undefined, `${why ?? 'no difference is known'}\nBayou: ${ours}\nKafka: ${theirs}`)
  })
}

/** Returns the bytes of each whole message, without compression. Wrappers must begin at offset 0. */
function unwrapped(set: Buffer): string[] {
  const messages: string[] = []
  for (let at = 0, end = 0; at + 12 <= set.length; at = end) {
    end = at + 12 + set.readInt32BE(at + 8)
    if (end > set.length) break
    const codec = set[at + 17]! & 7
    if (codec === 0) messages.push(set.toString('hex', at, end))
    else messages.push(...unwrapped(Buffer.from(decompress(codec, set.subarray(at + 26 + 8 * set[at + 16]!, end), { maxBytes: 1 << 20 }))))
  }
  return messages
}

async function startKafka(): Promise<string> {
  const classPath = await mavenClassPath(join(import.meta.dirname, 'kafka-3.9/pom.xml'), 'kafka-3.9', console.log)
  const kafka = await kafkaStarter(classPath, { 'offsets.topic.num.partitions': '1' })()
  after(() => kafka.kill())
  return kafka.address
}
