/** Splits a stream of JSON into the elements of its array, or else into its values. Only white space is dropped, so numbers keep their digits. */
import { isUtf8 } from 'node:buffer'
import { messageOrUndefined } from '../../../storage/json/message-json.ts'
import { skipStrictValue } from '../../../storage/values/json/json-syntax.ts'
import { LINE_BYTES_MAX } from '../lines.ts'
import { invalid } from './refusal.ts'

const [QUOTE, BACKSLASH, COMMA, SPACE] = [0x22, 0x5c, 0x2c, 0x20]
const [OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = [0x5b, 0x5d, 0x7b, 0x7d]
const PUNCTUATION = new Set(Buffer.from('{}[]:,"'))
const LINES_HINT = 'To send each line as it is, use --format lines.'

/** Yields the values that each chunk completes. Throws ApiError, after it has yielded the values before the fault. */
export async function* jsonValues(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer[]> {
  const splitter = new Splitter()
  for await (const chunk of chunks) {
    try {
      splitter.add(chunk)
    } finally {
      yield splitter.values.splice(0)
    }
  }
  splitter.end()
  yield splitter.values
}

/** It only finds where values end. They are checked when they are complete. */
class Splitter {
  readonly values: Buffer[] = []
  #count = 0
  #value = Buffer.allocUnsafe(1024)
  #length = 0
  #depth = 0
  #isInString = false
  #isEscaped = false
  #followsSpace = false
  #isInArray = false
  #followsComma = false
  /** Whether an array had an element that is no object. Then what follows it shows that arrays are the records. */
  #hasOthers = false

  add(chunk: Buffer): void {
    if (this.#length > LINE_BYTES_MAX) throw invalid(`value ${this.#count + 1} exceeds the maximum of ${LINE_BYTES_MAX} bytes`)
    const needed = this.#length + chunk.length + 1
    if (needed > this.#value.length) this.#value = Buffer.concat([this.#value], 2 * needed)
    for (let at = 0; at < chunk.length; at++) {
      const byte = chunk[at]!
      if (this.#isInString) {
        at = this.#addString(chunk, at)
      } else if (byte === SPACE || byte === 0x0a || byte === 0x0d || byte === 0x09) {
        this.#followsSpace = true
        if (this.#depth === 0 && !this.#isInArray && this.#length > 0) this.#complete()
      } else if (this.#depth > 0 || !this.#isSeparator(byte)) this.#append(byte)
    }
  }

  end(): void {
    if (this.#isInArray || this.#depth > 0) throw invalid(`the JSON ends early, at value ${this.#count + 1}`, LINES_HINT)
    if (this.#length > 0) this.#complete()
  }

  /** Returns the position of the closing quote, or else the end of the chunk. */
  #addString(chunk: Buffer, start: number): number {
    const value = this.#value
    let at = start
    let length = this.#length
    let isEscaped = this.#isEscaped
    for (; at < chunk.length; at++) {
      const byte = (value[length++] = chunk[at]!)
      if (byte === QUOTE && !isEscaped) break
      isEscaped = !isEscaped && byte === BACKSLASH
    }
    this.#length = length
    this.#isEscaped = isEscaped
    this.#isInString = at === chunk.length
    return at
  }

  #isSeparator(byte: number): boolean {
    if (!this.#isInArray) {
      if (this.#hasOthers) throw invalid('more JSON follows the first array', LINES_HINT)
      return (this.#isInArray = byte === OPEN_ARRAY && this.#length === 0)
    }
    if (byte !== COMMA && byte !== CLOSE_ARRAY) return false
    if (this.#length > 0 || byte === COMMA || this.#followsComma) this.#complete()
    this.#isInArray = this.#followsComma = byte === COMMA
    return true
  }

  #append(byte: number): void {
    // `1 2` must not become `12`.
    if (this.#followsSpace && this.#length > 0 && isInWord(byte) && isInWord(this.#value[this.#length - 1]!))
      this.#value[this.#length++] = SPACE
    this.#followsSpace = false
    this.#value[this.#length++] = byte
    if (byte === QUOTE) this.#isInString = true
    else if (byte === OPEN_ARRAY || byte === OPEN_OBJECT) this.#depth++
    else if ((byte === CLOSE_ARRAY || byte === CLOSE_OBJECT) && --this.#depth <= 0 && (!this.#isInArray || this.#depth < 0))
      this.#complete()
  }

  #complete(): void {
    const value = Buffer.from(this.#value.subarray(0, this.#length))
    this.#length = 0
    this.#count++
    if (!isUtf8(value)) throw invalid(`value ${this.#count} is not UTF-8`, 'Name the code page with --encoding, such as windows-1252.')
    if (skipStrictValue(value, 0, value.length) !== value.length && messageOrUndefined(value.toString()) === undefined)
      throw invalid(`value ${this.#count} is not valid JSON`, LINES_HINT)
    this.#hasOthers ||= this.#isInArray && value[0] !== OPEN_OBJECT
    this.values.push(value)
  }
}

function isInWord(byte: number): boolean {
  return !PUNCTUATION.has(byte)
}
