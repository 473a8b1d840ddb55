/** The regular expressions of JSON Schemas. RE2 runs them in linear time, so it is used wherever it can run them. */
import { RE2JS } from 're2js'
import { invalidSchema } from '../../refusal.ts'
import { Budget } from '../format.ts'

const LENGTH_MAX = 10_000
/** RE2 unrolls counted repetitions, so a short pattern can be a large program. */
const PROGRAM_SIZE_MAX = 20_000

/** Throws a Refusal if the pattern is too long. Returns whether it is in the syntax of JavaScript or of RE2. */
export function isPattern(pattern: string, budget: Budget): boolean {
  if (pattern.length > LENGTH_MAX) throw invalidSchema(`a pattern has more than ${LENGTH_MAX} characters`)
  try {
    return new RegExp(pattern) instanceof RegExp
  } catch {
    return compiled(pattern, budget) !== null
  }
}

/**
 * Compiles a pattern for validation. The fallback to RegExp is safe there, as validation has a time limit. Throws a SyntaxError if the
 * pattern is invalid.
 */
export function patternTest(pattern: string): (text: string) => boolean {
  const program = compiled(pattern, new Budget())
  if (program !== null) return text => program.matcher(text).find()
  const expression = new RegExp(pattern, /\\p\{/i.test(pattern) ? 'u' : '')
  return text => expression.test(text)
}

export class Patterns {
  readonly #compiled = new Map<string, RE2JS | null>()
  readonly #budget: Budget

  constructor(budget: Budget) {
    this.#budget = budget
  }

  /** Null if RE2 cannot run the pattern, as with a look-ahead. */
  matches(pattern: string, text: string): boolean | null {
    const program = this.#compiled.getOrInsertComputed(pattern, () => compiled(pattern, this.#budget))
    this.#budget.spend(((program?.programSize() ?? 0) * text.length) / 100)
    return program?.matcher(text).find() ?? null
  }
}

function compiled(pattern: string, budget: Budget): RE2JS | null {
  const size = pattern.matchAll(/\{(\d+)(?:,(\d*))?\}/g).reduce((sum, [, min, max]) => sum + Number(max || min), pattern.length)
  if (size > PROGRAM_SIZE_MAX) return null
  budget.spend(10 * size)
  try {
    return RE2JS.compile(RE2JS.translateRegExp(pattern))
  } catch {
    return null
  }
}
