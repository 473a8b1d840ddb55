/**
 * The erasure calls that the leader of a shard handles. The first shard changes the table on behalf of all shards. Each call can be
 * repeated, also on a new leader. An erasure's *order* is the stored object that says which records to erase.
 */
import { lossesOf } from '../current/losses.ts'
import { erasedAppId } from '../delta/app-ids.ts'
import { isLasting } from '../delta/locate-files.ts'
import { stateOf } from '../delta/table-state.ts'
import type { ReadFlush } from '../flush/read-flushes.ts'
import type { Handlers } from '../flush/shard-calls.ts'
import { deleteErasedPublications } from '../iceberg/publications.ts'
import type { TopicRecord } from '../journal/entries.ts'
import type { ErasureProgress } from '../journal/erasures.ts'
import type { Backfill } from '../maintenance/backfill/backfill.ts'
import type { TableMaintenance } from '../maintenance/table-maintenance.ts'
import type { MaintenanceDependencies } from '../maintenance/job.ts'
import { noteEdits } from '../maintenance/jobs/checkpoint.ts'
import { provingAbsence } from '../objects/absence.ts'
import { listPages } from '../objects/list-pages.ts'
import { StoreError } from '../objects/object-store.ts'
import type { Positions } from '../parquet/positions.ts'
import { FileGoneError } from '../partition/fetch-ahead.ts'
import type { StoredPartitionLog } from '../partition/log.ts'
import type { TopicLogConfig } from '../partition/types.ts'
import { icebergFolders, isOwnDataFile, stagedNotePrefix } from '../paths.ts'
import type { Uuid } from '../types.ts'
import { deleteCurrentHistory, markCurrent } from './current-table.ts'
import type { CurrentMaintainer } from './current-table.ts'
import { readOrder, writeFound } from './documents.ts'
import type { ErasureOrder } from './documents.ts'
import { discreet } from './failures.ts'
import { deleteAll, deleteHistory, hasCheckpointFrom, writtenMs } from './history.ts'
import type { Orphan } from './history.ts'
import { searchRepeated } from './repeated-rows.ts'
import { RowRemoval, markErased } from './rows.ts'
import type { RemovalShard } from './rows.ts'
import type { ErasureFlush } from './selection.ts'

/** The first versions of the topic's table and of its current-state table that lack the erased rows. */
export type Marks = Required<Pick<ErasureProgress, 'tableVersion' | 'currentVersion'>>

/** Numbers of files that no commit refers to, and that stay although they may have erased rows. */
export interface KeptOrphans {
  readonly foreignFiles: number
  /** Those that cannot be read and are not among `foreignFiles`. */
  readonly unreadableFiles: number
}

export interface ErasureCalls extends ErasureFlush {
  /**
   * Sent to the first shard: removes a limited part of the rows. Returns `more` if work is left, `found` if the table had some of the rows,
   * and `clean` if it has none. The current-state table is erased once the topic's table is clean.
   */
  eraseRows(args: { readonly id: Uuid }): 'clean' | 'found' | 'more'
  /** Sent to the first shard: commits a version that marks the erasure to the topic's table and its current-state table. Returns both. */
  markErased(args: null): Marks
  /** Reads the log of the table, and drops the flushed records that are in memory. */
  forgetRows(args: null): null
  /**
   * Sent to the first shard: deletes the history of both tables before the marked versions. Returns null until these versions are settled,
   * which means that no other writer can overwrite them any more. `isOld`: they were committed so long ago (`OUTDATED_MS`, two minutes)
   * that they count as settled at once.
   */
  eraseHistory(args: { readonly id: Uuid; readonly isOld: boolean } & Marks): KeptOrphans | null
}

export interface ErasedShard extends RemovalShard {
  readonly record: Pick<TopicRecord, 'id' | 'partitions'>
  readonly config: Pick<TopicLogConfig, 'pollIntervalMs'>
  readonly logs: readonly StoredPartitionLog[]
  readonly maintenance: RemovalShard['maintenance'] & Pick<TableMaintenance, 'upkeep' | 'urgentStep'>
  readonly backfill: Pick<Backfill, 'withoutStaged' | 'drop'>
  readonly currentMaintainer: CurrentMaintainer | null
  ensureTable(): Promise<void>
  flushForRead(): Promise<ReadFlush>
  handedOver(): Promise<void> | null
  forgetRows(): void
}

