/**
 * A cursor over one leaf column of an Avro or Protobuf schema. *Reading* a message stores its values in the column; *printing* consumes the
 * entries of a row to reproduce the message's bytes.
 */
import { isUtf8 } from 'node:buffer'
import { wellFormed } from '../json/json-syntax.ts'
import type { LeafColumn, LeafValues } from '../leaf-column.ts'
import type { PrintedBytes } from '../printed-bytes.ts'
import { firstEntry } from '../repeats.ts'
import { CachedView, copyShort, shortMax } from '../short-ranges.ts'
import { malformed } from './wire-input.ts'
import type { WireInput } from './wire-input.ts'

export const two32 = 4_294_967_296

const words = new Int32Array(2)
const doubles = new Float64Array(words.buffer)
const singles = new Float32Array(words.buffer)
const longs = new BigInt64Array(words.buffer)

/** A node of a codec (`codec.ts`), the tree that reads and prints the values of one schema. */
export interface Part {
  readonly leaves: readonly LeafCursor[]
  /**
   * Reads the part into its leaves. `repetition` is the repetition level of the first entry in each leaf. Unless `print` is sure to yield
   * the same bytes, it must call `WireInput.doubt`, which records that printing may differ.
   */
  readonly read: (row: number, repetition: number) => void
  /** Consumes at least one entry of each leaf. Throws `malformed` for a value, such as another program's, that the format cannot hold. */
  readonly print: () => void
}

/** The methods for printing consume the next entry. They return zero for NULL, and throw `malformed` for a number that their type cannot hold. */
export class LeafCursor {
  /** A printer replaces it with a leaf of the same type and path, for other rows. */
  values: LeafValues
  /** The same leaf as `values`, but writable. Only a codec that reads may use it. */
  readonly column: LeafColumn
  readonly depth: number
  /** If set, printing a NULL throws `malformed`, because zero would be an invented value. */
  isRequired = false
  /** The upper 32 bits of the last `long`. */
  high = 0
  /** The remainder of the last `quotient`. */
  rest = 0
  /** A BIGINT or FLOAT column may have become DOUBLE. */
  readonly #isDouble: boolean
  readonly #isText: boolean
  readonly #view = new CachedView()
  #at = 0
  #end = 0

  constructor(values: LeafValues) {
    this.values = values
    this.column = values as LeafColumn
    this.depth = values.path.length
    this.#isDouble = values.type === 'double'
    this.#isText = values.type === 'string'
  }

  setNull(row: number, repetition: number, level: number): void {
    this.column.setNull(this.column.entry(row, repetition), level)
  }

  setWord(row: number, repetition: number, word: number): void {
    this.column.setWord(this.column.entry(row, repetition), word)
  }

  setWords(row: number, repetition: number, low: number, high: number): void {
    this.column.setWords(this.column.entry(row, repetition), low, high)
  }

  /** Stores an unsigned 64-bit integer in a DECIMAL column. */
  setUnsignedLong(row: number, repetition: number, low: number, high: number): void {
    this.column.setDecimal(this.column.entry(row, repetition), low, high, 0, 0)
  }

  /** Stores the input's bytes from `start` to its current position. In a STRING, invalid UTF-8 is replaced by U+FFFD. */
  setBytes(row: number, repetition: number, input: WireInput, start: number): void {
    const { column } = this
    const length = input.at - start
    const entry = column.entry(row, repetition)
    const at = column.begin(entry, length)
    const isAscii = length === 0 || (length <= shortMax && copyShort(column.view, at, input.view, start, length))
    if (isAscii) column.end(entry, at + length)
    else this.#setOther(entry, input, input.bytes.subarray(start, input.at))
  }

  /** Stores `(low, high) * factor + rest`. If that needs more than 64 bits, it stores NULL and returns false. */
  setProduct(row: number, repetition: number, low: number, high: number, factor: number, rest: number): boolean {
    const product = (high * two32 + (low >>> 0)) * factor
    if (Math.abs(product) < 2 ** 52) {
      this.setWords(row, repetition, (product + rest) | 0, Math.floor((product + rest) / two32))
      return true
    }
    const exact = longOf(low, high) * BigInt(factor) + BigInt(rest)
    longs[0] = exact
    const fits = longs[0] === exact
    if (fits) this.setWords(row, repetition, words[0]!, words[1]!)
    else this.setNull(row, repetition, this.depth - 1)
    return fits
  }

  /** Goes to the first entry of a row. */
  open(row: number): void {
    const { repeats, levels } = this.values
    const end = repeats === null ? row + 1 : firstEntry(repeats, row + 1)
    this.#at = repeats === null ? row : firstEntry(repeats, row)
    this.#end = end < levels.length ? end : levels.length
  }

