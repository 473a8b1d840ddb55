// AlterPartitionReassignments (45), v0–1 (KIP-455, KIP-860).
// Assigns a whole topic to the first of its replicas, and its leader moves it there. What would give its partitions different leaders is
// refused; all internal topics move together. The number of replicas becomes the replication factor that clients are shown. A cancellation
// removes the assignment, also after the move.
import { KafkaError } from '../../protocol/errors.ts'
import { AlterPartitionReassignments } from '../../protocol/messages/45-alter-partition-reassignments.ts'
import type {
  AlterPartitionReassignmentsRequest,
  AlterPartitionReassignmentsResponse,
} from '../../protocol/messages/45-alter-partition-reassignments.ts'
import type { BundleId } from '../../storage/journal/cluster-changes.ts'
import { bundleOf } from '../../storage/journal/cluster-state.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { assign, assignableBrokers, assignmentOf } from '../cluster/assignments.ts'
import { CHANGES_PER_REQUEST_MAX, EXCESSIVE_BATCH } from '../cluster/metadata-limits.ts'
import { SPLIT_TOPIC, replicasProblem, replicationFactorOf } from '../cluster/replicas.ts'
import { topicError } from '../cluster/topic-outcome.ts'
import type { TopicError } from '../cluster/topic-outcome.ts'
import { inTurns } from './in-turns.ts'
import { namedPartitions } from './named-partitions.ts'
import type { ApiHandler, Broker } from './services.ts'

type AskedPartition = AlterPartitionReassignmentsRequest['topics'][number]['partitions'][number]
type PartitionResult = AlterPartitionReassignmentsResponse['responses'][number]['partitions'][number]

export const alterPartitionReassignments: ApiHandler<AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse> = {
  api: AlterPartitionReassignments,
  versions: [0, 1],

  async handle(request, broker) {
    const { allowReplicationFactorChange } = request
    const named = namedPartitions(
      request.topics.map(({ name, partitions }) => [name, partitions]),
      ({ partitionIndex }) => partitionIndex,
      broker,
    )
    let count = 0
    for (const partitions of named.values()) count += partitions.size
    if (count > CHANGES_PER_REQUEST_MAX) {
      return { allowReplicationFactorChange, errorCode: KafkaError.POLICY_VIOLATION, errorMessage: EXCESSIVE_BATCH, responses: [] }
    }
    const brokerIds = assignableBrokers(broker.journal.state, broker.node.id)
    const call: Call = { broker, brokerIds, mayChangeFactor: allowReplicationFactorChange, targets: new Map() }
    const responses = await inTurns(named, broker.env.clock, async ([name, partitions]) => ({
      name,
      partitions: await reassign(name, [...partitions.values()], call),
    }))
    return { allowReplicationFactorChange, errorMessage: null, responses }
  },

  onError: (_request, errorCode) => ({ errorCode, errorMessage: null, responses: [] }),
}

/** What the topics of a request share. */
interface Call {
  readonly broker: Broker
  readonly brokerIds: ReadonlySet<number>
  readonly mayChangeFactor: boolean
  /** The brokers to which it has assigned bundles so far. */
  readonly targets: Map<BundleId, number | null>
}

async function reassign(name: string, asked: readonly AskedPartition[], call: Call): Promise<PartitionResult[]> {
  const topic = call.broker.topics.byName(name)
  if (topic === null) {
    const message = `Unable to find a topic named ${name}.`
    return asked.map(({ partitionIndex }) => refused(partitionIndex, KafkaError.UNKNOWN_TOPIC_OR_PARTITION, message))
  }
  const refusals = asked.map(partition => refusalOf(partition, topic, call))
  const valid = asked.filter((_, i) => refusals[i] === null)
  const error = valid.length === 0 ? null : ((await setLeader(topic, valid, call)) ?? (await setFactor(topic, valid, call)))
  return asked.map(
    ({ partitionIndex }, i) => refusals[i] ?? { partitionIndex, errorCode: error?.code ?? 0, errorMessage: error?.message ?? null },
  )
}

async function setLeader(topic: TopicRecord, asked: readonly AskedPartition[], { broker, targets }: Call): Promise<TopicError | null> {
  const { journal, leaders, env } = broker
  const [target = null, ...others] = new Set(asked.map(({ replicas }) => replicas?.[0] ?? null))
  const present = assignmentOf(journal.state, topic)
  const split = topicError(KafkaError.INVALID_REPLICA_ASSIGNMENT, SPLIT_TOPIC)
  if (others.length > 0) return split
  // Naming the only broker is no choice, and must not keep the topic from brokers that join later.
  if (leaders.isAlone && present.status === 'unassigned') return null
  if (target !== null && asked.length < topic.partitions) return target === present.target ? null : split
  const bundle = bundleOf(topic)
  if (targets.has(bundle) && targets.get(bundle) !== target)
    return topicError(KafkaError.INVALID_REPLICA_ASSIGNMENT, 'All internal topics have one leader: assign them to the same broker.')
  targets.set(bundle, target)
  return await assign(journal, env.clock, topic, target)
}

async function setFactor(topic: TopicRecord, asked: readonly AskedPartition[], { broker }: Call): Promise<TopicError | null> {
  const factor = asked.at(-1)?.replicas?.length
  if (factor === undefined || factor === replicationFactorOf(topic)) return null
  const outcome = await broker.topics.setReplicationFactor(topic.id, factor)
  return outcome.kind === 'error' ? outcome : null
}

function refusalOf({ partitionIndex, replicas }: AskedPartition, topic: TopicRecord, call: Call): PartitionResult | null {
  const { broker, brokerIds, mayChangeFactor } = call
  if (!(partitionIndex >= 0 && partitionIndex < topic.partitions)) {
    return refused(partitionIndex, KafkaError.UNKNOWN_TOPIC_OR_PARTITION, `Unable to find partition ${topic.name}:${partitionIndex}.`)
  }
  if (replicas === null) {
    const isAssigned = broker.journal.state.assignments.has(bundleOf(topic))
    return isAssigned ? null : refused(partitionIndex, KafkaError.NO_REASSIGNMENT_IN_PROGRESS, null)
  }
  const problem = replicasProblem(replicas, brokerIds)
  if (problem !== null) return refused(partitionIndex, KafkaError.INVALID_REPLICA_ASSIGNMENT, problem)
  const factor = replicationFactorOf(topic)
  return mayChangeFactor || replicas.length === factor
    ? null
    : refused(
        partitionIndex,
        KafkaError.INVALID_REPLICATION_FACTOR,
        `The replication factor is changed from ${factor} to ${replicas.length}`,
      )
}

function refused(partitionIndex: number, errorCode: number, errorMessage: string | null): PartitionResult {
  return { partitionIndex, errorCode, errorMessage }
}
