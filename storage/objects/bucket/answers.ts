/**
 * Tells the answers of a store from those of a proxy in front of it, such as the 404 of an ingress without a route, a redirect, or a
 * sign-in page with status 200, and from a success that the store has sent without doing anything. Such an answer says nothing about the
 * object, so it counts as an outage (ADR 18).
 */
import type { Clock } from '../../env.ts'
import { SingleFlight } from '../../tasks/single-flight.ts'
import type { HttpResponse } from '../http/http-response.ts'
import { ForeignAnswerError, UnprovenAnswerError } from './bucket-errors.ts'

/** Headers that only S3, Azure Blob or GCS sends. R2 has none of them. */
const SERVICE_HEADERS = ['x-amz-request-id', 'x-ms-request-id', 'x-guploader-uploadid', 'x-goog-generation']
/** For this long, the proof holds that a proxy hides the headers of the service. */
const HIDDEN_MS = 60_000

/** Throws ForeignAnswerError for a web page, and for a refusal that `isServiceError` does not recognize. */
export function assertFromStore(response: HttpResponse, doing: string, isServiceError: (response: HttpResponse) => boolean): void {
  const { status } = response
  if (concludesNothing(status) || hasAny(response, SERVICE_HEADERS)) return
  const isPage = /^text\/html/i.test(response.header('content-type') ?? '')
  // Stores send 412 and 416 also without a document.
  const isOwn = status < 300 || status === 412 || status === 416 ? !isPage : isServiceError(response)
  if (!isOwn) throw new ForeignAnswerError(doing, status)
}

/**
 * Returns the response, unless it is a success in which none of these headers has a value. A status and a request id prove nothing: a
 * frozen MinIO that restarts answers the waiting requests with both, and executes none. Throws UnprovenAnswerError.
 */
export function proven(response: HttpResponse, doing: string, headers: readonly string[] = ['etag']): HttpResponse {
  if (response.status < 300 && !headers.some(name => response.header(name)))
    throw new UnprovenAnswerError(doing, response.status, `the header ${headers.join(' or ')}`)
  return response
}

/** Like `proven`, for a read. A gateway to a file system has no ETag for a file that was not written through it. */
export function provenObject(response: HttpResponse, doing: string): HttpResponse {
  return proven(response, doing, hasAny(response, SERVICE_HEADERS) ? ['etag', 'last-modified', 'x-goog-generation'] : ['etag'])
}

/** Whether a status has the same meaning from a proxy as from the store: try again, or send less. */
function concludesNothing(status: number): boolean {
  return status === 408 || status === 413 || status === 429 || (status >= 500 && status !== 501 && status !== 507)
}

/**
 * Checks the origin of successful answers about objects, because a proxy's own files have ETags too. Each kind of request needs a header
 * of the service if its first answer had one. It may be missing while it is also missing from the store's error documents, since a proxy
 * can begin to hide it.
 */
export class ObjectAnswers {
  readonly #clock: Clock
  readonly #readMissing: () => Promise<HttpResponse>
  readonly #flight = new SingleFlight()
  readonly #wasMarked = new Map<string, boolean>()
  #hiddenUntilMs = -Infinity

  /** `readMissing` gets an object that does not exist, and passes the answer through `assertFromStore`. */
  constructor(clock: Clock, readMissing: () => Promise<HttpResponse>) {
    this.#clock = clock
    this.#readMissing = readMissing
  }

  /** Throws ForeignAnswerError, or the StoreError of `readMissing`. */
  async check(kind: 'get' | 'head' | 'put', response: HttpResponse, doing: string): Promise<void> {
    const isMarked = hasAny(response, SERVICE_HEADERS)
    const wasMarked = this.#wasMarked.get(kind) ?? isMarked
    // A body that ends with its connection cannot be told from one that was cut off.
    const mayBeCut = kind === 'get' && !hasAny(response, ['content-length', 'transfer-encoding'])
    const isOwn = isMarked || !wasMarked || (await this.#areMarksHidden())
    if (!isOwn || mayBeCut || !hasItsRange(response)) throw new ForeignAnswerError(doing, response.status)
    this.#wasMarked.set(kind, wasMarked)
  }

  async #areMarksHidden(): Promise<boolean> {
    if (this.#clock.monotonic() >= this.#hiddenUntilMs)
      await this.#flight.run(async () => {
        const response = await this.#readMissing()
        if (response.status === 404 && !hasAny(response, SERVICE_HEADERS)) this.#hiddenUntilMs = this.#clock.monotonic() + HIDDEN_MS
      })
    return this.#clock.monotonic() < this.#hiddenUntilMs
  }
}

function hasAny(response: HttpResponse, names: readonly string[]): boolean {
  return names.some(name => response.header(name) !== undefined)
}

function hasItsRange(response: HttpResponse): boolean {
  const range = response.status === 206 ? /^bytes (\d+)-(\d+)\//.exec(response.header('content-range') ?? '') : null
  return range === null || Number(range[2]) + 1 - Number(range[1]) === response.body.byteLength
}
