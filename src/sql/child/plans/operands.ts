/** Finds the places in a statement where the value of a name may be used. The plan says which of them are the field that is meant. */
import type { Mention } from '../../calls.ts'
import type { Span } from '../../edits.ts'
import { folded } from '../../sql-text.ts'
import { functionOf, stringOf, walk } from '../syntax.ts'
import type { Node, Syntax } from '../syntax.ts'

export interface Operand extends Span {
  /** Equal for the operands of equal expressions, which DuckDB matches in GROUP BY and then evaluates once. */
  readonly key: string
}

const OPERANDS_MAX = 500
const PASSING = /^(COLUMN_REF|CASE_EXPR|OPERATOR_COALESCE|(ARRAY|STRUCT)_EXTRACT|FUNCTION)$/

/** Returns the operands of expressions, of WHERE and of ORDER BY that have one of `names` or an alias in them, and may pass its value on. */
export function operandsWith(syntax: Syntax, names: readonly string[]): Operand[] {
  const wanted = new Set(names.map(folded))
  walk(syntax.statement, node => {
    for (const alias of [
      node.alias,
      node['column_name_alias'],
      node['aliases'],
      node['value'],
      (node['lhs'] as Node | undefined)?.column_names,
    ].flat())
      if (typeof alias === 'string') wanted.add(folded(alias))
  })
  const found = new Map<Node, Operand>()
  walk(syntax.statement, (node, above) => {
    if (![...(node.column_names ?? []), stringOf(node) ?? ''].some(name => wanted.has(folded(name))) || found.size > OPERANDS_MAX) return
    const chain = [...above, node]
    for (let at = chain.length - 1; at > 0 && !('select_list' in chain[at]!); at--) {
      const operand = chain[at]!
      const user = chain
        .slice(0, at)
        .findLast(outer => outer.class !== undefined || 'null_order' in outer || 'select_list' in outer || 'join_type' in outer)
      if (found.has(operand) || user === undefined || !mayPass(operand) || !takesValue(user, operand)) continue
      const span = extentOf(syntax, operand)
      if (span !== null) found.set(operand, { ...span, key: JSON.stringify([user, operand], withoutPlaces) })
    }
  })
  return [...new Map(found.values().map(operand => [`${operand.start} ${operand.end}`, operand])).values()]
}

function mayPass(node: Node): boolean {
  const isPlainCall = node['is_operator'] !== true && !('filter' in node) && !/^(unnest|grouping)$/.test(functionOf(node))
  return node.class !== undefined && PASSING.test(String(node.type)) && isPlainCall
}

function takesValue(user: Node, operand: Node): boolean {
  const isParameter = user['syntax_type'] === 'LAMBDA_KEYWORD' && user['lhs'] === operand
  return (
    'null_order' in user ||
    user['where_clause'] === operand ||
    (user.class !== undefined && !isParameter && !/^(row|struct_pack|unnest)$/.test(functionOf(user)))
  )
}

/** The place of a node such as `a[1]` lacks its first operand. */
function extentOf(syntax: Syntax, node: Node): Span | null {
  const [own, first] = [syntax.spanOf(node), (node['children'] as Node[] | undefined)?.[0]]
  const inner = first === undefined ? own : extentOf(syntax, first)
  return own && inner && own.end > own.start ? { start: Math.min(own.start, inner.start), end: own.end } : null
}

function withoutPlaces(name: string, value: unknown): unknown {
  return name.startsWith('query_location') || name === 'alias' ? undefined : value
}

/** Returns the names with dots that have `name` among their parts. */
export function mentionsOf(syntax: Syntax, name: string): Mention[] {
  const found = new Map<number, Mention>()
  walk(syntax.statement, (node, above) => {
    const [names = [], span] = [node.column_names, syntax.spanOf(node)]
    if (span === null || !names.some(part => folded(part) === folded(name)) || found.size > OPERANDS_MAX) return
    const isColumn = !('alias' in node) && ((above.at(-1)!['select_list'] ?? []) as Node[]).includes(node)
    found.set(span.start, { ...span, names, isColumn })
  })
  return [...found.values()]
}
