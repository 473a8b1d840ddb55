/** The commands of derived topics (docs/DERIVED.md). They throw ApiError, SqlError, and the errors of the store and of tables. */
import { HINTS } from '../../../storage/values/json-forms/hints.ts'
import { failedRecordOf, isDerived } from '../../../storage/journal/derivations.ts'
import type { Derivation } from '../../../storage/journal/derivations.ts'
import type { TopicRecord } from '../../../storage/journal/entries.ts'
import { collisionKey } from '../../../storage/journal/state.ts'
import type { TopicId } from '../../../storage/types.ts'
import { failure } from '../../calls/calls.ts'
import { attaches } from '../../topics/attachments.ts'
import { canonicalConfigs, topicConfigProblem } from '../../topics/topic-configs.ts'
import { topicNameProblem } from '../../topics/topic-names.ts'
import { ownerOf } from '../../quotas/shares.ts'
import { topicNamedBy } from '../../security/subject-topics.ts'
import type { Definition } from '../../sql/derive/calls.ts'
import { errorsTopicOf } from '../../sql/derive/origin.ts'
import { planOf, planText } from '../../sql/derive/plan.ts'
import { onCluster, onTopic } from '../../callers/caller.ts'
import type { DeriveContext } from './context.ts'
import { inJob } from '../../calls/queries.ts'
import { ApiError } from '../../contract/api-error.ts'
import type { DerivedTopic } from '../../contract/derived.ts'
import type { Checked } from '../../contract/routes.ts'
import { invalid } from '../../calls/context.ts'
import { changeDerivation, derivationIn, inState } from '../changes.ts'
import type { Change } from '../changes.ts'
import { define, queryOf, startsOf } from './define.ts'
import { impactOf } from './descendants.ts'
import { hidingSources } from '../lacks.ts'
import { historyWarnings } from '../retention.ts'
import { feeds, isCompacted, keyConflict } from '../rules.ts'
import { alteredShapeOf, shapeOf } from './shape.ts'
import type { Choices, Given, Shape } from './shape.ts'
import { lackWarnings, statusesOf, visibleDerived } from './status.ts'
import { tryDefinition } from './trial.ts'

/** Limits the derived topics of a cluster, because every broker holds all definitions in memory. */
const DERIVED_MAX = 1000
/** A skipped record may have to wait while records of other partitions stop the topic. */
const SKIPPED_MAX = 20

export async function list(name: string | undefined, context: DeriveContext): Promise<DerivedTopic[]> {
  if (name === undefined) await context.parts.broker.leaders.refresh('derived topics')
  const topics = (await visibleDerived(context)).filter(topic => topic.name === (name ?? topic.name))
  return await statusesOf(topics, context)
}

export async function pause(name: string, context: DeriveContext): Promise<DerivedTopic> {
  const paused = (current: Derivation): Derivation => (current.state === 'paused' ? current : inState(current, 'paused'))
  return await statusOf(await change(await derivedNamed(name, context), paused, 'paused', context), context)
}

export async function resume(input: Checked<'POST /derived-topics/:topic/resume'>, context: DeriveContext): Promise<DerivedTopic> {
  const { topic: name, skipLost, skipFailed } = input
  const topic = await derivedNamed(name, context)
  const starts = new Map<TopicId, number[]>()
  let dropsDeletes = false
  for (const { id, name: sourceName } of topic.derivation!.sources) {
    const source = context.parts.broker.topics.byId(id)
    if (source === null)
      throw new ApiError(
        409,
        'SOURCE_DELETED',
        `topic ${name}: its source ${hidingSources([topic], context)(sourceName)} was deleted`,
        'Undelete it, or set the query again with alter.',
      )
    if (skipLost) starts.set(id, await startsOf(source, 'earliest', context))
    dropsDeletes ||= skipLost && isCompacted(source, context.parts.broker.config)
  }
  const resumed: Change = (current, { topics }) => {
    const failed = failedRecordOf(
      current,
      current.sources.map(source => topics.get(source.id)?.name ?? source.name),
    )
    if (skipFailed && failed === null) return new ApiError(409, 'NO_FAILED_RECORD', `topic ${name}: no failed record has stopped it`)
    const skipped = skipFailed && { skipped: [...(current.skipped ?? []), failed!].slice(-SKIPPED_MAX) }
    const sources = current.sources.map(source => {
      const skipBelow = starts.get(source.id)?.map((start, partition) => Math.max(start, source.skipBelow[partition] ?? 0))
      return skipBelow === undefined ? source : { ...source, skipBelow }
    })
    const plan = dropsDeletes ? planText({ ...planOf(current), droppedDeletes: true }) : current.plan
    return current.state === 'running' && !skipLost ? current : { ...inState(current, 'running'), plan, sources, ...skipped }
  }
  const what = skipLost ? 'resumed without lost records' : skipFailed ? 'resumed without a failed record' : 'resumed'
  return await statusOf(await change(topic, resumed, what, context), context)
}

