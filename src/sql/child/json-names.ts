/** Finds the names that a statement takes from JSON, if it takes only texts at plain paths, as in `decode(value) ->> '$.user.id'`. */
import { argumentsOf, nodesOf } from './derive/tree.ts'
import type { Node } from './derive/tree.ts'

const PLAIN_PATH = /^([\w-]+|(\/[\w-]+)+|\$(\.[\w-]+|\[\d+\])+)$/
/** The functions and types through which a text may be read as an object. */
const READS_OBJECT = /json(?!_valid)|^(->>?|cast_to_type|struct|row|map|variant)$/i

/** Returns null if the statement may read other names too. */
export function jsonNamesIn(statement: object): string[] | null {
  const [names, steps] = [new Set<string>(), new Set<Node>()]
  for (const node of nodesOf(statement)) {
    const isArrow = node.class === 'LAMBDA' && node['syntax_type'] !== 'LAMBDA_KEYWORD'
    const name = String(node.function_name ?? node['type_name'])
    if (!isArrow && (!READS_OBJECT.test(name) || (node.class === 'TYPE' && steps.has(node)))) continue
    const [operand, rest] = isArrow ? [node['lhs'] as Node, node['expr'] as Node] : argumentsOf(node)
    // The parser reads `a -> 'b' ->> 'c'` as `a -> ('b' ->> 'c')`.
    const key = isArrow && rest!.function_name === '->>' ? argumentsOf(rest!)[0] : rest
    // JSON that does not go straight into the next step may be read anywhere.
    if (isArrow ? key === rest && !steps.has(node) : !/^(->>|json_extract_string)$/i.test(name)) return null
    const path = (key?.['literal'] as { text?: string } | undefined)?.text ?? ''
    if (!PLAIN_PATH.test(path)) return null
    for (const step of path.match(/[\w-]+/g)!) names.add(step)
    steps.add((operand!['type_expr'] as Node | undefined) ?? operand!)
  }
  return [...names]
}
