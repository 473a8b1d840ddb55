/**
 * Ends a lane for its owner (P3): a fence object at the first number that the owner has not written. The owner's next commit needs
 * exactly that number, so it can never commit again, whatever its clock or its network do. Segments beyond a fence do not exist.
 *
 * A free number may be the wrong one: it may have belonged to a segment that was collected. A fence in its place stops no writer, and
 * everything after it would be lost if it were taken for the end of the lane. So after a fence is in place, the lane is read again:
 * - the owner collects only below a durable checkpoint, so a checkpoint above the new fence means that the fence took the place of a
 *   collected segment;
 * - an earlier successor collects only after its fence is in place, so a fence above the new one means the same.
 * Both were written before the new fence, so the two listings need no order between them.
 * In both cases the search for the end goes on from there. It follows that **of several fences the highest one counts**: to place one
 * above the right one, a search would have to pass it, and it is never deleted. A wrong fence stays where it is and has no effect.
 *
 * A free number may also be that of a segment that was deleted. The segments after it count, then, unless they were in flight when the
 * owner ended. Each segment says up to where the lane was durable when it was written. The search goes on from there, so that only the
 * missing segment is lost.
 *
 * An owner with several PUTs in flight may take each free number before its successor does, without end. So after some lost races the
 * successor places a *wall* well ahead, which no owner can commit past. A search that meets a wall has found the end of the lane:
 * segments that the owner wrote behind it do not count. The fence goes to the first free number after the wall and names the end. Like a
 * fence, a wall is never deleted.
 */
import type { Env } from '../env.ts'
import { createOnce } from '../log/create-once.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { StoreError } from '../objects/object-store.ts'
import { laneSegmentKey } from '../paths.ts'
import { allEnded } from '../tasks/all-ended.ts'
import { assertNever } from '../types.ts'
import type { Incarnation, LogVersion } from '../types.ts'
import { checkpointSeqs } from './checkpoint-store.ts'
import { listSegments } from './listing.ts'
import { readSegmentHead } from './scan.ts'
import { encodeGuard, readSegmentIndex, SegmentCorruptError, wallBytes } from './segment.ts'
import type { GuardHead } from './segment.ts'
import type { LaneId } from './types.ts'

/** After this many lost races, a wall is placed `wallDistance` numbers ahead: more than an owner ever has in flight. */
const lostRacesMax = 4
const wallDistance = 128

export interface LaneEnd {
  readonly fenceSeq: LogVersion
  /** Seqs of the checkpoints, ascending, if they were listed just now, after the fence was in place. */
  readonly checkpoints?: readonly LogVersion[]
}

/**
 * Fences the lane and returns its end: the lane consists of the segments below `fenceSeq`, which no process can change any more. (At
 * `fenceSeq` is the fence, or a wall.) A fence of another process serves as well. `fromSeq` is a number that the lane is known to have
 * reached, and at least the end of its last skip (`skips.ts`).
 *
 * Recovery of a lane: fence it, then read its newest checkpoint, then scan from the checkpoint's seq to `fenceSeq`. After a LaneGapError
 * (the owner or another successor has collected meanwhile), look for a newer checkpoint, in this lane and in those of later incarnations.
 *
 * Repeats its writes until the store answers. Throws StoreErrors of reads, other StoreErrors that are not retriable, and a StoreError if the
 * signal aborts a write: then a fence may or may not be in place.
 */
export async function fenceLane(
  store: ObjectStore,
  env: Pick<Env, 'clock' | 'random' | 'uuid'>,
  lane: LaneId,
  fromSeq: LogVersion,
  by: Incarnation,
  signal?: AbortSignal,
): Promise<LaneEnd> {
  const fencer: Fencer = { store, env, lane, by, signal }
  for (let from = fromSeq; ;) {
    from = Math.max(from, await newestCheckpointSeq(store, lane))
    const tail = await readTail(store, lane, from)
    const durableSeq = tail.fenceSeq === null ? await durableAfterGap(store, lane, tail) : 0
    if (durableSeq > tail.firstFree) {
      from = durableSeq
      continue
    }
    const placed = tail.fenceSeq === null ? await placeFence(fencer, tail) : null
    const [fence, highest, checkpoints] = await allEnded([
      placed ?? readFence(store, lane, tail.fenceSeq!, tail),
      placed === null ? tail.fenceSeq : readTail(store, lane, placed.seq).then(({ fenceSeq }) => fenceSeq),
      checkpointSeqs(store, lane),
    ])
    const checkpointSeq = checkpoints.at(-1) ?? 0
    if (highest === fence.seq && checkpointSeq <= fence.seq)
      return { fenceSeq: await endOf(store, lane, fence, checkpointSeq), checkpoints }
    from = highest ?? fence.seq
  }
}

/** Returns where `fenceLane` would end the lane now, but writes nothing, so the owner may continue. Throws StoreErrors. */
export async function findLaneEnd(store: ObjectStore, lane: LaneId, fromSeq: LogVersion): Promise<LogVersion> {
  const checkpointSeq = await newestCheckpointSeq(store, lane)
  for (let from = Math.max(fromSeq, checkpointSeq); ;) {
    const tail = await readTail(store, lane, from)
    if (tail.fenceSeq !== null) return await endOf(store, lane, await readFence(store, lane, tail.fenceSeq, tail), checkpointSeq)
    from = await durableAfterGap(store, lane, tail)
    if (from <= tail.firstFree) return Math.min(tail.firstFree, ...tail.walls)
  }
}

