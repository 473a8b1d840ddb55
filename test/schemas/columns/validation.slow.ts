/** `bayou.value.validate`: what producers may write, and how they are told. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { errorName } from '../../../protocol/errors.ts'
import { CODEC_GZIP, CODEC_ZSTD } from '../../../protocol/records/batch.ts'
import { downConvert } from '../../../protocol/records/message-set.ts'
import { httpClient } from '../../../src/contract/http-client.ts'
import { startCluster, urlOf } from '../../admin/support.ts'
import { batchOf, endOffset, freshName, freshProducerId, produce } from '../../api/support.ts'
import { behindOneAddress } from '../../front/support.ts'
import { RestClient, record } from '../support.ts'
import { framed, guidHeader, keySchema, protoSchema, user, userSchema } from './support.ts'
import type { Message } from './support.ts'

const cluster = await startCluster(2, behindOneAddress)
const [leader, front] = cluster.brokers as [(typeof cluster.brokers)[0], (typeof cluster.brokers)[0]]
const rest = new RestClient(urlOf(front))
const client = await leader.connect()

async function topicWith(validate: string, schema = userSchema, schemaType = 'AVRO', configs: Record<string, string> = {}) {
  const name = freshName()
  await cluster.createTopic(name, leader, 1, { 'bayou.value.validate': validate, ...configs })
  const { id, guid } = await rest.register(configs['bayou.value.subject'] ?? `${name}-value`, schema, { schemaType })
  return { name, schemaId: id, guid }
}

const batch = (values: readonly (Uint8Array | Message)[], options = {}) =>
  batchOf(
    values.map(value => (value instanceof Uint8Array ? { value } : value)),
    options,
  )

/** The problems by the position of their record. */
async function problems(topic: { name: string }, values: readonly (Uint8Array | Message)[], options = {}, via = client) {
  const { errorCode, recordErrors, errorMessage } = await produce(via, topic, batch(values, options))
  assert.equal(errorName(errorCode), recordErrors.length === 0 ? 'NONE' : 'INVALID_RECORD', errorMessage ?? '')
  return Object.fromEntries(recordErrors.map(({ batchIndex, batchIndexErrorMessage }) => [batchIndex, batchIndexErrorMessage]))
}

test('id takes the versions of the subject and tombstones, and names the other records', async () => {
  const topic = await topicWith('id')
  const foreign = await rest.register('another', keySchema)
  const valid = [framed(topic.schemaId, 'anything'), { value: null }, { value: user(1), headers: [guidHeader(topic.guid)] }]
  assert.deepEqual(await problems(topic, [...valid, Buffer.from('plain'), framed(foreign.id, [2]), framed(999), Buffer.alloc(0)]), {
    3: 'the value has no id of a schema',
    4: `schema ${foreign.id} is no version of the subject`,
    5: 'schema 999 is no version of the subject',
    6: 'the value has no id of a schema',
  })
  assert.equal(await endOffset(client, topic), 0)
  assert.deepEqual(await problems(topic, valid), {})
  await rest.ok(`PUT /config/${topic.name}-value`, { compatibility: 'NONE' })
  await rest.register(`${topic.name}-value`, keySchema)
  assert.deepEqual(await problems(topic, [framed(foreign.id, [2])]), {}, 'a version that another broker has just registered')
})

test('full decodes Avro and Protobuf, also in compressed batches and through a front', async () => {
  const [avro, proto] = [await topicWith('full'), await topicWith('full', protoSchema, 'PROTOBUF')]
  for (const [codec, via] of [
    [0, client],
    [CODEC_GZIP, client],
    [CODEC_ZSTD, await front.connect()],
  ] as const) {
    for (const [topic, body] of [
      [avro, user(1)],
      [proto, Buffer.from([0, 0x0a, 1, 0x61])],
    ] as const) {
      const [valid, cut] = [framed(topic.schemaId, body), framed(topic.schemaId, body.subarray(0, -1))]
      assert.deepEqual(await problems(topic, [valid, cut], { codec }, via), { 1: `the value does not fit schema ${topic.schemaId}` })
      assert.deepEqual(await problems(topic, [valid], { codec }, via), {})
    }
  }
  assert.equal(await endOffset(client, avro), 3)
})

