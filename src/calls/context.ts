/** The context and the helpers that all API operations share. */
import type { RecordJobs } from '../../storage/partition/record-jobs.ts'
import type { Asking } from './calls.ts'
import type { Hold } from '../callers/holdings.ts'
import { ApiError } from '../contract/api-error.ts'
import type { Checked, Output, RouteKey, StreamKey } from '../contract/routes.ts'
import type { Decoding } from '../display/record-decoder.ts'

export interface Context extends Asking {
  /** Uniform in [0, 1). */
  random(): number
  /** Opens batches that are too large for the event loop. */
  readonly recordJobs: RecordJobs
  /** Null if no schema registry can be reached. */
  readonly decoding: Decoding | null
  /** Whether the process that runs the operation is storing records of producers right now. */
  isWriting(): boolean
  /** Set in the command line, where an operation need not leave time and memory to others. */
  readonly isAlone?: boolean
  /** Charges the operation's memory to its caller. */
  readonly hold: Pick<Hold, 'take' | 'count'>
}

export type Operations<Keys extends RouteKey, C = Context> = {
  readonly [Key in Keys]: (input: Checked<Key>, context: C) => Key extends StreamKey ? AsyncIterable<Output<Key>> : Promise<Output<Key>>
}

export function invalid(message: string, hint?: string): ApiError {
  return new ApiError(400, 'INVALID_INPUT', message, hint)
}

/** Orders texts by their code units, which is the same in every locale. */
export function compareText(a: string, b: string): number {
  return a < b ? -1 : Number(a > b)
}
