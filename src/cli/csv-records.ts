/** Turns CSV, as spreadsheets, pandas and R save it, into one JSON object for each row. */
import { isUtf8 } from 'node:buffer'
import { CsvColumn } from './csv-column.ts'
import type { CellOptions } from './csv-column.ts'
import { COLUMNS_HINT, HEADER_HINT, headerOf } from './csv-header.ts'
import type { Header } from './csv-header.ts'
import { invalid, isFilled, layoutOf, rowsOf } from './csv-rows.ts'
import type { Row } from './csv-rows.ts'
import { counted } from './terminal/units.ts'

export interface CsvOptions extends Omit<CellOptions, 'isText' | 'isKey'> {
  readonly delimiter?: string
  /** The names of the columns, for a file without a header. */
  readonly columns?: readonly string[]
  /** Columns that stay text. */
  readonly text?: readonly string[]
  readonly keyColumn?: string
}

export interface CsvRecord {
  readonly key: string | null
  readonly value: Buffer
}

type Say = (text: string) => void

const SHOWN_LENGTH = 60

/**
 * `input` is the whole file without a byte-order mark. It is read twice: the type of a column depends on all its cells, and no record is
 * yielded unless all rows can be read. Throws ApiError.
 */
export async function* csvRecords(input: Buffer, options: CsvOptions, warn: Say, inform?: Say): AsyncGenerator<CsvRecord[]> {
  if (!isUtf8(input) || input.includes(0)) throw invalid('the input is not UTF-8 text', 'Save it as "CSV UTF-8".')
  const layout = await layoutOf(input, options.delimiter?.replace(String.raw`\t`, '\t'))
  const titlesEnd = options.columns === undefined ? (layout.titles.at(-1)?.line ?? 0) : 0
  let header: Header | undefined
  let last: Row | undefined
  let columns: (CsvColumn | null)[] = []
  for await (const rows of rowsOf(input, layout)) {
    for (const row of rows) {
      if (row.line <= titlesEnd) continue
      if (header === undefined) columns = columnsOf((header = headerOf(row, layout, options.columns, warn)), options)
      if (row.line > header.line) note((last = row), columns, header)
    }
  }
  if (header === undefined) throw invalid('the input has no header row', 'Check that the CSV input is not empty.')
  const { hasLabels, line: headerLine } = header
  const names = header.names.filter(isFilled).map(name => name.slice(0, SHOWN_LENGTH))
  if (options.columns === undefined) inform?.(`line ${headerLine} is the header, with the columns ${names.join(', ')}`)
  const hasCommas = layout.delimiter === ','
  const likelyMark = !hasLabels ? undefined : hasCommas ? '.' : layout.isFromR ? ',' : undefined
  for (const column of columns) column?.decide({ hasCommas, likelyMark }, warn)
  if (hasLabels) warn(`the first column (row labels) has no name in the header, so it is sent as the field ${header.names[0]}`)
  for (const { line, cells } of titlesEnd === 0 ? [] : layout.titles)
    warn(`line ${line} is skipped as a title above the header in line ${headerLine}: ${cells.join(' ').trim().slice(0, SHOWN_LENGTH)}`)
  if (layout.isSpaced) warn('the header has a space after each delimiter, so spaces around values are trimmed, except inside quotes')
  if (last?.cells.some(cell => /^\s*((grand )?totals?|sum|summe|gesamt):?\s*$/i.test(cell)) === true)
    warn(`line ${last.line} looks like a totals row, but is still sent as a record`)
  const keyAt = columns.findIndex(column => column !== null && column.name === options.keyColumn)
  for await (const rows of rowsOf(input, layout)) {
    const below = rows.filter(({ line }) => line > headerLine)
    yield below.map(({ cells }) => ({
      key: cells[keyAt] || null,
      value: Buffer.from(`{${columns.flatMap((column, at) => column?.member(cells[at] ?? '') ?? []).join(',')}}`),
    }))
  }
}

/** A column without a name is null. */
function columnsOf({ names }: Header, options: CsvOptions): (CsvColumn | null)[] {
  for (const name of [...(options.text ?? []), ...(options.keyColumn === undefined ? [] : [options.keyColumn])])
    if (name === '' || !names.includes(name))
      throw invalid(`the header has no column ${name}`, `Available columns: ${names.filter(isFilled).join(', ')}`)
  return names.map(name =>
    name === ''
      ? null
      : new CsvColumn(name, { ...options, isText: options.text?.includes(name) === true, isKey: name === options.keyColumn }),
  )
}

function note({ cells, line }: Row, columns: readonly (CsvColumn | null)[], header: Header): void {
  const width = columns.findLastIndex(column => column !== null) + 1
  if (cells.length < width)
    throw invalid(
      `line ${line} has ${counted(cells.length, 'field')}, but the header has ${width}`,
      'Add the missing fields, or check --delimiter.',
    )
  const nameAt = (at: number): string | undefined => (at === 0 && header.hasLabels ? '' : header.names[at])
  if (columns.every((column, at) => column === null || nameAt(at) === cells[at]!.replace(/^\ufeff/, '').trim()))
    throw invalid(`line ${line} repeats the header`, 'If the input is several concatenated files, send each file separately.')
  for (const [at, cell] of cells.entries()) {
    const column = columns[at] ?? null
    if (column !== null) column.note(cell, line)
    else if (cell.trim() !== '') throw invalid(`line ${line} has a value in column ${at + 1}, which has no name`, hintFor(at, header))
  }
}

/** The hint for a column without a name. */
function hintFor(at: number, header: Header): string {
  if (header.line === 0) return 'List every column in --columns.'
  return at === 0
    ? `The header must be a single row that names every column, including a pandas or R index column. ${COLUMNS_HINT}`
    : HEADER_HINT
}
