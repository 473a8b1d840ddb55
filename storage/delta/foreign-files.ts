/**
 * The part of a snapshot that knows what other writers have left for Bayou to do: files whose rows may need offsets, and removals of files
 * that had been replaced already (docs/internals/adr/0008-other-writers.md).
 */
import { isOwnDataFile } from '../paths.ts'
import { eachInSteps } from '../tasks/time-slices.ts'
import type { Steps } from '../tasks/time-slices.ts'
import type { RecordNames } from '../record-names.ts'
import type { Commit } from './actions.ts'
import { parseStats } from './stats.ts'
import { punctual } from './retained.ts'
import type { Lateness } from './retained.ts'

/** How a file came into the table. */
export type FileOrigin =
  /** All its rows are new, whatever offsets they claim. `timestampMs` is the time of the commit, if that has one. */
  | { readonly kind: 'appended'; readonly version: number; readonly timestampMs: number | undefined }
  /** A RESTORE of `restoredVersion` (null if it names a time) brought it back. Its rows may have had offsets since that version. */
  | { readonly kind: 'restored'; readonly version: number; readonly restoredVersion: number | null }
  /** Rows with an offset keep it, and the others are new. */
  | { readonly kind: 'rewritten'; readonly version: number }
  /** It is in a checkpoint, and its commit was not read. */
  | { readonly kind: 'unknown'; readonly version: number }

/** A commit that deletes the rows of files which were no longer in the table. */
export interface MissedRemoval {
  readonly version: number
  /** Decoded paths. */
  readonly keys: readonly string[]
}

/** What a commit of another writer has done before Bayou could repair the table or number its rows. */
export const damageMessages = {
  repeated: 'another program has rewritten repeated rows before their repair; they may be in the table twice',
  claimed: 'another program has rewritten appended rows that had offsets of their own; consumers may miss them',
} as const
export const damageAdvice = {
  repeated: 'Look for rows with the same partition and offset, and delete the copies.',
  claimed: 'Delete the rows, and append them without the column offset.',
} as const

export interface Damage {
  readonly kind: keyof typeof damageMessages
  readonly version: number
}

const REMEMBERED_MAX = 1000

export class ForeignFiles {
  /** Live files of other writers that were not dealt with yet, by decoded path. */
  readonly pending = new Map<string, FileOrigin>()
  readonly missed = new Set<MissedRemoval>()
  /** Damage that was not reported yet. */
  readonly damage: Damage[] = []
  /** Version of another writer's checkpoint, until the commits that it hides were read; otherwise null. */
  unreadAt: number | null = null
  /** Version of the last RESTORE since the checkpoint that brought files back; 0 if there is none. */
  restoredAt = 0
  /** Version of the last commit since the checkpoint in which another program deleted or changed rows; 0 if there is none. */
  editedAt = 0
  /** The `lacks:` marks of files that other programs have rewritten since the checkpoint, unless a backfill will restore them. */
  readonly inheritedLacks = new Set<string>()
  /** Like `editedAt`, for a commit that gave up lost files. */
  lostAt = 0
  /** Of the files that other programs have rewritten since the checkpoint. */
  late: Lateness = punctual
  /**
   * Whether another program has rewritten a stale file: one whose rows lack typed values until a backfill. A checkpoint does not record
   * that, so the backfill must not wait for its next periodic check.
   */
  hasStaleRows = false
  /** Version of the last known commit that may have updated columns of rows that are stored as bytes; -1 if there is none. */
  bytesUpdatedAt = -1
  /** The keys of the files that have the rows of such commits, until a backfill replaces them. */
  readonly updated = new Set<string>()
  /** By the key of a file with rows that another program has copied, the `unfilledMarksOf` the files that they come from. */
  readonly unfilledMarks = new Map<string, readonly string[]>()
  /** The last appended files that left the table. They return if the rewrite that took them is undone. */
  readonly #left = new Map<string, FileOrigin>()
  /** Appends whose rows claim offsets. */
  readonly #claiming = new WeakSet<FileOrigin>()

