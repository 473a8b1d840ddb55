/**
 * Several brokers, a merger and another writer change one table through a store that fails, loses replies and applies writes late, while
 * processes die and return. In every run each offset is in the table exactly once (P4), and the reported outcomes are true.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { AddFile } from '../../../storage/delta/actions.ts'
import { parseCommit } from '../../../storage/delta/actions.ts'
import type { CommitOutcome, TableChange } from '../../../storage/delta/change.ts'
import { planMerge } from '../../../storage/delta/merge-plan.ts'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import type { Snapshot } from '../../../storage/delta/snapshot.ts'
import { flushAppId } from '../../../storage/delta/app-ids.ts'
import { DeltaTable } from '../../../storage/delta/table.ts'
import { TableUpkeep } from '../../../storage/delta/upkeep.ts'
import { FaultyStore } from '../../support/faulty-store.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import { RetryingStore } from '../../../storage/objects/retrying-store.ts'
import { deltaCommitKey, deltaLogPrefix } from '../../../storage/paths.ts'
import { SimulatedEnv } from '../../support/env.ts'
import { appendsOf } from '../../support/snapshot-files.ts'
import { addOf, foreign, location, mergeChange, topicId } from './support.ts'

const partitions = [0, 1]
const rounds = 12

class World {
  readonly env: SimulatedEnv
  readonly disk = new MemoryStore()
  readonly doors: FaultyStore[] = []
  readonly engine = new InlineCheckpointEngine()
  readonly outcomes: { readonly change: TableChange; readonly outcome: CommitOutcome }[] = []
  strangerCommits = 0

  constructor(seed: number) {
    this.env = new SimulatedEnv(seed)
  }

  pick(n: number): number {
    return Math.floor(this.env.random() * n)
  }

  /** A new process: nothing in memory. */
  open(): { readonly table: DeltaTable; readonly upkeep: TableUpkeep } {
    const door = new FaultyStore(this.disk, this.env, [
      { failBefore: 0.04, loseReply: 0.06, landLate: 0.06, delayMs: [1, 60], lateMs: [10, 20_000] },
    ])
    this.doors.push(door)
    const store = new RetryingStore(door, this.env, { attempts: 2, delayMs: 5 })
    const table = new DeltaTable(store, this.env, location, { checkpoints: this.engine, commitTimeoutMs: 500 })
    return { table, upkeep: new TableUpkeep(store, this.env, table, this.engine) }
  }

  /** Repeats what the store did not answer. */
  async insist<T>(task: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await task()
      } catch (error) {
        if (!(error instanceof StoreError)) throw error
        await this.env.clock.sleep(this.pick(100))
      }
    }
  }

  async flusher(): Promise<void> {
    let { table } = this.open()
    await this.insist(() => table.create({ topicId }, this.env.uuid()))
    for (let round = 0; round < rounds; round++) {
      const ids = partitions.filter(() => this.env.random() < 0.7)
      const txns = ids.map(partition => {
        const flushed = table.flushedOffset(flushAppId(topicId, partition), partition)
        const from = flushed.source === 'txn' ? flushed.offset : null
        return { appId: flushAppId(topicId, partition), from, to: flushed.offset + 1 + this.pick(20), partition, at: flushed.offset }
      })
      if (txns.length > 0) {
        const commitId = this.env.uuid()
        const change: TableChange = {
          commitId,
          operation: 'STREAMING UPDATE',
          adds: txns.map(({ partition, at, to }) => addOf(partition, at, to - 1, commitId)),
          removes: [],
          txns: txns.map(({ appId, from, to }) => ({ appId, from, to })),
        }
        if (await this.#commit(table, change)) {
          table = this.open().table
          await this.insist(() => table.load())
        }
      }
      await this.env.clock.sleep(this.pick(300))
      if (this.env.random() < 0.3) await this.insist(() => table.poll())
    }
  }

  async merger(): Promise<void> {
    const { table, upkeep } = this.open()
    await this.insist(() => table.create({ topicId }, this.env.uuid()))
    for (let round = 0; round < rounds; round++) {
      await this.insist(() => table.poll())
      const partition = this.pick(partitions.length)
      const plan = planMerge(table.snapshot, partition, { filesMin: 3, growth: 1.5 })
      if (plan !== null) {
        const id = this.env.uuid()
        const merged: AddFile = { ...addOf(partition, plan.first, plan.last, id, false), size: plan.bytes }
        await this.#commit(table, mergeChange(plan, [merged], id, this.env.clock.now()))
      }
      if (round % 4 === 3) {
        const outcome = await this.insist(() => upkeep.checkpoint())
        assert.ok(outcome.kind !== 'disagrees' && outcome.kind !== 'suspended', outcome.kind)
      }
      await this.env.clock.sleep(this.pick(500))
    }
  }

  /** Appends rows without an offset and sets properties, at whatever version is free. */
  async stranger(): Promise<void> {
    for (let round = 0; round < rounds; round++) {
      await this.env.clock.sleep(this.pick(800))
      const log = await this.disk.list(deltaLogPrefix(location))
      const versions = log.filter(({ key }) => key.endsWith('.json')).length
      if (versions === 0) continue
      this.strangerCommits++
      const stats = '{"numRecords":2,"nullCount":{"offset":2}}'
      await foreign(this.disk, versions, { adds: [{ ...addOf(0, 0, 0, `stranger${round}`), stats }] })
    }
  }

  /** Commits with patience, and says whether the process dies over it. */
  async #commit(table: DeltaTable, change: TableChange): Promise<boolean> {
    for (;;) {
      if (this.env.random() < 0.05) {
        void table.commit(change).catch(() => undefined)
        return true
      }
      try {
        const outcome = await table.commit(change)
        this.outcomes.push({ change, outcome })
        if (outcome.kind === 'already-applied') {
          for (const { appId, to } of change.txns)
            assert.ok((table.snapshot.txn(appId) ?? -1) >= to, 'already-applied covers the whole change')
        }
        return false
      } catch (error) {
        if (!(error instanceof StoreError)) throw error
        if (this.env.random() < 0.2) return true
      }
    }
  }
}

