/** Operations on soft-deleted topics. Kafka has no API for them. */
import { KafkaError } from '../../../../protocol/errors.ts'
import { isDerived } from '../../../../storage/journal/derivations.ts'
import type { TopicRecord } from '../../../../storage/journal/entries.ts'
import type { SoftDeletedTopic } from '../../../../storage/journal/soft-deleted-topics.ts'
import { isMirror } from '../../../../storage/journal/links.ts'
import { isAttached } from '../../../../storage/journal/locations.ts'
import { StoreError } from '../../../../storage/objects/object-store.ts'
import { shortestLifeMs } from '../../../../storage/retention-rule.ts'
import { namesakeOf } from '../../../../storage/shard/superseded-tables.ts'
import { failure } from '../../../calls/calls.ts'
import { withRetention } from '../../../topics/inherited-configs.ts'
import { configsOf } from '../../../topics/topic-configs.ts'
import { logConfigOf } from '../../../topics/topic-log-config.ts'
import { onCluster, onTopic } from '../../../callers/caller.ts'
import { ApiError } from '../../../contract/api-error.ts'
import type { deletedTopicRoutes } from '../../../contract/topics.ts'
import type { Operations } from '../../../calls/context.ts'
import { boundsOf, placesOf, topicOf } from '../../../calls/partitions.ts'
import { distinctClients } from './auto-creators.ts'
import type { BrokerContext } from './context.ts'
import { askAll } from './reports.ts'

export const deletedTopicOperations: Operations<keyof typeof deletedTopicRoutes, BrokerContext> = {
  async 'GET /topics/:topic/auto-creators'({ topic }, { parts }) {
    return { clients: distinctClients((await askAll(parts, 'autoCreators', topic)).flatMap(({ report }) => report ?? [])) }
  },

  async 'GET /deleted-topics'(_, context) {
    const topics = await context.caller.visible(await softDeletedTopics(context), ({ name }) => onTopic('DESCRIBE', name))
    return {
      topics: topics.map(({ name, id, partitions, deletion }) => ({
        name,
        id,
        partitions,
        deletedAt: deletion.atMs,
        keptUntil: deletion.untilMs,
      })),
    }
  },

  async 'POST /deleted-topics/:topic/undelete'({ topic, id, as: name = topic, replaceEmpty }, context) {
    const { caller, parts } = context
    if (!caller.may(onCluster('CREATE'))) caller.require(onTopic('CREATE', name), 'undeleting a topic')
    // The ACLs of the new name could show the records to a user who was not allowed to read them.
    if (name !== topic) caller.require(onTopic('READ', topic), 'undeleting a topic under another name')
    const softDeleted = await find(topic, id, context)
    const replaced = replaceEmpty ? await emptyTopicNamed(name, context) : undefined
    caller.noteChange(onTopic('CREATE', name))
    const outcome = await parts.broker.deletedTopics.undelete(softDeleted.id, name, replaced?.id)
    if (outcome.kind === 'error') throw failure(outcome.code, `topic ${name}`, outcome.message)
    await parts.broker.announcer.announce([])
    return {
      name,
      id: softDeleted.id,
      partitions: softDeleted.partitions,
      warnings: [
        ...(replaced === undefined ? [] : await lateRecordWarnings(replaced, context)),
        ...mirrorWarnings(softDeleted, name),
        ...retentionWarnings(softDeleted, context),
        ...folderWarnings(outcome.topic, context),
      ],
    }
  },

  async 'DELETE /deleted-topics/:topic'({ topic, id, force = false }, context) {
    const { broker } = context.parts
    if (!broker.config['delete.topic.enable']) throw failure(KafkaError.TOPIC_DELETION_DISABLED, `topic ${topic}`)
    if (force) await broker.leaders.refresh('deleted topics')
    const live = force ? broker.topics.byName(topic) : null
    const isLive = live !== null && live.id === id && !live.internal
    const found = isLive ? live : await find(topic, id, context)
    const outcome = await (isLive ? broker.topics.delete(found.id) : broker.deletedTopics.purge(found.id))
    if (outcome.kind === 'ok' && !(await broker.deletedTopics.isStoreFull())) return {}
    if (outcome.kind === 'error' && (outcome.code !== KafkaError.REQUEST_TIMED_OUT || !broker.journal.isStoreFull))
      throw failure(outcome.code, `topic ${topic}`, outcome.message)
    try {
      if (outcome.kind === 'ok') return { warnings: await broker.deletedTopics.freeSpaceOf(found, context.parts.stopping) }
      return { warnings: await broker.deletedTopics.purgeFromFullStore(found, context.parts.stopping) }
    } catch (error) {
      throw error instanceof StoreError ? failure(KafkaError.KAFKA_STORAGE_ERROR, `topic ${topic}`, error.message) : error
    }
  },
}

