// Metadata (3), v0–13.
// The journal names the leaders. Topics that are requested by name are created if `auto.create.topics.enable` and the client (v4+) allow
// it. A request by id (v12+) never creates a topic, and the id takes precedence over a name beside it. "All topics" is an empty list in v0,
// and null in v1+. Authorised operations (KIP-430): all, unless `access-rules.ts` removes some.
import { KafkaError } from '../../protocol/errors.ts'
import { Metadata } from '../../protocol/messages/03-metadata.ts'
import type { MetadataRequest, MetadataResponse } from '../../protocol/messages/03-metadata.ts'
import { ZERO_UUID } from '../../protocol/schema/field.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { partitionsPerRequestMax } from '../metadata/metadata-limits.ts'
import { topicNameProblem } from '../topics/topic-names.ts'
import { ownerOf } from '../quotas/shares.ts'
import { allOperations, topicOperations } from './access/authorized-operations.ts'
import { peerBroker } from '../security/principal.ts'
import type { RequestContext } from '../server/handler.ts'
import { answerInSlices } from './common/in-slices.ts'
import { shownLeaders } from './routing/partition-leaders.ts'
import type { ApiHandler, Broker } from './common/services.ts'

type AskedTopic = NonNullable<MetadataRequest['topics']>[number]
type TopicResult = MetadataResponse['topics'][number]

/** v10 and v11 have a field for the topic id, but clients may not use it. */
const IDS_SINCE = 12

export const metadata: ApiHandler<MetadataRequest, MetadataResponse> = {
  api: Metadata,
  versions: [0, 13],

  async handle(request, broker, context) {
    const room = { partitions: partitionsPerRequestMax(broker.config) }
    const topics = await lookUp(request, broker, context, room)
    const replaced = broker.leaders.whenReplaced(id => topics.some(({ partitions }) => partitions.some(({ leaderId }) => leaderId === id)))
    if (replaced === null) return answer(topics, request, broker, context)
    await replaced
    return answer(await lookUp(request, broker, context, room), request, broker, context)
  },

  onError: (request, errorCode, context, broker) =>
    answer(
      (request.topics ?? []).map(({ name, topicId }) => ({ errorCode, name, topicId, partitions: [] })),
      request,
      broker,
      context,
    ),
}

function lookUp(request: MetadataRequest, broker: Broker, context: RequestContext, room: { partitions: number }): Promise<TopicResult[]> {
  const everything = request.topics === null || (context.apiVersion === 0 && request.topics.length === 0)
  const { clock } = broker.env
  return everything
    ? answerInSlices([...broker.topics.all()], clock, topic => describe(topic, request, broker, context))
    : answerInSlices(unique(request.topics ?? []), clock, asked => resolve(asked, request, broker, context, room))
}

/** Removes duplicates, so that a topic gets one result however often it is requested. */
function unique(topics: readonly AskedTopic[]): AskedTopic[] {
  return [...new Map(topics.map(topic => [`${topic.topicId} ${topic.name}`, topic])).values()]
}

/** Builds the response. Every broker can do what a controller does, so each names itself. */
function answer(topics: readonly TopicResult[], request: MetadataRequest, broker: Broker, context: RequestContext): MetadataResponse {
  const { node, clusterId } = broker
  return {
    brokers: broker.leaders.nodes(context.endpoint.name),
    clusterId,
    controllerId: node.id,
    topics,
    ...(request.includeClusterAuthorizedOperations ? { clusterAuthorizedOperations: allOperations.cluster } : {}),
  }
}

/** Returns a promise only if the topic has to be created. `room` counts down the partitions that the request may still create. */
function resolve(
  asked: AskedTopic,
  request: MetadataRequest,
  broker: Broker,
  context: RequestContext,
  room: { partitions: number },
): TopicResult | Promise<TopicResult> {
  const { topics, config } = broker
  if (context.apiVersion < IDS_SINCE && (asked.name === null || asked.topicId !== ZERO_UUID)) {
    return { errorCode: KafkaError.INVALID_REQUEST, name: asked.name, topicId: asked.topicId, partitions: [] }
  }
  if (asked.name === null || asked.topicId !== ZERO_UUID) {
    const topic = topics.byId(asked.topicId)
    // Another broker asks by id to announce a new topic to its leader. The response waits until the topic's table exists.
    if (topic !== null && context.principal === peerBroker)
      return topics.whenReadable(topic).then(() => describe(topic, request, broker, context))
    if (topic !== null) return describe(topic, request, broker, context)
    return { errorCode: KafkaError.UNKNOWN_TOPIC_ID, name: null, topicId: asked.topicId, partitions: [] }
  }
  const topic = topics.byName(asked.name)
  const mayCreate = config['auto.create.topics.enable'] && request.allowAutoTopicCreation
  if (topic !== null && mayCreate) topics.autoCreators.note(topic.id, context, broker.authorizer)
  if (topic !== null) return describe(topic, request, broker, context)
  if (topicNameProblem(asked.name) !== null) return failed(asked.name, KafkaError.INVALID_TOPIC_EXCEPTION)
  if (!mayCreate) return failed(asked.name, KafkaError.UNKNOWN_TOPIC_OR_PARTITION)
  room.partitions -= config['num.partitions']
  if (room.partitions < 0) return failed(asked.name, KafkaError.POLICY_VIOLATION)
  return create(asked.name, request, broker, context)
}

async function create(name: string, request: MetadataRequest, broker: Broker, context: RequestContext): Promise<TopicResult> {
  const refusal = await broker.links.refusalToCreate(name)
  // Clients retry after both errors, so they continue once the topic is added to the link.
  if (refusal !== null) return failed(name, refusal.isMirrored ? KafkaError.LEADER_NOT_AVAILABLE : KafkaError.UNKNOWN_TOPIC_OR_PARTITION)
  const created = await broker.topics.autoCreate(name, ownerOf(context.principal))
  if (created.kind === 'ok') {
    broker.topics.autoCreators.note(created.topic.id, context, broker.authorizer)
    if (!broker.leaders.isAlone) await broker.announcer.announce([])
    return describe(created.topic, request, broker, context)
  }
  // Clients retry after LEADER_NOT_AVAILABLE until the topic exists.
  return failed(name, created.code === KafkaError.REQUEST_TIMED_OUT ? KafkaError.LEADER_NOT_AVAILABLE : created.code)
}

function failed(name: string, errorCode: number): TopicResult {
  return { errorCode, name, topicId: ZERO_UUID, partitions: [] }
}

function describe(topic: TopicRecord, request: MetadataRequest, broker: Broker, context: RequestContext): TopicResult {
  const leaderOf = shownLeaders(topic, broker.leaders, context.endpoint.name)
  return {
    name: topic.name,
    topicId: topic.id,
    isInternal: topic.internal,
    partitions: Array.from({ length: topic.partitions }, (_, partitionIndex) => {
      const { errorCode, leaderId, leaderEpoch, replicas } = leaderOf(partitionIndex)
      const nodes = replicas(partitionIndex)
      return { partitionIndex, errorCode, leaderId, leaderEpoch, replicaNodes: nodes, isrNodes: nodes, offlineReplicas: [] }
    }),
    ...(request.includeTopicAuthorizedOperations ? { topicAuthorizedOperations: topicOperations } : {}),
  }
}
