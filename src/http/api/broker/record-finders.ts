/** Uses the table of a topic to find the offsets that a reading needs: by the statistics of its files, or by a query. */
import { flushAppId } from '../../../../storage/delta/app-ids.ts'
import { completeEnd } from '../../../../storage/delta/gaps.ts'
import type { TableFile } from '../../../../storage/delta/snapshot.ts'
import type { TopicRecord } from '../../../../storage/journal/entries.ts'
import { isAttached } from '../../../../storage/journal/locations.ts'
import type { Run } from '../../../../storage/parquet/positions.ts'
import { isOwnDataFile } from '../../../../storage/paths.ts'
import { TimeSlice } from '../../../../storage/tasks/time-slices.ts'
import { recordAlias } from '../../../sql/fields/columns.ts'
import { identifier } from '../../../sql/sql-text.ts'
import { onTopic } from '../../../callers/caller.ts'
import { invalid } from '../../../calls/context.ts'
import type { Operations } from '../../../calls/context.ts'
import type { Candidates, Window } from '../kafka/filtered-scan.ts'
import { followRecords } from '../kafka/follow.ts'
import type { TableSearch } from '../kafka/follow.ts'
import { resetOffsets } from '../kafka/groups.ts'
import { jsonOf } from '../../../display/record-json.ts'
import type { Range } from '../../../calls/scan.ts'
import { safeNameOf } from '../../../sql/fields/shown-names.ts'
import type { BrokerContext } from './context.ts'
import { apiErrorOf, findTopic } from '../../../calls/queries.ts'
import { answerQuery, conditionOf } from './sql.ts'

/** The most runs of consecutive matches that one query returns, besides one for each partition. The rest need another query. */
export const RUNS_PER_QUERY = 50_000
const YEAR_10000_MS = Date.UTC(10_000, 0)

export const findingOperations: Operations<'GET /topics/:topic/records/follow' | 'POST /groups/:group/reset', BrokerContext> = {
  'GET /topics/:topic/records/follow': (input, context) => followRecords(input, context, jsonOf, searchOf(context)),
  'POST /groups/:group/reset': (input, context) => resetOffsets(input, context, searchOf(context)),
}

function searchOf(context: BrokerContext): TableSearch {
  const topicOf = (name: string): Promise<TopicRecord> => findTopic(name, 'READ', context)
  const failed = (error: unknown): never => {
    throw apiErrorOf(error)
  }
  return {
    async inWindow(name, window) {
      const topic = context.parts.broker.topics.byName(name)
      if (topic === null || topic.internal || isAttached(topic) || !context.caller.may(onTopic('READ', name))) return null
      return await inWindow(topic, window, context).catch(failed)
    },
    flush: async name => await flush(await topicOf(name), context).catch(failed),
    matching: async (name, where, window, ranges) => await matching(await topicOf(name), where, window, ranges, context),
  }
}

/** The offsets of the files that may have records of the window, and those that are not in the table yet. */
async function inWindow(topic: TopicRecord, window: Window, { parts, signal, clock }: BrokerContext): Promise<Candidates | null> {
  const state = await (await parts.tables.reader.open(topic, { flush: false, signal })).readIfExists()
  if (state === null) return null
  const all = Array.from({ length: topic.partitions }, (_, partition) => partition)
  const runs = all.map((partition): Run => ({
    partition,
    first: completeEnd(state.txns, flushAppId(topic.id, partition)) ?? 0,
    last: Infinity,
  }))
  const timeSlice = new TimeSlice(clock)
  for (const file of state.files) {
    if (timeSlice.isOver) await timeSlice.next()
    if (!mayHave(window, file, { minMs: file.minTimestampMs ?? -Infinity, maxMs: file.maxTimestampMs ?? Infinity })) continue
    const slices = state.fileSlices(file)
    for (const { partition, firstOffset: first, lastOffset: last, timestamps } of slices)
      if (timestamps === null || mayHave(window, file, timestamps)) runs.push({ partition, first, last })
    if (slices.length > 0) continue
    if (file.range.kind !== 'known' || file.partition === null) return null
    runs.push({ partition: file.partition, first: file.first, last: file.last })
  }
  return { runs, below: Infinity }
}

/** The statistics of other writers are not relied on. */
function mayHave({ sinceMs, untilMs }: Window, file: TableFile, { minMs, maxMs }: { minMs: number; maxMs: number }): boolean {
  return !isOwnDataFile(file.key) || (sinceMs < 0 && file.nullTimestamps !== 0) || (maxMs >= sinceMs && minMs < untilMs)
}

async function flush(topic: TopicRecord, { parts: { broker } }: BrokerContext): Promise<Map<number, number>> {
  if (isAttached(topic))
    throw invalid(`where: the rows of the attached topic ${topic.name} have no offsets`, 'Query its table with bayou sql.')
  if (!broker.config['table.flush.on.read'])
    throw invalid('where: the table may lack the newest records, because table.flush.on.read is false')
  const shards = broker.engine.shardNetwork.of({ id: null, topicId: topic.id })
  const positions = await Promise.all(shards.ids.map(id => shards.call(id, 'flushForErasure', null)))
  return new Map(positions.flat().map(([partition, , flushed]) => [partition, flushed]))
}

async function matching(
  topic: TopicRecord,
  where: string,
  { sinceMs, untilMs }: Window,
  ranges: readonly Range[],
  context: BrokerContext,
): Promise<Candidates> {
  const written = await conditionOf(where, context)
  const rows = `FROM topics.${identifier(topic.name)} AS ${recordAlias} WHERE ${written.sql}`
  const [partition, offset, timestamp] = ['partition', 'offset', 'timestamp'].map(name => `${recordAlias}.${safeNameOf(name)}`)
  const time = (ms: number): string => `TIMESTAMPTZ '${new Date(ms).toISOString()}'`
  const bounds = [
    `${offset} >= ${ranges.reduce((least, { from }) => Math.min(least, from), Number.MAX_SAFE_INTEGER)}`,
    `${offset} < ${ranges.reduce((most, { to }) => Math.max(most, to), 0)}`,
    ranges.length === 1 && `${partition} = ${ranges[0]!.partition}`,
    sinceMs >= 0 && `${timestamp} >= ${time(Math.min(sinceMs, YEAR_10000_MS - 1))}`,
    untilMs < YEAR_10000_MS && `(${timestamp} < ${time(untilMs)}${sinceMs < 0 ? ` OR ${timestamp} IS NULL` : ''})`,
  ].filter(bound => bound !== false)
  const places = `(SELECT DISTINCT ${partition}, ${offset} ${rows} AND ${bounds.join(' AND ')}) AS t(p, o)`
  const numbered = `(SELECT p, o, o - row_number() OVER (PARTITION BY p ORDER BY o) AS run FROM ${places})`
  const limit = RUNS_PER_QUERY + topic.partitions
  const sql = `SELECT p, min(o), max(o) FROM ${numbered} GROUP BY p, run ORDER BY 2 LIMIT ${limit}`
  const answer = await answerQuery({ sql, limit, sinceMs: null, allowIncomplete: false, written }, context)
  const runs = (JSON.parse(`[${answer.rows.join()}]`) as [number, number, number][]).map(([at, first, last]) => ({
    partition: at,
    first,
    last,
  }))
  return { runs, below: runs.length < limit && !answer.truncated ? Infinity : runs.at(-1)!.first, warnings: answer.warnings }
}
