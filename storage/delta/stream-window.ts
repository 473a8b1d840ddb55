/**
 * Keeps the files and commits that a streaming reader needs after a pause (docs/internals/adr/0010-data-files.md). Such a reader
 * opens the files that each commit has appended, even if they were merged since.
 *
 * Each commit is read when it is old enough for a vacuum. The files that it has removed are deleted then, unless a commit in the window has
 * appended them. Those are deleted when that commit leaves the window, so checkpoints need no tombstones for them.
 */
import type { Env } from '../env.ts'
import { provingAbsence } from '../objects/absence.ts'
import { StoreError, isFull } from '../objects/object-store.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { deltaCommitKey, windowIndexKey } from '../paths.ts'
import { isInFuture } from '../tasks/in-future.ts'
import { Serial } from '../tasks/serial.ts'
import { TimeSlice } from '../tasks/time-slices.ts'
import { decodePath, parseCommitInSlices } from './actions.ts'
import { deleteDataFiles, isDataPath } from './data-paths.ts'
import { DeltaError } from './errors.ts'
import { readCommit, readInOrder } from './load.ts'
import { listLogFiles } from './log-files.ts'
import type { LogFile } from './log-files.ts'
import { pinnedSinceMs } from './pins.ts'
import type { DeltaTable } from './table.ts'
import {
  addCommit,
  appendedBy,
  dropPeriods,
  emptyIndex,
  encodeIndex,
  firstVersionOf,
  hasKeptFiles,
  keptBytesOf,
  readIndex,
} from './window-index.ts'
import type { LoggedCommit, WindowIndex } from './window-index.ts'
import { LOG_WINDOWS, windowBudgetBytes, windowRuleOf } from './window-rule.ts'
import type { KeepingOptions, WindowRule } from './window-rule.ts'

/** All of the index that stays in memory. */
export interface WindowBounds {
  /** The log must stay readable from this version on. */
  readonly version: number
  /** The window deletes the files that were removed from this time on, and has dealt with those up to `readMs`. */
  readonly fromMs: number
  readonly readMs: number
  readonly bytes: number
  /** Whether it keeps data files that have left the table. */
  readonly keepsFiles: boolean
  /** The first version that was not read, and the earliest time that it can have. */
  readonly next: number
  readonly nextMs: number
  /** When the oldest period ended. */
  readonly oldestMs: number
}

const none: WindowBounds = {
  version: Infinity,
  fromMs: Infinity,
  readMs: 0,
  bytes: 0,
  keepsFiles: false,
  next: 0,
  nextMs: 0,
  oldestMs: Infinity,
}
/** Until the index is read, everything may be needed. */
const unknown: WindowBounds = { ...none, version: 0, fromMs: 0 }

/** One call reads so many commits at each end of the window. */
const COMMITS_AT_ONCE = 2000
/** Bounds the index of a table whose files are not merged. */
const UNMERGED_MAX = 50_000
/** Commits that remove nothing wait this much longer, which saves a quiet table most requests. */
const UNHURRIED_MS = 6 * 3_600_000
/** The budget leaves room for the files that are removed until the next clean-up has ended. */
const HEADROOM_MS = 15 * 60_000

/** Its methods need a loaded table, and throw StoreError and DeltaError. */
export class StreamWindow {
  readonly #store: ObjectStore
  readonly #env: Env
  readonly #table: DeltaTable
  readonly #options: KeepingOptions
  readonly #serial = new Serial()
  #bounds: WindowBounds
  #hasMore = false
  /** Monotonic time at which `#catchUp` last found no new commit. */
  #endSeenAt = -Infinity

  constructor(store: ObjectStore, env: Env, table: DeltaTable, options: KeepingOptions) {
    this.#store = store
    this.#env = env
    this.#table = table
    this.#options = options
    this.#bounds = options.window === undefined ? none : unknown
  }

  get bounds(): WindowBounds {
    return this.#bounds
  }

