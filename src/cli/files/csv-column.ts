/**
 * The rule for the type of a CSV column (docs/FILES.md). A column keeps the readings that fit all its cells, and is text if none does. What
 * it leaves open, the other columns settle, or else the input is refused.
 */
import { isIPv4 } from 'node:net'
import { moneyType } from '../../../storage/values/json-forms/quoted-values.ts'
import { backslash, quote } from '../../../storage/values/json/json-syntax.ts'
import { KnownText } from '../../../storage/values/known-text.ts'
import type { PrintedBytes } from '../../../storage/values/printed-bytes.ts'
import { booleans, dates, hasShortYear, isId, isIsoTime, isIsoTimeAt, isMissing, numbers, withoutUnit } from './csv-readings.ts'
import type { ColumnType, DateOrder, DecimalMark, Reading } from './csv-readings.ts'
import type { Syntax } from './csv-rows.ts'
import { invalid } from './refusal.ts'

export interface TypeOptions {
  readonly decimal?: DecimalMark
  readonly dateOrder?: DateOrder
  /** Cells that are null in every column. */
  readonly null?: readonly string[]
  /** Columns that stay text. */
  readonly text?: readonly string[]
  readonly keyColumn?: string
}

/** Returns the words for a line of the file that is being read. */
export type Place = (line: number) => string

/** Text is explained if most of this many first cells are something else. */
const COUNTED_CELLS = 1000
const SPACE = 0x20
const NULL_HINT = 'If that marks a missing value, name it with --null'
/** Names such as `appversion`, but not words such as `conversion` and `aversion`. */
const VERSION = /(?<!con|extr[ao]|intro|(?<![a-z])(?:a|di|in|re))version|^release$/i

export class CsvColumn {
  readonly name: string
  /** Those that fit all cells so far. After `settleTypes`, the first one applies. */
  readings: readonly Reading[]
  /** The first cell of each kind, with its place. */
  readonly first: {
    /** Neither empty nor a mark for a missing value. */
    value?: string
    na?: string
    /** It ruled out a reading and left others. */
    telling?: string
    shortYear?: string
    /** It is no list of whole numbers, as `1.200,5` and `9,05` are not, but `2,3` may be. `1,000` may be a whole number. */
    decimalComma?: string
    /** It ruled out the last reading. */
    odd?: string
    /** A filter or a key would miss it because of a space. */
    padded?: string
  } = {}
  /** The currency or percent sign of the first value, which all others must have too. Empty if it has none. */
  unit: string | undefined
  /** Whether a cell is like `9,50`, and so more likely an amount than a list. */
  hasAmounts = false
  /** Whether a cell is like `1.20`, which a table takes for money even in quotes. */
  looksLikeMoney = false
  /** The first cell with a separator, while all cells may be IP addresses or lists such as `101,102`. Null after any other cell. */
  grouped: { readonly separator: string; readonly cell: string } | null | undefined
  /** For each two readings that have differed, the first such cell. */
  readonly #differences: { readonly pair: readonly Reading[]; readonly cell: string }[] = []
  readonly #all: readonly Reading[]
  readonly #label: KnownText
  readonly #nulls: readonly string[]
  readonly #isKey: boolean
  readonly #isVersion: boolean
  #cells = 0
  #readable = 0

  constructor(name: string, isText: boolean, { decimal, dateOrder, null: nulls = [], keyColumn }: TypeOptions) {
    this.name = name
    const ofNumbers = decimal === undefined ? [numbers['.'], numbers[',']] : [numbers[decimal]]
    const ofDates = dateOrder === undefined ? Object.values(dates) : [dates[dateOrder]]
    this.readings = this.#all = isText ? [] : [...ofNumbers, ...ofDates, booleans]
    this.#label = new KnownText(Buffer.from(`${JSON.stringify(name)}:`))
    this.#nulls = nulls
    this.#isKey = name === keyColumn
    this.#isVersion = VERSION.test(name.replaceAll(/(?<=[a-z])(?=[A-Z])/g, ' '))
  }

  get type(): ColumnType {
    return this.readings[0]?.type ?? 'text'
  }

  /** The first cell on which the readings that are left differ. */
  get ambiguous(): string | undefined {
    return this.#differences.find(({ pair }) => pair.every(reading => this.readings.includes(reading)))?.cell
  }

