/**
 * Keeps the log and the folder of a table small: writes checkpoints, deletes log entries that they replace, and deletes data files that
 * nothing refers to. Each call does a bounded amount of work, and commits go on meanwhile.
 *
 * Any shard of a split topic may do all of this, so none depends on another. To do it only once, they first read the *hint*,
 * `_last_checkpoint`: it says which shard has written the newest checkpoint, and that one also cleans up.
 */
import type { Env } from '../env.ts'
import { createOnce } from '../log/create-once.ts'
import { StoreError, isTooLarge } from '../objects/object-store.ts'
import type { ObjectMeta, ObjectStore } from '../objects/object-store.ts'
import { changeDataFolder } from '../paths.ts'
import { Serial } from '../tasks/serial.ts'
import { encodePath } from './actions.ts'
import { readCheckpointPart } from './checkpoint-engine.ts'
import type { CheckpointEngine } from './checkpoint-engine.ts'
import { readHint, writeHint } from './checkpoint-hint.ts'
import type { CheckpointHint } from './checkpoint-hint.ts'
import { readCheckpoint } from './checkpoint-parts.ts'
import { deleteDataFiles, isSweepable } from './data-paths.ts'
import { DeltaError } from './errors.ts'
import { assertNoHiddenCommit, readLogBytes } from './load.ts'
import { checkpointKey, completeCheckpoints, listLogFiles } from './log-files.ts'
import type { CheckpointFiles, LogFile } from './log-files.ts'
import { pinnedSinceMs } from './pins.ts'
import { protectedBefore } from './schema.ts'
import { StreamWindow } from './stream-window.ts'
import type { DeltaTable } from './table.ts'
import { fileRetentionMs, logRetentionMs } from './window-rule.ts'
import type { KeepingOptions } from './window-rule.ts'
import { isInFuture } from '../tasks/in-future.ts'

export interface UpkeepOptions extends KeepingOptions {
  readonly warn?: (message: string, fields: Readonly<Record<string, unknown>>) => void
  /**
   * Whether checkpoints end before commits that another writer may still replace (`recent-commits.ts`). Otherwise a checkpoint could contain a
   * commit that is no longer in the log, and hide the one in its place.
   */
  readonly onlySettled?: boolean
  /** The number of the shard, counted from 0; null or absent if no other shard writes to the table. */
  readonly shard?: () => number | null
}

export type CheckpointOutcome =
  | { readonly kind: 'written'; readonly version: number; readonly actions: number; readonly bytes: number }
  /** The current version has a checkpoint already, or Delta's checkpoint protection forbids one (`protectedBefore`). */
  | { readonly kind: 'current' }
  /** The table uses a feature that our checkpoints would lose. */
  | { readonly kind: 'suspended'; readonly reason: string }
  /** The log differs from the table in memory. Nothing was written, and the next operation loads the table again. */
  | { readonly kind: 'disagrees' }

export interface CleanedUp {
  readonly deleted: number
  /** Whether there is more to delete. */
  readonly more: boolean
}

/** The files that a version of the log names as removed before `beforeMs`. */
interface ExpiredFiles {
  readonly version: number
  readonly foundMs: number
  readonly beforeMs: number
  /** The decoded paths of those that are not deleted yet. */
  readonly paths: string[]
  /** Time of the oldest other tombstone; null if there is none. */
  readonly oldestKeptMs: number | null
}

const minute = 60_000
const day = 86_400_000
const orphanRetentionMinMs = day
const checkpointEveryMin = 100
const checkpointEveryMax = 5000
/** Each shard waits this many commits longer than the one before it, so that they do not all build the same checkpoint. */
const shardDelayCommits = 8
/** Most commits that are read for one checkpoint. For a longer log, several checkpoints are written one after the other. */
const buildCommitsMax = 10_000
const deleteBatch = 1000
const cleanPagesMax = 20

/**
 * Number of commits between checkpoints. It grows with the table, so that checkpoints cost the same per commit. `rows` is the number of
 * files and tombstones.
 */
export function checkpointEvery(rows: number): number {
  return Math.min(checkpointEveryMax, Math.max(checkpointEveryMin, Math.ceil(rows / 20)))
}

