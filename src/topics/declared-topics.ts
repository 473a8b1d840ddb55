/**
 * Creates and alters topics to match their declarations (ADR 85). Each broker applies the setting `topic.declarations` once, when it starts,
 * because the first coordinator may have the oldest settings of the cluster. A declaration that cannot be applied remains a failing duty
 * until it can. Files of declarations use the same rules.
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { StorageEngine } from '../../storage/engine/engine.ts'
import type { Env } from '../../storage/env.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import { isAttached } from '../../storage/journal/locations.ts'
import { retentionRuleOf, lossBetween } from '../../storage/retention-rule.ts'
import type { RetentionRule } from '../../storage/retention-rule.ts'
import { Duties } from '../../storage/tasks/duties.ts'
import type { Duty } from '../../storage/tasks/duties.ts'
import { messageOf } from '../../storage/tasks/message-of.ts'
import type { Scope } from '../../storage/tasks/scope.ts'
import { TimeSlice } from '../../storage/tasks/time-slices.ts'
import type { Config } from '../config/settings.ts'
import type { Logger } from '../logging/logging.ts'
import type { ChangeOptions } from '../metadata/metadata-limits.ts'
import { effectiveTopicConfig, topicConfigDefinition } from './topic-configs.ts'
import type { TopicDeclaration } from './topic-declarations.ts'
import type { Topics } from './topics.ts'

interface Services {
  readonly config: Config
  readonly env: Env
  readonly log: Logger
  readonly engine: Pick<StorageEngine, 'duties'>
  readonly journal: Journal
  readonly topics: Topics
  readonly links: { refusalToCreate(topic: string): Promise<{ readonly message: string } | null> | null }
}

type Configs = Readonly<Record<string, string>>

/** Declarations that are tried together, and so share entries of the journal. */
export const AT_ONCE = 64

/** Resolves when each declaration has been tried once, or `scope` is cancelled. Never rejects. */
export async function declareTopics(declarations: readonly TopicDeclaration[], broker: Services, scope: Scope): Promise<void> {
  const { env, log, engine } = broker
  const duties = new Duties({ env, warn: (message, fields) => log.warn(fields, message) })
  // Duties normally restart with each term of the first coordinator. These have a single term, which lasts as long as the process.
  duties.follow(0)
  engine.duties.include(() => duties.list())
  const timeSlice = new TimeSlice(env.clock)
  for (let first = 0; first < declarations.length && !scope.isClosed; first += AT_ONCE) {
    await Promise.all(declarations.slice(first, first + AT_ONCE).map(declaration => duties.add(dutyOf(declaration, broker), scope).wake()))
    if (timeSlice.isOver) await timeSlice.next()
  }
}

/**
 * Creates the topics of a file that do not exist, before a client can create them by their use. That undoes nothing, even if the file is
 * stale. The first coordinator tries a refused topic again, and reports it.
 */
export async function createMissing(declarations: readonly TopicDeclaration[], broker: Services, scope: Scope): Promise<void> {
  const timeSlice = new TimeSlice(broker.env.clock)
  for (let first = 0; first < declarations.length && !scope.isClosed; first += AT_ONCE) {
    const missing = declarations.slice(first, first + AT_ONCE).filter(({ name }) => broker.topics.byName(name) === null)
    await Promise.allSettled(missing.map(declaration => create(declaration, broker, {})))
    if (timeSlice.isOver) await timeSlice.next()
  }
}

function dutyOf(declaration: TopicDeclaration, broker: Services): Duty {
  let logged = ''
  return {
    kind: 'declared-topic',
    subject: declaration.name,
    // The pause before the first attempt. `declareTopics` ends it with `wake`, which then resolves after that attempt.
    delayMs: Infinity,
    begin: () => async () => {
      const problems = await applyDeclaration(declaration, broker)
      if (problems.length > 0) throw new Error(problems.join(' '))
      return 'done'
    },
    failed(error) {
      const reason = messageOf(error)
      if (reason !== logged) broker.log.error({ topic: declaration.name, reason }, 'a topic differs from its declaration')
      return (logged = reason)
    },
  }
}

