/**
 * Tells the answers of a store from those of a proxy in front of it, such as the 404 of an ingress without a route, a redirect, or a
 * sign-in page with status 200. Such an answer says nothing about the object, so it counts as an outage (ADR 163).
 */
import type { Clock } from '../../env.ts'
import { SingleFlight } from '../../tasks/single-flight.ts'
import type { HttpResponse } from '../http/http-response.ts'
import { ForeignAnswerError } from './bucket-errors.ts'

/** Headers that only S3, Azure Blob or GCS sends. R2 has none of them. */
const SERVICE_HEADERS = ['x-amz-request-id', 'x-ms-request-id', 'x-guploader-uploadid', 'x-goog-generation']
/** Other headers that show an answer to be about an object, the weaker evidence first. */
const EVIDENCE = ['last-modified', 'etag']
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

/** Whether a status has the same meaning from a proxy as from the store: try again, or send less. */
function concludesNothing(status: number): boolean {
  return status === 408 || status === 413 || status === 429 || (status >= 500 && status !== 501 && status !== 507)
}

/**
 * Checks the successful answers about objects, which have no document that would show their origin. Stores differ in their headers, so
 * each kind of request needs evidence as strong as that of its first answer. The headers of the service may be missing while they are also
 * missing from the store's error documents, since a proxy can begin to hide them.
 */
export class ObjectAnswers {
  readonly #clock: Clock
  readonly #readMissing: () => Promise<HttpResponse>
  readonly #flight = new SingleFlight()
  /** `evidence` is an index of `EVIDENCE`. */
  readonly #first = new Map<string, { readonly isMarked: boolean; readonly evidence: number }>()
  #hiddenUntilMs = -Infinity

  /** `readMissing` gets an object that does not exist, and passes the answer through `assertFromStore`. */
  constructor(clock: Clock, readMissing: () => Promise<HttpResponse>) {
    this.#clock = clock
    this.#readMissing = readMissing
  }

  /** Throws ForeignAnswerError, or the StoreError of `readMissing`. */
  async check(kind: 'get' | 'head' | 'put', response: HttpResponse, doing: string): Promise<void> {
    const isMarked = hasAny(response, SERVICE_HEADERS)
    const evidence = EVIDENCE.findLastIndex(name => response.header(name) !== undefined)
    const first = this.#first.get(kind) ?? { isMarked, evidence }
    // A body that ends with its connection cannot be told from one that was cut off.
    const mayBeCut = kind === 'get' && !hasAny(response, ['content-length', 'transfer-encoding'])
    const isOwn = isMarked || (evidence >= first.evidence && (!first.isMarked || (await this.#areMarksHidden())))
    if (!isOwn || mayBeCut || !hasItsRange(response)) throw new ForeignAnswerError(doing, response.status)
    this.#first.set(kind, first)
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
