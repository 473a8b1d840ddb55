/** A broker in virtual time whose topics get their configs one by one, and another program that changes their tables. */
import { encodeBatch } from '../../../protocol/records/encoder.ts'
import { recordsOf } from '../../../protocol/records/record.ts'
import { encodeCommit } from '../../../storage/delta/actions.ts'
import { addOf } from '../../../storage/delta/lost-log.ts'
import { StorageEngine } from '../../../storage/engine/engine.ts'
import { visibleRows } from '../../../storage/erasure/rows.ts'
import { removalOf } from '../../../storage/maintenance/rewriting.ts'
import { FaultyStore } from '../../support/faulty-store.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { deltaCommitKey } from '../../../storage/paths.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { deletionVectorFile, deletionVectorOf } from '../delta/support.ts'
import { TestBroker, engineOptions } from '../engine/support.ts'

const never = Number.MAX_SAFE_INTEGER
/** The configs of a topic in which every record but the newest may be compacted. */
export const compacted = {
  compaction: { minDirtyRatio: 0, deleteRetentionMs: never, minLagMs: 0, maxLagMs: never },
  segment: { bytes: 1, ms: 1 },
}

export class World {
  env = new SimEnv(1)
  objects = new MemoryStore({ clock: this.env.clock })
  /** The store as the broker sees it. */
  store = new FaultyStore(this.objects, this.env)
  parquet = new InlineParquet()
  gate = (_operation, _key) => undefined
  broker

  static run(story, { maintenance = {}, takesAppendedRows = true, ...options } = {}) {
    const world = new World()
    const run = async () => {
      world.broker = await TestBroker.start(world.env, world.store, {
        options: {
          cacheBytes: 0,
          cleanerBackoffMs: 1000,
          lane: { ...engineOptions.lane, segmentBytesMax: 1 << 20, bufferBytesMax: 1 << 24 },
          maintenance: { ...engineOptions.maintenance, keyBytesMax: 1 << 20, ...maintenance },
          ...options,
        },
        parquet: world.parquet,
        pollIntervalMs: takesAppendedRows ? 1000 : undefined,
        gate: (operation, key) => world.gate(operation, key),
        start: deps => {
          const configOf = topic => ({ ...deps.configOf(topic), ...JSON.parse(topic.configs.settings ?? '{}') })
          return StorageEngine.start({ ...deps, configOf }, { host: 'test' })
        },
      })
      await story(world)
    }
    return world.env.run(run())
  }

  async topic(name, partitions = 1) {
    return new Topic(this, await this.broker.createTopic(name, partitions), partitions)
  }

  /** Returns the virtual milliseconds until the condition holds. */
  async until(condition) {
    const startMs = this.env.nowMs
    while (!(await condition())) {
      if (this.env.nowMs - startMs > 3_600_000) throw new Error(`never true: ${condition}; warnings: ${this.broker.warnings}`)
      await this.env.clock.sleep(Math.max(50, (this.env.nowMs - startMs) / 20))
    }
    return this.env.nowMs - startMs
  }
}

class Topic {
  /** Whether the broker reads a commit of the other program at once. */
  noticesCommits = true

  constructor(world, id, partitions) {
    this.world = world
    this.id = id
    this.partitions = Array.from({ length: partitions }, (_, partition) => partition)
  }

  get led() {
    return this.world.broker.engine.shard(this.id)
  }

  get snapshot() {
    return this.led.table.snapshot
  }

  get files() {
    return [...this.snapshot.allFiles()]
  }

  /** By the statistics of the log. */
  rows(partition) {
    return (partition === undefined ? this.files : this.snapshot.files(partition)).reduce((sum, { records }) => sum + records, 0)
  }

  async configure(settings) {
    const { journal, engine } = this.world.broker
    await journal.append(() => [{ type: 'topic-configs-set', id: this.id, configs: { settings: JSON.stringify(settings) } }])
    engine.syncTopics()
  }

