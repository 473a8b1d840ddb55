/**
 * Lets the query of a derived topic read some columns as other types than they are stored with, in the Parquet file that holds its source
 * records. A *reading* is the SQL that converts one value. The choice of readings depends only on each record's own values.
 */
import type { DuckDBConnection, DuckDBListValue } from '@duckdb/node-api'
import type { DeltaType } from '../../../../storage/parquet/foreign/json-text.ts'
import { pathName } from '../../../../storage/values/value-fields.ts'
import type { ValueField } from '../../../../storage/values/value-fields.ts'
import { exactName, orderName, rowName } from '../../derive/plan.ts'
import type { SourceShape } from '../../derive/plan.ts'
import { messageColumns } from '../../fields/columns.ts'
import type { Column } from '../../fields/columns.ts'
import { identifier, literal, typeText } from '../../sql-text.ts'
import { withTexts } from './step/field-texts.ts'
import { isNanos, isTime, nanosOf, timeText } from './nanoseconds.ts'
import { columnsOf, relationOf, tableFields } from './relations.ts'

/** Returns SQL for one value of a leaf. */
export type Reading = (value: string) => string
/** Readings by the `keyOf` of their columns. */
export type Readings = ReadonlyMap<string, Reading>

export interface Rule {
  /** SQL expressions that compute integers from a row of the table `t`. NULL counts as 0. */
  readonly measures: readonly string[]
  /** Returns how rows with these measures are read, or the column that no type can serve. Readings must raise no error for other rows. */
  readonly readingsOf: (measures: readonly number[]) => (readonly [key: string, Reading])[] | { readonly misfit: Column }
}

/** Rows of a file that are read alike, in their order. */
export interface Group {
  readonly rows: number[]
  readonly readings: Readings
  /** Set if the rows fail: the column that no type can serve. */
  readonly misfit?: Column
}

/** Returns the groups of the rows that are not skipped, the largest first. `relation` has all rows of the file. */
export async function groupsOf(connection: DuckDBConnection, rule: Rule, relation: string, skipped: ReadonlySet<number>): Promise<Group[]> {
  const measures = rule.measures.map(measure => `coalesce(${measure}, 0)::INTEGER`)
  const sql = `SELECT measures, list(${rowName}) FROM (SELECT [${measures.join(', ')}] AS measures, ${rowName} FROM (${relation}) AS t) GROUP BY 1`
  const groups = new Map<string, Group>()
  for (const lists of (await connection.runAndReadAll(sql)).getRows()) {
    const [found, rows] = lists.map(list => [...(list as DuckDBListValue).items]) as [number[], number[]]
    const outcome = rule.readingsOf(found)
    const failure = 'misfit' in outcome ? outcome : undefined
    const readings = 'misfit' in outcome ? [] : outcome
    const id = JSON.stringify([failure?.misfit.names, readings.map(([key, read]) => [key, read('')])])
    const group = groups.get(id) ?? groups.set(id, { rows: [], readings: new Map(readings), ...failure }).get(id)!
    for (const row of rows) if (!skipped.has(row)) group.rows.push(row)
  }
  for (const { rows } of groups.values()) rows.sort((a, b) => a - b)
  return [...groups.values()].filter(({ rows }) => rows.length > 0).sort((a, b) => b.rows.length - a.rows.length)
}

export function keyOf({ names }: Column): string {
  return pathName(names)
}

/**
 * Returns SQL for the rows of the file, like `relationOf`, with three differences. The readings are applied. The struct column `exactName`
 * is added, which has the times that the query passes on unchanged, with their nanoseconds. Fields that the query only copies are NULL.
 * `stored` lists the columns of the file; only its nanosecond columns are used.
 */
export function relationWith(
  shape: SourceShape,
  file: string | null,
  readings: Readings = new Map(),
  stored: readonly ValueField[] = [],
): string {
  const rows = withCopiedFields(shape, typedRelation(shape, file, readings, stored))
  return shape.texts === undefined ? rows : withTexts(rows, file, shape.texts.length)
}

