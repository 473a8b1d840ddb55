/** Remedies for the errors of DuckDB that the columns and names of topics often cause. */

const QUOTED_OR_COMMENT = /'[^']*'?|"[^"]*"?|--.*|\/\*[^]*?(?:\*\/|$)/g
/** A list may be empty or end with a comma. So the parser takes the word for the clause OFFSET, and fails only at a later one. */
const OFFSET_IN_LIST = /(?:,|\b(?:select|distinct|all|by)\s)\s*offset\b/i
/** `headers['name']` in the line that an error quotes, or the error of `headers.name`. Both take the list for a map. */
const HEADER_BY_NAME = /\bheaders"?\s*\[\s*['"]((?:[^'"]|'')*)['"]\s*\]|field '([^']*)' from expression "headers"/i

export function hintFor(message: string, sql: string): string | undefined {
  if (message.startsWith('Parser Error')) {
    const bare = sql.replaceAll(QUOTED_OR_COMMENT, text => (/^['"]/.test(text) ? '?' : ' '))
    if (/^.* near "(-|offset)"/i.test(message) || OFFSET_IN_LIST.test(bare))
      return 'The column "offset" and names with a dash need double quotes.'
  }
  const [, quoted, header = quoted] = HEADER_BY_NAME.exec(message) ?? []
  const [cause = ''] = message.split('\n')
  if (header !== undefined && [`'${header.replaceAll("''", "'")}'`, `"${header}"`, '"value" BLOB'].some(text => cause.includes(text)))
    return `The column headers is a list. Write decode([h.value FOR h IN headers IF h.key = '${header}'][-1]) for the last header of that name.`
  return /\bBLOB\b/.test(message) ? 'decode(key) and decode(value) turn bytes into text.' : undefined
}
