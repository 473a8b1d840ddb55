/** The two ways in which a query can say what becomes of the keys of its sources: it selects `key`, or `NULL AS key`. */
import type { DuckDBConnection } from '@duckdb/node-api'
import type { Findings, Query } from '../../../derive/calls.ts'
import { recordAlias } from '../../../fields/columns.ts'
import { folded } from '../../../sql-text.ts'
import { faithfulPrintOf } from '../print.ts'
import { aliasOf, column, flowOf, isNull, nodesOf, parsed, selectsOf, tablesIn } from '../tree.ts'
import type { Node } from '../tree.ts'

const isKey = ({ alias, column_names: path }: Node): boolean => /^(record\.)?key$/i.test(alias ?? path?.at(-1) ?? '')

export function hasNullKey(query: Node): boolean {
  return selectsOf(query).every(({ select_list: items = [] }) => items.some(item => isKey(item) && isNull(item)))
}

/** Returns the query in each form for which `compiled` has a result. */
export async function keyFormsOf(
  connection: DuckDBConnection,
  { sql, sources }: Query,
  compiled: (sql: string) => Promise<object | undefined>,
): Promise<NonNullable<Findings['keyForms']>> {
  const hasField = sources.some(({ fields }) => fields.some(({ name }) => folded(name) === 'value_key'))
  const [keyed, keyless] = [await parsed(connection, sql), await parsed(connection, sql)]
  const [nothing] = (await parsed(connection, `SELECT NULL AS "${hasField ? `${recordAlias}.` : ''}key"`)).select_list!
  for (const select of selectsOf(keyless)) select.select_list!.push(nothing!)
  addKey(keyed, hasField)
  const forms = []
  for (const [label, tree] of Object.entries({ 'Keep the keys': keyed, 'Leave the keys out': keyless })) {
    const text = await faithfulPrintOf(connection, tree)
    if (text !== null && (await compiled(text)) !== undefined) forms.push({ label, sql: text.replaceAll(/(?<=[ .])"key"(?=[, ])/g, 'key') })
  }
  return forms
}

/** Selects the key on the whole way from the sources to the result. If messages have a field `key`, it must be `record.key`. */
function addKey(query: Node, hasField: boolean): void {
  const [nodes, { flowing, ctes }, done] = [[...nodesOf(query)], flowOf(query), new Set<Node>()]
  const addTo = (select: Node): void => {
    const [items, tables] = [select.select_list ?? [], tablesIn(select.from_table ?? {})]
    const table = tables.find(one => flowing.has(one))
    if (table === undefined || items.some(isKey) || done.size === done.add(select).size) return
    const inner = table.subquery?.node ?? ctes.get(table)?.query_node
    for (const part of inner === undefined ? [] : selectsOf(inner)) addTo(part)
    const alias = folded(aliasOf(table))
    if (inner !== undefined && items.some(item => item.class === 'STAR' && folded(item.relation_name ?? alias) === alias)) return
    if (hasField) {
      for (const node of nodesOf(select, one => one !== table)) {
        if (folded(node.relation_name ?? '') === alias) node.relation_name = recordAlias
        if (node.column_names?.[1] !== undefined && folded(node.column_names[0]!) === alias) node.column_names[0] = recordAlias
      }
      table.alias = recordAlias
    }
    const key = hasField || tables.length > 1 ? column(aliasOf(table), 'key') : column('key')
    // A list of names renames columns by their place. Otherwise the key comes first, so that a union has it in one place.
    if (nodes.some(node => 'aliases' in node || (node.column_name_alias !== undefined && flowing.has(node)))) items.push(key)
    else items.unshift(key)
  }
  for (const select of selectsOf(query)) addTo(select)
}
