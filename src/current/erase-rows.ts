/**
 * Removes the rows and notes that an erasure covers from a current-state table, with one commit. *Notes* are the deletes and the waiting
 * changes that the table remembers between upserts, in a file of their own. This runs no upsert, so it also works on a table that is no
 * longer maintained.
 */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { appIds, factsOf, fileFactsOf } from '../../storage/current/table-format.ts'
import type { AddFile } from '../../storage/delta/actions.ts'
import { DeltaError } from '../../storage/delta/errors.ts'
import { currentTag } from '../../storage/delta/table-file.ts'
import type { TableFile } from '../../storage/delta/table-file.ts'
import type { TableState } from '../../storage/delta/table-state.ts'
import { increment } from '../../storage/erasure/current-table.ts'
import type { CurrentMaintainer } from '../../storage/erasure/current-table.ts'
import type { ErasureOrder } from '../../storage/erasure/documents.ts'
import { removalOf } from '../../storage/maintenance/rewriting.ts'
import { provingAbsence } from '../../storage/objects/absence.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import type { KeyRule } from '../../storage/current/debezium/database-keys.ts'
import type { HashedKeys } from '../../storage/erasure/find-rows.ts'
import { FINGERPRINT_DIGITS, keyPrefix } from '../../storage/erasure/keyed-hashes.ts'
import { runsOf } from '../../storage/parquet/positions.ts'
import type { Run } from '../../storage/parquet/positions.ts'
import { notesKey, sharedFilePath } from '../../storage/paths.ts'
import { storedOf } from '../sql/changes/apply.ts'
import type { Stored } from '../sql/changes/apply.ts'
import { forgottenOf, keyColumn, momentColumns, noteColumns, rowsOfFiles, storedColumns } from '../sql/changes/columns.ts'
import type { Job } from '../sql/job.ts'
import { literal } from '../sql/sql-text.ts'
import { tableOf } from '../sql/tables.ts'
import type { Table, TableSource } from '../sql/tables.ts'
import type { UpsertParts } from './upsert.ts'

export interface EraseParts extends Pick<UpsertParts, 'env' | 'process' | 'log' | 'compression' | 'signal'> {
  readonly place: TableSource
}

const [partition, offset] = momentColumns.map(({ name }) => name)
const RUNS = "read_csv('runs.csv', header = true, columns = {p: 'INTEGER', f: 'BIGINT', l: 'BIGINT'})"
const IS_ERASED = '__delta_bayou_erased'

/** Returns whether the table had any rows or notes to erase. Rejects with the same errors as `upsert`. */
export async function eraseRows(parts: EraseParts, order: ErasureOrder): Promise<boolean> {
  const { env, process, log, place, signal } = parts
  const { state, stored } = (await readTable(parts)) ?? {}
  if (state === undefined || stored === undefined) return false
  const runs = ['p,f,l', ...runsOf(order.positions).map(({ partition: p, first, last }) => `${p},${first},${last}`)].join('\n')
  // Each file gets its own job, so that the upserts of other tables can run in between.
  const withRuns = <T>(work: (job: Job) => Promise<T>): Promise<T> =>
    process.run(job => writeFile(join(job.folder, 'runs.csv'), `${runs}\n`).then(() => work(job)), signal)
  const table = tableOf(place, state)
  const replaced = new Map<TableFile, AddFile[]>()
  for (const file of order.positions.size === 0 ? [] : stored.files) {
    const successors = await withRuns(job => rewriteFile(job, { ...table, files: [file] }, stored, parts))
    if (successors !== null) replaced.set(file, successors)
  }
  const from = state.txns.get(appIds.notes) ?? null
  const to = Math.max((from ?? 0) + 1, Math.floor(env.clock.now()) * 1000) + Math.floor(env.random() * 1000)
  const before = stored.notes === null ? null : await provingAbsence(place.store).get(stored.notes)
  const notes = before === null ? null : await withRuns(job => rewriteNotes(job, before, order))
  if (notes !== null) await place.store.put(notesKey(state.location, to), [notes])
  else if (replaced.size === 0) return false
  const change = {
    commitId: env.uuid(),
    operation: 'DELETE',
    operationParameters: { predicate: '["erased"]' },
    adds: [...replaced.values()].flat(),
    removes: Array.from(replaced.keys(), file => removalOf(file, true, env.clock.now())),
    txns: [increment(state, appIds.upserts), ...(notes === null ? [] : [{ appId: appIds.notes, from, to }])],
  } as const
  if (await log.commit(change, signal)) return true
  throw new StoreError('unavailable', 'the current-state table has changed meanwhile')
}

/**
 * Finds the partitions and offsets of the rows with the given keys (`CurrentMaintainer.findRows`). Rejects with the same errors as
 * `upsert`.
 */
