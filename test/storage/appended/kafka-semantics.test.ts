/** Commits of other programs beside what Kafka clients rely on: end offsets, DeleteRecords, retention and compaction by key. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Snapshot } from '../../../storage/delta/snapshot.ts'
import { planCleaning } from '../../../storage/maintenance/cleanable.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import { deltaCommitKey } from '../../../storage/paths.ts'
import { Door, engineOptions } from '../engine/support.ts'
import { append, batchOf, record } from '../partition/support.ts'
import { location } from './other-program.ts'
import { Scene, placesOf, slowStore } from './scene.ts'

const compacted = {
  compaction: { minDirtyRatio: 0, minLagMs: 0, maxLagMs: Infinity, deleteRetentionMs: 60_000 },
  segment: { bytes: 1, ms: 1 },
  options: { cleanerBackoffMs: 10_000, maintenance: { ...engineOptions.maintenance, keyBytesMax: 100_000 } },
  hasConsumers: false,
}

/** Runs `body` while a hand-over waits at the door with offset 0, and offset 1 is acknowledged. */
function behindReservation(body: (scene: Scene, door: Door) => Promise<void>): Promise<void> {
  const door = new Door()
  return Scene.run(
    1,
    { gate: (operation, key) => (operation === 'put' && key.includes('/data/') ? door.pass() : undefined) },
    async scene => {
      await scene.other.append([{ id: 'row', partition: 0 }])
      await door.reached
      assert.equal(await scene.broker.produce(scene.topic, ['acknowledged']), 'durable')
      await body(scene, door)
    },
  )
}

/** Produces a record, or a tombstone, and waits for its flush. */
async function put(scene: Scene, key: string, value: string | null): Promise<void> {
  append(
    scene.log(),
    batchOf([], { records: [{ ...record(''), key: Buffer.from(key), value: value === null ? null : Buffer.from(value) }] }),
  )
  await scene.pass(500)
}

/** Rows with offsets of another topic, which the next broker finds in a checkpoint when its maintenance reads the table. */
async function copyWhileDown(scene: Scene, key: string, offset: number): Promise<void> {
  await scene.pass(120_000)
  await scene.broker.engine.checkpoint()
  scene.process.kill()
  await scene.other.append([{ id: 'copied', key, partition: 0, offset }])
  for (let n = 0; n < 100; n++) await scene.other.addColumn(`column${n}`).then(job => job())
  await scene.other.checkpoint()
  await scene.start()
}

test('the end offset is not given out while it is below an acknowledged record', () =>
  behindReservation(async (scene, door) => {
    assert.equal(await scene.log().refresh(), false)
    void scene.pass(2000).then(() => door.open())
    assert.deepEqual([await scene.log().refresh(), scene.log().highWatermark], [true, 2])
  }))

for (const below of [null, 2]) {
  test(`DeleteRecords below ${below ?? 'the end'} includes acknowledged records behind a reservation`, () =>
    behindReservation(async (scene, door) => {
      void scene.pass(2000).then(() => door.open())
      assert.deepEqual(await scene.broker.engine.deleteRecords(scene.topic, 0, below), { kind: 'deleted', logStartOffset: 2 })
    }))
}

test('consumers do not wait for the next try of a hand-over that fails', () =>
  Scene.run(1, {}, async scene => {
    scene.faults.rules = [{ operations: ['put'], prefix: `${location}/data/`, failBefore: 1 }, slowStore]
    await scene.other.append([{ id: 'row', partition: 0 }])
    await scene.pass(20_000)
    const ids = ['a', 'b', 'c', 'd']
    for (const id of ids) {
      await scene.broker.produce(scene.topic, [id])
      await scene.pass(300)
      assert.equal(scene.consumed.at(-1)?.id, id)
    }
    scene.faults.rules = [slowStore]
    await scene.pass(60_000)
    await scene.check(['row', ...ids])
  }))

test('a file whose path the store refuses holds up no later rows', () =>
  Scene.run(1, {}, async scene => {
    await scene.other.append([{ id: 'lost' }], { path: 'a//b.parquet' })
    await scene.other.append([{ id: 'a', partition: 0 }])
    await scene.pass(10_000)
    assert.deepEqual(placesOf(scene.consumed), ['a 0/0'])
  }))

