/** Operations on topics and their configs, and the list of brokers. */
import { DescribeConfigs, configSource } from '../../../../protocol/messages/32-describe-configs.ts'
import { CreateTopics } from '../../../../protocol/messages/19-create-topics.ts'
import { DeleteTopics } from '../../../../protocol/messages/20-delete-topics.ts'
import { DeleteRecords } from '../../../../protocol/messages/21-delete-records.ts'
import { CreatePartitions } from '../../../../protocol/messages/37-create-partitions.ts'
import { IncrementalAlterConfigs } from '../../../../protocol/messages/44-incremental-alter-configs.ts'
import { TIMEOUT_MS, ask, check, inChunks } from '../../../calls/calls.ts'
import type { Checked, Output } from '../../../contract/routes.ts'
import type { ConfigEntry, topicRoutes } from '../../../contract/topics.ts'
import { compareText, invalid } from '../../../calls/context.ts'
import type { Context, Operations } from '../../../calls/context.ts'
import {
  LATEST,
  boundsOf,
  byTopic,
  keyOf,
  knownBoundsOf,
  knownTopics,
  ledPlacesOf,
  metadataOf,
  operationsIn,
  placesOf,
  topicOf,
} from '../../../calls/partitions.ts'
import type { TopicMetadata } from '../../../calls/partitions.ts'

const TOPIC_RESOURCE = 2
const SET = 0
const DELETE = 1
const PARTITIONS_PER_REQUEST = 5000

const sources: Readonly<Record<number, ConfigEntry['source']>> = { [configSource.topic]: 'set', [configSource.default]: 'default' }

export const topicOperations: Operations<keyof typeof topicRoutes | 'GET /brokers' | 'POST /attachments'> = {
  async 'GET /brokers'(_, context) {
    const { clusterId, brokers, topics } = await metadataOf(context, null)
    const byId = new Map(brokers.map(({ nodeId: id, host, port, rack }) => [id, { id, host, port, rack, topics: 0, partitions: 0 }]))
    for (const topic of topics) {
      for (const [id, led] of Map.groupBy(topic.partitions, ({ leaderId }) => leaderId)) {
        const broker = byId.get(id)
        if (broker === undefined) continue
        broker.topics++
        broker.partitions += led.length
      }
    }
    return { clusterId: clusterId ?? '', brokers: [...byId.values()].toSorted((a, b) => a.id - b.id) }
  },

  async 'GET /topics'(_, context) {
    const { topics } = await metadataOf(context, null)
    const summaries = topics.map(topic => ({
      name: topic.name!,
      isInternal: topic.isInternal,
      partitions: topic.partitions.length,
      leaders: leadersOf(topic),
    }))
    return { topics: summaries.toSorted((a, b) => compareText(a.name, b.name)) }
  },

  async 'POST /topic-sizes'({ topics: names }, context) {
    return { topics: Array.from(await offsetSumsOf(context, names), ([name, { start, end }]) => ({ name, records: end - start })) }
  },

  'POST /topics': createTopic,

  async 'POST /attachments'({ name, partitions, ...given }, context) {
    const topic = name ?? given.table.split('/').findLast(part => part !== '')
    if (topic === undefined) throw invalid('table: must be the location of a Delta table')
    const configs = Object.entries(given).flatMap(([key, value]) => (value === undefined ? [] : [[`bayou.attach.${key}`, value] as const]))
    return await createTopic({ name: topic, partitions, configs: Object.fromEntries(configs), validateOnly: false }, context)
  },

  async 'GET /topics/:topic'({ topic: name }, context) {
    const topic = await topicOf(context, name)
    const places = ledPlacesOf(topic)
    const bounds = await knownBoundsOf(context, places)
    return {
      name,
      id: topic.topicId,
      isInternal: topic.isInternal,
      records: bounds.values().reduce((sum, { start, end }) => sum + end - start, 0),
      partitions: topic.partitions.map(({ partitionIndex: partition, leaderId, leaderEpoch }) => ({
        partition,
        leader: leaderId < 0 ? null : leaderId,
        leaderEpoch,
        startOffset: bounds.get(keyOf({ topic: name, partition }))?.start ?? null,
        endOffset: bounds.get(keyOf({ topic: name, partition }))?.end ?? null,
      })),
      operations: operationsIn(topic.topicAuthorizedOperations),
    }
  },

  async 'DELETE /topics/:topic'({ topic }, { kafka }) {
    const { responses } = await kafka.send(DeleteTopics, 5, { topicNames: [topic], timeoutMs: TIMEOUT_MS })
    check(responses[0]!, `topic ${topic}`)
    return {}
  },

  async 'POST /topics/:topic/partitions'({ topic, partitions }, { kafka }) {
    const topics = [{ name: topic, count: partitions, assignments: null }]
    const { results } = await kafka.send(CreatePartitions, 3, { topics, timeoutMs: TIMEOUT_MS, validateOnly: false })
    check(results[0]!, `topic ${topic}`)
    return {}
  },

  async 'DELETE /topics/:topic/records'({ topic, partition, before }, context) {
    const places = placesOf(await topicOf(context, topic), partition === undefined ? undefined : [partition])
    const offset = before === 'end' ? LATEST : before
    // Checked first, because Kafka would delete in the other partitions and report an error as well.
    const short = (await boundsOf(context, places)).findIndex(({ end }) => end < offset)
    if (short >= 0)
      throw invalid(
        `before: partition ${places[short]!.partition} ends before offset ${offset}`,
        'Choose a single partition, or delete all records.',
      )
    const partitions = []
    for (const some of inChunks(places, PARTITIONS_PER_REQUEST)) {
      const topics = byTopic(some, place => ({ partitionIndex: place.partition, offset }))
      const response = await ask(context, DeleteRecords, 2, { topics, timeoutMs: TIMEOUT_MS })
      for (const result of response.topics.flatMap(answered => answered.partitions)) {
        check(result, `partition ${result.partitionIndex} of ${topic}`)
        partitions.push({ partition: result.partitionIndex, startOffset: result.lowWatermark })
      }
    }
    return { partitions: partitions.toSorted((a, b) => a.partition - b.partition) }
  },

  async 'GET /topics/:topic/configs'({ topic }, { kafka }) {
    const resources = [{ resourceType: TOPIC_RESOURCE, resourceName: topic, configurationKeys: null }]
    const result = (await kafka.send(DescribeConfigs, 4, { resources, includeDocumentation: true })).results[0]!
    check(result, `topic ${topic}`)
    const configs = result.configs.map(config => ({
      name: config.name,
      value: config.value,
      source: sources[config.configSource] ?? 'broker',
      isReadOnly: config.readOnly,
      isSecret: config.isSensitive,
      doc: config.documentation,
    }))
    return { configs: configs.toSorted((a, b) => compareText(a.name, b.name)) }
  },

  async 'PATCH /topics/:topic/configs'({ topic, configs: changes, validateOnly }, { kafka }) {
    const configs = Object.entries(changes).map(([name, value]) => ({ name, value, configOperation: value === null ? DELETE : SET }))
    const resources = [{ resourceType: TOPIC_RESOURCE, resourceName: topic, configs }]
    check((await kafka.send(IncrementalAlterConfigs, 1, { resources, validateOnly })).responses[0]!, `topic ${topic}`)
    return {}
  },
}

