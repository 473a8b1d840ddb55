/** Checks `part-uses.ts` against the types that DuckDB infers for a query if all its recursive parts are bytes, and if all are JSON (ADR 215). */
import { folded } from '../../../sql-text.ts'
import { typeOf } from '../bound-plan.ts'
import type { Application, PlanNode } from '../bound-plan.ts'
import { nodesOf } from '../tree.ts'
import type { Node } from '../tree.ts'
import { leavesOf } from './outputs.ts'
import type { Output } from './outputs.ts'
import { keyOf } from './part-uses.ts'

export interface Binding {
  readonly outputs: readonly Output[]
  readonly applications: readonly Application[] | null
}

/** Whether bytes are printed, parsed or selected where `json` has JSON. `isCopied` takes the place of a column. */
export function exposesBytes(binding: Binding, json: Binding, isCopied: (at: number) => boolean = () => false): boolean {
  const blobsIn = (output: Output | undefined): number => String(output?.type).split('BLOB').length
  const isRaw = ({ name, type }: Output): boolean => /^(key|value)$/i.test(name) && type.toString() === 'BLOB'
  const expected = printsOfBytes(json)
  for (const inputs of printsOfBytes(binding)) {
    // A part that is mixed with other bytes, as in `coalesce(child, raw)::VARCHAR`, is printed with them. An input without a name may be any.
    const at = expected.findIndex(others => inputs.includes('') || others.every(input => inputs.includes(input)))
    if (at < 0) return true
    expected.splice(at, 1)
  }
  return binding.outputs.some((output, at) => !isCopied(at) && !isRaw(output) && blobsIn(output) > blobsIn(json.outputs[at]))
}

/** Returns the values of a column that are JSON, but bytes in its other binding, by `keyOf` their paths. Only parts differ in that way. */
export function partsIn(column: Output | undefined, withBytes: Output | undefined): string[] {
  if (column === undefined || withBytes === undefined) return []
  const keysIn = ({ type }: Output, hint: string | null): string[] =>
    leavesOf(type, [column.name]).flatMap(leaf => (leaf.opaque !== undefined && leaf.hint === hint ? keyOf(leaf.path) : []))
  return keysIn(column, null).filter(key => keysIn(withBytes, 'base64').includes(key))
}

/** Returns a query of the same types in which the functions that take only bytes are replaced with ones that also take JSON. */
export function acceptingJson(query: Node): Node {
  const copy = structuredClone(query)
  for (const node of nodesOf(copy).filter(one => /^((to_)?base64|decode|octet_length)$/.test(folded(one.function_name ?? '')))) {
    node.function_name = folded(node.function_name!) === 'octet_length' ? 'hash' : 'hex'
    node['arguments'] = (node['arguments'] as unknown[] | undefined)?.slice(0, 1)
    node.qualified_name?.path?.splice(-1, 1, node.function_name)
  }
  return copy
}

/** Returns the operands with bytes that casts and functions parse or print, each as the columns and constants that it is made of. */
function printsOfBytes({ applications }: Binding): unknown[][] {
  const printedBy = ({ name, operands, result, parsed = [] }: Application): readonly PlanNode[] =>
    /cast|json|->|concat|format|printf/.test(name) && /VARCHAR|VARIANT/.test((result?.type_info?.child_type ?? result)?.id ?? '')
      ? operands
      : parsed
  const inputsOf = ({ children, alias = '', value }: PlanNode): unknown[] =>
    children?.flatMap(inputsOf) ?? [value?.value ?? alias.replace(/^#.*/, '')]
  const printed = (applications ?? []).flatMap(printedBy)
  return printed.flatMap(operand => [...nodesOf(typeOf(operand))].filter(({ id }) => id === 'BLOB').map(() => inputsOf(operand)))
}
