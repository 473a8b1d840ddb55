/** The BINARY column of a recursive or empty part lists no members, so a star keeps those that the query's schemas have for it. */
import { fieldsIn } from '../../../../../storage/values/documents/groups.ts'
import { isGroup, rootGroupOf, withoutNull } from '../../../../../storage/values/layout/layout.ts'
import type { Layout, LayoutType } from '../../../../../storage/values/layout/layout.ts'
import { rootsOf } from '../../../derive/decoded-fields.ts'
import type { Field } from './member-finder.ts'

/** A type in one of the schemas. The name is that of the member which has it, or null for the values of a map. */
type Typed = { readonly name: string | null; readonly type: LayoutType; readonly schema: number }

/** Adds members to the leaves of `kept`, which is the field at `path`. Fields of the same types share them, so recursion makes a cycle. */
export function addSchemaMembers(kept: Field, path: readonly string[], schemas: readonly Layout[]): void {
  const membersOf = ({ type: reference, schema }: Typed): Typed[] => {
    const type = withoutNull(reference, schemas[schema]!)
    if (type === 'timestamp') return [{ name: 'time', type: 'null', schema }]
    if (isGroup(type)) return fieldsIn(type, schemas[schema]!).map(([name, inner]) => ({ name, type: inner, schema }))
    if (typeof type === 'string') return []
    if (type[0] === 'map') return [{ name: null, type: type[2], schema }]
    return type[0] === 'array' ? membersOf({ name: null, type: type[1], schema }) : []
  }
  let outer = schemas.flatMap((layout, schema) => rootsOf(layout).map((root): Typed => ({ name: null, type: rootGroupOf(root), schema })))
  for (const step of path) outer = outer.flatMap(membersOf).filter(({ name }) => (name ?? step) === step)
  const [waiting, shared] = [new Map([[kept, outer]]), new Map<string, Field['members']>()]
  for (const [field, types] of waiting) {
    const [byName, key] = [Map.groupBy(types.flatMap(membersOf), ({ name }) => name), JSON.stringify(types)]
    if (field.members.size === 0 && !shared.has(key)) {
      for (const name of byName.keys()) field.member(name)
      shared.set(key, field.members)
    } else if (field.members.size === 0) field.members = shared.get(key)!
    for (const [name, member] of field.members) waiting.set(member, byName.get(name) ?? [])
  }
}
