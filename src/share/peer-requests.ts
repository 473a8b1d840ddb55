/**
 * The requests between a leader and the coordinator of a share group (docs/internals/CLUSTER.md, "Share groups"). A bundle is a topic here,
 * or a shard of a split topic. The coordinator stores the delivery state, and the leader works on a *copy* of it. The coordinator accepts a
 * write only with the present *claim*, a random id that it has given to one copy.
 */
import { defineApi } from '../../protocol/schema/api.ts'
import { array, boolean, bytes, int16, int32, int64, nullableBytes, string, struct, topicUuid, uuid } from '../../protocol/schema/field.ts'
import type { Field } from '../../protocol/schema/field.ts'
import type { BundleId } from '../../storage/journal/cluster-changes.ts'

/** The claim on a bundle for which the group has no state. */
export const NO_CLAIM = ''
/** In place of a start offset: a share partition without state is not to be created. */
export const NO_START = -1
/** Most partitions in one ClaimShareState. */
export const CLAIMED_PARTITIONS_MAX = 1000

const bundle = uuid as Field<BundleId, BundleId, false>
/** Records of `__share_group_state`. */
const states = array(struct({ key: bytes, value: nullableBytes }))

/**
 * From a leader to the coordinator: makes the sender's copies the only ones that can be written, and reads the states of the partitions
 * that they lack. The response has the bundles in the same order, or none if the group has no members. It leaves partitions out if it gets
 * too large.
 */
export const ClaimShareState = defineApi({
  key: 1002,
  name: 'ClaimShareState',
  versions: [0, 1],
  flexible: Infinity,
  request: struct({
    journalVersion: int64,
    groupId: string,
    /** Set (in version 1) after a ResumeDeadLetters. Such a claim delivers no records, so the group needs no members. */
    isForDeadLetters: boolean.since(1).default(false),
    bundles: array(
      struct({ bundle, leaderEpoch: int32, copyId: string, partitions: array(struct({ partition: int32, startOffset: int64 })) }),
    ),
  }),
  response: struct({
    errorCode: int16.default(0),
    isFull: boolean.default(false),
    bundles: array(struct({ errorCode: int16.default(0), claim: string, states, stateless: array(int32) })),
  }),
})

/** Replaces the states of partitions of one bundle. It is answered when they are durable. */
export const StoreShareState = defineApi({
  key: 1003,
  name: 'StoreShareState',
  versions: [0, 0],
  flexible: Infinity,
  request: struct({ groupId: string, bundle, leaderEpoch: int32, claim: string, states }),
  response: struct({ errorCode: int16 }),
})

/** From the coordinator to a leader: these share partitions have dead letters to write. */
export const ResumeDeadLetters = defineApi({
  key: 1011,
  name: 'ResumeDeadLetters',
  versions: [0, 0],
  flexible: Infinity,
  request: struct({ journalVersion: int64, groupId: string, places: array(struct({ topicId: topicUuid, partition: int32 })) }),
  response: struct({ errorCode: int16.default(0) }),
})
