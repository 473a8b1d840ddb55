/** Limits of one administrative request: its work, the size of its response, and what it leaves in the metadata. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { errorName } from '../../protocol/errors.ts'
import { ListOffsets } from '../../protocol/messages/02-list-offsets.ts'
import { Metadata } from '../../protocol/messages/03-metadata.ts'
import { ApiVersions } from '../../protocol/messages/18-api-versions.ts'
import { CreateTopics } from '../../protocol/messages/19-create-topics.ts'
import { AddPartitionsToTxn } from '../../protocol/messages/24-add-partitions-to-txn.ts'
import { WriteTxnMarkers } from '../../protocol/messages/27-write-txn-markers.ts'
import { DescribeConfigs } from '../../protocol/messages/32-describe-configs.ts'
import { CreatePartitions } from '../../protocol/messages/37-create-partitions.ts'
import { ElectLeaders } from '../../protocol/messages/43-elect-leaders.ts'
import { DeleteGroups } from '../../protocol/messages/42-delete-groups.ts'
import { IncrementalAlterConfigs } from '../../protocol/messages/44-incremental-alter-configs.ts'
import { AlterPartitionReassignments } from '../../protocol/messages/45-alter-partition-reassignments.ts'
import { DescribeProducers } from '../../protocol/messages/61-describe-producers.ts'
import { GetTelemetrySubscriptions } from '../../protocol/messages/71-get-telemetry-subscriptions.ts'
import { ZERO_UUID } from '../../protocol/schema/field.ts'
import { RawClient } from '../support/raw-client.ts'
import { batchOf, createTopic, freshName, freshProducerId, isError, onKafka, onlyHere, produceOk, useBroker } from './support.ts'

const TOPIC = 2
const CLIENT_METRICS = 16
const SET = 0
const DELETE = 1
const APPEND = 2

const subject = useBroker(['--num-partitions', '4'])
const small = useBroker(['--broker-partitions-max', '20', '--num-partitions', '4'])

async function create(client: RawClient, topics: readonly { name?: string; partitions: number; configs?: Record<string, string> }[]) {
  const { topics: results } = await client.send(CreateTopics, 7, {
    topics: topics.map(({ name = freshName(), partitions, configs = {} }) => ({
      name,
      numPartitions: partitions,
      replicationFactor: 1,
      assignments: [],
      configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
    })),
    timeoutMs: 10_000,
  })
  return results.map(({ errorCode, errorMessage }) => `${errorName(errorCode)}: ${errorMessage}`)
}

async function alter(client: RawClient, resources: readonly { type?: number; name: string; configs: Record<string, string> }[]) {
  const { responses } = await client.send(IncrementalAlterConfigs, 1, {
    resources: resources.map(({ type = TOPIC, name, configs }) => ({
      resourceType: type,
      resourceName: name,
      configs: Object.entries(configs).map(([key, value]) => ({ name: key, configOperation: SET, value })),
    })),
    validateOnly: false,
  })
  return responses
}

/** How many requests of another client are answered, one after another, while `work` is under way. */
async function servedDuring(work: Promise<unknown>): Promise<number> {
  const other = await subject.connect()
  let done = false
  const end = work.finally(() => (done = true))
  let served = 0
  while (!done) {
    await other.send(ApiVersions, 0, {})
    served++
  }
  await end
  return served
}

