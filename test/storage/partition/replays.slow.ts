/** What a replay costs, for each layout of files. The tables are several times as large as the caches. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Binary, Int32, Int64, vectorFromArray } from 'apache-arrow'
import { Compression, EnabledStatistics } from 'parquet-wasm'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { recordsOf } from '../../../protocol/records/record.ts'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { DeltaTable } from '../../../storage/delta/table.ts'
import { addOfFile } from '../../../storage/flush/file-stats.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { releaseAll } from '../../../storage/partition/batch-memory.ts'
import { ReadSet } from '../../../storage/partition/read-set.ts'
import { TableReads } from '../../../storage/partition/table-reads.ts'
import { sharedLayout } from '../../../storage/table-layout.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { seededRandom } from '../../support/env.ts'
import { location, topicId } from '../delta/support.ts'
import { fileOf } from '../parquet/foreign-tables.ts'

const MiB = 1024 * 1024
const RECORD_BYTES = 8192
const upTo = (count: number) => Array.from({ length: count }, (_, i) => i)

/** The orders in which other programs write the rows of the files that they replace. */
const orders = {
  'newest first': <Row>(files: Row[][]) => files.toReversed().flat(),
  'files at random': <Row>(files: Row[][]) => shuffled(files).flat(),
  'rows at random': <Row>(files: Row[][]) => shuffled(files.flat()),
}

function shuffled<T>(all: readonly T[]): T[] {
  const random = seededRandom(1)
  const ranks = new Map(all.map(one => [one, random()]))
  return all.toSorted((a, b) => ranks.get(a)! - ranks.get(b)!)
}

/** `files`: for each file, the records that it has of each partition. Each of the `groups` reads another part of the table. */
async function replay(
  files: readonly (readonly number[])[],
  { consumers = 1, groups = 1, readBytes = MiB, optimized = null, fetchedMax = 1.3 } = {},
) {
  const env = new SimEnv(1)
  const store = new MemoryStore({ clock: env.clock })
  const parquet = new InlineParquet()
  const table = new DeltaTable(store, env, location, { checkpoints: new InlineCheckpointEngine() })
  const ends = files[0]!.map(() => 0)
  const seen = { stored: 0, fetched: 0, jobs: 0, decoded: 0, firstFetches: ends.map(() => Infinity), fetches: 0 }
  const write = async (counts: readonly number[]) => {
    const runs = counts.flatMap((count, partition) => (count === 0 ? [] : [{ partition, batches: count }]))
    const batches = runs.flatMap(({ partition, batches: count }) =>
      upTo(count).map(() => {
        const baseOffset = ends[partition]!++
        const value = Buffer.alloc(RECORD_BYTES, `${partition}/${baseOffset};`)
        return encodeBatch({ baseOffset, records: [{ timestamp: 1, key: null, value }] })
      }),
    )
    const written = await parquet.encode({ batches, runs, compression: 'none' })
    const [path, bytes] = [`data/${env.uuid()}.parquet`, joinBody(written.parquet!)]
    await store.put(`${location}/${path}`, [bytes])
    seen.stored += bytes.length
    return addOfFile(path, {}, bytes.length, 1, written)
  }
  /** One row group with the rows of all files. The log does not say whose rows it has. Spark leaves large values without statistics. */
  const optimize = async ({ order = 'newest first', pageRows = 512, hasStatistics = true }) => {
    const rowsOf = (counts: readonly number[]) =>
      counts.flatMap((count, partition) => upTo(count).map(() => ({ partition, offset: ends[partition]!++ })))
    const rows = orders[order](files.map(rowsOf))
    const column = (type, cell) => vectorFromArray(rows.map(cell), type)
    const columns = {
      partition: column(new Int32(), ({ partition }) => partition),
      offset: column(new Int64(), ({ offset }) => BigInt(offset)),
      value: column(new Binary(), ({ partition, offset }) => Buffer.alloc(RECORD_BYTES, `${partition}/${offset};`)),
    }
    const bytes = fileOf(columns, builder =>
      builder
        .setCompression(Compression.UNCOMPRESSED)
        .setWriteBatchSize(pageRows)
        .setColumnStatisticsEnabled('value', hasStatistics ? EnabledStatistics.Page : EnabledStatistics.None),
    )
    await store.put(`${location}/part-0.parquet`, [bytes])
    seen.stored = bytes.length
    const stats = JSON.stringify({ numRecords: rows.length, nullCount: { value: 0 } })
    return { path: 'part-0.parquet', partitionValues: {}, size: bytes.length, modificationTime: 1, dataChange: true, stats }
  }
  const counted = async (key: string, got: Promise<Uint8Array | null>) => {
    const bytes = await got
    await env.clock.sleep(25)
    if (key.endsWith('.parquet')) seen.fetched += bytes!.length
    return bytes
  }
  const note = (results: readonly { batches: readonly Uint8Array[] }[]) => {
    seen.jobs++
    for (const { batches } of results) for (const batch of batches) seen.decoded += batch.length
  }
  const reads = new TableReads({
    store: { get: key => counted(key, store.get(key)), getRange: (key, start, end) => counted(key, store.getRange(key, start, end)) },
    parquet: {
      offsetRange: request => parquet.offsetRange(request),
      decode: request => parquet.decode(request).then(result => (note([result]), result)),
      decodeSlices: request => parquet.decodeSlices(request).then(results => (note(results), results)),
    },
    tableOf: async () => table,
    options: { cacheBytes: 32 * MiB, compressionOf: () => 'none' },
  })
  const logs = ends.map((_, partition) => ({ shardId: topicId, partition, logStartOffset: 0, leaderEpoch: 1, epochOf: () => 1 }))
  const consume = async (partitions: number[], group: number) => {
    const next = ends.map(end => Math.floor((end * group) / groups))
    const stops = ends.map(end => Math.floor((end * (group + 1)) / groups))
    for (let left = partitions; left.length > 0; left = left.filter(partition => next[partition]! < stops[partition]!)) {
      const readSet = new ReadSet()
      const fetch = ++seen.fetches
      const counts = await Promise.all(
        left.map(async partition => {
          const held = []
          const batches = (await reads.read(logs[partition], next[partition]!, stops[partition]!, readBytes, held, readSet)) ?? []
          for (const { offset, value } of batches.flatMap(batch => recordsOf(batch))) {
            if (offset < next[partition]!) continue
            assert.ok(
              Buffer.from(value!)
                .toString('latin1', 0, 20)
                .startsWith(`${partition}/${next[partition]!++};`),
            )
            seen.firstFetches[partition] = Math.min(seen.firstFetches[partition]!, fetch)
          }
          releaseAll(held)
          return batches.length
        }),
      )
      assert.ok(Math.max(...counts) > 0, 'each fetch has records')
      assert.ok(reads.cachedBytes <= 32 * MiB)
      // As librdkafka does.
      left.push(left.shift()!)
      await env.clock.sleep(2)
    }
  }
  const run = async () => {
    await table.create({ topicId, layout: sharedLayout }, env.uuid())
    const adds = []
    if (optimized !== null) adds.push(await optimize(optimized))
    else for (const counts of files) adds.push(await write(counts))
    await table.commit({ commitId: env.uuid(), operation: 'WRITE', adds, removes: [], txns: [] })
    const startedMs = env.clock.monotonic()
    const partitionsOf = (one: number) => upTo(ends.length).filter(partition => partition % consumers === one)
    await Promise.all(upTo(groups).flatMap(group => upTo(consumers).map(one => consume(partitionsOf(one), group))))
    return env.clock.monotonic() - startedMs
  }
  const ms = await env.run(run())
  const result = { ...seen, ms, fetchedRatio: seen.fetched / seen.stored, decodedRatio: seen.decoded / seen.stored }
  assert.ok(result.fetchedRatio <= fetchedMax, `fetched ${result.fetchedRatio} times the files`)
  assert.ok(result.decodedRatio <= 1.3, `decoded ${result.decodedRatio} times the files`)
  return result
}

