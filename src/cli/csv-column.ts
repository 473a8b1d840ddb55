/** Infers the JSON type of a CSV column: number or boolean if all its cells are of that type, otherwise text. An empty cell is null. */
import { ApiError } from '../http/api/contract/api-error.ts'

export interface CellOptions {
  readonly isText: boolean
  /** Its cells are also the keys of the records, as they are. */
  readonly isKey: boolean
  /** The decimal mark. If it is set, the other mark separates thousands. */
  readonly decimal?: '.' | ','
}

type Mark = '.' | ','

/** What the rest of the file says about its numbers. */
interface FileTraits {
  /** Its delimiter is the comma, so a comma within a cell may separate the items of a list. */
  readonly hasCommas: boolean
  /** The decimal mark of the program that seems to have written it. */
  readonly likelyMark: Mark | undefined
}

/** A number, by decimal mark. Cells with leading zeros or a plus do not match: they are ids or phone numbers. */
const NUMBER: Readonly<Record<Mark, RegExp>> = {
  '.': /^-?(0|[1-9]\d*|[1-9]\d{0,2}(,\d{3})+)(\.\d+)?([eE][+-]?\d{1,2})?$/,
  ',': /^-?(0|[1-9]\d*|[1-9]\d{0,2}(\.\d{3})+)(,\d+)?([eE][+-]?\d{1,2})?$/,
}
/** Longer whole numbers are ids, which readers of JSON would round. */
const LONG_WHOLE = /^-?\d{16,}$/

/** A cell that looks like a number, even with a currency symbol, a percent sign or an unusual minus sign. */
const LIKE_NUMBER = /^\W{0,2}\d[\d.,'\s]*\W{0,2}$/
/** Dates, versions and addresses. */
const DOTTED = /^\d+\.\d{1,2}\.\d/
/** Programs write an exponent with a sign, or after a fraction. */
const LIKE_CODE = /^\d+e\d+$/i

export class CsvColumn {
  readonly name: string
  readonly #label: string
  /** The decimal marks with which all cells so far are numbers. */
  #marks: readonly Mark[]
  #isBoolean: boolean
  #isId: boolean
  #cells = 0
  #numbers = 0
  /** The first cell with a dot or comma, and the first that is no number. */
  #marked: string | undefined
  #other: string | undefined
  readonly #isKey: boolean
  /** The first cell that a filter or a key would miss because of a space. */
  #padded: string | undefined
  readonly #hasGivenMark: boolean
  /** The first cell like `12E3`, and the first like `1.10`. */
  #code: string | undefined
  #zeroEnded: string | undefined
  /** The numbers of digits after a dot. Amounts have one such number, and versions have several. */
  readonly #scales = new Set<number>()
  readonly #isNamedVersion: boolean

  constructor(name: string, { isText, isKey, decimal }: CellOptions) {
    this.name = name
    this.#isKey = isKey
    this.#isNamedVersion = /(?<!con)version|release/i.test(name)
    this.#hasGivenMark = decimal !== undefined
    this.#label = `${JSON.stringify(name)}:`
    this.#marks = isText ? [] : decimal === undefined ? ['.', ','] : [decimal]
    this.#isBoolean = !isText
    this.#isId = isText
  }

  note(cell: string, line: number): void {
    const text = cell.trim()
    if (text !== '' && (cell.startsWith(' ') || (this.#isKey && cell !== text))) this.#padded ??= `${JSON.stringify(cell)} in line ${line}`
    if (text === '' || this.#isId) return
    this.#cells++
    this.#isBoolean &&= /^(true|false)$/i.test(text)
    this.#isId = LONG_WHOLE.test(text) || /^(0\d|\+\d)\d*$/.test(text)
    const hadMarks = this.#marks.length > 0
    this.#marks = this.#isId ? [] : this.#marks.filter(mark => NUMBER[mark].test(text))
    if (LIKE_NUMBER.test(text) && !DOTTED.test(text)) this.#numbers++
    if (hadMarks && this.#marks.length === 0) this.#other = `${JSON.stringify(text)} in line ${line}`
    if (/[.,]/.test(text)) this.#marked ??= `${text} in line ${line}`
    if (this.#marks.length === 0) return
    if (LIKE_CODE.test(text)) this.#code ??= `${text} in line ${line}`
    const fraction = /^\d+\.(\d+)$/.exec(text)?.[1]
    if (fraction === undefined) return
    this.#scales.add(fraction.length)
    // Without that name, 1.50 is far more often a price than a version.
    if (this.#isNamedVersion ? /^[1-9]\d*0$/.test(fraction) : fraction === '10') this.#zeroEnded ??= `${text} in line ${line}`
  }

  /** To be called after the last `note`. Throws ApiError if the numbers can be read in two ways. */
  decide({ hasCommas, likelyMark }: FileTraits, warn: (text: string) => void): void {
    const warnOfNumbers = (effect: string): void =>
      warn(`the column ${this.name} is sent as numbers, so ${effect}. To keep it as text, use --text ${this.name}`)
    if (this.#marks.length === 2 && this.#marked !== undefined) {
      if (likelyMark === undefined || !this.#marked.includes(likelyMark)) {
        const message = `the separator in ${this.#marked} could be a decimal or a thousands separator; nothing was sent`
        throw new ApiError(
          400,
          'INVALID_RECORD',
          message,
          `Set the decimal separator with --decimal . or --decimal , or keep the column as text with --text ${this.name}`,
        )
      }
      this.#marks = [likelyMark]
      warn(`in the column ${this.name}, the separator in ${this.#marked} is read as a decimal separator. If that is wrong, set --decimal`)
    }
    const [mark] = this.#marks
    const mayBeVersions = this.#scales.size > 1 || this.#isNamedVersion
    if (mark === ',' && hasCommas && !this.#hasGivenMark) warnOfNumbers(`the comma is read as a decimal separator, as in ${this.#marked}`)
    else if (mark !== undefined && this.#code !== undefined) warnOfNumbers(`${this.#code} is read as scientific notation`)
    else if (mark === '.' && this.#zeroEnded !== undefined && mayBeVersions) warnOfNumbers(`${this.#zeroEnded} loses its trailing zero`)
    if (this.#other !== undefined && !this.#isId && this.#numbers * 2 >= this.#cells && this.#numbers > 0)
      warn(`the column ${this.name} is sent as text, because ${this.#other} is not a number like the others`)
    if (this.#padded !== undefined && (this.#isKey || (this.#marks.length === 0 && !this.#isBoolean)))
      warn(`the column ${this.name} is sent with leading or trailing spaces in its values, as in ${this.#padded}`)
  }

  /** Returns the cell as a `"name":value` member of a JSON object. Numbers keep their digits. */
  member(cell: string): string {
    const text = cell.trim()
    const [mark] = this.#marks
    if (text === '') return `${this.#label}null`
    if (this.#isBoolean) return this.#label + text.toLowerCase()
    if (mark === undefined) return this.#label + JSON.stringify(cell)
    return this.#label + text.replaceAll(mark === '.' ? ',' : '.', '').replace(',', '.')
  }
}
