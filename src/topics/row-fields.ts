/** The fields of the messages that a query writes. They are read from the types of its columns, which the plans of all releases have. */
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { isTimeType } from '../../storage/values/sql-types.ts'
import type { FieldSqlType } from '../../storage/values/sql-types.ts'
import { fieldName } from '../../storage/values/value-fields.ts'

/** The parts of a derived topic's plan that describe its rows. */
export interface RowShape {
  /** The result columns of the query. */
  readonly columns: readonly { readonly name: string; readonly type: string }[]
  readonly members?: readonly string[]
  /** If the query passes whole messages on: the SQL types on which its sources agree. */
  readonly sqlTypes?: readonly FieldSqlType[]
}

export interface RowField {
  /** The members of the objects in a list are directly below that list, as in type hints. */
  readonly path: readonly string[]
  /** DuckDB's name of the type, shortened to `STRUCT` or `MAP` for structs and maps. For a list, it is the type of its elements. */
  readonly type: string
  readonly isList: boolean
}

/** Returns the fields at all levels, or null if the query writes bytes or text, whose fields the plan does not list. */
export function rowFieldsOf({ columns, members }: RowShape): RowField[] | null {
  const value = columns.find(({ name }) => name.toLowerCase() === 'value')
  if (value !== undefined) return /^STRUCT\(.*\)$/s.test(value.type) ? fieldsAt([], value.type).slice(1) : null
  return columns
    .filter(({ name }) => !['key', 'timestamp', 'headers'].includes(name.toLowerCase()))
    .flatMap(({ name, type }, at) => fieldsAt([members?.[at] ?? fieldName(name)], type))
}

const sqlTypes = new WeakMap<object, readonly FieldSqlType[]>()

/** Returns the SQL types that the query of a derived topic gives to the columns of its table. */
export function sqlTypesOf({ derivation }: Pick<TopicRecord, 'derivation'>): readonly FieldSqlType[] {
  if (derivation === undefined) return []
  if (!sqlTypes.has(derivation)) {
    const plan = JSON.parse(derivation.plan) as RowShape
    const ofColumns = rowFieldsOf(plan)?.flatMap(({ path, type }): FieldSqlType[] => {
      const sqlType = /^TIMESTAMP_[MN]?S$/.test(type) ? 'TIMESTAMP' : type
      if (isTimeType(sqlType)) return [[path, sqlType]]
      return type === 'VARCHAR' || type === 'TIMESTAMP WITH TIME ZONE' ? [[path, 'plain']] : []
    })
    sqlTypes.set(derivation, ofColumns ?? plan.sqlTypes ?? [])
  }
  return sqlTypes.get(derivation)!
}

function fieldsAt(path: readonly string[], whole: string): RowField[] {
  const element = whole.replace(/(\[\d*\])+$/, '')
  const type = /^(STRUCT|MAP)\(/.exec(element)?.[1] ?? element
  const below = type === 'STRUCT' ? membersOf(element).flatMap(([name, inner]) => fieldsAt([...path, name], inner)) : []
  return [{ path, type, isList: element !== whole }, ...below]
}

/** Splits a type such as `STRUCT("a" BIGINT, "b" DECIMAL(9,2))`. DuckDB's client quotes every name. */
function membersOf(struct: string): [name: string, type: string][] {
  const members: [string, string][] = []
  let [depth, name, start] = [0, '', 0]
  for (const { 0: token, index } of struct.matchAll(/(?:"[^"]*")+|'[^']*'|[(),]/g)) {
    if (depth === 1 && start === 0 && token.startsWith('"')) {
      name = token.slice(1, -1).replaceAll('""', '"')
      start = index + token.length + 1
    } else if (depth === 1 && start > 0 && (token === ',' || token === ')')) {
      members.push([name, struct.slice(start, index)])
      start = 0
    }
    depth += Number(token === '(') - Number(token === ')')
  }
  return members
}
