/** Finds the columns of Debezium's envelopes in the schema of a table. */
import type { Metadata } from '../delta/actions.ts'
import { valueFieldsOf } from '../delta/value-columns.ts'
import { envelopePaths, isEnvelope } from './debezium/change-events.ts'
import type { EnvelopePath, FieldKind } from './debezium/change-events.ts'
import { lacksPlaceholder } from './debezium/large-lists.ts'
import { isDocument } from './debezium/row-forms.ts'
import { groupKind, keyColumn } from '../values/value-fields.ts'
import type { ValueField } from '../values/value-fields.ts'

/**
 * Returns where the table has an envelope: at the top level (the empty path), or in `payload`. It has both if the connector's
 * `schemas.enable` was changed.
 */
export function envelopesOf(metadata: Metadata): EnvelopePath[] {
  const columns = valueFieldsOf(metadata)
  return envelopePaths.filter(path => hasEnvelopes(path.length === 0 ? columns : structIn(columns, path[0])))
}

/** Whether these are the typed columns of Debezium's envelopes. */
export function hasEnvelopes(columns: readonly ValueField[]): boolean {
  const fields = columns.filter(({ name }) => name !== keyColumn)
  return isEnvelope(kindsOf(fields), kindsOf(structIn(fields, 'source')).get('connector'))
}

/** The columns of the database for which Debezium may send null in place of a large value. */
export function listsOf(metadata: Metadata): string[] {
  const [fields, envelopes] = [valueFieldsOf(metadata), envelopesOf(metadata)]
  const flattened = isDocument(fields.map(({ name }) => name)) ? [] : fields.filter(({ name }) => name !== keyColumn)
  const columns = envelopes.length === 0 ? flattened : envelopes.flatMap(path => [...path, 'after'].reduce(structIn, fields))
  return [...new Set(columns.flatMap(({ name, type }) => (lacksPlaceholder(type) ? name : [])))]
}

function structIn(fields: readonly ValueField[], name: string): readonly ValueField[] {
  const type = fields.find(field => field.name === name)?.type ?? 'other'
  return typeof type !== 'string' && groupKind(type) === 'struct' ? type : []
}

/** An Avro record counts as a group even if it is stored as binary, which happens if there are too few columns for its fields. */
function kindsOf(fields: readonly ValueField[]): Map<string, FieldKind> {
  return new Map(
    fields.map(({ name, type }) => [name, type === 'string' ? type : typeof type !== 'string' || type === 'binary' ? 'group' : 'other']),
  )
}
