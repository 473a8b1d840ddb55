/** Finds the names of the columns of CSV, and refuses a first row that may be data or a title. */
import { booleans, dates, isMissing } from './csv-readings.ts'
import { isFigure, isFilled, shown } from './csv-rows.ts'
import type { CsvLayout, Row } from './csv-rows.ts'
import { invalid } from './refusal.ts'

export interface Header {
  /** Empty for a column without a name, which spreadsheets often add. */
  readonly names: readonly string[]
  /** The first column has no name in the file. pandas and R write the labels of rows there. */
  readonly hasLabels: boolean
  /** 0 if the names are not in the file. */
  readonly line: number
}

export interface HeaderOptions {
  /** The names of the columns, for a file without a header. */
  readonly columns?: readonly string[]
  readonly headerLine?: number
  readonly null?: readonly string[]
}

export const HEADER_HINT = 'The header must give each column a unique name. If titles are above it, name its line with --header-line.'
export const COLUMNS_HINT = 'If the file has no header, name its columns with --columns a,b,c.'

/** Throws ApiError. */
export function headerOf({ titles, rows, isFromR }: CsvLayout, { columns, headerLine, null: nulls = [] }: HeaderOptions): Header {
  const [first, ...below] = columns === undefined ? rows : [...titles, ...rows]
  if (first === undefined) throw invalid('the input has no header row', 'Check that the CSV input is not empty.')
  const cells = first.cells.map(cell => cell.trim())
  if (columns !== undefined) {
    const isInFile = headerLine !== undefined || cells.every((cell, at) => cell === '' || cell.toLowerCase() === columns[at]?.toLowerCase())
    return { names: distinct(columns, '--columns'), hasLabels: false, line: isInFile ? first.line : 0 }
  }
  const hasLabels = isLabelled(cells, below, isFromR)
  const names = hasLabels ? cells.with(0, unusedName('index', cells)) : cells
  if (headerLine === undefined && !hasLabels) {
    const isKnown = (cell: string): boolean => cell !== '' && !isMissing(cell) && !nulls.includes(cell)
    const columnsOf = (some: readonly Row[]): string[][] =>
      cells.map((_, at) => some.map(row => row.cells[at]?.trim() ?? '').filter(isKnown))
    const confirm = `If line ${first.line} is the header, say so with --header-line ${first.line}`
    const datum = datumIn(
      cells.map(cell => (isKnown(cell) ? cell : '')),
      // A repeated header gets a refusal of its own.
      columnsOf(below.filter(row => row.cells.join() !== first.cells.join() || cells.some(isValue))),
    )
    if (datum !== undefined)
      throw invalid(`line ${first.line} looks like data, not like a header, because of ${datum}`, `${COLUMNS_HINT} ${confirm}`)
    if (mayBeTitle(first, below, columnsOf(below.slice(0, 1)), columnsOf(below.slice(1))))
      throw invalid(
        `line ${first.line} may be a title, because line ${below[0]!.line} looks like names or units: ${shown(below[0]!)}`,
        `To skip a title, use --header-line ${below[0]!.line}. ${confirm}`,
      )
  }
  return { names: distinct(names, `the header in line ${first.line}`), hasLabels, line: first.line }
}

const NUMBER = /^[^\w%]{0,2}\d+([.,']\d{3})*([.,]\d+)?(e[+-]?\d+)?[^\w%]{0,2}$/i
/** Also a percentage, or an amount with separators. A year is written like none of these. */
const FRACTION = /\d[.,]\d|\d\s?%$/
const isYear = (cell: string): boolean => /^(19|20)\d\d$/.test(cell)
const isDate = (cell: string): boolean => (dates.dmy.jsonOf(cell) ?? dates.mdy.jsonOf(cell)) !== null
const isValue = (cell: string): boolean => isFigure(cell) || NUMBER.test(cell) || isDate(cell) || booleans.jsonOf(cell) !== null
const KINDS = [/^(true|false)$/i, /^(?=.*\d)[\da-f-]{24,}$/i, /^[^\s@]+@[^\s@]+$/, /^\w+:\/\//, { test: isDate }]

/** Other cells are of one kind if only their digits differ, except for names such as `q1`. */
function kindOf(cell: string): unknown {
  return KINDS.find(kind => kind.test(cell)) ?? (/^\p{L}+\d\d?$/u.test(cell) ? cell : cell.replaceAll(/\d+/g, '0'))
}

/** Returns a cell of the first row that is a number, or of the same kind as one below it. Years count as names in a series, or above fractions. */
function datumIn(cells: readonly string[], below: readonly string[][]): string | undefined {
  const years = cells.filter((cell, at) => isYear(cell) && !below[at]!.some(isYear) && !cells.includes(cell, at + 1))
  const hasNameAboveValues = cells.some((cell, at) => cell !== '' && !isValue(cell) && areValues(below[at]!))
  const hasFractions = (column: readonly string[]): boolean => 2 * column.filter(cell => FRACTION.test(cell)).length > column.length
  const isName = (cell: string, at: number): boolean =>
    isYear(cell) && (years.length > 1 || (years.includes(cell) && (hasNameAboveValues || hasFractions(below[at]!))))
  const number = cells.find((cell, at) => NUMBER.test(cell) && !isName(cell, at))
  if (number !== undefined || hasNameAboveValues) return number
  if (below.every(column => column.length === 0)) return cells.find(cell => isValue(cell) && !isYear(cell))
  return cells.find((cell, at) => cell !== '' && !isYear(cell) && below[at]!.some(other => kindOf(other) === kindOf(cell)))
}

/** Whether the second row could be the header, or have units: it has only names, and either a gap above it or columns of values below it. */
function mayBeTitle(first: Row, [second, third]: readonly Row[], next: readonly string[][], below: readonly string[][]): boolean {
  if (second === undefined || third === undefined || second.cells.length > first.cells.length) return false
  if (next.flat().some(isValue)) return false
  const hasGap = second.line - first.lastLine > third.line - second.lastLine
  return (hasGap && second.cells.every(isFilled)) || below.some((cells, at) => next[at]!.length > 0 && areValues(cells))
}

function areValues(cells: readonly string[]): boolean {
  return cells.length > 0 && cells.every(isValue)
}

/**
 * Whether the first column evidently has the labels of pandas or R: it counts the rows, or values follow directly below names. A file without
 * a header, or with two rows of names, can also begin with an empty cell.
 */
function isLabelled(header: readonly string[], below: readonly Row[], isFromR: boolean): boolean {
  const [label = '', ...cells] = below[0]?.cells ?? []
  if (header[0] !== '' || !isFilled(label) || header.some(cell => /\d:\d/.test(cell))) return false
  if (below.every((row, at) => row.cells[0] === String(isFromR ? at + 1 : at))) return true
  return (isFromR || isValue(label)) && !header.some(isValue) && cells.some(isValue)
}

function unusedName(name: string, taken: readonly string[]): string {
  return taken.some(other => other.toLowerCase() === name) ? unusedName(`row_${name}`, taken) : name
}

function distinct(names: readonly string[], source: string): readonly string[] {
  const seen = new Set<string>()
  for (const name of names.filter(isFilled))
    if (seen.size === seen.add(name).size) throw invalid(`${source} has the duplicate column name ${name}`, HEADER_HINT)
  return names
}
