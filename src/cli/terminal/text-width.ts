/** The columns that text takes on a terminal. The libraries take longer to load than most commands run, so the most common alphabets do without them. */
import { createRequire } from 'node:module'
import type * as CliTruncate from 'cli-truncate'
import type * as StringWidth from 'string-width'

const require = createRequire(import.meta.url)
/** Each takes one column: ASCII, Latin, Greek and Cyrillic letters, and the ellipsis. */
const PLAIN = /^[ -~\u00C0-\u024F\u0391-\u03A1\u03A3-\u0481…]*$/
let stringWidth: typeof StringWidth.default | undefined
let cliTruncate: typeof CliTruncate.default | undefined

/** Whether each character is printable and takes one column. */
export function isPlain(text: string): boolean {
  return PLAIN.test(text)
}

export function widthOf(text: string): number {
  if (isPlain(text)) return text.length
  return (stringWidth ??= (require('string-width') as typeof StringWidth).default)(text)
}

/** Returns the beginning of a text that is wider than `width`, with an ellipsis. */
export function truncated(text: string, width: number): string {
  if (isPlain(text)) return `${text.slice(0, width - 1)}…`
  return (cliTruncate ??= (require('cli-truncate') as typeof CliTruncate).default)(text, width)
}
