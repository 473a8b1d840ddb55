/** A topic under one name in a statement, as its table has it. */
import { envelopesOf } from '../../../storage/current/envelopes.ts'
import type { TableFile } from '../../../storage/delta/table-file.ts'
import { marksIn } from '../../../storage/delta/typing.ts'
import { typingProgress } from '../../../storage/delta/typing-progress.ts'
import type { TypingProgress } from '../../../storage/delta/typing-progress.ts'
import type { Layouts } from '../../../storage/flush/topic-schemas.ts'
import type { TrialTyping } from '../../../storage/flush/trial-typing.ts'
import type { TopicRecord } from '../../../storage/journal/entries.ts'
import { isAttached } from '../../../storage/journal/locations.ts'
import type { DeltaField } from '../../../storage/parquet/foreign/json-text.ts'
import { templateColumn } from '../../../storage/parquet/format/typed-chunks.ts'
import type { ValuesConfig } from '../../../storage/partition/types.ts'
import type { SchemaLookup } from '../../../storage/schemas/schema-lookup.ts'
import { parsedSchemaKey } from '../../../storage/values/auto/marks.ts'
import { idHeaders } from '../../../storage/values/schema/schema-ids.ts'
import { fileColumn, messageColumn, rowColumn } from '../calls.ts'
import { structIn } from '../declared-decimals.ts'
import { identifier, literal } from '../sql-text.ts'
import type { Table } from '../tables.ts'
import type { MaintainedRows, View } from '../view.ts'
import { queriedNamesOf } from '../../../storage/delta/value-columns.ts'
import { ShownNames } from './shown-names.ts'

export interface Formats {
  /** Undefined if values and keys are bytes. */
  readonly values: ValuesConfig | undefined
  /** The config that the topic would have with `bayou.value.format=auto`. */
  readonly auto: ValuesConfig
}

export interface FieldServices {
  formatsOf(topic: TopicRecord): Formats
  readonly typing: TrialTyping
  readonly schemas: SchemaLookup
  readonly layouts: Layouts
}

export interface TopicView extends Formats, Pick<MaintainedRows, 'columns' | 'dropped' | 'flaws' | 'hasMessagesInTopic' | 'hasTable'> {
  readonly topic: string
  /** The name of the view in SQL. */
  readonly name: string
  readonly shown: ShownNames
  /** Its `files` are those that the rows come from. */
  readonly table: Table
  /** The name of the topic's mounted table. */
  readonly mounted: string
  /** A SQL relation with the rows as the topic's table has them. Null if they come from a current-state table. */
  readonly records: string | null
  /** A SQL relation with `columns`, and with those of `hiddenColumns` unless the topic is attached. */
  readonly rows: string
  /** Whether its rows are those of `mounted`, or some of them. */
  readonly isOfTable: boolean
  /** Whether the view's columns are those of a topic's own table. */
  readonly hasRecords: boolean
  /** The paths of the structs in the topic's table whose fields are the columns: one empty path if `hasRecords`, and none if attached. */
  readonly roots: readonly (readonly string[])[]
  /** The progress of the backfill. Null unless the values have the format `auto`. */
  readonly progress: TypingProgress | null
}

/** The message of a row that is stored as bytes, the header with its schema id, and the template of a typed row. */
export const [bytesColumn, headerColumn, templateAlias] = ['__delta_bayou_bytes', '__delta_bayou_header', '__delta_bayou_template']

/** Returns a select list with these columns and the place of each row. `valueOf` returns SQL for a column of the topic's table. */
export function hiddenColumns(valueOf: (name: string) => string | undefined): string {
  const [value, headers, template] = ['value', 'headers', templateColumn].map(valueOf)
  const header = headers === undefined ? 'NULL::BLOB' : idHeaderIn(headers)
  return `${value ?? 'NULL::BLOB'} AS ${bytesColumn}, ${header} AS ${headerColumn}, ${template ?? 'NULL::VARCHAR'} AS ${templateAlias}, ${fileColumn}, ${rowColumn}`
}

export function hasTypedRows({ topic, table }: { readonly topic: TopicRecord; readonly table: Table }): boolean {
  return !isAttached(topic) && table.fields.some(({ name }) => name === templateColumn)
}

