/** The client through which a command calls the cluster's API: over the Kafka protocol if that can serve the route, otherwise over HTTP. */
import { ApiError } from '../../http/api/contract/api-error.ts'
import type { Overview } from '../../http/api/contract/cluster.ts'
import { httpClient } from '../../http/api/contract/http-client.ts'
import type { Api, RouteKey } from '../../http/api/contract/routes.ts'
import type { LagCause } from '../../http/api/contract/groups.ts'
import { kafkaApi, kafkaOperations } from '../../http/api/kafka/api.ts'
import { DisplayThread } from '../../http/api/display/display-thread.ts'
import type { SchemaSources } from '../../http/api/display/schema-finder.ts'
import { realEnv } from '../../runtime/real-env.ts'
import { fetchOf } from './http.ts'
import { KafkaSession } from './kafka-session.ts'
import type { Target } from './target.ts'

/** Runs one operation at a time. */
export interface Client extends Api, Disposable {
  /**
   * Returns the cluster's overview. Null if no HTTP port is configured, or if the request fails there and the Kafka port may still work.
   */
  overview(): Promise<Overview | null>
  /** Why a group is behind, which only the HTTP port tells. Undefined if there is none, or if the request fails there. */
  lagCauses(group: string): Promise<LagCause[] | undefined>
  /** For paths outside of the API. */
  fetch(path: string, init?: RequestInit): Promise<Response>
}

/** Connects on first use. */
export function clientOf(target: Target): Client {
  const session = target.kafka && new KafkaSession(target.kafka)
  const thread = new DisplayThread(realEnv.clock)
  const sources: SchemaSources = {
    subjectOf: topic => httpClient(overHttp()).call('GET /topics/:topic/subject', { topic }),
    subjectsOf: async ({ id, guid }) =>
      (await httpClient(overHttp()).call('GET /schemas/:schema', { schema: String(id ?? guid) })).uses.map(({ subject }) => subject),
    schemaOf: schema =>
      httpClient(overHttp())
        .call('GET /schemas/:schema/source', { schema })
        .catch((error: unknown) => {
          if (error instanceof ApiError && error.code === 'NO_SUCH_SCHEMA') return null
          throw error
        }),
  }
  const overKafka = session && kafkaApi(async () => session, realEnv, { thread, sources })
  const http = target.http && { url: target.http.url, fetch: fetchOf(target.http) }
  const overHttp = (): NonNullable<typeof http> => {
    if (http !== null) return http
    const hint = 'Set --url or BAYOU_URL to the HTTP address, such as http://host:9644.'
    throw new ApiError(501, 'NEEDS_HTTP', "this command requires a broker's HTTP port", hint)
  }
  const apiFor = (key: RouteKey): Api => {
    if (overKafka !== null && key in kafkaOperations) return overKafka
    return httpClient(overHttp())
  }
  return {
    async overview() {
      try {
        return await apiFor('GET /overview').call('GET /overview', {})
      } catch (error) {
        if (error instanceof ApiError && (session !== null || error.status === 403)) return null
        throw error
      }
    },
    async lagCauses(group) {
      try {
        return (await httpClient(overHttp()).call('GET /groups/:group', { group })).causes
      } catch (error) {
        if (error instanceof ApiError) return undefined
        throw error
      }
    },
    fetch: async (path, init) => await overHttp().fetch(overHttp().url + path, init),
    call: async (key, input, signal) => await apiFor(key).call(key, input, signal),
    stream: (key, input, signal) => apiFor(key).stream(key, input, signal),
    [Symbol.dispose]() {
      session?.close()
      void thread.close()
    },
  }
}
