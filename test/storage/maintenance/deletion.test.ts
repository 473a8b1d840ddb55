/**
 * Records that leave a partition on request (DeleteRecords) or by age and size (retention): the log start, the rows of the table, recovery.
 */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import type { TableFile } from '../../../storage/delta/snapshot.ts'
import { encodeCommit } from '../../../storage/delta/actions.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { deltaCommitKey } from '../../../storage/paths.ts'
import { StorageEngine } from '../../../storage/engine/engine.ts'
import { Journal } from '../../../storage/journal/journal.ts'
import { retainedFrom } from '../../../storage/maintenance/retention.ts'
import type { RetentionLimits } from '../../../storage/maintenance/retention.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import type { StoredPartitionLog } from '../../../storage/partition/log.ts'
import { TableReads } from '../../../storage/partition/table-reads.ts'
import type { TopicLogConfig } from '../../../storage/partition/types.ts'
import { realEnv } from '../../../src/runtime/real-env.ts'
import { eventually } from '../../support/broker.ts'
import { logConfig } from '../../support/log-config.ts'
import { inlineRecordJobs } from '../../../storage/partition/record-jobs.ts'

const parquet = new InlineParquet()
const TOPIC = 'dGVzdC10b3BpYy1pZC0wMA'
const location = 'topics/t'
/** The time that the engines take for the present, if that is not the real one. */
let pastMs: number | null = null
const env = { ...realEnv, clock: { ...realEnv.clock, now: () => pastMs ?? Date.now() } }
const newStore = (): MemoryStore => new MemoryStore({ clock: realEnv.clock })

interface Settings {
  readonly flushIntervalMs?: number
  readonly checkpointIntervalMs?: number
  readonly retentionCheckIntervalMs?: number
  readonly cacheBytes?: number
  readonly retention?: NonNullable<TopicLogConfig['retention']>
  readonly tableRetentionMs?: number
}

async function startEngine(store: MemoryStore, settings: Settings = {}): Promise<StorageEngine> {
  const journal = await Journal.open(store, realEnv)
  const engine = await StorageEngine.start(
    {
      env,
      store,
      journal,
      workers: parquet,
      checkpoints: new InlineCheckpointEngine(),
      recordJobs: inlineRecordJobs,
      coldReads: tableOf => new TableReads({ store, parquet, tableOf, options: { cacheBytes: 1 << 20, compressionOf: () => 'none' } }),
      configOf: () => ({
        ...logConfig,
        flushIntervalMs: settings.flushIntervalMs ?? 5,
        retention: settings.retention ?? { ms: -1, bytes: -1 },
        ...(settings.tableRetentionMs !== undefined && { tableRetentionMs: settings.tableRetentionMs }),
      }),
      options: {
        nodeId: 0,
        lane: { lingerMs: 0, inflightMax: 2, segmentBytesMax: 1 << 20, bufferBytesMax: 1 << 22 },
        checkpointIntervalMs: settings.checkpointIntervalMs ?? 20,
        journalPollMs: 1000,
        cacheBytes: settings.cacheBytes ?? 0,
        producerExpirationMs: 1e9,
        retentionCheckIntervalMs: settings.retentionCheckIntervalMs ?? 20,
        flush: { parquetCompression: 'none', topicsAtOnce: 2, retryMs: 10 },
        maintenance: { mergesFiles: false, parquetCompression: 'none', logRetentionMs: 1e9, deletedFileRetentionMs: 1e9 },
      },
      observer: {
        lane: { segmentWritten: () => undefined, segmentRetried: () => undefined },
        flush: { flushed: () => undefined, trouble: () => undefined, quarantined: () => undefined },
        maintenance: { done: () => undefined, failed: () => undefined, warn: () => undefined },
        info: () => undefined,
        warn: () => undefined,
      },
      onFenced: () => undefined,
    },
    {},
  )
  if (!journal.state.topics.has(TOPIC)) {
    const topic = { id: TOPIC, name: 't', partitions: 1, configs: {}, location, createdMs: 0, internal: false }
    await journal.append(() => [{ type: 'topic-created', topic }])
    engine.syncTopics()
  }
  return engine
}

