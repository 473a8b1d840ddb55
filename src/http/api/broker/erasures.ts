/** Operations that preview, begin and show erasures (docs/ERASE.md). The coordinator carries them out. */
import { lossStampOf } from '../../../../storage/current/losses.ts'
import { atOnce } from '../../../../storage/tasks/at-once.ts'
import { unreachedCopies } from '../../../../storage/backup/erased-copies.ts'
import { readAncestry } from '../../../../storage/erasure/ancestry.ts'
import type { Ancestry } from '../../../../storage/erasure/ancestry.ts'
import { factsOf, listReceipts, readOrder, readReceipt, topicIdOf, writeOrder } from '../../../../storage/erasure/documents.ts'
import type { ErasureFacts, ErasureName, ErasureReceipt } from '../../../../storage/erasure/documents.ts'
import { beginning, quarantinedKeys } from '../../../../storage/erasure/driver.ts'
import { DeltaError } from '../../../../storage/delta/errors.ts'
import { leaveFingerprints } from '../../../../storage/erasure/fingerprints.ts'
import { concerns, listFollowers } from '../../../../storage/erasure/followers.ts'
import type { Follower } from '../../../../storage/erasure/followers.ts'
import { ErasureRefusedError } from '../../../../storage/erasure/failures.ts'
import type { TopicRecord } from '../../../../storage/journal/entries.ts'
import { isMirror } from '../../../../storage/journal/links.ts'
import { obstacleTo } from '../../../../storage/journal/obstacles.ts'
import { possibleShardIds } from '../../../../storage/journal/shards.ts'
import { topicByName } from '../../../../storage/journal/state.ts'
import type { JournalState } from '../../../../storage/journal/state.ts'
import { StoreError } from '../../../../storage/objects/object-store.ts'
import { countOf } from '../../../../storage/parquet/positions.ts'
import { FileGoneError } from '../../../../storage/partition/fetch-ahead.ts'
import { erasureKey, fingerprintsKey } from '../../../../storage/paths.ts'
import { appendChange, givenUp } from '../../../metadata/change.ts'
import { principalText } from '../../../security/principal.ts'
import { onTopic } from '../../../callers/caller.ts'
import { ApiError } from '../../../contract/api-error.ts'
import { erasureResource } from '../../../contract/erasures.ts'
import type { Erasure, erasureRoutes } from '../../../contract/erasures.ts'
import type { Operations } from '../../../calls/context.ts'
import type { BrokerContext } from './context.ts'
import { holdUpOf } from './erasure-progress.ts'
import { selectRecords } from './erasure-selection.ts'
import { hidingTopics } from '../../../derive/hidden-topics.ts'
import { notesOf, unsearchedBy } from '../../../derive/unreached.ts'

/** Limits the running erasures, because each has its own loop on the coordinator and rewrites files independently. */
const RUNNING_MAX = 100
const sideEffects = [
  'All earlier table versions are deleted, including data that compaction and retention left in them. Time travel, Iceberg history and the change data feed will not be available for anything before the erasure.',
]

