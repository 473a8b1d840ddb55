/** How each scalar type of a Parquet file is printed as JSON, and which column it needs. Numbers keep all their digits. */
import { DataType, TimeUnit } from 'apache-arrow'
import type { Data } from 'apache-arrow'
import { PreciseTime } from '../../../storage/parquet/foreign/exact-columns.ts'
import { dateText, unscaledOf } from '../../../storage/parquet/foreign/scalar-text.ts'
import { decimalText } from '../../../storage/values/decimals.ts'
import { shortestFloat } from '../../../storage/values/floats.ts'
import { javaText } from '../../../storage/values/json-forms/number-spellings.ts'
import { daySeconds, secondsMax, secondsMin } from '../../../storage/values/json-forms/times.ts'
import type { Annotation } from './parquet-annotations.ts'

export interface Scalar {
  /** The name of a type hint. Null for a column that can only have nulls. */
  readonly type: string | null
  /** Takes a value of `cellReader` other than null. */
  readonly print: (value: never) => string
  /** Whether a column of that type can hold the value of a row. Absent if it holds all. */
  readonly fits?: (row: number) => boolean
}

/** By Arrow's `TimeUnit`. */
const TICKS_OF_SECOND = [1n, 1000n, 1_000_000n, 1_000_000_000n]
const DAY_MS = daySeconds * 1000
const DAYS_KEPT = 65_536

/** The ordinals of pandas count from 1970. */
const periods: Readonly<Record<string, (ordinal: number) => string>> = {
  D: days => dayText(days),
  M: months => `${1970 + Math.floor(months / 12)}-${padded(months - 12 * Math.floor(months / 12) + 1, 2)}`,
  'Q-DEC': quarters => `${1970 + Math.floor(quarters / 4)}Q${(quarters & 3) + 1}`,
  'Y-DEC': years => String(1970 + years),
}

/** Returns null if the type is not supported. */
export function scalarOf(data: Data, annotation: Annotation): Scalar | null {
  const { type } = data
  if (DataType.isTimestamp(type) || type instanceof PreciseTime) return timestamps(data, annotation?.kind === 'local')
  if (DataType.isUtf8(type)) return { type: 'text', print: JSON.stringify }
  if (annotation !== null) return annotated(data, annotation)
  if (DataType.isNull(type)) return { type: null, print: String }
  if (DataType.isBool(type)) return { type: 'boolean', print: String }
  if (DataType.isInt(type)) {
    const bits = type.bitWidth + Number(!type.isSigned)
    return { type: bits <= 32 ? 'int' : bits <= 64 ? 'bigint' : 'decimal(20,0)', print: String }
  }
  if (DataType.isFloat(type))
    return type.ArrayType === Float64Array
      ? { type: 'double', print: doubleText }
      : { type: 'float', print: (value: number) => javaText(shortestFloat(value, 6)) }
  if (DataType.isDecimal(type))
    return { type: `decimal(${type.precision},${type.scale})`, print: (value: Uint32Array) => decimalText(unscaledOf(value), type.scale) }
  if (DataType.isDate(type)) {
    const days = data.values as Int32Array
    const fits = (row: number): boolean => days[row]! * daySeconds >= secondsMin && days[row]! * daySeconds <= secondsMax
    return { type: 'date', print: (ms: number) => `"${dayText(ms / DAY_MS)}"`, fits }
  }
  if (DataType.isTime(type)) {
    const perSecond = Number(TICKS_OF_SECOND[type.unit])
    const print = (ticks: number): string => clockText(Math.floor(ticks / perSecond), (ticks % perSecond) * (1e9 / perSecond))
    return { type: 'time', print: (ticks: bigint | number) => `"${print(Number(ticks))}"` }
  }
  const isBytes = DataType.isBinary(type) || DataType.isFixedSizeBinary(type)
  return isBytes ? { type: 'base64', print: (value: Uint8Array) => `"${bufferOf(value).toString('base64')}"` } : null
}

