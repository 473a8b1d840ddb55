/**
 * Tracks types that are widened while a table is attached. Files are read with the wide type, which may print a value differently: 1.5
 * becomes 1.50, and a date gets a time of day. The earlier types are therefore remembered, so that records keep their bytes and equal keys
 * keep their partition.
 *
 * Source: Delta PROTOCOL, "Type Widening".
 */
import { parsedDigits } from '../../values/decimal-type.ts'
import type { DeltaField, DeltaType, EarlierType, PrimitiveType } from './json-text.ts'

export interface WidenedType extends EarlierType {
  /** Physical names of the column and of fields of structs; `element`, `key` and `value` in lists and maps. */
  readonly path: readonly string[]
}

/** Maps a primitive type. `field` is the innermost field that contains it. */
type Change = (type: PrimitiveType, path: readonly string[], field: DeltaField) => DeltaType

const INTEGERS = ['byte', 'short', 'integer', 'long']

/** Whether the protocol allows this change of a type. */
export function isWidening(from: string, to: string): boolean {
  const rank = INTEGERS.indexOf(from)
  const wide = parsedDigits(to)
  if (wide !== null) {
    const narrow = rank < 0 ? parsedDigits(from) : { precision: from === 'long' ? 20 : 10, scale: 0 }
    return narrow !== null && wide.scale >= narrow.scale && wide.precision - wide.scale >= narrow.precision - narrow.scale
  }
  if (to === 'double') return from === 'float' || (rank >= 0 && from !== 'long')
  return to === 'timestamp_ntz' ? from === 'date' : rank >= 0 && INTEGERS.indexOf(to) > rank
}

/**
 * Returns the entries of `known` whose path still exists in `after`, plus the types of `before` that `after` widens. The new widenings
 * apply from the offset `next` on.
 */
export function widenedTypes(
  known: readonly WidenedType[],
  before: readonly DeltaField[],
  after: readonly DeltaField[],
  next: number,
): WidenedType[] {
  if (known.length === 0 && !JSON.stringify(after).includes('"hasTypeChanges":true')) return []
  const [old, young] = [leavesOf(before), leavesOf(after)]
  const widened = known.filter(({ path }) => young.has(keyOf(path)))
  for (const [key, { name, path, field }] of young) {
    const earlier = old.get(key)?.name ?? name
    if (field.hasTypeChanges === true && earlier !== name && isWidening(earlier, name)) widened.push({ path, name: earlier, below: next })
  }
  return widened
}

export function withEarlierTypes(fields: readonly DeltaField[], widened: readonly WidenedType[]): readonly DeltaField[] {
  if (widened.length === 0) return fields
  const byPath = Map.groupBy(widened, ({ path }) => keyOf(path))
  return changed(fields, [], (type, path) => {
    // RESTORE or an overwrite can undo a widening.
    const earlier = byPath.get(keyOf(path))?.filter(({ name }) => isWidening(name, type.name))
    return earlier === undefined ? type : { ...type, earlier }
  })
}

/** Returns the fields without those earlier types that had already been widened when the row with this offset was added. */
export function typesAt(fields: readonly DeltaField[], offset: number): readonly DeltaField[] {
  return changed(fields, [], type => ({ ...type, earlier: type.earlier?.filter(({ below }) => offset < below) ?? [] }))
}

function leavesOf(fields: readonly DeltaField[]): Map<string, { name: string; path: readonly string[]; field: DeltaField }> {
  const leaves: ReturnType<typeof leavesOf> = new Map()
  changed(fields, [], (type, path, field) => {
    leaves.set(keyOf(path), { name: type.name, path, field })
    return type
  })
  return leaves
}

function changed(fields: readonly DeltaField[], parent: readonly string[], change: Change): DeltaField[] {
  return fields.map(field => {
    const within = (type: DeltaType, path: readonly string[]): DeltaType => {
      switch (type.kind) {
        case 'primitive':
          return change(type, path, field)
        case 'struct':
          return { ...type, fields: changed(type.fields, path, change) }
        case 'array':
          return { ...type, element: within(type.element, [...path, 'element']) }
        case 'map':
          return { ...type, key: within(type.key, [...path, 'key']), value: within(type.value, [...path, 'value']) }
      }
    }
    return { ...field, type: within(field.type, [...parent, field.physicalName]) }
  })
}

function keyOf(path: readonly string[]): string {
  return JSON.stringify(path)
}
