/**
 * Creates and alters topics to match their declarations (ADR 30). Each broker applies the setting `topic.declarations` once, when it starts,
 * because the first coordinator may have the oldest settings of the cluster. A declaration that cannot be applied remains a failing duty
 * until it can. Files of declarations use the same rules.
 */
import { isDeepStrictEqual } from 'node:util'
import { KafkaError } from '../../protocol/errors.ts'
import type { StorageEngine } from '../../storage/engine/engine.ts'
import type { Env } from '../../storage/env.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import { isAttached } from '../../storage/journal/locations.ts'
import { Duties } from '../../storage/tasks/duties.ts'
import type { Duty } from '../../storage/tasks/duties.ts'
import { messageOf } from '../../storage/tasks/message-of.ts'
import type { Scope } from '../../storage/tasks/scope.ts'
import { TimeSlice } from '../../storage/tasks/time-slices.ts'
import type { Config } from '../config/settings.ts'
import type { Logger } from '../logging/logging.ts'
import type { ChangeOptions } from '../metadata/metadata-limits.ts'
import type { Operation } from '../security/acls.ts'
import type { AuditLog } from '../security/audit-log.ts'
import type { Authorizer } from '../security/authorizer.ts'
import { specOf } from './declared-names.ts'
import type { Origins } from './describe-configs.ts'
import { inheritedHere } from './inherited-configs.ts'
import { isEmpty, leftPolicy, lossOf, withLongerLife } from './loss-guard.ts'
import type { EmptyBounds } from './loss-guard.ts'
import type { TopicDeclaration } from './topic-declarations.ts'
import type { Topics } from './topics.ts'

interface Services {
  readonly config: Config
  readonly configOrigins: Origins
  readonly env: Env
  readonly log: Logger
  readonly engine: Pick<StorageEngine, 'duties'>
  readonly journal: Journal
  readonly topics: Topics
  readonly links: { refusalToCreate(topic: string): Promise<{ readonly message: string } | null> | null }
  readonly authorizer: Authorizer | null
  readonly audit: AuditLog
  readonly proveEmpty: (topic: TopicRecord) => Promise<EmptyBounds | null>
}

export interface ApplyOptions extends ChangeOptions {
  /** Called for each change that was made. */
  readonly noteChange?: (operation: Operation) => void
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
    await Promise.allSettled(missing.map(declaration => create(declaration, broker, audited('declarations.file', declaration, broker))))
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
      const problems = await applyDeclaration(declaration, broker, audited('topic.declarations', declaration, broker))
      const problem = problems.join(' ') || leftPolicy(declaration, broker.topics.byName(declaration.name))
      if (problem !== null) throw new Error(problem)
      return 'done'
    },
    failed(error) {
      const reason = messageOf(error)
      if (reason !== logged) broker.log.error({ topic: declaration.name, reason }, 'a topic differs from its declaration')
      return (logged = reason)
    },
  }
}

function audited(setting: string, { name }: TopicDeclaration, { authorizer, audit }: Services): ApplyOptions {
  return authorizer === null ? {} : { noteChange: operation => audit.topicDeclared(setting, operation, name) }
}

/** Returns what could not be applied, as sentences. Other brokers may apply the same declaration meanwhile. */
export async function applyDeclaration(declaration: TopicDeclaration, broker: Services, options: ApplyOptions = {}): Promise<string[]> {
  const refusal = broker.topics.byName(declaration.name) === null ? await create(declaration, broker, options) : null
  // A user who may create a topic has no right to alter one that another client has created first.
  if (refusal !== null && options.owner !== undefined) return [refusal]
  const topic = broker.topics.byName(declaration.name)
  if (topic === null) return refusal === null && options.validateOnly === true ? [] : [refusal ?? 'The topic was deleted meanwhile.']
  const problems = [await addPartitions(declaration, topic, broker, options), await setConfigs(declaration, topic, broker, options)]
  return problems.filter(problem => problem !== null)
}

/** The declared configs that differ from `current`. */
export function changedConfigs({ configs }: TopicDeclaration, current: Configs): [name: string, value: string][] {
  return Object.entries(configs).filter(([key, value]) => !isInForce(key, value, current))
}

