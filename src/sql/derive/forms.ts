/**
 * The forms of queries that are proved for derived topics, and the warnings for all others (ADR 144). To add a construct, give it an oracle
 * in `test/derive/forms/oracle.ts` and name it in docs/DERIVED.md; the tests fail until both have it.
 */
import type { Unproved } from './plan.ts'

/** The constructs of each form, as `constructsIn` names them. A query may combine them freely. */
export const provedForms: Readonly<Record<string, readonly string[]>> = {
  Fields: ['SELECT'],
  Stars: ['SELECT *', 'EXCLUDE', 'REPLACE', 'RENAME'],
  Filters: ['WHERE', 'AND', 'OR', 'NOT', '=', '<>', '<', '<=', '>', '>=', 'BETWEEN', 'IN', 'LIKE', 'NOT LIKE', 'ILIKE'],
  'Missing values': ['IS NULL', 'IS NOT NULL', 'IS DISTINCT FROM', 'IS NOT DISTINCT FROM', 'coalesce', 'nullif'],
  Choices: ['CASE', 'error'],
  Numbers: ['+', '-', '*', '/', '%', 'abs', 'round', 'floor', 'ceil'],
  Text: ['||', 'concat', 'lower', 'upper', 'trim', 'length', 'replace', 'substr', 'split_part', 'starts_with', 'contains', 'md5', 'sha256'],
  Times: ['epoch_ms', 'date_trunc', 'year', 'month', 'day', 'hour', 'timezone'],
  Casts: ['::VARCHAR', '::BOOLEAN', '::INTEGER', '::BIGINT', '::DOUBLE', '::DECIMAL', '::DATE', '::TIMESTAMP', '::TIMESTAMPTZ', 'TRY_CAST'],
  'JSON paths': ['->', '->>', 'json_extract', 'json_extract_string', 'json_keys', 'json_each', '::JSON'],
  Lists: ['unnest', 'WITH ORDINALITY', 'len', 'list_contains', '[…]'],
  'Keys and values': ['decode', '{…}'],
  Lookups: ['JOIN', 'LEFT JOIN', 'VALUES'],
  Subqueries: ['FROM (…)', 'WITH'],
  Unions: ['UNION ALL', 'UNION ALL BY NAME'],
}

const proved: ReadonlySet<string> = new Set(Object.values(provedForms).flat())
const LISTED_MAX = 20

export function unprovedOf(constructs: readonly string[], converted: readonly string[]): Unproved {
  return { constructs: constructs.filter(one => !proved.has(one)).slice(0, LISTED_MAX), converted: converted.slice(0, LISTED_MAX) }
}

/** The warnings quote parts of the query only for a caller who may see it. */
export function formWarnings({ constructs, converted }: Unproved, seesQuery: boolean): string[] {
  const listed = (names: readonly string[]): string => (seesQuery ? ` (${names.join(', ')})` : '')
  const warnings: string[] = []
  if (constructs.length > 0)
    warnings.push(
      `The query has SQL outside the proved forms${listed(constructs)}. It runs, but its results are not tested: they may differ from those of SQL over the source when messages or schemas change, and may change with an upgrade.`,
    )
  if (converted.length > 0)
    warnings.push(
      `The query converts fields outside the proved forms${listed(converted)}. Members that producers add later are left out, times are moved to UTC, and a value of another type fails its record. To avoid that, select the fields by name, or read them with ->> or with FROM topic, unnest(list) AS u(item).`,
    )
  return warnings
}
