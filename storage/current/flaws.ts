/** Describes flaws: reasons why the current rows of a topic may differ from the rows of its source database. */
import { crc32 } from 'node:zlib'
import type { Metadata } from '../delta/actions.ts'
import { currentFlawsProperty, namesOf, withFlawsIn } from '../delta/flaws.ts'
import type { TableFile } from '../delta/table-file.ts'
import type { TableState } from '../delta/table-state.ts'
import { withoutTypeSuffix } from '../values/value-fields.ts'
import { TIMESTAMP } from './debezium/moments.ts'
import { SourceTables, isRouted } from './debezium/source-tables.ts'
import { hasAliases } from './key-ids.ts'
import { SEND_AGAIN, hasRowsAsText, ofColumns, ofRows, sharesKeySchemas, sourceFlawsOf } from './source-flaws.ts'
import type { Flaw } from './source-flaws.ts'
import { droppedColumnsOf, keyChangeMs } from './source-schema.ts'
import type { Rename } from './source-schema.ts'
import { factsOf, fileFactsOf, withFacts } from './table-format.ts'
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
  'rows that were deleted may be back, because the connector has sent changes that are older than the deletes which the table remembers; ' +
  'wait until it has repeated these deletes too'

const EDITED =
  "another program has deleted or changed rows of the topic's table, and the current-state table still has the old rows; " +
  'delete the folder of the current-state table, which is then built from what the topic still has'

const MISREAD =
  'the current-state table was created before the topic contained database change events; delete its folder to build it from the topic'

const SEVERAL_KEY_IDS =
  'keys have had several schema ids, and a release before 0.11.0 has made a row for each; delete its folder to build it from the topic'

const NO_COLUMNS = 'some rows have NULL in the columns of their messages, because the format is bytes; bayou.value.format=auto fills them'

export const DOUBTFUL = 'was not checked for another key or renamed columns, because the schema registry does not answer'

/** What is known of some rows of a current-state table. */
export type RowFacts = Pick<FileFacts, 'flaws' | 'oldestMs' | 'tables' | 'empty'>

/** Returns the flaws of a current-state table that no user has accepted. `parts` must cover all its rows. */
export function tableFlawsOf(facts: Facts, parts: readonly RowFacts[]): Flaw[] {
  return withoutAccepted(flawsOf(facts, parts), facts)
}

/** Whether a flaw concerns a column, or the field whose values of one type that column has. */
export function concerns({ columns }: Flaw, column: string): boolean {
  const names = [column, withoutTypeSuffix(column)].map(name => name.toLowerCase())
  return columns?.some(name => names.includes(name.toLowerCase())) ?? true
}

function withoutAccepted(flaws: readonly Flaw[], { accepted = [] }: Facts): Flaw[] {
  return flaws.filter(flaw => !checksumsOf(flaw).every(checksum => accepted.includes(checksum)))
}

function checksumsOf({ causes }: Flaw): number[] {
  return causes.map(cause => crc32(cause))
}

