/** The lag and its cause for groups that are healthy, and for the faults that look like them. */
import assert from 'node:assert/strict'
import { after, mock, test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import { OffsetCommit } from '../../protocol/messages/08-offset-commit.ts'
import { JoinGroup } from '../../protocol/messages/11-join-group.ts'
import { SyncGroup } from '../../protocol/messages/14-sync-group.ts'
import { ConsumerGroupHeartbeat } from '../../protocol/messages/68-consumer-group-heartbeat.ts'
import { AlterShareGroupOffsets } from '../../protocol/messages/91-alter-share-group-offsets.ts'
import { encodeAssignment } from '../../src/groups/classic/consumer-protocol.ts'
import { httpClient } from '../../src/contract/http-client.ts'
import { batchOf, produceOk } from '../api/support.ts'
import { bayou } from '../cli/support.ts'
import { ShareConsumer } from '../share/consumer.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'

const DAY_MS = 86_400_000
const flags = { '--offsets-topic-num-partitions': '1', '--group-initial-rebalance-delay-ms': '0', '--http': '127.0.0.1:0' }
const cluster = await TestCluster.start(1, { flags })
after(() => cluster.stop())
const broker = cluster.brokers[0]!
const client = await broker.connect()
const url = `http://127.0.0.1:${broker.addresses.http!.port}`
const api = httpClient({ url })
const { clock } = broker.services.env
let aheadMs = 0
mock.method(clock, 'now', () => Date.now() + aheadMs)

const write = (name: string, ageMs = 0, partition = 0) =>
  produceOk(client, { name }, batchOf([{ timestamp: clock.now() - ageMs }, { timestamp: clock.now() - ageMs }]), { partition })

async function topicWithOldRecords(name: string, partitions = 1): Promise<void> {
  await cluster.createTopic(name, broker, partitions)
  await write(name, 3 * DAY_MS)
}

function commit(groupId: string, name: string, committedOffset: number) {
  const topics = [{ name, partitions: [{ partitionIndex: 0, committedOffset }] }]
  return eventually(
    'a commit',
    async () => (await client.send(OffsetCommit, 8, { groupId, topics })).topics[0]!.partitions[0]!.errorCode === 0,
  )
}

function subscribe(groupId: string, topic: string, memberId = 'one') {
  const member = {
    groupId,
    memberId,
    memberEpoch: 0,
    rebalanceTimeoutMs: 600_000,
    topicPartitions: [],
    subscribedTopicNames: [topic],
  }
  return eventually('an assignment', async () => {
    const response = await client.send(ConsumerGroupHeartbeat, 1, member)
    return response.assignment?.topicPartitions.length === 1 && response
  })
}

/** Returns what a fresh measurement shows. */
async function shown(group: string, topic: string) {
  const { registry } = broker.services.metrics
  // Each measurement loads the offsets first, and a later one begins only after the one before has ended.
  const loads = mock.method(broker.services.groups.offsets, 'loadAll').mock
  await eventually('a measurement', async () => (await registry.metrics()) !== '' && loads.callCount() >= 2)
  loads.restore()
  const text = await registry.metrics()
  const value = (name: string, more = `,topic="${topic}"`) =>
    new RegExp(`^bayou_group_${name}\\{group="${group}"${more}\\} (.*)`, 'm').exec(text)?.[1]
  const { findings } = await api.call('GET /doctor', {})
  return {
    records: value('lag_records'),
    seconds: value('lag_seconds'),
    ratio: value('lag_retention_ratio'),
    active: value('active', ''),
    cause: new RegExp(`cause\\{group="${group}",topic="${topic}",cause="(.*)"`).exec(text)?.[1],
    severity: findings.find(({ subject, message }) => subject === `group ${group}` && message.includes(topic))?.severity,
  }
}

test('a group is not stuck in a topic that it has left, but in one that it subscribes to', async () => {
  for (const name of ['old', 'new']) await topicWithOldRecords(name)
  for (const name of ['old', 'new']) await commit('moved', name, 1)
  await subscribe('moved', 'new')
  aheadMs += 600_000
  const [left, read] = [await shown('moved', 'old'), await shown('moved', 'new')]
  assert.deepEqual([left.cause, left.severity, left.ratio], ['not-subscribed', 'info', undefined])
  assert.deepEqual([read.cause, read.severity], ['stuck-partition', 'warning'])
})

test('a new group at the end of a quiet topic has no lag in time, and is not stuck if it never commits', async () => {
  await topicWithOldRecords('prices')
  await subscribe('cache', 'prices')
  const waiting = await shown('cache', 'prices')
  assert.deepEqual([waiting.seconds, waiting.cause], ['0', undefined])
  await write('prices')
  aheadMs += 600_000
  const { cause, severity, seconds } = await shown('cache', 'prices')
  assert.deepEqual([cause, severity], ['no-commit', 'info'])
  assert.ok(Number(seconds) >= 600 && Number(seconds) < 3600, seconds)
})

test('a group that commits elsewhere in the topic is stuck at the first record of a partition', async () => {
  await topicWithOldRecords('pair', 2)
  await commit('failing', 'pair', 2)
  await subscribe('failing', 'pair')
  assert.equal((await shown('failing', 'pair')).cause, undefined)
  await write('pair', 0, 1)
  aheadMs += 600_000
  assert.equal((await shown('failing', 'pair')).cause, 'stuck-partition')
})

test('a nightly job is no warning by day, and has five minutes for its first commit', async () => {
  await topicWithOldRecords('reports')
  await commit('nightly', 'reports', 1)
  assert.equal((await shown('nightly', 'reports')).active, '1')
  aheadMs += DAY_MS
  const byDay = await shown('nightly', 'reports')
  assert.deepEqual([byDay.cause, byDay.severity, byDay.active], ['no-member', 'info', '0'])
  await subscribe('nightly', 'reports')
  const started = await shown('nightly', 'reports')
  assert.deepEqual([started.cause, started.active], [undefined, '1'])
  aheadMs += 360_000
  assert.equal((await shown('nightly', 'reports')).cause, 'stuck-partition')
})

test('a job that runs every ten minutes is not stuck when it starts, unless its last run has committed nothing', async () => {
  await topicWithOldRecords('mails')
  await commit('cron', 'mails', 1)
  for (const expected of [undefined, 'stuck-partition']) {
    aheadMs += 600_000
    assert.equal((await shown('cron', 'mails')).cause, 'no-member')
    await subscribe('cron', 'mails')
    assert.equal((await shown('cron', 'mails')).cause, expected)
    await client.send(ConsumerGroupHeartbeat, 1, { groupId: 'cron', memberId: 'one', memberEpoch: -1 })
  }
})

test('a subscribed topic that the leader assigns to nobody has lag, and that cause', async () => {
  for (const name of ['orders', 'refunds']) await topicWithOldRecords(name)
  const groupId = 'service'
  const join = (topic: string, memberId = '', through = client) => {
    const metadata = Buffer.concat([Buffer.from([0, 0, 0, 0, 0, 1, 0, topic.length]), Buffer.from(topic), Buffer.alloc(4)])
    const timeouts = { sessionTimeoutMs: 600_000, rebalanceTimeoutMs: 600_000 }
    return through.send(JoinGroup, 3, {
      groupId,
      memberId,
      ...timeouts,
      protocolType: 'consumer',
      protocols: [{ name: 'range', metadata }],
    })
  }
  const { memberId } = await join('orders')
  const second = join('refunds', '', await broker.connect())
  await eventually('two members', async () => broker.services.groups.offsets.memberCountOf(groupId) === 2)
  const [{ generationId }] = await Promise.all([join('orders', memberId), second])
  assert.equal((await shown(groupId, 'refunds')).cause, undefined)
  const assignments = [{ memberId, assignment: encodeAssignment(0, [{ topic: 'orders', partitions: [0] }]) }]
  await client.send(SyncGroup, 2, { groupId, memberId, generationId, assignments })
  const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, committedOffset: 2 }] }]
  await client.send(OffsetCommit, 8, { groupId, memberId, generationIdOrMemberEpoch: generationId, topics })
  const first = await shown(groupId, 'refunds')
  assert.deepEqual([first.records, first.cause, first.severity], ['2', 'not-assigned', 'info'])
  const { out } = await bayou({ BAYOU_BROKER: broker.address }, `groups describe ${groupId} --url ${url}`)
  assert.match(out, /subscribes to refunds, but none of its partitions is assigned/)
  aheadMs += 600_000
  assert.equal((await shown(groupId, 'refunds')).severity, 'warning')
})

