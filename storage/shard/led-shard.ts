/**
 * One term of the leadership of a shard (a topic, or one partition range of a split topic): its record in the journal, the logs of its
 * partitions, its table, and the parts that work on the table. It is created when the shard arrives and never used again after it has left,
 * so a shard that returns shares nothing with its last term. All work runs in its scope.
 *
 * Logs and parts are created on first use, because a broker may lead ten thousand idle topics, and a topic may have a hundred thousand
 * partitions of which few are ever used.
 */
import { AppendedRows, hasAppendedWork } from '../appended/appended-rows.ts'
import type { AppendedShard } from '../appended/types.ts'
import { isTableOf } from '../delta/schema.ts'
import type { TableConfig } from '../delta/schema.ts'
import type { SnapshotView } from '../delta/snapshot.ts'
import { DeltaTable } from '../delta/table.ts'
import type { CurrentMaintainer } from '../erasure/current-table.ts'
import { currentHandlers } from './accept-flaws.ts'
import { ShardErasures } from '../erasure/shard-erasures.ts'
import { CommittedFiles } from '../flush/committed-files.ts'
import type { CommittedFile } from '../flush/committed-files.ts'
import { leftOutOf } from '../flush/flush-plan.ts'
import { FlushSchedule, intervalMinMs } from '../flush/flush-schedule.ts'
import { ReadFlushes, placeOf } from '../flush/read-flushes.ts'
import type { ReadFlush, TablePlace } from '../flush/read-flushes.ts'
import type { Handlers } from '../flush/shard-calls.ts'
import { commitBytesMax, flushableBytes } from '../flush/table-position.ts'
import { TypedEncoding } from '../flush/typed-encoding.ts'
import { storedTopic } from '../journal/soft-deleted-topics.ts'
import type { BundleId } from '../journal/cluster-changes.ts'
import { bundleOfShard, isLive } from '../journal/cluster-state.ts'
import type { TopicRecord } from '../journal/entries.ts'
import { isFirstShard, partitionsOf, shardBlock, shardCount, shardIndexOf, shardWidth } from '../journal/shards.ts'
import { ColumnWidening } from '../maintenance/column-widening.ts'
import { runsBackfills } from '../maintenance/jobs/backfill.ts'
import { Backfill } from '../maintenance/backfill/backfill.ts'
import type { RetainedShard } from '../maintenance/retention.ts'
import { TableMaintenance } from '../maintenance/table-maintenance.ts'
import { StoredPartitionLog } from '../partition/log.ts'
import { TABLE_AGE_MAX_MS } from '../partition/table-files.ts'
import { TopicTransactions } from '../partition/transactions.ts'
import type { TopicTransaction } from '../partition/transactions.ts'
import type { EndCheck, TopicLogConfig } from '../partition/types.ts'
import type { TableLayout } from '../table-layout.ts'
import type { Scope } from '../tasks/scope.ts'
import { SingleFlight } from '../tasks/single-flight.ts'
import { withTimeout } from '../tasks/timeout.ts'
import type { PartitionRange, ShardId, TopicId } from '../types.ts'
import { formatHash } from '../values/auto/marks.ts'
import type { ColumnPath } from '../values/value-fields.ts'
import { isAuto } from '../values/value-formats.ts'
import { InheritedFiles } from './repair/inherited-files.ts'
import { tableHandlers } from './shared-tables.ts'
import type { ShardCalls } from './shared-tables.ts'
import { provideTable } from './table-creation.ts'
import { TableOwnership } from './table-ownership.ts'
import type { OwningShard } from './table-ownership.ts'
import type { ShardFacts, ShardServices } from './shard-services.ts'

/** Longest time that a reader waits for a backfill. */
const BACKFILL_WAIT_MAX_MS = 8000
/** Longest time that a flush waits for a swap. */
const SWAP_WAIT_MAX_MS = 30_000
/** In a recovery, a large log is read this much later, so that the clients that have waited get the processor first. */
const LARGE_LOG_DELAY_MS = 1000

type ConfigSource = (topic: TopicRecord, shard: ShardFacts) => TopicLogConfig

