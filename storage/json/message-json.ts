/** The JSON of messages is that of RFC 8259, plus the numbers `NaN`, `Infinity` and `-Infinity` that Python writes (ADR 21). */

export const nonFiniteNames: readonly string[] = ['NaN', 'Infinity', '-Infinity']

const stringOrName = /"[^"\\]*(?:\\[^][^"\\]*)*"?|NaN|-?Infinity/g
/** Literals that take the place of the names in `JSON.parse`. They are far beyond the range of a double, so no encoder writes them. */
const standIns = nonFiniteNames.map((_, index) => `9E+0999${index}`)

/** Replaces each of `nonFiniteNames` that is outside of a string. */
export function replaceNonFinite(text: string, replacement: (name: string) => string): string {
  if (!text.includes('NaN') && !text.includes('Infinity')) return text
  return text.replaceAll(stringOrName, token => (token.startsWith('"') ? token : replacement(token)))
}

/** Like `JSON.parse`, for the text of a message. */
export function parseMessage(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return parseWithNumbers(text, Number)
  }
}

/** Returns undefined if the text is not JSON. */
export function messageOrUndefined(text: string): unknown {
  try {
    return parseMessage(text)
  } catch {
    return undefined
  }
}

/** Like `parseMessage`, but `numberOf` makes the value of each number from its text. */
export function parseWithNumbers(text: string, numberOf: (text: string) => unknown): unknown {
  // The spaces keep a stand-in from joining its neighbours, as in `-NaN`.
  const strict = replaceNonFinite(text, name => ` ${standIns[nonFiniteNames.indexOf(name)]} `)
  return JSON.parse(strict, (_, value: unknown, { source = '' }: { source?: string } = {}) =>
    typeof value === 'number' ? numberOf(nonFiniteNames[standIns.indexOf(source)] ?? source) : value,
  )
}
