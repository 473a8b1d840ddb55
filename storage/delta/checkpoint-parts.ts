/**
 * Reads all files of a checkpoint. The content decides which files these are, never the name: a v2 checkpoint may have the classic name too
 * (Delta PROTOCOL, "Checkpoint Naming Scheme").
 */
import { provingAbsence } from '../objects/absence.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { deltaLogPrefix } from '../paths.ts'
import { decodePath } from './actions.ts'
import { outlineOfPart } from './checkpoint-engine.ts'
import type { CheckpointEngine } from './checkpoint-engine.ts'
import type { CheckpointPart, PartOutline } from './checkpoint-jobs.ts'
import { DeltaError } from './errors.ts'
import type { CheckpointFiles } from './log-files.ts'

/** Limit on the bytes held in memory for a checkpoint with all its parts, or for the commits after it. */
export const heldBytesMax = 1024 * 1024 * 1024

export interface WholeCheckpoint {
  /** Includes the sidecars. */
  readonly parts: readonly (CheckpointPart & { readonly key: string })[]
  /** Kinds of actions in it that Bayou does not know. Readers may skip them, but a checkpoint that is built on this one would lose them. */
  readonly unknownActions: readonly string[]
}

/** @throws DeltaError `corrupt` if a file is gone or does not fit the others; StoreError */
export async function readCheckpoint(
  store: ObjectStore,
  location: string,
  { version, keys, format }: Pick<CheckpointFiles, 'version' | 'keys' | 'format'>,
  engine: CheckpointEngine,
): Promise<WholeCheckpoint> {
  const parts: WholeCheckpoint['parts'][number][] = []
  const unknownActions = new Set<string>()
  let room = heldBytesMax
  const read = async (key: string, partFormat: CheckpointPart['format']): Promise<PartOutline> => {
    const bytes = await provingAbsence(store).get(key, room)
    if (bytes === null) throw new DeltaError('corrupt', `${key} is gone`)
    room -= bytes.length
    if (room <= 0) throw new DeltaError('corrupt', `${key}: the checkpoint has ${heldBytesMax} bytes or more`)
    parts.push({ key, format: partFormat, bytes })
    const outline = await outlineOfPart(engine, { format: partFormat, bytes }, key)
    if ((outline.version ?? version) !== version) throw new DeltaError('corrupt', `${key} is a checkpoint of version ${outline.version}`)
    for (const action of outline.unknownActions) unknownActions.add(action)
    return outline
  }
  const sidecars = new Set<string>()
  for (const key of keys) {
    // A sidecar is named relative to `_sidecars/`, or by a path of its own that ends in it.
    for (const path of (await read(key, format)).sidecars) sidecars.add(decodePath(path.slice(path.lastIndexOf('/') + 1)))
  }
  for (const name of sidecars) {
    if (/^\.{0,2}$|[/\\\0]/.test(name)) throw new DeltaError('corrupt', `${keys[0]}: ${JSON.stringify(name)} is no name of a sidecar`)
    const key = `${deltaLogPrefix(location)}_sidecars/${name}`
    const outline = await read(key, 'parquet')
    if (outline.sidecars.length + outline.unknownActions.length > 0) throw new DeltaError('corrupt', `${key} is no list of files`)
  }
  return { parts, unknownActions: [...unknownActions] }
}
