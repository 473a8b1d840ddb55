/** A custom metrics API. Like Prometheus with the default rules of prometheus-adapter, it serves the rate of `NAME_seconds_total` as `NAME`. */
import { once } from 'node:events'
import { createServer } from 'node:https'
import type { Server } from 'node:https'
import type { AddressInfo } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { createAuthority } from '../support/certificates.ts'
import type { ControlPlane } from './control-plane.ts'

const [group, version] = ['custom.metrics.k8s.io', 'v1beta2']
const apiVersion = `${group}/${version}`
const WINDOW_MS = 1000

/** Registers it with the API server. `urlOf` returns the URL of the metrics of a pod. */
export async function serveMetricsApi(plane: ControlPlane, urlOf: (pod: string) => string): Promise<Server> {
  const answer = async ({ pathname, search }: URL): Promise<object | null> => {
    const resources = [{ name: 'pods/*', singularName: '', namespaced: true, kind: 'MetricValueList', verbs: ['get'] }]
    if (pathname === `/apis/${apiVersion}`) return { kind: 'APIResourceList', apiVersion: 'v1', groupVersion: apiVersion, resources }
    const [, namespace, metric] = /\/namespaces\/([^/]+)\/pods\/\*\/(\w+)$/.exec(decodeURIComponent(pathname)) ?? []
    if (metric === undefined) return null
    const pods = await plane.call<{ items: { metadata: { name: string } }[] }>('GET', `/api/v1/namespaces/${namespace}/pods${search}`)
    const items = pods.items.map(async ({ metadata: { name } }) => ({
      describedObject: { kind: 'Pod', apiVersion: '/v1', namespace, name },
      metric: { name: metric },
      timestamp: new Date().toISOString(),
      value: `${Math.round(1000 * (await rateOf(urlOf(name), `${metric}_seconds_total`)))}m`,
    }))
    return { kind: 'MetricValueList', apiVersion, metadata: {}, items: await Promise.all(items) }
  }
  const { cert, key } = await (await createAuthority()).issue([{ shortName: 'CN', value: 'metrics' }])
  const server = createServer({ cert, key }, (request, response) => {
    answer(new URL(request.url!, 'https://localhost')).then(
      body => response.writeHead(body === null ? 404 : 200, { 'content-type': 'application/json' }).end(JSON.stringify(body)),
      (error: unknown) => response.writeHead(503).end(String(error)),
    )
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const service = { namespace: 'kube-system', name: 'metrics', port: (server.address() as AddressInfo).port }
  await plane.call('POST', `/api/v1/namespaces/${service.namespace}/services`, {
    metadata: { name: service.name },
    spec: { type: 'ExternalName', externalName: '127.0.0.1' },
  })
  await plane.call('POST', '/apis/apiregistration.k8s.io/v1/apiservices', {
    metadata: { name: `${version}.${group}` },
    spec: { group, version, service, insecureSkipTLSVerify: true, groupPriorityMinimum: 100, versionPriority: 100 },
  })
  return server
}

async function rateOf(url: string, counter: string): Promise<number> {
  const sample = async (): Promise<{ value: number; seconds: number }> => {
    const line = (await (await fetch(url)).text()).split('\n').find(one => one.startsWith(`${counter} `))
    if (line === undefined) throw new Error(`${url} has no ${counter}`)
    return { value: Number(line.slice(counter.length)), seconds: performance.now() / 1000 }
  }
  const first = await sample()
  await sleep(WINDOW_MS)
  const last = await sample()
  return (last.value - first.value) / (last.seconds - first.seconds)
}
