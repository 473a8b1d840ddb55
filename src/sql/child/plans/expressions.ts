/** The expressions in DuckDB's serialized plans. */
import type { PlanNode } from '../derive/bound-plan.ts'
import { walk } from '../syntax.ts'
import type { Located, Syntax } from '../syntax.ts'

export interface BoundNode extends PlanNode, Located {
  readonly children?: readonly BoundNode[]
  readonly aggregate_type?: string
  /** Of a window function. */
  readonly distinct?: boolean
  readonly function_data?: { readonly table?: string; readonly try_cast?: boolean } | null
}

const NUMBER = /^(U?(TINY|SMALL|BIG|HUGE)INT|U?INTEGER|FLOAT|DOUBLE|DECIMAL)$/
/** The members of a node that have only types and values, which are most of a plan. */
const NO_EXPRESSIONS = /type|arguments$|^column_indexes$/

/** Returns the nearest expressions below a node, each with the name of the member that leads to it. The two sides of a join are a comparison. */
export function* operandsOf(node: object, under?: string): Generator<readonly [member: string, operand: BoundNode]> {
  if ((node as BoundNode).type === 'VALUE_CONSTANT') return
  const isOperator = String((node as BoundNode).type).startsWith('LOGICAL_')
  for (const [name, member] of Object.entries(node)) {
    if (typeof member !== 'object' || NO_EXPRESSIONS.test(name) || (isOperator && name === 'children')) continue
    for (const one of [member as object | null].flat()) {
      if (typeof one !== 'object' || one === null) continue
      const { expression_class: kind, left, right, comparison } = one as BoundNode & Partial<NonNullable<PlanNode['conditions']>[number]>
      if (kind !== undefined) yield [under ?? name, one]
      else if (left && right) yield [name, { expression_class: 'JOIN', type: comparison!, children: [left, right] }]
      else yield* operandsOf(one, under ?? name)
    }
  }
}

export function* operatorsIn(plan: BoundNode): Generator<BoundNode> {
  yield plan
  for (const child of plan.children ?? []) yield* operatorsIn(child)
}

export function* expressionsIn(node: BoundNode): Generator<BoundNode> {
  for (const [, operand] of operandsOf(node)) {
    yield operand
    yield* expressionsIn(operand)
  }
}

/** Returns the arguments of a table function, which are the first expressions of its child. The plan lacks their casts. */
export function argumentsOf({ children, input_table_types: types = [] }: BoundNode): readonly BoundNode[] {
  return children?.[0]?.expressions?.slice(0, types.length) ?? []
}

export function nameOf(node: BoundNode): string {
  return node.qname?.path.at(-1) ?? node.type!
}

export function isNumber({ id }: { readonly id: string }): boolean {
  return NUMBER.test(id)
}

export function isJson(type: object): boolean {
  return (type as { type_info?: { alias?: string } | null }).type_info?.alias === 'JSON'
}

export function isJsonFunction(node: BoundNode): boolean {
  return /json|^->>?$/.test(nameOf(node))
}

/** Whether a type is the one with this id, or has it inside. */
export function hasType(type: object | null | undefined, id: string): boolean {
  if (typeof type !== 'object' || type === null) return false
  const own = (type as { id?: string }).id
  return own === id || (own !== 'VARIANT' && Object.values(type).some(inner => hasType(inner as object, id)))
}

/** Returns a test for the casts that the statement has written. DuckDB adds the others, and chooses their types by itself. */
export function writtenCastsIn({ statement }: Syntax): (cast: BoundNode) => boolean {
  const placeOf = ({ query_location: at, query_location_length: length }: Located): string => `${at} ${length}`
  const places = new Set<string>()
  walk(statement, node => node.class === 'CAST' && Number.isSafeInteger(node.query_location) && places.add(placeOf(node)))
  // A cast that DuckDB adds has the place of its operand, but so has one that ends a lambda. It adds no TRY_CAST.
  return cast => cast.function_data?.try_cast === true || (places.has(placeOf(cast)) && placeOf(cast.children![0]!) !== placeOf(cast))
}