export class LedShard implements OwningShard, RetainedShard {
  /** The id of the shard. The first shard of a topic has the topic's id. */
  readonly id: ShardId
  /**
   * Closed when the topic is deleted, the shard is moving to another leader, or the process stops. No new work on the table begins after
   * that.
   */
  readonly scope: Scope
  #record: TopicRecord
  #partitions: PartitionRange
  #table: DeltaTable
  /** Open logs, in the order in which they were opened. */
  readonly logs: StoredPartitionLog[] = []
  readonly transactions = new TopicTransactions()
  config: TopicLogConfig
  readonly leaderEpoch: number
  /** From `recovered` on the shard is in checkpoints, from `serving` on clients use it, and from `flushing` on its table is written. */
  phase: 'recovering' | 'recovered' | 'serving' | 'flushing' = 'flushing'
  /** True if no other process has led the shard. */
  isNew = false
  /** True if the recovery may leave the table to be read while the shard is served. */
  isTableDeferred = false
  /** Bytes of batches that have become durable under this leader. */
  bytesIn = 0
  /** The number of these batches. */
  batchesIn = 0
  /** Bytes of batches that this leader has sent to consumers. */
  bytesOut = 0
  /** For an internal topic: the number of requests that its coordinator has received. */
  requests = 0
  /** Number of log start changes that are not durable yet. */
  pendingControls = 0
  checkedFiles: readonly string[] | null = null
  /** Resolves when the table of a new topic is no longer being created. */
  creation: Promise<void> | undefined
  readonly #services: ShardServices
  readonly #configOf: ConfigSource
  readonly #byNumber: (StoredPartitionLog | undefined)[] = []
  readonly #providing = new SingleFlight()
  /** The transactions that the table lacked when a split was first prepared. */
  #beforeSplit: readonly TopicTransaction[] | undefined
  #endCheck: EndCheck | null = null
  #held: PromiseWithResolvers<void> | undefined
  #largeLog: PromiseWithResolvers<number> | undefined
  #hasLargeLog = false
  /** What is left of the bytes that gathered while a large log was loaded. They stay held back, so that only their growth stops producers. */
  #lateBytes = 0
  #flushes: FlushSchedule | undefined
  #readFlushes: ReadFlushes | undefined
  #encoding: TypedEncoding | undefined
  #widening: ColumnWidening | undefined
  #backfill: Backfill | undefined
  #committedFiles: CommittedFiles | undefined
  #maintenance: TableMaintenance | undefined
  #appended: AppendedRows | undefined
  #inheritedFiles: InheritedFiles | undefined
  #erasures: ShardErasures | undefined
  /** The `bytesUpdatedAt` for which readers have waited. */
  #awaitedUpdateAt = -1

  constructor(services: ShardServices, id: ShardId, record: TopicRecord, configOf: ConfigSource, leaderEpoch: number) {
    this.id = id
    this.scope = services.scope.child()
    this.#partitions = partitionsOf(record, id)
    this.leaderEpoch = leaderEpoch
    this.#services = services
    this.#record = record
    this.#configOf = configOf
    this.config = configOf(record, { isFirst: isFirstShard(this) })
    this.#table = this.#newTable()
  }

