/**
 * Loads a table and repairs damage that other writers did to its log: replaced commits of ours are made again, and a removed log is
 * replaced by a new one. The table is not available before that, because readers would skip the missing records.
 */
import type { Env } from '../env.ts'
import { provingAbsence } from '../objects/absence.ts'
import { StoreError } from '../objects/object-store.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { isOwnDataFile } from '../paths.ts'
import { eachInSteps, runInSlices } from '../tasks/time-slices.ts'
import { decodePath, fileKey } from './actions.ts'
import type { AddFile, Commit } from './actions.ts'
import { commitOf, suspensionOf } from './change.ts'
import type { TableChange } from './change.ts'
import { DeltaError } from './errors.ts'
import { isOwnCommit } from './foreign-files.ts'
import { loadTable, readCommit, readCommits } from './load.ts'
import type { LoadedTable, VersionedCommit } from './load.ts'
import type { LogWriter } from './log-writer.ts'
import { findRemains, mayLack } from './lost-log.ts'
import type { RemainingFiles, Remains } from './lost-log.ts'
import { missingFiles } from './missing-files.ts'
import type { RecentCommits, ReplacedCommit } from './recent-commits.ts'
import { isFlushedAgain, isLostHandOver, repeatedChange, repeats } from './replaced-commit.ts'
import type { LaterLog } from './replaced-commit.ts'
import { logIdProperty, recreation } from './schema.ts'
import type { TableConfig } from './schema.ts'
import { shareOf } from './shard-commits.ts'
import { gatherRemains, withShard } from './shard-remains.ts'
import type { LogPosition, ShardRemains } from './shard-remains.ts'
import { sharingColumnStats } from './snapshot.ts'
import type { Snapshot } from './snapshot.ts'
import type { TableOptions, TableOwner } from './table-options.ts'

export interface RepairedTable extends LoadedTable {
  /** False if a replaced commit could not be made again because the table is suspended. Its files are then in the snapshot only. */
  readonly isWhole: boolean
}

interface LoaderOptions extends TableOptions {
  /** Warns of damage that cannot be repaired, in the broker's log and in the status of the topic. */
  readonly report: NonNullable<TableOptions['warn']>
}

/**
 * The newest commit of a previous leader is watched (copied and checked again, in case another writer replaces it) if it is not older than
 * this by our clock, which may differ from that leader's, or if the lanes do not know of it.
 */
const NOTICED_AGE_MAX_MS = 3_600_000

/** Commits that are searched for statistics. Files whose statistics are not found are read instead, when their offsets are needed. */
const STATISTICS_COMMITS_MAX = 1000

/** Commits of other shards that are searched for the last one of this shard. */
const OTHER_COMMITS_MAX = 1024

export class TableLoader {
  readonly #store: ObjectStore
  readonly #env: Env
  readonly #location: string
  readonly #recent: RecentCommits
  readonly #writer: LogWriter
  readonly #options: LoaderOptions
  readonly #owner: TableOwner

  constructor(store: ObjectStore, env: Env, location: string, recent: RecentCommits, writer: LogWriter, options: LoaderOptions) {
    this.#store = store
    this.#env = env
    this.#location = location
    this.#recent = recent
    this.#writer = writer
    this.#options = options
    this.#owner = options.owner ?? {}
  }

