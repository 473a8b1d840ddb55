/** The quick test for repeated fields, which takes a constant time for each byte. */
import * as syntax from '../../../storage/values/json/json-syntax.ts'

// V8 loads an imported name at each use, which makes the loop a fifth slower.
const { backslash, braceClose, braceOpen, colon, quote } = syntax
const LETTER_U = 0x75
const HASH_PRIME = 0x01000193
const GOLDEN_RATIO = 0x9e3779b1
/** The characters that short escapes stand for, by the letter after the backslash. */
const unescaped = Uint8Array.from(
  { length: 256 },
  (_, letter) => '\b\f\n\r\t'.charCodeAt('bfnrt'.indexOf(String.fromCharCode(letter))) || letter,
)

/** Objects are numbered across documents, so an entry of an earlier document counts as free, and the table needs no clearing. */
let objects = 0
/** A hash table with open addressing. An entry is the number of an object, and the hash of one of its names. */
let entries = new Float64Array(2 ** 9)
const outerObjects = new Float64Array(512)

export function hashOfName(name: string): number {
  const text = Buffer.from(JSON.stringify(name))
  return hashOf(text, 1, text.length - 1)
}

/** True for all JSON that repeats a field, and for little else. The names in `known` do not count. */
export function mayRepeat(bytes: Uint8Array, start: number, end: number, known?: ReadonlySet<number>): boolean {
  const table = entries
  const mask = table.length - 2
  const first = ++objects
  let object = first
  let count = 0
  let depth = 0
  /** Where the last string begins and ends. */
  let open = 0
  let close = 0
  for (let at = start; at < end; at++) {
    const byte = bytes[at]
    if (byte === quote) {
      open = ++at
      while (at < end && bytes[at] !== quote) at += bytes[at] === backslash ? 2 : 1
      close = at
    } else if (byte === colon) {
      const hash = hashOf(bytes, open, close)
      let slot = Math.imul(hash ^ (object - first), GOLDEN_RATIO) >>> Math.clz32(mask)
      for (; table[(slot &= mask)]! >= first; slot += 2) if (table[slot] === object && table[slot + 1] === hash) break
      if (table[slot]! >= first && known?.has(hash) !== true) return true
      table[slot] = object
      table[slot + 1] = hash
      if (4 * ++count < table.length) continue
      entries = new Float64Array(2 * table.length)
      return mayRepeat(bytes, start, end, known)
    } else if (byte === braceOpen) {
      if (++depth === outerObjects.length) return false
      outerObjects[depth] = object
      object = ++objects
    } else if (byte === braceClose && depth > 0) object = outerObjects[depth--]!
  }
  return false
}

/** Hashes the UTF-16 units of a name, so that all ways to escape it have one hash. */
function hashOf(bytes: Uint8Array, start: number, end: number): number {
  let hash = 0
  for (let at = start; at < end;) {
    let unit = bytes[at++]!
    if (unit === backslash && bytes[at] !== LETTER_U) unit = unescaped[bytes[at++]!]!
    else if (unit === backslash) {
      unit = 0
      for (const last = ++at + 4; at < last; at++) unit = (unit << 4) | ((bytes[at]! & 0xf) + 9 * (bytes[at]! >> 6))
    } else if (unit >= 0xc0) {
      unit &= unit >= 0xf0 ? 0x07 : unit >= 0xe0 ? 0x0f : 0x1f
      while (at < end && bytes[at]! >> 6 === 2) unit = (unit << 6) | (bytes[at++]! & 0x3f)
      if (unit > 0xffff) {
        hash = Math.imul(hash ^ (0xd7c0 + (unit >> 10)), HASH_PRIME)
        unit = 0xdc00 | (unit & 0x3ff)
      }
    }
    hash = Math.imul(hash ^ unit, HASH_PRIME)
  }
  return hash
}