test('retention spares appended rows that claim offsets below the log start', () =>
  Scene.run(1, { hasConsumers: false, options: { retentionCheckIntervalMs: 10_000 } }, async scene => {
    await put(scene, 'k', 'old')
    await scene.broker.engine.deleteRecords(scene.topic, 0, 1)
    await copyWhileDown(scene, 'k', 0)
    await scene.pass(30_000)
    assert.deepEqual(placesOf(await scene.other.rows()), ['copied 0/1'])
  }))

test('retention spares such rows also if the topic moves before their origin is known', () =>
  Scene.run(1, { hasConsumers: false, options: { retentionCheckIntervalMs: 10_000 } }, async scene => {
    await put(scene, 'k', 'old')
    await scene.broker.engine.deleteRecords(scene.topic, 0, 1)
    await copyWhileDown(scene, 'k', 0)
    scene.gate = (_operation, key) => {
      if (key === deltaCommitKey(location, 50)) throw new StoreError('unavailable', 'slow down')
    }
    await scene.pass(12_000)
    await scene.move()
    scene.gate = () => undefined
    await scene.pass(30_000)
    assert.deepEqual(placesOf(await scene.other.rows()), ['copied 0/1'])
  }))

test('compaction by key spares appended rows that claim the offsets of old records', () =>
  Scene.run(1, { ...compacted, options: { ...compacted.options, cleanerBackoffMs: 200_000 } }, async scene => {
    await put(scene, 'other', 'first')
    await put(scene, 'k', 'old')
    await copyWhileDown(scene, 'k', 0)
    await scene.pass(500_000)
    assert.deepEqual(placesOf(await scene.readAll()), ['copied 0/2', 'first 0/0'])
  }))

for (const restarts of [false, true, 'behind a checkpoint']) {
  test(`a key stays deleted after a RESTORE of a version before its compaction; restart: ${restarts}`, () =>
    Scene.run(1, compacted, async scene => {
      await put(scene, 'k', 'deleted')
      await put(scene, 'k', null)
      await put(scene, 'other', 'last')
      const version = (await scene.other.versions()).length - 1
      await scene.pass(20_000)
      if (restarts === 'behind a checkpoint') scene.process.kill()
      assert.notEqual(await scene.other.restore(version).then(job => job()), null)
      if (restarts === 'behind a checkpoint') await scene.other.checkpoint()
      if (restarts) await scene.start()
      await scene.pass(300_000)
      assert.deepEqual(placesOf(await scene.other.rows()), ['last 0/2'])
    }))
}

test('compaction by key rests while the only dirty rows of a file are appended ones behind an open transaction', () => {
  const snapshot = new Snapshot()
  const stats = JSON.stringify({ numRecords: 9, minValues: { offset: 0 }, maxValues: { offset: 9 } })
  const add = { path: 'a.parquet', partitionValues: { partition: '0' }, size: 100, modificationTime: 0, dataChange: false, stats }
  snapshot.absorb({ adds: [add] }, 0)
  const partition = { files: snapshot.files(0), cleanedOffset: 2, logStartOffset: 0 }
  const planAt = (flushedOffset: number) => planCleaning({ ...partition, flushedOffset }, compacted.compaction, compacted.segment, 1000)
  assert.deepEqual([planAt(2), planAt(10)?.endOffset], [null, 10])
})

test('a file that may not be read holds up later rows, which follow it when it may', () =>
  Scene.run(1, {}, async scene => {
    const add = await scene.other.write([{ id: 'denied', partition: 0 }])
    scene.faults.rules = [{ prefix: `${location}/${add.path}`, failBefore: 1, error: 'denied' }, slowStore]
    await scene.other.append([], add)
    await scene.other.append([{ id: 'a', partition: 0 }])
    await scene.pass(100_000)
    assert.deepEqual(placesOf(scene.consumed), [])
    assert.match(scene.incidents.join(), /^a file that another program wrote may not be read; later appended rows wait/)
    scene.faults.rules = [slowStore]
    await scene.pass(120_000)
    assert.deepEqual(placesOf(scene.consumed), ['a 0/1', 'denied 0/0'])
  }))

test('small files with many row groups share the limit of a hand-over', () =>
  Scene.run(1, {}, async scene => {
    const files = Array.from({ length: 4 }, (_, file) => Array.from({ length: 250 }, (_, n) => ({ id: `${file}-${n}`, partition: 0 })))
    for (const rows of files) await scene.other.append(rows)
    await scene.pass(10_000)
    assert.deepEqual(
      scene.consumed.map(({ id }) => id),
      files.flat().map(({ id }) => id),
    )
    assert.equal(Math.max(...(await scene.other.versions()).map(({ commit }) => commit.adds.length)), 100)
  }))
