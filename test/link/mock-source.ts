/** A source of one broker and one topic, for what only Redpanda and Event Hubs do. */
import { once } from 'node:events'
import { createServer } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import { KafkaError } from '../../protocol/errors.ts'
import { Produce } from '../../protocol/messages/00-produce.ts'
import { Fetch } from '../../protocol/messages/01-fetch.ts'
import { ListOffsets } from '../../protocol/messages/02-list-offsets.ts'
import { Metadata } from '../../protocol/messages/03-metadata.ts'
import { OffsetFetch } from '../../protocol/messages/09-offset-fetch.ts'
import { ListGroups } from '../../protocol/messages/16-list-groups.ts'
import { ApiVersions } from '../../protocol/messages/18-api-versions.ts'
import { OffsetForLeaderEpoch } from '../../protocol/messages/23-offset-for-leader-epoch.ts'
import { DescribeConfigs } from '../../protocol/messages/32-describe-configs.ts'
import { DescribeLogDirs } from '../../protocol/messages/35-describe-log-dirs.ts'
import { decodeRequestHeader, encodeResponseFrame } from '../../protocol/messages/header.ts'
import { encodeBatch } from '../../protocol/records/encoder.ts'

/** Answers the requests of a socket in their order. */
export function serveFrames(socket, answerTo) {
  let [rest, answered] = [Buffer.alloc(0), Promise.resolve()]
  socket.on('error', () => {})
  socket.on('data', bytes => {
    for (rest = Buffer.concat([rest, bytes]); rest.length >= 4 && rest.length >= 4 + rest.readInt32BE();) {
      const frame = rest.subarray(4, 4 + rest.readInt32BE())
      rest = rest.subarray(4 + frame.length)
      answered = answered.then(async () => socket.write(Buffer.concat(await answerTo(frame))))
    }
  })
}

/**
 * `logs`: by partition, its start, its end and the offsets that have a record. A fetch at one of the `slow` offsets returns nothing. With a
 * `topicId`, all batches have the leader epoch 3, which has ended if a log has an `epochEnd`.
 */
export async function mockSource(
  t,
  { clusterId, topic, logs, configs = {}, setOnTopic = {}, logDirs = {}, timestamp, transactionsFrom = Infinity, topicId },
) {
  const produceBytes = []
  const batchAt = baseOffset =>
    encodeBatch({
      baseOffset,
      ...(topicId && { leaderEpoch: 3 }),
      ...(baseOffset >= transactionsFrom && { transactional: true, producerId: 1, producerEpoch: 0, baseSequence: 0 }),
      records: [{ timestamp: timestamp ?? Date.now(), key: Buffer.from(`${baseOffset}`), value: null }],
    })
  const fetched = ({ partition, fetchOffset }) => {
    const { start = 0, end, offsets, slow = [] } = logs[partition]
    if (fetchOffset < start) return { partitionIndex: partition, errorCode: KafkaError.OFFSET_OUT_OF_RANGE, records: [] }
    const records = slow.includes(fetchOffset) ? [] : offsets.filter(offset => offset >= fetchOffset && !slow.includes(offset)).map(batchAt)
    return { partitionIndex: partition, highWatermark: end, lastStableOffset: end, logStartOffset: start, abortedTransactions: [], records }
  }
  const offsetAt = ({ start = 0, end, offsets }, time) => (time === -2 ? start : time === -1 ? end : (offsets[0] ?? -1))
  const apis = [
    [ApiVersions, 0, () => ({ apiKeys: apis.map(([{ key }, version]) => ({ apiKey: key, minVersion: version, maxVersion: version })) })],
    [
      Metadata,
      topicId ? 10 : 4,
      () => ({
        clusterId,
        brokers: [{ nodeId: 1, host: '127.0.0.1', port: server.address().port }],
        topics: [
          {
            name: topic,
            topicId,
            partitions: logs.map(({ epochEnd }, partitionIndex) => ({
              partitionIndex,
              leaderId: 1,
              leaderEpoch: epochEnd === undefined ? 3 : 4,
              replicaNodes: [1],
              isrNodes: [1],
            })),
          },
        ],
      }),
    ],
    [
      ListOffsets,
      2,
      ({ topics: [{ partitions }] }) => ({
        topics: [
          {
            name: topic,
            partitions: partitions.map(({ partitionIndex, timestamp: time }) => ({
              partitionIndex,
              offset: offsetAt(logs[partitionIndex], time),
            })),
          },
        ],
      }),
    ],
    [Fetch, 5, ({ topics: [{ partitions }] }) => setTimeout(50, { responses: [{ topic, partitions: partitions.map(fetched) }] })],
    [
      Produce,
      7,
      ({ topicData: [{ partitionData }] }, bytes) => {
        produceBytes.push(bytes)
        return { responses: [{ name: topic, partitionResponses: partitionData.map(({ index }) => ({ index, baseOffset: 0 })) }] }
      },
    ],
    [
      DescribeConfigs,
      1,
      () => ({
        results: [
          {
            resourceType: 2,
            resourceName: topic,
            configs: Object.entries({ ...configs, ...setOnTopic }).map(([name, value]) => ({
              name,
              value,
              configSource: name in setOnTopic ? 1 : 5,
            })),
          },
        ],
      }),
    ],
    [
      DescribeLogDirs,
      1,
      () => ({
        results: Object.entries(logDirs).map(([logDir, partitionSize]) => ({
          logDir,
          topics: [{ name: topic, partitions: [{ partitionIndex: 0, partitionSize }] }],
        })),
      }),
    ],
    [
      OffsetForLeaderEpoch,
      2,
      ({ topics: [{ partitions }] }) => ({
        topics: [
          {
            topic,
            partitions: partitions.map(({ partition }) => ({
              partition,
              leaderEpoch: 3,
              endOffset: logs[partition].epochEnd ?? logs[partition].end,
            })),
          },
        ],
      }),
    ],
    [ListGroups, 0, () => ({ groups: [] })],
    [OffsetFetch, 2, () => ({ topics: [] })],
  ]
  const server = createServer(socket =>
    serveFrames(socket, async frame => {
      const { apiKey, apiVersion, correlationId, bodyOffset } = decodeRequestHeader(frame)
      const [api, , answer] = apis.find(([{ key }]) => key === apiKey)
      const response = await answer(api.decodeRequest(apiVersion, frame.subarray(bodyOffset)), frame.length)
      return encodeResponseFrame(api, apiVersion, correlationId, response)
    }),
  )
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => void server.close())
  return { address: `127.0.0.1:${server.address().port}`, produceBytes }
}