  /** Returns the definition level of the next entry, without consuming it. */
  level(): number {
    return this.#at < this.#end ? this.values.levels[this.#at]! : 0
  }

  /** Whether the next entry begins a further element of the list with this repetition level. */
  continues(repetition: number): boolean {
    return this.#at < this.#end && this.values.repeats!.levels[this.#at] === repetition
  }

  skip(): void {
    this.#at++
  }

  /** Consumes the next entry. Returns its index, or -1 for NULL. */
  next(): number {
    const at = this.#at++
    if (at < this.#end && this.values.levels[at] === this.depth) return at
    if (this.isRequired) throw malformed
    return -1
  }

  /** Returns the length in bytes of an entry that `next` has returned. */
  lengthOf(entry: number): number {
    return entry < 0 ? 0 : this.values.ends[entry]! - this.values.starts[entry]!
  }

  /** Appends the first `length` bytes of that entry. */
  append(out: PrintedBytes, entry: number, length: number): void {
    if (length === 0) return
    const { bytes, starts } = this.values
    const start = starts[entry]!
    if (length > shortMax) return out.append(bytes, start, start + length)
    out.reserve(length)
    copyShort(out.view, out.used, this.#view.of(bytes), start, length)
    out.used += length
  }

  word(): number {
    const at = this.next()
    return at < 0 ? 0 : this.values.words[at]!
  }

  /** Returns the lower of 64 bits, and sets `high`. */
  bits(): number {
    const at = this.next()
    this.high = at < 0 ? 0 : this.values.words[at * 2 + 1]!
    return at < 0 ? 0 : this.values.words[at * 2]!
  }

  /** Like `bits`, for an integer. A value in a column that has become DOUBLE is converted back. */
  long(): number {
    const low = this.bits()
    if (!this.#isDouble) return low
    const whole = this.#double(low)
    if (!Number.isInteger(whole) || Math.abs(whole) > 2 ** 63) throw malformed
    // The greatest integer has been rounded up.
    longs[0] = whole === 2 ** 63 ? 2n ** 63n - 1n : BigInt(whole)
    this.high = words[1]!
    return words[0]!
  }

  int(): number {
    const low = this.long()
    if (this.high !== low >> 31) throw malformed
    return low
  }

  /** Returns the bits of an unsigned integer of 32 bits. */
  unsignedInt(): number {
    const low = this.long()
    if (this.high !== 0) throw malformed
    return low
  }

  /** Like `bits`, for a DECIMAL that holds an unsigned integer. */
  unsignedLong(): number {
    const at = this.next() * 4
    const { words: all } = this.values
    if (at < 0) return (this.high = 0)
    if ((all[at + 2]! | all[at + 3]!) !== 0) throw malformed
    this.high = all[at + 1]!
    return all[at]!
  }

  /** The bits of a FLOAT. */
  float(): number {
    if (!this.#isDouble) return this.word()
    singles[0] = this.#double(this.bits())
    return words[0]!
  }

  /** As `long`, divided by `divisor` and rounded down. Sets `rest`. */
  quotient(divisor: number): number {
    const low = this.long()
    const value = this.high * two32 + (low >>> 0)
    if (Math.abs(value) < 2 ** 52) {
      const quotient = Math.floor(value / divisor)
      this.rest = value - quotient * divisor
      this.high = Math.floor(quotient / two32)
      return quotient | 0
    }
    const exact = longOf(low, this.high)
    const by = BigInt(divisor)
    const rest = ((exact % by) + by) % by
    this.rest = Number(rest)
    longs[0] = (exact - rest) / by
    this.high = words[1]!
    return words[0]!
  }

  /** The slow path of `setBytes`, for bytes that are long or not ASCII. Short ones have been copied already. */
  #setOther(entry: number, input: WireInput, bytes: Uint8Array): void {
    const { column } = this
    if (this.#isText && !isUtf8(bytes)) {
      input.doubt()
      const text = wellFormed(bytes)
      return column.setBytes(entry, text, 0, text.length)
    }
    if (bytes.length > shortMax) column.bytes.set(bytes, column.used)
    column.end(entry, column.used + bytes.length)
  }

  #double(low: number): number {
    words[0] = low
    words[1] = this.high
    return doubles[0]!
  }
}

/** Makes the part fail to print NULL. */
export function required(part: Part): Part {
  for (const leaf of part.leaves) leaf.isRequired = true
  return part
}

export function longOf(low: number, high: number): bigint {
  return (BigInt(high) << 32n) + BigInt(low >>> 0)
}
