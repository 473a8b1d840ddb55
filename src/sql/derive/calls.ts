/** The calls that a broker makes to the child process of a job for a derived topic. Paths are relative to the scratch folder. */
import type { TopicRecord } from '../../../storage/journal/entries.ts'
import type { SchemaRef } from '../../../storage/values/schema/schema-ids.ts'
import type { ValueField } from '../../../storage/values/value-fields.ts'
import type { Suggestion } from '../../contract/route.ts'
import type { FailureKind } from './origin.ts'
import type { Compiled, Outline, Plan, SourceShape, Surveyed } from './plan.ts'

/** The column limit for values with schemas. It is high because a field whose type has changed needs a second column. */
export const SCHEMA_COLUMNS_MAX = 20_000

/** The members that the newest messages have had at a path, also those without a column. */
export interface Seen {
  readonly members?: readonly (readonly [name: string, Seen])[]
  /** Set if the members are too many to list, or if the value was always null, `[]` or `{}`. */
  readonly keeps?: 'all' | 'empty'
}

/** What the newest JSON messages of a source have besides typed values. Paths have the producer's names. */
export interface Survey extends Surveyed {
  /** The fields that the query names, and that have had no value. */
  readonly blanks: readonly { readonly path: readonly string[]; readonly isList: boolean }[]
  /** Whether a star stands for the members of an object that has too many to give each a type. */
  readonly isCut: boolean
  /** Empty unless the query has a star. */
  readonly seen: Seen
}

export interface QuerySource extends Partial<Survey> {
  /** The names by which the query refers to the source, each split at its dots. */
  readonly paths: readonly (readonly string[])[]
  /** All typed columns of the source. */
  readonly fields: readonly ValueField[]
  /** Whether its records are known to have keys. */
  readonly hasKeys?: boolean
  /** The names of the top-level columns in `fields` that whole messages do not get, for example because of the column limit. */
  readonly added?: readonly string[]
}

export interface Query {
  readonly sql: string
  readonly sources: readonly QuerySource[]
  /** Set for a plan without `rules`: rows get the key and the headers of their record unless the query sets them. */
  readonly copiesParts?: boolean
  readonly fieldNames?: Plan['fieldNames']
}

/** Committed batches of one partition. */
export interface StepPart {
  readonly partition: number
  readonly bytes: number
  /** Only the records from offset `from` (inclusive) to `to` (exclusive) count. */
  readonly from: number
  readonly to: number
}

/** What the derived topic accepts. */
export interface Target {
  readonly partitions: number
  readonly isCompacted: boolean
  readonly batchBytesMax: number
  readonly timestampsMs: readonly [earliest: number, latest: number]
}

/** One evaluation of the query over some records of one source. */
export interface DerivationStep {
  readonly plan: Plan
  readonly source: number
  readonly sourceId: string
  /** The file with the batches of the parts, in ascending order of partition. */
  readonly input: string
  readonly parts: readonly StepPart[]
  /** The file to which the batches of the derived rows are written. */
  readonly output: string
  /** `ValueOptions` without columns, as V8 serializes them, in base64. */
  readonly options: string
  readonly target: Target
  readonly recordsMax: number
  /**
   * The step ends before a failed record that follows `failuresMax` consecutive failures. `failuresBefore` of these happened in earlier
   * steps.
   */
  readonly failuresMax: number
  readonly failuresBefore: number
  /** The records that may fail all the same. */
  readonly skipped?: readonly Pick<Failure, 'partition' | 'offset'>[]
  /** Whether failures get their `detail`. The step then takes more time to find them. */
  readonly explains: boolean
}

export interface Failure {
  readonly partition: number
  readonly offset: number
  readonly kind: FailureKind
  readonly field?: string
  /** May quote the record. */
  readonly detail?: string
}

/** What the status of a derived topic reports about the records of a source. */
export interface Notes {
  /** The number of records in which a `*` has left out a field. `fields` names some of these fields. */
  readonly leftOut: number
  readonly fields: readonly string[]
  /** The records in which one of `fields` was seen first. */
  readonly examples: readonly (readonly [partition: number, offset: number])[]
}

export const noNotes: Notes = { leftOut: 0, fields: [], examples: [] }
export const NOTED_FIELDS_MAX = 20

/** The result has no examples. */
export function joinedNotes(a: Notes, b: Notes): Notes {
  return { leftOut: a.leftOut + b.leftOut, fields: [...new Set([...a.fields, ...b.fields])].slice(0, NOTED_FIELDS_MAX), examples: [] }
}

