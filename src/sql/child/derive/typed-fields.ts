/** Relates typed columns to the fields that producers write. */
import { isMoneyType } from '../../../../storage/values/json-forms/quoted-values.ts'
import { listStep } from '../../../../storage/values/repeats.ts'
import { columnName, fieldName, groupKind, ownerOf } from '../../../../storage/values/value-fields.ts'
import type { ValueField } from '../../../../storage/values/value-fields.ts'
import { folded } from '../../sql-text.ts'

/** A field whose column is a text, or a list of texts. */
export interface TextColumn {
  readonly path: readonly string[]
  readonly isList: boolean
}

/** Whether this is an extra column beside the main column of its field, for values of another type or for nanoseconds. */
export function isFurther({ name, field = '' }: ValueField): boolean {
  const [suffix] = /:\w+$| nanos$|^\0.*/.exec(field) ?? []
  return suffix !== undefined && !name.includes(suffix)
}

/** Whether the column has amounts in quotes, or lists of them. */
export function hasAmounts({ type, sqlType }: Pick<ValueField, 'type' | 'sqlType'>): boolean {
  while (typeof type === 'object' && groupKind(type) === 'list') type = itemOf(type).type
  return sqlType !== undefined && typeof type === 'string' && isMoneyType(type)
}

/** The name that the producer has written for the field of a column. */
export function writtenName(column: ValueField, isTopLevel: boolean): string {
  if (column.field === undefined) return isTopLevel ? fieldName(column.name) : column.name
  return isFurther(column) ? column.field.replace(/(:timestamp)?:\w+$| nanos$/, '') : column.field
}

/** The name in lower case of the column for a field. */
export function columnOf(field: string, isTopLevel: boolean): string {
  return folded(columnName(field, isTopLevel))
}

/** Returns the dotted paths of the fields that any spelling fills, because their columns were named before a message had them. */
export function unspelledIn(fields: readonly ValueField[], parent = ''): Set<string> {
  return new Set(
    fields.flatMap(field => {
      const path = parent + writtenName(field, parent === '')
      let { type } = field
      while (typeof type === 'object' && groupKind(type) === 'list') type = itemOf(type).type
      return [...(ownerOf(field) === null ? [path] : []), ...(typeof type === 'object' ? unspelledIn(type, `${path}.`) : [])]
    }),
  )
}

/** Returns the dotted paths of the scalar fields, without those whose object has a column for the same name in another letter case. */
export function singleScalarsIn(fields: readonly ValueField[], parent = ''): string[] {
  const nameOf = (field: ValueField): string => writtenName(field, parent === '')
  const mains = fields.filter(field => !isFurther(field))
  const byName = Map.groupBy(mains, field => nameOf(field).toLowerCase())
  return mains.flatMap(field => {
    let { type } = field
    if (typeof type === 'string') return byName.get(nameOf(field).toLowerCase())!.length === 1 ? parent + nameOf(field) : []
    while (typeof type === 'object' && groupKind(type) === 'list') type = itemOf(type).type
    return typeof type === 'object' && groupKind(type) === 'struct' ? singleScalarsIn(type, `${parent}${nameOf(field)}.`) : []
  })
}

export function textColumnsIn(fields: readonly ValueField[], parent: readonly string[] = []): TextColumn[] {
  return fields.flatMap(field => {
    const path = [...parent, writtenName(field, parent.length === 0)]
    let { type } = field
    while (typeof type === 'object' && groupKind(type) === 'list') type = itemOf(type).type
    if (isFurther(field)) return []
    if (typeof type === 'object') return groupKind(type) === 'struct' ? textColumnsIn(type, path) : []
    return type === 'string' ? [{ path, isList: field.type !== 'string' }] : []
  })
}

/** The elements of a list, or the values of a map. */
export function itemOf(group: readonly ValueField[]): ValueField {
  return (group[0]!.type as readonly ValueField[]).at(-1)!
}

export function withItem(list: ValueField, item: ValueField): ValueField {
  return { ...list, type: [{ name: listStep, type: [item] }] }
}
