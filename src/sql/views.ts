/** The names of tables in SQL, and the view that each name stands for. */
import { templateColumn } from '../../storage/parquet/format/typed-chunks.ts'
import { isAttached } from '../../storage/journal/locations.ts'
import { current } from './current.ts'
import type { View } from './view.ts'

export const records: View = {
  // The columns of an attached table are those of its writer.
  takesSince: topic => !isAttached(topic),
  hasRecords: ({ topic }) => !isAttached(topic),
  columns: ({ topic, fields }) => fields.filter(({ name }) => isAttached(topic) || name !== templateColumn),
}

/** The views by SQL schema, which is the first part of a table name. */
const schemas: ReadonlyMap<string, View> = new Map([
  ['topics', records],
  ['current', current],
])

/** Returns NAME for `views.NAME`, which may be a view that a user has defined, and null for any other name. */
export function definedViewIn(path: readonly string[]): string | null {
  return path.length === 2 && path[0]!.toLowerCase() === 'views' ? path[1]!.toLowerCase() : null
}

/** A name without one of the schemas is that of a topic, even if it has dots. */
export function viewOf(path: readonly string[], more?: ReadonlyMap<string, View>): { readonly view: View; readonly topic: string } {
  const view = path.length > 1 ? (more?.get(path[0]!) ?? schemas.get(path[0]!.toLowerCase())) : undefined
  return view === undefined ? { view: records, topic: path.join('.') } : { view, topic: path.slice(1).join('.') }
}
