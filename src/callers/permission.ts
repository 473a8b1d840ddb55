/** Decides by `http.api` which routes a caller may use at all. ACLs then decide within a route. */
import { isLoopback } from '../config/addresses.ts'
import { httpAuthOf } from '../config/http-access.ts'
import { authenticates, listenersOf } from '../config/listeners.ts'
import type { Config } from '../config/settings.ts'
import type { Exposure } from '../contract/route.ts'

/** What a route shows or does. `schemas` are those of the registry and of the catalog's tables. `http.api` always allows `nothing`. */
export type Exposes = Exposure | 'schemas' | 'nothing'

export interface Permission extends Opening {
  readonly allows: (exposes: Exposes) => boolean
}

interface Opening {
  readonly exposures: readonly Exposure[]
  /** Tells the user how to allow the other exposures. Null if all are allowed. */
  readonly hint: string | null
}

const everything: Opening = { exposures: ['view', 'records', 'change'], hint: null }

/** For work of the broker itself, to which `http.api` does not apply. */
export const unrestricted: Permission = { ...everything, allows: () => true }

/** `proxied`: the request says that a proxy has passed it on. `oauth`: it has a token that the Kafka port accepts. */
export type ClientKind = 'direct' | 'proxied' | 'oauth'

export function permissionOf(config: Config, kind: ClientKind): Permission {
  const { exposures, hint } = openingOf(config, kind)
  // Schemas are as visible as the names of columns, unless Kafka clients must authenticate.
  const schemas = hasOpenListener(config) ? 'view' : 'records'
  return { exposures, hint, allows: exposes => exposes === 'nothing' || exposures.includes(exposes === 'schemas' ? schemas : exposes) }
}

function openingOf(config: Config, kind: ClientKind): Opening {
  const mode = config['http.api']
  if (mode === 'off') return { exposures: [], hint: 'The http.api setting is off.' }
  if (mode === 'read') return { exposures: ['view', 'records'], hint: 'The http.api setting is read. Set it to write to allow changes.' }
  if (mode === 'write' || kind === 'oauth') return everything
  // In earlier releases `http.token` served only for monitoring. It must not become a way around the authentication of the Kafka listeners.
  if (config['http.auth'] === 'bearer' && config['authorizer.class.name'] === '' && !hasOpenListener(config)) {
    return {
      exposures: ['view'],
      hint: 'All Kafka listeners require authentication. Set http.api to read or write to grant that access to clients that use http.token.',
    }
  }
  if (httpAuthOf(config) !== 'none') return everything
  const reason = whyClosed(config, kind === 'proxied')
  if (reason === null) return everything
  return { exposures: ['view'], hint: `${reason}. Set http.auth, or set http.api to read or write to allow access without authentication.` }
}

/**
 * Returns why an unauthenticated caller may only view. Null if the caller is on this machine and could use Kafka without authentication as
 * well.
 */
function whyClosed(config: Config, isProxied: boolean): string | null {
  if (config.http === null || !isLoopback(config.http.host)) return 'The HTTP port is not bound to a loopback address'
  if (isProxied) return 'The request came through a proxy'
  return hasOpenListener(config) ? null : 'All Kafka listeners require authentication'
}

/** Whether a Kafka listener admits clients without authentication. */
function hasOpenListener(config: Config): boolean {
  return listenersOf(config).some(listener => !authenticates(listener, config))
}
