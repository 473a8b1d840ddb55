// ListOffsets (2), v0–11.
// Latest (-1), earliest (-2), maximum timestamp (-3, v7+, KIP-734), earliest local (-4, v8+: the same as earliest), latest tiered (-5, v9+)
// and earliest pending upload (-6, v11+): -1 without tiering; or the first record, in log order, at or after a timestamp. Read-committed
// consumers see the last stable offset as the latest, and find no record beyond it. A partition that is asked for twice is an
// INVALID_REQUEST. v0 returns a list, in which Kafka has the starts of segments: here it has the offset that was found and the log start.
// A mirror has the ends of its source, and a search waits for the copy (ADR 28); the replica id -2 asks for the copy as it is.
import { KafkaError } from '../../protocol/errors.ts'
import { ListOffsets } from '../../protocol/messages/02-list-offsets.ts'
import type { ListOffsetsRequest, ListOffsetsResponse } from '../../protocol/messages/02-list-offsets.ts'
import { BUDGET_BYTES_MAX } from '../../protocol/wire/reader.ts'
import { reached } from '../../storage/partition/current-end.ts'
import type { EndRequest } from '../../storage/partition/end-polls.ts'
import type { OffsetAndTimestamp, PartitionLog } from '../../storage/partition/types.ts'
import { PacedTasks } from '../../storage/tasks/paced-tasks.ts'
import { withTimeout } from '../../storage/tasks/timeout.ts'
import { CurrentEnds, refreshEnds } from '../fetch/current-ends.ts'
import { epochProblem } from '../fetch/partition-fetch.ts'
import { OWN_REPLICA, isMirrorLog, toldEnds } from '../fetch/told-ends.ts'
import type { Ends } from '../fetch/told-ends.ts'
import type { RequestContext } from '../server/handler.ts'
import { missingLogError } from '../topics/missing-log.ts'
import { answerGroupsInSlices } from './common/in-slices.ts'
import type { ApiHandler, Broker } from './common/services.ts'

type AskedPartition = ListOffsetsRequest['topics'][number]['partitions'][number]
type PartitionResult = ListOffsetsResponse['topics'][number]['partitions'][number]

const LATEST = -1
const EARLIEST = -2
const MAX_TIMESTAMP = -3
const EARLIEST_LOCAL = -4
const LATEST_TIERED = -5
const EARLIEST_PENDING_UPLOAD = -6
const READ_COMMITTED = 1
/** First version with an error of its own for a high watermark that is behind (KIP-207). */
const NOT_AVAILABLE_SINCE = 5
/** How long a request with OWN_REPLICA waits at most for a mirror to catch up, so that a page of records includes the newest ones. */
const COPY_WAIT_MS = 1000
/** A search in a mirror waits this long for it to catch up with its source. Then the client is told to try again. */
const SEARCH_WAIT_MS = 5000
/** Partitions of a request that are searched by time at once. Those with the same file share its reads. */
const SEARCHES_AT_ONCE = 256

/** What the partitions of a request share. */
interface Call {
  readonly broker: Broker
  readonly context: RequestContext
  readonly request: EndRequest
  readonly readCommitted: boolean
  readonly searches: PacedTasks
  /** How long to wait for a mirror to catch up, if the client asks for the mirror's own offsets. Null if it asks for the source's. */
  readonly copyWaitMs: number | null
}

/** First request version in which a special timestamp exists. */
const SINCE: Readonly<Record<number, number>> = {
  [LATEST]: 0,
  [EARLIEST]: 0,
  [MAX_TIMESTAMP]: 7,
  [EARLIEST_LOCAL]: 8,
  [LATEST_TIERED]: 9,
  [EARLIEST_PENDING_UPLOAD]: 11,
}

