/** The messages to and from the thread that checks the values of a batch against their schemas or columns, for `bayou.value.validate`. */
import type { SchemaRef } from '../../values/schema/schema-ids.ts'
import type { TypedValues, ValueOptions } from '../../values/value-encoder.ts'
import type { SchemaSource } from '../schema-lookup.ts'

export interface BatchCheck {
  readonly batch: Uint8Array
  readonly depth: 'id' | 'full'
  /** The ids that are known to be versions of the subject. */
  readonly accepted: readonly SchemaRef[]
  /** The schema of values without an id; null if these are invalid. */
  readonly latest: SchemaRef | null
  readonly message: string | undefined
  /** The schemas that the thread has reported as `lacking`. */
  readonly sources: ReadonlyMap<SchemaRef, SchemaSource>
}

export interface InvalidRecord {
  /** Its position in the batch. */
  readonly index: number
  readonly problem: string
}

export interface BatchFindings {
  readonly invalid: readonly InvalidRecord[]
  /** Ids of invalid records that are not among the accepted ones. */
  readonly unknown: readonly SchemaRef[]
  /** Accepted schemas that the thread does not have. Their values were not checked. */
  readonly lacking: readonly SchemaRef[]
}

export interface ColumnCheck {
  readonly batch: Uint8Array
  readonly depth: 'columns'
  readonly options: ValueOptions
}

export interface ColumnFindings {
  readonly invalid: InvalidRecord | null
  /** Names the schemas that the options lack. */
  readonly values: TypedValues
}
