/** Operations on the table of a topic. They read its Delta log, so any broker can answer; only the freshness comes from the leaders. */
import { storedFlawsOf } from '../../../../storage/current/flaws.ts'
import { KafkaError } from '../../../../protocol/errors.ts'
import type { TablePlace } from '../../../../storage/attached/source-table.ts'
import { DeltaError } from '../../../../storage/delta/errors.ts'
import { columnFlawsIn } from '../../../../storage/delta/column-flaws.ts'
import { textsOf } from '../../../../storage/delta/stated-flaws.ts'
import { readCommit } from '../../../../storage/delta/load.ts'
import { namesOf, parseSchema } from '../../../../storage/delta/schema.ts'
import { parseStats } from '../../../../storage/delta/stats.ts'
import { streamPauseOf } from '../../../../storage/delta/stream-pause.ts'
import type { TableState } from '../../../../storage/delta/table-state.ts'
import { typingProgress } from '../../../../storage/delta/typing-progress.ts'
import { commitTime } from '../../../../storage/delta/version-search.ts'
import { readIndex } from '../../../../storage/delta/window-index.ts'
import { windowRuleOf } from '../../../../storage/delta/window-rule.ts'
import { bundlesOf } from '../../../../storage/journal/cluster-state.ts'
import type { TopicRecord } from '../../../../storage/journal/entries.ts'
import { isAttached } from '../../../../storage/journal/locations.ts'
import { firstShardId } from '../../../../storage/journal/shards.ts'
import { StoreError } from '../../../../storage/objects/object-store.ts'
import { runInSlices, mapInSteps } from '../../../../storage/tasks/time-slices.ts'
import { failure } from '../../../calls/calls.ts'
import { endpointForReaders } from '../../../config/store-settings.ts'
import { onTopic } from '../../../callers/caller.ts'
import { joinedStatus } from '../../broker-source.ts'
import { formatsOf } from '../../../topics/topic-log-config.ts'
import type { TableStatus, TopicVersions, VersionOffsets } from '../../http-source.ts'
import { atTime, atVersion, ofOffset } from '../../version-routes.ts'
import type { Answer } from '../../version-routes.ts'
import { ApiError } from '../../../contract/api-error.ts'
import type { Table, TableCommit, tableRoutes } from '../../../contract/tables.ts'
import { invalid } from '../../../calls/context.ts'
import type { Operations } from '../../../calls/context.ts'
import { timeOf, topicOf } from '../../../calls/partitions.ts'
import { partNamed, yieldedParts } from '../../../../storage/record-names.ts'
import { takenNamesOf, valueFieldsOf } from '../../../../storage/delta/value-columns.ts'
import { prefixedFieldsIn } from '../../../../storage/values/value-fields.ts'
import { isAuto } from '../../../../storage/values/value-formats.ts'
import { FIELD_NAMES } from '../../../topics/topic-configs.ts'
import type { BrokerContext } from './context.ts'
import { pathsFor } from './file-paths.ts'
import { previewOf } from './format-advice.ts'
import { longTransactions, transactionWarnings } from './long-transactions.ts'
import type { AdminParts } from './parts.ts'
import { askBroker } from './reports.ts'
import { columnsOf } from './table-columns.ts'
import { rowsOf, sumOrNull } from './shard-bytes.ts'

interface OpenTable extends TablePlace {
  /** Null if the table does not exist yet. */
  readonly state: TableState | null
}

const COMMITS_AT_ONCE = 10

/** Names the command that gives fields such as `value_timestamp` their own names. */
function namingNotices(topic: TopicRecord, state: TableState | null, { broker }: AdminParts): Table['notices'] {
  if (state === null || isAttached(topic)) return []
  const { metadata } = state
  const { values } = formatsOf(topic, broker.config)
  const settled = [...yieldedParts(namesOf(metadata)), ...takenNamesOf(metadata), ...(isAuto(values) ? (values!.fieldNames ?? []) : [])]
  const fields = prefixedFieldsIn(valueFieldsOf(metadata)).filter(field => !settled.includes(partNamed(field)!))
  if (fields.length === 0 || values === undefined || values.format === 'bytes') return []
  const names = new Set([...(values.fieldNames ?? []), ...fields.map(partNamed)])
  const configs = [`${FIELD_NAMES}=${[...names].join()}`, ...(values.format === 'auto' ? [] : ['bayou.value.format=auto'])]
  const places = fields.map(field => `the field ${field} is in the column value_${field}`).join(', and ')
  const command = `bayou topics alter ${topic.name} ${configs.map(config => `--config ${config}`).join(' ')}`
  return [{ severity: 'info', text: `${places}; to give fields their own names, which changes the table for its readers, run: ${command}` }]
}

