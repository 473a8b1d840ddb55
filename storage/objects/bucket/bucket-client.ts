/** Sends the requests of one bucket with current credentials, and retries none (docs/internals/adr/0018-store-client.md). */
import type { Env } from '../../env.ts'
import { Addresses } from '../http/addresses.ts'
import { extraAuthorities } from '../http/authorities.ts'
import { HttpPool, HttpTimeoutError, releasedError } from '../http/http-pool.ts'
import type { HttpRequest } from '../http/http-pool.ts'
import type { HttpResponse } from '../http/http-response.ts'
import { Patience } from '../http/patience.ts'
import { readPatiently } from '../http/patient-reads.ts'
import { proxyFor } from '../http/route.ts'
import type { Route } from '../http/route.ts'
import { SilenceWatch } from '../http/silence-watch.ts'
import { bodyBytes, joinBody } from '../keys.ts'
import { StoreError } from '../object-store.ts'
import type { StoreErrorKind } from '../object-store.ts'
import { assertFromStore } from './answers.ts'
import type { CredentialCache, Credentials } from './credential-cache.ts'

export type BucketEnv = Pick<Env, 'clock' | 'random' | 'uuid' | 'variables'>

export interface BucketOptions {
  /** Maximum number of connections to the store. Default 128. */
  readonly connectionsMax?: number
  /** Milliseconds for which an attempt may make no progress. Uploads get extra time for bytes that may be buffered. Default 10,000. */
  readonly deadlineMs?: number
}

interface ClientOptions extends BucketOptions, Pick<Route, 'authorities'> {
  /** Whether a response has an error in the format of the service. */
  readonly isServiceError: (response: HttpResponse) => boolean
}

export const usualDeadlineMs = 10_000

/**
 * Each queue has its own connections, so that its requests never wait behind another queue's. `urgent`: requests that keep the broker's
 * session alive. `objects`: other reads and writes. `bucket`: listings and deletions.
 */
export type Queue = 'urgent' | 'objects' | 'bucket'

/** The parts of a request that do not depend on the service. */
export interface Sending {
  /** The prefix of error messages: `get lanes/0/1/…`. */
  readonly doing: string
  /** Default: `bucket`. */
  readonly queue?: Queue | undefined
  /** Names in lower case. */
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: readonly Uint8Array[]
  /** The length of the body when the caller passed it. A body whose memory was released since is shorter, and is not sent. */
  readonly bytes?: number
  readonly signal?: AbortSignal | undefined
  /** Set for a read that may outlast its timeout (`http/patient-reads.ts`). */
  readonly isPatient?: boolean
}

/** Parameters that are undefined are left out. */
export type Query = Readonly<Record<string, string | undefined>>

export interface BucketRequest extends Sending {
  readonly method: HttpRequest['method']
  /** Percent-encoded. */
  readonly path: string
  readonly query?: Query
}

/** The path with its query, and all headers. */
type Signed = Pick<HttpRequest, 'path' | 'headers'>

export interface Authentication<C extends Credentials> {
  readonly credentials: CredentialCache<C>
  sign(request: BucketRequest, credentials: C): Signed | Promise<Signed>
  /** For a response with an error: whether other credentials may help. */
  isRefused(response: HttpResponse, request: BucketRequest): boolean
}

/**
 * Chunks below `CHUNK_BYTES_MIN` are joined with their neighbours, up to `JOIN_BYTES_MAX`: a small copy is cheaper than a separate write.
 */
const CHUNK_BYTES_MIN = 16 * 1024
const JOIN_BYTES_MAX = 128 * 1024

export class BucketClient {
  readonly #pools: Readonly<Record<Queue, HttpPool>>
  readonly #isServiceError: ClientOptions['isServiceError']

  /** Throws StoreError `invalid` if the environment names a proxy that cannot be used. */
  constructor(server: URL, { clock, variables }: BucketEnv, options: ClientOptions) {
    this.#isServiceError = options.isServiceError
    const { connectionsMax = 128, deadlineMs = usualDeadlineMs, authorities = extraAuthorities(variables) } = options
    const shared = { patience: new Patience(deadlineMs), addresses: new Addresses(), silence: new SilenceWatch(clock) }
    const pool = { origin: server.origin, clock, connectionsMax, ...shared, authorities, proxy: proxyFor(server, variables) }
    this.#pools = { urgent: new HttpPool(pool), objects: new HttpPool(pool), bucket: new HttpPool({ ...pool, hasSlowRequests: true }) }
  }

