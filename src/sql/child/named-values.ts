/** Finds the names in a statement, and whether it handles NULL for them. */
import type { NamedValue } from '../calls.ts'

interface Node {
  readonly [name: string]: unknown
}

/** `IS TRUE` and `IS NOT FALSE` are parsed as comparisons with `DISTINCT FROM`. */
const NULL_TEST = /^(OPERATOR_IS(_NOT)?_NULL|COMPARE_(NOT_)?DISTINCT_FROM)$/

export function namedValuesIn(statement: object): NamedValue[] {
  const found = new Map<string, NamedValue>()
  const visit = (node: Node, handlesNull: boolean): void => {
    const path = pathOf(node)
    if (path.length > 0) found.set(JSON.stringify([path, handlesNull]), { path, handlesNull })
    if (path.length > 0 && path[0] !== '') return
    const type = String(node['type'])
    // An aggregate has already skipped the NULLs when a `coalesce` around it gets its result.
    const isCall = type === 'FUNCTION' && node['is_operator'] !== true
    const isHandled = NULL_TEST.test(type) || (handlesNull && path.length === 0 && !isCall && !/^(WINDOW|SUBQUERY)/.test(type))
    const defaulted = type === 'OPERATOR_COALESCE' ? (node['children'] as Node[]) : []
    for (const [at, operand] of defaulted.entries()) visit(operand, handlesNull || at < defaulted.length - 1)
    for (const inner of defaulted.length > 0 ? [] : Object.values(node))
      if (typeof inner === 'object' && inner !== null) visit(inner as Node, isHandled)
  }
  visit(statement as Node, false)
  return [...found.values()]
}

/** Returns the names in `a.b`, `a['b']` or `a[1].b`. They begin with an empty one in place of an expression such as `a[1]`. */
function pathOf(node: Node): string[] {
  if (node['class'] === 'COLUMN_REF') return node['column_names'] as string[]
  if (node['type'] !== 'STRUCT_EXTRACT' && node['type'] !== 'ARRAY_EXTRACT') return []
  const [base = {}, key = {}] = node['children'] as Node[]
  const [{ kind, text }, outer] = [(key['literal'] ?? {}) as Node, pathOf(base)]
  return kind === 'STRING' ? [...(outer.length === 0 ? [''] : outer), text as string] : []
}