describe('partitions', () => {
  const EXCESSIVE = 'POLICY_VIOLATION: Excessively large number of partitions per request.'

  test('more than 10,000 in one CreateTopics: none is created', async () => {
    assert.deepEqual(await create(subject.client, [{ partitions: 10_001 }]), [EXCESSIVE])
    const names = [freshName(), freshName()]
    assert.deepEqual(
      await create(subject.client, [
        { name: names[0]!, partitions: 5000 },
        { name: names[1]!, partitions: 5001 },
      ]),
      [EXCESSIVE, EXCESSIVE],
    )
    const { topics } = await subject.client.send(Metadata, 12, { topics: names.map(name => ({ name })), allowAutoTopicCreation: false })
    assert.deepEqual(
      topics.map(({ errorCode }) => errorName(errorCode)),
      ['UNKNOWN_TOPIC_OR_PARTITION', 'UNKNOWN_TOPIC_OR_PARTITION'],
    )
  })

  test('more than 10,000 in one CreatePartitions: none is added', async () => {
    const topic = await createTopic(subject.client)
    const { results } = await subject.client.send(CreatePartitions, 3, {
      topics: [{ name: topic.name, count: 10_002, assignments: null }],
      timeoutMs: 10_000,
      validateOnly: false,
    })
    isError(results[0]?.errorCode, 'POLICY_VIOLATION')
  })

  test('more than broker.partitions.max: refused, whoever asks; internal topics are created all the same', onlyHere, async () => {
    const { client } = small
    const full = /^POLICY_VIOLATION: .*broker\.partitions\.max/
    const answers = await create(client, [{ partitions: 12 }, { partitions: 12 }])
    assert.deepEqual(
      [answers.filter(answer => answer.startsWith('NONE')).length, answers.filter(answer => full.test(answer)).length],
      [1, 1],
    )
    const name = freshName()
    assert.match((await create(client, [{ name, partitions: 6 }]))[0]!, /^NONE/)
    const { results } = await client.send(CreatePartitions, 3, {
      topics: [{ name, count: 9, assignments: null }],
      timeoutMs: 10_000,
      validateOnly: false,
    })
    isError(results[0]?.errorCode, 'POLICY_VIOLATION')
    const { topics } = await client.send(Metadata, 12, { topics: [{ name: freshName() }], allowAutoTopicCreation: true })
    isError(topics[0]?.errorCode, 'POLICY_VIOLATION')
    const internal = await client.send(Metadata, 12, { topics: [{ name: '__consumer_offsets' }], allowAutoTopicCreation: true })
    isError(internal.topics[0]?.errorCode, 'NONE')
  })

  test('names that a Metadata request would create: no more partitions than one CreateTopics may ask for', onlyHere, async () => {
    const names = Array.from({ length: 2600 }, () => freshName('auto'))
    const { topics } = await subject.client.send(Metadata, 12, { topics: names.map(name => ({ name })), allowAutoTopicCreation: true })
    const created = topics.filter(({ errorCode }) => errorCode === 0).length
    assert.equal(created, 2500)
    assert.ok(topics.every(({ errorCode }) => ['NONE', 'POLICY_VIOLATION'].includes(errorName(errorCode))))
  })
})

describe('configs', () => {
  const changes = (count: number) =>
    Array.from({ length: count }, (_, index) => ({ name: `none-${index}`, configs: { 'retention.ms': '1' } }))

  test('10,000 resources in one request hold up nobody else', async () => {
    const answer = alter(subject.client, changes(10_000))
    assert.ok((await servedDuring(answer)) > 3)
    isError((await answer)[0]?.errorCode, 'UNKNOWN_TOPIC_OR_PARTITION')
  })

  test('more than 10,000 changes in one request: none is made', onlyHere, async () => {
    isError((await alter(subject.client, changes(10_001)))[0]?.errorCode, 'POLICY_VIOLATION')
  })

  test('one topic that is described 30,000 times is described once', onlyHere, async () => {
    const topic = await createTopic(subject.client)
    const asked = { resourceType: TOPIC, resourceName: topic.name, configurationKeys: null }
    const { results } = await subject.client.send(DescribeConfigs, 4, {
      resources: Array.from({ length: 30_000 }, () => asked),
      includeSynonyms: true,
      includeDocumentation: true,
    })
    assert.equal(results.length, 1)
  })

  test('an answer has a bound: what is beyond it is refused with the reason', onlyHere, async () => {
    const resources = Array.from({ length: 30_000 }, (_, index) => ({
      resourceType: 32,
      resourceName: `group-${index}`,
      configurationKeys: null,
    }))
    const client = await subject.connect()
    client.post(DescribeConfigs, 4, { resources, includeSynonyms: true, includeDocumentation: true })
    const answer = Buffer.from(await client.frame())
    assert.ok(answer.length < 35_000_000, `${answer.length} bytes`)
    assert.ok(answer.includes('ask for fewer resources'))
  })

  test('a list does not grow beyond 32,767 characters by appending to it', async () => {
    const topic = await createTopic(subject.client)
    const name = 'leader.replication.throttled.replicas'
    const append = async (from: number) => {
      const value = Array.from({ length: 4000 }, (_, index) => `${from + index}:0`).join()
      const { responses } = await subject.client.send(IncrementalAlterConfigs, 1, {
        resources: [{ resourceType: TOPIC, resourceName: topic.name, configs: [{ name, configOperation: APPEND, value }] }],
        validateOnly: false,
      })
      return responses[0]
    }
    isError((await append(0))?.errorCode, 'NONE')
    const refused = await append(4000)
    isError(refused?.errorCode, 'INVALID_CONFIG')
    assert.match(refused?.errorMessage ?? '', /exceeds the maximum value size of 32767 bytes/)
  })

  test('more than 100 client-metrics subscriptions are refused: each is matched against every client', onlyHere, async () => {
    const names = Array.from({ length: 101 }, () => freshName('metrics'))
    const configs = { match: 'client_id=none', metrics: 'none' }
    for (const name of names.slice(0, 100)) await alter(subject.client, [{ type: CLIENT_METRICS, name, configs }])
    const [refused] = await alter(subject.client, [{ type: CLIENT_METRICS, name: names[100]!, configs }])
    isError(refused?.errorCode, 'POLICY_VIOLATION')
    const { responses } = await subject.client.send(IncrementalAlterConfigs, 1, {
      resources: names.map(resourceName => ({
        resourceType: CLIENT_METRICS,
        resourceName,
        configs: Object.keys(configs).map(name => ({ name, configOperation: DELETE, value: null })),
      })),
      validateOnly: false,
    })
    assert.ok(responses.every(({ errorCode }) => errorCode === 0))
  })

  test('a pattern that makes JavaScript search for ever is matched in linear time', onlyHere, async () => {
    const name = freshName('metrics')
    const configs = { match: 'client_id=(a+)+b', metrics: '*' }
    isError((await alter(subject.client, [{ type: CLIENT_METRICS, name, configs }]))[0]?.errorCode, 'NONE')
    const client = await subject.connect('a'.repeat(60))
    const { errorCode, requestedMetrics } = await client.send(GetTelemetrySubscriptions, 0, { clientInstanceId: ZERO_UUID })
    isError(errorCode, 'NONE')
    assert.deepEqual(requestedMetrics, [])
  })
})

