/** Finds the files that retention will remove from a table as a whole, without asking the leaders of the topic. */
import { agesFromMs, latenessOf } from '../delta/retained.ts'
import type { SnapshotView, TableFile } from '../delta/snapshot.ts'
import { isOwnDataFile } from '../paths.ts'
import { UPSERT_WAIT_MS, historyFromMs, retentionLimits } from '../retention-rule.ts'
import type { RetentionRule } from '../retention-rule.ts'
import type { Offset } from '../types.ts'
import { retainedFrom } from './retention.ts'

/** In doubt, a file is left out: the history may need its tombstones, or the current-state table its rows. */
export function expiredFiles(snapshot: SnapshotView, rule: RetentionRule, nowMs: number): TableFile[] {
  const limits = retentionLimits(rule, nowMs)
  if (limits === null || snapshot.misleadsReaders || snapshot.unlocated().length > 0) return []
  const late = latenessOf(snapshot)
  const starts = new Map<number, Offset>()
  const isBelowStart = ({ partition, range, last }: TableFile): boolean => {
    if (partition === null || range.kind !== 'known') return false
    if (!starts.has(partition)) {
      const files = [...snapshot.filesFrom(partition, 0)]
      starts.set(partition, retainedFrom({ files, logStartOffset: 0, flushedOffset: Infinity, unflushedBytes: 0, late }, limits) ?? 0)
    }
    return last < starts.get(partition)!
  }
  const isHistory = (file: TableFile): boolean =>
    rule.tableRetentionMs !== undefined && (file.nullValues !== 0 || agesFromMs(file) >= historyFromMs(rule, nowMs))
  const mayBeAwaited = (file: TableFile): boolean => rule.hasCurrentTable === true && file.modifiedMs > nowMs - UPSERT_WAIT_MS
  return [...snapshot.allFiles()]
    .filter(file => isOwnDataFile(file.key) && (file.nullOffsets ?? 0) === 0 && !isHistory(file) && !mayBeAwaited(file))
    .filter(file => (file.isShared ? snapshot.slicesOf(file) : [file]).every(isBelowStart))
}
