/** What a query does with each name, as far as its syntax tells before any field is known. */
import { columnName } from '../../../../storage/values/value-fields.ts'
import { folded } from '../../sql-text.ts'
import { textOperandsIn, unnestedBy } from './text-syntax.ts'
import { argumentsOf, changedBy, namesIn, nodesOf } from './tree.ts'
import type { Node } from './tree.ts'

/** Names are those of columns, in lower case. A name counts wherever it is in the query. */
export interface Mentions {
  readonly names: ReadonlySet<string>
  /** Those at which a path ends, or that a star follows. */
  readonly whole: ReadonlySet<string>
  /** Those of which the query takes members or elements. */
  readonly entered: ReadonlySet<string>
  /** Those that a JSON function reads. */
  readonly parsed: ReadonlySet<string>
  /** Those that the query does nothing with but cast. */
  readonly cast: ReadonlySet<string>
  /** Those that a star follows. */
  readonly starred: ReadonlySet<string>
  readonly hasStar: boolean
}

const EXTRACTS = new Set(['STRUCT_EXTRACT', 'ARRAY_EXTRACT'])

export function mentionsIn(query: Node): Mentions {
  const nodes = [...nodesOf(query)]
  const setOf = (names: readonly (string | undefined)[]): Set<string> =>
    new Set(names.flatMap(name => (name === undefined ? [] : folded(columnName(name, false)))))
  const partsOf = (node: Node): Node[] =>
    EXTRACTS.has(node.type!) ? node.children! : folded(node.function_name ?? '') === 'struct_extract' ? argumentsOf(node) : []
  const lastOf = (node: Node | undefined): string | undefined =>
    node && (node.column_names?.at(-1) ?? (partsOf(node)[1]?.['literal'] as { text?: string } | undefined)?.text)
  const listOf = (node: Node): Node | undefined => (/^(list|array)_/i.test(node.function_name ?? '') ? argumentsOf(node)[0] : undefined)
  const [paths, starred] = [namesIn(nodes), nodes.map(node => node.relation_name)]
  const operands = new Set(nodes.flatMap(node => (node.class === 'CAST' ? [node['child'] as Node] : [])))
  const [cast, others] = [true, false].map(is => setOf(nodes.filter(node => operands.has(node) === is).map(lastOf)))
  // The element of a list has another name in the query.
  const lists = nodes.map(node => unnestedBy(node)?.at(-1) ?? lastOf(listOf(node)))
  return {
    names: setOf([...paths.flat(), ...starred, ...nodes.map(lastOf), ...nodes.flatMap(changedBy)]),
    whole: setOf([...nodes.map(lastOf), ...starred]),
    entered: setOf([...paths.flatMap(path => path.slice(0, -1)), ...starred, ...lists, ...nodes.map(node => lastOf(partsOf(node)[0]))]),
    parsed: setOf(textOperandsIn(query, () => true).flatMap(({ names, reads }) => (reads === 'json' ? names.at(-1) : []))),
    cast: new Set(cast!.values().filter(name => !others!.has(name))),
    starred: setOf(starred),
    hasStar: nodes.some(node => node.class === 'STAR'),
  }
}
