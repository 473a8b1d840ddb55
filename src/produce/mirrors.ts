/** Passes the batches for a mirror on to its source (ADR 28). */
import type { ProduceResponse } from '../../protocol/messages/00-produce.ts'
import type { Forwarded } from '../link/copy/forwarder.ts'
import type { Answer, Call, Part } from './call.ts'

/** After this wait for the promotion of a mirror, the producer is told to try again. */
const PROMOTION_WAIT_MS = 10_000

export function takesCopies({ log }: Part): boolean {
  return log!.config?.isMirror === true
}

/** Forwards a batch for a mirror to its source, or refuses it. Returns false if `mayWait` is set and the topic is being promoted. */
export function forward(part: Part, batch: Uint8Array, { request, broker, context }: Call, mayWait: boolean): boolean {
  const { topic, result } = part
  // With acks=0 a refused batch is lost, so it may wait without a limit.
  const waitMsMax = request.acks === 0 ? Infinity : request.timeoutMs / 2
  const produced = { topicId: topic!.id, partition: result.index, batch, connectionId: context.connectionId, waitMsMax }
  const answered = broker.links.forward(produced, mayWait)
  if (answered === null) return false
  const take = ({ throttleTimeMs = 0, ...fields }: Forwarded): number => {
    Object.assign(result, fields)
    return throttleTimeMs
  }
  if (answered instanceof Promise) part.forwarded = answered.then(take)
  else take(answered)
  part.records = null
  return true
}

export function waitForPromotion({ topic }: Part, { broker }: Call, untilMs: number): Promise<unknown> {
  return broker.links.whenDecided(topic!.id, Math.min(PROMOTION_WAIT_MS, untilMs - broker.env.clock.monotonic()))
}

/** Returns the response once the sources have answered too. `local` waits for the parts that were not forwarded. */
export async function whenForwarded(local: Answer, parts: readonly Part[], call: Call): Promise<ProduceResponse | null> {
  const [answered, ...pauses] = await Promise.all([local, ...parts.flatMap(({ forwarded }) => forwarded ?? [])])
  if (answered === null && parts.some(({ result }) => result.errorCode !== undefined)) call.context.closeConnection()
  return answered && { ...answered, throttleTimeMs: pauses.reduce((most, ms) => Math.max(most, ms), 0) }
}
