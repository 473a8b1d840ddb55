import { quoteName } from './tokens.ts'

/** Works for every topic, whatever columns its table has. */
export function firstQuery(topic: string): string {
  return `SELECT *\nFROM ${quoteName(topic)}\nLIMIT 100`
}

/** Statements by their titles. `columns` is empty while they are not known. */
export function examplesFor(topic: string, columns: readonly string[], hasCurrent: boolean): Record<string, string> {
  const table = quoteName(topic)
  // An attached table has the columns of its writer.
  if (columns.length > 0 && !columns.includes('timestampType'))
    return { 'Number of rows': `SELECT count(*) AS records\nFROM ${table}`, 'Summary of each column': `SUMMARIZE ${table}` }
  return {
    'Newest records': `SELECT *\nFROM ${table}\nORDER BY timestamp DESC\nLIMIT 100`,
    'Records by minute': `SELECT date_trunc('minute', timestamp) AS minute, count(*) AS records\nFROM ${table}\nGROUP BY minute\nORDER BY minute DESC`,
    ...(hasCurrent && { 'One row for each key': `SELECT *\nFROM current.${table}\nLIMIT 100` }),
  }
}
