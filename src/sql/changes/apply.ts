/**
 * Applies one *step* of a topic's records (as many as fit into memory) to its current-state table, in the SQL child process of a job.
 * Upserts write the result; queries only read it.
 */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { BacklogStep, StepLimits } from '../../../storage/current/backlog.ts'
import { isRouted } from '../../../storage/current/debezium/source-tables.ts'
import { envelopesOf, listsOf } from '../../../storage/current/envelopes.ts'
import { BORROWED } from '../../../storage/current/fold.ts'
import { followKeyIds, hasAliases, withKeyIdsInForce } from '../../../storage/current/key-ids.ts'
import type { ChangeOptions } from '../../../storage/current/read-changes.ts'
import { droppedColumnsOf, earlierNamesOf, followSchema } from '../../../storage/current/source-schema.ts'
import type { Layouts } from '../../../storage/current/source-schema.ts'
import { factsOf, fileFactsOf, notesKeyOf, withNumbers } from '../../../storage/current/table-format.ts'
import type { Facts } from '../../../storage/current/table-format.ts'
import { DeltaError } from '../../../storage/delta/errors.ts'
import type { TableFile } from '../../../storage/delta/table-file.ts'
import type { TableState } from '../../../storage/delta/table-state.ts'
import { provingAbsence } from '../../../storage/objects/absence.ts'
import type { DeltaField } from '../../../storage/parquet/foreign/json-text.ts'
import type { TopicLogConfig } from '../../../storage/partition/types.ts'
import type { Config } from '../../config/settings.ts'
import { asDecimal } from '../declared-decimals.ts'
import { fieldOf } from '../fields/columns.ts'
import { idHeader } from '../fields/decoded-rows.ts'
import type { Job } from '../job.ts'
import { identifier } from '../sql-text.ts'
import { fieldsOf } from '../tables.ts'
import type { Table } from '../tables.ts'
import { withParts } from '../wide-structs.ts'
import type { ChangesToFold, ChangesToSetAside, FoldedChanges, ReadChanges, SetAsideChanges } from './calls.ts'
import { asideOf, flawsColumn, keyColumn, keysOf, messageColumns, momentColumns, namesOf, noteColumns, nullAs } from './columns.ts'
import { placeColumn, rangeColumn, rankColumn, rowsOfFiles, storedColumns } from './columns.ts'
import { changesStored, formatFactsOf, nextColumns, shapeOf, storedValue } from './shape.ts'
import type { NextColumn, Shape } from './shape.ts'

/** A version of a current-state table, or the intermediate result of an upsert in progress. */
export interface Stored {
  readonly facts: Facts
  readonly columns: readonly DeltaField[]
  /** In the order of their keys. */
  readonly files: readonly TableFile[]
  /** The object key of the table's notes (remembered deletes, and changes that wait), or null if it has none. */
  readonly notes: string | null
}

/** The table of a topic that has a current-state table. */
export type Source = Table & { readonly state: TableState }

/** Returns the rows and bytes per step that fit into the memory of a SQL process. */
export function stepLimitsOf(config: Pick<Config, 'sql.memory.bytes'>): StepLimits {
  return { rows: config['sql.memory.bytes'] / 4096, bytes: config['sql.memory.bytes'] / 16 }
}

export function emptyFor({ state }: Source, known: Partial<Facts> = {}): Stored {
  const facts = {
    isDatabase: envelopesOf(state.metadata).length > 0,
    keysHaveIds: false,
    truncates: [],
    tables: [],
    builtAt: state.version,
    keepsTombstones: true,
    keyIds: {},
    ...known,
  }
  return { facts, columns: [], files: [], notes: null }
}

/**
 * Whether a switch to the format `bytes` has removed columns from the topic since the last upsert. The usual check, `hasChangedColumns` in
 * storage/current/, cannot detect this: it compares the state of typed columns in the table's metadata, and such a topic has none.
 */
