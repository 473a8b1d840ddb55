/** The callers for work that does not come through the HTTP port. */
import type { Env } from '../../storage/env.ts'
import type { Config } from '../config/settings.ts'
import { anonymous } from '../security/principal.ts'
import type { Principal } from '../security/principal.ts'
import { Caller } from './caller.ts'
import type { Authority, CallerParts } from './caller.ts'
import { unrestricted } from './permission.ts'

type Broker = Authority & { readonly env: Env }
type Audited = CallerParts['audited']

export function ownCaller(broker: Broker, principal: Principal, audited: Audited, address = '127.0.0.1'): Caller {
  const identity = { principal, isRevoked: () => false }
  return new Caller({ identity, address, permission: unrestricted, audited, authority: broker, clock: broker.env.clock })
}

/** The owner of a view or a derived topic, at the address from which its query was set. */
export function ownerCaller(broker: Broker, { owner, host }: { readonly owner: string; readonly host: string }, audited: Audited): Caller {
  return ownCaller(broker, { type: 'User', name: owner }, audited, host.replace(/^\//, ''))
}

/** A user who may do everything: the first super user, or the anonymous one if there are no ACLs. Null if there is none. */
export function unrestrictedUser(config: Config): Principal | null {
  if (config['authorizer.class.name'] === '') return anonymous
  const name = /(?:^|;)\s*User:([^;]+)/.exec(config['super.users'])?.[1]
  return name === undefined ? null : { type: 'User', name: name.trim() }
}
