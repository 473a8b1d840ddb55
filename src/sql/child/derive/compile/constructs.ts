/** Names the constructs of SQL in a query, in the words of the list of proved forms. One that is not named here keeps DuckDB's name. */
import { folded } from '../../../sql-text.ts'
import { isLambda } from './text-syntax.ts'
import { castTypeOf, nodesOf } from '../tree.ts'
import type { Node } from '../tree.ts'

/** By the type of a node, or the name of a function. */
const NAMES: ReadonlyMap<string, string> = new Map(
  Object.entries({
    SELECT_NODE: 'SELECT',
    EXPRESSION_LIST: 'VALUES',
    EMPTY: 'SELECT without FROM',
    COMPARE_EQUAL: '=',
    COMPARE_NOTEQUAL: '<>',
    COMPARE_LESSTHAN: '<',
    COMPARE_GREATERTHAN: '>',
    COMPARE_LESSTHANOREQUALTO: '<=',
    COMPARE_GREATERTHANOREQUALTO: '>=',
    COMPARE_DISTINCT_FROM: 'IS DISTINCT FROM',
    COMPARE_NOT_DISTINCT_FROM: 'IS NOT DISTINCT FROM',
    CASE_EXPR: 'CASE',
    OPERATOR_COALESCE: 'coalesce',
    ARRAY_EXTRACT: 'list[i]',
    ARRAY_SLICE: 'list[i:j]',
    STRUCT_EXTRACT: '(…).field',
    OPERATOR_TRY: 'try',
    '~~': 'LIKE',
    '!~~': 'NOT LIKE',
    '~~*': 'ILIKE',
    '!~~*': 'NOT ILIKE',
    list_value: '[…]',
    struct_pack: '{…}',
    list_apply: 'list_transform',
    struct_extract: '(…).field',
    row: '{…}',
    date_part: 'extract',
    substring: 'substr',
    lcase: 'lower',
    ucase: 'upper',
    char_length: 'length',
    character_length: 'length',
    ceiling: 'ceil',
    str_split: 'string_split',
    split: 'string_split',
    string_to_array: 'string_split',
    datediff: 'date_diff',
    power: 'pow',
    '**': 'pow',
    array_length: 'len',
    instr: 'strpos',
    position: 'strpos',
    suffix: 'ends_with',
    ...Object.fromEntries(
      ['years', 'months', 'weeks', 'days', 'hours', 'minutes', 'seconds', 'milliseconds'].map(unit => [`to_${unit}`, 'INTERVAL']),
    ),
  }),
)
/** The parts of other constructs. */
const PARTS = new Set(['BASE_TABLE', 'TABLE_FUNCTION', 'COLUMN_REF', 'VALUE_CONSTANT', 'ORDER_MODIFIER'])
const CLAUSES = {
  where_clause: 'WHERE',
  exclude_list: 'EXCLUDE',
  qualified_exclude_list: 'EXCLUDE',
  replace_list: 'REPLACE',
  rename_list: 'RENAME',
  query_node: 'WITH',
}

export function constructsIn(query: Node): string[] {
  const types = new Set(nodesOf(query).flatMap(node => nodesOf(node['type_expr'] as Node | undefined)))
  const nodes = nodesOf(query).filter(node => !types.has(node))
  const clausesOf = (node: Node): string[] => Object.entries(CLAUSES).flatMap(([clause, name]) => (clause in node ? name : []))
  return [...new Set(nodes.flatMap(node => [...constructsOf(node), ...clausesOf(node)]))]
}

function constructsOf(node: Node): string[] {
  const { type, function_name: called } = node
  if (node['with_ordinality'] === 'WITH_ORDINALITY') return ['WITH ORDINALITY']
  if (typeof type !== 'string' || PARTS.has(type)) return []
  if (called !== undefined) return [NAMES.get(folded(called)) ?? folded(called)]
  if (node.class === 'CAST') return [`::${castTypeOf(node)}`, ...(node['try_cast'] === true ? ['TRY_CAST'] : [])]
  if (node.class === 'LAMBDA') return [isLambda(node) ? 'lambda' : '->']
  if (type === 'STAR') return ['SELECT *']
  if (type === 'SUBQUERY') return [node.class === undefined ? 'FROM (…)' : 'a subquery in an expression']
  if (type === 'JOIN') return [node.join_type === 'INNER' ? 'JOIN' : `${node.join_type} JOIN`]
  if (type === 'SET_OPERATION_NODE') {
    const [kind, ...byName] = String(node['setop_type']).split('_')
    return [[kind, ...(node['setop_all'] === true ? ['ALL'] : []), ...byName].join(' ')]
  }
  return [NAMES.get(type) ?? type.replace(/^(COMPARE|OPERATOR|CONJUNCTION)_/, '').replaceAll('_', ' ')]
}