export const erasureOperations: Operations<keyof typeof erasureRoutes, BrokerContext> = {
  'POST /topics/:topic/erasures/preview': (input, context) =>
    withApiErrors(async () => {
      const topic = await erasableTopic(input.topic, context)
      const { tables, broker } = context.parts
      const ancestry = await readAncestry(tables.store, broker.journal.state)
      const { positions, warnings, gaps } = await selectRecords(topic, input, ancestry, context)
      const partitions = Array.from(positions, ([partition, bounds]) => ({
        partition,
        records: countOf(new Map([[partition, bounds]])),
        firstOffset: bounds[0]!,
        lastOffset: bounds.at(-1)! - 1,
      }))
      const quarantined = (await quarantinedKeys(context.parts.tables.store, possibleShardIds(topic))).length
      const copies = await unreachedCopies(
        tables.store,
        broker.journal.state,
        { topic: topic.name, topicId: topic.id },
        context.clock.now(),
      )
      const hide = hidingTopics(
        ancestry.withDescendants([topic]).map(({ name }) => name),
        context.caller,
      )
      const told = {
        warnings: [...warnings, ...copyWarnings(topic, context)],
        sideEffects: [...sideEffects, ...derivedEffects(topic, ancestry, context).map(hide)],
        notReached: [...gaps, ...copies.notReached, ...notesOf(unsearchedBy(topic.id, ancestry)).map(hide)],
      }
      return { records: countOf(positions), partitions, quarantined, ...told }
    }),

  'POST /topics/:topic/erasures': (input, context) =>
    withApiErrors(async () => {
      const { caller, parts } = context
      const { env, journal, log, announcer } = parts.broker
      const topic = await erasableTopic(input.topic, context)
      const requestedMs = Math.floor(env.clock.now())
      const selection = await selectRecords(topic, input, await readAncestry(parts.tables.store, journal.state), context)
      const { positions, earlier, revived, ends, warnings } = selection
      const facts: ErasureFacts = {
        id: env.uuid(),
        topicId: topic.id,
        topic: topic.name,
        requestedMs,
        requestedBy: principalText(caller.principal),
        condition: input.keys === undefined ? 'where' : 'key',
        records: countOf(positions),
        warnings: warnings.length,
      }
      caller.noteChange(onTopic('DELETE', erasureResource(topic.name)))
      const { store } = parts.tables
      const followers = await listFollowers(store)
      const searchedMs = Math.floor(env.clock.now())
      const fingerprints = await leaveFingerprints(facts, selection, { store, env, parquet: parts.parquet, signal: context.signal })
      const place = { clusterId: journal.state.clusterId!, ...(isMirror(topic) && { link: topic.mirror.link }) }
      const lossStamp = lossStampOf(selection.state, topic)
      await writeOrder(store, {
        ...facts,
        ...place,
        ends,
        positions,
        earlier,
        revived,
        searchedMs,
        fingerprints,
        lossStamp,
        gaps: selection.gaps,
      })
      const outcome = await appendChange(journal, env.clock, state => {
        const reason = obstacleIn(state, topic)
        return reason === null ? beginning(facts) : { kind: 'refused' as const, reason }
      })
      if (outcome.kind === 'refused') {
        // Delete the order, the object that `writeOrder` has stored, or a restore would carry out the refused erasure.
        await store.delete([erasureKey(facts, 'order'), fingerprintsKey(facts)])
        throw outcome.reason
      }
      if (outcome.kind !== 'appended')
        throw new ApiError(503, 'REQUEST_TIMED_OUT', givenUp(outcome), 'List the erasures to check whether this one has started.')
      const { id, requestedBy: principal, condition, records } = facts
      log.info({ topic: topic.name, id, principal, condition, records }, 'erasure begun')
      await announcer.announce([])
      return { ...shown(facts, followers, caller), warnings: [...warnings, ...copyWarnings(topic, context)] }
    }),

  'GET /topics/:topic/erasures': ({ topic: name, limit }, context) =>
    withApiErrors(async () => {
      const topic = await topicNamed(name, context)
      const running = [...context.parts.broker.journal.state.erasures.values()].filter(({ topicId }) => topicId === topic.id)
      const ended = (await listReceipts(context.parts.tables.store, topic.id)).slice(0, limit)
      const erasures: Erasure[] = []
      const followers = await listFollowers(context.parts.tables.store)
      await atOnce(8, [...new Set([...running.map(({ id }) => id), ...ended])], async id => {
        const erasure = await describe({ topicId: topic.id, id }, followers, context)
        if (erasure !== null) erasures.push(erasure)
      })
      return { erasures: erasures.sort((a, b) => b.requestedAt - a.requestedAt) }
    }),

  'GET /topics/:topic/erasures/:id': ({ topic: name, id }, context) =>
    withApiErrors(async () => {
      const topic = await orSoftDeleted(name, context)
      const followers = await listFollowers(context.parts.tables.store)
      const known = topic && (await describe({ topicId: topic.id, id }, followers, context))
      if (known !== null) return known
      // An erasure goes on when its topic is deleted, and its receipt stays.
      const topicId = await topicIdOf(context.parts.tables.store, id)
      const earlier = topicId === null ? null : await describe({ topicId, id }, followers, context)
      if (earlier?.topic !== name) throw new ApiError(404, 'NO_SUCH_ERASURE', `topic ${name}: erasure ${id} not found`)
      return earlier
    }),
}

/** Returns the topic of this name, or else the soft-deleted topic that last had the name. */
async function orSoftDeleted(name: string, { parts: { broker } }: BrokerContext): Promise<TopicRecord | null> {
  await broker.journal.poll()
  const { state } = broker.journal
  return topicByName(state, name) ?? [...state.softDeletedTopics.values()].findLast(softDeleted => softDeleted.name === name) ?? null
}

function derivedEffects(topic: TopicRecord, ancestry: Ancestry, { parts: { broker } }: BrokerContext): string[] {
  const reached = new Set([topic])
  for (const { id } of reached) for (const child of ancestry.childrenOf(id)) if (!broker.topics.isSoftDeleted(child.id)) reached.add(child)
  const names = Array.from(reached, ({ name }) => name).slice(1)
  return names.length === 0
    ? []
    : [`Rows derived from these records are erased too, along with the earlier table versions of ${names.join(', ')}.`]
}

