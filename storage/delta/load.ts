/**
 * Loads a snapshot from the object store: a checkpoint, then the commits after it (Delta PROTOCOL, "Reading Tables").
 *
 * `_last_checkpoint` is only a hint. If it is absent or unreadable, or names a checkpoint that is gone or damaged, the log itself is
 * searched, and older checkpoints are tried.
 */
import type { Clock } from '../env.ts'
import { provingAbsence } from '../objects/absence.ts'
import type { ObjectReads } from '../objects/absence.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { deltaCommitKey } from '../paths.ts'
import { allEnded } from '../tasks/all-ended.ts'
import { runInSlices } from '../tasks/time-slices.ts'
import type { PartitionRange } from '../types.ts'
import type { Commit, CommitInfo, Metadata } from './actions.ts'
import { logFileBytesLimit, parseCommit, parseCommitInSlices } from './actions.ts'
import { packCommits, readCheckpointPart } from './checkpoint-engine.ts'
import type { CheckpointEngine } from './checkpoint-engine.ts'
import type { LogBytes } from './checkpoint-jobs.ts'
import { heldBytesMax, readCheckpoint } from './checkpoint-parts.ts'
import { DeltaError } from './errors.ts'
import { readHint } from './checkpoint-hint.ts'
import { checkpointKey, findTail, isLargeLog, listLog } from './log-files.ts'
import type { CheckpointFiles, LogListing } from './log-files.ts'
import { portionBytes } from './log-text.ts'
import type { LogText } from './log-text.ts'
import { shareOf } from './shard-commits.ts'
import { Snapshot, stepBytes } from './snapshot.ts'
import type { ColumnStatsOf } from './snapshot.ts'
import { namesOf } from './schema.ts'

export interface LoadedTable {
  readonly snapshot: Snapshot
  /** Version of the checkpoint that the snapshot was built on, -1 for none. */
  readonly checkpointVersion: number
  /** Number of tombstones in that checkpoint. */
  readonly tombstones: number
  /** Commits after the checkpoint, oldest first, as far as they were written by Bayou: version by commit id. */
  readonly commitIds: ReadonlyMap<string, number>
  /**
   * Of the commits that the shard is responsible for (`shareOf`): the last one made by each shard, and the last joint one, which has the
   * flushes of several shards.
   */
  readonly newestOwn: readonly VersionedCommit[]
  /** The commits that only other shards are responsible for, oldest first. */
  readonly others: readonly { readonly version: number; readonly commitInfo: CommitInfo }[]
}

export interface VersionedCommit {
  readonly version: number
  readonly commit: Commit
}

export interface LoadOptions {
  /** The newest version that is not after this one is loaded. */
  readonly toVersion?: number
  readonly shard?: PartitionRange | undefined
  readonly columnStatsOf?: ColumnStatsOf
  /** Awaited before a large log is read (`isLargeLog`), with its newest version. */
  readonly beforeLargeLog?: (version: number) => Promise<void> | undefined
}

/** For callers that need no statistics of typed columns, which take most of the memory of a snapshot. */
export const withoutColumnStats: LoadOptions = { columnStatsOf: () => undefined }

export const parallelGets = 32
/** Larger commits are read one at a time. */
const parallelBytesLimit = 2 * 1024 * 1024
/** Most files that are listed from the hinted checkpoint on. Between two checkpoints of ours there are far fewer. */
const hintFilesMax = 20_000
/** How many older checkpoints are tried as the base of a new one. */
const olderBasesMax = 3
/** One page of a listing. */
const shortLogFiles = 1000

/**
 * Loads a version of a table, by default the newest.
 * @throws DeltaError `missing` when there is no table, `truncated`, `corrupt` or `unsupported` when its log cannot be read.
 * @throws StoreError
 */
