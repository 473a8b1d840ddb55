/** The typed columns of a topic's table as a tree, and the fields of messages that they belong to. */
import { topicFields } from '../../../storage/delta/schema.ts'
import type { DeltaField, DeltaType } from '../../../storage/parquet/foreign/json-text.ts'
import { templateColumn } from '../../../storage/parquet/format/typed-chunks.ts'
import { isRepeatedStep } from '../../../storage/values/repeats.ts'
import { columnName, fieldName, keyColumn, keyOwner } from '../../../storage/values/value-fields.ts'
import { folded, identifier, literal } from '../sql-text.ts'

/** The name of a field, or a step into the elements of a list or the values of a map. */
type PathStep = string | { readonly into: 'array' | 'map' }

/** A column, or a field of the structs in one. */
export interface Column {
  readonly field: DeltaField
  readonly name: string
  /** From the top-level column down. */
  readonly names: readonly string[]
  /** The path of the column's field in messages. Several columns share one path if the type of the field has changed. */
  readonly fields: readonly string[]
  /** Equal for the columns of one field, and for fields that SQL cannot tell apart, as `T` and `t`. */
  readonly key: string
  readonly steps: readonly PathStep[]
  /** The innermost type, with all lists and maps stripped. */
  readonly type: DeltaType
  readonly sqlType?: DeltaField['sqlType']
  readonly children: readonly Column[]
  /** All columns of the same struct, including this one. */
  readonly around: readonly Column[]
}

const ownNames: ReadonlySet<string> = new Set([...topicFields.map(({ name }) => name), templateColumn].map(folded))

/** Whether every topic has such a column, whatever its messages are. */
export function isOwnName(name: string): boolean {
  return ownNames.has(folded(name))
}

/** If a statement uses this alias for a topic, `record.timestamp` means the record's own timestamp, whatever fields the messages have. */
export const recordAlias = 'record'

export function isKeyStruct({ name, owner }: DeltaField): boolean {
  return name === keyColumn && owner === keyOwner
}

/** The columns for the fields of values. */
export function messageColumns(fields: readonly DeltaField[]): Column[] {
  const typed = fields.filter(field => !isOwnName(field.name) && !isKeyStruct(field))
  return fields.some(({ name }) => name === templateColumn) ? columnsIn(typed, []) : []
}

/** Returns the `key` of the columns for a path of fields. */
export function keyOfFields(fields: readonly string[]): string {
  return fields.map((name, depth) => columnName(name, depth === 0).toLowerCase()).join(' ')
}

/** Equal for all spellings of a path with dots, and a prefix of the result for a path below it. */
function keyOfPath(path: string): string {
  return `${keyOfFields(path.split('.'))} `
}

export type ColumnPlace = Pick<Column, 'fields' | 'steps'>

/** Whether one of the columns lacks the values of a `MissedField`. */
export function isMissedBy(columns: readonly ColumnPlace[], field: string): boolean {
  const names = field.split('.').filter(step => !isRepeatedStep(step))
  const path = keyOfPath(names.join('.').replaceAll('.*', ''))
  return columns.some(({ fields, steps }) => {
    const own = keyOfPath(fields.join('.'))
    return path.startsWith(own) || (steps.some(step => typeof step !== 'string') && own.startsWith(path))
  })
}

/** `root` is the path in messages of the object that has the fields. A column that `isApart` has no other with its `key`. */
export function columnsIn(fields: readonly DeltaField[], root: readonly string[], isApart?: (field: DeltaField) => boolean): Column[] {
  return columnsUnder(fields, { names: [], fields: root, steps: [] }, isApart)
}

function columnsUnder(
  fields: readonly DeltaField[],
  parent: Pick<Column, 'names' | 'fields' | 'steps'>,
  isApart?: (field: DeltaField) => boolean,
): Column[] {
  const around: Column[] = []
  for (const field of fields) {
    const steps = [...parent.steps, field.name]
    let { type } = field
    for (; type.kind === 'array' || type.kind === 'map'; type = type.kind === 'array' ? type.element : type.value)
      steps.push({ into: type.kind })
    const place = { names: [...parent.names, field.name], fields: [...parent.fields, fieldOf(field, parent.fields.length === 0)], steps }
    around.push({
      ...place,
      field,
      name: field.name,
      key: isApart?.(field) === true ? `\0${field.name}` : keyOfFields(place.fields),
      type,
      sqlType: field.sqlType,
      around,
      children: type.kind === 'struct' ? columnsUnder(type.fields, place) : [],
    })
  }
  return around
}

