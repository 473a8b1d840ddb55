/**
 * Snapshots of the schema registry: a header, then one change per line. They only save time: without a usable one, the registry's log is
 * read from its start. They are read and written in time slices, since they can be large.
 */
import { z } from 'zod'
import { encodeChecked, parseChecked } from '../json/checked-json.ts'
import type { Clock } from '../env.ts'
import { provingAbsence } from '../objects/absence.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { schemaSnapshotKey, schemaSnapshotPrefix } from '../paths.ts'
import { TimeSlice } from '../tasks/time-slices.ts'
import { decodeChange, formatVersion } from './entries.ts'
import { RegistryState } from './registry-state.ts'

const KEPT = 2
const NEWLINE = 10
const header = z.object({ v: z.literal(formatVersion), version: z.int(), commitId: z.string(), changes: z.int() })

/** `commitId` is that of the last entry in the state. The state may change as soon as this function has returned its promise. */
export async function writeSnapshot(store: ObjectStore, clock: Clock, state: RegistryState, commitId: string): Promise<void> {
  const { version } = state
  const changes = state.changes()
  const timeSlice = new TimeSlice(clock)
  const chunks: Uint8Array[] = []
  let lines = ''
  for (const line of [{ v: formatVersion, version, commitId, changes: changes.length }, ...changes]) {
    lines += `${encodeChecked(line).toString()}\n`
    if (!timeSlice.isOver) continue
    chunks.push(Buffer.from(lines))
    lines = ''
    await timeSlice.next()
  }
  await store.put(schemaSnapshotKey(version), [...chunks, Buffer.from(lines)])
  const snapshots = await store.list(schemaSnapshotPrefix)
  await store.delete(snapshots.slice(0, -KEPT).map(({ key }) => key))
}

/** Returns the newest snapshot that is intact and belongs to the log, or the empty state. */
export async function readSnapshot(
  store: ObjectStore,
  clock: Clock,
  commitIdAt: (version: number) => Promise<string | undefined>,
): Promise<RegistryState> {
  for (const { key } of (await store.list(schemaSnapshotPrefix)).toReversed()) {
    const bytes = await provingAbsence(store).get(key)
    const found = bytes === null ? null : await decodeSnapshot(bytes, clock)
    if (found !== null && found.commitId === (await commitIdAt(found.state.version))) return found.state
  }
  return new RegistryState()
}

/** Returns null if the snapshot is damaged. */
export async function decodeSnapshot(bytes: Uint8Array, clock: Clock): Promise<{ state: RegistryState; commitId: string } | null> {
  const lines = linesOf(bytes)
  const head = header.safeParse(lines.next().value).data
  if (head === undefined) return null
  const state = new RegistryState()
  state.version = head.version
  const timeSlice = new TimeSlice(clock)
  for (let count = 0; count < head.changes; count++) {
    const change = decodeChange(lines.next().value)
    if (change === null) return null
    state.apply(change)
    if (timeSlice.isOver) await timeSlice.next()
  }
  return { state, commitId: head.commitId }
}

/** Ends at the first line that is damaged. */
function* linesOf(bytes: Uint8Array): Generator<unknown, undefined> {
  for (let at = 0, end; (end = bytes.indexOf(NEWLINE, at)) !== -1; at = end + 1) {
    try {
      yield parseChecked(bytes.subarray(at, end))
    } catch {
      return
    }
  }
}
