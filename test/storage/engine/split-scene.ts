/** Brokers that lead the shards of a split topic, in virtual time. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { recordsOf } from '../../../protocol/records/record.ts'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { loadTable, readCommit } from '../../../storage/delta/load.ts'
import type { Snapshot } from '../../../storage/delta/snapshot.ts'
import type { ShardRequest } from '../../../storage/shard/shard-network.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import type { StoredPartitionLog } from '../../../storage/partition/log.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { batchesOfFile } from '../../support/table-rows.ts'
import { batchOf } from '../partition/support.ts'
import { TestBroker, connectShards } from './support.ts'
import type { Gate } from './support.ts'

export const LOCATION = 'topics/orders'
const parquet = new InlineParquet()

/** Two brokers, and a topic of two shards: partitions 0 and 1, and partitions 2 and 3. */
export class Scene {
  readonly env = new SimEnv(1)
  readonly store = new MemoryStore({ clock: this.env.clock })
  readonly brokers: TestBroker[] = []
  readonly calls: string[] = []
  carry: (request: ShardRequest, isResponse: boolean) => Promise<void> | void = () => undefined
  settings: Parameters<typeof TestBroker.start>[2] = {}
  /** Sees the requests of all brokers to the store. */
  gate: (nodeId: number, ...request: Parameters<Gate>) => ReturnType<Gate> = () => undefined
  topic = ''
  readonly #dead = new Set<TestBroker>()
  readonly #lives = new Map<number, { isOver: boolean }>()
  readonly #sequences = new Map<string, number>()

  async begin(): Promise<void> {
    const first = await this.start(1)
    await this.start(2)
    this.topic = await first.createSplitTopic('orders', 4, 2)
    await this.pass()
    assert.notEqual(this.leaderOf(0), this.leaderOf(2))
  }

  async start(nodeId: number): Promise<TestBroker> {
    const life = { isOver: false }
    this.#lives.set(nodeId, life)
    const gate: Gate = (...request) => (life.isOver ? new Promise(() => undefined) : this.gate(nodeId, ...request))
    const broker = await TestBroker.start(this.env, this.store, { ...this.settings, gate, options: { ...this.settings?.options, nodeId } })
    this.brokers.unshift(broker)
    connectShards(
      broker,
      () => this.brokers.filter(one => !this.#dead.has(one)),
      (request, isResponse) => {
        if (!isResponse) this.calls.push(request.name)
        return this.carry(request, isResponse)
      },
    )
    return broker
  }

  /** The leader of a partition gets no more answers from the store. Returns its node id. */
  kill(partition: number): number {
    const leader = this.leaderOf(partition)
    const { brokerId } = leader.engine.lane
    this.#dead.add(leader)
    this.#lives.get(brokerId)!.isOver = true
    return brokerId
  }

  get warnings(): string[] {
    return this.brokers.flatMap(({ warnings }) => warnings)
  }

  /** The table as a new reader sees it. */
  async snapshot(location = LOCATION): Promise<Snapshot> {
    return (await loadTable(this.store, this.env.clock, location, new InlineCheckpointEngine())).snapshot
  }

  /** The sorted values in that table, file by file. */
  async files(location = LOCATION): Promise<string[]> {
    const files = Array.from((await this.snapshot(location)).allFiles(), ({ key }) => this.#valuesIn([`${location}/${key}`]))
    return (await Promise.all(files)).sort()
  }

  /** The sorted values in that table. */
  async values(location = LOCATION): Promise<string> {
    return (await this.files(location))
      .flatMap(file => file.split(' '))
      .sort()
      .join(' ')
  }

  /** Lets the newest broker of each id read the journal, and all flushes run. */
  async pass(): Promise<void> {
    for (const nodeId of [1, 2]) await this.brokers.find(({ engine }) => engine.lane.brokerId === nodeId)!.journal.poll()
    await this.env.clock.sleep(3000)
  }

  leaderOf(partition: number): TestBroker {
    return this.brokers.find(({ engine }) => engine.partition(this.topic, partition) !== null)!
  }

  log(partition: number): StoredPartitionLog {
    return this.leaderOf(partition).log(this.topic, partition)
  }

  async plain(partition: number, value: string): Promise<void> {
    assert.equal(await this.leaderOf(partition).produce(this.topic, [value], partition), 'durable')
  }

  /** One flush for each value, which goes to each of the partitions with their number appended. */
  async flush(partitions: readonly number[], ...values: string[]): Promise<void> {
    for (const value of values) {
      await Promise.all(partitions.map(partition => this.plain(partition, `${value}${partition}`)))
      for (const partition of partitions) await this.leaderOf(partition).flushed(this.topic, partition)
    }
  }

  /** Writes a record in the open transaction of a producer. */
  async write(producerId: number, partition: number, value: string): Promise<void> {
    const key = `${this.topic}/${producerId}/${partition}`
    const baseSequence = this.#sequences.get(key) ?? 0
    this.#sequences.set(key, baseSequence + 1)
    this.log(partition).append(batchOf([value], { producerId, producerEpoch: 0, baseSequence, transactional: true }), { origin: 'client' })
    await this.#durable(partition)
  }

  async commit(producerId: number, decidedMs: number, ...partitions: number[]): Promise<void> {
    for (const partition of partitions) {
      this.log(partition).appendMarker({ producerId, producerEpoch: 0, coordinatorEpoch: 1, committed: true, decidedMs })
    }
    await Promise.all(partitions.map(partition => this.#durable(partition)))
  }

  /** The values that each version adds, for the versions that add any. */
  async versions(): Promise<string[]> {
    const versions: string[] = []
    for (let version = 0; ; version++) {
      const commit = await readCommit(this.store, LOCATION, version, this.env.clock)
      if (commit === null) return versions
      if (commit.adds.length > 0) versions.push(await this.#valuesIn(commit.adds.map(({ path }) => `${LOCATION}/${path}`)))
    }
  }

  async #valuesIn(keys: readonly string[]): Promise<string> {
    const files = await Promise.all(
      keys.map(async key => batchesOfFile(parquet, (await this.store.get(key)) ?? assert.fail(`${key} is gone`))),
    )
    const values = files.flat().flatMap(batch => recordsOf(batch).map(({ value }) => Buffer.from(value ?? '(typed)').toString()))
    return values.sort().join(' ')
  }

  async #durable(partition: number): Promise<void> {
    const log = this.log(partition)
    assert.equal(await new Promise(resolve => log.whenDurable(log.logEndOffset - 1, resolve)), 'durable')
  }
}

export function simulated(
  name: string,
  body: (scene: Scene) => Promise<void>,
  settings: Scene['settings'] = {},
  limitMs = 3_600_000,
): void {
  test(name, () => {
    const scene = new Scene()
    scene.settings = settings
    return scene.env.run(
      scene.begin().then(() => body(scene)),
      limitMs,
    )
  })
}
