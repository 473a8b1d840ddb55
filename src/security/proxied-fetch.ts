/** Node's `fetch` ignores HTTPS_PROXY. This one chooses its route as the requests to a store do. */
import type { Dispatcher } from 'undici'
import { proxyFor } from '../../storage/objects/http/route.ts'

const agents = new Map<string, Dispatcher>()

/** Follows no redirect, because its target may need another route. */
export async function proxiedFetch(url: string, init: object): Promise<Response> {
  const proxy = proxyFor(new URL(url), process.env)?.href
  if (proxy !== undefined && !agents.has(proxy)) agents.set(proxy, new (await import('undici')).ProxyAgent(proxy))
  // Node's types describe the dispatcher of another version of undici.
  const route: object = { dispatcher: agents.get(proxy ?? '') }
  return await fetch(url, { ...init, ...route, redirect: 'manual' })
}
