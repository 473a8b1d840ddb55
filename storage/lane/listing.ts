/** Lists the objects of a lane without reading them: the key has the seq, and the size tells segments, fences and walls apart. */
import { listPages } from '../objects/list-pages.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { lanePrefix } from '../paths.ts'
import type { LogVersion } from '../types.ts'
import { keyBefore, readMark } from './mark.ts'
import { fenceBytes, wallBytes } from './segment.ts'
import type { LaneId } from './types.ts'

export interface ListedSegment {
  readonly seq: LogVersion
  readonly bytes: number
  /** By the clock of the store. */
  readonly modifiedMs: number
  /** Follows from the size. A segment that was damaged down to the size of a fence or wall counts as one, so it is never deleted. */
  readonly kind: 'segment' | 'fence' | 'wall'
}

/**
 * Segments, fences and walls of the lane from `fromSeq` on, in order, listed page by page. The caller must check for gaps. `mark` stands for
 * all that the owner has not deleted.
 */
export async function* listSegments(store: ObjectStore, lane: LaneId, fromSeq: LogVersion | 'mark'): AsyncGenerator<ListedSegment> {
  const folder = lanePrefix(lane.brokerId, lane.incarnation)
  // A segment's name is its number padded to twenty digits, so it begins with a zero. This prefix leaves out the lane's `checkpoints/`.
  const prefix = `${folder}0`
  const start =
    fromSeq === 'mark'
      ? { deletedUpTo: async () => keyBefore(folder, await readMark(store, lane, 'segments')) }
      : { after: keyBefore(folder, fromSeq) ?? null }
  for await (const page of listPages(store, prefix, start)) {
    for (const { key, bytes, modifiedMs } of page) {
      const seq = seqOf(key.slice(folder.length))
      if (seq !== null) yield { seq, bytes, modifiedMs, kind: kindOf(bytes) }
    }
  }
}

export function kindOf(bytes: number): ListedSegment['kind'] {
  return bytes === fenceBytes ? 'fence' : bytes === wallBytes ? 'wall' : 'segment'
}

/** The number that a name of 20 digits spells, or null. */
export function seqOf(name: string): LogVersion | null {
  if (!/^\d{20}$/.test(name)) return null
  const seq = Number(name)
  return Number.isSafeInteger(seq) ? seq : null
}
