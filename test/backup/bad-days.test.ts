/** Backups while clocks differ, topics move and the store has lost files. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { transactionLogOf } from '../../src/backup/transaction-log.ts'
import { CoordinatorsCut } from '../../storage/backup/coordinators-cut.ts'
import { takeCut } from '../../storage/backup/cut.ts'
import { MovedError } from '../../storage/backup/errors.ts'
import { LaneReader } from '../../storage/backup/lanes.ts'
import { lacksFiles } from '../../storage/backup/lost-files.ts'
import { listBackupNotes } from '../../storage/backup/notes.ts'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import { Journal } from '../../storage/journal/journal.ts'
import { Site } from '../erase/site.ts'
import { simulated } from '../erase/support.ts'
import { simulated as withTwoBrokers } from '../storage/engine/split-scene.ts'
import type { Scene } from '../storage/engine/split-scene.ts'
import { keysOf } from '../storage/engine/support.ts'
import { SimulatedEnv } from '../support/env.ts'

const unflushed = { flushIntervalMs: 3_600_000, options: { checkpointIntervalMs: 3_600_000 } }

/** Each batch is the time of its broker and that of the store. */
function tailOf(partition: number, ...times: (readonly [number, number])[]) {
  const batches = times.map(([maxTimestamp, storedMs], lastOffset) => ({ lastOffset, maxTimestamp, storedMs }))
  return { shardId: 't', partition, nextOffset: batches.length, batches }
}

test('the cut of the coordinators has the cause of each effect, whatever their clocks say', async () => {
  const env = new SimulatedEnv(1)
  const effect = tailOf(0, [1000, 1000])
  const [cause, later] = [
    [60_000, 990],
    [60_020, 1010],
  ] as const
  const cut = new CoordinatorsCut([effect, tailOf(1)])
  assert.ok(await env.run(cut.addCauses(env.clock, async () => [effect, tailOf(1, cause, later)])))
  assert.equal(cut.endOf(tailOf(1)), 1)
})

test('it outlasts the second that a store names for all its writes', async () => {
  const env = new SimulatedEnv(1)
  const startMs = env.clock.now()
  const times = [[0, 0] as const]
  const readOn = async () => {
    times.push([0, Math.floor((env.clock.now() - startMs) / 1000)])
    return [tailOf(0, ...times)]
  }
  assert.ok(await env.run(new CoordinatorsCut([tailOf(0, ...times)]).addCauses(env.clock, readOn)))
})

withTwoBrokers(
  'a batch counts as stored when all segments up to its own are',
  async scene => {
    const { env, store, topic } = scene
    const { state } = scene.leaderOf(0).journal
    const lanes = await LaneReader.open(store, env.clock, state, async () => state)
    for (const value of ['a', 'b', 'c']) await scene.plain(0, value)
    const [list, times] = [store.list.bind(store), [9, 20, 10]]
    const { brokerId } = scene.leaderOf(0).engine.lane
    store.list = async (prefix, options) => {
      const objects = await list(prefix, options)
      const isOwn = prefix.startsWith(`lanes/${brokerId}/`) && prefix.endsWith('/0')
      return isOwn ? objects.map((object, at) => ({ ...object, modifiedMs: times[at + times.length - objects.length] ?? 0 })) : objects
    }
    await lanes.advance()
    const [tail] = lanes.shard(topic, topic, state).partitions
    assert.deepEqual(
      tail!.batches.map(({ storedMs }) => storedMs),
      [9, 20, 20],
    )
  },
  unflushed,
)

/** Takes one cut, and runs `step` before the first listing that fits. Returns the end of partition 0, and its records in the lanes. */
async function cutWith(scene: Scene, listing: RegExp, step: () => Promise<unknown>) {
  const { env, store: shared } = scene
  let stepped: Promise<unknown> | undefined
  const list = async (prefix: string, options) => {
    if (listing.test(prefix)) await (stepped ??= step())
    return await shared.list(prefix, options)
  }
  const store = new Proxy(shared, { get: (_, name) => (name === 'list' ? list : (shared[name]?.bind?.(shared) ?? shared[name])) })
  const journal = await Journal.open(store, env, { isReadOnly: true })
  const { tails } = await takeCut({ store, env, journal, checkpoints: new InlineCheckpointEngine(), transactions: transactionLogOf(store) })
  const { nextOffset, batches } = tails.find(({ partition }) => partition === 0)!
  return [nextOffset, batches.length]
}

async function moveAndWrite(scene: Scene, value: string, to = scene.brokers.find(broker => broker !== scene.leaderOf(0))!) {
  await scene.leaderOf(0).journal.poll()
  await scene.leaderOf(0).engine.bundles.move([scene.topic], to.engine.incarnation)
  await to.journal.poll()
  while (to.engine.shard(scene.topic) === null) await scene.env.clock.sleep(10)
  await scene.plain(0, value)
}

const SEGMENTS = /^lanes\/\d+\/\d+\/0$/

withTwoBrokers(
  'a cut follows a topic that moves away and back',
  async scene => {
    await scene.plain(0, 'a')
    const moves = async () => {
      for (const value of ['b', 'c', 'd']) await moveAndWrite(scene, value)
    }
    assert.deepEqual(await cutWith(scene, SEGMENTS, moves), [4, 4])
  },
  unflushed,
)

withTwoBrokers(
  'it starts over if the checkpoints or the lanes that it has read may lack the topic',
  async scene => {
    await scene.plain(0, 'a')
    await assert.rejects(
      cutWith(scene, /checkpoints\/$/, () => moveAndWrite(scene, 'b')),
      MovedError,
    )
    await assert.rejects(
      cutWith(scene, SEGMENTS, async () => moveAndWrite(scene, 'c', await scene.start(3))),
      MovedError,
    )
    assert.equal((await cutWith(scene, SEGMENTS, async () => {}))[0], 3)
  },
  unflushed,
)

withTwoBrokers(
  'a log start in the lanes counts only for its own topic',
  async scene => {
    const { env, store, topic } = scene
    const broker = scene.leaderOf(0)
    const other = await broker.createTopic('other')
    await scene.plain(0, 'a')
    await broker.produce(other, ['b'])
    const { state } = broker.journal
    const lanes = await LaneReader.open(store, env.clock, state, async () => state)
    await broker.engine.deleteRecords(other, 0, 1)
    await lanes.advance()
    const starts = [topic, other].map(id => lanes.shard(id, id, state).partitions[0]!.logStartOffset)
    assert.deepEqual(starts, [0, 1])
  },
  unflushed,
)

simulated('a backup names the files that the store has lost, and has all others', async env => {
  const site = await new Site(env).start({}, false)
  for (const topic of ['lost', 'whole']) await site.send(topic, 'alice:1')
  const [file] = await keysOf(site.store, 'topics/lost/data/')
  const bytes = (await site.store.get(file!))!
  await env.clock.sleep(900_000)
  await site.store.delete([file!])
  const partial = await site.backUp()
  assert.ok(lacksFiles(partial.backup) && partial.backup.warnings.join().includes(file!))
  const restored = new Site(env)
  await restored.restore(partial)
  assert.equal(await (await restored.start({}, false)).records('whole'), 'alice:1')

  await site.store.put(file!, [bytes])
  assert.deepEqual((await site.backUp()).backup.warnings, [])
  assert.deepEqual(
    (await listBackupNotes(site.store)).map(({ isComplete }) => isComplete),
    [false, true],
  )
})
