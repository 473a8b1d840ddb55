/** Erasures on a split topic in virtual time, each beside something that the model of test/together/ does not draw. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeBatch } from '../../protocol/records/encoder.ts'
import { recordsOf } from '../../protocol/records/record.ts'
import { stateOf } from '../../storage/delta/table-state.ts'
import { readReceipt, writeOrder } from '../../storage/erasure/documents.ts'
import { beginning, driveErasures } from '../../storage/erasure/driver.ts'
import { findKeys, flushAll } from '../../storage/erasure/selection.ts'
import { decodeSnapshot, encodeSnapshot } from '../../storage/journal/state.ts'
import { InlineParquet } from '../../storage/parquet/inline-parquet.ts'
import { countOf, positionsOf } from '../../storage/parquet/positions.ts'
import { deleteByVector } from '../living/catalog/vectors.ts'
import { LOCATION, Scene } from '../storage/engine/split-scene.ts'
import { engineOptions } from '../storage/engine/support.ts'
import type { TestBroker } from '../storage/engine/support.ts'
import { batchesOfFile } from '../support/table-rows.ts'
import { objectsWith } from './search.ts'
import { Scope } from '../../storage/tasks/scope.ts'

const parquet = new InlineParquet()
const never = new AbortController().signal

class World {
  readonly scene = new Scene()
  /** Values of acknowledged records that must stay, by partition and offset. */
  readonly kept = new Map<string, string>()
  readonly live = new Map<number, { readonly broker: TestBroker; readonly life: Scope }>()
  /** What the last step fails with. */
  failure: Error | null = null
  readonly logged: string[] = []

  constructor() {
    this.scene.settings = {
      isJson: true,
      flushIntervalMs: 5000,
      options: {
        checkpointIntervalMs: 3000,
        journalPollMs: 2000,
        flushedKeptMs: 60_000,
        laneRetention: { bytesMax: 1e9, ageMaxMs: 86_400_000, requestBytesMin: 1, cacheBytes: 1e6 },
        maintenance: { ...engineOptions.maintenance, mergesFiles: true },
      },
    }
  }

  drive(broker: TestBroker): void {
    const { engine, journal } = broker
    const life = new Scope(engine.env.clock)
    this.live.set(engine.lane.brokerId, { broker, life })
    const parts = {
      store: engine.store,
      env: engine.env,
      journal,
      brokerId: engine.lane.brokerId,
      duties: engine.duties,
      shardsOf: (topicId: string) => engine.shardNetwork.of({ id: null, topicId }),
      removeUnfinished: async () => {
        if (this.failure !== null) throw this.failure
      },
      copiesElsewhere: async () => ({ notReached: [] }),
      ended: () => undefined,
      heldUp: (_erasure: unknown, error: Error) => void this.logged.push(error.stack!),
    }
    driveErasures(parts, life)
  }

  /** The erased user has the lowest name, so that it is in the statistics of files. */
  async write(user: string): Promise<void> {
    const log = this.scene.log(0)
    if (log.endCheck !== null) await log.endCheck()
    const users = [user, 'other']
    const values = users.map((name, n) => JSON.stringify({ user: name, n }))
    const records = users.map((name, at) => ({ timestamp: 1, key: Buffer.from(name), value: Buffer.from(values[at]!) }))
    const outcome = log.append(encodeBatch({ baseOffset: 0, records }), { origin: 'client' })
    assert.equal(outcome.kind, 'appended')
    assert.equal(await new Promise(resolve => log.whenDurable(log.logEndOffset - 1, resolve)), 'durable')
    this.kept.set(`0/${outcome.lastOffset}`, values[1]!)
  }

  async begin(user: string): Promise<{ id: string; topicId: string }> {
    const { env, store, topic: topicId } = this.scene
    const { engine, journal } = this.live.get(1)!.broker
    const ends = await flushAll(engine.shardNetwork.of({ id: null, topicId }), 4, env.clock, never)
    const state = stateOf({ location: LOCATION, snapshot: await this.scene.snapshot() })
    const positions = positionsOf(await findKeys(state, [Buffer.from(user)], { store, parquet, signal: never }))
    const name = { id: env.uuid(), topicId }
    const request = { topic: 'orders', clusterId: 'c', requestedMs: 0, requestedBy: 'User:a', condition: 'key', warnings: 0 } as const
    await writeOrder(store, { ...name, ...request, records: countOf(positions), ends, positions })
    await journal.append(() => beginning(name))
    return name
  }

  async rows(): Promise<Map<string, string>> {
    const { env, store, topic: topicId } = this.scene
    await flushAll(this.live.get(1)!.broker.engine.shardNetwork.of({ id: null, topicId }), 4, env.clock, never)
    const rows = new Map<string, string>()
    for (const { key } of (await this.scene.snapshot()).allFiles()) {
      const file = (await store.get(`${LOCATION}/${key}`)) ?? assert.fail(`${key} is gone`)
      const { slices = [] } = await parquet.offsetRange({ file, withSlices: true })
      const partitions = slices.flatMap(({ partition, rows: count }) => Array.from({ length: count }, () => partition))
      for (const [at, { offset, value }] of (await batchesOfFile(parquet, file)).flatMap(batch => recordsOf(batch)).entries()) {
        assert.ok(!rows.has(`${partitions[at]}/${offset}`), 'a record is in the table twice')
        rows.set(`${partitions[at]}/${offset}`, Buffer.from(value!).toString())
      }
    }
    return rows
  }
}

