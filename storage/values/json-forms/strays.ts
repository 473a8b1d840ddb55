/**
 * Detects *strays*: values that the column of their field cannot hold, even with a wider type. They go to a sibling column `<name>_<type>`.
 */
import type { FieldNode, Shape } from '../field-node.ts'
import { kind } from '../json/json-syntax.ts'
import { LeafColumn } from '../leaf-column.ts'
import type { LeafType } from '../leaf-column.ts'
import { remembered } from '../remembered.ts'
import { pathLengthMax } from '../schema-growth.ts'
import { joinedType } from '../wider-types.ts'
import { hasOnlyIds, isEmpty } from './json-tree.ts'
import type { JsonValue } from './json-tree.ts'
import { neededType, newScan, scalarType } from './scalar-readers.ts'
import type { Slot } from './slot.ts'

const scan = newScan()
/** Scratch columns, by type. Each holds one value at a time. */
const sampleOf = remembered(type => new LeafColumn(type as LeafType, ['']))

/** Whether a column gets a wider type for a value of this type. */
type Widens = (column: FieldNode, type: LeafType) => boolean

/** Whether a slot (the columns for one place in the documents) can hold a value. The members of a struct are not checked. */
export function holds(slot: Slot, bytes: Buffer, value: JsonValue, widens?: Widens): boolean {
  const { node, read, item, hint } = slot
  if (value.kind === kind.null || node.type === 'string') return true
  if (read === null) {
    if (value.kind !== (node.type === 'list' ? kind.array : kind.object)) return isEmpty(value)
    return item === null || value.items.every(inner => holds(item, bytes, inner.value, widens))
  }
  const sample = sampleOf(node.type)
  const fits = read(sample, 0, bytes, value.start, value.end, scan)
  sample.clearRow(0)
  return fits || (hint === undefined && widens?.(node, neededType(node, bytes, value.start, value.end, scan)) === true)
}

/**
 * Returns the narrowest type for a stray whose column has a path of length `depth`. A value with no inferable type, or with mixed types,
 * becomes JSON text.
 */
export function strayShape(bytes: Buffer, value: JsonValue, depth: number): Shape {
  return shapeOf(bytes, [value], depth)
}

function shapeOf(bytes: Buffer, all: readonly JsonValue[], depth: number): Shape {
  const values = all.filter(value => value.kind !== kind.null)
  const first = values.find(value => value.hasScalar)
  if (first === undefined || values.some(value => value.kind !== first.kind && !(isEmpty(value) && first.items.length > 0))) return 'string'
  if (first.items.length === 0) {
    const types = new Set(values.map(({ start, end }) => scalarType(bytes, start, end, scan)))
    return types.values().reduce((a, b) => joinedType(a, b) ?? 'string')
  }
  if (depth + 2 > pathLengthMax || hasOnlyIds(first)) return 'string'
  if (first.kind === kind.object) return 'struct'
  const elements = values.flatMap(({ items }) => items.map(item => item.value))
  return { element: shapeOf(bytes, elements, depth + 2) }
}
