/**
 * Presents the rows of a current-state table as the records that they were made from. An erasure searches these rows, because they outlive
 * their records.
 */
import { withValues } from '../../storage/current/table-format.ts'
import { fileFactsOf } from '../../storage/current/table-format.ts'
import type { TableState } from '../../storage/delta/table-state.ts'
import { identityOf } from '../../storage/current/debezium/database-keys.ts'
import type { DeltaField } from '../../storage/parquet/foreign/json-text.ts'
import { templateColumn } from '../../storage/parquet/format/typed-chunks.ts'
import { fileColumn, rowColumn } from './calls.ts'
import type { Source, Stored } from './changes/apply.ts'
import { keyColumn, momentColumns, namesOf, storedColumns } from './changes/columns.ts'
import { nextColumns, shapeOf, storedValue } from './changes/shape.ts'
import { recordValuesOf, storedIn } from './current-table.ts'
import { structIn } from './declared-decimals.ts'
import { messageColumns } from './fields/columns.ts'
import { hiddenColumns } from './fields/topic-view.ts'
import type { Job } from './job.ts'
import { folded, identifier, typeText } from './sql-text.ts'
import { typedList } from './sql-types.ts'
import { tableOf } from './tables.ts'
import type { Table, TableSource } from './tables.ts'
import type { View } from './view.ts'
import { records } from './views.ts'

const [partition, offset, timestamp] = momentColumns.map(({ name }) => name)

/**
 * The records of a topic as an erasure sees them. A row that another program has appended has no offset yet, whatever its `offset` column
 * says.
 */
export const placedRecords: View = { ...records, narrow: withoutClaims }

/**
 * The rows of the current-state table as records. If there is no such table, the view has the records of the topic instead. If the topic
 * has no typed columns (`hasOnlyBytes`), the view has both.
 */
export const storedRecords: View = {
  ...placedRecords,
  readsStaleTable: true,

  async maintained({ job, topic, table, current }) {
    if (current === null || table.state === null) return null
    const source = { ...table, state: table.state }
    const stored = storedIn(current, topic.name)
    const next = nextColumns(stored.columns, shapeOf(source.state.metadata, source.fields, stored.facts.isDatabase))
    const fields = [...stored.columns, ...storedColumns]
    const mounted = await job.mount({ ...tableOf({ ...table, location: current.location }, current), fields, files: stored.files })
    const rows = `(SELECT ${next.map(storedValue).join(', ')}, ${namesOf(storedColumns)}, ${fileColumn}, ${rowColumn} FROM ${mounted})`
    const columns = next.map(({ field }) => field)
    const values = knownValuesOf(source, stored, recordValuesOf(columns, source, stored.facts))
    const list = source.fields.map(
      ({ name, type }) => `TRY_CAST(${values.get(name) ?? 'NULL'} AS ${typeText(type)}) AS ${identifier(name)}`,
    )
    const parts = [`SELECT ${list.join(', ')}, ${fileColumn}, ${rowColumn} FROM ${rows}`]
    const files = stored.files.map(file => withValues(file, stored.facts))
    if (hasOnlyBytes(source.fields)) {
      const placed = withoutClaims(await job.mount(table), table)
      parts.push(`SELECT ${namesOf(source.fields)}, ${fileColumn} + ${files.length}, ${rowColumn} FROM ${placed}`)
      for (const file of table.files) files.push(file)
    }
    const all = `(${parts.join(' UNION ALL ')})`
    const shown = source.fields.filter(({ name }) => name !== templateColumn)
    const hidden = hiddenColumns(name => (source.fields.some(field => field.name === name) ? identifier(name) : undefined))
    return { rows: `(SELECT ${typedList(shown)}, ${hidden} FROM ${all})`, columns: shown, files }
  },
}

function withoutClaims(rows: string, { files }: Table): string {
  const appended = files.flatMap(({ range }, index) => (range.kind === 'none' ? [index] : []))
  if (appended.length === 0) return rows
  return `(SELECT * REPLACE (CASE WHEN ${fileColumn} NOT IN (${appended.join(', ')}) THEN "offset" END AS "offset") FROM ${rows})`
}

/**
 * Whether a topic has no typed columns. A query then finds the fields by parsing the messages. So the topic's records and the current-state
 * rows must be one view, since a field may occur in only one of the two.
 */
export function hasOnlyBytes(fields: readonly DeltaField[]): boolean {
  return messageColumns(fields).length === 0
}

/** Returns the names of those `fields` of a topic's table that its current-state table does not keep as the records had them. */
export function lackedColumns(fields: readonly DeltaField[], { facts: { shape }, columns }: Stored): string[] {
  const had = new Set(['partition', 'offset', 'timestamp'])
  if (shape === 'envelopes' || shape === 'documents') had.add('after').add('payload')
  else for (const { name } of columns) had.add(folded(name))
  // A row has no template, so its message cannot be printed.
  had.delete('value')
  const inPayload = fields.flatMap(({ name, type }) => (name === 'payload' && type.kind === 'struct' ? type.fields : []))
  const named = had.has('after') ? [...fields, ...inPayload] : fields
  return named.flatMap(({ name }) => (had.has(folded(name)) ? [] : [name]))
}

/**
 * Returns the partition and offset of the rows that have one of the keys, in any partition. The key of a database row is compared without
 * its schema.
 */
export async function placesOfKeys(
  job: Job,
  place: TableSource,
  current: TableState,
  stored: Stored,
  keys: readonly Uint8Array[],
): Promise<[partition: number, offset: number][]> {
  const wanted = keys.map(key => Buffer.from(identityOf(Buffer.from(key), stored.facts), 'latin1').toString('hex'))
  const starts = stored.files.map(file => fileFactsOf(file)!.key)
  const mayHave = (at: number): boolean => wanted.some(hex => starts[at]! <= hex && (at + 1 === starts.length || hex < starts[at + 1]!))
  const files = stored.files.filter((_, at) => mayHave(at))
  if (files.length === 0) return []
  const rows = await job.mount({ ...tableOf(place, current), fields: [...stored.columns, ...storedColumns], files })
  const isWanted = `lower(hex(${keyColumn.name})) IN ('${wanted.join("', '")}')`
  const [[places]] = (await job.select(`SELECT list([${partition}, ${offset}]) FROM ${rows} WHERE ${isWanted}`, 1)).rows as [
    [[number, number][] | null],
  ]
  return places ?? []
}

/**
 * Adds the values that are known without being stored as columns. A database row gets its key without a schema, and is never a delete: `op
 * <> 'd'` holds for it, and `op IS NULL` does not.
 */
function knownValuesOf({ fields }: Source, { facts: { shape } }: Stored, ofRows: ReadonlyMap<string, string>): Map<string, string> {
  const values = new Map([
    ...ofRows,
    ['partition', partition!],
    ['offset', offset!],
    ['timestamp', `make_timestamptz(${timestamp} * 1000)`],
  ])
  if (shape === 'records') return values
  values.set('key', `${keyColumn.name}[2:]`)
  if (shape === 'flattened') return values.set('__deleted', "'false'")
  if (shape === 'documents') values.set('after', 'document').set('payload', "{'after': document}")
  if (values.has('payload') && structIn(fields, 'payload').some(({ name }) => name === 'op'))
    values.set('payload', `struct_insert(${values.get('payload')}, op := '')`)
  return values.set('op', "''")
}
