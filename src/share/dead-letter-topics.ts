/** Finds, creates and appends to the topics that take the dead letters of share groups (KIP-1191). */
import { KafkaError, errorName } from '../../protocol/errors.ts'
import { Produce } from '../../protocol/messages/00-produce.ts'
import type { StorageEngine } from '../../storage/engine/engine.ts'
import { obstacleInRecord } from '../../storage/journal/obstacles.ts'
import type { TopicId } from '../../storage/types.ts'
import type { Leaders } from '../cluster/leaders.ts'
import type { Topics } from '../topics/topics.ts'
import type { Config } from '../config/settings.ts'
import { unanswered } from '../peers/peer-connection.ts'
import type { DeadLetterFailure, DeadLetterTopic } from './ports.ts'
import { remoteLeaderOf } from './topic-leaders.ts'
import type { ShareCluster } from './topic-leaders.ts'

const ENABLED = 'errors.deadletterqueue.group.enable'
const CREATED_WITH = new Map([
  [ENABLED, 'true'],
  ['message.timestamp.type', 'CreateTime'],
])
const TIMEOUT_MS = 20_000
/** The errors of Produce that are about the batch. */
const REFUSALS: ReadonlySet<number> = new Set([
  KafkaError.CORRUPT_MESSAGE,
  KafkaError.MESSAGE_TOO_LARGE,
  KafkaError.RECORD_LIST_TOO_LARGE,
  KafkaError.INVALID_TIMESTAMP,
  KafkaError.INVALID_RECORD,
])

/** Appends a record batch to a partition. Resolves with null when it is durable. */
export type BatchWrite = (topicId: TopicId, partition: number, batch: Uint8Array) => Promise<DeadLetterFailure | null>

export interface DeadLetterTopicOptions {
  readonly topics: Pick<Topics, 'byName' | 'create'>
  readonly leaders: Pick<Leaders, 'refresh'>
  readonly config: Config
  readonly write: BatchWrite
}

/** Returns the topic if it may take dead letters. Creates it if it is missing and the settings allow that. */
export async function openDeadLetterTopic(
  name: string,
  { topics, leaders, config, write }: DeadLetterTopicOptions,
): Promise<DeadLetterTopic | DeadLetterFailure> {
  const prefix = config['errors.deadletterqueue.topic.name.prefix']
  if (!name.startsWith(prefix)) return refused(`the name of the topic does not begin with ${prefix}`)
  // A refusal drops dead letters, so read the journal again first: the topic may just have been created or enabled.
  if (topics.byName(name)?.configs[ENABLED] !== 'true') await leaders.refresh('dead letters')
  if (topics.byName(name) === null && config['errors.deadletterqueue.auto.create.topics.enable']) {
    const outcome = await topics.create(
      { name, partitions: -1, replicationFactor: -1, configs: CREATED_WITH },
      { timeoutMs: TIMEOUT_MS, isByUse: true },
    )
    if (outcome.kind === 'error' && outcome.code !== KafkaError.TOPIC_ALREADY_EXISTS)
      return outcome.code === KafkaError.REQUEST_TIMED_OUT ? unavailable(outcome.message) : refused(outcome.message)
  }
  const topic = topics.byName(name)
  if (topic === null) return refused('the topic does not exist')
  const obstacle = obstacleInRecord('takeDeadLetters', topic)
  if (obstacle !== null) return refused(obstacle.reason)
  if (topic.configs[ENABLED] !== 'true') return refused(`the topic does not have ${ENABLED}=true`)
  return {
    kind: 'open',
    partitions: topic.partitions,
    batchBytesMax: Number(topic.configs['max.message.bytes'] ?? config['message.max.bytes']),
    write: (partition, batch) => write(topic.id, partition, batch),
  }
}

/** Returns a function that writes to a partition at its leader. */
export function leaderWrite(cluster: ShareCluster, engine: Pick<StorageEngine, 'partition' | 'appends'>): BatchWrite {
  const writeHere = localWrite(engine)
  return async (topicId, index, batch) => {
    const leader = remoteLeaderOf(cluster, { topicId, partition: index })
    if (leader === null) return await writeHere(topicId, index, batch)
    const request = { acks: -1, timeoutMs: TIMEOUT_MS, topicData: [{ topicId, partitionData: [{ index, records: [batch] }] }] }
    const response = await cluster.peers.send(leader.broker.incarnation, Produce, 13, request, 2 * TIMEOUT_MS).catch(unanswered)
    const errorCode = response?.responses[0]?.partitionResponses[0]?.errorCode ?? KafkaError.NETWORK_EXCEPTION
    if (errorCode === KafkaError.NONE) return null
    if (REFUSALS.has(errorCode)) return refused(errorName(errorCode))
    await cluster.leaders.refresh()
    return unavailable(errorName(errorCode))
  }
}

/** Returns a function that writes to the partitions which this broker leads. Like a producer, it waits for room in the lane (P8). */
function localWrite(engine: Pick<StorageEngine, 'partition' | 'appends'>): BatchWrite {
  return async (topicId, partition, batch) => {
    const log = engine.partition(topicId, partition)
    if (log === null) return unavailable('the partition is not open on this broker')
    if (log.endCheck) await log.endCheck()
    const judged = await log.judgeLarge(batch, 'client')
    if (judged.kind !== 'accepted') return refused(judged.reason)
    return await new Promise(resolve => {
      engine.appends.wait(TIMEOUT_MS, new AbortController().signal, hasRoom => {
        if (!hasRoom) return resolve(unavailable('the broker waits for its object store'))
        const outcome = log.appendJudged(judged, { origin: 'client' })
        if (outcome.kind !== 'appended') return resolve(unavailable(outcome.kind))
        log.whenDurable(outcome.lastOffset, end => resolve(end === 'durable' ? null : unavailable(end)))
      })
    })
  }
}

function refused(reason: string): DeadLetterFailure {
  return { kind: 'refused', reason }
}

function unavailable(reason: string): DeadLetterFailure {
  return { kind: 'unavailable', reason }
}
