/** The relations that stand for the sources in the statement of a derived topic. */
import { newTable } from '../../../../storage/delta/schema.ts'
import { withValueFields } from '../../../../storage/delta/value-columns.ts'
import type { DeltaField, DeltaType } from '../../../../storage/parquet/foreign/json-text.ts'
import { templateColumn } from '../../../../storage/parquet/format/typed-chunks.ts'
import { listStep, mapStep } from '../../../../storage/values/repeats.ts'
import { pathName } from '../../../../storage/values/value-fields.ts'
import type { ValueField } from '../../../../storage/values/value-fields.ts'
import { hasDecodedFields } from '../../derive/decoded-fields.ts'
import { orderName, rowName, sourceName } from '../../derive/plan.ts'
import type { SourceShape, UsedField } from '../../derive/plan.ts'
import { messageColumns, withDescendants } from '../../fields/columns.ts'
import type { Column } from '../../fields/columns.ts'
import { identifier, literal, typeText } from '../../sql-text.ts'
import { fieldsOf } from '../../tables.ts'
import { itemOf } from './typed-fields.ts'

/** The columns that every topic has. */
export const ownColumns: readonly DeltaField[] = fieldsOf(null)

/** Cache for `tableFields`: one evaluation of a query asks for the same fields many times. */
const tables = new WeakMap<readonly ValueField[], readonly DeltaField[]>()

/** The columns of a table that has these typed ones. Decoded fields have the type `json`. */
export function tableFields(fields: readonly ValueField[]): readonly DeltaField[] {
  return (
    tables.get(fields) ??
    tables.set(fields, withJson(fieldsOf(withValueFields(newTable, withZones(fields)) ?? newTable), fields)).get(fields)!
  )
}

/** The statement casts local times itself, however the table of its source stores them. */
function withZones(fields: readonly ValueField[]): ValueField[] {
  return fields.map(({ type, ...field }) => ({ ...field, isLocal: false, type: typeof type === 'string' ? type : withZones(type) }))
}

function withJson(columns: readonly DeltaField[], fields: readonly ValueField[]): readonly DeltaField[] {
  const typeOf = (type: DeltaType, field: UsedField): DeltaType => {
    if (typeof field.type === 'string')
      return field.isDecoded === true && field.type === 'binary' ? { kind: 'primitive', name: 'json' } : type
    if (type.kind === 'array') return { ...type, element: typeOf(type.element, itemOf(field.type)) }
    if (type.kind === 'map') return { ...type, value: typeOf(type.value, itemOf(field.type)) }
    return type.kind === 'struct' ? { ...type, fields: withJson(type.fields, field.type) } : type
  }
  const decoded = new Map(fields.filter(field => hasDecodedFields([field])).map(field => [field.name, field]))
  return columns.map(column => (decoded.has(column.name) ? { ...column, type: typeOf(column.type, decoded.get(column.name)!) } : column))
}

/** Returns all columns of these fields, including the nested fields of structs. */
export function columnsOf(fields: readonly ValueField[]): Column[] {
  return messageColumns(tableFields(fields)).flatMap(withDescendants)
}

/** The name of a column's primitive type; empty for any other type. */
export function leafTypeOf({ type }: Column): string {
  return type.kind === 'primitive' ? type.name : ''
}

/** The `pathName` of the leaf of a column that has no children. */
export function leafPathOf(column: Column): string {
  return pathName(stepsOf(column))
}

export function stepsOf({ steps }: Column): string[] {
  return steps.flatMap(step => (typeof step === 'string' ? [step] : step.into === 'map' ? [mapStep, 'value'] : [listStep, 'element']))
}

/**
 * Returns a SELECT of the rows of a Parquet file with typed source records (`typed-records.ts` writes it). The column `rowName` has each
 * row's number in the file. `file` is a SQL expression for the path; if it is null, the relation has the same columns and no rows.
 */
export function relationOf({ fields, own }: SourceShape, file: string | null): string {
  const columns = tableFields(fields).filter(({ name }, index) =>
    index < ownColumns.length ? own.includes(name) : name !== templateColumn,
  )
  // Columns are read as `c0`, `c1` … so that none hides `file_row_number`. The CASE makes DuckDB read a struct whole, not field by field.
  // The views of tables (`mount.ts`) do the same.
  const list = columns.map(({ name, type }, index) => {
    const whole = type.kind === 'primitive' ? `c${index}` : `CASE WHEN c${index} IS NOT NULL THEN c${index} END`
    return `${file === null ? `NULL::${typeText(type)}` : whole} AS ${identifier(name)}`
  })
  const selected = (row: string): string => `SELECT ${[...list, `${row} AS ${rowName}`, `[]::BIGINT[] AS ${orderName}`].join(', ')}`
  if (file === null) return `${selected('0')} FROM range(0)`
  const entry = (name: string, as: string, type: string): string =>
    `${literal(name)}: {name: '${as}', type: ${literal(type)}, default_value: NULL}`
  const schema =
    columns.length === 0
      ? [entry('offset', 'c', 'BIGINT')]
      : columns.map(({ name, type }, index) => entry(name, `c${index}`, typeText(type)))
  return `${selected('file_row_number::INTEGER')} FROM read_parquet(${file}, hive_partitioning = false, schema = MAP {${schema.join(', ')}})`
}

/** The statement over one relation for each source. */
export function over(relations: readonly string[], statement: string): string {
  return `WITH ${relations.map((rows, index) => `${sourceName(index)} AS NOT MATERIALIZED (${rows})`).join(', ')}\n${statement}`
}
