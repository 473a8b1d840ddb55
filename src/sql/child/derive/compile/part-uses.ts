/**
 * Expressions get a recursive or empty part as JSON, unless the query takes its bytes right at its name, as in `md5(child)` (ADR 24). A query
 * that would hash or compare the JSON where it may mean the bytes is refused.
 */
import { jsonOrUndefined } from '../../../../../storage/json/json-or-undefined.ts'
import { hasDecodedFields } from '../../../derive/decoded-fields.ts'
import type { UsedField } from '../../../derive/plan.ts'
import type { SqlError } from '../../../errors.ts'
import { folded } from '../../../sql-text.ts'
import { isCast, typeOf } from '../bound-plan.ts'
import type { Application, PlanNode } from '../bound-plan.ts'
import { argumentsOf, call, cast, castTypeOf, column, itemsOf, nameOf, namesIn, nodesOf, refusal, selectsOf } from '../tree.ts'
import type { Node } from '../tree.ts'
import type { Output } from './outputs.ts'
import { replace, testedBy } from './text-syntax.ts'

/** What a query needs of the parts in a field. A `copy` is printed from the message, whichever form expressions get. */
export type Form = 'json' | 'bytes' | 'presence' | 'copy'

const TAKES_BYTES = /^(hash|md5\w*|sha\d+|(to_)?(hex|base64)|decode|octet_length|typeof|create_sort_key)$/i
const COMBINES = /^(COMPARE_\w+|LOGICAL_\w+_JOIN|[^\w-]+|((list|array)_)?(contains|has\w*|position|indexof))$/

/** Returns the operands of these nodes that need no JSON. */
export function formsIn(nodes: readonly Node[]): Map<Node, Form> {
  const as = (form: Form, operands: readonly Node[]) => operands.map(operand => [operand, form] as const)
  const tested = nodes.flatMap(node =>
    /^(array_length|cardinality)$/i.test(node.function_name ?? '') ? argumentsOf(node) : testedBy(node),
  )
  return new Map([...as('presence', tested), ...as('bytes', nodes.flatMap(takenAsBytesBy))])
}

/** Returns a function that sets `isDecoded` on the parts in a field. One that is only tested stays bytes, which need no decoding. Throws SqlError. */
export function withForms(fieldsAs: (form: Form) => readonly UsedField[]): (field: UsedField) => UsedField {
  const partsAs = (form: Form): Set<object> => new Set(nodesOf(fieldsAs(form)).filter(field => field['isDecoded'] === true))
  const [json, bytes, copied] = [partsAs('json'), partsAs('bytes'), partsAs('copy')]
  if (bytes.values().some(part => json.has(part))) throw needsCast()
  const typed = (field: UsedField): UsedField => {
    if (typeof field.type === 'object') return { ...field, type: field.type.map(typed) }
    return field.isDecoded === true ? { ...field, isDecoded: json.has(field) || (copied.has(field) && !bytes.has(field)) } : field
  }
  return typed
}

/** Returns a test of whether a result column may be computed from a part. A name has the same meaning in all subqueries. */
export function reachOfParts(query: Node, fields: readonly UsedField[]): (column: string) => boolean {
  const holdersIn = (some: readonly UsedField[]): UsedField[] =>
    some.flatMap(field => (hasDecodedFields([field]) ? [field, ...(typeof field.type === 'object' ? holdersIn(field.type) : [])] : []))
  const holders = new Set(holdersIn(fields).map(({ name }) => folded(name)))
  const derived = new Set(holdersIn(fields).flatMap(({ name, isDecoded }) => (isDecoded === true ? folded(name) : [])))
  // Another member of an object that has a part is no part.
  const isReached = (path: readonly string[]): boolean => holders.has(folded(path.at(-1)!)) || path.some(name => derived.has(folded(name)))
  for (let known = 0; known < derived.size;) {
    known = derived.size
    for (const [name, value] of nodesOf(query).flatMap(namedBy)) if (namesIn([...nodesOf(value)]).some(isReached)) derived.add(folded(name))
  }
  // A column without an alias has its expression for a name.
  return result => [result, ...result.split(/\W+/)].some(word => word !== '' && isReached([word]))
}

