/**
 * Finds rows of a current-state table that may differ from the source database although all of Debezium's messages are applied, because of
 * something in the database that no message reports. Each such finding is a *flaw*.
 */
import { namesOf } from '../delta/flaws.ts'
import { connectors } from './debezium/connectors.ts'
import { IS_STREAMED, TIMESTAMP } from './debezium/moments.ts'
import { startOf } from './debezium/snapshots.ts'
import { SourceTables, TABLES_MAX, isBefore } from './debezium/source-tables.ts'
import type { SourceFacts, SourceTable } from './debezium/source-tables.ts'
import { droppedColumnsOf } from './source-schema.ts'
import type { SourceSchema } from './source-schema.ts'

/** By the id of a table, or 0 for rows that name none: the least timestamp of its current rows. */
export type Oldest = ReadonlyMap<number, number>

export interface Flaw {
  /** Has the remedy after the last semicolon. */
  readonly text: string
  /** The columns whose values may be wrong. Absent if whole rows may be wrong, missing or left over. */
  readonly columns?: readonly string[]
  /** Identify what has happened, so that accepting a flaw does not hide a later one of its kind. */
  readonly causes: readonly string[]
}

/** `at` tells this occurrence from others with the same text. */
export function ofRows(text: string, at?: number): Flaw {
  return { text, causes: [`${text} ${at}`] }
}

/** Returns false if no column is affected. `textOf` gets the quoted names. */
export function ofColumns(
  kind: string,
  affected: readonly { readonly column: string; readonly timestampMs?: number }[],
  textOf: (names: string) => string,
): Flaw | false {
  const columns = [...new Set(affected.map(({ column }) => column))]
  const causes = affected.map(({ column, timestampMs }) => `${kind} ${column} ${timestampMs}`)
  return columns.length > 0 && { text: textOf(namesOf(columns)), columns, causes }
}

const NEW_SNAPSHOT = 'send a truncate event, and take a new snapshot (docs/CDC.md)'
export const SEND_AGAIN =
  'resend these rows with an incremental snapshot, for which the connector needs signal.data.collection (docs/CDC.md)'

export function sourceFlawsOf(facts: SourceFacts & SourceSchema, oldest: Oldest): Flaw[] {
  const tables = new SourceTables(facts)
  const oldestOf = (id: number | undefined): number =>
    Math.min(...(id === undefined ? oldest.values() : tables.idsOf(id).map(one => oldest.get(one) ?? Infinity)))
  const starts = [{ id: 0, snapshot: facts.snapshot, rereads: tables.get(0)?.rereads }, ...tables.all.filter(({ id }) => id !== 0)]
  const outdated = starts.flatMap(({ id, snapshot, rereads }) => {
    const startMs = startOf(snapshot, rereads)
    return oldestOf(id) < startMs && (id === tables.idOf(id) || oldest.get(id)! < startMs) ? startMs : []
  })
  const removed = droppedColumnsOf(facts)
  const drops = (facts.drops ?? []).filter(({ column, table, timestampMs }) => !removed.has(column) && oldestOf(table) <= timestampMs)
  const [returned, partial] = [drops.filter(({ isBack }) => isBack), drops.filter(({ isBack }) => !isBack)]
  const unfilled = (facts.additions ?? []).filter(({ table, timestampMs }) => oldestOf(table) < timestampMs)
  const converted = (facts.conversions ?? []).filter(({ table, timestampMs }) => oldestOf(table) < timestampMs)
  const bereft = tables.all.filter(table => (table.sharedTombstoneMs ?? -Infinity) > renewedMs(table, tables))
  const twins = twinsOf(tables, oldestOf)
  const copy = copyOf(tables, oldestOf)
  return [
    outdated.length > 0 && ofRows(olderRowsText(Math.max(...outdated))),
    ofColumns(
      'returned',
      returned,
      names =>
        `${names} was dropped and added again${returned.some(({ mayBeMoved }) => mayBeMoved) ? ', unless it was only moved' : ''}, ` +
        `and older rows may have the dropped values, or none; ${SEND_AGAIN}`,
    ),
    ofColumns(
      'dropped',
      partial,
      names => `only some tables of the topic have dropped ${names}, so their older rows keep its values; ${SEND_AGAIN}`,
    ),
    ofColumns(
      'added',
      unfilled,
      names =>
        `${names} was added with a default or NOT NULL, and older rows may lack the value that the database gave them; ${SEND_AGAIN}`,
    ),
    ofColumns(
      'converted',
      converted,
      names =>
        `${names} got another type, and older rows keep their earlier values, which are wrong if the database has changed ` +
        `them, as by USING or rounding, or has dropped the column and added it again; ${SEND_AGAIN}`,
    ),
    bereft.length > 0 &&
      ofRows(
        `a tombstone without a delete has removed its key from ${namesOf(bereft.map(nameOf))}, of which the database may have deleted only one row; ` +
          'set delete.tombstone.handling.mode=rewrite in ExtractNewRecordState, or use one topic per table, and take a new snapshot (docs/CDC.md)',
        Math.max(...bereft.map(({ sharedTombstoneMs }) => sharedTombstoneMs!)),
      ),
    twins !== undefined && ofRows(twinsText(...twins)),
    copy !== undefined && ofRows(copyText(...copy)),
    facts.hasMoreTables === true &&
      ofRows(
        `the topic has more than ${TABLES_MAX} tables, and the snapshots, renames and columns of the others are not checked; route fewer tables into it`,
      ),
  ].filter(flaw => flaw !== false)
}

