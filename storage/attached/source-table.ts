/**
 * Reads the Delta log of a table that another program writes, and returns what has changed since the version of an offset map. Nothing is
 * written to the table, and no state of it is kept here: a broker continues where the offset log ends, whichever broker wrote that.
 *
 * The *offset log* is Bayou's record of the offsets that it has given to the rows of the table's files. An *offset map* is the state after
 * its entries: the schema, and each data file with its offsets.
 */
import { crc32 } from 'node:zlib'
import { decodePath, fileKey, isAbsolutePath, logFileBytesLimit, parseCommitInSlices } from '../delta/actions.ts'
import type { AddFile, Commit, DeletionVector, Metadata } from '../delta/actions.ts'
import type { CheckpointEngine } from '../delta/checkpoint-engine.ts'
import { DeltaError } from '../delta/errors.ts'
import { loadTable, withoutColumnStats } from '../delta/load.ts'
import { parseStats } from '../delta/stats.ts'
import type { Env } from '../env.ts'
import { provingAbsence } from '../objects/absence.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { FileGoneError } from '../partition/fetch-ahead.ts'
import { deltaCommitKey } from '../paths.ts'
import { eachInSteps, runInSlices, mapInSteps } from '../tasks/time-slices.ts'
import type { Steps } from '../tasks/time-slices.ts'
import type { TableVersion } from '../types.ts'
import type { OffsetChange, OffsetMap, PlacedFile, SourceFile } from './offset-map.ts'
import { assertReadable } from './source-schema.ts'

/** Where a table is. */
export interface TablePlace {
  readonly store: ObjectStore
  /** Folder of the table in that store. */
  readonly location: string
}

export interface AddedFile extends SourceFile {
  /** From the statistics in the log; null if there are none, or impossible ones. */
  readonly rows: number | null
  /** The first version that is known to have the file. */
  readonly version: TableVersion
}

export interface SourceChange {
  readonly version: TableVersion
  readonly commitCrc: number
  /** Null if it is unchanged. */
  readonly metadata: Metadata | null
  /** In the order in which their rows get offsets. A file with another deletion vector is both added and removed. */
  readonly added: readonly AddedFile[]
  readonly removed: readonly PlacedFile[]
  /** What the log says about the rows: that they were only moved (dataChange=false), only moved or deleted, or neither. */
  readonly effect: 'moved' | 'deleted' | 'changed'
  /** There may be more commits. */
  readonly hasMore: boolean
}

/** Appends are collected in one change until it has so many commits or files. */
const COMMITS_PER_CHANGE = 100
const FILES_PER_CHANGE = 5000
/** Without new commits, the last known one is read again at this interval, to notice a log that was cleaned up or replaced. */
const VERIFY_MS = 30_000
const FILE_ROWS_MAX = 2 ** 31

export class SourceTable {
  readonly place: TablePlace
  readonly #env: Env
  readonly #checkpoints: CheckpointEngine
  #verifiedAt = -Infinity

  constructor(place: TablePlace, env: Env, checkpoints: CheckpointEngine) {
    this.place = place
    this.#env = env
    this.#checkpoints = checkpoints
  }

