import type { Field } from './completion.ts'
import { quoteName } from './tokens.ts'

/** The first columns of every topic. */
const recordParts = ['partition', 'offset', 'timestamp', 'timestampType', 'key', 'value', 'headers']
const FIELDS_MAX = 50
/** The last line of the statements that the console suggests. */
const sampleLimit = '\nLIMIT 100'

export const topLevelNames = (fields: readonly Field[]): string[] => fields.flatMap(({ path }) => (path.length === 1 ? path : []))

/** An attached table has the columns of its writer. */
const hasRecords = (columns: readonly string[]): boolean => columns.some(name => /^(t|recordT)imestampType$/.test(name))

/** The name of a part of the record. It is `recordTimestamp` if a field is named `timestamp`, with or without its prefix. */
function nameOf(part: string, columns: readonly string[]): string {
  const other = `record${part[0]!.toUpperCase()}${part.slice(1)}`
  const isFirst = columns.includes(other) && columns.indexOf(other) < recordParts.length
  return isFirst || columns.some(name => name.toLowerCase() === `value_${part}`) ? other : part
}

/** Selects the time, the key and the fields, or the value if there are none. */
function selectionOf(topic: string, columns: readonly string[]): string {
  const from = `FROM ${quoteName(topic)}`
  if (!hasRecords(columns)) return `SELECT *\n${from}`
  const fields = columns.slice(recordParts.length).filter(name => name !== 'valueTemplate')
  const listed = fields.length === 0 ? ['value'] : fields.slice(0, FIELDS_MAX).map(quoteName)
  const more = fields.length > FIELDS_MAX ? ` -- and ${fields.length - FIELDS_MAX} more` : ''
  return `SELECT ${nameOf('timestamp', columns)}, ${nameOf('key', columns)}, ${listed.join(', ')}${more}\n${from}`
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
  const time = nameOf('timestamp', columns)
  return {
    'Newest records': `${selectionOf(topic, columns)}\nORDER BY ${time} DESC${sampleLimit}`,
    'Records per minute': `SELECT date_trunc('minute', ${time}) AS minute, count(*) AS records\nFROM ${table}\nGROUP BY minute\nORDER BY minute DESC`,
    ...(hasCurrent && { 'Latest row per key': `SELECT *\nFROM current.${table}${sampleLimit}` }),
  }
}
