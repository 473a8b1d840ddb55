/** SQL over topics: checks which topics a caller may query, locates their tables, and converts the errors of src/sql/ to API errors. */
import { DeltaError } from '../../../../storage/delta/errors.ts'
import type { TopicRecord } from '../../../../storage/journal/entries.ts'
import { isAttached } from '../../../../storage/journal/locations.ts'
import { topicByName } from '../../../../storage/journal/state.ts'
import { liveViews } from '../../../../storage/journal/views.ts'
import type { DeltaField } from '../../../../storage/parquet/foreign/json-text.ts'
import { LocalConnection } from '../../../calls/local-connection.ts'
import { apiErrorOf, findTopic, inJob, sqlProblems, withApiErrors } from '../../../calls/queries.ts'
import { attachConfigOf } from '../../../topics/attachments.ts'
import { formatsOf } from '../../../topics/topic-log-config.ts'
import { EncodedList, EncodedObject } from '../../json-pieces.ts'
import { mirrorLacks, mirrorWarnings } from '../../../link/halted-mirrors.ts'
import { attachedFields } from '../../../sql/attached-fields.ts'
import type { Column, WrittenNames } from '../../../sql/calls.ts'
import { stepLimitsOf } from '../../../sql/changes/apply.ts'
import { SqlError } from '../../../sql/errors.ts'
import { headStart, likelyTopics } from '../../../sql/head-start.ts'
import type { Job } from '../../../sql/job.ts'
import { runQuery } from '../../../sql/query.ts'
import type { Answer, Query, Topics } from '../../../sql/query.ts'
import type { ResultFile } from '../../../sql/result-files.ts'
import { typeText } from '../../../sql/sql-text.ts'
import { fieldsOf, storedFieldsOf, tableOf } from '../../../sql/tables.ts'
import type { Table } from '../../../sql/tables.ts'
import type { View } from '../../../sql/view.ts'
import { records, viewOf } from '../../../sql/views.ts'
import type { ViewHost } from '../../../views/host.ts'
import { answerOverViews, warningsBehind } from '../../../views/results.ts'
import { onView } from '../../../views/rights.ts'
import { onCluster, onTopic } from '../../../callers/caller.ts'
import { uncounted } from '../../../callers/holdings.ts'
import { ApiError } from '../../../contract/api-error.ts'
import type { SourceRecord } from '../../../contract/failed-record.ts'
import type { Checked } from '../../../contract/routes.ts'
import type { sqlRoutes } from '../../../contract/sql.ts'
import { CatchUp } from '../../../derive/catch-up.ts'
import { appendedWarnings, chainOf, failureWarnings, hidingSources, tableLacksOf } from '../../../derive/lacks.ts'
import type { Operations } from '../../../calls/context.ts'
import { timeOf } from '../../../calls/partitions.ts'
import { ShownNames } from '../../../sql/fields/shown-names.ts'
import type { Metadata } from '../../../../storage/delta/actions.ts'
import { queriedNamesOf } from '../../../../storage/delta/value-columns.ts'
import { contextOf } from './context.ts'
import type { BrokerContext } from './context.ts'
import { longTransactions, transactionWarnings } from './long-transactions.ts'
import type { AdminParts } from './parts.ts'
import { openTable, withTopic } from './tables.ts'

/** What is known of the topics of a query before it reads their rows. */
interface Found {
  readonly topics: TopicRecord[]
  readonly warnings: string[]
  readonly lacks: string[]
}

interface Attempt {
  readonly found: Found
  readonly answer: Answer
}

/** How long a query that allows an incomplete result waits for a derived topic. */
const BRIEF_WAIT_MS = 2000
/** The first pause before a query is repeated because a backfill or an upsert is running. */
const RETRY_MS = 250
const WAY_OUT = 'To get the result anyway, add --allow-incomplete, or allowIncomplete in the API.'

