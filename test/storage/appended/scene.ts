/** A topic in a simulated world: a broker that can die, consumers that go on with its successor, another writer, and the checker. */
import assert from 'node:assert/strict'
import { attributes, isControl, iterateBatches, producerId } from '../../../protocol/records/batch.ts'
import { recordsOf } from '../../../protocol/records/record.ts'
import { isOwnCommit } from '../../../storage/delta/foreign-files.ts'
import { FaultyStore } from '../../support/faulty-store.ts'
import type { FaultRule } from '../../support/faulty-store.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { rangeReaderOf } from '../../../storage/parquet/byte-source.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { countNewRows, numberRows } from '../../../storage/parquet/foreign/number-rows.ts'
import type { RequestOf } from '../../../storage/parquet/parquet-codec.ts'
import { RowColumns } from '../../../storage/parquet/row-columns.ts'
import type { StoredPartitionLog } from '../../../storage/partition/log.ts'
import type { ReadRequest } from '../../../storage/partition/types.ts'
import { SimEnv, SimProcess } from '../../simulation/sim-env.ts'
import { TestBroker } from '../engine/support.ts'
import type { Gate } from '../engine/support.ts'
import { append, batchOf } from '../partition/support.ts'
import { OtherProgram, location } from './other-program.ts'
import type { Row } from './other-program.ts'

export const PARTITIONS = 2
export const slowStore: FaultRule = { delayMs: [1, 8] }
type Isolation = ReadRequest['isolation']
export type Settings = NonNullable<Parameters<typeof TestBroker.start>[2]> & { readonly hasConsumers?: boolean }

export interface Node {
  readonly broker: TestBroker
  readonly process: SimProcess
  readonly faults: FaultyStore
}

/** Imports nothing on demand, because virtual time would not wait for that. */
class LoadedParquet extends InlineParquet {
  override countNewRows(request: RequestOf<'countNewRows'>): ReturnType<typeof countNewRows> {
    return countNewRows(rangeReaderOf(request.file), request)
  }

  override numberRows(request: RequestOf<'numberRows'>): ReturnType<typeof numberRows> {
    return numberRows(rangeReaderOf(request.file), request, new RowColumns())
  }
}

export class Scene {
  readonly env: SimEnv
  readonly store: MemoryStore
  readonly other: OtherProgram
  /** What the consumers that follow the topic have got. */
  readonly consumed: Row[] = []
  /** The same for consumers with `read_committed`. */
  readonly committed: Row[] = []
  /** Ids that a RESTORE has brought back. Consumers may have passed their offsets while they were gone. */
  readonly restored = new Set<string>()
  readonly partitions: number = PARTITIONS
  /** Time in which everything comes to rest. */
  readonly restMs: number = 3000
  /** The newest process of each broker. */
  readonly nodes: Node[] = []
  /** Called before each request to the store. */
  gate: Gate = () => undefined
  topic = ''
  protected chosen = 0
  readonly #settings: Settings
  readonly #positions = new Map<string, number>()
  /** By partition. */
  readonly #followed: StoredPartitionLog[] = []
  #moves = 0

  constructor(seed: number, settings: Settings) {
    this.env = new SimEnv(seed)
    this.store = new MemoryStore({ clock: this.env.clock })
    this.other = new OtherProgram(this.env, this.store)
    this.#settings = { pollIntervalMs: 200, gate: (...args) => this.gate(...args), parquet: new LoadedParquet(), ...settings }
  }

  static async run<T>(seed: number, settings: Settings, body: (scene: Scene) => Promise<T>): Promise<T> {
    const scene = new Scene(seed, settings)
    return await scene.play(() => body(scene))
  }

  get broker(): TestBroker {
    return this.nodes[this.chosen]!.broker
  }
  get process(): SimProcess {
    return this.nodes[this.chosen]!.process
  }
  get faults(): FaultyStore {
    return this.nodes[this.chosen]!.faults
  }

  /** What the status of the topic shows. */
  get incidents(): string[] {
    const shards = this.nodes.flatMap(({ broker }) => [...broker.engine.shards()].filter(({ topicId }) => topicId === this.topic))
    return shards.flatMap(({ table }) => table.incidents.map(({ text }) => text))
  }

