/** The words of a statement in DuckDB's SQL, for colours and completion. The broker alone decides what is valid. */

export interface Token {
  readonly kind: 'comment' | 'string' | 'quoted' | 'number' | 'keyword' | 'word' | 'space' | 'sign'
  readonly text: string
  readonly start: number
}

const wordsOf = (text: string): string[] => text.split(/\s+/)

/** Keywords that are offered. */
export const keywords = wordsOf(`SELECT FROM WHERE GROUP ORDER BY LIMIT HAVING QUALIFY AS AND OR NOT NULL IS IN LIKE ILIKE BETWEEN EXISTS
  DISTINCT ALL ANY ASC DESC JOIN LEFT RIGHT FULL INNER OUTER CROSS ASOF ANTI SEMI LATERAL ON USING WITH UNION EXCEPT INTERSECT CASE WHEN THEN
  ELSE END CAST TRY_CAST TRUE FALSE INTERVAL OVER WINDOW OFFSET VALUES DESCRIBE SUMMARIZE PIVOT UNPIVOT BIGINT INTEGER DECIMAL VARCHAR BOOLEAN`)

export const functions = wordsOf(`count sum avg min max median approx_count_distinct approx_quantile quantile_cont arg_max arg_min any_value
  string_agg list unnest row_number rank lag lead coalesce round abs floor length lower upper contains starts_with regexp_matches
  regexp_extract split_part decode hex json_extract json_extract_string now date_trunc date_diff time_bucket strftime epoch_ms`)

const keywordSet = new Set(keywords)

/** Words that are names only in quotes, beside the keywords above. */
const reserved = new Set(
  wordsOf(`analyse analyze array asymmetric at authorization binary both check collate collation column columns concurrently constraint create
  current default deferrable do fetch for foreign freeze generated glob initially into isnull lambda leading map natural notnull only overlaps
  pivot_longer pivot_wider placing positional primary references returning show similar some struct symmetric table tablesample to trailing
  tuple unique unpack variadic verbose`),
)

/** The groups are in the order of `kinds`. A name whose quote is still open ends where a topic's name would. */
const pattern =
  /(--.*|\/\*[^]*?(?:\*\/|$))|((?:'[^']*'?)+|\$\$[^]*?(?:\$\$|$))|((?:"[^"\n]*")+(?!\w)|"[\w.-]*)|(\d+(?:\.\d+)?)|([\p{L}_][\p{L}\p{M}\p{N}_$]*)|(\s+)|([^])/gu
const kinds = ['comment', 'string', 'quoted', 'number', 'word', 'space', 'sign'] as const

export function tokensOf(sql: string): Token[] {
  return Array.from(sql.matchAll(pattern), match => {
    const { 0: text, index: start } = match
    const kind = kinds[match.indexOf(text, 1) - 1]!
    return { kind: kind === 'word' && sql[start - 1] !== '.' && keywordSet.has(text.toUpperCase()) ? 'keyword' : kind, text, start }
  })
}

/** Returns the name as a statement must have it. */
export function quoteName(name: string): string {
  const isPlain = /^[a-z_]\w*$/i.test(name) && !keywordSet.has(name.toUpperCase()) && !reserved.has(name.toLowerCase())
  return isPlain ? name : `"${name.replaceAll('"', '""')}"`
}

export function nameOf({ kind, text }: Token): string {
  return kind === 'quoted' ? text.slice(1).replace(/"$/, '').replaceAll('""', '"') : text
}
