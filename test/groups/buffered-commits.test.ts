/** Which commits of a group with `bayou.commit.durability=buffered` are answered early, and what waits for them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { KafkaError } from '../../protocol/errors.ts'
import { awaitBufferedCommits } from '../../src/backup/buffered-commits.ts'
import { TestCluster } from '../support/cluster.ts'
import { World } from './world.ts'

const WAITS = 'waits'

/** A member has committed the offset 10, and the store has stopped answering. */
async function scene(durability = 'buffered') {
  const world = new World()
  world.own.set('g bayou.commit.durability', durability)
  const member = await world.settle('g', { sessionTimeoutMs: 60_000 })
  const now = <T>(answer: Promise<T>) => Promise.race([answer, world.env.advance(0).then(() => WAITS)])
  const commit = (offset: number, more = {}) => now(world.commit('g', offset, { ...member, ...more }))
  await commit(10)
  const log = world.logs[0]!
  log.hold = true
  return { world, member, log, now, commit }
}

test('forward commits are answered at once, all are counted, and only the last is written', async () => {
  const { world, log, commit } = await scene()
  const before = log.records
  let counted = 0
  world.metrics.offsetsCommitted = count => void (counted += count)
  for (let offset = 11; offset <= 60; offset++) assert.equal(await commit(offset), 0)
  await world.env.advance(100)
  log.release()
  world.restart()
  assert.deepEqual([await world.offset('g'), log.records - before, counted], [60, 1, 50])
})

const waiting: Record<string, (at: Awaited<ReturnType<typeof scene>>) => Promise<unknown>> = {
  'the first of a partition': ({ commit }) => commit(5, { partition: 1 }),
  'one behind the first of a partition': ({ commit }) => commit(5, { partition: 1 }).then(() => commit(6, { partition: 1 })),
  'one below the durable offset': ({ commit }) => commit(9),
  'one below a buffered offset': ({ commit }) => commit(20).then(() => commit(15)),
  'one behind a rewind': async ({ commit }) => (await commit(20), await commit(12), commit(13)),
  'one during a rebalance': ({ world, now, commit }) => now(world.join('g')).then(() => commit(11)),
  'one in a transaction': ({ world, now, member }) => now(world.commitTransactional('g', 11, 7, member)),
  async 'one that replaces the offset of an open transaction'({ world, log, now, commit }) {
    await now(world.commitTransactional('g', 30, 7))
    log.release()
    return commit(11)
  },
  async 'one for a topic that was created again'({ world, commit }) {
    world.topics.set('orders', { id: 'anotherTopicIdAAAAAAAA', partitions: 1 })
    return commit(11)
  },
  async 'one whose durable offset expires much sooner'({ world, log, commit }) {
    await commit(11, { retentionMs: 10_000 })
    await world.env.advance(500)
    log.release()
    return commit(12, { retentionMs: 10_000 })
  },
  async 'one from outside of the group'({ world, log, member, now }) {
    await now(world.groups.leave('g', [{ memberId: member.memberId, instanceId: null, reason: null }]))
    log.release()
    return now(world.commit('g', 11))
  },
}
for (const [name, run] of Object.entries(waiting))
  test(`a commit waits if it is ${name}`, async () => assert.equal(await run(await scene()), WAITS))

test('every commit of a durable group waits', async () => assert.equal(await (await scene('durable')).commit(11), WAITS))

test('commits wait once a buffered one is a second old, until the store has caught up', async () => {
  const { world, log, commit } = await scene()
  await commit(11)
  await world.env.advance(999)
  assert.equal(await commit(12), 0)
  await world.env.advance(1)
  assert.equal(await commit(13), WAITS)
  log.release()
  assert.equal(await commit(14), 0)
})

test('a write that fails is logged, and the next commit gets its error', async () => {
  const { world, log, commit } = await scene()
  log.refuse = { kind: 'readOnly' }
  await commit(11)
  await world.env.advance(100)
  assert.match(world.warnings.join(), /buffered commits may not have been stored/)
  assert.equal(await commit(12), KafkaError.COORDINATOR_NOT_AVAILABLE)
})

for (const ms of [0, 6000]) {
  test(`OffsetFetch and LeaveGroup wait for a commit that was buffered ${ms} ms ago`, async () => {
    const { world, member, log, now, commit } = await scene()
    await commit(11)
    await world.env.advance(ms)
    const [fetched, left] = [world.offset('g'), world.groups.leave('g', [{ memberId: member.memberId, instanceId: null, reason: null }])]
    assert.deepEqual([await now(fetched), await now(left)], [WAITS, WAITS])
    log.release()
    assert.deepEqual([await fetched, (await left).errorCodes], [11, [0]])
  })
}

test('a partition is handed to another member only when the commits of the former are durable', async () => {
  const { world, member, log, now, commit } = await scene()
  await commit(11)
  const [, { generation }] = await Promise.all([world.join('g'), world.join('g', { memberId: member.memberId })])
  const synced = world.sync('g', member.memberId, generation)
  assert.equal(await now(synced), WAITS)
  log.release()
  assert.equal((await synced).errorCode, 0)
  world.restart()
  assert.equal(await world.offset('g'), 11)
})

test('an offset that a crash may have set back is raised to the log start, and no other', async () => {
  for (const [durability, afterCrash] of [
    ['buffered', 20],
    ['durable', 10],
  ] as const) {
    const { world } = await scene(durability)
    world.bounds = { logStartOffset: 20, highWatermark: 50 }
    assert.equal(await world.offset('g'), 10)
    world.restart()
    assert.equal(await world.offset('g'), afterCrash)
  }
})

test('and it is not told while the log start is unknown', async () => {
  const { world } = await scene()
  world.restart()
  world.bounds = null
  const [told] = await Promise.all([world.stable('g'), world.env.advance(11_000)])
  assert.equal(told, 'COORDINATOR_LOAD_IN_PROGRESS')
})

test('a backup waits a second if a broker or a group buffers commits', async t => {
  const waits: number[] = []
  for (const durability of ['buffered', 'durable']) {
    const cluster = await TestCluster.start(1, { flags: { '--group-commit-durability': durability } })
    t.after(() => cluster.stop())
    const { journal, resourceConfigs } = cluster.brokers[0]!.services
    for (const own of ['durable', 'buffered']) {
      await resourceConfigs.alter('group', 'g', () => ({ 'bayou.commit.durability': own }), {})
      const at = waits.push(0) - 1
      await awaitBufferedCommits(journal.state, { sleep: async ms => void (waits[at] = ms) })
    }
  }
  assert.deepEqual(waits, [1000, 1000, 0, 1000])
})