/** Appends one batch of records with these timestamps, and waits until it is durable. */
async function produce(log: StoredPartitionLog, timestamps: readonly number[]): Promise<void> {
  const records = timestamps.map(timestamp => ({ timestamp, key: null, value: Buffer.from(`at ${timestamp}`) }))
  const outcome = log.append(encodeBatch({ baseOffset: 0, timestampType: 0, codec: 0, records }), { origin: 'client' })
  assert.ok(outcome.kind === 'appended')
  assert.equal(await new Promise(resolve => log.whenDurable(outcome.lastOffset, resolve)), 'durable')
}

async function produceAndFlush(log: StoredPartitionLog, timestamps: readonly number[]): Promise<void> {
  await produce(log, timestamps)
  await eventually('the flush', () => log.flushedOffset === log.highWatermark)
}

/** The records arrive at the time of their newest timestamp. */
async function produceInThePast(log: StoredPartitionLog, timestamps: readonly number[]): Promise<void> {
  pastMs = Math.max(...timestamps)
  await produceAndFlush(log, timestamps).finally(() => (pastMs = null))
}

/** Offsets of the rows in the table. */
async function rowsOf(engine: StorageEngine, store: MemoryStore): Promise<number[]> {
  const offsets: number[] = []
  for (const file of engine.shard(TOPIC)!.table.snapshot.files(0)) {
    const { batches } = await parquet.decode({ file: (await store.get(`${location}/${file.path}`))!, fromOffset: 0, maxBytes: 1 << 20 })
    for (const bytes of batches) {
      const view = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
      const base = Number(view.readBigInt64BE(0))
      for (let i = 0; i <= view.readInt32BE(23); i++) offsets.push(base + i)
    }
  }
  return offsets
}

