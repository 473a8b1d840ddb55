/**
 * Commits of ours that another writer may still replace.
 *
 * A Delta log needs a store on which only one writer can create a version. Spark's default log store for S3 (`S3SingleDriverLogStore`) does
 * without: it checks whether the version is free and then writes it unconditionally. A commit of ours that lands in between is replaced
 * after we wrote it, and possibly after we read it back. Its records would be missing from the table, although the transaction of a later
 * commit says that they are there.
 *
 * Between its check and its write such a writer only uploads a few kilobytes, retries included. So a commit that is still in place after
 * `REPLACEABLE_MS` stays there. Until then a copy of it is kept: in memory, in the checkpoints of the lane, and in the lane itself before
 * the next commit is made, so that a successor knows of it after a crash. A replaced commit is made again from the copy; its data files are
 * still there.
 *
 * Cost: two small reads per commit, one when the next commit is made and one at the end, and nothing for a table at rest.
 */
import { zstdCompressSync, zstdDecompressSync } from 'node:zlib'
import { provingAbsence } from '../objects/absence.ts'
import { allEnded } from '../tasks/all-ended.ts'
import { atOnce } from '../tasks/at-once.ts'
import type { Clock } from '../env.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { deltaCommitKey } from '../paths.ts'
import type { PartitionRange } from '../types.ts'
import type { AddFile, Commit, CommitInfo, Txn } from './actions.ts'
import { encodeCommit, parseCommit } from './actions.ts'
import { readCommit } from './load.ts'
import { filesToCheck, shareOf } from './shard-commits.ts'

/** Far longer than a log store takes from its check to the end of its write. */
export const REPLACEABLE_MS = 60_000
/** Commits are read back for the first time when they are at least this old: most that are replaced are replaced by then. */
const FIRST_CHECK_MS = 1000
/** A commit of this age by the brokers' wall clocks, which may differ, can no longer be replaced. */
export const OUTDATED_MS = 2 * REPLACEABLE_MS
const READS_AT_ONCE = 8
/** With more commits than this after the newest copy, loading the table is about as fast as reading them one by one. */
const LATER_COMMITS_MAX = 3
/** `commitInfo` is the first line of our commits, with the commit id in it. */
const COMMIT_INFO_BYTES = 4096

export interface CommitCopy {
  readonly version: number
  readonly commitId: string
  /** The commit as it stands in the log, compressed with zstd. */
  readonly body: Uint8Array
}

interface RecentCommit extends CommitCopy {
  /** When it was made or noticed, monotonic milliseconds. */
  sinceMs: number
  /** It was in place when it was read back for the first time. */
  isSeen: boolean
  /** A successor would know of it. */
  hasDurableCopy: boolean
  /** Another broker made it. */
  isInherited: boolean
  /** The commit is inherited, and its files were not checked since `notice` or `doubtInherited`. */
  isUnchecked: boolean
  /**
   * `creation`: the commit only creates the table. `other`: another shard is responsible for it. Copies of these two kinds are kept only in
   * memory.
   */
  readonly kind: 'own' | 'creation' | 'other'
  /** For `other`: the shard that made it, and when by the clock of that shard. */
  readonly made?: { readonly shard: number; readonly atMs: number }
}

/** A commit of ours whose version now has another commit, or none. */
export interface ReplacedCommit {
  readonly version: number
  readonly commitId: string
  readonly commit: Commit
}

export class RecentCommits {
  readonly #store: ObjectStore
  readonly #clock: Clock
  readonly #location: string
  /** By commit id, in the order in which they were noticed. */
  readonly #commits = new Map<string, RecentCommit>()
  readonly #owner: { readonly partitions?: PartitionRange; inherited?(): void }
  #wasReplaced = false

  /**
   * `owner` is the shard that writes to the table. `partitions` are its partitions, all if absent; `inherited` is called when
   * `hasInherited` may have become true.
   */
  constructor(store: ObjectStore, clock: Clock, location: string, owner: { readonly partitions?: PartitionRange; inherited?(): void }) {
    this.#owner = owner
    this.#store = store
    this.#clock = clock
    this.#location = location
  }

