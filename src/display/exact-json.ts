/** JSON that is to be encoded with a schema. Its numbers stay text until their type is known, so that none is rounded. */
import { parseWithNumbers } from '../../storage/json/message-json.ts'

export class ExactNumber {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }

  /** The decimal places that it is written with. */
  get scale(): number {
    const [digits = '', exponent = 0] = this.text.split(/e/i)
    return Math.max(0, (digits.split('.')[1]?.length ?? 0) - Number(exponent))
  }

  /** Returns the number times 10^`scale`, or null if that is not whole or is absurdly long. */
  unscaled(scale: number): bigint | null {
    const [, whole, fraction = '', exponent = 0] = /^(-?\d{1,2000})(?:\.(\d{1,2000}))?(?:e([+-]?\d+))?$/i.exec(this.text) ?? []
    const shift = scale + Number(exponent) - fraction.length
    if (whole === undefined || !Number.isInteger(shift) || Math.abs(shift) > 2000) return null
    const [digits, factor] = [BigInt(whole + fraction), 10n ** BigInt(Math.abs(shift))]
    return shift >= 0 ? digits * factor : digits % factor === 0n ? digits / factor : null
  }
}

export function parseExact(text: string): unknown {
  return parseWithNumbers(text, number => new ExactNumber(number))
}

export function isObject(json: unknown): json is Readonly<Record<string, unknown>> {
  return typeof json === 'object' && json !== null && !Array.isArray(json) && !(json instanceof ExactNumber)
}
