/** What protected a cluster at its last start. Brokers state that in their `host`, and a restore passes it on to the new cluster. */
import type { ClusterState, IncarnationRecord } from './cluster-state.ts'

export interface Security {
  /** The settings that were in force. */
  readonly secured: readonly string[]
  /** The SSL listeners that required client certificates. */
  readonly certified: readonly string[]
}

export interface LastSecurity extends Security {
  /** The names of all listeners. A restored cluster has none. */
  readonly listeners: readonly string[]
}

export function lastSecurity({ incarnations }: ClusterState): LastSecurity {
  // The lane of a restored topic says nothing about the cluster.
  const last = [...incarnations.values()].findLast(({ host }) => host['topic'] === undefined)
  const listeners = last?.endpoints.map(({ name }) => name) ?? []
  const secured = new Set(last?.host['secured']?.split(','))
  // Releases up to 0.10.0 recorded only the names of their listeners.
  if (listeners.some(name => /^SASL_(SSL|PLAINTEXT)$/.test(name))) secured.add('listeners')
  return { secured: [...secured], certified: last?.host['certified']?.split(',') ?? [], listeners }
}

export function securityFields({ secured, certified }: Security): IncarnationRecord['host'] {
  return { ...(secured.length > 0 && { secured: secured.join(',') }), ...(certified.length > 0 && { certified: certified.join(',') }) }
}
