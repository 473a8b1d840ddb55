/** The names of the types DECIMAL(precision, scale). Their values are in `decimals.ts`. */

export type DecimalType = `decimal(${number},${number})`

export interface Digits {
  readonly precision: number
  readonly scale: number
}

export const precisionMax = 38

/** Returns null if tables have no such type. */
export function decimalType(precision: number, scale: number): DecimalType | null {
  const isValid = Number.isInteger(precision) && Number.isInteger(scale) && scale >= 0 && scale <= precision
  return isValid && precision >= 1 && precision <= precisionMax ? `decimal(${precision},${scale})` : null
}

/** The numbers in a text such as `decimal(10, 2)`; null for the name of another type. */
export function parsedDigits(text: string): Digits | null {
  const found = /^decimal\(\s*(\d+)\s*,\s*(\d+)\s*\)$/.exec(text)
  return found === null ? null : { precision: Number(found[1]), scale: Number(found[2]) }
}

/** The type that such a text names, or null. */
export function parsedDecimalType(text: string): DecimalType | null {
  const digits = parsedDigits(text)
  return digits === null ? null : decimalType(digits.precision, digits.scale)
}

export function isDecimal(type: string): type is DecimalType {
  return type.startsWith('decimal(')
}

export function digitsOf(type: DecimalType): Digits {
  const comma = type.indexOf(',')
  return { precision: Number(type.slice('decimal('.length, comma)), scale: Number(type.slice(comma + 1, -1)) }
}

/** Returns the smallest decimal that holds the values of both types, or null if there is none. */
export function widerDecimal(first: string, second: string): DecimalType | null {
  const [a, b] = [parsedDigits(first), parsedDigits(second)]
  if (a === null || b === null) return null
  const scale = Math.max(a.scale, b.scale)
  return decimalType(Math.max(a.precision - a.scale, b.precision - b.scale) + scale, scale)
}
