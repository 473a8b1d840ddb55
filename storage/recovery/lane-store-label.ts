/** The label of a store that has only lanes (docs/internals/FORMATS.md). It tells that store from an empty one, and names the cluster that owns it. */
import type { Env } from '../env.ts'
import type { LaneStoreAddress } from '../journal/cluster-changes.ts'
import { jsonFields } from '../journal/json-fields.ts'
import { createOnce } from '../log/create-once.ts'
import { provingAbsence } from '../objects/absence.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { journalPrefix, laneStoreLabelKey } from '../paths.ts'

/** A lane store is not what the journal or the settings say. The message is for the operator. */
export class LaneStoreError extends Error {}

export interface LaneStoreLabel {
  readonly id: string
  readonly clusterId: string
  /** The address of the main store. A copy of that store has the same cluster id, and must not fence and delete these lanes. */
  readonly store: string
}

const LABEL_BYTES_MAX = 16 * 1024
/** The folders of the main store (docs/internals/FORMATS.md). */
const MAIN_FOLDER = /^(attached|lanes|meta|parcels|quarantine|topics)(?:\/|$)/

/** Returns null if there is no label. Throws LaneStoreError and StoreErrors. */
export async function readLabel(store: ObjectStore): Promise<LaneStoreLabel | null> {
  const bytes = await provingAbsence(store).get(laneStoreLabelKey, LABEL_BYTES_MAX)
  if (bytes === null) return null
  const where = `${laneStoreLabelKey} in ${store.description}`
  try {
    const fields = jsonFields(JSON.parse(new TextDecoder().decode(bytes)), where)
    return { id: fields.string('id'), clusterId: fields.string('clusterId'), store: fields.string('store') }
  } catch (cause) {
    throw new LaneStoreError(`${where} is damaged: it must be JSON with id, clusterId and store`, { cause })
  }
}

/** Labels a store that is not in use. Returns the label, which is another broker's if that broker wrote first. Throws like `readLabel`. */
export async function writeLabel(store: ObjectStore, env: Env, owner: Omit<LaneStoreLabel, 'id'>): Promise<LaneStoreLabel> {
  // List before reading the label: the label is written before any lane, so a lane without one means that the store has another use.
  const [used] = (await Promise.all([journalPrefix, 'lanes/'].map(prefix => store.list(prefix, { limit: 1 })))).flat()
  const other = await readLabel(store)
  if (other !== null) return other
  if (used !== undefined)
    throw new LaneStoreError(`${store.description} is in use, it has ${used.key}: lane.store needs a place of its own`)
  const label = { id: Buffer.from(env.uuid(), 'base64url').toString('hex'), ...owner }
  const body = Buffer.from(`${JSON.stringify(label)}\n`)
  const outcome = await createOnce(store, env, laneStoreLabelKey, [body], bytes => body.equals(bytes))
  return outcome.kind === 'created' ? label : await writeLabel(store, env, owner)
}

/** Throws LaneStoreError if the lanes would lie where the broker deletes objects for other reasons. Both addresses must be complete. */
export function assertApart({ address, endpoint }: LaneStoreAddress, mainAddress: string): void {
  const root = mainAddress.endsWith('/') ? mainAddress : `${mainAddress}/`
  const folder = endpoint === undefined && address.startsWith(root) ? MAIN_FOLDER.exec(address.slice(root.length))?.[1] : undefined
  if (folder !== undefined) throw new LaneStoreError(`${address} is in ${folder}/ of the main store: lane.store needs a place of its own`)
}

/** Throws LaneStoreError unless the label is that of this cluster in this main store. */
export function assertOwner(label: LaneStoreLabel, { description }: ObjectStore, clusterId: string | null, mainAddress: string): void {
  if (label.clusterId !== clusterId)
    throw new LaneStoreError(`${description} has the write-ahead log of another cluster, ${label.clusterId} in ${label.store}`)
  if (label.store !== mainAddress) {
    throw new LaneStoreError(
      `${description} belongs to the store ${label.store}, not to ${mainAddress}. A copy of a store needs a copy of its lane store; ` +
        `after a copy or a move, correct "store" in ${laneStoreLabelKey}`,
    )
  }
}