export const listOffsets: ApiHandler<ListOffsetsRequest, ListOffsetsResponse> = {
  api: ListOffsets,
  versions: [0, 11],
  // Tools that monitor lag ask for all partitions of a broker in one request. They are answered in slices.
  budgetBytes: BUDGET_BYTES_MAX,

  async handle({ topics, isolationLevel, replicaId, timeoutMs }, broker, context) {
    const { clock } = broker.env
    const request = CurrentEnds.of(context.signal, clock).request()
    const copyWaitMs = replicaId === OWN_REPLICA ? Math.min(timeoutMs, COPY_WAIT_MS) : null
    const searches = new PacedTasks(clock, SEARCHES_AT_ONCE)
    const call: Call = { broker, context, request, searches, readCommitted: isolationLevel === READ_COMMITTED, copyWaitMs }
    const seen = new Set<string>()
    const repeated = new Set<string>()
    await answerGroupsInSlices(
      topics,
      ({ partitions }) => partitions,
      clock,
      ({ partitionIndex }, { name }) => {
        const key = `${partitionIndex}/${name}`
        if (seen.has(key)) repeated.add(key)
        else seen.add(key)
      },
    )
    const results = await answerGroupsInSlices(
      topics,
      ({ partitions }) => partitions,
      clock,
      (asked, { name }) => {
        const { partitionIndex } = asked
        if (repeated.has(`${partitionIndex}/${name}`)) return { partitionIndex, errorCode: KafkaError.INVALID_REQUEST }
        const topic = broker.topics.byName(name)
        const log = topic === null ? null : broker.topics.partition(topic.id, partitionIndex)
        if (log === null) return { partitionIndex, errorCode: missingLogError(topic, partitionIndex) }
        const result = answer(asked, log, call)
        return context.apiVersion === 0 ? asList(result, asked, log, call) : result
      },
    )
    return { topics: topics.map(({ name }, i) => ({ name, partitions: results[i]! })) }
  },

  onError: (request, errorCode) => ({
    topics: request.topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
    })),
  }),
}

/** Returns a promise only if records have to be searched or waited for. */
function answer(asked: AskedPartition, log: PartitionLog, call: Call): PartitionResult | Promise<PartitionResult> {
  const { broker, context, request, readCommitted, copyWaitMs } = call
  const { partitionIndex, timestamp } = asked
  const epoch = epochProblem(log, asked.currentLeaderEpoch)
  if (epoch !== 0) return { partitionIndex, errorCode: epoch }
  if (timestamp < 0 && !(context.apiVersion >= (SINCE[timestamp] ?? Infinity)))
    return { partitionIndex, errorCode: KafkaError.UNSUPPORTED_VERSION }
  switch (timestamp) {
    case EARLIEST:
    case EARLIEST_LOCAL:
      return { partitionIndex, offset: log.logStartOffset, leaderEpoch: firstEpoch(log) }
    case LATEST_TIERED:
    case EARLIEST_PENDING_UPLOAD:
      return { partitionIndex, offset: -1, leaderEpoch: -1 }
    default: {
      const find = (ends: Ends): PartitionResult | Promise<PartitionResult> =>
        timestamp === LATEST ? latest(log, readCommitted ? ends.lastStableOffset : ends.highWatermark) : lookUp(asked, log, call)
      if (isMirrorLog(log) && copyWaitMs !== null) return copyWaitMs > 0 ? isCopied(log, call, copyWaitMs).then(() => find(log)) : find(log)
      if (isMirrorLog(log) && timestamp !== LATEST) return searchMirror(asked, log, call)
      // A coordinator that watches a lag must cause no request to the store.
      if (copyWaitMs !== null && context.principal.type === 'Broker') return find(log)
      const refreshed = refreshEnds(log, request, broker.links)
      return refreshed?.then(isCurrent => (isCurrent ? find(toldEnds(log)) : notAvailable(log, context))) ?? find(log)
    }
  }
}

/**
 * Returns the result for LATEST. An offset that a mirror has not copied yet gets no epoch: another leader may copy the records before it,
 * and the client would see a truncation.
 */
function latest({ partition, leaderEpoch, logEndOffset }: PartitionLog, offset: number): PartitionResult {
  return { partitionIndex: partition, offset, leaderEpoch: offset > logEndOffset ? -1 : leaderEpoch }
}

