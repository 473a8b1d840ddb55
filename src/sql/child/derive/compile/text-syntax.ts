/** Finds the JSON and text functions and the `unnest` calls in a query, and builds the syntax with which they read the producer's text (ADR 24). */
import type { ValueField } from '../../../../../storage/values/value-fields.ts'
import { lastValues } from '../../../calls.ts'
import { elementSeparator, hiddenPrefix, textsName } from '../../../derive/plan.ts'
import { folded } from '../../../sql-text.ts'
import { aliasOf, argumentsOf, call, cast, castTypeOf, column, integer, literalOf, nodesOf, operator, selectOf, text } from '../tree.ts'
import type { Node } from '../tree.ts'

/** Functions whose first argument is a JSON document. */
const READS_JSON = /^(->>?|from_json\w*|json_(extract\w*|transform\w*|value|exists|contains|keys|type|structure|array_length|each|tree))$/

/** Functions whose first argument must be a text. The second kind also takes a list. */
const READS_TEXT =
  /^(!?~~[*~]?|\^@|substr(ing)?|left|right|[lr]?trim|[lr]pad|lower|upper|[lu]case|replace|translate|(starts|ends)_with|(pre|suf)fix|instr|strpos|position|strlen|regexp_\w+|split(_part)?|str(ing)?_(split\w*|to_array)|(try_)?strptime|md5\w*|sha(1|256)|encode|url_(en|de)code)$/
const READS_TEXT_OR_LIST = /^(contains|reverse)$/

/** A node whose value is read as JSON or as text, and the name of the column behind it. */
export interface TextOperand {
  readonly node: Node
  readonly names: readonly string[]
  /** `cast` is a cast to text, and `joined` is a part of a text. `compared` is tested for equality with the constant texts in `others`. With `counted`, the node is a call of `len`. */
  readonly reads: 'json' | 'text' | 'text or list' | 'counted' | 'cast' | 'joined' | 'compared'
  readonly others?: readonly string[]
  /** Whether the node is a bare column outside of `try`. A cast or `try` says for itself what a text is that is no JSON. */
  readonly isBare: boolean
}

const EQUALITIES = /^COMPARE_(EQUAL|NOTEQUAL|(NOT_)?(IN|DISTINCT_FROM))$/

/** Leaves out subqueries and the parameters of lambdas, where a name may mean something other than a column of the FROM. */
export function textOperandsIn(part: object): TextOperand[] {
  const nodes = [...nodesOf(part, ({ type }) => type !== 'SUBQUERY')]
  const shadowed = parametersIn(nodes)
  const tried = new Set(nodes.flatMap(node => (node.type === 'OPERATOR_TRY' ? [...nodesOf(node)] : [])))
  return nodes.flatMap(operandsOf).flatMap(operand => {
    const { node, reads } = operand
    const names = (reads === 'json' ? withoutJsonCast(node) : reads === 'counted' ? argumentsOf(node)[0] : node)?.column_names
    return names === undefined || shadowed.has(folded(names[0]!))
      ? []
      : { ...operand, names, isBare: node.column_names !== undefined && !tried.has(node) }
  })
}

/** Makes the JSON functions over `decode(…)` take the last value of a repeated field. Returns whether there are any. */
export function takeLastValues(part: object): boolean {
  const operands = [...nodesOf(part)]
    .flatMap(operandsOf)
    .flatMap(({ node, reads }): Node[] => (reads === 'json' ? [withoutJsonCast(node)] : []))
  const decoded = operands.filter(node => folded(node.function_name ?? '') === 'decode')
  for (const node of decoded) replace(node, operator('OPERATOR_COALESCE', call(lastValues, structuredClone(node)), structuredClone(node)))
  return decoded.length > 0
}

/** The names of the parameters of lambdas, in lower case. */
export function parametersIn(nodes: readonly Node[]): Set<string> {
  const parameters = nodes.flatMap(node => (isLambda(node) ? [...nodesOf(node['lhs'] as Node)] : []))
  return new Set(parameters.flatMap(({ column_names: names = [] }) => names.map(folded)))
}

