/** The header that leads from a derived record to its source record, and the entries of the topic `<topic>.errors`. */

export const originHeader = 'bayou.origin'

/** The beginning of the header's value. The offset of the source record follows it. */
export function originPrefix(sourceId: string, partition: number): string {
  return `${sourceId}:${partition}:`
}

export function errorsTopicOf(topic: string): string {
  return `${topic}.errors`
}

/**
 * - `unreadable`: the value is no JSON object and no value of its schema
 * - `schema`: the registry lacks its schema
 * - `type`: a field that the query names does not fit its type
 * - `name`: the message has a field with the name by which the query reads a part of the record
 * - `expression`: the query has raised an error
 * - `json`: the row has NaN or an infinity
 * - `size`: a row, or all rows of the record, are too large
 * - `key`: a row for a compacted topic has no key, or shares it with another row of its record
 * - `timestamp`: the derived topic does not accept the timestamp of a row
 */
export type FailureKind = 'unreadable' | 'schema' | 'type' | 'name' | 'expression' | 'json' | 'size' | 'key' | 'timestamp'

/** The value of a record in `<topic>.errors`. It contains none of the content of the failed record. */
export interface ErrorEntry {
  readonly derivedId: string
  readonly source: string
  readonly sourceId: string
  readonly sourcePartition: number
  readonly sourceOffset: number
  readonly kind: FailureKind
  /** For the kinds `type` and `name`: the name of the field as the query knows it. */
  readonly field?: string
}