/**
 * Returns the end of the lane that `fence` closes. A wall below a checkpoint has stopped no writer: it landed late, in the place of a
 * collected segment. If the fence names such a wall, the end is the first wall after the checkpoint, or the fence itself.
 */
async function endOf(store: ObjectStore, lane: LaneId, fence: PlacedFence, checkpointSeq: LogVersion): Promise<LogVersion> {
  if (fence.endSeq >= checkpointSeq) return fence.endSeq
  const { walls } = await readTail(store, lane, checkpointSeq)
  return Math.min(walls[0] ?? fence.seq, fence.seq)
}

interface Fencer {
  readonly store: ObjectStore
  readonly env: Pick<Env, 'clock' | 'random' | 'uuid'>
  readonly lane: LaneId
  readonly by: Incarnation
  readonly signal: AbortSignal | undefined
}

type PlacedFence = Pick<GuardHead, 'seq' | 'endSeq'>

/** The lane from some number on, according to a listing. */
interface Tail {
  /** The highest fence. */
  readonly fenceSeq: LogVersion | null
  readonly walls: readonly LogVersion[]
  /** The first number without an object. */
  readonly firstFree: LogVersion
  /** Segments after the first free number, in order. */
  readonly beyond: readonly LogVersion[]
}

async function readTail(store: ObjectStore, lane: LaneId, from: LogVersion): Promise<Tail> {
  let fenceSeq: LogVersion | null = null
  const walls: LogVersion[] = []
  let firstFree = from
  const beyond: LogVersion[] = []
  for await (const { seq, kind } of listSegments(store, lane, from)) {
    if (kind === 'fence') fenceSeq = seq
    if (kind === 'wall') walls.push(seq)
    if (seq === firstFree) firstFree++
    else if (kind === 'segment') beyond.push(seq)
  }
  return { fenceSeq, walls, firstFree, beyond }
}

/** Returns up to where the lane was durable according to the last readable segment after the first free number; 0 if there is none. */
async function durableAfterGap(store: ObjectStore, lane: LaneId, { beyond }: Tail): Promise<LogVersion> {
  for (const seq of beyond.toReversed()) {
    try {
      const head = await readSegmentHead(store, lane, seq)
      if (head?.kind === 'segment') return head.durableSeq
    } catch (error) {
      if (!(error instanceof SegmentCorruptError)) throw error
    }
  }
  return 0
}

/**
 * Tries one number after the other from the first free one on, past segments that the owner still writes, until this process or another
 * successor has placed a fence.
 */
async function placeFence(fencer: Fencer, tail: Tail): Promise<GuardHead> {
  let seq = tail.firstFree
  let endSeq = tail.walls.find(wall => wall < tail.firstFree) ?? null
  let hasWall = tail.walls.some(wall => wall >= tail.firstFree)
  for (let lost = 1; ; lost++, seq++) {
    const there = await occupy(fencer, 'fence', seq, endSeq ?? seq)
    if (there?.kind === 'fence') return there
    if (there?.kind === 'wall') endSeq ??= seq
    if (lost % lostRacesMax === 0 && !hasWall) hasWall = (await occupy(fencer, 'wall', seq + wallDistance, seq + wallDistance)) !== null
  }
}

/**
 * Tries to create a guard (a fence or wall) at `seq`. Returns the guard that is there afterwards, or null if there is a segment or an
 * unreadable object.
 */
async function occupy(fencer: Fencer, kind: 'fence' | 'wall', seq: LogVersion, endSeq: LogVersion): Promise<GuardHead | null> {
  const { store, env, lane, by, signal } = fencer
  const ours: GuardHead = { kind, lane, seq, commitId: env.uuid(), createdAtMs: env.clock.now(), fencedBy: by, endSeq }
  const isOurs = (bytes: Uint8Array): boolean => guardOf(bytes)?.commitId === ours.commitId
  const key = laneSegmentKey(lane.brokerId, lane.incarnation, seq)
  const options = { winnerBytesMax: wallBytes, ...(signal && { signal }) }
  const outcome = await createOnce(store, env, key, [encodeGuard(ours)], isOurs, options)
  switch (outcome.kind) {
    case 'created':
      return ours
    case 'taken':
      return guardOf(outcome.winner)
    case 'aborted':
      throw new StoreError('unavailable', `fencing lane ${lane.brokerId}/${lane.incarnation} was given up`)
    default:
      return assertNever(outcome)
  }
}

function guardOf(bytes: Uint8Array): GuardHead | null {
  try {
    const head = readSegmentIndex(bytes)
    return head.kind === 'segment' ? null : head
  } catch (error) {
    if (error instanceof SegmentCorruptError) return null
    throw error
  }
}

/** Reads the fence at `seq`. If it is damaged, the lane ends at the wall before it, or at the fence itself. */
async function readFence(store: ObjectStore, lane: LaneId, seq: LogVersion, { walls }: Tail): Promise<PlacedFence> {
  try {
    const head = await readSegmentHead(store, lane, seq)
    if (head?.kind === 'fence') return head
  } catch (error) {
    if (!(error instanceof SegmentCorruptError)) throw error
  }
  return { seq, endSeq: Math.min(walls[0] ?? seq, seq) }
}

async function newestCheckpointSeq(store: ObjectStore, lane: LaneId): Promise<LogVersion> {
  return (await checkpointSeqs(store, lane)).at(-1) ?? 0
}
