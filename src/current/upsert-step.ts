/**
 * One step of an upsert, which brings a current-state table up to date with its topic. A step reads a part of the topic's new records,
 * rewrites the files whose keys have changed, and writes the notes (a side file with recent deletes and waiting changes). The caller
 * commits these files later.
 */
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { Facts } from '../../storage/current/table-format.ts'
import type { AddFile } from '../../storage/delta/actions.ts'
import { Snapshot } from '../../storage/delta/snapshot.ts'
import { currentTag } from '../../storage/delta/table-file.ts'
import type { TableFile } from '../../storage/delta/table-file.ts'
import type { Env } from '../../storage/env.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { sharedFilePath } from '../../storage/paths.ts'
import { inKeyOrder, readStep } from '../sql/changes/apply.ts'
import type { ReadStep, StepParts, Stored } from '../sql/changes/apply.ts'
import type { FileChanges } from '../sql/changes/calls.ts'
import { changedOf, goneColumn, keyColumn, namesOf, outlasting, rankColumn, rowsOfFiles, storedColumns } from '../sql/changes/columns.ts'
import { storedValue } from '../sql/changes/shape.ts'
import type { NextColumn } from '../sql/changes/shape.ts'
import type { SortedRuns } from './sorted-runs.ts'

export interface UpsertStepParts extends Omit<StepParts, 'id'> {
  readonly env: Env
  /** The location of the current-state table. */
  readonly location: string
  readonly compression: string
  /** The topic's partition count. */
  readonly partitions: number
  readonly fileRows: number
  readonly runs: SortedRuns
  /** The estimated number of the topic's records after this step. */
  readonly laterRows: number
  /** The object key for the new notes file. */
  readonly notesKey: string
  /** Returns the facts (what the table knows of its topic) with which the upsert must start over, or null if it can continue. */
  readonly restartsWith: (signs: ReadStep['signs']) => Partial<Facts> | null
  /** Called for each new file before it is uploaded. */
  readonly adding: (add: AddFile) => void
}

export interface UpsertedStep {
  readonly stored: Stored
  /** The columns that the topic no longer has. */
  readonly retired: readonly string[]
  readonly waitsFromMs: number | null
  readonly lacksNotes: boolean
  /** Whether a change omitted the value of a column. */
  readonly hasLeftOut: boolean
}

/**
 * A file with more rows or bytes is split. The size is a trade-off: a change rewrites its whole file, and each file costs readers a
 * request.
 */
export const FILE_ROWS = 100_000
const FILE_BYTES = 16 * 1024 * 1024
/** A file that shrinks below this fraction of the maximum size is merged with the one before it. */
const SMALL_SHARE = 1 / 8
/**
 * How long a change waits for an earlier change that has the values that it omits. This is how long a producer retries a record by default.
 */
export const WAIT_MS = 120_000
/**
 * Writing one change to a sorted run (a scratch file of `sorted-runs.ts`) and reading it back costs as much as rewriting this many rows.
 */
const ASIDE_ROWS = 8
const NOTED_MS = 24 * 3_600_000
/** The maximum size of the files that `Copies.withOthersThan` downloads and leaves in the scratch folder for their rewrite. */
const KEPT_BYTES = 64 * 1024 * 1024
const ID = 'bayou merge'
const STORED_ROWS = '"bayou stored rows"'
const NOTES_PATH = 'new notes.parquet'

/** Files that are rewritten together with the changes to their keys, into one file or several of equal size. */
interface Group extends Omit<FileChanges, 'file'> {
  readonly files: TableFile[]
  /** Files whose rows have about the size of the new ones, if not `files`. */
  readonly like?: readonly TableFile[]
}