  /** One flush with the same records in each partition. A record is `key`, `key=value`, or `key!` for a tombstone. */
  async flush(...texts) {
    const { broker, env } = this.world
    const records = texts.map(text => {
      const [key, value = key] = text.replace('!', '').split('=')
      return { timestamp: Math.floor(env.clock.now()), key: Buffer.from(key), value: text.endsWith('!') ? null : Buffer.from(value) }
    })
    const logs = this.partitions.map(partition => broker.log(this.id, partition))
    for (const log of logs) log.append(encodeBatch({ baseOffset: 0, records }), { origin: 'client' })
    await this.world.until(() => logs.every(log => log.flushedOffset === log.logEndOffset))
  }

  deleteRecords(partition, below) {
    return this.world.broker.engine.deleteRecords(this.id, partition, below)
  }

  /** What a query of the table finds in a partition, as `key@offset` by offset. */
  async query(partition = 0) {
    const { objects, parquet } = this.world
    const rows = []
    for (const slice of this.snapshot.files(partition)) {
      const file = await visibleRows(objects, this.led.table.location, this.snapshot.file(slice.path))
      const partitionColumn = this.snapshot.layout.partitionColumn(partition)
      const { batches } = await parquet.decode({ file, partitionColumn, fromOffset: 0, maxBytes: 1 << 30 })
      rows.push(...batches.flatMap(batch => recordsOf(batch)))
    }
    return rows
      .toSorted((a, b) => a.offset - b.offset)
      .map(({ key, offset }) => `${Buffer.from(key).toString()}@${offset}`)
      .join(' ')
  }

  /** A commit of another program. */
  async foreign(commit, operation) {
    const { table } = this.led
    await table.poll()
    const key = deltaCommitKey(table.location, table.snapshot.version + 1)
    await this.world.objects.put(key, [encodeCommit({ commitInfo: { operation }, adds: [], removes: [], txns: [], ...commit })])
    if (this.noticesCommits) await table.poll()
  }

  setProperty(name, value) {
    const { metadata } = this.snapshot
    return this.foreign({ metadata: { ...metadata, configuration: { ...metadata.configuration, [name]: value } } }, 'SET TBLPROPERTIES')
  }

  /** Deletes rows of a file by their places in it, with a deletion vector. */
  async hideRows(file, rows) {
    const vector = deletionVectorOf(rows)
    const folder = `v${this.snapshot.version}`
    const key = `${this.led.table.location}/${folder}/deletion_vector_00000000-0000-0000-0000-000000000000.bin`
    await this.world.objects.put(key, [deletionVectorFile(vector)])
    const pathOrInlineDv = folder + '0'.repeat(20)
    const deletionVector = { storageType: 'u', pathOrInlineDv, offset: 1, sizeInBytes: vector.length, cardinality: rows.length }
    const add = { ...addOf(file, this.snapshot.fileSlices(file)), dataChange: true, deletionVector }
    await this.foreign({ adds: [add], removes: [removalOf(file, true, 1)] }, 'DELETE')
  }

  /** Joins shared files. Like delta-rs, it does not check whether they are still in the table. */
  async optimize(files = this.files) {
    const { objects, parquet, env } = this.world
    const { location } = this.led.table
    const inputs = await Promise.all(files.map(({ key }) => objects.get(`${location}/${key}`)))
    const [merged] = await parquet.mergeShared({ files: inputs, blockPartitions: Infinity, compression: 'none' })
    const bytes = joinBody(merged.parquet)
    const path = `part-${env.uuid()}.parquet`
    await objects.put(`${location}/${path}`, [bytes])
    const stats = JSON.stringify({ numRecords: merged.rows })
    const add = { path, partitionValues: {}, size: bytes.length, modificationTime: Math.floor(env.clock.now()), dataChange: false, stats }
    await this.foreign({ adds: [add], removes: files.map(file => removalOf(file, false, 1)) }, 'OPTIMIZE')
  }
}