export const tableOperations: Operations<Exclude<keyof typeof tableRoutes, 'POST /attachments'>, BrokerContext> = {
  'GET /topics/:topic/table': withTopic(async (_, record, context): Promise<Table> => {
    const { parts, clock } = context
    const [{ store, location, state }, flushes] = await Promise.all([openTable(record, parts), flushesOf(record, parts)])
    const { unflushedRecords, lagMs, flushIntervalMs, trouble, fieldsWithoutColumn = [], notices = [] } = flushes
    const waits = unflushedRecords === 0 ? [] : transactionWarnings(record.name, await longTransactions(context), context)
    const endpoint = endpointForReaders(parts.broker.config, store.url, store.endpoint)
    const progress = state === null || isAttached(record) ? null : typingProgress(state, formatsOf(record, parts.broker.config).values)
    const bytes = state?.files.reduce((sum, { objectBytes }) => sum + objectBytes, 0) ?? 0
    return {
      location: `${store.url}/${location}`,
      endpoint: endpoint !== null && /\.(amazonaws|googleapis)\.com$/.test(new URL(endpoint).hostname) ? null : endpoint,
      isAttached: isAttached(record),
      version: state?.version ?? null,
      columns: columnsOf(parseSchema(state?.metadata.schemaString ?? '') ?? []),
      fieldsWithoutColumn: [...fieldsWithoutColumn],
      columnFlaws: state === null ? [] : textsOf(columnFlawsIn(state)),
      notices: [...waits.map(text => ({ severity: 'warning' as const, text })), ...notices, ...namingNotices(record, state, parts)],
      freshness: { unflushedRecords, lagMs, flushIntervalMs, trouble },
      typing: progress && { files: progress.files, rows: progress.rows, bytes: progress.bytes, problem: progress.problem ?? null },
      ...(await currentOf(record, context)),
      files: state?.files.length ?? 0,
      bytes,
      streamPause: await pauseOf(record, { store, location, state }, bytes, parts),
      rows: sumOrNull((state?.files ?? []).map(rowsOf)),
      properties: state?.metadata.configuration ?? {},
      committedAt: state === null ? null : await commitTime(store, location, state.version, clock),
    }
  }),

  'GET /topics/:topic/table/preview': withTopic((_, record, context) => previewOf(record, context)),

  'GET /topics/:topic/table/credentials': withTopic(async ({ current }, record, context) => {
    const { tables, vendor } = context.parts
    const folder = current ? tables.reader.openCurrent(record)?.location : tables.reader.locationOf(record)
    if (folder === undefined) throw noCurrentTable(record)
    return await vendor.vend(record, folder, context)
  }),

  'GET /topics/:topic/table/files': withTopic(async ({ skip, limit }, record, { parts, caller }) => {
    const { state } = await openTable(record, parts)
    const all = (state?.files ?? []).toSorted((a, b) => b.modifiedMs - a.modifiedMs)
    const shown = all.slice(skip, skip + limit)
    const pathOf = pathsFor(caller, record, state)
    return {
      total: all.length,
      files: shown.map(file => ({ path: pathOf(file.key), bytes: file.objectBytes, rows: rowsOf(file), modifiedAt: file.modifiedMs })),
    }
  }),

  'GET /topics/:topic/table/history': withTopic(async ({ before = Infinity, limit }, record, context) => {
    const table = await openTable(record, context.parts)
    const newest = Math.min(table.state?.version ?? -1, before - 1)
    // Read one extra commit, to know whether there are older ones.
    const count = Math.min(limit + 1, newest + 1)
    const commits: TableCommit[] = []
    for (let at = 0; at < count && commits.length === at; at += COMMITS_AT_ONCE) {
      const versions = Array.from({ length: Math.min(COMMITS_AT_ONCE, count - at) }, (_, index) => newest - at - index)
      for (const commit of await Promise.all(versions.map(version => commitOf(table, version, context))))
        if (commit !== null) commits.push(commit)
    }
    return { commits: commits.slice(0, limit), hasMore: commits.length > limit }
  }),

  'GET /topics/:topic/table/offsets': withTopic(async ({ version, time }, record, { parts }) => {
    if (version !== undefined && time !== undefined) throw invalid('specify at most one of "version" and "time"')
    const versions = await versionsOf(record, parts)
    const answer = await (time === undefined ? atVersion(versions, version ?? versions.newest) : atTime(versions, String(timeOf(time))))
    const found = bodyOf(answer) as VersionOffsets
    return { version: found.version, timestamp: found.timestampMs, endOffsets: [...found.endOffsets] }
  }),

  'GET /topics/:topic/table/version': withTopic(async ({ partition, offset }, record, { parts }) => {
    const { version } = bodyOf(await ofOffset(await versionsOf(record, parts), partition, offset)) as { version: number }
    return { version }
  }),

  'POST /topics/:topic/table/accept': withTopic(async (_, record, { parts, caller, signal }) => {
    const { reader } = parts.tables
    if (reader.openCurrent(record) === null) throw noCurrentTable(record)
    await (await reader.open(record, { flush: true, signal })).readIfExists()
    caller.noteChange(onTopic('ALTER_CONFIGS', record.name))
    const shards = parts.broker.engine.shardNetwork.of({ id: null, topicId: record.id })
    return { accepted: await shards.call(firstShardId(record.id), 'acceptFlaws', null) }
  }),
}

