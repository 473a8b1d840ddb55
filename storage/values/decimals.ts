/**
 * Leaves of the type DECIMAL. A value is the number times ten to the scale, as an integer of 128 bits in four words, the lowest first.
 * Readers fail on more digits than the precision allows, so the functions that store a value check that.
 */
import type { LeafColumn, LeafValues } from './leaf-column.ts'

/** Maximum length of a decimal in a message that is parsed. It exceeds 16 because the number may have many trailing zeros. */
const unscaledBytesMax = 64
const scaleMax = 99
const powers = Array.from({ length: 2 * scaleMax + 1 }, (_, digits) => 10n ** BigInt(digits))
const words = new Int32Array(4)
const wordBytes = new Uint8Array(words.buffer)
const halves = new BigInt64Array(words.buffer)
const lowHalf = new BigUint64Array(words.buffer)

/** Returns false, and stores nothing, if the number has too many digits. */
export function setUnscaled(column: LeafColumn, entry: number, unscaled: bigint): boolean {
  const limit = powers[column.precision]!
  if (unscaled >= limit || unscaled <= -limit) return false
  halves[0] = unscaled
  halves[1] = unscaled >> 64n
  column.setDecimal(entry, words[0]!, words[1]!, words[2]!, words[3]!)
  return true
}

export function unscaledAt(leaf: LeafValues, entry: number): bigint {
  for (let i = 0; i < 4; i++) words[i] = leaf.words[entry * 4 + i]!
  return scratchValue()
}

/** Like `setUnscaled`, from big-endian two's complement, as in Avro, Parquet and Kafka Connect. Returns false for an empty range. */
export function setUnscaledBytes(column: LeafColumn, entry: number, bytes: Uint8Array, start: number, end: number): boolean {
  if (!readUnscaled(bytes, start, end, wordBytes, 0)) return false
  // Seven bytes have at most 17 digits, so a column with at least that precision needs no check.
  if (end - start > 7 || column.precision < 17) return setUnscaled(column, entry, scratchValue())
  column.setDecimal(entry, words[0]!, words[1]!, words[2]!, words[3]!)
  return true
}

/** As `setUnscaled`, for a number with any scale. Returns false also if the column has too few decimal places. */
export function setScaled(column: LeafColumn, entry: number, unscaled: bigint, scale: number): boolean {
  if (Math.abs(scale) > scaleMax || (scale > column.scale && unscaled % powers[scale - column.scale]! !== 0n)) return false
  return setUnscaled(column, entry, rescaled(unscaled, scale, column.scale))
}

/** Like `setScaled`, from big-endian two's complement. */
export function setScaledBytes(column: LeafColumn, entry: number, bytes: Uint8Array, start: number, end: number, scale: number): boolean {
  if (scale === column.scale) return setUnscaledBytes(column, entry, bytes, start, end)
  const unscaled = integerOf(bytes, start, end)
  return unscaled !== null && setScaled(column, entry, unscaled, scale)
}

/** As `setScaledBytes`, but rounds half away from zero to the places of the column. Returns null if it stores nothing. */
export function setRoundedBytes(
  column: LeafColumn,
  entry: number,
  bytes: Uint8Array,
  start: number,
  end: number,
  scale: number,
): 'exact' | 'rounded' | null {
  if (setScaledBytes(column, entry, bytes, start, end, scale)) return 'exact'
  const unscaled = integerOf(bytes, start, end)
  if (unscaled === null || scale <= column.scale || scale > scaleMax) return null
  const unit = powers[scale - column.scale]!
  return setUnscaled(column, entry, (unscaled + (unscaled < 0n ? -unit : unit) / 2n) / unit) ? 'rounded' : null
}

/**
 * As `setScaled`, for the result of a computation with doubles, such as 3.3000000000000003. That has at least 14 digits, and is within a
 * thousandth of the column's last place of a value that the column can hold.
 */
