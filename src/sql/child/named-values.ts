/** Finds the names in a statement, and whether it handles NULL for them. */
import type { NamedValue } from '../calls.ts'
import { folded } from '../sql-text.ts'
import { aliasOf, argumentsOf, literalOf, nodesOf } from './derive/tree.ts'
import type { Node } from './derive/tree.ts'

const NULL_TEST = /^(OPERATOR_IS(_NOT)?_NULL|COMPARE_(NOT_)?DISTINCT_FROM)$/

export function namedValuesIn(statement: object): NamedValue[] {
  const [found, mayBeMember] = [new Map<string, NamedValue>(), flattens([...nodesOf(statement)])]
  const add = (value: Omit<NamedValue, 'mayBeMember'>): unknown => found.set(JSON.stringify(value), { ...value, mayBeMember })
  const visit = (node: Node, handlesNull: boolean): void => {
    const [path, type] = [pathOf(node), String(node.type)]
    if (path.length > 0) add({ path, handlesNull })
    if (path.length > 0 && path[0] !== '') return
    // `IS TRUE` and `IS NOT FALSE` are parsed as comparisons with `DISTINCT FROM`, of a cast to BOOLEAN.
    const sides = type.endsWith('DISTINCT_FROM') ? [node.left!, node.right!] : []
    const constant = sides.map(literalOf).find(one => one !== undefined && one.kind !== 'NULL_LITERAL')
    const compared = constant === undefined ? [] : sides.map(side => (side.class === 'CAST' ? (side['child'] as Node) : side))
    const direct = compared.map(pathOf).find(names => names.length > 0)
    if (direct !== undefined) return void add({ path: direct, handlesNull: true, distinctFrom: constant!.text ?? '' })
    // An aggregate has already skipped the NULLs when a `coalesce` around it gets its result.
    const isCall = type === 'FUNCTION' && node['is_operator'] !== true
    const isTest = NULL_TEST.test(type) && constant === undefined
    const isHandled = isTest || (handlesNull && path.length === 0 && !isCall && !/^(WINDOW|SUBQUERY)/.test(type))
    const defaulted = type === 'OPERATOR_COALESCE' ? node.children! : []
    for (const [at, operand] of defaulted.entries()) visit(operand, handlesNull || at < defaulted.length - 1)
    for (const inner of defaulted.length > 0 ? [] : Object.values(node))
      if (typeof inner === 'object' && inner !== null) visit(inner as Node, isHandled)
  }
  visit(statement as Node, false)
  return [...found.values()]
}

/** Whether a statement may make columns of the members of a struct, with `struct.*` or UNNEST. */
function flattens(nodes: readonly Node[]): boolean {
  const tables = new Set(nodes.flatMap(node => (node.type === 'BASE_TABLE' || node.subquery !== undefined ? folded(aliasOf(node)) : [])))
  const unnests = (node: Node): boolean => /^un(nest|list)$/i.test(node.function_name ?? '')
  const isFlat = (item: Node): boolean =>
    item.relation_name === undefined ? unnests(item) && item.alias === undefined : !tables.has(folded(item.relation_name))
  return nodes.some(node => (unnests(node) && argumentsOf(node).length > 1) || node.select_list?.some(isFlat))
}

/** Returns the names in `a.b`, `a['b']` or `a[1].b`. They begin with an empty one in place of an expression such as `a[1]`. */
function pathOf(node: Node): string[] {
  if (node.class === 'COLUMN_REF') return node.column_names!
  if (node.type !== 'STRUCT_EXTRACT' && node.type !== 'ARRAY_EXTRACT') return []
  const [key, outer] = [literalOf(node.children![1]), pathOf(node.children![0]!)]
  return key?.kind === 'STRING' ? [...(outer.length === 0 ? [''] : outer), key.text ?? ''] : []
}
