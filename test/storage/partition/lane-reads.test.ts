/** The requests with which consumers that are behind read the lane: how large they are, and how far ahead. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { baseOffset, iterateBatches } from '../../../protocol/records/batch.ts'
import { SegmentCorruptError } from '../../../storage/lane/segment.ts'
import { releaseAll } from '../../../storage/partition/batch-memory.ts'
import { LaneReads } from '../../../storage/partition/lane-reads.ts'
import { RetainedBatches } from '../../../storage/partition/retained-batches.ts'
import { laneSegmentKey } from '../../../storage/paths.ts'
import { batchOf, lane } from './support.ts'

const MiB = 1024 * 1024
/** A batch has it twice, and two such batches do not fit into an extent. */
const text = 'x'.repeat(300_000)

/** A lane whose partitions have batches of one record, four in each segment. */
function laneWith(bytesMax = 32 * MiB) {
  const segments = new Map()
  const world = { gets: [], damaged: -1 }
  const store = {
    async getRange(key, start, end) {
      const { firstOffset, batchBytes } = segments.get(key)
      const offsets = Array.from({ length: (end - start) / batchBytes }, (_, i) => firstOffset + start / batchBytes + i)
      world.gets.push(offsets)
      const bytes = new Uint8Array(end - start)
      for (const [i, offset] of offsets.entries()) {
        bytes.set(batch, i * batchBytes)
        new DataView(bytes.buffer).setBigInt64(i * batchBytes, BigInt(offset))
        if (offset === world.damaged) bytes[(i + 1) * batchBytes - 9] ^= 1
      }
      return bytes
    },
  }
  const reads = new LaneReads({ store, lane, bytesMax, catchingUp() {} })
  const partition = (batches: number): RetainedBatches => {
    const retained = new RetainedBatches()
    for (let offset = 0; offset < batches; offset++) {
      if (offset % 4 === 0) {
        segments.set(laneSegmentKey(lane.brokerId, lane.incarnation, segments.size), { firstOffset: offset, batchBytes: batch.length })
      }
      const start = (offset % 4) * batch.length
      retained.add({ firstOffset: offset, lastOffset: offset, seq: segments.size - 1, start, end: start + batch.length })
    }
    return retained
  }
  /** Returns the offsets of a response. */
  const read = async (retained: RetainedBatches, fromOffset: number, { maxBytes = batch.length, memoryStart = Infinity } = {}) => {
    const held = []
    const request = { fromOffset, maxBytes, atLeastOne: true, isolation: 'readUncommitted' } as const
    const { chunks } = await reads.read(retained, retained.from(fromOffset, maxBytes), memoryStart, request, held)
    const offsets = chunks.flatMap(chunk => Array.from(iterateBatches(chunk), ({ start }) => baseOffset(chunk, start)))
    releaseAll(held)
    assert.ok(reads.cachedBytes <= bytesMax)
    return offsets
  }
  return Object.assign(world, { partition, read })
}

const batch = batchOf([text])
const upTo = (end: number): number[] => Array.from({ length: end }, (_, i) => i)

test('a consumer that takes one batch at a time causes about one request for each segment, and no byte is read twice', async () => {
  const { partition, read, gets } = laneWith()
  const retained = partition(120)
  for (const offset of upTo(120)) assert.deepEqual(await read(retained, offset), [offset])
  assert.deepEqual(gets.flat(), upTo(120))
  assert.ok(gets.length <= 40, `${gets.length} requests for 30 segments`)
})

test('a response takes several extents of a request, and goes on in the next segment', async () => {
  const { partition, read } = laneWith()
  const retained = partition(12)
  assert.deepEqual(await read(retained, 0), [0])
  assert.deepEqual(await read(retained, 1, { maxBytes: 5 * batch.length }), [1, 2, 3, 4, 5])
  assert.deepEqual(await read(retained, 6, { maxBytes: 100 * batch.length }), [6, 7, 8, 9, 10, 11])
})

test('what is in memory is not fetched in advance', async () => {
  const { partition, read, gets } = laneWith()
  const retained = partition(40)
  for (const offset of upTo(10)) await read(retained, offset, { memoryStart: 10 })
  assert.deepEqual(gets.flat(), upTo(10))
})

test('consumers that have stopped do not take the room for fetching in advance for ever', async () => {
  const { partition, read, gets } = laneWith(8 * MiB)
  for (let stopped = 0; stopped < 8; stopped++) await read(partition(8), 0)
  const retained = partition(160)
  for (const offset of upTo(150)) await read(retained, offset)
  assert.ok(gets.at(-1).at(-1) > 150, `after offset 149, the last request was for ${gets.at(-1)}`)
})

test('a damaged batch is found wherever it lies in a request', async () => {
  const world = laneWith()
  world.damaged = 2
  await assert.rejects(world.read(world.partition(4), 0, { maxBytes: 4 * batch.length }), SegmentCorruptError)
})
