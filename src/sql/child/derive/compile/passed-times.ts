/**
 * Keeps the nanoseconds of timestamps in the query of a derived topic; DuckDB's timestamps have only microseconds. This concerns timestamps
 * that an outermost SELECT over a source passes on unchanged, but whose text is not copied from the message. Such select items are
 * redirected to the hidden column `exactName`, which has the timestamps as texts with nanoseconds (`nanoseconds.ts`).
 */
import { exactName } from '../../../derive/plan.ts'
import { folded } from '../../../sql-text.ts'
import type { SourceUse } from './source-use.ts'
import type { Node } from '../tree.ts'

/**
 * Redirects a select item that is a bare column name. `names` are all names in the SELECT: an item whose alias is used there is left alone.
 */
export function passItem(item: Node, alias: string, use: SourceUse, names: readonly string[][]): void {
  const [path = [], given] = [item.column_names, folded(item.alias ?? '')]
  const isUsed = !use.has(given) && names.some(([first]) => folded(first!) === given)
  if (item.class !== 'COLUMN_REF' || given === 'timestamp' || isUsed) return
  const passed = use.passOn(path.length > 1 && folded(path[0]!) === folded(alias) ? path.slice(1) : path)
  if (passed !== undefined) item.column_names = [alias, exactName, ...passed.names]
}
