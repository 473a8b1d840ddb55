/**
 * How long a table keeps removed files and old commits, as pure functions. All of them stay for a fixed time. Those that a streaming reader
 * needs stay for the *stream window*, within a budget (docs/internals/adr/0010-data-files.md).
 */
import type { RetentionRule } from '../retention-rule.ts'
import type { Metadata } from './actions.ts'
import { durationProperty } from './schema.ts'

const DAY_MS = 86_400_000
/** Lower bound of both retentions, regardless of the table's properties. A delayed write of ours arrives far earlier. */
const RETENTION_MIN_MS = 10 * 60_000
export const WINDOW_MAX_MS = 7 * DAY_MS
/** A folder gets fewer, because it is read whole for each page of a listing. */
export const WINDOW_COMMITS_MAX = { bucket: 200_000, folder: 20_000 } as const
/**
 * The log stays this many times as long as the window. A Spark stream that starts again first plans its last batch once more, and that
 * batch may have caught up on a whole window.
 */
export const LOG_WINDOWS = 2
/** Of the live bytes. The rest up to 0.3 is for the newest part of the log, and for files that wait for their commit. */
const REMOVED_SHARE = 0.28
const BUDGET_MIN_BYTES = 1024 ** 3
/** Room for a bulk merge, which removes hours of a slow topic's flushes at once. */
const MERGE_BYTES = 512 * 1024 ** 2

export interface WindowOptions {
  /** The retentions of removed files and of commits, if the user has set them. They end the window too. */
  readonly filesMs?: number
  readonly logMs?: number
  readonly commitsMax: number
}

export interface KeepingOptions {
  /** Used if the table property `delta.logRetentionDuration` is not set. Default 30 days. */
  readonly logRetentionMs?: number
  /** Used if `delta.deletedFileRetentionDuration` is not set. Default 7 days. */
  readonly deletedFileRetentionMs?: number
  /** If absent, the table has no stream window. */
  readonly window?: (WindowOptions & { readonly topic: RetentionRule }) | undefined
}

export interface WindowRule {
  /** For how long all removed files stay, and all commits. */
  readonly filesMs: number
  readonly logMs: number
  /** The age at which a commit leaves the window. There is a window only if it is above `filesMs`. */
  readonly windowMs: number
  readonly commitsMax: number
  /** Whether rows leave the table when the log start passes them. */
  readonly followsLogStart: boolean
  /** The age at which records leave the table; Infinity if there is none. */
  readonly lifeMs: number
}

export function fileRetentionMs(metadata: Metadata, otherwiseMs = 7 * DAY_MS): number {
  return Math.max(durationProperty(metadata, 'delta.deletedFileRetentionDuration') ?? otherwiseMs, RETENTION_MIN_MS)
}

export function logRetentionMs(metadata: Metadata, otherwiseMs = 30 * DAY_MS): number {
  return Math.max(durationProperty(metadata, 'delta.logRetentionDuration') ?? otherwiseMs, RETENTION_MIN_MS)
}

export function windowRuleOf(metadata: Metadata, options: KeepingOptions): WindowRule {
  const { window = { filesMs: 0, commitsMax: 0, topic: {} } } = options
  const { retention, compaction, tableRetentionMs } = window.topic
  const limit = (ms = -1): number => (ms < 0 ? Infinity : ms)
  const lifeMs = Math.max(limit(retention?.ms), limit(tableRetentionMs ?? 0))
  const followsLogStart = tableRetentionMs === undefined
  const windowMs = Math.min(
    WINDOW_MAX_MS,
    fileRetentionMs(metadata, window.filesMs ?? Infinity),
    logRetentionMs(metadata, window.logMs ?? Infinity),
    followsLogStart ? Infinity : lifeMs,
    // A copy of a deleted record must not outlive its tombstone.
    limit(compaction?.deleteRetentionMs),
    limit(compaction?.maxLagMs),
  )
  const [filesMs, logMs] = [fileRetentionMs(metadata, options.deletedFileRetentionMs), logRetentionMs(metadata, options.logRetentionMs)]
  return { filesMs, logMs, windowMs, commitsMax: window.commitsMax, followsLogStart, lifeMs }
}

/** The bytes that the window may keep. `removedBytes`: those of the files that stay for the fixed time. */
export function windowBudgetBytes(liveBytes: number, removedBytes: number): number {
  return Math.max(BUDGET_MIN_BYTES, REMOVED_SHARE * liveBytes - removedBytes - MERGE_BYTES)
}