  /** The type, and how the cells were read if that may come as a surprise. */
  get description(): string {
    const { type, first, unit } = this
    if (first.value === undefined && type !== 'text') return 'empty'
    if (type === 'number' && unit !== '') return `number, without its ${unit}`
    return type === 'date' && first.shortYear !== undefined ? 'date, with two-digit years from 1969 to 2068' : type
  }

  /** Whether it is text although most of its first cells are not. */
  get isSpoiled(): boolean {
    return this.readings.length === 0 && this.#readable > 0 && this.#readable * 2 >= this.#cells
  }

  note(cell: string, line: number, place: Place): void {
    this.looksLikeMoney ||= cell.charCodeAt(0) <= 0x39 && cell.includes('.') && moneyType(cell) !== null
    if (this.#cells < COUNTED_CELLS || this.#isKey || !this.#isUsual(cell)) this.#note(cell, line, place)
  }

  /** Whether the cell tells nothing that the first cells have not. */
  #isUsual(cell: string): boolean {
    return this.readings.length === 0 ? !cell.startsWith(' ') : this.type === 'date' ? isIsoTime(cell) : this.#isAsJson(cell)
  }

  #note(cell: string, line: number, place: Place): void {
    const { first } = this
    const text = cell.trim()
    if (text === '' || this.#isNull(text)) return
    const here = (): string => `${JSON.stringify(text.slice(0, 60))} in ${place(line)}`
    if (cell !== text && (this.#isKey || cell.startsWith(' '))) first.padded ??= `${JSON.stringify(cell.slice(0, 60))} in ${place(line)}`
    if (isMissing(text)) return void (text === 'NA' && (first.na ??= here()))
    first.value ??= here()
    if (this.readings.length > 0) this.#narrow(text, here)
    if (this.#cells >= COUNTED_CELLS) return
    this.#cells++
    // Ids are meant to be text.
    if (isId(text) || this.#isVersion) this.#readable = -Infinity
    else if (this.readings.length > 0 || this.#all.some(({ jsonOf }) => jsonOf(withoutUnit(text)[0]) !== null)) this.#readable++
  }

  /** Returns the JSON of a cell. */
  jsonOf(cell: string): string {
    const text = cell.trim()
    const reading = this.readings[0]
    if (text === '' || this.#isNull(text)) return 'null'
    if (reading === undefined) return JSON.stringify(cell)
    const json = isMissing(text) ? 'null' : reading.jsonOf(this.unit === '' ? text : withoutUnit(text)[0])
    if (json === null) throw new Error('the file changed while it was read')
    return json
  }

  /** Prints the name of the column and the JSON of a cell. */
  printMember(out: PrintedBytes, cell: string): void {
    out.text(this.#label)
    if (this.#isAsJson(cell)) out.ascii(cell)
    else if (!this.#printQuoted(out, cell)) out.utf8(this.jsonOf(cell))
  }

  /** A shortcut for texts and times in ASCII that only lack their quotes. Returns false for any other cell. */
  #printQuoted(out: PrintedBytes, cell: string): boolean {
    const { type } = this
    const { length } = cell
    if ((type !== 'text' && type !== 'date') || length === 0 || this.#isNull(cell)) return false
    out.reserve(length + 2)
    const { bytes } = out
    const start = out.used + 1
    const end = start + length
    for (let at = 0; at < length; at++) {
      const code = (bytes[start + at] = cell.charCodeAt(at))
      if (code < SPACE || code > 0x7f || code === quote || code === backslash) return false
    }
    if (bytes[start] === SPACE || bytes[end - 1] === SPACE || (type === 'date' && !isIsoTimeAt(bytes, start, end))) return false
    bytes[start - 1] = bytes[end] = quote
    out.used = end + 1
    return true
  }

  #isNull(text: string): boolean {
    return this.#nulls.length > 0 && this.#nulls.includes(text)
  }

  /** A shortcut for the most common cells: booleans and short numbers, which all readings that are left leave as they are. */
  #isAsJson(cell: string): boolean {
    const { readings } = this
    if (readings[0] === booleans) return (cell === 'true' || cell === 'false') && !this.#isNull(cell)
    if (readings[0]?.type !== 'number' || this.unit !== '' || cell.length === 0 || cell.length > 15) return false
    const hasPoints = readings.length === 1 && readings[0] === numbers['.'] && this.grouped === null && !this.#isVersion
    let point = cell.length
    for (let at = 0; at < cell.length; at++) {
      const code = cell.charCodeAt(at)
      if (code === 0x2e && hasPoints && point === cell.length && at > 0 && at < point - 1) point = at
      else if (code < 0x30 || code > 0x39) return false
    }
    return (point === 1 || cell.charCodeAt(0) !== 0x30) && !this.#isNull(cell)
  }

  #narrow(cell: string, here: () => string): void {
    const { first } = this
    const [text, unit] = withoutUnit(cell)
    const hasUnit = unit === (this.unit ??= unit)
    const isOut = !hasUnit || (this.#isVersion && text.includes('.'))
    const before = this.readings
    // As a number, the version 1.10 would be 1.1.
    const found = before.map(reading => (isOut || (unit !== '' && reading.type !== 'number') ? null : reading.jsonOf(text)))
    if (found.includes(null)) {
      this.readings = before.filter((_, at) => found[at] !== null)
      if (before.some((reading, at) => found[at] === null && (unit === '' || reading.type === 'number'))) first.telling = here()
    }
    const json = found.find(one => one !== null)
    if (json === undefined) return void (first.odd = here())
    if (found.some(other => other !== null && other !== json)) this.#noteDifferences(before, found, here)
    if (this.type === 'number') this.#noteSeparators(text, here)
    else if (this.type === 'date' && json.slice(1, -1) !== text && hasShortYear(text)) first.shortYear ??= here()
  }

  #noteDifferences(readings: readonly Reading[], found: readonly (string | null)[], here: () => string): void {
    for (const [at, one] of readings.entries())
      for (const other of readings.filter((_, to) => to > at && found[to] !== found[at]))
        if (!this.#differences.some(({ pair }) => pair[0] === one && pair[1] === other))
          this.#differences.push({ pair: [one, other], cell: here() })
  }

  #noteSeparators(text: string, here: () => string): void {
    if (this.grouped === null || this.unit !== '' || !(/^[1-9]\d\d(,[1-9]\d\d)*$/.test(text) || isIPv4(text))) this.grouped = null
    else if (text.length > 3) this.grouped ??= { separator: text.includes(',') ? ',' : '.', cell: here() }
    if (!text.includes(',')) return
    this.hasAmounts ||= /,\d\d/.test(text)
    if (!/^-?(\d+,(0|[1-9]\d*)|[1-9]\d{0,2},\d{3})$/.test(text)) this.first.decimalComma ??= here()
  }
}

/** To be called after the last `note`. Throws ApiError. */
export function settleTypes(columns: readonly CsvColumn[], files: readonly Syntax[], options: TypeOptions): void {
  const filled = columns.filter(({ first }) => first.value !== undefined)
  const ofType = (type: ColumnType): CsvColumn[] => filled.filter(column => column.type === type)
  if (options.decimal === undefined) settleNumbers(ofType('number'), files, columns.length)
  if (options.dateOrder === undefined) settleDates(ofType('date'))
}

/** The columns that fit only one of two readings. */
function showing(columns: readonly CsvColumn[], reading: Reading): CsvColumn[] {
  return columns.filter(({ readings }) => readings.length === 1 && readings[0] === reading)
}

function refuseNumbers({ name }: CsvColumn, problem: string): never {
  const hint = `Set the decimal separator with --decimal . or --decimal , or keep the column as text with --text ${name}`
  throw invalid(`in the column ${name}, ${problem}`, hint)
}

function settleNumbers(columns: readonly CsvColumn[], files: readonly Syntax[], width: number): void {
  const mark = markOf(columns, files, width)
  const isBetweenCommas = files.some(({ delimiter }) => delimiter === ',')
  for (const column of columns) {
    // Amounts with a decimal comma may stand beside coordinates with a point.
    if (!isBetweenCommas && column.readings[0] === numbers[','] && column.first.decimalComma !== undefined) continue
    column.readings = column.readings.filter(other => other === numbers[mark])
    if (column.readings.length === 0) column.first.odd = column.first.telling!
    else if (column.grouped && column.grouped.separator !== mark)
      refuseNumbers(column, `${column.grouped.cell} could be a number or ${mark === '.' ? 'a list' : 'an IP address'}`)
  }
}

/** Returns the decimal mark of the input. */
function markOf(columns: readonly CsvColumn[], files: readonly Syntax[], width: number): DecimalMark {
  const delimiters = new Set(files.map(({ delimiter }) => delimiter))
  const [dots, commas] = [showing(columns, numbers['.']), showing(columns, numbers[','])]
  const open = columns.filter(({ ambiguous }) => ambiguous !== undefined)
  const refuseAny = ([column]: readonly CsvColumn[]): void =>
    column && refuseNumbers(column, `the separator in ${column.ambiguous} could be a decimal or a thousands separator`)
  const list = commas.find(({ first }) => first.decimalComma === undefined || delimiters.has(','))
  if (dots[0] !== undefined && list !== undefined && delimiters.has(';'))
    refuseNumbers(list, `${list.first.telling} has a decimal comma, but ${dots[0].first.telling} has a decimal point`)
  const [hasPoint, hasComma] = [dots.length > 0, commas.some(({ first }) => first.decimalComma !== undefined)]
  // R writes no thousands separators.
  const isFromR = files.every(file => file.isFromR && file.delimiter !== ',')
  // Where semicolons separate the cells, commas are seldom those of lists.
  const isCommaLikely = isFromR || (commas.length > 0 && files.every(file => file.delimiter === ';'))
  if (isCommaLikely && !hasPoint && open.every(({ hasAmounts }) => hasAmounts)) return ','
  // Commas that may be those of lists settle no other column, and neither do two marks.
  if (commas.length > 0 && hasPoint === hasComma) refuseAny(open)
  if (hasPoint) return '.'
  if (commas.length > 0 && !delimiters.has(',')) return ','
  const amounts = commas.find(column => column.hasAmounts)
  if (amounts !== undefined) refuseNumbers(amounts, `${amounts.first.telling} could be a number or a list`)
  // Between commas, 45.125 is a fraction. A comma within a cell may be that of a spreadsheet in any language.
  const isPlain = delimiters.has(',') && delimiters.size === 1 && width > 1 && commas.length === 0
  // Money seldom has three decimal places. Those who write $4,000 mean thousands, but so do some who write $4.000.
  const isClear = ({ unit = '', hasAmounts }: CsvColumn): boolean =>
    unit === '' || unit === '%' ? isPlain && !hasAmounts : hasAmounts && /^(US)?[$£¥]$/.test(unit) && !delimiters.has(';')
  refuseAny(open.filter(column => !isClear(column)))
  return '.'
}

function settleDates(columns: readonly CsvColumn[]): void {
  const shown = Object.values(dates).filter(reading => showing(columns, reading).length > 0)
  for (const column of columns) {
    const { name, first, readings, ambiguous } = column
    const hint = `Set --date-order to dmy, mdy or ymd, or keep the column as text with --text ${name}`
    if (ambiguous === undefined) continue
    const parts = first.shortYear === undefined ? 'day and month' : 'day, month and year'
    if (shown.length !== 1 || !readings.includes(shown[0]!))
      throw invalid(`in the column ${name}, ${parts} cannot be told apart, as in ${ambiguous}`, hint)
    column.readings = shown
  }
}

/** Checks the types against those that the topic has, and explains text that may come as a surprise. Throws ApiError. */
export function checkTypes(
  columns: readonly CsvColumn[],
  known: ReadonlyMap<string, ColumnType>,
  options: TypeOptions,
  warn: (text: string) => void,
): void {
  const isNaMissing = columns.some(({ first, type }) => first.na !== undefined && first.value !== undefined && type !== 'text')
  for (const column of columns) {
    const { name, type, first } = column
    const before = known.get(name)
    const hint = `${NULL_HINT}. To send the column as text, use --text ${name}`
    if (first.value === undefined) {
      if (first.na !== undefined && type !== 'text' && before === undefined && !isNaMissing)
        throw invalid(`the column ${name} has no other value than ${first.na}`, hint)
    } else if (before !== undefined && before !== type && options.text?.includes(name) !== true)
      throw invalid(`the column ${name} has ${before}s in the topic, but ${first.odd ?? first.value} is no ${before}`, hint)
    if (column.isSpoiled) warn(`the column ${name} is sent as text, because of ${first.odd}. ${NULL_HINT}`)
    if (first.padded !== undefined && (type === 'text' || name === options.keyColumn))
      warn(`the column ${name} is sent with leading or trailing spaces in its values, as in ${first.padded}`)
  }
}
