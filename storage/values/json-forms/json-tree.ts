/** Parses a JSON value into a tree with the positions of all values. Only those that need new columns or repeat a field use it. */
import { idRank, idRankOf } from '../ids.ts'
import { kind, kinds, parsedString, quote, skipSpace, skipValue } from '../json/json-syntax.ts'
import { foundNumber } from '../json/json-numbers.ts'
import { closingQuote } from '../json/json-strings.ts'

export interface JsonValue {
  readonly kind: number
  readonly start: number
  readonly end: number
  /** A name that an object has several times is only at its last place, unless the tree keeps repeats. */
  readonly items: readonly JsonItem[]
  /** Whether the value is or contains a string, number or boolean. */
  readonly hasScalar: boolean
}

/** A member of an object, or an element of an array. An element has an empty name. */
export interface JsonItem {
  readonly name: string
  readonly start: number
  readonly value: JsonValue
}

const number = foundNumber()
const noItems: readonly JsonItem[] = []

/** The value at `start`, which is known to be JSON. */
export function treeOf(bytes: Buffer, start: number, end: number, keepsRepeats = false): JsonValue {
  const found = kinds[bytes[start]!]!
  if (found !== kind.object && found !== kind.array)
    return { kind: found, start, end: skipValue(bytes, start, end, number, 0), items: noItems, hasScalar: found !== kind.null }
  let items: JsonItem[] = []
  let at = skipSpace(bytes, start + 1, end)
  while (kinds[bytes[at]!] !== 0) {
    const nameEnd = found === kind.object ? closingQuote(bytes, at, end) + 1 : at
    const name = nameEnd === at ? '' : (parsedString(bytes, at, nameEnd) ?? '')
    const value = treeOf(bytes, nameEnd === at ? at : skipSpace(bytes, skipSpace(bytes, nameEnd, end) + 1, end), end, keepsRepeats)
    items.push({ name, start: at, value })
    at = skipSpace(bytes, value.end, end)
    if (bytes[at] === 0x2c) at = skipSpace(bytes, at + 1, end)
  }
  if (found === kind.object && items.length > 1 && !keepsRepeats) {
    const last = new Map(items.map(item => [item.name, item]))
    if (last.size < items.length) items = items.filter(item => last.get(item.name) === item)
  }
  // An array that has grown has room for at least 16 further items, and its copy has none.
  return { kind: found, start, end: at + 1, items: items.slice(), hasScalar: items.some(({ value }) => value.hasScalar) }
}

/** Whether the value is an object with ids as keys, which is stored as JSON text. */
export function hasOnlyIds(value: JsonValue): boolean {
  return value.kind === kind.object && value.items.every(({ name }) => idRankOf(name) === idRank.sure)
}

/** Whether the value is `{}` or `[]`. Some languages have one word for both, so either fits a column of objects and one of lists. */
export function isEmpty(value: JsonValue): boolean {
  return (value.kind === kind.object || value.kind === kind.array) && value.items.length === 0
}

/**
 * Whether the JSON value `bytes[start, end)` contains a string, number or boolean. Otherwise, as with `{"a":[]}`, no type can be inferred.
 */
export function hasScalar(bytes: Uint8Array, start: number, end: number): boolean {
  for (let at = start; at < end; at++) {
    if (bytes[at] === quote) {
      at = skipSpace(bytes, closingQuote(bytes, at, end) + 1, end)
      if (at >= end || bytes[at] !== 0x3a) return true
    } else if ((kinds[bytes[at]!]! & (kind.number | kind.boolean)) !== 0) return true
  }
  return false
}
