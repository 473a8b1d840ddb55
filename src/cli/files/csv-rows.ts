/** Splits CSV into rows, and finds what the file does not state: its delimiter, whether it has quotes, and whether spaces follow the delimiters. */
import { isUtf8 } from 'node:buffer'
import Papa from 'papaparse'
import { ApiError } from '../../contract/api-error.ts'
import { LINE_BYTES_MAX } from '../lines.ts'
import { unescaped, withHiddenEscapes } from './csv-escapes.ts'
import type { Escapes } from './csv-escapes.ts'
import { invalid } from './refusal.ts'

/** Starts a reading of the file, without a byte-order mark. */
export type CsvBytes = () => AsyncIterable<Buffer>

export interface Row {
  readonly cells: readonly string[]
  /** The lines on which it begins and ends. */
  readonly line: number
  readonly lastLine: number
}

export interface Syntax {
  readonly delimiter: string
  /** Rows that begin above this line are left out. */
  readonly firstLine: number
  /** False if a quote is a character like any other. */
  readonly hasQuotes: boolean
  readonly escapes: Escapes
  /** The header has a space after each delimiter. Then spaces around cells are dropped, except within quotes. */
  readonly isSpaced: boolean
  /** The file begins as those of R's `write.csv`, which quotes every text. Then NA without quotes is an empty cell. */
  readonly isFromR: boolean
}

export interface CsvLayout extends Syntax {
  /** The rows above the header. */
  readonly titles: readonly Row[]
  /** The first rows after the titles. */
  readonly rows: readonly Row[]
}

