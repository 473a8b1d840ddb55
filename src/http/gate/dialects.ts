/** What differs between the services of the HTTP port: their paths, media types and errors. */
import type { Problem } from '../../contract/route.ts'
import { bodyBytesMax, parseBody } from '../json-body.ts'

export interface Dialect {
  /** The path patterns to register with the server's router. */
  readonly paths: readonly string[]
  /** Captures the path, relative to the service as in its route keys, and the query. */
  readonly url: RegExp
  /** An API refuses pages of other origins, and its responses are not cached. The other services treat HEAD as GET. */
  readonly isApi: boolean
  /** Null if the service reads no bodies. For an API, `type` must not match any media type that an HTML form can send. */
  readonly body: { readonly type: RegExp; readonly bytesMax: number; readonly parse: (bytes: Buffer) => unknown } | null
  readonly responseType: string
  /** Returns the message for a route that `http.api` does not allow. */
  closed(key: string): string
  errorOf(status: number, problem: Problem): object
}

const jsonBody = (type: RegExp, hint: string): Dialect['body'] => ({ type, bytesMax: bodyBytesMax, parse: bytes => parseBody(bytes, hint) })
const jsonType = /^application\/json\s*(;|$)/i

/** Health, metrics, `/v1/topics`, the files of the console, and all unknown paths. */
export const plainDialect: Dialect = {
  paths: ['/*'],
  url: /^(?:[^/]*\/\/[^/]*)?([^?]*)\??(.*)$/s,
  isApi: false,
  body: null,
  responseType: 'application/json; charset=utf-8',
  closed: key => `${key} is not allowed on this HTTP port`,
  errorOf: (_, problem) => (problem.code === 'NO_SUCH_ROUTE' ? problem : { error: problem.error }),
}

export const apiDialect: Dialect = {
  ...plainDialect,
  paths: ['/api/v1/*'],
  url: /^(?:[^/]*\/\/[^/]*)?\/[^/]*\/[^/]*([^?]*)\??(.*)$/s,
  isApi: true,
  body: jsonBody(jsonType, 'Send one JSON object, as described in /api/v1/openapi.json.'),
  errorOf: (_, problem) => problem,
}

/** Confluent's REST API. Serializers ask for `/associations`, and go on if the answer is a 404 in this dialect. */
export const registryDialect: Dialect = {
  ...apiDialect,
  paths: 'subjects schemas compatibility config mode contexts v1/metadata associations dek-registry exporters'
    .split(' ')
    .flatMap(name => [`/${name}`, `/${name}/*`]),
  url: /^(?:[^/]*\/\/[^/]*)?([^?]*?)\/?(?:\?(.*))?$/s,
  body: jsonBody(/^application\/((vnd\.schemaregistry(\.v1)?\+)?json|octet-stream)\s*(;|$)/i, 'Send one JSON object.'),
  responseType: 'application/vnd.schemaregistry.v1+json; charset=utf-8',
  errorOf: (status, problem) => ({
    error_code: /^\d+$/.test(problem.code) ? Number(problem.code) : problem.code.endsWith('_NOT_ALLOWED') ? 40301 : status,
    message: textOf(problem),
  }),
}

const catalogErrorTypes: Readonly<Record<number, string>> = {
  401: 'NotAuthorizedException',
  403: 'ForbiddenException',
  404: 'NotFoundException',
  500: 'InternalServerError',
  503: 'ServiceUnavailableException',
}

/** Iceberg's REST catalog. A code that ends with `Exception` is the type of the error. */
export const catalogDialect: Dialect = {
  ...apiDialect,
  paths: ['/iceberg/*'],
  url: /^(?:[^/]*\/\/[^/]*)?\/[^/]*\/v1(\/[^?]*?)\/?(?:\?(.*))?$/s,
  body: jsonBody(jsonType, 'The catalog is read-only.'),
  closed: () => 'access to the catalog is not allowed on this HTTP port',
  errorOf(code, problem) {
    const type = problem.code.endsWith('Exception') ? problem.code : (catalogErrorTypes[code] ?? 'BadRequestException')
    return { error: { message: textOf(problem), type, code } }
  },
}

/** OAuth 2 (RFC 6749), whose codes are in lower case. */
export const tokenDialect: Dialect = {
  ...plainDialect,
  paths: ['/iceberg/v1/oauth/tokens'],
  body: { type: /^/, bytesMax: 16 * 1024, parse: bytes => new URLSearchParams(bytes.toString()) },
  errorOf: (_, { code, error }) => ({ error: /^[a-z]/.test(code) ? code : 'invalid_request', error_description: error }),
}

/** The steps of the console's sign-in. */
export const signOnDialect: Dialect = {
  ...apiDialect,
  paths: ['/sign-on/*'],
  url: plainDialect.url,
  body: { type: jsonType, bytesMax: 128 * 1024, parse: bytes => parseBody(bytes, 'Reload the console.') },
}

function textOf({ error, hint }: Problem): string {
  return hint === undefined ? error : `${error}. ${hint}`
}
