/**
 * Keeps the order of a producer without idempotence when one of its batches is refused for the moment (ADR 4). The broker cannot tell the
 * repetition of that batch from later ones that are already on their way. So it takes no more batches from the connection, and ends it. The
 * producer then sends all unacknowledged records again, in order.
 */
import type { ProduceRequest } from '../../protocol/messages/00-produce.ts'
import { BATCH_HEADER_SIZE, producerId } from '../../protocol/records/batch.ts'
import { isMessageSet } from '../../protocol/records/message-set.ts'
import type { Clock } from '../../storage/env.ts'
import { bundleOf } from '../../storage/journal/cluster-state.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { quirks } from '../server/client-quirks.ts'
import type { RequestContext } from '../server/handler.ts'
import type { Call, Part } from './call.ts'

/** By then, librdkafka has given up the requests that it had in flight at a refusal. */
const IN_FLIGHT_MS = 60_000

/** The signals of the connections that take no more batches. That of a forwarded request stays open until its front ends it. */
const ended = new WeakSet<AbortSignal>()
/** When each partition last refused a batch, by the signal of its connection. */
const refusedAtMs = new WeakMap<AbortSignal, Map<string, number>>()

/** To be called for a request that gets REQUEST_TIMED_OUT, by its leader and by its front, and for one that may overtake another. */
export function refuseLaterRequests({ topicData }: ProduceRequest, context: RequestContext): void {
  if (quirks.retriesOutOfOrder(context) || hasProducerIds(topicData)) return
  ended.add(context.signal)
  context.connection?.end('a producer without idempotence must send its records again')
}

/**
 * To be called if one partition refuses a batch for the moment. The connection goes on, since the partition has usually moved away. A front
 * repeats such batches itself.
 */
function noteRefusal(topic: TopicRecord, partition: number, batch: Uint8Array | undefined, context: RequestContext, clock: Clock): void {
  if (
    context.connection === null ||
    quirks.retriesOutOfOrder(context) ||
    hasProducerId(batch) ||
    partition < 0 ||
    partition >= topic.partitions
  )
    return
  refusedAtMs.getOrInsertComputed(context.signal, () => new Map()).set(`${topic.id}/${partition}`, clock.monotonic())
}

/** Whether a batch for this partition may have been sent before its producer learned of the refusal of an earlier one. */
export function mayOvertake(
  topic: TopicRecord,
  partition: number,
  batch: Uint8Array | undefined,
  { signal }: RequestContext,
  clock: Clock,
): boolean {
  const atMs = refusedAtMs.get(signal)?.get(`${topic.id}/${partition}`)
  return atMs !== undefined && clock.monotonic() - atMs < IN_FLIGHT_MS && !hasProducerId(batch)
}

export function followsRefusal({ signal }: RequestContext): boolean {
  return ended.has(signal)
}

export function hasProducerIds(topics: ProduceRequest['topicData']): boolean {
  return topics.every(({ partitionData }) => partitionData.every(({ records }) => hasProducerId(records?.[0])))
}

function hasProducerId(batch: Uint8Array | undefined): boolean {
  return batch !== undefined && batch.length >= BATCH_HEADER_SIZE && !isMessageSet(batch) && producerId(batch, 0) >= 0
}

/** To be called for a batch that gets a retriable error from its partition, so that no later batch of its producer overtakes it. */
export function keepOrder({ topic, result }: Part, batch: Uint8Array | undefined, { request, broker, context }: Call): void {
  const { engine, leaders } = broker
  engine.refusedBatches.refused(batch)
  if (topic === null) return
  noteRefusal(topic, result.index, batch, context, broker.env.clock)
  // Responses are sent in order. Behind slow writes, later batches would be refused when the new leader has long taken newer records.
  const isSlow = context.connection !== null && (!engine.appends.isOpen || broker.wasSaturated())
  const bundle = bundleOf(topic, result.index)
  if (isSlow && (leaders.isElsewhere(bundle) || engine.bundles.statusOf(bundle) === 'leaving')) refuseLaterRequests(request, context)
}