test('a partition whose producers are asked for 10,000 times is described once', onlyHere, async () => {
  const topic = await createTopic(subject.client)
  const producerId = await freshProducerId(subject.client)
  await produceOk(subject.client, topic, batchOf(['x'], { producerId, producerEpoch: 0, baseSequence: 0 }))
  const { topics } = await subject.client.send(DescribeProducers, 0, {
    topics: [{ name: topic.name, partitionIndexes: Array.from({ length: 10_000 }, () => 0) }],
  })
  assert.equal(topics[0]?.partitions.length, 1)
})

test('more than 10,000 partitions in one reassignment: none is reassigned', async () => {
  const partitions = Array.from({ length: 10_001 }, (_, partitionIndex) => ({ partitionIndex, replicas: [0] }))
  const topic = await createTopic(subject.client, { partitions: 2 })
  const { errorCode } = await subject.client.send(AlterPartitionReassignments, 0, { topics: [{ name: topic.name, partitions }] })
  isError(errorCode, onKafka ? 'NONE' : 'POLICY_VIOLATION')
})

test('a request that names more partitions than a broker may have closes its connection', onlyHere, async () => {
  const partitions = Array.from({ length: 21 }, (_, partition) => partition)
  for (const api of [DescribeProducers, ElectLeaders] as const) {
    const client = await RawClient.connect(small.address)
    if (api === ElectLeaders) client.post(api, 2, { topicPartitions: [{ topic: 'none', partitions }] })
    else client.post(DescribeProducers, 0, { topics: [{ name: 'none', partitionIndexes: partitions }] })
    await client.closed()
  }
})

test('a partition that WriteTxnMarkers names 100,000 times gets one marker', onlyHere, async () => {
  const topic = await createTopic(subject.client)
  const { markers } = await subject.client.send(WriteTxnMarkers, 1, {
    markers: [
      {
        producerId: await freshProducerId(subject.client),
        producerEpoch: 0,
        transactionResult: false,
        coordinatorEpoch: 0,
        topics: [{ name: topic.name, partitionIndexes: Array.from({ length: 100_000 }, () => 0) }],
      },
    ],
  })
  assert.ok(markers[0]?.topics[0]?.partitions.every(({ errorCode }) => errorCode === 0))
  const { topics } = await subject.client.send(ListOffsets, 7, {
    replicaId: -1,
    topics: [{ name: topic.name, partitions: [{ partitionIndex: 0, timestamp: -1 }] }],
  })
  assert.equal(topics[0]?.partitions[0]?.offset, 1)
})

test('a request cannot name millions of partitions, however few bytes that takes', onlyHere, async () => {
  const client = await subject.connect()
  client.post(AddPartitionsToTxn, 3, {
    v3AndBelowTransactionalId: 'x',
    v3AndBelowProducerId: 1,
    v3AndBelowProducerEpoch: 0,
    v3AndBelowTopics: [{ name: 'none', partitions: Array.from({ length: 1_000_000 }, () => 0) }],
  })
  await client.closed()
})

test('other clients are served during a DeleteGroups of 50,000 groups and a ListOffsets of 100,000 partitions', async () => {
  const { client } = subject
  await client.send(Metadata, 12, { topics: [{ name: '__consumer_offsets' }], allowAutoTopicCreation: true })
  const groupsNames = Array.from({ length: 50_000 }, (_, index) => `group-${index}`)
  const deletion = client.send(DeleteGroups, 2, { groupsNames: [...groupsNames, 'group-0'] })
  assert.ok((await servedDuring(deletion)) > 10)
  assert.deepEqual(
    (await deletion).results.map(({ groupId }) => groupId),
    groupsNames,
  )
  const partitions = Array.from({ length: 100_000 }, (_, partitionIndex) => ({ partitionIndex, timestamp: -1 }))
  assert.ok((await servedDuring(client.send(ListOffsets, 7, { replicaId: -1, topics: [{ name: 'none', partitions }] }))) > 10)
})