const meanwhile: Readonly<Record<string, (world: World) => Promise<{ id: string; topicId: string }>>> = {
  async 'a row that a deletion vector hides leaves too'(world) {
    await deleteByVector(world.scene.store, LOCATION)
    return await world.begin('A-secret')
  },
  async 'neither the store nor the log gets the text of an error, which may quote a record'(world) {
    world.failure = new Error("Could not convert string 'A-secret' to INT32")
    const name = await world.begin('A-secret')
    const { journal } = world.live.get(1)!.broker
    while (journal.state.erasures.get(name.id)?.waitsFor === undefined) await world.scene.env.clock.sleep(1000)
    assert.match(world.logged.join(), /^(?!.*A-secret).*its text is left out/s)
    world.failure = null
    return name
  },
  async 'the earlier versions are deleted although no leader of the topic lasts a minute'(world) {
    const { scene } = world
    const name = await world.begin('A-secret')
    while (scene.leaderOf(0).journal.state.erasures.get(name.id)?.step !== 'lanes') {
      const nodeId = scene.kill(0)
      world.live.get(nodeId)!.life.cancel()
      world.drive(await scene.start(nodeId))
      await scene.pass()
      await scene.env.clock.sleep(30_000)
    }
    return name
  },
  async 'an erasure ends although its topic is purged'(world) {
    const name = await world.begin('A-secret')
    await world.live.get(1)!.broker.deleteTopic(name.topicId)
    world.kept.clear()
    return name
  },
}

for (const [title, begin] of Object.entries(meanwhile))
  test(title, () => {
    const world = new World()
    const { env, store } = world.scene
    const body = async (): Promise<void> => {
      await world.scene.begin()
      for (const broker of world.scene.brokers) world.drive(broker)
      await world.write('A-secret')
      await world.rows()
      const name = await begin(world)
      while ((await readReceipt(store, name)) === null) {
        const { state } = world.live.get(1)!.broker.journal
        assert.deepEqual(decodeSnapshot(encodeSnapshot(state)).erasures, state.erasures)
        await env.clock.sleep(1000)
      }
      assert.deepEqual(await objectsWith(store, 'A-secret'), [])
      if (world.kept.size > 0) assert.deepEqual(await world.rows(), world.kept)
    }
    return env.run(body(), 600_000)
  })
