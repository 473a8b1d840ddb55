/** What a table keeps for streaming readers, and what comes before them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeCommit } from '../../../storage/delta/actions.ts'
import type { Commit } from '../../../storage/delta/actions.ts'
import { readCommit } from '../../../storage/delta/load.ts'
import { topicMetadata } from '../../../storage/delta/schema.ts'
import { encodeIndex, keptBytesOf, parseIndex, readIndex } from '../../../storage/delta/window-index.ts'
import { windowRuleOf } from '../../../storage/delta/window-rule.ts'
import { giveUpWindows } from '../../../storage/maintenance/keeping.ts'
import { removalOf } from '../../../storage/maintenance/rewriting.ts'
import { deltaCommitKey, windowIndexKey } from '../../../storage/paths.ts'
import { DAY, FollowedTopic, HOUR, location } from './followed-topic.ts'
import { fc } from '../../support/fast-check.ts'

async function commitAsOther({ store, shard: { table }, env }: FollowedTopic, operation: string, commit: Partial<Commit>): Promise<void> {
  const commitInfo = { operation, timestamp: Math.floor(env.clock.now()) }
  await store.put(deltaCommitKey(location, table.snapshot.version + 1), [encodeCommit({ commitInfo, ...commit })])
  await env.run(table.poll())
}

test('a successor knows the bytes of the files that a checkpoint names as removed', async () => {
  const topic = await FollowedTopic.start()
  const files = await Promise.all((await topic.produce(HOUR / 2)).keys.map(key => topic.store.head(key)))
  await topic.restart()
  await topic.env.pass(HOUR / 3)
  assert.deepEqual(
    [topic.shard.table.checkpoint.tombstones, topic.shard.removedBytes],
    [8, files.reduce((sum, file) => sum + file!.bytes, 0)],
  )
})

test('expired records leave the store an hour after they have left the table', async () => {
  const topic = await FollowedTopic.start({ retention: { ms: 6 * HOUR, bytes: -1 } })
  const [old, young] = [await topic.produce(3 * HOUR), await topic.produce(2 * HOUR, 1)]
  assert.deepEqual(await topic.statesOf(old, young), ['kept', 'kept'])
  await topic.env.pass(2.6 * HOUR)
  assert.deepEqual([await topic.statesOf(old, young), await topic.dataFiles()], [['gone', 'kept'], 9])
  assert.deepEqual(await topic.pause(), { ms: 6 * HOUR, limit: 'retention' })
})

test('a table that keeps rows for longer than its topic keeps them for streams too', async () => {
  const topic = await FollowedTopic.start({ retention: { ms: HOUR, bytes: -1 }, tableRetentionMs: 6 * HOUR })
  const [old, young] = [await topic.produce(3 * HOUR), await topic.produce(5 * HOUR)]
  assert.deepEqual(await topic.statesOf(old, young), ['gone', 'kept'])
})

test('DeleteRecords ends the window after the last flush that it affects', async () => {
  const topic = await FollowedTopic.start()
  const all = [await topic.produce(2 * HOUR), await topic.produce(2 * HOUR, 1), await topic.produce(2 * HOUR, 1)]
  await topic.env.run(topic.broker.engine.deleteRecords(topic.id, 1, 1))
  await topic.env.pass(1.5 * HOUR)
  assert.deepEqual([await topic.statesOf(...all), (await topic.pause()).limit], [['gone', 'gone', 'kept'], 'deletion'])
})

test('rows that another program deletes leave the store, and files that it restores stay', async () => {
  const topic = await FollowedTopic.start()
  const flushes = await topic.produce(2 * HOUR)
  const removes = topic.shard.table.snapshot.files(0).map(file => removalOf(file, true, Math.floor(topic.env.clock.now())))
  const { adds } = (await readCommit(topic.store, location, flushes.version))!
  await commitAsOther(topic, 'RESTORE', { adds, removes })
  await topic.env.pass(1.5 * HOUR)
  assert.deepEqual(
    (await topic.keys()).filter(key => key.includes('/data/')),
    [flushes.keys[0]],
  )
})

for (const [when, ms, restarts] of [
  ['', 7 * DAY, false],
  [' that has no retention, after a restart', -1, true],
] as const)
  test(`rows that another program deletes leave the store of an idle topic${when}`, async () => {
    const settings = { retention: { ms, bytes: -1 } }
    const topic = await FollowedTopic.start(settings)
    const flushes = await topic.produce(12 * HOUR)
    const { snapshot } = topic.shard.table
    if (restarts) await topic.restart(settings)
    await topic.env.pass(3 * HOUR)
    assert.deepEqual(await topic.statesOf(flushes), ['kept'])
    const timestamp = Math.floor(topic.env.clock.now())
    const removes = snapshot.files(0).map(file => removalOf(file, true, timestamp))
    const commit = encodeCommit({ commitInfo: { operation: 'DELETE', timestamp }, removes })
    await topic.store.put(deltaCommitKey(location, snapshot.version + 1), [commit])
    await topic.env.pass(1.5 * HOUR)
    assert.deepEqual([await topic.statesOf(flushes), topic.broker.warnings], [['gone'], []])
  })

test('a setting or a table property ends the window', async () => {
  const topic = await FollowedTopic.start({ maintenance: { logRetentionMs: 4 * HOUR, window: { logMs: 4 * HOUR, commitsMax: 1000 } } })
  const [old, young] = [await topic.produce(3 * HOUR), await topic.produce(2 * HOUR)]
  assert.deepEqual([await topic.statesOf(old, young), await topic.pause()], [['gone', 'kept'], { ms: 4 * HOUR, limit: 'setting' }])
  const { metadata } = topic.shard.table.snapshot
  const configuration = { ...metadata.configuration, 'delta.deletedFileRetentionDuration': 'interval 30 minutes' }
  await commitAsOther(topic, 'SET TBLPROPERTIES', { metadata: { ...metadata, configuration } })
  const later = await topic.produce(HOUR)
  assert.deepEqual([await topic.statesOf(young, later), await topic.pause()], [['gone', 'gone'], { ms: HOUR / 2, limit: 'setting' }])
  assert.equal(await topic.store.head(windowIndexKey(location)), null)
})

test('the window of a compacted topic ends when its tombstones may go', () => {
  const compaction = { minDirtyRatio: 0.5, minLagMs: 0, maxLagMs: Infinity, deleteRetentionMs: DAY }
  const metadata = topicMetadata({ topicId: 'dGVzdC10b3BpYy1pZC0wMA' }, 0)
  assert.equal(windowRuleOf(metadata, { window: { commitsMax: 1, topic: { compaction } } }).windowMs, DAY)
})

test('a full store gets the room back without a write, and the window grows again', async () => {
  const topic = await FollowedTopic.start()
  const old = await topic.produce(2 * HOUR)
  const warned: unknown[] = []
  const makeRoom = () => topic.env.run(giveUpWindows([topic.shard], topic.broker.engine.store, (_, fields) => warned.push(fields)))
  await makeRoom()
  assert.deepEqual(await topic.statesOf(old), ['kept'], 'as when only the store of the lanes is full')
  topic.isFull = true
  await makeRoom()
  assert.deepEqual([await topic.statesOf(old), warned], [['gone'], [{ topic: 'orders', files: 8 }]])
  assert.deepEqual(await topic.statesOf(await topic.produce(2 * HOUR)), ['kept'])
})

test('the window begins anew after a leader that keeps none, as earlier releases do', async () => {
  const topic = await FollowedTopic.start()
  await topic.produce(2 * HOUR)
  await topic.restart({ maintenance: { window: undefined } })
  const between = await topic.produce(2 * HOUR)
  await topic.restart()
  const later = await topic.produce(2 * HOUR)
  assert.deepEqual(await topic.statesOf(between, later), ['gone', 'kept'])
  const { periods } = (await readIndex(topic.store, location, topic.shard.table.snapshot))!
  assert.deepEqual(
    periods.flatMap(({ sample }) => (sample === undefined ? [] : `${location}/${sample}`)),
    [later.keys[0]],
  )
})

test('a damaged index is computed again', async () => {
  const topic = await FollowedTopic.start({ maintenance: { window: { commitsMax: 20 } } })
  const old = await topic.produce(2 * HOUR)
  const text = Buffer.from((await topic.store.get(windowIndexKey(location)))!).toString()
  assert.equal(Buffer.from(encodeIndex(parseIndex(Buffer.from(text))!)).toString(), text)
  const holds = fc.property(
    fc.nat(text.length),
    fc.nat(20),
    fc.constantFrom('', 'null', '"x"', '[]', '-', '1e999'),
    (at, length, piece) => {
      const index = parseIndex(Buffer.from(text.slice(0, at) + piece + text.slice(at + length)))
      return index === null || Number.isFinite(keptBytesOf(index) + index.next + index.fromMs)
    },
  )
  await fc.assert(holds, { numRuns: 1000 })
  await topic.store.put(windowIndexKey(location), [Buffer.from(text.slice(0, 50))])
  const young = await topic.produce(2 * HOUR)
  assert.deepEqual(await topic.statesOf(old, young), ['kept', 'kept'])
  const tooMany = await topic.produce(2 * HOUR)
  assert.deepEqual(await topic.statesOf(old, young, tooMany), ['gone', 'kept', 'kept'])
})
