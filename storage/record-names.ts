/**
 * The mapping from the parts of a record to the columns of its table.
 *
 * Inside Bayou, every table has the same *internal* names: `timestamp` is the record's, and a field of that name is `value_timestamp`. A
 * table whose fields keep their names *stores* these two as `recordTimestamp` and `timestamp`, and `value` as `valueBytes`. Names are
 * converted only where they are read or written: in the Delta schema, in statistics and in Parquet footers.
 */

/**
 * The names of one table, with commas between them. Empty if it stores the internal names. Otherwise `valueBytes`, followed by the names of
 * the record's parts that belong to fields.
 */
export type RecordNames = string

/** The key of `RecordNames` among the properties of a table, and among the tags of the files that Bayou adds to it. Absent if empty. */
export const namesKey = 'bayou.names'

/** In the order of their columns. */
export const recordParts: readonly string[] = ['partition', 'offset', 'timestamp', 'timestampType', 'key', 'value', 'headers']

const BYTES = 'valueBytes'

/** The name of a part that works in SQL on every topic, such as `recordKey`. */
export function recordNameOf(part: string): string {
  return `record${part[0]!.toUpperCase()}${part.slice(1)}`
}

function otherColumnOf(part: string): string {
  return part === 'value' ? BYTES : recordNameOf(part)
}

/** The part with this name, in any letter case. */
export function partNamed(name: string): string | undefined {
  return recordParts.find(part => part.toLowerCase() === name.toLowerCase())
}

/** Returns the names of a table in which fields with these names keep them. */
export function namesFor(fields: readonly string[]): RecordNames {
  const parts = new Set(fields.map(partNamed))
  return [BYTES, ...recordParts.filter(part => parts.has(part))].join()
}

/** The parts whose names belong to fields. */
export function yieldedParts(names: RecordNames): string[] {
  return names.split(',').filter(name => recordParts.includes(name))
}

/**
 * Returns the names of a data file that has all of the record's columns. These come before the fields, which may have any name. A file with
 * appended rows may lack some, so it must be read with the names of its table.
 */
export function namesOfColumns(columns: readonly string[]): RecordNames {
  const precedes = (one: string, other: string): boolean =>
    columns.includes(one) && !(columns.includes(other) && columns.indexOf(other) < columns.indexOf(one))
  if (!precedes(BYTES, 'value')) return ''
  const hasValueField = precedes(columns.find(column => column.toLowerCase() === 'value') ?? 'value', 'value_value')
  // The files of a partitioned table have no column for the partition.
  const hasYielded = (part: string): boolean =>
    precedes(recordNameOf(part), part) && (part !== 'partition' || precedes(recordNameOf(part), BYTES))
  return namesFor(recordParts.filter(part => (part === 'value' ? hasValueField : hasYielded(part))))
}

interface Mapping {
  /** The stored name of each part that has another one. */
  readonly columns: ReadonlyMap<string, string>
  /** The reverse, by the name in lower case. */
  readonly parts: ReadonlyMap<string, string>
  /** The names that belong to fields, in lower case. */
  readonly yielded: ReadonlySet<string>
}

const mappings = new Map<RecordNames, Mapping>()

function mappingOf(names: RecordNames): Mapping {
  return mappings.getOrInsertComputed(names, () => {
    const columns = new Map(['value', ...yieldedParts(names)].map(part => [part, otherColumnOf(part)]))
    const parts = new Map(Array.from(columns, ([part, column]) => [column.toLowerCase(), part]))
    return { columns, parts, yielded: new Set(yieldedParts(names).map(part => part.toLowerCase())) }
  })
}

const PREFIX = 'value_'
/** The internal name of a column `value` that another program has added beside `value_value`. No field can have it. */
const ADDED_VALUE = '__delta_value'

/** A name without any of its prefixes. Such names shift by one prefix together, so that no two columns get the same one. */
function stemOf(name: string): string {
  return name.replace(/^(value_)+/, '').toLowerCase()
}

/** Converts the internal name of a top-level column. A field that is named like a column of the record, such as `valueBytes`, gets a prefix. */
export function storedName(names: RecordNames, name: string): string {
  if (names === '') return name
  const { columns, parts, yielded } = mappingOf(names)
  if (name.startsWith(PREFIX) && yielded.has(stemOf(name))) return name.slice(PREFIX.length)
  if (name === ADDED_VALUE) return 'value'
  return columns.get(name) ?? (parts.has(stemOf(name)) ? PREFIX + name : name)
}

/** The reverse of `storedName`. */
export function internalName(names: RecordNames, name: string): string {
  if (names === '') return name
  const { parts, yielded } = mappingOf(names)
  if (name.startsWith(PREFIX) && parts.has(stemOf(name))) return name.slice(PREFIX.length)
  if (yielded.has(stemOf(name))) return PREFIX + name
  return name === 'value' ? ADDED_VALUE : (parts.get(name.toLowerCase()) ?? name)
}

/** Converts the first name of a path. */
export function storedPath(names: RecordNames, path: readonly string[]): readonly string[] {
  return names === '' ? path : path.with(0, storedName(names, path[0]!))
}

/** The properties or tags that state `names`. */
export function statingNames(names: RecordNames | undefined): Readonly<Record<string, string>> {
  return names ? { [namesKey]: names } : {}
}

/** The names that a file of Bayou states in its add action. */
export function namesOfAdd({ tags }: { readonly tags?: Readonly<Record<string, string | null>> | undefined }): RecordNames {
  return tags?.[namesKey] ?? ''
}
