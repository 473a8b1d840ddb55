/**
 * The records of streams groups in `__consumer_offsets`. Target assignments are not stored: a restart computes them from what the members
 * hold (ADR 7).
 *
 * Source: the message definitions StreamsGroup*Key and StreamsGroup*Value of Kafka's group coordinator.
 */
import { endpoint, keyValue, topology } from '../../../protocol/messages/88-streams-group-heartbeat.ts'
import { array, int32, int64, int8, nullableArray, nullableString, string, struct } from '../../../protocol/schema/field.ts'
import type { InOf, OutOf } from '../../../protocol/schema/field.ts'
import { groupKey, memberKey, recordKind } from '../record-kind.ts'
import type { Position } from './reconcile.ts'
import { listsOf, taskOf, tasksIn } from './tasks.ts'
import type { TaskIds } from './tasks.ts'

const STABLE = 1
const UNREVOKED = 2

const identity = struct({
  instanceId: nullableString,
  rackId: nullableString,
  clientId: string,
  clientHost: string,
  rebalanceTimeoutMs: int32,
  topologyEpoch: int32,
  processId: string,
  userEndpoint: endpoint.nullableSince(0),
  clientTags: array(keyValue),
})

const tasks = array(struct({ subtopologyId: string, partitions: array(int32), epochs: nullableArray(int32).tagged(0, 0).default(null) }))
const position = struct({
  epoch: int32,
  previousEpoch: int32,
  state: int8,
  activeTasks: tasks,
  standbyTasks: tasks,
  warmupTasks: tasks,
  revokingActive: tasks,
  revokingStandby: tasks,
  revokingWarmup: tasks,
})

export type Identity = OutOf<typeof identity>

export const groupRecords = recordKind(17, groupKey, struct({ epoch: int32, metadataHash: int64.default(0) }))
export const identityRecords = recordKind(19, memberKey, identity)
export const positionRecords = recordKind(22, memberKey, position)
export const topologyRecords = recordKind(23, groupKey, topology)

/** Converts a member's position (its epochs, and the tasks that it holds or has to give up) to the value of its record. */
export function positionValue({ epoch, previousEpoch, assigned, revoking, since }: Position): InOf<typeof position> {
  const [kept, leaving] = [listsOf(assigned), listsOf(revoking)]
  const withEpochs = (ids: TaskIds) => ({ ...ids, epochs: ids.partitions.map(each => since.get(taskOf(ids.subtopologyId, each)) ?? epoch) })
  return {
    epoch,
    previousEpoch,
    state: revoking.size > 0 ? UNREVOKED : STABLE,
    ...kept,
    activeTasks: kept.activeTasks.map(withEpochs),
    revokingActive: leaving.activeTasks.map(withEpochs),
    revokingStandby: leaving.standbyTasks,
    revokingWarmup: leaving.warmupTasks,
  }
}

/** The reverse of `positionValue`. */
export function positionIn(value: OutOf<typeof position>): Position {
  const { epoch, previousEpoch, activeTasks, revokingActive, revokingStandby, revokingWarmup } = value
  const since = [...activeTasks, ...revokingActive].flatMap(({ subtopologyId, partitions, epochs }) =>
    partitions.map((partition, index) => [taskOf(subtopologyId, partition), epochs?.[index] ?? epoch] as const),
  )
  const revoking = tasksIn({ activeTasks: revokingActive, standbyTasks: revokingStandby, warmupTasks: revokingWarmup })
  return { epoch, previousEpoch, assigned: tasksIn(value), revoking, since: new Map(since) }
}
