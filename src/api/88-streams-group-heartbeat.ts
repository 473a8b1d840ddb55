/**
 * StreamsGroupHeartbeat (key 88, versions 0–1): threads of Kafka Streams join, leave, and get their active, standby and warm-up tasks
 * (KIP-1071). Internal topics that are missing are created with the rights and the quota of the member. Left out: source topics by regular
 * expression, changes of the topology while the group has members, standby tasks by rack, and descriptions of topologies (KIP-1331), all as
 * in Kafka without plug-ins.
 */
import { KafkaError, errorMessage } from '../../protocol/errors.ts'
import { StreamsGroupHeartbeat } from '../../protocol/messages/88-streams-group-heartbeat.ts'
import type { StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse } from '../../protocol/messages/88-streams-group-heartbeat.ts'
import { attaches } from '../topics/attachments.ts'
import { CHANGES_PER_REQUEST_MAX } from '../metadata/metadata-limits.ts'
import { StatusCode } from '../groups/streams/topology.ts'
import type { InternalTopic } from '../groups/streams/topology.ts'
import { QUOTA_EXCEEDED } from '../quotas/client-quotas.ts'
import { ownerOf } from '../quotas/shares.ts'
import type { RequestContext } from '../server/handler.ts'
import { auditedResource } from '../security/audit-log.ts'
import { topicNamedBy } from '../security/subject-topics.ts'
import { answerInSlices } from './common/in-slices.ts'
import type { ApiHandler, Broker } from './common/services.ts'

const NOTHING = { memberId: '', memberEpoch: 0, heartbeatIntervalMs: 0, taskOffsetIntervalMs: 0, status: [], endpointInformationEpoch: 0 }
/** How many topics one heartbeat creates at most, and how long it waits for them. The next heartbeat creates more. */
const CREATED_MAX = 50
const CREATE_TIMEOUT_MS = 5000
/** First version whose clients know the status MISSING_CLIENT_TAGS. */
const MISSING_TAGS_SINCE = 1

export const streamsGroupHeartbeat: ApiHandler<StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse> = {
  api: StreamsGroupHeartbeat,
  versions: [0, 1],
  // Enough for the largest topology that a group accepts.
  budgetBytes: 8 * 1024 * 1024,

  async handle(request, broker, context) {
    const { clientId, clientHost, apiVersion } = context
    const { missing = [], ...reply } = await broker.groups.streams.heartbeat(
      { ...request, clientId: clientId ?? '', clientHost },
      ownerOf(context.principal),
    )
    const response = { ...NOTHING, ...reply }
    if (apiVersion < MISSING_TAGS_SINCE)
      response.status = response.status?.filter(({ statusCode }) => statusCode !== StatusCode.MISSING_CLIENT_TAGS) ?? null
    const problem = missing.length === 0 ? undefined : await createSome(missing, broker, context)
    if (problem === undefined) return response
    return {
      ...response,
      status: (response.status ?? []).map(each =>
        each.statusCode === StatusCode.MISSING_INTERNAL_TOPICS ? { ...each, statusDetail: problem } : each,
      ),
    }
  },

  onError: (_request, errorCode) => ({ ...NOTHING, errorCode, errorMessage: errorMessage(errorCode) }),
}

/** Creates up to CREATED_MAX of the missing topics. Returns a message if one of them could not be created. */
async function createSome(missing: readonly InternalTopic[], broker: Broker, context: RequestContext): Promise<string | undefined> {
  const access = broker.authorizer?.accessOf(context.principal, context.clientHost)
  const quota = broker.quotas.mutations(context, true)
  const create = async ({ name, partitions, replicationFactor, topicConfigs }: InternalTopic): Promise<string | null> => {
    if (access !== undefined && !access.can('CREATE', 'CLUSTER') && !access.can('CREATE', 'TOPIC', name)) {
      broker.audit.denied({ api: StreamsGroupHeartbeat.name, operation: 'CREATE', type: 'TOPIC', name }, context)
      return 'Topic authorization failed.'
    }
    const named = topicConfigs.flatMap(({ key, value }) => topicNamedBy(name, key, value) ?? [])
    const hidden = named.find(other => access?.can('DESCRIBE', 'TOPIC', other) === false)
    if (hidden !== undefined) {
      broker.audit.denied({ api: StreamsGroupHeartbeat.name, operation: 'DESCRIBE', type: 'TOPIC', name: hidden }, context)
      return 'Topic authorization failed.'
    }
    const configs = new Map(topicConfigs.map(({ key, value }) => [key, value]))
    if (attaches(Object.fromEntries(configs))) return 'It cannot be an attached table.'
    const refusal = await broker.links.refusalToCreate(name)
    if (refusal !== null) return refusal.message
    if (!quota.take(partitions)) return QUOTA_EXCEEDED
    const outcome = await broker.topics.create(
      { name, partitions, replicationFactor: replicationFactor || -1, configs },
      { timeoutMs: CREATE_TIMEOUT_MS, owner: ownerOf(context.principal), isByUse: true },
    )
    if (outcome.kind === 'ok') {
      const allowed = [`CREATE ${auditedResource('TOPIC', name)}`]
      if (access !== undefined) broker.audit.changed({ api: StreamsGroupHeartbeat.name, allowed }, context)
      return null
    }
    quota.giveBack(partitions)
    return outcome.code === KafkaError.TOPIC_ALREADY_EXISTS ? null : outcome.message
  }
  let total = 0
  const some = missing.slice(0, CREATED_MAX).filter(({ partitions }) => (total += partitions) <= CHANGES_PER_REQUEST_MAX)
  const problems = await answerInSlices(some, broker.env.clock, create)
  const index = problems.findIndex(problem => problem !== null)
  return index === -1 ? undefined : `The internal topic ${some[index]!.name} could not be created. ${problems[index]}`
}
