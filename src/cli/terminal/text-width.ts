/** The columns that text takes on a terminal. The libraries take longer to load than most commands run, so plain ASCII does without them. */
import { createRequire } from 'node:module'
import type * as CliTruncate from 'cli-truncate'
import type * as StringWidth from 'string-width'

const require = createRequire(import.meta.url)
const PLAIN = /^[ -~]*$/
let stringWidth: typeof StringWidth.default | undefined
let cliTruncate: typeof CliTruncate.default | undefined

export function widthOf(text: string): number {
  if (PLAIN.test(text)) return text.length
  return (stringWidth ??= (require('string-width') as typeof StringWidth).default)(text)
}

/** Returns the text, or its beginning with an ellipsis. */
export function truncated(text: string, width: number): string {
  if (widthOf(text) <= width) return text
  if (PLAIN.test(text)) return `${text.slice(0, width - 1)}…`
  return (cliTruncate ??= (require('cli-truncate') as typeof CliTruncate).default)(text, width)
}
