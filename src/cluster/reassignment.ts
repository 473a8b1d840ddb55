/** Turns a plan for the partitions of a topic into one leader for all of them (docs/CLUSTER.md, "Reassignments"). */
import { KafkaError } from '../../protocol/errors.ts'
import { bundleOf, liveIncarnations } from '../../storage/journal/cluster-state.ts'
import type { JournalChange, TopicRecord } from '../../storage/journal/entries.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import { assignmentOf, spreadsOverAll } from './assignments.ts'
import type { TopicAssignment } from './assignments.ts'
import { CHANGES_PER_REQUEST_MAX } from './metadata-limits.ts'
import { SPLIT_TOPIC, bestLeader, replicasOf, replicationFactorOf } from './replicas.ts'
import type { Replicas } from './replicas.ts'
import { topicError } from './topic-outcome.ts'
import type { TopicError } from './topic-outcome.ts'

export interface Reassignment {
  /** Valid lists by partition; null cancels. */
  readonly lists: ReadonlyMap<number, Replicas | null>
  /** The lists of the same request for all topics of the bundle. */
  readonly ofBundle: readonly Replicas[]
  /** At the start of the request. */
  readonly before: TopicAssignment
  /** Whether brokers move topics for balance. */
  readonly balances: boolean
}

/** The changes that carry a reassignment out; none if everything is as it asks. */
export function reassigned(state: JournalState, topic: TopicRecord, plan: Reassignment): JournalChange[] | TopicError {
  const { target } = assignmentOf(state, topic)
  const named = [...plan.lists.values()].filter(list => list !== null)
  if (named.length === 0) {
    // A move that has begun cannot be stopped, so the topic is called back.
    return [
      ...shown(topic, replicationFactorOf(topic), undefined),
      ...assigned(state, topic, plan.before.status === 'moving' ? plan.before.leader : undefined),
    ]
  }
  const isWhole = named.length === topic.partitions
  // Naming the only broker is no choice, and must not keep the topic from brokers that join later.
  const isAlone = liveIncarnations(state).length <= 1
  if (!isAlone && !isWhole && (named.length < plan.lists.size || named.some(list => !list.includes(target))))
    return topicError(KafkaError.INVALID_REPLICA_ASSIGNMENT, SPLIT_TOPIC)
  const factor = named.at(-1)!.length
  const keepsLists = !isAlone && topic.partitions <= CHANGES_PER_REQUEST_MAX
  const changes = shown(topic, factor, keepsLists ? allLists(state, topic, plan, factor) : undefined)
  if (!isWhole) return changes
  const isFree = isAlone || (plan.balances && spreadsOverAll(state, plan.ofBundle))
  return [...changes, ...assigned(state, topic, isFree ? undefined : bestLeader(plan.ofBundle))]
}

function assigned(state: JournalState, topic: TopicRecord, brokerId: number | undefined): JournalChange[] {
  const bundle = bundleOf(topic, 0)
  return state.assignments.get(bundle) === brokerId
    ? []
    : [{ type: 'bundle-assigned', bundle, ...(brokerId !== undefined && { brokerId }) }]
}

function shown(topic: TopicRecord, replicationFactor: number, replicas: readonly number[] | undefined): JournalChange[] {
  if (replicationFactor === replicationFactorOf(topic) && replicas?.join() === topic.replicas?.join()) return []
  return [{ type: 'replication-factor-set', id: topic.id, replicationFactor, ...(replicas && { replicas }) }]
}

/** The new `TopicRecord.replicas`. Partitions that the plan does not name keep their lists, unless the factor changes. */
function allLists(state: JournalState, topic: TopicRecord, { lists }: Reassignment, replicationFactor: number): number[] {
  const brokers = liveIncarnations(state).sort((a, b) => a.brokerId - b.brokerId)
  const kept = replicationFactor === replicationFactorOf(topic) ? topic : { ...topic, replicationFactor, replicas: [] }
  const present = replicasOf(kept, assignmentOf(state, topic).target, brokers)
  return Array.from({ length: topic.partitions }, (_, partition) => {
    const list = lists.get(partition)
    return list?.length === replicationFactor ? list : present(partition)
  }).flat()
}
