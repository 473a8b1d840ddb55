/** What the setting `http.auth` means together with the Kafka listeners. */
import { isLoopback } from './addresses.ts'
import { authenticates, listenersOf } from './listeners.ts'
import type { Config } from './settings.ts'

/** How clients of the HTTP port authenticate. */
export function httpAuthOf({ 'http.auth': auth }: Config): 'none' | 'basic' | 'bearer' {
  return auth === 'auto' ? 'none' : auth
}

/**
 * Whether the HTTP port serves only health checks and metrics without names, because it has no authentication, and its clients would have
 * to authenticate on the Kafka port. A listener on loopback does not count for a port that is open to the network.
 */
export function isHttpClosed(config: Config): boolean {
  if (config.http === null || config['http.auth'] !== 'auto') return false
  const isLocal = isLoopback(config.http.host)
  const listeners = listenersOf(config)
  const open = listeners.filter(listener => !authenticates(listener, config))
  return open.length < listeners.length && !open.some(({ address }) => isLocal || !isLoopback(address.host))
}

export const httpClosedText =
  'Kafka clients must authenticate, so the HTTP port serves only health checks and metrics without names. Set http.auth to basic or bearer, or to none to open the port to everyone'
