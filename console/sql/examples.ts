import type { Field } from './completion.ts'
import { quoteName } from './tokens.ts'

/** The columns that the table of every topic has, and the one that reproduces the bytes of typed messages. */
const recordColumns = new Set(['partition', 'offset', 'timestamp', 'timestampType', 'key', 'value', 'headers', 'valueTemplate'])
const FIELDS_MAX = 50
/** The last line of the statements that the console suggests. */
const sampleLimit = '\nLIMIT 100'

export const topLevelNames = (fields: readonly Field[]): string[] => fields.flatMap(({ path }) => (path.length === 1 ? path : []))

/** An attached table has the columns of its writer. */
const hasRecords = (columns: readonly string[]): boolean => columns.includes('timestampType')

/** If a field is named like a column of the record, as in `value_timestamp`, a query must say which of them it means. */
function spellingOf(topic: string, columns: readonly string[]): { record: string; from: string } {
  const isAmbiguous = hasRecords(columns) && columns.some(name => /^value_(timestamp|key)$/i.test(name))
  return isAmbiguous ? { record: 'record.', from: `FROM ${quoteName(topic)} AS record` } : { record: '', from: `FROM ${quoteName(topic)}` }
}

/** Selects the time, the key and the fields, or the value if there are none. */
function selectionOf(topic: string, columns: readonly string[]): string {
  const { record, from } = spellingOf(topic, columns)
  if (!hasRecords(columns)) return `SELECT *\n${from}`
  const fields = columns.filter(name => !recordColumns.has(name))
  const listed = fields.length === 0 ? ['value'] : fields.slice(0, FIELDS_MAX).map(quoteName)
  const more = fields.length > FIELDS_MAX ? ` -- and ${fields.length - FIELDS_MAX} more` : ''
  return `SELECT ${record}timestamp, ${record}key, ${listed.join(', ')}${more}\n${from}`
}

/** `columns` is empty if they are not known. */
export function firstQuery(topic: string, columns: readonly string[]): string {
  return selectionOf(topic, columns) + sampleLimit
}

/** A derived topic gets all rows, so it is saved without the limit that the console has added. */
export function withoutSampleLimit(sql: string): string {
  return sql.trimEnd().endsWith(sampleLimit) ? sql.trimEnd().slice(0, -sampleLimit.length) : sql
}

/** Statements by their titles. `columns` is empty while they are not known. */
export function examplesFor(topic: string, columns: readonly string[], hasCurrent: boolean): Record<string, string> {
  const table = quoteName(topic)
  if (columns.length > 0 && !hasRecords(columns))
    return { 'Row count': `SELECT count(*) AS records\nFROM ${table}`, 'Column statistics': `SUMMARIZE ${table}` }
  const { record, from } = spellingOf(topic, columns)
  return {
    'Newest records': `${selectionOf(topic, columns)}\nORDER BY ${record}timestamp DESC${sampleLimit}`,
    'Records per minute': `SELECT date_trunc('minute', ${record}timestamp) AS minute, count(*) AS records\n${from}\nGROUP BY minute\nORDER BY minute DESC`,
    ...(hasCurrent && { 'Latest row per key': `SELECT *\nFROM current.${table}${sampleLimit}` }),
  }
}
