/**
 * What a table keeps for streaming readers (`stream-window.ts`). The index is a fold of the commits that are old enough for a vacuum, so
 * any shard can continue any copy of it, and a lost one is computed again. It names no kept file, because the commits do.
 *
 *     [ released .. first )    [ first .. next )          [ next ..
 *     files to delete          the window, in periods     not read yet
 */
import type { ObjectStore } from '../objects/object-store.ts'
import { windowIndexKey } from '../paths.ts'
import { decodePath } from './actions.ts'
import type { AddFile, Commit, Metadata } from './actions.ts'
import { positionOfAppId } from './app-ids.ts'
import { isEdit } from './foreign-files.ts'
import { logIdProperty } from './schema.ts'
import { LOG_WINDOWS } from './window-rule.ts'

/** Consecutive commits, which leave the window together. */
export interface Period {
  readonly first: number
  /** The times of its first and last commit. */
  readonly fromMs: number
  untilMs: number
  /** Of its part of the log, times `LOG_WINDOWS`, and of the files that it has appended and that have left the table. */
  bytes: number
  /** The first of these files. If it is gone, another program has vacuumed the table. */
  sample?: string
  /** By partition, the first offset that it has flushed. */
  readonly offsets: Record<number, number>
}

export interface WindowIndex {
  readonly format: 1
  readonly log: string
  released: number
  next: number
  /** The window needs no file that was removed before this time. */
  fromMs: number
  /** The time of the last commit that was read. */
  readMs: number
  readonly periods: Period[]
  /** By partition, the end offset before the version `next`. */
  readonly ends: Record<number, number>
  /** The files appended from `released` on that are in the table before `next`, by decoded path. */
  readonly unmerged: Map<string, readonly [version: number, bytes: number]>
  /** The used share of the tightest budget. */
  fullness: number
  /** When a deletion of rows last shortened the window, and to what length. */
  deletion?: { readonly atMs: number; readonly leftMs: number }
}

const HOUR_MS = 3_600_000
/** A period lasts an hour for each so many partitions, which bounds the offsets in a week's index to about 50,000. */
const PARTITIONS_PER_HOUR = 300
const INDEX_BYTES_MAX = 64 * 1024 * 1024

export function emptyIndex(metadata: Metadata, fromMs: number): WindowIndex {
  return {
    format: 1,
    log: logOf(metadata),
    released: 0,
    next: 0,
    fromMs,
    readMs: 0,
    periods: [],
    ends: {},
    unmerged: new Map(),
    fullness: 0,
  }
}

export function firstVersionOf({ periods, next }: WindowIndex): number {
  return periods[0]?.first ?? next
}

export function keptBytesOf({ periods }: WindowIndex): number {
  return periods.reduce((sum, { bytes }) => sum + bytes, 0)
}

/** Whether data files that have left the table are kept, or wait for their deletion. */
export function hasKeptFiles(index: WindowIndex): boolean {
  return index.released < firstVersionOf(index) || index.periods.some(({ sample }) => sample !== undefined)
}

export function periodMsOf({ ends }: WindowIndex): number {
  return HOUR_MS * Math.max(1, Object.keys(ends).length / PARTITIONS_PER_HOUR)
}

/** Takes the oldest periods out of the window. */
export function dropPeriods(index: WindowIndex, count = Infinity): void {
  index.fromMs = index.periods.splice(0, count).at(-1)?.untilMs ?? index.fromMs
}

/** The files that a stream reads for a commit. It skips merges, and commits that delete or change rows. */
export function appendedBy({ adds, removes }: Commit): readonly AddFile[] {
  return removes.some(({ dataChange }) => dataChange) ? [] : adds.filter(({ dataChange }) => dataChange)
}

export interface LoggedCommit {
  readonly version: number
  readonly commit: Commit
  readonly atMs: number
  /** Of all files of the log with this version. */
  readonly bytes: number
}