async function create(declaration: TopicDeclaration, { journal, links, topics }: Services, options: ApplyOptions): Promise<string | null> {
  const { name } = declaration
  // An empty topic would hide the deletion from consumers, and take the name that an undelete needs.
  if (journal.state.softDeletedTopics.values().some(({ deletion }) => deletion.name === name))
    return `${name} is deleted, and its records are kept. Run "bayou topics undelete ${name}" or "bayou topics purge ${name}", or remove its declaration.`
  const ofLink = await links.refusalToCreate(name)
  if (ofLink !== null) return ofLink.message
  const outcome = await topics.create(specOf(declaration), options)
  if (outcome.kind === 'ok') options.noteChange?.('CREATE')
  return outcome.kind === 'ok' ? null : outcome.message
}

async function addPartitions(
  { name, partitions }: TopicDeclaration,
  topic: TopicRecord,
  { topics }: Services,
  options: ApplyOptions,
): Promise<string | null> {
  if (partitions === null || partitions === topic.partitions) return null
  if (partitions < topic.partitions)
    return `${name} has ${topic.partitions} partitions, and partitions cannot be removed. Declare ${topic.partitions} instead of ${partitions}.`
  const outcome = await topics.addPartitions(name, partitions, null, options)
  if (outcome.kind === 'ok') options.noteChange?.('ALTER')
  return outcome.kind === 'ok' || topics.byName(name)?.partitions === partitions ? null : outcome.message
}

/**
 * Sets all declared configs. If that would delete records, it sets only those that keep records longer, since the others may rely on a
 * refused one. Other configs of the topic stay.
 */
async function setConfigs(
  declaration: TopicDeclaration,
  topic: TopicRecord,
  broker: Services,
  options: ApplyOptions,
): Promise<string | null> {
  const { topics, config, configOrigins } = broker
  const { name, allowsDataLoss } = declaration
  const wantedFrom = (current: Configs): Configs => ({ ...current, ...Object.fromEntries(changedConfigs(declaration, current)) })
  const isUnguarded = allowsDataLoss || isAttached(topic)
  // A record that arrives after this look is treated as if the declaration had come first.
  const wasEmpty =
    !isUnguarded &&
    lossOf(topic.configs, wantedFrom(topic.configs), config, inheritedHere(topic, config, configOrigins)) !== null &&
    isEmpty(topic, await broker.proveEmpty(topic), config)
  let refusal: string | null = null
  const outcome = await topics.alterConfigs(
    name,
    current => {
      const wanted = wantedFrom(current)
      const latest = topics.byName(name)
      const inherited = inheritedHere(latest ?? topic, config, configOrigins)
      const loss = isUnguarded || (wasEmpty && latest?.id === topic.id) ? null : lossOf(current, wanted, config, inherited)
      const next = loss === null ? wanted : withLongerLife(current, wanted, config, inherited)
      refusal = loss === null ? null : refusalOf(name, loss, next, options)
      return isDeepStrictEqual(next, current) ? { code: KafkaError.NONE, message: '' } : next
    },
    options,
  )
  if (outcome.kind === 'ok') options.noteChange?.('ALTER_CONFIGS')
  return outcome.kind === 'ok' || outcome.code === KafkaError.NONE ? refusal : outcome.message
}

function refusalOf(name: string, loss: string, kept: Configs, { validateOnly }: ApplyOptions): string {
  const advice = 'If that is intended, declare it with allow.data.loss=true (in a file or the Helm chart: allowDataLoss).'
  const policy = kept['cleanup.policy'] === '' ? ': its cleanup.policy is empty, so nothing is removed' : ''
  const meanwhile = validateOnly === true ? '' : ` Until then, only changes that keep records longer are made${policy}.`
  return `The configs of ${name} are not changed, because ${loss}. ${advice}${meanwhile}`
}

/** An attached topic stores `latest` as the version that it stood for. */
function isInForce(key: string, value: string, current: Configs): boolean {
  return current[key] === value || (key === 'bayou.attach.from' && value === 'latest' && current[key]?.startsWith('version:') === true)
}
