/** Combines the columns of a table with those that a query gets from the messages themselves. */
import type { DeltaField, DeltaType } from '../../../storage/parquet/foreign/json-text.ts'
import { folded, identifier, literal, typeText } from '../sql-text.ts'
import { NARROW_FIELDS_MAX } from '../wide-structs.ts'

export interface FurtherColumns {
  /** With the types that SQL sees. */
  readonly columns: readonly DeltaField[]
  /** Returns SQL for one of them. */
  valueOf(name: string): string
  /** Returns the relation that has them too. */
  addTo(rows: string): string
  /** Whether its lists and maps have all values. Otherwise they only add members that are NULL. */
  readonly fillsLists: boolean
}

interface Typed {
  readonly value: string
  readonly type: DeltaType
}

const indexes = new WeakMap<readonly DeltaField[], ReadonlyMap<string, DeltaField>>()

/** Ignores case, and takes constant time in a list that it has seen. */
export function fieldNamed(fields: readonly DeltaField[], name: string): DeltaField | undefined {
  return indexes.getOrInsertComputed(fields, () => new Map(fields.map(field => [folded(field.name), field]))).get(folded(name))
}

/** Where the types differ, the first one stays. */
export function joinedColumns(own: readonly DeltaField[], more: readonly DeltaField[]): DeltaField[] {
  const others = new Map(more.map(field => [folded(field.name), field]))
  const joined = own.map(field => {
    const other = others.get(folded(field.name))
    others.delete(folded(field.name))
    return other === undefined ? field : { ...field, type: joinedType(field.type, other.type) }
  })
  return [...joined, ...others.values()]
}

function joinedType(own: DeltaType, other: DeltaType): DeltaType {
  if (own.kind === 'struct' && other.kind === 'struct') return { ...own, fields: joinedColumns(own.fields, other.fields) }
  if (own.kind === 'array' && other.kind === 'array') return { ...own, element: joinedType(own.element, other.element) }
  return own.kind === 'map' && other.kind === 'map' ? { ...own, value: joinedType(own.value, other.value) } : own
}

/**
 * Returns SQL for the column or member with these names, whose joined type is `type`. A stored value stays, since another program may have
 * written it. `fail` is the SQL for a further value that the type cannot hold.
 */
export function joinedValue(sources: readonly FurtherColumns[], names: readonly string[], type: DeltaType, fail: () => string): string {
  const cast = (one: Typed, to: DeltaType): string => (typeText(one.type) === typeText(to) ? one.value : `(${one.value})::${typeText(to)}`)
  const join = (own: Typed | undefined, other: Typed | undefined, to: DeltaType, fillsLists: boolean): string => {
    if (own === undefined || other === undefined) return cast((own ?? other)!, to)
    const [stored, further] = [cast(own, to), cast(other, to)]
    if (other.type.kind !== to.kind || (to.kind === 'primitive' && typeText(other.type) !== typeText(to)))
      return `coalesce(${stored}, CASE WHEN ${other.value} IS NOT NULL THEN ${fail()} END)`
    if (to.kind === 'primitive') return `coalesce(${stored}, ${further})`
    if (to.kind !== 'struct' || other.type.kind !== 'struct' || (fillsLists && leafCount(to) > NARROW_FIELDS_MAX))
      return fillsLists ? `coalesce(${further}, ${stored})` : stored
    const members = to.fields.flatMap(({ name, type: inner }) => {
      const member = memberOf(other, name)
      return member === undefined ? [] : `${identifier(name)} := ${join(memberOf(own, name), member, inner, fillsLists)}`
    })
    return `CASE WHEN ${other.value} IS NULL THEN ${stored} ELSE struct_update(${stored}, ${members.join(', ')}) END`
  }
  const joined = sources.reduce<Typed | undefined>((own, source) => {
    const top = fieldNamed(source.columns, names[0]!)
    const other = names.slice(1).reduce(memberOf, top && { value: source.valueOf(top.name), type: top.type })
    if (own === undefined || other === undefined) return own ?? other
    const to = joinedType(own.type, other.type)
    return { type: to, value: `(${join(own, other, to, source.fillsLists)})` }
  }, undefined)
  return cast(joined!, type)
}

function memberOf(struct: Typed | undefined, name: string): Typed | undefined {
  const member = struct?.type.kind === 'struct' ? fieldNamed(struct.type.fields, name) : undefined
  return member && { value: `${struct!.value}[${literal(member.name)}]`, type: member.type }
}

function leafCount(type: DeltaType): number {
  return type.kind === 'struct' ? type.fields.reduce((sum, field) => sum + leafCount(field.type), 0) : 1
}