/** Returns `TopicView.rows` for the rows of a topic's table. In it, `value` is the message of typed rows too. */
export function rowsOfRecords({ columns, table, roots }: Pick<TopicView, 'columns' | 'table' | 'roots'>, records: string): string {
  if (roots.length === 0) return records
  const has = (name: string): boolean => table.fields.some(field => field.name === name)
  const items = columns.map(({ name }) => (name === 'value' && has(templateColumn) ? `${messageColumn} AS "value"` : identifier(name)))
  return `(SELECT ${items.join(', ')}, ${hiddenColumns(name => (has(name) ? `stored.${identifier(name)}` : undefined))} FROM ${records} AS stored)`
}

export function topicViewOf(
  { view, topic }: { readonly view: View; readonly topic: TopicRecord },
  { records, ...own }: Pick<TopicView, 'name' | 'table' | 'mounted' | 'isOfTable'> & { readonly records: string },
  formats: Formats,
  maintained: MaintainedRows | null,
): TopicView {
  const { table } = own
  const metadata = table.state?.metadata ?? null
  const source = { topic, fields: table.fields, metadata }
  const hasRecords = view.hasRecords(source)
  const roots = hasRecords ? [[]] : metadata === null || isAttached(topic) ? [] : envelopesOf(metadata).map(outer => [...outer, 'after'])
  const progress =
    metadata !== null && formats.values?.format === 'auto' ? typingProgress({ metadata, files: table.files }, formats.values) : null
  const shown = new ShownNames(maintained?.names ?? (metadata !== null && hasRecords ? queriedNamesOf(metadata) : ''), hasRecords)
  const common = { ...formats, ...own, topic: topic.name, shown, hasRecords, roots, progress }
  if (maintained === null) {
    const columns = view.columns(source)
    return { ...common, columns, records, rows: rowsOfRecords({ columns, table, roots }, records) }
  }
  // A current-state table does not say which field a column belongs to.
  const owners = new Map(fieldsUnder(roots, table.fields).map(({ name, owner }) => [name, owner]))
  const withOwner = (column: DeltaField, owner = owners.get(column.name)): DeltaField => ({
    ...column,
    ...(owner !== undefined && { owner }),
  })
  const { files, ...rows } = maintained
  const columns = rows.columns.map(column => withOwner(column))
  return { ...common, ...rows, columns, records: null, table: { ...table, files }, progress: progress && { ...progress, stale: [] } }
}

/** Whether each row names its record. The rows of a database's flattened changes do not. */
export function hasOffsets({ hasRecords, columns }: TopicView): boolean {
  return hasRecords && columns.some(({ name }) => name === 'offset')
}

export function fieldsUnder(roots: TopicView['roots'], fields: readonly DeltaField[]): DeltaField[] {
  return roots.flatMap(root => root.reduce(structIn, fields))
}

/** Returns one key for each schema that the values of these files have. */
export function schemaKeysIn(files: readonly TableFile[]): string[] {
  const keys = new Set(
    marksIn(files)
      .values()
      .map(mark => mark.split('=')[0]!),
  )
  return [...keys].filter(key => parsedSchemaKey(key)?.part === 'value')
}

/** Returns a SQL condition for the rows of some files. Null if there are none. */
export function inFiles({ table: { files } }: TopicView, counts: (file: TableFile) => boolean): string | null {
  const indexes = files.flatMap((file, index) => (counts(file) ? index : []))
  return indexes.length === 0 ? null : indexes.length === files.length ? 'true' : `${fileColumn} IN (${indexes.join(', ')})`
}

export function rowsText(count: number): string {
  return count === 1 ? '1 row' : `${count} rows`
}

/** Returns a sentence that tells the user how the values of all rows get into their columns. */
export function cureOf({ topic, progress }: TopicView): string {
  if (progress === null) return 'With bayou.value.format=auto, all rows get the columns of the newest messages, also the older ones.'
  if (progress.problem !== undefined) return `bayou.value.format=auto cannot type these rows again: ${progress.problem}.`
  return progress.files === 0 ? '' : `bayou.value.format=auto is typing older rows again: bayou table ${topic} shows how far it is.`
}

/** The first few of a list. */
export function listText(items: readonly string[]): string {
  return items.slice(0, 10).join(', ') + (items.length > 10 ? `, and ${items.length - 10} more` : '')
}

/** The alias of the rows in the SELECT of a view. */
export const rowAlias = identifier('bayou row')

export function idHeaderIn(headers: string): string {
  return `list_filter(${headers}, lambda header: header['key'] = ${literal(idHeaders.value.toString())})[-1]['value']`
}