test('full checks a JSON Schema, and says what is wrong', async () => {
  const schema = { type: 'object', properties: { n: { type: 'integer', minimum: 0 } }, required: ['n'] }
  const topic = await topicWith('full', JSON.stringify(schema), 'JSON')
  const values = ['{"n":1}', '{"n":-1}', '{}', '{"n":'].map(text => framed(topic.schemaId, text))
  const misfit = `the value does not fit schema ${topic.schemaId}`
  assert.deepEqual(await problems(topic, values), {
    1: `${misfit}: /n must be >= 0`,
    2: `${misfit}: the value must have required property 'n'`,
    3: `${misfit}: it is not JSON`,
  })
})

test('with a named subject, full takes values without an id that fit its latest version', async () => {
  const topic = await topicWith('full', userSchema, 'AVRO', { 'bayou.value.subject': 'people' })
  const later = Buffer.from([...user(1), 2])
  assert.deepEqual(await problems(topic, [user(1), framed(topic.schemaId, user(1)), later]), {
    2: 'the value does not fit the latest schema',
  })
  await rest.register('people', record('User', ...JSON.parse(userSchema).fields, { name: 'age', type: 'int', default: 0 }))
  assert.deepEqual(await problems(topic, [later, framed(topic.schemaId, user(1))]), {})
})

test('a damaged batch gets its usual error, and message sets are validated too', async () => {
  const topic = await topicWith('full')
  const damaged = batch([framed(topic.schemaId, user(1))])
  damaged[damaged.length - 3]! ^= 0x40
  assert.equal(errorName((await produce(client, topic, damaged)).errorCode), 'CORRUPT_MESSAGE')
  const options = { format: 1, fromOffset: 0, maxBytes: 1e6, atLeastOne: true, recordBytesMax: 1e6 } as const
  const codes: string[] = []
  for (const value of [user(1), framed(topic.schemaId, user(1))])
    codes.push(errorName((await produce(client, topic, downConvert([batch([value])], options).bytes, { version: 2 })).errorCode))
  assert.deepEqual(codes, ['INVALID_RECORD', 'NONE'])
})

for (const [name, broker] of Object.entries({ leader, front })) {
  test(`batches keep their order while the first waits for the registry, at the ${name}`, async t => {
    const topic = await topicWith('full')
    const via = await broker.connect()
    const producerId = await freshProducerId(client)
    const [asked, answer] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const { schemas } = leader.services
    const byId = schemas.byId.bind(schemas)
    t.mock.method(schemas, 'byId', (id: number) => (asked.resolve(), answer.promise.then(() => byId(id))))
    const values = [framed(topic.schemaId, user(1)), { value: null }, framed(topic.schemaId, user(2))]
    const sent = values.map((value, baseSequence) => produce(via, topic, batch([value], { producerId, producerEpoch: 0, baseSequence })))
    await asked.promise
    const other = { name: freshName() }
    await cluster.createTopic(other.name, leader)
    assert.deepEqual(await problems(other, [user(1)], {}, await broker.connect()), {}, 'other connections go on')
    answer.resolve()
    assert.deepEqual(
      (await Promise.all(sent)).map(({ baseOffset }) => baseOffset),
      [0, 1, 2],
    )
  })
}

