/**
 * Keeps the order of the rows that a derived topic's query makes of one record. A join loses the order of a list. So that it can be
 * restored, each joined table that reads no source topic gets a column with its row positions.
 */
import { hiddenPrefix } from '../../../derive/plan.ts'
import { folded } from '../../../sql-text.ts'
import { argumentsOf, call, column, integer, nodesOf, refusal } from '../tree.ts'
import type { Node } from '../tree.ts'

export interface Positioned {
  /** The positions in the lists that a FROM unnests. */
  readonly positions: Node[]
  /**
   * Names of the position columns that were added and that the query did not ask for. Each ends with a space and the alias of its table.
   */
  readonly added: string[]
}

interface Context {
  readonly unnests: (node: Node) => boolean
  readonly nextName: () => string
}

const LISTS = new Set(['unnest', 'range', 'generate_series'])
/** Table functions over JSON documents. Their fifth column, `id`, ascends in the order of the document. */
const DOCUMENTS = new Set(['json_each', 'json_tree'])

/** Adds a position column to the table node, in place, and records it in `positions`. Throws SqlError. */
export function addPositions(table: Node, { positions, added }: Positioned, context: Context): void {
  const hidden = (): string => {
    added.push(`${context.nextName()} ${folded(table.alias ?? '')}`)
    positions.push(column(added.at(-1)!))
    return added.at(-1)!
  }
  if (table.type !== 'TABLE_FUNCTION') {
    if (!nodesOf(table).some(context.unnests)) return
    const inner = positionsIn(table.subquery?.node, context)
    // The columns that `unnestBeside` has added.
    for (const { alias = '' } of table.subquery!.node.select_list!) if (alias.startsWith(hiddenPrefix)) added.push(alias)
    return void table.subquery!.node.select_list!.push(...inner.map(position => ({ ...position, alias: hidden() })))
  }
  const name = folded(table.function!.function_name!)
  const [alias, names = []] = [(table.alias ??= name), table.column_name_alias]
  if (DOCUMENTS.has(name)) return void positions.push(column(alias, names[4] ?? 'id'))
  if (!LISTS.has(name)) throw refusal(`the table function ${name}`, `It can join with ${[...LISTS, ...DOCUMENTS].join(', ')} and VALUES.`)
  if (table['with_ordinality'] === 'WITH_ORDINALITY') return void positions.push(column(alias, names[1] ?? 'ordinality'))
  Object.assign(table, { with_ordinality: 'WITH_ORDINALITY', column_name_alias: [names[0] ?? alias, hidden()] })
}

/** Returns expressions with the position of each row of a lateral subquery. */
function positionsIn(select: Node | undefined, context: Context): Node[] {
  const { select_list: items = [], from_table: from, type, cte_map: ctes, modifiers, group_expressions: groups } = select ?? {}
  const calls = [...nodesOf(items)].filter(context.unnests)
  const isPlain = (unnest: Node): boolean => /^un(nest|list)$/i.test(unnest.function_name!) && argumentsOf(unnest).length === 1
  const hasOthers = nodesOf([items, select?.['where_clause']]).some(node => node.class === 'SUBQUERY' || node.class === 'WINDOW')
  const isSimple = type === 'SELECT_NODE' && [ctes?.map, modifiers, groups].every(clause => clause === undefined) && !hasOthers
  if (!isSimple || !calls.every(isPlain) || !['EMPTY', 'TABLE_FUNCTION'].includes(from!.type!))
    throw refusal('UNNEST in this subquery, which loses the order of the list', 'Write FROM topic, unnest(list) AS u(item).')
  const inner: Positioned = { positions: [], added: [] }
  if (from!.type === 'TABLE_FUNCTION') addPositions(from!, inner, context)
  for (const star of items) if (star.class === 'STAR') star.exclude_list = [...(star.exclude_list ?? []), ...inner.added]
  return [...inner.positions, ...calls.map(unnest => call('generate_subscripts', argumentsOf(unnest)[0]!, integer(1)))]
}
