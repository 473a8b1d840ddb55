/**
 * Protects recently committed data files from a VACUUM (P4, P7). It watches a table for about a minute after a commit, and caches the bytes
 * of the files for ten minutes, because a VACUUM in Spark takes minutes.
 *
 * A VACUUM without retention deletes all files that its starting version does not refer to, including files committed since. delta-rs and
 * Spark write "VACUUM END" into the log afterwards. The files are then checked, and missing ones are written again. A last check runs when
 * the process stops or is replaced, because its successor does not have the bytes. The same timer makes the table check for commits that
 * another writer has replaced (`delta/recent-commits.ts`).
 *
 * Memory and time are bounded. A file is lost if a VACUUM deletes it after it has left the cache, if it is too large to be cached, or if
 * this process dies at the same time.
 */
import { provingAbsence } from '../objects/absence.ts'
import { atOnce } from '../tasks/at-once.ts'
import type { DeltaTable } from '../delta/table.ts'
import type { Env } from '../env.ts'
import { bodyBytes } from '../objects/keys.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { release } from '../parquet/release.ts'
import type { Scope } from '../tasks/scope.ts'
import { Serial } from '../tasks/serial.ts'
import { Slots } from '../tasks/slots.ts'
import type { FlushObserver, ObservedShard } from './flush-observer.ts'

export interface CommittedFile {
  /** Relative to the table, and not URL-encoded as it is in the Delta log. */
  readonly path: string
  /** Owned by `CommittedFiles` from now on, which releases the memory. */
  readonly parquet: readonly Uint8Array[]
}

export interface CommittedFilesDependencies {
  readonly env: Env
  readonly store: ObjectStore
  readonly observer: Pick<FlushObserver, 'trouble'>
  readonly cache: CommittedFileCache
  /** The scope of the process. */
  readonly scope: Scope
}

/** Bytes kept over all tables. A file larger than a quarter of this is not kept. */
const BYTES_MAX = 32 * 1024 * 1024
const AGE_MAX_MS = 600_000
/** How long a table is checked after a commit. After that, the next commit or reader notices a VACUUM. */
const WATCHED_MS = 60_000
/** Time from a commit to the first check of its table. It doubles with each further check, up to `CHECK_AFTER_MAX_MS`. */
const CHECK_AFTER_MS = 5000
const CHECK_AFTER_MAX_MS = 20_000
const LAST_CHECKS_AT_ONCE = 128
/** Files of one commit whose existence is checked at once. A commit may have one file for each partition. */
const CHECKS_AT_ONCE = 32

export interface WatchedShard extends ObservedShard {
  readonly table: DeltaTable
  readonly scope: Scope
  /** Loads or creates the table, if that has not been done yet. */
  ensureTable(): Promise<void>
}

interface CachedFile extends CommittedFile {
  readonly bytes: number
  readonly atMs: number
  /**
   * Running writes that use the file's memory, which must not be released meanwhile. If a write fails, the garbage collector frees the
   * memory.
   */
  users: number
}

/** The memory for the files of all topics. */
export class CommittedFileCache {
  readonly lastChecks = new Slots(LAST_CHECKS_AT_ONCE)
  /** All files in commit order, each mapped to the set of its topic's files. */
  readonly #order = new Map<CachedFile, Set<CachedFile>>()
  #bytes = 0

  get bytes(): number {
    return this.#bytes
  }

  /** Adds files to a topic's set. Then drops the oldest files, of any topic, until the size and age limits are met. */
  add(files: readonly CommittedFile[], ofTopic: Set<CachedFile>, atMs: number): void {
    for (const { path, parquet } of files) {
      const file = { path, parquet, bytes: bodyBytes(parquet), atMs, users: 0 }
      ofTopic.add(file)
      this.#order.set(file, ofTopic)
      this.#bytes += file.bytes
      if (file.bytes > BYTES_MAX / 4) this.drop(file)
    }
    for (const oldest of this.#order.keys()) {
      if (this.#bytes <= BYTES_MAX && atMs - oldest.atMs <= AGE_MAX_MS) break
      this.drop(oldest)
    }
  }

  drop(file: CachedFile): void {
    this.#order.get(file)!.delete(file)
    this.#order.delete(file)
    this.#bytes -= file.bytes
    if (file.users === 0) for (const piece of file.parquet) release(piece)
  }
}

/** The recent commits of one topic. */
export class CommittedFiles {
  readonly #shard: WatchedShard
  readonly #deps: CommittedFilesDependencies
  readonly #files = new Set<CachedFile>()
  readonly #checks = new Serial()
  /** The table's counter of VACUUM events (`DeltaTable.vacuums`) when the files were last found in the store. */
  #vacuums: number
  #isArmed = false
  #lastKeptAtMs = -Infinity
  /** Time until the next check. */
  #checkAfterMs = CHECK_AFTER_MS

