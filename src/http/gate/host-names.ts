/**
 * The names under which the HTTP port can be reached. A web page can let its own name point to the address of the broker, and the browser of
 * a visitor then reads the port for it (DNS rebinding). The page cannot change the name, which the browser sends as the header Host.
 */
import { readFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { isIP } from 'node:net'
import { isLoopback } from '../../config/addresses.ts'
import { httpAuthOf } from '../../config/http-access.ts'
import { listenersOf } from '../../config/listeners.ts'
import type { Config } from '../../config/settings.ts'

export type HostCheck = (header: string | undefined) => boolean

export function hostCheck(config: Config): HostCheck {
  // A port that the operator has opened to the network is reached under names that the broker cannot know.
  const isOpen = config.http !== null && !isLoopback(config.http.host)
  return isOpen && config['http.hosts'] === '' ? () => true : ownNames(config)
}

/**
 * The API exposes records, so without authentication it checks the host name on an open port too. With authentication, rebinding gains
 * nothing, because browsers keep credentials per host name.
 */
export function apiHostCheck(config: Config): HostCheck {
  return httpAuthOf(config) === 'none' ? ownNames(config) : hostCheck(config)
}

function ownNames(config: Config): HostCheck {
  if (config['http.hosts'] === '*') return () => true
  const listed = config['http.hosts'].split(',').map(name => name.trim())
  const advertised = listenersOf(config).flatMap(({ address, advertised: told }) => [address.host, told?.host ?? ''])
  const names = new Set([...listed, ...advertised, hostname()].map(name => name.toLowerCase()))
  const suffixes = ['.localhost', ...serviceSuffixes(config['http.hosts'] === '' ? [...advertised, ...searchDomains()] : [])]
  return header => {
    // Browsers always send the header, so a request without it is no rebinding attack.
    if (header === undefined) return true
    const name = header.replace(/:\d*$/, '').replace(/\.$/, '').toLowerCase()
    // A name without a dot is safe: public names, which an attacker could register, have one.
    return (
      !name.includes('.') || isIP(name.replaceAll(/[[\]]/g, '')) !== 0 || suffixes.some(suffix => name.endsWith(suffix)) || names.has(name)
    )
  }
}

/**
 * Returns `.NAMESPACE.svc` and `.NAMESPACE.svc.DOMAIN` for each name in a namespace of Kubernetes. Only those who can create Services
 * beside the broker control such names. `.NAMESPACE` alone is not safe: `dev`, `app` and `events` are also public top-level domains.
 */
function serviceSuffixes(names: readonly string[]): string[] {
  return names.flatMap(name => /((\.[\w-]+\.svc)(?:\.[\w-]+)*)\.?$/.exec(`.${name.toLowerCase()}`)?.slice(1) ?? [])
}

/** In a pod, the first of these is the domain of its namespace, also if the broker advertises a name outside of the cluster. */
function searchDomains(): string[] {
  try {
    return /^search[ \t]+(.*)/m.exec(readFileSync('/etc/resolv.conf', 'utf8'))?.[1]?.split(/\s+/) ?? []
  } catch {
    // Not every system has this file.
    return []
  }
}
