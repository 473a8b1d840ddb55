/**
 * `bayou doctor --verify`: reads the objects of a store whose journal is readable, and reports the consequences of each lost or damaged
 * one.
 */
import { availableParallelism } from 'node:os'
import { atOnce } from '../../storage/tasks/at-once.ts'
import { flushAppId } from '../../storage/delta/app-ids.ts'
import { ThreadedCheckpointEngine } from '../../storage/delta/checkpoint-engine.ts'
import type { CheckpointEngine } from '../../storage/delta/checkpoint-engine.ts'
import { readHint } from '../../storage/delta/checkpoint-hint.ts'
import { DeltaError } from '../../storage/delta/errors.ts'
import { loadTable, withoutColumnStats } from '../../storage/delta/load.ts'
import type { LoadedTable } from '../../storage/delta/load.ts'
import { checkpointKey, lastCheckpointKey, listLog } from '../../storage/delta/log-files.ts'
import type { SnapshotView } from '../../storage/delta/snapshot.ts'
import type { Env } from '../../storage/env.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { JournalFloor } from '../../storage/journal/floor.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import { storedTopics } from '../../storage/journal/soft-deleted-topics.ts'
import { isAttached } from '../../storage/journal/locations.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { ParquetWorkers } from '../../storage/parquet/threads/parquet-workers.ts'
import { currentLocation, deltaCommitKey, deltaLogPrefix, journalPrefix, schemaLogPrefix, sharedFilesFolder } from '../../storage/paths.ts'
import type { TopicId } from '../../storage/types.ts'
import { checkOffsetLog } from './attached.ts'
import { checkDataFiles } from './data-files.ts'
import type { FileCheck } from './data-files.ts'
import { checkChangeData, checkCurrentFiles, checkIceberg, rebuildAdvice } from './derived.ts'
import { ok, orFine, sentence } from './finding.ts'
import type { Finding } from './finding.ts'
import { groupsAhead, readCommits } from './groups-ahead.ts'
import { checkHints } from './hints.ts'
import { checkLanes, remakeAdvice } from './lanes.ts'
import { checkEntries } from './log-entries.ts'
import { checkNewestEntries } from './newest-entries.ts'

const TABLES_AT_ONCE = 2
const THREADS_MAX = 4

export interface Verification {
  /** A view of the store that routes the keys of lanes to their lane stores. */
  readonly store: ObjectStore
  readonly env: Env
  readonly journal: Journal
  readonly withRepair: boolean
  /** False if the registry has a finding already. */
  readonly areSchemasReadable: boolean
  readonly onProgress: (text: string) => void
}

/** Logs that cannot be read at all are left out, since the doctor reports those even without `--verify`. Throws StoreError. */
export async function verifyStore({ store, env, journal, withRepair, areSchemasReadable, onProgress }: Verification): Promise<Finding[]> {
  const { clock } = env
  const { state } = journal
  const checkpoints = new ThreadedCheckpointEngine(clock)
  const parquet = new ParquetWorkers({ threads: Math.min(THREADS_MAX, availableParallelism()) })
  const read = (location: string): Promise<LoadedTable | DeltaError> => loaded(store, env, location, checkpoints)
  const load = async (location: string): Promise<SnapshotView | null> => {
    const table = await read(location)
    return table instanceof DeltaError ? null : table.snapshot
  }
  const check = { store, env, journal, state, parquet, withRepair, read, load, tableEnds: new Map<TopicId, number[]>() }
  const topics = [...storedTopics(state)]
  try {
    const ofTopics: Finding[][] = []
    await atOnce(TABLES_AT_ONCE, topics, async topic => {
      onProgress(`Verifying table ${ofTopics.length + 1} of ${topics.length}`)
      if (isAttached(topic)) ofTopics.push(await checkOffsetLog(check, topic))
      else ofTopics.push([...(await checkTable(check, topic)), ...(await checkCurrentTable(check, topic))])
    })
    onProgress('Verifying the write-ahead log')
    // Commits are read before the end offsets, so that a running group cannot seem to be ahead of its partitions.
    const commits = await readCommits(check)
    const { findings: ofLanes, ends } = await checkLanes(
      check,
      topics.filter(topic => !isAttached(topic)),
    )
    onProgress('Verifying the metadata')
    const ofStore = { subject: 'store', format: 'json' } as const
    const floor = (): Promise<number> => new JournalFloor(store, clock).read()
    return [
      ...orFine(
        ofTopics.flat(),
        ok('table.file', 'tables', 'All data files and deletion vectors that the Delta logs reference are intact.'),
      ),
      ...ofLanes,
      ...groupsAhead(check, commits, ends),
      ...(await checkEntries(store, { ...ofStore, id: 'store.journal', prefix: journalPrefix, floor })),
      ...(areSchemasReadable ? await checkEntries(store, { ...ofStore, id: 'store.schemas', prefix: schemaLogPrefix }) : []),
      ...(await checkNewestEntries(check)),
      ...(await checkHints(check)),
    ]
  } finally {
    await Promise.all([checkpoints.close(), parquet.close()])
  }
}