/** Returns undefined if no topic has the name. Throws ApiError if the one that has it must not be replaced. */
async function emptyTopicNamed(name: string, context: BrokerContext): Promise<TopicRecord | undefined> {
  const { caller, parts } = context
  const topic = parts.broker.topics.byName(name)
  if (topic === null) return undefined
  caller.require(onTopic('DELETE', name), 'replacing a topic')
  if (!parts.broker.config['delete.topic.enable']) throw failure(KafkaError.TOPIC_DELETION_DISABLED, `topic ${name}`)
  const isPlain = !isAttached(topic) && !isMirror(topic) && !isDerived(topic)
  if (!isPlain || (await boundsOf(context, placesOf(await topicOf(context, name)))).some(({ end }) => end > 0))
    throw failure(KafkaError.TOPIC_ALREADY_EXISTS, `topic ${name}`, 'it exists again and is in use, so it was not replaced')
  caller.noteChange(onTopic('DELETE', name))
  return topic
}

/** A producer may have sent the first records between the check and the replacement. They are purged with their topic unless someone acts. */
async function lateRecordWarnings({ id, name }: TopicRecord, { parts }: BrokerContext): Promise<string[]> {
  const shards = parts.broker.engine.shardNetwork.of({ id: null, topicId: id })
  const answers = await Promise.allSettled(shards.ids.map(shard => shards.call(shard, 'positionsInMemory', null)))
  if (answers.every(answer => answer.status === 'fulfilled' && answer.value[1] === 0)) return []
  return [
    `Records may have reached ${name} just before it was replaced. To keep them, undelete the topic with the id ${id} under another name.`,
  ]
}

function folderWarnings(topic: TopicRecord, { parts }: BrokerContext): string[] {
  const namesake = namesakeOf(parts.broker.journal.state, topic)
  if (namesake === null) return []
  return [
    `The folder ${topic.location} has the table of ${topic.name}, and not that of ${namesake.name}. bayou table shows where a table is.`,
  ]
}

function mirrorWarnings(softDeleted: SoftDeletedTopic, name: string): string[] {
  if (!isMirror(softDeleted) || name === softDeleted.name) return []
  return [
    `${softDeleted.name} was a mirror on link ${softDeleted.mirror.link}. ${name} is a regular topic and will not receive records from the source cluster.`,
  ]
}

/**
 * Warns that records may have expired, which is possible if the topic is older than its retention time. Retention by size needs no warning,
 * because a deleted topic does not grow.
 */
function retentionWarnings(softDeleted: SoftDeletedTopic, { clock, parts }: BrokerContext): string[] {
  const configs = configsOf(withRetention(softDeleted, parts.broker))
  const lifeMs = isAttached(softDeleted) ? Infinity : shortestLifeMs(logConfigOf(configs, parts.broker.config))
  const expiredBeforeMs = clock.now() - lifeMs
  if (expiredBeforeMs < softDeleted.createdMs) return []
  const before = new Date(expiredBeforeMs).toISOString()
  return [`Retention still applied while the topic was deleted, so records from before ${before} may have expired.`]
}

/** Returns the soft-deleted topics, the most recently deleted first. */
async function softDeletedTopics({ parts: { broker } }: BrokerContext): Promise<SoftDeletedTopic[]> {
  await broker.leaders.refresh('deleted topics')
  return [...broker.journal.state.softDeletedTopics.values()].toReversed()
}

async function find(name: string, id: string | undefined, context: BrokerContext): Promise<SoftDeletedTopic> {
  const found = (await softDeletedTopics(context)).find(topic => topic.name === name && (id ?? topic.id) === topic.id)
  if (found !== undefined) return found
  const message = `topic ${name}: no deleted topic with this name${id === undefined ? '' : ' and id'} was found`
  throw new ApiError(
    404,
    'NO_SUCH_DELETED_TOPIC',
    message,
    'Deleted topics are retained for topic.delete.delay.ms, unless they are purged earlier.',
  )
}
