/** What a current-state table has besides its rows (docs/internals/FORMATS.md, "Current-state tables"). */
import type { Metadata } from '../delta/actions.ts'
import { appendedAppId, flushAppId } from '../delta/app-ids.ts'
import { currentProperty } from '../delta/schema.ts'
import type { TableFile } from '../delta/table-file.ts'
import type { Typing } from '../delta/typing.ts'
import { revived } from './debezium/moments.ts'
import type { Moment } from './debezium/moments.ts'
import { revivedTables } from './debezium/source-tables.ts'
import type { SourceFacts } from './debezium/source-tables.ts'
import { notesKey } from '../paths.ts'
import type { TopicId } from '../types.ts'
import type { RecordNames } from '../record-names.ts'
import type { SourceSchema } from './source-schema.ts'

type Txns = ReadonlyMap<string, number>

/** The names of `txn` actions. They have no topic id, so that a copy of the table fits a copy of its topic. */
export const appIds = {
  /** Every record of the partition below this action's version is upserted. */
  partition: (partition: number): string => `bayou/current/${partition}`,
  /** `endsOf` for the version of the topic's table that was upserted last. */
  ends: 'bayou/current/ends',
  /** The same. If it is behind, the last upsert has compared keys with their schema ids, whatever `Facts.keyIds` says. */
  keyedEnds: 'bayou/current/keyed',
  /** The version of the topic's table that was upserted last. */
  source: 'bayou/current/source',
  /** Counts the commits, so that two leaders cannot both build on the same one. */
  upserts: 'bayou/current/merges',
  /** The number of the Parquet file with the table's *notes*: its recent deletes, and changes that wait. */
  notes: 'bayou/current/notes',
} as const

/** Sums the end offsets in a topic's table. The sum grows whenever the table gets records, by about their number. */
export function endsOf(txns: Txns, { id, partitions }: { readonly id: TopicId; readonly partitions: number }): number {
  let sum = 0
  for (let partition = 0; partition < partitions; partition++)
    sum += (txns.get(flushAppId(id, partition)) ?? 0) + (txns.get(appendedAppId(id, partition)) ?? 0)
  return sum
}

/** Returns the key of the file with the notes of a version, which is outside the Delta log. Null if the version has none. */
export function notesKeyOf(location: string, txns: Txns): string | null {
  const number = txns.get(appIds.notes)
  return number === undefined ? null : notesKey(location, number)
}

/** For each schema id that keys have had, the id that stands for it. An entry never changes, because rows are stored under it. */
export type KeyIds = Readonly<Record<number, number>>

/** What a current-state table knows of its topic, stored as one JSON object in a table property. It changes rarely. */
export interface Facts extends KeyFacts, ColumnFacts, BuildFacts, FlawFacts, SourceFacts, SourceSchema {}

/** Fields that are left out of the JSON while they do not apply. */
type Optional<T> = { readonly [Key in keyof T]?: T[Key] | undefined }

/** What a key is. The first two change only while the table is empty. */
interface KeyFacts {
  /** Whether the records are the changes of a database. */
  readonly isDatabase: boolean
  /** Whether keys of 8 bytes have the id of a schema. */
  readonly keysHaveIds: boolean
  /** Absent if a release before 0.11.0 has upserted into the table, whose keys are then compared with their schema ids. */
  readonly keyIds?: KeyIds | undefined
  /** The same for such a table, where it only shows that a key may have several rows. */
  readonly comparedKeyIds?: KeyIds | undefined
}

/** Where the columns come from. */
type ColumnFacts = Optional<{
  /** They are those of `after` in Debezium's envelopes, of flattened changes, of documents, or of the topic. */
  shape: 'envelopes' | 'flattened' | 'documents' | 'records'
  /** Those of the topic's table, if the rows have its top-level columns. Absent if the table stores the internal names. */
  names: RecordNames
  /** How the table of the topic was typed when the rows got their columns. */
  typing: Pick<Typing, 'format' | 'epoch' | 'expected'>
  /** The list columns for which Debezium has sent its placeholder. A null in them is a real null. */
  withPlaceholders: readonly string[]
}>

/** Set when the table is built. */
type BuildFacts = Optional<{
  /** The version of the topic's table from which it was built. */
  builtAt: number
  /** Since then, compaction has kept a tombstone while another partition had an older row of its key. */
  keepsTombstones: boolean
}>

