/** Detects records that have left a topic's table in ways that its current-state table and derived topics cannot follow. */
import { cleanAppId, flushAppId, logStartAppId, restoredAppId } from '../delta/app-ids.ts'
import type { TableState } from '../delta/table-state.ts'
import { historyFromMs } from '../retention-rule.ts'
import type { RetentionRule } from '../retention-rule.ts'
import { hasPosition } from '../parquet/positions.ts'
import type { Positions } from '../parquet/positions.ts'
import type { Offset, TopicId } from '../types.ts'
import { shortHash } from '../values/auto/marks.ts'
import { Backlog } from './backlog.ts'
import { hasAliases } from './key-ids.ts'
import type { Facts } from './table-format.ts'

type Topic = { readonly id: TopicId; readonly partitions: number }
type OffsetOf = (partition: number) => Offset

export type Loss = 'retention or DeleteRecords' | 'compaction' | 'another program' | 'the loss of files'

/**
 * Returns why records may have left a table; empty only if it is known to be complete. `erased`: records that an erasure has just removed.
 */
export function lossesOf(state: TableState, topic: Topic, erased: Positions): Loss[] {
  const [startOf, isCompacted] = [tableStartsOf(state, topic), isCompactedAhead(state, topic, () => 0)]
  // Release 0.4.0 recorded log starts only for split topics.
  const lacksFirst = (at: number): boolean => !isCompacted && startOf(at) > 0 && !hasPosition(erased, at, 0)
  const losses: Loss[] = []
  if (partitionsOf(topic).some(at => notedStartOf(state, topic, at) > 0 || lacksFirst(at))) losses.push('retention or DeleteRecords')
  if (isCompacted) losses.push('compaction')
  if (state.editedAt > 0) losses.push('another program')
  if (state.lostAt > 0) losses.push('the loss of files')
  return losses
}

/**
 * Returns a text that changes whenever records may have left the table, except by an erasure. It is empty if none ever has. A restore
 * compares it to tell whether an erasure has seen all records of the backup.
 */
export function lossStampOf(state: TableState, topic: Topic): string {
  const [startOf, restoredAt] = [tableStartsOf(state, topic), state.txns.get(restoredAppId(topic.id))]
  const marks = partitionsOf(topic).flatMap(at => {
    const [start, compacted = 0] = [notedStartOf(state, topic, at), state.txns.get(cleanAppId(topic.id, at, restoredAt))]
    return start + compacted === 0 ? [] : [[at, start, startOf(at), compacted]]
  })
  return marks.length + state.editedAt + state.lostAt === 0 ? '' : shortHash([marks, state.editedAt, state.lostAt])
}

/** The log start of a partition when rows below it were last deleted. */
export function notedStartOf({ txns }: TableState, topic: Topic, partition: number): Offset {
  return txns.get(logStartAppId(topic.id, partition)) ?? 0
}

/**
 * Returns the time before which records have left the topic without being upserted (for `Facts.lostBeforeMs`), or null unless retention or
 * DeleteRecords have removed such records. `removableBelow`: the log start, capped at the end of the table, because records below the log
 * start are still flushed. `ofEmptyMs`: the time to use for a partition without rows.
 */
export function lostBeforeMs(backlog: Backlog, topic: Topic, upsertedOf: OffsetOf, removableBelow: OffsetOf, ofEmptyMs = 0): number | null {
  const firsts = backlog.firsts()
  const lacking = partitionsOf(topic).filter(at => Math.min(removableBelow(at), firsts.get(at)?.offset ?? Infinity) > upsertedOf(at))
  return lacking.length === 0 ? null : lacking.reduce((ms, partition) => Math.max(ms, firsts.get(partition)?.timestampMs ?? ofEmptyMs), 0)
}

/**
 * Whether compaction has reached records that are not upserted yet. Compaction drops earlier changes of a key, from which an upsert may
 * have to carry values over, and after a while also tombstones.
 */
export function isCompactedAhead({ txns }: TableState, topic: Topic, upsertedOf: OffsetOf): boolean {
  const restoredAt = txns.get(restoredAppId(topic.id))
  return partitionsOf(topic).some(partition => (txns.get(cleanAppId(topic.id, partition, restoredAt)) ?? 0) > upsertedOf(partition))
}

/** Returns the least offset of each partition in the table, or its end if it has no row. Only retention and DeleteRecords empty one. */
export function tableStartsOf(state: TableState, topic: Topic): OffsetOf {
  const firsts = new Backlog(state, topic.partitions, () => 0).firsts()
  return at => firsts.get(at)?.offset ?? state.txns.get(flushAppId(topic.id, at)) ?? 0
}

/**
 * Whether all partitions begin at offset 0, for readers that do not know the log starts. Also false after compaction, or if the first
 * transaction was aborted.
 */
export function hasFirstRecords(state: TableState, topic: Topic): boolean {
  const startOf = tableStartsOf(state, topic)
  return partitionsOf(topic).every(at => startOf(at) === 0)
}

/** Whether the next upsert may find that records are gone, for readers that do not know the log starts. */
export function mayHaveLost(state: TableState, topic: Topic, upsertedOf: OffsetOf): boolean {
  const startOf = tableStartsOf(state, topic)
  return isCompactedAhead(state, topic, upsertedOf) || partitionsOf(topic).some(at => upsertedOf(at) > 0 && startOf(at) > upsertedOf(at))
}

/** Whether a rebuild would produce the rows that the table has, or should have. Only then may the table be rebuilt automatically. */
export function canBeBuiltAgain(facts: Facts, state: TableState, topic: Topic, config: RetentionRule, logStartOf: OffsetOf): boolean {
  const isCompacted = isCompactedAhead(state, topic, () => 0)
  // Compaction drops the changes from which values are carried over.
  if ((config.compaction !== undefined || isCompacted) && facts.shape !== 'records') return false
  // A key that is deleted in one partition would return from another.
  if (isCompacted && topic.partitions > 1 && facts.keepsTombstones !== true) return false
  // So would one that is deleted under another schema id.
  if (isCompacted && hasAliases(facts.keyIds)) return false
  if (withEdits(facts, state).isEdited === true) return false
  const startOf = historyFromMs(config, 0) === -Infinity ? tableStartsOf(state, topic) : logStartOf
  return partitionsOf(topic).every(at => logStartOf(at) === 0 || startOf(at) === 0)
}

/**
 * Sets `isEdited` if another program has edited the topic's table since the build. The edit is not applied to current rows: it may just
 * have pruned history, which they are meant to outlive.
 */
export function withEdits(facts: Facts, { editedAt }: TableState): Facts {
  return editedAt > (facts.builtAt ?? 0) ? { ...facts, isEdited: true, editedAt } : facts
}

function partitionsOf({ partitions }: Topic): number[] {
  return Array.from({ length: partitions }, (_, partition) => partition)
}
