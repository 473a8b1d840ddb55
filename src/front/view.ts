/**
 * What the clients of a front are told: a single virtual broker, *the one node* (`ONE_NODE_ID`), leads every partition and coordinates
 * everything. Leader epochs stay real.
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { MetadataRequest, MetadataResponse } from '../../protocol/messages/03-metadata.ts'
import type { FindCoordinatorRequest, FindCoordinatorResponse } from '../../protocol/messages/10-find-coordinator.ts'
import type { ApiVersionsRequest } from '../../protocol/messages/18-api-versions.ts'
import type { DescribeLogDirsResponse } from '../../protocol/messages/35-describe-log-dirs.ts'
import type { DescribeClusterResponse } from '../../protocol/messages/60-describe-cluster.ts'
import type { ListConfigResourcesResponse } from '../../protocol/messages/74-list-config-resources.ts'
import type { DescribeTopicPartitionsResponse } from '../../protocol/messages/75-describe-topic-partitions.ts'
import { TRANSACTION } from '../api/10-find-coordinator.ts'
import { BROKER, BROKER_LOGGER } from '../api/common/config-resource.ts'
import { quirks } from '../server/client-quirks.ts'
import type { Client } from './client.ts'
import { HOLD_MS } from './leader-lookup.ts'
import { ONE_NODE_ID, coordinatorFor, nodesFor } from './one-node.ts'
import { sendOnce } from './queries.ts'
import type { Call } from './stream.ts'

/** Answers a request in place of `call.handler`. */
type View = (request: never, call: Call, client: Client) => Promise<unknown>

interface Resource {
  readonly resourceType?: number | undefined
  readonly resourceName: string
}

/** By the name of their API. */
export const views: Readonly<Record<string, View>> = {
  async Metadata(request: MetadataRequest, call, client) {
    const real = await handle<MetadataResponse>(request, call)
    const leaderIds = new Set(real.topics.flatMap(({ partitions }) => partitions.map(({ leaderId }) => leaderId)))
    const brokers = await nodesFor(call, client, request.topics?.length ? leaderIds : null)
    const { nodeId } = brokers[0]!
    return { ...real, brokers, controllerId: nodeId, topics: ledBy(nodeId, real.topics) }
  },
  DescribeTopicPartitions: changing((real: DescribeTopicPartitionsResponse) => ({ ...real, topics: ledBy(ONE_NODE_ID, real.topics) })),
  async FindCoordinator(request: FindCoordinatorRequest, call, client) {
    client.isTransactional ||= request.keyType === TRANSACTION && quirks.failsTransactionOnClose(call.context)
    const real = await handle<FindCoordinatorResponse>(request, call)
    const { nodeId, host, port } = coordinatorFor(call, client)
    const shown = <Found extends { errorCode?: number | undefined }>(found: Found): Found => {
      if (found.errorCode === KafkaError.NONE) return { ...found, nodeId, host, port }
      const isElsewhere = found.errorCode === KafkaError.COORDINATOR_NOT_AVAILABLE
      return isElsewhere ? { ...found, errorCode: KafkaError.NONE, errorMessage: '', nodeId, host, port } : found
    }
    return real.coordinators === undefined ? shown(real) : { ...real, coordinators: real.coordinators.map(shown) }
  },
  DescribeCluster: changing((real: DescribeClusterResponse, call, client) => {
    if ((real.errorCode ?? KafkaError.NONE) !== KafkaError.NONE) return real
    const { nodeId, ...node } = coordinatorFor(call, client)
    return { ...real, controllerId: nodeId, brokers: [{ brokerId: nodeId, ...node, isFenced: false }] }
  }),
  ApiVersions(request: ApiVersionsRequest, call, client) {
    client.isFirst = true
    return handle(request.nodeId === ONE_NODE_ID ? { ...request, nodeId: call.broker.node.id } : request, call)
  },
  ListConfigResources: changing((real: ListConfigResourcesResponse, { broker }) => ({
    ...real,
    configResources: renamed(real.configResources, broker.node.id, ONE_NODE_ID),
  })),
  DescribeLogDirs: logDirsOfAll,
}

/** For all clients: the configs of the one node are those of the broker that is asked. By the name of their API. */
export const configViews: Readonly<Record<string, (request: never, call: Call) => unknown>> = {
  DescribeConfigs: withOwnId('results'),
  AlterConfigs: withOwnId('responses'),
  IncrementalAlterConfigs: withOwnId('responses'),
}

function ledBy<Topic extends { readonly partitions: readonly object[] }>(leaderId: number, topics: readonly Topic[]): Topic[] {
  const shown = { errorCode: KafkaError.NONE, leaderId, replicaNodes: [leaderId], isrNodes: [leaderId] }
  return topics.map(topic => ({ ...topic, partitions: topic.partitions.map(partition => ({ ...partition, ...shown })) }))
}

async function handle<Response>(request: unknown, { handler, broker, context }: Call): Promise<Response> {
  return (await handler.handle(request, broker, context)) as Response
}

function changing<Response>(change: (real: Response, call: Call, client: Client) => Response): View {
  return async (request, call, client) => change(await handle<Response>(request, call), call, client)
}

/** Returns a view that swaps the id of the one node for this broker's id, and back. `results` names the response's list of resources. */
function withOwnId(results: string): (request: { readonly resources: readonly Resource[] }, call: Call) => unknown {
  return (request, call) => {
    const { handler, broker, context } = call
    if (!request.resources.some(resource => isNode(resource, ONE_NODE_ID))) return handler.handle(request, broker, context)
    const own = { ...request, resources: renamed(request.resources, ONE_NODE_ID, broker.node.id) }
    return handle<Record<string, Resource[]>>(own, call).then(real => ({
      ...real,
      [results]: renamed(real[results]!, broker.node.id, ONE_NODE_ID),
    }))
  }
}

function isNode({ resourceType, resourceName }: Resource, id: number): boolean {
  return (resourceType === BROKER || resourceType === BROKER_LOGGER) && resourceName === String(id)
}

function renamed<R extends Resource>(resources: readonly R[], from: number, to: number): R[] {
  return resources.map(resource => (isNode(resource, from) ? { ...resource, resourceName: String(to) } : resource))
}

/**
 * Combines the DescribeLogDirs responses of all brokers, which have the store as their only directory. The partitions of a broker that does
 * not answer are left out.
 */
async function logDirsOfAll(request: unknown, call: Call, client: Client): Promise<DescribeLogDirsResponse> {
  const { broker } = call
  const own = await handle<DescribeLogDirsResponse>(request, call)
  const [directory] = own.results
  if (directory === undefined || (directory.errorCode ?? KafkaError.NONE) !== KafkaError.NONE || broker.leaders.isAlone) return own
  const others = broker.leaders.brokers().filter(({ incarnation: to }) => to !== broker.engine.incarnation)
  const theirs = await Promise.all(
    others.map(({ incarnation }) => sendOnce<DescribeLogDirsResponse>(incarnation, request, HOLD_MS, call, client)),
  )
  const all = [own, ...theirs].flatMap(response => response?.results[0]?.topics ?? [])
  const topics = Array.from(
    Map.groupBy(all, ({ name }) => name),
    ([name, parts]) => ({ name, partitions: parts.flatMap(({ partitions }) => partitions) }),
  )
  return { ...own, results: [{ ...directory, topics }] }
}
