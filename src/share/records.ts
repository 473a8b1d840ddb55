/**
 * The records of `__share_group_state`: Kafka's ShareSnapshot, the whole state of one share partition. Kafka's ShareUpdate is not used, so
 * that the topic can be compacted (ADR 7).
 *
 * Source: the message definitions ShareSnapshotKey and ShareSnapshotValue of Kafka's share coordinator.
 */
import { array, int16, int32, int64, int8, string, struct, topicUuid } from '../../protocol/schema/field.ts'
import type { OutOf } from '../../protocol/schema/field.ts'
import { ProtocolError } from '../../protocol/wire/protocol-error.ts'
import { Reader } from '../../protocol/wire/reader.ts'
import type { TopicId } from '../../storage/types.ts'
import { DECODE_BUDGET_BYTES, keyDecoder, keyEncoder, valueDecoder, valueEncoder } from '../internal-topics/record-codec.ts'
import type { RecordBytes } from '../internal-topics/record-codec.ts'
import { available, done } from './deliveries.ts'
import type { Run } from './deliveries.ts'

const SNAPSHOT = 0
const AVAILABLE = 0
const ARCHIVING = 3
const ARCHIVED = 4
const INT32_MAX = 0x7fff_ffff
const VERSIONS = { max: 0, flexibleSince: 0 }

const key = struct({ groupId: string, topicId: topicUuid, partition: int32 })
const value = struct({
  snapshotEpoch: int32.default(0),
  stateEpoch: int32.default(0),
  leaderEpoch: int32.default(0),
  startOffset: int64,
  deliveryCompleteCount: int32.tagged(0, 0).default(-1),
  createTimestamp: int64,
  writeTimestamp: int64,
  stateBatches: array(struct({ firstOffset: int64, lastOffset: int64, deliveryState: int8, deliveryCount: int16 })),
})

const [encodeKey, decodeKey] = [keyEncoder(key, SNAPSHOT), keyDecoder(key)]
const [encodeValue, decodeValue] = [valueEncoder(value, VERSIONS), valueDecoder(value, VERSIONS)]

/** A share partition: a partition of a topic as one share group reads it. */
export type ShareKey = OutOf<typeof key>

export interface StoredState {
  readonly startOffset: number
  readonly runs: readonly Run[]
  /** Unix milliseconds. */
  readonly changedMs: number
}

/** Encodes a state, or its deletion. Locked records are stored as they were before: a crash of the broker costs them no attempt. */
export function stateRecord(of: ShareKey, runs: readonly Run[] | null, changedMs: number): RecordBytes {
  if (runs === null) return { key: encodeKey(of), value: null }
  const stateBatches = []
  let complete = 0
  for (const { first, end, isDone, deliveries, lock, archiving } of runs) {
    const deliveryCount = lock === null ? deliveries : deliveries - 1
    if (isDone) complete += end - first
    else if (deliveryCount === 0) continue
    const deliveryState = isDone ? ARCHIVED : archiving === null ? AVAILABLE : ARCHIVING
    stateBatches.push({ firstOffset: first, lastOffset: end - 1, deliveryState, deliveryCount })
  }
  const fields = { startOffset: runs[0]!.first, deliveryCompleteCount: Math.min(complete, INT32_MAX), stateBatches }
  return { key: encodeKey(of), value: encodeValue(0, { ...fields, createTimestamp: changedMs, writeTimestamp: changedMs }) }
}

/**
 * Decodes a record. The state is null for a deletion.
 *
 * @throws ProtocolError for bytes that are damaged or of an unknown kind
 */
export function decodeStateRecord(record: RecordBytes): { readonly key: ShareKey; readonly state: StoredState | null } {
  const reader = new Reader(record.key, DECODE_BUDGET_BYTES)
  if (reader.int16() !== SNAPSHOT) throw new ProtocolError('a record of __share_group_state is no snapshot')
  if (record.value === null) return { key: decodeKey(reader), state: null }
  const { startOffset, stateBatches, writeTimestamp } = decodeValue(record.value)
  let end = startOffset
  const runs = stateBatches.map(({ firstOffset: first, lastOffset, deliveryState, deliveryCount }): Run => {
    if (first < end || lastOffset < first) throw new ProtocolError('the offsets of a share partition do not ascend')
    end = lastOffset + 1
    if (deliveryState === ARCHIVING) return { ...available({ first, end }, deliveryCount), archiving: 'unknown' }
    return deliveryState === AVAILABLE ? available({ first, end }, deliveryCount) : done({ first, end })
  })
  return { key: decodeKey(reader), state: { startOffset, runs, changedMs: writeTimestamp } }
}

/** Returns the key of a partition in the maps of one group. */
export function placeKey(topicId: TopicId, partition: number): string {
  return `${topicId}${partition}`
}