interface OffsetSums {
  start: number
  end: number
  /** The partitions that are in the sums: those with a leader. */
  partitions: number
}

/** Leaves out unknown topics, and those that the caller may not see. */
export async function offsetSumsOf(context: Context, names: readonly string[]): Promise<Map<string, OffsetSums>> {
  const topics = await knownTopics(context, names)
  const places = topics.flatMap(ledPlacesOf)
  const sums = new Map(topics.map(({ name }) => [name!, { start: 0, end: 0, partitions: 0 }]))
  for (const [index, { start, end }] of (await boundsOf(context, places, { of: 'copy' })).entries()) {
    const sum = sums.get(places[index]!.topic)!
    sum.start += start
    sum.end += end
    sum.partitions++
  }
  return sums
}

async function createTopic(input: Checked<'POST /topics'>, { kafka }: Context): Promise<Output<'POST /topics'>> {
  const { name, partitions = -1, validateOnly } = input
  const configs = Object.entries(input.configs).map(([key, value]) => ({ name: key, value }))
  const topics = [{ name, numPartitions: partitions, replicationFactor: -1, assignments: [], configs }]
  const created = (await kafka.send(CreateTopics, 7, { topics, timeoutMs: TIMEOUT_MS, validateOnly })).topics[0]!
  check(created, `topic ${name}`)
  // The response has no partition count if the caller lacks DESCRIBE_CONFIGS.
  return { name, partitions: Math.max(created.numPartitions, partitions) }
}

function leadersOf({ partitions }: TopicMetadata): number[] {
  return [...new Set(partitions.map(({ leaderId }) => leaderId))].filter(id => id >= 0)
}
