/** Backfills one data file: the rewriter derives its typed columns as a flush would now. */
import { isEditedByOthers } from '../../delta/table-state.ts'
import type { TableFile } from '../../delta/snapshot.ts'
import type { GrowingColumns } from '../../flush/growing-columns.ts'
import type { ValuesConfig } from '../../partition/types.ts'
import { isOwnDataFile } from '../../paths.ts'
import { foreignMark, parseMarks } from '../../values/auto/marks.ts'
import type { MaintainedShard, MaintenanceDependencies } from '../job.ts'
import { forADay, noticeOf, tell } from '../notices.ts'
import { stage } from '../rewriter/rewriter.ts'
import type { Staged } from '../rewriter/step.ts'
import type { RecordNames } from '../../record-names.ts'

/** Used if the topic no longer has typed values, so that the backfill stores its messages as bytes. */
const onlyBytes: ValuesConfig = { format: 'bytes', columnsMax: 0 }

/**
 * Writes the files that are to replace `file`, without committing them. With `isRebuilt`, even fixed columns are chosen anew. Returns null
 * if the file has left the table. Throws StoreError, FileGoneError, the errors of a file that cannot be rewritten, or an Error if the new
 * files have the wrong rows.
 */
export async function backfillFile(
  shard: MaintainedShard,
  file: TableFile,
  columns: GrowingColumns,
  deps: MaintenanceDependencies,
  { hasFeed = false, isRebuilt = false, names }: { hasFeed?: boolean; isRebuilt?: boolean; names?: RecordNames | undefined } = {},
): Promise<Staged | null> {
  const config = { ...(shard.config.values ?? onlyBytes), ...(isRebuilt && { hasFixedColumns: false }) }
  const rows = { kind: 'backfilled', config, columns, names, encoding: shard.encoding } as const
  const staged = await stage(shard, { files: [file], rows }, deps, hasFeed)
  if ((staged?.rederivedRows ?? 0) > 0) warnOfUpdates(shard, file, staged!.rederivedRows!, deps)
  return staged
}

/**
 * Warns that a backfill may undo other programs' updates. The Delta log does not say which rows they updated. `rows` counts the rows at
 * risk: those with a schema, whose columns may hold defaults that are not part of their message.
 */
function warnOfUpdates(
  { name, table }: MaintainedShard,
  { key, path, marks }: TableFile,
  rows: number,
  deps: MaintenanceDependencies,
): void {
  const { snapshot } = table
  const message = 'rows that another program has written are typed again; updates of their columns that consumers do not get are undone'
  if (!isOwnDataFile(key)) deps.observer.warn(name, message, { path, rows, version: snapshot.version })
  // A file that Bayou wrote may be a rewrite of another program's file.
  const mayHaveTheirRows = !isOwnDataFile(key) || marks === '' || parseMarks(marks).includes(foreignMark)
  if (!isEditedByOthers(snapshot) || !mayHaveTheirRows) return
  const text =
    `a backfill after version ${snapshot.version} undoes updates that other programs have made to columns ` +
    'that a message lacks, and that its schema has filled with a default; that version still has such updates'
  tell(table, 'updates', noticeOf(table, 'updates') ?? { severity: 'warning', text }, forADay(deps.env.clock))
}
