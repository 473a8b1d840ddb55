/** A *trial write* tests whether the store takes an object of some size in a lane. The object is deleted at once. */
import type { Env } from '../env.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { laneTrialKey } from '../paths.ts'
import type { LaneId } from './types.ts'

/** The size of the first small trial before a large one, and the factor from each to the next. */
const STEP_BYTES_MIN = 128 * 1024
const STEP_FACTOR = 4

/**
 * The sizes of the smaller trials that must succeed before one of `bytes`. The network may be slow, and socket buffers keep sending a write
 * that was given up.
 */
export function* stepsBefore(bytes: number): Generator<number> {
  for (let step = STEP_BYTES_MIN; step <= bytes / 2; step *= STEP_FACTOR) yield step
}

/** Returns whether the object was created. Throws StoreErrors. */
export async function writeTrial(
  store: ObjectStore,
  env: Pick<Env, 'uuid'>,
  lane: LaneId,
  bytes: number,
  signal: AbortSignal,
): Promise<boolean> {
  const key = laneTrialKey(lane.brokerId, lane.incarnation, env.uuid())
  const { kind } = await store.putIfAbsent(key, [new Uint8Array(bytes)], signal)
  // If the deletion fails, the object is deleted with the lane.
  store.delete([key]).catch(() => undefined)
  return kind === 'created'
}
