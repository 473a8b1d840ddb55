/** Describes one version of a Delta table, as far as a SQL job needs it. A *job* runs SQL over tables in a child process. */
import { assertReadable } from '../../storage/attached/source-schema.ts'
import type { TablePlace } from '../../storage/attached/source-table.ts'
import type { Metadata } from '../../storage/delta/actions.ts'
import type { CheckpointEngine } from '../../storage/delta/checkpoint-engine.ts'
import { DeltaError } from '../../storage/delta/errors.ts'
import { fieldOf } from '../../storage/delta/message-fields.ts'
import { namesOf, parseSchema, topicFields } from '../../storage/delta/schema.ts'
import type { TableFile } from '../../storage/delta/table-file.ts'
import type { TableState } from '../../storage/delta/table-state.ts'
import type { Clock } from '../../storage/env.ts'
import type { DeltaField } from '../../storage/parquet/foreign/json-text.ts'
import { isOwnDataFile } from '../../storage/paths.ts'
import { internalName } from '../../storage/record-names.ts'
import { addedValueColumnOf } from '../../storage/delta/value-columns.ts'
import type { MountedFile } from './calls.ts'

export interface TableSource extends TablePlace {
  /** What is needed to read the table's Delta log. */
  readonly log: { readonly checkpoints: CheckpointEngine; readonly clock: Pick<Clock, 'sleep'> }
}

export interface Table extends TableSource {
  /** Null if the table does not exist yet. */
  readonly version: number | null
  readonly state: TableState | null
  readonly fields: readonly DeltaField[]
  readonly partitionColumns: readonly string[]
  readonly files: readonly TableFile[]
}

/** `state` is null for a topic that has no table yet. Throws DeltaError if the table cannot be read. */
export function tableOf({ store, location, log }: TableSource, state: TableState | null): Table {
  if (state === null) return { store, location, log, version: null, state, fields: fieldsOf(null), partitionColumns: [], files: [] }
  const { version, protocol, metadata, files } = state
  assertReadable(protocol, location)
  return { store, location, log, version, state, fields: fieldsOf(metadata), partitionColumns: metadata.partitionColumns, files }
}

/** Returns the columns with their internal names. Throws DeltaError. */
export function fieldsOf(metadata: Metadata | null): DeltaField[] {
  if (metadata === null) return storedFieldsOf(null)
  const [names, added] = [namesOf(metadata), addedValueColumnOf(metadata)]
  return storedFieldsOf(metadata)
    .map(field => ({ ...field, name: internalName(names, field.name) }))
    .filter(({ name }) => name !== added)
}

/** The same with the names that other readers see. */
export function storedFieldsOf(metadata: Metadata | null): DeltaField[] {
  const fields = metadata === null ? topicFields : parseSchema(metadata.schemaString)
  if (fields === null) throw new DeltaError('corrupt', 'the schema of the table cannot be read')
  const hasIds = metadata?.configuration['delta.columnMapping.mode']?.toLowerCase() === 'id'
  return fields.map(field => fieldOf(field, field.name, 0, hasIds))
}

/** Returns what the child process of a job is told about a file, so that it knows this much without reading anything. */
export function mountedFileOf(file: TableFile, { partitionColumns }: Table): MountedFile {
  const { key, objectBytes, records, deletionVector, range, minTimestampMs, maxTimestampMs } = file
  const rows = (records ?? Number.NaN) - (deletionVector === null ? 0 : deletionVector.cardinality)
  // For the files of other writers, a snapshot has the bounds of the records, which need not be those of the rows.
  const isOwn = isOwnDataFile(key)
  return {
    key,
    bytes: objectBytes,
    ...(rows >= 0 && { rows }),
    ...(partitionColumns.length > 0 && { partitionValues: file.partitionValues }),
    ...(deletionVector !== null && { hasVector: true }),
    ...(file.isMisstated && { isMisstated: true }),
    ...(isOwn && file.hasUncheckedLevels !== true && { countsNestedNulls: true }),
    ...(isOwn && range.kind === 'known' && { offsets: [range.first, range.last] }),
    ...(isOwn && minTimestampMs !== undefined && maxTimestampMs !== undefined && { timesMs: [minTimestampMs, maxTimestampMs + 1] }),
  }
}
