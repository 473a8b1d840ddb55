/** Converts the message sets of Produce v0–2 to one batch each (KIP-31, KIP-32). */
import { DECOMPRESSED_BYTES_MAX_DEFAULT } from '../../protocol/records/compression.ts'
import { isMessageSet, upConvert } from '../../protocol/records/message-set.ts'
import type { UpConverted } from '../../protocol/records/message-set.ts'
import { refusal } from '../../storage/partition/append-rules.ts'
import type { Call, Part } from './call.ts'
import { errorOf, fail } from './errors.ts'

export const BATCHES_SINCE = 3
/** Message sets up to this size, with their decompressed content, are converted on the event loop; larger ones in a thread. */
const CONVERTED_PER_TURN_MAX = 128 * 1024
const SMALL_SET_BYTES_MAX = 4096

export function needsConversion(records: Uint8Array, { context }: Call): boolean {
  return context.apiVersion < BATCHES_SINCE && isMessageSet(records)
}

/** Returns `expands-too-far` if the set needs a thread. `isSpent`: this turn has no time for decompression left. */
export function convertWithinTurn(set: Uint8Array, { broker }: Call, isSpent: boolean): UpConverted {
  return broker.decompression.spend(() => upConvert(set, isSpent ? SMALL_SET_BYTES_MAX : CONVERTED_PER_TURN_MAX))
}

export function convertInThread(set: Uint8Array, { broker }: Call): Promise<UpConverted> {
  return broker.engine.recordJobs.run('upConvert', set, DECOMPRESSED_BYTES_MAX_DEFAULT)
}

/** Replaces the message set of a part by its batch. Returns false if the set was refused; the result then has the error. */
export function takeConverted(part: Part, converted: UpConverted): boolean {
  if (converted.kind === 'ok') part.records = [converted.bytes]
  else fail(part.result, errorOf(refusal(converted)), converted.reason)
  part.isConverted = converted.kind === 'ok'
  return part.isConverted
}