async function run(seed: number): Promise<World> {
  const world = new World(seed)
  await world.env.run(
    (async () => {
      await Promise.all([world.flusher(), world.flusher(), world.merger(), world.merger(), world.stranger()])
      await Promise.all(world.doors.map(door => door.landed()))
      await check(world)
    })(),
  )
  return world
}

async function check(world: World): Promise<void> {
  const table = new DeltaTable(world.disk, world.env, location, { checkpoints: world.engine })
  await table.load()
  const snapshot = table.snapshot as Snapshot
  for (const partition of partitions) {
    let next = 0
    for (const file of snapshot.files(partition)) {
      assert.equal(file.first, next, `partition ${partition}: each offset exactly once`)
      next = file.last + 1
    }
    assert.equal(next, snapshot.txn(flushAppId(topicId, partition)) ?? 0, `partition ${partition}: the transaction says what is there`)
  }
  assert.equal(appendsOf(snapshot, 0).length, world.strangerCommits)

  const landed = new Map<string, number>()
  for (let version = 0; version <= snapshot.version; version++) {
    const bytes = await world.disk.get(deltaCommitKey(location, version))
    assert.ok(bytes !== null, 'no gap')
    const id = parseCommit(bytes, 'check').commitInfo?.bayouCommitId
    if (id === undefined) continue
    assert.ok(!landed.has(id), 'no commit twice')
    landed.set(id, version)
  }
  for (const { change, outcome } of world.outcomes) {
    if (outcome.kind === 'committed') assert.equal(landed.get(change.commitId), outcome.version)
    if (outcome.kind === 'conflict') assert.equal(landed.get(change.commitId), undefined, 'a conflict never lands')
  }
}

test('racing brokers with a faulty store keep each offset once', async () => {
  const firstSeed = Number(process.env['FUZZ_SEED'] ?? 1)
  const seeds = Number(process.env['DELTA_SEEDS'] ?? 12)
  const seen = { committed: 0, conflict: 0, 'already-applied': 0, suspended: 0, lost: 0 }
  for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
    try {
      const world = await run(seed)
      for (const { outcome } of world.outcomes) seen[outcome.kind]++
      for (const door of world.doors) seen.lost += door.counts.loseReply + door.counts.landLate
    } catch (error) {
      throw new Error(`FUZZ_SEED=${seed} DELTA_SEEDS=1 node --test test/storage/delta/simulation.slow.ts`, { cause: error })
    }
  }
  // The runs have tried what they are for.
  const often = seen.committed > seeds * 8 && seen.conflict > seeds / 2 && seen.lost > seeds * 8
  assert.ok(seeds < 12 || (often && seen.suspended === 0), JSON.stringify(seen))
})
