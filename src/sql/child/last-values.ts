/** DuckDB's JSON functions take the first value of a repeated field, and consumers the last. So these functions get texts without repeats. */
import type { DuckDBConnection } from '@duckdb/node-api'
import { kind, kinds, parsedString, skipSpace, skipValue } from '../../../storage/values/json/json-syntax.ts'
import { closingQuote, foundNumber } from '../../../storage/values/json/json-text.ts'
import { lastValues, repeatedNames } from '../calls.ts'
import { duckdb } from './duckdb.ts'
import { ChunkStrings, StringColumn } from './string-column.ts'

const BRACE_OPEN = 0x7b
const BRACE_CLOSE = 0x7d
const COLON = 0x3a
const QUOTE = 0x22
const BACKSLASH = 0x5c
const LETTER_U = 0x75
const HASH_PRIME = 0x01000193
/** With more names in the open objects, comparing each with those before it would take too long. */
const NAMES_MAX = 512
const number = foundNumber()
/** The hashes of the names in the objects that are open, and where those of each object begin. */
const [hashes, firsts] = [new Int32Array(NAMES_MAX), new Int32Array(NAMES_MAX)]
/** The characters that short escapes stand for, by the letter after the backslash. */
const unescaped = Uint8Array.from(
  { length: 256 },
  (_, letter) => '\b\f\n\r\t'.charCodeAt('bfnrt'.indexOf(String.fromCharCode(letter))) || letter,
)

/** Defines the SQL functions `lastValues` and `repeatedNames`. */
export function defineLastValues(connection: DuckDBConnection): void {
  for (const name of [lastValues, repeatedNames]) {
    const defined = duckdb.DuckDBScalarFunction.create({
      name,
      parameterTypes: [duckdb.VARCHAR],
      returnType: duckdb.VARCHAR,
      mainFunction(_, input, output) {
        const [texts, names] = [new StringColumn(), new Set<string>()]
        texts.add(new ChunkStrings(input, 0), input.rowCount)
        for (let row = 0, count = input.rowCount; row < count; row++) {
          const mended = withLastValues(texts.bytes, texts.startOf(row), texts.endOf(row), names)
          output.setItem(row, mended && (name === lastValues ? mended.toString() : [...names].join('\0')))
          if (names.size > 0) names.clear()
        }
        output.flush()
      },
    })
    connection.registerScalarFunction(defined)
  }
}

/** Returns JSON without the earlier values of its repeated fields, and adds their names to `names`. Returns null if it has none, or is no JSON. */
export function withLastValues(bytes: Uint8Array, start: number, end: number, names?: Set<string>): Buffer | null {
  return mayRepeat(bytes, start, end) ? printedOnce(bytes, start, end, names) : null
}

function printedOnce(bytes: Uint8Array, start: number, end: number, names: Set<string> | undefined): Buffer | null {
  const open = skipSpace(bytes, start, end)
  const close = skipValue(bytes, open, end, number, 0)
  if (close < 0 || skipSpace(bytes, close, end) !== end) return null
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, end)
  let hasRepeats = false
  const print = (from: number, to: number): string => {
    const found = kinds[bytes[from]!]
    if (found !== kind.object && found !== kind.array) return text.toString('latin1', from, to)
    const items = new Map<string | number, string>()
    for (let at = skipSpace(bytes, from + 1, to); at < to - 1;) {
      const nameEnd = found === kind.object ? closingQuote(bytes, at, to) + 1 : at
      const value = nameEnd === at ? at : skipSpace(bytes, skipSpace(bytes, nameEnd, to) + 1, to)
      const [name, valueEnd] = [(nameEnd > at ? parsedString(text, at, nameEnd) : null) ?? at, skipValue(bytes, value, to, number, 0)]
      hasRepeats ||= items.has(name)
      if (items.has(name)) names?.add(String(name))
      items.set(name, text.toString('latin1', at, value) + print(value, valueEnd))
      at = skipSpace(bytes, skipSpace(bytes, valueEnd, to) + 1, to)
    }
    return found === kind.object ? `{${[...items.values()].join()}}` : `[${[...items.values()].join()}]`
  }
  const printed = print(open, close)
  return hasRepeats ? Buffer.from(printed, 'latin1') : null
}

/** The quick test before the costly one. It is true for all JSON that repeats a field, and for little else. */
export function mayRepeat(bytes: Uint8Array, start: number, end: number): boolean {
  let count = 0
  let depth = 0
  /** Where the last string begins and ends. */
  let open = 0
  let close = 0
  for (let at = start; at < end; at++) {
    const byte = bytes[at]
    if (byte === QUOTE) {
      open = ++at
      while (at < end && bytes[at] !== QUOTE) at += bytes[at] === BACKSLASH ? 2 : 1
      close = at
    } else if (byte === COLON) {
      const hash = hashOf(bytes, open, close)
      for (let index = firsts[depth]!; index < count; index++) if (hashes[index] === hash) return true
      if (count === NAMES_MAX) return true
      hashes[count++] = hash
    } else if (byte === BRACE_OPEN) {
      if (++depth === NAMES_MAX) return false
      firsts[depth] = count
    } else if (byte === BRACE_CLOSE && depth > 0) count = firsts[depth--]!
  }
  return false
}

/** Hashes the UTF-16 units of a name, so that all ways to escape it have one hash. */
function hashOf(bytes: Uint8Array, start: number, end: number): number {
  let hash = 0
  for (let at = start; at < end;) {
    let unit = bytes[at++]!
    if (unit === BACKSLASH && bytes[at] !== LETTER_U) unit = unescaped[bytes[at++]!]!
    else if (unit === BACKSLASH) {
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
