/** What a query does with each name, as far as its syntax tells before any field is known. */
import { folded } from '../../../sql-text.ts'
import { isLength, parametersIn, unnestedBy } from './text-syntax.ts'
import { argumentsOf, changedBy, literalOf, namesIn, nodesOf } from '../tree.ts'
import type { Node } from '../tree.ts'
import { columnOf } from '../typed-fields.ts'

/** Names are those of columns, in lower case. A name counts wherever it is in the query. */
export interface Mentions {
  readonly names: ReadonlySet<string>
  /** Those at which a path ends, or that a star follows. */
  readonly whole: ReadonlySet<string>
  /** Those of which the query takes members or elements. */
  readonly entered: ReadonlySet<string>
  /** Those that are taken as members of an alias or of an expression, so that the syntax does not tell of which field. */
  readonly taken: ReadonlySet<string>
  /** Those that the query does nothing with but cast, count with `len`, or put into an object. */
  readonly cast: ReadonlySet<string>
  readonly counted: ReadonlySet<string>
  readonly packed: ReadonlySet<string>
  /** Those that have a number as their subscript, which takes a character of a text. */
  readonly indexed: ReadonlySet<string>
  /** Those that a star follows. */
  readonly starred: ReadonlySet<string>
  readonly hasStar: boolean
}

const EXTRACTS = new Set(['STRUCT_EXTRACT', 'ARRAY_EXTRACT'])

export function mentionsIn(query: Node): Mentions {
  const nodes = [...nodesOf(query)]
  const setOf = (names: readonly (string | undefined)[]): Set<string> =>
    new Set(names.flatMap(name => (name === undefined ? [] : columnOf(name, false))))
  const partsOf = (node: Node): Node[] =>
    EXTRACTS.has(node.type!) ? node.children! : folded(node.function_name ?? '') === 'struct_extract' ? argumentsOf(node) : []
  const lastOf = (node: Node | undefined): string | undefined => node && (node.column_names?.at(-1) ?? literalOf(partsOf(node)[1])?.text)
  const listOf = (node: Node): Node | undefined => (/^(list|array)_/i.test(node.function_name ?? '') ? argumentsOf(node)[0] : undefined)
  const [paths, starred] = [namesIn(nodes), nodes.map(node => node.relation_name)]
  const onlyAs = (operandsOf: (node: Node) => Node[]): Set<string> => {
    const operands = new Set(nodes.flatMap(operandsOf))
    const [some, others] = [true, false].map(is => setOf(nodes.filter(node => operands.has(node) === is).map(lastOf)))
    return new Set(some!.values().filter(name => !others!.has(name)))
  }
  const given = nodes.flatMap(({ select_list: items = [], column_name_alias: names = [] }) => [
    ...names,
    ...items.map(({ alias }) => alias),
  ])
  const aliases = setOf([...given, ...parametersIn(nodes)])
  const isIndirect = (base: Node | undefined): boolean =>
    base !== undefined && (base.column_names === undefined || aliases.has(folded(base.column_names.at(-1)!)))
  // The element of a list has another name in the query.
  const lists = nodes.map(node => unnestedBy(node)?.at(-1) ?? lastOf(listOf(node)))
  return {
    names: setOf([...paths.flat(), ...starred, ...nodes.map(lastOf), ...nodes.flatMap(changedBy)]),
    whole: setOf([...nodes.map(lastOf), ...starred]),
    entered: setOf([...paths.flatMap(path => path.slice(0, -1)), ...starred, ...lists, ...nodes.map(node => lastOf(partsOf(node)[0]))]),
    taken: setOf([
      ...paths.flatMap(path => path.filter((_, at) => at > 0 && aliases.has(folded(path[at - 1]!)))),
      ...nodes.filter(node => isIndirect(partsOf(node)[0])).map(lastOf),
    ]),
    cast: onlyAs(node => (node.class === 'CAST' ? [node['child'] as Node] : [])),
    counted: onlyAs(node => (isLength(node) ? argumentsOf(node) : [])),
    packed: onlyAs(node => (folded(node.function_name ?? '') === 'struct_pack' ? argumentsOf(node) : [])),
    indexed: setOf(nodes.map(partsOf).map(([base, index]) => (literalOf(index)?.kind === 'INTEGER' ? lastOf(base) : undefined))),
    starred: setOf(starred),
    hasStar: nodes.some(node => node.class === 'STAR'),
  }
}
