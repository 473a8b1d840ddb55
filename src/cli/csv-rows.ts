/** Splits CSV into rows, and finds what the file does not state: its delimiter, its header, and whether spaces follow the delimiters. */
import { CsvError, parse } from 'csv-parse'
import { ApiError } from '../http/api/contract/api-error.ts'

export interface Row {
  readonly cells: readonly string[]
  /** The line on which it ends. */
  readonly line: number
}

export interface CsvLayout {
  readonly delimiter: string
  /** 1 if the first line names the delimiter. */
  readonly skippedLines: number
  /** The header has a space after each delimiter. Then spaces around cells are dropped, except within quotes. */
  readonly isSpaced: boolean
  /** The file begins as those of R's `write.csv`, which quotes every text. Then NA without quotes is an empty cell. */
  readonly isFromR: boolean
  /** The rows above the header. */
  readonly titles: readonly Row[]
  /** The first rows, with the titles. */
  readonly rows: readonly Row[]
}

type Syntax = Omit<CsvLayout, 'titles' | 'rows'>

const DELIMITERS = [',', ';', '\t', '|']
const PIECE_BYTES = 64 * 1024
const TITLES_MAX = 10

/** Detects the layout of the input. `given` is the delimiter that the user has chosen, if any. Throws ApiError. */
export async function layoutOf(input: Buffer, given: string | undefined): Promise<CsvLayout> {
  // Excel names its delimiter in a first line.
  const stated = /^"?sep=(.)"?[,;\t]*[\r\n]/i.exec(input.toString('utf8', 0, 1024))?.[1]
  const skippedLines = stated === undefined ? 0 : 1
  const known = given ?? stated
  const readings: CsvLayout[] = []
  for (const delimiter of known === undefined ? DELIMITERS : [known]) readings.push(await readingOf(input, delimiter, skippedLines))
  const splitting = readings.filter(({ rows, titles }) => widthOf(rows[titles.length]) > 1 || isSplitBelow(rows))
  const even = splitting.filter(isEven)
  const plain = even.filter(({ titles }) => titles.length === 0)
  const fitting = [plain, even, splitting].find(some => some.length > 0) ?? [readings[0]!]
  if (fitting.length === 1) return fitting[0]!
  const names = fitting.map(({ delimiter }) => JSON.stringify(delimiter)).join(' or ')
  throw invalid(`the delimiter is ambiguous: it could be ${names}`, 'Choose one with --delimiter.')
}

/** Yields the rows that are not blank, in arrays of at least one. Throws ApiError. */
export async function* rowsOf(input: Buffer, { delimiter, skippedLines, isSpaced, isFromR }: Syntax): AsyncGenerator<Row[]> {
  const rows: Row[] = []
  const parser = parse({
    delimiter,
    record_delimiter: ['\r\n', '\n', '\r'],
    from_line: skippedLines + 1,
    relax_column_count: true,
    trim: isSpaced,
    ...(isFromR && { cast: (cell, { quoting }) => (cell === 'NA' && !quoting ? '' : cell) }),
    on_record: (cells: string[], { lines }) => void (cells.some(cell => cell.trim() !== '') && rows.push({ cells, line: lines })),
  })
  // Errors are handled through the callbacks of `write` and `end` below.
  parser.on('error', () => undefined)
  for (let at = 0; at < input.length + PIECE_BYTES; at += PIECE_BYTES) {
    const error = await new Promise(done =>
      at < input.length ? parser.write(input.subarray(at, at + PIECE_BYTES), done) : parser.end(done),
    )
    if (rows.length > 0) yield rows.splice(0)
    if (error instanceof CsvError)
      throw invalid(
        `line ${String(error['lines'])} has a misplaced or unclosed quote`,
        'Enclose the whole field in double quotes, and write each quote inside it as "".',
      )
    if (error instanceof Error) throw error
  }
}

export function invalid(message: string, hint?: string): ApiError {
  return new ApiError(400, 'INVALID_RECORD', `${message}; nothing was sent`, hint)
}

async function readingOf(input: Buffer, delimiter: string, skippedLines: number): Promise<CsvLayout> {
  const mayBeSpaced = delimiter.trim() === delimiter
  const lines = input.toString('utf8', 0, PIECE_BYTES).split(/\r\n|\r|\n/)
  const rows = await firstRows(input, { delimiter, skippedLines, isSpaced: mayBeSpaced, isFromR: false })
  const isSpacedAt = (at: number): boolean => {
    const later = (lines[(rows[at]?.line ?? 0) - 1] ?? '')
      .replaceAll(/"[^"]*"/g, 'x')
      .split(delimiter)
      .slice(1)
    return mayBeSpaced && later.some(cell => cell.trim() !== '') && later.every(cell => cell === '' || cell.startsWith(' '))
  }
  const at = headerIn(rows, isSpacedAt)
  const isFromR = at === 0 && lines[0]!.startsWith(`""${delimiter}"`) && /^"[^"\s]/.test(lines[1] ?? '')
  return { delimiter, skippedLines, isSpaced: isSpacedAt(at), isFromR, titles: rows.slice(0, at), rows }
}

/** Returns the index of the header row. It is 0 unless the file has narrower title rows, then a row of names, then rows of that width. */
function headerIn(rows: readonly Row[], isSpacedAt: (at: number) => boolean): number {
  const filledWidth = ({ cells }: Row): number => cells.findLastIndex(isFilled) + 1
  const width = rows.reduce((most, row) => Math.max(most, filledWidth(row)), 0)
  const at = rows.findIndex(row => filledWidth(row) === width)
  const [titles, header, below] = [rows.slice(0, at), rows[at], rows.slice(at + 1)]
  if (header === undefined || at === 0 || at > TITLES_MAX || below.length === 0 || below.some(row => widthOf(row) < width)) return 0
  if (header.cells.slice(0, width).some(cell => !isFilled(cell) || isFigure(cell))) return 0
  const hasFigures = header.cells.some((_, column) => below.some(({ cells }) => isFigure(cells[column] ?? '')))
  if (hasFigures || header.line > titles.at(-1)!.line + 1) return at
  // Without figures below or a blank line above, only rows with one filled cell count as titles. A wider row may be a header that lacks a
  // name, and the file may be a single column with texts such as "Doe, Jane".
  return titles.every(title => filledWidth(title) === 1 && (widthOf(title) > 1 || !isSpacedAt(at))) ? at : 0
}

async function firstRows(input: Buffer, syntax: Syntax): Promise<Row[]> {
  let first: Row[] = []
  try {
    for await (const rows of rowsOf(input, syntax)) if ((first = [...first, ...rows]).length > 2 * TITLES_MAX) break
  } catch (error) {
    // A wrong delimiter makes quotes look misplaced, so parse errors are ignored here.
    if (!(error instanceof ApiError)) throw error
  }
  return first
}

function isEven({ rows, titles }: CsvLayout): boolean {
  const table = rows.slice(titles.length)
  return table.length > 1 && widthOf(table[0]) > 1 && table.every(row => widthOf(row) === widthOf(table[0]))
}

/** Whether all rows after the first have several cells. If the first has only one, it is an unrecognised title, or there is no header. */
function isSplitBelow(rows: readonly Row[]): boolean {
  return rows.length > 1 && rows.slice(1).every(row => widthOf(row) > 1)
}

const widthOf = (row: Row | undefined): number => row?.cells.length ?? 0
export const isFilled = (cell: string): boolean => cell.trim() !== ''
/** A number, a date or a time. */
export const isFigure = (cell: string): boolean => /^\W{0,2}\d[\d\W]*$/.test(cell.trim())
