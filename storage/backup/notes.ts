/** Notes in the store of a cluster that name its backups, so that brokers know them without access to their targets. */
import { provingAbsence } from '../objects/absence.ts'
import { atOnce } from '../tasks/at-once.ts'
import { listAll } from './objects.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { backupNotePrefix } from '../paths.ts'

export interface BackupNote {
  readonly id: string
  readonly target: string
  readonly startedMs: number
  /** Null if it never expires. */
  readonly expiresMs: number | null
  /** False while the backup runs, if it was interrupted, and if it lacks files that the store has lost. */
  readonly isComplete: boolean
  /** The time in its id is wrong, and a later backup has corrected `startedMs`. */
  readonly isRedated?: true
}

const noteKey = (id: string): string => `${backupNotePrefix}${id}.json`

export function writeBackupNote(store: ObjectStore, note: BackupNote): Promise<void> {
  return store.put(noteKey(note.id), [Buffer.from(JSON.stringify(note))])
}

export function deleteBackupNotes(store: ObjectStore, ids: readonly string[]): Promise<void> {
  return store.delete(ids.map(noteKey))
}

/** Returns the notes, oldest first. Those of the backups in `except` are not read. Throws StoreError. */
export async function listBackupNotes(store: ObjectStore, except: Iterable<string> = []): Promise<BackupNote[]> {
  const notes: BackupNote[] = []
  const unwanted = new Set(Array.from(except, noteKey))
  const wanted = (await listAll(store, backupNotePrefix)).filter(({ key }) => !unwanted.has(key))
  await atOnce(8, wanted, async ({ key }) => {
    const note = decodeNote(await provingAbsence(store).get(key))
    if (note !== null) notes.push(note)
  })
  return notes.sort((a, b) => a.startedMs - b.startedMs)
}

/** The note of the last backup that was completed, to any target. Throws StoreError. */
export async function newestBackupNote(store: ObjectStore): Promise<BackupNote | null> {
  // The id of a backup begins with its time, so the listing has the newest note last.
  for (const { key } of (await listAll(store, backupNotePrefix)).toReversed()) {
    const note = decodeNote(await store.get(key))
    if (note?.isComplete === true && note.isRedated !== true) return note
  }
  return null
}

/** A note is a hint, so a damaged one counts as absent. */
function decodeNote(bytes: Uint8Array | null): BackupNote | null {
  try {
    const note = JSON.parse(Buffer.from(bytes ?? []).toString()) as BackupNote
    return typeof note.id === 'string' && typeof note.startedMs === 'number' ? note : null
  } catch {
    return null
  }
}