export async function loadTable(
  store: ObjectStore,
  clock: Pick<Clock, 'sleep'>,
  location: string,
  engine: CheckpointEngine,
  { toVersion = Infinity, shard, columnStatsOf, beforeLargeLog }: LoadOptions = {},
): Promise<LoadedTable> {
  let failure: unknown
  const tried = new Set<string>()
  const { version: hint = null, isForeign = false } = (await readHint(store, location)) ?? {}
  if (hint !== null && hint <= toVersion) {
    const listing = await listLog(store, location, hint, { toVersion, filesMax: hintFilesMax })
    // If the hint is far behind, searching for the end of the log is cheaper.
    const loaded = listing.truncated ? null : await tryCheckpoints(listing)
    if (loaded !== null) return loaded
  }
  // A short log fits into one page of a listing, so one request finds it or shows that there is no table.
  const whole = await listLog(store, location, 0, { toVersion, filesMax: shortLogFiles })
  if (!whole.truncated) {
    if (whole.seen === 0) throw missing(location)
    const loaded = (await tryCheckpoints(whole)) ?? (whole.commits[0] === 0 ? await loadFrom(null, whole) : null)
    if (loaded !== null) return loaded
  }
  let hasCheckpointFiles = false
  // Listed twice, because a clean-up may delete files between the listing and the reads.
  for (let attempt = 0; attempt < 2; attempt++) {
    const tail = await findTail(store, location)
    if (tail === -1) throw missing(location)
    for (let window = 2000, done = false; !done; window *= 4) {
      const from = Math.max(0, Math.min(tail, toVersion) - window)
      done = from === 0
      const listing = await listLog(store, location, from, { toVersion })
      const loaded = await tryCheckpoints(listing)
      if (loaded !== null) return loaded
      if (listing.commits[0] === 0) return loadFrom(null, listing)
      hasCheckpointFiles ||= listing.hasCheckpointFiles
    }
  }
  if (!hasCheckpointFiles) throw new DeltaError('truncated', `${location}: the log has lost its beginning`)
  throw failure instanceof DeltaError && failure.kind === 'unsupported'
    ? failure
    : new DeltaError('corrupt', `${location}: no checkpoint can be read and the first commit is gone`, { cause: failure })

  async function tryCheckpoints(listing: LogListing): Promise<LoadedTable | null> {
    for (const checkpoint of listing.checkpoints.toReversed()) {
      const name = checkpoint.keys.join()
      if (tried.has(name)) continue
      try {
        return await loadFrom(checkpoint, listing)
      } catch (error) {
        if (!(error instanceof DeltaError)) throw error
        tried.add(name)
        failure ??= error
      }
    }
    return null
  }

  async function loadFrom(checkpoint: CheckpointFiles | null, listing: LogListing, metadata?: Metadata): Promise<LoadedTable> {
    const base = checkpoint?.version ?? -1
    const commitBytes = listing.commitBytes.reduce((sum, bytes, at) => sum + (listing.commits[at]! > base ? bytes : 0), 0)
    if (isLargeLog(checkpoint?.bytes ?? 0, commitBytes)) await beforeLargeLog?.(Math.max(base, listing.commits.at(-1) ?? base))
    const snapshot = new Snapshot()
    snapshot.columnStatsOf = columnStatsOf
    if (metadata !== undefined) snapshot.absorb({ metadata }, 0)
    let tombstones = 0
    if (checkpoint !== null) {
      for (const part of (await readCheckpoint(store, location, checkpoint, engine)).parts) {
        const { pieces, removes, removedBytes } =
          part.format === 'json'
            ? { pieces: [await parseCommitInSlices(part.bytes, part.key, clock)], removes: 0, removedBytes: [] }
            : await readCheckpointPart(engine, part.bytes, part.key)
        tombstones += removes
        for (const [atMs, bytes] of removedBytes) snapshot.removed.add(atMs, bytes)
        for (const piece of pieces) {
          // Other programs may write the metadata after files, whose statistics have its names.
          if (metadata === undefined && piece.metadata !== undefined && snapshot.fileCount > 0 && namesOf(piece.metadata) !== '')
            return await loadFrom(checkpoint, listing, piece.metadata)
          await runInSlices(clock, snapshot.absorbInSteps({ ...piece, removes: [] }, 0))
          // A checkpoint of a hundred thousand files must not hold up the event loop.
          await clock.sleep(0)
        }
      }
      if (!snapshot.isComplete) throw new DeltaError('corrupt', `${checkpoint.keys[0]}: no protocol or no metadata`)
      snapshot.startAt(checkpoint.version)
      if (isForeign || checkpoint.version !== hint) snapshot.foreign.unreadAt = checkpoint.version
    }
    const commitIds = new Map<string, number>()
    const newest = new Map<number | 'joint', VersionedCommit>()
    const others: LoadedTable['others'][number][] = []
    const versions = listing.commits.filter(version => version > snapshot.version)
    let bytesInTurn = 0
    for await (const { index, key, bytes } of readInOrder(
      provingAbsence(store),
      versions.map(version => deltaCommitKey(location, version)),
    )) {
      const version = versions[index] as number
      if (bytes === null || version !== snapshot.version + 1) {
        throw new DeltaError('corrupt', `${location}: version ${snapshot.version + 1} is missing from the log`)
      }
      const commit = await parseCommitInSlices(bytes, key, clock)
      await runInSlices(clock, snapshot.applyInSteps(version, commit))
      // Commits that were fetched together would otherwise be applied in one turn of the event loop, however many files they have in
      // all.
      if ((bytesInTurn += bytes.length) >= stepBytes) {
        bytesInTurn = 0
        await clock.sleep(0)
      }
      const id = commit.commitInfo?.bayouCommitId
      if (typeof id !== 'string') continue
      commitIds.set(id, version)
      const commitInfo = commit.commitInfo!
      if (shareOf(commit, shard) === null) others.push({ version, commitInfo })
      else newest.set(commitInfo.bayouJoint === true ? 'joint' : (commitInfo.bayouShard ?? 0), { version, commit })
    }
    if (!snapshot.isComplete) throw new DeltaError('corrupt', `${location}: the log has no protocol or no metadata`)
    snapshot.columnStatsOf = undefined
    return { snapshot, checkpointVersion: checkpoint?.version ?? -1, tombstones, commitIds, newestOwn: [...newest.values()], others }
  }
}