function flawsOf(facts: Facts, parts: readonly RowFacts[]): Flaw[] {
  const marks = [...new Set(parts.flatMap(({ flaws }) => flaws))]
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
  const dropped = droppedColumnsOf(facts)
  const marked = (kind: string, textOf: (names: string) => string, except: readonly string[] = []): Flaw | false => {
    const columns = marks.flatMap(mark => (mark.startsWith(`${kind}:`) ? mark.slice(kind.length + 1) : []))
    return ofColumns(
      kind,
      columns.filter(name => !dropped.has(name) && !except.includes(name)).map(column => ({ column })),
      textOf,
    )
  }
  const alsoIn = (flaw: Flaw | false, more: readonly string[]): Flaw | false => flaw && { ...flaw, columns: [...flaw.columns!, ...more] }
  const reinsertMs = facts.reinsert?.insert[TIMESTAMP] ?? -Infinity
  return [
    marked(
      'left',
      names =>
        `some rows have Debezium's placeholder in ${names}, because the topic does not contain the change event that had the value; take a new snapshot`,
    ),
    alsoIn(
      marked(
        'bytes',
        names => `some rows have Debezium's placeholder in ${names}, which has no column; bayou.value.format=auto gives it one`,
      ),
      ['value', 'after', 'payload'],
    ),
    marked('scale', names => `decimals in ${names} lack their scale; bayou.value.format=auto reads each message with its own`),
    marks.includes('patch') && ofRows(LACKS_DOCUMENTS),
    marked('kept', largeListsText),
    marked('nulled', nulledText, facts.withPlaceholders),
    marks.includes('repeat') && ofRows(RETURNED_ROWS),
    facts.shape === 'documents' && hasRowsAsText(facts) && { ...ofRows(ROWS_AS_TEXT), columns: ['_id'] },
    facts.lacksKeys === true && ofRows(LACKS_KEYS),
    facts.lostBeforeMs !== undefined &&
      ofRows(
        `some records were deleted from the topic before they were merged into the current-state table; ${facts.isDatabase ? 'take a new snapshot' : 'send all keys to a new topic'}`,
        facts.lostBeforeMs,
      ),
    facts.isEdited === true && ofRows(EDITED, facts.editedAt),
    former.length > 0 && formerFlaw(former),
    oldestMs < keyMs && ofRows(oldKeysText(keyMs)),
    alsoIn(
      ofColumns(
        'renamed',
        renames.map(({ from, timestampMs }) => ({ column: from, timestampMs })),
        () => renamesText(renames),
      ),
      // Later renames may have passed the column on to further names.
      (facts.renames ?? []).reduce(
        (names, { from, to }) => (names.includes(from) ? [...names, ...to] : names),
        renames.map(({ from }) => from),
      ),
    ),
    oldestMs < reinsertMs && ofRows(reinsertText(reinsertMs)),
    facts.isMisread === true && ofRows(MISREAD),
    hasAliases(facts.comparedKeyIds) && ofRows(SEVERAL_KEY_IDS, Object.keys(facts.comparedKeyIds!).length),
    isRouted(facts) && (facts.mixesTables === true || oldest.has(0)) && ofRows(MIXED_TABLES),
    ...sourceFlawsOf(facts, oldest),
  ].filter(flaw => flaw !== false)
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

type StoredTable = Pick<TableState, 'metadata' | 'files'>

/** Returns the texts of the flaws that no user has accepted, using only the table's Delta log. */
export function storedFlawsOf(table: StoredTable): string[] {
  const facts = factsOf(table.metadata)
  if (facts === null) return []
  const flaws = flawsOfFiles(facts, table.files)
  return flaws === null ? [CHANGED_FILES] : withoutAccepted(flaws, facts).map(({ text }) => text)
}

/** Returns null if another program has changed the files. */
function flawsOfFiles(facts: Facts, files: readonly TableFile[]): Flaw[] | null {
  const parts = files.flatMap(file => fileFactsOf(file) ?? [])
  if (parts.length < files.length) return null
  // SQL has a check of its own for these rows, which knows whether the statement needs what they lack.
  const hasUntyped = parts.some(({ oldestMs, values }) => values > 0 && oldestMs < (facts.untypedBeforeMs ?? -Infinity))
  const hasBytes = facts.fillsNoColumns === true && parts.some(({ values }) => values > 0)
  const untyped = [hasUntyped && untypedText(facts.untypedBeforeMs!), hasBytes && NO_COLUMNS].filter(text => text !== false)
  return [...flawsOf(facts, parts), ...untyped.map(text => ofRows(text))]
}

/**
 * Returns the metadata of a current-state table with its flaws property updated for these files. A flaw that is gone no longer counts as
 * accepted. With `acceptsAll`, all present ones do.
 */
export function withFlaws(before: Metadata, files: readonly TableFile[], acceptsAll = false): Metadata {
  const facts = factsOf(before)!
  const present = flawsOfFiles(facts, files)?.flatMap(checksumsOf) ?? facts.accepted ?? []
  const accepted = present.filter(checksum => acceptsAll || facts.accepted?.includes(checksum))
  const isSame = accepted.join() === (facts.accepted ?? []).join()
  const metadata = isSame ? before : withFacts(before, { ...facts, accepted: accepted.length === 0 ? undefined : accepted })
  return withFlawsIn(metadata, flawsProperty, storedFlawsOf({ metadata, files }))
}

/** The advice that goes with a refusal because of flaws. */
export function acceptAdvice(topic: string): string {
  return `If the rows are right nevertheless, run bayou table accept ${topic}`
}

/** A column of a former type affects only its field. Those of an earlier format affect all. */
function formerFlaw(columns: readonly string[]): Flaw {
  const text =
    `some rows have the columns of a former type or an earlier format (${namesOf(columns)}), and NULL in those of the present one; ` +
    'resend these keys, or take a new snapshot'
  const fields = columns.map(withoutTypeSuffix)
  return {
    text,
    causes: columns.map(name => `former ${name}`),
    ...(fields.every((name, at) => name !== columns[at]) && { columns: fields }),
  }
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

function largeListsText(names: string): string {
  return (
    `an UPDATE came with NULL in ${names}, which is also what Debezium sends for a large list that did not change, and the table has kept ` +
    'the earlier value; set REPLICA IDENTITY FULL on the source table, and resend these rows with an incremental snapshot (docs/CDC.md)'
  )
}

function nulledText(names: string): string {
  return (
    `rows may have lost a large value in ${names}, because Debezium sends NULL for some types if an UPDATE does not change them; ` +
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
    (hasSeveralKeySchemas || hasAliases(facts.keyIds)) &&
      'the schema of the keys has changed, so a deleted row returns when compaction drops its tombstone',
    sharesKeySchemas(facts) && 'the topic has several tables, and if their keys can be equal, compaction leaves only one of these rows',
  ].flatMap(text => (text === false ? [] : `${text}; bayou.current.table=true prevents that`))
}
