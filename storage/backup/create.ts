/**
 * Makes a backup: takes a *cut*, a consistent state of the cluster that is read from its store, and copies those of its objects that the
 * backup target lacks.
 */
import { DeltaError } from '../delta/errors.ts'
import { pinKey, pinLapsesMs } from '../delta/pins.ts'
import type { Env } from '../env.ts'
import type { TopicRecord } from '../journal/entries.ts'
import { isAttached } from '../journal/locations.ts'
import { LaneObjectMissingError } from '../lane/read-batches.ts'
import { LaneGapError } from '../lane/scan.ts'
import { SegmentCorruptError } from '../lane/segment.ts'
import { CheckpointsDamagedError } from '../lane/checkpoint-store.ts'
import { StoreError } from '../objects/object-store.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { pinPrefix } from '../paths.ts'
import { retry } from '../tasks/retry.ts'
import { Copier } from './copier.ts'
import type { CopyOptions } from './copier.ts'
import { takeCut } from './cut.ts'
import type { CutSource } from './cut.ts'
import { BackupError, MovedError, StaleCutError } from './errors.ts'
import { lacksFiles, lossWarningFor } from './lost-files.ts'
import { deleteBackupNotes, listBackupNotes, writeBackupNote } from './notes.ts'
import { listAll } from './objects.ts'
import { backupId, copiesOf, whileRenewed } from './target.ts'
import type { AttachedTable, BackupTarget, Manifest } from './target.ts'

const CUTS_MAX = 10
/**
 * For this long, a cut that a move, split or join has outdated does not count towards `CUTS_MAX`. A rolling restart causes many in a row.
 */
const MOVES_MS = 15 * 60_000
/** Errors that a running cluster causes occasionally, and a damaged store causes every time. */
const staleErrors = [StaleCutError, LaneObjectMissingError, LaneGapError, SegmentCorruptError, CheckpointsDamagedError, DeltaError]
const isStale = (error: unknown): error is Error => staleErrors.some(kind => error instanceof kind)

export interface BackupOptions extends CopyOptions {
  /** Null: for ever. */
  readonly keepMs: number | null
}

/** Throws BackupError and StoreError. */
export async function createBackup(source: CutSource, target: BackupTarget, options: BackupOptions): Promise<Manifest> {
  const { store, env } = source
  const startedMs = env.clock.now()
  const id = backupId(startedMs, env)
  const expiresMs = options.keepMs === null ? null : startedMs + options.keepMs
  const note = { id, target: target.store.url, startedMs, expiresMs, isComplete: false }
  const isNoted = await writeBackupNote(store, note).then(
    () => true,
    (error: unknown) => {
      if (!(error instanceof StoreError) || error.retriable) throw error
      options.warn(`the store takes no writes, so its files are not pinned, and its brokers will not know of this backup: ${error.message}`)
      return false
    },
  )
  const copy = async (): Promise<Manifest> => {
    for (const other of await target.redate(id)) {
      options.warn(`the backup ${other.id} was made by a clock that was ahead; its time is now ${new Date(other.atMs).toISOString()}`)
      const times = { startedMs: other.startedMs, expiresMs: other.expiresMs }
      if (isNoted) await writeBackupNote(store, { ...note, ...times, id: other.id, isComplete: !lacksFiles(other), isRedated: true })
    }
    const copier = await Copier.open(store, target, options)
    const attempt = async (): Promise<Manifest> => {
      options.onProgress({ step: 'Taking a cut', bytes: 0, bytesTotal: 0 })
      const cut = await takeCut(source)
      const contents = await copier.copy(id, cut)
      const { atMs, state } = cut
      const lossWarning = lossWarningFor(copier.lost)
      const warnings = lossWarning === null ? cut.warnings : [...cut.warnings, lossWarning]
      const topics = [...state.topics.values()].filter(topic => !topic.internal).length
      const bytes = copiesOf(contents).reduce((sum, one) => sum + one.bytes, 0)
      const { copiedBytes } = copier
      const summary = { id, clusterId: state.clusterId!, startedMs, atMs, expiresMs, topics, bytes, copiedBytes, warnings, lossWarning }
      const attachedTables = attachedTablesOf([...state.topics.values()])
      return await target.complete({ ...summary, ...(attachedTables.length > 0 && { attachedTables }) }, contents, copier.follows(contents))
    }
    return await untilFresh(env, attempt)
  }
  const manifest = await target.whileWriting(id, () => (isNoted ? whileRenewed(store, env, pinKey(startedMs, id), copy) : copy()))
  if (isNoted && !lacksFiles(manifest)) await writeBackupNote(store, { ...note, isComplete: true })
  return manifest
}

export function attachedTablesOf(topics: readonly TopicRecord[]): AttachedTable[] {
  return topics.filter(isAttached).map(({ name, configs }) => ({ topic: name, table: configs['bayou.attach.table'] ?? '' }))
}

/** Repeats `attempt` while its cut is outdated. Throws BackupError if that does not end. */
export async function untilFresh<T>(env: Env, attempt: () => Promise<T>): Promise<T> {
  const movesUntilMs = env.clock.monotonic() + MOVES_MS
  let failures = 0
  const when = (error: unknown): boolean =>
    isStale(error) && ((error instanceof MovedError && env.clock.monotonic() < movesUntilMs) || ++failures < CUTS_MAX)
  return await retry(env, attempt, { when, delayMs: 100, delayMaxMs: 2000 }).catch((error: unknown) => {
    if (error instanceof MovedError)
      throw new BackupError(
        `no backup was made in ${MOVES_MS / 60_000} minutes, because topics kept moving: ${error.message}`,
        'A cut needs a moment without splits, joins and starts of brokers. The log of the brokers says what moves.',
      )
    if (!isStale(error)) throw error
    throw new BackupError(
      `no backup was made in ${CUTS_MAX} tries: ${error.message}`,
      'bayou doctor --store STORE --verify finds lost files.',
    )
  })
}

/** Deletes expired pins, and the notes of backups that started before `beforeMs` and are no longer in the swept `target`. */
export async function forgetBackups(store: ObjectStore, target: BackupTarget, beforeMs: number): Promise<void> {
  const notes = await listBackupNotes(store, await target.ids())
  const gone = notes.filter(note => note.target === target.store.url && note.startedMs < beforeMs)
  await deleteBackupNotes(
    store,
    gone.map(({ id }) => id),
  )
  const lapsed = (await listAll(store, pinPrefix)).filter(({ modifiedMs }) => modifiedMs < beforeMs - pinLapsesMs)
  await store.delete(lapsed.map(({ key }) => key))
}
