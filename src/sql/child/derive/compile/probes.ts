/**
 * Builds *probes*: statements that use TRY to find the source records for which the query of a derived topic raises an error. Probes exist
 * only for a SELECT straight from a source, which most queries are. Other queries are run on ever smaller ranges of records to find the
 * failing ones, which takes a hundred times as long.
 */
import { hiddenPrefix, rowName } from '../../../derive/plan.ts'
import { call, column, conjunctsOf, integer, itemsOf, operator, selectOf } from '../tree.ts'
import type { Node } from '../tree.ts'

/**
 * Returns the probe for one SELECT, or null if it is not suitable. `rewrite.ts` must already have rewritten it so that each row identifies
 * its record. A probe may fail to bind in DuckDB, for example if an expression has a subquery.
 */
export async function probeOf(query: Node, isInUnion: boolean, sqlOf: (select: Node) => Promise<string>): Promise<string | null> {
  const { from_table: from } = query
  if (from?.qualified_name?.path?.[0]?.startsWith(hiddenPrefix) !== true) return null
  const conditions = conjunctsOf(query['where_clause'] as Node | undefined)
  const values = itemsOf(query).map(item => ({ ...item, alias: '' }))
  // One value for each WHERE condition and one for the whole select list: NULL after an error, otherwise a struct.
  const tried = [...conditions.map(condition => [condition]), values].map((all, at): Node => ({
    ...operator('OPERATOR_TRY', call('row', ...all, integer(0))),
    alias: `${hiddenPrefix}${at}`,
  }))
  // DuckDB tries conditions in any order. So a record that one of them rejects has not failed, whatever the others make of it.
  const rejections = conditions.map((_, at) => `(${hiddenPrefix}${at} IS NOT NULL AND ${hiddenPrefix}${at}[1] IS NOT TRUE)`)
  const isRejected = `(${['false', ...rejections].join(' OR ')})`
  const raises = `(${tried.map(({ alias }) => `${alias} IS NULL`).join(' OR ')})`
  // In a union, a rejected record is not reported, because another part may yield a row for it.
  const fails = isInUnion ? `${raises} AND NOT ${isRejected}` : raises
  const select = selectOf([column(rowName), ...tried], from)
  return `SELECT ${rowName}, ${isRejected} FROM (${await sqlOf(select)}) WHERE ${fails}`
}
