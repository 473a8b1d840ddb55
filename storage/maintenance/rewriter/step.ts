/** The steps that a job asks the rewriter to carry out, and their outcomes. The successors of a file are the new files that replace it. */
import type { AddFile } from '../../delta/actions.ts'
import type { CommitOutcome, TableChange, TxnStep } from '../../delta/change.ts'
import type { TableFile } from '../../delta/snapshot.ts'
import type { GrowingColumns } from '../../flush/growing-columns.ts'
import type { TypedEncoding } from '../../flush/typed-encoding.ts'
import type { ParquetInput } from '../../parquet/byte-source.ts'
import type { MapLeaf } from '../../parquet/map-leaves.ts'
import type { BulkMergeOptions } from '../../parquet/merge-bulk.ts'
import type { KeyMergeOptions } from '../../parquet/merge-by-key.ts'
import type { ParquetCodec } from '../../parquet/parquet-codec.ts'
import type { Positions } from '../../parquet/positions.ts'
import type { WrittenFile } from '../../parquet/topic-file-writer.ts'
import type { ValuesConfig } from '../../partition/types.ts'
import type { Offset } from '../../types.ts'
import type { ColumnPath } from '../../values/value-fields.ts'
import type { NewChangeFile, NewFile, RewritingDependencies } from '../rewriting.ts'
import type { RecordNames } from '../../record-names.ts'

export interface RewriterDependencies extends RewritingDependencies {
  readonly parquet: Pick<ParquetCodec, 'mergeByOffset' | 'mergeShared' | 'mergeBulk' | 'mergeByKey' | 'backfill' | 'verify'>
  readonly options: RewriterOptions
}

export interface RewriterOptions {
  readonly parquetCompression: 'zstd' | 'snappy' | 'none'
  /** A larger file is rewritten in pieces. Default `mergedBytesMax`. */
  readonly wholeBytesMax?: number
}

/** Which rows a rewrite keeps, and in which form. Rows hidden by a deletion vector are never kept. */
export type SurvivingRows =
  | { readonly kind: 'all' }
  /** All rows, with these BIGINT columns as DOUBLE. */
  | { readonly kind: 'widened'; readonly doubles: readonly ColumnPath[] }
  /** All rows, with these leaves added to their maps. */
  | { readonly kind: 'completed'; readonly mapLeaves: readonly MapLeaf[] }
  /** All rows of a single file, with typed columns derived as a flush would now. By default, it gets the names of the table. */
  | {
      readonly kind: 'backfilled'
      readonly config: ValuesConfig
      readonly columns: GrowingColumns
      readonly names?: RecordNames | undefined
      readonly encoding: TypedEncoding
    }
  /** One row for each offset. At most `repeated` rows are duplicates. */
  | { readonly kind: 'distinct'; readonly repeated: number }
  /** The rows at or after the log start of their partition. */
  | { readonly kind: 'from'; readonly logStarts: ReadonlyMap<number, Offset> }
  /** All rows except those at `positions`. The files have `rows` rows, of which `matching` are to be dropped. */
  | { readonly kind: 'without'; readonly positions: Positions; readonly matching: number; readonly rows: number }
  /** The rows that no later row of their key supersedes. For files of one partition. */
  | { readonly kind: 'latest'; readonly keys: KeyMergeOptions }

/** Files that are merged into one, or into one for each block of partitions. */
export interface Rewrite {
  /** Entire files, not slices of shared ones. */
  readonly files: readonly TableFile[]
  readonly rows: SurvivingRows
  /** Partitions per successor: those with the same `floor(partition / blockPartitions)` share a file. Default: Infinity, for one file. */
  readonly blockPartitions?: number
  /**
   * The modification time of the successors in the Delta log, from which the retention of tombstones counts. Default: that of
   * the newest of `files`.
   */
  readonly modifiedMs?: number
  /** Makes it a bulk merge, whose successors are never in memory as a whole. Only for `all` rows of Bayou's own files. */
  readonly bulk?: BulkMergeOptions
  /** The files, if the job has opened them already with `openFiles`. */
  readonly opened?: readonly ParquetInput[]
  /** If this returns false, the successors are dropped and the files stay. */
  readonly isNeeded?: (successors: readonly WrittenFile[]) => boolean
}

/** The successors of some files. They are in the store, and in no commit. */
export interface Staged {
  readonly files: readonly TableFile[]
  readonly adds: readonly AddFile[]
  /** The successors whose bytes are still in memory. */
  readonly held: readonly NewFile[]
  readonly rowsDropped?: number
  /** The rows that were dropped or backfilled, for the change data feed. */
  readonly changes?: readonly NewChangeFile[]
  /**
   * Only for backfills. `filled` names the top-level columns of the old file that have values, apart from the leaves that other programs
   * wrote. `rederivedRows` counts the rows with column values that need not be part of their message; the backfill undoes other programs'
   * updates of such values.
   */
  readonly filled?: readonly string[]
  readonly rederivedRows?: number
}

/** One commit. */
export interface RewriteStep {
  readonly rewrites?: readonly Rewrite[]
  /** Successors that the job has staged earlier. They stay in the store if the commit fails. */
  readonly staged?: readonly Staged[]
  /** Files that are removed without a successor. */
  readonly removed?: readonly TableFile[]
  /** Files that return to the table. */
  readonly restored?: readonly AddFile[]
  readonly txns?: readonly TxnStep[]
  /** Why rows are deleted, as shown in the table's history. Without a predicate, the step changes no data. */
  readonly predicate?: string
  /**
   * The step removes the last copy of rows, including rows that deletion vectors hide. It writes no change data, which would be another
   * copy.
   */
  readonly isErasure?: boolean
  /** The step reverts a commit of another program, and does not wait for a repair. */
  readonly isRepair?: boolean
  /**
   * Claims to change data although all rows stay. An OPTIMIZE of delta-rs 1.6 that began before the commit would otherwise succeed after it,
   * and repeat rows. Ignored with a change data feed, which would show all rows as deleted and inserted.
   */
  readonly failsConcurrentWriters?: boolean
  /** Changes to the schema and the properties, and the operation that the table's history shows for them. */
  readonly metadata?: Partial<
    Pick<
      TableChange,
      | 'operation'
      | 'operationParameters'
      | 'columns'
      | 'widens'
      | 'replacesAll'
      | 'dropped'
      | 'replacesTyped'
      | 'typing'
      | 'names'
      | 'renames'
    >
  >
  /** If present, a single file that cannot be rewritten or is damaged is reported here and skipped. Otherwise the step fails. */
  readonly unfit?: (file: TableFile, error: Error) => void
}

export interface StepOutcome {
  /** Null if there was nothing to commit. */
  readonly commit: CommitOutcome | null
  /** False if another writer came first or the table is suspended: the job has to plan again. */
  readonly isDone: boolean
  /** Number of files removed from the table. `rewritten` counts those among them that were read and written again. */
  readonly files: number
  readonly rewritten: number
  readonly rowsDropped: number
}

export const nothingDone: StepOutcome = { commit: null, isDone: true, files: 0, rewritten: 0, rowsDropped: 0 }

/** A step without a commit. Other steps of the table may run until `until` resolves; then the job goes on when no repair is under way. */
export interface Pause {
  readonly until: Promise<unknown> | null
}

export const pause: Pause = { until: null }

/** A job as a generator. It yields each step and receives its outcome; if the step fails, the `yield` throws. */
export type JobSteps<Result> = AsyncGenerator<RewriteStep | Pause, Result, StepOutcome>
