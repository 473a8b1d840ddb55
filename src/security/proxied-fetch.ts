/** Node's `fetch` ignores HTTPS_PROXY. This one chooses its route as the requests to a store do. */
import type { Dispatcher } from 'undici'
import { proxyFor } from '../../storage/objects/http/route.ts'

const agents = new Map<string, Dispatcher>()

/** Follows no redirect, because its target may need another route. */
export async function proxiedFetch(url: string, init: object): Promise<Response> {
  const proxy = proxyFor(new URL(url), process.env)?.href
  if (proxy === undefined) return await fetch(url, { ...init, redirect: 'manual' })
  // The agent fits only the `fetch` of its own version of undici. With that of Node 26.0, an answer over HTTP/2 loses its headers.
  const undici = await import('undici')
  const dispatcher = agents.getOrInsertComputed(proxy, () => new undici.ProxyAgent(proxy))
  const response = await undici.fetch(url, { ...init, dispatcher, redirect: 'manual' })
  // Callers check for Node's own class.
  return new Response(response.body as ReadableStream | null, {
    status: response.status,
    statusText: response.statusText,
    headers: [...response.headers],
  })
}
