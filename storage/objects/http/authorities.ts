/** Certificate authorities from a file that may be replaced while the process runs. */
import { readFileSync } from 'node:fs'
import { createSecureContext, getCACertificates } from 'node:tls'
import type { SecureContext } from 'node:tls'
import type { Variables } from '../../env.ts'

/** Returns what a new connection trusts; undefined for Node's authorities. Never throws. */
export type Authorities = () => SecureContext | undefined

/** Node's authorities plus those of a PEM file. Throws if the file cannot be used now. */
export function authoritiesIn(path: string): Authorities {
  const bundle = readFileSync(path, 'utf8')
  return following(path, bundle, contextOf(path, bundle))
}

/** By path. They outlive a store, because Node never forgets what it has read at its start. */
const extras = new Map<string, Authorities>()

/** Follows the file in NODE_EXTRA_CA_CERTS, which Node reads only once. Undefined without that variable. */
export function extraAuthorities({ NODE_EXTRA_CA_CERTS: path }: Variables = {}): Authorities | undefined {
  if (!path) return undefined
  return extras.getOrInsertComputed(path, () => following(path, null, undefined))
}

/** Without `known`, `context` stands for the first content of the file. */
function following(path: string, known: string | null, context: SecureContext | undefined): Authorities {
  return () => {
    try {
      const [before, bundle] = [known, readFileSync(path, 'utf8')]
      known = bundle
      if (before !== null && bundle !== before) context = contextOf(path, bundle)
    } catch {
      // The file is being replaced. If the earlier authorities do not suffice, the connection fails with a clear error.
    }
    return context
  }
}

function contextOf(path: string, bundle: string): SecureContext {
  if (!bundle.includes('CERTIFICATE-----')) throw new Error(`${path} has no certificate in PEM format`)
  return createSecureContext({ ca: [...getCACertificates('default'), bundle] })
}