export function hasReturnedToBytes({ facts, columns }: Stored, { state, fields }: Source, values: StepParts['values']): boolean {
  if (values !== undefined) return false
  const shape = shapeOf(state.metadata, fields, facts.isDatabase)
  const { formerColumns = [] } = formatFactsOf(facts, shape, nextColumns(columns, shape), true)
  return formerColumns.some(name => facts.formerColumns?.includes(name) !== true)
}

/** Returns null if another program has changed the table's rows or files. Throws DeltaError if it is not a current-state table. */
export function storedOf({ location, metadata, files, txns }: TableState): Stored | null {
  const facts = factsOf(metadata)
  if (facts === null) throw new DeltaError('unsupported', `${location} has a table that Bayou did not make; move it away`)
  if (files.some(file => fileFactsOf(file) === null)) return null
  return { facts: withKeyIdsInForce(facts, txns), columns: fieldsOf(metadata), files: inKeyOrder(files), notes: notesKeyOf(location, txns) }
}

export function inKeyOrder(files: readonly TableFile[]): TableFile[] {
  return files.toSorted((a, b) => (fileFactsOf(a)!.key < fileFactsOf(b)!.key ? -1 : 1))
}

/** Files with changes that were set aside, and the span of key ranges, `first` to `last`, to take from them. */
export interface SetAside {
  readonly paths: readonly string[]
  readonly first: number
  readonly last: number
}

export interface StepParts {
  readonly job: Job
  /** Distinguishes this step from the other steps of the job. */
  readonly id: string
  readonly source: Source
  /** The format of the topic. */
  readonly values: TopicLogConfig['values']
  readonly layouts: Layouts
  readonly stored: Stored
  readonly step: BacklogStep
  /** Changes that were set aside earlier, to apply in this step too. If set, the DuckDB table named by `asideOf` is created. */
  readonly aside?: SetAside | undefined
  readonly upserted: ChangeOptions['upserted']
  readonly revived?: ChangeOptions['revived']
  readonly nowMs: number
  /** Converts Base64 decimals to numbers. Not for rows that are stored, whose columns keep the types of the topic's table. */
  readonly scalesDecimals?: boolean
}

export interface ReadStep extends ReadChanges {
  readonly columns: readonly NextColumn[]
  /** The columns of the topic's table that the database has dropped. */
  readonly dropped: ReadonlySet<string>
  /** Whether the stored files do not fit `columns`, and must all be rewritten. */
  readonly changesStored: boolean
  /** Whether the schema registry did not answer, so that a schema change may be missing. */
  readonly isDoubtful: boolean
  /** Whether the notes were not in the store. */
  readonly lacksNotes: boolean
  setAside(path: string, ranges: ChangesToSetAside['ranges']): Promise<SetAsideChanges>
  /** `storedRows`: the result of `storedRowsOf`, as a relation that is no mounted table; null if no file is touched. */
  fold(storedRows: string | null, options: Pick<ChangesToFold, 'waitsSinceMs' | 'notes'>): Promise<FoldedStep>
  /** A statement for the rows of `rows` that have keys of the step. Other columns than `needed` may be null. */
  storedRowsOf(rows: string, needed: (column: string) => boolean): string
}

export interface FoldedStep extends FoldedChanges {
  /** The facts after the step. */
  readonly facts: Facts
}

/**
 * Downloads the files of a step and reads their changes. Rejects with FileGoneError, StoreError, DeltaError, SqlError, or the reason for
 * which the job was aborted.
 */
