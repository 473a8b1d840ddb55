/** Where programs on this machine reach a broker. */
import { formatAddress, localAddress } from '../config/setting.ts'
import type { Address } from '../config/setting.ts'
import type { Config } from '../config/settings.ts'

/** Returns `host:port`, with the loopback address in place of one that stands for all interfaces. */
export function reachable(address: Address): string {
  return formatAddress(localAddress(address))
}

export function httpUrl(http: Address, config: Pick<Config, 'http.tls'>): string {
  return `${config['http.tls'] ? 'https' : 'http'}://${reachable(http)}`
}
