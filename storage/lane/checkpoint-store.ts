/**
 * Checkpoints of a lane: each is an opaque body with the recovery state as of all segments below `seq`. They are immutable and created
 * once. If one is damaged, the one before it is used. Format version 1, big-endian as in segment.ts:
 *
 *        0   8  magic            "BayouCKP"
 *        8  u2  format version   1
 *       10  u2  reserved         0
 *       12   4  broker id
 *       16   8  incarnation
 *       24   8  seq              the first segment that is not in it
 *       32  16  commit id
 *       48   8  created at       milliseconds since the epoch; informational
 *       56   8  body length
 *       64      body
 *   last 4  u4  CRC-32C of everything before it
 *
 * A collector may delete only what is below the *older* of the two checkpoints that are kept; otherwise the older one could not replace a
 * damaged newer one.
 */
import { crc32c } from '../../protocol/records/crc32c.ts'
import { readInt16, readInt32, readInt64, readUint32, writeInt16, writeInt32, writeInt64 } from '../../protocol/records/integers.ts'
import type { Env } from '../env.ts'
import { createOnce } from '../log/create-once.ts'
import type { CreateOnceOptions } from '../log/create-once.ts'
import { provingAbsence } from '../objects/absence.ts'
import { listPages } from '../objects/list-pages.ts'
import type { ListOptions, ObjectStore } from '../objects/object-store.ts'
import { NewerFormatError } from '../objects/object-store.ts'
import { laneCheckpointKey, laneCheckpointPrefix, laneTransferKey } from '../paths.ts'
import type { LogVersion } from '../types.ts'
import { checkpointBytesMax } from './limits.ts'
import { seqOf } from './listing.ts'
import { keyBefore, readMark } from './mark.ts'
import type { LaneId } from './types.ts'

/** Checkpoints of a lane that are kept; the older one is the fallback if the newer one is damaged. */
export const checkpointsKept = 2

const magic = Buffer.from('BayouCKP', 'latin1')
const formatVersion = 1
const headerBytes = 64
const commitIdAt = 32
const commitIdBytes = 16
const checksumBytes = 4

export interface LaneCheckpoint {
  /** The checkpoint covers the segments below this number. */
  readonly seq: LogVersion
  /** By the wall clock of the lane's owner. */
  readonly createdAtMs: number
  readonly body: Uint8Array
}

export type WriteCheckpointOutcome =
  | 'written'
  /** A checkpoint of this seq exists: this process wrote it earlier, and it is never replaced. The next one needs a higher seq. */
  | 'exists'
  | 'aborted'

/**
 * Writes a checkpoint durably. All segments below `seq` must be committed (`LaneWriter.committedSeq`), and the body must contain nothing of
 * later segments: if a fence is found at `seq`, those never existed. Throws RangeError above 1 GiB, and StoreErrors that are not retriable.
 */
export async function writeCheckpoint(
  store: ObjectStore,
  env: Pick<Env, 'clock' | 'random' | 'uuid'>,
  lane: LaneId,
  seq: LogVersion,
  body: readonly Uint8Array[],
  options: CreateOnceOptions = {},
): Promise<WriteCheckpointOutcome> {
  const commitId = Buffer.from(env.uuid(), 'base64url')
  const chunks = encodeCheckpoint(lane, seq, commitId, env.clock.now(), body)
  const isMine = (bytes: Uint8Array): boolean => commitId.equals(bytes.subarray(commitIdAt, commitIdAt + commitIdBytes))
  const key = laneCheckpointKey(lane.brokerId, lane.incarnation, seq)
  const outcome = await createOnce(store, env, key, chunks, isMine, { ...options, winnerBytesMax: headerBytes })
  return outcome.kind === 'created' ? 'written' : outcome.kind === 'taken' ? 'exists' : 'aborted'
}

/** All checkpoints of a lane are damaged. The lane may hold acknowledged records, so it must not be taken for one that was never used. */
export class CheckpointsDamagedError extends Error {}

/**
 * Returns the newest intact checkpoint, or null if the lane has none. Damaged ones are reported to `onCorrupt` and skipped. Recovery must
 * call it after `fenceLane`, never before: the owner could still write a newer checkpoint and delete segments that the older one needs.
 * `listed` is the listing of `fenceLane`, which saves one here.
 *
 * Throws CheckpointsDamagedError, and StoreError `unsupported` if a newer release wrote the checkpoint.
 */
export async function newestCheckpoint(
  store: ObjectStore,
  lane: LaneId,
  onCorrupt?: (seq: LogVersion, reason: string) => void,
  listed?: readonly LogVersion[],
): Promise<LaneCheckpoint | null> {
  let damaged: string | null = null
  for (const seq of (listed ?? (await checkpointSeqs(store, lane))).toReversed()) {
    const key = laneCheckpointKey(lane.brokerId, lane.incarnation, seq)
    const bytes = await provingAbsence(store).get(key)
    if (bytes === null) continue
    const result = decodeCheckpoint(bytes, lane, seq)
    if (typeof result !== 'string') return { seq, createdAtMs: readInt64(bytes, 48), body: result }
    if (isOfNewerFormat(bytes)) throw new NewerFormatError(`${key} has ${result}`)
    damaged ??= `${key} is damaged (${result}), and there is no other checkpoint of its lane`
    onCorrupt?.(seq, result)
  }
  if (damaged !== null) throw new CheckpointsDamagedError(damaged)
  return null
}

