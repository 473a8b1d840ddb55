/** CreateTopics: what it creates, what it refuses, and the error messages. */
import assert from 'node:assert/strict'
import { access, mkdir, readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { errorName } from '../../protocol/errors.ts'
import type { KafkaError } from '../../protocol/errors.ts'
import { CreateTopics } from '../../protocol/messages/19-create-topics.ts'
import { AlterPartitionReassignments } from '../../protocol/messages/45-alter-partition-reassignments.ts'
import { DescribeTopicPartitions } from '../../protocol/messages/75-describe-topic-partitions.ts'
import type { DecodedResponseOf } from '../../protocol/schema/api.ts'
import { ZERO_UUID } from '../../protocol/schema/field.ts'
import { eventually } from '../support/broker.ts'
import type { RequestInputOf } from '../support/request-input.ts'
import { useEmbeddedBroker } from './embedded.ts'
import { batchOf, createTopic, endOffset, exists, freshName, isError, metadata, onlyHere, produceOk } from './support.ts'

const subject = useEmbeddedBroker()

type ErrorName = keyof typeof KafkaError
type AskedTopic = Partial<RequestInputOf<typeof CreateTopics>['topics'][number]>
type CreatedTopic = DecodedResponseOf<typeof CreateTopics>['topics'][number]

async function create(
  topics: readonly AskedTopic[],
  options: { version?: number; validateOnly?: boolean } = {},
): Promise<readonly CreatedTopic[]> {
  const response = await subject.client.send(CreateTopics, options.version ?? 7, {
    topics: topics.map(topic => ({
      name: freshName('made'),
      numPartitions: 1,
      replicationFactor: 1,
      assignments: [],
      configs: [],
      ...topic,
    })),
    timeoutMs: 10_000,
    validateOnly: options.validateOnly ?? false,
  })
  return response.topics
}

describe('CreateTopics', () => {
  test('creates in every version; what is answered depends on it', async () => {
    for (let version = 2; version <= 7; version++) {
      const name = freshName('made')
      const [created] = await create([{ name, numPartitions: 3, configs: [{ name: 'retention.ms', value: '1234' }] }], { version })
      isError(created?.errorCode, 'NONE', created?.errorMessage)
      assert.deepEqual([created?.numPartitions, created?.replicationFactor], version >= 5 ? [3, 1] : [-1, -1])
      const own = created?.configs?.find(config => config.name === 'retention.ms')
      assert.deepEqual([own?.value, own?.configSource], version >= 5 ? ['1234', 1] : [undefined, undefined])
      assert.equal(created?.topicId === ZERO_UUID, version < 7)
      await eventually('the topic is there', () => exists(subject.client, name))
      const found = (await metadata(subject.client, [{ name }])).topics[0]
      assert.equal(found?.partitions.length, 3)
      if (version >= 7) assert.equal(found?.topicId, created?.topicId)
    }
  })

  test('a topic is a table when the answer comes, also if somebody else has files in its folder', onlyHere, async () => {
    const names = [freshName('made'), freshName('made')] as const
    const folder = (name: string): string => join(subject.broker.store, 'topics', name)
    await mkdir(folder(names[1]), { recursive: true })
    await writeFile(join(folder(names[1]), 'notes.txt'), 'mine')
    const created = await create(names.map(name => ({ name })))
    const folders = [folder(names[0]), `${folder(names[1])}.${created[1]?.topicId}`]
    for (const [i, table] of folders.entries()) {
      await access(join(table, '_delta_log', '00000000000000000000.json'))
      const shown = (await (await fetch(`${subject.broker.http}/v1/topics/${names[i]}`)).json()) as { table: { location: string } }
      assert.equal(shown.table.location, table)
    }
    assert.deepEqual(await readdir(folder(names[1])), ['notes.txt'])
  })

  test('-1 stands for the defaults, also in versions before v4', async () => {
    for (const version of [3, 7]) {
      const [created] = await create([{ numPartitions: -1, replicationFactor: -1 }], { version })
      isError(created?.errorCode, 'NONE')
      if (version >= 5) assert.deepEqual([created?.numPartitions, created?.replicationFactor], [1, 1])
    }
  })

  test('validate only: all is checked and nothing is made', async () => {
    const name = freshName('made')
    for (let i = 0; i < 2; i++) {
      const [created] = await create([{ name, numPartitions: 5 }], { validateOnly: true })
      assert.deepEqual([created?.errorCode, created?.numPartitions], [0, 5])
    }
    assert.equal(await exists(subject.client, name), false)
    isError((await create([{ name: 'a b' }], { validateOnly: true }))[0]?.errorCode, 'INVALID_TOPIC_EXCEPTION')
  })

  const broker0 = { brokerIds: [0] }
  const assigned = (assignments: AskedTopic['assignments']): AskedTopic => ({
    numPartitions: -1,
    replicationFactor: -1,
    ...(assignments === undefined ? {} : { assignments }),
  })
  const config = (name: string, value: string | null): AskedTopic => ({ configs: [{ name, value }] })
  const refused: readonly [what: string, asked: AskedTopic, error: ErrorName, message: RegExp][] = [
    ['no name', { name: '' }, 'INVALID_TOPIC_EXCEPTION', /^Topic name is invalid: the empty string is not allowed$/],
    ['.', { name: '.' }, 'INVALID_TOPIC_EXCEPTION', /^Topic name is invalid: '\.' is not allowed$/],
    ['..', { name: '..' }, 'INVALID_TOPIC_EXCEPTION', /^Topic name is invalid: '\.\.' is not allowed$/],
    ['a name of 250 characters', { name: 'x'.repeat(250) }, 'INVALID_TOPIC_EXCEPTION', /is longer than the max allowed length 249$/],
    [
      'a blank in the name',
      { name: 'a b' },
      'INVALID_TOPIC_EXCEPTION',
      /'a b' contains one or more characters other than ASCII alphanumerics, '\.', '_' and '-'$/,
    ],
    ['a letter that is not ASCII', { name: 'é' }, 'INVALID_TOPIC_EXCEPTION', /contains one or more characters other than ASCII/],
    ['no partitions', { numPartitions: 0 }, 'INVALID_PARTITIONS', /^Number of partitions was set to an invalid non-positive value\.$/],
    ['-2 partitions', { numPartitions: -2 }, 'INVALID_PARTITIONS', /non-positive/],
    [
      'no replicas',
      { replicationFactor: 0 },
      'INVALID_REPLICATION_FACTOR',
      /^Replication factor must be larger than 0, or -1 to use the default value\.$/,
    ],
    ['-2 replicas', { replicationFactor: -2 }, 'INVALID_REPLICATION_FACTOR', /larger than 0/],
    [
      'assignments beside a replication factor',
      { numPartitions: -1, assignments: [{ partitionIndex: 0, ...broker0 }] },
      'INVALID_REQUEST',
      /^A manual partition assignment was specified, but replication factor was not set to -1\.$/,
    ],
    [
      'assignments beside a number of partitions',
      { replicationFactor: -1, assignments: [{ partitionIndex: 0, ...broker0 }] },
      'INVALID_REQUEST',
      /^A manual partition assignment was specified, but numPartitions was not set to -1\.$/,
    ],
    [
      'assignments with a gap',
      assigned([
        { partitionIndex: 0, ...broker0 },
        { partitionIndex: 2, ...broker0 },
      ]),
      'INVALID_REPLICA_ASSIGNMENT',
      /consecutive 0-based integer sequence/,
    ],
    ['assignments from 1', assigned([{ partitionIndex: 1, ...broker0 }]), 'INVALID_REPLICA_ASSIGNMENT', /consecutive 0-based/],
    [
      'one partition assigned twice',
      assigned([
        { partitionIndex: 0, ...broker0 },
        { partitionIndex: 0, ...broker0 },
      ]),
      'INVALID_REPLICA_ASSIGNMENT',
      /^Found multiple manual partition assignments for partition 0$/,
    ],
    [
      'a partition assigned to nobody',
      assigned([{ partitionIndex: 0, brokerIds: [] }]),
      'INVALID_REPLICA_ASSIGNMENT',
      /empty replica list/,
    ],
    [
      'a partition assigned to a stranger',
      assigned([{ partitionIndex: 0, brokerIds: [7] }]),
      'INVALID_REPLICA_ASSIGNMENT',
      /broker 7, but no such broker is registered/,
    ],
    [
      'the log of the metadata',
      { name: '__cluster_metadata' },
      'INVALID_REQUEST',
      /^Creation of internal topic __cluster_metadata is prohibited\.$/,
    ],
    ['a config that nobody knows', config('nope', '1'), 'INVALID_CONFIG', /^Unknown topic config name: nope$/],
    [
      'a config without a value',
      config('retention.ms', null),
      'INVALID_CONFIG',
      /^Null value not supported for topic configs: retention\.ms$/,
    ],
    [
      'a number that is none',
      config('retention.ms', 'x'),
      'INVALID_CONFIG',
      /^Invalid value x for configuration retention\.ms: Not a number of type LONG$/,
    ],
    ['a number beyond its type', config('max.message.bytes', '3000000000'), 'INVALID_CONFIG', /Not a number of type INT$/],
    [
      'a number that is too small',
      config('retention.ms', '-2'),
      'INVALID_CONFIG',
      /^Invalid value -2 for configuration retention\.ms: Value must be at least -1$/,
    ],
    ['min.insync.replicas of 0', config('min.insync.replicas', '0'), 'INVALID_CONFIG', /Value must be at least 1$/],
    [
      'a ratio above 1',
      config('min.cleanable.dirty.ratio', '2'),
      'INVALID_CONFIG',
      /for configuration min\.cleanable\.dirty\.ratio: Value must be no more than 1$/,
    ],
    [
      'a choice that is none',
      config('compression.type', 'foo'),
      'INVALID_CONFIG',
      /: String must be one of: uncompressed, zstd, lz4, snappy, gzip, producer$/,
    ],
    ['a policy that is none', config('cleanup.policy', 'delete,foo'), 'INVALID_CONFIG', /: String must be one of: compact, delete$/],
    ['a flag that is none', config('preallocate', 'foo'), 'INVALID_CONFIG', /: Expected value to be either true or false$/],
    [
      'a timestamp type that is none',
      config('message.timestamp.type', 'x'),
      'INVALID_CONFIG',
      /: String must be one of: CreateTime, LogAppendTime$/,
    ],
  ]
  for (const [what, asked, error, message] of refused) {
    test(`${what}: ${error}`, async () => {
      for (const validateOnly of [true, false]) {
        const [answer] = await create([asked], { validateOnly })
        isError(answer?.errorCode, error, answer?.errorMessage)
        assert.match(answer?.errorMessage ?? '', message)
        assert.deepEqual([answer?.topicId, answer?.numPartitions, answer?.replicationFactor, answer?.configs], [ZERO_UUID, -1, -1, []])
      }
    })
  }

  test('names that exist, and names that are one name to metrics', async () => {
    const name = freshName('a.b')
    await createTopic(subject.client, { name })
    const [again] = await create([{ name }])
    isError(again?.errorCode, 'TOPIC_ALREADY_EXISTS')
    assert.equal(again?.errorMessage, `Topic '${name}' already exists.`)
    const similar = name.replace('.', '_')
    const [collides] = await create([{ name: similar }])
    isError(collides?.errorCode, 'INVALID_TOPIC_EXCEPTION')
    assert.equal(collides?.errorMessage, `Topic '${similar}' collides with existing topic: ${name}`)
  })

  test('a name that is given twice is created not even once; the others are', async () => {
    const [twice, once] = [freshName('made'), freshName('made')]
    const answers = await create([{ name: twice }, { name: once }, { name: twice, numPartitions: 3 }])
    assert.deepEqual(
      new Map(answers.map(({ name, errorCode, errorMessage }) => [name, [errorName(errorCode), errorMessage]])),
      new Map([
        [twice, ['INVALID_REQUEST', 'Duplicate topic name.']],
        [once, ['NONE', null]],
      ]),
    )
    await eventually('the other one is there', () => exists(subject.client, once))
    assert.equal(await exists(subject.client, twice), false)
  })

  test('manual assignments give the number of partitions', async () => {
    const [created] = await create([
      assigned([
        { partitionIndex: 1, ...broker0 },
        { partitionIndex: 0, ...broker0 },
      ]),
    ])
    assert.deepEqual([created?.errorCode, created?.numPartitions], [0, 2])
  })

  test('a replication factor of 3 is accepted, shown, and can be changed: the object store replicates', onlyHere, async () => {
    const name = freshName('made')
    const [created] = await create([
      { name, numPartitions: 2, replicationFactor: 3, configs: [{ name: 'min.insync.replicas', value: '2' }] },
    ])
    assert.deepEqual([errorName(created?.errorCode ?? -1), created?.replicationFactor], ['NONE', 3])
    const replicas = async (): Promise<unknown> => {
      const [topic] = (await metadata(subject.client, [{ name }])).topics
      const described = await subject.client.send(DescribeTopicPartitions, 0, {
        topics: [{ name }],
        responsePartitionLimit: 10,
        cursor: null,
      })
      const shown = topic?.partitions.map(({ replicaNodes, isrNodes }) => `${replicaNodes.join()} ${isrNodes.join()}`)
      assert.deepEqual(
        described.topics[0]?.partitions.map(({ replicaNodes, isrNodes }) => `${replicaNodes.join()} ${isrNodes.join()}`),
        shown,
      )
      return shown
    }
    assert.deepEqual(await replicas(), ['0,0,0 0,0,0', '0,0,0 0,0,0'])
    await produceOk(subject.client, { name }, batchOf(['x']), { acks: -1 })
    const reassign = async (brokers: number[], allowReplicationFactorChange = true) => {
      const partitions = [0, 1].map(partitionIndex => ({ partitionIndex, replicas: brokers }))
      const topics = [{ name, partitions }]
      const { responses } = await subject.client.send(AlterPartitionReassignments, 1, { topics, allowReplicationFactorChange })
      return responses[0]!.partitions.map(({ errorCode }) => errorName(errorCode))
    }
    assert.deepEqual(await reassign([0], false), ['INVALID_REPLICATION_FACTOR', 'INVALID_REPLICATION_FACTOR'])
    assert.deepEqual(await reassign([0, 0]), ['NONE', 'NONE'])
    assert.deepEqual(await replicas(), ['0,0 0,0', '0,0 0,0'])
    isError((await create([{ replicationFactor: 17 }]))[0]?.errorCode, 'INVALID_REPLICATION_FACTOR')
  })

  test('configs as people write them', async () => {
    for (const [name, value] of [
      ['retention.ms', ' 5 '],
      ['unclean.leader.election.enable', 'FALSE'],
      ['cleanup.policy', 'compact, delete'],
      ['cleanup.policy', ''],
      ['compression.zstd.level', '5'],
      ['max.compaction.lag.ms', '9223372036854775807'],
    ] as const) {
      const [created] = await create([config(name, value)])
      isError(created?.errorCode, 'NONE', `${name}=${value}: ${created?.errorMessage}`)
    }
  })

  test('two requests for one name at once: one wins', async () => {
    const name = freshName('made')
    const answers = await Promise.all(Array.from({ length: 5 }, () => create([{ name }])))
    const codes = answers.map(([answer]) => errorName(answer?.errorCode ?? -1))
    assert.deepEqual(codes.filter(code => code === 'NONE').length, 1, codes.join())
    assert.ok(
      codes.every(code => code === 'NONE' || code === 'TOPIC_ALREADY_EXISTS'),
      codes.join(),
    )
  })

  test('names that differ in case are two topics, also on a disk that thinks otherwise', async () => {
    const name = freshName('Case')
    await createTopic(subject.client, { name })
    await createTopic(subject.client, { name: name.toLowerCase() })
    await produceOk(subject.client, { name }, batchOf(['x']))
    assert.equal(await endOffset(subject.client, { name: name.toLowerCase() }), 0)
  })
})