test('with an external registry; while it is away, known versions pass and others get an error that no later batch overtakes', async t => {
  const external = await startCluster(1, { '--schema-registry-url': urlOf(front) })
  const broker = external.brokers[0]!
  const via = await broker.connect()
  const topic = { name: freshName() }
  const subject = `${topic.name}-value`
  const [own, foreign] = [await rest.register(subject, userSchema), await rest.register('another', keySchema)]
  await external.createTopic(topic.name, broker, 1, { 'bayou.value.validate': 'full' })
  const values = [framed(own.id, user(1)), { value: user(1), headers: [guidHeader(own.guid)] }, framed(foreign.id, [2])]
  assert.deepEqual(Object.keys(await problems(topic, values, {}, via)), ['2'])

  const { id } = await rest.register(subject, record('User', { name: 'id', type: 'long' }))
  const down = t.mock.method(broker.services.schemas, 'subjectsOf', () => Promise.reject(new Error('connection refused')))
  assert.deepEqual(await problems(topic, values.slice(0, 2), {}, via), {})
  const producerId = await freshProducerId(via)
  const send = async (value: Uint8Array | null, baseSequence: number, timeoutMs = 30_000) => {
    const result = await produce(via, topic, batch([{ value }], { producerId, producerEpoch: 0, baseSequence }), { timeoutMs })
    return `${errorName(result.errorCode)}: ${result.errorMessage ?? result.baseOffset}`
  }
  assert.equal(await send(framed(id, [2]), 0, 50), 'NOT_ENOUGH_REPLICAS: the schema registry does not answer')
  assert.equal(await send(null, 1), 'NOT_LEADER_OR_FOLLOWER: -1')
  down.mock.restore()
  assert.deepEqual([await send(framed(id, [2]), 0), await send(null, 1)], ['NONE: 2', 'NONE: 3'])
})

test('columns takes what fits the table, and names the field that does not', async () => {
  const topic = await topicWith('columns', userSchema, 'AVRO', { 'bayou.value.format': 'auto' })
  const json = (...texts: string[]) => texts.map(text => Buffer.from(text))
  const first = '{"n":1,"items":[{"sku":"a"}]}'
  assert.deepEqual(await problems(topic, json(first)), {})
  await httpClient({ url: urlOf(front) }).call('POST /sql', { sql: `SELECT n FROM "${topic.name}"` })
  assert.deepEqual(await problems(topic, [...json(first, '{}', '{"n":"7", "x":null,"y":[]}'), { value: null }], { codec: CODEC_GZIP }), {})
  for (const [value, problem] of Object.entries({
    '{"more":1}': 'the field "more" has no column',
    '{"items":[{"sku":"b","size":3}]}': 'the field "items.size" has no column',
    '{"n":1.5}': 'the field "n" does not fit the type of its column',
    '{"n":"many"}': 'the field "n" does not fit the type of its column',
    '{"items":7}': 'the field "items" does not fit the type of its column',
    '{"n":': 'the value is no JSON object, and fits no schema',
  }))
    assert.deepEqual(await problems(topic, json(first, value)), { 1: problem })
  assert.match((await problems(topic, [framed(topic.schemaId, user(1))]))[0]!, /^the field "\w+" has no column$/)
  assert.equal(await endOffset(client, topic), 5)
})

test('columns takes the schema that the table has, also when a newer one is registered', async () => {
  const fields = [{ name: 'a', type: 'long' }]
  const schemaOf = (all: readonly object[]) => JSON.stringify({ type: 'record', name: 'R', fields: all })
  const topic = await topicWith('columns', schemaOf(fields), 'AVRO', { 'bayou.value.format': 'auto', 'bayou.value.columns': 'fixed' })
  assert.deepEqual(await problems(topic, [framed(topic.schemaId, [2])]), {})
  await httpClient({ url: urlOf(front) }).call('POST /sql', { sql: `SELECT a FROM "${topic.name}"` })
  const { id } = await rest.register(`${topic.name}-value`, schemaOf([...fields, { name: 'b', type: 'long', default: 0 }]))
  assert.deepEqual(await problems(topic, [framed(topic.schemaId, [4]), framed(id, [2, 2])]), { 1: 'the field "b" has no column' })
  assert.deepEqual(await problems(topic, [framed(999, [2])]), { 0: 'the fields of the value cannot be read (unknown-schema)' })
})
