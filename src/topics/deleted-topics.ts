/** Soft-deleted topics: how long they are kept, how they are undeleted, and how they are purged (docs/DISASTER-RECOVERY.md). */
import { KafkaError } from '../../protocol/errors.ts'
import type { JournalChange, TopicRecord } from '../../storage/journal/entries.ts'
import type { SoftDeletedTopic } from '../../storage/journal/soft-deleted-topics.ts'
import { isAttached } from '../../storage/journal/locations.ts'
import { NOT_SOFT_DELETED, obstacleTo } from '../../storage/journal/obstacles.ts'
import { lengthOf } from '../../storage/journal/state.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import { reinstate } from '../../storage/shard/superseded-tables.ts'
import type { Config } from '../config/settings.ts'
import { appendChange, givenUp } from '../metadata/change.ts'
import { CHANGES_PER_REQUEST_MAX, CONFIGS_LENGTH_MAX, configsGrowthProblem, partitionCountProblem } from '../metadata/metadata-limits.ts'
import { freeSpaceOf, purgeFromFullStore } from './full-store.ts'
import type { PurgeParts } from './full-store.ts'
import { isInternalTopic, reservedNameProblem, topicNameProblem } from './topic-names.ts'
import { errorOf, topicError } from './topic-outcome.ts'
import type { TopicError, TopicOutcome } from './topic-outcome.ts'
import { keptUntil, nameTaken } from './topics.ts'
import type { TopicsDependencies } from './topics.ts'
import type { Duty } from '../../storage/tasks/duties.ts'
import type { TopicId } from '../../storage/types.ts'

const DAY_MS = 86_400_000
/** The time between two checks for soft-deleted topics that have expired. */
const CHECK_MS = 5000
/** Soft-deleted topics have leaders like other topics, and a broker is designed for about this many topics. */
const SOFT_DELETED_TOPICS_MAX = 10_000

const notSoftDeleted = topicError(KafkaError.UNKNOWN_TOPIC_ID, NOT_SOFT_DELETED)

/** For how long a topic is kept after its deletion, in milliseconds. */
export function keepMsOf({ configs }: TopicRecord, config: Config): number {
  const setting = config['topic.delete.delay.ms']
  const delayMs = setting !== 'auto' ? setting : config.store.startsWith('memory:') ? 0 : DAY_MS
  return Math.max(delayMs, Number(configs['file.delete.delay.ms'] ?? 0))
}

export class DeletedTopics {
  readonly #deps: TopicsDependencies & PurgeParts

  constructor(deps: TopicsDependencies & PurgeParts) {
    this.#deps = deps
  }

