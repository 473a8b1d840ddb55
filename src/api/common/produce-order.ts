/**
 * Keeps the order of a producer without idempotence when one of its requests is refused for lack of space (ADR 108). The broker cannot tell
 * the repetition of that request from later ones that are already on their way. So it takes no more batches from the connection, and ends
 * it. The producer then sends all unacknowledged records again, in order.
 */
import type { ProduceRequest } from '../../../protocol/messages/00-produce.ts'
import { BATCH_HEADER_SIZE, producerId } from '../../../protocol/records/batch.ts'
import { isMessageSet } from '../../../protocol/records/message-set.ts'
import type { RequestContext } from '../../server/handler.ts'
import { mayBeKafkajs } from './reused-sequence.ts'

/** The signals of the connections that take no more batches. That of a forwarded request stays open until its front ends it. */
const ended = new WeakSet<AbortSignal>()

/** To be called for a request that gets REQUEST_TIMED_OUT, by its leader and by its front. */
export function refuseLaterRequests({ topicData }: ProduceRequest, context: RequestContext): void {
  // kafkajs repeats each call on its own timer, so it has no order to keep, and every refusal costs it one of five retries.
  if (hasProducerIds(topicData) || mayBeKafkajs(context)) return
  ended.add(context.signal)
  context.connection?.end('a request of a producer without idempotence has timed out')
}

export function followsRefusal({ signal }: RequestContext): boolean {
  return ended.has(signal)
}

export function hasProducerIds(topics: ProduceRequest['topicData']): boolean {
  const hasId = (batch: Uint8Array | undefined): boolean =>
    batch !== undefined && batch.length >= BATCH_HEADER_SIZE && !isMessageSet(batch) && producerId(batch, 0) >= 0
  return topics.every(({ partitionData }) => partitionData.every(({ records }) => hasId(records?.[0])))
}
