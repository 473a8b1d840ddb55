/** A bulk merge of real files on the simulated S3, and the jobs that meet its large file afterwards. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { outputsOf } from '../../../storage/delta/bulk-plan.ts'
import { mergedBytesMax } from '../../../storage/delta/file-weight.ts'
import { planOf } from '../../../storage/delta/merge-plan.ts'
import { RowRemoval } from '../../../storage/erasure/rows.ts'
import { rewrite } from '../../../storage/maintenance/rewriter/rewriter.ts'
import { SimulatedS3 } from '../../simulation/simulated-s3.ts'
import { S3Model } from '../../support/s3-model.ts'
import { World, compacted } from './world.ts'

const RECORD_BYTES = 100_000

/** Flushes 20 MB at a time. */
async function flushed(world, partitions, flushes, settings) {
  const topic = await world.topic('clicks', partitions)
  await topic.configure({ flushBytes: 1 << 26, maxMessageBytes: 1 << 26, flushIntervalMs: 10_000, ...settings })
  const value = randomBytes(RECORD_BYTES)
  const logs = topic.partitions.map(partition => world.broker.log(topic.id, partition))
  for (let flush = 0; flush < flushes; flush++) {
    const keyOf = n => Buffer.from(n === 0 ? 'often' : `${flush}.${n}`)
    const records = Array.from({ length: 200 / partitions }, (_, n) => ({ timestamp: world.env.clock.now(), key: keyOf(n), value }))
    for (const log of logs) log.append(encodeBatch({ baseOffset: 0, records }), { origin: 'client' })
    await world.until(() => logs.every(log => log.flushedOffset === log.logEndOffset))
  }
  return topic
}

/** Merges all flushes. Returns the rate of the merge in virtual time, where computing takes none. */
async function merged(world, partitions, flushes) {
  const topic = await flushed(world, partitions, flushes)
  const [plan, before, startMs] = [planOf(topic.files), await topic.query(partitions - 1), world.env.nowMs]
  const store = new SimulatedS3(world.objects, world.env.clock, new S3Model(), () => undefined)
  const step = { rewrites: [{ files: plan.files, rows: { kind: 'all' }, bulk: { outputs: outputsOf(topic.snapshot, plan) } }] }
  await rewrite(topic.led, step, { ...topic.led.maintenance.deps, store })
  const megabytesPerSecond = plan.bytes / 1000 / (world.env.nowMs - startMs)
  assert.equal(await topic.query(partitions - 1), before)
  assert.ok(topic.files.every(file => file.objectBytes > mergedBytesMax))
  return { topic, megabytesPerSecond }
}

const run = (story, options) =>
  World.run(story, { lane: { lingerMs: 1, inflightMax: 2, segmentBytesMax: 1 << 25, bufferBytesMax: 1 << 26 }, ...options })

for (const partitions of [4, 200]) {
  test(`the waits of S3 let a merge of ${partitions} partitions pass 100 MB/s`, t =>
    run(async world => {
      const { megabytesPerSecond } = await merged(world, partitions, 16)
      t.diagnostic(`${megabytesPerSecond.toFixed(0)} MB/s`)
      assert.ok(megabytesPerSecond >= 100)
    }))
}

test('the files after a damaged one still get their bulk merge', () =>
  run(
    async world => {
      const topic = await flushed(world, 2, 6, { segment: { bytes: 2 ** 30, ms: 86_400_000 } })
      const [{ path }] = topic.files
      const key = `${topic.led.table.location}/${path}`
      await world.objects.put(key, [Uint8Array.from(await world.objects.get(key)).fill(0, 1000, 1100)])
      await world.until(() => topic.files.some(file => file.objectBytes > mergedBytesMax))
      assert.deepEqual([topic.files.length, topic.snapshot.hasFile(path), world.broker.warnings.length], [2, true, 1])
    },
    { maintenance: { mergesFiles: true } },
  ))

for (const [job, partitions, start, rows] of [
  ['an erasure', 2, topic => new RowRemoval(topic.led, new Map([[0, [2, 3]]])).advance(), 799],
  ['a deletion', 2, topic => topic.deleteRecords(0, 5), 795],
  ['compaction', 1, topic => topic.configure(compacted), 797],
]) {
  test(`${job as string} rewrites a large file in pieces`, () =>
    run(async world => {
      const { topic } = await merged(world, partitions, 4)
      await start(topic)
      await world.until(() => topic.rows() === rows)
      assert.ok(topic.files.every(file => file.objectBytes <= mergedBytesMax))
      assert.deepEqual(world.broker.warnings, [])
    }))
}