export class TableUpkeep {
  /** It must advance before the other clean-ups, which spare what it needs. */
  readonly window: StreamWindow
  readonly #store: ObjectStore
  readonly #env: Env
  readonly #table: DeltaTable
  readonly #engine: CheckpointEngine
  readonly #options: UpkeepOptions
  /** Files that were removed from the table before this time are gone from the store, so checkpoints may leave out their tombstones. */
  #vacuumedBeforeMs = 0
  /** The version that the last complete vacuum has read. */
  #vacuumedVersion = -Infinity
  /** What the last vacuum has left for the next one. */
  #expired: ExpiredFiles | null = null
  /** Time of the oldest tombstone that the last vacuum left. Until it expires, there is nothing to vacuum. */
  #oldestTombstoneMs = 0
  /** A version at which the table had no tombstones. */
  #withoutTombstones = -1
  /** The log has nothing before this checkpoint. */
  #logStart = 0
  /** This instance has deleted the log before this version. The next clean-up lists from there, and so passes no delete markers. */
  #cleanedBefore = 0
  /** The first version of the stream window at the last clean-up of the log. */
  #windowAtCleanUp = 0
  /** Later checkpoints, oldest first, with the time at which they became known. The log will begin with them when they are old enough. */
  #nextLogStarts: { readonly version: number; readonly knownMs: number }[] = []
  /** When this instance was created; null after the first clean-up of the log. Earlier leaders may have left old entries. */
  #inheritedMs: number | null
  /** The version at which the current sweep began; null if it has met a file that may become an orphan. */
  #sweepingAt: number | null = null
  /** `#sweepingAt` of the last sweep that reached its end. */
  #sweptAt: number | null = null
  /** The newest checkpoint of another shard that was taken from the hint. If it cannot be read, it is not taken again. */
  #learnedVersion = -1
  /** The version of the other shard's checkpoint that `leavesCleanUp` last found in the hint. */
  #hintAtCleanUp = -1
  /** Another shard vacuums what was removed up to this version. */
  #leftUpTo = -1
  /** The version at which the store last refused a checkpoint as too large. Otherwise each commit would cause another try. */
  #refusedVersion = -Infinity
  readonly #serial = new Serial()

  constructor(store: ObjectStore, env: Env, table: DeltaTable, engine: CheckpointEngine, options: UpkeepOptions = {}) {
    this.#store = store
    this.#env = env
    this.#table = table
    this.#engine = engine
    this.#options = options
    this.window = new StreamWindow(store, env, table, options)
    this.#inheritedMs = env.clock.now()
  }

  isOf(table: DeltaTable): boolean {
    return table === this.#table
  }

