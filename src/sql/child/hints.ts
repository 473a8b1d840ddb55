/** Remedies for the errors of DuckDB that the columns and names of topics often cause. */

const QUOTED_OR_COMMENT = /'[^']*'?|"[^"]*"?|--.*|\/\*[^]*?(?:\*\/|$)/g
/** A list may be empty or end with a comma. So the parser takes the word for the clause OFFSET, and fails only at a later one. */
const OFFSET_IN_LIST = /(?:,|\b(?:select|distinct|all|by)\s)\s*offset\b/i

export function hintFor(message: string, sql: string): string | undefined {
  if (message.startsWith('Parser Error')) {
    const bare = sql.replaceAll(QUOTED_OR_COMMENT, text => (/^['"]/.test(text) ? '?' : ' '))
    if (/^.* near "(-|offset)"/i.test(message) || OFFSET_IN_LIST.test(bare))
      return 'The column "offset" and names with a dash need double quotes.'
  }
  return /\bBLOB\b/.test(message) ? 'decode(key) and decode(value) turn bytes into text.' : undefined
}
