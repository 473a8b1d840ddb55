/**
 * The two requests of transactions over several brokers (docs/internals/FORMATS.md, "Requests between brokers"). Only brokers can send them. Each
 * names the version of its sender's journal, and the receiver reads that far before it decides anything.
 */
import { defineApi } from '../../protocol/schema/api.ts'
import { array, boolean, int16, int32, int64, string, struct, topicUuid } from '../../protocol/schema/field.ts'
import type { Env } from '../../storage/env.ts'
import { backoffMs } from '../../storage/tasks/retry.ts'
import type { Incarnation } from '../../storage/types.ts'
import type { InternalPlacement } from '../topics/coordinator-placement.ts'
import type { Leaders } from '../cluster/leaders.ts'
import type { Topics } from '../topics/topics.ts'
import type { Peers } from '../peers/peers.ts'

/** A `startMs` that matches any transaction. It cannot be -1, which is the start time of an id that has had no transaction. */
export const ANY_START = -2

const outcomes = array(struct({ errorCode: int16 }))

/** From a leader to the coordinator: may a producer begin to write to these partitions? The response has them in the same order. */
export const AdmitWrites = defineApi({
  key: 1000,
  name: 'AdmitWrites',
  versions: [0, 1],
  flexible: Infinity,
  request: struct({
    journalVersion: int64,
    transactionalId: string,
    producerId: int64,
    producerEpoch: int16,
    adds: boolean,
    /**
     * Version 1 is for requests that a front has sent again. Such a request may arrive late, and is meant only for the transaction that
     * began at this time.
     */
    startMs: int64.since(1).default(ANY_START),
    topics: array(struct({ name: string, partitions: array(int32) })),
  }),
  response: struct({ partitions: outcomes }),
})

/**
 * From the coordinator to a leader: the markers of a transaction whose decision is durable. A split topic is named once for each shard. The
 * response has the topics in the same order.
 */
export const DeliverMarkers = defineApi({
  key: 1001,
  name: 'DeliverMarkers',
  versions: [1, 1],
  flexible: Infinity,
  request: struct({
    journalVersion: int64,
    producerId: int64,
    producerEpoch: int16,
    coordinatorEpoch: int32,
    decision: int64,
    committed: boolean,
    bumpsEpoch: boolean,
    decidedMs: int64,
    topics: array(struct({ topicId: topicUuid, leaderEpoch: int32, partitions: array(int32) })),
  }),
  response: struct({ topics: outcomes }),
})

/** What both ends of these requests need. */
export interface ClusterAccess extends InternalPlacement {
  readonly env: Env
  readonly engine: { readonly incarnation: Incarnation }
  readonly leaders: Pick<Leaders, 'of' | 'refresh' | 'whenSteady'>
  readonly topics: Pick<Topics, 'byName' | 'partition'>
  readonly peers: Pick<Peers, 'send'>
}

const RETRY_MS = 10
const RETRY_MS_MAX = 500

/** Reads the journal if it is older than `version`. Returns false if it still is. */
export async function catchUp({ journal, leaders }: ClusterAccess, version: number): Promise<boolean> {
  if (journal.state.version < version) await leaders.refresh()
  return journal.state.version >= version
}

/** Pauses after a failed attempt, and looks for new leaders. */
export async function beforeRetry({ env, leaders }: ClusterAccess, attempt: number): Promise<void> {
  await env.clock.sleep(backoffMs(env, attempt, RETRY_MS, RETRY_MS_MAX))
  await leaders.refresh()
}
