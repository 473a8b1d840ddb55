/** A fetch waits for `minBytes` only if its response has all records that there are. A wait for `FOREVER` would fail its test. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { after, describe, test } from 'node:test'
import { Fetch } from '../../protocol/messages/01-fetch.ts'
import { behindOneAddress, metric, topicAt } from '../front/support.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'
import type { RawClient } from '../support/raw-client.ts'
import { batchOf, bytesOf, createTopic, fetchOne, produceOk, recordsIn } from './support.ts'
import type { TestTopic } from './support.ts'

/** Longer than a raw client waits. */
const FOREVER = 600_000
const cluster = await TestCluster.start(1, { flags: { ...behindOneAddress, '--lane-retention-bytes': '0' } })
after(() => cluster.stop())
const values = Array.from({ length: 20 }, () => randomBytes(200).toString('hex'))
const size = batchOf([values[0]!]).length
let writer = await cluster.brokers[0]!.connect()
const fill = async (topic: TestTopic, some = values, partition = 0): Promise<TestTopic> => {
  await Promise.all(some.map(value => produceOk(writer, topic, batchOf([value]), { partition })))
  return topic
}
const [inTable, inBoth] = [await fill(await createTopic(writer)), await fill(await createTopic(writer), values.slice(0, 10))]
// After a restart, the records are only in the tables.
await cluster.brokers[0]!.stop()
const [leader, front] = [await cluster.add(0), await cluster.add(1)]
writer = await leader.connect()
for (const topic of [inTable, inBoth]) await eventually('the leader', async () => (await fetchOne(writer, topic, 0)).errorCode === 0)
await fill(inBoth, values.slice(10))
const inMemory = await fill(await topicAt(cluster, leader))
/** As the defaults of clients with a `minBytes` of 1 MiB: whole batches never add up to it. */
const tuned = { minBytes: 4 * size - 1, partitionMaxBytes: 4 * size - 1, maxWaitMs: FOREVER }

for (const [name, broker] of Object.entries({ leader, front })) {
  describe(`at the ${name}`, () => {
    for (const [place, topic] of Object.entries({ memory: inMemory, 'the table': inTable })) {
      test(`a backlog in ${place} is read without a wait`, async () => {
        const client = await broker.connect()
        const variants = [{}, { isolationLevel: 1 }, { minBytes: 1 << 20 }, { partitionMaxBytes: 1 << 20, maxBytes: tuned.minBytes }]
        for (const variant of variants) {
          for (let next = 0; next < values.length - 4;) {
            const records = recordsIn(await fetchOne(client, topic, next, { ...tuned, ...variant }))
            assert.equal(records[0]?.value, values[next])
            next += records.length
          }
        }
        assert.notEqual(bytesOf(await fetchOne(client, topic, 0, { ...tuned, version: 3 })).length, 0)
      })
    }

    test('the last records of the table do not wait, if more are in memory', async () => {
      assert.equal(recordsIn(await fetchOne(await broker.connect(), inBoth, 9, tuned))[0]?.value, values[9])
    })

    test('a response does not wait if it has no space for the batch of another partition', async () => {
      const topic = await topicAt(cluster, leader, 2)
      for (const partition of [0, 1]) await fill(topic, values.slice(0, 1), partition)
      const partitions = [0, 1].map(partition => ({ partition, fetchOffset: 0, partitionMaxBytes: 1 << 20 }))
      const limits = { minBytes: 2 * size - 1, maxBytes: 2 * size - 1, maxWaitMs: FOREVER }
      const { responses } = await (await broker.connect()).send(Fetch, 16, { ...limits, topics: [{ topicId: topic.id, partitions }] })
      assert.deepEqual(
        responses[0]!.partitions.map(one => recordsIn(one).length),
        [1, 0],
      )
    })

    test('at the end, a fetch waits until it has enough or is full', async () => {
      for (const [minBytes, count] of [
        [3 * size, 3],
        [tuned.minBytes, 4],
      ] as const) {
        const topic = await fill(await topicAt(cluster, leader), values.slice(0, 1))
        const waiting = fetchOne(await broker.connect(), topic, 0, { ...tuned, minBytes })
        for (const value of values.slice(1, count)) await fill(topic, [value])
        assert.equal(recordsIn(await waiting).length, 3)
      }
    })

    test('at the end of a table, a fetch waits', async () => {
      const client = await broker.connect()
      const startedMs = performance.now()
      assert.equal(recordsIn(await fetchOne(client, inTable, 19, { ...tuned, maxWaitMs: 300 })).length, 1)
      assert.ok(performance.now() - startedMs >= 290)
    })
  })
}

test('a front uses what it has read ahead, although that is less than min bytes', async () => {
  const [topic, client] = [await fill(await topicAt(cluster, leader)), await front.connect()]
  for (let next = 0; next < 15; next += 3) assert.equal(recordsIn(await fetchOne(client, topic, next, tuned)).length, 3)
  const fetched = (): Promise<number> => metric(leader, 'bayou_fetched_bytes_total', { topic: topic.name })
  await eventually('the next read', async () => (await fetched()) >= 18 * size)
  assert.equal(await fetched(), 18 * size)
})

/** Fetches the first partition of each topic in one request, and returns how many records each has. */
async function countsOf(
  client: RawClient,
  topics: TestTopic[],
  offsets: number[],
  maxWaitMs: number,
  partitionMaxBytes: number,
): Promise<number[]> {
  const asked = topics.map(({ id }, i) => ({ topicId: id, partitions: [{ partition: 0, fetchOffset: offsets[i]!, partitionMaxBytes }] }))
  const { responses } = await client.send(Fetch, 16, { minBytes: tuned.minBytes, maxWaitMs, topics: asked })
  return responses.map(({ partitions }) => recordsIn(partitions[0]!).length)
}

test('a backlog at one leader does not wait for another leader that has too little', async () => {
  const topics = [inMemory, await fill(await topicAt(cluster, front), values.slice(0, 1))]
  const client = await front.connect()
  for (let next = 0; next < 15; next += 3)
    assert.deepEqual(await countsOf(client, topics, [next, 0], FOREVER, tuned.partitionMaxBytes), [3, 0])
})

test('records that have waited do not wait again because a topic was created', async () => {
  const topics = [
    await fill(await topicAt(cluster, leader), values.slice(0, 1)),
    await fill(await topicAt(cluster, front), values.slice(0, 4)),
  ]
  let client = await front.connect()
  await eventually('a response before the end of the wait', async () => {
    client = await front.connect()
    return String(await countsOf(client, topics, [0, 0], 500, 1 << 20)) === '0,4'
  })
  // The front gets the record of the other leader after this response, and may not pass on what it fetched before a change of topics.
  await createTopic(client)
  assert.deepEqual(await countsOf(client, topics, [0, 4], FOREVER, 1 << 20), [1, 0])
})
