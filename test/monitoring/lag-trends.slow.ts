/** Whether a group is catching up, and which slow or crashing consumers count as stuck. The broker's clock jumps from step to step. */
import assert from 'node:assert/strict'
import { after, mock, test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import { OffsetCommit } from '../../protocol/messages/08-offset-commit.ts'
import { DeleteRecords } from '../../protocol/messages/21-delete-records.ts'
import { ConsumerGroupHeartbeat } from '../../protocol/messages/68-consumer-group-heartbeat.ts'
import { httpClient } from '../../src/contract/http-client.ts'
import { batchOf, produceOk } from '../api/support.ts'
import { bayou } from '../cli/support.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'

const flags = {
  '--offsets-topic-num-partitions': '1',
  '--group-initial-rebalance-delay-ms': '0',
  '--group-consumer-session-timeout-ms': '600000',
  '--group-consumer-max-session-timeout-ms': '600000',
  '--log-message-timestamp-after-max-ms': '31536000000',
  '--http': '127.0.0.1:0',
}
const cluster = await TestCluster.start(1, { flags })
after(() => cluster.stop())
const broker = cluster.brokers[0]!
const client = await broker.connect()
const url = `http://127.0.0.1:${broker.addresses.http!.port}`
const api = httpClient({ url })
const ports = [{ BAYOU_URL: url }, { BAYOU_BROKER: broker.address }]
const { clock } = broker.services.env
let nowMs = Date.now()
mock.method(clock, 'now', () => nowMs)

const write = (name: string, length: number, partition = 0) =>
  produceOk(client, { name }, batchOf(Array.from({ length }, () => ({ timestamp: nowMs }))), { partition })
const describe = (group: string) => api.call('GET /groups/:group', { group })
const causeOf = async (group: string) => (await describe(group)).causes![0]?.kind
const metrics = () => broker.services.metrics.registry.metrics()

/** A group whose name is that of its topic. It has committed the start of each partition. */
async function groupOf(name: string, partitions: number) {
  await cluster.createTopic(name, broker, partitions)
  await api.call('POST /groups/:group/reset', { group: name, topic: name, to: 'earliest' })
  let [members, memberEpoch] = [0, 0]
  return {
    async join() {
      const member = { groupId: name, memberId: `m${++members}`, memberEpoch: 0, rebalanceTimeoutMs: 600_000 }
      ;({ memberEpoch } = await eventually('an assignment', async () => {
        const response = await client.send(ConsumerGroupHeartbeat, 1, { ...member, topicPartitions: [], subscribedTopicNames: [name] })
        return response.assignment?.topicPartitions.length === 1 && response
      }))
    },
    leave: () => client.send(ConsumerGroupHeartbeat, 1, { groupId: name, memberId: `m${members}`, memberEpoch: -1 }),
    async commit(partitionIndex: number, committedOffset: number) {
      const member = { groupId: name, memberId: `m${members}`, generationIdOrMemberEpoch: memberEpoch }
      const { topics } = await client.send(OffsetCommit, 9, {
        ...member,
        topics: [{ name, partitions: [{ partitionIndex, committedOffset }] }],
      })
      assert.equal(topics[0]!.partitions[0]!.errorCode, 0)
    },
  }
}

for (const [name, partitions, stepsPerCommit] of [
  ['one-commit-per-partition', 4, 5],
  ['a-commit-per-poll', 4, 1],
  ['one-long-batch', 1, 20],
] as const) {
  test(`a consumer that takes 30 ms for each of 20,000 records is never stuck: ${name}`, async () => {
    const group = await groupOf(name, partitions)
    const each = 20_000 / partitions
    await group.join()
    for (let partition = 0; partition < partitions; partition++) await write(name, each, partition)
    for (let step = 0; step < 20; step++, nowMs += 30_000) {
      const done = 1000 * step
      if (step > 0 && step % stepsPerCommit === 0) await group.commit(Math.floor((done - 1) / each), ((done - 1) % each) + 1)
      const { causes, trend } = await describe(name)
      assert.deepEqual(causes, [], `step ${step}`)
      assert.equal(trend!.direction, step < stepsPerCommit ? null : 'catching-up', `step ${step}`)
    }
    nowMs += 3_600_000
    assert.equal(await causeOf(name), 'stuck-partition', 'it has never finished')
  })
}

test('the direction and the rates hold between rare commits, while the lag rises', async () => {
  const group = await groupOf('backlog', 1)
  await write('backlog', 40_000)
  await group.join()
  let committedAt = 0
  for (let seconds = 0; seconds <= 390; seconds += 15) {
    if (seconds > 0) {
      nowMs += 15_000
      await write('backlog', 40 * 15)
    }
    if (seconds > 0 && seconds % 105 === 0) await group.commit(0, 95 * seconds).then(() => (committedAt = nowMs))
    const { trend, lag, ...detail } = await describe('backlog')
    if (seconds < 105) continue
    const { direction, consumedPerSecond, arrivedPerSecond, secondsToCatchUp } = trend!
    assert.deepEqual([direction, consumedPerSecond, arrivedPerSecond, detail.committedAt], ['catching-up', 95, 40, committedAt])
    assert.equal(secondsToCatchUp, lag! / 55)
  }
  const [{ topic, points }] = (await describe('backlog')).history as [{ topic: string; points: { lag: number }[] }]
  assert.deepEqual([topic, points.slice(0, 3).map(({ lag }) => lag)], ['backlog', [40_000, 40_600, 41_200]])
  const { out } = await bayou({ ...ports[0], ...ports[1] }, 'groups describe backlog')
  assert.match(out, /^Trend +catching up: 95 records\/s consumed, 40 arriving, about 8 min left\nCommit +.* ago$/m)

  await group.leave()
  assert.deepEqual((await describe('backlog')).trend!.direction, 'falling-behind')
  nowMs += 3_600_000
  assert.equal((await describe('backlog')).history![0]!.points.length, 1, 'the history is short')
})

test('a consumer that keeps crashing on a record stays named while it is no member, and its other partitions move', async () => {
  const group = await groupOf('crashing', 2)
  await write('crashing', 30_000)
  const causes = []
  for (let run = 1; run <= 12; run++) {
    await write('crashing', 1, 1)
    await group.join()
    await group.commit(1, run)
    causes.push(await causeOf('crashing'))
    await group.leave()
    nowMs += 50_000
    causes.push(await causeOf('crashing'))
  }
  assert.deepEqual(causes, [...Array(12).fill(undefined), ...Array(12).fill('stuck-partition')])
  nowMs += 300_000
  assert.equal(await causeOf('crashing'), 'stuck-partition')
  nowMs += 600_000
  assert.equal(await causeOf('crashing'), 'no-member')
})

test('a paused partition is stuck if its member keeps up elsewhere, however large its backlog', async () => {
  const group = await groupOf('paused', 2)
  await group.join()
  await write('paused', 30_000)
  for (let minute = 0; minute <= 6; minute++, nowMs += 60_000) {
    await write('paused', 1, 1)
    await group.commit(1, minute + 1)
    assert.equal(await causeOf('paused'), minute < 5 ? undefined : 'stuck-partition')
  }
})

test('transaction markers are neither lag nor records of a preview', async t => {
  const topic = 'ledger'
  await cluster.createTopic(topic, broker, 2)
  const producer = new Kafka({ brokers: [broker.address], logLevel: logLevel.NOTHING }).producer({ transactionalId: topic })
  t.after(() => producer.disconnect())
  await producer.connect()
  for (let count = 0; count < 10; count++) {
    const transaction = await producer.transaction()
    await transaction.send({ topic, messages: [0, 0, 1, 1].map(partition => ({ partition, value: 'x' })) })
    await (count === 4 ? transaction.abort() : transaction.commit())
  }
  const ends = async () => (await api.call('GET /topics/:topic', { topic })).partitions.map(({ endOffset }) => endOffset).join()
  await eventually('the last markers', async () => (await ends()) === '30,30')
  await api.call('POST /groups/:group/reset', { group: topic, topic, to: { offset: 29 } })
  await eventually('the metric', async () => (await metrics()).includes(`bayou_group_lag_records{group="${topic}",topic="${topic}"} 0`))
  for (const port of ports) {
    assert.match((await bayou(port, `groups describe ${topic}`)).out, /^Lag +0$/m)
    assert.match((await bayou(port, `groups list --topic ${topic}`)).out, /^ledger +classic +Empty +0 +0 +ledger$/m)
    assert.match((await bayou(port, `groups reset ${topic} --to earliest --preview`)).out, /will reprocess 36 records and skip 0\./)
  }
  await client.send(DeleteRecords, 2, { topics: [{ name: topic, partitions: [{ partitionIndex: 0, offset: 30 }] }], timeoutMs: 30_000 })
  assert.equal((await describe(topic)).deletedUnread, 0)
})

test('records that are deleted before a group has read them are a finding and a metric', async () => {
  const name = 'expired'
  const group = await groupOf(name, 1)
  await write(name, 2000)
  await client.send(DeleteRecords, 2, { topics: [{ name, partitions: [{ partitionIndex: 0, offset: 2000 }] }], timeoutMs: 30_000 })
  const losses = async () => (await api.call('GET /doctor', {})).findings.filter(({ id }) => id === 'group.deleted')
  const [{ subject, severity, message }, ...others] = await eventually('a finding', async () => (await losses()).length > 0 && losses())
  assert.deepEqual([subject, severity, others], ['group expired', 'warning', []])
  assert.match(message, /^2,000 records of expired were deleted/)
  assert.match(await metrics(), /^bayou_group_deleted_unread_records_total\{group="expired",topic="expired"\} 2000$/m)
  for (const port of ports) assert.match((await bayou(port, `groups describe ${name}`)).out, /2,000 records were deleted/)
  await group.join()
  await group.commit(0, 2000)
  assert.equal((await describe(name)).deletedUnread, 2000)
  nowMs += 2 * 86_400_000
  await eventually('no finding', async () => (await losses()).length === 0)
})

test('the API reads no records for the lag, and an abandoned group is no finding', async () => {
  await groupOf('idle', 1)
  await write('idle', 100)
  nowMs += 600_000
  const fetched = async () => (await metrics()).match(/^bayou_fetched_bytes_total.*/gm)
  const before = await fetched()
  assert.equal((await describe('idle')).lagSeconds, 600)
  await api.call('GET /groups', {})
  assert.deepEqual(await fetched(), before)
  const isNamed = async () => (await api.call('GET /doctor', {})).findings.some(({ subject }) => subject === 'group idle')
  await eventually('a finding', isNamed)
  nowMs += 8 * 86_400_000
  await eventually('no finding', async () => !(await isNamed()))
})
