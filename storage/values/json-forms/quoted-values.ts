/** Recognizes strings that are amounts of money, and those that are codes. */
import { digitsOf, isDecimal } from '../decimal-type.ts'
import type { FieldNode } from '../field-node.ts'
import type { LeafType } from '../leaf-column.ts'

const moneyPrecision = 18

/** The values of JSON give such a type to no other column, but a hint or another program may. */
export function isMoneyType(type: FieldNode['type']): boolean {
  return isDecimal(type) && digitsOf(type).precision === moneyPrecision
}

/**
 * Whether a leaf has amounts in quotes. All have its number of places, so that equal amounts were equal strings. Its SQL type is `amount`,
 * or `plain` if the column had another one before the table was rebuilt.
 */
export function isMoney({ type, column }: FieldNode): boolean {
  return isMoneyType(type) && column.sqlType !== undefined
}

/** Returns the type for a string such as `99.95`, or null. */
export function moneyType(text: string): LeafType | null {
  const [, whole, fraction] = /^-?(0|[1-9]\d*)\.(\d{2,9})$/.exec(text) ?? []
  return whole === undefined || whole.length + fraction!.length > moneyPrecision ? null : `decimal(${moneyPrecision},${fraction!.length})`
}

/** Whether a string that its numeric column cannot hold is a code, such as `01067` or `SW1A 1AA`, unlike `n/a`, `error 500` or `12 kg`. */
export function isCode(text: string): boolean {
  return text.length <= 40 && /\d/.test(text) && /^(?:[\w.-]+|[\dA-Z -]+)$/.test(text) && !/^[\d.]+[a-z]{1,3}$/.test(text)
}

const FRACTIONS_MAX = 1000

/** Remembers the first fractions in quotes that a column has had in a file. */
export class QuotedFractions {
  /** By the text without its last zeros. */
  readonly #spellings = new Map<string, string>()

  /** Whether an earlier text was the same fraction with another number of places. `"2.0"` is no fraction. */
  isRespelled(text: string): boolean {
    const shortest = text.length > 40 ? undefined : /^(\d+\.\d*[1-9])0*$/.exec(text)?.[1]
    if (shortest === undefined) return false
    if (this.#spellings.size < FRACTIONS_MAX) this.#spellings.getOrInsert(shortest, text)
    return (this.#spellings.get(shortest) ?? text) !== text
  }
}
