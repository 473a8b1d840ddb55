/** The context in which a feature serves a caller inside a broker. */
import { Caller } from '../callers/caller.ts'
import type { CallerParts } from '../callers/caller.ts'
import { unrestricted } from '../callers/permission.ts'
import { anonymous } from '../security/principal.ts'
import type { Principal } from '../security/principal.ts'
import type { SqlRunner } from '../sql/runner.ts'
import type { TableAccess } from '../topics/table-access.ts'
import type { Context } from './context.ts'
import type { LocalConnection, LocalParts } from './local-connection.ts'

export interface CallParts extends LocalParts {
  readonly tables: TableAccess
  readonly sql: SqlRunner
  /** Aborted when the broker begins to stop. */
  readonly stopping: AbortSignal
}

export interface CallContext extends Context {
  readonly kafka: LocalConnection
  readonly parts: CallParts
  readonly caller: Caller
}

/** The caller for work that does not come through the HTTP port. */
export function ownCaller({ broker }: LocalParts, principal: Principal, audited: CallerParts['audited'], address = '127.0.0.1'): Caller {
  const identity = { principal, isRevoked: () => false }
  return new Caller({ identity, address, permission: unrestricted, audited, authority: broker, clock: broker.env.clock })
}

/** A user who may do everything: the first super user, or the anonymous one if there are no ACLs. Null if there is none. */
export function unrestrictedUser({ broker: { config } }: LocalParts): Principal | null {
  if (config['authorizer.class.name'] === '') return anonymous
  const name = /(?:^|;)\s*User:([^;]+)/.exec(config['super.users'])?.[1]
  return name === undefined ? null : { type: 'User', name: name.trim() }
}
