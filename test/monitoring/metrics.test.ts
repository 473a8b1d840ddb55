/** Lag and the labels of topics, as the brokers of a cluster show them. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { OffsetCommit } from '../../protocol/messages/08-offset-commit.ts'
import { JoinGroup } from '../../protocol/messages/11-join-group.ts'
import { SyncGroup } from '../../protocol/messages/14-sync-group.ts'
import { DeleteTopics } from '../../protocol/messages/20-delete-topics.ts'
import { DeleteRecords } from '../../protocol/messages/21-delete-records.ts'
import { DeleteGroups } from '../../protocol/messages/42-delete-groups.ts'
import { ConsumerGroupHeartbeat } from '../../protocol/messages/68-consumer-group-heartbeat.ts'
import { encodeAssignment } from '../../src/groups/classic/consumer-protocol.ts'
import { LAG_SERIES_MAX } from '../../src/lag/exported-lags.ts'
import { Acknowledge } from '../../src/share/deliveries.ts'
import { internalBundle } from '../../storage/journal/cluster-changes.ts'
import { shardConfig, shardIdsOf } from '../../storage/journal/shards.ts'
import { batchOf, freshName, produceOk } from '../api/support.ts'
import { ShareConsumer } from '../share/consumer.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'
import type { ClusterBroker } from '../support/cluster.ts'

const flags = {
  '--offsets-topic-num-partitions': '3',
  '--share-coordinator-state-topic-num-partitions': '1',
  '--group-initial-rebalance-delay-ms': '0',
  '--http': '127.0.0.1:0',
  '--broker-session-timeout-ms': '600000',
}
const cluster = await TestCluster.start(2, { flags })
after(() => cluster.stop())
const [first, second] = cluster.brokers as [ClusterBroker, ClusterBroker]
const [toFirst, toSecond] = await Promise.all([first.connect(), second.connect()])

/** The lines of all brokers that contain `part`, each after the id of its broker. */
async function linesWith(part: string): Promise<string[]> {
  const texts = await Promise.all(cluster.brokers.map(({ services }) => services.metrics.registry.metrics()))
  return texts.flatMap((text, id) => text.split('\n').flatMap(line => (line.includes(part) ? `${id} ${line}` : []))).toSorted()
}

async function shows(part: string, expected: readonly string[]): Promise<void> {
  await eventually(part, async () => isDeepStrictEqual(await linesWith(part), expected)).catch(async () =>
    assert.deepEqual(await linesWith(part), expected),
  )
}

const showsLag = (group: string, expected: readonly string[]): Promise<void> => shows(`lag_records{group="${group}`, expected)

async function commit(groupId: string, name: string, offsets: readonly number[]): Promise<void> {
  const partitions = offsets.map((committedOffset, partitionIndex) => ({ partitionIndex, committedOffset }))
  await eventually('a commit', async () => {
    const { topics } = await toFirst.send(OffsetCommit, 8, { groupId, topics: [{ name, partitions }] })
    return topics[0]!.partitions.every(({ errorCode }) => errorCode === 0)
  })
}

const records = (count: number): Uint8Array => batchOf(Array.from({ length: count }, String))
const lag = (broker: number, group: string, topic: string, value: number): string =>
  `${broker} bayou_group_lag_records{group="${group}",topic="${topic}"} ${value}`

test('the coordinator alone shows the lag in a topic with two leaders, also after it has moved', async () => {
  const [name, group] = [freshName(), freshName('group')]
  const spec = { name, partitions: 2, replicationFactor: -1, configs: new Map([[shardConfig, '1']]) }
  const created = await first.services.topics.create(spec)
  assert.ok(created.kind !== 'error')
  for (const [index, shard] of shardIdsOf(created.topic).entries()) await cluster.move(shard, cluster.brokers[index]!)
  await produceOk(toFirst, { name }, records(10))
  await produceOk(toSecond, { name }, records(200), { partition: 1 })
  await commit(group, name, [3, 50])
  await showsLag(group, [lag(0, group, name, 7 + 150)])

  // Neither deleted records nor an offset beyond the end count.
  await toSecond.send(DeleteRecords, 2, { topics: [{ name, partitions: [{ partitionIndex: 1, offset: 120 }] }], timeoutMs: 30_000 })
  await commit(group, name, [99])
  await showsLag(group, [lag(0, group, name, 80)])

  // No request makes the new coordinator load the group.
  await cluster.move(internalBundle, second)
  await showsLag(group, [lag(1, group, name, 80)])
  await cluster.move(internalBundle, first)
})