export const sqlOperations: Operations<keyof typeof sqlRoutes, BrokerContext> = {
  async 'POST /sql'(input, context) {
    const result = await resultOf(input, context)
    // The rows are already encoded as JSON. The response contains them as an ordinary list of rows.
    return { ...result, rows: new EncodedList(result.rows) as unknown as unknown[][] }
  },

  async *'POST /sql/export'({ limit = 2 ** 40, ...input }, context) {
    const file = context.parts.sql.results.create(context.signal)
    const { rows, ...result } = await resultOf({ ...input, limit }, context, file)
    yield { result, rows: [] }
    for await (const batch of file.isUsed ? file.batches() : rows) yield new EncodedObject(`{"rows":[${batch}]}`) as never
  },

  async 'GET /sql/tables/:name'({ name }, context) {
    // The name is unquoted, so only the list of topics tells whether the part before a dot is an SQL schema or belongs to the topic name.
    const { view, topic } = viewOf(
      topicByName(context.parts.broker.journal.state, name) === null || !context.caller.may(onTopic('DESCRIBE', name))
        ? name.split('.')
        : [name],
    )
    try {
      const found = { topic: (await findTopic(topic, 'DESCRIBE', context)).name }
      return { name, columns: columnsOf(await withTopic((_, record) => describe(record, view, context))(found, context)) }
    } catch (error) {
      throw apiErrorOf(error)
    }
  },
}

/** Returns the columns of a view as of the topic's last flush. */
async function describe(topic: TopicRecord, view: View, context: BrokerContext): Promise<readonly DeltaField[]> {
  view.check?.(topic, context.parts.broker.config)
  const maintained = view.maintained === undefined ? null : await context.parts.tables.reader.openCurrent(topic)?.readIfExists()
  if (maintained !== null && maintained !== undefined) return shownOf(maintained.metadata, fieldsOf(maintained.metadata))
  const { state } = await openTable(topic, context.parts)
  if (state === null && isAttached(topic)) throw noTable(topic)
  const metadata = state?.metadata ?? null
  if (isAttached(topic))
    return view.columns({ topic, metadata, fields: attachedFields(storedFieldsOf(metadata), attachConfigOf(topic.configs)) })
  const source = { topic, metadata, fields: fieldsOf(metadata) }
  return metadata !== null && view.hasRecords(source) ? shownOf(metadata, view.columns(source)) : view.columns(source)
}

function shownOf(metadata: Metadata, columns: readonly DeltaField[]): DeltaField[] {
  return new ShownNames(queriedNamesOf(metadata), true).shown(columns)
}

async function resultOf(
  { sql, params, since, limit, rowFormat, allowIncomplete = false }: Checked<'POST /sql'>,
  context: BrokerContext,
  file?: ResultFile,
): Promise<Omit<Answer, 'mayPass' | 'lacks' | 'suggestions' | 'sightings'> & { elapsedMs: number }> {
  const startMs = context.clock.monotonic()
  const sinceMs = since === undefined ? null : timeOf(since)
  const query = { sql, parameters: params, limit, sinceMs, asObjects: rowFormat === 'objects', file, allowIncomplete }
  const answering = withApiErrors(() =>
    answerOverViews(query, context.caller, viewHostOf(context.parts, context.signal), whole => answerQuery(whole, context)),
  )
  const [long, { columns, rows, truncated, tables, warnings }] = await Promise.all([longTransactions(context), answering])
  const blocked = (topic: string): string[] => transactionWarnings(topic, long, context)
  for (const { name } of tables)
    warnings.push(...blocked(name), ...warningsBehind(name, context.caller, context.parts.broker.journal.state, blocked))
  return { columns, rows, truncated, tables, warnings, elapsedMs: Math.round(context.clock.monotonic() - startMs) }
}

/** A user's condition for a statement of the broker. */
export interface Condition extends WrittenNames {
  /** In parentheses. */
  readonly sql: string
}

