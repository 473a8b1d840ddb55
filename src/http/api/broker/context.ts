/** The context of an operation that runs in a broker. */
import type { LocalConnection } from '../../../calls/local-connection.ts'
import { anonymous } from '../../../security/principal.ts'
import type { Principal } from '../../../security/principal.ts'
import { Caller } from '../../gate/caller.ts'
import type { CallerParts } from '../../gate/caller.ts'
import { unrestricted } from '../../gate/permission.ts'
import type { Context } from '../kafka/calls.ts'
import type { AdminParts } from './parts.ts'
import { decodingOf } from './registry-reader.ts'

export interface BrokerContext extends Context {
  readonly kafka: LocalConnection
  readonly decoding: ReturnType<typeof decodingOf>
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

/** The caller for work that does not come through the HTTP port. */
export function ownCaller({ broker }: AdminParts, principal: Principal, audited: CallerParts['audited'], address = '127.0.0.1'): Caller {
  const identity = { principal, isRevoked: () => false }
  return new Caller({ identity, address, permission: unrestricted, audited, authority: broker, clock: broker.env.clock })
}

/** A user who may do everything: the first super user, or the anonymous one if there are no ACLs. Null if there is none. */
export function unrestrictedUser({ broker: { config } }: AdminParts): Principal | null {
  if (config['authorizer.class.name'] === '') return anonymous
  const name = /(?:^|;)\s*User:([^;]+)/.exec(config['super.users'])?.[1]
  return name === undefined ? null : { type: 'User', name: name.trim() }
}
