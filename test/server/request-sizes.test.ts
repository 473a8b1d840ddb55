/** The largest requests of clients that docs/COMPATIBILITY.md promises fit into the limit of the dispatcher. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Produce } from '../../protocol/messages/00-produce.ts'
import { Fetch } from '../../protocol/messages/01-fetch.ts'
import { defaultBudgetBytes } from '../../protocol/wire/reader.ts'
import { largeOfClientBytesMax } from '../../src/server/dispatch.ts'

const name = 'a-topic-with-a-name-of-average-length'
const times = <T>(count: number, value: T): T[] => Array.from({ length: count }, () => value)
const limitFor = (body: Buffer) => ({ budgetBytes: Math.min(defaultBudgetBytes(body.length), largeOfClientBytesMax) })

for (const [topics, partitions] of [
  [10, 6000],
  [25_000, 1],
] as const) {
  test(`a Fetch of ${topics} topics with ${partitions} partitions each is decoded`, () => {
    const topic = { topic: name, partitions: times(partitions, { partition: 0, fetchOffset: 0, partitionMaxBytes: 1 }) }
    for (const version of [11, 18]) {
      const body = Buffer.concat(Fetch.encodeRequest(version, { maxWaitMs: 0, minBytes: 0, topics: times(topics, topic) }))
      assert.equal(Fetch.decodeRequest(version, body, limitFor(body)).topics.length, topics)
    }
  })
}

for (const [topics, partitions] of [
  [10, 4000],
  [20_000, 1],
] as const) {
  test(`a Produce to ${topics} topics with ${partitions} partitions each is decoded`, () => {
    const topic = { name, partitionData: times(partitions, { index: 0, records: [Buffer.alloc(70)] }) }
    for (const version of [7, 13]) {
      const body = Buffer.concat(Produce.encodeRequest(version, { acks: 1, timeoutMs: 0, topicData: times(topics, topic) }))
      assert.equal(Produce.decodeRequest(version, body, limitFor(body)).topicData.length, topics)
    }
  })
}