const DELIMITERS = [',', ';', '\t', '|']
/** A cell with doubled quotes, or with escaped ones. */
const QUOTED = /^"[^"]*(?:""[^"]*)*"$|^"[^"\\]*(?:\\.[^"\\]*)*"$/
const TITLES_MAX = 10
const SAMPLE_ROWS = 50
const [LF, CR] = [0x0a, 0x0d]

/** `given` is the delimiter that the user has chosen, and `headerLine` the line of the header. Throws ApiError. */
export async function layoutOf(
  bytes: CsvBytes,
  given: string | undefined,
  headerLine: number | undefined,
  escapes: Escapes,
): Promise<CsvLayout> {
  const lines: string[] = []
  for await (const text of textsOf(bytes)) {
    for (const line of text.split(/\r\n?|\n/).slice(0, -1)) lines.push(line)
    if (lines.length > (headerLine ?? 0) + SAMPLE_ROWS) break
  }
  // Excel names its delimiter in a first line.
  const stated = /^"?sep=(.)"?[,;\t]*$/i.exec(lines[0] ?? '')?.[1]
  const known = given ?? stated
  const firstLine = headerLine ?? (stated === undefined ? 1 : 2)
  const readings: CsvLayout[] = []
  for (const delimiter of known === undefined ? DELIMITERS : [known]) {
    const mayBeBare = escapes === 'none' && delimiter === '\t' && lines.some(line => line.includes('\t'))
    const hasQuotes = escapes !== 'all' && !(mayBeBare && (await hasBareQuotes(bytes, firstLine)))
    readings.push(await readingOf(bytes, lines, { delimiter, firstLine, hasQuotes, escapes }, headerLine === undefined))
  }
  const splitting = readings.filter(({ rows }) => widthOf(rows[0]) > 1 || isSplitBelow(rows))
  const even = splitting.filter(({ rows }) => rows.length > 1 && rows.every(row => widthOf(row) === widthOf(rows[0])))
  const plain = even.filter(({ titles }) => even.every(other => titles.length <= other.titles.length))
  const fitting = [plain, splitting].find(some => some.length > 0) ?? [readings[0]!]
  if (fitting.length === 1) return fitting[0]!
  const names = fitting.map(({ delimiter }) => JSON.stringify(delimiter)).join(' or ')
  throw invalid(`the delimiter is ambiguous: it could be ${names}`, 'Choose one with --delimiter.')
}

/** Yields the rows that are not blank. Throws ApiError, after it has yielded the rows before the fault. */
export async function* rowsOf(bytes: CsvBytes, syntax: Syntax): AsyncGenerator<Row[]> {
  const parser = new Papa.Parser({ delimiter: syntax.delimiter, newline: '\n', fastMode: !syntax.hasQuotes })
  let line = 1
  let rest = ''
  for await (const more of textsOf(bytes, () => rest.length)) {
    const text = tidied(rest + more, syntax)
    const { data, errors, meta } = parser.parse(text, 0, true) as Papa.ParseResult<string[]>
    const mayBreak = text.includes('"')
    const mayEscape = text.includes('\\') || syntax.escapes === 'quotes'
    const rows: Row[] = []
    for (const cells of errors.length === 0 ? data : data.slice(0, errors[0]!.row)) {
      const first = line++
      if (mayBreak) for (const cell of cells) if (cell.includes('\n')) line += cell.split('\n').length - 1
      if (first < syntax.firstLine || !cells.some(isFilled)) continue
      rows.push({ cells: mayEscape ? cells.map(cell => unescaped(cell, syntax.escapes)) : cells, line: first, lastLine: line - 1 })
    }
    yield rows
    rest = text.slice(meta.cursor)
    if (errors.length > 0 || rest.length > LINE_BYTES_MAX) throw misplacedQuote(line)
  }
  if (rest !== '') throw misplacedQuote(line)
}

function misplacedQuote(line: number): ApiError {
  const hint = 'Enclose the whole field in double quotes, and write each quote inside it as "".'
  return invalid(`line ${line} has a misplaced or unclosed quote`, hint)
}

/** Yields whole lines, each with its end. A piece has at least `bytesMin`, so that a long row is not parsed again for every chunk. */
async function* textsOf(bytes: CsvBytes, bytesMin = (): number => 0): AsyncGenerator<string> {
  const decoded = (piece: Buffer): string => {
    if (isUtf8(piece) && !piece.includes(0)) return piece.toString()
    throw invalid('the input is not UTF-8 text', 'Name its code page with --encoding, such as --encoding windows-1252.')
  }
  let begun: Buffer[] = []
  let length = 0
  for await (const chunk of bytes()) {
    // A CR at the end may be the first half of a line end.
    const end = (chunk.lastIndexOf(LF) + 1 || chunk.subarray(0, -1).lastIndexOf(CR) + 1) * Number(length + chunk.length >= bytesMin())
    if (end > 0) {
      yield decoded(Buffer.concat([...begun, chunk.subarray(0, end)]))
      ;[begun, length] = [[], 0]
    }
    begun.push(chunk.subarray(end))
    if ((length += chunk.length - end) > LINE_BYTES_MAX) throw invalid(`a line exceeds the maximum of ${LINE_BYTES_MAX} bytes`)
  }
  if (length > 0) yield `${decoded(Buffer.concat(begun))}\n`
}

/** Removes what the parser does not know, outside of quoted cells. `text` begins with a row. */
function tidied(text: string, { delimiter, hasQuotes, escapes, isSpaced, isFromR }: Syntax): string {
  const edge = String.raw`[\r\n]|${delimiter.replaceAll(/[$()*+.?[\\\]^{|}]/g, String.raw`\$&`)}`
  const start = `(?<=^|${edge})${isSpaced ? ' *' : ''}`
  const quoted = `${start}("[^"]*(?:""[^"]*)*"?)`
  const replace = (pattern: string, replacement: string): void => {
    text =
      hasQuotes && text.includes('"')
        ? text.replaceAll(new RegExp(`${quoted}|${pattern}`, 'g'), (_, cell?: string) => cell ?? replacement)
        : text.replaceAll(new RegExp(pattern, 'g'), replacement)
  }
  if (escapes === 'quotes') text = withHiddenEscapes(text, start)
  if (text.includes('\r')) replace(String.raw`\r\n?`, '\n')
  if (isSpaced) replace(`(?<=^|${edge}) +|(?<! ) +(?=${edge})`, '')
  if (isFromR) replace(`(?<=${edge})NA(?=${edge})`, '')
  return text
}

/** Databases export tabs without quoting. That shows if a cell only begins like a quoted one, while each line has the same number of cells. */
async function hasBareQuotes(bytes: CsvBytes, firstLine: number): Promise<boolean> {
  let isFound = false
  let width = 0
  const syntax: Syntax = { delimiter: '\t', firstLine, hasQuotes: false, escapes: 'none', isSpaced: false, isFromR: false }
  for await (const rows of rowsOf(bytes, syntax)) {
    for (const { cells } of rows) {
      isFound ||= cells.some(cell => cell.startsWith('"') && !QUOTED.test(cell))
      // Titles are narrower than the table.
      if (cells.length < width || (isFound && width > 0 && cells.length > width)) return false
      width = cells.length
    }
  }
  return isFound
}

async function readingOf(
  bytes: CsvBytes,
  lines: readonly string[],
  syntax: Omit<Syntax, 'isSpaced' | 'isFromR'>,
  mayHaveTitles: boolean,
): Promise<CsvLayout> {
  const { delimiter } = syntax
  const mayBeSpaced = delimiter.trim() === delimiter
  const rows = await firstRows(bytes, { ...syntax, isSpaced: mayBeSpaced, isFromR: false })
  const isSpacedAt = (at: number): boolean => {
    const later = (lines[(rows[at]?.line ?? 0) - 1] ?? '')
      .replaceAll(/"[^"]*"/g, 'x')
      .split(delimiter)
      .slice(1)
    return mayBeSpaced && later.some(isFilled) && later.every(cell => cell === '' || cell.startsWith(' '))
  }
  const at = mayHaveTitles ? headerIn(rows, isSpacedAt) : 0
  const isFromR = at === 0 && lines[0]?.startsWith(`""${delimiter}"`) === true && /^"[^"\s]/.test(lines[1] ?? '')
  return { ...syntax, isSpaced: isSpacedAt(at), isFromR, titles: rows.slice(0, at), rows: rows.slice(at) }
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
  if (hasFigures || header.line > titles.at(-1)!.lastLine + 1) return at
  // Without figures below or a blank line above, only rows with one filled cell count as titles. A wider row may be a header that lacks a
  // name, and the file may be a single column with texts such as "Doe, Jane".
  return titles.every(title => filledWidth(title) === 1 && (widthOf(title) > 1 || !isSpacedAt(at))) ? at : 0
}

async function firstRows(bytes: CsvBytes, syntax: Syntax): Promise<Row[]> {
  let first: Row[] = []
  try {
    for await (const rows of rowsOf(bytes, syntax)) if ((first = [...first, ...rows]).length > SAMPLE_ROWS) break
  } catch (error) {
    // A wrong delimiter makes quotes look misplaced. The reading of the whole file reports real faults.
    if (!(error instanceof ApiError)) throw error
  }
  return first.slice(0, SAMPLE_ROWS)
}

/** Whether all rows after the first have several cells. If the first has only one, it is an unrecognised title, or there is no header. */
function isSplitBelow(rows: readonly Row[]): boolean {
  return rows.length > 1 && rows.slice(1).every(row => widthOf(row) > 1)
}

const widthOf = (row: Row | undefined): number => row?.cells.length ?? 0
export const shown = ({ cells }: Row): string => cells.join(' ').trim().slice(0, 60)
export const isFilled = (cell: string): boolean => cell.trim() !== ''
/** A number, a date or a time. */
export const isFigure = (cell: string): boolean => /^\W{0,2}\d[\d\W]*$/.test(cell.trim())
