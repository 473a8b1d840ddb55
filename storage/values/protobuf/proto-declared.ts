/**
 * Reads and prints the well-known Protobuf messages that are stored in a single column each (`declared/declared-types.ts` has the column
 * types). The conversions handle the content of a message, without the tag and length before it. A *spelling* says in which of several
 * possible ways a producer has encoded a value, so that the same bytes can be printed again.
 */
import { leastScale, rescaled, setScaled, setScaledBytes, twosComplement, unscaledAt } from '../decimals.ts'
import { oneSpelling, scaleIn } from '../declared/conversions.ts'
import type { Conversion } from '../declared/conversions.ts'
import type { ProtoDeclared } from '../declared/declared-types.ts'
import { dateText } from '../json-forms/time-printer.ts'
import { parseTime } from '../json-forms/time-reader.ts'
import { readTimeAt, setTime } from '../json-forms/times.ts'
import { longOf } from '../layout/leaf-cursor.ts'
import type { WireInput } from '../layout/wire-input.ts'
import { putVarint } from '../layout/wire-output.ts'
import type { PrintedBytes } from '../printed-bytes.ts'
import { jsonConversion } from './proto-json.ts'
import { readLength, readTag, skipValue, wire } from './proto-skip.ts'

const zero = new Uint8Array(0)
const time = { seconds: 0, nanos: 0 }
const billion = 1_000_000_000n

export function protoConversion(type: ProtoDeclared | readonly ['decimal', scale: number, size?: number]): Conversion {
  return typeof type === 'string' ? conversions[type] : decimal(type[1], type[1])
}

const conversions: Readonly<Record<ProtoDeclared, Conversion>> = {
  'google-struct': jsonConversion('struct'),
  'google-value': jsonConversion('value'),
  'google-list': jsonConversion('list'),
  'google-duration': {
    zero,
    read(input, column, entry) {
      const [seconds = 0n, nanos = 0n] = readFields(input).numbers
      return setScaled(column, entry, seconds * billion + nanos, 9) ? oneSpelling : null
    },
    printer: () => (out, leaf, entry) => putNumbers(out, 1, [unscaledAt(leaf, entry) / billion, unscaledAt(leaf, entry) % billion]),
  },
  'google-time': {
    zero,
    read(input, column, entry) {
      const [hours = 0n, minutes = 0n, seconds = 0n, nanos = 0n] = readFields(input).numbers
      return setScaled(column, entry, (hours * 3600n + minutes * 60n + seconds) * billion + nanos, 9) ? oneSpelling : null
    },
    printer: () => (out, leaf, entry) => {
      const nanos = unscaledAt(leaf, entry)
      const seconds = nanos / billion
      putNumbers(out, 1, [seconds / 3600n, (seconds / 60n) % 60n, seconds % 60n, nanos % billion])
    },
  },
  // A DATE cannot hold a date that lacks its year, month or day.
  'google-date': {
    zero,
    read(input, column, entry) {
      const [year = 0n, month = 0n, day = 0n] = readFields(input).numbers
      if (parseTime([year, month, day].map((part, i) => String(part).padStart(i === 0 ? 4 : 2, '0')).join('-'), time) !== 'date')
        return null
      setTime(column, entry, time)
      return oneSpelling
    },
    printer: () => (out, leaf, entry) =>
      putNumbers(
        out,
        1,
        dateText(readTimeAt(leaf, entry, 0, time))
          ?.split('-')
          .map(BigInt) ?? [],
      ),
  },
  'confluent-decimal': decimal(18, 0),
}

/**
 * confluent.type.Decimal in a column with the scale `columnScale`. A spelling is the smallest scale that is written, a colon, and the
 * precision. The precision `d` means the value's number of digits, as Java writes it.
 */
function decimal(columnScale: number, usualScale: number): Conversion {
  return {
    usual: `${usualScale}:d`,
    zero: Uint8Array.of(0x0a, 1, 0),
    read(input, column, entry) {
      const { numbers, start, end } = readFields(input)
      const [, precision = 0n, scale = 0n] = numbers
      if (!setScaledBytes(column, entry, input.bytes, start, end, Number(scale))) return null
      return [usualScale, scale].flatMap(least => [`${least}:d`, `${least}:${precision}`])
    },
    printer(spelling) {
      const scaleMin = scaleIn(spelling)
      const precision = /:(\d{1,9})$/.exec(spelling)?.[1]
      return (out, leaf, entry) => {
        const scale = leastScale(unscaledAt(leaf, entry), columnScale, scaleMin)
        const unscaled = rescaled(unscaledAt(leaf, entry), columnScale, scale)
        const bytes = twosComplement(unscaled)
        putVarint(out, 8 | wire.length, 0)
        putVarint(out, bytes.length, 0)
        out.append(bytes, 0, bytes.length)
        putNumbers(out, 2, [BigInt(precision ?? String(unscaled).replace('-', '').length), BigInt(scale)])
      }
    },
  }
}

/** Reads a message. `numbers` has the varints of fields 1 to 4. `[start, end)` is the content of field 1, if that is length-delimited. */
function readFields(input: WireInput): { readonly numbers: readonly (bigint | undefined)[]; readonly start: number; readonly end: number } {
  const numbers: (bigint | undefined)[] = []
  let [start, end] = [0, 0]
  while (input.at < input.end) {
    const tag = readTag(input)
    if ((tag & 7) === wire.varint && tag >>> 3 <= 4) numbers[(tag >>> 3) - 1] = longOf(input.varint(), input.high)
    else if (tag === (8 | wire.length)) [start, end] = [input.take(readLength(input)), input.at]
    else skipValue(input, tag)
  }
  return { numbers, start, end }
}

/** Prints the values as varint fields, numbered from `first` on. Zeros are omitted. */
function putNumbers(out: PrintedBytes, first: number, values: readonly bigint[]): void {
  for (const [i, value] of values.entries()) {
    if (value === 0n) continue
    putVarint(out, (first + i) << 3, 0)
    putVarint(out, Number(BigInt.asIntN(32, value)), Number(BigInt.asIntN(32, value >> 32n)))
  }
}