  /**
   * Copies for the checkpoints of the lane. The creation of a table is not among them, or thousands of tables that are never written to would
   * be in each checkpoint.
   */
  get copies(): readonly CommitCopy[] {
    return [...this.#commits.values()].filter(({ kind }) => kind === 'own')
  }

  /** The oldest version that may still be replaced; Infinity if there is none. */
  get firstVersion(): number {
    return Math.min(Infinity, ...Array.from(this.#commits.values(), ({ version }) => version))
  }

  /** Whether commits of other shards are watched. */
  get hasOthers(): boolean {
    return this.#commits.values().some(({ kind }) => kind === 'other')
  }

  /** The files that these commits added and that this shard is responsible for. They may have left the table since. */
  get adds(): readonly AddFile[] {
    return this.copies.flatMap(copy => filesToCheck(commitIn(copy), this.#owner.partitions))
  }

  /** Copies that would be lost in a crash. */
  get copiesNotDurable(): readonly CommitCopy[] {
    return this.copies.filter(({ commitId }) => !this.#commits.get(commitId)!.hasDurableCopy)
  }

  /** Records that these copies are durable outside the table. */
  markCopiesDurable(copies: readonly CommitCopy[]): void {
    for (const { commitId } of copies) {
      const commit = this.#commits.get(commitId)
      if (commit !== undefined) commit.hasDurableCopy = true
    }
  }

  has(commitId: string): boolean {
    return this.#commits.has(commitId)
  }

  /**
   * `lines`: the commit as it was written, if it is at hand. A commit without files and transactions has nothing to lose, unless it creates
   * the table.
   */
  add(version: number, commit: Commit, lines?: Uint8Array): void {
    const commitId = commit.commitInfo?.bayouCommitId
    const isEmpty = commit.adds.length + commit.removes.length + commit.txns.length === 0
    if (commitId === undefined || (isEmpty && commit.metadata === undefined)) return
    if (shareOf(commit, this.#owner.partitions) === null) this.noticeOther(version, commit.commitInfo!)
    // A commit with the flushes of several shards is kept in full, so that a single commit can redo it.
    else this.#push({ version, commitId, body: compressed(lines ?? encodeCommit(commit)) }, false, isEmpty ? 'creation' : 'own')
  }

  /** Watches a commit that another shard is responsible for. Of a long series that is read at once, only the last ones are watched. */
  noticeOther(version: number, commitInfo: CommitInfo): void {
    const { bayouCommitId: commitId = '', bayouShard: shard = 0, timestamp: atMs = 0 } = commitInfo
    if (this.has(commitId)) return
    const readSinceMs = this.#clock.monotonic() - REPLACEABLE_MS
    for (const earlier of this.#commits.values()) {
      if (earlier.made?.shard !== shard || earlier.sinceMs < readSinceMs) continue
      // The local clock is checked too, because the shard may have moved to a broker with a different clock.
      if (earlier.made.atMs > Math.min(atMs, this.#clock.now()) - OUTDATED_MS) break
      this.forget(earlier)
    }
    this.#push({ version, commitId, body: compressed(encodeCommit({ commitInfo })) }, false, 'other', { shard, atMs })
  }

  /** Watches a commit of another broker, which may have stopped without watching it. */
  notice(version: number, commit: Commit): void {
    const commitId = commit.commitInfo?.bayouCommitId ?? ''
    if (this.has(commitId)) return
    this.add(version, commit)
    const noticed = this.#commits.get(commitId)
    if (noticed?.kind !== 'own') return
    noticed.isInherited = noticed.isUnchecked = true
    this.#owner.inherited?.()
  }

  /** Marks another shard's commit as needing no check here: this process wrote its files, and checks them itself. */
  vouchFor(commitId: string): void {
    const commit = this.#commits.get(commitId)
    if (commit !== undefined) commit.isInherited = commit.isUnchecked = false
  }

  /** After a VACUUM, the files of other brokers' recent commits must be checked again, because none is in memory here. */
  doubtInherited(): void {
    for (const commit of this.#commits.values()) commit.isUnchecked = commit.isInherited
    if (this.hasInherited) this.#owner.inherited?.()
  }

  /**
   * Whether commits of other brokers were noticed or doubted since `markChecked`. Such a broker may have ended while the commit was in flight,
   * and then it has not checked the files.
   */
  get hasInherited(): boolean {
    return this.#commits.values().some(({ isUnchecked }) => isUnchecked)
  }

  /** The files of all commits are about to be checked. */
  markChecked(): void {
    for (const commit of this.#commits.values()) commit.isUnchecked = false
  }

  /** Returns whether replaced commits were found since the last call. */
  takeReplaced(): boolean {
    const wasReplaced = this.#wasReplaced
    this.#wasReplaced = false
    return wasReplaced
  }

  /** Takes over the copies that a predecessor left. How old they are is not known, so they count as new. */
  adopt(copies: readonly CommitCopy[]): void {
    for (const copy of copies) {
      this.#push(copy, true)
      this.#commits.get(copy.commitId)!.isInherited = true
    }
  }

  #push(copy: CommitCopy, hasDurableCopy: boolean, kind: RecentCommit['kind'] = 'own', made?: RecentCommit['made']): void {
    if (this.has(copy.commitId)) return
    const flags = { isSeen: false, hasDurableCopy, isInherited: false, isUnchecked: false, kind, ...(made !== undefined && { made }) }
    this.#commits.set(copy.commitId, { ...copy, sinceMs: this.#clock.monotonic(), ...flags })
  }

  /** Call when a new log begins, because the copies refer to versions of the old one. */
  forgetAll(): void {
    this.#commits.clear()
  }

  /** Forgets commits to an earlier log of the table, whose copies a predecessor left in the lane before it began the log `logId`. */
  forgetOtherLogs(logId: string): void {
    for (const copy of this.#commits.values()) if (commitIn(copy).commitInfo?.bayouLogId !== logId) this.forget(copy)
  }

  /** Used by erasures, because the statistics in copies contain values. The commits must be older than `REPLACEABLE_MS`. */
  forgetBefore(version: number): void {
    for (const copy of this.#commits.values()) if (copy.version < version) this.forget(copy)
  }

  /**
   * Marks the commits up to `version` as older than `REPLACEABLE_MS`, however late this process noticed them. Their next check is the last.
   */
  markOld(version: number): void {
    for (const commit of this.#commits.values()) if (commit.version <= version && !commit.isUnchecked) commit.sinceMs = -Infinity
  }

  forget({ commitId }: { readonly commitId: string }): void {
    this.#commits.delete(commitId)
  }

  /**
   * Reads back the commits that are due, and forgets those that can no longer be replaced. Returns false if one is not in place; the caller
   * then has to read the log anew and pass it to `findReplaced`. Throws StoreError.
   */
  async areInPlace(firstCheckMs = FIRST_CHECK_MS): Promise<boolean> {
    const nowMs = this.#clock.monotonic()
    const due = [...this.#commits.values()].filter(({ sinceMs, isSeen }) => nowMs - sinceMs >= (isSeen ? REPLACEABLE_MS : firstCheckMs))
    let areAll = true
    await atOnce(READS_AT_ONCE, due, async commit => {
      if ((await this.#check(commit)) !== 'in place') areAll = false
      else if (nowMs - commit.sinceMs >= REPLACEABLE_MS) this.forget(commit)
      else commit.isSeen = nowMs - commit.sinceMs >= FIRST_CHECK_MS
    })
    return areAll
  }

  /**
   * Returns the commits that are no longer in the log. `log` was read from the checkpoint of `checkpointVersion` on and has `commitIds`
   * after it. Throws StoreError.
   */
  async findReplaced(log: {
    readonly checkpointVersion: number
    readonly commitIds: ReadonlyMap<string, number>
  }): Promise<readonly ReplacedCommit[]> {
    const replaced: ReplacedCommit[] = []
    for (const recent of [...this.#commits.values()].sort((a, b) => a.version - b.version)) {
      const { version, commitId } = recent
      if (log.commitIds.get(commitId) === version) continue
      if (version <= log.checkpointVersion) {
        const found = await this.#check(recent)
        // A version at or below the checkpoint is gone because the log was cleaned up, not because the commit was replaced.
        if (found === 'gone') this.forget(recent)
        if (found !== 'replaced') continue
      }
      this.#wasReplaced = true
      replaced.push({ version, commitId, commit: commitIn(recent) })
    }
    return replaced
  }

  /** Transactions of commits up to `version`, in their order: a checkpoint of another writer may have dropped them. */
  transactionsUpTo(version: number): readonly Txn[] {
    const commits = [...this.#commits.values()].filter(commit => commit.version <= version).sort((a, b) => a.version - b.version)
    return commits.flatMap(commit => commitIn(commit).txns)
  }

  /**
   * Reads the commits after the newest copy, and returns their transactions. Returns null if there is no copy, if its commit is not in
   * place, or if many follow it. Throws StoreError and DeltaError.
   */
  async readLaterTransactions(): Promise<readonly Txn[] | null> {
    const [newest] = this.copies.toSorted((a, b) => b.version - a.version)
    if (newest === undefined) return null
    const read = (nth: number): Promise<Commit | null> => readCommit(this.#store, this.#location, newest.version + nth, this.#clock)
    const [found, first] = await allEnded([this.#check(newest), read(1)])
    if (found !== 'in place') return null
    const later: Commit[] = []
    for (let commit: Commit | null = first; commit !== null; commit = await read(later.length + 1)) {
      if (later.length === LATER_COMMITS_MAX) return null
      later.push(commit)
    }
    return later.flatMap(({ txns }) => txns)
  }

  async #check({ version, commitId }: CommitCopy): Promise<'in place' | 'replaced' | 'gone'> {
    const bytes = await provingAbsence(this.#store).getRange(deltaCommitKey(this.#location, version), 0, COMMIT_INFO_BYTES)
    if (bytes === null) return 'gone'
    return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).includes(`"${commitId}"`) ? 'in place' : 'replaced'
  }
}

/** Copied, because zlib returns a small part of a large buffer. */
function compressed(lines: Uint8Array): Uint8Array {
  return new Uint8Array(zstdCompressSync(lines))
}

function commitIn({ version, body }: CommitCopy): Commit {
  return parseCommit(zstdDecompressSync(body), `copy of version ${version}`)
}
