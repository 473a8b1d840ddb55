/**
 * Searches a data file for rows by position (partition and offset), key or fingerprint (a keyed hash of a key, or of key and value). Values
 * are read only to compute record fingerprints, or for a `sign` search.
 */
import type { RangeReader } from '../parquet/byte-source.ts'
import { ChangeEvents } from '../current/debezium/change-events.ts'
import { hasSchemaId, hasSignOfDatabase, identityOf, keyAt } from '../current/debezium/database-keys.ts'
import type { KeyRule } from '../current/debezium/database-keys.ts'
import { keyFingerprint, keyPrefix, recordFingerprint } from './keyed-hashes.ts'
import { everyRow, openFile } from '../parquet/ordered-rows.ts'
import type { OpenFile } from '../parquet/ordered-rows.ts'
import { hasPosition } from '../parquet/positions.ts'
import type { Positions, Run } from '../parquet/positions.ts'
import { RowGroupReader, spansOf } from '../parquet/row-group-reader.ts'
import { offsetAt, partitionAt } from '../parquet/row-view.ts'
import type { RowView } from '../parquet/row-view.ts'

export interface HashedKeys {
  readonly rule: KeyRule
  readonly secret: string
  readonly fingerprints: readonly string[]
}

export type WantedKeys = HashedKeys | { readonly rule: KeyRule; readonly identities: readonly string[] }

export type WantedRows =
  /** With `secret`, the result has the fingerprints of these records. */
  | { readonly positions: Positions; readonly secret?: string }
  | { readonly keys: WantedKeys }
  | { readonly records: readonly string[]; readonly secret: string }
  /** Rows that show that the topic holds database change events (`isDatabase`), or that its keys carry a schema id (`keysHaveIds`). */
  | { readonly sign: keyof KeyRule }

export interface FindRowsOptions {
  readonly wanted: WantedRows
  /** The partition of all rows, if the file has no partition column. */
  readonly partition: number | null
}

export interface FoundRows {
  readonly runs: readonly Run[]
  /** Number of matching rows, including rows with a duplicate offset or none. */
  readonly matching: number
  /** Number of matching rows without a partition or an offset. */
  readonly unplaced: number
  /** Number of rows in the file, except those that its deletion vector hides. */
  readonly rows: number
  readonly fingerprints: readonly string[]
}

type Matcher = (view: RowView, row: number, partition: number, offset: number) => boolean
type Visitor = (view: RowView, row: number) => void

const placeColumns = new Set(['partition', 'offset'] as const)
const keyColumns = new Set([...placeColumns, 'key'] as const)
const recordColumns = new Set([...keyColumns, 'timestamp', 'value', 'headers'])

/** Throws ParquetFormatError, UnsupportedColumnError, and whatever the reader rejects with. */
export async function findRows(reader: RangeReader, { wanted, partition: ofFile }: FindRowsOptions): Promise<FoundRows> {
  const runs: { partition: number; first: number; last: number }[] = []
  const counts = { matching: 0, unplaced: 0, rows: 0 }
  const fingerprints: string[] = []
  const matches = matcherOf(wanted)
  const secret = 'positions' in wanted ? wanted.secret : undefined
  const visit: Visitor = (view, row) => {
    counts.rows++
    const partition = partitionAt(view, row) ?? ofFile ?? -1
    const offset = offsetAt(view, row) ?? -1
    if (!matches(view, row, partition, offset)) return
    counts.matching++
    if (secret !== undefined) fingerprints.push(recordFingerprint(secret, view, row))
    const run = runs.at(-1)
    if (partition < 0 || offset < 0) counts.unplaced++
    else if (run?.partition === partition && run.last === offset - 1) run.last = offset
    else runs.push({ partition, first: offset, last: offset })
  }
  const file = await openFile(reader)
  if ('sign' in wanted || 'secret' in wanted) await everyRecord(file, 'sign' in wanted, visit)
  else await everyRow(file, 'keys' in wanted ? keyColumns : placeColumns, visit)
  return { runs, ...counts, fingerprints }
}

function matcherOf(wanted: WantedRows): Matcher {
  if ('positions' in wanted) return (_view, _row, partition, offset) => hasPosition(wanted.positions, partition, offset)
  if ('keys' in wanted) return keyMatcher(wanted.keys)
  if ('sign' in wanted) return wanted.sign === 'isDatabase' ? changeMatcher() : hasKeyWithId
  const records = new Set(wanted.records)
  return (view, row) => records.has(recordFingerprint(wanted.secret, view, row))
}

function keyMatcher(keys: WantedKeys): Matcher {
  const texts = new Set('identities' in keys ? keys.identities : keys.fingerprints)
  const prefix = 'secret' in keys ? keyPrefix(keys.secret, keys.rule) : null
  return (view, row) => {
    const key = keyAt(view, row)
    if (key === null) return false
    const identity = identityOf(key, keys.rule)
    return texts.has(prefix === null ? identity : keyFingerprint(prefix, identity))
  }
}

/** Matches database change events. Ignores Debezium's envelopes in typed columns, because the table's schema already shows them. */
function changeMatcher(): Matcher {
  let last: { readonly view: RowView; readonly events: ChangeEvents } | undefined
  return (view, row) => {
    if (last?.view !== view) last = { view, events: new ChangeEvents(view, []) }
    return hasSignOfDatabase(view, row) || last.events.at(row) !== undefined
  }
}

function hasKeyWithId(view: RowView, row: number): boolean {
  const key = keyAt(view, row)
  return key !== null && hasSchemaId(key, view, row)
}

/** Like `everyRow`, but also reads timestamps, values and headers. Unless `asStored`, values are decoded as consumers get them. */
export async function everyRecord({ reader, footer, deleted }: OpenFile, asStored: boolean, visit: Visitor): Promise<void> {
  let start = 0
  for (const group of footer.rowGroups) {
    const rows = new RowGroupReader(reader, footer, group, { isNarrow: false, asStored })
    for (const span of spansOf(group))
      await rows.read(recordColumns, span, true, (view, first) => {
        for (let row = 0; row < view.rows; row++) if (deleted?.has(start + first + row) !== true) visit(view, row)
      })
    rows.drop()
    start += group.rows
  }
}
