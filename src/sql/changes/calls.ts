/**
 * The calls that the SQL child process answers to compute a current-state table. A *step* reads some data files of the topic and *folds*
 * their changes, that is, applies them to the rows of their keys. `id` is the name prefix of the DuckDB tables of a step. The helper
 * columns and table names below, such as `placeColumn` and `keysOf`, are defined in `columns.ts`.
 */
import type { DeclaredSchema } from '../../../storage/current/debezium/declared-scales.ts'
import type { ChangeOptions } from '../../../storage/current/read-changes.ts'
import type { SeenForms } from '../../../storage/current/source-schema.ts'
import type { Facts, FileFacts, Reinsert, RowFlaw } from '../../../storage/current/table-format.ts'
import type { DeltaField } from '../../../storage/parquet/foreign/json-text.ts'

export interface ChangesToRead {
  readonly id: string
  /** Data files of the topic's table. `partition` is -1 unless that table is partitioned. */
  readonly files: readonly { readonly path: string; readonly vectorPath?: string; readonly partition: number }[]
  readonly options: ChangeOptions
  /** A SQL relation with the notes of the current-state table (remembered deletes, and changes that wait), if it has any. */
  readonly notes: string | null
  /** The least key (`FileFacts.key`) of each file of the current-state table, in order. */
  readonly fileKeys: readonly string[]
}

export interface ReadChanges {
  readonly facts: Facts
  readonly signs: Pick<Facts, 'isDatabase' | 'keysHaveIds'>
  readonly seen: SeenForms
  /** The schemas of Kafka Connect that the format `json` has stored as text, if one of them declares a decimal. */
  readonly declared: readonly DeclaredSchema[]
  /** Indexes of the files of the current-state table that may hold one of the changed keys. */
  readonly touched: readonly number[]
  /** The number of changes in the topic's files that were read. */
  readonly changes: number
  /** The columns that some change leaves out. */
  readonly leftOut: readonly string[]
  /** Whether the key of some row was changed. */
  readonly hasMoves: boolean
}

export interface ChangesToFold {
  readonly id: string
  readonly columns: readonly DeltaField[]
  /**
   * A SQL relation over the topic's files that were read. It has `placeColumn` (a locator made of file and row number), `columns`, and
   * `messageColumns` (the bytes of a message that its typed columns cannot restore).
   */
  readonly records: string | null
  /**
   * A SQL relation with the rows that the current-state table has for the keys of the step, as `storedRowsOf` in `apply.ts` selects them.
   */
  readonly stored: string | null
  /** For each column that changes leave out: its earlier names, under which older rows may have its values. These are carried over too. */
  readonly earlierNames: readonly (readonly [column: string, earlier: readonly string[]])[]
  /**
   * A change first seen after this time waits for the change that has its left-out values. Null if no change waits: calls are JSON, which
   * has no Infinity.
   */
  readonly waitsSinceMs: number | null
  /**
   * Set for upserts. The notes are written to `path` if they change or if `isDue`, without deletes from before `sinceMs`. No change is
   * noted unless `hasDeletes` is set.
   */
  readonly notes?: { readonly path: string; readonly isDue: boolean; readonly hasDeletes: boolean; readonly sinceMs: number } | undefined
}

export interface ChangesToSetAside extends Pick<ChangesToFold, 'id' | 'columns' | 'records'> {
  readonly path: string
  /** The least key of each key range in hex, or the number of ranges into which to divide the keys. */
  readonly ranges: readonly string[] | number
}

export interface SetAsideChanges {
  /** The least key of each range, in hex. */
  readonly starts: readonly string[]
  /** The number of changes in each range. */
  readonly counts: readonly number[]
}

/**
 * The changes that belong in one file: the rows of the DuckDB table that `fold` creates whose keys have the ranks [first, end). A rank is
 * the position among the sorted keys of the step.
 */
export interface FileChanges {
  /** 0 if the table has no files. */
  readonly file: number
  readonly first: number
  readonly end: number
  /** The number of rows that the file gains; negative if it loses rows. */
  readonly growth: number
}

export interface FoldedChanges {
  readonly files: readonly FileChanges[]
  /** The flaws of the new rows, only those that users are told about. */
  readonly flaws: readonly RowFlaw[]
  /** The new values of `Facts.reinsert` and `Facts.tables`. */
  readonly reinsert: Reinsert | undefined
  readonly tables: Facts['tables']
  /** Whether the new rows need no sort, because their records came in the order of their keys. */
  readonly isInOrder: boolean
  readonly hasWrittenNotes: boolean
  /** When the oldest change that waits was seen. */
  readonly waitsFromMs: number | null
}

export interface RowsToWrite {
  /** A SQL relation with `columns` and the hidden `storedColumns`: the key, the order of the change, the flaws and the message bytes. */
  readonly rows: string
  readonly columns: readonly DeltaField[]
  /** Columns that the source has lost. Those that are null in all rows of a file go into its `FileFacts.empty`. */
  readonly lost: readonly string[]
  /** Number of files, which get about the same number of rows. */
  readonly pieces: number
  /** Whether `rows` are in the order of their keys already. */
  readonly isInOrder?: boolean
  readonly compression: string
}

export interface WrittenFile {
  readonly path: string
  /** The statistics for the file's Delta add action, as JSON. */
  readonly stats: string
  readonly facts: FileFacts
}

export interface ChangeCalls {
  /** Reads the changes of a step, and creates the DuckDB table `keysOf(id)` with their keys. */
  read(input: ChangesToRead): ReadChanges
  /** Writes the changes of the files to `path` in the format of notes, each with the number of its key range, and leaves none to fold. */
  setAside(input: ChangesToSetAside): SetAsideChanges
  /** Decides the new row of each key, and creates the DuckDB table `changedOf(id)` with the rows that change. */
  fold(input: ChangesToFold): FoldedChanges
  /** Writes data files; none if there are no rows. The next call overwrites the files. */
  write(input: RowsToWrite): WrittenFile[]
  /** Drops the tables and the state of the step. */
  forget(input: { readonly id: string }): null
}

export type ChangeCall = {
  [Name in keyof ChangeCalls]: { readonly name: Name; readonly input: Parameters<ChangeCalls[Name]>[0] }
}[keyof ChangeCalls]