/** Makes an ordinary topic of it. */
export async function detach(name: string, context: DeriveContext): Promise<void> {
  await change(await derivedNamed(name, context), () => null, 'detached', context)
}

export async function create(input: Checked<'POST /derived-topics'>, context: DeriveContext) {
  const { caller, parts } = context
  const { topics, journal, links, announcer } = parts.broker
  const { name, sql, from, onError } = input
  if (!caller.may(onCluster('CREATE'))) caller.require(onTopic('CREATE', name), 'a derived topic')
  requireWrites(name, context)
  const errors = errorsTopicOf(name)
  const twin = journal.state.topicNamesByCollisionKey.get(collisionKey(errors)) ?? errors
  if (topicNameProblem(errors) !== null || twin !== errors)
    throw invalid(`name: its failed records could not be listed in a topic ${errors}`, 'Choose another name.')
  const mirrored = await links.refusalToCreate(name)
  if (mirrored !== null) throw new ApiError(409, 'TOPIC_ALREADY_EXISTS', `topic ${name}: ${mirrored.message}`)
  const taken = topics.byName(name)
  if (taken !== null && !isDerived(taken) && parts.broker.config['topic.declarations'].split(/[\s;]+/).includes(name))
    throw new ApiError(
      409,
      'TOPIC_ALREADY_EXISTS',
      `topic ${name}: it is in topic.declarations, which has made an ordinary topic of it`,
      `If that is unused, run "bayou topics delete ${name} --purge" and try again. The declaration then applies to the derived topic.`,
    )
  if ([...topics.all()].filter(isDerived).length >= DERIVED_MAX)
    throw new ApiError(403, 'POLICY_VIOLATION', `a cluster has at most ${DERIVED_MAX} derived topics`)
  const definition = await inJob(context, job => define(job, sql, context))
  const shape = checkedShape(name, definition, input, context)
  const { partitions, configs, plan } = shape
  if (topics.byName(name) === null && feeds(name, definition.sources, journal.state)) throw cycle(name)
  const derivation: Derivation = {
    revision: 0,
    ...(await queryOf(sql, { ...definition, plan }, from, null, context)),
    onError,
    state: 'running',
  }
  caller.noteChange(onTopic('CREATE', name))
  const spec = { name, partitions, replicationFactor: -1, configs: new Map(Object.entries(configs)), derivation }
  const outcome = await topics.create(spec, { owner: ownerOf(caller.principal) })
  if (outcome.kind === 'error') throw failure(outcome.code, `topic ${name}`, outcome.message)
  await Promise.all([announcer.announce([outcome.topic]), topics.whenReadable(outcome.topic)])
  return { name, partitions, configs, columns: [...plan.columns], warnings: await warningsOf(shape, outcome.topic, context) }
}