/** Why rows may be wrong; `flaws.ts` has a text for each. A sound table has none of these. */
type FlawFacts = Optional<{
  /** Records older than this left the topic before they were upserted, and no truncate or snapshot has begun since. */
  lostBeforeMs: number
  /** Another program has deleted or changed rows of the topic's table since `builtAt`, last in the version `editedAt`. */
  isEdited: boolean
  editedAt: number
  reinsert: Reinsert
  /** Database changes have arrived, but too late to set `isDatabase`. */
  isMisread: boolean
  /** The table has rows of format 0.3.0, which name no source table, and no truncate of all tables has come since. */
  mixesTables: boolean
  /** The topic's columns were backfilled when it no longer had the records from before this time. */
  untypedBeforeMs: number
  /** The columns that the topic has lost by a change of its format. A row with a value in one of them lacks the present ones. */
  formerColumns: readonly string[]
  /** The format is `bytes`, but the topic still has the columns of an earlier one, which are null in new rows. */
  fillsNoColumns: boolean
  /** Checksums of the `Flaw.causes` that a user has declared to be false alarms. */
  accepted: readonly number[]
}>

/** An insert of a key that had a row. Rows were removed between the two, so those that are older than the insert may be gone. */
export interface Reinsert {
  readonly row: Moment
  readonly insert: Moment
}

/** Returns null for a table that Bayou did not make. */
export function factsOf({ configuration }: Metadata): Facts | null {
  const facts = parsed(configuration[currentProperty]) as Facts | null
  if (typeof facts?.isDatabase !== 'boolean' || !Array.isArray(facts.truncates)) return null
  return withNumbers(facts)
}

/** Restores the moments (arrays of numbers that say when and where a change was made) in facts parsed from JSON, which has null for NaN. */
export function withNumbers(facts: Facts): Facts {
  const { truncates, tables, row, otherRows, reinsert } = facts
  return {
    ...facts,
    truncates: truncates.map(revived),
    tables: revivedTables(tables),
    otherRows: otherRows?.map(other => ({ ...other, moment: revived(other.moment) })),
    row: row && { ...row, moment: revived(row.moment) },
    reinsert: reinsert && { row: revived(reinsert.row), insert: revived(reinsert.insert) },
  }
}

export function withFacts(metadata: Metadata, facts: Facts): Metadata {
  const sorted = Object.entries(facts).sort(([a], [b]) => (a < b ? -1 : 1))
  return { ...metadata, configuration: { ...metadata.configuration, [currentProperty]: JSON.stringify(Object.fromEntries(sorted)) } }
}

/** The tag of a data file. */
export interface FileFacts {
  /** The file's smallest key, in hex. The file has all keys from there up to the `key` of the next file. */
  readonly key: string
  /** The least timestamp of its records. */
  readonly oldestMs: number
  /** `oldestMs` by source table id, if any row names a table. */
  readonly tables?: Readonly<Record<number, number>> | undefined
  /** The number of rows whose message is stored as bytes. */
  readonly values: number
  /** The flaws of all its rows. */
  readonly flaws: readonly RowFlaw[]
  /** The columns that the source no longer had when the file was written, and that are null in all its rows. */
  readonly empty?: readonly string[] | undefined
}

/**
 * A defect of one row, most with a column name:
 * - `left`: the column has Debezium's placeholder.
 * - `bytes`: this field of a message stored as bytes has the placeholder.
 * - `scale`: the column lacks the scale of its decimal.
 * - `patch`: the newest update came without its row.
 * - `kept`: the update had null for a large list, and the row has kept the list.
 * - `nulled`: the update had null for a list whose type is in doubt, and the row has the null.
 * - `repeat`: a resent old change may have brought the row back.
 *
 * The others are not shown to users. `borrowed`: the value is carried over from another partition, where a later one may still arrive. Only
 * a change has the last three, which concern lists that Debezium sends as null if they are large and unchanged (`LargeLists`). `large`: a
 * later null stands for this value. `long`: it may. `null`: the change has such a null.
 */
export type RowFlaw =
  | `${'left' | 'bytes' | 'scale' | 'kept' | 'nulled' | 'borrowed' | 'large' | 'long' | 'null'}:${string}`
  | 'patch'
  | 'repeat'

const known = new WeakMap<TableFile, FileFacts | null>()

/** Returns null for a file that another program has written or changed. */
export function fileFactsOf(file: TableFile): FileFacts | null {
  if (!known.has(file)) {
    const facts = parsed(file.current) as FileFacts | null
    known.set(file, typeof facts?.key === 'string' && Array.isArray(facts.flaws) && file.deletionVector === null ? facts : null)
  }
  return known.get(file)!
}

/** Returns the file with the `nullValues` count that a file of the topic's table would have for the column `value`. */
export function withValues(file: TableFile, { shape }: Facts): TableFile {
  return shape === 'records' ? file : { ...file, nullValues: file.records! - fileFactsOf(file)!.values }
}

function parsed(text: string | undefined): unknown {
  try {
    return JSON.parse(text ?? 'null')
  } catch {
    // Another program has changed it.
    return null
  }
}