export function missing(location: string): DeltaError {
  return new DeltaError('missing', `there is no Delta table at ${location}`)
}

/** Reads files of a log, many at once if they are small. `bytes` is null for one that is gone. */
export async function* readInOrder(store: ObjectReads, keys: readonly string[]) {
  for (let at = 0; at < keys.length; at += parallelGets) {
    const window = keys.slice(at, at + parallelGets)
    const starts = await allEnded(window.map(key => store.get(key, parallelBytesLimit)))
    for (const [i, key] of window.entries()) {
      const start = starts[i] ?? null
      yield { index: at + i, key, bytes: start?.length === parallelBytesLimit ? await store.get(key, logFileBytesLimit) : start }
    }
  }
}

/** The commit of a version, or null if there is none. With a clock, a large one is parsed in time slices. */
export async function readCommit(
  store: ObjectReads,
  location: string,
  version: number,
  clock?: Pick<Clock, 'sleep'>,
): Promise<Commit | null> {
  const key = deltaCommitKey(location, version)
  const bytes = await store.get(key, logFileBytesLimit)
  if (bytes === null) return null
  return clock === undefined ? parseCommit(bytes, key) : await parseCommitInSlices(bytes, key, clock)
}

/**
 * For callers that delete files because no commit up to `version` has them. Throws StoreError if the store hides the next commit, which a
 * poll would have taken for the end of the log.
 */
export async function assertNoHiddenCommit(store: ObjectStore, location: string, version: number): Promise<void> {
  await provingAbsence(store).head(deltaCommitKey(location, version + 1))
}