export async function upsertStep(parts: UpsertStepParts): Promise<UpsertedStep | { readonly restartsWith: Partial<Facts> }> {
  const { job, source, stored, runs, aside, nowMs, notesKey } = parts
  const readIt = (): Promise<ReadStep> => readStep({ ...parts, id: ID })
  const read = await (aside === undefined ? readIt() : runs.lend(job, readIt))
  if (read.isDoubtful) throw new StoreError('unavailable', 'the schema registry does not answer')
  const restartsWith = parts.restartsWith(read.signs)
  if (restartsWith !== null) return await job.changes('forget', { id: ID }).then(() => ({ restartsWith }))
  const copies = new Copies(parts)
  let touched = read.touched.map(index => stored.files[index]!)
  const isScattered = !parts.step.isLast && touched.length > 2 && sumOf(touched, 'records') > ASIDE_ROWS * read.changes
  // A step that changes column types does not start the sorted runs: it must rewrite the notes, including the changes that wait there.
  if (read.changes > 0 && (!runs.isEmpty || (isScattered && !read.changesStored))) {
    await runs.add(job, read, parts.laterRows)
    touched = []
  }
  if (touched.length > 0) {
    const rows = read.storedRowsOf(await copies.rowsOf(touched), column => read.hasMoves || read.leftOut.includes(column))
    await job.execute(`CREATE OR REPLACE TABLE ${STORED_ROWS} AS ${rows}`)
  }
  // Deletes must be noted if an older change can arrive after them. Only a database sends changes again; in other topics, only a tombstone
  // in another partition can overtake a record.
  const hasDeletes = read.facts.isDatabase || parts.partitions > 1
  const notes = { path: NOTES_PATH, isDue: read.changesStored, hasDeletes, sinceMs: nowMs - NOTED_MS }
  const waitsSinceMs = read.facts.isDatabase ? nowMs - WAIT_MS : null
  const folded = await read.fold(touched.length > 0 ? STORED_ROWS : null, { waitsSinceMs, notes })
  if (folded.hasWrittenNotes) await job.unlessEnded(source.store.put(notesKey, [await readFile(join(job.folder, NOTES_PATH))]))

  const stays = outlasting(stored.facts, folded.facts)
  const due = read.changesStored ? stored.files : stays === 'true' ? [] : await copies.withOthersThan(stays)
  const groups = groupsOf(stored.files, folded.files, new Set(due), parts.fileRows)
  for (const [at, group] of groups.entries())
    if (due.length === 0 && (await isAppended(parts, group, copies))) groups[at] = { ...group, files: [], like: group.files }
  const retired = read.columns.filter(({ value }) => value === null).map(({ field }) => field.name)
  const written = await writeGroups(parts, groups, { read, copies, stays, isInOrder: folded.isInOrder })
  await job.changes('forget', { id: ID })
  await job.execute(`DROP TABLE IF EXISTS ${STORED_ROWS}`)
  const replaced = new Set(groups.flatMap(({ files }) => files))
  const isMisread = stored.facts.isMisread === true || (read.signs.isDatabase && !read.facts.isDatabase)
  return {
    stored: {
      facts: { ...folded.facts, isMisread: isMisread || undefined },
      columns: read.columns.map(({ field }) => field),
      files: inKeyOrder([...stored.files.filter(file => !replaced.has(file)), ...written]),
      notes: folded.hasWrittenNotes ? notesKey : stored.notes,
    },
    retired,
    waitsFromMs: folded.waitsFromMs,
    lacksNotes: read.lacksNotes,
    hasLeftOut: read.leftOut.length > 0,
  }
}

/** Groups the files to rewrite. `due` has the files that must be rewritten even without changes. */
function groupsOf(files: readonly TableFile[], changes: readonly FileChanges[], due: ReadonlySet<TableFile>, fileRows: number): Group[] {
  if (files.length === 0) return changes.map(change => ({ ...change, files: [] }))
  const byFile = new Map(changes.map(change => [change.file, change]))
  const groups: Group[] = []
  for (const [index, file] of files.entries()) {
    if (!byFile.has(index) && !due.has(file)) continue
    const { first, end, growth } = byFile.get(index) ?? { first: Infinity, end: 0, growth: 0 }
    const rows = file.records! + growth
    const isSmall =
      growth < 0 && rows > 0 && Math.max(rows / fileRows, (file.objectBytes * rows) / file.records! / FILE_BYTES) < SMALL_SHARE
    if (!isSmall || index === 0) {
      groups.push({ files: [file], first, end, growth })
      continue
    }
    const before = groups.at(-1)?.files.at(-1) === files[index - 1] ? groups.pop()! : { files: [files[index - 1]!], first, end, growth: 0 }
    groups.push({ files: [...before.files, file], first: Math.min(before.first, first), end, growth: before.growth + growth })
  }
  return groups
}

/** Whether a file can stay as it is, because its changes are new rows that follow its last key and fill files of their own. */
async function isAppended({ job, fileRows }: UpsertStepParts, group: Group, copies: Copies): Promise<boolean> {
  const { files, growth } = group
  if (files.length !== 1 || growth < SMALL_SHARE * fileRows || files[0]!.records! + growth <= fileRows) return false
  const [last, first] = [
    `SELECT max(${keyColumn.name}) FROM ${await copies.rowsOf(files)}`,
    `SELECT min(${keyColumn.name}) FROM ${changesOf(group)}`,
  ]
  return (await job.select(`SELECT 1 WHERE (${last}) < (${first})`, 1)).rowCount > 0
}

function changesOf({ first, end }: Group): string {
  return `(FROM ${changedOf(ID)} WHERE ${rankColumn} >= ${Math.min(first, end)} AND ${rankColumn} < ${end})`
}

