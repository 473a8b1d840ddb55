/** Checks of config values, with Kafka's error messages. Each returns a message, or null for a valid value. */
import { parseHints } from '../../storage/values/json-forms/hints.ts'

export interface ValueCheck {
  (value: string): string | null
  /** For the schema of the Helm chart: all valid words, and the least valid number. */
  readonly words?: readonly string[]
  readonly min?: number
}

const INT_MAX = 0x7fff_ffff
const LONG_MAX = 9_223_372_036_854_775_807n
const LONG_MIN = -9_223_372_036_854_775_808n

export function oneOf(allowed: readonly string[]): ValueCheck {
  const check: ValueCheck = value => (allowed.includes(value) ? null : `String must be one of: ${allowed.join(', ')}`)
  return Object.assign(check, { words: allowed })
}

/** A comma-separated list, which may be empty. */
export function listOf(allowed: readonly string[]): ValueCheck {
  const check: ValueCheck = value => {
    const bad = listItems(value).find(item => !allowed.includes(item))
    return bad === undefined ? null : `String must be one of: ${allowed.join(', ')}`
  }
  return Object.assign(check, { words: allowed })
}

export function flag(value: string): string | null {
  return /^(true|false)$/i.test(value) ? null : 'Expected value to be either true or false'
}

/** A 32-bit integer; `min` and `max` are inclusive. */
export function int(min: number, max = INT_MAX): ValueCheck {
  const check: ValueCheck = value => {
    if (!/^[+-]?\d{1,18}$/.test(value) || Math.abs(Number(value)) > INT_MAX) return 'Not a number of type INT'
    if (Number(value) < min) return `Value must be at least ${min}`
    return Number(value) > max ? `Value must be no more than ${max}` : null
  }
  return Object.assign(check, { min })
}

/** A 64-bit integer; `min` is inclusive. */
export function long(min: bigint = LONG_MIN): ValueCheck {
  const check: ValueCheck = value => {
    if (!/^[+-]?\d{1,30}$/.test(value)) return 'Not a number of type LONG'
    const number = BigInt(value)
    if (number > LONG_MAX || number < LONG_MIN) return 'Not a number of type LONG'
    return number < min ? `Value must be at least ${min}` : null
  }
  return min === LONG_MIN ? check : Object.assign(check, { min: Number(min) })
}

/** A number from 0 to 1. */
export function ratio(value: string): string | null {
  const number = Number(value)
  if (value === '' || Number.isNaN(number)) return 'Not a number of type DOUBLE'
  if (number < 0) return 'Value must be at least 0'
  return number > 1 ? 'Value must be no more than 1' : null
}

export function gzipLevel(value: string): string | null {
  return value === '-1' ? null : int(1, 9)(value)
}

export function attachValue(value: string): string | null {
  return value === '' || value === 'json' || /^column:./.test(value) ? null : 'must be json or column:NAME'
}

export function attachFrom(value: string): string | null {
  return value === '' || /^(earliest|latest|version:\d{1,15})$/.test(value) ? null : 'must be earliest, latest or version:NUMBER'
}

export function subjectName(value: string): string | null {
  return value.length <= 1000 && !/\p{Cc}|\p{Surrogate}|^\.\.?$/u.test(value) ? null : 'must be a subject name of at most 1000 characters'
}

export function messageName(value: string): string | null {
  return /^(\.?[a-z_]\w*(\.[a-z_]\w*)*)?$/i.test(value) ? null : 'must be a Protobuf message name, such as shop.Order'
}

export function jsonHints(value: string): string | null {
  const hints = parseHints(value)
  return typeof hints === 'string' ? hints : null
}

/** `*`, or pairs of a partition and a broker: `0:1,1:1`. */
export function throttledReplicas(value: string): string | null {
  return listItems(value).every(item => /^\d+:\d+$/.test(item)) || value === '*'
    ? null
    : "must be the literal '*' or a list of replicas in the following format: [partitionId]:[brokerId],[partitionId]:[brokerId],..."
}

/** Whether one of several items of a list is empty, which Kafka refuses. An empty list has no items. */
export function hasEmptyItem(value: string): boolean {
  return value.trim() !== '' && value.split(',').some(item => item.trim() === '')
}

export function emptyItemMessage(name: string): string {
  return `Configuration '${name}' values must not be empty.`
}

/** The items of a list, without the blanks around them. */
export function listItems(value: string): string[] {
  return value
    .split(',')
    .map(item => item.trim())
    .filter(item => item !== '')
}

/** Checks `share.auto.offset.reset`. */
export function offsetReset(value: string): string | null {
  const isValid = ['earliest', 'latest'].includes(value.trim()) || resetDurationMs(value.trim()) !== null
  return isValid ? null : 'must be earliest, latest or by_duration:PnDTnHnMn.nS'
}

/** Returns the milliseconds of a value such as `by_duration:P1DT6H` (KIP-1106), or null for other values. */
export function resetDurationMs(value: string): number | null {
  const match = /^by_duration:P(?!$)(?:(\d{1,9})D)?(?:T(?!$)(?:(\d{1,9})H)?(?:(\d{1,9})M)?(?:(\d{1,12}(?:\.\d{0,9})?)S)?)?$/i.exec(value)
  return match && Math.round([86_400_000, 3_600_000, 60_000, 1000].reduce((sum, unit, i) => sum + unit * Number(match[i + 1] ?? 0), 0))
}
