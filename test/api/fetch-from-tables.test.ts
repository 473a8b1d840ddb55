/** A fetch keeps to its limits, and its partitions take turns, wherever the records are and whether or not a front passes it on. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { after, describe, test } from 'node:test'
import { uncompressSync } from 'snappy'
import { Fetch } from '../../protocol/messages/01-fetch.ts'
import { BATCH_HEADER_SIZE, computeCrc, crc, iterateBatches, lastOffset } from '../../protocol/records/batch.ts'
import { behindOneAddress } from '../front/support.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'
import { batchOf, bytesOf, createTopic, fetchOne, produceOk, recordsIn } from './support.ts'

const flags = { ...behindOneAddress, '--lane-retention-bytes': '0' }
const cluster = await TestCluster.start(1, { flags })
after(() => cluster.stop())
const values = Array.from({ length: 200 }, () => randomBytes(50).toString('hex'))
const writer = await cluster.brokers[0]!.connect()
const [plain, zstd, live] = [await createTopic(writer, { partitions: 3 }), await createTopic(writer), await createTopic(writer)]
await Promise.all([0, 1, 2].map(partition => produceOk(writer, plain, batchOf(values), { partition })))
await produceOk(writer, zstd, batchOf(values, { codec: 4 }))
const snappy = await createTopic(writer)
await produceOk(writer, snappy, batchOf(values, { codec: 2 }))
// After a restart, the records are only in the tables.
await cluster.brokers[0]!.stop()
const [leader, front] = [await cluster.add(0), await cluster.add(1)]
const producer = await leader.connect()
await eventually('the leader', async () => (await fetchOne(producer, live, 0)).errorCode === 0)
await Promise.all(values.slice(0, 100).map(value => produceOk(producer, live, batchOf([value]))))

for (const [name, broker] of Object.entries({ leader, front })) {
  describe(`at the ${name}`, () => {
    test('batches from a table are cut to the limit, down to one record', async () => {
      const client = await broker.connect()
      const limits = [{ partitionMaxBytes: 300 }, { maxBytes: 300 }, { partitionMaxBytes: 1 }]
      for (const [topic, limit] of [plain, zstd].flatMap(one => limits.map(some => [one, some] as const))) {
        for (let next = 180; next < values.length;) {
          const fetched = await fetchOne(client, topic, next, { ...limit, minBytes: 1, maxWaitMs: 60_000 })
          const [bytes, records] = [bytesOf(fetched), recordsIn(fetched)]
          assert.deepEqual(
            records.map(({ value }) => value),
            values.slice(next, next + (limit.partitionMaxBytes === 1 ? 1 : 2)),
          )
          assert.ok(bytes.length <= 300)
          assert.deepEqual([[...iterateBatches(bytes)].length, crc(bytes, 0)], [1, computeCrc(bytes, 0)])
          next += records.length
          assert.equal(lastOffset(bytes, 0) + 1, next)
        }
      }
    })

    test('snappy from a table is a raw block, which is all that a plain codec of kafkajs reads', async () => {
      const bytes = bytesOf(await fetchOne(await broker.connect(), snappy, 0, { minBytes: 1, maxWaitMs: 60_000 }))
      const [first] = iterateBatches(bytes)
      assert.ok(uncompressSync(bytes.subarray(BATCH_HEADER_SIZE, first!.end)).includes(values[0]!))
    })

    for (const hasSession of [false, true]) {
      test(`records in memory do not starve those in a table, ${hasSession ? 'with' : 'without'} a session`, async () => {
        const client = await broker.connect()
        const positions = [live, plain, plain, plain].map(({ id }, i) => ({ id, partition: Math.max(0, i - 1), offset: 0 }))
        let [sessionId, asked] = [0, positions]
        for (let fetch = 0; fetch < 12; fetch++) {
          const response = await client.send(Fetch, 16, {
            maxBytes: 1000,
            minBytes: 1,
            maxWaitMs: 60_000,
            sessionId,
            sessionEpoch: hasSession ? fetch : -1,
            topics: asked.map(({ id, partition, offset }) => ({
              topicId: id,
              partitions: [{ partition, fetchOffset: offset, partitionMaxBytes: 1000 }],
            })),
          })
          sessionId = response.sessionId
          const served = []
          let bytes = 0
          for (const { topicId, partitions } of response.responses) {
            for (const one of partitions.filter(some => bytesOf(some).length > 0)) {
              served.push(positions.find(({ id, partition }) => id === topicId && partition === one.partitionIndex)!)
              served.at(-1)!.offset = recordsIn(one).at(-1)!.offset + 1
              bytes += bytesOf(one).length
            }
          }
          assert.ok(bytes <= 1000, `${bytes} bytes`)
          // Without a session, it is the client that moves them to the end.
          asked = hasSession ? served : [...asked.filter(one => !served.includes(one)), ...served]
        }
        const offsets = positions.map(({ offset }) => offset)
        assert.ok(Math.min(...offsets) >= 5, offsets.join())
      })
    }
  })
}