function copyWarnings({ name, mirror }: TopicRecord, { parts: { broker } }: BrokerContext): string[] {
  const { softDeletedTopics, links } = broker.journal.state
  const link = links.get(mirror?.link ?? '')
  return [
    softDeletedTopics.values().some(softDeleted => softDeleted.name === name) &&
      `A deleted topic named ${name} is still retained and is not searched. Purge it, or undelete it under another name and run the erasure on it too.`,
    link !== undefined &&
      `The source cluster of link ${link.name} (${link.bootstrap}) still has the records. Erase them there too, or a new mirror would copy them again.`,
  ].filter(warning => warning !== false)
}

async function topicNamed(name: string, context: BrokerContext): Promise<TopicRecord> {
  const topic = await orSoftDeleted(name, context)
  if (topic !== null) return topic
  throw new ApiError(404, 'UNKNOWN_TOPIC_OR_PARTITION', `topic ${name}: does not exist`)
}

async function erasableTopic(name: string, context: BrokerContext): Promise<TopicRecord> {
  // The number of records that match a condition reveals their content, so the caller must be allowed to read them.
  context.caller.require(onTopic('READ', name), 'erasing records')
  const topic = await topicNamed(name, context)
  const obstacle = obstacleIn(context.parts.broker.journal.state, topic)
  if (obstacle !== null) throw obstacle
  if (context.parts.broker.engine.isReadOnly) throw refusal('the object store is not accepting writes')
  return topic
}

function obstacleIn(state: JournalState, topic: TopicRecord): ApiError | null {
  const obstacle = obstacleTo('erase', topic, state)
  if (obstacle !== null) {
    const message = `topic ${topic.name}: ${obstacle.reason}`
    return state.topics.has(topic.id)
      ? refusal(message, obstacle.hint)
      : new ApiError(404, 'UNKNOWN_TOPIC_OR_PARTITION', message, obstacle.hint)
  }
  if (state.erasures.size < RUNNING_MAX) return null
  return new ApiError(
    503,
    'BUSY',
    `${RUNNING_MAX} erasures are already in progress, which is the maximum`,
    'Try again later. A single erasure can cover many keys.',
  )
}

async function describe(
  { topicId, id }: ErasureName,
  followers: readonly Follower[],
  { parts, clock, caller }: BrokerContext,
): Promise<Erasure | null> {
  const { state } = parts.broker.journal
  const running = state.erasures.get(id)
  if (running?.topicId === topicId) {
    const waitsFor = holdUpOf(running, state, clock.now())
    return { ...shown(factsOf(await readOrder(parts.tables.store, running)), followers, caller), step: running.step, waitsFor }
  }
  const receipt = await readReceipt(parts.tables.store, { topicId, id })
  return receipt && shown(receipt, followers, caller)
}

function shown(facts: ErasureFacts & Partial<ErasureReceipt>, followers: readonly Follower[], caller: BrokerContext['caller']): Erasure {
  const {
    id,
    topic,
    condition,
    records,
    warnings,
    requestedBy,
    requestedMs,
    endedMs = null,
    notReached = [],
    derived = [],
    named = [],
  } = facts
  const hide = hidingTopics(
    [...derived, ...named].flatMap(one => (one.topic === topic ? [] : one.topic)),
    caller,
  )
  const step = endedMs === null ? 'rows' : 'done'
  const request = { id, topic, condition, records, queryWarnings: warnings, requestedBy, requestedAt: requestedMs }
  const { state = 'unknown', atMs: at = null } = facts.lastByte ?? {}
  const lastByte = endedMs === null ? null : { state, at }
  const mirrors = followers
    .filter(one => one.ended.has(id) || concerns(one, facts.topicId, endedMs))
    .map(({ clusterId, link, ended }) => ({ clusterId, link, isErased: ended.has(id) }))
  return {
    ...request,
    mirrors,
    derived: derived.map(one => ({ ...one, topic: hide(one.topic) })),
    step,
    waitsFor: null,
    endedAt: endedMs,
    lastByte,
    sideEffects,
    notReached: notReached.map(hide),
  }
}

function refusal(message: string, hint?: string): ApiError {
  return new ApiError(409, 'ERASURE_REFUSED', message, hint)
}

async function withApiErrors<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work()
  } catch (error) {
    if (error instanceof ErasureRefusedError) throw refusal(error.message)
    if (!(error instanceof StoreError || error instanceof DeltaError || error instanceof FileGoneError)) throw error
    throw new ApiError(503, 'TABLE_NOT_READABLE', `cannot access the table or the object store: ${error.message}`, 'Try again.')
  }
}
