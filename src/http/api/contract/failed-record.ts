/** How the problem of a stopped derived topic names a source record. The problem is stored as text, in which the console finds the record. */

export interface SourceRecord {
  readonly source: string
  readonly partition: number
  readonly offset: number
}

const causes = {
  unreadable: 'its value is neither a JSON object nor valid for its schema',
  schema: 'its schema is not in the registry',
  type: 'a field has a type that the query cannot use',
  expression: 'the query raised an error',
  json: 'an expression returned NaN or an infinity',
  size: 'its output is too large',
  key: 'a row for a compacted topic has no key',
  timestamp: 'the topic does not accept the timestamp of a row',
}

export function recordText({ source, partition, offset }: SourceRecord): string {
  return `record at offset ${offset} of partition ${partition} of ${source}`
}

export function causeText({ kind, field }: { readonly kind: keyof typeof causes; readonly field?: string | undefined }): string {
  return kind === 'type' && field !== undefined ? `the field ${field} has a type that the query cannot use` : causes[kind]
}

/** Also reads the problems that earlier releases stored. Returns null unless the problem names a record of one of the sources. */
export function recordIn(problem: string, sources: readonly string[]): SourceRecord | null {
  const [, offset, partition, name] = /record (?:at|from) offset (\d+) of partition (\d+) of (\S+)/.exec(problem) ?? []
  const source = sources.find(one => one === name) ?? sources.find(one => `${one}.` === name)
  return source === undefined ? null : { source, partition: Number(partition), offset: Number(offset) }
}
