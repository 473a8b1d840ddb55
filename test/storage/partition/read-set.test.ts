/** A fetch begins the reads of all its partitions at once. None of them may starve, and together they keep to their limits. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { collect } from '../../../src/fetch/collect.ts'
import { PartitionFetch } from '../../../src/fetch/partition-fetch.ts'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { DeltaTable } from '../../../storage/delta/table.ts'
import { addOfFile } from '../../../storage/flush/file-stats.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { releaseAll } from '../../../storage/partition/batch-memory.ts'
import { planChunk } from '../../../storage/partition/chunk-decoder.ts'
import { ReadBudget } from '../../../storage/partition/read-budget.ts'
import { ReadSet } from '../../../storage/partition/read-set.ts'
import { TableReads } from '../../../storage/partition/table-reads.ts'
import { sharedLayout } from '../../../storage/table-layout.ts'
import { Slots } from '../../../storage/tasks/slots.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { location, topicId } from '../delta/support.ts'

const MiB = 1024 * 1024
const upTo = (count: number) => Array.from({ length: count }, (_, i) => i)

/** A table in which each partition has one record. `files`: the partitions of each. Rewritten ones have no slices in the log. */
async function tableOf(files: readonly (readonly number[])[], valueBytes: number, isRewritten = false) {
  const env = new SimEnv(1)
  const store = new MemoryStore({ clock: env.clock })
  const parquet = new InlineParquet()
  const table = new DeltaTable(store, env, location, { checkpoints: new InlineCheckpointEngine() })
  const batch = encodeBatch({ baseOffset: 0, records: [{ timestamp: 1, key: null, value: Buffer.alloc(valueBytes) }] })
  const fill = async () => {
    await table.create({ topicId, layout: sharedLayout }, env.uuid())
    const adds = []
    for (const partitions of files) {
      const runs = partitions.map(partition => ({ partition, batches: 1 }))
      const written = await parquet.encode({ batches: runs.map(() => batch), runs, compression: 'none' })
      const path = isRewritten ? `part-${env.uuid()}.parquet` : sharedLayout.dataFilePath(0, 0, env.uuid())
      const bytes = joinBody(written.parquet!)
      await store.put(`${location}/${path}`, [bytes])
      adds.push({ ...addOfFile(path, {}, bytes.length, 1, written), ...(isRewritten && { tags: {} }) })
    }
    await table.commit({ commitId: env.uuid(), operation: 'WRITE', adds, removes: [], txns: [] })
  }
  await env.run(fill())
  const jobs = { offsetRange: 0, decodeSlices: 0, findTimes: 0 }
  const reads = new TableReads({
    store,
    parquet: {
      offsetRange: request => (jobs.offsetRange++, parquet.offsetRange(request)),
      findTimes: request => (jobs.findTimes++, parquet.findTimes(request)),
      decode: request => parquet.decode(request),
      decodeSlices: request => (jobs.decodeSlices++, parquet.decodeSlices(request)),
    },
    tableOf: async () => table,
    options: { cacheBytes: 4 * MiB, compressionOf: () => 'none' },
  })
  const logs = files.flat().map(partition => ({ shardId: topicId, partition, logStartOffset: 0, leaderEpoch: 1, epochOf: () => 1 }))
  /** Fetches offset 0 of all partitions, and returns those that got the record. */
  const fetch = async () => {
    const [readSet, held] = [new ReadSet(), []]
    const found = await env.run(Promise.all(logs.map(log => reads.read(log, 0, 1, 2 * MiB, held, readSet))))
    releaseAll(held)
    return upTo(logs.length).filter(partition => found[partition]?.length === 1)
  }
  const seek = (timestampMs: number) => env.run(Promise.all(logs.map(log => reads.offsetForTimestamp(log, timestampMs))))
  return { fetch, seek, jobs }
}

test('10,000 partitions of a file are searched by time in at most two jobs', async () => {
  const { seek, jobs } = await tableOf([upTo(10_000)], 1)
  assert.equal((await seek(1)).filter(found => found?.offset === 0).length, 10_000)
  assert.ok(jobs.findTimes <= 2, `${jobs.findTimes} jobs`)
})

test('partitions in which a consumer does not advance give up their turn', async () => {
  const { fetch } = await tableOf(
    upTo(6).map(partition => [partition]),
    MiB,
  )
  const served = new Set(await fetch())
  assert.ok(served.size < 6, 'they take turns')
  for (let count = 0; count < 100 && served.size < 6; count++) for (const partition of await fetch()) served.add(partition)
  assert.equal(served.size, 6)
})

test('a file that another program has rewritten is not searched for its partitions by each of them', async () => {
  const { fetch, jobs } = await tableOf([upTo(40)], 10, true)
  assert.deepEqual(await fetch(), upTo(40))
  assert.ok(jobs.offsetRange >= 1 && jobs.offsetRange <= 4, `${jobs.offsetRange} jobs`)
})

test('only files of Bayou are decoded in one job, because others would be decoded again for each partition in it', async () => {
  for (const isRewritten of [false, true]) {
    const { fetch, jobs } = await tableOf([upTo(10)], 10, isRewritten)
    assert.deepEqual(await fetch(), upTo(10))
    assert.equal(jobs.decodeSlices > 0, !isRewritten)
  }
})

test('a fetch holds no more records than its response can have, in whatever order they arrive', async () => {
  for (const delayOf of [(i: number) => i, (i: number) => 100 - i, (i: number) => (i * 37) % 100]) {
    const env = new SimEnv(1)
    let [held, heldMax] = [0, 0]
    const reads = upTo(100).map(partition => {
      const read = async () => {
        await env.clock.sleep(1 + delayOf(partition))
        heldMax = Math.max(heldMax, ++held)
        return { kind: 'records', chunks: [], bytes: MiB, source: 'table', held: [{ release: () => held-- }] }
      }
      const log = { usesReadSet: true, placeOf: () => 'table', onAdvance() {}, offAdvance() {}, read }
      const asked = { partition, fetchOffset: 0, partitionMaxBytes: MiB, currentLeaderEpoch: -1, lastFetchedEpoch: -1 }
      const one = new PartitionFetch(String(partition), topicId, 'orders', asked)
      one.begin(log, 0, 'readUncommitted')
      return one
    })
    const limits = { maxBytes: 3 * MiB, minBytes: 1, maxWaitMs: 500 }
    await env.run(collect(reads, { ...limits, clock: env.clock, storeReads: new Slots(1), signal: new AbortController().signal })!)
    const served = reads.filter(({ bytes }) => bytes > 0).map(({ partition }) => partition)
    assert.deepEqual([served, held, heldMax], [[0, 1, 2], 3, 4])
  }
})

test('the work of one fetch does not grow with partitions times files', () => {
  const file = (first: number) => ({ first, last: first, bytes: 100, objectBytes: 100 })
  const snapshot = { filesForOffset: (_: number, offset: number) => ({ covering: [file(offset)] }) }
  const partsOf = (partitions: number) => planChunk(snapshot, 0, 0, 1000, new ReadBudget(32 * MiB).shareOf(partitions, MiB).chunk).parts
  assert.deepEqual([partsOf(1).length, partsOf(64).length, partsOf(1024).length], [64, 64, 4])
})