  constructor(shard: WatchedShard, deps: CommittedFilesDependencies) {
    this.#shard = shard
    this.#deps = deps
    this.#vacuums = shard.table.vacuums
    shard.scope.defer(async () => {
      // A commit that is under way may still need the bytes.
      void shard.scope.idle().then(() => this.#dropBefore(Infinity))
      if (deps.scope.isClosed && this.#isWatched) await deps.cache.lastChecks.run(() => this.#lastCheck())
    })
  }

  /** To be called after each of our commits, with the files that it added. */
  keep(files: readonly CommittedFile[]): void {
    if (this.#shard.scope.isClosed) return
    this.#checkAfterMs = CHECK_AFTER_MS
    const nowMs = this.#deps.env.clock.monotonic()
    if (files.length > 0) this.#lastKeptAtMs = nowMs
    this.#deps.cache.add(files, this.#files, nowMs)
    if (this.#isVacuumed) this.vacuumed()
    this.#arm()
  }

  /**
   * Checks that the files of a commit are in the store, whatever their size, writes missing ones again, and calls `keep`. Throws
   * StoreError.
   */
  async settle(files: readonly CommittedFile[]): Promise<void> {
    await atOnce(CHECKS_AT_ONCE, files, file => this.#writeIfGone(file))
    this.keep(files)
  }

  /** Writes a file again. Returns false if its bytes are not kept any more. Throws StoreError. */
  async restore(path: string): Promise<boolean> {
    const file = this.#files.values().find(cached => cached.path === path)
    if (file !== undefined) await this.#using(file, () => this.#write(file))
    return file !== undefined
  }

  /** Returns a copy of a range of a file, or null if the file is not kept in one piece. */
  read(path: string, start: number, end: number): Uint8Array | null {
    const parquet = this.#files.values().find(cached => cached.path === path)?.parquet
    return parquet?.length === 1 ? new Uint8Array(parquet[0]!.subarray(start, end)) : null
  }

  /** Drops the files that the table no longer has, so that none is written again after an erasure. */
  dropReplaced(): void {
    for (const file of this.#files) if (!this.#shard.table.snapshot.hasFile(file.path)) this.#deps.cache.drop(file)
  }

  /** To be called when a VACUUM of another writer was seen in the log. */
  vacuumed(): void {
    this.#shard.scope.spawn(() => this.#check())
  }

  get #isVacuumed(): boolean {
    return this.#vacuums !== this.#shard.table.vacuums
  }

  get #isWatched(): boolean {
    return this.#files.size > 0 && this.#deps.env.clock.monotonic() - this.#lastKeptAtMs <= WATCHED_MS
  }

  async #lastCheck(): Promise<void> {
    if (!this.#shard.table.isLoaded) return
    try {
      await this.#shard.table.catchUp(0)
    } catch (error) {
      this.#trouble('the table could not be looked at before the end of this process', error)
    }
    await this.#check()
  }

  #dropBefore(beforeMs: number): void {
    for (const file of this.#files) if (file.atMs < beforeMs) this.#deps.cache.drop(file)
  }

  #arm(): void {
    if (this.#isArmed) return
    const { scope } = this.#shard
    this.#isArmed = true
    scope.schedule(this.#checkAfterMs, () => scope.spawn(() => this.#tick()))
    this.#checkAfterMs = Math.min(this.#checkAfterMs * 2, CHECK_AFTER_MAX_MS)
  }

  async #tick(): Promise<void> {
    const shard = this.#shard
    this.#isArmed = false
    try {
      await shard.ensureTable()
      await shard.table.catchUp(CHECK_AFTER_MS / 2)
      await shard.table.checkRecentCommits()
    } catch (error) {
      this.#trouble('the table could not be looked at and is looked at again', error)
    }
    if (this.#isVacuumed) {
      this.#checkAfterMs = CHECK_AFTER_MS
      await this.#check()
    }
    const nowMs = this.#deps.env.clock.monotonic()
    this.#dropBefore(nowMs - AGE_MAX_MS)
    if (this.#isWatched || shard.table.recentCommits.length > 0) this.#arm()
    else if (this.#files.size > 0) shard.scope.schedule(this.#lastKeptAtMs + AGE_MAX_MS - nowMs, () => this.#dropBefore(nowMs))
  }

  /** After a VACUUM, writes files again that are gone. Never rejects: what failed is tried again at the next check. */
  #check(): Promise<void> {
    return this.#checks.run(async () => {
      try {
        // Another VACUUM, or the end of this one, may be seen meanwhile.
        while (this.#isVacuumed) {
          const { vacuums } = this.#shard.table
          for (const file of this.#files) await this.#using(file, () => this.#writeIfGone(file))
          this.#vacuums = vacuums
        }
      } catch (error) {
        this.#trouble('the files of a table could not be looked at after a VACUUM, and are looked at again', error)
      }
    })
  }

  /** Writes a file again if the table refers to it and the store does not have it. Throws StoreError. */
  async #writeIfGone(file: CommittedFile): Promise<void> {
    const { table } = this.#shard
    if (!table.snapshot.hasFile(file.path) || (await provingAbsence(this.#deps.store).head(`${table.location}/${file.path}`)) !== null)
      return
    await this.#write(file)
    this.#trouble(`a VACUUM without retention deleted a data file that the table needs; it was written again: ${file.path}`)
  }

  async #write({ path, parquet }: CommittedFile): Promise<void> {
    await this.#deps.store.put(`${this.#shard.table.location}/${path}`, parquet)
  }

  /** Keeps the memory of a file from being released while the task runs. */
  async #using(file: CachedFile, task: () => Promise<void>): Promise<void> {
    file.users++
    await task()
    file.users--
  }

  #trouble(message: string, cause?: unknown): void {
    this.#deps.observer.trouble(this.#shard, message, cause)
  }
}
