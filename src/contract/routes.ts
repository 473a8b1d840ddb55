/** The contract of the HTTP API. The server, the OpenAPI document and the types of the clients follow from it. */
import type { z } from 'zod'
import { backgroundRoutes } from './background.ts'
import { clusterRoutes } from './cluster.ts'
import { declarationRoutes } from './declarations.ts'
import { derivedRoutes } from './derived.ts'
import { erasureRoutes } from './erasures.ts'
import { groupRoutes } from './groups.ts'
import { linkRoutes } from './links.ts'
import { recordRoutes } from './records.ts'
import { schemaRoutes } from './schemas.ts'
import { securityRoutes } from './security.ts'
import { sqlRoutes } from './sql.ts'
import { tableRoutes } from './tables.ts'
import { deletedTopicRoutes, topicRoutes, topicSummaryRoutes } from './topics.ts'
import { transactionRoutes } from './transactions.ts'
import { viewRoutes } from './views.ts'

export const routesBySubject = {
  cluster: { ...clusterRoutes, ...backgroundRoutes, ...declarationRoutes },
  topics: { ...topicRoutes, ...topicSummaryRoutes, ...deletedTopicRoutes },
  records: { ...recordRoutes, ...erasureRoutes },
  tables: tableRoutes,
  sql: sqlRoutes,
  derived: derivedRoutes,
  views: viewRoutes,
  schemas: schemaRoutes,
  groups: groupRoutes,
  transactions: transactionRoutes,
  links: linkRoutes,
  security: securityRoutes,
}

export const routes = {
  ...clusterRoutes,
  ...backgroundRoutes,
  ...declarationRoutes,
  ...topicRoutes,
  ...topicSummaryRoutes,
  ...deletedTopicRoutes,
  ...recordRoutes,
  ...erasureRoutes,
  ...tableRoutes,
  ...sqlRoutes,
  ...derivedRoutes,
  ...viewRoutes,
  ...schemaRoutes,
  ...groupRoutes,
  ...transactionRoutes,
  ...linkRoutes,
  ...securityRoutes,
}

type All = typeof routes
export type RouteKey = keyof All
export type StreamKey = { [Key in RouteKey]: All[Key] extends { isStream: true } ? Key : never }[RouteKey]
export type CallKey = Exclude<RouteKey, StreamKey>

/** What a caller passes. */
export type Input<Key extends RouteKey> = z.input<All[Key]['input']>
/** The input after validation, with the defaults filled in. */
export type Checked<Key extends RouteKey> = z.output<All[Key]['input']>
/** The response, or one event of a stream. */
export type Output<Key extends RouteKey> = z.output<All[Key]['output']>

/** The API as its callers see it, over HTTP or over Kafka. Both functions throw ApiError. */
export interface Api {
  call<Key extends CallKey>(key: Key, input: Input<Key>, signal?: AbortSignal): Promise<Output<Key>>
  stream<Key extends StreamKey>(key: Key, input: Input<Key>, signal?: AbortSignal): AsyncIterable<Output<Key>>
}