async function writeGroups(
  { job, env, source, step, location, compression, fileRows, adding }: UpsertStepParts,
  groups: readonly Group[],
  { read, copies, stays, isInOrder }: { read: ReadStep; copies: Copies; stays: string; isInOrder: boolean },
): Promise<TableFile[]> {
  const columns = read.columns.map(({ field }) => field)
  const names = namesOf([...columns, ...storedColumns])
  const lost = lostColumns(read.columns, read.facts)
  const adds: AddFile[] = []
  // Each file is uploaded while the next ones are written.
  let storing: Promise<unknown> = Promise.resolve()
  try {
    for (const group of groups) {
      const { files, growth, like = files.length > 0 ? files : step.files } = group
      const rows = sumOf(files, 'records') + growth
      const bytes = (rows * sumOf(like, 'objectBytes')) / Math.max(1, sumOf(like, 'records'))
      const pieces = Math.max(1, Math.ceil(Math.max(rows / fileRows, Math.min(rows, bytes / FILE_BYTES))))
      // Several pieces are each sorted when they are written.
      const parts = [
        `(SELECT ${names} FROM ${changesOf(group)} WHERE NOT ${goneColumn}${pieces > 1 || isInOrder ? '' : ` ORDER BY ${rankColumn}`})`,
      ]
      const values = `${read.columns.map(storedValue).join(', ')}, ${namesOf(storedColumns)}`
      if (files.length > 0)
        parts.unshift(`SELECT ${values} FROM ${await copies.rowsOf(files)} ANTI JOIN ${changesOf(group)} USING (${keyColumn.name})`)
      const all = `(FROM (${parts.join(' UNION ALL ')}) WHERE ${stays})`
      const written = await job.changes('write', {
        rows: all,
        columns,
        lost,
        pieces,
        isInOrder: isInOrder && files.length === 0,
        compression,
      })
      await copies.free(files)
      for (const { path, stats, facts } of written) {
        const parquet = await readFile(join(job.folder, path))
        const file = { path: sharedFilePath(env.uuid()), size: parquet.length, modificationTime: env.clock.now() }
        const add = { ...file, partitionValues: {}, dataChange: true, stats, tags: { [currentTag]: JSON.stringify(facts) } }
        adding(add)
        adds.push(add)
        await storing
        storing = source.store.put(`${location}/${add.path}`, [parquet])
        storing.catch(() => {})
      }
    }
  } finally {
    await storing
  }
  const snapshot = new Snapshot()
  snapshot.absorb({ adds }, 0)
  return [...snapshot.allFiles()]
}

/** The columns that the topic or the database no longer has. */
function lostColumns(columns: readonly NextColumn[], { renames = [] }: Facts): string[] {
  return columns.flatMap(({ field: { name }, value }) => (value === null || renames.some(({ from }) => from === name) ? name : []))
}

function sumOf(files: readonly TableFile[], measure: 'records' | 'objectBytes'): number {
  return files.reduce((sum, file) => sum + (file[measure] ?? 0), 0)
}

/** Local copies of the table's files in the scratch folder, downloaded on demand. */
class Copies {
  readonly #parts: UpsertStepParts
  readonly #paths = new Map<TableFile, string>()

  constructor(parts: UpsertStepParts) {
    this.#parts = parts
  }

  /** Downloads the files if needed, and returns an SQL relation of their rows. */
  async rowsOf(files: readonly TableFile[]): Promise<string> {
    const { job, source, location, stored } = this.#parts
    const missing = files.filter(file => !this.#paths.has(file))
    const copies = missing.length === 0 ? [] : await job.download({ ...source, location, files: missing })
    for (const [at, { path }] of copies.entries()) this.#paths.set(missing[at]!, path)
    return rowsOfFiles(
      files.map(file => this.#paths.get(file)!),
      [...stored.columns, ...storedColumns],
    )
  }

  /** The files with a row that fails the condition. */
  async withOthersThan(condition: string): Promise<TableFile[]> {
    const { job, stored } = this.#parts
    const found: TableFile[] = []
    for (const file of stored.files) {
      const wasThere = this.#paths.has(file)
      const { rowCount } = await job.select(`SELECT 1 FROM ${await this.rowsOf([file])} WHERE NOT (${condition}) LIMIT 1`, 1)
      if (rowCount > 0) found.push(file)
      if (!wasThere && (rowCount === 0 || sumOf(found, 'objectBytes') > KEPT_BYTES)) await this.free([file])
    }
    return found
  }

  async free(files: readonly TableFile[]): Promise<void> {
    for (const file of files) {
      await rm(join(this.#parts.job.folder, this.#paths.get(file)!))
      this.#paths.delete(file)
    }
  }
}