export function setWithoutError(column: LeafColumn, entry: number, unscaled: bigint, scale: number): boolean {
  const size = unscaled < 0n ? -unscaled : unscaled
  if (size < powers[13]! || scale <= column.scale || scale > scaleMax) return false
  const unit = powers[scale - column.scale]!
  const rounded = (size + unit / 2n) / unit
  const error = (size - rounded * unit) * 1000n
  return error <= unit && -error <= unit && setUnscaled(column, entry, unscaled < 0n ? -rounded : rounded)
}

function integerOf(bytes: Uint8Array, start: number, end: number): bigint | null {
  if (end <= start || end - start > unscaledBytesMax) return null
  let value = BigInt((bytes[start]! << 24) >> 24)
  for (let at = start + 1; at < end; at++) value = (value << 8n) | BigInt(bytes[at]!)
  return value
}

/** Converts between scales, truncating the digits that the scale `to` lacks. Scales have at most two digits. */
export function rescaled(unscaled: bigint, from: number, to: number): bigint {
  return to === from ? unscaled : to > from ? unscaled * powers[to - from]! : unscaled / powers[from - to]!
}

/** Returns the smallest scale, at least `scaleMin`, that represents the number exactly. */
export function leastScale(unscaled: bigint, scale: number, scaleMin: number): number {
  let least = scaleMin
  while (least < scale && unscaled % powers[scale - least]! !== 0n) least++
  return least
}

/** Encodes the value in big-endian two's complement, in as few bytes as possible. */
export function twosComplement(value: bigint): Buffer {
  let length = 1
  while (BigInt.asIntN(8 * length, value) !== value) length++
  const bytes = Buffer.allocUnsafe(length)
  for (let at = length - 1, rest = value; at >= 0; at--, rest >>= 8n) bytes[at] = Number(rest & 0xffn)
  return bytes
}

/**
 * Converts big-endian two's complement into the 16 bytes of a column value at `to[at]`. Returns false if the input is empty or does not
 * fit.
 */
export function readUnscaled(bytes: Uint8Array, start: number, end: number, to: Uint8Array, at: number): boolean {
  const length = end - start
  if (length <= 0) return false
  const sign = bytes[start]! < 0x80 ? 0 : 0xff
  for (let i = 0; i < 16; i++) to[at + i] = i < length ? bytes[end - 1 - i]! : sign
  for (let i = start; i < end - 16; i++) if (bytes[i] !== sign) return false
  return to[at + 15]! >> 7 === sign >> 7
}

/** The fewest bytes that hold a value in two's complement. */
export function unscaledLength(leaf: LeafValues, entry: number): number {
  let length = 16
  while (length > 1 && byteOf(leaf, entry, length - 1) === (byteOf(leaf, entry, length - 2) < 0x80 ? 0 : 0xff)) length--
  return length
}

/** Writes the lowest `length` bytes of a value at `to[at]`, the highest of them first. */
export function writeUnscaled(leaf: LeafValues, entry: number, length: number, to: Uint8Array, at: number): void {
  for (let i = 0; i < length; i++) to[at + length - 1 - i] = byteOf(leaf, entry, i)
}

/** The number with all its decimal places. */
export function decimalText(unscaled: bigint, scale: number): string {
  const digits = String(unscaled < 0n ? -unscaled : unscaled).padStart(scale + 1, '0')
  return `${unscaled < 0n ? '-' : ''}${scale === 0 ? digits : `${digits.slice(0, -scale)}.${digits.slice(-scale)}`}`
}

function scratchValue(): bigint {
  return (halves[1]! << 64n) | lowHalf[0]!
}

function byteOf(leaf: LeafValues, entry: number, index: number): number {
  if (index >= 16) return (leaf.words[entry * 4 + 3]! >> 31) & 0xff
  return (leaf.words[entry * 4 + (index >> 2)]! >> ((index & 3) * 8)) & 0xff
}
