/**
 * Prints the values of leaf columns as JSON, in the spelling that DuckDB gives the same types. So a field of a derived topic looks the same
 * whether the query copies or computes it.
 */
import { decimalText, unscaledAt } from '../decimals.ts'
import { timePrinter } from '../json-forms/time-printer.ts'
import { readTimeAt } from '../json-forms/times.ts'
import { quote, wellFormed, isText } from '../json/json-syntax.ts'
import { longOf, two32 } from '../layout/leaf-cursor.ts'
import type { LeafColumn } from '../leaf-column.ts'
import type { PrintedBytes } from '../printed-bytes.ts'

const DAY_SECONDS = 86_400
/** The calendar repeats after 400 years. */
const CYCLE_DAYS = 146_097
/** DuckDB prints a DECIMAL of at most so many digits as a DOUBLE. */
const DOUBLE_DIGITS = 15
const NORMAL_FLOAT_MIN = 2 ** -126
const BACKSLASH = 0x5c

const words = new Int32Array(2)
const [singles, doubles] = [new Float32Array(words.buffer), new Float64Array(words.buffer)]
const time = { seconds: 0, nanos: 0 }
const printUsualTime = timePrinter('TsZ', '"')
const escapes = Array.from({ length: BACKSLASH + 1 }, (_, code) =>
  JSON.stringify(String.fromCharCode(code))
    .slice(1, -1)
    .replace(/(?<=u00).+/, hex => hex.toUpperCase()),
)

/** Prints an entry that is not null. `nanos` are those of a time that its column cannot hold. */
export function printLeaf(out: PrintedBytes, leaf: LeafColumn, entry: number, nanos = 0): void {
  switch (leaf.type) {
    case 'string':
      return printText(out, leaf.bytes, leaf.starts[entry]!, leaf.ends[entry]!)
    case 'binary':
      return printBase64(out, leaf.bytes, leaf.starts[entry]!, leaf.ends[entry]!)
    case 'boolean':
      return out.ascii(leaf.words[entry] === 0 ? 'false' : 'true')
    case 'integer':
      return out.ascii(String(leaf.words[entry]))
    case 'long': {
      const [low, high] = [leaf.words[2 * entry]!, leaf.words[2 * entry + 1]!]
      return out.ascii(String(Math.abs(high) < 2 ** 21 ? high * two32 + (low >>> 0) : longOf(low, high)))
    }
    case 'float':
      words[0] = leaf.words[entry]!
      return out.ascii(doubleText(shortFloat(singles[0]!)))
    case 'double':
      words[0] = leaf.words[2 * entry]!
      words[1] = leaf.words[2 * entry + 1]!
      return out.ascii(doubleText(doubles[0]!))
    case 'date':
      return out.ascii(`"${dayText(leaf.words[entry]!)}"`)
    case 'timestamp':
      if (!printUsualTime(out, readTimeAt(leaf, entry, nanos, time))) out.ascii(`"${farTimeText()}"`)
      return
    default: {
      const text = decimalText(unscaledAt(leaf, entry), leaf.scale)
      return out.ascii(leaf.precision > DOUBLE_DIGITS ? text : doubleText(Number(text)))
    }
  }
}

/** Invalid UTF-8 becomes U+FFFD. */
export function printText(out: PrintedBytes, bytes: Uint8Array, start: number, end: number): void {
  const before = out.used
  out.reserve(end - start + 2)
  let { bytes: target, used } = out
  let bits = 0
  target[used++] = quote
  for (let at = start; at < end; at++) {
    const byte = bytes[at]!
    bits |= byte
    if (byte >= 0x20 && byte !== quote && byte !== BACKSLASH) target[used++] = byte
    else {
      out.used = used
      out.ascii(escapes[byte]!)
      out.reserve(end - at)
      ;({ bytes: target, used } = out)
    }
  }
  target[used++] = quote
  out.used = used
  if (bits < 0x80 || isText(bytes, start, end)) return
  const repaired = wellFormed(bytes.subarray(start, end))
  out.used = before
  printText(out, repaired, 0, repaired.length)
}

export function printBase64(out: PrintedBytes, bytes: Uint8Array, start: number, end: number): void {
  out.byte(quote)
  out.ascii(Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString('base64'))
  out.byte(quote)
}

/** DuckDB keeps all digits of a FLOAT if its shortest form is a tie: halfway to the next FLOAT, or as near as another of that length. */
function shortFloat(value: number): number {
  if (!Number.isFinite(value) || value === 0) return value
  for (let digits = Math.abs(value) < NORMAL_FLOAT_MIN ? 1 : 6; ; digits++) {
    // The product of a FLOAT and a power of ten up to 10^12 is exact, and costs less than a text.
    const [sign, scale] = [Math.sign(value), 10 ** (digits - 1 - Math.floor(Math.log10(Math.abs(value))))]
    const short = scale >= 1 && scale <= 1e12 ? (sign * Math.round(sign * value * scale)) / scale : Number(value.toPrecision(digits))
    const [rounded, beyond] = [Math.fround(short), 2 * short - value]
    if (rounded === beyond || (rounded === value && Math.fround(beyond) === beyond)) return value
    if (rounded === value) return /5e/.test(value.toExponential()) && value.toExponential() === value.toExponential(digits) ? value : short
  }
}

/** JSON has no NaN and no infinities, so these are texts. */
function doubleText(value: number): string {
  if (!Number.isFinite(value)) return `"${value}"`
  if (Math.abs(value) >= 1e21) return String(value).replace('+', '')
  return Object.is(value, -0) ? '-0.0' : Number.isInteger(value) ? `${value}.0` : String(value)
}

/** Returns the year, which is 0 for 1 BC, and the rest of the date. `Date` alone has too few years. */
function dateOf(days: number): readonly [year: number, rest: string] {
  const cycles = Math.floor(days / CYCLE_DAYS)
  const date = new Date((days - cycles * CYCLE_DAYS) * DAY_SECONDS * 1000)
  return [date.getUTCFullYear() + 400 * cycles, date.toISOString().slice(4, 10)]
}

function dayText(days: number): string {
  if (Math.abs(days) === 2 ** 31 - 1) return days > 0 ? 'infinity' : '-infinity'
  const [year, rest] = dateOf(days)
  return `${String(year > 0 ? year : 1 - year).padStart(4, '0')}${rest}${year > 0 ? '' : ' (BC)'}`
}

/** The text of `time` outside the years 1 to 9999. */
function farTimeText(): string {
  const { seconds, nanos } = time
  const micros = BigInt(seconds) * 1_000_000n + BigInt(Math.floor(nanos / 1000))
  if ((seconds > 0 ? micros : -micros) === 2n ** 63n - 1n) return seconds > 0 ? 'infinity' : '-infinity'
  const days = Math.floor(seconds / DAY_SECONDS)
  const [[year, rest], clock] = [dateOf(days), new Date((seconds - days * DAY_SECONDS) * 1000).toISOString().slice(10, 19)]
  const fraction = `.${String(nanos).padStart(9, '0')}`.replace(/\.?0+$/, '')
  return `${year < 0 ? '-' : ''}${String(Math.abs(year)).padStart(4, '0')}${rest}${clock}${fraction}Z`
}
