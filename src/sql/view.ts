/** The interface of a view: one way to see a topic in SQL, such as its records or its current state. */
import type { StepLimits } from '../../storage/current/backlog.ts'
import type { Layouts } from '../../storage/current/source-schema.ts'
import type { Metadata } from '../../storage/delta/actions.ts'
import type { TableFile } from '../../storage/delta/table-file.ts'
import type { TableState } from '../../storage/delta/table-state.ts'
import type { ValuesConfig } from '../../storage/partition/types.ts'
import type { DeltaField } from '../../storage/parquet/foreign/json-text.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import type { Config } from '../config/settings.ts'
import type { TableUse } from './fields/table-use.ts'
import type { Job } from './job.ts'
import type { Table } from './tables.ts'

export interface ViewSource {
  readonly topic: TopicRecord
  /** The fields in the schema of the topic's table. */
  readonly fields: readonly DeltaField[]
  /** Null if the table does not exist yet. */
  readonly metadata: Metadata | null
}

export interface MaintainedTopic {
  readonly job: Job
  readonly topic: TopicRecord
  readonly table: Table
  /** What the statement does with the view. */
  readonly uses: readonly TableUse[]
  /** The warnings of the answer, to which a view may add. */
  readonly warnings: string[]
  /** What the answer is known to lack, each with its remedy. An entry refuses the query. */
  readonly lacks: string[]
  /** Like `lacks`, for those that a running backfill or upsert removes. The query waits for that. */
  readonly passing: string[]
  /** A name that is unique within the job. */
  readonly id: string
  /** The state of the topic's current-state table, no newer than `table`. Null if there is no such table. */
  readonly current: TableState | null
  readonly limits: StepLimits
  readonly layouts: Layouts
  readonly values: ValuesConfig | undefined
}

export interface MaintainedRows {
  readonly select: string
  readonly columns: readonly DeltaField[]
  /** The columns of the topic's table that the rows rightly lack. */
  readonly dropped?: ReadonlySet<string>
  /** The same rows as the table of the topic would have them, and the files that they come from. */
  readonly records: string
  readonly files: readonly TableFile[]
}

/** A way to see a topic. */
export interface View {
  /** Whether a query's option `since`, which leaves out records with earlier timestamps, applies to this view of the topic. */
  takesSince(topic: TopicRecord): boolean
  /** Throws SqlError if the topic cannot be seen this way. Returns a warning or null. */
  check?(topic: TopicRecord, config: Config): string | null
  /** Replaces `narrow` and `select` with rows of the current state, unless it returns null. */
  maintained?(maintained: MaintainedTopic): Promise<MaintainedRows | null>
  /** If set, `maintained` also gets a current-state table that is no longer kept up to date. */
  readonly readsStaleTable?: true
  /** Returns the relation for `select`. `rows` is the quoted name of the view of the table's rows, from `Job.mount`. */
  narrow?(rows: string, table: Table): string
  /** Whether its columns are those of a topic's own table, with the message in `value` or in typed columns. */
  hasRecords(source: ViewSource): boolean
  columns(source: ViewSource): readonly DeltaField[]
  /**
   * Returns the SQL query of the view. `rows` is a relation with the fields of the table and two more columns: the index of each row's file
   * (`__delta_bayou_file`), and the row's position in that file (`__delta_bayou_row`). May throw SqlError.
   */
  select(source: ViewSource, rows: string): string
}
