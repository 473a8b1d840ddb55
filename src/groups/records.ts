/**
 * The records of `__consumer_offsets`, byte for byte as Apache Kafka writes them: an int16 that names the kind of the key (1 a committed
 * offset, 2 a classic group; those of consumer groups are in `consumer/records.ts`), or the version of the value, then the fields. A null
 * value is a tombstone. Values of all versions (0 to 4) can be read. New ones have the version that Kafka 4.3 writes (offsets 4, or 1 with
 * an expiry of their own; groups 3).
 *
 * Source: the message definitions OffsetCommitKey, OffsetCommitValue, GroupMetadataKey and GroupMetadataValue of Kafka's group coordinator;
 * flexible versions are KIP-915.
 */
import { ZERO_UUID, array, bytes, int32, int64, nullableString, string, struct, topicUuid } from '../../protocol/schema/field.ts'
import type { OutOf } from '../../protocol/schema/field.ts'
import { Reader } from '../../protocol/wire/reader.ts'
import { DECODE_BUDGET_BYTES, keyDecoder, keyEncoder, valueDecoder, valueEncoder } from '../internal-topics/record-codec.ts'
import type { RecordBytes, ValueVersions } from '../internal-topics/record-codec.ts'
import type { GroupMetadata } from './classic/types.ts'

const OFFSET_COMMIT_KEYS = [0, 1] as const
const OFFSET_COMMIT_KEY = 1
const GROUP_METADATA_KEY = 2
/** The key kinds of the records of consumer groups and of managed groups (share and streams groups). Their keys begin with the group id. */
const CONSUMER_GROUP_KEYS: ReadonlySet<number> = new Set([3, 4, 5, 6, 7, 8, 10, 11, 16, 17, 19, 22, 23])
const VALUE_VERSIONS: ValueVersions = { max: 4, flexibleSince: 4 }
const OFFSET_COMMIT_VERSION = 4
/** The only version with an expiry per offset, which clients set through OffsetCommit v2 to v4. */
const OFFSET_COMMIT_VERSION_WITH_EXPIRY = 1
const GROUP_METADATA_VERSION = 3

export interface OffsetCommit {
  readonly topic: string
  readonly partition: number
  readonly value: CommittedOffset
}

export interface OffsetPlace {
  readonly topic: string
  readonly partition: number
}

const offsetCommitKey = struct({ group: string, topic: string, partition: int32 })
const groupMetadataKey = struct({ group: string })

const offsetCommitValue = struct({
  offset: int64,
  leaderEpoch: int32.since(3).default(-1),
  metadata: string,
  commitTimestampMs: int64,
  expireTimestampMs: int64.since(1).until(1).default(-1),
  topicId: topicUuid.tagged(0, 4).default(ZERO_UUID),
})

const groupMetadataValue = struct({
  protocolType: string,
  generation: int32,
  protocol: nullableString,
  leader: nullableString,
  phaseChangedAtMs: int64.since(2).default(-1),
  members: array(
    struct({
      memberId: string,
      instanceId: nullableString.since(3).default(null),
      clientId: string,
      clientHost: string,
      rebalanceTimeoutMs: int32.since(1).default(-1),
      sessionTimeoutMs: int32,
      subscription: bytes,
      assignment: bytes,
    }),
  ),
})

/** A committed offset as it is stored. `leaderEpoch` and `expireTimestampMs` are -1 when unknown, `topicId` the zero UUID. */
export type CommittedOffset = OutOf<typeof offsetCommitValue> & {
  /** Set if this coordinator has taken the commit itself, so that no crash has undone a later one. It is only in memory. */
  readonly isOwn?: true
}

export type GroupRecord =
  | {
      readonly kind: 'offset'
      readonly group: string
      readonly topic: string
      readonly partition: number
      readonly value: CommittedOffset | null
    }
  | { readonly kind: 'group'; readonly group: string; readonly value: GroupMetadata | null }
  /** One of the records of a consumer group or a managed group, which are read together. */
  | { readonly kind: 'consumer'; readonly group: string }

/** A committed offset, or its deletion. */
export function offsetRecord(group: string, topic: string, partition: number, value: CommittedOffset | null): RecordBytes {
  const key = encodeOffsetKey({ group, topic, partition })
  if (value === null) return { key, value }
  const version = value.expireTimestampMs === -1 ? OFFSET_COMMIT_VERSION : OFFSET_COMMIT_VERSION_WITH_EXPIRY
  return { key, value: encodeOffsetValue(version, value) }
}

/** The state of a group, or its deletion. */
export function groupRecord(group: string, value: GroupMetadata | null): RecordBytes {
  const key = encodeGroupKey({ group })
  return { key, value: value === null ? null : encodeGroupValue(GROUP_METADATA_VERSION, value) }
}

/**
 * Decodes a record. Returns null for kinds that this broker does not use.
 *
 * @throws ProtocolError for bytes that are damaged or of an unknown version
 */
export function decodeGroupRecord(key: Uint8Array, value: Uint8Array | null): GroupRecord | null {
  const keyReader = new Reader(key, DECODE_BUDGET_BYTES)
  const kind = keyReader.int16()
  if (kind === OFFSET_COMMIT_KEYS[0] || kind === OFFSET_COMMIT_KEYS[1]) {
    const { group, topic, partition } = decodeOffsetKey(keyReader)
    return { kind: 'offset', group, topic, partition, value: value === null ? null : decodeOffsetValue(value) }
  }
  if (CONSUMER_GROUP_KEYS.has(kind)) return { kind: 'consumer', group: decodeGroupKey(keyReader).group }
  if (kind !== GROUP_METADATA_KEY) return null
  const { group } = decodeGroupKey(keyReader)
  return { kind: 'group', group, value: value === null ? null : decodeGroupValue(value) }
}

/** Whether a key is that of a classic group. */
export function isClassicGroupKey(key: Uint8Array): boolean {
  return key[0] === 0 && key[1] === GROUP_METADATA_KEY
}

/** Converts a key to a string by which it can be looked up. */
export function recordKey(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.byteLength).toString('latin1')
}

const encodeOffsetKey = keyEncoder(offsetCommitKey, OFFSET_COMMIT_KEY)
const encodeGroupKey = keyEncoder(groupMetadataKey, GROUP_METADATA_KEY)
const encodeOffsetValue = valueEncoder(offsetCommitValue, VALUE_VERSIONS)
const encodeGroupValue = valueEncoder(groupMetadataValue, VALUE_VERSIONS)
const decodeOffsetKey = keyDecoder(offsetCommitKey)
const decodeGroupKey = keyDecoder(groupMetadataKey)
const decodeOffsetValue = valueDecoder(offsetCommitValue, VALUE_VERSIONS)
const decodeGroupValue = valueDecoder(groupMetadataValue, VALUE_VERSIONS)
