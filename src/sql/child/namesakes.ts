/** Finds the names `key` and `value` in a statement that are known not to mean the bytes of a record, such as the columns of `json_each`. */
import { folded } from '../sql-text.ts'
import { aliasOf, nodesOf, tablesIn } from './derive/tree.ts'
import type { Node } from './derive/tree.ts'

const nameOf = ({ alias, column_names: path }: Node): string => folded(alias ?? path?.at(-1) ?? '')

export function namesakesIn(statement: object): Set<object> {
  const nodes = [...nodesOf(statement)]
  const aliases = new Set(nodes.flatMap(({ from_table: from }) => (from ? tablesIn(from).map(aliasOf).map(folded) : [])))
  // The members of structs are no bytes, except those of headers.
  const hasHeaders = nodes.some(node => nameOf(node) === 'headers')
  const found = new Set(nodes.filter(({ column_names: path = [] }) => path.length > 1 && !hasHeaders && !aliases.has(folded(path.at(-2)!))))
  const isOpen = (node: Node): boolean => folded(node.function_name ?? '') !== 'decode' && !found.has(node)
  const mayBeBytes = (node: Node): boolean => isOpen(node) && /^(key|value|headers)$/i.test(node.column_names?.at(-1) ?? '')
  /** `known` are the visible names without bytes. Returns such columns of a query. */
  const visit = (node: Node, known: readonly string[], ctes: ReadonlyMap<string, string[]>): string[] => {
    const { cte_map: defined, from_table: from, ...others } = node
    if (known.includes(folded(node.column_names?.join('.') ?? '.'))) found.add(node)
    for (const { key, value } of defined?.map ?? []) ctes = new Map(ctes).set(folded(key), visit(value.query_node, known, ctes))
    const [tables, own]: [Node[], string[]] = [from ? tablesIn(from) : [], []]
    for (const table of tables) {
      const inner = visit(table.subquery?.node ?? table, [...known, ...own], ctes)
      const isOfJson = /^json_(each|tree)$/i.test(table.function?.function_name ?? '')
      const named = table.type === 'BASE_TABLE' ? ctes.get(folded(table.qualified_name!.path!.join('.'))) : table.column_name_alias
      const names = (named ?? (isOfJson ? ['key', 'value'] : inner)).map(folded).filter(name => name === 'key' || name === 'value')
      own.push(...names.flatMap(name => [name, `${folded(aliasOf(table))}.${name}`]))
    }
    const visible = [...known.filter(name => from === undefined || name.includes('.')), ...own]
    const conditions = nodesOf(from, one => one.type === 'JOIN').flatMap(one =>
      one.type === 'JOIN' && one['condition'] ? [one['condition']] : [],
    )
    for (const part of [...Object.values(others), ...conditions]) if (typeof part === 'object') visit(part as Node, visible, ctes)
    const isStarred = (item: Node, name: string): boolean =>
      own.includes(item.relation_name ? `${folded(item.relation_name)}.${name}` : name)
    return (node.select_list ?? node.children?.[0]?.select_list ?? []).flatMap(item =>
      item.class === 'STAR'
        ? ['key', 'value'].filter(name => isStarred(item, name))
        : nodesOf(item, isOpen).some(mayBeBytes)
          ? []
          : nameOf(item),
    )
  }
  visit(statement as Node, [], new Map())
  return found
}
