/** Plans a declared derived topic, which the operations of `bayou derive` then create or alter. */
import { HINTS } from '../../storage/values/json-forms/hints.ts'
import type { Derivation } from '../../storage/journal/derivations.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import type { DerivedDeclaration } from '../declarations/declarations.ts'
import { planOf } from '../sql/derive/plan.ts'
import { SqlError } from '../sql/errors.ts'
import { applyDeclaration } from '../topics/declared-topics.ts'
import { onTopic } from '../callers/caller.ts'
import { ownerCaller } from '../callers/own-callers.ts'
import type { ApplyContext } from './context.ts'
import { ApiError } from '../contract/api-error.ts'
import { routes } from '../contract/routes.ts'
import type { Input } from '../contract/routes.ts'
import { inJob } from '../calls/queries.ts'
import { requireWrites, takeOver } from '../derive/admin/commands.ts'
import { checkedInput } from '../calls/input.ts'
import { InvalidEntry, changeText } from './plan.ts'
import type { Plan, PlanContext } from './plan.ts'
import { planTopic, toCreate } from './topics.ts'

export async function planDerived(declaration: DerivedDeclaration, context: PlanContext): Promise<Plan | null> {
  const { name } = declaration
  context.caller.require(onTopic('DESCRIBE_CONFIGS', name), 'applying a declaration')
  const topic = context.parts.broker.topics.byName(name)
  if (topic === null) return await planNew(declaration, context)
  if (topic.derivation === undefined)
    throw conflict(
      `${name} already exists as a regular topic. If it is unused, run "bayou topics delete ${name} --purge". Otherwise, declare the derived topic under another name.`,
    )
  return await planChange(declaration, topic, topic.derivation, context)
}

async function planNew(declaration: DerivedDeclaration, context: PlanContext): Promise<Plan> {
  const { name, sql, from, onError, asEvents, skipFiltered, configs } = declaration
  const partitions = declaration.partitions ?? undefined
  const owner = context.asOwner(declaration.owner)
  owner.caller.require(toCreate(name, owner.caller), "the derived topic's owner")
  requireWrites(name, owner)
  const problems = await applyDeclaration(declaration, context.parts.broker, { validateOnly: true })
  if (problems.length > 0) throw conflict(problems.join(' '))
  const shown = { sql, owner: owner.caller.principal.name, ...(partitions !== undefined && { partitions }), ...configs }
  return {
    isNew: true,
    changes: Object.entries(shown).map(([key, value]) => changeText(key, undefined, value)),
    warnings: await tryQuery(sql, { from, asEvents, skipFiltered, partitions, configs }, owner, context),
    apply: () => run('POST /derived-topics', { name, sql, from, onError, asEvents, skipFiltered, partitions, configs }, owner),
  }
}

