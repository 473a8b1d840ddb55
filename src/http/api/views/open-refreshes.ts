/** Scheduled refreshes of views have one process of their own, so they take no slot from the queries of users. */
import { SqlRunner } from '../../../sql/runner.ts'
import { Refreshes } from '../../../views/refreshes.ts'
import type { AdminParts } from '../broker/parts.ts'
import { viewHostOf } from '../broker/sql.ts'

export function openRefreshes(parts: AdminParts): Refreshes {
  const { broker, tables, background } = parts
  const config = { ...broker.config, 'sql.queries.max': Math.min(1, broker.config['sql.queries.max']) }
  const own = { ...parts, sql: new SqlRunner({ ...broker, config }, background) }
  return new Refreshes({ broker, reader: tables.reader }, signal => viewHostOf(own, signal), background)
}
