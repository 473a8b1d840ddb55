/** Describes flaws: reasons why the current rows of a topic may differ from the rows of its source database. */
import type { Metadata } from '../delta/actions.ts'
import { currentFlawsProperty, namesOf, withFlawsIn } from '../delta/flaws.ts'
import type { TableFile } from '../delta/table-file.ts'
import type { TableState } from '../delta/table-state.ts'
import { TIMESTAMP } from './debezium/moments.ts'
import { SourceTables, isRouted } from './debezium/source-tables.ts'
import { SEND_AGAIN, hasRowsAsText, sharesKeySchemas, sourceFlawsOf } from './source-flaws.ts'
import { droppedAmong, keyChangeMs } from './source-schema.ts'
import type { Rename, SourceSchema } from './source-schema.ts'
import { factsOf, fileFactsOf } from './table-format.ts'
import type { Facts, FileFacts } from './table-format.ts'

const LACKS_KEYS =
  'change events without a key are skipped; add a primary key to the source table or set message.key.columns in the connector, and take a new snapshot'

const LACKS_DOCUMENTS =
  'some change events arrived without their row or document; resend these events, and with MongoDB set capture.mode=change_streams_update_full'

const ROWS_AS_TEXT =
  'each row is JSON in one column, because it has more fields than the topic has columns; ' +
  'set bayou.value.format=auto, and raise bayou.value.columns.max if the topic has it'

const MIXED_TABLES =
  'the topic has several tables, and rows were merged without their table, as by release 0.3.0; ' +
  'send a truncate event, and take a new snapshot (docs/CDC.md)'

const RETURNED_ROWS =
  'rows that were deleted are back, because the connector has repeated changes that are older than the deletes which the table remembers; ' +
  'wait until it has repeated these deletes too'

const NO_COLUMNS = 'some rows have NULL in the columns of their messages, because the format is bytes; bayou.value.format=auto fills them'

export const DOUBTFUL = 'was not checked for another key or renamed columns, because the schema registry does not answer'

/** What is known of some rows of a current-state table. */
export type RowFacts = Pick<FileFacts, 'flaws' | 'oldestMs' | 'tables' | 'empty'>

/** Returns the flaws of a current-state table, as texts. `parts` must cover all its rows. */
export function tableFlawsOf(facts: Facts, parts: readonly RowFacts[]): string[] {
  const ofRows = parts.flatMap(({ flaws }) => flaws)
  const oldestMs = parts.reduce((least, part) => Math.min(least, part.oldestMs), Infinity)
  const oldest = new Map<number, number>()
  for (const part of parts)
    for (const [id, ms] of Object.entries(part.tables ?? { 0: part.oldestMs }))
      oldest.set(Number(id), Math.min(ms, oldest.get(Number(id)) ?? ms))
  const renames = (facts.renames ?? []).filter(({ from, reusedMs = Infinity }) =>
    parts.some(part => part.oldestMs < reusedMs && part.empty?.includes(from) !== true),
  )
  const former = formerColumnsIn(facts, parts)
  const keyMs = keyChangeMs(facts)
  const columnsOf = (kind: string): string[] => [...new Set(ofRows.flatMap(flaw => (flaw.startsWith(kind) ? flaw.slice(kind.length) : [])))]
  const [left, bytes, scales, kept] = [columnsOf('left:'), columnsOf('bytes:'), columnsOf('scale:'), columnsOf('kept:')]
  const nulled = columnsOf('nulled:').filter(name => facts.withPlaceholders?.includes(name) !== true)
  return [
    left.length > 0 &&
      `some rows have Debezium's placeholder in ${namesOf(left)}, because the topic does not contain the change event that had the value; take a new snapshot`,
    bytes.length > 0 &&
      `some rows have Debezium's placeholder in ${namesOf(bytes)}, which has no column; bayou.value.format=auto gives it one`,
    scales.length > 0 && `decimals in ${namesOf(scales)} lack their scale; bayou.value.format=auto reads each message with its own`,
    ofRows.includes('patch') && LACKS_DOCUMENTS,
    kept.length > 0 && largeListsText(kept),
    nulled.length > 0 && nulledText(nulled),
    ofRows.includes('repeat') && RETURNED_ROWS,
    facts.shape === 'documents' && hasRowsAsText(facts) && ROWS_AS_TEXT,
    facts.lacksKeys === true && LACKS_KEYS,
    facts.lostBeforeMs !== undefined &&
      `some records were deleted from the topic before they were merged into the current-state table; ${facts.isDatabase ? 'take a new snapshot' : 'send all keys to a new topic'}`,
    facts.isEdited === true &&
      "another program has deleted or changed rows of the topic's table, and the current-state table still has the old rows; " +
        'delete the folder of the current-state table, which is then built from what the topic still has',
    former.length > 0 && formerText(former),
    oldestMs < keyMs && oldKeysText(keyMs),
    renames.length > 0 && renamesText(renames),
    oldestMs < (facts.reinsert?.insert[TIMESTAMP] ?? -Infinity) && reinsertText(facts.reinsert!.insert[TIMESTAMP]!),
    facts.isMisread === true &&
      'the current-state table was created before the topic contained database change events; delete its folder to build it from the topic',
    isRouted(facts) && (facts.mixesTables === true || oldest.has(0)) && MIXED_TABLES,
    ...sourceFlawsOf(facts, oldest),
  ].filter(text => text !== false)
}