  /** Throws StoreError if the store has not answered, or has refused credentials that have been replaced since. */
  async send<C extends Credentials>(request: BucketRequest, authentication: Authentication<C>): Promise<HttpResponse> {
    const { method, doing, body = [], bytes, signal } = request
    const credentials = await authentication.credentials.get()
    let response: HttpResponse
    try {
      const { path, headers } = await authentication.sign(request, credentials)
      if (bytes !== undefined && bodyBytes(body) !== bytes) throw releasedError()
      const pool = this.#pools[request.queue ?? 'bucket']
      const signed = { method, path, headers, body: [...mergedChunks(body)], signal }
      response = await (request.isPatient === true ? readPatiently(pool, signed) : pool.request(signed))
    } catch (error) {
      throw connectionError(error, doing)
    }
    if (response.status >= 400 && authentication.isRefused(response, request) && (await authentication.credentials.replace(credentials)))
      throw new StoreError('unavailable', `${doing}: status ${response.status}; the credentials were renewed`)
    assertFromStore(response, doing, this.#isServiceError)
    return response
  }

  close(): void {
    for (const pool of Object.values(this.#pools)) pool.close()
  }
}

export function connectionError(error: unknown, doing: string): StoreError {
  if (error instanceof StoreError) return error
  const message = `${doing}: ${error instanceof Error ? error.message || error.name : String(error)}`
  return new StoreError(error instanceof HttpTimeoutError ? 'timeout' : 'unavailable', message, { cause: error })
}

/** What a status means if the service has no code that says more. */
export function kindOfStatus(status: number): StoreErrorKind {
  if (status === 429) return 'throttled'
  if (status === 413) return 'too-large'
  if (status === 507) return 'full'
  if (status === 501) return 'unsupported'
  if (status === 401 || status === 403) return 'denied'
  if (status === 408) return 'timeout'
  // 409 is a conflict between writers that does not say which of them won; S3 asks for another try. A success of another kind than the
  // request has is that of a proxy.
  return isInterruption(status) || status === 409 || status < 300 ? 'unavailable' : 'invalid'
}

/** Whether the server has failed during the request. A MinIO host that is shutting down answers its running requests with 499. */
export function isInterruption(status: number): boolean {
  return status >= 499
}

/** `source` names the variable or option. Throws StoreError `invalid`. */
export function parseEndpoint(endpoint: string, source: string): URL {
  const url = URL.parse(endpoint)
  if (url === null || !/^https?:$/.test(url.protocol)) throw new StoreError('invalid', `${source} is no URL with http: or https:`)
  return url
}

/** Percent-encodes everything but unreserved characters. */
export function encodeName(name: string): string {
  return encodeURIComponent(name.toWellFormed()).replaceAll(/[!'()*]/g, c => `%${c.charCodeAt(0).toString(16).toUpperCase()}`)
}

export function encodePath(key: string): string {
  return /^[\w./~-]*$/.test(key) ? `/${key}` : `/${encodeName(key).replaceAll('%2F', '/')}`
}

/** The parameters that have a value, in the order of their names, as signatures need them. */
export function parametersOf(query: Query): [name: string, value: string][] {
  const given = Object.entries(query).filter((entry): entry is [string, string] => entry[1] !== undefined)
  return given.sort(([a], [b]) => (a < b ? -1 : 1))
}

export function encodeQuery(query: Query | undefined): string {
  if (query === undefined) return ''
  return parametersOf(query)
    .map(([name, value]) => `${name}=${encodeName(value)}`)
    .join('&')
}

/** Joins runs of small chunks; large chunks are passed as they are. */
function* mergedChunks(body: readonly Uint8Array[]): Generator<Uint8Array> {
  let small: Uint8Array[] = []
  let smallBytes = 0
  for (const chunk of body) {
    if (chunk.byteLength === 0) continue
    if (chunk.byteLength < CHUNK_BYTES_MIN) {
      small.push(chunk)
      smallBytes += chunk.byteLength
      if (smallBytes < JOIN_BYTES_MAX) continue
    }
    if (small.length > 0) yield small.length === 1 ? (small[0] as Uint8Array) : joinBody(small)
    small = []
    smallBytes = 0
    if (chunk.byteLength >= CHUNK_BYTES_MIN) yield chunk
  }
  if (small.length > 0) yield joinBody(small)
}
