/** The client through which a command calls the cluster's API: over the Kafka protocol if that can serve the route, otherwise over HTTP. */
import { ApiError } from '../../contract/api-error.ts'
import type { Overview } from '../../contract/cluster.ts'
import { httpClient } from '../../contract/http-client.ts'
import type { Reply } from '../../contract/http-client.ts'
import type { Api, Input, Output, RouteKey } from '../../contract/routes.ts'
import type { FollowEvent } from '../../http/api/kafka/follow.ts'
import type { OutgoingRecord } from '../../http/api/kafka/produce.ts'
import { bytesOf, jsonOf, withContent } from '../../display/record-json.ts'
import type * as DecodeValues from '../../display/decode-values.ts'
import type { Decoding } from '../../display/record-decoder.ts'
import type { SchemaSources } from '../../display/schema-finder.ts'
import { withOwnImportsResolved } from '../../runtime/own-imports.ts'
import { fetchOf } from './http.ts'
import { contextOf, inputOf, kafkaApi, operationOf } from './kafka-api.ts'
import { KafkaSession } from './kafka-session.ts'
import type { Target } from './target.ts'

const FOLLOW = 'GET /topics/:topic/records/follow'
const PRODUCE = 'POST /topics/:topic/records'
export type FollowInput = Omit<Input<typeof FOLLOW>, 'truncate'>

/** Runs one operation at a time. */
/** A firewall may silently drop connections to the HTTP port. */
const PREFERRED_MS = 10_000

export interface Client extends Api, Disposable {
  /**
   * Returns the cluster's overview. Null if no HTTP port is configured, or if the request fails there and the Kafka port may still work.
   */
  overview(): Promise<Overview | null>
  /** Calls a route that both ports serve, but of which the HTTP port knows more. The Kafka port is used if the request fails there. */
  callPreferringHttp: Api['call']
  /** These two routes, with bytes in place of JSON. Over the Kafka port the bytes are never converted. */
  follow(input: FollowInput, signal: AbortSignal): AsyncGenerator<FollowEvent<Buffer>>
  produce(topic: string, records: readonly OutgoingRecord[]): Promise<Output<typeof PRODUCE>>
  /** For paths outside of the API. */
  fetch(path: string, init?: RequestInit): Promise<Reply>
}

/** Connects on first use. */
export function clientOf(target: Target): Client {
  const session = target.kafka && new KafkaSession(target.kafka)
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
  let decoder: Promise<typeof DecodeValues> | undefined
  const decoding: Decoding = {
    sources,
    mayKeepBatches: true,
    decode: async (values, options) =>
      (await (decoder ??= withOwnImportsResolved(() => import('../../display/decode-values.ts')))).decodeValues(values, options),
  }
  const overKafka = session && kafkaApi(session, decoding)
  const http = target.http && { url: target.http.url, fetch: fetchOf(target.http) }
  const overHttp = (): NonNullable<typeof http> => {
    if (http !== null) return http
    const hint = 'Set --url or BAYOU_URL to the HTTP address, such as http://host:9644.'
    throw new ApiError(501, 'NEEDS_HTTP', "this command requires a broker's HTTP port", hint)
  }
  const apiFor = async (key: RouteKey): Promise<Api> =>
    overKafka !== null && (await operationOf(key)) !== undefined ? overKafka : httpClient(overHttp())
  return {
    async overview() {
      try {
        return await httpClient(overHttp()).call('GET /overview', {})
      } catch (error) {
        if (error instanceof ApiError && (session !== null || error.status === 403)) return null
        throw error
      }
    },
    async callPreferringHttp(key, input) {
      if (overKafka === null || http === null) return await (overKafka ?? httpClient(overHttp())).call(key, input)
      try {
        return await httpClient(http).call(key, input, AbortSignal.timeout(PREFERRED_MS))
      } catch (error) {
        if (error instanceof ApiError || ['AbortError', 'TimeoutError'].includes((error as Error).name))
          return await overKafka.call(key, input)
        throw error
      }
    },
    async *follow(input, signal) {
      // Only a broker can evaluate a condition, and skip the files outside of a window of time.
      const isWindow = input.untilEnd === true && (input.since ?? input.untilTime) !== undefined
      let isOptional = session !== null && input.where === undefined
      if (!isOptional || (isWindow && http !== null)) {
        try {
          for await (const event of httpClient(overHttp()).stream(FOLLOW, input, signal)) {
            isOptional = false
            yield { ...event, records: event.records.map(record => withContent(record, bytesOf)) }
          }
          return
        } catch (error) {
          if (!isOptional || !(error instanceof ApiError)) throw error
        }
      }
      const { followRecords } = await withOwnImportsResolved(() => import('../../http/api/kafka/follow.ts'))
      yield* followRecords(await inputOf(FOLLOW, input), contextOf(session!, decoding, signal), bytes => bytes)
    },
    async produce(topic, records) {
      if (session !== null) {
        const { sendRecords } = await withOwnImportsResolved(() => import('../../http/api/kafka/produce.ts'))
        return await sendRecords(topic, records, contextOf(session, null, new AbortController().signal))
      }
      return await httpClient(overHttp()).call(PRODUCE, { topic, records: records.map(record => withContent(record, jsonOf)) })
    },
    fetch: async (path, init) => await overHttp().fetch(overHttp().url + path, init),
    call: async (key, input, signal) => await (await apiFor(key)).call(key, input, signal),
    async *stream(key, input, signal) {
      yield* (await apiFor(key)).stream(key, input, signal)
    },
    [Symbol.dispose]: () => session?.close(),
  }
}