function operandsOf(reader: Node): Omit<TextOperand, 'names' | 'isBare'>[] {
  const as = (reads: TextOperand['reads'], nodes: readonly unknown[]) => nodes.map(node => ({ node: node as Node, reads }))
  if (reader.class === 'LAMBDA') return isLambda(reader) ? [] : as('json', [reader['lhs']])
  if (reader.class === 'CAST') return castTypeOf(reader) === 'VARCHAR' ? as('cast', [reader['child']]) : []
  if (reader.type === 'ARRAY_SLICE') return as('text or list', reader.children!.slice(0, 1))
  if (EQUALITIES.test(reader.type!)) return comparedIn(reader.children ?? [reader.left!, reader.right!])
  if (reader.function_name === undefined) return []
  // In `email.replace(a, b)`, the first argument is in the name.
  if ((reader.qualified_name?.path?.filter(name => name !== 'main').length ?? 1) > 1) return []
  const [name, first] = [folded(reader.function_name), argumentsOf(reader).slice(0, 1)]
  if (isLength(reader)) return [...as('text or list', first), ...as('counted', [reader])]
  if (name === 'nullif') return comparedIn(argumentsOf(reader))
  if (/^(\|\||concat(_ws)?)$/.test(name)) return as('joined', argumentsOf(reader))
  return READS_JSON.test(name)
    ? as('json', first)
    : READS_TEXT.test(name)
      ? as('text', first)
      : READS_TEXT_OR_LIST.test(name)
        ? as('text or list', first)
        : []
}

function comparedIn(nodes: readonly Node[]): Omit<TextOperand, 'names' | 'isBare'>[] {
  const literals = nodes.map(literalOf)
  const [node, other] = nodes.filter((_, at) => literals[at]?.kind !== 'STRING')
  const others = literals.flatMap(literal => (literal?.kind === 'STRING' ? (literal.text ?? '') : []))
  return node === undefined || other !== undefined ? [] : [{ node, reads: 'compared', others }]
}

/** Whether DuckDB might cast a constant text to the type of a column. */
export function mayBeOfType(constant: string, type: ValueField['type']): boolean {
  if (typeof type === 'object') return /^\s*[{[]/.test(constant)
  if (type === 'boolean') return /^\s*(t|f|true|false|y|n|yes|no|0|1)\s*$/i.test(constant)
  return /^\s*[-+]?(\.?\d|(inf|infinity|nan|epoch)\s*$)/i.test(constant)
}

/** The parser uses the same class for the JSON operator `->`. */
export function isLambda(node: Node): boolean {
  return node.class === 'LAMBDA' && node['syntax_type'] === 'LAMBDA_KEYWORD'
}

export function isLength(node: Node): boolean {
  return /^(len|((char|character)_)?length)$/i.test(node.function_name ?? '')
}

/** Returns the operand that a node only counts, or tests for NULL. */
export function testedBy(node: Node): Node[] {
  return /^OPERATOR_IS_(NOT_)?NULL$/.test(node.type ?? '') ? node.children! : isLength(node) ? argumentsOf(node) : []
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

/** The JSON in a text, or the text as a JSON string if it is no JSON. */
export function jsonIn(value: Node): Node {
  const parsed = { ...cast(structuredClone(value), 'JSON'), try_cast: true }
  return operator('OPERATOR_COALESCE', parsed, call('to_json', structuredClone(value)))
}

/** The text of a JSON string, or any other JSON as it is. */
export function unquoted(json: Node): Node {
  return call('json_extract_string', json, text('$'))
}

/** A typed value as text, for where the producer's is not at hand. A time is in ISO 8601. */
export function printedAsText(value: Node, isTime: boolean): Node {
  const plain = cast(value, 'VARCHAR')
  return isTime ? call('replace', call('replace', plain, text(' '), text('T')), text('+00'), text('Z')) : plain
}

/** The position of each element of a list, beside an `unnest` of that list. */
export function positionsIn(list: Node): Node {
  return call('unnest', call('generate_series', integer(1), call('len', structuredClone(list))))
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
 * Turns `unnest(list)` in a FROM into a lateral subquery that has `others` too, which unnest lists of the same length, and returns their
 * columns. DuckDB pads the shorter of two lists with NULL, so the typed list may be NULL. `positions` is for WITH ORDINALITY.
 */
export function unnestBeside(table: Node, positions: Node, others: readonly (Node | undefined)[]): (Node | undefined)[] {
  const [alias, [name, ordinality]] = [aliasOf(table), unnestColumnsOf(table)!]
  const hidden = others.map((other, at) => other && { ...other, alias: `${hiddenPrefix}beside${at} ${folded(alias)}` })
  const items = [
    { ...table.function, alias: name! },
    ...(ordinality === undefined ? [] : [{ ...positions, alias: ordinality }]),
    ...hidden.filter(item => item !== undefined),
  ]
  replace(table, { type: 'SUBQUERY', alias, subquery: { node: selectOf(items) } })
  return hidden.map(item => item && column(item.alias))
}

/** Changes a node in place, except for its alias. */
export function replace(node: Node, other: Node): void {
  for (const name of Object.keys(node)) if (name !== 'alias') delete node[name]
  Object.assign(node, other)
}