test('a group with commits in only some partitions is named, as information', async () => {
  await cluster.createTopic('jobs', broker, 3)
  await cluster.createTopic('letters', broker, 1)
  for (const name of ['jobs', 'letters']) await commit('workers', name, 0)
  const text = /committed offsets for jobs, but not for partitions 1, 2\. .*a restart skips/
  assert.equal((await shown('workers', 'jobs')).severity, 'info')
  assert.equal((await shown('workers', 'letters')).severity, undefined)
  assert.match((await bayou({ BAYOU_URL: url }, 'doctor')).out.replaceAll(/\s+/g, ' '), text)
  for (const port of [{ BAYOU_URL: url }, { BAYOU_BROKER: broker.address }]) {
    const { out } = await bayou(port, 'groups describe workers')
    assert.match(out, text)
    assert.doesNotMatch(out, /committed offsets for letters/)
  }
  await subscribe('workers', 'letters')
  assert.equal((await shown('workers', 'jobs')).severity, undefined, 'it has left that topic')
  assert.deepEqual((await api.call('GET /groups/:group', { group: 'workers' })).uncommitted, [])
})

test('the figures of bayou cluster agree with its rows', async () => {
  const { out } = await bayou({ BAYOU_URL: url }, 'cluster')
  const [, topics, partitions] = /^0 +\S+ +\S+ +(\d+) +(\d+) +ready/m.exec(out) ?? assert.fail(out)
  const lineOf = (all: string | undefined): string => `${Number(all) - 1} \\(${all} with internal topics\\)`
  assert.match(out, new RegExp(`^Topics +${lineOf(topics)}\\nPartitions +${lineOf(partitions)}$`, 'm'))
})

