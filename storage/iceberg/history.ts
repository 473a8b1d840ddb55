/**
 * Turns the Delta commits since the last *publication* (a numbered version of the table's Iceberg metadata) into Iceberg snapshots: one for
 * each commit that changed rows, so that a time selects what the table held then, and an `append` for each flush, which is what incremental
 * readers look for. Merges become one `replace` at the end; other rewrites are a `replace` in their place.
 */
import { crc32 } from 'node:zlib'
import type { AddFile, Commit } from '../delta/actions.ts'
import type { CheckpointEngine } from '../delta/checkpoint-engine.ts'
import { DeltaError } from '../delta/errors.ts'
import { isOwnCommit } from '../delta/foreign-files.ts'
import { loadTable, readCommits } from '../delta/load.ts'
import { Snapshot, dataFileKey, sharingColumnStats } from '../delta/snapshot.ts'
import type { TableFile } from '../delta/snapshot.ts'
import { stateOf } from '../delta/table-state.ts'
import type { TableState } from '../delta/table-state.ts'
import type { Env } from '../env.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { eachInSteps, runInSlices } from '../tasks/time-slices.ts'
import type { TimeSlice } from '../tasks/time-slices.ts'
import { NotIcebergError } from './errors.ts'
import { FileGrouper, checksumOf } from './file-groups.ts'
import type { FileGroup } from './file-groups.ts'
import { shapeOf } from './metadata.ts'
import type { Publication, TableShape } from './metadata.ts'
import { keepsAll } from './schema.ts'

export interface HistoryDependencies {
  readonly store: ObjectStore
  readonly env: Env
  readonly checkpoints: CheckpointEngine
}

export type Operation = 'append' | 'replace' | 'delete' | 'overwrite'
export type Files = Pick<TableState, 'files' | 'partitionSpan'>

interface Moment {
  readonly operation: Operation
  /** The version of the Delta table. */
  readonly version: number
  readonly timeMs: number
  /** Whether the table had rows since the previous step that no snapshot shows. */
  readonly followsGap: boolean
}

/** A snapshot to write: either the files added to the previous snapshot, or all files of the table. */
export type SnapshotStep = Moment & ({ readonly added: Files } | { readonly whole: Files; readonly groups: readonly FileGroup[] })

export interface History {
  readonly steps: readonly SnapshotStep[]
  /** Until this time the table had the files of the last publication. */
  readonly sinceMs: number
}

export interface Target {
  readonly state: TableState
  readonly groups: readonly FileGroup[]
  readonly shape: TableShape
  /** Files that were removed from the table before this time may have been deleted. */
  readonly keptSinceMs: number
}

interface Change extends Moment {
  readonly adds: readonly AddFile[]
  readonly isMerge: boolean
}

const COMMITS_MAX = 4096
const ADDED_FILES_MAX = 50_000
/** Most snapshots for one publication; each costs two PUTs. Earlier changes are combined. */
const STEPS_MAX = 64
/**
 * A deletion or rewrite that is not the last change requires loading the table at its version. These limit the number of such loads, and
 * their total files.
 */
const [LOADS_MAX, LOADED_FILES_MAX] = [8, 200_000]
/** Most manifests of single appends. Beyond this, their files are regrouped with the others. */
const APPENDED_MANIFESTS_MAX = 64

/** Returns null if the log does not tell how the table came from `before` to the target. Throws StoreError. */
export async function historySince(
  before: Publication,
  target: Target,
  deps: HistoryDependencies,
  timeSlice: TimeSlice,
): Promise<History | null> {
  try {
    const changes = await changesSince(before, target, deps)
    return changes && (await historyOf(changes, before, target, deps, timeSlice))
  } catch (error) {
    // An earlier version cannot be read or described. The target does not depend on it.
    if (error instanceof DeltaError || error instanceof NotIcebergError) return null
    throw error
  }
}

async function changesSince({ bayou }: Publication, target: Target, deps: HistoryDependencies): Promise<Change[] | null> {
  const { state, shape, keptSinceMs } = target
  const commits = state.version - bayou.deltaVersion
  if (bayou.logCreatedTime !== (state.metadata.createdTime ?? null) || commits <= 0 || commits > COMMITS_MAX) return null
  const changes: Change[] = []
  let [next, files] = [bayou.deltaVersion + 1, 0]
  for await (const { version, commit } of readCommits(deps, state.location, next, state.version)) {
    const { metadata, commitInfo } = commit
    if (version !== next++) return null
    if (metadata !== undefined && !keepsAll(shapeOf({ ...state, metadata }, null).schema.fields, shape.schema.fields)) return null
    if (commit.adds.length + commit.removes.length === 0) continue
    const operation = operationOf(commit)
    const adds = operation === 'append' ? commit.adds : []
    const timeMs = Math.floor(Math.min(Number(commitInfo?.timestamp), deps.env.clock.now()))
    if (Number.isNaN(timeMs) || timeMs < keptSinceMs || (files += adds.length) > ADDED_FILES_MAX) return null
    changes.push({ operation, version, timeMs, adds, isMerge: operation === 'replace' && isMerge(commit), followsGap: false })
  }
  return next > state.version ? changes : null
}