  /**
   * Restores a soft-deleted topic under `name`. `replaced` has that name, and is soft-deleted in the same entry of the journal, so that no
   * client can create it again in between.
   */
  async undelete(id: TopicId, name: string, replaced?: TopicId): Promise<TopicOutcome> {
    const { journal, attached, store, log } = this.#deps
    const badName = topicNameProblem(name) ?? reservedNameProblem(name) ?? (isInternalTopic(name) ? `${name} is an internal topic.` : null)
    if (badName !== null) return topicError(KafkaError.INVALID_TOPIC_EXCEPTION, badName)
    const outcome = await this.#change('undelete', id, (state, topic) => {
      const other = replaced === undefined ? undefined : state.topics.get(replaced)
      const refusal = other === undefined ? nameTaken(state, name) : errorOf(obstacleTo('delete', other, state))
      return (
        refusal ??
        this.#excess(state, topic) ?? [...(other === undefined ? [] : [this.#softDeletion(other)]), { type: 'topic-undeleted', id, name }]
      )
    })
    if (outcome.kind === 'error') return outcome
    const topic = journal.state.topics.get(id) ?? { ...outcome.topic, name }
    if (isAttached(topic)) await attached.topics.created(topic)
    // A duty does this too, and repeats it after a failure.
    await reinstate(store, topic).catch((err: unknown) =>
      log.warn({ topic: name, err }, 'a background task failed and will be tried again'),
    )
    log.info({ topic: name, id, was: outcome.topic.name }, 'topic undeleted')
    return { kind: 'ok', topic }
  }

  /** Deletes a soft-deleted topic permanently. */
  async purge(id: TopicId): Promise<TopicOutcome> {
    const outcome = await this.#change('purge', id, () => [{ type: 'topic-deleted', id }])
    if (outcome.kind === 'ok') this.#deps.log.info({ topic: outcome.topic.name, id }, 'deleted topic purged')
    return outcome
  }

  /** Whether any broker finds the store full. */
  async isStoreFull(): Promise<boolean> {
    return (await this.#deps.fullStore?.isFull()) === true
  }

  /** For a topic whose deletion or purge has failed because the store is full. Returns warnings for the user. Throws StoreError. */
  purgeFromFullStore(topic: TopicRecord, signal: AbortSignal): Promise<string[]> {
    return purgeFromFullStore(this.#deps, topic, signal)
  }

  /** For a topic that was purged from an almost full store, which takes a journal entry but no segment. Returns and throws as above. */
  freeSpaceOf({ location }: TopicRecord, signal: AbortSignal): Promise<string[]> {
    return freeSpaceOf(location, this.#deps, signal)
  }

  /** The duty that purges expired topics. It makes no request to the store until one has expired. */
  readonly purges: Duty = { kind: 'purge', begin: term => () => this.#purgeDue(term.signal).then(() => ({ restMs: CHECK_MS })) }

  async #purgeDue(signal: AbortSignal): Promise<void> {
    const { journal, env, log } = this.#deps
    if (this.#due(journal.state).length === 0) return
    let due: readonly SoftDeletedTopic[] = []
    const outcome = await journal.append(state => (due = this.#due(state)).map(({ id }) => ({ type: 'topic-deleted', id })), { signal })
    if (outcome.kind !== 'appended') return
    for (const { name: topic, id, deletion } of due) {
      if (deletion.untilMs <= env.clock.now()) log.info({ topic, id }, 'deleted topic purged')
      else
        log.warn(
          { topic, id, advice: 'Delete short-lived topics with --purge.' },
          'a deleted topic is purged early, because too many are kept',
        )
    }
  }

  /** Returns the soft-deleted topics that have expired, and the oldest ones beyond the limits. */
  #due({ softDeletedTopics }: JournalState): SoftDeletedTopic[] {
    const { env, config } = this.#deps
    const nowMs = env.clock.now()
    const room = { topics: SOFT_DELETED_TOPICS_MAX, partitions: config['broker.partitions.max'], configs: CONFIGS_LENGTH_MAX }
    const fits = ({ partitions, configs }: SoftDeletedTopic): boolean =>
      Math.min(--room.topics, (room.partitions -= partitions), (room.configs -= lengthOf(configs))) >= 0
    const due = [...softDeletedTopics.values()].toReversed().filter(topic => topic.deletion.untilMs <= nowMs || !fits(topic))
    return due.slice(-CHANGES_PER_REQUEST_MAX)
  }

  /** Kept even where deleted topics are not, because a record may have arrived since the topic was found empty. */
  #softDeletion(topic: TopicRecord): JournalChange {
    const { env, config } = this.#deps
    return { type: 'topic-kept', id: topic.id, untilMs: keptUntil(env.clock.now(), keepMsOf(topic, config) || DAY_MS) }
  }

  /** Returns an error if restoring the topic would exceed the cluster's limits on partitions or configs, otherwise null. */
  #excess(state: JournalState, { partitions, partitionsOwner, configs, configsOwner }: SoftDeletedTopic): TopicError | null {
    const problem =
      partitionCountProblem(state, { before: 0, after: partitions, owner: partitionsOwner }, this.#deps.config) ??
      configsGrowthProblem(state, { before: 0, after: lengthOf(configs), owner: configsOwner })
    return problem === null ? null : topicError(KafkaError.POLICY_VIOLATION, problem)
  }

  /** Appends an undelete or a purge to the journal. The outcome has the topic as it was while soft-deleted. */
  async #change(
    operation: 'undelete' | 'purge',
    id: TopicId,
    build: (state: JournalState, topic: SoftDeletedTopic) => JournalChange[] | TopicError,
  ): Promise<TopicOutcome> {
    const { journal, engine, env } = this.#deps
    let topic: SoftDeletedTopic | undefined
    const outcome = await appendChange(journal, env.clock, state => {
      topic = state.softDeletedTopics.get(id)
      const built = topic === undefined ? notSoftDeleted : (errorOf(obstacleTo(operation, topic, state)) ?? build(state, topic))
      return 'kind' in built ? { kind: 'refused' as const, reason: built } : built
    })
    if (outcome.kind === 'refused') return outcome.reason
    if (outcome.kind !== 'appended') return topicError(KafkaError.REQUEST_TIMED_OUT, givenUp(outcome))
    engine.syncTopics()
    return { kind: 'ok', topic: topic! }
  }
}
