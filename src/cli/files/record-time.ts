/** The timestamp of a record, from the column that `--timestamp-column` names. */
import { parseIsoTime } from '../../../storage/parquet/foreign/iso-time.ts'
import { invalid } from './refusal.ts'

/** Returns the Unix milliseconds of a JSON value. `place` names its record. Throws ApiError. */
export type TimeOf = (value: unknown, place: string) => number

/** Milliseconds of a unit, by the digits that a Unix time of our era has in it. */
const UNIT_MS: Readonly<Record<number, number>> = { 9: 1000, 10: 1000, 13: 1, 16: 1e-3, 19: 1e-6 }

/** `aheadMs` is how far the topic lets a timestamp be in the future. */
export function timeReader(column: string, aheadMs: number): TimeOf {
  return (value, place) => {
    const text = typeof value === 'string' || typeof value === 'number' ? String(value) : ''
    const unitMs = UNIT_MS[/^([1-9]\d*)(\.\d+)?$/.exec(text)?.[1]!.length ?? 0]
    const time = unitMs === undefined ? parseIsoTime(text) : Math.floor(unitMs < 1 ? Number(text.slice(0, 13)) : Number(text) * unitMs)
    if (time >= 0 && time <= Date.now() + aheadMs) return time
    const refusal = (problem: string, hint: string): Error => invalid(`${place} has ${problem} in the column ${column}`, hint)
    if (text === '') throw refusal('no time', 'Every record needs a value in the column of --timestamp-column.')
    const shown = JSON.stringify(text.slice(0, 60))
    if (Number.isNaN(time)) throw refusal(`${shown}, which is no time,`, 'Expected a date, a date with a time, or a Unix time.')
    if (time < 0) throw refusal(`the time ${shown}`, 'A Kafka timestamp cannot be before 1970. Leave out --timestamp-column.')
    throw refusal(`the future time ${shown}`, 'To allow it, create the topic with a larger message.timestamp.after.max.ms.')
  }
}
