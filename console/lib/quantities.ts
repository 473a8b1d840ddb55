/** Reads durations and sizes as people write them, and as the console shows them. */

const [second, day] = [1000, 86_400_000]

const kinds = {
  duration: {
    example: 'a duration such as 7 days, 12 h or 500 ms',
    units: [
      [/^(ms|millisecs?|milliseconds?)?$/, 1],
      [/^(s|secs?|seconds?)$/, second],
      [/^(mins?|minutes?)$/, 60 * second],
      [/^(h|hrs?|hours?)$/, 3600 * second],
      [/^(d|days?)$/, day],
      [/^(w|weeks?)$/, 7 * day],
      [/^(y|years?)$/, 365 * day],
    ],
  },
  size: {
    example: 'a size such as 10 GB, 512 MiB or 1000 bytes',
    units: [
      [/^(b|bytes?)?$/, 1],
      ...['k', 'm', 'g', 't', 'p'].flatMap((prefix, at) => [
        [new RegExp(`^${prefix}b$`), 1000 ** (at + 1)] as const,
        [new RegExp(`^${prefix}ib$`), 1024 ** (at + 1)] as const,
      ]),
    ],
  },
} as const

export type Quantity = keyof typeof kinds

export const exampleOf = (kind: Quantity): string => kinds[kind].example

/** A point that may separate thousands, and a fraction that lacks its unit. */
const ambiguous = /^[1-9]\d{0,2}\.\d{3}(?!\d)|\.\d+$/

/**
 * Returns milliseconds or bytes. A retention that is read too small deletes records. So this throws for a text with two readings, such as
 * `1,5 GB`, `1.000 days` or `6 M`, as for any other that it cannot read.
 */
export function quantityOf(kind: Quantity, text: string): number {
  const [, digits = '', unit = '?'] = /^((?:\d+|[1-9]\d{0,2}(?:,\d{3})+)(?:\.\d+)?)\s*([a-z]*)$/.exec(text.trim().toLowerCase()) ?? []
  const exact = Number(digits.replaceAll(',', '')) * (kinds[kind].units.find(([pattern]) => pattern.test(unit))?.[1] ?? NaN)
  const isWhole = exact === 0 || exact >= 1
  if (!isWhole || ambiguous.test(text.trim()) || !Number.isSafeInteger(Math.round(exact)))
    throw new Error(`“${text}” is not ${exampleOf(kind)}.`)
  return Math.round(exact)
}

/** The quantity that a topic config holds, by its name. */
export function quantityIn(config: string): Quantity | null {
  return config.endsWith('.ms') ? 'duration' : /\.bytes(\.max)?$/.test(config) ? 'size' : null
}

export const mayBeUnlimited = (config: string): boolean => /\bretention\.(ms|bytes)$/.test(config) && !config.startsWith('delete.')

/** Returns the value as the broker takes it. A plain number stays as it is. */
export function configValue(config: string, text: string): string {
  const kind = quantityIn(config)
  if (kind === null || /^-?\d+$/.test(text)) return text
  return mayBeUnlimited(config) && /^(forever|unlimited)$/i.test(text) ? '-1' : String(quantityOf(kind, text))
}
