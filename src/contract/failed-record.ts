/** How the problem of a stopped derived topic names a source record. */

export interface SourceRecord {
  readonly source: string
  readonly partition: number
  readonly offset: number
}

const causes = {
  unreadable: 'its value is neither a JSON object nor valid for its schema',
  schema: 'its schema is not in the registry',
  type: 'a field has a type that the query cannot use',
  name: 'a field has the name of a part of the record',
  expression: 'the query raised an error',
  json: 'an expression returned NaN or an infinity',
  size: 'its output is too large',
  key: 'a row for a compacted topic has no key of its own',
  timestamp: 'the topic does not accept the timestamp of a row',
}

export function recordText({ source, partition, offset }: SourceRecord): string {
  return `record at offset ${offset} of partition ${partition} of ${source}`
}

export function causeText({ kind, field }: { readonly kind: keyof typeof causes; readonly field?: string | undefined }): string {
  if (kind === 'name') return `its message has a field ${field}, so the query must say record.${field} or value_${field}`
  return kind === 'type' && field !== undefined ? `the field ${field} has a type that the query cannot use` : causes[kind]
}