interface TableCheck extends FileCheck {
  readonly read: (location: string) => Promise<LoadedTable | DeltaError>
  /** `checkTable` fills this with each table's end offsets, for the check of the lanes. */
  readonly tableEnds: Map<TopicId, number[]>
}

async function checkTable(check: TableCheck, topic: TopicRecord): Promise<Finding[]> {
  const { id, name, location, partitions } = topic
  const subject = `topic ${name}`
  const { snapshot, findings, failure } = await checkLog(check, subject, location, remakeAdvice(location))
  if (failure === null)
    check.tableEnds.set(
      id,
      Array.from({ length: partitions }, (_, partition) => snapshot?.txn(flushAppId(id, partition)) ?? 0),
    )
  if (snapshot === null) return findings
  return [
    ...findings,
    ...(await checkDataFiles(check, topic, snapshot)),
    ...(await checkChangeData(check, topic, snapshot)),
    ...(await checkIceberg(check, subject, location)),
  ]
}

/** Checks the current-state table if its folder exists, since the table remains when the topic config that enabled it is removed. */
async function checkCurrentTable(check: TableCheck, topic: TopicRecord): Promise<Finding[]> {
  const [subject, location] = [`current state of ${topic.name}`, currentLocation(topic.location)]
  if (location === null || (await check.store.list(`${location}/`, { limit: 1 })).length === 0) return []
  const advice = rebuildAdvice(location)
  const { snapshot, findings, failure } = await checkLog(check, subject, location, advice)
  if (failure !== null && failure.kind !== 'missing')
    return [{ id: 'table.log', severity: 'error', subject, message: sentence(`The Delta log cannot be read: ${failure.message}`), advice }]
  if (snapshot === null) return findings
  return [...findings, ...(await checkCurrentFiles(check, subject, location, snapshot)), ...(await checkIceberg(check, subject, location))]
}

/** Checks a table's Delta log. If both `snapshot` and `failure` are null, the table was never created, or nothing is left of it. */
async function checkLog(
  { store, read }: TableCheck,
  subject: string,
  location: string,
  advice: string,
): Promise<{ snapshot: SnapshotView | null; findings: Finding[]; failure: DeltaError | null }> {
  const about = { id: 'table.log', subject }
  const hasFiles = (await store.list(`${location}/${sharedFilesFolder}/`, { limit: 1 })).length > 0
  const [hasHint, hint] = [(await store.head(lastCheckpointKey(location))) !== null, await readHint(store, location)]
  const newest = (await listLog(store, location, 0)).checkpoints.at(-1)
  const table = await read(location)
  if (table instanceof DeltaError) {
    if (table.kind !== 'missing' || !hasFiles) return { snapshot: null, findings: [], failure: table.kind === 'missing' ? null : table }
    const finding = { ...about, severity: 'error', message: 'The table has data files, but its Delta log is missing.', advice } as const
    return { snapshot: null, findings: [finding], failure: table }
  }
  const { snapshot, checkpointVersion } = table
  const findings = await checkEntries(store, { ...about, prefix: deltaLogPrefix(location), format: 'delta' })
  const warn = (problem: string): void => {
    const message = `${problem}. No records are lost, but other Delta readers may fail until the next checkpoint is written.`
    findings.push({ ...about, severity: 'warning', message, advice: null })
  }
  if (hint !== null && hint.version > snapshot.version) {
    const message = `${deltaCommitKey(location, snapshot.version + 1)} and all later commits are missing: _last_checkpoint shows that the Delta log had reached version ${hint.version}.`
    findings.push({ ...about, severity: 'error', message, advice })
  } else if (newest !== undefined && newest.version > checkpointVersion) warn(`${newest.keys[0]} cannot be read`)
  else if (hint !== null && hint.version > checkpointVersion) warn(`${checkpointKey(location, hint.version)} is missing`)
  if (hasHint && hint === null) warn(`${lastCheckpointKey(location)} is damaged`)
  return { snapshot, findings, failure: null }
}

async function loaded(store: ObjectStore, env: Env, location: string, checkpoints: CheckpointEngine): Promise<LoadedTable | DeltaError> {
  try {
    return await loadTable(store, env.clock, location, checkpoints, withoutColumnStats)
  } catch (error) {
    if (error instanceof DeltaError) return error
    throw error
  }
}