  /** The record as of the newest journal entry that was read. The id never changes, and the name only with an undelete. */
  get record(): TopicRecord {
    return this.#record
  }
  set record(record: TopicRecord) {
    this.#record = record
    this.#partitions = partitionsOf(record, this.id)
    if (record.location !== this.#table.location) this.#table = this.#newTable()
  }
  /** `ensureTable` may replace the table, but only while it has no records. */
  get table(): DeltaTable {
    return this.#table
  }

  get topicId(): TopicId {
    return this.record.id
  }
  get bundle(): BundleId {
    return bundleOfShard(this.record, this.id)
  }
  /** The partitions of this shard. */
  get partitions(): PartitionRange {
    return this.#partitions
  }
  get shardWidth(): number {
    return shardBlock(this.record)
  }
  get shardEnd(): number {
    const { first, end } = this.#partitions
    return this.record.shards === undefined ? first + shardWidth(this.record) : end < this.record.partitions ? end : Infinity
  }
  get shardIndex(): number {
    return shardIndexOf(this.record, this.#partitions.first)
  }
  /** Already true once `prepareSplit` was called, so that flushes move past all markers of a transaction or none. */
  get isSplit(): boolean {
    return this.#beforeSplit !== undefined || shardCount(this.record) > 1
  }
  get name(): string {
    return this.record.name
  }
  /** Whether the topic is soft-deleted: deleted, but kept for an undelete. */
  get isSoftDeleted(): boolean {
    return this.#services.journal.state.softDeletedTopics.has(this.topicId)
  }
  get isClosed(): boolean {
    return this.scope.isClosed
  }

  /** That of all its logs. */
  get endCheck(): EndCheck | null {
    return this.#endCheck
  }
  set endCheck(check: EndCheck | null) {
    this.#endCheck = check
    for (const log of this.logs) log.endCheck = check
  }

  /** Whether the shard has records in the table. */
  get hasFlushed(): boolean {
    return this.logs.some(({ flushedOffset }) => flushedOffset > 0)
  }

  get isServed(): boolean {
    return this.phase === 'serving' || this.phase === 'flushing'
  }

  /** Whether something was accepted that is not durable yet. */
  get hasPending(): boolean {
    return this.pendingControls > 0 || this.logs.some(log => log.durableEnd < log.logEndOffset)
  }

  /**
   * Returns whether the shard may be split. A flush of an unsplit topic may move past some markers of a transaction and still leave the
   * transaction out of the table; a new shard would then mistake its own part for flushed. So from the first call on, flushes move past all
   * markers of a transaction or none, and the split waits for the transactions that were left out at that time. Late commits of this leader
   * or an earlier one cannot move past the markers of any others.
   */
  prepareSplit(): boolean {
    const lacking = new Set([...leftOutOf(this.logs).values()].flat().map(({ whole }) => whole))
    this.#beforeSplit = this.#beforeSplit?.filter(transaction => lacking.has(transaction)) ?? [...lacking]
    return this.#beforeSplit.length === 0
  }

  /** Refuses appends, and ends the work on the table. */
  seal(): void {
    this.scope.cancel()
    for (const log of this.logs) log.seal()
  }

  /** Frees the logs. Resolves when the work on the table has ended, which takes many seconds if a merge has begun. Never rejects. */
  close(state: 'notLeader' | 'deleted'): Promise<void> {
    const closed = this.scope.close()
    for (const log of this.logs) log.delete(state)
    return closed
  }

  reconfigure(record: TopicRecord): void {
    const config = this.#configOf(record, { isFirst: isFirstShard(this) })
    const before = this.config
    this.record = record
    this.config = config
    for (const log of this.logs) log.setConfig(config)
    for (const log of this.logs) log.hide(this.isSoftDeleted)
    const isOtherwiseTyped =
      formatHash(before.values) !== formatHash(config.values) ||
      before.backfillBytesMax !== config.backfillBytesMax ||
      before.values?.fieldNames?.join() !== config.values?.fieldNames?.join() ||
      before.values?.hasFixedColumns !== config.values?.hasFixedColumns
    if (isOtherwiseTyped && (isAuto(before.values) || runsBackfills(this)) && this.#mayRewrite) this.maintenance.requestPass()
    if (before.pollIntervalMs === undefined && config.pollIntervalMs !== undefined && this.phase === 'flushing')
      this.appendedIf(hasAppendedWork)?.changed()
    this.#flushes?.advance()
  }

  /** The log of a partition, which is opened if it is not open yet; null if the shard has no such partition. */
  partition(partition: number): StoredPartitionLog | null {
    const known = this.#byNumber[partition]
    if (known !== undefined) return known
    if (!Number.isInteger(partition) || partition < this.#partitions.first || partition >= this.#partitions.end) return null
    const log = new StoredPartitionLog(this.#services.host, this.id, partition, this.leaderEpoch, this.config, this.transactions)
    log.endCheck = this.#endCheck
    this.#byNumber[partition] = log
    this.logs.push(log)
    if (this.#services.scope.isClosed) log.close()
    else if (this.isClosed) log.seal()
    return log
  }

  /** The log of a partition if it is open, else null: then the partition has never had a record. */
  openPartition(partition: number): StoredPartitionLog | null {
    return this.#byNumber[partition] ?? null
  }

  // ---- the table --------------------------------------------------------------------------------------------------------------

  get newLayout(): TableLayout {
    return this.#services.newLayout
  }

  /**
   * Reads the table if there is one; otherwise returns false. Used by the recovery, which recreates a missing table only once the logs are
   * complete, because they say what the table held.
   */
  async readTable(): Promise<boolean> {
    if (this.#table.isLoaded) return true
    const outcome = await this.#table.open(this.topicId)
    if (outcome.kind === 'missing') return false
    if (outcome.kind === 'occupied') await this.ensureTable()
    else if (isFirstShard(this)) this.#table.allowRemake(this.tableConfig)
    return true
  }

  /**
   * Reads the table, or creates it if there is none. If another writer's table is at its location, and no record of the topic is in a table
   * yet, the topic gets another location. The first writer of version 0 keeps the location for good, also if a predecessor of this process
   * still runs. Throws StoreError and DeltaError; may be called again.
   */
  async ensureTable(): Promise<void> {
    if (this.#table.isLoaded) return
    if (this.#hasLargeLog) this.heldBack(Infinity)
    await this.#providing.run(() => this.scope.run(() => provideTable(this, this.#services)))
  }

  /** The formats of values can depend on the table, and must be known before anything is written to it. */
  tableLoaded(table: SnapshotView): void {
    if (!isTableOf(table.metadata, this.topicId)) return
    const config = this.#configOf(this.#record, { isFirst: isFirstShard(this), table })
    if (formatHash(config.values) !== formatHash(this.config.values)) this.config = config
  }

  /** Resolves to the newest version of the table if its first load turns out to take long. Otherwise it never settles. */
  get largeLog(): Promise<number> {
    return (this.#largeLog ??= Promise.withResolvers()).promise
  }

  /** While the flushes of a shard that was taken over wait for its large log: resolves when they no longer do. */
  get lateResumption(): Promise<void> | null {
    return this.#hasLargeLog && this.phase === 'serving' ? this.held : null
  }

  async beforeLargeLog(version: number): Promise<void> {
    // The shards of an internal bundle are resumed together.
    if (this.#table.isLoaded || this.record.internal || this.#services.host.isReadOnly) return
    this.#hasLargeLog = true
    this.#lateBytes = Infinity
    this.#largeLog ??= Promise.withResolvers()
    this.#largeLog.resolve(version)
    // No flush can take the shard's batches during the load, so they must not make the producers of other topics wait.
    this.heldBack(Infinity)
    if (this.phase === 'recovering') await this.scope.sleep(LARGE_LOG_DELAY_MS)
  }

  get tableConfig(): TableConfig {
    return { topicId: this.topicId, name: this.name, layout: this.newLayout }
  }

  /** Whether other shards may have written to the table. No shard writes before the first one has created it. */
  get mayOthersHaveWritten(): boolean {
    return this.isSplit && (!this.isNew || this.#table.isLoaded)
  }

  #newTable(): DeltaTable {
    const { store, env, checkpoints, host, warn } = this.#services
    return new DeltaTable(store, env, this.#record.location, {
      checkpoints,
      owner: new TableOwnership(this, this.#services),
      isReadOnly: host.isReadOnly,
      warn: (message, fields) => warn(message, { topic: this.name, ...fields }),
    })
  }

  // ---- the parts --------------------------------------------------------------------------------------------------------------

  get flushes(): FlushSchedule {
    return (this.#flushes ??= new FlushSchedule(this, this.#services.flush))
  }
  get encoding(): TypedEncoding {
    const { env, parquet, layouts, warn } = this.#services
    return (this.#encoding ??= new TypedEncoding(this, parquet, {
      clock: env.clock,
      layouts,
      warn: (message, err) => warn(message, { topic: this.record.name, err }),
    }))
  }
  get backfill(): Backfill {
    return (this.#backfill ??= new Backfill(this, this.maintenance.deps))
  }
  get committedFiles(): CommittedFiles {
    return (this.#committedFiles ??= new CommittedFiles(this, this.#services.committedFiles))
  }
  get madeCommittedFiles(): CommittedFiles | undefined {
    return this.#committedFiles
  }
  get maintenance(): TableMaintenance {
    return (this.#maintenance ??= new TableMaintenance(this, this.#services.maintenance))
  }
  get appended(): AppendedRows {
    return (this.#appended ??= new AppendedRows(this, this.#services.appended))
  }
  get inheritedFiles(): InheritedFiles {
    return (this.#inheritedFiles ??= new InheritedFiles(this, this.#services.repair))
  }

  /** The handlers for calls from other shards and from readers. */
  get handlers(): Handlers<ShardCalls> {
    const flushForRead = async (): Promise<ReadFlush> => {
      const flushed = await this.flushForRead()
      return 'version' in flushed && runsBackfills(this) && this.#mayRewrite ? { ...flushed, isRetyped: true } : flushed
    }
    const retypeForRead = (): Promise<TablePlace> => this.#backfillForRead()
    const positionsInMemory = async (): Promise<[number, number]> => [
      this.table.isLoaded ? this.table.snapshot.version : -1,
      this.logs.reduce((sum, log) => sum + log.stableEnd, 0),
    ]
    const reads = { flushForRead, retypeForRead, positionsInMemory }
    const erasures = (this.#erasures ??= new ShardErasures(this, this.#services.maintenance)).handlers
    const current = currentHandlers(() => this.currentMaintainer, this.#services.env, this.scope.signal)
    const flushes = { ...this.flushes.flusher.handlers, flushAlong: () => this.flushes.flushAlong() }
    return { ...flushes, ...this.appended.handlers, ...tableHandlers(this), ...erasures, ...current, ...reads }
  }

  /**
   * Resolves once the table has all records that were stable at the call: to a version that contains them, or to the reason why the table
   * accepts no records.
   */
  flushForRead(): Promise<ReadFlush> {
    return (this.#readFlushes ??= new ReadFlushes(this, this.#services.env.clock)).flushForRead()
  }

  get currentMaintainer(): CurrentMaintainer | null {
    return this.#services.currentMaintainerOf(this.id)
  }

  /** Drops flushed records from memory: batches, decoded rows, and files that have left the table. */
  forgetRows(): void {
    this.rowsChanged()
    this.#services.releaseChunks(this.#table)
    this.#committedFiles?.dropReplaced()
  }

  /** For reads of the table: waits for the backfill that brings another program's update into the messages that are stored as bytes. */
  async awaitUpdates(): Promise<void> {
    if (!runsBackfills(this) || !this.#mayRewrite) return
    await this.table.catchUp(TABLE_AGE_MAX_MS)
    const { bytesUpdatedAt } = this.table.snapshot.foreign
    if (bytesUpdatedAt < 0 || bytesUpdatedAt === this.#awaitedUpdateAt) return
    // The backfill needs the offsets of the new files.
    const handedOver = this.appendedIf(hasAppendedWork)?.handedOver()
    if (handedOver != null) await withTimeout(this.#services.env.clock, BACKFILL_WAIT_MAX_MS, handedOver, this.scope.signal)
    await this.#backfillForRead()
    this.#awaitedUpdateAt = bytesUpdatedAt
  }

  /**
   * Advances the backfill for a reader. The reader does not fail if the backfill fails or takes long: the table says what its rows lack.
   */
  async #backfillForRead(): Promise<TablePlace> {
    await this.ensureTable()
    await this.#awaitBackfill(BACKFILL_WAIT_MAX_MS, () => this.backfill.advanceForReader(step => this.maintenance.urgentStep(step)))
    return placeOf(this.table)
  }

  async #awaitBackfill(waitMs: number, advance: () => Promise<void>): Promise<void> {
    const { env, maintenance } = this.#services
    const turns = this.scope.attempt(advance, error => maintenance.observer.failed(this.name, 'retyping', error))
    await withTimeout(env.clock, waitMs, turns, this.scope.signal)
    if (this.backfill.state === 'more') this.maintenance.requestPass()
  }

  /** Whether the table may have files, and this process may write to it. */
  get #mayRewrite(): boolean {
    return this.phase === 'flushing' && !this.#services.host.isReadOnly && (this.isSplit || this.hasFlushed)
  }

  /** Bytes of the data files that still need a backfill, as last measured. */
  get untypedBytes(): number {
    return this.#backfill?.bytesLeft ?? 0
  }

  /** The bytes that the table stores beside its live files. */
  get removedBytes(): number {
    return this.#maintenance?.upkeep.removedBytes ?? 0
  }

  /** Age of the oldest maintenance step that is due and not done; 0 if there is none. */
  get maintenanceLagMs(): number {
    return this.#maintenance?.lagMs ?? 0
  }

  /** Whether the last round of flushing has left committed transactions of this shard out of the table. */
  get hasHeldCommits(): boolean {
    return this.#flushes?.flusher.hasHeldCommits ?? false
  }

  /** The current time between two flushes, in milliseconds. */
  get flushIntervalMs(): number {
    return this.#flushes?.intervalMs ?? intervalMinMs(this, this.#services.flush.options)
  }

  /** Flushes once, unless nothing waits. Never rejects. */
  async flushNow(): Promise<void> {
    if (this.phase === 'flushing' && flushableBytes(this) > 0) await this.flushes.flushNow()
  }

  widen(columns: readonly ColumnPath[]): Promise<void> {
    return (this.#widening ??= new ColumnWidening(this, this.#services.widening)).widen(columns)
  }

  async swapFor(wishes: readonly string[]): Promise<void> {
    // A shutdown or a move must not wait.
    if (!this.#mayRewrite || this.#services.host.isClosing || this.isClosed) return
    await this.#awaitBackfill(SWAP_WAIT_MAX_MS, () => this.backfill.advanceForFlush(wishes, step => this.maintenance.urgentStep(step)))
  }

  committed(files: readonly CommittedFile[]): void {
    if (this.isClosed) return
    this.#services.copies.add(this.#table.recent.copiesNotDurable.map(copy => ({ shardId: this.id, ...copy })))
    this.committedFiles.keep(files)
    // Flushes during a shutdown leave maintenance to the next leader.
    if (!this.#services.host.isClosing) this.maintenance.committed()
  }

  heldBack(bytes: number): void {
    if (this.#lateBytes > 0 && bytes !== Infinity) {
      const left = this.logs.reduce((sum, log) => sum + log.unflushedBytes, 0)
      this.#lateBytes = left < commitBytesMax(this) ? 0 : Math.min(this.#lateBytes, left)
    }
    // After this term has ended, the backlog may already count batches of the shard's next term, so it is left alone.
    if (!this.isClosed) this.#services.backlog.setHeldBack(this.id, Math.max(bytes, this.#lateBytes))
  }

  /**
   * Starts the maintenance that is due, so that a table without new commits is maintained too. `mayBeginSweep` allows a search for orphaned
   * files. A table that was never written to or maintained needs no check.
   */
  checkMaintenance(mayBeginSweep: boolean): void {
    if (mayBeginSweep && (this.isSplit || this.hasFlushed)) this.maintenance.check(true)
    else if (runsBackfills(this) && this.#mayRewrite) this.maintenance.check(false)
    else this.#maintenance?.check(false)
  }

  get held(): Promise<void> | null {
    return this.#held?.promise ?? null
  }

  /** Must be called before the table is read for a take-over: rows of other programs get no offsets until `release`. */
  hold(): void {
    this.#held = Promise.withResolvers()
  }

  release(): void {
    this.#held?.resolve()
    this.#held = undefined
    this.appendedIf(hasAppendedWork)?.changed()
  }

  /**
   * Resolves when the rows that other programs have appended to the current snapshot have become records, or cannot at present. Null if
   * there is nothing to wait for.
   */
  handedOver(): Promise<void> | null {
    return this.#appended?.handedOver() ?? null
  }

  /** Why consumers wait for the offsets that are reserved for appended rows; null if they do not, or only briefly. */
  get appendedTrouble(): string | null {
    return this.#appended?.trouble ?? null
  }

  /** Returns the `AppendedRows` part. Most tables never have another writer, so it is created only if `isNeeded` returns true. */
  appendedIf(isNeeded: (shard: AppendedShard) => boolean): AppendedRows | undefined {
    return this.#appended ?? (!this.#services.host.isReadOnly && isNeeded(this) ? this.appended : undefined)
  }

  /** Drops the flushed batches that are in memory. */
  rowsChanged(): void {
    for (const log of this.logs) log.forgetFlushed(log.flushedOffset)
  }

  /** Polls the journal, and returns whether this process still leads the shard. Throws StoreError. */
  async isStillLed(): Promise<boolean> {
    const { journal, incarnation, host } = this.#services
    if (host.isReadOnly) return false
    await journal.pollToProvenEnd()
    return isLive(journal.state, incarnation) && storedTopic(journal.state, this.topicId) !== undefined && !this.isClosed
  }
}