  /** The bytes of the removed files that are too young for a vacuum, and of the stream window. Costs no request. */
  get removedBytes(): number {
    if (!this.#table.isLoaded) return 0
    return this.#table.snapshot.removed.bytesSince(this.#env.clock.now() - this.#fileRetentionMs()) + this.window.bounds.bytes
  }

  /** Whether enough commits have come since the newest checkpoint that is known, or that was refused. */
  get checkpointDue(): boolean {
    const table = this.#table
    if (!table.isLoaded) return false
    const { fileCount } = table.snapshot
    const every = checkpointEvery(fileCount + table.checkpoint.tombstones) + (this.#shard ?? 0) * shardDelayCommits
    return this.#lastVersion - Math.max(table.checkpoint.version, this.#refusedVersion) >= every
  }

  /** Whether `cleanLog` probably has something to delete. Costs no request. */
  get isLogCleaningDue(): boolean {
    const { isLoaded, checkpoint } = this.#table
    if (!isLoaded) return false
    const nowMs = this.#env.clock.now()
    const newest = this.#nextLogStarts.at(-1)?.version ?? this.#logStart
    if (checkpoint.version > newest) this.#nextLogStarts.push({ version: checkpoint.version, knownMs: nowMs })
    const [next] = this.#nextLogStarts
    const { version: needed } = this.window.bounds
    // The window may have passed checkpoints of earlier leaders, which are not known here.
    if (needed !== Infinity && needed > this.#windowAtCleanUp && checkpoint.version > this.#cleanedBefore) return true
    if (next === undefined || next.version >= needed) return false
    const retentionMs = this.#logRetentionMs()
    const wasOld = this.#inheritedMs !== null && this.#past(this.#table.snapshot.metadata.createdTime) < this.#inheritedMs - retentionMs
    return wasOld || next.knownMs < nowMs - retentionMs
  }

  /** Whether `vacuum` probably has something to delete. Costs no request. */
  get isVacuumDue(): boolean {
    const table = this.#table
    return table.isLoaded && table.filesRemovedAt > Math.max(this.#withoutTombstones, this.#leftUpTo) && this.#mayHaveExpired()
  }

  /** False if the table is too young for `sweep` to delete anything, or unchanged since a sweep that left nothing. Costs no request. */
  get mayHaveOrphans(): boolean {
    if (!this.#table.isLoaded) return true
    const { version, metadata } = this.#table.snapshot
    // Other shards may have written since the snapshot.
    return (version !== this.#sweptAt || this.#shard !== null) && this.#past(metadata.createdTime) < this.#orphanedBeforeMs()
  }

  /** Takes note of the newest checkpoint if another shard has written it, and returns its version; else null. Throws StoreError, DeltaError. */
  async learnCheckpoint(): Promise<number | null> {
    if (this.#shard === null) return null
    const { version, by } = (await this.#readHint()) ?? {}
    if (version === undefined || by === undefined || by.shard === this.#shard) return null
    if (version !== this.#learnedVersion) this.#table.noteCheckpoint({ version, tombstones: by.tombstones })
    return (this.#learnedVersion = version)
  }

  /** Whether another shard searches for orphans. Throws as `learnCheckpoint`. */
  async leavesSweep(): Promise<boolean> {
    return (await this.learnCheckpoint()) !== null
  }

  /**
   * Whether another shard cleans the log and vacuums: it has written a checkpoint since the last call, or one after all removals that are
   * known here. Throws as `learnCheckpoint`.
   */
  async leavesCleanUp(): Promise<boolean> {
    const version = await this.learnCheckpoint()
    if (version === null) return false
    const isNew = version !== this.#hintAtCleanUp
    this.#hintAtCleanUp = version
    this.#leftUpTo = version
    if (isNew) this.#expired = null
    this.#inheritedMs = null
    this.#logStart = Math.max(this.#logStart, version)
    this.#nextLogStarts = this.#nextLogStarts.filter(next => next.version > version)
    if (isNew && this.window.isDue) await this.window.learn()
    return isNew
  }

  /**
   * Writes a classic checkpoint of the current version (see `onlySettled`), then `_last_checkpoint`. Commits go on meanwhile.
   * @throws DeltaError `corrupt` when the log cannot be read, StoreError.
   */
  checkpoint(): Promise<CheckpointOutcome> {
    return this.#serial.run(() => this.#checkpoint())
  }

  /**
   * Deletes commits and checkpoints before the newest checkpoint that is older than the log's retention, oldest first, so
   * that every version within the retention can still be read. About twenty pages of a thousand names per call, besides
   * the versions that `checkpointProtection` covers, which go all at once or not at all.
   */
  cleanLog(): Promise<CleanedUp> {
    return this.#serial.run(() => this.#cleanLog())
  }

  /**
   * Deletes data files that were removed from the table longer ago than the retention, at most `filesMax`. The next call continues
   * without reading the log again. Files that are gone already are no error. Costs nothing while no tombstone can be old enough.
   */
  vacuum(filesMax = 10_000): Promise<CleanedUp> {
    return this.#serial.run(async () => {
      await this.#catchUp()
      const nowMs = this.#env.clock.now()
      const left = this.#expired
      this.#expired = null
      if (!this.#mayHaveExpired()) return { deleted: 0, more: false }
      const beforeMs = this.#expiredBeforeMs(Math.min(nowMs, await pinnedSinceMs(this.#store, nowMs)))
      // Since the last call, the retention may have been raised, or a RESTORE may have brought files back.
      const isValid = left !== null && left.beforeMs <= beforeMs && left.version >= this.#table.snapshot.foreign.restoredAt
      const expired = isValid ? left : await this.#findExpired(beforeMs)
      const paths = expired.paths.splice(0, filesMax).filter(path => this.#table.snapshot.fileByKey(path) === undefined)
      await deleteDataFiles(this.#store, this.#table.location, paths)
      if (expired.paths.length > 0) this.#expired = expired
      else this.#noteVacuumed(expired)
      return { deleted: paths.length, more: this.#expired !== null }
    })
  }

  async #findExpired(beforeMs: number): Promise<ExpiredFiles> {
    const { version } = this.#table.snapshot
    const foundMs = this.#env.clock.now()
    const log = await this.#readLog(version)
    // Tombstones stay in the log until the next checkpoint, and their files are not deleted a second time.
    const vacuumed = { commits: this.#vacuumedVersion - log.base, beforeMs: this.#vacuumedBeforeMs }
    const answer = await this.#engine.run({ kind: 'expired', log, removedBeforeMs: beforeMs, ...(vacuumed.commits >= 0 && { vacuumed }) })
    if (answer.kind !== 'expired') throw unexpected(answer.kind)
    return { version, foundMs, beforeMs, paths: [...answer.paths], oldestKeptMs: answer.oldestKeptMs }
  }

  #noteVacuumed({ version, foundMs, beforeMs, oldestKeptMs }: ExpiredFiles): void {
    this.#oldestTombstoneMs = Math.min(oldestKeptMs ?? foundMs, foundMs)
    if (oldestKeptMs === null) this.#withoutTombstones = version
    this.#vacuumedBeforeMs = beforeMs
    this.#vacuumedVersion = version
  }

  /**
   * Deletes data files that nothing in the table refers to: a process wrote them and died before their commit. As VACUUM does, it spares
   * files that are younger than `delta.deletedFileRetentionDuration` (seven days without it), because their writer may be about to commit
   * them.
   *
   * Lists a bounded part of the table's folder: `after` is the position that the last call returned, and null in the result means that the
   * end was reached.
   */
  sweep(after: string | null = null, pagesMax = 10): Promise<{ readonly deleted: number; readonly after: string | null }> {
    return this.#serial.run(async () => {
      const table = this.#table
      // Files that a feature of the table needs might look like orphans.
      if (table.suspended !== null) return { deleted: 0, after: null }
      const prefix = `${table.location}/`
      const beforeMs = this.#orphanedBeforeMs()
      if (after === null) this.#sweepingAt = table.snapshot.version
      const old: string[] = []
      let cursor: string | null = after ?? `${prefix}${changeDataFolder}`
      for (let pages = 0; cursor !== null && pages < pagesMax; pages++) {
        const page: readonly ObjectMeta[] = await this.#store.list(prefix, { after: cursor, limit: deleteBatch })
        cursor = page.length < deleteBatch ? null : (page.at(-1)?.key ?? null)
        for (const { key, modifiedMs } of page) {
          const path = key.slice(prefix.length)
          if (path.startsWith('_delta_log/')) {
            cursor = `${prefix}_delta_log0`
            break
          }
          if (!isSweepable(path)) continue
          if (modifiedMs < beforeMs) old.push(path)
          if (!table.snapshot.hasFile(encodePath(path))) this.#sweepingAt = null
        }
      }
      if (cursor === null) this.#sweptAt = this.#sweepingAt
      // Another writer may have committed the old files long after it wrote them.
      if (old.length > 0) await this.#catchUp()
      const candidates = old.filter(path => !table.snapshot.hasFile(encodePath(path)))
      if (candidates.length === 0) return { deleted: 0, after: cursor }
      await assertNoHiddenCommit(this.#store, table.location, table.snapshot.version)
      const log = await this.#readLog(table.snapshot.version)
      const answer = await this.#engine.run({ kind: 'unreferenced', log, paths: candidates, removedSinceMs: beforeMs })
      if (answer.kind !== 'unreferenced') throw unexpected(answer.kind)
      await deleteDataFiles(this.#store, table.location, answer.paths)
      return { deleted: answer.paths.length, after: cursor }
    })
  }

  #orphanedBeforeMs(): number {
    return this.#env.clock.now() - Math.max(this.#fileRetentionMs(7 * day), orphanRetentionMinMs)
  }

  get #shard(): number | null {
    return this.#options.shard?.() ?? null
  }

  /** Returns null for a hint that lies beyond the end of the log. */
  async #readHint(): Promise<CheckpointHint | null> {
    const table = this.#table
    const hint = await readHint(this.#store, table.location)
    if (hint !== null && hint.version > table.snapshot.version && this.#shard !== null) await this.#catchUp()
    return hint !== null && hint.version <= table.snapshot.version ? hint : null
  }

  /** The version of the next checkpoint. */
  get #lastVersion(): number {
    return this.#options.onlySettled === true ? this.#table.settledVersion : this.#table.snapshot.version
  }

  /** Reads all commits of other writers: a RESTORE brings back files that were removed before. */
  async #catchUp(): Promise<void> {
    const table = this.#table
    for (let version = -1; !table.isLoaded || table.snapshot.version > version;) {
      version = table.isLoaded ? table.snapshot.version : -1
      await table.catchUp(0)
    }
  }

  async #checkpoint(): Promise<CheckpointOutcome> {
    const table = this.#table
    const reason = table.suspended
    if (reason !== null) return { kind: 'suspended', reason }
    // Read these in one turn of the event loop: commits change the snapshot while the checkpoint is built.
    const { fileCount, bytes } = table.snapshot
    const isWhole = this.#lastVersion === table.snapshot.version
    const version = this.#lastVersion
    const protectedVersion = protectedBefore(table.snapshot.protocol, table.snapshot.metadata)
    if (version <= table.checkpoint.version || version < protectedVersion) return { kind: 'current' }
    // Once the files from before the stream window are gone, no tombstone that the window has read is needed.
    const doneBeforeMs = Math.max(this.#vacuumedBeforeMs, this.isVacuumDue ? 0 : this.window.bounds.readMs)
    const removedSinceMs = Math.min(this.#env.clock.now() - this.#fileRetentionMs(), doneBeforeMs)
    for (;;) {
      const target = Math.min(version, Math.max(protectedVersion, table.checkpoint.version + buildCommitsMax))
      const log = await this.#readLog(target)
      const built = await this.#engine.run({ kind: 'build', log, removedSinceMs })
      if (built.kind !== 'built') throw unexpected(built.kind)
      if (isWhole && target === version && (built.adds !== fileCount || built.addBytes !== bytes)) {
        this.#options.warn?.('the log says something else than the table in memory', {
          location: table.location,
          version,
          files: fileCount,
          bytes,
          filesInLog: built.adds,
          bytesInLog: built.addBytes,
        })
        table.invalidate()
        return { kind: 'disagrees' }
      }
      await this.#writeCheckpoint(target, built.parquet)
      await this.#writeHint(target, built)
      this.#leftUpTo = -1
      table.noteCheckpoint({ version: target, tombstones: built.removes })
      if (target === version) return { kind: 'written', version, actions: built.actions, bytes: built.parquet.byteLength }
    }
  }

  async #writeCheckpoint(version: number, parquet: Uint8Array): Promise<void> {
    const key = checkpointKey(this.#table.location, version)
    const abort = new AbortController()
    const timer = this.#env.clock.schedule(5 * minute, () => abort.abort())
    try {
      const outcome = await createOnce(this.#store, this.#env, key, [parquet], () => false, { signal: abort.signal, winnerBytesMax: 1 })
      if (outcome.kind === 'aborted') throw new StoreError('timeout', `${key}: the store did not say whether it was written`)
      if (outcome.kind === 'created') return
    } catch (error) {
      if (isTooLarge(error)) this.#refusedVersion = this.#lastVersion
      throw error
    } finally {
      timer.cancel()
    }
    // The checkpoint exists: another writer has made it, or the reply to our own write was lost. Check that it can be read, and replace it
    // otherwise, because a partly written checkpoint makes the table unreadable.
    try {
      const { parts } = await readCheckpoint(this.#store, this.#table.location, { version, format: 'parquet', keys: [key] }, this.#engine)
      for (const part of parts) await readCheckpointPart(this.#engine, part.bytes, part.key)
    } catch (error) {
      if (!(error instanceof DeltaError)) throw error
      this.#options.warn?.('a checkpoint of another writer cannot be read and is replaced', { key, error: error.message })
      await this.#store.put(key, [parquet])
    }
  }

  /** Never replaces a hint to a newer checkpoint: other writers make checkpoints too. */
  async #writeHint(
    version: number,
    built: { readonly actions: number; readonly adds: number; readonly removes: number; readonly parquet: Uint8Array },
  ): Promise<void> {
    if (((await this.#readHint())?.version ?? -1) > version) return
    const shard = this.#shard
    await writeHint(
      this.#store,
      this.#table.location,
      { version, ...(shard !== null && { by: { shard, tombstones: built.removes } }) },
      built,
    )
  }

  async #cleanLog(): Promise<CleanedUp> {
    const table = this.#table
    const { protocol, metadata } = table.snapshot
    const protectedVersion = protectedBefore(protocol, metadata)
    if (metadata.configuration['delta.enableExpiredLogCleanup']?.toLowerCase() === 'false') return { deleted: 0, more: false }
    const nowMs = this.#env.clock.now()
    const beforeMs = nowMs - this.#logRetentionMs()
    const hint = await readHint(this.#store, table.location)
    const { version: needed } = this.window.bounds
    // Once the log is cleaned, readers fail if the hint names a missing checkpoint.
    const newest = Math.min(table.checkpoint.version, hint?.version ?? table.checkpoint.version, needed - 1)
    const old: LogFile[] = []
    const newStart = (): CheckpointFiles | undefined => completeCheckpoints(old).findLast(({ version }) => version >= protectedVersion)
    let pages = 0
    let more = false
    let ended = newest < 1
    if (newest < this.#cleanedBefore) this.#cleanedBefore = 0
    for await (const page of ended ? [] : listLogFiles(this.#store, table.location, this.#cleanedBefore)) {
      for (const file of page) {
        ended ||= file.version > newest || file.modifiedMs >= beforeMs
        if (!ended) old.push(file)
      }
      if ((old.at(-1)?.version ?? 0) > protectedVersion) pages++
      // Without a checkpoint that lets something go, the next call would list the same pages.
      more = !ended && pages >= cleanPagesMax && (newStart()?.version ?? 0) > old[0]!.version
      if (ended || more) break
    }
    const keep = newStart()
    const expired = old.filter(file => file.version < (keep?.version ?? 0))
    // Protected checkpoints hide commits from readers that do not support their features, so they go last.
    const isProtected = ({ kind, version }: LogFile): number => Number(kind === 'checkpoint' && version < protectedVersion)
    const keys = expired.sort((a, b) => isProtected(a) - isProtected(b)).map(file => file.key)
    for (let at = 0; at < keys.length; at += deleteBatch) await this.#store.delete(keys.slice(at, at + deleteBatch))
    this.#cleanedBefore = keep?.version ?? this.#cleanedBefore
    if (!more) {
      this.#inheritedMs = null
      this.#windowAtCleanUp = needed === Infinity ? 0 : needed
      this.#logStart = keep?.version ?? this.#logStart
      // A checkpoint that is old enough by our clock may still be too young by the store's. Its waiting time then begins again.
      this.#nextLogStarts = this.#nextLogStarts
        .filter(({ version }) => version > this.#logStart)
        .map(next => (next.knownMs < beforeMs ? { ...next, knownMs: nowMs } : next))
    }
    return { deleted: keys.length, more }
  }

  async #readLog(version: number) {
    try {
      return await readLogBytes(this.#store, this.#table.location, this.#table.checkpoint.version, version, this.#engine)
    } catch (error) {
      // Another writer has deleted or replaced the files from which the table was loaded.
      if (error instanceof DeltaError) this.#table.invalidate()
      throw error
    }
  }

  /** A time that is missing, or comes from a clock that was ahead, counts as long ago, so that it puts off no clean-up. */
  #past(atMs: number | null | undefined): number {
    return isInFuture(atMs ?? 0, this.#env.clock.now()) ? 0 : (atMs ?? 0)
  }

  #mayHaveExpired(): boolean {
    const youngestMs = Math.max(this.#past(this.#oldestTombstoneMs), this.#past(this.#table.snapshot.metadata.createdTime))
    return youngestMs < this.#expiredBeforeMs(this.#env.clock.now())
  }

  #expiredBeforeMs(nowMs: number): number {
    return Math.min(nowMs - this.#fileRetentionMs(), this.window.bounds.fromMs)
  }

  #logRetentionMs(): number {
    const { logRetentionMs: ms } = this.#options
    return logRetentionMs(this.#table.snapshot.metadata, ms && Math.max(ms, this.window.logKeptMs))
  }

  #fileRetentionMs(otherwiseMs = this.#options.deletedFileRetentionMs): number {
    return fileRetentionMs(this.#table.snapshot.metadata, otherwiseMs)
  }
}

function unexpected(kind: string): DeltaError {
  return new DeltaError('corrupt', `unexpected answer: ${kind}`)
}
