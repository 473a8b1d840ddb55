/**
 * Tells the answers of a store from those of a proxy in front of it, such as the 404 of an ingress without a route, a redirect, or a
 * sign-in page with status 200. Such an answer says nothing about the object, so it counts as an outage (ADR 163).
 */
import type { HttpResponse } from '../http/http-response.ts'
import { ForeignAnswerError } from './bucket-errors.ts'

/** Headers that only S3, Azure Blob or GCS sends. R2 has none of them. */
const SERVICE_HEADERS = ['x-amz-request-id', 'x-ms-request-id', 'x-guploader-uploadid', 'x-goog-generation']
/** The headers that show an answer to be about an object, the weakest evidence first. */
const EVIDENCE = [['last-modified'], ['etag'], SERVICE_HEADERS]

/** Throws ForeignAnswerError for a web page, and for a refusal that `isServiceError` does not recognize. */
export function assertFromStore(response: HttpResponse, doing: string, isServiceError: (response: HttpResponse) => boolean): void {
  const { status } = response
  if (concludesNothing(status) || hasAny(response, SERVICE_HEADERS)) return
  const isPage = /^text\/html/i.test(response.header('content-type') ?? '')
  // Stores send 412 and 416 also without a document.
  const isOwn = status < 300 || status === 412 || status === 416 ? !isPage : isServiceError(response)
  if (!isOwn) throw new ForeignAnswerError(doing, status)
}

/** Whether a status has the same meaning from a proxy as from the store: try again, or send less. */
function concludesNothing(status: number): boolean {
  return status === 408 || status === 413 || status === 429 || (status >= 500 && status !== 501 && status !== 507)
}

/**
 * Checks the successful answers about objects, which have no document that would show their origin. Stores differ in their headers, so
 * each kind of request needs evidence as strong as that of its first answer.
 */
export class ObjectAnswers {
  /** Indexes of `EVIDENCE`. */
  readonly #demanded = new Map<string, number>()

  /** Throws ForeignAnswerError. */
  check(kind: 'get' | 'head' | 'put', response: HttpResponse, doing: string): void {
    const evidence = EVIDENCE.findLastIndex(names => hasAny(response, names))
    const demanded = this.#demanded.get(kind) ?? evidence
    // A body that ends with its connection cannot be told from one that was cut off.
    const mayBeCut = kind === 'get' && !hasAny(response, ['content-length', 'transfer-encoding'])
    if (evidence < demanded || mayBeCut || !hasItsRange(response)) throw new ForeignAnswerError(doing, response.status)
    this.#demanded.set(kind, demanded)
  }
}

function hasAny(response: HttpResponse, names: readonly string[]): boolean {
  return names.some(name => response.header(name) !== undefined)
}

function hasItsRange(response: HttpResponse): boolean {
  const range = response.status === 206 ? /^bytes (\d+)-(\d+)\//.exec(response.header('content-range') ?? '') : null
  return range === null || Number(range[2]) + 1 - Number(range[1]) === response.body.byteLength
}