async function planChange(
  declaration: DerivedDeclaration,
  topic: TopicRecord,
  current: Derivation,
  context: PlanContext,
): Promise<Plan | null> {
  const { skipsFiltered: skipped, rules } = planOf(current)
  const isLog = rules?.asEvents === true
  const { name, sql, from, onError = current.onError, asEvents = isLog, skipFiltered = skipped } = declaration
  // A derived topic appends the hints for its query's types to the given ones. Setting the config would remove those.
  const { [HINTS]: hints = '', ...configs } = declaration.configs
  if (hints !== '' && !`${topic.configs[HINTS]},`.startsWith(`${hints},`))
    throw conflict(
      `The topic's ${HINTS} config also contains the column types of its query. Use bayou topics alter to put the declared hints at the start of that config.`,
    )
  const ofTopic = await planTopic({ ...declaration, configs }, context)
  const setsQuery = sql !== current.sql.trim() || skipFiltered !== skipped || asEvents !== isLog
  const ownerName = declaration.owner ?? context.defaultOwner ?? successorOf(topic, current, context)
  const setsOwner = setsQuery || ownerName !== current.owner
  if (!setsOwner && onError === current.onError) return ofTopic

  context.caller.require(onTopic('ALTER_CONFIGS', name), 'this change')
  const owner = context.asOwner(declaration.owner)
  if (setsOwner) requireWrites(name, owner)
  if (setsOwner && !setsQuery)
    for (const source of sourcesOf(current, context)) owner.caller.require(onTopic('READ', source), "the derived topic's owner")
  const fields = [
    ['sql', current.sql.trim(), sql],
    ['owner', current.owner, setsOwner ? owner.caller.principal.name : current.owner],
    ['asEvents', String(isLog), String(asEvents)],
    ['skipFiltered', String(skipped ?? 'unset'), String(skipFiltered ?? 'unset')],
    ['onError', current.onError, onError],
  ] as const
  return {
    isNew: false,
    changes: [
      ...(ofTopic?.changes ?? []),
      ...fields.flatMap(([key, before, after]) => (before === after ? [] : changeText(key, before, after))),
    ],
    problems: ofTopic?.problems ?? [],
    warnings: setsQuery ? await tryQuery(sql, { from, asEvents, skipFiltered, alters: name }, owner, context) : [],
    async apply() {
      // Refused partitions or configs must not hold up the query, which may mask a further field.
      const [outcome] = await Promise.allSettled([ofTopic?.apply()])
      // The query is not compiled again for a new owner, since a star would then pass on further fields.
      if (setsOwner && !setsQuery) await takeOver(topic, owner)
      const change = { topic: name, from, onError, ...(setsQuery && { sql, asEvents, skipFiltered, force: declaration.allowsDataLoss }) }
      const warnings = setsQuery || onError !== current.onError ? await run('PATCH /derived-topics/:topic', change, owner) : []
      if (outcome.status === 'rejected') throw outcome.reason
      return warnings
    },
  }
}

/** Returns the caller of `bayou apply` if the owner lacks the rights to run the query, as after ACLs were turned on, and else the owner. */
function successorOf({ name }: TopicRecord, current: Derivation, context: PlanContext): string {
  const { principal } = context.caller
  if (principal.type !== 'User') return current.owner
  const owner = ownerCaller(context.parts.broker, current, { api: 'Apply', route: 'POST /declarations' })
  const mayRun = owner.may(onTopic('WRITE', name)) && sourcesOf(current, context).every(source => owner.may(onTopic('READ', source)))
  return mayRun ? current.owner : principal.name
}

function sourcesOf({ sources }: Derivation, { parts }: PlanContext): string[] {
  return sources.map(({ id, name }) => parts.broker.topics.byId(id)?.name ?? name)
}

/** Returns the warnings of the query. Checks only its syntax if a source or its schema has a declaration that is still pending. */
async function tryQuery(
  sql: string,
  options: Omit<Input<'POST /derived-topic-trials'>, 'sql'>,
  owner: ApplyContext,
  { pending }: PlanContext,
): Promise<string[]> {
  const { references } = await inJob(owner, job => job.inspect(sql)).catch((error: unknown) => {
    throw error instanceof SqlError && error.kind === 'invalid' ? new InvalidEntry(error.message) : error
  })
  const awaited = references
    .map(({ path }) => path.join('.'))
    .find(source => {
      const subject = owner.parts.broker.topics.byName(source)?.configs['bayou.value.subject'] || `${source}-value`
      return pending.topic.has(source) || pending.derived.has(source) || pending.schema.has(subject)
    })
  if (awaited !== undefined) return [`The query's fields cannot be checked until ${awaited} is applied.`]
  return await run('POST /derived-topic-trials', { sql, ...options, limit: 1 }, owner)
}

/** Returns the warnings of the operation. */
async function run(
  key: 'POST /derived-topics' | 'PATCH /derived-topics/:topic' | 'POST /derived-topic-trials',
  input: object,
  owner: ApplyContext,
): Promise<string[]> {
  return (await owner.run(key, await checkedInput(routes[key], input, owner.clock))).warnings
}

function conflict(message: string): ApiError {
  return new ApiError(409, 'NOT_AS_DECLARED', message)
}
