/** A version of a Delta table, as far as a job needs it. */
import { assertReadable } from '../../storage/attached/source-schema.ts'
import type { TablePlace } from '../../storage/attached/source-table.ts'
import type { Metadata } from '../../storage/delta/actions.ts'
import { DeltaError } from '../../storage/delta/errors.ts'
import { fieldOf } from '../../storage/delta/message-fields.ts'
import { parseSchema, topicFields } from '../../storage/delta/schema.ts'
import type { TableFile } from '../../storage/delta/table-file.ts'
import type { TableState } from '../../storage/delta/table-state.ts'
import type { DeltaField } from '../../storage/parquet/foreign/json-text.ts'

export interface Table extends TablePlace {
  /** Null if the table does not exist yet. */
  readonly version: number | null
  readonly state: TableState | null
  readonly fields: readonly DeltaField[]
  readonly partitionColumns: readonly string[]
  readonly files: readonly TableFile[]
}

/** `state` is null for a topic that has no table yet. Throws DeltaError if the table cannot be read. */
export function tableOf({ store, location }: TablePlace, state: TableState | null): Table {
  if (state === null) return { store, location, version: null, state, fields: fieldsOf(null), partitionColumns: [], files: [] }
  const { version, protocol, metadata, files } = state
  assertReadable(protocol, location)
  return { store, location, version, state, fields: fieldsOf(metadata), partitionColumns: metadata.partitionColumns, files }
}

/** Throws DeltaError. */
export function fieldsOf(metadata: Metadata | null): DeltaField[] {
  const fields = metadata === null ? topicFields : parseSchema(metadata.schemaString)
  if (fields === null) throw new DeltaError('corrupt', 'the schema of the table cannot be read')
  const hasIds = metadata?.configuration['delta.columnMapping.mode']?.toLowerCase() === 'id'
  return fields.map(field => fieldOf(field, field.name, 0, hasIds))
}
