/** Consumers that are behind because they wait for their commits are named within a minute, and no others. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { WaitingConsumers } from '../../src/cost/waiting-consumers.ts'
import { ownSoftware } from '../../src/server/own-software.ts'

const kafkajs = {
  clientId: 'kafkajs',
  software: '',
  memberId: 'member',
  groups: ['billing'],
  partitions: 24,
  /** Requests that are sent together, and the partitions in each. */
  atOnce: 1,
  inRequest: 1,
  commitMs: 90,
  /** From an answer to the next request; negative if the consumer does not wait. */
  gapMs: 10,
  records: 10,
  lagOfPartition: 10,
}

/** The consumer commits rarely for 15 seconds, and then runs for a minute. */
async function afterAMinute(how: Partial<typeof kafkajs>) {
  const { clientId, software, memberId, partitions, atOnce, inRequest, commitMs, gapMs, records, lagOfPartition } = { ...kafkajs, ...how }
  let nowMs = 0
  const logged: object[] = []
  const consumers = new WaitingConsumers({
    clock: { monotonic: () => nowMs },
    log: { warn: fields => logged.push(fields), error: () => assert.fail() },
    ownSoftware,
    lagOf: async () =>
      Array.from({ length: partitions }, (_, partition) => ({ topic: 't', topicId: 'id', partition, records: lagOfPartition })),
    isBuffered: () => false,
  })
  const client = { clientId, clientHost: '/10.0.0.1', clientSoftware: { name: software } }
  let n = 0
  const next = () => ({ partitionIndex: n % partitions, committedOffset: records * Math.floor(n++ / partitions) })
  for (; nowMs < 75_000; nowMs += nowMs < 15_000 ? 5000 : gapMs + commitMs) {
    for (let i = 0; i < atOnce; i++) {
      const topics = [{ name: 't', topicId: '', partitions: Array.from({ length: inRequest }, next) }]
      for (const groupId of how.groups ?? kafkajs.groups) consumers.committed(client, { groupId, memberId, topics }, nowMs - commitMs)
    }
    await Promise.resolve()
  }
  return { consumers, logged, pass: (ms: number) => void (nowMs += ms) }
}

for (const [name, how, message, advice] of [
  [
    'kafkajs',
    {},
    /90 % .* 90 ms .* billing is 240 records behind.* 100 records per second.* 2\.4 s/,
    /^In kafkajs.*Concurrently: 24\. Alternatively/,
  ],
  ['kafkajs with too few partitions at once', { atOnce: 2 }, /200 records per second/, /Concurrently: 24/],
  ['kafkajs before its second round', { partitions: 1000 }, /10000 records behind\.$/, /Concurrently: 1000/],
  [
    'kafka-go',
    { clientId: 'app@host (github.com/segmentio/kafka-go)', partitions: 1, records: 1, lagOfPartition: 3000 },
    /300\.0 s/,
    /^In kafka-go/,
  ],
  ['Java', { software: 'apache-kafka-java', inRequest: 24, lagOfPartition: 1000 }, /2400 records per second/, /max\.poll\.records/],
  ['an unknown client', { clientId: 'app' }, /240 records/, /Concurrently.*CommitInterval/],
  ['a consumer that is no member', { memberId: '' }, /240 records/, /only consumers that subscribe/],
] as const) {
  test(`${name} is named with its lag and both remedies`, async () => {
    const { consumers, logged } = await afterAMinute(how)
    const held = consumers.byGroup().get('billing')!
    assert.match(held.message, message)
    assert.match(held.advice, advice)
    assert.match(held.advice, /bayou\.commit\.durability=buffered/)
    assert.equal(logged.length, 1)
  })
}

test('a consumer is not named if it keeps up, does not wait, or is slow for another reason', async () => {
  const behind = [{ partitions: 1, gapMs: -80 }, { commitMs: 3, gapMs: 1 }, { gapMs: 200 }, { records: 0 }, { software: ownSoftware }]
  for (const how of [{ atOnce: 24 }, { partitions: 1 }, ...behind.map(one => ({ ...one, lagOfPartition: 1e6 }))])
    assert.deepEqual((await afterAMinute(how)).logged, [], JSON.stringify(how))
})

test('groups that share a connection are all named', async () => {
  const { consumers } = await afterAMinute({ groups: ['a', 'b'] })
  assert.deepEqual([...consumers.byGroup().keys()], ['a', 'b'])
})

test('the verdict on a group ends within a minute, and the report of its client after five', async () => {
  const { consumers, pass } = await afterAMinute({})
  pass(60_000)
  assert.deepEqual([consumers.byGroup().size, consumers.heldBack().length], [0, 1])
  pass(240_001)
  assert.deepEqual(consumers.heldBack(), [])
})
