/** Finds the records and unions of a layout by the names that their fields have in a document. */
import { filledIn, innermostOf, isGroup, mergedIn, rootGroupOf, withoutNull } from '../layout/layout.ts'
import type { Group, InlineType, Layout, LayoutField } from '../layout/layout.ts'

/** The fields or branches that can have a value, including the filled ones. */
export function fieldsIn(group: Group, layout: Layout): LayoutField[] {
  return [...group[1].filter(([, type]) => type !== 'null'), ...filledIn(group, layout).map(([name, type]) => [name, type] as const)]
}

/** Returns the group at a path of field names, inside any lists and maps. Returns null for another type, and undefined for no field. */
export function groupAt(layout: Layout, path: readonly string[]): Group | null | undefined {
  const root = rootGroupOf(layout)
  let type: InlineType = mergedIn(root) === undefined ? root : withoutNull(root, layout)
  for (const name of path) {
    const field: LayoutField | undefined = isGroup(type) ? fieldsIn(type, layout).find(([other]) => other === name) : undefined
    if (field === undefined) return undefined
    type = innermostOf(field[1], layout)
  }
  return isGroup(type) ? type : null
}