  /**
   * Returns the next commits after the version of `map`, or null if there are none. A commit that removes rows is returned alone, so that
   * its rows can be compared. If the log no longer continues that version, returns the result of `difference`. Throws like `difference`.
   */
  async next(map: OffsetMap): Promise<SourceChange | null> {
    const nowMs = this.#env.clock.monotonic()
    const first = await this.#read(map.tableVersion + 1)
    if (first === null && nowMs - this.#verifiedAt < VERIFY_MS) return null
    const [known, change] = await Promise.all([this.#readKnown(map.tableVersion), first === null ? null : this.#commitsFrom(map, first)])
    const isContinued = crcOf(known) === map.commitCrc
    this.#verifiedAt = isContinued ? nowMs : -Infinity
    return isContinued ? change : await this.difference(map)
  }

  /**
   * Compares all files of the table, at its newest version or at `toVersion`, with those of `map`.
   * Throws StoreError; DeltaError `missing`, `corrupt`, `truncated` or `unsupported`.
   */
  async difference(map: OffsetMap, toVersion = Infinity): Promise<SourceChange & { readonly metadata: Metadata }> {
    const { store, location } = this.place
    const { snapshot, checkpointVersion } = await loadTable(store, this.#env.clock, location, this.#checkpoints, {
      ...withoutColumnStats,
      toVersion,
    })
    const { version, protocol, metadata } = snapshot
    assertReadable(protocol, location)
    const removed = new Map(map.files)
    const added: AddedFile[] = []
    const comparing = eachInSteps(
      snapshot.allFiles(),
      ({ key, objectBytes, modifiedMs, partitionValues, deletionVector, records, addedAt }) => {
        const file = { key, bytes: objectBytes, modifiedMs, partitionValues, deletionVector }
        if (hasVector(removed.get(key), deletionVector)) removed.delete(key)
        else added.push(checked({ ...file, rows: records ?? null, version: Math.max(addedAt, checkpointVersion) }))
      },
    )
    await runInSlices(this.#env.clock, comparing)
    // A checkpoint does not say which version added a file.
    added.sort((a, b) => a.version - b.version || (a.version === checkpointVersion ? a.modifiedMs - b.modifiedMs : 0))
    const commitCrc = crcOf(await this.#readKnown(version))
    return { version, commitCrc, metadata, added, removed: [...removed.values()], effect: 'changed', hasMore: true }
  }

  /**
   * `entry`, the offset log's entry for this change, counts a missing file without statistics as empty. That is correct only if the file
   * was vacuumed after a rewrite, so this throws FileGoneError if the table still has such a file. Also throws like `difference`.
   */
  async assertNoneLost({ added }: SourceChange, entry: OffsetChange): Promise<void> {
    const { store, location } = this.place
    const empty = new Set(entry.added.filter(({ rows }) => rows === 0).map(({ key }) => key))
    const gone = new Set<string>()
    for (const { key, rows } of added)
      if (rows === null && empty.has(key) && (await provingAbsence(store).head(`${location}/${key}`)) === null) gone.add(key)
    if (gone.size === 0) return
    const { snapshot } = await loadTable(store, this.#env.clock, location, this.#checkpoints, withoutColumnStats)
    for (const { key } of snapshot.allFiles())
      if (gone.has(key)) throw new FileGoneError(`${location}/${key} is gone, but the table still has it`)
  }

  async #commitsFrom(map: OffsetMap, first: Uint8Array): Promise<SourceChange> {
    const { location } = this.place
    const { clock } = this.#env
    const added = new Map<string, AddedFile>()
    let { tableVersion: version, commitCrc } = map
    let metadata: Metadata | null = null
    let bytes: Uint8Array | null = first
    while (bytes !== null && version - map.tableVersion < COMMITS_PER_CHANGE && added.size < FILES_PER_CHANGE) {
      const commit = await parseCommitInSlices(bytes, deltaCommitKey(location, version + 1), clock)
      const isKnown = ({ path }: AddFile): boolean => map.files.has(decodePath(path)) || added.has(decodePath(path))
      const isAppend = commit.removes.length === 0 && !(await runInSlices(clock, mapInSteps(commit.adds, isKnown))).includes(true)
      // A new protocol or schema may be refused, which must not hold back the rows before it.
      if (bytes !== first && (!isAppend || commit.protocol !== undefined || commit.metadata !== undefined)) break
      if (commit.protocol !== undefined) assertReadable(commit.protocol, location)
      version++
      commitCrc = crcOf(bytes)
      metadata = commit.metadata ?? metadata
      await runInSlices(
        clock,
        eachInSteps(commit.adds, add => added.set(decodePath(add.path), addedFile(add, version))),
      )
      if (!isAppend) return { version, commitCrc, metadata, ...(await runInSlices(clock, rewrite(map, commit, added))), hasMore: true }
      bytes = await this.#read(version + 1)
    }
    return { version, commitCrc, metadata, added: [...added.values()], removed: [], effect: 'changed', hasMore: bytes !== null }
  }

  #read(version: TableVersion): Promise<Uint8Array | null> {
    return this.place.store.get(deltaCommitKey(this.place.location, version), logFileBytesLimit)
  }

  #readKnown(version: TableVersion): Promise<Uint8Array | null> {
    return provingAbsence(this.place.store).get(deltaCommitKey(this.place.location, version), logFileBytesLimit)
  }
}

/** Returns the files that a commit other than an append adds and removes. Source: Delta PROTOCOL, "Action Reconciliation". */
function* rewrite(
  map: OffsetMap,
  commit: Commit,
  adds: ReadonlyMap<string, AddedFile>,
): Steps<Pick<SourceChange, 'added' | 'removed' | 'effect'>> {
  const added = [...adds.values()].filter(({ key, deletionVector }) => !hasVector(map.files.get(key), deletionVector))
  const removed = new Set(added.flatMap(({ key }) => map.files.get(key) ?? []))
  yield* eachInSteps(commit.removes, ({ path, deletionVector = null }) => {
    const file = map.files.get(decodePath(path))
    if (file !== undefined && hasVector(file, deletionVector) && !adds.has(file.key)) removed.add(file)
  })
  const isMoved = ![...commit.adds, ...commit.removes].some(({ dataChange }) => dataChange)
  return { added, removed: [...removed], effect: isMoved ? 'moved' : commit.commitInfo?.operation === 'DELETE' ? 'deleted' : 'changed' }
}

function hasVector(file: SourceFile | undefined, vector: DeletionVector | null): boolean {
  const nameOf = (deletionVector: DeletionVector | null): string => (deletionVector === null ? '' : fileKey({ path: '', deletionVector }))
  return file !== undefined && nameOf(file.deletionVector) === nameOf(vector)
}

function addedFile({ path, size, modificationTime, partitionValues, deletionVector, stats }: AddFile, version: TableVersion): AddedFile {
  const file = { key: decodePath(path), bytes: size, modifiedMs: modificationTime, partitionValues, deletionVector: deletionVector ?? null }
  return checked({ ...file, rows: parseStats(stats).records ?? null, version })
}

/** Keeps files that could never be read out of the offset log. Throws DeltaError. */
function checked(file: AddedFile): AddedFile {
  const { key, bytes, modifiedMs, rows, deletionVector: vector } = file
  if (isAbsolutePath(key) || key.split('/').includes('..'))
    throw new DeltaError('unsupported', `the file ${key} lies outside of the table, as in a shallow clone: attach the original table`)
  if (![bytes, vector?.offset ?? 0, vector?.sizeInBytes ?? 0, vector?.cardinality ?? 0].every(isCount))
    throw new DeltaError('corrupt', `the log of the table has an impossible size for ${key}`)
  return { ...file, modifiedMs: isCount(modifiedMs) ? modifiedMs : 0, rows: rows !== null && rows <= FILE_ROWS_MAX ? rows : null }
}

function isCount(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0
}

function crcOf(commit: Uint8Array | null): number {
  return commit === null ? 0 : crc32(commit)
}
