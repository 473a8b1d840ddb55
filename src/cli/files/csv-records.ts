/** Turns CSV, as spreadsheets, databases, pandas and R save it, into one JSON object for each row. */
import { backslash, braceClose, braceOpen, comma } from '../../../storage/values/json/json-syntax.ts'
import { PrintedBytes } from '../../../storage/values/printed-bytes.ts'
import { ApiError } from '../../contract/api-error.ts'
import type { Entry } from '../record-lines.ts'
import { counted } from '../terminal/units.ts'
import { CsvColumn, checkTypes, settleTypes } from './csv-column.ts'
import type { Place, TypeOptions } from './csv-column.ts'
import { EscapeCheck } from './csv-escapes.ts'
import type { Escapes } from './csv-escapes.ts'
import { COLUMNS_HINT, HEADER_HINT, headerOf } from './csv-header.ts'
import type { Header, HeaderOptions } from './csv-header.ts'
import type { ColumnType } from './csv-readings.ts'
import { isFilled, layoutOf, rowsOf, shown } from './csv-rows.ts'
import type { CsvBytes, Row, Syntax } from './csv-rows.ts'
import type { TimeOf } from './record-time.ts'
import { invalid } from './refusal.ts'

export interface CsvOptions extends TypeOptions, HeaderOptions {
  readonly delimiter?: string
  readonly escapes?: Escapes
  readonly timestampColumn?: string
}

type Say = (text: string) => void

export interface CsvFile {
  readonly names: readonly string[]
  /** Reads the records. With `isDry`, they have no values. */
  readonly read: (timeOf: TimeOf, isDry: boolean) => AsyncGenerator<Entry[]>
}

/** A reading of one file. */
interface Attempt {
  readonly bytes: CsvBytes
  readonly path: string | null
  readonly warn: Say
  /** The fields that its records get from elsewhere. */
  readonly others: readonly string[]
  readonly escapes: Escapes
  /** Whether the bytes that were read so far have a backslash. */
  readonly hasBackslash: () => boolean
}

const SHOWN_LENGTH = 60

/** The files of one command. Their columns of the same name get one type, so all are added before any record is read. Throws ApiError. */
export class CsvFiles {
  readonly #options: CsvOptions
  readonly #known: ReadonlyMap<string, ColumnType>
  readonly #columns = new Map<string, CsvColumn>()
  readonly #files: Syntax[] = []

  /** `known` are the types of the fields that the topic has. */
  constructor(options: CsvOptions, known: ReadonlyMap<string, ColumnType>) {
    this.#options = options
    this.#known = known
  }