describe('deletion on request', () => {
  test('rows leave the table: whole files, and part of the one across the new start', async () => {
    const store = newStore()
    const engine = await startEngine(store)
    const log = engine.partition(TOPIC, 0)!
    await produceAndFlush(log, [1, 2, 3])
    await produceAndFlush(log, [4, 5, 6])
    await produceAndFlush(log, [7, 8])
    assert.deepEqual(await engine.deleteRecords(TOPIC, 0, 4), { kind: 'deleted', logStartOffset: 4 })
    assert.equal(log.logStartOffset, 4)
    assert.deepEqual(await log.read({ fromOffset: 3, maxBytes: 1000, atLeastOne: true, isolation: 'readUncommitted' }), {
      kind: 'outOfRange',
    })
    await eventually('the rows are gone', async () => (await rowsOf(engine, store)).length === 4)
    assert.deepEqual(await rowsOf(engine, store), [4, 5, 6, 7])
    const read = await log.read({ fromOffset: 4, maxBytes: 1000, atLeastOne: true, isolation: 'readUncommitted' })
    assert.equal(read.kind, 'records')
    assert.equal(log.flushedOffset, 8)
    await engine.close(1000)
  })

  test('null stands for the high watermark; beyond it is out of range; backwards changes nothing', async () => {
    const engine = await startEngine(newStore())
    const log = engine.partition(TOPIC, 0)!
    await produce(log, [1, 2, 3])
    assert.deepEqual(await engine.deleteRecords(TOPIC, 0, 4), { kind: 'outOfRange' })
    assert.deepEqual(await engine.deleteRecords(TOPIC, 0, -2), { kind: 'outOfRange' })
    assert.deepEqual(await engine.deleteRecords(TOPIC, 0, null), { kind: 'deleted', logStartOffset: 3 })
    assert.deepEqual(await engine.deleteRecords(TOPIC, 0, 1), { kind: 'deleted', logStartOffset: 3 })
    assert.deepEqual(await engine.deleteRecords(TOPIC, 5, 0), { kind: 'notLeader' })
    await engine.close(1000)
  })

  test('what was not in the table yet does not stay there after its flush', async () => {
    const store = newStore()
    const engine = await startEngine(store, { flushIntervalMs: 200 })
    const log = engine.partition(TOPIC, 0)!
    await produceAndFlush(log, [1])
    await produce(log, [2, 3])
    assert.ok(log.flushedOffset < 3)
    await engine.deleteRecords(TOPIC, 0, 2)
    await eventually('the flush and the deletion', async () => log.flushedOffset === 3 && (await rowsOf(engine, store)).length === 1)
    assert.deepEqual(await rowsOf(engine, store), [2])
    await engine.close(1000)
  })

  test('a request that comes while rows leave the table is carried out too', async () => {
    let meanwhile: (() => Promise<unknown>) | undefined
    const store = new MemoryStore({
      clock: realEnv.clock,
      async before(operation, key) {
        if (operation !== 'putIfAbsent' || !key.startsWith(`${location}/_delta_log/`)) return
        const request = meanwhile
        meanwhile = undefined
        await request?.()
      },
    })
    const engine = await startEngine(store, { retentionCheckIntervalMs: 1e9 })
    const log = engine.partition(TOPIC, 0)!
    await produceAndFlush(log, [1, 2, 3])
    await produceAndFlush(log, [4, 5, 6])
    meanwhile = () => engine.deleteRecords(TOPIC, 0, 5)
    await engine.deleteRecords(TOPIC, 0, 3)
    await eventually('the rows are gone', async () => (await rowsOf(engine, store)).length === 1)
    assert.deepEqual(await rowsOf(engine, store), [5])
    await engine.close(1000)
  })

  for (const checkpointIntervalMs of [10, 1e9]) {
    test(`a process that dies forgets no deletion (${checkpointIntervalMs === 10 ? 'checkpoint' : 'control row'})`, async () => {
      const store = newStore()
      const first = await startEngine(store, { checkpointIntervalMs, flushIntervalMs: 1e6 })
      const log = first.partition(TOPIC, 0)!
      await produce(log, [1, 2, 3])
      await first.deleteRecords(TOPIC, 0, 2)
      await produce(log, [4])
      if (checkpointIntervalMs === 10) await first.checkpoint()
      const second = await startEngine(store)
      const { logStartOffset, highWatermark } = second.partition(TOPIC, 0)!
      assert.deepEqual({ logStartOffset, highWatermark }, { logStartOffset: 2, highWatermark: 4 })
      await eventually('the rows are gone', async () => {
        const { table } = second.shard(TOPIC)!
        return table.isLoaded && (await rowsOf(second, store)).join() === '2,3'
      })
      const third = await startEngine(store)
      assert.equal(third.partition(TOPIC, 0)!.logStartOffset, 2)
      await Promise.all([first.close(1000), second.close(1000), third.close(1000)])
    })
  }

  test('lookups by time see nothing of what is deleted, in memory and in the table', async () => {
    for (const cacheBytes of [0, 1 << 20]) {
      const engine = await startEngine(newStore(), { cacheBytes })
      const log = engine.partition(TOPIC, 0)!
      await produceAndFlush(log, [50, 90, 60])
      await produceAndFlush(log, [70])
      await engine.deleteRecords(TOPIC, 0, 2)
      assert.equal((await log.offsetForTimestamp(0))?.offset, 2)
      assert.equal((await log.offsetForTimestamp(65))?.offset, 3)
      assert.equal(await log.offsetForTimestamp(80), null)
      assert.deepEqual((await log.offsetOfMaxTimestamp())?.offset, 3)
      await engine.deleteRecords(TOPIC, 0, null)
      assert.equal(await log.offsetOfMaxTimestamp(), null)
      await engine.close(1000)
    }
  })
})

