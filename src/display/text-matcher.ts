/** Finds a text in bytes: as they are, and as the console shows them if they are JSON (ADR 21). */
import { BACKSLASH, ESCAPE_BYTES, resolveEscapes } from './json-escapes.ts'
import { asBuffer } from './record-json.ts'

export type Matcher = (bytes: Buffer, start: number, end: number) => boolean

const scratch = Buffer.allocUnsafeSlow(128 * 1024)

export function matcherOf(text: string, matchCase: boolean): Matcher {
  const contains = spellingsOf(text)
    .map(spelling => literalMatcher(spelling, matchCase))
    .reduce((first, second) => (bytes, start, end) => first(bytes, start, end) || second(bytes, start, end))
  return (bytes, start, end) => {
    if (contains(bytes, start, end)) return true
    const part = bytes.subarray(start, end)
    if (!hasOptionalEscape(part)) return false
    const target = part.length <= scratch.length ? scratch : Buffer.allocUnsafe(part.length)
    return contains(target, 0, resolveEscapes(part, target))
  }
}

/** Returns the test for the overlapping pieces of a batch. It may pass a batch without a hit. */
export function filterOf(text: string, matchCase: boolean): { matchBytesMax: number; hasMatch: (bytes: Uint8Array) => boolean } {
  const contains = matcherOf(text, matchCase)
  return {
    // A piece may begin within a pair of escapes and misread it, so the piece before covers two more.
    matchBytesMax: ESCAPE_BYTES * (2 + Math.max(...spellingsOf(text).map(spelling => spelling.toUpperCase().length))),
    // Within a run of backslashes, it is unknown which of them begin an escape.
    hasMatch: bytes => (bytes[0] === BACKSLASH && bytes[1] === BACKSLASH) || contains(asBuffer(bytes), 0, bytes.length),
  }
}

/** The text itself, the text as it stands in a JSON string, and the text with each usual spacing after the name of a field. */
function spellingsOf(text: string): string[] {
  const spaced = ['":', '": ', '" : '].map(colon => text.replaceAll(/" ?: ?/g, colon))
  return [...new Set([text, JSON.stringify(text).slice(1, -1), ...spaced])]
}

function hasOptionalEscape(bytes: Buffer): boolean {
  return bytes.includes(BACKSLASH) && (bytes.includes('\\u') || bytes.includes('\\/'))
}

function literalMatcher(text: string, matchCase: boolean): Matcher {
  const needle = Buffer.from(text)
  const [lower, upper] = [text.toLowerCase(), text.toUpperCase()]
  if (matchCase || lower === upper) return (bytes, start, end) => bytes.subarray(start, end).includes(needle)
  if (needle.length === text.length) return asciiMatcher(Buffer.from(lower))
  // Unlike the lower case of a letter, its upper case does not depend on its neighbours.
  return (bytes, start, end) => bytes.toString('utf8', start, end).toUpperCase().includes(upper)
}

const lowerOf = Uint8Array.from({ length: 256 }, (_, byte) => (byte >= 0x41 && byte <= 0x5a ? byte + 0x20 : byte))

/**
 * Horspool's algorithm, ignoring case. It allocates no strings, whose garbage collection would pause producers. `needle` is lower-case
 * ASCII. Repetitive input can cost a comparison for each needle byte at each position, so the matcher then falls back on string search.
 */
function asciiMatcher(needle: Buffer): Matcher {
  const last = needle.length - 1
  const shifts = Int32Array.from(lowerOf, byte => last - needle.subarray(0, last).lastIndexOf(byte))
  return (bytes, start, end) => {
    let comparisonsLeft = end - start
    for (let at = start + last; at < end; at += shifts[bytes[at]!]!) {
      let same = 0
      while (lowerOf[bytes[at - same]!] === needle[last - same]) {
        if (same++ === last) return true
        if (--comparisonsLeft < 0) return bytes.toString('latin1', start, end).toLowerCase().includes(needle.toString())
      }
    }
    return false
  }
}
