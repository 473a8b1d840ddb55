/** The context of an operation that runs in a broker. */
import type { LocalConnection } from '../../../calls/local-connection.ts'
import type { Caller } from '../../gate/caller.ts'
import type { Decoding } from '../display/record-decoder.ts'
import type { Context } from '../kafka/calls.ts'
import type { AdminParts } from './parts.ts'
import { decodingOf } from './registry-reader.ts'

export interface BrokerContext extends Context {
  readonly kafka: LocalConnection
  readonly decoding: Decoding
  readonly parts: AdminParts
  readonly caller: Caller
}

export function contextOf(parts: AdminParts, caller: Caller, kafka: LocalConnection, hold: Context['hold']): BrokerContext {
  const { env, engine } = parts.broker
  return {
    kafka,
    clock: env.clock,
    random: () => env.random(),
    recordJobs: engine.recordJobs,
    decoding: decodingOf(parts, caller, kafka.signal),
    isWriting: () => engine.pendingBytes > 0,
    hold,
    signal: kafka.signal,
    parts,
    caller,
  }
}
