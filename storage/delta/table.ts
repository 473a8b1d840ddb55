/**
 * One topic's Delta table: created once, followed commit by commit, and changed by put-if-absent of the next version.
 *
 * The Delta log is the truth about what is in the table; the snapshot here is a cache of it. Every version is settled by
 * occupying its key (`createOnce`), so a commit whose reply was lost is never applied twice (P4). Operations on one table
 * run one after the other.
 */
import type { Env } from '../env.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { layoutOfFile } from '../old-formats/partitioned-tables.ts'
import { deltaCommitKey } from '../paths.ts'
import { allEnded } from '../tasks/all-ended.ts'
import { Serial } from '../tasks/serial.ts'
import { SingleFlight } from '../tasks/single-flight.ts'
import { assertNever } from '../types.ts'
import type { TopicId } from '../types.ts'
import { parseCommitInSlices } from './actions.ts'
import type { Commit, Metadata } from './actions.ts'
import { appendedSuffix } from './app-ids.ts'
import { assertChange, commitOf, judge, suspensionOf } from './change.ts'
import type { CommitOutcome, TableChange } from './change.ts'
import { readHint } from './checkpoint-hint.ts'
import { DeltaError, isLogLost } from './errors.ts'
import { damageAdvice, damageMessages, isOwnCommit } from './foreign-files.ts'
import { incidentOf, withIncidents } from './incidents.ts'
import type { Incident } from './incidents.ts'
import { parallelGets, readInOrder } from './load.ts'
import type { LoadedTable } from './load.ts'
import { LogWriter, validityMs } from './log-writer.ts'
import { missingFiles } from './missing-files.ts'
import { RecentCommits } from './recent-commits.ts'
import type { CommitCopy } from './recent-commits.ts'
import { creation, isTableOf, logIdProperty, recreation } from './schema.ts'
import type { TableConfig } from './schema.ts'
import type { ShardRemains } from './shard-remains.ts'
import { Snapshot } from './snapshot.ts'
import type { FoundInFile, SnapshotView, TableFile } from './snapshot.ts'
import type { OffsetRange } from './stats.ts'
import { TableLoader } from './table-loader.ts'
import type { TableOptions, TableOwner } from './table-options.ts'

export type { TableOptions }

export interface KnownCheckpoint {
  readonly version: number
  /** Number of removed files that it still names. */
  readonly tombstones: number
}

export type CreateTableOutcome =
  | { readonly kind: 'created' }
  /** The table of this topic exists already. */
  | { readonly kind: 'exists' }
  /** Another table is at the location; `by` describes it, for messages. */
  | { readonly kind: 'occupied'; readonly by: string }

export interface FlushedOffset {
  readonly offset: number
  /**
   * `files`: the table has no transaction for the partition. Either the partition was never flushed, or another writer erased the
   * transaction; in that case flushes may have gone further than `offset`.
   */
  readonly source: 'txn' | 'files'
}

const txnRetentionProperty = 'delta.setTransactionRetentionDuration'
const ownIdsKeptMax = 1000
/** Commits that one poll reads at most. */
const pollCommitsMax = 1000
const actionsPerTurnMax = 5000

export class DeltaTable {
  readonly location: string
  /** The commits that another writer may still replace. */
  readonly recent: RecentCommits
  readonly #store: ObjectStore
  readonly #env: Env
  readonly #options: TableOptions
  readonly #owner: TableOwner
  #snapshot: Snapshot | undefined
  /** The snapshot may differ from the log and must be read anew. */
  #stale = false
  /** Monotonic time at which the snapshot's version was last known to be in the log. */
  #confirmedAt = 0
  #vacuums = 0
  #endSeenAt = -Infinity
  #foreignSeenAt = -Infinity
  readonly #catchingUp = new SingleFlight()
  #checkpoint: KnownCheckpoint = { version: -1, tombstones: 0 }
  #filesRemovedAt = -1
  readonly #serial = new Serial()
  /** Newest commits of Bayou in the log, by commit id. */
  readonly #ownIds = new Map<string, number>()
  readonly #writer: LogWriter
  readonly #loader: TableLoader
  /** Set by `create`, and needed to begin a new log if the old one is lost. */
  #config: TableConfig | null = null
  #incidents: readonly Incident[] = []