function operationOf({ adds, removes }: Commit): Operation {
  if (![...adds, ...removes].some(({ dataChange }) => dataChange)) return 'replace'
  if (removes.length === 0 && adds.every(add => add.dataChange && add.deletionVector === undefined)) return 'append'
  return adds.length === 0 ? 'delete' : 'overwrite'
}

/**
 * Only our merges are known to leave every value unchanged. Other commits without `dataChange` may not: a hand-over assigns offsets to
 * rows, a backfill fills their columns, and another program's OPTIMIZE can duplicate them.
 */
function isMerge(commit: Commit): boolean {
  return isOwnCommit(commit) && commit.commitInfo?.operationParameters?.['targetSize'] !== undefined
}

async function historyOf(
  changes: readonly Change[],
  { bayou }: Publication,
  { state, groups }: Target,
  deps: HistoryDependencies,
  timeSlice: TimeSlice,
): Promise<History | null> {
  const loadsMax = Math.min(LOADS_MAX, Math.floor(LOADED_FILES_MAX / (state.files.length + 1)))
  const ofRows = changes.filter(change => !change.isMerge)
  const kept = bounded(ofRows, loadsMax)
  const steps: SnapshotStep[] = []
  let { checksum = 0, appendedManifests = 0 } = bayou
  for (const change of kept) {
    const { adds, isMerge: _, ...moment } = change
    if (change.operation === 'append') {
      const added = await filesOf(adds, state, deps)
      if (added.files.some(file => file.records === undefined || dataFileKey('', file) === null)) return null
      checksum = added.files.reduce((sum, { key }) => sum ^ crc32(key), checksum)
      appendedManifests++
      steps.push({ ...moment, added })
      continue
    }
    const whole = change === kept.at(-1) ? state : await stateAt(state, change.version, deps)
    const step = { ...moment, whole, groups: whole === state ? groups : await new FileGrouper().group(whole.files, timeSlice) }
    checksum = checksumOf(step.groups)
    appendedManifests = 0
    steps.push(step)
  }
  const isReached = checksum === checksumOf(groups)
  // Without merges, the steps must lead to the target's files. If they do not, another writer has replaced a commit that was already
  // published.
  if (!isReached && ofRows.length === changes.length) return null
  const timeMs = changes.at(-1)?.timeMs ?? Math.floor(deps.env.clock.now())
  if (!isReached || steps.length === 0 || appendedManifests > APPENDED_MANIFESTS_MAX)
    steps.push({ operation: 'replace', version: state.version, timeMs, followsGap: false, whole: state, groups })
  return { steps, sinceMs: changes[0]?.timeMs ?? timeMs }
}

/** Keeps the newest changes. The older ones are combined into one append, and one overwrite or replace. */
function bounded(changes: readonly Change[], loadsMax: number): readonly Change[] {
  const loaded = changes.flatMap(({ operation }, at) => (operation === 'append' || at === changes.length - 1 ? [] : [at]))
  const end = Math.max(changes.length - STEPS_MAX, (loaded.at(-loadsMax - 1) ?? -1) + 1)
  if (end <= 1) return changes
  const early = changes.slice(0, end)
  const moment = { ...early.at(-1)!, followsGap: true }
  const adds = early.flatMap(change => change.adds)
  const others = early.filter(({ operation }) => operation !== 'append')
  const rest: Operation = others.every(change => change.operation === 'replace') ? 'replace' : 'overwrite'
  return [
    ...(adds.length === 0 ? [] : [{ ...moment, operation: 'append' as const, adds }]),
    ...(others.length === 0 ? [] : [{ ...moment, operation: rest, adds: [] }]),
    ...changes.slice(end),
  ]
}

async function filesOf(adds: readonly AddFile[], { metadata }: TableState, { env }: HistoryDependencies): Promise<Files> {
  const snapshot = new Snapshot()
  await runInSlices(env.clock, snapshot.absorbInSteps({ metadata, adds }, 0))
  return { files: [...snapshot.allFiles()], partitionSpan: file => snapshot.partitionSpan(file) }
}

/** Loads an earlier version of a table, which shares the statistics of its files with the later one. */
async function stateAt(
  { location, files }: TableState,
  version: number,
  { store, env, checkpoints }: HistoryDependencies,
): Promise<TableState> {
  const known = new Map<string, TableFile>()
  await runInSlices(
    env.clock,
    eachInSteps(files, file => known.set(file.key, file)),
  )
  const { snapshot } = await loadTable(store, env.clock, location, checkpoints, {
    toVersion: version,
    columnStatsOf: sharingColumnStats(key => known.get(key)),
  })
  if (snapshot.version !== version) throw new DeltaError('truncated', `${location}: version ${version} is gone`)
  return stateOf({ location, snapshot })
}
