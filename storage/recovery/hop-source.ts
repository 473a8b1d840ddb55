/**
 * Reads what an earlier leader has left: a transfer, or the newest checkpoint of its lane and the segments after it.
 *
 * Objects may be missing or damaged: a program deleted or changed them, restored a part of a bucket, or a disk lost them. Everything that
 * remains is used, and the losses are reported. No setting forbids this, because serving does not make the loss any larger.
 */
import { CheckpointsDamagedError, newestCheckpoint, readTransfer } from '../lane/checkpoint-store.ts'
import type { LaneCheckpoint } from '../lane/checkpoint-store.ts'
import { listSegments } from '../lane/listing.ts'
import type { LaneId } from '../lane/types.ts'
import { provingAbsence } from '../objects/absence.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { laneSegmentKey, quarantinedSegmentKey } from '../paths.ts'
import type { Incarnation, LogVersion } from '../types.ts'
import { CheckpointReader } from './checkpoint-codec.ts'
import { LaneTail } from './lane-tail.ts'
import type { EndedLane, LostObject, RecoveredBatch } from './recovered-state.ts'

export interface HopSource {
  readonly checkpoint: CheckpointReader | null
  readonly tail: LaneTail
  readonly lost: readonly LostObject[]
  /** Whether a loss of the newest state would be in `lost`. Otherwise only the tables can show it. */
  readonly isEndKnown: boolean
  /** When the checkpoint of the lane was written; -Infinity if there is none. Absent for a transfer. */
  readonly checkpointMs?: number
}

/** Returns a number that the lane of a dead broker had reached shortly before its end, or null if none is known. Never rejects. */
export type DurableSeqOf = (incarnation: Incarnation) => Promise<LogVersion | null>

/** Reads a transfer. `offered` is its body if the old leader has sent it; otherwise it is read from the store. Throws StoreErrors. */
export async function readTransferSource(store: ObjectStore, lane: LaneId, number: number, offered: Uint8Array | null): Promise<HopSource> {
  const body = offered ?? (await readTransfer(store, lane, number))
  const tail = new LaneTail()
  if (typeof body !== 'string') return { checkpoint: new CheckpointReader(body), tail, lost: [], isEndKnown: true }
  return { checkpoint: null, tail, lost: [{ lane, seq: null, reason: body, quarantine: null }], isEndKnown: true }
}

/** `hasServed`: the lane is known to have had a checkpoint. `durableSeq`: see `DurableSeqOf`. Throws StoreErrors. */
export async function readLaneSource(
  store: ObjectStore,
  { lane, skips, fenceSeq, checkpoints }: EndedLane,
  hasServed: boolean,
  durableSeq: LogVersion | null = null,
): Promise<HopSource> {
  const lost: LostObject[] = []
  const note = (seq: LogVersion | null, reason: string): void => void lost.push({ lane, seq, reason, quarantine: null })
  let found: LaneCheckpoint | null = null
  try {
    found = await newestCheckpoint(store, lane, undefined, checkpoints)
    // A lane's first checkpoint is written before its first segment, so a lane with segments must have had one.
    if (found === null && (hasServed || (fenceSeq > 0 && fenceSeq !== Infinity))) note(null, 'the checkpoints are missing')
  } catch (error) {
    if (!(error instanceof CheckpointsDamagedError)) throw error
    note(null, error.message)
  }
  const tail = new LaneTail()
  const fromSeq = found?.seq ?? (await firstSegment(store, lane))
  await tail.read(store, lane, fromSeq, { toSeq: fenceSeq, skips, onLost: (seq, { message }) => note(seq, message) })
  if (durableSeq !== null && fenceSeq < durableSeq) note(null, `the segments from ${fenceSeq} on are missing`)
  return {
    checkpoint: found === null ? null : new CheckpointReader(found.body),
    tail,
    lost,
    isEndKnown: durableSeq !== null,
    checkpointMs: found?.createdAtMs ?? -Infinity,
  }
}

/** Whether a batch comes after all the objects that its source has lost. */
export function followsLosses({ lost }: HopSource, { ref }: RecoveredBatch): boolean {
  return lost.every(({ seq }) => seq !== null && seq < ref.seq)
}

/** Copies a damaged segment to `quarantine/`, since its lane is deleted later. Throws StoreErrors. */
export async function quarantine(store: ObjectStore, object: LostObject): Promise<LostObject> {
  const { lane, seq } = object
  if (lane === null || seq === null) return object
  const bytes = await provingAbsence(store).get(laneSegmentKey(lane.brokerId, lane.incarnation, seq))
  if (bytes === null) return object
  const key = quarantinedSegmentKey(lane.brokerId, lane.incarnation, seq)
  await store.put(key, [bytes])
  return { ...object, quarantine: key }
}

/** The first segment that still exists; earlier ones are assumed to have been collected. Infinity if there is none. */
async function firstSegment(store: ObjectStore, lane: LaneId): Promise<LogVersion> {
  for await (const { seq, kind } of listSegments(store, lane, 'mark')) if (kind === 'segment') return seq
  return Infinity
}