/** Checks that the caller may see the topic, and turns failures of the store and the log into errors of the API. */
export function withTopic<In extends { readonly topic: string }, Out>(
  operation: (input: In, record: TopicRecord, context: BrokerContext) => Promise<Out>,
): (input: In, context: BrokerContext) => Promise<Out> {
  return async (input, context) => {
    const { parts } = context
    const record = parts.broker.topics.byId((await topicOf(context, input.topic)).topicId)
    if (record === null) throw gone(input.topic)
    try {
      return await operation(input, record, context)
    } catch (error) {
      if (!(error instanceof StoreError || error instanceof DeltaError)) throw error
      const status = error instanceof DeltaError && error.kind === 'missing' ? 404 : error.kind === 'truncated' ? 410 : 503
      throw new ApiError(status, 'TABLE_NOT_READABLE', `the table of ${input.topic} cannot be read: ${error.message}`)
    }
  }
}

function noCurrentTable({ name }: TopicRecord): ApiError {
  return invalid(`${name} has no current-state table: set bayou.current.table=true on it`)
}

function gone(topic: string): ApiError {
  return failure(KafkaError.UNKNOWN_TOPIC_OR_PARTITION, `topic ${topic}`, 'does not exist')
}

export async function openTable(record: TopicRecord, { tables }: AdminParts): Promise<OpenTable> {
  const table = await tables.reader.open(record, { flush: false })
  return { store: table.store, location: table.location, state: await table.readIfExists() }
}

async function currentOf(record: TopicRecord, { parts, clock }: BrokerContext): Promise<Pick<Table, 'current' | 'currentFlaws'>> {
  const table = parts.tables.reader.openCurrent(record)
  if (table === null) return { current: null, currentFlaws: [] }
  const [{ store, location }, state] = [table, await table.readIfExists()]
  const current = {
    location: `${store.url}/${location}`,
    version: state?.version ?? null,
    committedAt: state === null ? null : await commitTime(store, location, state.version, clock),
    rows: sumOrNull((state?.files ?? []).map(rowsOf)),
  }
  return { current, currentFlaws: state === null ? [] : storedFlawsOf(state) }
}

async function pauseOf(
  record: TopicRecord,
  { store, location, state }: OpenTable,
  bytes: number,
  { broker }: AdminParts,
): Promise<Table['streamPause']> {
  if (state === null || isAttached(record)) return null
  const rule = windowRuleOf(state.metadata, broker.engine.keepingOf(record))
  const index = await readIndex(store, location, state)
  return streamPauseOf(rule, index, { bytes, createdMs: state.metadata.createdTime ?? 0 }, broker.env.clock.now())
}

async function flushesOf(record: TopicRecord, parts: AdminParts): Promise<TableStatus> {
  const leaders = new Map(
    bundlesOf(record)
      .map(id => parts.broker.leaders.of(id)?.broker)
      .map(leader => [leader?.incarnation, leader]),
  )
  const reports = await Promise.all(
    Array.from(leaders.values(), async leader => (leader === undefined ? null : await askBroker(parts, leader, 'flushes', record.name))),
  )
  const unknown = {
    location: '',
    version: null,
    flushIntervalMs: 0,
    unflushedRecords: 0,
    lagMs: 0,
    trouble: "the topic's leader is not responding",
  }
  return reports.map((report): TableStatus => report ?? unknown).reduce(joinedStatus)
}

async function versionsOf({ name }: TopicRecord, { source }: AdminParts): Promise<TopicVersions> {
  const versions = await source.versions(name)
  if (versions === null) throw gone(name)
  return versions
}

function bodyOf([status, body]: Answer): object {
  if (status === 200) return body
  throw new ApiError(status, status === 410 ? 'VERSION_GONE' : 'NOT_IN_TABLE', (body as { error: string }).error)
}

/**
 * Returns null if the log no longer has the version. The fields of `commitInfo` are checked, since other programs may put anything there.
 */
async function commitOf({ store, location }: TablePlace, version: number, { clock }: BrokerContext): Promise<TableCommit | null> {
  const commit = await readCommit(store, location, version, clock)
  if (commit === null) return null
  const { timestamp, operation, engineInfo, bayouCommitId } = commit.commitInfo ?? {}
  const rows = await runInSlices(
    clock,
    mapInSteps(commit.adds, ({ stats, dataChange }) => (dataChange ? (parseStats(stats).records ?? null) : 0)),
  )
  return {
    version,
    timestamp: typeof timestamp === 'number' ? timestamp : null,
    operation: typeof operation === 'string' ? operation : null,
    writer: typeof engineInfo === 'string' ? engineInfo : null,
    isByBayou: bayouCommitId !== undefined,
    filesAdded: commit.adds.length,
    filesRemoved: commit.removes.length,
    bytesAdded: commit.adds.reduce((sum, { size }) => sum + size, 0),
    rowsAdded: sumOrNull(rows),
  }
}