export async function readStep(stepParts: StepParts): Promise<ReadStep> {
  const { job, id, source, values, layouts, stored, step, aside, upserted, revived, nowMs, scalesDecimals = false } = stepParts
  const { metadata } = source.state
  const shape = shapeOf(metadata, source.fields, stored.facts.isDatabase)
  const isReplaced = stored.files.length === 0 && stored.facts.shape !== shape.kind
  const unscaled = nextColumns(isReplaced ? [] : stored.columns, shape)
  const copies = await job.download({ ...source, files: step.files })
  const isPartitioned = source.partitionColumns.length > 0
  const files = copies.map((copy, at) => ({ ...copy, partition: isPartitioned ? (step.files[at]!.partition ?? -1) : -1 }))
  const noted = await notesOf(job, id, source, stored, unscaled)
  const parts = [noted, aside === undefined ? null : await takeAside(job, id, aside, stored, unscaled)].filter(part => part !== null)
  const notes = parts.length === 0 ? null : `(${parts.join(' UNION ALL ')})`
  const readWith = (keyIds: Facts['keyIds']): Promise<ReadChanges> =>
    job.changes('read', {
      id,
      files,
      notes,
      fileKeys: stored.files.map(file => fileFactsOf(file)!.key),
      options: {
        ranges: step.ranges,
        isLast: step.isLast,
        facts: { ...stored.facts, shape: shape.kind, keyIds },
        envelopes: envelopesOf(metadata),
        lists: listsOf(metadata),
        columns: shape.columns.map(({ field }) => field.name),
        upserted,
        revived,
        nowMs,
      },
    })
  const first = await readWith(stored.facts.keyIds)
  const keyFacts = await job.unlessEnded(followKeyIds(stored, first.seen.keyIds, `${metadata.name}-key`, layouts))
  const read = hasAliases(keyFacts?.keyIds) ? await readWith(keyFacts!.keyIds) : first
  const all = unscaled.map((column): NextColumn => {
    const decimal = scalesDecimals && read.declared.length > 0 ? asDecimal(column.field.name, source.fields, read.declared) : null
    return decimal === null ? column : { ...column, field: { ...column.field, type: decimal.type }, value: decimal.value, isScaled: true }
  })
  const columnOf = columnFinder(shape)
  const { schema, keysHaveIds, isDoubtful } = await job.unlessEnded(followSchema(withNumbers(read.facts), read.seen, layouts, columnOf))
  const followed = {
    ...withNumbers(read.facts),
    ...schema,
    ...keyFacts,
    renames: schema.renames?.filter(({ from }) => all.some(({ field }) => field.name === from)),
    drops: schema.drops?.filter(({ column }) => all.some(({ field }) => field.name === column)),
  }
  const dropped = droppedColumnsOf(followed)
  // A field that has had several types has a column for each.
  for (const { field } of dropped.size === 0 ? [] : shape.columns)
    if (dropped.has(columnOf(fieldOf(field, shape.kind !== 'envelopes')))) dropped.add(field.name)
  const columns = all.filter(({ field }) => !dropped.has(field.name))
  const fields = columns.map(({ field }) => field)
  const records = files.length === 0 ? null : recordsOf(files, source, columns, shape)
  const facts = {
    ...followed,
    names: shape.names,
    ...formatFactsOf(stored.facts, shape, columns, values === undefined || values.format === 'bytes'),
  }
  const earlierNames = read.leftOut.map(name => [name, earlierNamesOf(name, facts)] as const).filter(([, names]) => names.length > 0)
  return {
    ...read,
    facts,
    signs: { ...read.signs, keysHaveIds: read.signs.keysHaveIds || keysHaveIds },
    leftOut: [...read.leftOut, ...earlierNames.flatMap(([, names]) => names)],
    isDoubtful: isDoubtful || keyFacts === null,
    columns,
    dropped,
    changesStored: changesStored(all) || all.some(({ field, from }) => from !== null && dropped.has(field.name)),
    lacksNotes: stored.notes !== null && noted === null,
    setAside: (path, ranges) => job.changes('setAside', { id, columns: fields, records, path, ranges }),
    async fold(storedRows, options) {
      const folded = await job.changes('fold', { id, columns: fields, records, stored: storedRows, earlierNames, ...options })
      return { ...folded, facts: withNumbers({ ...facts, reinsert: folded.reinsert, tables: folded.tables }) }
    },
    storedRowsOf(rows, needed) {
      // All columns are needed in two cases: a row that gets a late value keeps its other values, and if the topic has changes of several
      // tables, all rows of a key are written when one of them changes.
      const isWhole =
        isRouted(facts) || read.touched.some(at => fileFactsOf(stored.files[at]!)!.flaws.some(flaw => flaw.startsWith(BORROWED)))
      const values = columns.map(column => (isWhole || needed(column.field.name) ? storedValue(column) : nullAs(column.field)))
      const list = [
        rankColumn,
        `row_number() OVER () AS ${placeColumn}`,
        namesOf([...momentColumns, flawsColumn]),
        ...(isWhole ? [namesOf(messageColumns)] : messageColumns.map(nullAs)),
        ...values,
      ]
      return `SELECT ${list.join(', ')} FROM ${rows} JOIN ${keysOf(id)} USING (${keyColumn.name})`
    },
  }
}

