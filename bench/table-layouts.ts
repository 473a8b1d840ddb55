/**
 * Compares tables that are partitioned by `partition` with tables whose partitions share data files (ADR 10), in one run:
 * `node bench/table-layouts.ts`. Measures requests and time of a flush, a cold read of one partition, and, if BAYOU_PYTHON is set
 * (test/support/delta-python.sh), filters of DuckDB, delta-rs and Spark (which needs Java and Maven) and an OPTIMIZE of delta-rs. The store
 * answers writes after 20 ms, as S3 does.
 */
import { join } from 'node:path'
import { encodeBatch } from '../protocol/records/encoder.ts'
import { iterateBatches, lastOffset } from '../protocol/records/batch.ts'
import { InlineCheckpointEngine } from '../test/support/inline-checkpoint-engine.ts'
import type { EngineDependencies } from '../storage/engine/engine-dependencies.ts'
import { StorageEngine } from '../storage/engine/engine.ts'
import { Journal } from '../storage/journal/journal.ts'
import { openDirectoryStore } from '../storage/objects/directory-store.ts'
import { MeteredStore } from '../storage/objects/metered-store.ts'
import type { ObjectStore } from '../storage/objects/object-store.ts'
import { ParquetWorkers } from '../storage/parquet/threads/parquet-workers.ts'
import { inlineRecordJobs } from '../storage/partition/record-jobs.ts'
import { TableReads } from '../storage/partition/table-reads.ts'
import { realEnv } from '../src/runtime/real-env.ts'
import { Programs } from '../test/living/programs.ts'
import { DeltaReader, engines, noDeltaReaders } from '../test/support/delta-reader.ts'
import { logConfig } from '../test/support/log-config.ts'
import { scratchFolder } from './scratch.ts'

const WRITE_MS = 20
const ROUNDS = 5
const VALUE = Buffer.alloc(100, 'x')
const LAYOUTS = ['partitioned', 'shared'] as const
type Layout = (typeof LAYOUTS)[number]

const parquet = new ParquetWorkers({ threads: 2 })
const figures: Record<string, Record<Layout, number>> = {}

function note(what: string, layout: Layout, value: number): void {
  figures[what] ??= { partitioned: Number.NaN, shared: Number.NaN }
  figures[what][layout] = value
}

const median = (values: readonly number[]): number => values.toSorted((a, b) => a - b)[values.length >> 1]!

/** Calls `done` and returns how long it took, milliseconds. */
async function timed(task: () => Promise<unknown>): Promise<number> {
  const startedMs = performance.now()
  await task()
  return performance.now() - startedMs
}

/** Writes take as long as those of an object store. */
function slowed(store: ObjectStore): ObjectStore {
  const slow =
    <A extends unknown[], R>(write: (...args: A) => Promise<R>) =>
    async (...args: A): Promise<R> => {
      await realEnv.clock.sleep(WRITE_MS)
      return await write(...args)
    }
  return new Proxy(store, {
    get(target, name) {
      const member: unknown = Reflect.get(target, name)
      if (typeof member !== 'function') return member
      const bound = member.bind(target) as (...args: unknown[]) => Promise<unknown>
      return name === 'put' || name === 'putIfAbsent' ? slow(bound) : bound
    },
  })
}

/** A broker's storage whose new tables have one of the layouts. */
class Side {
  readonly layout: Layout
  readonly engine: StorageEngine
  readonly #journal: Journal
  readonly #meter: Meter

  private constructor(layout: Layout, engine: StorageEngine, journal: Journal, meter: Meter) {
    this.layout = layout
    this.engine = engine
    this.#journal = journal
    this.#meter = meter
  }

  static async start(layout: Layout, folder: string): Promise<Side> {
    const meter: Meter = { puts: 0, flushMs: 0 }
    const store = new MeteredStore(slowed(await openDirectoryStore(join(folder, layout), realEnv)), realEnv.clock, ({ operation }) => {
      if (operation === 'put' || operation === 'putIfAbsent') meter.puts++
    })
    const journal = await Journal.open(store, realEnv)
    const nothing = (): void => undefined
    const dependencies: EngineDependencies = {
      env: realEnv,
      store,
      journal,
      workers: parquet,
      checkpoints: new InlineCheckpointEngine(),
      recordJobs: inlineRecordJobs,
      coldReads: tableOf => new TableReads({ store, parquet, tableOf, options: { cacheBytes: 0, compressionOf: () => 'none' } }),
      configOf: () => ({ ...logConfig, flushIntervalMs: 300, flushBytes: 1e9 }),
      options: {
        nodeId: 0,
        lane: { lingerMs: 0, inflightMax: 2, segmentBytesMax: 1 << 26, bufferBytesMax: 1 << 28 },
        checkpointIntervalMs: 1e9,
        journalPollMs: 1e9,
        cacheBytes: 0,
        producerExpirationMs: 1e9,
        sharesFiles: layout === 'shared',
        flush: { parquetCompression: 'zstd', topicsAtOnce: 2, retryMs: 10 },
        maintenance: { mergesFiles: false, parquetCompression: 'zstd', logRetentionMs: 1e9, deletedFileRetentionMs: 1e9 },
      },
      observer: {
        lane: { segmentWritten: nothing, segmentRetried: nothing },
        flush: { flushed: (_, { millis }) => (meter.flushMs = millis), trouble: console.error, quarantined: nothing },
        maintenance: { done: nothing, failed: console.error, warn: nothing },
        info: nothing,
        warn: console.error,
      },
      onFenced: reason => console.error(reason),
    }
    return new Side(layout, await StorageEngine.start(dependencies, {}), journal, meter)
  }