/** The line feeds end an SQL comment. A text that parses without parentheses around it is a single condition. Throws ApiError. */
export async function conditionOf(where: string, context: BrokerContext): Promise<Condition> {
  const inspection = await withApiErrors(() => inJob(context, job => job.inspect(`SELECT 1 WHERE\n${where}\n`)))
  return { ...inspection, sql: `(\n${where}\n)` }
}

/**
 * Runs a query with the caller's rights. Derived topics, backfills and upserts are waited for outside of the job, which would hold up
 * other queries. Throws ApiError.
 */
export async function answerQuery(query: Query, context: BrokerContext): Promise<Answer> {
  const { parts, caller, signal } = context
  const { broker, stopping } = parts
  const { allowIncomplete } = query
  const isErasure = allowIncomplete === undefined
  const timeoutMs = broker.config['sql.timeout.ms']
  const catchUp = new CatchUp(context, allowIncomplete === true ? Math.min(timeoutMs, BRIEF_WAIT_MS) : timeoutMs)
  stopping.addEventListener('abort', () => context.kafka.end(), { signal })
  const named = likelyTopics(query.sql).flatMap(name => topicByName(broker.journal.state, name) ?? [])
  const likely = named.filter(topic => !topic.internal && !isAttached(topic) && caller.may(onTopic('READ', topic.name)))
  const attempt = async (job: Job): Promise<Attempt> => {
    const found: Found = { topics: [], warnings: [], lacks: [] }
    const openEarly = headStart(job, likely, (topic, ended) => open(topic, parts, ended))
    // An erasure is about the rows that a topic has, whatever its source has.
    const topics = topicsFor(context, found, openEarly, isErasure ? null : catchUp)
    return { found, answer: await runQuery(job, query, topics) }
  }
  try {
    if (!isErasure) await Promise.all(likely.map(({ id }) => catchUp.of(id)))
    let { found, answer } = await parts.sql.run(attempt, signal, caller.holder)
    for (let pauseMs = RETRY_MS; answer.mayPass && allowIncomplete !== true && (await catchUp.pause(pauseMs)); pauseMs *= 1.5)
      ({ found, answer } = await parts.sql.run(attempt, signal, caller.holder))
    found.warnings.push(...(await failureWarnings(chainOf(found.topics, broker), context)).values())
    const hidden = hidingSources(found.topics, context)
    const lacks = [...new Set([...found.lacks.map(hidden), ...answer.lacks])]
    if (lacks.length > 0 && allowIncomplete !== true)
      throw isErasure
        ? new SqlError('incomplete', lacks.join('\n'))
        : new ApiError(...sqlProblems.incomplete, lacks.join('\n'), WAY_OUT, answer.suggestions, recordsOf(answer))
    return { ...answer, warnings: [...new Set([...lacks, ...found.warnings.map(hidden), ...answer.warnings])] }
  } catch (error) {
    if (error instanceof SqlError && ['failed', 'crashed'].includes(error.kind)) broker.log.warn({ err: error }, 'an SQL query has failed')
    throw apiErrorOf(error)
  }
}

/** Lets views run queries as the API does, until `caused` aborts. */
export function viewHostOf(parts: AdminParts, caused: AbortSignal): ViewHost {
  const { broker, tables, sql } = parts
  const signal = AbortSignal.any([caused, parts.stopping])
  return {
    broker,
    reader: tables.reader,
    signal,
    async answer(query, caller) {
      signal.throwIfAborted()
      using kafka = new LocalConnection(parts, caller)
      signal.addEventListener('abort', () => kafka.end(), { signal: kafka.signal })
      return await answerQuery(query, contextOf(parts, caller, kafka, uncounted))
    },
    inJob: (work, { holder }) => withApiErrors(() => sql.run(work, signal, holder)),
    lacksOf: topic => tableLacksOf(topic, broker, true),
  }
}

function recordsOf({ sightings }: Answer): SourceRecord[] {
  return sightings.flatMap(({ topic: source, partition, offset }) =>
    source !== undefined && typeof partition === 'number' && typeof offset === 'number' ? { source, partition, offset } : [],
  )
}

