/**
 * The forms of queries that are proved for derived topics, and the warnings for all others (ADR 24). To add a construct, give it an oracle
 * in `test/derive/forms/oracle.ts` and name it in docs/DERIVED.md; the tests fail until both have it.
 */
import type { Unproved } from './plan.ts'

const listOf = (...lines: string[]): string[] => lines.flatMap(line => line.split(', '))

/** The constructs of each form, as `constructsIn` names them. A query may combine them freely. */
export const provedForms: Readonly<Record<string, readonly string[]>> = {
  Fields: listOf('SELECT'),
  Stars: listOf('SELECT *, EXCLUDE, REPLACE, RENAME'),
  Filters: listOf('WHERE, AND, OR, NOT, =, <>, <, <=, >, >=, BETWEEN, IN, LIKE, NOT LIKE, ILIKE, NOT ILIKE'),
  'Missing values': listOf('IS NULL, IS NOT NULL, IS DISTINCT FROM, IS NOT DISTINCT FROM, coalesce, nullif'),
  Choices: listOf('CASE, if, greatest, least, error, try'),
  Numbers: listOf('+, -, *, /, //, %, abs, sign, round, trunc, floor, ceil, pow, sqrt, ln, log10'),
  Text: listOf(
    '||, concat, concat_ws, printf, format, lower, upper, trim, ltrim, rtrim, lpad, rpad, length, replace, reverse, substr',
    'left, right, split_part, string_split, strpos, starts_with, ends_with, contains, url_decode, md5, sha1, sha256',
    'hex, from_base64',
  ),
  Patterns: listOf('regexp_matches, regexp_full_match, regexp_extract, regexp_extract_all, regexp_replace'),
  Times: listOf(
    'epoch, epoch_ms, to_timestamp, make_timestamp, make_date, strptime, try_strptime, strftime, timezone, INTERVAL',
    'date_trunc, date_diff, extract, year, quarter, month, day, dayofweek, hour, minute',
  ),
  Casts: listOf(
    '::VARCHAR, ::BOOLEAN, ::SMALLINT, ::INTEGER, ::BIGINT, ::HUGEINT, ::DOUBLE, ::DECIMAL, ::DATE, ::TIME, ::TIMESTAMP',
    '::TIMESTAMPTZ, ::INTERVAL, TRY_CAST',
  ),
  'JSON paths': listOf('->, ->>, json_extract, json_extract_string, json_keys, json_each, json_type, json_array_length, ::JSON'),
  Lists: listOf(
    'unnest, WITH ORDINALITY, […], list[i], list[i:j], (…).field, len, list_contains, array_to_string, list_transform',
    'list_filter, lambda, list_sort, list_sum, list_min, list_max, list_reduce, flatten, range',
  ),
  'Keys and values': listOf('decode, {…}, to_json, json_object, map_from_entries'),
  Lookups: listOf('JOIN, LEFT JOIN, VALUES'),
  Subqueries: listOf('FROM (…), WITH'),
  Unions: listOf('UNION ALL, UNION ALL BY NAME'),
}

const proved: ReadonlySet<string> = new Set(Object.values(provedForms).flat())
const LISTED_MAX = 20

export function unprovedOf(constructs: readonly string[], castsBytes: boolean): Unproved {
  return { constructs: constructs.filter(one => !proved.has(one)).slice(0, LISTED_MAX), converted: [], ...(castsBytes && { castsBytes }) }
}

/** The warnings quote parts of the query only for a caller who may see it. */
export function formWarnings({ constructs, converted, castsBytes }: Unproved, seesQuery: boolean): string[] {
  const listed = (names: readonly string[]): string => (seesQuery ? ` (${names.join(', ')})` : '')
  const warnings: string[] = []
  if (constructs.length > 0)
    warnings.push(
      `The query has SQL that Bayou does not test in derived topics${listed(constructs)}. DuckDB runs it, but an upgrade may change its results, and it may fail or round for values of other types than today's. Check the first rows with --dry-run.`,
    )
  if (converted.length > 0)
    warnings.push(
      `The query converts fields to fixed types${listed(converted)}, and leaves out the members that producers have added since. To include them, and to stop at further ones, set the query again with bayou derive alter.`,
    )
  if (castsBytes)
    warnings.push(
      String.raw`The query casts bytes, such as a key, to text. That turns Köln into K\xC3\xB6ln and a quote into \x22, so comparisons with such texts fail. Write decode(key) instead.`,
    )
  return warnings
}
