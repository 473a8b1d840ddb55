/** A topic with the format `auto` in simulated time, whose table is checked at every version. */
import assert from 'node:assert/strict'
import { mock } from 'node:test'
import { encodeBatch } from '../../protocol/records/encoder.ts'
import type { RecordToEncode } from '../../protocol/records/encoder.ts'
import { recordsOf } from '../../protocol/records/record.ts'
import type { AddFile } from '../../storage/delta/actions.ts'
import { readCommit } from '../../storage/delta/load.ts'
import { typingProgress } from '../../storage/delta/typing-progress.ts'
import { valueFieldsOf } from '../../storage/delta/value-columns.ts'
import { StorageEngine } from '../../storage/engine/engine.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import { footerOf, topicFooter } from '../../storage/parquet/format/footer.ts'
import { typedSchemaOf } from '../../storage/parquet/format/typed-schema.ts'
import { InlineParquet } from '../../storage/parquet/inline-parquet.ts'
import type { ValuesConfig } from '../../storage/partition/types.ts'
import { ThreadedSchemaJobs } from '../../storage/schemas/schema-jobs.ts'
import type { ValueField } from '../../storage/values/value-fields.ts'
import { avroOf, framed } from '../schemas/columns/support.ts'
import { inlineRegistry } from '../schemas/support.ts'
import { SimEnv } from '../simulation/sim-env.ts'
import { location } from '../storage/delta/support.ts'
import { TestBroker, engineOptions } from '../storage/engine/support.ts'
import type { Gate } from '../storage/engine/support.ts'
import { append } from '../storage/partition/support.ts'
import { JsonTable } from '../storage/values/support.ts'

const { jobs } = inlineRegistry(new MemoryStore(), new SimEnv(1))

/** A simulation must not wait for threads. This holds until the end of the test file. */
export function runSchemaJobsInline(): void {
  mock.method(ThreadedSchemaJobs.prototype, 'run', jobs.run.bind(jobs))
}

export const auto: ValuesConfig = { format: 'auto', columnsMax: 200 }

interface Settings {
  readonly values?: ValuesConfig | undefined
  readonly backfillBytesMax?: number
  readonly maxMessageBytes?: number
}

export class Scene {
  readonly env = new SimEnv(1)
  readonly store = new MemoryStore({ clock: this.env.clock })
  readonly registry = inlineRegistry(new MemoryStore(), this.env)
  readonly parquet = new InlineParquet()
  readonly sent: (Buffer | null)[] = []
  broker!: TestBroker
  id = ''
  #starts = 0
  gate: Gate = () => undefined
  sharesFiles = true
  merges = false
  deletedFileRetentionMs = engineOptions.maintenance.deletedFileRetentionMs

  /** Runs a story with the topic `orders`, and checks the table afterwards. */
  static run(settings: Settings, story: (scene: Scene) => Promise<void>, prepare: (scene: Scene) => void = () => {}): Promise<void> {
    runSchemaJobsInline()
    const scene = new Scene()
    prepare(scene)
    const run = async (): Promise<void> => {
      await scene.start()
      scene.id = await scene.broker.createTopic('orders')
      await scene.configure(settings)
      await story(scene)
      await scene.assertValid()
      await scene.broker.engine.close(1000)
    }
    return scene.env.run(run())
  }

