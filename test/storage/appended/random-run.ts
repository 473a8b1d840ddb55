/** Producers, transactions, jobs of another writer, faults of the store, moves and crashes, in the order that the seed gives. */
import assert from 'node:assert/strict'
import { isOwnCommit } from '../../../storage/delta/foreign-files.ts'
import { SparkWriter } from '../../support/spark-writer.ts'
import { engineOptions } from '../engine/support.ts'
import { append, batchOf } from '../partition/support.ts'
import { location } from './other-program.ts'
import type { Job, Row } from './other-program.ts'
import { slowStore } from './scene.ts'
import type { Scene, Settings } from './scene.ts'

const ROUNDS = 40
const faults = { ...slowStore, failBefore: 0.02, loseReply: 0.03, landLate: 0.03, lateMs: [10, 1000] } as const

/** The seeds that BAYOU_APPENDED_SEEDS names, or else these: from-to. */
export function seedsOr(range: string): number[] {
  const [first = 1, last = first] = (process.env['BAYOU_APPENDED_SEEDS'] ?? range).split('-').map(Number)
  return Array.from({ length: last + 1 - first }, (_, i) => first + i)
}

export function randomSettings(seed: number): Settings {
  const maintenance = { ...engineOptions.maintenance, mergesFiles: true }
  const laneRetention = { bytesMax: seed % 4 === 0 ? 1_000_000 : 0, ageMaxMs: 60_000, requestBytesMin: 1, cacheBytes: 100_000 }
  const options = { laneRetention, cacheBytes: seed % 2 === 0 ? 0 : 100_000, flushedKeptMs: 60_000, maintenance }
  return { flushIntervalMs: seed % 3 === 0 ? 1000 : 100, options }
}

/** Appends that replace commits of the brokers. */
export async function replacingRun(scene: Scene): Promise<void> {
  const { env, other, store } = scene
  const spark = new SparkWriter(store, env.clock, location)
  const ids: string[] = []
  for (let n = 0; n < 12; n++) {
    ids.push(`record ${n}`, `row ${n}`)
    await scene.produce(`record ${n}`, env.below(scene.partitions))
    scene.choose()
    if (env.oneIn(4)) scene.process.killAfter(1 + env.below(40))
    const moving = n % 4 === 1 ? scene.move() : null
    await spark.commit({ adds: [await other.write([{ id: `row ${n}` }])] }, env.below(400))
    await moving
    await scene.pass(env.below(200))
    scene.disarm()
    await scene.revive()
  }
  await scene.pass(20_000)
  await scene.check(ids)
}

export class RandomRun {
  readonly #scene: Scene
  readonly #written = new Set<string>()
  readonly #unacknowledged = new Set<string>()
  readonly #deleted = new Set<string>()
  readonly #aborted = new Set<string>()
  /** Rows that were appended with offsets, until their file has left the table for good. */
  readonly #claiming = new Set<string>()
  /** Each transaction has a producer of its own. Those that may not have ended, by producer id. */
  readonly #open = new Map<number, { readonly partition: number; readonly committed: boolean }>()
  /** Versions that can be restored. */
  #versions: number[] = []
  #ids = 0

  constructor(scene: Scene) {
    this.#scene = scene
  }

