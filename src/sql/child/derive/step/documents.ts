/**
 * Provides, for each source record of a derived topic, the JSON document from which fields are copied: the text of a field that the query
 * only passes on is copied (`Copy`). A *step* is one evaluation of the query over some records.
 *
 * A plain JSON value is used as it is. A value with a schema is printed as JSON: the encoder that flushes use types it together with only
 * the records of the same schema, so that records of other schemas cannot affect its types.
 */
import type { DuckDBConnection } from '@duckdb/node-api'
import type { SchemaRef } from '../../../../../storage/values/schema/schema-ids.ts'
import { columnName, schemaOwner } from '../../../../../storage/values/value-fields.ts'
import type { AsBytesReason } from '../../../../../storage/values/as-bytes-reasons.ts'
import { rowName } from '../../../derive/plan.ts'
import type { FieldPath } from '../../../derive/plan.ts'
import { messageColumns } from '../../../fields/columns.ts'
import type { Column } from '../../../fields/columns.ts'
import { folded, identifier, literal } from '../../../sql-text.ts'
import { locate } from './locate.ts'
import { isNanos, nanosOf, timeText } from '../nanoseconds.ts'
import { leafTypeOf, relationOf, tableFields } from '../relations.ts'
import type { StepRecords } from './step-records.ts'
import { nextFile, typeWhole } from './typed-records.ts'
import type { Typing } from './typed-records.ts'

/** Why a record has no document, or the field that cannot be taken from it. */
export type DocumentFailure = AsBytesReason | { readonly field: string }

/** The documents of a step. Arrays and maps are indexed by the row number of the record. */
export interface Documents {
  readonly wanted: readonly SchemaRef[]
  /** Where the JSON begins and ends in the bytes of its record; it begins at -1 if it is not there. */
  readonly starts: Int32Array
  readonly ends: Int32Array
  readonly printed: ReadonlyMap<number, Uint8Array>
  readonly failed: ReadonlyMap<number, DocumentFailure>
}

/** Finds the documents of a step. `rowCounts` is by record. It prints only records that yield rows, and none if `copies` is empty. */
export async function documentsOf(
  connection: DuckDBConnection,
  records: StepRecords,
  rowCounts: Int32Array,
  copies: readonly FieldPath[],
  options: Typing['options'],
): Promise<Documents> {
  const [starts, ends] = [new Int32Array(records.count).fill(-1), new Int32Array(records.count)]
  const [printed, failed] = [new Map<number, Uint8Array>(), new Map<number, DocumentFailure>()]
  const bySchema = new Map<string, number[]>()
  const envelopes = new Map<string, boolean>()
  records.forEach((record, row) => {
    if (row >= records.count) return false
    const found = record.valueStart < 0 ? -1 : locate(record, options, envelopes)
    ends[row] = typeof found === 'object' ? found[1] : record.valueEnd
    if (typeof found !== 'string') starts[row] = typeof found === 'object' ? found[0] : found
    else if (copies.length > 0 && rowCounts[row]! > 0) (bySchema.get(found) ?? bySchema.set(found, []).get(found)!).push(row)
    return true
  })
  const wanted = new Set<SchemaRef>()
  const copied = new Set(copies.map(({ path }) => folded(columnName(path[0]!, true))))
  for (const alike of bySchema.values()) {
    const file = nextFile()
    const typed = typeWhole({ records, rows: alike, options, file })
    for (const ref of typed.wanted) wanted.add(ref)
    if (wanted.size > 0) continue
    for (const [at, reason] of typed.unread) failed.set(alike[at]!, reason)
    for (const [at, missed] of typed.missed) {
      const field = copies.map(({ path }) => path.join('.')).find(path => missed.some(other => areNested(path, other)))
      if (field !== undefined) failed.set(alike[at]!, { field })
    }
    if (typed.unread.size === alike.length) continue
    const roots = messageColumns(tableFields(typed.fields)).filter(({ fields }) => fields[0] !== schemaOwner)
    const document = objectOf(roots, '', name => copied.has(folded(columnName(name, true))))
    const sql = `SELECT ${document} FROM (${relationOf({ fields: typed.fields, own: [] }, literal(file))}) AS t ORDER BY ${rowName}`
    for (const [at, [json]] of (await connection.runAndReadAll(sql)).getRows().entries())
      printed.set(alike[at]!, Buffer.from(json as string))
  }
  return { wanted: [...wanted], starts, ends, printed, failed }
}

