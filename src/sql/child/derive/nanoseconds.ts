/**
 * Timestamps have microsecond precision in DuckDB, as in a table; the remaining nanoseconds are in a separate column. Few functions accept
 * DuckDB's type with nanoseconds and a zone. So only a timestamp that the query passes on unchanged gets its nanoseconds back, as a text.
 */
import type { Column } from '../../fields/columns.ts'
import { leafTypeOf } from './relations.ts'

export function isTime(column: Column): boolean {
  return leafTypeOf(column) === 'timestamp'
}

/** The column with the nanoseconds of a time, if there is one. */
export function nanosOf(time: Column): Column | undefined {
  if (!isTime(time)) return undefined
  const owners = [':nanos', ':timestamp:nanos', ' nanos'].map(suffix => time.fields.at(-1)! + suffix)
  return time.around.find(({ names, fields }) => owners.includes(fields.at(-1)!) && names.at(-1) !== fields.at(-1))
}

export function isNanos(column: Column): boolean {
  return /[: ]nanos$/.test(column.fields.at(-1)!) && column.around.some(time => nanosOf(time) === column)
}

/** In SQL, a time as its cast to VARCHAR prints it, but with up to nine places. */
export function timeText(time: string, nanos: string, zone: string): string {
  const exact = `strftime(${time}, '%Y-%m-%d %H:%M:%S.%f') || rtrim(lpad(${nanos}::VARCHAR, 3, '0'), '0') || '${zone}'`
  return `CASE WHEN ${nanos} > 0 THEN ${exact} ELSE ${time}::VARCHAR END`
}
