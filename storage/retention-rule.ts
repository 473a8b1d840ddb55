/**
 * The one rule for what stays in a topic and its table, as pure functions of its configs. Retention, the deletion of rows below the log
 * start, compaction and the aging of a restore all ask it (docs/internals/adr/0011-what-stays.md).
 *
 *     [ history ][ log start .. records of the topic ]
 *
 * - Retention and DeleteRecords only move the log start.
 * - The history is what `bayou.table.retention.ms` keeps below the log start, whatever the cleanup policy. Compaction does not touch it.
 * - Compaction removes a record only for a later one of its key. A tombstone leaves only when the table has no older row of its key, in any
 *   partition or in the history.
 * - A row that has not been upserted into the current-state table stays in the table, for up to a day.
 */
import type { Offset } from './types.ts'

export interface RetentionRule {
  /** Absent if the cleanup policy lacks `delete`: the log start moves neither by age or size, nor on request. */
  readonly retention?: RetentionConfig
  /** Present if the cleanup policy has `compact`; records without a key are refused then. */
  readonly compaction?: CompactionConfig
  /** Age at which rows below the log start leave the table, in milliseconds; -1: never. If absent, the table has no history. */
  readonly tableRetentionMs?: number
  readonly hasCurrentTable?: true
}

/** How much of a partition consumers see. */
export interface RetentionConfig {
  /** Age at which the log start passes a data file, counted from its newest timestamp or its arrival, whichever is later; -1: never. */
  readonly ms: number
  /** Size of a partition in bytes; -1: no limit. */
  readonly bytes: number
}

/** When rows are removed because there are later ones with the same key. */
export interface CompactionConfig {
  /** Share of dirty bytes in the table above which it is compacted. */
  readonly minDirtyRatio: number
  /** How long tombstones stay at least once the records that they delete are gone. */
  readonly deleteRetentionMs: number
  /** Records that are younger are not compacted. */
  readonly minLagMs: number
  /** Records that are older are compacted whatever the ratio. */
  readonly maxLagMs: number
}

/** The value of `bayou.table.retention.ms` for "rows leave the table when the log start has moved past them". */
export const TABLE_RETENTION_AS_TOPIC = -2

/** How long a row is kept for its upsert into a current-state table, counted from the time when its file was written. */
export const UPSERT_WAIT_MS = 86_400_000

/** `value` returns the effective value of a topic config. */
export function retentionRuleOf(value: (name: string) => string): RetentionRule {
  const policies = value('cleanup.policy').split(',')
  const has = (policy: string): boolean => policies.some(item => item.trim() === policy)
  const number = (name: string): number => Number(value(name))
  const tableRetentionMs = number('bayou.table.retention.ms')
  return {
    ...(has('delete') && { retention: { ms: number('retention.ms'), bytes: number('retention.bytes') } }),
    ...(has('compact') && {
      compaction: {
        minDirtyRatio: number('min.cleanable.dirty.ratio'),
        deleteRetentionMs: number('delete.retention.ms'),
        minLagMs: number('min.compaction.lag.ms'),
        maxLagMs: number('max.compaction.lag.ms'),
      },
    }),
    ...(tableRetentionMs !== TABLE_RETENTION_AS_TOPIC && { tableRetentionMs }),
    ...(value('bayou.current.table').trim().toLowerCase() === 'true' && { hasCurrentTable: true }),
  }
}

export interface RetentionLimits {
  /** The log start moves past files whose newest record is older than this. Unix milliseconds; null if there is no age limit. */
  readonly expiredBeforeMs: number | null
  /** The log start moves past files as long as the rest still has at least this size; null if there is no limit. */
  readonly bytesMax: number | null
}

/** The limits by which the log start moves, or null if there are none. */
export function retentionLimits({ retention }: RetentionRule, nowMs: number): RetentionLimits | null {
  if (retention === undefined || (retention.ms < 0 && retention.bytes < 0)) return null
  return { expiredBeforeMs: retention.ms < 0 ? null : nowMs - retention.ms, bytesMax: retention.bytes < 0 ? null : retention.bytes }
}

/** Rows below the log start stay if they are from this time or later. Infinity if no row stays, and -Infinity if all do. */
export function historyFromMs({ tableRetentionMs }: RetentionRule, nowMs: number): number {
  return tableRetentionMs === undefined ? Infinity : tableRetentionMs < 0 ? -Infinity : nowMs - tableRetentionMs
}

/** Whether retention takes rows out of the table sooner or later. */
export function losesRows(retentionRule: RetentionRule): boolean {
  return retentionLimits(retentionRule, 0) !== null && historyFromMs(retentionRule, 0) !== -Infinity
}

/** The lowest age at which a record leaves the topic, or a row leaves the history. Infinity if nothing is removed by age. */
export function shortestLifeMs({ retention, tableRetentionMs }: RetentionRule): number {
  return Math.min(...[retention?.ms ?? -1, tableRetentionMs ?? -1].filter(ms => ms >= 0))
}

/** Says what a topic would no longer keep after a change of its configs. Null if it keeps at least as much. */
export function lossBetween(before: RetentionRule, after: RetentionRule): string | null {
  const limit = (value = -1): number => (value < 0 ? Infinity : value)
  if (limit(after.retention?.ms) < limit(before.retention?.ms)) return 'retention.ms would delete records that it keeps now'
  if (limit(after.retention?.bytes) < limit(before.retention?.bytes)) return 'retention.bytes would delete records that it keeps now'
  if (after.compaction !== undefined) {
    const { minLagMs, deleteRetentionMs } = after.compaction
    if (before.compaction === undefined) return 'compaction would delete all but the newest record of each key'
    if (minLagMs < before.compaction.minLagMs) return 'min.compaction.lag.ms would let compaction delete younger records'
    if (deleteRetentionMs < before.compaction.deleteRetentionMs) return 'delete.retention.ms would delete tombstones earlier'
  }
  if (historyFromMs(after, 0) > historyFromMs(before, 0)) return 'bayou.table.retention.ms would delete rows that the table keeps now'
  return before.hasCurrentTable === true && after.hasCurrentTable !== true ? 'its current-state table would be given up' : null
}

/** The configs to set so that nothing more leaves the topic or its history by age or size. */
export function lastingConfigs({ retention, tableRetentionMs }: RetentionRule): Record<string, string> {
  return {
    ...(retention !== undefined && { 'retention.ms': '-1', 'retention.bytes': '-1' }),
    ...(tableRetentionMs !== undefined && { 'bayou.table.retention.ms': '-1' }),
  }
}

/**
 * The first offset of a partition that has to stay for the current-state table, or Infinity. `files`: the partition's data files.
 * `upsertedOffset`: all records below it have been upserted.
 */
export function firstAwaited(
  files: readonly { readonly first: Offset; readonly last: Offset; readonly modifiedMs: number }[],
  upsertedOffset: Offset,
  nowMs: number,
): Offset {
  const waiting = files.filter(({ last, modifiedMs }) => last >= upsertedOffset && modifiedMs > nowMs - UPSERT_WAIT_MS)
  return waiting.reduce((least, { first }) => Math.min(least, Math.max(first, upsertedOffset)), Infinity)
}