  /**
   * @param known the table as it was read before, null if it was not
   * @param config of the table, null if the caller may not create it
   * @throws DeltaError `missing`, `truncated`, `corrupt`, `unsupported`; StoreError
   */
  async load(known: Snapshot | null, config: TableConfig | null): Promise<RepairedTable> {
    const loaded = await this.#loadOrRemake(known, config)
    const logId = loaded.snapshot.metadata.configuration[logIdProperty]
    if (logId !== undefined) this.#recent.forgetOtherLogs(logId)
    const mayBeBehind = loaded.newestOwn.length === 0 && (known === null || this.#owner.isSplit === true)
    for (const one of mayBeBehind ? await this.#newsInCheckpoint(loaded) : loaded.newestOwn) this.#noticeNewest(one)
    const noticeOther = ({ version, commitInfo }: LoadedTable['others'][number]): void => this.#recent.noticeOther(version, commitInfo)
    if (loaded.others.length > 0) await runInSlices(this.#env.clock, eachInSteps(loaded.others, noticeOther))
    const isWhole = await this.#repeatAll(loaded, await this.#recent.findReplaced(loaded))
    // A checkpoint of another writer may have dropped the transactions of recent commits.
    for (const txn of this.#recent.transactionsUpTo(loaded.checkpointVersion))
      if ((loaded.snapshot.txn(txn.appId) ?? -1) < txn.version) loaded.snapshot.absorb({ txns: [txn] }, 0)
    return { ...loaded, isWhole }
  }

  async #loadOrRemake(known: Snapshot | null, config: TableConfig | null): Promise<LoadedTable> {
    const { checkpoints } = this.#options
    const load = (): Promise<LoadedTable> =>
      loadTable(this.#store, this.#env.clock, this.#location, checkpoints, {
        shard: this.#owner.partitions,
        columnStatsOf: sharingColumnStats(key => known?.fileByKey(key)),
        beforeLargeLog: version => this.#owner.beforeLargeLog?.(version),
      })
    try {
      return await load()
    } catch (error) {
      const isLost = error instanceof DeltaError && (error.kind === 'truncated' || (error.kind === 'missing' && known !== null))
      if (!isLost || config === null || (await this.#owner.isStillLed?.()) !== true) throw error
      await this.#remake(known, config)
      return await load()
    }
  }

  /**
   * Begins a new log whose version 0 contains all that is left. Records that were not flushed yet are in the lanes and come with the next
   * flush.
   */
  async #remake(known: Snapshot | null, config: TableConfig): Promise<void> {
    const { adds, txns, lostFiles, logKeys } = await this.#gather(known)
    if (logKeys.length > 0) await this.#store.delete(logKeys)
    const commitId = this.#env.uuid()
    const commit: Commit = { ...recreation(config, commitId, this.#env.clock.now(), adds), txns }
    this.#recent.forgetAll()
    const written = await this.#writer.write(0, commit, commitId)
    if (written.kind !== 'created') return
    this.#options.report('the log of the table was removed from the store; the table is made anew with what is left', {
      location: this.#location,
      files: adds.length,
      lostFiles,
      mayLack,
      advice: 'See "Lost objects" in docs/DISASTER-RECOVERY.md.',
    })
  }

  /**
   * Returns what is left of a table that has no log and that this process has not read, and whether it may have had a log. Throws
   * StoreError.
   */
  async remainingFiles(): Promise<RemainingFiles & { readonly hadLog: boolean }> {
    // Other shards may have copies of commits, which must not count for the new log.
    if ((this.#owner.otherShards?.().length ?? 0) > 0) return { ...(await this.#gather(null)), hadLog: true }
    const { adds, txns } = await this.#withFound({ adds: [], txns: [] }, [])
    return { adds, txns, hadLog: adds.length + txns.length + this.#recent.copies.length > 0 }
  }

  /** What this shard contributes to a new log. `known`: as for `load`. */
  remainsOf(known: Snapshot | null): ShardRemains {
    const restore = async (path: string): Promise<boolean> => (await this.#owner.restoreFile?.(path)) === true
    const find = (): Promise<Remains> => findRemains(this.#store, this.#location, known, restore)
    return {
      leaveLog: async (): Promise<LogPosition | null> =>
        known === null ? null : find().then(() => [known.metadata.createdTime ?? 0, known.version]),
      addRemains: async taken => {
        const left = taken ?? (await find())
        if (known === null) return { ...left, ...(await this.#withFound(left, left.removed)) }
        return taken === null ? left : { ...taken, ...withShard(taken, await find(), this.#recent.adds, this.#owner.partitions!) }
      },
    }
  }

  async #gather(known: Snapshot | null): Promise<Remains> {
    const others = this.#owner.otherShards?.() ?? []
    const remains = await gatherRemains([this.remainsOf(known), ...others])
    // The calls to the other shards may have taken long, so check the leadership again.
    if (others.length > 0 && (await this.#owner.isStillLed?.()) !== true)
      throw new StoreError('unavailable', 'the topic has another leader')
    return remains
  }

  /** Adds the files and transactions that can be found in the store without the log to those that are known from the log. */
  async #withFound({ adds, txns }: RemainingFiles, removed: readonly string[]): Promise<RemainingFiles> {
    const found = await this.#owner.remainingFiles?.(this.#location, { adds, txns }, new Set(removed))
    if (found === undefined) return { adds, txns }
    const known = new Map([...txns, ...found.txns].map(txn => [txn.appId, txn]))
    return { adds: [...adds, ...found.adds], txns: [...known.values()] }
  }

  /** Returns this shard's last commit covered by the checkpoint, if the checkpoint has a flush that the lanes do not know of. */
  async #newsInCheckpoint({ snapshot, checkpointVersion: version }: LoadedTable): Promise<VersionedCommit[]> {
    const hasNews = Array.from(snapshot.txns).some(([appId, end]) => this.#owner.isNews?.({ appId, version: end }) === true)
    const { isSplit, partitions } = this.#owner
    const oldest = Math.max(0, isSplit === true ? version + 1 - OTHER_COMMITS_MAX : version)
    if (!hasNews || version < 0) return []
    for await (const found of readCommits({ store: this.#store, env: this.#env }, this.#location, version, oldest))
      if (isOwnCommit(found.commit) && shareOf(found.commit, partitions) !== null) return [found]
    return []
  }

  /** Watches the newest commit of Bayou in the log: a predecessor may have ended before a copy of its last commit was durable. */
  #noticeNewest({ version, commit }: VersionedCommit): void {
    const ageMs = this.#env.clock.now() - (commit.commitInfo?.timestamp ?? 0)
    if (ageMs < NOTICED_AGE_MAX_MS || commit.txns.some(txn => this.#owner.isNews?.(txn) === true)) this.#recent.notice(version, commit)
  }

  /** Redoes the replaced commits, which must be sorted by version. Returns false if one has to be tried again. */
  async #repeatAll({ snapshot, commitIds }: LoadedTable, replaced: readonly ReplacedCommit[]): Promise<boolean> {
    const idsByVersion = new Map(Array.from(commitIds, ([id, version]) => [version, id]))
    const commits: VersionedCommit[] = []
    let isWhole = true
    for (const one of replaced) {
      await this.#recreate(snapshot, one.commit)
      for (let version = (commits.at(-1)?.version ?? one.version - 1) + 1; version <= Math.max(one.version, snapshot.version); version++) {
        const commit = await readCommit(provingAbsence(this.#store), this.#location, version, this.#env.clock)
        // The snapshot may have a repair by another shard that is no longer in the log.
        if (commit !== null && idsByVersion.has(version) && idsByVersion.get(version) !== commit.commitInfo?.bayouCommitId)
          throw new StoreError('unavailable', `${this.#location}: commit ${version} was replaced while the log was read`)
        if (commit !== null) commits.push({ version, commit })
      }
      isWhole = (await this.#repeat(one, { snapshot, replaced, commits })) && isWhole
    }
    return isWhole
  }

  /**
   * Redoes a replaced commit. If the table is suspended, it only adds the commit's files to the snapshot, for readers, and returns false,
   * because the commit has to be tried again. Commits of other writers that it meets are appended to `log.commits`.
   */
  async #repeat(replaced: ReplacedCommit, log: LaterLog & { readonly commits: VersionedCommit[] }): Promise<boolean> {
    const { snapshot, commits } = log
    const winner = commits.find(({ version }) => version === replaced.version)?.commit ?? null
    if (isLostHandOver(replaced, log))
      this.#options.report('another program has replaced the commit with the offsets of appended rows; consumers may get them again', {
        version: replaced.version,
      })
    for (;;) {
      const repeated = await this.#repeatedChange(replaced, log)
      const change = await this.#withoutLostFiles(await this.#withStatistics(repeated, replaced.version))
      if (change === null) break
      const isReadOnly = this.#options.isReadOnly === true
      if (isReadOnly || suspensionOf(snapshot) !== null) {
        snapshot.absorb({ adds: change.adds, removes: change.removes }, snapshot.version)
        return isReadOnly
      }
      const commit = commitOf(change, this.#env.clock.now(), snapshot, this.#owner.partitions?.first)
      const version = snapshot.version + 1
      const written = await this.#writer.write(version, commit, change.commitId)
      if (written.kind === 'hole') throw new StoreError('unavailable', `${this.#location}: the log was cleaned up during a commit`)
      snapshot.apply(version, written.kind === 'created' ? commit : written.commit)
      if (written.kind === 'created') {
        const by = winner === null ? 'nobody' : (winner.commitInfo?.engineInfo ?? 'an unknown writer')
        const advice = 'Give that writer a log store with conditional writes, or stop it.'
        this.#options.warn?.(`commit ${replaced.version} was replaced by ${by}; its records are committed again`, { version, advice })
        break
      }
      // This commit may come from another broker that repairs the same damage, and can be replaced as well.
      this.#recent.notice(version, written.commit)
      commits.push({ version, commit: written.commit })
    }
    // Another shard may have been faster, and its commit can be replaced as well.
    for (const { version, commit } of commits) if (repeats(commit, replaced)) this.#recent.notice(version, commit)
    this.#recent.forget(replaced)
    return true
  }

  /**
   * Returns the change that redoes a replaced commit. A joint commit (one flush of several shards) is made again as a whole, so that its
   * transactions stay in one version. If that could repeat rows of other shards, or files are gone that only their shards can restore, each
   * shard repeats only the actions of its own partitions.
   */
  async #repeatedChange(replaced: ReplacedCommit, log: LaterLog): Promise<TableChange | null> {
    const changeOf = (commit: Commit): TableChange | null =>
      repeatedChange({ ...replaced, commit }, log, this.#env.uuid(), this.#env.clock.now())
    const { commit } = replaced
    const share = shareOf(commit, this.#owner.partitions) ?? commit
    const whole = share === commit || isFlushedAgain(replaced, log) ? null : changeOf(commit)
    const paths = whole?.adds.map(({ path }) => path) ?? []
    if (whole !== null && (await missingFiles(this.#store, this.#location, paths)).length === 0) return { ...whole, isJoint: true }
    const part = changeOf(share)
    if (part !== null && share.adds.length < commit.adds.length)
      this.#options.report('a replaced commit of several shards is made again in parts; a transaction may be in several versions', {
        version: replaced.version,
      })
    return part
  }

  /**
   * Restores a new table that another writer has replaced with one of its own. The table gets its schema back, and loses the other writer's
   * files, which do not fit it. Has no effect if `created` creates no table.
   */
  async #recreate(snapshot: Snapshot, created: Commit): Promise<void> {
    const { metadata, protocol, commitInfo } = created
    while (metadata !== undefined && protocol !== undefined && snapshot.metadata.id !== metadata.id && this.#options.isReadOnly !== true) {
      const by = snapshot.metadata.name ?? snapshot.metadata.id
      const [commitId, timestamp, version] = [this.#env.uuid(), this.#env.clock.now(), snapshot.version + 1]
      const removes = Array.from(snapshot.allFiles())
        .filter(({ key }) => !isOwnDataFile(key))
        .map(file => ({
          path: file.path,
          dataChange: true,
          deletionTimestamp: timestamp,
          extendedFileMetadata: true,
          partitionValues: file.partitionValues,
          size: file.objectBytes,
          ...(file.deletionVector === null ? {} : { deletionVector: file.deletionVector }),
        }))
      const info = { ...commitInfo, timestamp, operation: 'REPLACE TABLE', isBlindAppend: false, bayouCommitId: commitId }
      const commit: Commit = { commitInfo: info, protocol, metadata, adds: [], removes, txns: [], sidecars: [] }
      const written = await this.#writer.write(version, commit, commitId)
      if (written.kind === 'hole') throw new StoreError('unavailable', `${this.#location}: the log was cleaned up during a commit`)
      snapshot.apply(version, written.kind === 'created' ? commit : written.commit)
      if (written.kind === 'created')
        this.#options.warn?.(
          'another program replaced the table of a topic by its own; the table is restored without the files of the other',
          {
            location: this.#location,
            table: by,
            files: removes.length,
            advice: 'Let that program use another folder.',
          },
        )
    }
  }

  /** Looks in the log before `version` for the statistics of files that the change adds again. Other readers of the table skip files by them. */
  async #withStatistics(change: TableChange | null, version: number): Promise<TableChange | null> {
    const missing = new Map(change?.adds.filter(({ stats }) => stats === undefined).map(add => [fileKey(add), add]))
    if (change === null || missing.size === 0) return change
    const found = new Map<string, AddFile>()
    for (let at = version - 1; at >= Math.max(0, version - STATISTICS_COMMITS_MAX) && found.size < missing.size; at--) {
      const commit = await readCommit(provingAbsence(this.#store), this.#location, at, this.#env.clock)
      if (commit === null) break
      for (const add of commit.adds) if (missing.has(fileKey(add)) && !found.has(fileKey(add))) found.set(fileKey(add), add)
    }
    return { ...change, adds: change.adds.map(add => ({ ...(found.get(fileKey(add)) ?? add), dataChange: add.dataChange })) }
  }

  /** Returns the change without data files that are gone and cannot be restored: readers fail on a table that refers to missing files. */
  async #withoutLostFiles(change: TableChange | null): Promise<TableChange | null> {
    if (change === null) return null
    const paths = change.adds.map(({ path }) => path)
    const lost = new Set<string>()
    for (const path of await missingFiles(this.#store, this.#location, paths))
      if ((await this.#owner.restoreFile?.(decodePath(path))) !== true) lost.add(path)
    if (lost.size === 0) return change
    this.#options.report('records are lost: their commit was replaced by another writer, and their data files are gone', {
      paths: [...lost],
      advice: 'Stop the writer without conditional writes, and any VACUUM with zero retention.',
    })
    const rest = { ...change, adds: change.adds.filter(({ path }) => !lost.has(path)) }
    return rest.adds.length + rest.removes.length + rest.txns.length === 0 ? null : rest
  }
}