  async run(): Promise<void> {
    const scene = this.#scene
    for (let round = 0; round < ROUNDS; round++) {
      await scene.revive()
      scene.choose()
      for (const node of scene.nodes) node.faults.rules = [faults]
      await this.#step()
      await scene.pass(scene.env.below(60))
    }
    await this.#calm()
    this.#endTransactions()
    await scene.pass(5000)
    await scene.check(
      [...this.#written].filter(id => !this.#deleted.has(id)),
      this.#unacknowledged,
    )
    assert.ok(!scene.committed.some(({ id }) => this.#aborted.has(id)), 'read_committed has got an aborted record')
  }

  async #step(): Promise<void> {
    const scene = this.#scene
    const { env, other } = scene
    const choice = env.below(34)
    if (choice >= 32) return await scene.move()
    if (choice < 7) return this.#produce(choice < 2)
    if (choice < 9) return this.#endTransactions()
    if (choice < 11) return scene.process.killAfter(1 + env.below(30))
    if (choice < 12) return await this.#takeOver()
    const { files } = (await other.versions()).at(-1)!
    const version = (await other.versions()).length - 1
    const table = await other.rows(files)
    const foreign = await other.rows(files.filter(({ path }) => !path.startsWith('data/')))
    for (const id of this.#claiming) if (!foreign.some(row => row.id === id)) this.#claiming.delete(id)
    // A job that rewrites what the last one has damaged makes the damage permanent (docs/OTHER-PROGRAMS.md).
    const isRepaired = new Set(table.map(({ id }) => id)).size === table.length && !table.some(({ id }) => this.#deleted.has(id))
    if (isRepaired && this.#claiming.size === 0) this.#versions.push(version)
    if (choice < 20 || !isRepaired || table.length === 0) return await this.#append()
    if (choice < 23) return await this.#finish(await other.optimize())
    // Of all rewrites, only an OPTIMIZE may come before the hand-over of rows that claim offsets.
    if (this.#claiming.size > 0) return
    const [row, rows] = [table[env.below(table.length)]!, this.#newRows()]
    if (choice < 25) return await this.#finish(await other.merge(row.id, null, rows.slice(1)), [row], rows.slice(1))
    if (choice < 27) return await this.#finish(await other.merge(row.id, `updated ${this.#ids++}`, []))
    if (choice < 28) return await this.#finish(await other.overwrite(rows), table, rows)
    if (choice < 29) return await this.#restore(table)
    if (choice < 30) return await this.#vacuum()
    if (choice < 31) return await other.checkpoint()
    await this.#finish(await other.addColumn(`column${this.#ids++}`))
  }

  #newRows(): Row[] {
    const { env } = this.#scene
    return Array.from({ length: 1 + env.below(4) }, () => ({
      id: `row ${this.#ids++}`,
      key: env.oneIn(2) ? `key ${env.below(9)}` : null,
      partition: env.oneIn(2) ? env.below(this.#scene.partitions + 1) : null,
    }))
  }

  /** Now and then so many files that they are merged. */
  async #append(): Promise<void> {
    const { env, other } = this.#scene
    const claims = env.oneIn(6)
    for (let files = env.oneIn(25) ? 35 : 1; files > 0; files--) {
      const rows = this.#newRows().map(row => ({ ...row, offset: claims ? env.below(20) : null }))
      await other.append(rows)
      for (const { id } of rows) this.#written.add(id)
      if (claims) for (const { id } of rows) this.#claiming.add(id)
    }
  }

  #produce(transactional: boolean): void {
    const { env } = this.#scene
    const [producerId, partition, committed] = [this.#ids++, env.below(this.#scene.partitions), !transactional || env.oneIn(2)]
    const id = `record ${producerId}`
    const log = this.#scene.log(partition)
    if (append(log, batchOf([id], { producerId, producerEpoch: 0, baseSequence: 0, transactional })).kind === 'notLeader') return
    if (transactional) this.#open.set(producerId, { partition, committed })
    for (const ids of committed ? [this.#written, this.#unacknowledged] : [this.#aborted]) ids.add(id)
    log.whenDurable(log.logEndOffset - 1, outcome => outcome === 'durable' && this.#unacknowledged.delete(id))
  }

  #endTransactions(): void {
    for (const [producerId, { partition, committed }] of this.#open) {
      const log = this.#scene.log(partition)
      if (log.appendMarker({ producerId, producerEpoch: 0, coordinatorEpoch: 0, committed }).kind === 'notLeader') continue
      log.whenDurable(log.logEndOffset - 1, outcome => outcome === 'durable' && this.#open.delete(producerId))
    }
  }

  /** The old broker runs on until it notices. */
  async #takeOver(): Promise<void> {
    this.#scene.process.disarm()
    await this.#scene.start()
  }

  async #restore(table: readonly Row[]): Promise<void> {
    const { env, other, restored } = this.#scene
    const version = this.#versions[env.below(this.#versions.length)]!
    const versions = await other.versions()
    const { files } = versions[version]!
    const old = await other.rows(files)
    // Rows that a job moved before they had offsets would come back as new records (docs/OTHER-PROGRAMS.md).
    const jobs = versions.filter(({ commit }) => !isOwnCommit(commit) && ['OPTIMIZE', 'MERGE'].includes(commit.commitInfo!.operation!))
    const moved = new Set(jobs.flatMap(({ commit }) => commit.removes.map(({ path }) => path)))
    if ((await other.rows(files.filter(({ path }) => moved.has(path)))).some(({ offset }) => offset === null)) return
    if ((await (await other.restore(version))()) === null) return
    for (const { id } of old) if (this.#deleted.has(id)) restored.add(id)
    for (const { id } of table) this.#deleted.add(id)
    for (const { id } of old) this.#deleted.delete(id)
    // Until then, restored rows that had offsets look like new ones.
    await this.#calm()
  }

  /** Beside a hand-over and a flush. Crashes during a VACUUM are tried step by step. */
  async #vacuum(): Promise<void> {
    await this.#calm()
    await this.#append()
    this.#produce(false)
    await this.#finish(await this.#scene.other.vacuum())
    this.#versions = []
    await this.#calm()
  }

  async #calm(): Promise<void> {
    const scene = this.#scene
    scene.disarm()
    await scene.revive()
    for (const node of scene.nodes) node.faults.rules = [slowStore]
    await scene.pass(scene.restMs)
  }

  async #finish(job: Job, gone: readonly Row[] = [], added: readonly Row[] = []): Promise<void> {
    await this.#scene.pass(this.#scene.env.below(150))
    if ((await job()) === null) return
    for (const { id } of gone) this.#deleted.add(id)
    for (const { id } of added) this.#written.add(id)
  }
}
