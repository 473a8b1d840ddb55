/** Computes how much of its client's quotas a request uses. */
import { Produce } from '../../protocol/messages/00-produce.ts'
import { Fetch } from '../../protocol/messages/01-fetch.ts'
import { SaslHandshake } from '../../protocol/messages/17-sasl-handshake.ts'
import { ApiVersions } from '../../protocol/messages/18-api-versions.ts'
import { CreateTopics } from '../../protocol/messages/19-create-topics.ts'
import { DeleteTopics } from '../../protocol/messages/20-delete-topics.ts'
import { SaslAuthenticate } from '../../protocol/messages/36-sasl-authenticate.ts'
import { CreatePartitions } from '../../protocol/messages/37-create-partitions.ts'
import { ShareFetch } from '../../protocol/messages/78-share-fetch.ts'
import type { ClientQuotas, Use } from '../quotas/client-quotas.ts'
import type { ClientQuotaKey } from '../quotas/quota-entity.ts'
import type { RequestContext } from './handler.ts'

/** APIs that are used before authentication, and are not charged: the client is not known yet, and must not use up the quota of others. */
const free: ReadonlySet<number> = new Set([SaslHandshake.key, ApiVersions.key, SaslAuthenticate.key])

/** By API, the first version whose changes can be refused because of `controller_mutation_rate`. Clients of earlier ones only pause. */
const strictSince: ReadonlyMap<number, number> = new Map([
  [CreateTopics.key, 6],
  [DeleteTopics.key, 5],
  [CreatePartitions.key, 3],
])

/** Whether the changes of a request can be refused one by one because of their quota (KIP-599). */
export function isStrictQuota(apiKey: number, apiVersion: number): boolean {
  return apiVersion >= (strictSince.get(apiKey) ?? 0)
}

/** Returns null if the request is not charged. */
export function quotaUse(apiKey: number, busyMs: number, requestBytes: number, responseBytes: number): Use | null {
  if (free.has(apiKey)) return null
  // The quota is a percentage of one second of one thread.
  const time = { request_percentage: busyMs / 10 }
  if (apiKey === Produce.key) return { ...time, producer_byte_rate: requestBytes }
  return apiKey === Fetch.key || apiKey === ShareFetch.key ? { ...time, consumer_byte_rate: responseBytes } : time
}

/** The quotas that each connection has used so far, by its signal. */
const usedQuotas = new WeakMap<AbortSignal, Set<string>>()

/**
 * Returns how many milliseconds a request has to wait before it is handled. A client could escape a pause by connecting again, so the first
 * request of a connection that uses a quota waits for what is left of the pause.
 */
export function owedMs(quotas: Pick<ClientQuotas, 'owedMs'>, apiKey: number, context: RequestContext): number {
  const used = usedQuotas.getOrInsertComputed(context.signal, () => new Set())
  const keys = Object.keys(quotaUse(apiKey, 0, 0, 0) ?? {}) as ClientQuotaKey[]
  if (!isStrictQuota(apiKey, context.apiVersion)) keys.push('controller_mutation_rate')
  let ms = 0
  for (const key of keys) {
    if (!used.has(key)) ms = Math.max(ms, quotas.owedMs(context, key))
    used.add(key)
  }
  return ms
}
