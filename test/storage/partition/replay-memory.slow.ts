/** Replays through real worker threads, which hand the buffers of large row groups back for the next job. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { recordsOf } from '../../../protocol/records/record.ts'
import { realEnv } from '../../../src/runtime/real-env.ts'
import { DeltaTable } from '../../../storage/delta/table.ts'
import { addOfFile } from '../../../storage/flush/file-stats.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { ParquetWorkers } from '../../../storage/parquet/threads/parquet-workers.ts'
import { releaseAll } from '../../../storage/partition/batch-memory.ts'
import { SPARE_BYTES_MAX, SpareBuffers } from '../../../storage/partition/spare-buffers.ts'
import { TableReads } from '../../../storage/partition/table-reads.ts'
import { sharedLayout } from '../../../storage/table-layout.ts'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { topicId } from '../delta/support.ts'

const MiB = 1024 * 1024
const RECORD_BYTES = 64 * 1024
const upTo = (count: number) => Array.from({ length: count }, (_, i) => i)
const valueOf = (name: string, partition: number, offset: number) => Buffer.alloc(RECORD_BYTES, `${name}/${partition}/${offset};`)

const store = new MemoryStore({ clock: realEnv.clock })
const workers = new ParquetWorkers({ threads: 2 })
after(() => workers.close())

/** `files`: for each file, the records that it has of each partition. Without compression, decoded values lie in the fetched bytes. */
async function tableOf(name: string, files: number[][]) {
  const table = new DeltaTable(store, realEnv, `topics/${name}`, { checkpoints: new InlineCheckpointEngine() })
  await table.create({ topicId, layout: sharedLayout }, realEnv.uuid())
  const ends = files[0]!.map(() => 0)
  const adds = []
  for (const counts of files) {
    const runs = counts.map((batches, partition) => ({ partition, batches }))
    const batches = counts.flatMap((count, partition) =>
      upTo(count).map(() => {
        const baseOffset = ends[partition]!++
        return encodeBatch({ baseOffset, records: [{ timestamp: 1, key: null, value: valueOf(name, partition, baseOffset) }] })
      }),
    )
    const written = await new InlineParquet().encode({ batches, runs, compression: 'none' })
    const [path, bytes] = [`data/${realEnv.uuid()}.parquet`, joinBody(written.parquet!)]
    await store.put(`${table.location}/${path}`, [bytes])
    adds.push(addOfFile(path, {}, bytes.length, 1, written))
  }
  await table.commit({ commitId: realEnv.uuid(), operation: 'WRITE', adds, removes: [], txns: [] })
  return { name, table, ends }
}

function readsOf(topics, parquet = workers, files = store) {
  const options = { cacheBytes: 24 * MiB, compressionOf: () => 'none' }
  const tableNamed = async (name: string) => topics.find(one => one.name === name).table
  return new TableReads({ store: files, parquet, clock: realEnv.clock, tableOf: tableNamed, options })
}

const logOf = ({ name }, partition: number) => ({ shardId: name, partition, logStartOffset: 0, leaderEpoch: 1, epochOf: () => 1 })

/** Checks each response only after `wait`, as if the socket had taken that long to send it. */
async function consume(reads: TableReads, topic, partition: number, wait?: Promise<unknown>) {
  const log = logOf(topic, partition)
  for (let next = 0; next < topic.ends[partition];) {
    const held = []
    const batches = await reads.read(log, next, topic.ends[partition], 2 * MiB, held)
    assert.ok(batches.length > 0)
    await wait
    for (const { offset, value } of batches.flatMap(batch => recordsOf(batch))) {
      if (offset < next) continue
      assert.equal(offset, next)
      assert.ok(valueOf(topic.name, partition, next++).equals(value!), `${topic.name}-${partition} has other bytes at offset ${offset}`)
    }
    releaseAll(held)
  }
}

test('a job for one partition of a shared file gets only its row group', async () => {
  const topic = await tableOf('shared', [[24, 24, 24, 24]])
  let copied = 0
  const counted = file =>
    file instanceof Uint8Array
      ? ((copied += file.length), file)
      : { ...file, read: (start: number, end: number) => ((copied += end - start), file.read(start, end)) }
  await consume(readsOf([topic], { decode: request => workers.decode({ ...request, file: counted(request.file) }) }), topic, 2)
  assert.ok(copied >= 24 * RECORD_BYTES && copied <= 26 * RECORD_BYTES, `${copied} bytes`)
})

test('concurrent, slow and cancelled consumers get only their own bytes', async t => {
  const topics = [
    await tableOf(
      'large',
      upTo(3).map(file => [70 + file, 95 - file, 120]),
    ),
    await tableOf(
      'joint',
      upTo(6).map(file => (file % 2 === 0 ? [100 - file, 9] : [9, 80 + file])),
    ),
  ]
  const join = Reflect.get(SpareBuffers.prototype, 'join')
  let reused = 0
  t.mock.method(SpareBuffers.prototype, 'join', function (parts) {
    const before = this.bytes
    const joined = join.call(this, parts)
    assert.ok(before <= SPARE_BYTES_MAX)
    reused += Number(this.bytes < before)
    return joined
  })
  // The jobs of the cancelled consumers end in the middle: their thread is stopped when they have got a row group.
  const pools: ParquetWorkers[] = []
  const isCancelled = ({ fromOffset }) => fromOffset === 3
  const decode = request => {
    if (!isCancelled(request)) return workers.decode(request)
    const pool = new ParquetWorkers({ threads: 1 })
    pools.push(pool)
    const [file] = [request.file].flat()
    const read = (start: number, end: number) =>
      file.read(start, end).finally(() => end - start > MiB && setImmediate(() => void pool.close()))
    return pool.decode({ ...request, file: { ...file, read } })
  }
  t.after(() => Promise.all(pools.map(pool => pool.close())))
  const reads = readsOf(topics, { decode, decodeSlices: request => workers.decodeSlices(request) })
  const partitions = topics.flatMap(topic => topic.ends.map((_, partition) => [topic, partition]))
  const all = (wait?: Promise<unknown>) => Promise.all(partitions.map(([topic, partition]) => consume(reads, topic, partition, wait)))

  const cancelled = Promise.allSettled([0, 1].map(partition => reads.read(logOf(topics[0], partition), 3, 60, 2 * MiB, [])))
  const quick = (async () => {
    await Promise.all([all(), cancelled])
    // The broker gives up a table while its jobs run.
    const dropping = setInterval(() => reads.release(topics[1]!.table), 20)
    await all().finally(() => clearInterval(dropping))
  })()
  await Promise.all([quick, all(quick)])
  assert.equal(pools.length, 2)
  assert.ok(reused >= 5, `${reused} buffers were reused`)
})