function notAvailable({ partition }: PartitionLog, { apiVersion }: RequestContext): PartitionResult {
  const errorCode = apiVersion >= NOT_AVAILABLE_SINCE ? KafkaError.OFFSET_NOT_AVAILABLE : KafkaError.LEADER_NOT_AVAILABLE
  return { partitionIndex: partition, errorCode }
}

/**
 * Searches a mirror by timestamp. A record found at or after the timestamp is final. Any other result (no match, or the maximum timestamp)
 * has to wait until all records of the source are copied.
 */
async function searchMirror(asked: AskedPartition, log: PartitionLog, call: Call): Promise<PartitionResult> {
  const search = (): Promise<PartitionResult> => lookUp(asked, log, call)
  const early = asked.timestamp === MAX_TIMESTAMP ? null : await search()
  if (early?.offset !== undefined || early?.errorCode !== undefined) return early
  return (await isCopied(log, call)) ? await search() : notAvailable(log, call.context)
}

/** Waits up to `waitMs` for the mirror to copy the records that its source has committed by now. Resolves to whether it did. */
async function isCopied(log: PartitionLog, { broker: { links, env } }: Call, waitMs = SEARCH_WAIT_MS): Promise<boolean> {
  const untilMs = env.clock.monotonic() + waitMs
  if ((await withTimeout(env.clock, waitMs, links.refreshEnds(log))) !== true) return false
  return (await reached(log, toldEnds(log).lastStableOffset, env.clock, Math.max(0, untilMs - env.clock.monotonic()))) ?? true
}

/** The epoch of the first record, or the present one if there is none. */
function firstEpoch(log: PartitionLog): number {
  const epoch = log.logStartOffset < log.highWatermark ? log.epochOf(log.logStartOffset) : -1
  return epoch < 0 ? log.leaderEpoch : epoch
}

/** Returns a result in the form of v0: descending offsets from which a consumer misses no record of the requested time. */
async function asList(
  found: PartitionResult | Promise<PartitionResult>,
  asked: AskedPartition,
  log: PartitionLog,
  call: Call,
): Promise<PartitionResult> {
  const { partitionIndex, errorCode = 0, offset = -1 } = await found
  if (errorCode !== 0) return { partitionIndex, errorCode }
  let first = offset
  if (first < 0) {
    // No record is that new, or the records have no timestamps, as those of message format 0.
    const end = log.highWatermark
    const { timestamp = -1 } = await lookUp({ ...asked, timestamp: MAX_TIMESTAMP }, log, { ...call, readCommitted: false })
    first = timestamp < 0 ? log.logStartOffset : end
  }
  const offsets = first > log.logStartOffset ? [first, log.logStartOffset] : [first]
  return { partitionIndex, oldStyleOffsets: offsets.slice(0, Math.max(0, asked.maxNumOffsets)) }
}

async function lookUp(
  { partitionIndex, timestamp }: AskedPartition,
  log: PartitionLog,
  { readCommitted, broker, searches, context }: Call,
): Promise<PartitionResult> {
  try {
    const found = await searches.run(async () => {
      if (context.signal.aborted) return 'abandoned'
      return timestamp === MAX_TIMESTAMP ? await log.offsetOfMaxTimestamp() : await log.offsetForTimestamp(timestamp)
    })
    if (found === 'abandoned') return notAvailable(log, context)
    return foundAt(partitionIndex, found !== null && readCommitted && found.offset >= log.lastStableOffset ? null : found)
  } catch (error) {
    const { shardId } = log
    broker.log.warn({ err: error, topicId: shardId, partition: partitionIndex }, 'an offset could not be looked up; the client tries again')
    return { partitionIndex, errorCode: KafkaError.KAFKA_STORAGE_ERROR }
  }
}

function foundAt(partitionIndex: number, found: OffsetAndTimestamp | null): PartitionResult {
  if (found === null) return { partitionIndex }
  return { partitionIndex, offset: found.offset, timestamp: found.timestampMs, leaderEpoch: found.leaderEpoch }
}
