/** How a server is reached: directly or through the proxy that the environment names, and which certificate authorities are trusted. */
import { BlockList, isIP } from 'node:net'
import type { Variables } from '../../env.ts'
import { StoreError } from '../object-store.ts'
import type { Authorities } from './authorities.ts'

export interface Route {
  readonly proxy?: URL | undefined
  /** Default: Node's certificate authorities. */
  readonly authorities?: Authorities | undefined
}

/** Loopback and private networks, and the domains of machines and clusters. A proxy for the internet does not reach them. */
const localPlaces = 'localhost local internal svc 127.0.0.0/8 10.0.0.0/8 172.16.0.0/12 192.168.0.0/16 ::1 fc00::/7'.split(' ')

/** Returns the proxy of HTTPS_PROXY, unless the server is local or NO_PROXY names it. Plain HTTP uses none. Throws StoreError `invalid`. */
export function proxyFor(server: URL, variables: Variables = {}): URL | undefined {
  const given = (variables['https_proxy'] || variables['HTTPS_PROXY'] || '').trim()
  if (given === '' || server.protocol !== 'https:' || isLocal(server)) return undefined
  const exceptions = (variables['no_proxy'] || variables['NO_PROXY'] || '').toLowerCase().split(/[\s,]+/)
  if (exceptions.some(exception => exception !== '' && covers(exception, server))) return undefined
  const proxy = URL.parse(given.includes('://') ? given : `http://${given}`)
  // The value may have a password, so it is not shown.
  if (proxy === null || !/^https?:$/.test(proxy.protocol)) throw new StoreError('invalid', 'HTTPS_PROXY is no URL with http: or https:')
  return proxy
}

/** Without the brackets of an IPv6 address. */
export function hostOf({ hostname }: URL): string {
  return hostname.replace(/^\[(.*)\]$/, '$1')
}

export function portOf({ protocol, port }: URL): number {
  return Number(port || (protocol === 'https:' ? 443 : 80))
}

function isLocal(server: URL): boolean {
  return !/[.:]/.test(server.hostname) || localPlaces.some(place => covers(place, server))
}

/** `exception`: `*`, a network such as `10.0.0.0/8`, or a domain or address with an optional port. */
function covers(exception: string, server: URL): boolean {
  if (exception === '*') return true
  const host = hostOf(server).replace(/\.$/, '')
  const [, name = exception, port] = /^\[(.*)\](?::(\d+))?$/.exec(exception) ?? /^([^:]*):(\d+)$/.exec(exception) ?? []
  if (port !== undefined && Number(port) !== portOf(server)) return false
  const version = isIP(host)
  if (version === 0) return `.${host}`.endsWith(`.${name.replaceAll(/^\*?\.|\.$/g, '')}`)
  const [family, bitsMax] = version === 4 ? (['ipv4', 32] as const) : (['ipv6', 128] as const)
  const [, address = name, bits = bitsMax] = /^(.*)\/(\d+)$/.exec(name) ?? []
  if (isIP(address) !== version || Number(bits) > bitsMax) return false
  const network = new BlockList()
  network.addSubnet(address, Number(bits), family)
  return network.check(host, family)
}