test('loaded history nears its retention by its arrival, not by its timestamps', async () => {
  // A flush stamps its file with the real time.
  aheadMs = 0
  await cluster.createTopic('history', broker, 1, { 'retention.ms': `${7 * DAY_MS}` })
  await write('history', 300 * DAY_MS)
  await commit('loader', 'history', 0)
  const first = await shown('loader', 'history')
  assert.deepEqual([Math.round(Number(first.seconds) / 86_400), Number(first.ratio) < 0.01], [300, true])
  aheadMs += 6 * DAY_MS
  assert.equal(Number((await shown('loader', 'history')).ratio).toFixed(2), '0.86')
})

test('partitions without a commit count the records since the group got them, in the metrics, the API and the command line', async t => {
  aheadMs = 0
  await cluster.createTopic('parcels', broker, 2)
  for (const partition of [0, 1]) await write('parcels', DAY_MS, partition)
  for (const name of ['poison', 'later']) await topicWithOldRecords(name)
  const kafka = new Kafka({ brokers: [broker.address], logLevel: logLevel.NOTHING })
  const hang = Promise.withResolvers<void>()
  const consumerOf = (groupId: string) => kafka.consumer({ groupId, maxWaitTimeInMs: 100 })
  const [atEnd, hung, paused] = [consumerOf('at-end'), consumerOf('hung'), consumerOf('paused')]
  t.after(() => (hang.resolve(), Promise.all([atEnd, hung, paused].map(consumer => consumer.disconnect()))))
  await paused.subscribe({ topic: 'later', fromBeginning: true })
  paused.on(paused.events.GROUP_JOIN, () => paused.pause([{ topic: 'later' }]))
  await paused.run({ eachMessage: async () => {} })
  await hung.subscribe({ topic: 'poison', fromBeginning: true })
  await hung.run({ eachMessage: () => hang.promise })
  await atEnd.subscribe({ topic: 'parcels' })
  await atEnd.run({ eachMessage: async () => {} })
  const lagOf = async (group: string) => (await api.call('GET /groups/:group', { group })).lag
  const both = async (group: string, topic: string) => [await lagOf(group), Number((await shown(group, topic)).records)]
  await eventually('no lag of old records', async () => (await lagOf('at-end')) === 0)
  assert.deepEqual(await both('at-end', 'parcels'), [0, 0])
  assert.deepEqual(await both('hung', 'poison'), [0, 0])
  await write('later')
  assert.deepEqual(await both('paused', 'later'), [2, 2])
  for (const group of ['at-end', 'hung', 'paused']) assert.equal((await api.call('GET /groups/:group', { group })).isAtLeast, true)

  await write('parcels')
  await eventually('a commit', async () => (await api.call('GET /groups/:group', { group: 'at-end' })).partitions[0]!.offset === 4)
  await api.call('POST /topics/:topic/partitions', { topic: 'parcels', partitions: 3 })
  await eventually('the new partition', () => broker.services.topics.partition(broker.services.topics.byName('parcels')!.id, 2) !== null)
  await write('parcels', 0, 2)
  assert.deepEqual(await both('at-end', 'parcels'), [2, 2])
  const added = await shown('at-end', 'parcels')
  assert.deepEqual([added.cause, added.severity], ['not-assigned', 'info'])

  await atEnd.disconnect()
  await write('parcels', 0, 1)
  assert.deepEqual(await both('at-end', 'parcels'), [4, 4])
  assert.match((await bayou({ BAYOU_BROKER: broker.address }, 'groups describe at-end')).out, /^Lag +at least 4$/m)
})

