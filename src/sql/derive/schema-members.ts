/** The BINARY column of a recursive or empty part lists no members, so a star keeps those that the query's schemas have for it. */
import { fieldsIn } from '../../../storage/values/documents/groups.ts'
import { isGroup, rootGroupOf, withoutNull } from '../../../storage/values/layout/layout.ts'
import type { Layout, LayoutType } from '../../../storage/values/layout/layout.ts'
import { rootsOf } from './decoded-fields.ts'

/** The members of a value by their names, or by null for the values of a map. Values of the same types share them, so recursion makes a cycle. */
export type SchemaMembers = Map<string | null, SchemaMembers>

/** A type in one of the schemas, with the name of the member that has it. */
type Typed = { readonly name: string | null; readonly type: LayoutType; readonly schema: number }

/** Returns the members that the top-level fields with these names have in any of the schemas. */
export function schemaMembersOf(names: ReadonlySet<string | null>, schemas: readonly Layout[]): SchemaMembers {
  const membersOf = ({ type: reference, schema }: Typed): Typed[] => {
    const type = withoutNull(reference, schemas[schema]!)
    if (type === 'timestamp') return [{ name: 'time', type: 'null', schema }]
    if (isGroup(type)) return fieldsIn(type, schemas[schema]!).map(([name, inner]) => ({ name, type: inner, schema }))
    if (typeof type === 'string') return []
    if (type[0] === 'map') return [{ name: null, type: type[2], schema }]
    return type[0] === 'array' ? membersOf({ name: null, type: type[1], schema }) : []
  }
  const roots = schemas.flatMap((layout, schema) => rootsOf(layout).map((root): Typed => ({ name: null, type: rootGroupOf(root), schema })))
  const [top, shared]: [SchemaMembers, Map<string, SchemaMembers>] = [new Map(), new Map()]
  const waiting = new Map([[top, roots.flatMap(root => membersOf(root).filter(({ name }) => names.has(name)))]])
  for (const [members, all] of waiting)
    for (const [name, types] of Map.groupBy(all, one => one.name)) {
      const distinct = new Map(types.map(one => [`${one.schema} ${JSON.stringify(one.type)}`, one]))
      const key = [...distinct.keys()].join(';')
      if (!shared.has(key)) waiting.set(shared.set(key, new Map()).get(key)!, [...distinct.values()].flatMap(membersOf))
      members.set(name, shared.get(key)!)
    }
  return top
}
