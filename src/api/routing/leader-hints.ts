/**
 * Adds the current leader to errors that send a client to another broker. This saves the client a Metadata request and a pause (KIP-951).
 */
import { KafkaError } from '../../../protocol/errors.ts'
import type { ProduceResponse } from '../../../protocol/messages/00-produce.ts'
import type { FetchResponse } from '../../../protocol/messages/01-fetch.ts'
import type { ShareAcknowledgeResponse } from '../../../protocol/messages/79-share-acknowledge.ts'
import { ZERO_UUID } from '../../../protocol/schema/field.ts'
import { bundleOf } from '../../../storage/journal/cluster-state.ts'
import type { TopicRecord } from '../../../storage/journal/entries.ts'
import type { TopicId } from '../../../storage/types.ts'
import { nodeOf } from '../../cluster/leaders.ts'
import type { BrokerNode } from '../../cluster/leaders.ts'
import type { RequestContext } from '../../server/handler.ts'
import type { Broker } from '../common/services.ts'

/** First versions with the endpoints of leaders. */
const PRODUCE_SINCE = 10
const FETCH_SINCE = 16

type HintedPartition = Pick<FetchResponse['responses'][number]['partitions'][number], 'errorCode' | 'currentLeader'> &
  ({ readonly index: number } | { readonly partitionIndex: number })

/**
 * Adds leader hints to the partitions of a Produce response, in place. If a move began while the request was handled, waits for its end:
 * until then the hint would name this broker, and the client would back off.
 */
export function withProduceHints(
  response: ProduceResponse,
  broker: Broker,
  context: RequestContext,
): ProduceResponse | Promise<ProduceResponse> {
  const refused = response.responses.filter(({ partitionResponses }) => partitionResponses.some(isMisdirected))
  if (refused.length === 0) return response
  const bundles = refused.flatMap(({ name, topicId, partitionResponses }) => {
    const topic = topicOf(name, topicId, broker)
    return topic === null ? [] : partitionResponses.filter(isMisdirected).map(({ index }) => bundleOf(topic, index))
  })
  return broker.leaders.whenSteady(new Set(bundles)).then(() => withPresentLeaders(response, broker, context))
}

function withPresentLeaders(response: ProduceResponse, broker: Broker, context: RequestContext): ProduceResponse {
  if (context.apiVersion < PRODUCE_SINCE) return response
  const nodes = response.responses.flatMap(({ name, topicId, partitionResponses }) =>
    hint(name, topicId, partitionResponses, broker, context),
  )
  return withEndpoints(response, nodes)
}

/** Adds leader hints to the partitions of a Fetch response, in place. */
export function withFetchHints(response: FetchResponse, broker: Broker, context: RequestContext): FetchResponse {
  if (context.apiVersion < FETCH_SINCE) return response
  const nodes = response.responses.flatMap(({ topic, topicId, partitions }) => hint(topic, topicId, partitions, broker, context))
  return withEndpoints(response, nodes)
}

/** Adds leader hints to the partitions of a ShareFetch or ShareAcknowledge response, in place. */
export function withShareHints(response: ShareAcknowledgeResponse, broker: Broker, context: RequestContext): ShareAcknowledgeResponse {
  const nodes = response.responses.flatMap(({ topicId, partitions }) => hint(undefined, topicId, partitions, broker, context))
  return withEndpoints(response, nodes)
}

/** Sets `currentLeader` on the partitions that were sent to the wrong broker, and returns the nodes of those leaders. */
function hint(
  name: string | undefined,
  id: TopicId | undefined,
  partitions: readonly HintedPartition[],
  broker: Broker,
  { endpoint, connection }: RequestContext,
): BrokerNode[] {
  // A request that a front has forwarded gets no hints, since the front's client knows only one node.
  if (connection === null || !partitions.some(isMisdirected)) return []
  const topic = topicOf(name, id, broker)
  if (topic === null) return []
  const nodes: BrokerNode[] = []
  const byBundle = Map.groupBy(partitions.filter(isMisdirected), one => bundleOf(topic, 'index' in one ? one.index : one.partitionIndex))
  for (const [bundle, misdirected] of byBundle) {
    // The hint would name this broker, which still refuses. librdkafka follows a hint without a back-off.
    if (['arriving', 'leaving'].includes(broker.engine.bundles.statusOf(bundle))) continue
    const leader = broker.leaders.of(bundle)
    const node = leader === null ? null : nodeOf(leader.broker, endpoint.name)
    if (leader === null || node === null) continue
    const currentLeader = { leaderId: node.nodeId, leaderEpoch: leader.epoch }
    for (const partition of misdirected) partition.currentLeader = currentLeader
    nodes.push(node)
  }
  return nodes
}

function topicOf(name: string | undefined, id: TopicId | undefined, { topics }: Broker): TopicRecord | null {
  return topics.byId(id ?? ZERO_UUID) ?? topics.byName(name ?? '')
}

function isMisdirected({ errorCode }: HintedPartition): boolean {
  return errorCode === KafkaError.NOT_LEADER_OR_FOLLOWER || errorCode === KafkaError.FENCED_LEADER_EPOCH
}

function withEndpoints<Response>(response: Response, named: readonly BrokerNode[]): Response {
  return named.length === 0 ? response : { ...response, nodeEndpoints: [...new Map(named.map(node => [node.nodeId, node])).values()] }
}