/** A value in the JSON of a row, with the type hint that makes the table read it as the query's type. */
export interface Leaf {
  readonly path: readonly string[]
  /** For each source, the path of the field that the value is copied from; null if it is computed. */
  readonly copied: readonly (readonly string[] | null)[]
  readonly hint: string | null
  /** Whether a fraction in an integer field would give it another type, as it does to `price * 1.1`. */
  readonly mayWiden: boolean
}

export interface Review {
  /** Whether AT TIME ZONE takes a time for one in UTC that is not known to have a zone. */
  readonly shiftsTimes: boolean
  /** `key` or `headers`, if the query tries to hide that part of the record, and its rows have it all the same. */
  readonly lostMask: string | null
}

/** What `compile` finds out besides the plan. */
export interface Findings {
  /** For each source, the columns that `*` stands for; null if the query has no `*` for it. */
  readonly starred: readonly (readonly string[] | null)[]
  /** For each source, the objects that a `*` copies whole, because their members are too many to list. */
  readonly unlisted: readonly (readonly string[])[]
  /** The constructs of SQL that the query has. */
  readonly constructs: readonly string[]
  /** If the query names a time that has nanoseconds: its computed timestamp columns, which keep only microseconds. */
  readonly inMicroseconds: readonly string[]
  /** The fields that have had no value, and that expressions read as text. */
  readonly declared: readonly string[]
  readonly leaves: readonly Leaf[]
  /** For each source, the outline of its rows; null if it is not known. */
  readonly outlines: readonly (Outline | null)[]
  /** Whether a record can yield no row. */
  readonly mayDrop: boolean
  /** The same, but an outer join does not count. */
  readonly filters: boolean
  /** Whether `after` has a value even in deletes and truncates, which then count as updates. */
  readonly fillsAfter: boolean
  /** Whether a condition of the query lets nothing but tombstones pass. */
  readonly selectsTombstones: boolean
  /** Whether the query says `NULL AS key`. */
  readonly hasNullKey: boolean
  /** Set if a source has keys and the query has no column `key`: the query with the key, and with `NULL AS key`. */
  readonly keyForms?: readonly Suggestion[]
  /** Whether the truncates of a database yield rows regardless of the query's conditions. */
  readonly passesTruncates: boolean
}

/** A compiled query with its sources. */
export interface Definition {
  readonly plan: Plan
  readonly sources: readonly TopicRecord[]
  /** The typed columns of each source. */
  readonly fields: readonly (readonly ValueField[])[]
  /** The sources whose records are states of keys, or the changes of a database. */
  readonly deleting: readonly TopicRecord[]
  readonly findings: Findings
  readonly warnings: string[]
}

export interface StepResult {
  /** Schemas that the options lack. If there are any, nothing else of the result counts. */
  readonly wanted: readonly SchemaRef[]
  /** The number of source records that are done, including the failed ones. */
  readonly records: number
  /** The first record that is not done; null if all are. Earlier parts are done, and later parts are not begun. */
  readonly next: { readonly partition: number; readonly offset: number } | null
  /** Set if the record at `next` has failed and would exceed `failuresMax`. */
  readonly stoppedBy: Failure | null
  readonly failures: readonly Failure[]
  readonly failuresInARow: number
  readonly notes: Notes
  /** The batches in the output file, in their order. They have no producer id yet. */
  readonly batches: readonly (readonly [partition: number, bytes: number])[]
}

export interface DeriveCalls {
  /** Returns when the process can take a step. */
  prepare(input: null): null
  /** Reads a batch of messages from `file`, and writes there what the query names of them. Returns null if none is plain JSON. */
  survey(input: { readonly sql: string; readonly file: string; readonly fields: readonly ValueField[] }): Survey | null
  /** The query must have passed `inspect`. Throws SqlError with the reason if it cannot be run record by record. */
  compile(input: Query): Compiled & { readonly sources: readonly SourceShape[]; readonly findings: Findings }
  /** `today`: by source, the columns that its records have now. Without it, times are not checked. */
  review(input: { readonly sql: string; readonly plan: Plan; readonly today?: readonly (readonly ValueField[])[] }): Review
  /** No error quotes a record. */
  evaluate(input: DerivationStep): StepResult
}

export type DeriveCall = {
  [Name in keyof DeriveCalls]: { readonly name: Name; readonly input: Parameters<DeriveCalls[Name]>[0] }
}[keyof DeriveCalls]
