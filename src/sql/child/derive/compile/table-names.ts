/** Changes the names that a query shares with SQL on the broker into the internal ones (`storage/record-names.ts`), which the compiler knows. */
import { recordNameOf, recordParts } from '../../../../../storage/record-names.ts'
import type { QuerySource } from '../../../derive/calls.ts'
import { recordAlias } from '../../../fields/columns.ts'
import { folded } from '../../../sql-text.ts'
import { isPart } from './outputs.ts'
import { aliasOf, aliasesIn, nodesOf, selectsOf } from '../tree.ts'
import type { Node } from '../tree.ts'

/** Marks a column that was written as `recordKey` or the like, so that it cannot mean a field. */
export const ofRecordMark = 'bayou_is_of_record'

/** `fieldNames`: the names of the record's parts that belong to fields in all sources, in lower case. */
export function toInternalNames(query: Node, sources: readonly QuerySource[], fieldNames: readonly string[]): void {
  const nodes = [...nodesOf(query)]
  const tables = new Set(nodes.flatMap(node => (node.type === 'BASE_TABLE' || node.subquery !== undefined ? folded(aliasOf(node)) : [])))
  const taken = new Set([...aliasesIn(query), ...sources.flatMap(({ fields }) => fields.map(({ name }) => folded(name)))])
  const results = new Set(selectsOf(query).flatMap(({ select_list: items = [] }) => items))
  const ofField = (name: string): string => (fieldNames.includes(folded(name)) ? `value_${name}` : name)
  // `AS key` stays ambiguous: in any other query it decides on the partition and on compaction.
  const ofAlias = (name: string): string => (/^(key|headers)$/i.test(name) ? name : ofField(name))
  for (const node of nodes) {
    for (const item of node.select_list ?? []) if (item.alias !== undefined) item.alias = ofAlias(item.alias)
    if (node.exclude_list !== undefined) node.exclude_list = node.exclude_list.map(ofField)
    for (const entry of node.qualified_exclude_list ?? []) entry.column = ofField(entry.column)
    for (const entry of node.replace_list ?? []) entry.key = ofField(entry.key)
    for (const entry of node.rename_list ?? []) [entry.key.column, entry.value] = [ofField(entry.key.column), ofAlias(entry.value)]
    const path = node.column_names
    if (path === undefined) continue
    const at = path.length > 1 && tables.has(folded(path[0]!)) ? 1 : 0
    const name = path[at]!
    const part = taken.has(folded(name)) ? undefined : recordParts.find(one => folded(recordNameOf(one)) === folded(name))
    if (part !== undefined) {
      node[ofRecordMark] = true
      if (results.has(node) && at === path.length - 1 && !isPart(part)) node.alias ??= name
    }
    if (part !== undefined || at === 0 || folded(path[0]!) !== recordAlias) node.column_names = path.with(at, part ?? ofField(name))
  }
}
