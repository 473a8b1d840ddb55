/** Timeouts of members and transactions do not run while the broker cannot work. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { JoinGroup } from '../../protocol/messages/11-join-group.ts'
import { SyncGroup } from '../../protocol/messages/14-sync-group.ts'
import { ListGroups } from '../../protocol/messages/16-list-groups.ts'
import { InitProducerId } from '../../protocol/messages/22-init-producer-id.ts'
import { AddOffsetsToTxn } from '../../protocol/messages/25-add-offsets-to-txn.ts'
import { DescribeTransactions } from '../../protocol/messages/65-describe-transactions.ts'
import { SessionClock } from '../../src/internal-topics/session-clock.ts'
import { JournalFollower } from '../../storage/cluster/journal-follower.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'
import { realClock } from '../support/env.ts'

const TIMEOUT_MS = 4000

test('a session and a transaction outlast an outage of the store, and time out afterwards', async t => {
  const flags = {
    '--offsets-topic-num-partitions': '1',
    '--transaction-state-log-num-partitions': '1',
    '--group-min-session-timeout-ms': '1000',
    '--transaction-abort-timed-out-transaction-cleanup-interval-ms': '100',
  }
  const cluster = await TestCluster.start(1, { flags })
  const broker = cluster.brokers[0]!
  t.after(() => cluster.stop())
  const client = await broker.connect()
  const [groupId, transactionalId] = ['g', 't']
  const producer = await eventually('the coordinator', async () => {
    const response = await client.send(InitProducerId, 4, { transactionalId, transactionTimeoutMs: TIMEOUT_MS })
    return response.errorCode === 0 ? response : undefined
  })
  const protocols = [{ name: 'p', metadata: new Uint8Array() }]
  const join = { groupId, sessionTimeoutMs: TIMEOUT_MS, rebalanceTimeoutMs: TIMEOUT_MS, memberId: '', protocolType: 't', protocols }
  const { memberId, generationId } = await eventually('the group', async () => {
    const response = await client.send(JoinGroup, 3, join)
    return response.errorCode === 0 ? response : undefined
  })
  await client.send(SyncGroup, 2, { groupId, memberId, generationId, assignments: [] })
  await client.send(AddOffsetsToTxn, 3, { ...producer, transactionalId, groupId })
  const states = async (): Promise<string> => {
    const { groups } = await client.send(ListGroups, 4, { statesFilter: [] })
    const { transactionStates } = await client.send(DescribeTransactions, 0, { transactionalIds: [transactionalId] })
    return `${groups[0]?.groupState} ${transactionStates[0]!.transactionState}`
  }

  broker.store.rules = [{ failBefore: 1 }]
  await cluster.sync()
  await sleep(TIMEOUT_MS + 500)
  broker.store.rules = []
  assert.equal(await states(), 'Stable Ongoing')
  await eventually('the timeouts', async () => (await states()) === 'Empty CompleteAbort')
})

test('an idle broker asks the store again after a failed request, because its timeouts stand still until an answer', async t => {
  const run = t.mock.method(JournalFollower.prototype, 'run')
  const cluster = await TestCluster.start(1, { flags: { '--broker-heartbeat-interval-ms': '100' } })
  const { store, journal } = cluster.brokers[0]!
  t.after(() => cluster.stop())
  // As if the last request of a client were long ago.
  await (run.mock.calls[0]!.this as JournalFollower).requested(-Infinity)

  store.rules = [{ failBefore: 1 }]
  await assert.rejects(journal.poll())
  const poll = t.mock.method(journal, 'poll')
  await eventually('a poll', () => poll.mock.callCount() > 0, 15_000).finally(() => (store.rules = []))
})

test('a pause of the process counts as one second', () => {
  let nowMs = 0
  const clock = new SessionClock({ ...realClock, monotonic: () => nowMs }, () => false)
  clock.start()
  nowMs = 60_000
  assert.deepEqual([clock.monotonic(), clock.stalledMs], [1000, 59_000])
  clock.stop()
})