test('partitions without a commit count from their assignment, or from their start if no member got them, in the metric and in the API', async () => {
  const [name, classic, consumer] = [freshName(), freshName('group'), freshName('group')]
  await cluster.createTopic(name, second, 3)
  for (const [partition, count] of [10, 200, 3000].entries()) await produceOk(toSecond, { name }, records(count), { partition })
  await toSecond.send(DeleteRecords, 2, { topics: [{ name, partitions: [{ partitionIndex: 1, offset: 50 }] }], timeoutMs: 30_000 })
  await commit(classic, name, [3])
  const timeouts = { sessionTimeoutMs: 600_000, rebalanceTimeoutMs: 600_000 }
  const protocols = [{ name: 'range', metadata: new Uint8Array() }]
  const joined = await toFirst.send(JoinGroup, 3, { groupId: classic, memberId: '', ...timeouts, protocolType: 'consumer', protocols })
  const { memberId, generationId } = joined
  const assignment = encodeAssignment(0, [{ topic: name, partitions: [0, 1, 99] }])
  await toFirst.send(SyncGroup, 2, { groupId: classic, memberId, generationId, assignments: [{ memberId, assignment }] })
  const member = { groupId: consumer, memberId: 'one', memberEpoch: 0, rebalanceTimeoutMs: 600_000, topicPartitions: [] }
  await eventually('an assignment', async () => {
    const reply = await toFirst.send(ConsumerGroupHeartbeat, 1, { ...member, subscribedTopicNames: [name] })
    return reply.assignment?.topicPartitions.length === 1
  })
  await showsLag(classic, [lag(0, classic, name, 7 + 3000)])
  await showsLag(consumer, [lag(0, consumer, name, 0)])
  await produceOk(toSecond, { name }, records(20), { partition: 1 })
  for (const [group, expected] of [
    [classic, 7 + 20 + 3000],
    [consumer, 20],
  ] as const) {
    await showsLag(group, [lag(0, group, name, expected)])
    const response = await fetch(`http://127.0.0.1:${first.addresses.http!.port}/api/v1/groups/${group}`)
    const detail = (await response.json()) as { lag: number; lagSeconds: number; isAtLeast: boolean }
    assert.deepEqual([detail.lag, detail.isAtLeast, detail.lagSeconds > 0], [expected, true, true])
  }
  await toFirst.send(DeleteTopics, 4, { topicNames: [name], timeoutMs: 30_000 })
  await shows(`topic="${name}"`, [])
})

test('the lag of a share group leaves out what it has acknowledged', async () => {
  const [name, group] = [freshName(), freshName('group')]
  const topic = { name, id: await cluster.createTopic(name, second) }
  await produceOk(toSecond, topic, records(4))
  const member = new ShareConsumer(toFirst, group, topic)
  await member.configure({ 'auto.offset.reset': 'earliest' })
  await member.join()
  await cluster.sync()
  const session = Object.assign(new ShareConsumer(toSecond, group, topic), { partitions: member.partitions })
  await session.next()
  assert.equal(await session.acknowledge([[2, 2, Acknowledge.ACCEPT]]), 'NONE')
  await showsLag(group, [lag(0, group, name, 3)])
})

test('deleted groups and topics lose their series, and a new topic of the same name has no old lag', async () => {
  const [name, group] = [freshName(), freshName('group')]
  await cluster.createTopic(name, second)
  await produceOk(toSecond, { name }, records(5))
  await commit(`${group} "a"`, name, [1])
  await commit(`${group}-b`, name, [2])
  await showsLag(group, [lag(0, `${group} \\"a\\"`, name, 4), lag(0, `${group}-b`, name, 3)])
  await toFirst.send(DeleteGroups, 2, { groupsNames: [`${group} "a"`] })
  await showsLag(group, [lag(0, `${group}-b`, name, 3)])

  await toFirst.send(DeleteTopics, 4, { topicNames: [name], timeoutMs: 30_000 })
  await shows(`topic="${name}"`, [])
  await cluster.createTopic(name, second)
  await produceOk(toSecond, { name }, records(9))
  await commit(`${group}-c`, name, [8])
  await showsLag(group, [lag(0, `${group}-c`, name, 1)])
  await shows(`records_total{topic="${name}"`, [`1 bayou_produced_records_total{topic="${name}"} 9`])
})

test('the largest lags have series, and the sum of all stays right', async () => {
  const series = async (): Promise<number[]> => (await linesWith('bayou_group_lag_records{')).map(line => Number(line.split(' ').at(-1)))
  const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0)
  const before = sum(await series())
  const name = freshName()
  const count = 2 * LAG_SERIES_MAX + 100
  await cluster.createTopic(name, first)
  await produceOk(toFirst, { name }, records(count))
  const outsider = { memberId: '', instanceId: null, generation: -1, retentionMs: -1, namesUnknownGroup: false }
  const { offsets } = first.services.groups
  await Promise.all(
    Array.from({ length: count }, (_, committedOffset) => {
      const partitions = [{ partitionIndex: 0, committedOffset, committedLeaderEpoch: -1, committedMetadata: '' }]
      const topics = [{ name, topicId: '', partitions }]
      return offsets.commit({ ...outsider, groupId: `many-${committedOffset}`, topics })
    }),
  )
  await eventually('the sum', async () => sum(await series()) === before + (count * (count + 1)) / 2)
  assert.equal((await series()).length, LAG_SERIES_MAX + 1)
  await showsLag('many-0"', [lag(0, 'many-0', name, count)])
  await shows(`"many-${LAG_SERIES_MAX}"`, [])
  const omitted = await linesWith('bayou_group_lag_omitted{state="active"}')
  assert.ok(sum(omitted.map(line => Number(line.split(' ').at(-1)))) >= count - LAG_SERIES_MAX, omitted.join())
})
