/**
 * Converts column values to the types of a message schema. Other programs choose the types of the columns that they add, so a value of
 * another type is accepted if the conversion loses nothing.
 */
import { parsedDigits } from '../../../values/decimal-type.ts'
import type { DeltaField, DeltaType } from '../json-text.ts'
import { unscaledOf } from '../scalar-text.ts'

/** A value of a column that is not null, with its Delta type. `value` is what `cellReader` reads from a Parquet file. */
export interface Cell {
  readonly type: DeltaType
  readonly value: unknown
}

/** A value of a row does not fit the type of its field in the schema. */
export class MisfitError extends Error {
  override readonly name = 'MisfitError'
  /** The names of the fields around the value, from the outermost. */
  readonly path: string[] = []
}

const INTEGER = /^(byte|short|integer|long)$/
const DAY_MS = 86_400_000

export function cellOf(type: DeltaType, value: unknown): Cell | null {
  return value === null || value === undefined ? null : { type, value }
}

/** Throws MisfitError for NULL. */
export function present(cell: Cell | null): Cell {
  if (cell === null) throw new MisfitError('it is NULL, and the schema has no default for it')
  return cell
}

export function typeNameOf({ type }: Cell): string {
  return type.kind === 'primitive' ? type.name : type.kind
}

export function misfit(cell: Cell, wanted: string): MisfitError {
  return new MisfitError(`a value of type ${typeNameOf(cell)} is no ${wanted}`)
}

/** Runs `write`, and adds the field's name to the path of a MisfitError that it throws. */
export function inField(name: string, write: () => void): void {
  try {
    write()
  } catch (error) {
    if (error instanceof MisfitError) error.path.unshift(name)
    throw error
  }
}

const columnsByField = new WeakMap<readonly DeltaField[], ReadonlyMap<string, readonly DeltaField[]>>()

/**
 * Returns the value of a schema field in a struct. A field whose type has changed has several columns; the newest one with a value is used.
 */
export function memberOf(struct: Cell | null, field: string): Cell | null {
  if (struct === null) return null
  if (struct.type.kind !== 'struct') throw misfit(struct, 'record')
  const { fields } = struct.type
  let columns = columnsByField.get(fields)
  if (columns === undefined) columnsByField.set(fields, (columns = Map.groupBy(fields.toReversed(), fieldNameOf)))
  for (const { physicalName, type } of [...(columns.get(field) ?? []), ...(columns.get(anyCase(field)) ?? [])]) {
    const cell = cellOf(type, (struct.value as ReadonlyMap<string, unknown>).get(physicalName))
    if (cell !== null) return cell
  }
  return null
}

/**
 * Returns the schema field of a column. `owner` is `<field>` or `<field>:<type>`; a column without one matches by its name, in any letter
 * case.
 */
function fieldNameOf({ name, owner }: DeltaField): string {
  return owner === undefined ? anyCase(name) : owner.replace(/:.*/, '')
}

function anyCase(name: string): string {
  return `(${name.toLowerCase().replace(' ', '_')})`
}

export function elementsOf(cell: Cell): (Cell | null)[] {
  const { type } = cell
  if (type.kind !== 'array') throw misfit(cell, 'list')
  return (cell.value as unknown[]).map(value => cellOf(type.element, value))
}

export function entriesOf(cell: Cell): (readonly [Cell | null, Cell | null])[] {
  const { type } = cell
  if (type.kind !== 'map') throw misfit(cell, 'map')
  return (cell.value as [unknown, unknown][]).map(([key, value]) => [cellOf(type.key, key), cellOf(type.value, value)])
}

export function booleanOf(cell: Cell): boolean {
  if (typeof cell.value !== 'boolean') throw misfit(cell, 'boolean')
  return cell.value
}

/** The bytes of text or of a binary value. */
export function bytesOf(cell: Cell): Uint8Array {
  if (typeNameOf(cell) === 'binary') return cell.value as Uint8Array
  return Buffer.from(textOf(cell))
}

export function textOf(cell: Cell): string {
  if (typeof cell.value !== 'string') throw misfit(cell, 'string')
  return cell.value
}

export function floatOf(cell: Cell): number {
  const name = typeNameOf(cell)
  const decimal = parsedDigits(name)
  if (decimal !== null) return Number(`${unscaledOf(cell.value as Uint32Array)}e-${decimal.scale}`)
  if (name !== 'float' && name !== 'double' && !INTEGER.test(name)) throw misfit(cell, 'number')
  return Number(cell.value)
}

/** The number times 10^scale. */
export function scaledOf(cell: Cell, scale: number): bigint {
  const name = typeNameOf(cell)
  if (INTEGER.test(name)) return BigInt(cell.value as number | bigint) * 10n ** BigInt(scale)
  const decimal = parsedDigits(name)
  const [digits, from] = decimal === null ? digitsOf(cell) : [unscaledOf(cell.value as Uint32Array), decimal.scale]
  const factor = 10n ** BigInt(Math.abs(scale - from))
  if (scale < from && digits % factor !== 0n) throw new MisfitError(`a number has more than ${scale} digits after the point`)
  return scale < from ? digits / factor : digits * factor
}

/** The shortest digits of a floating-point number, and their scale. */
function digitsOf(cell: Cell): [bigint, number] {
  const number = floatOf(cell)
  if (!Number.isFinite(number)) throw new MisfitError(`${number} is no exact number`)
  const [mantissa, exponent] = number.toExponential().split('e') as [string, string]
  const [whole, fraction = ''] = mantissa.split('.')
  return [BigInt(whole! + fraction), fraction.length - Number(exponent)]
}

export function integerOf(cell: Cell, bits: number, isSigned = true): bigint {
  const integer = scaledOf(cell, 0)
  if ((isSigned ? BigInt.asIntN(bits, integer) : BigInt.asUintN(bits, integer)) === integer) return integer
  throw new MisfitError(`${integer} is no ${isSigned ? '' : 'unsigned '}integer of ${bits} bits`)
}

export function daysOf(cell: Cell): bigint {
  return typeNameOf(cell) === 'date' ? BigInt(Number(cell.value) / DAY_MS) : integerOf(cell, 32)
}

/** Returns the time since the epoch in units of `unitMicros` microseconds, rounded down. An integer is taken to have that unit already. */
export function timeOf(cell: Cell, unitMicros: bigint): bigint {
  const name = typeNameOf(cell)
  if (name !== 'date' && !name.startsWith('timestamp')) return integerOf(cell, 64)
  const micros = name === 'date' ? BigInt(Number(cell.value)) * 1000n : (cell.value as bigint)
  return micros / unitMicros - (micros % unitMicros < 0n ? 1n : 0n)
}
