/** Parsers for the values of options. */
import { InvalidArgumentError } from 'commander'
import type { Argument, Command, Option } from 'commander'

/** Lets an argument begin with a SQL comment (`--`), which would otherwise be parsed as an option. */
export function acceptSqlComments(command: Command): void {
  const parseOptions = command.parseOptions.bind(command)
  command.parseOptions = args => parseOptions(args.map(text => (/^--[^\n=]*\n|^--\s/.test(text) ? ` ${text}` : text)))
}

/** Like Commander's `choices`, but accepts any letter case. `words` must be in lower case. */
export function withChoices<T extends Option | Argument>(input: T, words: readonly string[]): T {
  input.choices(words).argParser(text => {
    if (!words.includes(text.toLowerCase())) throw new InvalidArgumentError(`Allowed choices are ${words.join(', ')}.`)
    return text.toLowerCase()
  })
  return input
}

export function wholeNumber(text: string): number {
  if (!/^\d{1,15}$/.test(text)) throw new InvalidArgumentError('Expected a non-negative integer.')
  return Number(text)
}

/** For an option that may be repeated. */
export function repeated(text: string, earlier: readonly string[] = []): string[] {
  return [...earlier, text]
}

export type Pair = readonly [name: string, value: string]

/** For `name=value`, which may be repeated. */
export function pairs(text: string, earlier: readonly Pair[] = []): Pair[] {
  const at = text.indexOf('=')
  if (at < 1) throw new InvalidArgumentError('Expected name=value.')
  return [...earlier, [text.slice(0, at), text.slice(at + 1)]]
}

export type Position = 'earliest' | 'latest' | { offset: number } | { shift: number } | { time: number }

const unitMs = { s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 }

/** `earliest`, `latest`, an offset, `+5` or `-5`, a time in ISO 8601, or an age such as `15m`. */
export function position(text: string): Position {
  if (/^(earliest|start|beginning)$/i.test(text)) return 'earliest'
  if (/^(latest|end)$/i.test(text)) return 'latest'
  if (/^[+-]?\d{1,15}$/.test(text)) return /^\d/.test(text) ? { offset: Number(text) } : { shift: Number(text) }
  const time = timeOf(text)
  if (time !== null) return { time }
  throw new InvalidArgumentError(
    'Expected earliest, latest, an offset, a relative offset (-10), a duration (15m, 2h, 7d) or a timestamp with a time zone (2026-12-01T00:00:00Z).',
  )
}

/** Returns the milliseconds of a duration such as `15m`, and null for any other text. */
export function durationOf(text: string): number | null {
  const [, count, unit] = /^(\d{1,9})([smhd])$/.exec(text) ?? []
  return unit === undefined ? null : Number(count) * unitMs[unit as keyof typeof unitMs]
}

/** Returns the Unix milliseconds of a time in ISO 8601 or of an age such as `15m`, and null for any other text. */
export function timeOf(text: string): number | null {
  const ageMs = durationOf(text.replace(/^-/, ''))
  if (ageMs !== null) return Math.max(0, Date.now() - ageMs)
  const [, day] = /^(\d{4}-\d\d-\d\d)(?:T[\d:.]+(?:Z|[+-]\d\d:\d\d))?$/.exec(text) ?? []
  // The day is checked separately, because Date.parse accepts the 30th of February.
  return day !== undefined && Date.parse(text) >= 0 && new Date(day).toISOString().startsWith(day) ? Date.parse(text) : null
}
