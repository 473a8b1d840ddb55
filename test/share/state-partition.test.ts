/** The durability and the limits of share groups, in virtual time on a log that is slow, crashes or is fenced. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { KafkaError } from '../../protocol/errors.ts'
import { StateSize } from '../../src/internal-topics/state-size.ts'
import { ShareSessions } from '../../src/share/sessions.ts'
import { ShareStatePartition } from '../../src/share/state-partition.ts'
import { MemoryLog, VirtualEnv } from '../groups/support.ts'
import { ORDERS, World } from '../groups/world.ts'

const keyOf = (partition: number) => ({ groupId: 'g', topicId: ORDERS, partition })

function stage(bytesMax = Infinity) {
  const [env, partitionLog, saved] = [new VirtualEnv(), new MemoryLog(0), [] as Uint8Array[]]
  const open = async (): Promise<ShareStatePartition> => {
    const statePartition: ShareStatePartition = new ShareStatePartition({
      env,
      partitionLog,
      log: { debug() {}, info() {}, warn: (_, message) => assert.fail(message), error: (_, message) => assert.fail(message) },
      snapshots: { load: async () => saved.at(-1) ?? null, save: async (_topic, _partition, body) => void saved.push(Buffer.concat(body)) },
      size: new StateSize(bytesMax, () => {}),
      limitsOf: () => ({ deliveriesMax: 5, inFlightMax: 100 }),
      observe() {},
      onArchiving() {},
      onFailed: () => statePartition.close(),
    })
    await statePartition.load()
    return statePartition
  }
  return { env, partitionLog, saved, open }
}

test('nothing is delivered or confirmed before it is durable, and a slow log gets a bounded amount', async () => {
  const { env, partitionLog, open } = stage()
  const statePartition = await open()
  partitionLog.hold = true
  for (let offset = 0; offset < 200; offset++) {
    statePartition.startAt({ ...keyOf(0), groupId: 'g'.repeat(30_000) }, offset)
    await env.advance(1)
  }
  assert.ok(partitionLog.logEndOffset < 40)
  assert.ok([...statePartition][0]!.isPaused)
  const late = statePartition.durable()
  await env.advance(60_000)
  assert.equal(await late, KafkaError.REQUEST_TIMED_OUT)
  const last = statePartition.durable()
  partitionLog.release()
  await env.advance(1)
  assert.ok(![...statePartition][0]!.isPaused)
  partitionLog.fence()
  assert.equal(await last, KafkaError.NOT_COORDINATOR)
})

test('a snapshot and the log behind it restore the state, without what was deleted', async () => {
  const { env, saved, open } = stage()
  const statePartition = await open()
  for (let partition = 0; partition < 2500; partition++) statePartition.startAt(keyOf(partition), partition)
  await env.advance(100)
  assert.equal(saved.length, 1)
  for (const partition of statePartition) if (partition.key.partition > 1) statePartition.delete(partition)
  statePartition.startAt(keyOf(0), 70)
  statePartition.startAt(keyOf(2), 90)
  await env.advance(100)
  assert.deepEqual(Object.fromEntries(Array.from(await open(), ({ key, deliveries }) => [key.partition, deliveries.startOffset])), {
    0: 70,
    1: 1,
    2: 90,
  })
})

test('the time of the last change outlives a load and a snapshot', async () => {
  const { env, saved, open } = stage()
  const statePartition = await open()
  const timesOf = (loaded: ShareStatePartition) => [0, 1].map(at => [...loaded].find(({ key }) => key.partition === at)!.changedMs)
  const firstMs = env.clock.now()
  for (const partition of [0, 1]) statePartition.startAt(keyOf(partition), 0)
  await env.advance(60_000)
  statePartition.startAt(keyOf(1), 5)
  await env.advance(60_000)
  assert.deepEqual(timesOf(await open()), [firstMs, firstMs + 60_000])
  for (let partition = 2; partition < 2500; partition++) statePartition.startAt(keyOf(partition), 0)
  await env.advance(100)
  assert.equal(saved.length, 1)
  assert.deepEqual(timesOf(await open()), [firstMs, firstMs + 60_000])
})

test('share partitions and sessions are limited, and give their space back', async () => {
  const statePartition = await stage(100).open()
  assert.deepEqual([statePartition.startAt(keyOf(0), 0), statePartition.startAt(keyOf(1), 0)], [true, false])
  statePartition.delete([...statePartition][0]!)
  assert.ok(statePartition.startAt(keyOf(1), 0))

  const env = new VirtualEnv()
  const sessions = new ShareSessions(env.clock, 1, () => {})
  const connection = new AbortController()
  const second = () => sessions.open({ groupId: 'g', memberId: 'b' }, new AbortController().signal)
  sessions.open({ groupId: 'g', memberId: 'a' }, connection.signal)
  assert.equal(second(), KafkaError.SHARE_SESSION_LIMIT_REACHED)
  connection.abort()
  assert.equal(sessions.size, 1, 'each session closes in a turn of its own')
  await env.advance(0)
  assert.equal(typeof second(), 'object')
})

test('members outlive a restart and not their session; the group outlives both', async () => {
  const world = new World({ config: { 'group.share.max.size': 1 } })
  const beat = async (memberId: string, memberEpoch: number) => {
    const subscribedTopicNames = memberEpoch === 0 ? ['orders'] : null
    const reply = await world.groups.share.heartbeat({
      groupId: 'g',
      memberId,
      memberEpoch,
      subscribedTopicNames,
      rackId: null,
      clientId: '',
      clientHost: '',
    })
    return 'errorCode' in reply ? reply.errorCode : reply.assignment?.topicPartitions[0]?.topicId
  }
  assert.deepEqual([await beat('a', 0), await beat('a', 1), await beat('b', 0)], [ORDERS, undefined, KafkaError.GROUP_MAX_SIZE_REACHED])
  world.restart()
  world.groups.start()
  assert.equal(await beat('a', 1), ORDERS)
  await world.env.advance(2 * 3_600_000)
  world.restart()
  assert.equal(await beat('a', 2), KafkaError.UNKNOWN_MEMBER_ID)
  assert.deepEqual(world.warnings, [])
})

test('the deletion of a group is not refused after its state is gone', async () => {
  const world = new World()
  await world.groups.share.requireEmpty('g', { creates: true })
  world.deleteShareState = async () => {
    const member = { memberId: 'a', memberEpoch: 0, subscribedTopicNames: ['orders'], rackId: null, clientId: '', clientHost: '' }
    await world.groups.share.heartbeat({ groupId: 'g', ...member })
    return KafkaError.NONE
  }
  assert.equal(await world.groups.delete('g'), KafkaError.NONE)
  assert.ok(await world.groups.share.hasMembers('g'))
})
