/**
 * Bounds the memory that reading one JSON document takes. Compression lets a small batch hold a document with millions of values, and each
 * of them needs a token of the trace and a node of the tree. A document beyond the budget is stored as bytes.
 */
import { closingQuote } from '../json/json-strings.ts'
import { braceOpen, bracketOpen, colon, comma, kinds, quote, skipSpace } from '../json/json-syntax.ts'

/** `values` counts the values in objects and arrays at every depth, and also the names of fields, which take as much memory. */
export const documentLimits = { bytes: 32 * 1024 * 1024, values: 2_000_000 } as const

export function exceedsBudget(bytes: Uint8Array, start: number, end: number): boolean {
  // Each value takes a byte, and so does the punctuation after it.
  if (end - start <= 2 * documentLimits.values) return false
  return end - start > documentLimits.bytes || valuesIn(bytes, start, end) > documentLimits.values
}

/** Stops at an invalid string, as the reader does. */
function valuesIn(bytes: Uint8Array, start: number, end: number): number {
  let values = 0
  for (let at = start; at < end; at++) {
    const byte = bytes[at]
    if (byte === quote && (at = closingQuote(bytes, at, end)) < 0) break
    const hasItems = (byte === braceOpen || byte === bracketOpen) && kinds[bytes[skipSpace(bytes, at + 1, end)]!] !== 0
    if (byte === comma || byte === colon || hasItems) values++
  }
  return values
}
