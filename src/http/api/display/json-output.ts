/** Collects the JSON of one decoded key or value. Its length is limited, because a few bytes can encode any number of empty items. */
import { decimalText } from '../../../../storage/values/decimals.ts'
import { shortestFloat } from '../../../../storage/values/floats.ts'

const LENGTH_MAX = 16 * 1024 * 1024
/** Pieces are joined early, because each takes more memory than its text. */
const PIECES_MAX = 4096

export class JsonOutput {
  length = 0
  #joined = ''
  #pieces: string[] = []

  get text(): string {
    return this.#joined + this.#pieces.join('')
  }

  add(text: string): void {
    this.length += text.length
    if (this.length > LENGTH_MAX) throw new Error('the decoded JSON would exceed 16 MiB')
    if (this.#pieces.push(text) < PIECES_MAX) return
    this.#joined = this.text
    this.#pieces = []
  }

  string(text: string): void {
    this.add(JSON.stringify(text))
  }

  /** Adds the name of a property, after a comma unless it is the first. */
  name(name: string, index: number): void {
    this.add(`${index === 0 ? '' : ','}${JSON.stringify(name)}:`)
  }

  bytes(bytes: Uint8Array): void {
    this.add(`"${Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64')}"`)
  }

  /** JSON has no NaN and no infinities, so these are strings. */
  double(value: number): void {
    this.add(!Number.isFinite(value) ? `"${value}"` : Object.is(value, -0) ? '-0' : String(value))
  }

  /** Adds a 32-bit float with the fewest digits that parse back to the same value. */
  float(value: number): void {
    this.double(shortestFloat(value))
  }

  /** `unscaled` is big-endian, in two's complement. Returns false if the number is too long to be printed quickly. */
  decimal(unscaled: Uint8Array, scale: unknown): boolean {
    if (unscaled.length > 512 || typeof scale !== 'number' || !Number.isInteger(scale) || scale < 0 || scale > 1000) return false
    const value = BigInt.asIntN(8 * unscaled.length, BigInt(`0x0${Buffer.from(unscaled).toString('hex')}`))
    this.add(decimalText(value, scale))
    return true
  }
}
