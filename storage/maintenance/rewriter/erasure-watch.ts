/**
 * A minute after an erasure has marked the table, it deletes the files from before the mark that no commit refers to (`erasure/history.ts`).
 * So a long bulk merge must not commit files that it may have written before a mark.
 */
import { erasedAppId } from '../../delta/app-ids.ts'
import type { DeltaTable } from '../../delta/table.ts'
import type { Clock } from '../../env.ts'

/** A shorter merge commits well within that minute. */
const LONG_MS = 30_000
/** Stores date objects by the second, so files from just after a mark count as earlier too. */
const AFTER_MARK_MS = 2000

const awaitedMarks = new WeakMap<DeltaTable, number>()

/** To be called before files are written. Returns a test of whether an erasure may delete them, for which the table must be polled first. */
export async function watchErasures(table: DeltaTable, clock: Clock): Promise<() => boolean> {
  const marksNow = (): number => table.snapshot.txn(erasedAppId) ?? 0
  const marks = marksNow()
  if (marks !== (awaitedMarks.get(table) ?? 0)) {
    await clock.sleep(AFTER_MARK_MS)
    awaitedMarks.set(table, marks)
  }
  const startedMs = clock.monotonic()
  return () => marksNow() !== marks && clock.monotonic() - startedMs > LONG_MS
}