/** Without `catchUp`, a topic is not compared with its sources. */
function topicsFor(context: BrokerContext, { topics, warnings, lacks }: Found, openEarly: Topics['open'], catchUp: CatchUp | null): Topics {
  const { parts } = context
  const { broker } = parts
  return {
    stepLimits: stepLimitsOf(broker.config),
    openCurrent(topic, isStaleOk) {
      const table = parts.tables.reader.openCurrent(topic, isStaleOk)
      return table && (() => table.readIfExists())
    },
    typing: broker.engine.typing,
    layouts: broker.engine.layouts,
    schemas: broker.schemas,
    describable: () => [...broker.topics.all()].filter(({ name, internal }) => !internal && context.caller.may(onTopic('DESCRIBE', name))),
    describableViews: () =>
      liveViews(broker.journal.state).flatMap(({ name }) => (context.caller.may(onView('DESCRIBE', name)) ? name : [])),
    columnsOf: topic => describe(topic, records, context),
    formatsOf: topic => formatsOf(topic, broker.config),
    async find(name, view) {
      const named = await findTopic(name, 'READ', context)
      const behind = (await catchUp?.of(named.id)) ?? []
      const topic = broker.topics.byId(named.id) ?? named
      topics.push(topic)
      const warning = view.check?.(topic, broker.config) ?? null
      if (warning !== null) warnings.push(warning)
      if (catchUp === null) return topic
      lacks.push(...behind, ...tableLacksOf(topic, broker, view.maintained !== undefined))
      return topic
    },
    async open(topic, signal) {
      const warning = checkEarlierRows(topic, context)
      if (warning !== null) warnings.push(warning)
      if (!isAttached(topic) && !broker.config['table.flush.on.read'])
        warnings.push(`The newest records of ${topic.name} may be missing, because table.flush.on.read is false.`)
      warnings.push(...mirrorWarnings(topic))
      const read = await openEarly(topic, signal)
      return async () => {
        const table = await read()
        if (catchUp !== null) lacks.push(...mirrorLacks(topic, broker.journal.state, table.state), ...appendedWarnings(topic, table.state))
        return table
      }
    },
  }
}

async function open(topic: TopicRecord, parts: AdminParts, signal: AbortSignal): Promise<() => Promise<Table>> {
  const fresh = await parts.tables.reader.open(topic, { flush: true, signal })
  const log = { checkpoints: parts.tables.checkpoints, clock: parts.broker.env.clock }
  const place = { store: fresh.store, location: fresh.location, log }
  return async () => {
    signal.throwIfAborted()
    const state = await fresh.readIfExists()
    if (!isAttached(topic)) return tableOf(place, state)
    if (state === null) throw noTable(topic)
    const table = tableOf(place, state)
    return { ...table, fields: attachedFields(storedFieldsOf(state?.metadata ?? null), attachConfigOf(topic.configs)) }
  }
}

function noTable({ name }: TopicRecord): DeltaError {
  return new DeltaError('missing', `the table that ${name} is attached to does not exist`)
}

/** Returns a warning if the table has rows from before the topic's first record. Only a user who could attach them may read them. */
function checkEarlierRows(topic: TopicRecord, { caller }: BrokerContext): string | null {
  if (!isAttached(topic) || (attachConfigOf(topic.configs).fromVersion ?? 0) === 0) return null
  const reason = `SQL reads the whole table of ${topic.name}, including rows from before bayou.attach.from`
  caller.require(onCluster('ALTER'), `${reason}, which`)
  return `${reason}.`
}

function columnsOf(fields: readonly DeltaField[], prefix = ''): Column[] {
  return fields.flatMap(({ name, type }) => [
    { name: prefix + name, type: typeText(type) },
    ...(type.kind === 'struct' ? columnsOf(type.fields, `${prefix}${name}.`) : []),
  ])
}