describe('retention', () => {
  test('files older than retention.ms go, from the beginning of the log on', async () => {
    const store = newStore()
    const engine = await startEngine(store, { retention: { ms: 60_000, bytes: -1 } })
    const log = engine.partition(TOPIC, 0)!
    const nowMs = Date.now()
    await produceAndFlush(log, [nowMs, nowMs - 1_000_000])
    await produceInThePast(log, [1000, 2000])
    await new Promise(resolve => setTimeout(resolve, 60))
    assert.equal(log.logStartOffset, 0, 'an old file behind one that stays, stays')
    await engine.deleteRecords(TOPIC, 0, 2)
    await eventually('the old file goes', () => log.logStartOffset === 4)
    await eventually('its rows go', async () => (await rowsOf(engine, store)).length === 0)
    await produce(log, [nowMs])
    assert.deepEqual([log.logStartOffset, log.highWatermark], [4, 5])
    await engine.close(1000)
  })

  test('what is beyond retention.bytes goes, and only that', async () => {
    const store = newStore()
    // A record has four bytes, and its file hundreds.
    // Until its flush it counts with its batch, as in Kafka, so the limit is set afterwards.
    const first = await startEngine(store)
    for (const timestamp of [1, 2, 3, 4, 5]) await produceAndFlush(first.partition(TOPIC, 0)!, [timestamp])
    await first.close(1000)
    const engine = await startEngine(store, { retention: { ms: -1, bytes: 10 } })
    const log = engine.partition(TOPIC, 0)!
    await eventually('two files go', () => log.logStartOffset === 2)
    await eventually('their rows go', async () => (await rowsOf(engine, store)).join() === '2,3,4')
    await engine.close(1000)
  })

  test('a file that somebody rewrote without statistics stops neither retention nor deletion', async () => {
    const store = newStore()
    const first = await startEngine(store)
    const log = first.partition(TOPIC, 0)!
    await produceInThePast(log, [1000])
    await produceInThePast(log, [2000, 3000])
    await produceAndFlush(log, [Date.now()])
    const { snapshot } = first.shard(TOPIC)!.table
    const merged = snapshot.files(0).slice(0, 2)
    const files = await Promise.all(merged.map(async ({ path }) => (await store.get(`${location}/${path}`))!))
    const rewritten = joinBody((await parquet.mergeByOffset({ files, compression: 'none' })).parquet!)
    const path = 'partition=0/part-00000.parquet'
    await store.put(`${location}/${path}`, [rewritten])
    const partitionValues = { partition: '0' }
    const commit = encodeCommit({
      commitInfo: { operation: 'OPTIMIZE', engineInfo: 'somebody/1' },
      adds: [{ path, partitionValues, size: rewritten.length, modificationTime: Date.now(), dataChange: false }],
      removes: merged.map(file => ({ path: file.path, partitionValues, dataChange: false, deletionTimestamp: Date.now() })),
    })
    assert.equal((await store.putIfAbsent(deltaCommitKey(location, snapshot.version + 1), [commit])).kind, 'created')
    await first.close(1000)
    const second = await startEngine(store, { retention: { ms: 60_000, bytes: -1 } })
    await eventually('old records are deleted', () => second.partition(TOPIC, 0)!.logStartOffset === 3)
    await eventually('their rows go', async () => (await rowsOf(second, store)).join() === '3')
    await second.close(1000)
  })

  test('records with old timestamps stay for retention.ms after their arrival, also once their file is rewritten', async () => {
    const store = newStore()
    const engine = await startEngine(store, { retention: { ms: 60_000, bytes: -1 } })
    const log = engine.partition(TOPIC, 0)!
    try {
      pastMs = Date.now() - 70_000
      await produceAndFlush(log, [1000, 2000, 3000])
      pastMs += 50_000
      await engine.deleteRecords(TOPIC, 0, 1)
      await eventually('the rewrite', async () => (await rowsOf(engine, store)).join() === '1,2')
      await new Promise(resolve => setTimeout(resolve, 60))
      assert.equal(log.logStartOffset, 1)
    } finally {
      pastMs = null
    }
    await eventually('the records expire', () => log.logStartOffset === 3)
    await engine.close(1000)
  })

  test('rows stay in the table for bayou.table.retention.ms though consumers no longer see them, also after a restart', async () => {
    const store = newStore()
    const hour = 3_600_000
    const settings = { retention: { ms: 60_000, bytes: -1 }, tableRetentionMs: 10 * hour }
    const first = await startEngine(store, settings)
    const log = first.partition(TOPIC, 0)!
    const nowMs = Date.now()
    await produceInThePast(log, [nowMs - 20 * hour])
    await produceInThePast(log, [nowMs - 2 * hour, nowMs - 2 * hour])
    await produceAndFlush(log, [nowMs])
    await eventually('old records are deleted', () => log.logStartOffset === 3)
    await eventually('the oldest row leaves the table', async () => !(await rowsOf(first, store)).includes(0))
    assert.deepEqual(await rowsOf(first, store), [1, 2, 3])
    await first.close(1000)
    const second = await startEngine(store, settings)
    const again = second.partition(TOPIC, 0)!
    assert.equal(again.logStartOffset, 3)
    const read = { fromOffset: 2, maxBytes: 1000, atLeastOne: true, isolation: 'readUncommitted' } as const
    assert.deepEqual(await again.read(read), { kind: 'outOfRange' })
    await produceAndFlush(again, [nowMs])
    await new Promise(resolve => setTimeout(resolve, 60))
    assert.deepEqual(await rowsOf(second, store), [1, 2, 3, 4])
    await second.close(1000)
    const third = await startEngine(store, { retention: { ms: 60_000, bytes: -1 } })
    await eventually('without it they leave', async () => {
      const { table } = third.shard(TOPIC)!
      return table.isLoaded && (await rowsOf(third, store)).join() === '3,4'
    })
    await third.close(1000)
  })
})