test('a group that never had members has lag only where it has committed', async () => {
  await cluster.createTopic('shared', broker, 2)
  for (const offset of [2, 4]) {
    aheadMs += 600_000
    for (const partition of [0, 1]) await write('shared', 0, partition)
    await commit('own-choice', 'shared', offset)
    const { records, cause } = await shown('own-choice', 'shared')
    assert.deepEqual([records, cause], ['0', undefined])
  }
  const { lag, isAtLeast, partitions } = await api.call('GET /groups/:group', { group: 'own-choice' })
  assert.deepEqual([lag, isAtLeast, partitions.map(one => one.lag)], [0, undefined, [0, null]])
  await write('shared')
  aheadMs += 600_000
  assert.equal((await shown('own-choice', 'shared')).cause, 'no-member')
})

test('records that a restarted consumer may have skipped in a partition without a commit do not make it stuck', async () => {
  const [groupId, name] = ['tail', 'settings']
  await cluster.createTopic(name, broker, 2)
  for (const partition of [0, 1]) await write(name, DAY_MS, partition)
  await commit(groupId, name, 2)
  await subscribe(groupId, name)
  assert.equal((await shown(groupId, name)).records, '0')
  await client.send(ConsumerGroupHeartbeat, 1, { groupId, memberId: 'one', memberEpoch: -1 })
  await write(name, 0, 1)
  await subscribe(groupId, name, 'two')
  await shown(groupId, name)
  aheadMs += 600_000
  const { records, cause, seconds } = await shown(groupId, name)
  assert.deepEqual([records, cause, seconds], ['2', undefined, '0'])
})

test('a share group that was never measured with a member is reported until it has been idle for a week', async () => {
  const topic = { name: 'chores', id: await cluster.createTopic('chores', broker) }
  await write('chores')
  const member = await new ShareConsumer(client, 'cleaners', topic).join()
  await member.heartbeat(-1)
  const topics = [{ topicName: 'chores', partitions: [{ partitionIndex: 0, startOffset: 0 }] }]
  await eventually('a start offset', async () => {
    const { errorCode, responses } = await client.send(AlterShareGroupOffsets, 0, { groupId: 'cleaners', topics })
    return errorCode === 0 && responses[0]!.partitions[0]!.errorCode === 0
  })
  await shown('cleaners', 'chores')
  aheadMs += 600_000
  assert.partialDeepStrictEqual(await shown('cleaners', 'chores'), { cause: 'no-member', severity: 'info' })
  aheadMs += 7 * DAY_MS
  assert.equal((await shown('cleaners', 'chores')).severity, undefined)
})
