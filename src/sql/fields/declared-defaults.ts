/** Warns of Protobuf fields with a declared default. A consumer reads that where a message lacks the field, and its column has NULL. */
import type { Layouts } from '../../../storage/flush/topic-schemas.ts'
import { parsedSchemaKey, partsOf } from '../../../storage/values/auto/marks.ts'
import { groupAt } from '../../../storage/values/documents/groups.ts'
import type { Layout, RecordType } from '../../../storage/values/layout/layout.ts'
import type { NamedValue } from '../calls.ts'
import { folded, identifier, literal } from '../sql-text.ts'
import { leavesOf, pathText } from './columns.ts'
import type { Column } from './columns.ts'
import { listText } from './topic-view.ts'

/** Returns the Protobuf messages that the marks of some rows name, each as the root of its layout. */
export async function messagesIn(marks: Iterable<string>, layouts: Layouts): Promise<Layout[]> {
  const keys = Array.from(marks).flatMap(mark => parsedSchemaKey(partsOf(mark)[0]) ?? [])
  const found = keys.map(async ({ part, ref, message: root }) => {
    const schema = part === 'value' && root !== undefined ? (await layouts.byRef(ref)).schema : 'json'
    return typeof schema === 'string' ? [] : { ...schema, root: root! }
  })
  return (await Promise.all(found)).flat()
}

/** `named`: the columns that the statement names, with all that are inside them. `messages` are the types of the topic's values. */
export function defaultWarnings(
  topic: string,
  named: readonly Column[],
  values: readonly NamedValue[],
  messages: readonly Layout[],
): string[] {
  const declaring = messages.filter(({ format, defaults }) => format === 'protobuf' && defaults !== undefined)
  const byName = Map.groupBy(declaring.length === 0 ? [] : new Set(leavesOf(named)), ({ names }) => folded(names.at(-1)!))
  const [handled, cures] = [new Set<Column>(), new Map<Column, string>()]
  for (const { path, handlesNull, distinctFrom, mayBeMember } of values) {
    for (const column of meantBy(path, mayBeMember, byName.get(folded(path.at(-1)!)) ?? [])) {
      const fallback = declaring.map(layout => defaultOf(column, layout)).findLast(text => text !== undefined)
      const written = path.map(name => (name === '' ? '(…)' : /^[a-z_]\w*$/i.test(name) ? name : identifier(name))).join('.')
      if (handlesNull && !isSame(fallback, distinctFrom)) handled.add(column)
      else if (fallback !== undefined) cures.set(column, `coalesce(${written}, ${fallback})`)
    }
  }
  const found = [...cures].filter(([column]) => !handled.has(column))
  if (found.length === 0) return []
  const names = listText([...new Set(found.map(([{ names: path }]) => pathText(path)))])
  return [
    `${names} of ${topic} can be NULL where a consumer reads the default that the Protobuf schema declares. Write ${listText([...new Set(found.map(([, cure]) => cure))])}.`,
  ]
}

/** A path may begin with the alias of a table, a list element or a subquery, so it means the columns that have the most of its last names. */
function meantBy(path: readonly string[], mayBeMember: boolean, columns: readonly Column[]): Column[] {
  const scoreOf = ({ names }: Column): number => {
    let same = 0
    while (same < Math.min(path.length, names.length) && folded(path.at(-1 - same)!) === folded(names.at(-1 - same)!)) same++
    return same === names.length || (mayBeMember && same === path.length) ? same + 0.5 : same < path.length ? same : 0
  }
  const best = Math.max(1, ...columns.map(scoreOf))
  return columns.filter(column => scoreOf(column) === best)
}

/** Whether a default in SQL is the constant with this text. */
function isSame(fallback: string | undefined, constant: string | undefined): boolean {
  return constant !== undefined && ([constant, literal(constant)].includes(fallback!) || parseFloat(constant) === Number(fallback))
}

/** Returns the default of a column's field in SQL. */
function defaultOf({ fields, type }: Column, layout: Layout): string | undefined {
  const json = layout.defaults![`${layout.types.indexOf(groupAt(layout, fields.slice(0, -1)) as RecordType)} ${fields.at(-1)}`]
  if (json?.startsWith('"') !== true) return json
  const [text, name] = [literal(JSON.parse(json) as string), type.kind === 'primitive' ? type.name : '']
  return name === 'binary' ? `from_base64(${text})` : name === 'string' ? text : `${text}::DOUBLE`
}
