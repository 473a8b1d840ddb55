/** Finds the *groups* of a layout: the records and unions, which become objects in JSON and structs in a table. */
import { resolved } from '../layout/layout.ts'
import type { InlineType, Layout, LayoutField, LayoutType, RecordType } from '../layout/layout.ts'

export type Group = Extract<InlineType, readonly ['record' | 'union', unknown]>

export function isGroup(type: InlineType): type is Group {
  return type[0] === 'record' || type[0] === 'union'
}

/** For a union of null and one other type, returns the index of the null branch; otherwise -1. */
export function nullBranchOf(type: InlineType): number {
  return isGroup(type) && type[0] === 'union' && type[1].length === 2 ? type[1].findIndex(branch => branch[1] === 'null') : -1
}

export function withoutNull(reference: LayoutType, layout: Layout): InlineType {
  const type = resolved(reference, layout)
  const branch = nullBranchOf(type)
  return branch < 0 ? type : resolved((type as Group)[1][1 - branch]![1], layout)
}

/** The type inside all lists and maps. */
export function innermostOf(reference: LayoutType, layout: Layout): InlineType {
  const type = withoutNull(reference, layout)
  if (typeof type === 'string') return type
  return type[0] === 'array' ? innermostOf(type[1], layout) : type[0] === 'map' ? innermostOf(type[2], layout) : type
}

/** The group whose fields are the top-level ones. A value that is not a record is the only field, `value`. */
export function rootGroupOf(layout: Layout): Group {
  const type = resolved(layout.root, layout)
  const isRecord = (inner: InlineType): boolean => inner[0] === 'record'
  const hasFields = isRecord(type) || (isGroup(type) && type[1].some(branch => isRecord(resolved(branch[1], layout))))
  return hasFields ? (type as Group) : ['record', [['value', layout.root]]]
}

/** The fields of a newer schema that the values of a record lack, with their defaults. */
export function filledIn(group: Group, { filled, types }: Layout): NonNullable<Layout['filled']>[number] {
  return filled?.[types.indexOf(group as RecordType)] ?? []
}

/** The fields or branches that can have a value, including the filled ones. */
export function fieldsIn(group: Group, layout: Layout): LayoutField[] {
  return [...group[1].filter(([, type]) => type !== 'null'), ...filledIn(group, layout).map(([name, type]) => [name, type] as const)]
}

/** Returns the group at a path of field names, inside any lists and maps. Returns null for another type, and undefined for no field. */
export function groupAt(layout: Layout, path: readonly string[]): Group | null | undefined {
  let type: InlineType = rootGroupOf(layout)
  for (const name of path) {
    const field: LayoutField | undefined = isGroup(type) ? fieldsIn(type, layout).find(([other]) => other === name) : undefined
    if (field === undefined) return undefined
    type = innermostOf(field[1], layout)
  }
  return isGroup(type) ? type : null
}
