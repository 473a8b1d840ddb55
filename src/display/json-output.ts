/** Collects the JSON of one decoded key or value. Its length is limited, because a few bytes can encode any number of empty items. */
import { decimalText } from '../../storage/values/decimals.ts'
import { shortestFloat } from '../../storage/values/floats.ts'
import type { timePrinter } from '../../storage/values/json-forms/time-printer.ts'
import type { Time } from '../../storage/values/json-forms/times.ts'
import { digitsBytesMax, writeDouble, writeWhole } from '../../storage/values/json/digits.ts'
import type { KnownText } from '../../storage/values/known-text.ts'
import { PrintedBytes } from '../../storage/values/printed-bytes.ts'

const LENGTH_MAX = 16 * 1024 * 1024
const [QUOTE, BACKSLASH, COMMA, COLON] = [0x22, 0x5c, 0x2c, 0x3a]

export class JsonOutput {
  readonly #out = new PrintedBytes(4096)
  #buffer = Buffer.from(this.#out.bytes.buffer)

  /** In bytes. */
  get length(): number {
    return this.#out.used
  }

  /** Has U+FFFD for bytes that are not UTF-8. */
  get text(): string {
    const { bytes, used } = this.#out
    if (this.#buffer.length !== bytes.length) this.#buffer = Buffer.from(bytes.buffer)
    return this.#buffer.toString('utf8', 0, used)
  }

  clear(): void {
    this.#out.used = 0
  }

  add(text: string): void {
    this.#check(text.length)
    this.#out.utf8(text)
  }

  known(text: KnownText): void {
    this.#check(text.length)
    this.#out.text(text)
  }

  /** Adds a signed integer of two words. */
  whole(low: number, high: number): void {
    const out = this.#out
    out.reserve(digitsBytesMax)
    out.used = writeWhole(out.view, out.used, low, high)
    this.#check(0)
  }

  /** Returns false if the printer refuses the time. */
  time(print: ReturnType<typeof timePrinter>, time: Time): boolean {
    const isPrinted = print(this.#out, time)
    this.#check(0)
    return isPrinted
  }

  string(text: string): void {
    this.add(JSON.stringify(text))
  }

  /** Adds UTF-8 as a string. */
  quoted(source: Buffer, start: number, end: number): void {
    this.#check(end - start + 2)
    const out = this.#out
    out.reserve(end - start + 2)
    const { bytes } = out
    let to = out.used
    bytes[to++] = QUOTE
    for (let at = start; at < end; at++) {
      const byte = (bytes[to++] = source[at]!)
      if (byte < 0x20 || byte === QUOTE || byte === BACKSLASH) return this.string(source.toString('utf8', start, end))
    }
    bytes[to++] = QUOTE
    out.used = to
  }

  /** Adds the name of a property, after a comma unless it is the first. */
  name(name: string, index: number): void {
    if (index > 0) this.#out.byte(COMMA)
    this.string(name)
    this.#out.byte(COLON)
  }

  bytes(bytes: Uint8Array): void {
    this.add(`"${Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64')}"`)
  }

  /** JSON has no NaN and no infinities, so these are strings. */
  double(value: number): void {
    this.add(!Number.isFinite(value) ? `"${value}"` : Object.is(value, -0) ? '-0' : String(value))
  }

  /** Like `double`, for one that is stored little-endian. */
  doubleAt(source: DataView, at: number): void {
    const out = this.#out
    out.reserve(digitsBytesMax)
    const end = writeDouble(out.view, out.used, source, at, 0, false)
    if (end === -1) return this.double(source.getFloat64(at, true))
    out.used = end
    this.#check(0)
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

  #check(more: number): void {
    if (this.#out.used + more > LENGTH_MAX) throw new Error('the decoded JSON would exceed 16 MiB')
  }
}
