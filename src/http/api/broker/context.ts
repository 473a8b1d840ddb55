/** The context of an operation that runs in a broker. */
import type { Caller } from '../../../callers/caller.ts'
import type { LocalConnection } from '../../../calls/local-connection.ts'
import type { DeriveContext } from '../../../derive/admin/context.ts'
import type { AdminParts } from './parts.ts'
import { decodingOf } from './registry-reader.ts'
import { askAll } from './reports.ts'

export interface BrokerContext extends DeriveContext {
  readonly decoding: ReturnType<typeof decodingOf>
  readonly parts: AdminParts
}

export function contextOf(parts: AdminParts, caller: Caller, kafka: LocalConnection, hold: BrokerContext['hold']): BrokerContext {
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
    askForProblems: () => askAll(parts, 'derived'),
    askForNotes: () => askAll(parts, 'derivedNotes'),
  }
}