function withCopiedFields(shape: SourceShape, rows: string): string {
  if (shape.named === undefined) return rows
  const [named, typed] = [shape.named, shape.fields].map(fields => messageColumns(tableFields(fields))) as [Column[], Column[]]
  const types = new Map(tableFields(shape.named).map(({ name, type }) => [name, type]))
  const padded = (type: DeltaType, column: Column | undefined, value: string): string => {
    if (column === undefined) return `NULL::${typeText(type)}`
    if (type.kind === 'array' && column.type.kind === 'struct' && typeText(type.element) !== typeText(column.type)) {
      const item = `"item ${value.length}"`
      return `list_transform(${value}, lambda ${item}: ${padded(type.element, column, item)})`
    }
    if (type.kind !== 'struct') return value
    const members = type.fields.map(({ name, type: inner }) => {
      const child = column.children.find(one => nameOf(one) === name)
      return `${literal(name)}: ${padded(inner, child, `${value}[${literal(name)}]`)}`
    })
    return `CASE WHEN ${value} IS NOT NULL THEN {${members.join(', ')}} END`
  }
  const columns = named.map(nameOf).map(name => {
    const column = typed.find(one => nameOf(one) === name)
    return `${padded(types.get(name)!, column, `t.${identifier(name)}`)} AS ${identifier(name)}`
  })
  const hidden = [...(shape.exact === undefined ? [] : [exactName]), rowName, orderName]
  return `SELECT ${[...shape.own.map(identifier), ...columns, ...hidden].join(', ')} FROM (${rows}) AS t`
}

function typedRelation(shape: SourceShape, file: string | null, readings: Readings, stored: readonly ValueField[]): string {
  const { exact = [] } = shape
  if (readings.size === 0 && exact.length === 0) return relationOf(shape, file)
  const times = columnsOf(exact.length === 0 ? [] : stored).filter(({ names }) => exact.includes(names[0]!))
  const nanos = new Map(times.flatMap(time => (nanosOf(time) === undefined ? [] : [[keyOf(time), nanosOf(time)!] as const])))
  // Structs are built anew, so that they have only the fields of the shape.
  const structOf = (columns: readonly Column[], struct: string, isExact: boolean): string => {
    const shown = columns.filter(column => !isExact || !isNanos(column))
    return `{${shown.map(column => `${literal(nameOf(column))}: ${read(column, struct, isExact)}`).join(', ')}}`
  }
  const read = (column: Column, struct: string, isExact: boolean): string => {
    const valueOf = (one: Column): string => (struct === '' ? `t.${identifier(nameOf(one))}` : `${struct}[${literal(nameOf(one))}]`)
    const rest = isExact ? nanos.get(keyOf(column)) : undefined
    return eachIn(column, valueOf(column), value => {
      if (column.children.length > 0) return `CASE WHEN ${value} IS NOT NULL THEN ${structOf(column.children, value, isExact)} END`
      const isLocal = isExact && column.sqlType === 'TIMESTAMP' && isTime(column)
      if (rest !== undefined) return timeText(isLocal ? `${value}::TIMESTAMP` : value, valueOf(rest), isLocal ? '' : '+00')
      const stored = readings.get(keyOf(column))?.(value) ?? value
      return isLocal ? `(${stored})::TIMESTAMP` : stored
    })
  }
  const roots = messageColumns(tableFields(shape.fields))
  const columns = roots.map(column => `${read(column, '', false)} AS ${identifier(nameOf(column))}`)
  const passed = roots.filter(column => exact.includes(nameOf(column)))
  if (passed.length > 0) columns.push(`${structOf(passed, '', true)} AS ${exactName}`)
  const rows = relationOf({ ...shape, fields: nanos.size > 0 ? stored : shape.fields }, file)
  return `SELECT ${[...shape.own.map(identifier), ...columns, rowName, orderName].join(', ')} FROM (${rows}) AS t`
}

/** In SQL, the value of a column with `change` applied inside its lists and maps. */
function eachIn({ steps }: Column, whole: string, change: (value: string) => string): string {
  const below = (value: string, depth: number): string => {
    const [step, item] = [steps[depth], `"item ${depth}"`]
    if (typeof step !== 'object') return change(value)
    const each = (list: string): string => `list_transform(${list}, lambda ${item}: ${below(item, depth + 1)})`
    return step.into === 'array' ? each(value) : `map(map_keys(${value}), ${each(`map_values(${value})`)})`
  }
  return below(whole, steps.findLastIndex(step => typeof step === 'string') + 1)
}

/** In SQL, the greatest result of `measure` for the values that a row of the table `t` has in a leaf; NULL without one. */
export function greatestIn({ steps: [name, ...steps] }: Column, measure: (value: string) => string): string {
  const below = (value: string, [step, ...rest]: Column['steps']): string => {
    if (step === undefined) return measure(value)
    if (typeof step === 'string') return below(`${value}[${literal(step)}]`, rest)
    const item = `"item ${rest.length}"`
    return `list_max(list_transform(${step.into === 'map' ? `map_values(${value})` : value}, lambda ${item}: ${below(item, rest)}))`
  }
  return below(`t.${identifier(name as string)}`, steps)
}

function nameOf({ names }: Column): string {
  return names.at(-1)!
}
