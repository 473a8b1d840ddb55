/** Topics, configs and tables through the HTTP API of one broker. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { eventually } from '../support/broker.ts'
import { apiAt, newTopic, produce, refused, startCluster, urlOf, valuesOf } from './support.ts'

const broker = (await startCluster(1)).brokers[0]!
const api = apiAt(urlOf(broker))

test('a topic is created, described, widened, cut and deleted', async () => {
  const topic = 'orders'
  await api.call('POST /topics', { name: topic, validateOnly: true })
  await refused(api.call('GET /topics/:topic', { topic }), 404, 'UNKNOWN_TOPIC_OR_PARTITION', /orders: does not exist/)
  assert.deepEqual(await api.call('POST /topics', { name: topic, partitions: 2 }), { name: topic, partitions: 2 })
  await refused(api.call('POST /topics', { name: topic }), 409, 'TOPIC_ALREADY_EXISTS')
  await api.call('POST /topics/:topic/partitions', { topic, partitions: 3 })
  await refused(api.call('POST /topics/:topic/partitions', { topic, partitions: 1 }), 400, 'INVALID_PARTITIONS')
  await produce(api, topic, ['a', 'b', 'c'], 2)
  await refused(api.call('DELETE /topics/:topic/records', { topic, before: 2 }), 400, 'INVALID_INPUT', /partition 0 ends before/)
  assert.deepEqual(await api.call('DELETE /topics/:topic/records', { topic, partition: 2, before: 1 }), {
    partitions: [{ partition: 2, startOffset: 1 }],
  })
  const { records, partitions } = await api.call('GET /topics/:topic', { topic })
  assert.equal(records, 2)
  assert.deepEqual(
    partitions.map(({ leader, startOffset, endOffset }) => [leader, startOffset, endOffset]),
    [
      [0, 0, 0],
      [0, 0, 0],
      [0, 1, 3],
    ],
  )
  assert.deepEqual(await api.call('POST /topic-sizes', { topics: [topic, 'missing', topic] }), { topics: [{ name: topic, records: 2 }] })
  const listed = async () => (await api.call('GET /topics', {})).topics.filter(({ name }) => name === topic)
  assert.deepEqual(await listed(), [{ name: topic, isInternal: false, partitions: 3, leaders: [0] }])
  await api.call('DELETE /topics/:topic/records', { topic, before: 'end' })
  assert.deepEqual(valuesOf(await api.call('GET /topics/:topic/records', { topic })), [])
  await api.call('DELETE /topics/:topic', { topic })
  assert.deepEqual(await listed(), [])
  await refused(api.call('DELETE /topics/:topic', { topic }), 404, 'UNKNOWN_TOPIC_OR_PARTITION')
})

test('a summary has the size, the end and the limits of a topic', async () => {
  const topic = await newTopic(api, 2, { 'retention.ms': '-1', 'retention.bytes': '5000000' })
  const compacted = await newTopic(api, 1, { 'cleanup.policy': 'compact' })
  await produce(api, topic, ['a', 'b', 'c'], 1)
  await api.call('DELETE /topics/:topic/records', { topic, partition: 1, before: 1 })
  const [{ bytes, growthBytesPerDay, ...filled }, empty] = (
    await api.call('POST /topic-summaries', { topics: [topic, 'missing', compacted] })
  ).topics
  assert.ok(bytes > 0)
  assert.deepEqual([growthBytesPerDay, empty.growthBytesPerDay], [null, null])
  assert.deepEqual(filled, {
    name: topic,
    kind: 'plain',
    records: 2,
    endOffsets: 3,
    retention: { ms: null, bytes: 5e6, isCompacted: false },
  })
  assert.deepEqual([empty.bytes, empty.retention], [0, { ms: null, bytes: null, isCompacted: true }])
})

test('configs are set and restored one by one', async () => {
  const topic = await newTopic(api, 1, { 'retention.ms': '1000000', 'cleanup.policy': 'compact' })
  const own = async () =>
    (await api.call('GET /topics/:topic/configs', { topic })).configs
      .filter(({ source }) => source === 'set')
      .map(({ name, value }) => `${name}=${value}`)
  await api.call('PATCH /topics/:topic/configs', { topic, configs: { 'retention.ms': null, 'max.message.bytes': '5000' } })
  assert.deepEqual(await own(), ['cleanup.policy=compact', 'max.message.bytes=5000'])
  await refused(
    api.call('PATCH /topics/:topic/configs', { topic, configs: { 'retention.ms': 'soon' } }),
    400,
    'INVALID_CONFIG',
    /retention\.ms/,
  )
})

test('a table shows its columns, files and commits, relates versions to offsets, and can be attached', async () => {
  const topic = await newTopic(api, 2, { 'bayou.value.format': 'json' })
  const withRows = (rows: number) =>
    eventually('the flush', async () => {
      const found = await api.call('GET /topics/:topic/table', { topic })
      return found.rows === rows && found.freshness.unflushedRecords === 0 ? found : null
    })
  await produce(api, topic, ['{"id":1,"to":{"city":"Oslo"}}', 'no JSON'], 1)
  const first = await withRows(2)
  await produce(api, topic, ['{"id":2}'], 1)
  const table = await withRows(3)
  assert.ok(
    table.columns.some(({ name, type }) => name.endsWith('to.city') && type === 'string'),
    JSON.stringify(table.columns),
  )
  assert.deepEqual(
    table.fieldsWithoutColumn.map(({ reason, values }) => [reason, values]),
    [['message', 1]],
  )
  assert.match(table.location, new RegExp(`/topics/${topic}$`))
  const { files, total } = await api.call('GET /topics/:topic/table/files', { topic })
  assert.deepEqual([total, files.reduce((sum, { bytes }) => sum + bytes, 0)], [table.files, table.bytes])
  const { commits, hasMore } = await api.call('GET /topics/:topic/table/history', { topic, before: table.version! + 1, limit: 1 })
  assert.deepEqual([commits.map(({ version, isByBayou }) => [version, isByBayou]), hasMore], [[[table.version, true]], true])
  const all = await api.call('GET /topics/:topic/table/history', { topic })
  assert.deepEqual(
    [all.hasMore, all.commits.at(-1)?.version, all.commits.reduce((sum, { rowsAdded }) => sum + rowsAdded!, 0)],
    [false, 0, 3],
  )
  assert.match(all.commits[0]!.writer!, /^bayou\//)
  assert.deepEqual((await api.call('GET /topics/:topic/table/offsets', { topic, version: first.version! })).endOffsets, [0, 2])
  assert.deepEqual((await api.call('GET /topics/:topic/table/offsets', { topic, time: '2999-01-01' })).endOffsets, [0, 3])
  assert.ok((await api.call('GET /topics/:topic/table/version', { topic, partition: 1, offset: 2 })).version > first.version!)
  await refused(api.call('GET /topics/:topic/table/version', { topic, partition: 1, offset: 3 }), 404, 'NOT_IN_TABLE')
  await refused(api.call('GET /topics/:topic/table', { topic: 'missing' }), 404, 'UNKNOWN_TOPIC_OR_PARTITION')

  const name = 'attached'
  await api.call('POST /attachments', { table: `topics/${topic}`, name })
  const attached = await api.call('GET /topics/:topic/table', { topic: name })
  assert.deepEqual([attached.isAttached, attached.location, attached.rows], [true, table.location, 3])
  assert.equal((await api.call('GET /topics/:topic/records', { topic: name })).records.length, 3)
  await refused(api.call('POST /attachments', { table: 'lake/nothing' }), 400, 'INVALID_CONFIG', /cannot be attached/)
})

test('replacing an empty topic tells of a record that arrives at the last moment', async t => {
  const topic = await newTopic(api)
  await produce(api, topic, ['old'])
  const replace = async () => {
    await broker.services.topics.delete(broker.services.topics.byName(topic)!.id, { keepMs: 3_600_000 })
    await api.call('POST /topics', { name: topic })
    return (await api.call('POST /deleted-topics/:topic/undelete', { topic, replaceEmpty: true })).warnings
  }
  assert.deepEqual(await replace(), [])

  const { deletedTopics } = broker.services
  const undelete = deletedTopics.undelete.bind(deletedTopics)
  const late: typeof undelete = (...args) => produce(api, topic, ['late']).then(() => undelete(...args))
  t.mock.method(deletedTopics, 'undelete', late, { times: 1 })
  const [, id] = /undelete the topic with the id (\S+)/.exec((await replace()).join())!
  await api.call('POST /deleted-topics/:topic/undelete', { topic, id, as: 'late' })
  assert.deepEqual(valuesOf(await api.call('GET /topics/:topic/records', { topic })), ['old'])
  assert.deepEqual(valuesOf(await api.call('GET /topics/:topic/records', { topic: 'late' })), ['late'])
})
