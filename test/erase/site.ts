/** A cluster of one broker in virtual time, with its backups, that erases and restores. */
import assert from 'node:assert/strict'
import { recordsOf } from '../../protocol/records/record.ts'
import { transactionLogOf } from '../../src/backup/transaction-log.ts'
import { createBackup } from '../../storage/backup/create.ts'
import { unreachedCopies } from '../../storage/backup/erased-copies.ts'
import { restoreCluster, restoreTopic } from '../../storage/backup/restore.ts'
import { lossStampOf } from '../../storage/current/losses.ts'
import { BackupTarget } from '../../storage/backup/target.ts'
import type { Manifest } from '../../storage/backup/target.ts'
import { encodeCommit } from '../../storage/delta/actions.ts'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import { readReceipt, writeOrder } from '../../storage/erasure/documents.ts'
import type { ErasureName, ErasureOrder } from '../../storage/erasure/documents.ts'
import { beginning, driveErasures } from '../../storage/erasure/driver.ts'
import { leaveFingerprints } from '../../storage/erasure/fingerprints.ts'
import { findKeys, flushAll } from '../../storage/erasure/selection.ts'
import { topicByName } from '../../storage/journal/state.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import { countOf, positionsOf } from '../../storage/parquet/positions.ts'
import { deltaCommitKey } from '../../storage/paths.ts'
import { Scope } from '../../storage/tasks/scope.ts'
import type { SimEnv } from '../simulation/sim-env.ts'
import { TestBroker } from '../storage/engine/support.ts'
import { batchesOfFile } from '../support/table-rows.ts'
import { parquet, send, signal, tableAt } from './support.ts'

export interface Backup {
  readonly target: BackupTarget
  readonly backup: Manifest
}

export class Site {
  readonly env: SimEnv
  readonly store: MemoryStore
  readonly warnings: string[] = []
  broker!: TestBroker
  readonly #backups: MemoryStore

  constructor(env: SimEnv) {
    this.env = env
    this.store = new MemoryStore({ clock: env.clock })
    this.#backups = new MemoryStore({ clock: env.clock })
  }

  get clusterId(): string {
    return this.broker.journal.state.clusterId!
  }

  /** With `drives` false, erasures wait for `drive`. */
  async start(settings: Parameters<typeof TestBroker.start>[2] = {}, drives = true): Promise<this> {
    const options = { checkpointIntervalMs: 15_000, journalPollMs: 2000 }
    this.broker = await TestBroker.start(this.env, this.store, { pollIntervalMs: 1000, options, ...settings })
    if (drives) this.drive()
    return this
  }

  drive(): void {
    const { engine, journal } = this.broker
    driveErasures(
      {
        store: engine.store,
        env: engine.env,
        journal,
        brokerId: engine.lane.brokerId,
        duties: engine.duties,
        shardsOf: topicId => engine.shardNetwork.of({ id: null, topicId }),
        removeUnfinished: async () => undefined,
        copiesElsewhere: (order, endedMs) => unreachedCopies(engine.store, journal.state, order, endedMs),
        ended: () => undefined,
        heldUp: (_erasure, error) => assert.ifError(error),
      },
      new Scope(engine.env.clock),
    )
  }

  topic(name: string) {
    return topicByName(this.broker.journal.state, name) ?? assert.fail(`there is no topic ${name}`)
  }

  /** Each text is a key, a colon and a value, or only the key of a tombstone. Returns when they are in the table, unless `flushes` is false. */
  async send(name: string, texts: string, flushes = true): Promise<void> {
    if (topicByName(this.broker.journal.state, name) === null) await this.broker.createTopic(name)
    await send(
      this.broker,
      this.topic(name).id,
      ...texts.split(' ').map(text => [text.split(':')[0], text.split(':')[1] ?? null] as [string, string | null]),
    )
    if (flushes) await this.#table(name)
  }

