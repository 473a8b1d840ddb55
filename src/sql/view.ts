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
import type { RecordNames } from '../../storage/record-names.ts'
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

/** A way in which the rows of a view may be wrong. */
export interface ViewFlaw {
  /** Sentences, of which the last has the remedy. */
  readonly texts: readonly string[]
  readonly mayPass?: boolean
  /** Says whether it affects a column or a member with this name. Absent if whole rows may be wrong. */
  readonly affects?: ((name: string) => boolean) | undefined
}

export interface MaintainedRows {
  /** A SQL relation with `columns`, and with those of `hiddenColumns`. */
  readonly rows: string
  readonly columns: readonly DeltaField[]
  /** Default: those of the topic's table. */
  readonly names?: RecordNames | undefined
  /** The columns of the topic's table that the rows rightly lack. */
  readonly dropped?: ReadonlySet<string> | undefined
  readonly flaws?: readonly ViewFlaw[] | undefined
  /** Whether `value` is NULL in typed rows, whose messages only the topic has. */
  readonly hasMessagesInTopic?: boolean | undefined
  /** Whether they come from a current-state table, so that the topic need not be read. */
  readonly hasTable?: boolean | undefined
  /** The files that the rows come from. */
  readonly files: readonly TableFile[]
}

/** A way to see a topic. */
export interface View {
  /** Whether a query's option `since`, which leaves out records with earlier timestamps, applies to this view of the topic. */
  takesSince(topic: TopicRecord): boolean
  /** Throws SqlError if the topic cannot be seen this way. Returns a warning or null. */
  check?(topic: TopicRecord, config: Config): string | null
  /** Replaces `narrow` and `columns` with rows of the current state, unless it returns null. */
  maintained?(maintained: MaintainedTopic): Promise<MaintainedRows | null>
  /** If set, `maintained` also gets a current-state table that is no longer kept up to date. */
  readonly readsStaleTable?: true
  /** Returns the rows that the view has of the table. `rows` is the quoted name of the view of the table's rows, from `Job.mount`. */
  narrow?(rows: string, table: Table): string
  /** Whether its columns are those of a topic's own table, with the message in `value` or in typed columns. */
  hasRecords(source: ViewSource): boolean
  columns(source: ViewSource): readonly DeltaField[]
}
