/** Structured logs (pino): JSON lines on stdout, readable text on a terminal. */
import { createRequire } from 'node:module'
import { pino } from 'pino'
import type { default as Pretty } from 'pino-pretty'
import type { Clock } from '../../storage/env.ts'
import { printable, printableLines } from '../config/printable.ts'
import type { Config } from '../config/settings.ts'
import { standardOutput } from './output.ts'

export type Logger = pino.Logger

/**
 * Fields are the first argument, the sentence is the second: `log.info({topic}, 'topic created')`. Errors go under `err`. Lines of JSON go
 * to `destination`, by default stdout.
 */
export function createLogger(config: Pick<Config, 'log.level' | 'log.format'>, destination?: pino.DestinationStream): Logger {
  const format = config['log.format']
  const options: pino.LoggerOptions = {
    level: config['log.level'],
    base: null,
    timestamp: pino.stdTimeFunctions.isoTime,
    formatters: { level: label => ({ level: label }) },
    // Errors are logged under any of these names. Without a serializer, an Error is logged as {}.
    serializers: { err: pino.stdSerializers.err, cause: pino.stdSerializers.err, error: pino.stdSerializers.err },
  }
  if (format === 'pretty' || (format === 'auto' && process.stdout.isTTY)) {
    // Loaded only when needed, since its modules take memory.
    const { prettyFactory } = createRequire(import.meta.url)('pino-pretty') as typeof Pretty
    const pretty = prettyFactory({ colorize: process.stdout.isTTY, singleLine: true, translateTime: 'SYS:HH:MM:ss.l' })
    return onStandardOutput({ ...options, hooks: { streamWrite: line => pretty(withPrintableValues(line)) } })
  }
  const json = { ...options, hooks: { streamWrite: printableLines } }
  return destination === undefined ? onStandardOutput(json) : pino(json, destination)
}

function onStandardOutput(options: pino.LoggerOptions): Logger {
  const output = standardOutput()
  const log = pino(options, output)
  if (options.level !== 'silent')
    output.onDropped = lines => log.error({ lines }, 'lines of the log were dropped, because it could not be written')
  return log
}

/** The pretty format parses each line and prints messages and stacks as they are, so JSON's escapes do not protect the terminal. */
function withPrintableValues(line: string): string {
  const entry: unknown = JSON.parse(line, (key, value: unknown) => {
    if (typeof value === 'string') return key === 'stack' ? printableLines(value) : printable(value)
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
    return Object.fromEntries(Object.entries(value).map(([name, field]) => [printable(name), field]))
  })
  return `${JSON.stringify(entry)}\n`
}

/**
 * Lets one line per key through in each interval and counts the others, so that a client that repeats the same mistake ten thousand times a
 * second does not fill the disk. At most `keysMax` keys are remembered; if all of them had a line in the last interval, new
 * keys get none, so that clients with many addresses or many kinds of mistakes do not fill it either.
 */
export class RateLimiter {
  readonly #clock: Clock
  readonly #intervalMs: number
  readonly #keysMax: number
  readonly #keys = new Map<string, { sinceMs: number; suppressed: number }>()

  constructor(clock: Clock, intervalMs = 10_000, keysMax = 1000) {
    this.#clock = clock
    this.#intervalMs = intervalMs
    this.#keysMax = keysMax
  }

  /** Returns null if the line must not be logged now, otherwise how many lines of this key were suppressed since the last one. */
  admit(key: string): { readonly suppressed: number } | null {
    const now = this.#clock.monotonic()
    const known = this.#keys.get(key)
    if (known !== undefined && now - known.sinceMs < this.#intervalMs) {
      known.suppressed++
      return null
    }
    if (known === undefined && this.#keys.size >= this.#keysMax) {
      const [oldest, { sinceMs }] = this.#keys.entries().next().value!
      if (now - sinceMs < this.#intervalMs) return null
      this.#keys.delete(oldest)
    }
    this.#keys.delete(key)
    this.#keys.set(key, { sinceMs: now, suppressed: 0 })
    return { suppressed: known?.suppressed ?? 0 }
  }
}