/** Returns a function from a field to its column. A field whose type has changed has several columns; the newest has the shortest name. */
function columnFinder({ kind, columns }: Shape): (field: string) => string {
  const longestFirst = columns.map(({ field }) => field).sort((a, b) => b.name.length - a.name.length)
  const names = new Map(longestFirst.map(field => [fieldOf(field, kind !== 'envelopes'), field.name]))
  return field => names.get(field) ?? field
}

function recordsOf(
  files: readonly { readonly path: string; readonly partition: number }[],
  { fields, partitionColumns }: Source,
  columns: readonly NextColumn[],
  { kind, parts = [] }: Shape,
): string {
  const partition = `[${files.map(file => file.partition).join(', ')}][file_index::BIGINT + 1] AS "partition"`
  const rows = rowsOfFiles(
    files.map(({ path }) => path),
    fields.filter(({ name }) => !partitionColumns.includes(name)),
    partitionColumns.length > 0 ? [partition] : [],
  )
  const values = columns.map(({ field, value }) => (value === null ? nullAs(field) : `${value} AS ${identifier(field.name)}`))
  const [value, schema] = messageColumns
  const message = [`"value" AS ${value.name}`, `CASE WHEN "value" IS NOT NULL THEN ${idHeader} END AS ${schema.name}`]
  return `(SELECT ${[placeColumn, ...values, ...(kind === 'records' ? messageColumns.map(nullAs) : message)].join(', ')} FROM ${withParts(rows, parts)})`
}

async function notesOf(job: Job, id: string, { store }: Source, stored: Stored, columns: readonly NextColumn[]): Promise<string | null> {
  const bytes = stored.notes === null ? null : await job.unlessEnded(provingAbsence(store).get(stored.notes))
  if (bytes === null) return null
  const path = `${id} notes.parquet`
  await writeFile(join(job.folder, path), bytes)
  return `SELECT ${placeColumn}, ${noteValuesOf(columns)} FROM ${rowsOfFiles([path], notedColumnsOf(stored))}`
}

/**
 * Loads the changes that were set aside into a DuckDB table, and returns a statement with the same columns as that of `notesOf`. Their
 * numbers in `placeColumn` follow those of the notes.
 */
async function takeAside(job: Job, id: string, aside: SetAside, stored: Stored, columns: readonly NextColumn[]): Promise<string> {
  const rows = rowsOfFiles(aside.paths, [...notedColumnsOf(stored), rangeColumn])
  const select = `SELECT ${noteValuesOf(columns)} FROM ${rows} WHERE ${rangeColumn.name} BETWEEN ${aside.first} AND ${aside.last}`
  await job.execute(
    `CREATE OR REPLACE TABLE ${asideOf(id)} AS SELECT ${2 ** 31} + row_number() OVER () AS ${placeColumn}, * FROM (${select})`,
  )
  return `FROM ${asideOf(id)}`
}

/** Only Bayou reads notes, so they have the internal names. */
function notedColumnsOf({ columns }: Stored): DeltaField[] {
  return [...columns.map(column => ({ ...column, physicalName: column.name })), ...storedColumns, ...noteColumns]
}

function noteValuesOf(columns: readonly NextColumn[]): string {
  return [namesOf([...storedColumns, ...noteColumns]), ...columns.map(storedValue)].join(', ')
}
