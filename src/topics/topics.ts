/**
 * Creates, changes, deletes and finds topics. The journal decides which topics exist; the storage engine has the logs of their partitions.
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { ClusterMember } from '../../storage/cluster/member.ts'
import type { StorageEngine } from '../../storage/engine/engine.ts'
import type { Env } from '../../storage/env.ts'
import { withDerivation } from '../../storage/journal/derivations.ts'
import type { JournalChange, TopicRecord } from '../../storage/journal/entries.ts'
import type { Journal, JournalAppendOutcome, JournalProposal } from '../../storage/journal/journal.ts'
import { attachedLocation, isAttached, newLocation, ownLocation } from '../../storage/journal/locations.ts'
import { obstacleTo } from '../../storage/journal/obstacles.ts'
import { collisionKey, lengthOf, topicByName } from '../../storage/journal/state.ts'
import { newTopicId, withConfigs } from '../../storage/journal/shards.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import type { PartitionLog } from '../../storage/partition/types.ts'
import type { TopicId } from '../../storage/types.ts'
import type { Config } from '../config/settings.ts'
import type { Logger } from '../logging/logging.ts'
import type { Owner } from '../quotas/shares.ts'
import { AutoCreators } from './auto-creators.ts'
import { addedListsProblem, addedOn, assignableBrokers, createdOn } from './assignments.ts'
import { attaches, changedAttachment } from './attachments.ts'
import type { Attachments } from './attachments.ts'
import { appendChange, givenUp } from '../metadata/change.ts'
import {
  partitionsPerRequestMax,
  EXCESSIVE_PARTITIONS,
  configsGrowthProblem,
  ownerAfter,
  partitionCountProblem,
} from '../metadata/metadata-limits.ts'
import type { ChangeOptions } from '../metadata/metadata-limits.ts'
import { DeclaredNames } from './declared-names.ts'
import { expireInFullStore, shortens } from './full-store-retention.ts'
import type { FullStoreParts } from './full-store-retention.ts'
import { inheritedAfter, withInherited } from './inherited-configs.ts'
import { newTopic, usedTopic } from './new-topic.ts'
import type { TopicSpec } from './new-topic.ts'
import { whyNotPublished } from './published-topics.ts'
import { levelError } from './level-error.ts'
import { shardsError } from './shards.ts'
import { canonicalConfigs, configsWithoutEffect, isOwnConfig, topicConfigProblem } from './topic-configs.ts'
import { topicRules, withDefaults } from './topic-defaults.ts'
import type { TopicRule } from './topic-defaults.ts'
import { isInternalTopic, reservedNameProblem, topicNameProblem } from './topic-names.ts'
import { errorOf, topicError as error } from './topic-outcome.ts'
import type { TopicError, TopicOutcome } from './topic-outcome.ts'

type Configs = Readonly<Record<string, string>>

export interface TopicsDependencies {
  readonly journal: Journal
  readonly engine: StorageEngine
  /** Without it, new topics go to the leader of the internal topics. */
  readonly member?: Pick<ClusterMember, 'greeted' | 'place'>
  readonly attached: Attachments
  /** Without it, a shorter retention frees no full store. */
  readonly fullStore?: FullStoreParts
  readonly config: Config
  readonly env: Env
  readonly log: Logger
}

/** The longest wait for the tables of new topics. A program that creates a topic may query its table next. */
const TABLE_WAIT_MS = 1000
/** The end of the year 9999. */
const LATEST_DATE_MS = 253_402_300_799_999

const retentionConfigs: ReadonlySet<string> = new Set(['cleanup.policy', 'retention.ms', 'retention.bytes', 'bayou.table.retention.ms'])
const notHosted = error(KafkaError.UNKNOWN_TOPIC_OR_PARTITION, 'This server does not host this topic-partition.')

export class Topics {
  readonly declared = new DeclaredNames()
  readonly autoCreators = new AutoCreators()
  readonly #deps: TopicsDependencies
  readonly #rules: readonly TopicRule[]
  /** Topics that are being created because they are used. Concurrent requests for one of them wait for the same creation. */
  readonly #creating = new Map<string, Promise<TopicOutcome>>()

  constructor(deps: TopicsDependencies) {
    this.#deps = deps
    this.#rules = topicRules(deps.config)
  }

