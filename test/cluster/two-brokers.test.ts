/** Two brokers answer as two of Apache Kafka have: errors, leaders and epochs. */
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import { TestCluster } from '../support/cluster.ts'
import { askTwoBrokers, recordedFile } from './two-brokers.ts'

/** Our outcomes where they differ on purpose, by the title of the request; see docs/COMPATIBILITY.md. */
const differences: readonly (readonly [title: RegExp, outcome: string])[] = [
  // Kafka lets the client ask again.
  [/^Metadata v7 creating$/, 'NONE, leaderId 2, nodeId 1, nodeId 2'],
  [/^InitProducerId v\d$/, 'NONE'],
  // The client is sent to the broker that knows.
  [/^Share(Fetch|Acknowledge) /, 'NONE, NOT_LEADER_OR_FOLLOWER, leaderId 1, nodeId 1'],
  [/^DescribeShareGroupOffsets v\d$/, 'NOT_COORDINATOR'],
  [/^WriteTxnMarkers, existing$/, 'NOT_LEADER_OR_FOLLOWER'],
  // These are passed on for kafkajs, and the coordinator does not know the producer.
  [/^(AddOffsetsToTxn|EndTxn|TxnOffsetCommit) v0$/, 'INVALID_PRODUCER_ID_MAPPING'],
  // Settings are fixed, and there is no quorum.
  [/AlterConfigs (v\d broker|of type 4 and node 2)$/, 'INVALID_REQUEST'],
  [/^DescribeQuorum /, 'UNSUPPORTED_VERSION'],
  // The first cancellation removes the assignment, and a list may repeat a broker.
  [/^AlterPartitionReassignments v0$/, 'NONE'],
  [/^reassignment to \[1,1\]$/, 'NONE'],
]

test('a broker that neither leads nor coordinates, and the epochs of a topic that has moved', async t => {
  const cluster = await TestCluster.start(0)
  t.after(() => cluster.stop())
  const [one, two] = [await cluster.add(1), await cluster.add(2)]
  const expected = (await readFile(recordedFile, 'utf8'))
    .trim()
    .split('\n')
    .map(line => {
      const [title = '', outcome] = line.split(': ')
      return `${title}: ${differences.find(([pattern]) => pattern.test(title))?.[1] ?? outcome}`
    })
  assert.deepEqual(await askTwoBrokers(await one.connect(), await two.connect()), expected)
})
