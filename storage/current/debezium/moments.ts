/** The order of the changes of a database (docs/internals/SQL.md, "Order of changes, and upserts"). */
import { timestampMsAt } from '../../parquet/row-view.ts'
import type { RowView } from '../../parquet/row-view.ts'
import type { ChangeEvent } from './change-events.ts'

/**
 * A moment says when and where a change was made, as numbers at these indexes. The first three are those of the Kafka record. `POSITION` is
 * the position in the database's log, and `SOURCE_MS` the commit time there. `IS_STREAMED` is 1 for a change from that log, and 0 for a
 * snapshot row or a record that is no change event. `LOG` and `TABLE` are hashes of names. What a message does not state is NaN. `WIDTH` is
 * the length of a moment.
 */
export const [PARTITION, OFFSET, TIMESTAMP, POSITION, SOURCE_MS, IS_STREAMED, LOG, TABLE, WIDTH] = [0, 1, 2, 3, 4, 5, 6, 7, 8]

export type Moment = ArrayLike<number>

/** Restores a moment parsed from JSON, which has null for NaN. Moments written by release 0.3.0 end before `LOG`. */
export function revived(moment: Moment): Moment {
  return Array.from({ length: WIDTH }, (_, at) => moment[at] ?? Number.NaN)
}

/** The 0.5 makes V8 store the array's numbers as doubles from the start. */
export function newMoment(): number[] {
  return [0.5, 0, 0, 0, 0, 0, 0, 0]
}

/** Fills `moment` from a row and its change event, and returns it. */
export function setMoment<T extends Float64Array | number[]>(
  moment: T,
  view: RowView,
  { row, partition, offset }: { readonly row: number; readonly partition: number; readonly offset: number },
  event: ChangeEvent | undefined,
): T {
  moment[PARTITION] = partition
  moment[OFFSET] = offset
  moment[TIMESTAMP] = timestampMsAt(view, row)
  moment[POSITION] = event?.position ?? Number.NaN
  moment[SOURCE_MS] = event?.sourceMs ?? Number.NaN
  moment[IS_STREAMED] = Number(event !== undefined && event.kind !== 'read')
  moment[LOG] = event?.log ?? Number.NaN
  moment[TABLE] = event?.table.id || Number.NaN
  return moment
}

/** Returns the id of the change's table, or 0 if it names none. */
export function tableOf(moment: Moment): number {
  return moment[TABLE] || 0
}

/**
 * Positive if `a` is later than the moment at index `at` of `b`. Two changes streamed from the database's log are ordered by log position,
 * so a resent change never replaces a newer one. Topic order is used instead if their commit times contradict their positions (as after a
 * server restore, which restarts positions), and for snapshot rows, because a snapshot lacks uncommitted changes at lower positions.
 */
export function compare(a: Moment, b: Moment, at = 0): number {
  const byPosition = compareInLog(a, b, at) || 0
  const areStreamed = a[IS_STREAMED] === 1 && b[at + IS_STREAMED] === 1
  if (areStreamed && byPosition !== 0 && !(byPosition * (a[SOURCE_MS]! - b[at + SOURCE_MS]!) < 0)) return byPosition
  return compareInTopic(a, b, at) || (a[PARTITION] === b[at + PARTITION] ? 0 : byPosition)
}

/** Like `compare`, but by log position only. Returns NaN unless both moments have a position in the same log. */
export function compareInLog(a: Moment, b: Moment, at = 0): number {
  return Object.is(a[LOG], b[at + LOG]) ? a[POSITION]! - b[at + POSITION]! : Number.NaN
}

/** Like `compare`, but by the order in which the records were sent. */
export function compareInTopic(a: Moment, b: Moment, at = 0): number {
  return a[PARTITION] === b[at + PARTITION] ? a[OFFSET]! - b[at + OFFSET]! : a[TIMESTAMP]! - b[at + TIMESTAMP]!
}