interface Known {
  readonly order: ErasureOrder
  readonly removal: RowRemoval
  isRevived?: true
  /** Set while a swap drops columns that only its rows had. */
  isDropping?: boolean
}

/** Most erasures whose order and progress the shard keeps in memory. */
const REMEMBERED_MAX = 16

export class ShardErasures {
  readonly #shard: ErasedShard
  readonly #deps: MaintenanceDependencies
  readonly #known = new Map<Uuid, Known>()

  constructor(shard: ErasedShard, deps: MaintenanceDependencies) {
    this.#shard = shard
    this.#deps = deps
  }

  get handlers(): Handlers<ErasureCalls> {
    const shard = this.#shard
    const { env } = this.#deps
    return {
      flushForErasure: async () => {
        const ends = shard.logs.map(log => ({ log, end: log.highWatermark }))
        const flushed = await shard.flushForRead()
        if ('suspended' in flushed) throw new Error(`flushing is suspended: ${flushed.suspended}`)
        return ends.map(({ log, end }) => [log.partition, end, log.unflushedBytes === 0 ? log.highWatermark : log.flushedOffset] as const)
      },
      eraseRows: discreet(async ({ id }) => {
        const known = await this.#erasure(id)
        const { order, removal } = known
        const rows = await removal.advance()
        if (rows !== 'clean') return rows
        if ((await shard.currentMaintainer?.eraseRows(order)) === true) return 'found'
        if (known.isRevived !== true) await shard.currentMaintainer?.revive(order)
        known.isRevived = true
        return await this.#dropNames(known)
      }),
      markErased: async () => {
        await shard.ensureTable()
        const currentVersion = (await shard.currentMaintainer?.withLog(log => markCurrent(log, env.uuid(), shard.scope.signal))) ?? 0
        return { currentVersion, tableVersion: await markErased(shard.table, env.uuid()) }
      },
      forgetRows: async () => {
        await shard.ensureTable()
        await shard.table.poll()
        shard.forgetRows()
        return null
      },
      eraseHistory: discreet(async ({ id, tableVersion, currentVersion, isOld }) => {
        const { order } = await this.#erasure(id)
        const isSettled = await shard.currentMaintainer?.withLog(log => deleteCurrentHistory(log, currentVersion, isOld, this.#deps))
        return isSettled === false ? null : await this.#eraseHistory(order, tableVersion, isOld)
      }),
    }
  }

  async #dropNames(known: Known): Promise<'clean' | 'more'> {
    const { backfill, maintenance, currentMaintainer } = this.#shard
    const paths = await known.removal.unfilledColumns()
    if (paths === null) return 'more'
    if (paths.length > 0 && (await this.#mayHaveOutlivedRows(known.order))) return 'clean'
    if (!(known.isDropping ||= paths.length > 0)) return 'clean'
    if (await maintenance.urgentStep(() => backfill.drop(paths))) return 'more'
    await currentMaintainer?.catchUp()
    known.isDropping = false
    return 'clean'
  }

  /** Rows of the current-state table whose records have left the topic cannot get other columns, and may fill those that no record does. */
  async #mayHaveOutlivedRows({ positions }: ErasureOrder): Promise<boolean> {
    const { table, record, currentMaintainer } = this.#shard
    if (lossesOf(stateOf(table), record, positions).every(loss => loss === 'compaction')) return false
    return ((await currentMaintainer?.withLog(log => log.read())) ?? null) !== null
  }

  async #erasure(id: Uuid): Promise<Known> {
    await this.#shard.ensureTable()
    let known = this.#known.get(id)
    if (known === undefined) {
      let order = await readOrder(this.#deps.store, { topicId: this.#shard.topicId, id })
      if (order.searches !== undefined) await (order.searches.length > 0 ? this.#awaitOffsets() : this.#shard.table.poll())
      // Upsert first, so that an erased record replaces the row of its key. Otherwise the row would depend on when the last upsert ran.
      await this.#shard.currentMaintainer?.catchUp()
      if (order.searches !== undefined) order = await writeFound(this.#deps.store, await this.#search(order))
      this.#known.set(id, (known = { order, removal: new RowRemoval(this.#shard, order.positions) }))
      if (this.#known.size > REMEMBERED_MAX) this.#known.delete(this.#known.keys().next().value!)
    }
    return known
  }

  /** Resolves when the rows that other programs have appended so far are records, or never will be. */
  async #awaitOffsets(): Promise<void> {
    const { table, config } = this.#shard
    await table.poll()
    const { version } = table.snapshot
    await this.#shard.handedOver()
    if (config.pollIntervalMs !== undefined && table.snapshot.foreign.pending.values().some(origin => origin.version <= version))
      throw new StoreError('unavailable', 'rows that another program has appended wait for their offsets')
  }

  #search(order: ErasureOrder): Promise<ErasureOrder> {
    const { table, currentMaintainer, scope } = this.#shard
    const { store, env, parquet } = this.#deps
    return searchRepeated(order, stateOf(table), currentMaintainer, { store, env, parquet, signal: scope.signal })
  }

  async #eraseHistory(order: ErasureOrder, version: number, isOld: boolean): Promise<KeptOrphans | null> {
    const { store } = this.#deps
    const { table, maintenance, backfill } = this.#shard
    await noteEdits(table, this.#deps)
    if (!(await hasCheckpointFrom({ table, upkeep: maintenance.upkeep }, version, isOld))) return null
    // The files that are kept for streams have no tombstones, so each would be searched as an orphan.
    await maintenance.upkeep.window.giveUp(this.#shard.scope.signal)
    const flushed: Positions = new Map(order.ends.map((end, partition) => [partition, end === 0 ? [] : [0, end]]))
    let foreignFiles = 0
    let unreadableFiles = 0
    const isCopy = async (file: Orphan): Promise<boolean> => {
      const isOurs = isOwnDataFile(file.path)
      // A running flush has only later records, and our rewrites commit their files within a minute, or give up (`erasure-watch.ts`).
      const positions = isOurs && file.isEarlier ? flushed : order.positions
      const has = await this.#hasRows(file, positions)
      // A damaged file can still show that it has such rows, but not that it has none.
      if (has === null && (await this.#hasRows(file, positions, { skipsChecks: true })) === true) return true
      if (has === null && !file.isEarlier) unreadableFiles++
      if (!isOurs && file.isEarlier && has !== true) foreignFiles++
      return has ?? (isOurs && file.isEarlier)
    }
    await backfill.withoutStaged(async () => {
      for await (const page of listPages(store, stagedNotePrefix(table.location)))
        await deleteAll(
          store,
          page.map(({ key }) => key),
        )
      await deleteHistory(table, version, isCopy, this.#deps)
    })
    const erased = { erasures: table.snapshot.txn(erasedAppId) ?? 0, beforeMs: await writtenMs(store, table.location, version) }
    for (const folder of Object.values(icebergFolders)) await deleteErasedPublications(store, `${table.location}/${folder}`, erased)
    return { foreignFiles, unreadableFiles }
  }

  /** Whether a data file that the table does not refer to has rows at the positions. Returns null if the file cannot be read. */
  async #hasRows({ key, path, bytes }: Orphan, positions: Positions, { skipsChecks = false } = {}): Promise<boolean | null> {
    const { store, parquet } = this.#deps
    let isGone = false
    const read = async (start: number, end: number): Promise<Uint8Array> => {
      const range = await provingAbsence(store).getRange(key, start, end)
      if (range !== null) return range
      isGone = true
      throw new FileGoneError(`${key} is gone`)
    }
    const partition = /^partition=(\d+)\//.exec(path)?.[1]
    try {
      const request = {
        file: { size: bytes, read, skipsChecks },
        wanted: { positions },
        partition: partition === undefined ? null : Number(partition),
      }
      return (await parquet.findRows(request)).matching > 0
    } catch (error) {
      if (isGone) return true
      if (isLasting(error)) return null
      throw error
    }
  }
}