/** Passes the document of a record to a reader. `bytes` are those that the record lies in. */
export function readDocument(
  { failed, printed, starts, ends }: Documents,
  bytes: Uint8Array,
  row: number,
  reader: { read(bytes: Uint8Array, start: number, end: number, hasRows: boolean): boolean },
  hasRows: boolean,
): DocumentFailure | undefined {
  if (failed.has(row)) return failed.get(row)
  const json = printed.get(row)
  const isRead =
    json === undefined
      ? starts[row]! >= 0 && reader.read(bytes, starts[row]!, ends[row]!, hasRows)
      : reader.read(json, 0, json.length, hasRows)
  return isRead ? undefined : 'malformed'
}

function areNested(path: string, missed: string): boolean {
  const other = missed.replaceAll('.*', '')
  return missed === '*' || `${path}.`.startsWith(`${other}.`) || other.startsWith(`${path}.`)
}

/**
 * Returns SQL for the JSON of the columns of a struct, or of the table `t`. A field that is not `isWanted` is printed only as `true` or
 * `null`.
 */
function objectOf(columns: readonly Column[], struct: string, isWanted = (_name: string): boolean => true): string {
  const valueOf = ({ names }: Column): string => (struct === '' ? `t.${identifier(names[0]!)}` : `${struct}[${literal(names.at(-1)!)}]`)
  const byField = Map.groupBy(
    columns.filter(column => !isNanos(column)),
    ({ fields }) => fields.at(-1)!,
  )
  const members = Array.from(byField, ([name, twins], at) => {
    const texts = twins.map(column => {
      if (!isWanted(name)) return `CASE WHEN ${valueOf(column)} IS NOT NULL THEN 'true' END`
      const nanos = nanosOf(column)
      return jsonOf(column, valueOf(column), column.steps.findLastIndex(step => typeof step === 'string') + 1, nanos && valueOf(nanos))
    })
    return `${literal(`${at === 0 ? '' : ','}${JSON.stringify(name)}:`)}, coalesce(${texts.join(', ')}, 'null')`
  })
  return `concat(${["'{'", ...members, "'}'"].join(', ')})`
}

/**
 * Returns SQL for the JSON of a value, or NULL for NULL. It avoids `to_json` for nested JSON, which would parse it again and round its
 * numbers.
 */
function jsonOf(column: Column, value: string, depth: number, nanos?: string): string {
  const [step, item] = [column.steps[depth], `"item ${depth}"`]
  const unlessNull = (json: string): string => `CASE WHEN ${value} IS NOT NULL THEN ${json} END`
  const inner = (of: string): string => `coalesce(${jsonOf(column, of, depth + 1)}, 'null')`
  const joined = (list: string, each: string): string => `array_to_string(list_transform(${list}, lambda ${item}: ${each}), ',')`
  if (typeof step === 'object' && step.into === 'array') return unlessNull(`concat('[', ${joined(value, inner(item))}, ']')`)
  if (typeof step === 'object') {
    const entry = `concat(to_json(${item}['key']::VARCHAR), ':', ${inner(`${item}['value']`)})`
    return unlessNull(`concat('{', ${joined(`map_entries(${value})`, entry)}, '}')`)
  }
  if (column.children.length > 0) return unlessNull(objectOf(column.children, value))
  const type = leafTypeOf(column)
  if (type === 'timestamp')
    return `'"' || replace(replace(${nanos === undefined ? `${value}::VARCHAR` : timeText(value, nanos)}, ' ', 'T'), '+00', 'Z') || '"'`
  if (type !== 'float' && type !== 'double') return `to_json(${type === 'binary' ? `to_base64(${value})` : value})::VARCHAR`
  // JSON has no NaN and no infinities, so these are texts.
  const word = `CASE WHEN isnan(${value}) THEN '"NaN"' WHEN ${value} > 0 THEN '"Infinity"' WHEN ${value} < 0 THEN '"-Infinity"' END`
  return `CASE WHEN isfinite(${value}) THEN to_json(${value}::VARCHAR::DOUBLE)::VARCHAR ELSE ${word} END`
}
