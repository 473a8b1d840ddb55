/** The typed columns of a topic's table as a tree, the fields of messages that they belong to, and those that a statement names. */
import { topicFields } from '../../../storage/delta/schema.ts'
import type { DeltaField, DeltaType } from '../../../storage/parquet/foreign/json-text.ts'
import { templateColumn } from '../../../storage/parquet/format/typed-chunks.ts'
import { isRepeatedStep } from '../../../storage/values/repeats.ts'
import { columnName, fieldName, keyColumn, keyOwner } from '../../../storage/values/value-fields.ts'
import { folded, identifier, literal } from '../sql-text.ts'
import type { TableUse } from './table-use.ts'

/** The name of a field, or a step into the elements of a list or the values of a map. */
type PathStep = string | { readonly into: 'array' | 'map' }

/** A column, or a field of the structs in one. */
export interface Column {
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

export interface NamedColumn {
  readonly column: Column
  /** The column's last name as the statement spells it; null if the column is only selected by a `*`. */
  readonly spelled: string | null
}

const ownNames: ReadonlySet<string> = new Set([...topicFields.map(({ name }) => name), templateColumn].map(folded))

/** Whether every topic has such a column, whatever its messages are. */
export function isOwnName(name: string): boolean {
  return ownNames.has(folded(name))
}

/** If a statement uses this alias for a topic, `record.timestamp` means the record's own timestamp, whatever fields the messages have. */
export const recordAlias = 'record'

/**
 * Returns the names of a record's own columns (such as `timestamp`) that a statement uses but may have meant as fields of the messages. A
 * name is not in doubt if the statement also uses an unambiguous spelling (`record.NAME` or `value_NAME`), or passes it to `decode`.
 */
export function doubtfulNames(paths: readonly (readonly string[])[], decoded: readonly string[]): string[] {
  const names = new Set(paths.map(([name]) => folded(name!)))
  const sure = new Set([...decoded, ...paths.flatMap(([table, name]) => (folded(table!) === recordAlias && name) || [])].map(folded))
  return [...names].filter(name => isOwnName(name) && !sure.has(name) && !names.has(`value_${name}`))
}

export function isKeyStruct({ name, owner }: DeltaField): boolean {
  return name === keyColumn && owner === keyOwner
}

/** The columns for the fields of values. */
export function messageColumns(fields: readonly DeltaField[]): Column[] {
  const typed = fields.filter(field => !isOwnName(field.name) && !isKeyStruct(field))
  return fields.some(({ name }) => name === templateColumn) ? columnsIn(typed, { names: [], fields: [], steps: [] }) : []
}

/** Returns the `key` of the columns for a path of fields. */
export function keyOfFields(fields: readonly string[]): string {
  return fields.map((name, depth) => columnName(name, depth === 0).toLowerCase()).join(' ')
}

/** Equal for all spellings of a path with dots, and a prefix of the result for a path below it. */
export function keyOfPath(path: string): string {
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

function columnsIn(fields: readonly DeltaField[], parent: Pick<Column, 'names' | 'fields' | 'steps'>): Column[] {
  const around: Column[] = []
  for (const field of fields) {
    const steps = [...parent.steps, field.name]
    let { type } = field
    for (; type.kind === 'array' || type.kind === 'map'; type = type.kind === 'array' ? type.element : type.value)
      steps.push({ into: type.kind })
    const place = { names: [...parent.names, field.name], fields: [...parent.fields, fieldOf(field, parent.names.length === 0)], steps }
    around.push({
      ...place,
      key: keyOfFields(place.fields),
      type,
      sqlType: field.sqlType,
      around,
      children: type.kind === 'struct' ? columnsIn(type.fields, place) : [],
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

/**
 * Returns the columns that a statement names. `roots` are the columns of a view, which all belong to one struct. Naming a struct stands for
 * all its fields, unless the statement takes only some.
 */
export function namedColumns(roots: readonly Column[], uses: readonly TableUse[]): NamedColumn[] {
  const named = new Map<Column, string | null>()
  const byName = new Map(roots.flatMap(withDescendants).map(column => [folded(column.names.join('\0')), column]))
  const childOf = (parent: Column | undefined, name: string): Column | undefined =>
    byName.get(folded([...(parent?.names ?? roots[0]?.names.slice(0, -1) ?? []), name].join('\0')))
  const rowNames = uses.flatMap(use => use.rowNames).filter(name => !isOwnName(name) && childOf(undefined, name) === undefined)
  for (const except of [...uses.flatMap(({ stars }) => stars), ...rowNames.map((): string[] => [])])
    for (const column of roots) if (!except.includes(folded(column.names.at(-1)!))) named.set(column, null)
  for (const path of uses.flatMap(({ paths }) => paths)) {
    let found: NamedColumn | undefined
    for (const spelled of path) {
      const isStruct = found === undefined || typeof found.column.steps.at(-1) === 'string'
      const column = isStruct ? childOf(found?.column, spelled) : undefined
      if (column === undefined) break
      found = { column, spelled }
    }
    // If the statement has both `t` and `T`, keep the spelling that may stand for another field.
    if (found !== undefined && (named.get(found.column) ?? found.column.fields.at(-1)) === found.column.fields.at(-1))
      named.set(found.column, found.spelled)
  }
  return Array.from(named, ([column, spelled]) => ({ column, spelled }))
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