  /** Checks all rows. `path` is null for the standard input. The file may be read after `settle`. */
  async add(source: CsvBytes, path: string | null, warn: Say, others: readonly string[] = []): Promise<CsvFile> {
    const [{ escapes }, columnsBefore] = [this.#options, this.#columns.size]
    let [hasBackslash, hasEscapedQuote] = [false, false]
    async function* bytes(): AsyncGenerator<Buffer> {
      for await (const chunk of source()) {
        hasBackslash ||= chunk.includes(backslash)
        hasEscapedQuote ||= hasBackslash && (chunk.includes('\\"') || chunk.at(-1) === backslash)
        yield chunk
      }
    }
    const attempt = { bytes, path, warn, others, hasBackslash: () => hasBackslash }
    try {
      return await this.#add({ ...attempt, escapes: escapes ?? 'none' })
    } catch (error) {
      if (!(error instanceof ApiError) || escapes !== undefined || !hasEscapedQuote) throw error
      // A file that cannot be read with doubled quotes may be one of Spark.
      for (const name of [...this.#columns.keys()].slice(columnsBefore)) this.#columns.delete(name)
      return await this.#add({ ...attempt, escapes: 'quotes' }).catch((other: unknown) =>
        Promise.reject(error.message.includes('quote') ? (other as Error) : error),
      )
    }
  }

  async #add({ bytes, path, warn, others, escapes, hasBackslash }: Attempt): Promise<CsvFile> {
    const { delimiter, headerLine, keyColumn, timestampColumn } = this.#options
    const layout = await layoutOf(bytes, delimiter?.replace(String.raw`\t`, '\t'), headerLine, escapes)
    // A fault among the first rows is the better explanation of a missing header.
    if (layout.rows.length === 0) for await (const rows of rowsOf(bytes, layout)) if (rows.length > 0) break
    const header = headerOf(layout, this.#options)
    const columns = this.#columnsOf(header, others)
    const body = { ...layout, firstLine: Math.max(layout.firstLine, header.line + 1) }
    const place: Place = line => `line ${line}${path === null ? '' : ` of ${path}`}`
    let last: Row | undefined
    const check = this.#options.escapes === undefined && escapes === 'none' ? new EscapeCheck(layout.delimiter) : null
    for await (const rows of rowsOf(bytes, body)) {
      for (const row of rows) note((last = row), columns, header, place)
      if (check !== null && hasBackslash()) for (const { cells, line } of rows) for (const cell of cells) check.note(cell, line)
    }
    check?.finish()
    if (last !== undefined) refuseTotals(last, layout.rows, header, this.#options)
    this.#files.push(layout)
    if (header.hasLabels) warn(`the first column (row labels) has no name in the header, so it is sent as the field ${header.names[0]}`)
    for (const title of layout.titles.filter(({ line }) => line < header.line))
      warn(`line ${title.line} is skipped as a title above the header in line ${header.line}: ${shown(title)}`)
    if (layout.isSpaced) warn('the header has a space after each delimiter, so spaces around values are trimmed, except inside quotes')
    const [keyAt = -1, timeAt = -1] = [keyColumn, timestampColumn].map(name => columns.findIndex(column => column && column.name === name))
    const read: CsvFile['read'] = async function* (timeOf, isDry) {
      let out = new PrintedBytes(0)
      const entryOf = ({ cells, line }: Row): Entry => {
        const key = keyAt < 0 || columns[keyAt]!.jsonOf(cells[keyAt]!) === 'null' ? null : cells[keyAt]!
        const value = isDry ? null : objectOf(cells, columns, out)
        const timestamp = timeAt < 0 ? undefined : timeOf(JSON.parse(columns[timeAt]!.jsonOf(cells[timeAt]!)), `line ${line}`)
        return { key, value, timestamp, line, bytes: (value?.length ?? 0) + (key === null ? 0 : Buffer.byteLength(key)) }
      }
      for await (const rows of rowsOf(bytes, body)) {
        // The values of earlier rows are views of the earlier buffer.
        out = new PrintedBytes(Math.ceil(1.1 * out.used), Infinity)
        yield rows.map(entryOf)
      }
    }
    return { names: header.names, read }
  }

  /** Decides the types, and returns a sentence that lists them. */
  settle(warn: Say): string {
    const columns = [...this.#columns.values()]
    settleTypes(columns, this.#files, this.#options)
    checkTypes(columns, this.#known, this.#options, warn)
    return `the columns are ${columns.map(column => `${column.name.slice(0, SHOWN_LENGTH)} (${column.description})`).join(', ')}`
  }

  /** The columns of text that a table could take for money. To be read after `settle`. */
  get numericTexts(): string[] {
    return [...this.#columns.values()].filter(({ type, looksLikeMoney }) => type === 'text' && looksLikeMoney).map(({ name }) => name)
  }

  /** A column without a name is null. */
  #columnsOf({ names }: Header, others: readonly string[]): (CsvColumn | null)[] {
    const { text = [], keyColumn, timestampColumn } = this.#options
    for (const name of [...text, ...[keyColumn, timestampColumn].filter(one => !others.includes(one!))])
      if (name !== undefined && (name === '' || !names.includes(name)))
        throw invalid(`the header has no column ${name}`, `Available columns: ${names.filter(isFilled).join(', ')}`)
    for (const name of names.filter(one => one !== '' && !this.#columns.has(one)))
      this.#columns.set(name, new CsvColumn(name, text.includes(name) || this.#known.get(name) === 'text', this.#options))
    return names.map(name => this.#columns.get(name) ?? null)
  }
}

function objectOf(cells: readonly string[], columns: readonly (CsvColumn | null)[], out: PrintedBytes): Buffer {
  const start = out.used
  for (let at = 0; at < columns.length; at++) {
    if (columns[at] === null) continue
    out.byte(out.used === start ? braceOpen : comma)
    columns[at]!.printMember(out, cells[at]!)
  }
  out.byte(braceClose)
  return Buffer.from(out.bytes.buffer, start, out.used - start)
}

function note({ cells, line }: Row, columns: readonly (CsvColumn | null)[], header: Header, place: Place): void {
  const width = cells.length < columns.length ? columns.findLastIndex(column => column !== null) + 1 : 0
  if (cells.length < width)
    throw invalid(
      `line ${line} has ${counted(cells.length, 'field')}, but the header has ${width}`,
      'Add the missing fields, or check --delimiter.',
    )
  const nameAt = (at: number): string | undefined => (at === 0 && header.hasLabels ? '' : header.names[at])
  if (columns.every((column, at) => column === null || nameAt(at) === cells[at]!.trim()))
    throw invalid(`line ${line} repeats the header`, 'If the input is several concatenated files, name each file as an argument.')
  for (let at = 0; at < cells.length; at++) {
    const column = columns[at] ?? null
    if (column !== null) column.note(cells[at]!, line, place)
    else if (isFilled(cells[at]!)) throw invalid(`line ${line} has a value in column ${at + 1}, which has no name`, hintFor(at, header))
  }
}

/** As a record, a last row of totals would double every sum. The word is data if the first rows have it too. */
function refuseTotals(last: Row, first: readonly Row[], { names }: Header, { text = [] }: CsvOptions): void {
  const at = last.cells.findIndex(cell => /^\s*((grand )?totals?|sum|summe|gesamt):?\s*$/i.test(cell))
  const above = first.filter(({ line }) => line < last.line)
  if (at < 0 || above.length < 2 || text.includes(names[at]!) || above.some(({ cells }) => cells[at] === last.cells[at])) return
  throw invalid(`line ${last.line} looks like a totals row: ${shown(last)}`, `Remove it. To send it as a record, use --text ${names[at]}`)
}

/** The hint for a column without a name. */
function hintFor(at: number, header: Header): string {
  if (header.line === 0) return 'List every column in --columns.'
  return at === 0
    ? `The header must be a single row that names every column, including a pandas or R index column. ${COLUMNS_HINT}`
    : HEADER_HINT
}
