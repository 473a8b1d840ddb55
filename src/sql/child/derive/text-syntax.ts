/** Finds the JSON functions and the `unnest` calls in a query, and builds the syntax with which they read the producer's text (ADR 145). */
import { elementSeparator, hiddenPrefix, textsName } from '../../derive/plan.ts'
import { folded } from '../../sql-text.ts'
import { aliasOf, argumentsOf, call, castTypeOf, column, integer, nodesOf, selectOf, text } from './tree.ts'
import type { Node } from './tree.ts'

/** Functions whose first argument is a JSON document. */
const READS_JSON = /^(->>?|from_json\w*|json_(extract\w*|transform\w*|value|exists|contains|keys|type|structure|array_length|each|tree))$/

/** A node whose value a JSON function reads, and the name of the column behind it. */
export interface JsonOperand {
  readonly node: Node
  readonly names: readonly string[]
  /** Set if the node is a call of `len`. Counting typed objects would fail a record for the type of any member. */
  readonly isCounted: boolean
}

/** Leaves out subqueries and the parameters of lambdas, where a name may mean something other than a column of the FROM. */
export function jsonOperandsIn(part: object): JsonOperand[] {
  const nodes = [...nodesOf(part, ({ type }) => type !== 'SUBQUERY')]
  const parameters = nodes.flatMap(node => (isLambda(node) ? [...nodesOf(node['lhs'] as Node)] : []))
  const shadowed = new Set(parameters.flatMap(({ column_names: names = [] }) => names.map(folded)))
  return nodes.flatMap(reader => {
    const isCounted = isLength(reader)
    const isArrow = reader.class === 'LAMBDA' && !isLambda(reader)
    const node = isArrow
      ? (reader['lhs'] as Node)
      : isCounted || READS_JSON.test(folded(reader.function_name ?? ''))
        ? argumentsOf(reader)[0]
        : undefined
    const names = node && (isCounted ? node : withoutJsonCast(node)).column_names
    return names === undefined || shadowed.has(folded(names[0]!)) ? [] : [{ node: isCounted ? reader : node!, names, isCounted }]
  })
}

/** The parser uses the same class for the JSON operator `->`. */
export function isLambda(node: Node): boolean {
  return node.class === 'LAMBDA' && node['syntax_type'] === 'LAMBDA_KEYWORD'
}

export function isLength(node: Node): boolean {
  return /^len(gth)?$/i.test(node.function_name ?? '')
}

function withoutJsonCast(node: Node): Node {
  if (node.class === 'CAST' && castTypeOf(node) === 'JSON') return node['child'] as Node
  return (folded(node.function_name ?? '') === 'to_json' && argumentsOf(node)[0]) || node
}

/** Returns the list in `unnest(list)`, if that is a column. */
export function unnestedBy(node: Node | undefined): string[] | undefined {
  if (!/^un(nest|list)$/i.test(node?.function_name ?? '')) return undefined
  const [list, option] = argumentsOf(node!)
  return option === undefined ? list?.column_names : undefined
}

/** The text with this index in `SourceShape.texts`. */
export function textAt(index: number): Node {
  return call('struct_extract', column(textsName), text(String(index)))
}

/** The list of the elements' texts. */
export function elementsAt(index: number): Node {
  return call('string_split', textAt(index), text(elementSeparator))
}

/** The number of the elements. */
export function countAt(index: number): Node {
  const type = { class: 'TYPE', type: 'TYPE', type_name: 'BIGINT', qualified_name: { path: ['BIGINT'] } }
  return { class: 'CAST', type: 'OPERATOR_CAST', child: textAt(index), type_expr: type }
}

/** The JSON at a path in a text. JSON's null becomes NULL, as it does in a typed field. */
export function jsonAt(json: Node, path: readonly string[]): Node {
  const pointer = path.map(name => `/${name.replaceAll('~', '~0').replaceAll('/', '~1')}`).join('')
  return call('nullif', path.length === 0 ? json : call('json_extract', json, text(pointer)), text('null'))
}

/** Returns the names of the columns of `unnest(list)` in a FROM, or undefined if DuckDB chooses them. */
export function unnestColumnsOf(table: Node): string[] | undefined {
  const names = table.column_name_alias
  if (table['with_ordinality'] !== 'WITH_ORDINALITY') return [names?.[0] ?? aliasOf(table)]
  return names && [names[0]!, names[1] ?? 'ordinality']
}

/**
 * Turns `unnest(list)` in a FROM into a lateral subquery that also unnests the texts of the elements, and returns the column of these.
 * DuckDB pads the shorter of two lists with NULL, so the typed list may be NULL.
 */
export function unnestWithTexts(table: Node, elements: Node): Node {
  const [alias, [name, ordinality]] = [aliasOf(table), unnestColumnsOf(table)!]
  const hidden = `${hiddenPrefix}text ${folded(alias)}`
  const positions = call('unnest', call('generate_series', integer(1), call('len', elements)))
  const items = [
    { ...table.function, alias: name! },
    ...(ordinality === undefined ? [] : [{ ...positions, alias: ordinality }]),
    { ...call('unnest', elements), alias: hidden },
  ]
  replace(table, { type: 'SUBQUERY', alias, subquery: { node: selectOf(items) } })
  return column(hidden)
}

/** Changes a node in place, except for its alias. */
export function replace(node: Node, other: Node): void {
  for (const name of Object.keys(node)) if (name !== 'alias') delete node[name]
  Object.assign(node, other)
}