  /** A broker that is still running never gets another answer from the store, as if it had been killed. */
  async start(): Promise<void> {
    const starts = ++this.#starts
    this.broker = await TestBroker.start(this.env, this.store, {
      options: {
        cacheBytes: 0,
        sharesFiles: this.sharesFiles,
        maintenance: { ...engineOptions.maintenance, mergesFiles: this.merges, deletedFileRetentionMs: this.deletedFileRetentionMs },
      },
      parquet: this.parquet,
      pollIntervalMs: 1000,
      gate: (operation, key) => (starts === this.#starts ? this.gate(operation, key) : new Promise(() => {})),
      start: deps => {
        const configOf: typeof deps.configOf = topic => ({ ...deps.configOf(topic), ...JSON.parse(topic.configs['settings'] ?? '{}') })
        return StorageEngine.start({ ...deps, schemas: this.registry, configOf }, { host: 'test' })
      },
    })
  }

  async configure(settings: Settings): Promise<void> {
    await this.broker.journal.append(() => [{ type: 'topic-configs-set', id: this.id, configs: { settings: JSON.stringify(settings) } }])
    this.broker.engine.syncTopics()
    await this.env.clock.sleep(1000)
  }

  get topic() {
    return this.broker.engine.shard(this.id)!
  }

  get snapshot() {
    return this.topic.table.snapshot
  }

  get progress() {
    return typingProgress({ metadata: this.snapshot.metadata, files: [...this.snapshot.allFiles()] }, this.topic.config.values)
  }

  /** The types of the table's leaves by their paths. */
  get types(): Record<string, string> {
    return Object.fromEntries(leavesOf(valueFieldsOf(this.snapshot.metadata)).filter(([path]) => !path.startsWith('valueSchema.')))
  }

  /** Registers a version, and returns a function that encodes values with it. */
  async schema(fields: readonly object[], subject = 'orders-value', isForced = false): Promise<(value: object) => Buffer> {
    const text = JSON.stringify({ type: 'record', name: 'Order', fields })
    const { schema } = await this.registry.register(subject, { type: 'AVRO', text, references: [], isForced })
    return value => framed(schema.id, avroOf(text, value))
  }

  send(...values: readonly (string | Buffer | null)[]): void {
    const records = values.map(value => ({ timestamp: this.env.clock.now(), key: null, value: value === null ? null : Buffer.from(value) }))
    this.sent.push(...records.map(({ value }) => value))
    append(this.broker.log(this.id), encodeBatch({ baseOffset: 0, records }))
  }

  /** As `flush`, with keys or headers. */
  async flushRecords(...records: readonly Partial<RecordToEncode>[]): Promise<void> {
    const all = records.map(record => ({ timestamp: this.env.clock.now(), key: null, value: null, ...record }))
    this.sent.push(...all.map(({ value }) => (value === null ? null : Buffer.from(value))))
    append(this.broker.log(this.id), encodeBatch({ baseOffset: 0, records: all }))
    await this.env.clock.sleep(1000)
  }

  /** Sends records, and waits for their flush and what follows from it. */
  async flush(...values: readonly (string | Buffer | null)[]): Promise<void> {
    this.send(...values)
    await this.env.clock.sleep(1000)
  }

  async files(): Promise<Uint8Array[]> {
    return await Promise.all(this.snapshot.files(0).map(async ({ key }) => (await this.store.get(`${location}/${key}`))!))
  }

  /** The values of a leaf in all rows. */
  async column(path: string): Promise<unknown[] | undefined> {
    const table = new JsonTable()
    table.files = await this.files()
    table.rows = table.files.reduce((sum, file) => sum + footerOf(file).rows, 0)
    return table.columns()[path]
  }

  /** Consumers get what was sent, and at each version all files have the types of the table. */
  async assertValid(): Promise<void> {
    const partition = this.sharesFiles ? { partitionColumn: 0 } : {}
    const { batches } = await this.parquet.decode({ file: await this.files(), fromOffset: 0, maxBytes: 1e9, ...partition })
    const got = batches.flatMap(batch => recordsOf(batch)).map(({ value }) => (value === null ? null : Buffer.from(value)))
    assert.deepEqual(got, this.sent)
    // With a short retention, earlier versions have lost their files.
    if (this.deletedFileRetentionMs === engineOptions.maintenance.deletedFileRetentionMs)
      await assertVersions(this.store, this.snapshot.version)
  }
}

/** At each version up to `last`, all files are in the store and have the types of the table. */
export async function assertVersions(store: MemoryStore, last: number): Promise<void> {
  const live = new Map<string, AddFile>()
  const leaves = new Map<string, (readonly [string, string])[]>()
  let types = new Map<string, string>()
  for (let version = 0; version <= last; version++) {
    const commit = (await readCommit(store, location, version))!
    for (const { path } of commit.removes) live.delete(path)
    for (const add of commit.adds) {
      live.set(add.path, add)
      const footer = footerOf(
        (await store.get(`${location}/${add.path}`)) ?? assert.fail(`a file of version ${version} is gone`),
        topicFooter,
      )
      leaves.set(
        add.path,
        typedSchemaOf(footer).leaves.map(({ path, type }) => [path.join('.'), type] as const),
      )
    }
    if (commit.metadata !== undefined) types = new Map(leavesOf(valueFieldsOf(commit.metadata)))
    for (const path of commit.metadata === undefined ? commit.adds.map(add => add.path) : live.keys())
      for (const [name, type] of leaves.get(path)!) assert.equal(types.get(name), type, `${name} at version ${version}`)
  }
}

function leavesOf(fields: readonly ValueField[], parent = ''): [string, string][] {
  return fields.flatMap(({ name, type }): [string, string][] =>
    typeof type === 'string' ? [[parent + name, type]] : leavesOf(type, `${parent}${name}.`),
  )
}
