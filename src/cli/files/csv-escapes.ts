/**
 * Backslashes in CSV. Spark escapes `"` and `\` within `quotes`. The text format of PostgreSQL's COPY and of MySQL has no quotes, and escapes
 * in `all` cells.
 */
import { invalid } from './refusal.ts'

export const escapeForms = ['none', 'quotes', 'all'] as const
export type Escapes = (typeof escapeForms)[number]

const NULL = String.raw`\N`
const CONTROLS: Readonly<Record<string, string>> = { 0: '\0', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v' }

/** Replaces the escapes within quoted cells with marks that a parser leaves alone. The input has no NUL. `start` is the pattern before a cell. */
export function withHiddenEscapes(text: string, start: string): string {
  const quoted = new RegExp(String.raw`${start}"(?:[^"\\]+|\\[^]|"")*"?`, 'g')
  return text.replaceAll(quoted, cell => cell.replaceAll(/\\[\\"]/g, escape => (escape === '\\"' ? '\0q' : '\0b')))
}

/** `\N` is null in every form, and so becomes an empty cell. */
export function unescaped(cell: string, escapes: Escapes): string {
  if (cell === NULL) return ''
  if (escapes === 'quotes') return cell.replaceAll('\0q', '"').replaceAll('\0b', '\\')
  return escapes === 'all' ? cell.replaceAll(/\\([^])/g, (_, letter: string) => CONTROLS[letter] ?? letter) : cell
}

/** Refuses a file that was read without escapes, although each of its backslashes may be one. */
export class EscapeCheck {
  readonly #delimiter: string
  #first: string | undefined
  #hasPlain = false

  constructor(delimiter: string) {
    this.#delimiter = delimiter
  }

  note(cell: string, line: number): void {
    const isExport = this.#delimiter === '\t'
    // Spark would have escaped a quote.
    this.#hasPlain ||= !isExport && cell.includes('"') && /(?<!\\)"/.test(cell)
    if (this.#hasPlain || !cell.includes('\\')) return
    // Spark quotes a cell only if it must.
    if (!isExport && !cell.includes(this.#delimiter) && !cell.includes('\n')) return
    this.#hasPlain = cell.replaceAll(isExport ? /\\[\\bfnrtv]/g : /\\\\/g, '').includes('\\')
    this.#first ??= `line ${line}: ${cell.slice(Math.max(0, cell.indexOf('\\') - 30)).slice(0, 60)}`
  }

  /** Throws ApiError. */
  finish(): void {
    if (this.#first === undefined || this.#hasPlain) return
    const hint = 'Use --escapes all for the text format of PostgreSQL or MySQL, --escapes quotes for Spark, or else --escapes none.'
    throw invalid(`a backslash could be an escape or a character in ${this.#first}`, hint)
  }
}
