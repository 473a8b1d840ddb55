/**
 * Messages may have fields with the names of the parts of a record, such as `timestamp`. A query over such a source must say which it means:
 * the field is `value_timestamp`, and the part is `record.timestamp`.
 */
import type { SourceShape } from '../../../derive/plan.ts'
import { isOwnName, recordAlias } from '../../../fields/columns.ts'
import { SqlError } from '../../../errors.ts'
import { folded } from '../../../sql-text.ts'
import { isPart } from './outputs.ts'
import type { SourceUse } from './source-use.ts'
import { aliasOf, argumentsOf, changedBy, namesIn, nodesOf } from '../tree.ts'
import type { Node } from '../tree.ts'
import { partNamed, recordNameOf } from '../../../../../storage/record-names.ts'
import { ofRecordMark } from './table-names.ts'

/**
 * Returns the bare names of record parts, such as `timestamp` without `record.`, by which the query may mean a field that is yet to come.
 * Renames the result columns `"record.key"` and so on to their usual names. Throws SqlError if a bare name is also a field of the messages.
 */
export function resolveRecordNames(query: Node, uses: readonly SourceUse[]): string[] {
  const nodes = [...nodesOf(query)]
  const tables = new Set(nodes.filter(({ type }) => type === 'BASE_TABLE').map(table => folded(aliasOf(table))))
  // Each occurrence is checked separately: after a refusal, a user may correct one and overlook the next.
  const decoded = new Set(nodes.flatMap(node => (folded(node.function_name ?? '') === 'decode' ? argumentsOf(node) : [])))
  const isOtherTable = (name: string): boolean => folded(name) !== recordAlias && tables.has(folded(name))
  const partsIn = (some: readonly Node[]): string[] =>
    namesIn(some.filter(node => (!decoded.has(node) && !(ofRecordMark in node)) || node.class !== 'COLUMN_REF'))
      .map(([first, second]) => folded(second !== undefined && isOtherTable(first!) ? second : first!))
      .filter(isOwnName)
  const stars = nodes.filter(node => node.class === 'STAR' && tables.has(folded(node.relation_name ?? [...tables][0] ?? '')))
  const items = nodes.flatMap(({ select_list: list = [] }) => list)
  const given = [
    ...items.flatMap(({ alias }) => alias ?? []),
    ...stars.flatMap(({ rename_list: list = [] }) => list.map(({ value }) => value)),
  ]
  const bare: [names: string[], hint: (name: string) => string][] = [
    [
      stars.flatMap(changedBy).filter(isOwnName),
      name =>
        `For the field, write value_${name}. A star stands only for the fields of the message, and not for the ${name} of the Kafka record.`,
    ],
    [partsIn(nodes), name => `For the field, write value_${name}. For that of the record, write ${recordNameOf(partNamed(name) ?? name)}.`],
    [given.filter(isPart), name => `To write the field, say AS value_${name}. To set that of the record, say AS "${recordAlias}.${name}".`],
  ]
  for (const [names, hint] of bare) {
    const name = names.map(folded).find(one => uses.some(use => use.has(`value_${one}`)))
    if (name !== undefined)
      throw new SqlError(
        'invalid',
        `${name} is a part of the Kafka record, but the messages have such a field too: value_${name}`,
        hint(name),
      )
  }
  for (const item of items) {
    const [prefix, part = '', more] = folded(item.alias ?? '').split('.')
    if (prefix === recordAlias && isPart(part) && more === undefined) item.alias = part
  }
  // If the fields of the sources are known, `SELECT key, headers` can only be meant to pass those of the record on.
  const passing = items.filter(({ alias, column_names: path }) => alias === undefined && /^(key|headers)$/i.test(path?.at(-1) ?? ''))
  const certain = new Set(uses.every(({ all }) => all.some(({ isDeclared }) => !isDeclared)) ? passing : [])
  const doubtful = [...new Set(partsIn(nodes.filter(node => !certain.has(node))))]
  for (const node of nodes) delete node[ofRecordMark]
  return doubtful
}

/**
 * Returns the result columns that would set a part of the record only because a nested field has that name, as in `SELECT object.*`. `query` is
 * the tree as it was written.
 */
export function impliedParts(query: Node, columns: readonly { readonly name: string }[], shapes: readonly SourceShape[]): string[] {
  const nodes = [...nodesOf(query)]
  const tables = new Set(nodes.flatMap(node => (node.type === 'BASE_TABLE' || node.subquery !== undefined ? folded(aliasOf(node)) : [])))
  const isNested = (qualifier: string | undefined): boolean => qualifier !== undefined && !tables.has(folded(qualifier))
  const items = nodes.flatMap(({ select_list: list = [] }) => list)
  const given = [
    ...items.flatMap(({ alias = '', rename_list: list = [] }) => [alias, ...list.map(({ value }) => value)]),
    ...nodes.flatMap(node => node.column_name_alias ?? (node['aliases'] as string[] | undefined) ?? []),
  ].map(folded)
  const bare = items.filter(({ alias }) => alias === undefined)
  const flattens = bare.some(item => (item.class === 'STAR' ? isNested(item.relation_name) : folded(item.function_name ?? '') === 'unnest'))
  return columns
    .map(({ name }) => folded(name))
    .filter(part => {
      if (!isPart(part) || given.includes(part) || given.includes(`${recordAlias}.${part}`)) return false
      if (!shapes.some(({ own }) => own.includes(part))) return true
      const named = bare.filter(({ column_names: path }) => folded(path?.at(-1) ?? '') === part)
      return named.length === 0 ? flattens : named.some(({ column_names: path }) => isNested(path!.at(-2)))
    })
}
