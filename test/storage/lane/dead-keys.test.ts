/** In a bucket with versioning, what a lane costs must not grow with the objects that were deleted long ago. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkpointSeqs } from '../../../storage/lane/checkpoint-store.ts'
import { LaneCollector } from '../../../storage/lane/collector.ts'
import { fenceLane } from '../../../storage/lane/fence.ts'
import { writeMark } from '../../../storage/lane/mark.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { laneCheckpointKey, laneMarkKey, laneSegmentKey } from '../../../storage/paths.ts'
import { testEnv } from '../../support/env.ts'
import { VersionedStore } from '../../support/versioned-store.ts'
import { lane } from './support.ts'

const segment = (seq: number): string => laneSegmentKey(lane.brokerId, lane.incarnation, seq)
const checkpoint = (seq: number): string => laneCheckpointKey(lane.brokerId, lane.incarnation, seq)
const mark = laneMarkKey(lane.brokerId, lane.incarnation)

/** Writes a checkpoint after each 20 segments, and now and then a stray. */
async function own(store: MemoryStore, segments: number, isNeeded = (_seq: number) => false): Promise<void> {
  const collector = new LaneCollector({ store, lane, of: { kind: 'live', firstSeq: 0 } })
  for (let seq = 1; seq <= segments; seq++) {
    await store.put(segment(seq - 1), [])
    if (seq % 1500 === 0) await store.put(segment(seq - 900), [])
    if (seq % 20 !== 0) continue
    await store.put(checkpoint(seq), [])
    if (seq > 40) await store.delete([checkpoint(seq - 40)])
    await collector.collect({ belowSeq: seq - 20, isNeeded })
  }
}

/** Returns the keys of the segments and fences that are left. */
async function empty(store: MemoryStore, fenceSeq: number): Promise<string[]> {
  await new LaneCollector({ store, lane, of: { kind: 'dead', fenceSeq } }).collect({ belowSeq: fenceSeq, isNeeded: () => false })
  return (await MemoryStore.prototype.list.call(store, segment(0).slice(0, -19))).map(({ key }) => key)
}

test('the owner, a take-over and the clean-up pass few of 20,000 markers, and leave no segment', async () => {
  const store = new VersionedStore()
  await own(store, 20_000)
  assert.ok(Math.max(...store.passed.splice(0)) < 2100)
  assert.deepEqual(await fenceLane(store, testEnv(), lane, 0, 99), { fenceSeq: 20_000, checkpoints: [19_980, 20_000] })
  assert.ok(Math.max(...store.passed.splice(0)) <= 100)
  assert.deepEqual(await empty(store, 20_000), [segment(20_000)])
  assert.ok(Math.max(...store.passed) < 2100)
})

test('the mark stays below a segment that is held', async () => {
  const store = new VersionedStore()
  await own(store, 6000, seq => seq === 1234)
  assert.notEqual(await store.head(segment(1234)), null)
  assert.deepEqual(await empty(store, 6000), [])
})

test('a damaged mark, or one that is newer than the checkpoints, hides none', async () => {
  const store = new VersionedStore()
  await own(store, 100)
  await writeMark(store, lane, { segments: 0, checkpoints: 500 })
  assert.deepEqual(await checkpointSeqs(store, lane), [80, 100])
  for (const text of ['', 'null', '{"checkpoints":"90"}', String(Buffer.from((await store.get(mark))!)).replace('500', '90')]) {
    await store.put(mark, [Buffer.from(text)])
    assert.deepEqual(await checkpointSeqs(store, lane), [80, 100])
  }
})

test('another store gets no mark', async () => {
  const store = new MemoryStore()
  await own(store, 3000)
  assert.equal(await store.head(mark), null)
})
