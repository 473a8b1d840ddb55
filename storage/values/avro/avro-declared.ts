/**
 * Reads and prints the Avro values whose types only the format `auto` takes from a schema (`declared/declared-types.ts`): times, durations,
 * UUIDs and decimals of variable scale. A `Part` reads one value into its columns and prints it back. If producers can write a value in
 * several ways, its *spelling*, which the template stores, says which one to print.
 */
import { leastScale, rescaled, setRoundedBytes, setScaled, twosComplement, unscaledAt } from '../decimals.ts'
import { convertedPart, oneSpelling, scaleIn } from '../declared/conversions.ts'
import type { Conversion } from '../declared/conversions.ts'
import type { AvroDeclared } from '../declared/declared-types.ts'
import { parseInfinity } from '../declared/infinities.ts'
import { dateText, timePrinter } from '../json-forms/time-printer.ts'
import { parseTime } from '../json-forms/time-reader.ts'
import { readTimeAt, setTime, timeSpellings } from '../json-forms/times.ts'
import type { Part, Site } from '../layout/codec.ts'
import { longOf } from '../layout/leaf-cursor.ts'
import type { LeafCursor } from '../layout/leaf-cursor.ts'
import { malformed } from '../layout/wire-input.ts'
import type { WireInput } from '../layout/wire-input.ts'
import { putZigzag } from '../layout/wire-output.ts'
import type { LeafColumn, LeafValues } from '../leaf-column.ts'
import { PrintedBytes } from '../printed-bytes.ts'
import { guidOf } from '../schema/schema-ids.ts'
import type { ColumnPath } from '../value-fields.ts'
import { readInt } from './avro-skip.ts'

const time = { seconds: 0, nanos: 0 }
/** Longer than the text of any valid time. */
const textLengthMax = 100

export function declaredPart(site: Site, type: AvroDeclared, leaf: LeafCursor, path: ColumnPath): Part {
  if (type === 'epoch-days') return days(site, leaf)
  if (type === 'epoch-nanos') return nanos(site, leaf, null, path)
  if (type === 'epoch-millis' || type === 'epoch-micros') return instant(site, leaf, path, type === 'epoch-millis' ? 1000 : 1)
  return convertedPart(site, leaf, path, conversions[type])
}

/** The part for `epoch-nanos` with a second column, named `beside`, for the nanoseconds that the TIMESTAMP cannot hold. */
export function nanosPart(site: Site, beside: string, path: ColumnPath): Part {
  const leaf = site.leaf('micros', path)
  leaf.isRequired = true
  return nanos(site, leaf, site.leaf('long', [...path.slice(0, -1), beside]), path)
}

/** If the number just read stands for an infinity, stores it and returns true. */
function setInfinity(input: WireInput, leaf: LeafCursor, row: number, repetition: number, low: number, isDate: boolean): boolean {
  const isFar = Math.abs(isDate ? low : input.high) > 2e9
  if (!isFar || !parseInfinity(String(longOf(low, input.high)), isDate, time)) return false
  setTime(leaf.column, leaf.column.entry(row, repetition), time)
  input.doubt()
  return true
}

function days(site: Site, leaf: LeafCursor): Part {
  const { input } = site
  return {
    leaves: [leaf],
    read(row, repetition) {
      const value = readInt(input)
      if (!setInfinity(input, leaf, row, repetition, value, true)) leaf.setWord(row, repetition, value)
    },
    print: () => putNumber(site.out, leaf.word()),
  }
}

/** The part for a count of units since 1970. `micros` is the number of microseconds per unit. */
function instant(site: Site, leaf: LeafCursor, path: ColumnPath, micros: number): Part {
  const { input } = site
  return {
    leaves: [leaf],
    read(row, repetition) {
      const low = input.zigzag()
      if (setInfinity(input, leaf, row, repetition, low, false)) return
      if (!leaf.setProduct(row, repetition, low, input.high, micros, 0)) site.lose(path)
    },
    print: () => putZigzag(site.out, leaf.quotient(micros), leaf.high),
  }
}

function nanos(site: Site, leaf: LeafCursor, beside: LeafCursor | null, path: ColumnPath): Part {
  const { input } = site
  return {
    leaves: beside === null ? [leaf] : [leaf, beside],
    read(row, repetition) {
      const low = input.zigzag()
      if (setInfinity(input, leaf, row, repetition, low, false)) return beside?.setWords(row, repetition, 0, 0)
      const value = longOf(low, input.high)
      const rest = ((value % 1000n) + 1000n) % 1000n
      const micros = (value - rest) / 1000n
      leaf.setWords(row, repetition, Number(BigInt.asIntN(32, micros)), Number(micros >> 32n))
      if (beside !== null) beside.setWords(row, repetition, Number(rest), 0)
      else if (rest !== 0n) site.lose(path)
    },
    print: () => putLong(site.out, longOf(leaf.long(), leaf.high) * 1000n + BigInt(Math.min(999, Math.max(0, beside?.int() ?? 0)))),
  }
}