export async function dryRun(input: Checked<'POST /derived-topic-trials'>, context: DeriveContext) {
  const { sql, from, alters, limit } = input
  if (alters !== undefined && (input.partitions !== undefined || Object.keys(input.configs).length > 0))
    throw invalid('alters: the topic keeps its partitions and configs, so give neither')
  if (alters !== undefined) context.caller.require(onTopic('DESCRIBE_CONFIGS', alters), 'a dry run of alter')
  const topic = alters === undefined ? null : await derivedNamed(alters, context)
  return await inJob(context, async job => {
    const definition = await define(job, sql, context)
    const shape =
      topic === null ? checkedShape('the derived topic', definition, input, context) : checkedAlteration(topic, definition, input, context)
    const { sources } = await queryOf(sql, definition, from, topic, context)
    shape.warnings.push(...historyWarnings(shape, sources, context.parts.broker))
    return await tryDefinition(job, definition, shape, limit, context)
  })
}

export async function alter(input: Checked<'PATCH /derived-topics/:topic'>, context: DeriveContext) {
  const { topic: name, sql, replaces, from, onError, skipFiltered, asEvents, force } = input
  if (sql === undefined && (skipFiltered ?? asEvents) !== undefined)
    throw invalid('skipFiltered and asEvents are set together with a query: give sql too')
  if (sql === undefined && onError === undefined) throw invalid('give sql or onError')
  // The answer to a conflict shows the current query.
  if (replaces !== undefined) context.caller.require(onTopic('DESCRIBE_CONFIGS', name), 'comparing the query')
  const topic = await derivedNamed(name, context)
  if (sql !== undefined) requireWrites(name, context)
  const definition = sql === undefined ? null : await inJob(context, job => define(job, sql, context))
  const shape = definition && checkedAlteration(topic, definition, input, context)
  const query = shape && (await queryOf(sql!, { ...definition, plan: shape.plan }, from, topic, context))
  // Checked before descendants are stopped, and again with the change itself.
  const overtaken = changedQuery(await derivedNamed(name, context), replaces)
  if (overtaken !== null) throw overtaken
  const conflicts = [...new Set(shape?.conflicts?.map(({ text }) => text))]
  if (conflicts.length > 0 && !force) {
    const hint =
      'Write the old fields beside the new ones until those topics are altered, or stop them with --force (force; in a declaration, allowDataLoss).'
    throw new ApiError(409, 'BREAKS_DESCENDANTS', conflicts.join(' '), hint)
  }
  for (const reader of new Set(shape?.conflicts?.map(one => one.reader))) {
    const reason = `a field that it reads was dropped from ${name}, or has another type. Set another query with bayou derive alter ${reader.name}`
    await changeDerivation(context.parts.broker, reader, current => ({ ...inState(current, 'paused'), state: 'stopped', reason }))
  }
  const hints = shape?.configs[HINTS]
  if (hints !== undefined && hints !== topic.configs[HINTS]) {
    const outcome = await context.parts.broker.topics.alterConfigs(name, configs => ({ ...configs, [HINTS]: hints }), {})
    if (outcome.kind === 'error') throw failure(outcome.code, `topic ${name}`, outcome.message)
  }
  const altered = await change(
    topic,
    (current, state) => {
      if (query !== null && feeds(name, query.sources, state)) return cycle(name)
      return changedQuery({ name, derivation: current }, replaces) ?? { ...unstopped(current), ...query, ...(onError && { onError }) }
    },
    'altered',
    context,
  )
  const status = { ...(await statusOf(altered, context)), configs: { ...altered.configs } }
  return shape === null ? status : { ...status, warnings: [...conflicts, ...(await warningsOf(shape, altered, context))] }
}

function changedQuery({ name, derivation }: Pick<TopicRecord, 'name' | 'derivation'>, replaces: string | undefined): ApiError | null {
  const { sql, owner } = derivation!
  if (replaces === undefined || replaces === sql) return null
  const message = `the query of ${name} was changed by User:${owner} after you had read it, so nothing was saved`
  return new ApiError(409, 'QUERY_CHANGED', message, undefined, [{ label: 'Edit the current query', sql }])
}

/** Makes the caller the owner, whose rights must have been checked. A stopped topic runs again. */
export async function takeOver(topic: TopicRecord, context: DeriveContext): Promise<void> {
  const { principal, clientHost: host } = context.caller
  await change(topic, current => ({ ...unstopped(current), owner: principal.name, host }), 'got another owner', context)
}

