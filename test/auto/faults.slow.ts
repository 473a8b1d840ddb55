/**
 * Seeded changes of schemas and formats while the store fails, brokers die or stand still, and rows are merged, compacted and deleted.
 * FUZZ_SEED and FUZZ_RUNS choose other runs.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeBatch } from '../../protocol/records/encoder.ts'
import { recordsOf } from '../../protocol/records/record.ts'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import { loadTable } from '../../storage/delta/load.ts'
import { typingProgress } from '../../storage/delta/typing-progress.ts'
import { StorageEngine } from '../../storage/engine/engine.ts'
import { FaultyStore } from '../support/faulty-store.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import { InlineParquet } from '../../storage/parquet/inline-parquet.ts'
import { avroOf, framed } from '../schemas/columns/support.ts'
import { avroSubmission, inlineRegistry, record } from '../schemas/support.ts'
import { SimEnv, SimProcess } from '../simulation/sim-env.ts'
import { location } from '../storage/delta/support.ts'
import { TestBroker, connectShards, engineOptions } from '../storage/engine/support.ts'
import { append } from '../storage/partition/support.ts'
import { JsonTable } from '../storage/values/support.ts'
import { assertVersions, auto as usual, runSchemaJobsInline } from './scene.ts'

const [firstSeed, runs] = [Number(process.env['FUZZ_SEED'] ?? 1), Number(process.env['FUZZ_RUNS'] ?? 2)]
const auto = { ...usual, hasNewLayout: true }
const PARTITIONS = 4
const parquet = new InlineParquet()

interface Node {
  readonly process: SimProcess
  readonly store: FaultyStore
  broker?: TestBroker
}

class Run {
  readonly env: SimEnv
  readonly store: MemoryStore
  readonly registry: ReturnType<typeof inlineRegistry>
  readonly nodes = new Map<number, Node>()
  readonly isSplit: boolean
  readonly isCompacted: boolean
  /** Each has other values, so a value names its record. */
  readonly sent = new Map<string, { readonly n: number; readonly version: number }>()
  readonly acked: { readonly partition: number; readonly offset: number; readonly key: string; readonly hex: string }[] = []
  readonly starts = Array<number>(PARTITIONS).fill(0)
  readonly writers: ((n: number) => Buffer)[] = []
  readonly names: string[] = []
  defaults = 0
  id = ''
  isCalm = true

  constructor(seed: number) {
    const env = (this.env = new SimEnv(seed))
    this.store = new MemoryStore({ clock: env.clock })
    this.registry = inlineRegistry(new MemoryStore(), env)
    this.isSplit = env.oneIn(2)
    this.isCompacted = env.oneIn(3)
  }

  get rules() {
    const faults = { failBefore: 0.03, loseReply: 0.03, landLate: 0.03 }
    return [{ prefix: location, delayMs: [1, 120], ...(!this.isCalm && faults) } as const]
  }

  get brokers(): TestBroker[] {
    return [...this.nodes.values()].flatMap(({ process, broker }) => (process.alive && !process.paused && broker) || [])
  }

  async start(nodeId: number): Promise<void> {
    const process = new SimProcess(this.env)
    const node: Node = { process, store: new FaultyStore(this.store, this.env, this.rules) }
    this.nodes.set(nodeId, node)
    const compaction = { minDirtyRatio: 0.1, deleteRetentionMs: 1e9, minLagMs: 0, maxLagMs: 5000 }
    node.broker = await TestBroker.start(process, process.store(node.store), {
      options: { nodeId, journalPollMs: 500, maintenance: { ...engineOptions.maintenance, mergesFiles: true } },
      pollIntervalMs: 1000,
      ...(this.isCompacted && { compaction }),
      start: deps => {
        const configOf: typeof deps.configOf = topic => ({ ...deps.configOf(topic), ...JSON.parse(topic.configs['settings'] ?? '{}') })
        return StorageEngine.start({ ...deps, schemas: this.registry, configOf }, { host: 'test' })
      },
    })
    connectShards(node.broker, () => this.brokers)
  }

  async configure(values: object | undefined): Promise<void> {
    const configs = { ...(this.isSplit && { 'bayou.shard.partitions': '2' }), settings: JSON.stringify({ values }) }
    await this.brokers[0]!.journal.append(() => [{ type: 'topic-configs-set', id: this.id, configs }])
    for (const { engine } of this.brokers) engine.syncTopics()
  }

  /** Registers a version that renames a field, which is a swap, or adds one with a default, which is none. */
  async evolve(): Promise<void> {
    if (this.names.length === 0 || this.env.oneIn(2)) this.names.unshift(`n${this.names.length}`)
    else this.defaults++
    const [name, ...aliases] = this.names
    const more = Array.from({ length: this.defaults }, (_, i) => ({ name: `d${i}`, type: 'long', default: -1 }))
    const text = record('Order', { name, aliases, type: 'long' }, ...more)
    const { schema } = await this.registry.register('orders-value', avroSubmission(text))
    this.writers.push(n => framed(schema.id, avroOf(text, { [name!]: n })))
  }

  send(version = this.env.below(this.writers.length)): void {
    const partition = this.env.below(PARTITIONS)
    const log = this.brokers.map(({ engine }) => engine.partition(this.id, partition)).find(one => one !== null)
    if (log === undefined) return
    const [n, key] = [this.sent.size, `k${this.env.below(8)}`]
    const value = this.writers[version]!(n)
    const hex = value.toString('hex')
    this.sent.set(hex, { n, version })
    const outcome = append(
      log,
      encodeBatch({ baseOffset: 0, records: [{ timestamp: this.env.clock.now(), key: Buffer.from(key), value }] }),
    )
    if (outcome.kind !== 'appended') return
    const offset = outcome.lastOffset
    log.whenDurable(offset, result => void (result === 'durable' && this.acked.push({ partition, offset, key, hex })))
  }

  async step(): Promise<void> {
    const { env } = this
    for (let i = env.below(4); i > 0; i--) this.send()
    if (env.oneIn(12)) {
      await this.evolve()
      this.send(this.writers.length - 1)
    }
    if (env.oneIn(40)) await this.configure([auto, auto, undefined, { ...auto, format: 'schema' }][env.below(4)])
    if (env.oneIn(30) && this.acked.length > 0) {
      const { partition, offset } = this.acked[env.below(this.acked.length) >> 1]!
      this.starts[partition] = Math.max(this.starts[partition]!, offset)
      for (const { engine } of this.brokers) void engine.deleteRecords(this.id, partition, offset).catch(() => undefined)
    }
    if (env.oneIn(15)) {
      // The predecessor may wake up, and does not know at first that it has been replaced.
      const nodeId = 1 + env.below(this.nodes.size)
      const { process } = this.nodes.get(nodeId)!
      process.pause()
      if (env.oneIn(2)) env.clock.schedule(env.below(6000), () => process.resume())
      await this.start(nodeId)
    }
    await env.clock.sleep(env.below(600))
  }

  calm(isCalm: boolean): void {
    this.isCalm = isCalm
    for (const { store } of this.nodes.values()) store.rules = this.rules
  }

  async play(): Promise<void> {
    await this.start(1)
    if (this.isSplit) await this.start(2)
    const [first] = this.brokers
    this.id = await (this.isSplit ? first!.createSplitTopic('orders', PARTITIONS, 2) : first!.createTopic('orders', PARTITIONS))
    await this.evolve()
    await this.configure(this.env.oneIn(3) ? undefined : auto)
    await this.env.clock.sleep(3000)
    this.calm(false)
    for (let i = 0; i < 80; i++) await this.step()
    this.calm(true)
    await this.configure(auto)
    await this.env.clock.sleep(6 * 60_000)
    await this.check()
    for (const { process } of this.nodes.values()) process.kill()
  }

  async check(): Promise<void> {
    const { snapshot } = await loadTable(this.store, this.env.clock, location, new InlineCheckpointEngine())
    const files = [...snapshot.allFiles()]
    await assertVersions(this.store, snapshot.version)
    assert.deepEqual(typingProgress({ metadata: snapshot.metadata, files }, auto), { stale: [], changing: [], files: 0, rows: 0, bytes: 0 })
    const got = new Map<string, string>()
    const table = new JsonTable()
    for (const file of files) {
      const bytes = (await this.store.get(`${location}/${file.key}`))!
      table.files.push(bytes)
      table.rows += file.records!
      for (const { partition } of snapshot.fileSlices(file)) {
        const { batches } = await parquet.decode({ file: [bytes], fromOffset: 0, maxBytes: 1e8, partitionColumn: partition })
        for (const { offset, value } of batches.flatMap(batch => recordsOf(batch)))
          got.set(`${partition}/${offset}`, Buffer.from(value!).toString('hex'))
      }
    }
    assert.equal(got.size, table.rows, 'no row is there twice')
    const isGone = (one: Run['acked'][number]): boolean =>
      one.offset < this.starts[one.partition]! ||
      (this.isCompacted && !got.has(`${one.partition}/${one.offset}`) && this.#hasSuccessor(one, got))
    for (const one of this.acked) if (!isGone(one)) assert.equal(got.get(`${one.partition}/${one.offset}`), one.hex)
    const { 'valueSchema.id': _id, 'valueSchema.name': _name, ...columns } = table.columns()
    const defaults = Array.from({ length: this.defaults }, (_, i) => [`d${i}`, Array(table.rows).fill(-1n)])
    const wanted = { [this.names[0]!]: Array.from(got.values(), hex => BigInt(this.sent.get(hex)!.n)), ...Object.fromEntries(defaults) }
    assert.deepEqual(columns, wanted)
    assert.deepEqual(await this.store.list(`${location}/_bayou_staged/`), [])
  }

  #hasSuccessor({ partition, offset }: Run['acked'][number], got: ReadonlyMap<string, string>): boolean {
    return got.keys().some(place => place.startsWith(`${partition}/`) && Number(place.split('/')[1]) > offset)
  }
}

for (let seed = firstSeed; seed < firstSeed + runs; seed++) {
  test(`seed ${seed}`, () => {
    runSchemaJobsInline()
    const run = new Run(seed)
    return run.env.run(run.play())
  })
}
