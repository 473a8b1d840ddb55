/** Appends batches to their logs: at once if that is quick, and otherwise in later turns of the event loop. */
import { KafkaError } from '../../protocol/errors.ts'
import { CODEC_NONE, codecOf } from '../../protocol/records/batch.ts'
import type { AppendOptions } from '../../storage/partition/types.ts'
import type { TimeSlice } from '../../storage/tasks/time-slices.ts'
import { admittedBatch } from './admission.ts'
import { attributesOf, oneBatch } from './call.ts'
import type { Call, Part } from './call.ts'
import { needsEndCheck, refuseUnchecked, waitForEndChecks } from './end-checks.ts'
import { fail } from './errors.ts'
import { BATCHES_SINCE, convertInThread, convertWithinTurn, needsConversion, takeConverted } from './message-sets.ts'
import { forward, takesCopies, waitForPromotion } from './mirrors.ts'
import { settle } from './outcome.ts'
import { ADDS_SINCE } from './transactions.ts'
import { validate } from './validation.ts'

/** How long batches are checked and appended before other connections get a turn, milliseconds. */
export const SLICE_MS = 5
/** Compressed batches that expand to at most this size are checked at once, even if this turn's time for decompression is used up. */
const SMALL_RECORD_BYTES_MAX = 32 * 1024

/** What a batch needs that cannot be done within this turn of the event loop. */
type Wait = 'end-check' | 'conversion' | 'validation' | 'promotion' | 'large-check'

/**
 * Appends, forwards or refuses one batch, and returns null. Otherwise returns what it must wait for. A few kilobytes can expand to
 * megabytes, so all requests of a turn share the time for decompression; `isSpent` says that none is left.
 */
export function appendWithinTurn(part: Part, call: Call, isSpent = false, mayAwaitPromotion = true): Wait | null {
  const { decompression } = call.broker
  const batch = admittedBatch(part, call)
  if (batch === null) return null
  if (needsEndCheck(part)) return 'end-check'
  if (needsConversion(batch, call)) {
    const converted = convertWithinTurn(batch, call, isSpent)
    if (converted.kind === 'expands-too-far') return 'conversion'
    return takeConverted(part, converted) ? appendWithinTurn(part, call) : null
  }
  if (!part.isValidated && part.log!.config?.validation !== undefined) return 'validation'
  if (takesCopies(part)) return forward(part, batch, call, mayAwaitPromotion) ? null : 'promotion'
  const options = appendOptions(part, call)
  const outcome =
    codecOf(attributesOf(batch)) === CODEC_NONE
      ? part.log!.appendWithinTurn(batch, options)
      : decompression.spend(() => part.log!.appendWithinTurn(batch, options, isSpent ? SMALL_RECORD_BYTES_MAX : undefined))
  if (outcome === null) return 'large-check'
  settle(part, batch, outcome, call)
  return null
}

/**
 * Appends what did not fit into the turn. Meanwhile the later requests of the connection wait, because batches are appended in the order in
 * which they were sent.
 */
export async function appendRest(parts: readonly Part[], timeSlice: TimeSlice, call: Call, timeoutMs: number): Promise<void> {
  const { engine, env } = call.broker
  const untilMs = env.clock.monotonic() + timeoutMs
  const release = call.context.holdLater()
  try {
    if (parts.some(needsEndCheck)) await waitForEndChecks(parts, call)
    // Within a time slice, only the slice's own time counts, not the shared time for decompression. Other requests may use that up in every
    // turn of the event loop, and each batch would then need a turn of its own.
    if (call.broker.decompression.isSpent) await timeSlice.next()
    for (const part of parts) {
      if (timeSlice.isOver) await timeSlice.next()
      // Message sets can grow when they are converted, so the lane may no longer have the space that it had when the request arrived.
      if (call.context.apiVersion < BATCHES_SINCE && !engine.hasRoom) {
        const leftMs = Math.max(0, untilMs - env.clock.monotonic())
        if (!(await new Promise<boolean>(resolve => engine.appends.wait(leftMs, call.context.signal, resolve)))) {
          fail(part.result, KafkaError.REQUEST_TIMED_OUT, 'the broker waits for its object store')
          continue
        }
      }
      let wait = appendWithinTurn(part, call)
      while (wait !== null) wait = await appendAfter(wait, part, call, untilMs)
    }
  } finally {
    release()
  }
}

/** Waits, and goes on as `appendWithinTurn`. The batch is admitted again after each wait, since its transaction may have ended meanwhile. */
async function appendAfter(wait: Wait, part: Part, call: Call, untilMs: number): Promise<Wait | null> {
  const records = oneBatch(part.records)!
  switch (wait) {
    case 'end-check':
      // `appendRest` has waited for it already.
      refuseUnchecked(part, records, call)
      return null
    case 'conversion':
      return takeConverted(part, await convertInThread(records, call)) ? appendWithinTurn(part, call) : null
    case 'validation':
      return (await validate(part, part.log!.config!.validation!, call, untilMs)) ? appendWithinTurn(part, call) : null
    case 'promotion':
      await waitForPromotion(part, call, untilMs)
      return appendWithinTurn(part, call, false, false)
    case 'large-check': {
      const judged = await part.log!.judgeLarge(records, 'client')
      const batch = admittedBatch(part, call)
      if (batch !== null) settle(part, batch, part.log!.appendJudged(judged, appendOptions(part, call)), call)
      return null
    }
  }
}

function appendOptions({ isConverted }: Part, { broker, context: { memory, apiVersion } }: Call): AppendOptions {
  const { refusedBatches } = broker.engine
  return { origin: 'client', memory: isConverted ? null : memory, beginsWithZero: apiVersion >= ADDS_SINCE, refusedBatches }
}