  constructor(store: ObjectStore, env: Env, location: string, options: TableOptions) {
    this.#store = store
    this.#env = env
    this.location = location
    this.#options = options
    this.#owner = options.owner ?? {}
    this.recent = new RecentCommits(store, env.clock, location, this.#owner)
    this.#writer = new LogWriter(store, env, location, this.recent, options)
    this.#loader = new TableLoader(store, env, location, this.recent, this.#writer, { ...options, report: this.report.bind(this) })
  }

  /** The table as it was read last. @throws DeltaError `missing` before `create` or `load`. */
  get snapshot(): SnapshotView {
    return this.#loaded()
  }

  get isLoaded(): boolean {
    return this.#snapshot !== undefined
  }

  /** Why nothing can be written at the moment, or null. */
  get suspended(): string | null {
    return suspensionOf(this.#loaded())
  }

  /** Monotonic time at which the snapshot's version was last seen to be the newest in the log. */
  get endSeenAt(): number {
    return this.#endSeenAt
  }

  /** Monotonic time at which the last commit of another writer was read. */
  get foreignSeenAt(): number {
    return this.#foreignSeenAt
  }

  /** Increases whenever a VACUUM of another writer may have begun or ended. It may have deleted files that the table needs. */
  get vacuums(): number {
    return this.#vacuums
  }

  /** The newest checkpoint that is known; version -1 for none. */
  get checkpoint(): KnownCheckpoint {
    return this.#checkpoint
  }

  /** The last version that may have removed files from the table; -1 for none. */
  get filesRemovedAt(): number {
    return this.#filesRemovedAt
  }

  /** Copies of commits that another writer may still replace, for the checkpoints of the lane. */
  get recentCommits(): readonly CommitCopy[] {
    return this.recent.copies
  }

  /** The newest version up to which no other writer can replace a commit of ours any more. */
  get settledVersion(): number {
    return Math.min(this.#loaded().version, this.recent.firstVersion - 1)
  }

  /** Files in the table that recent commits of ours have added. */
  get recentFiles(): readonly TableFile[] {
    const snapshot = this.#loaded()
    return this.recent.adds.flatMap(add => snapshot.liveFile(add) ?? [])
  }

  /**
   * For a commit that another shard has made with files of this process: notes that this process checks those files itself, so that the
   * commit needs no further check of them. Returns the commit's version; null if it was not read from the log.
   */
  claim(commitId: string): number | null {
    this.recent.vouchFor(commitId)
    return this.#ownIds.get(commitId) ?? null
  }

  /** Resolves when the copies of all commits are durable in the lane. Throws StoreError. */
  keepCopies(): Promise<void> {
    return this.#writer.keepCopies()
  }

  /** The incidents reported since this process opened the table. */
  get incidents(): readonly Incident[] {
    return this.#incidents
  }

  /** Warns of damage that cannot be repaired, in the log and in the status of the topic. */
  report(message: string, fields: Readonly<Record<string, unknown>>): void {
    this.noteIncident(message, fields)
    this.#options.warn?.(message, fields)
  }

  /** Like `report`, but logs no warning. */
  noteIncident(message: string, fields: Readonly<Record<string, unknown>>): void {
    this.#incidents = withIncidents(this.#incidents, [incidentOf(this.#env.clock.now(), message, fields)])
  }

  /**
   * Resolves when the owner has made the repairs without which readers would miss rows, or get rows at wrong offsets. Rejects with a
   * StoreError if that takes long.
   */
  async repaired(): Promise<void> {
    await this.#owner.repaired?.()
  }

  /** Notes a checkpoint that this process has written. */
  noteCheckpoint(checkpoint: KnownCheckpoint): void {
    if (checkpoint.version > this.#checkpoint.version) this.#checkpoint = checkpoint
  }

  /** The next operation reads the table anew, because the snapshot may differ from the log. */
  invalidate(): void {
    this.#stale = true
  }

  /** What this shard knows of the table, for the first shard when it begins a new log. */
  get remains(): ShardRemains {
    const remains = (): ShardRemains => this.#loader.remainsOf(this.#snapshot ?? null)
    return {
      leaveLog: () => this.#serial.run(() => this.invalidate()).then(() => remains().leaveLog()),
      addRemains: taken => remains().addRemains(taken),
    }
  }

  /** From now on, a lost log is replaced by a new one, as it is after `create`. */
  allowRemake(config: TableConfig): void {
    this.#config = config
  }

  /** Reads the table if there is one. If its log is gone or has no beginning, returns `missing` and leaves the repair to `create`. */
  open(topicId: TopicId): Promise<CreateTableOutcome | { readonly kind: 'missing' }> {
    const { isLoaded: wasLoaded } = this
    return this.#exclusive(async () => {
      try {
        // Callers that have waited for the first load share it.
        if (wasLoaded || !this.isLoaded) await this.#load()
      } catch (error) {
        if (isLogLost(error)) return { kind: 'missing' }
        throw error
      }
      return this.#compareIdentity(topicId)
    })
  }

  /**
   * Writes version 0 unless the table exists. Safe to repeat, also after a lost reply and by several brokers at once.
   * @throws StoreError if the outcome is not known; then call again.
   */
  create(config: TableConfig, commitId: string): Promise<CreateTableOutcome> {
    const { isLoaded: wasLoaded } = this
    return this.#exclusive(async () => {
      this.#config = config
      // Try to load the table first: in a log that was cleaned up, version 0 is free again.
      if ((!wasLoaded && this.isLoaded) || (await this.#tryLoad())) return this.#compareIdentity(config.topicId)
      // The log may have been removed while no process ran.
      const { adds, txns, hadLog } = await this.#loader.remainingFiles()
      const commit = { ...(hadLog ? recreation : creation)(config, commitId, this.#env.clock.now(), adds), txns }
      this.recent.forgetAll()
      const written = await this.#writer.write(0, commit, commitId)
      if (written.kind === 'created') {
        const snapshot = new Snapshot()
        snapshot.apply(0, commit)
        this.#adopt({ snapshot, checkpointVersion: -1, tombstones: 0, commitIds: new Map([[commitId, 0]]), newestOwn: [], others: [] })
        return { kind: 'created' }
      }
      await this.#load()
      return this.#compareIdentity(config.topicId)
    })
  }

  /**
   * Reads the table from the store, whatever is in memory.
   * @throws DeltaError `missing`, `corrupt`, `unsupported`; StoreError.
   */
  load(): Promise<SnapshotView> {
    return this.#exclusive(() => this.#load())
  }

  /**
   * Reads the commits that came since, unless the end of the log was seen within `ageMaxMs`. For readers, which may see changes of other
   * writers a little late. Costs nothing while our own commits follow each other closely.
   * @throws StoreError, DeltaError as `load`
   */
  async catchUp(ageMaxMs: number): Promise<void> {
    if (!this.#stale && this.#env.clock.monotonic() - this.#endSeenAt <= ageMaxMs) return
    await this.#catchingUp.run(() => this.poll())
  }

  /**
   * Like `catchUp`, but never shares a read that began before the call. Reads at most a thousand commits; costs one GET if there is none.
   */
  poll(): Promise<void> {
    return this.#exclusive(async () => {
      await this.#current()
      let left = pollCommitsMax
      await this.#advance(() => --left > 0)
    })
  }

  /**
   * Commits the change at the next free version, rebasing over other writers' commits as long as `judge` allows it.
   *
   * @throws StoreError when the store does not answer in time. The change may be in the table, now or later: call again
   *   with the same change until there is an outcome, and delete nothing that it refers to before.
   * @throws DeltaError `invalid` for a change that could never be committed.
   */
  commit(change: TableChange): Promise<CommitOutcome> {
    assertChange(change)
    return this.#exclusive(() => this.#commit(change))
  }

  /**
   * Reads back those of our recent commits that are due, and redoes any that another writer has replaced. Call it every few seconds while
   * there are `recentCommits`. `ageMinMs` replaces the usual age for the first read. Throws StoreError, DeltaError as `load`.
   */
  checkRecentCommits(ageMinMs?: number): Promise<void> {
    return this.#exclusive(async () => {
      await this.#checked(ageMinMs)
    })
  }

  /**
   * Returns those of `paths` (as in add actions) that are not in the store: a VACUUM without retention deletes files that no commit refers
   * to yet.
   */
  missingFiles(paths: readonly string[]): Promise<readonly string[]> {
    return missingFiles(this.#store, this.location, paths)
  }

  /**
   * Returns the offset up to which a partition is flushed, which is the version of our own transaction. If another writer erased the
   * transaction, the files that Bayou wrote are a lower bound; the checkpoint of the lane may know of more. Rows of other writers never
   * count, whatever offsets they have: those at reserved offsets are in the table before the records that precede them.
   */
  flushedOffset(appId: string, partition: number, isReserved?: (offset: number) => boolean): FlushedOffset {
    const snapshot = this.#loaded()
    const txn = snapshot.txn(appId)
    if (txn !== undefined) return { offset: txn, source: 'txn' }
    const hasAppended = snapshot.txn(appId + appendedSuffix) !== undefined
    return { offset: hasAppended ? 0 : snapshot.greatestOwnOffset(partition, isReserved) + 1, source: 'files' }
  }

  /** Sets the offsets of a file without statistics, as found in its content. Ignored if the file is gone. */
  provideRange(path: string, range: OffsetRange, found: FoundInFile = {}): void {
    this.#loaded().provideRange(path, range, found)
  }

  async #commit(change: TableChange): Promise<CommitOutcome> {
    const [{ layout }] = await allEnded([this.#checked(), this.#writer.keepCopies()])
    const wrong = change.adds.find(add => layoutOfFile(add) !== layout)
    if (wrong !== undefined) throw new DeltaError('invalid', `${wrong.path} does not fit the partitioning of the table`)
    const triesMax = this.#options.rebaseTriesMax ?? 64
    let winner: number | null = null
    for (let tries = 0; tries < triesMax; tries++) {
      const landed = this.#ownIds.get(change.commitId)
      if (landed !== undefined) return { kind: 'committed', version: landed }
      let verdict = judge(this.#loaded(), change, winner)
      if (verdict.kind === 'suspended') {
        // The other writer may have removed the feature that suspended the table.
        await this.#advance(() => true)
        verdict = judge(this.#loaded(), change, winner)
      }
      if (verdict.kind !== 'ready') return verdict
      const snapshot = this.#loaded()
      const version = snapshot.version + 1
      const commit = commitOf(change, this.#env.clock.now(), snapshot, this.#owner.partitions?.first)
      const written = await this.#writer.write(version, commit, change.commitId)
      switch (written.kind) {
        case 'created':
          this.#accept(snapshot, version, commit)
          this.#endSeenAt = this.#confirmedAt
          return { kind: 'committed', version }
        case 'hole':
          // The log was cleaned up beyond this version during the write, so no reader will ever see the commit.
          return this.#commitAfterHole(change)
        case 'taken':
          await this.#acceptRead(version, written.commit)
          break
        default:
          return assertNever(written)
      }
      // Apply one commit at a time, so that `winner` is the one that made the change impossible.
      const isReadyAfter = (applied: number): boolean => judge(this.#loaded(), change, (winner = applied)).kind === 'ready'
      if (isReadyAfter(version)) await this.#advance(isReadyAfter)
      if (tries >= 3) await this.#env.clock.sleep(this.#env.random() * Math.min(200, 5 * 2 ** (tries - 3)))
    }
    return { kind: 'conflict', winner, reason: 'contention', detail: `lost ${triesMax} versions in a row to other writers` }
  }

  async #commitAfterHole(change: TableChange): Promise<CommitOutcome> {
    this.#options.warn?.('a commit arrived after its part of the log was cleaned up', { location: this.location })
    const snapshot = await this.#load()
    const verdict = judge(snapshot, change, snapshot.version)
    if (verdict.kind !== 'ready') return verdict
    return { kind: 'conflict', winner: snapshot.version, reason: 'contention', detail: 'the log moved on while the commit was on its way' }
  }

  /**
   * Applies the next versions one by one, until there is none or `goesOn` returns false. Each round requests as many commits as were found
   * so far, so that a table that is far behind takes few round trips, and one that is not wastes no request.
   */
  async #advance(goesOn: (applied: number) => boolean): Promise<void> {
    const { clock } = this.#env
    for (let found = 0; ;) {
      const first = this.#loaded().version + 1
      const askedAt = clock.monotonic()
      const keys = Array.from({ length: Math.min(Math.max(1, found), parallelGets) }, (_, i) => deltaCommitKey(this.location, first + i))
      for await (const { index, key, bytes } of readInOrder(this.#store, keys)) {
        const version = first + index
        // After a huge commit the table was loaded anew.
        if (version !== this.#loaded().version + 1) break
        if (bytes === null) {
          this.#endSeenAt = askedAt
          return
        }
        await this.#acceptRead(version, await parseCommitInSlices(bytes, key, clock))
        found++
        if (!goesOn(version)) return
        // Yield to the event loop: commits that were fetched together would otherwise all be applied in one turn of it.
        if (index + 1 < keys.length) await clock.sleep(0)
      }
    }
  }

  /**
   * Applies a commit read from the log. A huge one needs many time slices, and readers must not see it half applied: they keep the old
   * snapshot while a new one is loaded.
   */
  async #acceptRead(version: number, commit: Commit): Promise<void> {
    const actions = commit.adds.length + commit.removes.length + commit.txns.length
    if (actions <= actionsPerTurnMax || isOwnCommit(commit)) return this.#accept(this.#loaded(), version, commit)
    this.#foreignSeenAt = this.#env.clock.monotonic()
    if ((await this.#load()).version < version) throw new DeltaError('corrupt', `${this.location}: version ${version} is not listed`)
  }

  #accept(snapshot: Snapshot, version: number, commit: Commit): void {
    snapshot.apply(version, commit)
    this.#reportDamage(snapshot)
    if (commit.removes.length > 0) this.#filesRemovedAt = version
    this.#confirmedAt = this.#env.clock.monotonic()
    if (commit.metadata !== undefined) this.#watch(commit.metadata)
    const id = commit.commitInfo?.bayouCommitId
    if (typeof id !== 'string') this.#foreignSeenAt = this.#confirmedAt
    if (typeof id !== 'string' || snapshot.foreign.pending.size > 0) this.#owner.foreignChanged?.()
    if (typeof id === 'string') {
      this.recent.notice(version, commit)
      this.#ownIds.set(id, version)
      for (const oldest of this.#ownIds.keys()) {
        if (this.#ownIds.size <= ownIdsKeptMax) break
        this.#ownIds.delete(oldest)
      }
      return
    }
    if (commit.commitInfo?.operation?.startsWith('VACUUM') === true) this.#noteVacuum()
    if (snapshot.rowsChangedAt === version) this.#owner.rowsChanged?.()
  }

  /**
   * Returns the snapshot if its version is still in the log, and reloads the table otherwise. While a process sleeps, the log may be
   * cleaned up past its version, and a commit in that gap would never be seen. A shard that is behind the newest checkpoint reloads too:
   * that saves many reads, and another shard may be about to clean up the commits in between.
   */
  async #fresh(): Promise<Snapshot> {
    const snapshot = this.#snapshot
    if (snapshot === undefined || this.#stale) return this.#load()
    if (this.#env.clock.monotonic() - this.#confirmedAt > validityMs) {
      if ((await this.#store.head(deltaCommitKey(this.location, snapshot.version))) === null) return this.#load()
      const hint = this.#owner.isSplit === true ? await readHint(this.#store, this.location) : null
      if (hint !== null && hint.version > snapshot.version) return this.#load()
      this.#confirmedAt = this.#env.clock.monotonic()
    }
    return snapshot
  }

  /**
   * The snapshot for a read of the log. Also checks the recent commits of other shards, which a shard that never commits would otherwise
   * not do.
   */
  #current(): Promise<Snapshot> {
    return this.recent.hasOthers ? this.#checked() : this.#fresh()
  }

  /** The snapshot, after recent commits of ours were found in place or were made again. */
  async #checked(ageMinMs?: number): Promise<Snapshot> {
    const snapshot = await this.#fresh()
    if (await this.recent.areInPlace(ageMinMs)) return snapshot
    this.#stale = true
    return await this.#load()
  }

  async #load(): Promise<Snapshot> {
    const loaded = await this.#loader.load(this.#snapshot ?? null, this.#config)
    const snapshot = this.#adopt(loaded)
    this.#stale = !loaded.isWhole
    return snapshot
  }

  #adopt(loaded: LoadedTable): Snapshot {
    const wasReplaced = this.recent.takeReplaced()
    if (this.#snapshot !== undefined) {
      // If one of our commits was replaced, the old snapshot has passed its version without applying the commit that is there now, which
      // may have changed rows.
      const hasChanged =
        wasReplaced || !continues(loaded.snapshot, this.#snapshot) || loaded.snapshot.rowsChangedAt > this.#snapshot.version
      loaded.snapshot.rowsEpoch = this.#snapshot.rowsEpoch + (hasChanged ? 1 : 0)
      if (hasChanged) this.#owner.rowsChanged?.()
      loaded.snapshot.provideFrom(this.#snapshot)
    }
    const isKnown = this.#snapshot !== undefined
    this.#snapshot = loaded.snapshot
    this.#reportDamage(loaded.snapshot)
    if (isKnown) this.#noteVacuum()
    else this.#owner.loaded?.(loaded.snapshot)
    this.#stale = false
    this.#watch(loaded.snapshot.metadata)
    this.#confirmedAt = this.#env.clock.monotonic()
    this.#endSeenAt = this.#confirmedAt
    this.#checkpoint = { version: loaded.checkpointVersion, tombstones: loaded.tombstones }
    this.#filesRemovedAt = loaded.snapshot.version > 0 ? loaded.snapshot.version : -1
    this.#ownIds.clear()
    for (const [id, version] of loaded.commitIds) this.#ownIds.set(id, version)
    if (loaded.snapshot.version - loaded.checkpointVersion > loaded.commitIds.size) this.#foreignSeenAt = this.#confirmedAt
    this.#owner.foreignChanged?.()
    return loaded.snapshot
  }

  async #tryLoad(): Promise<boolean> {
    try {
      await this.#load()
      return true
    } catch (error) {
      if (error instanceof DeltaError && error.kind === 'missing') return false
      throw error
    }
  }

  #reportDamage({ foreign }: Snapshot): void {
    for (const { kind, version } of foreign.damage.splice(0)) this.report(damageMessages[kind], { version, advice: damageAdvice[kind] })
  }

  #noteVacuum(): void {
    this.#vacuums++
    this.#owner.vacuumed?.()
    this.recent.doubtInherited()
  }

  /** Warns if the table has the property that makes other writers drop old transactions from their checkpoints; see `flushedOffset`. */
  #watch(metadata: Metadata): void {
    const value = metadata.configuration[txnRetentionProperty]
    if (value !== undefined)
      this.#options.warn?.('other writers may erase transactions', { location: this.location, [txnRetentionProperty]: value })
  }

  #compareIdentity(topicId: TopicId): CreateTableOutcome {
    const { metadata } = this.#loaded()
    if (isTableOf(metadata, topicId)) return { kind: 'exists' }
    // The table is not this topic's, so its snapshot must not be used. It may be gone by the next call.
    this.#snapshot = undefined
    return { kind: 'occupied', by: `the Delta table ${metadata.name ?? ''} with the id ${metadata.id}` }
  }

  #loaded(): Snapshot {
    if (this.#snapshot === undefined) throw new DeltaError('missing', `${this.location} was not loaded`)
    return this.#snapshot
  }

  #exclusive<T>(task: () => Promise<T>): Promise<T> {
    return this.#owner.operate?.(() => this.#serially(task)) ?? this.#serially(task)
  }

  /**
   * Runs a task in the serial queue. If the log is lost, the shard asks for a new one from outside the queue, because the first shard then
   * waits for its `remains`, which use the queue.
   */
  async #serially<T>(task: () => Promise<T>): Promise<T> {
    try {
      return await this.#serial.run(task)
    } catch (error) {
      if (!isLogLost(error) || (await this.#owner.askForLog?.()) !== true) throw error
      return await this.#serial.run(task)
    }
  }
}

/** Whether both snapshots come from the same log. One that was begun anew counts its versions from 0, and may lack rows. */
function continues(newer: Snapshot, older: Snapshot): boolean {
  const logOf = ({ metadata }: Snapshot): string => `${metadata.id}/${metadata.configuration[logIdProperty]}`
  return newer.version >= older.version && logOf(newer) === logOf(older)
}