/** Returns the names that a node gives, each with the syntax of its value. A list of names gets all that its table has. */
function namedBy(node: Node): (readonly [name: string, value: Node | undefined])[] {
  const alias = node.class === undefined && node.function === undefined ? (node['name'] as string | undefined) : node.alias
  const names = [alias ?? [], node.column_name_alias ?? [], (node['aliases'] as string[] | undefined) ?? []].flat()
  const [first = [], ...others] = selectsOf(node).map(({ select_list: items = [] }) => items)
  return [
    ...names.map(name => [name, node] as const),
    ...(node.replace_list ?? []).map(({ key, value }) => [key, value] as const),
    ...(node.rename_list ?? []).map(({ key, value }) => [value, column(key.column)] as const),
    ...others.flatMap(items => first.map((item, at) => [nameOf(item), items[at]] as const)),
  ]
}

/** For a query whose expressions get a part as JSON. A plan does not tell that from other JSON, so any counts. Throws SqlError. */
export async function checkJsonUses(
  query: Node,
  outputs: readonly Output[],
  applicationsOf: (query: Node) => Promise<readonly Application[] | null>,
): Promise<void> {
  const isPrinted = (part: string): boolean =>
    selectsOf(query).every(one => itemsOf(one).some(item => nameOf(item) === part && prints(item)))
  if (outputs.some(({ name, type }) => /^(key|value)$/i.test(name) && type.alias === 'JSON' && !isPrinted(folded(name)))) throw needsCast()
  // Nor does a plan tell the casts of the query from those that DuckDB adds, so a function hides the former.
  const marked = structuredClone(query)
  for (const operand of [...nodesOf(marked)].flatMap(takenAsBytesBy).filter(prints))
    replace(operand, call('lower', cast({ ...operand }, 'VARCHAR')))
  if ((await applicationsOf(marked))?.some(takesJsonForBytes) !== false) throw needsCast()
}

function takesJsonForBytes(applied: Application): boolean {
  const given = applied.operands.map((one): PlanNode => (one.type === 'OPERATOR_CAST' && !isCast(applied) ? one.children![0]! : one))
  if (!given.some(one => nodesOf(typeOf(one)).some(({ alias }) => alias === 'JSON'))) return false
  if (isCast(applied)) return applied.result!.id !== 'VARIANT' && isBytesType(applied.result) && !isBytesType(typeOf(given[0]!))
  const isOtherText = ({ value }: PlanNode): boolean => typeof value?.value === 'string' && jsonOrUndefined(value.value) === undefined
  if (/^(COMPARE_\w+|[!=<>]+)$/.test(applied.name) && given.some(isOtherText)) return true
  // The empty text is no JSON, but the bytes of an empty message.
  const isConstant = (one: PlanNode): boolean => !nodesOf(one).some(({ type }) => typeof type === 'string' && type.endsWith('_REF'))
  const hasBytes = given.some(one => typeOf(one).id === 'BLOB' || (isConstant(one) && nodesOf(one).some(({ value }) => value === '')))
  return TAKES_BYTES.test(applied.name) || (hasBytes && COMBINES.test(applied.name))
}

function takenAsBytesBy(node: Node): Node[] {
  if (node.class === 'CAST') return isBytesType(node['type_expr']) ? [node['child'] as Node] : []
  return TAKES_BYTES.test(node.function_name ?? '') ? argumentsOf(node) : []
}

/** Whether a type of the syntax or of a plan has bytes, also within a list or a struct. */
function isBytesType(type: unknown): boolean {
  return /"(blob|bytea|(var)?binary|bit(string)?)"/i.test(JSON.stringify(type))
}

/** Whether an expression asks for JSON or its text. The parser takes `->` for a lambda. */
function prints(node: Node): boolean {
  return node.class === 'CAST' ? /^(JSON|VARCHAR)$/.test(castTypeOf(node)) : /json|^LAMBDA$/i.test(node.function_name ?? node.type ?? '')
}

function needsCast(): SqlError {
  return refusal(
    'a use of a recursive part that could mean its bytes or its JSON, or that needs both',
    'For JSON, cast the expression to text, as in md5(kids[1]::VARCHAR). For bytes, cast the field wherever it is used: child::BLOB or kids::BLOB[].',
  )
}
