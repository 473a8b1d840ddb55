/** The symbols of an enum, by number and by the text in a column. */
import type { EnumType } from './layout.ts'
import type { LeafCursor } from './leaf-cursor.ts'
import { malformed } from './wire-input.ts'

interface EnumSymbol {
  readonly text: Uint8Array
  readonly number: number
}

export class Symbols {
  /** Whether no two numbers have the same text. An imported schema can have any symbols. */
  readonly isDistinct: boolean
  /** As in `EnumType`. */
  readonly written: EnumType[3]
  readonly #byNumber = new Map<number, Uint8Array>()
  readonly #byHash = new Map<number, EnumSymbol[]>()

  constructor([, names, numbers, written]: EnumType) {
    this.written = written
    this.isDistinct = new Set(names).size === names.length && names.every(name => name.isWellFormed() && !/^-?\d+$/.test(name))
    for (const [index, name] of names.entries()) {
      const symbol = { text: new TextEncoder().encode(name), number: numbers?.[index] ?? index }
      // Protobuf allows several names for a number.
      if (!this.#byNumber.has(symbol.number)) this.#byNumber.set(symbol.number, symbol.text)
      const hash = hashOf(symbol.text, 0, symbol.text.length)
      if (this.#byHash.get(hash)?.push(symbol) === undefined) this.#byHash.set(hash, [symbol])
    }
  }

  textOf(number: number): Uint8Array | undefined {
    return this.#byNumber.get(number)
  }

  /**
   * Consumes the next entry of the column `leaf`, and returns the number of its symbol. With `hasDigits`, the text may also be a
   * number. Throws `malformed` for any other text.
   */
  next(leaf: LeafCursor, hasDigits: boolean): number {
    const entry = leaf.next()
    if (entry < 0) return 0
    const { bytes, starts, ends } = leaf.values
    const start = starts[entry]!
    const length = ends[entry]! - start
    for (const { text, number } of this.#byHash.get(hashOf(bytes, start, start + length)) ?? none) {
      let same = 0
      while (same < length && text[same] === bytes[start + same]) same++
      if (same === length && text.length === length) return number
    }
    const digits = hasDigits && length <= 11 ? String.fromCharCode(...bytes.subarray(start, start + length)) : ''
    if (String(Number(digits) | 0) !== digits) throw malformed
    return Number(digits)
  }
}

const none: readonly EnumSymbol[] = []

/** FNV-1a, cut to a small integer. */
function hashOf(bytes: Uint8Array, start: number, end: number): number {
  let hash = 0x811c9dc5 | 0
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ bytes[at]!, 0x01000193)
  return hash >> 2
}
