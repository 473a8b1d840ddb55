/** Parsers for the values of options. */
import type { EventEmitter } from 'node:events'
import { InvalidArgumentError, Option } from 'commander'
import type { Argument, Command } from 'commander'
import { durationOf } from '../config/durations.ts'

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

type Collector<T> = (text: string, earlier?: readonly T[]) => T[]
const collectors = new WeakSet<object>()

/** Returns the parser of an option that may be repeated. `parse` returns the items of one value. */
export function repeatable<T>(parse: (text: string, earlier: readonly T[]) => T[]): Collector<T> {
  const collect: Collector<T> = (text, earlier = []) => [...earlier, ...parse(text, earlier)]
  collectors.add(collect)
  return collect
}

/** A parser that lets a later value replace an earlier one, for the options that `refuseRepeats` shall leave alone. */
export function lastValue(text: string): string {
  return text
}
collectors.add(lastValue)

/** Makes a second, different value of an option an error, in a command and its subcommands. Commander would keep only the last one. */
export function refuseRepeats(command: Command): void {
  for (const option of command.options) {
    if (option.isBoolean() || option.negate || (option.parseArg !== undefined && collectors.has(option.parseArg))) continue
    const values = new Set<unknown>()
    command.on(`option:${option.name()}`, (value: unknown) => {
      if (values.add(value).size > 1) command.error(`error: option '${option.flags}' was given twice, but takes only one value`)
    })
  }
  command.commands.forEach(refuseRepeats)
}

/** Declares `alias` as another name of an option that takes a value. */
export function addAlias(command: Command, alias: string, name: string): Command {
  // Commander's types leave out that a command is an EventEmitter.
  const events = command as unknown as EventEmitter
  const option = new Option(alias, `alias for --${name}`)
  return command.addOption(option).on(`option:${option.name()}`, (value: string) => events.emit(`option:${name}`, value))
}

export const repeated = repeatable(text => [text])

export type Pair = readonly [name: string, value: string]

/** For `name=value`, where a name may have several values. */
export const pairs = repeatable(text => [pairOf(text)])

/** For `name=value`, where each name has one value. */
export const namedValues = repeatable((text, earlier: readonly Pair[]) => {
  const [name, value] = pairOf(text)
  if (earlier.some(other => other[0] === name && other[1] !== value)) throw new InvalidArgumentError(`${name} already has another value.`)
  return [[name, value] as const]
})

function pairOf(text: string): Pair {
  const at = text.indexOf('=')
  if (at < 1) throw new InvalidArgumentError('Expected name=value.')
  return [text.slice(0, at), text.slice(at + 1)]
}

export type Position = 'earliest' | 'latest' | { offset: number } | { shift: number } | { time: number }

/** `earliest`, `latest`, an offset, `+5` or `-5`, or a time as `timeOf` reads it. */
export function position(text: string): Position {
  if (/^(earliest|start|beginning)$/i.test(text)) return 'earliest'
  if (/^(latest|end)$/i.test(text)) return 'latest'
  if (/^[+-]?\d{1,15}$/.test(text)) return /^\d/.test(text) ? { offset: Number(text) } : { shift: Number(text) }
  const time = timeOf(text)
  if (time !== null) return { time }
  throw new InvalidArgumentError(
    'Expected earliest, latest, an offset, a relative offset (-10), a duration (15m, 2h, 7d), a timestamp with a time zone (2026-12-01T00:00:00Z) or a Unix time (@1796083200).',
  )
}

/**
 * Returns the Unix milliseconds of a time in ISO 8601, of an age such as `15m`, or of `@` and a Unix time in seconds or milliseconds.
 * Returns null for any other text.
 */
export function timeOf(text: string): number | null {
  if (/^@\d{9,10}$/.test(text)) return Number(text.slice(1)) * 1000
  if (/^@\d{12,13}$/.test(text)) return Number(text.slice(1))
  const ageMs = durationOf(text.replace(/^-/, ''))
  if (ageMs !== null) return Math.max(0, Date.now() - ageMs)
  const [, day] = /^(\d{4}-\d\d-\d\d)(?:T[\d:.]+(?:Z|[+-]\d\d:\d\d))?$/.exec(text) ?? []
  // The day is checked separately, because Date.parse accepts the 30th of February.
  return day !== undefined && Date.parse(text) >= 0 && new Date(day).toISOString().startsWith(day) ? Date.parse(text) : null
}