/** Returns what could not be applied, as sentences. Other brokers may apply the same declaration meanwhile. */
export async function applyDeclaration(declaration: TopicDeclaration, broker: Services, options: ChangeOptions = {}): Promise<string[]> {
  const refusal = broker.topics.byName(declaration.name) === null ? await create(declaration, broker, options) : null
  // A user who may create a topic has no right to alter one that another client has created first.
  if (refusal !== null && options.owner !== undefined) return [refusal]
  const topic = broker.topics.byName(declaration.name)
  if (topic === null) return refusal === null && options.validateOnly === true ? [] : [refusal ?? 'The topic was deleted meanwhile.']
  const problems = [await addPartitions(declaration, topic, broker, options), await setConfigs(declaration, broker, options)]
  return problems.filter(problem => problem !== null)
}

/** The declared configs that differ from `current`. */
export function changedConfigs({ configs }: TopicDeclaration, current: Configs): [name: string, value: string][] {
  return Object.entries(configs).filter(([key, value]) => !isInForce(key, value, current))
}

async function create(
  { name, partitions, configs }: TopicDeclaration,
  { journal, links, topics }: Services,
  options: ChangeOptions,
): Promise<string | null> {
  // An empty topic would hide the deletion from consumers, and take the name that an undelete needs.
  if (journal.state.softDeletedTopics.values().some(({ deletion }) => deletion.name === name))
    return `${name} is deleted, and its records are kept. Undelete it, purge it, or remove its declaration.`
  const ofLink = await links.refusalToCreate(name)
  if (ofLink !== null) return ofLink.message
  const spec = { name, partitions: partitions ?? -1, replicationFactor: -1, configs: new Map(Object.entries(configs)) }
  const outcome = await topics.create(spec, options)
  return outcome.kind === 'ok' ? null : outcome.message
}

async function addPartitions(
  { name, partitions }: TopicDeclaration,
  topic: TopicRecord,
  { topics }: Services,
  options: ChangeOptions,
): Promise<string | null> {
  if (partitions === null || partitions === topic.partitions) return null
  if (partitions < topic.partitions)
    return `${name} has ${topic.partitions} partitions, and partitions cannot be removed. Declare ${topic.partitions} instead of ${partitions}.`
  const outcome = await topics.addPartitions(name, partitions, null, options)
  return outcome.kind === 'ok' || topics.byName(name)?.partitions === partitions ? null : outcome.message
}

/** Sets all declared configs or none, since one may protect what another removes. Other configs of the topic stay. */
async function setConfigs(declaration: TopicDeclaration, { topics, config }: Services, options: ChangeOptions): Promise<string | null> {
  const { name, allowsDataLoss } = declaration
  const outcome = await topics.alterConfigs(
    name,
    current => {
      const changes = changedConfigs(declaration, current)
      if (changes.length === 0) return { code: KafkaError.NONE, message: '' }
      const wanted = { ...current, ...Object.fromEntries(changes) }
      const isGuarded = !allowsDataLoss && !isAttached(topics.byName(name)!)
      const loss = isGuarded ? lossBetween(retentionRuleWith(current, config), retentionRuleWith(wanted, config)) : null
      if (loss === null) return wanted
      const advice = 'If that is intended, declare it with allow.data.loss=true (in a file or the Helm chart: allowDataLoss).'
      return { code: KafkaError.POLICY_VIOLATION, message: `The configs of ${name} are not changed, because ${loss}. ${advice}` }
    },
    options,
  )
  return outcome.kind === 'ok' || outcome.code === KafkaError.NONE ? null : outcome.message
}

/** An attached topic stores `latest` as the version that it stood for. */
function isInForce(key: string, value: string, current: Configs): boolean {
  return current[key] === value || (key === 'bayou.attach.from' && value === 'latest' && current[key]?.startsWith('version:') === true)
}

function retentionRuleWith(own: Configs, config: Config): RetentionRule {
  return retentionRuleOf(name => effectiveTopicConfig(topicConfigDefinition(name)!, own, config))
}
