/** Commits that repeat the durable offsets are confirmed by a read of the journal. Real engines and coordinators in virtual time. */
import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { errorName } from '../../protocol/errors.ts'
import { ZERO_UUID } from '../../protocol/schema/field.ts'
import { SimEnv } from '../simulation/sim-env.ts'
import { SimCluster, never } from '../transactions/sim-cluster.ts'
import type { Node } from '../transactions/sim-cluster.ts'

const member = { groupId: 'g', memberId: '', instanceId: null, generation: -1, namesUnknownGroup: true, retentionMs: -1 }

function requestFor(committedOffset: number, more = {}) {
  const partitions = [{ partitionIndex: 0, committedOffset, committedLeaderEpoch: 1, committedMetadata: '', ...more }]
  return { ...member, topics: [{ name: 'a', topicId: ZERO_UUID, partitions }] }
}

async function commit({ services }: Node, offset: number, more = {}, ofRequest = {}): Promise<string> {
  const [topic] = await services.groups.offsets.commit({ ...requestFor(offset, more), ...ofRequest })
  return errorName(topic.partitions[0].errorCode)
}

async function offsetAt({ services }: Node): Promise<number> {
  return (await services.groups.offsets.fetch('g', null, true)).topics[0].partitions[0].committedOffset
}

interface Scene {
  readonly cluster: SimCluster
  readonly node: Node
  /** Segments of the coordinator's lane since the first commit. */
  readonly writes: () => number
  readonly sleep: (ms: number) => Promise<void>
}

/** The group has committed the offset 5. */
function scenario(name: string, body: (scene: Scene) => Promise<void>, flags = {}): void {
  test(name, () => {
    const env = new SimEnv(1)
    const run = async (): Promise<void> => {
      const cluster = await SimCluster.start(env, undefined, { '--profile': 'balanced', ...flags })
      const node = await cluster.leaderOf()
      assert.equal(await commit(node, 5), 'NONE')
      let writes = 0
      node.beforeSegment = () => void writes++
      await body({ cluster, node, writes: () => writes, sleep: ms => env.clock.sleep(ms) })
    }
    return env.run(run(), 600_000)
  })
}

scenario('200 unchanged commits a second need no write, and eight reads', async ({ node, writes, sleep }) => {
  const polls = mock.method(node.storage.journal, 'poll')
  const outcomes: Promise<string>[] = []
  for (let i = 0; i < 200; i++, await sleep(5)) outcomes.push(commit(node, 5))
  assert.deepEqual([...new Set(await Promise.all(outcomes)), writes()], ['NONE', 0])
  assert.ok(polls.mock.callCount() <= 10, `${polls.mock.callCount()} reads`)
})

scenario('another offset, epoch, metadata or retention time is written', async ({ node, writes }) => {
  await commit(node, 6)
  await commit(node, 6, { committedLeaderEpoch: 2 })
  await commit(node, 6, { committedLeaderEpoch: 2, committedMetadata: 'm' })
  await commit(node, 6, { committedLeaderEpoch: 2, committedMetadata: 'm' }, { retentionMs: 1000 })
  assert.equal(writes(), 4)
})

scenario('a member that is not of the group is refused as ever', async ({ node }) => {
  assert.equal(await commit(node, 5, {}, { memberId: 'stranger', generation: 3 }), 'UNKNOWN_MEMBER_ID')
})

scenario('a commit back to the durable offset wins over one in flight', async ({ node }) => {
  assert.deepEqual(await Promise.all([commit(node, 9), commit(node, 5)]), ['NONE', 'NONE'])
  assert.equal(await offsetAt(node), 5)
})

scenario('and over one that has timed out, and becomes durable later', async ({ node, sleep }) => {
  const held = sleep(6000)
  node.beforeSegment = () => held
  assert.equal(await commit(node, 9), 'COORDINATOR_NOT_AVAILABLE')
  assert.equal(await commit(node, 5), 'NONE')
  assert.equal(await offsetAt(node), 5)
})

scenario('and over the offset of a transaction that commits later', async ({ node }) => {
  const { offsets } = node.services.groups
  const producer = { producerId: 7, producerEpoch: 0 }
  await offsets.commitTransactional({ ...requestFor(9), ...producer })
  assert.equal(await commit(node, 5), 'NONE')
  await offsets.endTransaction(offsets.partitionOf('g'), { ...producer, coordinatorEpoch: 0, committed: true }).done
  assert.equal(await offsetAt(node), 5)
})

scenario('a replaced coordinator does not confirm what its successor has overwritten', async ({ cluster, node }) => {
  const { journal } = node.storage
  const blind = mock.method(journal, 'poll', async () => 0)
  await cluster.fence(node)
  const successor = cluster.nodes[1]!
  while ((await commit(successor, 9)) !== 'NONE') await cluster.env.clock.sleep(10)
  assert.equal(await offsetAt(node), 5)
  blind.mock.restore()
  assert.equal(await commit(node, 5), 'NOT_COORDINATOR')
})

scenario('while the journal cannot be read, one commit fails and the next are written', async ({ node, writes, sleep }) => {
  const away = mock.method(node.storage.journal, 'poll', never)
  await sleep(1)
  assert.deepEqual([await commit(node, 5), await commit(node, 5), writes()], ['COORDINATOR_NOT_AVAILABLE', 'NONE', 1])
  away.mock.restore()
  await node.storage.journal.poll()
  assert.deepEqual([await commit(node, 5), writes()], ['NONE', 1])
})

scenario(
  'an offset that is committed again and again does not expire',
  async ({ node, writes, sleep }) => {
    for (let i = 0; i < 250; i++, await sleep(250)) assert.deepEqual([await offsetAt(node), await commit(node, 5)], [5, 'NONE'])
    assert.ok(writes() <= 125, `${writes()} writes`)
  },
  { '--offsets-retention-minutes': '1', '--offsets-retention-check-interval-ms': '1000' },
)

scenario(
  'without a budget, every commit is written',
  async ({ node, writes }) => assert.deepEqual([await commit(node, 5), writes()], ['NONE', 1]),
  { '--profile': 'low-latency' },
)
