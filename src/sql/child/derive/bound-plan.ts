/**
 * Tells from DuckDB's plan what a statement does with the values of its sources. Most nodes of a plan only carry a value on, or take a part
 * of it. All others are *operations*, whose results may depend on the whole value and on its type.
 */
import type { DuckDBConnection } from '@duckdb/node-api'
import { hiddenPrefix } from '../../derive/plan.ts'
import { nodesOf } from './tree.ts'

export interface BoundType {
  readonly id: string
  readonly type_info?: { readonly child_types?: readonly { readonly first: string }[] } | null
}

/** The parts of `json_serialize_plan` that are read: of operators, then of expressions. */
export interface PlanNode {
  readonly type?: string
  readonly children?: readonly PlanNode[]
  readonly ctename?: string
  readonly table_index?: number
  readonly cte_index?: number
  readonly conditions?: readonly { readonly left: PlanNode; readonly right: PlanNode; readonly comparison: string }[]
  readonly groups?: readonly PlanNode[]
  readonly expressions?: readonly PlanNode[]
  readonly input_table_types?: readonly BoundType[]
  readonly expression_class?: string
  readonly alias?: string
  readonly qname?: { readonly path: readonly string[] }
  readonly arguments?: readonly object[]
  readonly return_type?: BoundType
  readonly value?: { readonly type: BoundType; readonly value?: unknown }
}

/** A function or an operator of the plan, with what it is applied to. */
export interface Application {
  readonly name: string
  readonly operands: readonly PlanNode[]
  readonly result?: BoundType | undefined
  /** The operands of a table function for JSON. */
  readonly parsed?: readonly PlanNode[] | undefined
}

/** These carry any value, and the next ones a list. Of a text, the latter would read the characters. */
const CARRIERS = /^(struct_pack|list_value|OPERATOR_(IS_NULL|IS_NOT_NULL|COALESCE|TRY)|BOUND_UNNEST)$/
const LIST_CARRIERS = /^((array|list)_(extract|element|slice|transform|apply|filter|concat|length)|len|(char_|character_)?length)$/
/** With these, a statement prints times and sets the timestamp, after a cast that the query does not have (`outputs.ts`). */
const PRINT_TIMES = new Set(['replace', 'isinf'])
/** Operators that compare the values of their expressions. */
const COMPARING = /^LOGICAL_(ORDER_BY|TOP_N|DISTINCT|WINDOW|EXCEPT|INTERSECT)$/

/** Returns undefined if the statement does not bind. */
export async function planOfSql(connection: DuckDBConnection, statement: string): Promise<readonly PlanNode[] | undefined> {
  const sql = 'SELECT json_serialize_plan($1::VARCHAR, skip_null := true, skip_empty := true, optimize := false)::VARCHAR'
  return (JSON.parse((await connection.runAndReadAll(sql, [statement])).value(0, 0) as string) as { plans?: PlanNode[] }).plans
}

/** Returns the nodes that have operands, except for those that make the relations of the sources. Returns null if it does not bind. */
export async function applicationsOf(connection: DuckDBConnection, statement: string): Promise<Application[] | null> {
  const plans = await planOfSql(connection, statement)
  return plans === undefined ? null : applicationsIn(plans, !/NOT DISTINCT/i.test(statement))
}

/** DuckDB joins and groups by the columns that a subquery takes from outside. `addsJoins` says that each join by NOT DISTINCT is of that kind. */
function applicationsIn(plans: readonly PlanNode[], addsJoins: boolean): Application[] {
  return plans.flatMap(({ children = [], ...operator }): Application[] => {
    if (operator.ctename?.startsWith(hiddenPrefix) === true) return applicationsIn(children.slice(1), addsJoins)
    const expressions = ([...nodesOf(operator)] as PlanNode[]).filter(node => node.expression_class !== undefined)
    const compared = [
      ...(COMPARING.test(operator.type!) ? expressions : []),
      ...(operator.conditions ?? []).flatMap(({ left, right, comparison }) =>
        addsJoins && comparison.includes('NOT_DISTINCT') ? [] : [left, right],
      ),
      ...(operator.groups ?? []).filter(({ alias = '' }) => !alias.startsWith('#[')),
    ]
    const own = expressions.flatMap(({ children: operands, qname, type, return_type: result }) =>
      operands === undefined ? [] : { name: qname?.path.at(-1) ?? type!, operands, result },
    )
    const inputs = operator.qname?.path.at(-1)?.startsWith('json') === true ? (operator.input_table_types?.length ?? 0) : 0
    const parsed = children[0]?.expressions?.slice(0, inputs)
    return [...own, { name: operator.type!, operands: compared, parsed }, ...applicationsIn(children, addsJoins)]
  })
}

export function isOperation(applied: Application): boolean {
  const { name, operands } = applied
  return !(CARRIERS.test(name) || isExtraction(applied) || (LIST_CARRIERS.test(name) && typeOf(operands[0]!).id === 'LIST'))
}

/** Whether it may read an item of a list, or a value of a map. Counts, keys and tests for NULL do not. */
export function readsItems(applied: Application, id: 'LIST' | 'MAP'): boolean {
  if (/^(len|(array_)?length|cardinality|map_(keys|contains)|OPERATOR_IS(_NOT)?_NULL)$/.test(applied.name)) return false
  return !isExtraction(applied) && nodesOf(applied.operands.map(typeOf)).some(type => (type as Partial<BoundType>).id === id)
}

/** Whether it takes the member of a struct by its name. */
export function isExtraction({ name, operands: [struct, member] }: Application): boolean {
  return /^(struct|array)_extract$/.test(name) && typeOf(struct!).id === 'STRUCT' && typeof member?.value?.value === 'string'
}

/** Whether a list is asked for the element with a name, as in `headers['source']`, which fails for each record. */
export function takesElementByName({ name, operands: [list, index] }: Application): boolean {
  const given = index?.type === 'OPERATOR_CAST' ? index.children![0]!.value?.value : undefined
  return name === 'array_extract' && typeOf(list!).id === 'LIST' && typeof given === 'string' && Number.isNaN(Number(given))
}

export function isCast({ name }: Application): boolean {
  return name === '__cast'
}

/** Whether two plans of a statement differ only in the types that they carry and cast. */
export function haveSameOperations(...plans: readonly (readonly Application[])[]): boolean {
  const [first, second] = plans.map(plan =>
    plan
      .filter(applied => isOperation(applied) && !isCast(applied))
      .map(({ name, operands }) =>
        JSON.stringify([name, operands.map(operand => typeOf(PRINT_TIMES.has(name) ? uncast(operand) : operand))]),
      ),
  )
  return first!.join() === second!.join()
}

export function typeOf(expression: PlanNode): BoundType {
  return expression.return_type ?? expression.value?.type ?? { id: '' }
}

function uncast(node: PlanNode): PlanNode {
  const operand = node.type === 'OPERATOR_CAST' ? node.children![0]! : node
  return [node, operand].some(one => typeOf(one).id.startsWith('TIMESTAMP')) ? operand : node
}

/** Whether a statement casts bytes to text, not counting constants. That escapes quotes and all that is not ASCII. */
export function castsBytes(applications: readonly Application[] | null): boolean {
  return (applications ?? []).some(one => isCast(one) && one.operands[0]!.return_type?.id === 'BLOB' && one.result!.id === 'VARCHAR')
}