describe('retainedFrom', () => {
  const file = (first: number, last: number, more: Partial<TableFile> = {}): TableFile => ({
    key: `f${first}`,
    path: `f${first}`,
    partition: 0,
    partitionValues: { partition: '0' },
    isShared: false,
    objectBytes: 0,
    bytes: 100,
    modifiedMs: 0,
    records: last - first + 1,
    nullOffsets: 0,
    nullValues: 0,
    minTimestampMs: first,
    maxTimestampMs: last,
    range: { kind: 'known', first, last },
    first,
    last,
    isMisstated: false,
    deletionVector: null,
    addedAt: 0,
    ...more,
  })
  const start = (files: readonly TableFile[], limits: Partial<RetentionLimits>, more: object = {}): number | null =>
    retainedFrom(
      { files, logStartOffset: 0, flushedOffset: 1000, unflushedBytes: 0, ...more },
      { expiredBeforeMs: null, bytesMax: null, ...limits },
    )

  test('files of others that overlap cut nothing off from those that stay', () => {
    assert.equal(start([file(0, 9), file(10, 30, { maxTimestampMs: 1 }), file(20, 40)], { expiredBeforeMs: 35 }), 20)
  })

  test('a file that cannot be read keeps nothing', () => {
    assert.equal(start([file(0, 9), file(-1, -1, { range: { kind: 'unknown' } })], { expiredBeforeMs: 100 }), 10)
  })

  test('everything may go, up to what is flushed', () => {
    assert.equal(start([file(0, 9), file(10, 19)], { expiredBeforeMs: 100 }), 20)
    assert.equal(start([file(0, 9), file(10, 19)], { expiredBeforeMs: 100 }, { flushedOffset: 15 }), 15)
  })

  test('unflushed bytes count, files below the log start do not', () => {
    const files = [file(0, 9), file(10, 19), file(20, 29)]
    assert.equal(start(files, { bytesMax: 300 }), null)
    assert.equal(start(files, { bytesMax: 200 }), 10)
    assert.equal(start(files, { bytesMax: 300 }, { unflushedBytes: 100 }), 10)
    assert.equal(start(files, { bytesMax: 200 }, { logStartOffset: 10 }), null)
  })

  test('records without timestamps are as old as their file', () => {
    assert.equal(start([file(0, 9, { maxTimestampMs: -1, modifiedMs: 50 })], { expiredBeforeMs: 40 }), null)
    assert.equal(start([file(0, 9, { maxTimestampMs: -1, modifiedMs: 50 })], { expiredBeforeMs: 60 }), 10)
  })
})