/** Converts a duration or time of day that is counted in units of 10^-`places` seconds. */
function span(places: number, bits: 32 | 64): Conversion {
  return {
    zero: new Uint8Array(1),
    read(input, column, entry) {
      const low = bits === 32 ? readInt(input) : input.zigzag()
      return setScaled(column, entry, longOf(low, input.high), places) ? oneSpelling : null
    },
    printer: () => (out, leaf, entry) => {
      const count = rescaled(unscaledAt(leaf, entry), 9, places)
      if (BigInt.asIntN(bits, count) !== count) throw malformed
      putLong(out, count)
    },
  }
}

const conversions: Readonly<Record<Exclude<AvroDeclared, `epoch-${string}`>, Conversion>> = {
  'span-millis': span(3, 32),
  'span-micros': span(6, 64),
  'span-nanos': span(9, 64),
  'iso-timestamp': {
    usual: 'TsZ',
    zero: new Uint8Array(1),
    read(input, column, entry) {
      const text = readShortText(input)
      if (parseTime(text, time) === null && !parseInfinity(text, false, time)) return null
      setTime(column, entry, time)
      return time.nanos % 1000 === 0 ? timeSpellings(text) : []
    },
    printer(spelling) {
      const print = timePrinter(spelling)
      const text = new PrintedBytes(64)
      return (out, leaf, entry) => {
        text.used = 0
        print(text, readTimeAt(leaf, entry, 0, time))
        putNumber(out, text.used)
        out.append(text.bytes, 0, text.used)
      }
    },
  },
  'iso-date': {
    usual: 'Z',
    zero: new Uint8Array(1),
    read(input, column, entry) {
      const text = readShortText(input)
      if (parseTime(text.replace(/Z$/, ''), time) !== 'date' && !parseInfinity(text, true, time)) return null
      setTime(column, entry, time)
      return ['Z', '-']
    },
    printer: spelling => (out, leaf, entry) =>
      putText(out, `${dateText(readTimeAt(leaf, entry, 0, time)) ?? ''}${spelling === 'Z' ? 'Z' : ''}`),
  },
  // The spelling is the smallest scale that the producer writes.
  'variable-decimal': {
    usual: '0',
    zero: Uint8Array.of(0, 2, 0),
    read(input, column, entry) {
      const scale = readInt(input)
      const start = input.take(readInt(input))
      const stored = setRoundedBytes(column, entry, input.bytes, start, input.at, scale)
      return stored === null ? null : stored === 'rounded' ? [] : ['0', String(scale)]
    },
    printer(spelling) {
      const scaleMin = scaleIn(spelling)
      return (out, leaf, entry) => {
        const unscaled = unscaledAt(leaf, entry)
        const scale = leastScale(unscaled, 18, scaleMin)
        const bytes = twosComplement(rescaled(unscaled, 18, scale))
        putNumber(out, scale)
        putNumber(out, bytes.length)
        out.append(bytes, 0, bytes.length)
      }
    },
  },
  uuid: {
    zero: new Uint8Array(16),
    read: (input, column, entry) => setText(column, entry, guidOf(input.bytes.subarray(input.take(16), input.at))),
    printer: () => (out, leaf, entry) => {
      const digits = textAt(leaf, entry).replaceAll('-', '')
      if (!/^[\da-f]{32}$/i.test(digits)) throw malformed
      const bytes = Buffer.from(digits, 'hex')
      out.append(bytes, 0, 16)
    },
  },
  // Stored as an ISO 8601 duration, since a month has no fixed length in seconds.
  period: {
    zero: new Uint8Array(12),
    read(input, column, entry) {
      const [months, wholeDays, millis] = [input.word() >>> 0, input.word() >>> 0, input.word() >>> 0]
      return setText(column, entry, `P${months}M${wholeDays}DT${millis / 1000}S`)
    },
    printer: () => (out, leaf, entry) => {
      const [, months, wholeDays, seconds] = /^P(\d+)M(\d+)DT([\d.]+)S$/.exec(textAt(leaf, entry)) ?? []
      if (seconds === undefined) throw malformed
      out.append(new Uint8Array(Uint32Array.of(Number(months), Number(wholeDays), Math.round(Number(seconds) * 1000)).buffer), 0, 12)
    },
  },
}

/** Reads a string. Returns an empty one if it is longer than `textLengthMax`. */
function readShortText(input: WireInput): string {
  const start = input.take(readInt(input))
  return input.at - start > textLengthMax ? '' : latin1(input.bytes, start, input.at)
}

function textAt({ bytes, starts, ends }: LeafValues, entry: number): string {
  return latin1(bytes, starts[entry]!, Math.min(ends[entry]!, starts[entry]! + textLengthMax))
}

function latin1(bytes: Uint8Array, start: number, end: number): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString('latin1')
}

function setText(column: LeafColumn, entry: number, text: string): readonly string[] {
  column.setBytes(entry, Buffer.from(text), 0, text.length)
  return oneSpelling
}

function putText(out: PrintedBytes, text: string): void {
  putNumber(out, text.length)
  out.ascii(text)
}

function putNumber(out: PrintedBytes, value: number): void {
  putZigzag(out, value, value >> 31)
}

function putLong(out: PrintedBytes, value: bigint): void {
  putZigzag(out, Number(BigInt.asIntN(32, value)), Number(BigInt.asIntN(32, value >> 32n)))
}
