/**
 * The *mark* of a lane says below which numbers its owner has deleted everything. Listings in a bucket with versioning begin there, and so
 * pass few delete markers. It is a hint: without it, or with an older one, a listing is slower.
 */
import { encodeChecked, parseChecked } from '../json/checked-json.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { digits20, laneMarkKey } from '../paths.ts'
import type { LogVersion } from '../types.ts'
import type { LaneId } from './types.ts'

export interface LaneMark {
  readonly segments: LogVersion
  readonly checkpoints: LogVersion
}

const BYTES_MAX = 1024

/** Throws StoreError. */
export function writeMark(store: ObjectStore, { brokerId, incarnation }: LaneId, mark: LaneMark): Promise<void> {
  return store.put(laneMarkKey(brokerId, incarnation), [encodeChecked({ v: 1, ...mark })])
}

/** Returns one number of the mark; 0 if the mark is missing or damaged. Throws StoreError. */
export async function readMark(store: ObjectStore, { brokerId, incarnation }: LaneId, field: keyof LaneMark): Promise<LogVersion> {
  const bytes = await store.get(laneMarkKey(brokerId, incarnation), BYTES_MAX)
  try {
    const seq = bytes && (parseChecked(bytes) as Partial<LaneMark> | null)?.[field]
    return typeof seq === 'number' && Number.isSafeInteger(seq) ? seq : 0
  } catch (error) {
    if (error instanceof SyntaxError) return 0
    throw error
  }
}

/** The key after which a listing of numbered objects has those from `seq` on. */
export function keyBefore(folder: string, seq: LogVersion): string | undefined {
  return seq > 0 ? folder + digits20(seq - 1) : undefined
}
