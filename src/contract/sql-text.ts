/** The result of a query as text, for the command line and the console. */
import { csvCell, exactCsvCell } from './csv.ts'
import type { SqlResult } from './sql.ts'

export type CsvReader = 'program' | 'spreadsheet'

/** Whether a DuckDB type name is numeric. The values of such a column are numbers, or strings if JSON would round them. */
export function isNumberType(type: string): boolean {
  return /^(?:U?(?:TINY|SMALL|BIG|HUGE)INT|U?INTEGER|BIGNUM|FLOAT|DOUBLE|DECIMAL\([\d, ]+\))$/.test(type)
}

/** Formats a value as text. Lists, structs and maps become JSON. */
export function valueText(value: unknown): string {
  return typeof value === 'string' ? value : typeof value === 'number' ? String(value) : JSON.stringify(value)
}

/**
 * Formats a result as CSV: a header, and a line for each row. NULL is an empty field. For a spreadsheet, formulas are escaped and a byte
 * order mark signals UTF-8.
 */
export function csvOf({ columns, rows }: Pick<SqlResult, 'columns' | 'rows'>, reader: CsvReader): string {
  const header = csvLines({ columns: [], rows: [columns.map(({ name }) => name)] }, reader)
  return (reader === 'program' ? '' : '\uFEFF') + header + csvLines({ columns, rows }, reader)
}

/** Like `csvOf`, without the header. */
export function csvLines({ columns, rows }: Pick<SqlResult, 'columns' | 'rows'>, reader: CsvReader): string {
  const textCell = reader === 'program' ? exactCsvCell : csvCell
  const isNumeric = columns.map(({ type }) => isNumberType(type))
  const cell = (value: unknown, at: number): string => {
    if (value === null) return ''
    const text = valueText(value)
    return isNumeric[at] === true && /^-?\d[\d.e+-]*$/.test(text) ? text : textCell(text)
  }
  return rows.map(row => `${row.map(cell).join(',')}\r\n`).join('')
}