/** Whether the connector sends rows rather than documents, so that `after` can only be text because it has too many columns. */
export function hasRowsAsText({ tables = [] }: SourceFacts): boolean {
  return tables.some(({ connector }) => connectors.has(connector) && connectors.get(connector)!.hasDocuments !== true)
}

/** Whether two tables share a key schema. Compaction keeps only the last record with equal key bytes, whatever its table. */
export function sharesKeySchemas(facts: SourceFacts): boolean {
  const tables = new SourceTables(facts)
  const schemas = tables.all.flatMap(({ id, keySchemas }) => (id !== 0 && id === tables.idOf(id) ? keySchemas : []))
  return new Set(schemas).size < schemas.length
}

/** When the table last began anew, with a snapshot or a truncate. */
function renewedMs({ id }: SourceTable, tables: SourceTables): number {
  const truncates = [0, tables.idOf(id)].flatMap(one => tables.truncates.get(one) ?? []).filter(({ isRepeat }) => !isRepeat)
  const snapshots = tables.idsOf(id).flatMap(one => tables.get(one)?.snapshot?.timestampMs ?? [])
  return Math.max(...snapshots, ...truncates.map(({ moment }) => moment[TIMESTAMP]!))
}

/** Returns two tables if the messages leave open whether the second is the first under a new name. */
function twinsOf(tables: SourceTables, oldestOf: (id: number) => number): [SourceTable, SourceTable] | undefined {
  const own = tables.all.filter(({ id }) => id !== 0 && id === tables.idOf(id))
  for (const table of own) {
    const next = tables.get(table.successor?.id ?? -1)
    if (next === undefined) continue
    const { by, timestampMs } = table.successor!
    const mayBeOne =
      by === 'change'
        ? Math.min(oldestOf(table.id), oldestOf(next.id)) <= timestampMs
        : isBefore(table, next) && oldestOf(table.id) < Infinity
    if (mayBeOne) return [table, next]
  }
  // A renamed table shares no key with its earlier name if it was truncated, or if its keys contain the table name.
  for (const beside of Map.groupBy(own, ({ name }) => name.slice(0, -1).join()).values())
    for (const next of beside.filter(({ id, first }) => first[IS_STREAMED] === 1 && tables.idsOf(id).length === 1)) {
      const truncateMs = tables.truncates.get(next.id)?.at(-1)!.moment[TIMESTAMP]
      const isLast = truncateMs !== undefined && beside.every(other => other === next || isBefore(other, next))
      const doubtMs = next.orphanMs ?? (isLast ? truncateMs : undefined)
      if (doubtMs === undefined) continue
      const table = beside.findLast(other => other !== next && isBefore(other, next) && oldestOf(other.id) <= doubtMs)
      if (table !== undefined) return [table, next]
    }
  return undefined
}

/**
 * Returns a table whose rows may be copies, and one that has the originals. A PostgreSQL snapshot can read a partitioned table twice, under
 * its own name and under those of its partitions, which a shared sample row reveals. The database's log names either the partitioned table
 * or its partitions, so two tables that both have changes are no copies, but shards of the database with an equal row.
 */
function copyOf(tables: SourceTables, oldestOf: (id: number) => number): [SourceTable, SourceTable] | undefined {
  for (const table of tables.all) {
    const other = tables.get(table.sharesRowWith ?? -1)
    if (other === undefined || table.isStreamed === true || tables.idOf(table.id) !== table.id || oldestOf(table.id) === Infinity) continue
    if (other.isStreamed === true || oldestOf(other.id) < Infinity) return [table, other]
  }
  return undefined
}

function copyText(table: SourceTable, other: SourceTable): string {
  return (
    `${quoted(table)} has rows only from a snapshot, which read the same row in ${quoted(other)}, so if one is a partition of the other, ` +
    'rows are there twice and one copy never changes (two shards with an equal row look the same until both have had a change); ' +
    "put the parent into the connector's table.exclude.list, or the partitions if it has " +
    `publish.via.partition.root, ${NEW_SNAPSHOT}`
  )
}

function nameOf({ name }: SourceTable): string {
  return name.filter(part => part !== '').join('.')
}

function quoted(table: SourceTable): string {
  return JSON.stringify(nameOf(table))
}

function twinsText(table: SourceTable, next: SourceTable): string {
  const [from, to] = [table, next].map(quoted)
  return `the messages do not tell whether ${to} is ${from} under a new name, so rows may be outdated, missing or there twice; ${NEW_SNAPSHOT}`
}

/** No message says whether a snapshot had a filter, so these rows stay. */
function olderRowsText(snapshotMs: number): string {
  return (
    `rows are older than the snapshot of ${new Date(snapshotMs).toISOString()}, so the database has deleted them, unless it is still ` +
    `running or had a filter; ${NEW_SNAPSHOT}`
  )
}
