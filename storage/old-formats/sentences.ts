/**
 * Reads the facts that releases up to 0.5.0 have stored only as English sentences (ADR 160). The texts here are stored formats: they stay
 * as they are when a message is reworded.
 */

/** Returns the warning of a backup's manifest that names files which the store had lost, or null. */
export function oldLossWarning(warnings: readonly string[]): string | null {
  return warnings.find(warning => warning.includes('that the store has lost')) ?? null
}

const mirrorSentences = [
  ['stopped', /lost records|other records|made again/, 'diverged'],
  ['stopped', /another schema/, 'schema-conflict'],
  ['copying', /the source has compacted/, 'overtaken'],
  ['copying', /the mirror could not be compared with it/, 'uncompared'],
] as const

/** Returns the `cause` of a mirror that has only a `reason`. */
export function oldMirrorCause(state: string, reason: string): (typeof mirrorSentences)[number][2] | 'missing-records' {
  return mirrorSentences.find(([of, pattern]) => of === state && pattern.test(reason))?.[2] ?? 'missing-records'
}

const flawSentences = [
  [/which are in a column with that type in its name$/, 'moved'],
  [/^objects have a field twice, and its column has the first value$/, 'repeated'],
  [/^messages have NULL in all columns, because they are malformed, of another format, or of an unknown schema$/, 'message'],
] as const

export interface Flaw {
  /** The `LackReason` of a flaw on which a decision depends, otherwise null. */
  readonly code: (typeof flawSentences)[number][1] | null
  readonly problem: string
  readonly remedy: string
}

/** Decodes a line of `bayou.column.flaws` or `bayou.current.flaws`. These properties are public, so this release writes the same lines. */
export function decodeFlaw(line: string): Flaw {
  const end = line.lastIndexOf(';')
  const problem = line.slice(0, end)
  return { code: flawSentences.find(([pattern]) => pattern.test(problem))?.[1] ?? null, problem, remedy: line.slice(end + 2) }
}
