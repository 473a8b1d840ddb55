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

/**
 * Appends or refuses one batch. Returns false if checking it would take too long for this turn of the event loop, or if it needs a
 * validation or a wait. A few kilobytes can expand to megabytes, so all requests of a turn share the time for decompression; `isSpent` says
 * that none is left.
 */
export function appendWithinTurn(part: Part, call: Call, isSpent = false): boolean {
  const { decompression } = call.broker
  const batch = admittedBatch(part, call)
  if (batch === null) return true
  if (needsEndCheck(part)) return false
  if (needsConversion(batch, call)) {
    const converted = convertWithinTurn(batch, call, isSpent)
    if (converted.kind === 'expands-too-far') return false
    return !takeConverted(part, converted) || appendWithinTurn(part, call)
  }
  if (!part.isValidated && part.log!.config?.validation !== undefined) return false
  if (takesCopies(part)) return forward(part, batch, call, true)
  const options = appendOptions(part, call)
  const outcome =
    codecOf(attributesOf(batch)) === CODEC_NONE
      ? part.log!.appendWithinTurn(batch, options)
      : decompression.spend(() => part.log!.appendWithinTurn(batch, options, isSpent ? SMALL_RECORD_BYTES_MAX : undefined))
  if (outcome === null) return false
  settle(part, batch, outcome, call)
  return true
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
      if (appendWithinTurn(part, call)) continue
      const records = oneBatch(part.records)!
      if (needsEndCheck(part)) {
        refuseUnchecked(part, records, call)
        continue
      }
      if (needsConversion(records, call)) {
        const converted = await convertInThread(records, call)
        if (!takeConverted(part, converted) || appendWithinTurn(part, call)) continue
      }
      const { validation } = part.log!.config ?? {}
      if (validation !== undefined && (!(await validate(part, validation, call, untilMs)) || appendWithinTurn(part, call))) continue
      if (takesCopies(part)) {
        await waitForPromotion(part, call, untilMs)
        if (takesCopies(part) ? forward(part, oneBatch(part.records)!, call, false) : appendWithinTurn(part, call)) continue
      }
      const judged = await part.log!.judgeLarge(oneBatch(part.records)!, 'client')
      // The batch is admitted again, since its transaction may have ended meanwhile.
      const batch = admittedBatch(part, call)
      if (batch !== null) settle(part, batch, part.log!.appendJudged(judged, appendOptions(part, call)), call)
    }
  } finally {
    release()
  }
}

function appendOptions({ isConverted }: Part, { broker, context: { memory, apiVersion } }: Call): AppendOptions {
  const { refusedBatches } = broker.engine
  return { origin: 'client', memory: isConverted ? null : memory, beginsWithZero: apiVersion >= ADDS_SINCE, refusedBatches }
}
