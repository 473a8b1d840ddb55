/** Lists the values in the messages of a derived topic, so that its table can get the types of its query. */
import { groupKind } from '../../../../../storage/values/value-fields.ts'
import type { ValueField } from '../../../../../storage/values/value-fields.ts'
import type { Leaf } from '../../../derive/calls.ts'
import { hasDecodedFields } from '../../../derive/decoded-fields.ts'
import type { SourceShape, UsedField } from '../../../derive/plan.ts'
import { folded } from '../../../sql-text.ts'
import { duckdb } from '../../duckdb.ts'
import { leavesOf } from './outputs.ts'
import type { Output, RecordParts } from './outputs.ts'
import { hasAmounts, isFurther, itemOf, writtenName } from '../typed-fields.ts'

/** `widened` is what the query returns if its integer fields have fractions. `hasParts` tells the columns that may have recursive parts. */
export function leavesIn(
  { members }: RecordParts,
  outputs: readonly Output[],
  widened: readonly Output[],
  sources: readonly Required<Pick<SourceShape, 'fields' | 'copies'>>[],
  hasParts: (column: string) => boolean,
): Leaf[] {
  const whole = outputs.find(({ name, type }) => folded(name) === 'value' && type.typeId === duckdb.DuckDBTypeId.STRUCT)
  const roots = whole === undefined ? members.map(one => ({ ...one, root: [one.field] })) : [{ ...whole, root: [] }]
  return roots.flatMap(({ name, type, root }, member) => {
    const others = leavesOf(widened.find(other => other.name === name)?.type ?? type, [])
    const copies = sources.map(source => source.copies.find(copy => copy.member === member))
    return leavesOf(type, []).flatMap(({ path, hint, opaque }, at) => {
      const written = copies.map((copy, source) => copy && writtenBelow(sources[source]!.fields, copy.path, path))
      const leaf = {
        path: [...root, ...(written.find(one => one !== undefined)?.names ?? path)],
        copied: copies.map((copy, source) => (copy === undefined ? null : [...copy.path, ...written[source]!.names])),
        // Under a hint, "2.1" would equal "2.10". Without one, the table treats amounts in quotes as its source does.
        hint: written.some(one => one?.isAmount) ? null : hint,
        mayWiden: hint !== others[at]?.hint,
      }
      const isPart = written.some(one => (one === undefined ? hint === null && hasParts(name) : one.isPart))
      if (!isPart || opaque === undefined) return leaf
      // A recursive part becomes a text, since the paths of a tree would use up all columns. In a list, it is a map of texts.
      const text = { ...leaf, hint: 'text', path: opaque === 'value' ? leaf.path : [...leaf.path, '*'] }
      return opaque === 'value' ? text : [{ ...leaf, hint: 'map' }, text]
    })
  })
}

/** Returns the producer's names for a path of `columns` within the field at `path`. A copy has these, such as `unit price`. */
function writtenBelow(
  fields: readonly ValueField[],
  path: readonly string[],
  columns: readonly string[],
): { names: string[]; isPart: boolean; isAmount: boolean } {
  let field: UsedField | undefined
  for (const [depth, name] of path.entries())
    field = (depth === 0 ? fields : membersOf(field)).find(one => !isFurther(one) && writtenName(one, depth === 0) === name)
  const names = columns.map(name => {
    field = membersOf(field).find(one => folded(one.name) === folded(name))
    return field === undefined ? name : writtenName(field, false)
  })
  return { names, isPart: field !== undefined && hasDecodedFields([field]), isAmount: field !== undefined && hasAmounts(field) }
}

/** As in type hints, a list has the members of its elements, and `*` stands for the values of a map. */
function membersOf(field: ValueField | undefined): readonly ValueField[] {
  if (typeof field?.type !== 'object') return []
  if (groupKind(field.type) === 'struct') return field.type
  const inner = itemOf(field.type)
  return groupKind(field.type) === 'list' ? membersOf(inner) : [{ ...inner, name: '*' }]
}