export async function findRows(parts: EraseParts, keysBy: (rule: KeyRule) => HashedKeys): ReturnType<CurrentMaintainer['findRows']> {
  const { process, place, signal } = parts
  const { state, stored } = (await readTable(parts)) ?? {}
  if (state === undefined || stored === undefined) return null
  const { rule, secret, fingerprints } = keysBy(stored.facts)
  const fingerprint = `left(sha256(encode(${literal(keyPrefix(secret, rule))}) || ${keyColumn.name}), ${FINGERPRINT_DIGITS})`
  const isWanted = `${fingerprint} IN (FROM read_csv('keys.csv', header = true, columns = {k: 'VARCHAR'}))`
  const runs: Run[] = []
  for (const file of stored.files)
    await process.run(async job => {
      await writeFile(join(job.folder, 'keys.csv'), `k\n${fingerprints.join('\n')}\n`)
      const paths = (await job.download({ ...tableOf(place, state), files: [file] })).map(({ path }) => path)
      const { rows } = await job.select(
        `SELECT list([${partition}, ${offset}]) FROM ${rowsOfFiles(paths, storedColumns)} WHERE ${isWanted}`,
        1,
      )
      const [[places]] = rows as [[[number, number][] | null]]
      for (const [p, o] of places ?? []) runs.push({ partition: p, first: o, last: o })
    }, signal)
  return { rule, runs }
}

async function readTable({ log }: EraseParts): Promise<{ readonly state: TableState; readonly stored: Stored } | null> {
  const state = await log.read()
  if (state === null || factsOf(state.metadata) === null) return null
  const stored = storedOf(state)
  if (stored !== null) return { state, stored }
  throw new DeltaError('unsupported', `another program has changed the files of ${state.location}; RESTORE it, or delete its folder`)
}

/** The rows of a relation with one more column, `IS_ERASED`. */
function marked(rows: string): string {
  const join = `ASOF LEFT JOIN ${RUNS} AS runs ON t.${partition} = runs.p AND t.${offset} >= runs.f`
  return `(SELECT t.*, coalesce(t.${offset} <= runs.l, false) AS ${IS_ERASED} FROM ${rows} AS t ${join})`
}

async function hasRow(job: Job, rows: string): Promise<boolean> {
  return (await job.select(`SELECT 1 FROM ${rows} LIMIT 1`, 1)).rowCount > 0
}

/**
 * Rewrites the single file of `table` without the erased rows, and returns the uploaded replacements. Returns null if it has no erased row.
 */
async function rewriteFile(job: Job, table: Table, { columns }: Stored, { env, compression }: EraseParts): Promise<AddFile[] | null> {
  const paths = (await job.download(table)).map(({ path }) => path)
  const rows = marked(rowsOfFiles(paths, [...columns, ...storedColumns]))
  if (!(await hasRow(job, `${rows} WHERE ${IS_ERASED}`))) return null
  const others = `(FROM ${rows} WHERE NOT ${IS_ERASED})`
  // A column that is empty in all files has been dropped from the table, so it is left out.
  const lost = (fileFactsOf(table.files[0]!)!.empty ?? []).filter(name => columns.some(column => column.name === name))
  const adds: AddFile[] = []
  for (const { path, stats, facts } of await job.changes('write', { rows: others, columns, lost, pieces: 1, compression })) {
    const parquet = await readFile(join(job.folder, path))
    const file = { path: sharedFilePath(env.uuid()), size: parquet.length, modificationTime: env.clock.now() }
    await job.unlessEnded(table.store.put(`${table.location}/${file.path}`, [parquet]))
    adds.push({ ...file, partitionValues: {}, dataChange: true, stats, tags: { [currentTag]: JSON.stringify(facts) } })
  }
  return adds
}

/**
 * Returns the notes file without the erased notes, or null if none has to go. Notes of deletes hold keys and rows that no erase condition
 * can find, so all from before the request are removed. So are the waiting changes that share a key with an erased one, because compaction
 * may have removed them from the topic.
 */
async function rewriteNotes(job: Job, notes: Uint8Array, { ends }: ErasureOrder): Promise<Uint8Array | null> {
  await writeFile(join(job.folder, 'notes.parquet'), notes)
  const rows = marked("read_parquet('notes.parquet', hive_partitioning = false)")
  const isSearched = `${offset} < coalesce(list_value(${ends.join(', ')})[${partition} + 1], 0)`
  const ofErasedKey = `${keyColumn.name} IN (SELECT ${keyColumn.name} FROM ${rows} WHERE ${IS_ERASED})`
  const leaves = `(${IS_ERASED} OR ${isSearched} AND (${noteColumns[0].name} <> 'waiting' OR ${ofErasedKey}))`
  const keyed = `${rows} WHERE ${keyColumn.name} IS NOT NULL`
  if (!(await hasRow(job, `${keyed} AND ${leaves}`))) return null
  const deletes = `(FROM ${rowsOfFiles(['notes.parquet'], [...momentColumns, ...noteColumns])} WHERE ${noteColumns[0].name} <> 'waiting')`
  const others = `SELECT * EXCLUDE (${IS_ERASED}) FROM ${keyed} AND NOT ${leaves} UNION ALL BY NAME (${forgottenOf(deletes)})`
  await job.execute(`COPY (${others}) TO 'new notes.parquet' (FORMAT parquet)`)
  return await readFile(join(job.folder, 'new notes.parquet'))
}