/**
 * Returns the name of the message field that a column belongs to. `price_double`, whose owner is `price:double`, belongs to `price`.
 * `ts_nanos` does not count as a column of `ts`: it holds only the remaining nanoseconds.
 */
export function fieldOf({ name, owner }: DeltaField, isTopLevel: boolean): string {
  if (owner === undefined) return isTopLevel ? fieldName(name) : name
  const [, field, shape] = /^(.+):(\w+)$/s.exec(owner) ?? []
  return shape === undefined || shape === 'nanos' || name.includes(`:${shape}`) ? owner : field!
}

export function withDescendants(column: Column): Column[] {
  return [column, ...column.children.flatMap(withDescendants)]
}

const byKeys = new WeakMap<readonly Column[], ReadonlyMap<string, readonly Column[]>>()

/** Returns the columns with the same `key`, including `column`. The lookup is cached, so `all` must not change between calls. */
export function twinsOf(column: Column, all: readonly Column[]): readonly Column[] {
  if (!byKeys.has(all))
    byKeys.set(
      all,
      Map.groupBy(all, ({ key }) => key),
    )
  return byKeys.get(all)!.get(column.key) ?? []
}

export function leavesOf(columns: readonly Column[]): Column[] {
  return columns.flatMap(withDescendants).filter(({ children }) => children.length === 0)
}

export function startsWith(path: readonly string[], start: readonly string[]): boolean {
  return start.every((name, at) => path[at] === name)
}

/** Matches the names and the scalars in JSON. */
const JSON_TOKEN = literal(String.raw`"(?:[^"\\]|\\.)*":?|[^,:\[\]{}"]+`)

/**
 * Returns a SQL expression for the number of values that a row has in the leaves of these columns. `row` is the alias of its table. It has no
 * lambda within another, since each level would double DuckDB's plan.
 */
export function valuesIn(columns: readonly Column[], row: string): string {
  const counts = columns.flatMap(column => {
    if (!withDescendants(column).some(({ steps }) => steps.some(step => typeof step !== 'string')))
      return leavesOf([column]).map(({ names }) => `(${row}.${valueAt(names)} IS NOT NULL)::BIGINT`)
    const values = valuesAt(`${row}.${identifier(column.names[0]!)}`, column.steps.slice(1))
    if (column.children.length === 0) return `coalesce(list_count(${values}), 0)`
    const tokens = `regexp_extract_all(to_json(${values})::VARCHAR, ${JSON_TOKEN})`
    return `coalesce(len(list_filter(${tokens}, lambda token: token <> 'null' AND NOT suffix(token, ':'))), 0)`
  })
  return counts.length === 1 ? counts[0]! : `list_sum([0, ${counts.join(', ')}])`
}

/** Returns SQL for the number of structs in a row that could have a value of the column: 1 for a top-level column. */
export function placesIn({ steps }: Column, row: string): string {
  if (steps.length === 1) return '1'
  const structs = valuesAt(`${row}.${identifier(steps[0] as string)}`, steps.slice(1, -1))
  return steps.every(step => typeof step === 'string') ? `(${structs} IS NOT NULL)::BIGINT` : `coalesce(list_count(${structs}), 0)`
}

/** Returns SQL for the value at the end of some steps, or for one list of all values there if the steps lead into lists or maps. */
function valuesAt(column: string, steps: readonly PathStep[]): string {
  let [values, isList, member] = [column, false, '']
  const taken = (change: (value: string) => string): string =>
    isList ? `list_transform(${values}, lambda item: ${change(`item${member}`)})` : change(values + member)
  for (const step of steps) {
    if (typeof step === 'string') member += `[${literal(step)}]`
    else {
      const items = taken(value => (step.into === 'map' ? `map_values(${value})` : value))
      ;[values, isList, member] = [isList ? `flatten(${items})` : items, true, '']
    }
  }
  return member === '' ? values : taken(value => value)
}

export function valueAt([column, ...fields]: readonly string[]): string {
  return identifier(column!) + fields.map(name => `[${literal(name)}]`).join('')
}

/** Formats a path for messages to users. */
export function pathText(names: readonly string[]): string {
  return names.map(identifier).join('.')
}
