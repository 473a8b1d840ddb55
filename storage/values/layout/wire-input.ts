/** Reads the bytes of one message value in a binary format, and throws if the value is damaged or too costly to read. */
import { isUtf8 } from 'node:buffer'
import { ordinaryItems } from '../item-budget.ts'

/**
 * Why a value has no columns.
 * - `malformed`: the bytes are not a valid value of the schema
 * - `limit`: it exceeds `valueLimits`
 */
export type Fault = 'malformed' | 'limit'

export const valueLimits = {
  /** Nesting of a recursive value. */
  depth: 500,
  /** Items are elements of lists and maps, each counted once for every column that it fills. Some take no bytes in the message. */
  items: 4_000_000,
  itemsPerByte: 64,
  itemsOfAnyValue: 4096,
} as const

/** There is one instance for each fault, because a stack trace would cost more than reading a value. */
class Unreadable extends Error {
  readonly fault: Fault

  constructor(fault: Fault) {
    super(`a value is unreadable: ${fault}`)
    this.fault = fault
  }
}

export const malformed: Error = new Unreadable('malformed')
export const overLimit: Error = new Unreadable('limit')

/** Returns the fault that an error stands for. Rethrows any other error. */
export function faultOf(error: unknown): Fault {
  if (error instanceof Unreadable) return error.fault
  throw error
}

type Constant = Pick<WireInput, 'bytes' | 'view'>

/** The methods throw `malformed` or `overLimit`. */
export class WireInput {
  bytes: Uint8Array = new Uint8Array(0)
  at = 0
  end = 0
  /** The upper 32 bits of the last varint. */
  high = 0
  /**
   * Whether printing the value from its columns is sure to reproduce the bytes read so far. A decoder must call `doubt` if it accepts bytes
   * that it would print differently.
   */
  isPlain = true
  /** Whether `takeText` rejects invalid UTF-8. Validation sets it; a flush does not, and stores U+FFFD instead. */
  checksText = false
  /** A view of the bytes passed to `open`. */
  view: DataView = new DataView(this.bytes.buffer)
  #opened = this.bytes
  #items = 0
  #itemsMax = 0

  /** Calls `read` with other bytes as the input, such as those of a default. */
  readFrom<A, B>(other: Constant, read: (a: A, b: B) => void, a: A, b: B): void {
    const { bytes, view, at, end } = this
    this.bytes = other.bytes
    this.view = other.view
    this.at = 0
    this.end = other.bytes.length
    try {
      read(a, b)
    } finally {
      this.bytes = bytes
      this.view = view
      this.at = at
      this.end = end
    }
  }

  /** The items of the value so far. */
  get spent(): number {
    return this.#itemsMax - this.#items
  }

  /**
   * Starts reading a value. With `isScarce`, the data file that is being written has used up its budget of items, so the value may have
   * only the few items that `ordinaryItems` allows for its size.
   */
  open(bytes: Uint8Array, start: number, end: number, isScarce = false): void {
    if (bytes !== this.#opened) this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    this.bytes = this.#opened = bytes
    this.at = start
    this.end = end
    this.isPlain = true
    const items = isScarce ? ordinaryItems(end - start) : valueLimits.itemsOfAnyValue + valueLimits.itemsPerByte * (end - start)
    this.#items = this.#itemsMax = Math.min(valueLimits.items, items)
  }

  doubt(): void {
    this.isPlain = false
  }

  spend(items: number): void {
    if (items > this.#items) throw overLimit
    this.#items -= items
  }

  /** Returns the lower 32 bits, and sets `high`. */
  varint(): number {
    if (this.at >= this.end) throw malformed
    const byte = this.bytes[this.at++]!
    this.high = 0
    return byte < 0x80 ? byte : this.#longVarint(byte & 0x7f)
  }

  /** As `varint`, for a signed number in zigzag encoding. */
  zigzag(): number {
    const low = this.varint()
    const { high } = this
    const sign = -(low & 1)
    this.high = (high >>> 1) ^ sign
    return ((low >>> 1) | (high << 31)) ^ sign
  }

  /** Four bytes, little-endian. */
  word(): number {
    const { bytes } = this
    const at = this.take(4)
    return bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)
  }

  /** Moves past `length` bytes and returns their start. */
  take(length: number): number {
    const { at } = this
    if (length < 0 || length > this.end - at) throw malformed
    this.at = at + length
    return at
  }

  /** As `take`, for UTF-8. */
  takeText(length: number): number {
    const { bytes } = this
    const start = this.take(length)
    if (!this.checksText) return start
    let at = start
    if (length <= 128) while (at < this.at && bytes[at]! < 0x80) at++
    if (at < this.at && !isUtf8(bytes.subarray(at, this.at))) throw malformed
    return start
  }

  #longVarint(first: number): number {
    const { bytes, end } = this
    let { at } = this
    let low = first
    let high = 0
    for (let shift = 7; ; shift += 7) {
      if (at >= end || shift > 63) throw malformed
      const byte = bytes[at++]!
      if (shift < 32) low |= (byte & 0x7f) << shift
      if (shift === 28) high = (byte & 0x7f) >> 4
      else if (shift > 28) high |= (byte & 0x7f) << (shift - 32)
      if (byte >= 0x80) continue
      // The varint has more bytes than it needs, or more than 64 bits, so it would print differently.
      if (byte === 0 || (shift === 63 && byte > 1)) this.doubt()
      break
    }
    this.at = at
    this.high = high
    return low
  }
}
