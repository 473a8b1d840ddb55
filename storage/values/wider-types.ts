/** Which types of columns can take the values of which others. With the format `auto`, a field keeps one column while its type widens. */
import { digitsOf, isDecimal, precisionMax } from './decimal-type.ts'
import type { LeafType } from './leaf-column.ts'

/** The type for a column that has both fractions and integers that a DOUBLE would round. */
const wideFraction: LeafType = 'decimal(38,18)'

/** The narrowest type for the values of two types that messages declare; null if there is none. */
export function joinedType(a: LeafType, b: LeafType): LeafType | null {
  if (a === b) return a
  const areAmong = (...types: LeafType[]): boolean => types.includes(a) && types.includes(b)
  if (areAmong('integer', 'long')) return 'long'
  if (areAmong('integer', 'long', 'float', 'double')) return 'double'
  if (areAmong('date', 'timestamp')) return 'timestamp'
  const scales = [a, b].map(type => (isDecimal(type) ? digitsOf(type).scale : type === 'long' || type === 'integer' ? 0 : NaN))
  return scales.some(Number.isNaN) ? null : `decimal(${precisionMax},${Math.max(...scales)})`
}

/**
 * Returns the wider type for a JSON column that cannot hold a value of the type `value`. Null if the two are of different kinds: one string
 * among numbers or times must not turn the column of a whole table into text.
 */
export function inferredType(column: LeafType, value: LeafType, isMoney: boolean): LeafType | null {
  if (column === 'double') return value === 'long' || isDecimal(value) ? wideFraction : null
  if (isMoney) return value === 'long' || value === 'double' || isDecimal(value) ? wideFraction : null
  if (column === 'decimal(38,0)') return value === 'double' || value === wideFraction ? wideFraction : null
  const joined = joinedType(column, value)
  return joined === column ? null : joined
}

/** Returns the type that satisfies two wanted types for one column. If there is none, returns the first. */
export function widestOf(a: LeafType, b: LeafType): LeafType {
  if (a === 'string' || b === 'string') return 'string'
  return joinedType(a, b) ?? ([a, b].includes('double') && [a, b].some(isDecimal) ? wideFraction : a)
}