const own = (partitions: number, records: number) =>
  upTo(partitions).map(owner => upTo(partitions).map(one => (one === owner ? records : 0)))

test('small files of fifty partitions are decoded for all of them at once', async () => {
  const { jobs } = await replay(upTo(40).map(file => upTo(50).map(partition => 6 + ((file + partition) % 9))))
  assert.ok(jobs <= 2 * 40, `${jobs} jobs`)
})

test('small partitions do not run ahead of large ones', async () => {
  await replay(upTo(40).map(() => upTo(20).map(partition => (partition % 2 === 0 ? 2 : 50))))
})

test('the consumers of a group share the files', async () => {
  await replay(
    upTo(40).map(() => upTo(48).map(() => 10)),
    { consumers: 6 },
  )
})

test('groups at different places of the same partitions do not evict what the others need', async () => {
  const { jobs } = await replay(
    upTo(80).map(() => upTo(10).map(() => 25)),
    { groups: 5 },
  )
  assert.ok(jobs <= 1.5 * 80, `${jobs} jobs`)
})

test('partitions take short turns for a client with a low limit', async () => {
  const { firstFetches } = await replay(own(24, 100), { readBytes: 20_000 })
  assert.deepEqual(new Set(firstFetches), new Set([1]))
})

test('of large shared files, each partition fetches its own row groups', async () => {
  await replay(upTo(4).map(() => upTo(16).map(() => 300)))
})

for (const [files, partitions, records, consumers] of [
  [16, 12, 80, 1],
  [160, 12, 8, 1],
  [16, 12, 80, 3],
] as const) {
  test(`after an OPTIMIZE of ${files} files into one row group, ${consumers} consumers fetch it at most twice`, async t => {
    const layout = upTo(files).map(() => upTo(partitions).map(() => records))
    t.diagnostic(`fetched ${(await replay(layout, { optimized: {}, fetchedMax: 2, consumers })).fetchedRatio} times`)
  })
}

test('a file in the order of Spark, without statistics of its values, is fetched about once', async t => {
  const optimized = { order: 'files at random', pageRows: 128, hasStatistics: false }
  const layout = upTo(24).map(() => upTo(12).map(() => 60))
  t.diagnostic(`fetched ${(await replay(layout, { optimized })).fetchedRatio} times`)
})

test('after a Z-ORDER, each chunk reads the whole file, but none is evicted before it is read', async () => {
  const optimized = { order: 'rows at random', pageRows: 128 }
  const { decodedRatio } = await replay([upTo(6).map(() => 1900)], { optimized, fetchedMax: 8 })
  assert.ok(decodedRatio <= 1.05, `decoded ${decodedRatio} times the file`)
})

test('partitions with large files of their own take turns', async () => {
  const { firstFetches, fetches } = await replay(own(12, 2000))
  assert.ok(Math.max(...firstFetches) < 0.6 * fetches, `${firstFetches.join()} of ${fetches}`)
})

test('the latency of the store is hidden from one partition, with small files and with large ones', async () => {
  for (const [files, records] of [
    [100, 100],
    [3, 4000],
  ]) {
    const { ms } = await replay(upTo(files!).map(() => [records!]))
    assert.ok(ms <= 20 * 25, `${ms} ms`)
  }
})