/** Adds a commit to the window. Returns the decoded paths of the files that it has removed, and that no stream needs. */
export function addCommit(index: WindowIndex, { version, commit, atMs, bytes }: LoggedCommit, followsLogStart: boolean): string[] {
  const { periods, unmerged, ends } = index
  if (version !== index.next || version === 0) {
    // No stream gets past missing commits. The files that they have removed are left to the vacuum by tombstones.
    dropPeriods(index)
    index.fromMs = atMs
  }
  const openMs = atMs - (periods.at(-1)?.fromMs ?? -Infinity)
  if (openMs >= HOUR_MS && openMs >= periodMsOf(index)) periods.push({ first: version, fromMs: atMs, untilMs: atMs, bytes: 0, offsets: {} })
  const period = periods.at(-1)!
  period.bytes += LOG_WINDOWS * bytes
  period.untilMs = index.readMs = Math.max(period.untilMs, atMs)
  index.next = version + 1

  // Deleted rows must leave the store, so the window ends after the last period that may have appended one.
  let outdated = isEdit(commit) ? periods.length : 0
  for (const { appId, version: offset } of commit.txns) {
    const position = positionOfAppId(appId)
    if (position === null) continue
    const { partition, kind } = position
    if (kind === 'end') {
      period.offsets[partition] ??= ends[partition] ?? 0
      ends[partition] = offset
    } else if (followsLogStart)
      outdated = Math.max(outdated, 1 + periods.findLastIndex(({ offsets }) => (offsets[partition] ?? Infinity) < offset))
  }
  dropPeriods(index, outdated)
  if (outdated > 0) index.deletion = { atMs, leftMs: atMs - index.fromMs }

  for (const { path, size } of appendedBy(commit)) unmerged.set(decodePath(path), [version, size])
  // A file that gets a deletion vector is removed and added again.
  const added = new Set(commit.adds.map(({ path }) => decodePath(path)))
  return commit.removes.map(({ path }) => decodePath(path)).filter(path => !added.has(path) && !keep(index, path))
}

/** Notes that a file has left the table. Returns whether the window keeps it. */
function keep({ periods, unmerged }: WindowIndex, path: string): boolean {
  const appended = unmerged.get(path)
  if (appended === undefined) return false
  unmerged.delete(path)
  const [version, bytes] = appended
  const period = periods.findLast(({ first }) => first <= version)
  if (period === undefined) return false
  period.bytes += bytes
  period.sample ??= path
  return true
}

/** Returns null if the index is absent, damaged, or that of another log at this location. Throws StoreError. */
export async function readIndex(
  store: ObjectStore,
  location: string,
  table: { readonly metadata: Metadata; readonly version: number },
): Promise<WindowIndex | null> {
  const bytes = await store.get(windowIndexKey(location), INDEX_BYTES_MAX)
  const index = bytes && parseIndex(bytes)
  return index?.log === logOf(table.metadata) && index.next <= table.version + 1 ? index : null
}

export function encodeIndex(index: WindowIndex): Uint8Array {
  return new TextEncoder().encode(JSON.stringify({ ...index, unmerged: [...index.unmerged] }))
}

export function parseIndex(bytes: Uint8Array): WindowIndex | null {
  const areNumbers = (values: object): boolean => typeof values === 'object' && Object.values(values).every(Number.isFinite)
  const isVersion = (value: number): boolean => Number.isSafeInteger(value) && value >= 0
  const isPeriod = ({ first, fromMs, untilMs, bytes: size, sample = '', offsets }: Period): boolean =>
    isVersion(first) && areNumbers([fromMs, untilMs, size]) && typeof sample === 'string' && areNumbers(offsets)
  try {
    const stored = JSON.parse(new TextDecoder().decode(bytes)) as WindowIndex
    const index = { ...stored, unmerged: new Map(stored.unmerged) }
    const { format, released, next, fromMs, readMs, fullness, periods, ends, unmerged, deletion = { atMs: 0, leftMs: 0 } } = index
    const isWhole =
      format === 1 &&
      Array.isArray(stored.unmerged) &&
      [released, next].every(isVersion) &&
      [[fromMs, readMs, fullness, deletion.atMs, deletion.leftMs], ends].every(areNumbers) &&
      periods.every(isPeriod) &&
      unmerged.values().every(([version, size]) => areNumbers([version, size]))
    return isWhole ? index : null
  } catch {
    // It is no JSON, or lacks a part.
    return null
  }
}

function logOf({ id, createdTime, configuration }: Metadata): string {
  return `${id}/${configuration[logIdProperty] ?? createdTime}`
}
