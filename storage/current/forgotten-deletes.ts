/**
 * Keeps deleted rows from coming back. A current-state table remembers only recent deletes, so a change that a connector repeats could
 * restore a deleted row. For older deletes it keeps just the *moment* (when and where the change was made) of the newest one per source
 * table and partition. A change that was sent after that delete but made before it is a repeat.
 */
import type { Change } from './change.ts'
import { connectors } from './debezium/connectors.ts'
import { IS_STREAMED, PARTITION, SOURCE_MS, compareInLog, compareInTopic, tableOf } from './debezium/moments.ts'
import type { Moment } from './debezium/moments.ts'
import type { SourceTables } from './debezium/source-tables.ts'

/** Concurrent PostgreSQL transactions can be sent out of order, by both position and time. This is the tolerance for them. */
const CONCURRENT_MS = 1000

export class ForgottenDeletes {
  readonly #newest = new Map<string, Moment>()

  add(moment: Moment): void {
    this.#newest.set(placeOf(moment), moment)
  }

  /**
   * Whether the given change, the last of its row, is a repeat for a row that the table no longer had. `changes`: all changes of that row.
   * `maybe`: it could also be the first copy, from a transaction that committed after the delete.
   */
  isRepeat({ origin, moment }: Change, changes: readonly Change[], tables: SourceTables): 'yes' | 'maybe' | 'no' {
    const newest = this.#newest.size === 0 || origin !== 'new' || moment[IS_STREAMED] !== 1 ? undefined : this.#newest.get(placeOf(moment))
    if (newest === undefined || !(compareInLog(moment, newest) < 0 && moment[SOURCE_MS]! <= newest[SOURCE_MS]!)) return 'no'
    const hadNoRow = changes.every(change =>
      change.origin === 'stored' ? change.flaws.includes('repeat') : change.origin === 'noted' || compareInTopic(change.moment, newest) > 0,
    )
    if (!hadNoRow) return 'no'
    const isEarlier = moment[SOURCE_MS]! < newest[SOURCE_MS]! - CONCURRENT_MS
    if (connectors.get(tables.get(tableOf(moment))?.connector ?? '')?.lacksCommitTimes === true) return isEarlier ? 'maybe' : 'no'
    return isEarlier ? 'yes' : 'maybe'
  }
}

function placeOf(moment: Moment): string {
  return `${moment[PARTITION]} ${tableOf(moment)}`
}
