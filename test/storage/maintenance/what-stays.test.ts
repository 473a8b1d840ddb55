/** Retention, the history of a table, compaction and the current-state table, side by side. */
import assert from 'node:assert/strict'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { recordsOf } from '../../../protocol/records/record.ts'
import { appIds } from '../../../storage/current/table-format.ts'
import { encodeCommit } from '../../../storage/delta/actions.ts'
import { tableProtocol } from '../../../storage/delta/schema.ts'
import { stateOf } from '../../../storage/delta/table-state.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { currentLocation, deltaCommitKey } from '../../../storage/paths.ts'
import { batchesOfFile } from '../../support/table-rows.ts'
import { foreign } from '../delta/support.ts'
import { LOCATION, simulated } from '../engine/split-scene.ts'
import type { Scene } from '../engine/split-scene.ts'
import { engineOptions } from '../engine/support.ts'

const minute = 60_000
const parquet = new InlineParquet()
const options = {
  cleanerBackoffMs: 10_000,
  retentionCheckIntervalMs: 10_000,
  maintenance: { ...engineOptions.maintenance, keyBytesMax: 1 << 20 },
}
const compacted = {
  compaction: { minDirtyRatio: 0, deleteRetentionMs: minute, minLagMs: 0, maxLagMs: Number.MAX_SAFE_INTEGER },
  segment: { bytes: 1, ms: 1 },
  options,
}

/** One flush. A record is `key=value`, or `key!` for a tombstone. */
async function send(scene: Scene, partition: number, texts: string, timestamp = Math.floor(scene.env.clock.now())): Promise<void> {
  const records = texts.split(' ').map(text => {
    const [key, value] = text.split(/[=!]/)
    return { timestamp, key: Buffer.from(key!), value: text.endsWith('!') ? null : Buffer.from(value!) }
  })
  assert.equal(scene.log(partition).append(encodeBatch({ baseOffset: 0, records }), { origin: 'client' }).kind, 'appended')
  await scene.pass()
}

async function rowsAfter(scene: Scene, ms: number): Promise<string> {
  await scene.env.clock.sleep(ms)
  const rows: string[] = []
  for (const file of (await scene.snapshot()).allFiles())
    for (const batch of await batchesOfFile(parquet, (await scene.store.get(`${LOCATION}/${file.key}`))!))
      for (const { key, value } of recordsOf(batch))
        rows.push(`${Buffer.from(key!).toString()}${value === null ? '!' : `=${Buffer.from(value).toString()}`}`)
  assert.deepEqual(scene.warnings, [])
  return rows.sort().join(' ')
}

function trim(scene: Scene, partition: number, below: number): Promise<unknown> {
  return scene.leaderOf(partition).engine.deleteRecords(scene.topic, partition, below)
}

async function noteUpserted(scene: Scene, version: number, partition: number, offset: number): Promise<void> {
  const { metadata } = await scene.snapshot()
  const commit = { protocol: tableProtocol, metadata, txns: [{ appId: appIds.partition(partition), version: offset }] }
  await scene.store.put(deltaCommitKey(currentLocation(LOCATION)!, version), [encodeCommit(commit)])
}

for (const isJson of [false, true])
  simulated(
    `a tombstone stays while another partition has an older row of its key, and others leave (typed: ${isJson})`,
    async scene => {
      await send(scene, 0, 'near={"n":1} far={"n":1}')
      await send(scene, 1, 'near! back! both! gone={"n":1} gone!')
      await send(scene, 1, 'last={"n":1}')
      await send(scene, 2, 'far! both!')
      await send(scene, 2, 'end={"n":1}')
      await send(scene, 0, 'back={"n":2}')
      const keys = async (ms: number) => (await rowsAfter(scene, ms)).replaceAll(/=\S*/g, '')
      assert.equal(await keys(5 * minute), 'back end far! far last near! near')
      await trim(scene, 0, 2)
      assert.equal(await keys(10 * minute), 'back end last')
    },
    { ...compacted, isJson },
  )

simulated(
  'compaction leaves the history alone, and keeps the tombstones of its keys',
  async scene => {
    await send(scene, 0, 'a=1 b=1 b=2 c=1 c! d=1 d! b=3 a! e=1', Math.floor(scene.env.clock.now()) + minute)
    await trim(scene, 0, 5)
    assert.equal(await rowsAfter(scene, 10 * minute), 'a! a=1 b=1 b=2 b=3 c! c=1 e=1')
    let reads = 0
    scene.gate = (_node, _operation, key) => void (reads += Number(key.endsWith('.parquet')))
    await scene.env.clock.sleep(5 * minute)
    assert.ok(reads <= 4, `${reads} reads for a tombstone that has to stay`)
  },
  { ...compacted, compaction: { ...compacted.compaction, minLagMs: 1 }, tableRetentionMs: -1 },
)

simulated(
  'a tombstone does not leave the history before an earlier row with a later timestamp',
  async scene => {
    const nowMs = Math.floor(scene.env.clock.now())
    await send(scene, 0, 'old=1')
    await send(scene, 0, 'a=1', nowMs + 10 * minute)
    await send(scene, 0, 'a!')
    await scene.env.clock.sleep(nowMs + 25 * minute - scene.env.clock.now())
    await trim(scene, 0, 3)
    assert.equal(await rowsAfter(scene, minute), 'a! a=1')
    assert.equal(await rowsAfter(scene, 5 * minute), '')
  },
  { retention: { ms: -1, bytes: -1 }, tableRetentionMs: 20 * minute, options },
)

simulated(
  'rows below the log start wait for their merge into the current-state table, on every shard',
  async scene => {
    await send(scene, 2, 'a=1 b=1 c=1')
    await trim(scene, 2, 3)
    assert.equal(await rowsAfter(scene, minute), 'a=1 b=1 c=1')
    await noteUpserted(scene, 0, 2, 2)
    assert.equal(await rowsAfter(scene, minute), 'c=1')
  },
  { retention: { ms: -1, bytes: -1 }, hasCurrentTable: true, options },
)

simulated(
  'compaction waits for the merge into the current-state table',
  async scene => {
    await send(scene, 2, 'a=1 a! b=1 b=2')
    await send(scene, 2, 'c=1')
    assert.equal(await rowsAfter(scene, 3 * minute), 'a! a=1 b=1 b=2 c=1')
    await noteUpserted(scene, 0, 2, 5)
    assert.equal(await rowsAfter(scene, 3 * minute), 'b=2 c=1')
  },
  { ...compacted, hasCurrentTable: true },
)

simulated('a checkpoint does not hide a DELETE of another program from a current-state table that is off', async scene => {
  await send(scene, 0, 'a=1')
  await noteUpserted(scene, 0, 0, 1)
  const before = await scene.snapshot()
  const removes = Array.from(before.allFiles(), ({ path }) => ({ path, dataChange: true }))
  await foreign(scene.store, before.version + 1, { removes }, 'DELETE')
  for (let i = 0; i < 10; i++) await send(scene, 0, `b=${i}`)
  await scene.env.clock.sleep(30 * minute)
  const snapshot = await scene.snapshot()
  assert.deepEqual([snapshot.foreign.editedAt, stateOf({ location: LOCATION, snapshot }).editedAt], [0, before.version + 1])
})