  play<T>(body: () => Promise<T>): Promise<T> {
    return this.env.run(this.start().then(body), 3_600_000)
  }

  /** Changes `broker`, if there are several. */
  choose(): void {}

  disarm(): void {
    for (const { process } of this.nodes) process.disarm()
  }

  /** Replaces the brokers that are dead. */
  async revive(): Promise<void> {
    const { chosen } = this
    while ((this.chosen = this.nodes.findIndex(({ process }) => !process.alive)) >= 0) await this.start()
    this.chosen = chosen
  }

  /** Starts a broker, which takes over from the one before. */
  async start(): Promise<void> {
    await this.startBroker()
    if (this.topic === '') {
      this.topic = await this.broker.createTopic('orders', PARTITIONS)
      await this.broker.engine.tableCreated(this.topic, 1000)
    }
    this.startConsumers()
  }

  /** Starts a broker with another node id, to which the present one moves the topic. If that one is paused, it goes on with the move. */
  async move(): Promise<void> {
    const { broker, process } = this
    this.#moves++
    process.disarm()
    await this.startBroker()
    process.resume()
    await broker.engine.bundles.move([this.topic], this.broker.engine.incarnation)
    await this.broker.journal.poll()
    while (this.broker.engine.shard(this.topic) === null) await this.pass(1)
    await this.broker.endsChecked()
    this.startConsumers()
  }