  async create(name: string, partitions: number): Promise<string> {
    const id = realEnv.uuid()
    const topic = { id, name, partitions, replicationFactor: 1, configs: {}, location: `topics/${name}`, createdMs: 0, internal: false }
    await this.#journal.append(() => [{ type: 'topic-created', topic }])
    this.engine.syncTopics()
    await this.engine.tableCreated(id, 60_000)
    return id
  }

  /** Appends records to each partition and flushes them. Returns the number of PUTs and the time of the flush. */
  async flush(topic: string, partitions: number, records: number): Promise<{ puts: number; ms: number }> {
    const rows = Array.from({ length: records }, (_, i) => ({ timestamp: Date.now(), key: Buffer.from(`key ${i % 1000}`), value: VALUE }))
    const durable: Promise<unknown>[] = []
    for (let partition = 0; partition < partitions; partition++) {
      const log = this.engine.partition(topic, partition)!
      const outcome = log.append(encodeBatch({ baseOffset: 0, records: rows }), { origin: 'client' })
      if (outcome.kind !== 'appended') throw new Error(outcome.kind)
      durable.push(new Promise(resolve => log.whenDurable(outcome.lastOffset, resolve)))
    }
    await Promise.all(durable)
    const before = this.#meter.puts
    const { logs } = this.engine.shard(topic)!
    while (logs.some(log => log.flushedOffset < log.highWatermark)) await realEnv.clock.sleep(10)
    return { puts: this.#meter.puts - before, ms: this.#meter.flushMs }
  }

  /** Reads a partition from its first record to its last. */
  async read(topic: string, partition: number): Promise<void> {
    const log = this.engine.partition(topic, partition)!
    for (let next = 0; next < log.highWatermark;) {
      const outcome = await log.read({ fromOffset: next, maxBytes: 1 << 20, atLeastOne: true, isolation: 'readUncommitted' })
      if (outcome.kind !== 'records') throw new Error(outcome.kind)
      for (const chunk of outcome.chunks) for (const { start } of iterateBatches(chunk)) next = lastOffset(chunk.subarray(start), 0) + 1
    }
  }
}

interface Meter {
  puts: number
  flushMs: number
}

/** The layouts take turns, so that both have the same share of a busy machine. */
async function measure(sides: readonly Side[]): Promise<void> {
  for (const partitions of [1, 16, 1000]) {
    const topics = new Map<Side, string>()
    for (const side of sides) topics.set(side, await side.create(`flush-${partitions}`, partitions))
    const flushes = new Map<Side, { puts: number; ms: number }[]>(sides.map(side => [side, []]))
    const rounds = partitions === 1000 ? 3 : 3 * ROUNDS
    for (let round = 0; round <= rounds; round++)
      for (const side of sides) flushes.get(side)!.push(await side.flush(topics.get(side)!, partitions, 10))
    for (const [{ layout }, all] of flushes) {
      const counted = all.slice(1)
      note(`PUTs of a flush, ${partitions} partitions`, layout, median(counted.map(({ puts }) => puts)))
      note(`ms of a flush, ${partitions} partitions`, layout, median(counted.map(({ ms }) => ms)))
    }
  }
  const topics = new Map<Side, string>()
  for (const side of sides) topics.set(side, await side.create('read', 16))
  for (let round = 0; round < 20; round++) for (const side of sides) await side.flush(topics.get(side)!, 16, 5000)
  const reads = new Map<Side, number[]>(sides.map(side => [side, []]))
  for (let round = 0; round < ROUNDS; round++)
    for (const side of sides) reads.get(side)!.push(await timed(() => side.read(topics.get(side)!, 7)))
  for (const [{ layout }, times] of reads) note('ms of a cold read, 1 of 16 partitions', layout, median(times))
}

async function query(folder: string): Promise<void> {
  const reader = new DeltaReader()
  const tables = { partitioned: join(folder, 'partitioned/topics/read'), shared: join(folder, 'shared/topics/read') }
  const programs = new Programs(folder)
  const count = (engine: string, table: string): Promise<unknown> =>
    engine === 'spark'
      ? programs.sql(`SELECT count(*) FROM delta.\`${table}\` WHERE partition = 7`)
      : reader.ask({ op: 'count', engine, table, where: 'partition = 7' })
  const filters = async (when: string): Promise<void> => {
    for (const engine of [...engines, 'spark']) {
      const times: Record<Layout, number[]> = { partitioned: [], shared: [] }
      for (let round = 0; round <= ROUNDS; round++)
        for (const layout of LAYOUTS) times[layout].push(await timed(() => count(engine, tables[layout])))
      for (const layout of LAYOUTS) note(`ms of a filter on partition, ${engine}, ${when}`, layout, median(times[layout].slice(1)))
    }
  }
  await filters('as flushed')
  for (const layout of LAYOUTS)
    note('ms of OPTIMIZE, delta-rs', layout, await timed(() => reader.ask({ op: 'optimize', table: tables[layout] })))
  await filters('after OPTIMIZE')
  await reader.close()
}

const scratch = await scratchFolder('layouts')
try {
  const sides: Side[] = []
  for (const layout of LAYOUTS) sides.push(await Side.start(layout, scratch.path))
  await measure(sides)
  for (const { engine } of sides) await engine.close(10_000)
  if (noDeltaReaders === false) await query(scratch.path)
  for (const [what, { partitioned, shared }] of Object.entries(figures)) {
    console.log(`${what}: ${partitioned.toFixed(0)} partitioned, ${shared.toFixed(0)} shared, ratio ${(shared / partitioned).toFixed(2)}`)
  }
} finally {
  await parquet.close()
  await scratch.remove()
}
// Spark ends with this process.
process.exit(0)
