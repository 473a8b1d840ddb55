/** Finds the names of the columns of CSV, and notices a file whose first row is data. */
import { invalid, isFigure, isFilled } from './csv-rows.ts'
import type { CsvLayout, Row } from './csv-rows.ts'

export interface Header {
  /** Empty for a column without a name, which spreadsheets often add. */
  readonly names: readonly string[]
  /** The first column has no name in the file. pandas and R write the labels of rows there. */
  readonly hasLabels: boolean
  /** The line on which it ends; 0 if the names are not in the file. */
  readonly line: number
}

export const HEADER_HINT = 'The first row must give each column a unique name. Remove any title rows above it.'
export const COLUMNS_HINT = 'If the file has no header, name its columns with --columns a,b,c.'

/** `given` are the names that the user has chosen, if any. Throws ApiError. */
export function headerOf(first: Row, layout: CsvLayout, given: readonly string[] | undefined, warn: (text: string) => void): Header {
  const cells = first.cells.map(cell => cell.trim())
  if (given !== undefined) {
    const isInFile = cells.every((cell, at) => cell === '' || cell.toLowerCase() === given[at]?.toLowerCase())
    return { names: distinct(given, '--columns'), hasLabels: false, line: isInFile ? first.line : 0 }
  }
  const below = layout.rows.slice(layout.titles.length + 1)
  const figure = figureIn(cells, below)
  const hasLabels = figure === undefined && isLabelled(cells, below, layout.isFromR)
  const datum = figure ?? (hasLabels ? undefined : cellOfItsKind(cells, below))
  if (datum !== undefined) warn(`line ${first.line} is used as the header, but looks like data because of ${datum}. ${COLUMNS_HINT}`)
  const names = hasLabels ? cells.with(0, unusedName('index', cells)) : cells
  return { names: distinct(names, `the header in line ${first.line}`), hasLabels, line: first.line }
}

/** A number, a date or a time, also with the letters that programs write in them. */
const isValue = (cell: string): boolean => isFigure(cell.trim().replace(/(?<=\d)(T(?=\d\d:)|e(?=[+-]\d)|Z$)/gi, ''))

const KINDS = Object.entries({
  boolean: /^(true|false)$/i,
  id: /^(?=.*\d)[\da-f-]{24,}$/i,
  mail: /^[^\s@]+@[^\s@]+$/,
  url: /^\w+:\/\//,
  year: /^(19|20)\d\d$/,
  number: /^[^\w%]{0,2}\d+([.,']\d{3})*([.,]\d+)?(e[+-]?\d+)?[^\w%]{0,2}$/i,
})

/** Cells without a kind of their own, such as dates and codes, are of one kind if only their digits differ. */
function kindOf(cell: string): string {
  return KINDS.find(([, pattern]) => pattern.test(cell))?.[0] ?? `like ${cell.replaceAll(/\d+/g, '0')}`
}

function filledIn(rows: readonly Row[], at: number): string[] {
  return rows.map(row => row.cells[at]?.trim() ?? '').filter(isFilled)
}

/** Whether a column has text above figures, or the reverse. Figures in the other columns are then names. */
function standsOut(cells: readonly string[], below: readonly Row[], empty = /^$/): boolean {
  return cells.some((cell, at) => {
    const others = filledIn(below, at)
    return !empty.test(cell) && others.length > 0 && others.every(other => isValue(other) !== isValue(cell))
  })
}

/** Returns a figure that suggests a row of data. Years, dates and sizes after a column of text are common names, and suggest nothing. */
function figureIn(cells: readonly string[], below: readonly Row[]): string | undefined {
  return standsOut(cells, below) ? undefined : cells.find((cell, at) => isValue(cell) && (at === 0 || /^\W*\d+[.,]\d+$|\d:\d/.test(cell)))
}

/** Returns a cell of the same kind as one below it. In a file of one row, any value will do. */
function cellOfItsKind(cells: readonly string[], below: readonly Row[]): string | undefined {
  const areFiguresNames = standsOut(cells, below, /^(|null|nan|n\/?a|\\n)$/i)
  return cells.find((cell, at) => {
    const [kind, others] = [kindOf(cell), filledIn(below, at)]
    if (areFiguresNames && isValue(cell)) return false
    if (isNumbered(cell, cells)) return cells.some((_, column) => filledIn(below, column).includes(cell))
    return below.length === 0 ? isValue(cell) || !kind.startsWith('like') : others.some(other => kindOf(other) === kind)
  })
}

/** Whether a cell is one of a series of names such as `q1,q2,q3`, which counts from 0 or 1. */
function isNumbered(cell: string, cells: readonly string[]): boolean {
  const stem = /^(\p{L}\D*)\d+$/u.exec(cell)?.[1]
  const numbers = cells.filter(other => other.replace(/\d+$/, '') === stem).map(other => Number(other.slice(stem!.length)))
  return numbers.length > 1 && numbers[0]! <= 1 && numbers.every((number, at) => number === numbers[0]! + at)
}

/**
 * Whether the first column evidently has the labels of pandas or R: it counts the rows, or values follow directly below names. A file without
 * a header, or with two rows of names, can also begin with an empty cell.
 */
function isLabelled(header: readonly string[], below: readonly Row[], isFromR: boolean): boolean {
  const [label = '', ...cells] = below[0]?.cells ?? []
  if (header[0] !== '' || !isFilled(label)) return false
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