/** The keys of the checkpoints of a lane that cannot be read. Throws StoreErrors. */
export async function damagedCheckpoints(store: ObjectStore, lane: LaneId): Promise<string[]> {
  const damaged: string[] = []
  for (const seq of await checkpointSeqs(store, lane)) {
    const key = laneCheckpointKey(lane.brokerId, lane.incarnation, seq)
    const bytes = await provingAbsence(store).get(key)
    if (bytes !== null && typeof decodeCheckpoint(bytes, lane, seq) === 'string') damaged.push(key)
  }
  return damaged
}

/** Writes a transfer, which has the format of a checkpoint with its number in place of `seq`. May be repeated. Throws StoreErrors. */
export async function writeTransfer(store: ObjectStore, lane: LaneId, number: number, body: readonly Uint8Array[]): Promise<void> {
  const chunks = encodeCheckpoint(lane, number, new Uint8Array(commitIdBytes), 0, body)
  await store.put(laneTransferKey(lane.brokerId, lane.incarnation, number), chunks)
}

/** Returns the body of a transfer, or the reason why there is none. Throws StoreErrors. */
export async function readTransfer(store: ObjectStore, lane: LaneId, number: number): Promise<Uint8Array | string> {
  const key = laneTransferKey(lane.brokerId, lane.incarnation, number)
  const bytes = await provingAbsence(store).get(key)
  if (bytes === null) return `${key} is missing`
  const result = decodeCheckpoint(bytes, lane, number)
  return typeof result === 'string' ? `${key} is damaged (${result})` : result
}

/** Seqs of all checkpoint objects of the lane, intact or not, ascending. */
export async function checkpointSeqs(store: ObjectStore, lane: LaneId): Promise<LogVersion[]> {
  const prefix = laneCheckpointPrefix(lane.brokerId, lane.incarnation)
  let mark = 0
  const seqs = await listSeqs(store, prefix, async () => keyBefore(prefix, (mark = await readMark(store, lane, 'checkpoints'))))
  // A bucket that was restored in part may have a mark that is newer than its checkpoints.
  return seqs.length === 0 && mark > 0 ? await listSeqs(store, prefix) : seqs
}

async function listSeqs(store: ObjectStore, prefix: string, deletedUpTo?: ListOptions['deletedUpTo']): Promise<LogVersion[]> {
  const seqs: LogVersion[] = []
  for await (const page of listPages(store, prefix, { deletedUpTo })) {
    for (const { key } of page) {
      const seq = seqOf(key.slice(prefix.length))
      if (seq !== null) seqs.push(seq)
    }
  }
  return seqs
}

function encodeCheckpoint(
  lane: LaneId,
  seq: LogVersion,
  commitId: Uint8Array,
  createdAtMs: number,
  body: readonly Uint8Array[],
): readonly Uint8Array[] {
  let bodyBytes = 0
  for (const chunk of body) bodyBytes += chunk.byteLength
  if (bodyBytes > checkpointBytesMax) throw new RangeError(`a checkpoint of ${bodyBytes} bytes`)
  const header = Buffer.alloc(headerBytes)
  header.set(magic, 0)
  writeInt16(header, 8, formatVersion)
  writeInt32(header, 12, lane.brokerId)
  writeInt64(header, 16, lane.incarnation)
  writeInt64(header, 24, seq)
  header.set(commitId, commitIdAt)
  writeInt64(header, 48, createdAtMs)
  writeInt64(header, 56, bodyBytes)
  let sum = crc32c(header)
  for (const chunk of body) sum = crc32c(chunk, sum)
  const trailer = Buffer.alloc(checksumBytes)
  writeInt32(trailer, 0, sum)
  return [header, ...body, trailer]
}

/** True for an intact checkpoint of a later format: magic, format version and checksum keep their places in later formats. */
function isOfNewerFormat(bytes: Uint8Array): boolean {
  const end = bytes.byteLength - checksumBytes
  return end >= headerBytes && readInt16(bytes, 8) > formatVersion && crc32c(bytes.subarray(0, end)) === readUint32(bytes, end)
}

/** Returns the body, or the reason why the checkpoint is not valid. */
function decodeCheckpoint(bytes: Uint8Array, lane: LaneId, seq: LogVersion): Uint8Array | string {
  const end = bytes.byteLength - checksumBytes
  if (end < headerBytes) return `${bytes.byteLength} bytes are too few`
  if (!magic.equals(bytes.subarray(0, magic.byteLength))) return 'no magic'
  if (readInt16(bytes, 8) !== formatVersion) return `format version ${readInt16(bytes, 8)}; known is ${formatVersion}`
  if (readInt64(bytes, 56) !== end - headerBytes) return `${end - headerBytes} bytes of body instead of ${readInt64(bytes, 56)}`
  if (crc32c(bytes.subarray(0, end)) !== readUint32(bytes, end)) return 'wrong checksum'
  if (readInt32(bytes, 12) !== lane.brokerId || readInt64(bytes, 16) !== lane.incarnation || readInt64(bytes, 24) !== seq) {
    return 'it belongs elsewhere'
  }
  return bytes.subarray(headerBytes, end)
}
