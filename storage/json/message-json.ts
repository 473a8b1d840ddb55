/** The JSON of messages is that of RFC 8259, plus the numbers `NaN`, `Infinity` and `-Infinity` that Python writes (ADR 21). */

export const nonFiniteNames: readonly string[] = ['NaN', 'Infinity', '-Infinity']

const stringOrName = /"[^"\\]*(?:\\[^][^"\\]*)*"?|NaN|-?Infinity/g
const number = /-?(?:(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|Infinity)|NaN/y
const [QUOTE, BACKSLASH] = [0x22, 0x5c]
const beginsNumber = Uint8Array.from({ length: 128 }, (_, code) => Number(/[-\dNI]/.test(String.fromCharCode(code))))

/** Replaces each of `nonFiniteNames` that is outside of a string. */
export function replaceNonFinite(text: string, replacement: (name: string) => string): string {
  if (!text.includes('NaN') && !text.includes('Infinity')) return text
  return text.replaceAll(stringOrName, token => (token.startsWith('"') ? token : replacement(token)))
}

/** Like `JSON.parse`, for the text of a message. */
export function parseMessage(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch (error) {
    if (!text.includes('NaN') && !text.includes('Infinity')) throw error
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
  // Each number is replaced with its index in `texts`, because a reviver would make `JSON.parse` several times slower.
  const texts: string[] = []
  let [indexed, copied] = ['', 0]
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at)
    if (code === QUOTE) {
      while (++at < text.length && text.charCodeAt(at) !== QUOTE) if (text.charCodeAt(at) === BACKSLASH) at++
    } else if (code < 128 && beginsNumber[code] === 1) {
      number.lastIndex = at
      if (!number.test(text)) continue
      // The spaces keep an index from joining its neighbours, as in `-NaN` and `01`.
      indexed += `${text.slice(copied, at)} ${texts.length} `
      texts.push(text.slice(at, (copied = number.lastIndex)))
      at = copied - 1
    }
  }
  const restored = (value: unknown): unknown => {
    if (typeof value === 'number') return numberOf(texts[value]!)
    if (typeof value !== 'object' || value === null) return value
    if (Array.isArray(value)) return value.map(restored)
    const object = value as Record<string, unknown>
    for (const name in object) if (typeof object[name] !== 'string') object[name] = restored(object[name])
    return object
  }
  try {
    return restored(JSON.parse(indexed + text.slice(copied)))
  } catch (error) {
    // This throws the error with the positions of the original text.
    JSON.parse(replaceNonFinite(text, name => ' 0'.padEnd(name.length)))
    throw error
  }
}