/** Returns the columns that the topic has lost by a change of its format, and in which some row may have a value. */
export function formerColumnsIn({ formerColumns = [] }: Facts, parts: readonly RowFacts[]): string[] {
  return formerColumns.filter(name => parts.some(part => part.empty?.includes(name) !== true))
}

/** Serializes the facts that decide which rows are flawed. */
export function criteriaOf({ snapshot, key, reinsert, renames, drops, additions, conversions, tables, truncates }: Facts): string {
  return JSON.stringify([snapshot, key, reinsert, renames, drops, additions, conversions, tables, isRouted({ tables }) && truncates])
}

export const flawsProperty = currentFlawsProperty

export const CHANGED_FILES =
  'another program has changed the files of the current-state table, so it gets no more changes; RESTORE it, or delete its folder to build it from the topic'

/** Returns the flaws of a current-state table, using only its Delta log. */
export function storedFlawsOf({ metadata, files }: Pick<TableState, 'metadata' | 'files'>): string[] {
  const facts = factsOf(metadata)
  if (facts === null) return []
  const parts = files.flatMap(file => fileFactsOf(file) ?? [])
  if (parts.length < files.length) return [CHANGED_FILES]
  // SQL has a warning of its own for these rows, if the statement needs what they lack.
  const hasUntyped = parts.some(({ oldestMs, values }) => values > 0 && oldestMs < (facts.untypedBeforeMs ?? -Infinity))
  const hasBytes = facts.fillsNoColumns === true && parts.some(({ values }) => values > 0)
  return [...tableFlawsOf(facts, parts), ...(hasUntyped ? [untypedText(facts.untypedBeforeMs!)] : []), ...(hasBytes ? [NO_COLUMNS] : [])]
}

/** Returns the metadata of a current-state table with its flaws property updated for these files. */
export function withFlaws(metadata: Metadata, files: readonly TableFile[]): Metadata {
  return withFlawsIn(metadata, flawsProperty, storedFlawsOf({ metadata, files }))
}

/**
 * Returns warnings for a statement that names these columns. A dropped column is not a flaw: it stays for good, and does not affect the
 * other columns.
 */
export function droppedWarningsOf(topic: string, columns: readonly string[], schema: SourceSchema): string[] {
  const dropped = droppedAmong(columns, schema)
  return dropped.length === 0
    ? []
    : [`The database has dropped ${namesOf(dropped)}, for which current.${topic} has the last value in older rows, and NULL in newer ones.`]
}

function formerText(columns: readonly string[]): string {
  return (
    `some rows have the columns of a former type or an earlier format (${namesOf(columns)}), and NULL in those of the present one; ` +
    'resend these keys, or take a new snapshot'
  )
}

function untypedText(beforeMs: number): string {
  return (
    `rows from before ${new Date(beforeMs).toISOString()} have no columns, because their records were deleted from the topic before the backfill; ` +
    'resend these keys, or take a new snapshot'
  )
}

function renamesText(renames: readonly Rename[]): string {
  const [from, to] = [renames.map(rename => rename.from), renames.flatMap(rename => rename.to)].map(names => namesOf([...new Set(names)]))
  return (
    `${to} took the place of ${from}, and if that was a rename, older rows have their values under the old name ` +
    `(dropping one column and adding another looks the same); ${SEND_AGAIN}`
  )
}

function largeListsText(columns: readonly string[]): string {
  return (
    `an UPDATE came with NULL in ${namesOf(columns)}, which is also what Debezium sends for a large list that did not change, and the table has kept ` +
    'the earlier value; set REPLICA IDENTITY FULL on the source table, and resend these rows with an incremental snapshot (docs/CDC.md)'
  )
}

function nulledText(columns: readonly string[]): string {
  return (
    `rows may have lost a large value in ${namesOf(columns)}, because Debezium sends NULL for some types if an UPDATE does not change them; ` +
    'set REPLICA IDENTITY FULL on the source table, set add.fields=op for flattened events, and resend these rows with an incremental snapshot (docs/CDC.md)'
  )
}

function reinsertText(insertMs: number): string {
  return (
    `a key that had a row was inserted at ${new Date(insertMs).toISOString()}, so a TRUNCATE or DELETE was skipped or the key is not unique, ` +
    'and older rows may no longer exist in the database; set skipped.operations=none in the connector, send a truncate event, and take a new snapshot (docs/CDC.md)'
  )
}

function oldKeysText(changeMs: number): string {
  return (
    `the columns or types of the key changed at ${new Date(changeMs).toISOString()}, so older rows are neither updated nor deleted; ` +
    'send a truncate event, and take a new snapshot (docs/CDC.md)'
  )
}

/** Returns the flaws of rows that are computed from a compacted topic alone. Compaction tells keys apart by their bytes. */
export function compactionFlawsOf(facts: Facts): string[] {
  const tables = new SourceTables(facts)
  const byTable = Map.groupBy(tables.all, ({ id }) => tables.idOf(id))
  const hasSeveralKeySchemas = byTable.values().some(same => new Set(same.flatMap(({ keySchemas }) => keySchemas)).size > 1)
  return [
    hasSeveralKeySchemas && 'the schema of the keys has changed, so a deleted row returns when compaction drops its tombstone',
    sharesKeySchemas(facts) && 'the topic has several tables, and if their keys can be equal, compaction leaves only one of these rows',
  ].flatMap(text => (text === false ? [] : `${text}; bayou.current.table=true prevents that`))
}
