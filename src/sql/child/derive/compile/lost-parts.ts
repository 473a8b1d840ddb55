/** Only the result columns of a query set parts of the record. Finds a key or headers that it masks elsewhere, and thus without effect. */
import type { SourceShape } from '../../../derive/plan.ts'
import { recordAlias } from '../../../fields/columns.ts'
import { folded } from '../../../sql-text.ts'
import { aliasOf, argumentsOf, castTypeOf, isNull, leadingItemsOf, literalOf, namesIn, nodesOf, topicReaderOf } from '../tree.ts'
import type { Node } from '../tree.ts'

type Columns = readonly { readonly name: string }[]

/** Returns the part that the query sets after a star which has it already, so that DuckDB renames the later column. */
export function shadowedMaskIn(query: Node, columns: Columns, sources: readonly SourceShape[]): string | undefined {
  const names = new Set(columns.map(({ name }) => folded(name)))
  const lists = [...nodesOf(query)].map(({ select_list: items = [] }) =>
    items.slice(items.findIndex(item => item.class === 'STAR') + 1 || Infinity),
  )
  const isRenamed = (part: string): boolean => names.has(`${part}_1`) && !folded(JSON.stringify([query, sources])).includes(`"${part}_1"`)
  return ['key', 'headers'].find(
    part => isRenamed(part) && lists.flat().some(({ alias = '' }) => folded(alias).replace(`${recordAlias}.`, '') === part),
  )
}

/** For a query whose rows get the parts that it does not select. `query` is the tree as it was written. */
export function lostMaskIn(query: Node, columns: Columns, sources: readonly SourceShape[]): string | undefined {
  const [nodes, readsTopic] = [[...nodesOf(query)], topicReaderOf(query)]
  const lists = nodes.flatMap(({ select_list: items, from_table: from }) => (items !== undefined && readsTopic(from) ? [items] : []))
  const items = lists.flat()
  // A list of names, or the first branch of a union, renames columns by their place. So they may well reach the result.
  const namesOf = (node: Node): string[] | undefined => node.column_name_alias ?? (node['aliases'] as string[] | undefined)
  const placed = new Set(nodesOf(nodes.map(node => (node.type === 'SET_OPERATION_NODE' ? node.children!.slice(1) : namesOf(node) && node))))
  // A helper column is one of several pieces into which its SELECT splits an element of an unnested list. Any other may be a mask.
  const unnested = nodes.filter(node => /^unnest$/i.test((node.function ?? node).function_name ?? ''))
  const isHelper = (value: Node | undefined): boolean =>
    unnested.some(node => folded(namesOf(node)?.[0] ?? aliasOf(node)) === splitBy(value)) &&
    lists.some(list => list.includes(value!) && list.some(item => item !== value && splitBy(item) === splitBy(value)))
  const isLost = (part: string): boolean => {
    if (columns.some(({ name }) => folded(name) === part)) return false
    const isPart = (name = ''): boolean => [part, `${recordAlias}.${part}`].includes(folded(name))
    const passes = (item: Node): boolean => isPart(ownNameOf(item)) && isPart(item.alias ?? item.column_names?.at(-1))
    const sets = (item: Node): boolean => isPart(item.alias) && !passes(item)
    if (items.some(star => star.relation_name === undefined && star.exclude_list?.some(isPart) === true)) return true
    const replaced = items.flatMap(({ replace_list: list = [] }) => list.filter(({ key }) => isPart(key)).map(({ value }) => value))
    const values = [...items.filter(sets), ...replaced]
    const renames = items.flatMap(({ rename_list: list = [] }) => list)
    const renamed = nodes.filter(node => namesOf(node)?.some(isPart) && readsTopic(node))
    const isGiven = renames.some(({ value }) => isPart(value)) || renamed.length > 0
    const others = [...nodesOf(query, node => !values.includes(node))].filter(
      node => !values.includes(node) && !(items.includes(node) && passes(node)),
    )
    const isRead = namesIn(others).flat().some(isPart) || renames.some(({ key }) => isPart(key.column))
    // A branch of a union may pad a column that the query reads.
    const isPadded = isRead && nodes.some(({ type }) => type === 'SET_OPERATION_NODE')
    const given = renamed.map(
      node => leadingItemsOf((node['query_node'] as Node | undefined) ?? node.subquery?.node ?? {})[namesOf(node)!.findIndex(isPart)],
    )
    const setting = [...given, ...values.filter(value => isNull(value) || !placed.has(value))]
    const isMask = renames.some(({ value }) => isPart(value)) || !setting.every(isHelper)
    return isMask && ((values.some(isNull) && !isPadded) || ((values.length > 0 || isGiven) && !isRead))
  }
  return shadowedMaskIn(query, columns, sources) ?? ['key', 'headers'].find(isLost)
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
