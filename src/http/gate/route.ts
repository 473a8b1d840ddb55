/**
 * What a route of the HTTP port declares, so that the gate, which every request passes, can decide, limit, count and audit its requests.
 * Routes belong to a *service*, such as the HTTP API or the schema registry. A service's *dialect* says which paths it has, how bodies are
 * parsed, and how errors are formatted.
 */
import type { IncomingHttpHeaders } from 'node:http'
import type { FairSlots } from '../../quotas/fair-slots.ts'
import type { ApiError } from '../../contract/api-error.ts'
import type { Caller, Need } from '../../callers/caller.ts'
import type { Dialect } from './dialects.ts'
import type { Hold } from '../../callers/holdings.ts'
import type { Exposes } from '../../callers/permission.ts'

export interface Rule<Input = unknown> {
  /**
   * With `users`, clients authenticate as `http.auth` says. With `everybody`, they need not. With `probes`, they may also use any host
   * name, and no limit applies.
   */
  readonly admits: 'users' | 'everybody' | 'probes'
  /** What `http.api` must allow. */
  readonly exposes: Exposes
  /**
   * How ACLs apply. A function returns the right that the gate requires. With `kafka`, the route sends Kafka requests, which pass the ACL
   * checks and the audit log of the Kafka port. With `each`, the route itself checks the caller's right on each topic or subject that it
   * finds. With `none`, it shows nothing that an ACL protects.
   */
  readonly acl: ((input: Input) => Need) | 'kafka' | 'each' | 'none'
  /** The value of the field `api` in the route's audit log lines. The default is the route's key. */
  readonly auditedAs?: string
  /** Limits concurrency: each request waits for one of these slots. */
  readonly slots?: FairSlots
}

export interface Call {
  readonly caller: Caller
  /** The path parameters, percent-decoded. */
  readonly parameters: Readonly<Record<string, string>>
  readonly query: URLSearchParams
  readonly headers: IncomingHttpHeaders
  /** The body as the dialect has parsed it. Undefined if the method has no body. */
  readonly body: unknown
  /** Counts the memory of the request for its caller. */
  readonly hold: Pick<Hold, 'take' | 'count'>
  /** Aborted when the response is complete or its connection has closed. */
  readonly signal: AbortSignal
}

export interface StreamEvent {
  readonly name?: string
  readonly data: object
}

/** A body that is a string or a Buffer is sent as it is. */
export interface Reply {
  readonly status: number
  readonly body: object | string
  readonly headers?: Readonly<Record<string, string>>
}

export type Answer = Reply | { readonly events: AsyncIterable<StreamEvent> }

export interface Route<Input = unknown> {
  /** Method and path, such as `GET /topics/:topic`. A parameter may also stand in braces. Metrics and the audit log have this text. */
  readonly key: string
  readonly rule: Rule<Input>
  /** Checks the request, and returns what `rule.acl` and `answer` get. */
  readonly read?: (call: Call) => Input | Promise<Input>
  readonly answer: (call: Call, input: Input) => Answer | Promise<Answer>
}

/** Erases the input type, so that routes with different inputs fit into one list. */
export function route<Input>(declared: Route<Input>): Route {
  return declared as Route
}

/** The routes of one dialect. */
export interface Routes {
  readonly all: readonly Route[]
  /** The refusal of a request that matches no route. `methods` are those that its path has. */
  unmatched(method: string, path: string, methods: readonly string[]): ApiError
  /** Converts any other error of a route to an ApiError. Rethrows the error if it is unexpected. */
  refusalOf?(error: unknown, path: string): ApiError
  /** Counts a request for the metrics. `key` is `other` for a request that matches no route. */
  count?(key: string, status: number): void
}

export interface Service {
  readonly dialect: Dialect
  /** Loads the routes on first use, which keeps startup fast. Returns null while the broker recovers. */
  routes(): Routes | Promise<Routes> | null
}

export type Match<T> = { readonly found: T; readonly parameters: Record<string, string> } | { readonly methods: readonly string[] }

/** The first of the routes with this method and path. If there is none, returns the methods that the path has. */
export function match<T extends { readonly key: string }>(all: readonly T[], method: string, path: string): Match<T> {
  const given = path.split('/')
  const methods: string[] = []
  for (const found of all) {
    const [own = '', pattern = ''] = found.key.split(' ')
    const segments = pattern.split('/')
    const names = segments.map(segment => /^[:{](\w+)/.exec(segment)?.[1])
    if (segments.length !== given.length || segments.some((segment, at) => names[at] === undefined && segment !== given[at])) continue
    // The HTTP server has refused malformed escapes.
    const named = names.flatMap((name, at) => (name === undefined ? [] : [[name, decodeURIComponent(given[at]!)] as const]))
    if (own === method) return { found, parameters: Object.fromEntries(named) }
    methods.push(own)
  }
  return { methods }
}
