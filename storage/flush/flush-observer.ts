/** The events that flushes report, for metrics and the log. */
import type { Offset, ShardId } from '../types.ts'
import type { MissedField } from '../values/missed-fields.ts'
import type { AsBytesCounts } from '../values/as-bytes-reasons.ts'

export interface FlushResult {
  readonly rows: number
  readonly bytes: number
  readonly millis: number
  readonly version: number
  /** Rows whose message is stored as bytes in `value` although the topic has typed columns, counted by reason. */
  readonly asBytes?: AsBytesCounts
  /** Fields of these messages that got no column. */
  readonly missed?: readonly MissedField[]
  /** Messages without a schema id may be meant as text or bytes, since the table has no typed columns. */
  readonly isPlain?: boolean
}

/** A topic, or a shard of a split topic. */
export interface ObservedShard {
  /** The id of the shard. */
  readonly id: ShardId
  readonly name: string
}

/** Receives the events of flushes, for metrics and the log. */
export interface FlushObserver {
  flushed(shard: ObservedShard, result: FlushResult): void
  trouble(shard: ObservedShard, message: string, cause?: unknown, advice?: string): void
  /**
   * A batch was left out of the table because it is damaged. `key`: the object that holds what is left of its bytes, null if nothing is
   * left.
   */
  quarantined(topicName: string, partition: number, baseOffset: Offset, reason: string, key: string | null): void
}