  /** For how long streams need the log; 0 without a window, or if the user has set its retention. */
  get logKeptMs(): number {
    if (this.#bounds === none || this.#options.window?.logMs !== undefined) return 0
    return LOG_WINDOWS * Math.min(this.#rule.windowMs, this.#env.clock.now() - this.#bounds.fromMs)
  }

  /**
   * Whether the snapshot is too old to tell that the kept files may stay. Another program may have deleted rows of which they have copies,
   * and its VACUUM does not know them. Nothing else reads the log of an idle table.
   */
  get needsRefresh(): boolean {
    const table = this.#table
    if (!table.isLoaded || !this.#bounds.keepsFiles) return false
    return this.#env.clock.monotonic() - Math.max(table.endSeenAt, this.#endSeenAt) > this.#rule.filesMs
  }

  /** Reads the commits of other writers. */
  refresh(): Promise<void> {
    return this.#serial.run(() => this.#catchUp())
  }

  /** Whether `advance` probably has something to do, as far as the snapshot tells. Costs no request. */
  get isDue(): boolean {
    const table = this.#table
    if (!table.isLoaded) return false
    const { filesMs, logMs, windowMs } = this.#rule
    const { next, nextMs, oldestMs } = this.#bounds
    if (table.filesRemovedAt < 0 && table.checkpoint.version < 0) return false
    if (this.#bounds === unknown) return this.#isOlder(table.snapshot.metadata.createdTime ?? 0, Math.min(filesMs, logMs))
    if (this.#hasMore || (oldestMs !== Infinity && this.#isOlder(oldestMs, windowMs))) return true
    if (windowMs <= filesMs) return this.#bounds !== none && oldestMs === Infinity
    // The version is lower if the log was begun anew.
    return table.snapshot.version + 1 !== next && this.#isOlder(nextMs, filesMs + (table.filesRemovedAt >= next ? 0 : UNHURRIED_MS))
  }

  /** Moves both ends of the window by a bounded step, and deletes the files that nothing needs any more. */
  advance(): Promise<{ readonly deleted: number; readonly more: boolean }> {
    return this.#serial.run(async () => {
      const [store, table] = [this.#store, this.#table]
      await this.#catchUp()
      const [rule, nowMs] = [this.#rule, this.#env.clock.now()]
      const isOpen = rule.windowMs > rule.filesMs
      const stored = await readIndex(store, table.location, table.snapshot)
      const index = stored ?? emptyIndex(table.snapshot.metadata, nowMs - rule.filesMs)
      const read = isOpen ? await this.#read(index, rule) : { deleted: 0, more: false, nextMs: 0 }
      await this.#dropBroken(index)
      this.#dropExcess(index, rule)
      const deleted = read.deleted + (await this.#release(index))
      const isOver = !isOpen && index.released === index.next
      if (isOver && stored !== null) await store.delete([windowIndexKey(table.location)])
      if (isOver) this.#bounds = none
      else await this.#save(index, read.nextMs)
      this.#hasMore = read.more || index.released < firstVersionOf(index)
      return { deleted, more: this.#hasMore }
    })
  }

  /** Reads the bounds that another shard has left. */
  learn(): Promise<void> {
    return this.#serial.run(async () => {
      const index = await readIndex(this.#store, this.#table.location, this.#table.snapshot)
      if (index !== null) this.#bounds = boundsOf(index, index.readMs)
    })
  }

  /** Deletes all kept files, and returns their number. It writes only afterwards, so it works in a full store. The window then grows again. */
  giveUp(signal: AbortSignal): Promise<number> {
    return this.#serial.run(async () => {
      if (this.#options.window === undefined) return 0
      await this.#catchUp()
      const index = await readIndex(this.#store, this.#table.location, this.#table.snapshot)
      if (index === null || index.released === index.next) return 0
      dropPeriods(index)
      let deleted = 0
      while (index.released < index.next) {
        if (signal.aborted) throw new StoreError('unavailable', 'the shard has left this broker')
        deleted += await this.#release(index)
        await this.#save(index, index.readMs).catch((error: unknown) => {
          // The next portion makes more room.
          if (!isFull(error) || index.released === index.next) throw error
        })
      }
      return deleted
    })
  }

  get #rule(): WindowRule {
    return windowRuleOf(this.#table.snapshot.metadata, this.#options)
  }

  /** A time from a clock that was ahead counts as long ago, so that it puts off no clean-up. */
  #isOlder(atMs: number, ageMs: number): boolean {
    const nowMs = this.#env.clock.now()
    return atMs < nowMs - ageMs || isInFuture(atMs, nowMs)
  }

  /** Adds the commits that are old enough to the window. */
  async #read(index: WindowIndex, rule: WindowRule): Promise<{ deleted: number; more: boolean; nextMs: number }> {
    const [nowMs, { version }] = [this.#env.clock.now(), this.#table.snapshot]
    if (index.next > version) return { deleted: 0, more: false, nextMs: nowMs }
    const beforeMs = Math.min(nowMs, await pinnedSinceMs(this.#store, nowMs)) - rule.filesMs
    const isYoung = (atMs: number): boolean => atMs >= beforeMs && !isInFuture(atMs, nowMs)
    const { files, end } = await this.#list(index.next, file => file.version > version || isYoung(file.modifiedMs))
    const [unneeded, from] = [[] as string[][], index.next]
    let nextMs = end?.modifiedMs ?? nowMs
    for await (const logged of this.#commitsOf(files)) {
      // The store's clock may be behind the writer's.
      if (isYoung(logged.atMs)) {
        nextMs = logged.atMs
        break
      }
      unneeded.push(addCommit(index, logged, rule.followsLogStart))
    }
    return { deleted: await this.#delete(index, unneeded.flat()), more: index.next > from && !isYoung(nextMs), nextMs }
  }

  /** Drops the periods that have lost commits or files to the clean-up of another program, or of an earlier release. */
  async #dropBroken(index: WindowIndex): Promise<void> {
    const [{ periods }, { location }] = [index, this.#table]
    const isGone = async (key: string): Promise<boolean> => (await provingAbsence(this.#store).head(key)) === null
    while (periods.length > 0 && (await isGone(deltaCommitKey(location, periods[0]!.first)))) dropPeriods(index, 1)
    for (const period of periods.filter(({ sample }) => sample !== undefined && isDataPath(sample))) {
      if (!(await isGone(`${location}/${period.sample}`))) return
      dropPeriods(index, periods.indexOf(period) + 1)
    }
  }

  #dropExcess(index: WindowIndex, { filesMs, windowMs, commitsMax }: WindowRule): void {
    const { snapshot } = this.#table
    const removedBytes = snapshot.removed.bytesSince(this.#env.clock.now() - filesMs)
    const budget = windowBudgetBytes(snapshot.bytes, removedBytes * (1 + HEADROOM_MS / filesMs))
    // Oldest first.
    const versions = Array.from(index.unmerged.values(), ([version]) => version)
    for (let passed = 0; ; dropPeriods(index, 1)) {
      const [first, [oldest]] = [firstVersionOf(index), index.periods]
      while ((versions[passed] ?? Infinity) < first) passed++
      const unmerged = versions.length - passed
      index.fullness = Math.max(keptBytesOf(index) / budget, (index.next - first) / commitsMax, unmerged / UNMERGED_MAX)
      if (oldest === undefined || (index.fullness <= 1 && !this.#isOlder(oldest.untilMs, windowMs))) return
    }
  }

  /** Deletes the files that were kept for commits that have left the window. */
  async #release(index: WindowIndex): Promise<number> {
    const [first, { unmerged }] = [firstVersionOf(index), index]
    if (index.released >= first) return 0
    const { files, end } = await this.#list(index.released, ({ version }) => version >= first)
    const appended: string[] = []
    for await (const { commit } of this.#commitsOf(files)) for (const { path } of appendedBy(commit)) appended.push(decodePath(path))
    // An unmerged file is deleted when the commit that removes it is read.
    const deleted = await this.#delete(
      index,
      appended.filter(path => !unmerged.has(path)),
    )
    index.released = Math.min(first, end?.version ?? first)
    for (const [path, [version]] of unmerged) if (version < index.released) unmerged.delete(path)
    return deleted
  }

  /** Lists the log from a version on, up to the commit `end`: the first that `isEnd` accepts or that is too many. */
  async #list(from: number, isEnd: (commit: LogFile) => boolean): Promise<{ files: LogFile[]; end?: LogFile }> {
    const files: LogFile[] = []
    let commits = 0
    for await (const page of listLogFiles(this.#store, this.#table.location, from)) {
      for (const file of page) {
        if (file.kind === 'commit' && (isEnd(file) || ++commits > COMMITS_AT_ONCE)) return { files, end: file }
        files.push(file)
      }
    }
    return { files }
  }

  /** Leaves out the commits that are gone or damaged. The table was loaded without them, so a checkpoint covers them. */
  async *#commitsOf(files: readonly LogFile[]): AsyncGenerator<LoggedCommit> {
    const { clock } = this.#env
    const byVersion = Map.groupBy(files, ({ version }) => version)
    const commits = files.filter(({ kind }) => kind === 'commit')
    const keys = commits.map(({ key }) => key)
    const timeSlice = new TimeSlice(clock)
    for await (const { index, key, bytes } of readInOrder(provingAbsence(this.#store), keys)) {
      if (timeSlice.isOver) await timeSlice.next()
      const commit = bytes && (await parseCommitInSlices(bytes, key, clock).catch(nullIfDamaged))
      if (commit === null) continue
      const { version, modifiedMs } = commits[index]!
      const statedMs = commit.commitInfo?.timestamp
      const atMs = [statedMs, modifiedMs].find(ms => typeof ms === 'number' && !isInFuture(ms, clock.now())) ?? 0
      yield { version, commit, atMs, bytes: byVersion.get(version)!.reduce((sum, file) => sum + file.bytes, 0) }
    }
  }

  async #delete({ next }: WindowIndex, paths: readonly string[]): Promise<number> {
    if (paths.length === 0) return 0
    // A RESTORE brings back files that were removed before.
    await this.#catchUp()
    const { snapshot, location } = this.#table
    // Those that have left again wait for the commit of that removal.
    const { restoredAt } = snapshot.foreign
    const restore = restoredAt >= next ? await readCommit(provingAbsence(this.#store), location, restoredAt, this.#env.clock) : null
    const restored = new Set(restore?.adds.map(({ path }) => decodePath(path)))
    const unused = paths.filter(path => snapshot.fileByKey(path) === undefined && !restored.has(path))
    await deleteDataFiles(this.#store, location, unused)
    return unused.length
  }

  /** Reads the commits of other writers. It first looks for one, because in a full store a read waits for commits that cannot end. */
  async #catchUp(): Promise<void> {
    const [store, table] = [this.#store, this.#table]
    for (;;) {
      const [{ version }, lookedAt] = [table.snapshot, this.#env.clock.monotonic()]
      const [known, next] = await Promise.all([version, version + 1].map(one => store.head(deltaCommitKey(table.location, one))))
      if (known !== null && next === null) return void (this.#endSeenAt = lookedAt)
      const askedAt = this.#env.clock.monotonic()
      await table.poll()
      if (table.endSeenAt >= askedAt) return
    }
  }

  async #save(index: WindowIndex, nextMs: number): Promise<void> {
    if (index.next > 0) await this.#store.put(windowIndexKey(this.#table.location), [encodeIndex(index)])
    this.#bounds = boundsOf(index, nextMs)
  }
}

function boundsOf(index: WindowIndex, nextMs: number): WindowBounds {
  const { released: version, fromMs, readMs, next, periods } = index
  return {
    version,
    fromMs,
    readMs,
    bytes: keptBytesOf(index),
    keepsFiles: hasKeptFiles(index),
    next,
    nextMs,
    oldestMs: periods[0]?.untilMs ?? Infinity,
  }
}

function nullIfDamaged(error: unknown): null {
  if (error instanceof DeltaError) return null
  throw error
}