/** Yields the commits from version `from` to `to`. Forwards, it skips missing versions; backwards, it stops at the first missing one. */
export async function* readCommits(
  { store, env }: { readonly store: ObjectStore; readonly env: { readonly clock: Clock } },
  location: string,
  from: number,
  to: number,
): AsyncGenerator<VersionedCommit> {
  const step = to < from ? -1 : 1
  let isInGap = false
  for (let at = from; (to - at) * step >= 0; at += step * parallelGets) {
    const versions = Array.from({ length: Math.min(parallelGets, Math.abs(to - at) + 1) }, (_, i) => at + i * step)
    for (const [i, read] of (await Promise.all(versions.map(version => readCommit(store, location, version, env.clock)))).entries()) {
      // A clean-up may have deleted thousands of commits, so only the first of a gap is proved to be missing.
      const found: Commit | null = read ?? (isInGap ? null : await readCommit(provingAbsence(store), location, versions[i]!, env.clock))
      isInGap = found === null
      if (found !== null) yield { version: versions[i]!, commit: found }
      else if (step < 0) return
    }
  }
}

/**
 * Everything that the log says up to `version`, as bytes: a checkpoint that Bayou understands completely, and the commits after it. `base` is
 * the version of the checkpoint to try first, or -1 for a log that still has its first commit.
 * @throws DeltaError `corrupt` or `unsupported` if there is no such checkpoint, or a commit is missing.
 */
export async function readLogBytes(
  store: ObjectStore,
  location: string,
  base: number,
  version: number,
  engine: CheckpointEngine,
): Promise<LogBytes & { readonly base: number }> {
  let failure: DeltaError | undefined
  for await (const checkpoint of base === -1 ? [null] : basesFrom(store, location, base)) {
    try {
      const whole = checkpoint === null ? null : await readCheckpoint(store, location, checkpoint, engine)
      const [unknown] = whole?.unknownActions ?? []
      if (unknown !== undefined)
        throw new DeltaError('unsupported', `${checkpoint!.keys[0]} has actions of the kind "${unknown}", which are not supported`)
      const from = checkpoint?.version ?? -1
      return { base: from, parts: whole?.parts ?? [], commits: await readCommitBytes(store, location, from, version, engine) }
    } catch (error) {
      if (!(error instanceof DeltaError)) throw error
      if (failure?.kind !== 'unsupported') failure = error
    }
  }
  throw failure!
}

/**
 * Yields the checkpoints up to a version, newest first, and then null if the log still has its first commit. The classic name is tried
 * before any listing, which costs more than a read and grows with the log.
 */
async function* basesFrom(store: ObjectStore, location: string, version: number) {
  const classic = checkpointKey(location, version)
  yield { version, format: 'parquet' as const, keys: [classic] }
  const twins = await listLog(store, location, version, { toVersion: version })
  yield* twins.checkpoints.filter(({ keys }) => keys[0] !== classic)
  const older = await listLog(store, location, Math.max(0, version - hintFilesMax), { toVersion: version - 1 })
  yield* older.checkpoints.toReversed().slice(0, olderBasesMax)
  if (older.commits[0] === 0) yield null
}

/** The commits after version `after`, up to `version`. */
async function readCommitBytes(
  store: ObjectStore,
  location: string,
  after: number,
  version: number,
  engine: CheckpointEngine,
): Promise<LogText[]> {
  const commits: LogText[] = []
  const plain: Uint8Array[] = []
  const keys = Array.from({ length: version - after }, (_, index) => deltaCommitKey(location, after + 1 + index))
  let [room, plainBytes] = [heldBytesMax, 0]
  for await (const { key, bytes } of readInOrder(provingAbsence(store), keys)) {
    if (bytes === null) throw new DeltaError('corrupt', `${key} is missing from the log`)
    room -= bytes.length
    if (room <= 0) throw new DeltaError('corrupt', `${key}: the commits since the last checkpoint have ${heldBytesMax} bytes or more`)
    plain.push(bytes)
    if ((plainBytes += bytes.length) < portionBytes) continue
    plainBytes = 0
    for (const text of await packCommits(engine, plain.splice(0), key)) commits.push(text)
  }
  return commits.concat(plain)
}