  /** Returns whether all rows of the file are new. `hasOffsets`: whether its statistics name any. */
  added(key: string, origin: FileOrigin, hasOffsets = false): boolean {
    if (origin.kind === 'restored') this.restoredAt = Math.max(this.restoredAt, origin.version)
    if (isOwnDataFile(key)) return false
    const known = origin.kind === 'rewritten' ? (this.#left.get(key) ?? origin) : origin
    this.pending.set(key, known)
    if (hasOffsets && known.kind === 'appended') this.#claiming.add(known)
    return known.kind === 'appended'
  }

  /** Whether the file has new rows with offsets of their own, which would look like records if copied into another file. */
  claimsOffsets(key: string): boolean {
    const origin = this.pending.get(key)
    return origin !== undefined && this.#claiming.has(origin)
  }

  removed(key: string): void {
    const origin = this.pending.get(key)
    this.pending.delete(key)
    if (origin?.kind === 'appended') this.#left.set(key, origin)
    if (this.#left.size > REMEMBERED_MAX) this.#left.delete(this.#left.keys().next().value!)
  }

  noteMissed(removal: MissedRemoval): void {
    if (removal.keys.length > 0 && this.missed.size < REMEMBERED_MAX) this.missed.add(removal)
  }

  noteDamage(damage: Damage): void {
    if (this.damage.length < REMEMBERED_MAX) this.damage.push(damage)
  }

  /** Whether the log must be searched to know which rows the table has at which offsets. */
  get needsHistory(): boolean {
    for (const { kind } of this.pending.values()) if (kind === 'restored' || kind === 'unknown') return true
    return this.missed.size > 0
  }
}

export function isOwnCommit({ commitInfo }: Partial<Commit>): boolean {
  return typeof commitInfo?.bayouCommitId === 'string'
}

/** Whether another program has deleted or changed rows. FSCK does not count: it only gives up lost files. */
export function isEdit(commit: Commit): boolean {
  return !isOwnCommit(commit) && commit.commitInfo?.operation !== 'FSCK' && commit.removes.some(({ dataChange }) => dataChange)
}

/**
 * Whether the commit is another writer's rewrite, whose new files may have rows of the removed ones. A RESTORE or a full overwrite is not.
 */
export function copiesRows(commit: Commit): boolean {
  const { operation = '', operationParameters } = commit.commitInfo ?? {}
  const isOverwrite = /^WRITE$|REPLACE TABLE/.test(operation) && (operationParameters?.['predicate'] ?? '[]') === '[]'
  return !isOwnCommit(commit) && commit.adds.length > 0 && commit.removes.length > 0 && operation !== 'RESTORE' && !isOverwrite
}

/** Whether another program may have given new values to existing rows. */
export function updatesRows(commit: Commit): boolean {
  return isEdit(commit) && commit.commitInfo?.operation !== 'DELETE' && copiesRows(commit)
}

/** The origin of the files that a commit adds. */
export function originOf(commit: Commit, version: number): FileOrigin {
  const { commitInfo, adds, removes } = commit
  if (commitInfo?.operation === 'RESTORE') {
    const stated = commitInfo.operationParameters?.['version']
    const restored = typeof stated === 'object' ? Number.NaN : Number(stated)
    return { kind: 'restored', version, restoredVersion: Number.isSafeInteger(restored) && restored >= 0 ? restored : null }
  }
  const isAppend = !isOwnCommit(commit) && removes.length === 0 && adds.every(({ dataChange }) => dataChange)
  return isAppend ? { kind: 'appended', version, timestampMs: commitInfo?.timestamp } : { kind: 'rewritten', version }
}

/**
 * Whether a commit may have changed rows that consumers see. Our own commits only add rows after the flushed offset, and consumers do not
 * see rows without an offset.
 */
export function* changesRows(commit: Commit, names: RecordNames): Steps<boolean> {
  if (commit.removes.some(remove => remove.dataChange)) return true
  if (isOwnCommit(commit)) return false
  let hasOffsets = false
  yield* eachInSteps(commit.adds, add => (hasOffsets ||= add.dataChange && parseStats(add.stats, names).range.kind !== 'none'))
  return hasOffsets
}
