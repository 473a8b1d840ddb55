/** Only the result columns of a query set parts of the record. Finds a key or headers that it masks elsewhere, and thus without effect. */
import type { SourceShape } from '../../../derive/plan.ts'
import { recordAlias } from '../../../fields/columns.ts'
import { folded } from '../../../sql-text.ts'
import { aliasOf, argumentsOf, castTypeOf, flowOf, isNull, literalOf, namesIn, nodesOf } from '../tree.ts'
import type { Node } from '../tree.ts'

type Columns = readonly { readonly name: string }[]

/**
 * Returns the part that the query names after a star or an `unnest` which has it already, so that DuckDB renames the later column. `nameOf`
 * says which items count.
 */
export function shadowedIn(
  query: Node,
  columns: Columns,
  sources: readonly SourceShape[],
  nameOf: (item: Node) => string,
): string | undefined {
  const names = new Set(columns.map(({ name }) => folded(name)))
  const spreads = (item: Node): boolean => item.class === 'STAR' || /^un(nest|list)$/i.test(item.function_name ?? '')
  const later = [...nodesOf(query)].flatMap(({ select_list: items = [] }) => items.slice(items.findIndex(spreads) + 1 || Infinity))
  const isRenamed = (part: string): boolean => names.has(`${part}_1`) && !folded(JSON.stringify([query, sources])).includes(`"${part}_1"`)
  return ['key', 'headers'].find(part => isRenamed(part) && later.some(item => nameOf(item).replace(`${recordAlias}.`, '') === part))
}

/** For a query whose rows get the parts that it does not select. `query` is the tree as it was written. */
export function lostMaskIn(query: Node, columns: Columns, sources: readonly SourceShape[]): string | undefined {
  const [nodes, { flowing }] = [[...nodesOf(query)], flowOf(query)]
  const lists = nodes.flatMap(({ select_list: list = [], from_table: from }) => (flowing.has(from) ? [list] : []))
  const items = lists.flat()
  // A list of names, or the first branch of a union, renames columns by their place. So they may well reach the result.
  const namesOf = (node: Node): string[] | undefined => node.column_name_alias ?? (node['aliases'] as string[] | undefined)
  const placed = new Set(nodesOf(nodes.map(node => (node.type === 'SET_OPERATION_NODE' ? node.children!.slice(1) : namesOf(node) && node))))
  // A SELECT that splits the elements of an unnested list into several pieces means no mask by the name of one.
  const unnested = nodes.filter(node => /^unnest$/i.test((node.function ?? node).function_name ?? ''))
  const isPiece = (value: Node | undefined): boolean =>
    unnested.some(node => folded(namesOf(node)?.[0] ?? aliasOf(node)) === splitBy(value)) &&
    lists.some(list => list.includes(value!) && list.some(item => item !== value && splitBy(item) === splitBy(value)))
  const listed = nodes.flatMap(node => {
    const inner = ((node['query_node'] as Node | undefined) ?? node.subquery?.node)?.select_list ?? []
    const hasPlaces = inner.every(item => item.class !== 'STAR')
    return flowing.has(node) ? (namesOf(node) ?? []).filter((_, at) => !hasPlaces || !isPiece(inner[at])) : []
  })
  const isLost = (part: string): boolean => {
    if (columns.some(({ name }) => folded(name) === part)) return false
    const isPart = (name = ''): boolean => [part, `${recordAlias}.${part}`].includes(folded(name))
    const passes = (item: Node): boolean => isPart(ownNameOf(item)) && isPart(item.alias ?? item.column_names?.at(-1))
    const sets = (item: Node): boolean => isPart(item.alias) && !passes(item)
    if (items.some(star => star.relation_name === undefined && star.exclude_list?.some(isPart) === true)) return true
    const replaced = items.flatMap(({ replace_list: list = [] }) => list.filter(({ key }) => isPart(key)).map(({ value }) => value))
    const values = [...items.filter(sets), ...replaced]
    const renames = items.flatMap(({ rename_list: list = [] }) => list)
    const isGiven = [...renames.map(({ value }) => value), ...listed].some(isPart)
    const others = [...nodesOf(query, node => !values.includes(node))].filter(
      node => !values.includes(node) && !(items.includes(node) && passes(node)),
    )
    const isRead = namesIn(others).flat().some(isPart) || renames.some(({ key }) => isPart(key.column))
    // A branch of a union may pad a column that the query reads.
    const isPadded = isRead && nodes.some(({ type }) => type === 'SET_OPERATION_NODE')
    return (
      (values.some(isNull) && !isPadded) ||
      ((values.some(value => isNull(value) || !(placed.has(value) || isPiece(value))) || isGiven) && !isRead)
    )
  }
  return shadowedIn(query, columns, sources, ({ alias = '' }) => folded(alias)) ?? ['key', 'headers'].find(isLost)
}

/** The name of the column or member that an expression only takes, decodes or prints. */
function ownNameOf(node: Node): string | undefined {
  const last = (node['expr'] as Node | undefined) ?? (node.children ?? argumentsOf(node)).at(-1)
  if (folded(node.function_name ?? '') === 'decode') return namesIn([node])[0]?.at(-1) ?? ownNameOf(argumentsOf(node)[0] ?? {})
  if (node.class === 'CAST' && castTypeOf(node) === 'VARCHAR') return ownNameOf(node['child'] as Node)
  // The parser takes `->` for a lambda.
  const takesMember = /^(LAMBDA|(STRUCT|ARRAY|JSON)_EXTRACT\w*|->>)$/i.test(node.function_name ?? node.type ?? '')
  return takesMember ? literalOf(last)?.text : node.column_names?.at(-1)
}

/** The name of the column from which an expression splits a piece. */
function splitBy(node: Node = {}): string | undefined {
  if (node.type === 'ARRAY_EXTRACT') return splitBy(node.children![0])
  return /split|regexp_extract/i.test(node.function_name ?? '') ? argumentsOf(node)[0]?.column_names?.map(folded).at(-1) : undefined
}