function annotated({ type, values }: Data, annotation: NonNullable<Annotation>): Scalar | null {
  const width = DataType.isFixedSizeBinary(type) ? type.byteWidth : 0
  const text = (print: (value: never) => string): Scalar => ({ type: 'text', print: value => JSON.stringify(print(value)) })
  switch (annotation.kind) {
    case 'enum':
      return text((value: Uint8Array) => bufferOf(value).toString())
    case 'uuid':
      return width === 16
        ? text((value: Uint8Array) =>
            bufferOf(value)
              .toString('hex')
              .replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-'),
          )
        : null
    case 'interval':
      return width === 12 ? text(intervalText) : null
    case 'months':
      return DataType.isInt(type) ? text((months: number) => `P${months}M`) : null
    case 'period': {
      const print = Object.hasOwn(periods, annotation.frequency) && DataType.isInt(type) ? periods[annotation.frequency] : undefined
      return print === undefined ? null : text((ordinal: bigint) => print(Number(ordinal)))
    }
    case 'duration': {
      const places = 3 * annotation.unit
      return DataType.isInt(type) && type.bitWidth === 64
        ? { type: 'decimal(38,9)', print: (ticks: bigint) => decimalText(ticks, places) }
        : null
    }
    case 'int128':
    case 'uint128': {
      // Polars writes the lowest byte first.
      const wholeOf = (value: Uint8Array): bigint => {
        const bytes = bufferOf(value)
        return ((annotation.kind === 'int128' ? bytes.readBigInt64LE(8) : bytes.readBigUInt64LE(8)) << 64n) + bytes.readBigUInt64LE(0)
      }
      const fits = (row: number): boolean => wholeOf((values as Uint8Array).subarray(16 * row, 16 * row + 16)) ** 2n < 10n ** 76n
      return width === 16 ? { type: 'decimal(38,0)', print: (value: Uint8Array) => String(wholeOf(value)), fits } : null
    }
    case 'local':
      return null
    default:
      return annotation satisfies never
  }
}

/** A time without a zone is printed without one, and so gets a column of local times. */
function timestamps(data: Data, isLocal: boolean): Scalar & { readonly print: (value: never, rest: number) => string } {
  if (data.type instanceof PreciseTime) {
    const micros = timestamps(data.children[0]!, isLocal)
    return { ...micros, print: (value: Map<string, never>) => micros.print(value.get('micros')!, value.get('nanos')!) }
  }
  const { unit, timezone } = data.type as DataType & { unit: TimeUnit; timezone?: string | null }
  const [perSecond, end] = [TICKS_OF_SECOND[unit]!, isLocal || !timezone ? '"' : 'Z"']
  const [min, max, nanosOfTick] = [BigInt(secondsMin) * perSecond, BigInt(secondsMax + 1) * perSecond, 1e9 / Number(perSecond)]
  const print = (ticks: bigint, rest = 0): string => {
    let [seconds, fraction] = [Number(ticks / perSecond), Number(ticks % perSecond)]
    if (fraction < 0) [seconds, fraction] = [seconds - 1, fraction + Number(perSecond)]
    const days = Math.floor(seconds / daySeconds)
    return `"${dayText(days)}T${clockText(seconds - days * daySeconds, fraction * nanosOfTick + rest)}${end}`
  }
  const values = data.values as BigInt64Array
  return {
    type: end === '"' ? 'local-timestamp' : 'timestamp',
    print,
    ...(unit !== TimeUnit.NANOSECOND && { fits: row => values[row]! >= min && values[row]! < max }),
  }
}

const dayTexts = new Map<number, string>()

function dayText(days: number): string {
  if (dayTexts.size >= DAYS_KEPT) dayTexts.clear()
  return dayTexts.getOrInsertComputed(days, () => dateText(BigInt(days) * BigInt(DAY_MS)))
}

/** Has three, six or nine decimal places. */
function clockText(seconds: number, nanos: number): string {
  const fraction = nanos % 1e6 === 0 ? padded(nanos / 1e6, 3) : nanos % 1000 === 0 ? padded(nanos / 1000, 6) : padded(nanos, 9)
  return `${padded(Math.floor(seconds / 3600), 2)}:${padded(Math.floor(seconds / 60) % 60, 2)}:${padded(seconds % 60, 2)}.${fraction}`
}

/** The bytes are months, days and milliseconds. */
function intervalText(value: Uint8Array): string {
  const bytes = bufferOf(value)
  return `P${bytes.readUInt32LE(0)}M${bytes.readUInt32LE(4)}DT${bytes.readUInt32LE(8) / 1000}S`
}

/** A whole number gets a fraction, as other programs print a double. */
function doubleText(value: number): string {
  const text = Object.is(value, -0) ? '-0' : String(value)
  return !Number.isFinite(value) ? `"${text}"` : Number.isInteger(value) && Math.abs(value) < 1e21 ? `${text}.0` : text
}

function padded(value: number, digits: number): string {
  return String(value).padStart(digits, '0')
}

function bufferOf({ buffer, byteOffset, length }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, length)
}
