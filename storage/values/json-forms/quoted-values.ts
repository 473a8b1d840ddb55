/** Recognizes strings that are amounts of money, and those that are codes. */
import { digitsOf, isDecimal } from '../decimal-type.ts'
import type { FieldNode } from '../field-node.ts'
import type { LeafType } from '../leaf-column.ts'

/** The values of JSON give this precision to no other column. */
const moneyPrecision = 18

/** Whether a column without a hint has amounts in quotes. All have its number of places, so that equal amounts were equal strings. */
export function isMoney({ type, isDeclared }: Pick<FieldNode, 'type' | 'isDeclared'>): boolean {
  return !isDeclared && isDecimal(type) && digitsOf(type).precision === moneyPrecision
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
