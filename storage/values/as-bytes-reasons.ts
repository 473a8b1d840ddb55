/** Why the bytes of a value are in the column `value` although its topic has typed columns (docs/COLUMN-TYPES.md). */

export const asBytesReasons = [
  /** The value has no schema id, and the topic names no subject. */
  'no-id',
  /** The registry has no schema with the id, or no version of the subject. */
  'unknown-schema',
  /** The registry has not answered in time. */
  'registry',
  /** The schema cannot be parsed, or lacks the Protobuf message. */
  'bad-schema',
  /** The bytes are not a valid value of the schema, or not a JSON object. */
  'malformed',
  /** The value is too large, is nested too deeply, or has too many items. */
  'limit',
  /** The file could not be encoded with its schemas. */
  'failed',
  /** A field has no column, or there is no space for the template. */
  'columns',
  /** A Protobuf message has a field that its schema lacks. */
  'unknown-field',
  /** Printing the value from its columns would not reproduce the original bytes. */
  'encoding',
  /** The reader has taken the value for printable, but the check has printed other bytes. That is a bug. */
  'check',
] as const

export type AsBytesReason = (typeof asBytesReasons)[number]
export type AsBytesCounts = { [Reason in AsBytesReason]?: number }

/** Whether no typed column was filled from the value. For the other reasons, the columns hold the fields that fit. */
export function isUnread(reason: AsBytesReason | null): boolean {
  return reason !== null && reason !== 'columns' && reason !== 'unknown-field' && reason !== 'encoding' && reason !== 'check'
}

export function joinedCounts(all: readonly AsBytesCounts[]): AsBytesCounts {
  const sum: AsBytesCounts = {}
  for (const counts of all)
    for (const reason of asBytesReasons) if (counts[reason] !== undefined) sum[reason] = (sum[reason] ?? 0) + counts[reason]
  return sum
}