  protected async startBroker(): Promise<Node> {
    const process = new SimProcess(this.env)
    const faults = new FaultyStore(this.store, this.env, [slowStore])
    const options = { ...this.#settings.options, nodeId: 1 + this.chosen + this.#moves }
    const broker = await TestBroker.start(process, process.store(faults), { ...this.#settings, options })
    await broker.endsChecked()
    return (this.nodes[this.chosen] = { broker, process, faults })
  }

  /** Consumers go on with the present leaders. */
  protected startConsumers(): void {
    for (let partition = 0; partition < this.partitions && this.#settings.hasConsumers !== false; partition++) {
      const log = this.log(partition)
      if (this.#followed[partition] === log) continue
      this.#followed[partition] = log
      void this.#follow(log, 'readUncommitted', this.consumed)
      void this.#follow(log, 'readCommitted', this.committed)
    }
  }

  /** Resolves when the record is durable. */
  async produce(id: string, partition: number): Promise<void> {
    const log = this.log(partition)
    if (log.endCheck !== null) await log.endCheck()
    append(log, batchOf([id]))
    assert.equal(await new Promise(resolve => log.whenDurable(log.logEndOffset - 1, resolve)), 'durable')
  }

  log(partition = 0): StoredPartitionLog {
    return this.broker.log(this.topic, partition)
  }

  pass(ms: number): Promise<void> {
    return this.env.clock.sleep(ms)
  }

  /**
   * Lets everything come to rest, and checks: the table has each expected id once and no other but `optional` ones; a new consumer gets its
   * rows; those that followed the topic got them at the same offsets, and no id twice; readers that follow the table see no id twice.
   */
  async check(expected: Iterable<string>, optional: ReadonlySet<string> = new Set()): Promise<void> {
    await this.pass(this.restMs)
    try {
      await this.#check(expected, optional)
    } catch (error) {
      console.log([...(await this.other.history()), ...new Set(this.nodes.flatMap(({ broker }) => broker.warnings))].join('\n'))
      throw error
    }
  }

  async #check(expected: Iterable<string>, optional: ReadonlySet<string>): Promise<void> {
    const table = await this.other.rows()
    const certain = (ids: Iterable<string>): string[] => [...ids].filter(id => !optional.has(id)).sort()
    assert.deepEqual(certain(table.map(({ id }) => id)), certain(expected), 'the rows of the table')
    const versions = await this.other.versions()
    for (const { path } of versions.at(-1)!.files) assert.notEqual(await this.store.head(`${location}/${path}`), null, `${path} is gone`)
    assert.deepEqual(withKeys(await this.readAll()), withKeys(table), 'a new consumer')
    const middle = this.env.below(this.log().highWatermark + 1)
    assert.deepEqual(withKeys(await this.readAll(middle)), withKeys(table.filter(({ offset }) => offset! >= middle)), `from ${middle}`)
    for (const got of [this.consumed, this.committed]) {
      assert.deepEqual(repeated(got), [], 'consumed twice')
      const [places, ids] = [new Set(placesOf(got)), new Set(got.map(({ id }) => id))]
      const due = table.filter(({ id }) => ids.has(id) || !this.restored.has(id))
      assert.deepEqual(
        placesOf(due).filter(place => !places.has(place)),
        [],
        'skipped by consumers',
      )
    }
    const streamed: Row[] = []
    for (const [version, { commit, files }] of versions.entries()) {
      if (commit.removes.length === 0 && commit.commitInfo?.operation !== 'RESTORE') streamed.push(...(await this.other.rows(commit.adds)))
      if (!isOwnCommit(commit) || version === 0) continue
      const before = repeated(await this.other.rows(versions[version - 1]!.files))
      assert.deepEqual(
        repeated(await this.other.rows(files)).filter(id => !before.includes(id)),
        [],
        `version ${version} repeats rows`,
      )
      if (commit.txns.some(({ appId }) => appId.endsWith('/appended')))
        assert.ok([...commit.adds, ...commit.removes].every(file => !file.dataChange))
    }
    assert.deepEqual(repeated(streamed), [], 'streamed twice')
  }

  async readAll(from = 0, partitions = Array.from({ length: this.partitions }, (_, i) => i)): Promise<Row[]> {
    const rows: Row[] = []
    for (const partition of partitions) {
      const log = this.log(partition)
      for (let at = from; at < log.highWatermark;) {
        const fetched = await fetch(log, at, 'readCommitted')
        assert.ok(fetched.next > at, `nothing comes at ${partition}/${at}`)
        rows.push(...fetched.rows)
        at = fetched.next
      }
    }
    return rows
  }

  async #follow(log: StoredPartitionLog, isolation: Isolation, got: Row[]): Promise<void> {
    const name = `${isolation} ${log.partition}`
    for (;;) {
      const { rows, next } = await fetch(log, this.#positions.get(name) ?? 0, isolation)
      if (log !== this.#followed[log.partition]) return
      got.push(...rows)
      this.#positions.set(name, next)
      if (next < (isolation === 'readCommitted' ? log.lastStableOffset : log.highWatermark)) await this.pass(1)
      else {
        const { promise, resolve } = Promise.withResolvers<void>()
        log.onAdvance(resolve)
        log.placeOf(next, isolation)
        await promise
        log.offAdvance(resolve)
      }
    }
  }
}

async function fetch(
  log: StoredPartitionLog,
  from: number,
  isolation: Isolation,
): Promise<{ readonly rows: Row[]; readonly next: number }> {
  const outcome = await log.read({ fromOffset: from, maxBytes: 1_000_000, atLeastOne: true, isolation })
  const aborted = (outcome.kind === 'records' ? outcome.aborted : undefined) ?? []
  const rows: Row[] = []
  let next = from
  for (const chunk of outcome.kind === 'records' ? outcome.chunks : []) {
    for (const { start, end } of iterateBatches(chunk)) {
      for (const { offset, key, value } of recordsOf(chunk.subarray(start, end))) {
        if (offset < from) continue
        assert.ok(offset >= next, 'offsets ascend')
        next = offset + 1
        if (isControl(attributes(chunk, start)) || aborted.some(one => one.producerId === producerId(chunk, start))) continue
        rows.push({ id: Buffer.from(value!).toString(), key: key && Buffer.from(key).toString(), partition: log.partition, offset })
      }
    }
  }
  return { rows, next }
}

export function placesOf(rows: readonly Row[]): string[] {
  return rows.map(({ id, partition, offset }) => `${id} ${partition}/${offset}`).sort()
}

function repeated(rows: readonly Row[]): string[] {
  return rows.map(({ id }) => id).filter((id, i, ids) => ids.indexOf(id) !== i)
}

function withKeys(rows: readonly Row[]): string[] {
  return placesOf(rows.map(row => ({ ...row, id: `${row.id} (${row.key})` })))
}