function unstopped(derivation: Derivation): Derivation {
  return inState(derivation, derivation.state === 'paused' ? 'paused' : 'running')
}

/** Checks a new query against the topic and its descendants, and changes nothing. */
function checkedAlteration(topic: TopicRecord, definition: Definition, choices: Choices, context: DeriveContext): Shape {
  const { config, journal } = context.parts.broker
  const conflict = keyConflict(definition.plan, topic, definition.sources, config)
  if (conflict !== null) throw invalid(conflict)
  if (feeds(topic.name, definition.sources, journal.state)) throw cycle(topic.name)
  const { plan, ...shape } = alteredShapeOf(topic, definition, choices, config)
  const { conflicts, formerFields } = impactOf(topic, definition, context)
  return { ...shape, plan: { ...plan, ...(formerFields.length > 0 && { formerFields }) }, conflicts }
}

async function warningsOf({ warnings }: Shape, target: TopicRecord, context: DeriveContext): Promise<string[]> {
  const lacksIn = await lackWarnings([target], context)
  return [...new Set([...warnings, ...lacksIn(target)])].map(hidingSources([target], context))
}

function cycle(name: string): ApiError {
  const message = `a derived topic cannot have a cycle: the query reads ${name}, its failed records, or a topic with rows that were derived from these`
  return new ApiError(400, 'INVALID_SQL', message)
}

/**
 * Requires the rights to write the derived topic and its errors topic. The caller becomes the derived topic's owner, with whose rights its
 * query runs and its rows are written.
 */
export function requireWrites(name: string, { caller, parts }: DeriveContext): void {
  const errors = errorsTopicOf(name)
  for (const written of [name, errors]) caller.require(onTopic('WRITE', written), 'a derived topic')
  if (parts.broker.topics.byName(errors) === null && !caller.may(onCluster('CREATE')))
    caller.require(onTopic('CREATE', errors), 'a derived topic')
}

function checkedShape(name: string, definition: Definition, input: Given, { caller, parts }: DeriveContext): Shape {
  const { config } = parts.broker
  const shape = shapeOf(name, definition, input, config)
  const given = new Map(Object.entries(shape.configs))
  const problem = topicConfigProblem(given, config)
  if (problem !== null) throw new ApiError(400, 'INVALID_CONFIG', problem, 'docs/CONFIG.md lists the configs of topics.')
  const checked = { ...shape, configs: canonicalConfigs(given) }
  if (attaches(checked.configs)) throw invalid('a derived topic cannot be attached to a table')
  for (const [key, value] of Object.entries(input.configs)) {
    const other = topicNamedBy(name, key, value)
    if (other !== null) caller.require(onTopic('DESCRIBE', other), key)
  }
  const conflict = keyConflict(definition.plan, checked, definition.sources, config)
  if (conflict !== null) throw invalid(conflict)
  return checked
}

async function change(topic: TopicRecord, how: Change, what: string, { caller, parts }: DeriveContext): Promise<TopicRecord> {
  caller.noteChange(onTopic('ALTER_CONFIGS', topic.name))
  const changed = await changeDerivation(parts.broker, topic, how)
  parts.broker.log.info({ topic: topic.name, change: what }, 'derived topic changed')
  return changed
}

export async function derivedNamed(name: string, { parts: { broker } }: DeriveContext): Promise<TopicRecord> {
  await broker.leaders.refresh('derived topics')
  const topic = broker.topics.byName(name)
  if (topic === null) throw new ApiError(404, 'UNKNOWN_TOPIC_OR_PARTITION', `topic ${name}: it does not exist`)
  const derivation = derivationIn(broker.journal.state, topic)
  if (derivation instanceof ApiError) throw derivation
  return topic
}

export async function statusOf(topic: TopicRecord, context: DeriveContext): Promise<DerivedTopic> {
  if (!isDerived(topic)) throw derivationIn(context.parts.broker.journal.state, topic)
  return (await statusesOf([topic], context))[0]!
}
