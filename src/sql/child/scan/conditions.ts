/**
 * The conditions that a scan puts on rows, and the test whether rows within given bounds can meet them. If a bound is unknown, the rows may
 * match.
 */
import type { DeltaField, DeltaType } from '../../../../storage/parquet/foreign/json-text.ts'

/** A column, followed by the fields of structs that lead to a value. */
export type FieldPath = readonly DeltaField[]

/** Integers, booleans, days, microseconds and unscaled decimals are bigints. Floats are numbers and never NaN. Texts are UTF-8. */
export type Scalar = bigint | number | Uint8Array

export type Comparison = '<' | '<=' | '=' | '<>' | '>=' | '>'

export type Condition =
  | { readonly kind: 'and' | 'or'; readonly parts: readonly Condition[] }
  | { readonly kind: 'null' | 'notNull'; readonly path: FieldPath }
  | { readonly kind: Comparison; readonly path: FieldPath; readonly value: Scalar }

/** `min` and `max` bound the values that are neither null nor NaN. They need not occur in any row. */
export interface Bounds {
  readonly min?: Scalar | undefined
  readonly max?: Scalar | undefined
  readonly nulls?: 'none' | 'all' | undefined
}

export type BoundsOf = (path: FieldPath) => Bounds

export const always: Condition = { kind: 'and', parts: [] }

export function mayMatch(condition: Condition, boundsOf: BoundsOf): boolean {
  if ('parts' in condition) return condition.parts[condition.kind === 'and' ? 'every' : 'some'](part => mayMatch(part, boundsOf))
  const { min, max, nulls } = boundsOf(condition.path)
  if (!('value' in condition)) return nulls !== (condition.kind === 'null' ? 'none' : 'all')
  if (nulls === 'all') return false
  const { kind, value } = condition
  const [low, high] = [min === undefined ? -1 : compare(min, value), max === undefined ? 1 : compare(max, value)]
  // In DuckDB, NaN is greater than every number.
  const mayBeNaN = typeof value === 'number'
  switch (kind) {
    case '<':
      return low < 0
    case '<=':
      return low <= 0
    case '=':
      return low <= 0 && high >= 0
    case '<>':
      return mayBeNaN || low !== 0 || high !== 0
    case '>=':
      return mayBeNaN || high >= 0
    case '>':
      return mayBeNaN || high > 0
  }
}

/** Both values must be of the same kind. -0 equals 0. */
export function compare(a: Scalar, b: Scalar): number {
  if (a instanceof Uint8Array) return Buffer.compare(a, b as Uint8Array)
  return a < (b as typeof a) ? -1 : a > (b as typeof a) ? 1 : 0
}

/** Drops bounds that contradict each other: they come from a faulty writer. */
export function checkedBounds(min: Scalar | undefined, max: Scalar | undefined, nulls: Bounds['nulls']): Bounds {
  if (nulls === 'all' && (min !== undefined || max !== undefined)) return {}
  return min !== undefined && max !== undefined && compare(min, max) > 0 ? {} : { min, max, nulls }
}

/** A bound above all texts that begin with `prefix`: UTF-8 has no byte 0xFF. */
export function afterPrefix(prefix: Uint8Array): Uint8Array {
  return Buffer.concat([prefix, Uint8Array.of(0xff)])
}

export function pathsOf(condition: Condition): FieldPath[] {
  return 'parts' in condition ? condition.parts.flatMap(pathsOf) : [condition.path]
}

/** Widens the condition so that it also admits rows that would match if a null in a column for which `isDoubtful` holds were some value. */
export function despiteNulls(condition: Condition, isDoubtful: (column: DeltaField) => boolean): Condition {
  if ('parts' in condition) return { ...condition, parts: condition.parts.map(part => despiteNulls(part, isDoubtful)) }
  return isDoubtful(condition.path[0]!) ? { kind: 'or', parts: [condition, { kind: 'null', path: condition.path }] } : condition
}

/** Returns the condition for another table. A part admits all rows if `pathOf` finds no counterpart for it. */
export function withPaths(condition: Condition, pathOf: (path: FieldPath) => FieldPath | null): Condition {
  if ('parts' in condition) return { ...condition, parts: condition.parts.map(part => withPaths(part, pathOf)) }
  const path = pathOf(condition.path)
  return path === null ? always : { ...condition, path }
}

export type ValueKind = 'integer' | 'decimal' | 'float' | 'string' | 'binary' | 'boolean' | 'date' | 'timestamp' | 'timestamp_ntz'

/** Null for the types that have no bounds. */
export function kindOf(type: DeltaType): ValueKind | null {
  if (type.kind !== 'primitive' || /^(variant|void|time|interval|json)$/.test(type.name)) return null
  if (/^(byte|short|integer|long)$/.test(type.name)) return 'integer'
  return type.name.startsWith('decimal') ? 'decimal' : type.name === 'double' ? 'float' : (type.name as ValueKind)
}

/** Digits after the point; 0 for other types than decimals. */
export function scaleOf(type: DeltaType): number {
  return type.kind === 'primitive' ? Number(/(\d+)\)$/.exec(type.name)?.[1] ?? 0) : 0
}

export function typeAt(path: FieldPath): DeltaType {
  return path.at(-1)!.type
}
