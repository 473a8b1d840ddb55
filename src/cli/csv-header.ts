/** Finds the names of the columns of CSV, and notices a file whose first row is data. */
import { invalid, isFigure, isFilled } from './csv-rows.ts'
import type { CsvLayout, Row } from './csv-rows.ts'

export interface Header {
  /** Empty for a column without a name, which spreadsheets often append. */
  readonly names: readonly string[]
  /** The number of first columns that have no name in the file. pandas and R write the labels of rows there. */
  readonly indexes: number
  /** The line on which it ends; 0 if the names are not in the file. */
  readonly line: number
}

export const HEADER_HINT = 'The first row must name each column once. Remove titles above it.'
const COLUMNS_HINT = 'If the file has no header, name its columns with --columns a,b,c.'

/** `given` are the names that the user has chosen, if any. Throws ApiError. */
export function headerOf(
  first: Row,
  { rows, titles }: CsvLayout,
  given: readonly string[] | undefined,
  warn: (text: string) => void,
): Header {
  const cells = first.cells.map(cell => cell.trim())
  if (given !== undefined) {
    const isInFile = given.every((name, at) => name === cells[at])
    return { names: distinct(given, '--columns'), indexes: 0, line: isInFile ? first.line : 0 }
  }
  const indexes = cells.findIndex(isFilled)
  const below = rows.slice(titles.length + 1)
  const hasLabels = below.some(row => row.cells.slice(0, indexes).some(isFilled))
  if (!hasLabels && isLikeData(cells, below)) {
    const problem = `line ${first.line} looks like data, because it has figures such as ${cells.find(isFigure)} in place of names`
    // Years, dates and sizes are also the names of columns, mostly after a column of labels.
    const isSure =
      cells.some(cell => isFigure(cell) && /^\W*\d+[.,]\d+$|\d:\d/.test(cell)) ||
      (isFigure(cells[indexes]!) && !cells.filter(isFilled).every(isFigure))
    if (isSure) throw invalid(problem, `${COLUMNS_HINT} If that line is the header, repeat its names there.`)
    warn(`${problem}. It is taken as the header. ${COLUMNS_HINT}`)
  }
  const names = cells.map((cell, at) => (at < indexes ? unusedName(at === 0 ? 'index' : `index_${at + 1}`, cells) : cell))
  return { names: distinct(names, `the header in line ${first.line}`), indexes, line: first.line }
}

/** A row of data has figures, and in no column does it differ in that from all rows below. */
function isLikeData(cells: readonly string[], below: readonly Row[]): boolean {
  const standsOut = (cell: string, at: number): boolean => {
    const others = below.map(row => row.cells[at] ?? '').filter(isFilled)
    return isFilled(cell) && others.length > 0 && others.every(other => isFigure(other) !== isFigure(cell))
  }
  return cells.some(isFigure) && !cells.some(standsOut)
}

function unusedName(name: string, taken: readonly string[]): string {
  return taken.some(other => other.toLowerCase() === name) ? unusedName(`row_${name}`, taken) : name
}

function distinct(names: readonly string[], source: string): readonly string[] {
  const seen = new Set<string>()
  for (const name of names.filter(isFilled))
    if (seen.size === seen.add(name).size) throw invalid(`${source} has the name ${name} twice`, HEADER_HINT)
  return names
}
