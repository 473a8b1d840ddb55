/** Implements `TableOwner` for a shard: answers the questions of its table, and handles the table's notifications. */
import { hasAppendedWork } from '../appended/appended-rows.ts'
import type { AppendedRows } from '../appended/appended-rows.ts'
import type { AppendedShard } from '../appended/types.ts'
import { mayHaveHandedOver } from '../appended/vacuumed-files.ts'
import type { Txn } from '../delta/actions.ts'
import { flushAppId } from '../delta/app-ids.ts'
import type { RemainingFiles } from '../delta/lost-log.ts'
import type { CommitCopy } from '../delta/recent-commits.ts'
import { partitionOfTxn } from '../delta/shard-commits.ts'
import type { ShardRemains } from '../delta/shard-remains.ts'
import type { SnapshotView } from '../delta/snapshot.ts'
import type { TableOwner } from '../delta/table-options.ts'
import type { CommittedFiles } from '../flush/committed-files.ts'
import { assertLed } from '../flush/table-position.ts'
import { firstShardId, isFirstShard } from '../journal/shards.ts'
import { StoreError } from '../objects/object-store.ts'
import { withTimeout } from '../tasks/timeout.ts'
import type { PartitionRange } from '../types.ts'
import type { InheritedFiles } from './repair/inherited-files.ts'
import type { RepairedShard } from './repair/repaired-shard.ts'
import { otherRemains } from './shared-tables.ts'
import type { ShardServices } from './shard-services.ts'

/** Longest wait of a client for the repair of a table. */
const REPAIR_WAIT_MAX_MS = 10_000

export interface OwningShard extends RepairedShard {
  readonly partitions: PartitionRange
  readonly phase: 'recovering' | 'recovered' | 'serving' | 'flushing'
  readonly mayOthersHaveWritten: boolean
  readonly inheritedFiles: InheritedFiles
  /** Undefined until the shard's `CommittedFiles` is created. */
  readonly madeCommittedFiles: CommittedFiles | undefined
  /** Returns the shard's `AppendedRows` if it exists, or creates it if `isNeeded` returns true. */
  appendedIf(isNeeded: (shard: AppendedShard) => boolean): AppendedRows | undefined
  beforeLargeLog(version: number): Promise<void>
  tableLoaded(table: SnapshotView): void
  rowsChanged(): void
  isStillLed(): Promise<boolean>
}

export class TableOwnership implements TableOwner {
  readonly #shard: OwningShard
  readonly #services: ShardServices

  constructor(shard: OwningShard, services: ShardServices) {
    this.#shard = shard
    this.#services = services
  }

  get partitions(): PartitionRange {
    return this.#shard.partitions
  }

  get isSplit(): boolean {
    return this.#shard.isSplit
  }

  /** Still works after `seal`: a shard that is leaving is still read, and a merge that has begun may commit. */
  async operate<T>(operation: () => Promise<T>): Promise<T> {
    const { scope } = this.#shard
    if (scope.hasEnded) assertLed(this.#shard)
    return await scope.track(operation)
  }

  beforeLargeLog(version: number): Promise<void> {
    return this.#shard.beforeLargeLog(version)
  }

  loaded(table: SnapshotView): void {
    this.#shard.tableLoaded(table)
  }

  rowsChanged(): void {
    this.#shard.rowsChanged()
  }

  vacuumed(): void {
    this.#shard.madeCommittedFiles?.vacuumed()
    this.#shard.appendedIf(mayHaveHandedOver)?.vacuumed()
  }

  inherited(): void {
    if (this.#shard.phase === 'flushing' && !this.#services.host.isReadOnly) this.#shard.inheritedFiles.noticed()
  }

  foreignChanged(): void {
    this.#services.polls.changed(this.#shard)
    this.#services.endRefreshes.changed(this.#shard)
    this.#shard.appendedIf(hasAppendedWork)?.changed()
  }

  async repaired(): Promise<void> {
    const shard = this.#shard
    const repaired = Promise.resolve(shard.appendedIf(() => false)?.repaired() ?? shard.held).then(() => true)
    const isDone = await withTimeout(this.#services.env.clock, REPAIR_WAIT_MAX_MS, repaired, shard.scope.signal).catch(() => false)
    // Nothing repairs the snapshot of a closed shard.
    if (shard.table.snapshot.misleadsReaders) assertLed(shard)
    if (isDone !== true) throw new StoreError('timeout', `the table of ${shard.name} is being repaired after a commit of another program`)
  }

  async keepCopies(copies: readonly CommitCopy[]): Promise<void> {
    // Throw if this broker no longer leads the shard, because the next leader would not know of the copies.
    assertLed(this.#shard)
    await this.#services.copies.keep(copies.map(copy => ({ shardId: this.#shard.id, ...copy })))
  }

  async restoreFile(path: string): Promise<boolean> {
    return (await this.#shard.madeCommittedFiles?.restore(path)) ?? false
  }

  isNews(txn: Txn): boolean {
    const partition = partitionOfTxn(txn)
    const log = this.#shard.openPartition(partition)
    return log !== null && log.tableEnd < txn.version && txn.appId === flushAppId(this.#shard.topicId, partition)
  }

  isStillLed(): Promise<boolean> {
    return this.#shard.isStillLed()
  }

  remainingFiles(location: string, taken: RemainingFiles, ignored: ReadonlySet<string>): Promise<RemainingFiles> {
    return this.#services.lostTables.remainingFiles(this.#shard, location, taken, ignored)
  }

  otherShards(): readonly ShardRemains[] {
    const shard = this.#shard
    return isFirstShard(shard) && shard.mayOthersHaveWritten ? otherRemains(this.#services.shardsOf(shard)) : []
  }

  async askForLog(): Promise<boolean> {
    const shard = this.#shard
    if (isFirstShard(shard) || this.#services.host.isReadOnly) return false
    await this.#services.shardsOf(shard).call(firstShardId(shard.topicId), 'provideTable', null)
    return true
  }
}
