/** Writes snapshots of the journal's state to the store, and finds the newest usable one. */
import { provingAbsence } from '../objects/absence.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { StoreError } from '../objects/object-store.ts'
import { journalKey, journalSnapshotKey, journalSnapshotPrefix } from '../paths.ts'
import type { LogVersion } from '../types.ts'
import { decodeEntry } from './entries.ts'
import type { JournalState } from './state.ts'
import { decodeSnapshot, emptyJournalState, encodeSnapshot } from './state.ts'

const snapshotsKept = 2

export interface JournalStart {
  readonly state: JournalState
  /** The oldest objects that a start needs: the snapshot and its entry, or else the first entry. */
  readonly roots: readonly string[]
}

/** The last of these snapshots that can be read and that belongs to this journal; the empty state when there is none. */
export async function newestUsable(store: ObjectStore, snapshots: readonly { readonly key: string }[]): Promise<JournalStart> {
  for (const { key } of snapshots.toReversed()) {
    const bytes = await provingAbsence(store).get(key)
    if (bytes === null) continue
    const state = readable(bytes)
    if (state === null) continue
    const entry = await provingAbsence(store).get(journalKey(state.version))
    if (entry !== null && readableCommitId(entry, state.version) === state.commitId)
      return { state, roots: [journalKey(state.version), key] }
  }
  return { state: emptyJournalState, roots: [journalKey(1)] }
}

function readable(bytes: Uint8Array): JournalState | null {
  try {
    return decodeSnapshot(bytes)
  } catch {
    return null
  }
}

function readableCommitId(bytes: Uint8Array, version: LogVersion): string | null {
  try {
    return decodeEntry(JSON.parse(new TextDecoder().decode(bytes)), version).commitId
  } catch (error) {
    if (error instanceof StoreError || error instanceof SyntaxError) return null
    throw error
  }
}

export async function writeSnapshot(store: ObjectStore, state: JournalState, encoded = encodeSnapshot(state)): Promise<void> {
  await store.put(journalSnapshotKey(state.version), [encoded])
  const snapshots = await store.list(journalSnapshotPrefix)
  await store.delete(snapshots.slice(0, -snapshotsKept).map(object => object.key))
}
