/**
 * A record that a condition rejects does not fail for a value of another type which that condition does not read. Events of several kinds
 * often have one field with different types, and a query picks its kind in the WHERE.
 */
import type { DuckDBConnection } from '@duckdb/node-api'
import { rowName, sourceName, textsName } from '../../derive/plan.ts'
import type { FieldPath, SourceShape } from '../../derive/plan.ts'
import { startsWith } from '../../fields/columns.ts'
import type { Column } from '../../fields/columns.ts'
import { folded } from '../../sql-text.ts'
import { textAt } from './compile/text-syntax.ts'
import { aliasOf, cast, column, conjunctsOf, integer, namesIn, nodesOf, operator, selectOf, tablesIn } from './tree.ts'
import type { Node } from './tree.ts'

/** Returns a SELECT of the rejected records for each condition on a source that a rewritten query reads once. It may fail to bind. */
export function filtersOf(
  query: Node,
  source: number,
  { texts = [] }: SourceShape,
): { readonly select: Node; readonly paths: string[][] }[] {
  const isSource = (table: Node): boolean => table.type === 'BASE_TABLE' && table.qualified_name?.path?.[0] === sourceName(source)
  const [select, other] = nodesOf(query).filter(({ from_table: from }) => from !== undefined && tablesIn(from).some(isSource))
  if (select === undefined || other !== undefined) return []
  const tables = tablesIn(select.from_table!)
  const [table, joined] = [tables.find(isSource)!, tables.filter(one => !isSource(one)).map(one => folded(aliasOf(one)))]
  // A value that is no list counts as empty, which is no reason to reject its record.
  const counts = texts.flatMap((text, index) => (text?.form === 'count' ? JSON.stringify(textAt(index)) : []))
  return conjunctsOf(select['where_clause'] as Node | undefined).flatMap(condition => {
    const names = namesIn([...nodesOf(condition)]).map(path => path.map(folded))
    if (names.some(([first]) => joined.includes(first!)) || counts.some(count => JSON.stringify(condition).includes(count))) return []
    const isRejected = {
      class: 'CASE',
      type: 'CASE_EXPR',
      case_checks: [{ when_expr: condition, then_expr: integer(0) }],
      else_expr: integer(1),
    }
    const rejects = operator('OPERATOR_TRY', cast(isRejected, 'BOOLEAN'))
    const paths = names.flatMap(path => (path.length > 1 && path[0] === folded(aliasOf(table)) ? [path, path.slice(1)] : [path]))
    return { select: { ...selectOf([column(rowName)], table), where_clause: rejects }, paths }
  })
}

/** Returns those of some rows of a file that no condition rejects which reads none of `columns` and `texts`. */
export type RowFilter = (rows: readonly number[], columns: readonly Column[], texts: readonly FieldPath[]) => Promise<readonly number[]>

/** Returns the filter for one file. `over` makes a statement read that file. */
export function rowFilterOf(connection: DuckDBConnection, shape: SourceShape, over: (statement: string) => string): RowFilter {
  const rejected = new Map<string, ReadonlySet<unknown>>()
  return async (rows, columns, texts) => {
    const doubted = columns.map(({ names }) => names.map(folded))
    for (const { rejects, paths } of shape.filters ?? []) {
      if (texts.some(text => rejects.includes(`${textsName}, '${shape.texts!.findIndex(one => one === text)}'`))) continue
      if (paths.some(path => doubted.some(other => startsWith(path, other) || startsWith(other, path)))) continue
      if (!rejected.has(rejects)) rejected.set(rejects, new Set((await connection.runAndReadAll(over(rejects))).getColumns()[0]))
      rows = rows.filter(row => !rejected.get(rejects)!.has(row))
    }
    return rows
  }
}