  /** Appends a file as another program does. The broker finds it with its next flush. */
  async append(name: string, texts: string): Promise<void> {
    const other = await new Site(this.env).start({}, false)
    await other.send('rows', texts)
    const [file] = (await other.#table('rows')).state.files
    const bytes = (await other.store.get(`topics/rows/${file!.key}`))!
    const { location, version } = await tableAt(this.env, this.store, this.topic(name).location)
    const path = `part-${this.env.uuid()}.parquet`
    await this.store.put(`${location}/${path}`, [bytes])
    const adds = [{ path, size: bytes.length, partitionValues: {}, modificationTime: this.env.clock.now(), dataChange: true }]
    const commit = encodeCommit({ commitInfo: { operation: 'WRITE', operationParameters: { mode: 'Append' } }, adds })
    assert.equal((await this.store.putIfAbsent(deltaCommitKey(location, version + 1), [commit])).kind, 'created')
  }

  /** The rows of the table, as `send` takes them, by offset. */
  async records(name: string): Promise<string> {
    return (await this.#rows(name)).map(({ text }) => text).join(' ')
  }

  /** By a key, or by a condition on the texts of `send`. `isOld`: as release 0.3.0 did it. `more`: other fields of the order. */
  async erase(name: string, by: string | RegExp, isOld = false, more: Partial<ErasureOrder> = {}): Promise<ErasureName> {
    const { env, store } = this
    await env.clock.sleep(1000)
    const erasure = { id: env.uuid(), topicId: this.topic(name).id }
    const requestedMs = Math.floor(env.clock.now())
    const rows = await this.#rows(name)
    const { state, ends } = await this.#table(name)
    const deps = { store, env, parquet, signal }
    const keys = typeof by === 'string' ? [Buffer.from(by)] : undefined
    const matching = rows.filter(({ text }) => by instanceof RegExp && by.test(text))
    const positions = positionsOf(
      keys ? await findKeys(state, keys, deps) : matching.map(({ offset }) => ({ partition: 0, first: offset, last: offset })),
    )
    const request = { ...erasure, topic: name, clusterId: this.clusterId, requestedMs, requestedBy: 'User:a', warnings: 0 }
    const left = isOld
      ? {}
      : {
          searchedMs: requestedMs,
          lossStamp: lossStampOf(state, this.topic(name)),
          fingerprints: await leaveFingerprints(erasure, { state, positions, keys }, deps),
        }
    await writeOrder(store, {
      ...request,
      condition: keys ? 'key' : 'where',
      records: countOf(positions),
      ends,
      positions,
      ...left,
      ...more,
    })
    await this.broker.journal.append(() => beginning(erasure))
    return erasure
  }

  async receipt(erasure: ErasureName) {
    for (const untilMs = this.env.clock.now() + 900_000; this.env.clock.now() < untilMs; await this.env.clock.sleep(5000)) {
      const receipt = await readReceipt(this.store, erasure)
      if (receipt !== null) return receipt
    }
    return assert.fail(`the erasure does not end: ${JSON.stringify([...this.broker.journal.state.erasures.values()])}`)
  }

  async backUp(keepMs: number | null = null): Promise<Backup> {
    const { env, store, clusterId } = this
    const target = await BackupTarget.open(this.#backups, env, { clusterId, store: store.url, wasAt: async () => true })
    const source = {
      store,
      env,
      journal: this.broker.journal,
      checkpoints: new InlineCheckpointEngine(),
      transactions: transactionLogOf(store),
    }
    await env.clock.sleep(1000)
    return { target, backup: await createBackup(source, target, { keepMs, isFull: false, onProgress: () => {}, warn: assert.fail }) }
  }

  /** Fills the store of a site that has not started. Returns the erasures that have begun. */
  async restore(backup: Backup, ...erasuresFrom: Site[]) {
    return (await restoreCluster(this.#restoreOf(backup, erasuresFrom))).repeated
  }

  /** Returns the receipt of the erasure that the restore has begun, if any. */
  async restoreTopic(backup: Backup, from: string, name: string, ...erasuresFrom: Site[]) {
    const restore = this.#restoreOf(backup, [...erasuresFrom, this])
    const [order] = (await restoreTopic(restore, this.broker.journal, { from, name })).repeated
    await this.env.clock.sleep(10_000)
    return order && (await this.receipt(order))
  }

  #restoreOf(backup: Backup, sites: readonly Site[]) {
    const erasuresFrom = sites.map(({ store, clusterId }) => ({ store, clusterId }))
    const warn = (text: string) => void this.warnings.push(text)
    // What would refuse the restore is then in `warnings`.
    const how = { erasuresFrom, allowsIncompleteErasures: true, checkpoints: new InlineCheckpointEngine() }
    return { ...backup, store: this.store, env: this.env, ...how, keepsRecords: false, onProgress: () => {}, warn }
  }

  async #table(name: string) {
    const { id, location } = this.topic(name)
    const ends = await flushAll(this.broker.engine.shardNetwork.of({ id: null, topicId: id }), 1, this.env.clock, signal)
    return { ends, state: await tableAt(this.env, this.store, location) }
  }

  async #rows(name: string) {
    const led = this.broker.engine.shard(this.topic(name).id)!
    await led.ensureTable()
    await led.table.poll()
    await led.handedOver()
    const { location, files } = (await this.#table(name)).state
    const batches = await Promise.all(files.map(async ({ key }) => batchesOfFile(parquet, (await this.store.get(`${location}/${key}`))!)))
    return batches
      .flat()
      .flatMap(batch => recordsOf(batch))
      .map(({ offset, key, value }) => ({
        offset,
        text: [key, value].flatMap(part => (part === null ? [] : Buffer.from(part).toString())).join(':'),
      }))
      .sort((a, b) => a.offset - b.offset)
  }
}
