/**
 * The routes that belong to no API.
 *
 *   /health/live   200 while the process runs
 *   /health/ready  200 when clients can be served, else 503 with the reason
 *   /metrics       Prometheus text
 *   /v1/topics     every topic with its table: where it is, how far it lags behind, and why if it is not being flushed
 *   /v1/topics/x   the same for one topic, with the offsets of each partition; below it the paths of `version-routes.ts`
 *   /              the console; see `console-files.ts`
 */
import type { Registry } from 'prom-client'
import { isHttpClosed } from '../config/http-access.ts'
import type { Config } from '../config/settings.ts'
import { ApiError } from '../contract/api-error.ts'
import { onCluster, toMonitor } from '../callers/caller.ts'
import type { Caller } from '../callers/caller.ts'
import { plainDialect } from './gate/dialects.ts'
import type { Reply, Route, Routes, Rule, Service } from './gate/route.ts'
import type { HttpSource } from './http-source.ts'
import { describedBy, withoutNames } from './metric-names.ts'
import { versionRoutes } from './version-routes.ts'

const probe: Rule = { admits: 'probes', exposes: 'nothing', acl: 'none' }
/** The rule of the monitoring routes. The setting `http.api` does not turn them off, because they existed before it. */
const monitoring: Rule = { admits: 'users', exposes: 'nothing', acl: 'each' }

export function plainService(all: readonly Route[]): Service {
  const hint = 'The console is at /, and /api/v1/openapi.json has the paths of the API.'
  const routes: Routes = { all, unmatched: (_, path) => new ApiError(404, 'NO_SUCH_ROUTE', `no such path: ${path.slice(0, 300)}`, hint) }
  return { dialect: plainDialect, routes: () => routes }
}

export function statusRoutes(source: HttpSource, registry: Registry, config: Config): Route[] {
  return [
    { key: 'GET /health/live', rule: probe, answer: () => ok({ status: 'live' }) },
    {
      key: 'GET /health/ready',
      rule: probe,
      async answer() {
        const reason = await source.notReady()
        if (reason !== null) return { status: 503, body: { status: 'not ready', reason } }
        const unserved = source.unserved?.() ?? []
        return ok({ status: 'ready', ...(unserved.length > 0 && { unserved }) })
      },
    },
    metricsRoute(registry, config),
    {
      key: 'GET /v1/topics',
      rule: monitoring,
      async answer({ caller }) {
        const [served, others] = [source.topics(), source.elsewhere()]
        const elsewhere = await caller.visible(others, ({ name }) => toMonitor(name))
        return ok({ topics: await caller.visible(served, ({ name }) => toMonitor(name)), ...(elsewhere.length > 0 && { elsewhere }) })
      },
    },
    {
      key: 'GET /v1/topics/:name',
      rule: monitoring,
      async answer({ caller, parameters: { name = '' } }) {
        // A topic that the client may not see is reported as nonexistent.
        if (caller.isGranted(toMonitor(name))) {
          const topic = await source.topic(name)
          if (topic !== null) return ok(topic)
          const other = source.elsewhere().find(candidate => candidate.name === name)
          if (other !== undefined) return { status: 421, body: { error: `${name} is not served here: ask its leader`, ...other } }
        }
        return { status: 404, body: { error: `no such topic: ${name}` } }
      },
    },
    ...versionRoutes(source, monitoring),
  ]
}

/** With `http.auth` = auto, everybody gets the metrics, but only with the names that they could learn on the Kafka port. */
function metricsRoute(registry: Registry, config: Config): Route {
  const [isPublic, isAuto, isClosed] = [config['http.metrics.public'], config['http.auth'] === 'auto', isHttpClosed(config)]
  const shownTo = (caller: Caller, text: string): string => {
    if (isPublic || !isAuto || (!isClosed && config['authorizer.class.name'] === '')) return text
    return !isClosed && caller.hasAcls && caller.may(onCluster('DESCRIBE')) ? describedBy(caller, text) : withoutNames(text)
  }
  return {
    key: 'GET /metrics',
    rule: isPublic || isAuto ? { admits: 'everybody', exposes: 'nothing', acl: 'none' } : { ...monitoring, acl: () => toMonitor() },
    async answer({ caller }) {
      return { ...ok(shownTo(caller, await registry.metrics())), headers: { 'content-type': registry.contentType } }
    },
  }
}

function ok(body: object | string): Reply {
  return { status: 200, body }
}