  all(): Iterable<TopicRecord> {
    return this.#deps.journal.state.topics.values()
  }

  byName(name: string): TopicRecord | null {
    return topicByName(this.#deps.journal.state, name)
  }

  byId(id: TopicId): TopicRecord | null {
    return this.#deps.journal.state.topics.get(id) ?? null
  }

  /** Counts bytes that were sent to a consumer, for the balance between brokers. */
  fetched(name: string, partition: number, bytes: number): void {
    const topic = this.byName(name)
    const shard = topic && this.#deps.engine.shardOf(topic.id, partition)
    if (shard !== null) shard.bytesOut += bytes
  }

  /** Whether the topic is deleted, and can be undeleted. */
  isSoftDeleted(id: TopicId): boolean {
    return this.#deps.journal.state.softDeletedTopics.has(id)
  }

  /** Returns null for a soft-deleted topic, unless `evenIfSoftDeleted` is set. */
  partition(topicId: TopicId, partition: number, evenIfSoftDeleted = false): PartitionLog | null {
    const topic = this.byId(topicId)
    if (topic === null && !evenIfSoftDeleted && this.isSoftDeleted(topicId)) return null
    if (topic !== null && isAttached(topic)) return this.#deps.attached.topics.partition(topic, partition)
    return this.#deps.engine.partition(topicId, partition)
  }

  /** Checks the specification and creates the topic, unless `validateOnly` is set. The topic is durable and usable when this resolves. */
  async create(asked: TopicSpec, options: ChangeOptions = {}): Promise<TopicOutcome> {
    const { journal, config, env, log } = this.#deps
    const { clock } = env
    const declared = options.isByUse ? this.declared.specByUse(asked.name) : null
    if (declared !== null && 'kind' in declared) return declared
    const spec = declared ?? asked
    const filled = { ...spec, configs: withDefaults(this.#rules, spec.name, spec.configs) }
    const checked = newTopic(filled, config, assignableBrokers(journal.state, this.#deps.engine.lane.brokerId))
    if (checked.kind === 'error') return checked
    const { name, partitions, replicationFactor } = checked
    const isAttaching = attaches(checked.configs)
    if (isAttaching && isInternalTopic(name))
      return error(KafkaError.INVALID_CONFIG, `${name} is an internal topic: attach the table under another name.`)
    const attachment = isAttaching ? await this.#deps.attached.check(checked.configs) : checked
    if (attachment.kind === 'error') return attachment
    const { configs } = attachment
    const id = newTopicId(env)
    const owner = isInternalTopic(name) || declared !== null ? undefined : options.owner
    let isVacant = true
    const build = (state: JournalState): TopicRecord | { kind: 'refused'; reason: TopicError } => {
      // Groups and transactions must work in a full cluster, too: their topics are created in any case.
      const tooMuch = isInternalTopic(name)
        ? null
        : (partitionCountProblem(state, { before: 0, after: partitions, owner }, config) ??
          configsGrowthProblem(state, { before: 0, after: lengthOf(configs), owner }))
      const problem = nameTaken(state, name) ?? (tooMuch === null ? null : error(KafkaError.POLICY_VIOLATION, tooMuch))
      if (problem !== null) return { kind: 'refused', reason: problem }
      if (spec.mirror !== undefined && !state.links.has(spec.mirror.link))
        return { kind: 'refused', reason: error(KafkaError.POLICY_VIOLATION, `There is no link ${spec.mirror.link}.`) }
      const topic = {
        id,
        name,
        partitions,
        replicationFactor,
        configs,
        location: isAttaching ? attachedLocation(name, id) : isVacant ? newLocation(state, name, id) : ownLocation(name, id),
        createdMs: env.clock.now(),
        internal: isInternalTopic(name),
        ...(owner !== undefined && { partitionsOwner: owner, configsOwner: owner }),
        ...(spec.mirror !== undefined && { mirror: spec.mirror }),
        ...withDerivation({}, spec.derivation),
      }
      return withInherited(topic, config)
    }
    if (options.validateOnly === true) {
      const built = build(journal.state)
      if ('kind' in built) return built.reason
      return shardsError(journal.state, null, built) ?? levelError(journal.state, configs) ?? { kind: 'ok', topic: built }
    }
    const planned = build(journal.state)
    if ('kind' in planned && options.isByUse) return planned.reason
    if ('location' in planned && !planned.internal && !isAttaching) isVacant = await this.#deps.engine.isVacant(planned.location)
    if (!isVacant) log.warn({ topic: name }, 'the folder named after a new topic holds files of another program: its table goes elsewhere')
    await this.#deps.member?.greeted()
    const outcome = await appendChange(
      journal,
      clock,
      state => {
        const built = build(state)
        if ('kind' in built) return built
        const refusal = shardsError(state, null, built) ?? levelError(state, configs)
        if (refusal !== null) return proposalOf(refusal)
        const chosen = createdOn(state, built, spec.assignments)
        return chosen ?? [{ type: 'topic-created', topic: built, ...this.#deps.member?.place(built) }]
      },
      options.timeoutMs,
    )
    switch (outcome.kind) {
      case 'appended': {
        const topic = journal.state.topics.get(id)
        if (topic === undefined) return error(KafkaError.UNKNOWN_SERVER_ERROR, 'The topic was deleted while it was created.')
        this.#deps.engine.syncTopics()
        if (isAttaching) await this.#deps.attached.topics.created(topic)
        log.info({ topic: topic.name, id, partitions, location: topic.location, ...this.#configsForLog(topic) }, 'topic created')
        const unpublished = whyNotPublished(config)(topic)
        if (unpublished !== null) log.warn({ topic: name, reason: unpublished.reason }, 'a topic of catalog.topics is not published')
        return { kind: 'ok', topic }
      }
      case 'refused':
        return outcome.reason
      case 'aborted':
      case 'unknown':
        return error(KafkaError.REQUEST_TIMED_OUT, givenUp(outcome))
    }
  }

  /** Waits a short time until a new topic that is led here has its table, or its offsets if it is attached. */
  async whenReadable(topic: TopicRecord): Promise<void> {
    const { engine, attached } = this.#deps
    await (isAttached(topic) ? attached.topics.opened(topic.id) : engine.tableCreated(topic.id, TABLE_WAIT_MS))
  }

  /** Returns a topic that is used, and creates it if it does not exist: as it is declared, or else with the defaults. */
  async autoCreate(name: string, owner?: Owner): Promise<TopicOutcome> {
    const existing = this.byName(name)
    if (existing !== null) return { kind: 'ok', topic: existing }
    const reserved = reservedNameProblem(name)
    if (reserved !== null) return error(KafkaError.UNKNOWN_TOPIC_OR_PARTITION, reserved)
    let creating = this.#creating.get(name)
    if (creating === undefined) {
      const partitions = (this.#creating.size + 1) * this.#deps.config['num.partitions']
      if (partitions > partitionsPerRequestMax(this.#deps.config) && !isInternalTopic(name))
        return error(KafkaError.POLICY_VIOLATION, EXCESSIVE_PARTITIONS)
      creating = this.create(usedTopic(name, this.#deps), { owner, isByUse: true }).finally(() => this.#creating.delete(name))
      this.#creating.set(name, creating)
    }
    const outcome = await creating
    if (outcome.kind === 'error' && outcome.code === KafkaError.TOPIC_ALREADY_EXISTS) {
      const winner = this.byName(name)
      if (winner !== null) return { kind: 'ok', topic: winner }
    }
    return outcome
  }

  /** With `keepMs`, the topic is soft-deleted and can be undeleted for that long. */
  async delete(id: TopicId, options: { readonly timeoutMs?: number; readonly keepMs?: number } = {}): Promise<TopicOutcome> {
    const {
      journal,
      env: { clock },
    } = this.#deps
    const topic = this.byId(id)
    if (topic === null) return error(KafkaError.UNKNOWN_TOPIC_ID, 'This server does not host this topic ID.')
    const keepMs = topic.internal ? 0 : (options.keepMs ?? 0)
    const untilMs = keptUntil(clock.now(), keepMs)
    const change: JournalChange = keepMs > 0 ? { type: 'topic-kept', id, untilMs } : { type: 'topic-deleted', id }
    const outcome = await appendChange(
      journal,
      clock,
      state => {
        const current = state.topics.get(id)
        return proposalOf(current === undefined ? notHosted : (errorOf(obstacleTo('delete', current, state)) ?? [change]))
      },
      options.timeoutMs,
    )
    switch (outcome.kind) {
      case 'appended': {
        this.#deps.engine.syncTopics()
        this.#deps.log.info({ topic: topic.name, id, ...(keepMs > 0 && { keptUntil: new Date(untilMs).toISOString() }) }, 'topic deleted')
        return { kind: 'ok', topic }
      }
      case 'refused':
        return outcome.reason
      case 'aborted':
      case 'unknown':
        return error(KafkaError.REQUEST_TIMED_OUT, givenUp(outcome))
    }
  }

  /** Raises the number of partitions to `count`. `assignments` has a list of brokers for each new partition, or is null. */
  async addPartitions(
    name: string,
    count: number,
    assignments: readonly (readonly number[])[] | null,
    options: ChangeOptions,
  ): Promise<TopicOutcome> {
    const {
      journal,
      env: { clock },
    } = this.#deps
    const build = (state: JournalState): JournalChange[] | TopicError => {
      const topic = topicByName(state, name)
      if (topic === null) return notHosted
      const obstacle = errorOf(obstacleTo(options.isByLink ? 'followSource' : 'addPartitions', topic, state, 'number of partitions'))
      if (obstacle !== null) return obstacle
      if (count === topic.partitions) return error(KafkaError.INVALID_PARTITIONS, `Topic already has ${count} partition(s).`)
      if (count < topic.partitions) {
        return error(
          KafkaError.INVALID_PARTITIONS,
          `The topic ${name} currently has ${topic.partitions} partition(s); ${count} would not be an increase.`,
        )
      }
      const growth = { before: topic.partitions, after: count, ownerBefore: topic.partitionsOwner, owner: options.owner }
      const tooMany = partitionCountProblem(state, growth, this.#deps.config)
      if (tooMany !== null) return error(KafkaError.POLICY_VIOLATION, tooMany)
      if (assignments !== null && assignments.length !== count - topic.partitions) {
        return error(
          KafkaError.INVALID_REPLICA_ASSIGNMENT,
          `Attempted to add ${count - topic.partitions} additional partition(s), but only ${assignments.length} assignment(s) were specified.`,
        )
      }
      const grown = { ...topic, partitions: count }
      const badShards = shardsError(state, topic, grown)
      if (badShards !== null) return badShards
      const badList = assignments === null ? null : addedListsProblem(state, grown, assignments, this.#deps.engine.lane.brokerId)
      return badList ?? addedOn(state, grown, assignments, ownerAfter(growth))
    }
    const early = build(journal.state)
    if ('kind' in early) return early
    if (options.validateOnly === true) return { kind: 'ok', topic: this.byName(name)! }
    const outcome = await appendChange(journal, clock, state => proposalOf(build(state)), options.timeoutMs)
    return this.#settled(outcome, name)
  }

  /** Replaces the configs of a topic by the result of `change`, which can be a refusal. */
  async alterConfigs(
    name: string,
    change: (current: Configs) => Configs | { readonly code: number; readonly message: string },
    options: ChangeOptions,
  ): Promise<TopicOutcome> {
    const {
      journal,
      env: { clock },
    } = this.#deps
    if (name === '') return error(KafkaError.INVALID_REQUEST, 'Default topic resources are not allowed.')
    const badName = topicNameProblem(name)
    if (badName !== null) return error(KafkaError.INVALID_TOPIC_EXCEPTION, badName)
    const build = (state: JournalState): JournalChange[] | TopicError => {
      const topic = topicByName(state, name)
      if (topic === null) return error(KafkaError.UNKNOWN_TOPIC_OR_PARTITION, `The topic '${name}' does not exist.`)
      const configs = change(topic.configs)
      if (typeof configs['code'] === 'number') return error(configs['code'], configs['message'] ?? '')
      const changed = new Map(Object.entries(configs as Configs))
      const bad = topicConfigProblem(changed, this.#deps.config)
      if (bad !== null) return error(KafkaError.INVALID_CONFIG, bad)
      const own = canonicalConfigs(changed)
      const fixed = changedAttachment(topic.configs, own)
      if (fixed !== undefined)
        return error(
          KafkaError.INVALID_CONFIG,
          `${fixed} cannot be altered: delete the topic, and attach the table again with another value.`,
        )
      const copied = Object.keys({ ...topic.configs, ...own }).find(key => !isOwnConfig(key) && own[key] !== topic.configs[key])
      const operation = options.isByLink ? 'followSource' : 'alterKafkaConfigs'
      const obstacle = copied === undefined ? null : errorOf(obstacleTo(operation, topic, state, copied))
      if (obstacle !== null) return obstacle
      const growth = { before: lengthOf(topic.configs), after: lengthOf(own), ownerBefore: topic.configsOwner, owner: options.owner }
      const tooMuch = configsGrowthProblem(state, growth)
      if (tooMuch !== null) return error(KafkaError.POLICY_VIOLATION, tooMuch)
      const refusal = shardsError(state, topic, withConfigs(topic, own)) ?? levelError(state, own)
      if (refusal !== null) return refusal
      const inherited = inheritedAfter(topic, own, this.#deps.config)
      return [{ type: 'topic-configs-set', id: topic.id, configs: own, ...inherited, ...ownerAfter(growth) }]
    }
    const early = build(journal.state)
    if ('kind' in early) return early
    if (options.validateOnly === true) return { kind: 'ok', topic: this.byName(name)! }
    const topic = this.byName(name)!
    const outcome = await appendChange(journal, clock, state => proposalOf(build(state)))
    const { fullStore } = this.#deps
    const isRecorded = outcome.kind === 'appended'
    if (options.freesSpace !== true || fullStore === undefined || !(isRecorded || outcome.isStoreFull === true))
      return this.#settled(outcome, name)
    const set = (isRecorded ? outcome.changes : early).find(one => one.type === 'topic-configs-set')!
    if (set.id !== topic.id) return this.#settled(outcome, name)
    const record = async (): Promise<boolean> =>
      isRecorded ||
      (await journal.append(state => (topicByName(state, name)?.id === topic.id ? proposalOf(build(state)) : []))).kind === 'appended'
    const altered = { ...topic, configs: set.configs, inherited: set.inherited ?? topic.inherited ?? {} }
    const isShortened = options.namesRetention === true && shortens(altered, topic, fullStore.config)
    const freed = await expireInFullStore(altered, isShortened, record, fullStore)
    if (freed === 'recorded') return this.#changed(name)
    return freed ?? this.#settled(outcome, name)
  }

  #settled(outcome: JournalAppendOutcome<TopicError>, name: string): TopicOutcome {
    if (outcome.kind === 'refused') return outcome.reason
    if (outcome.kind !== 'appended') return error(KafkaError.REQUEST_TIMED_OUT, givenUp(outcome))
    return this.#changed(name)
  }

  #changed(name: string): TopicOutcome {
    this.#deps.engine.syncTopics()
    const topic = this.byName(name)
    if (topic === null) return error(KafkaError.UNKNOWN_TOPIC_OR_PARTITION, 'The topic was deleted meanwhile.')
    this.#deps.log.info({ topic: name, partitions: topic.partitions, ...this.#configsForLog(topic) }, 'topic changed')
    return { kind: 'ok', topic }
  }

  #configsForLog(topic: TopicRecord): { configs: Configs; withoutEffect?: readonly string[] } {
    const { configs } = topic
    const withoutEffect = [...configsWithoutEffect(configs, this.#deps.config), ...ignoredRetention(topic)]
    return withoutEffect.length === 0 ? { configs } : { configs, withoutEffect }
  }
}

/**
 * Returns the retention configs of an attached topic. They have no effect, because the program that writes the table decides what is in it.
 */
export function ignoredRetention(topic: TopicRecord): string[] {
  return isAttached(topic) ? Object.keys(topic.configs).filter(name => retentionConfigs.has(name)) : []
}

function proposalOf(built: JournalChange[] | TopicError): JournalProposal<TopicError> {
  return 'kind' in built ? { kind: 'refused', reason: built } : built
}

export function nameTaken(state: JournalState, name: string): TopicError | null {
  if (state.topicIdsByName.has(name)) return error(KafkaError.TOPIC_ALREADY_EXISTS, `Topic '${name}' already exists.`)
  const other = state.topicNamesByCollisionKey.get(collisionKey(name))
  return other === undefined ? null : error(KafkaError.INVALID_TOPIC_EXCEPTION, `Topic '${name}' collides with existing topic: ${other}`)
}

export function keptUntil(nowMs: number, keepMs: number): number {
  return Math.min(Math.ceil(nowMs + keepMs), LATEST_DATE_MS)
}
