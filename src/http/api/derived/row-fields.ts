/** The fields of the messages that a query writes. They are read from the types of its columns, which the plans of all releases have. */
import { fieldName } from '../../../../storage/values/value-fields.ts'
import { passesBytes } from '../../../sql/derive/plan.ts'
import type { Plan } from '../../../sql/derive/plan.ts'
import { folded } from '../../../sql/sql-text.ts'

export interface RowField {
  /** The members of the objects in a list are directly below that list, as in type hints. */
  readonly path: readonly string[]
  /** DuckDB's name of the type, shortened to `STRUCT` or `MAP` for structs and maps. For a list, it is the type of its elements. */
  readonly type: string
  readonly isList: boolean
}

/** Returns the fields at all levels, or null if the query writes bytes or text, whose fields the plan does not list. */
export function rowFieldsOf({ columns, members }: Pick<Plan, 'columns' | 'members'>): RowField[] | null {
  const value = columns.find(({ name }) => folded(name) === 'value')
  if (value !== undefined) return /^STRUCT\(.*\)$/s.test(value.type) ? fieldsAt([], value.type).slice(1) : null
  return columns
    .filter(({ name }) => !['key', 'timestamp', 'headers'].includes(folded(name)))
    .flatMap(({ name, type }, at) => fieldsAt([members?.[at] ?? fieldName(name)], type))
}

/** Whether the messages of a query have the fields of the source's messages, as with a plain `SELECT *`. */
export function passesMessages(plan: Plan): boolean {
  return passesBytes(plan) && rowFieldsOf(plan) === null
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
