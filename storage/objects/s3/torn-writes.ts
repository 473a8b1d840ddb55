/**
 * A distributed MinIO can leave an interrupted write on too few drives. Some of its hosts then find the object and others do not, so it is
 * not durable, although it takes its key. If the repetition of a failed conditional write finds its own bytes, it therefore writes them once
 * more. `If-Match` keeps that from replacing the object of another writer (ADR 18). The write then counts as created, which saves the
 * caller a read: after the loss of a host, MinIO takes writes sooner than it answers reads.
 */
import { getFips } from 'node:crypto'
import type { Clock } from '../../env.ts'
import { isInterruption } from '../bucket/bucket-client.ts'
import type { Sending } from '../bucket/bucket-client.ts'
import type { HttpResponse } from '../http/http-response.ts'
import { StoreError } from '../object-store.ts'
import { checksumHeaders } from './checksums.ts'

/** Writes that are never repeated would pile up. */
const DOUBTFUL_MAX = 10_000

type Put = (condition: Readonly<Record<string, string>>) => Promise<HttpResponse>

export class TornWrites {
  readonly #clock: Clock
  /** The names whose last write may have been interrupted, oldest first. */
  readonly #doubtful = new Set<string>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Makes a conditional write with `put`, and returns its response. Throws StoreError. */
  async create(name: string, sending: Sending, put: Put): Promise<HttpResponse> {
    let response = await put({ 'if-none-match': '*' }).catch((error: unknown) => {
      this.#doubt(name)
      throw error
    })
    if (response.status === 412 && this.#doubtful.has(name)) response = await this.#complete(response, sending, put)
    if (response.status === 200 || response.status === 412) this.#doubtful.delete(name)
    else if (isInterruption(response.status)) this.#doubt(name)
    return response
  }

  #doubt(name: string): void {
    if (this.#doubtful.add(name).size > DOUBTFUL_MAX) this.#doubtful.delete(this.#doubtful.values().next().value!)
  }

  /** Returns the response to the completing write, or else the refusal, in which MinIO names the ETag of the object in the way. */
  async #complete(refusal: HttpResponse, { body = [], doing }: Sending, put: Put): Promise<HttpResponse> {
    const etag = refusal.header('etag')
    if (!etag || getFips() === 1) return refusal
    const md5 = Buffer.from((await checksumHeaders('md5', body, this.#clock))['content-md5']!, 'base64')
    if (etag !== `"${md5.toString('hex')}"`) return refusal
    const response = await put({ 'if-match': etag })
    const { status } = response
    if (status === 200) return response
    // After 412, the object is another one. With 501, the server is no MinIO.
    if (status === 412 || status === 501) return refusal
    throw new StoreError('unavailable', `${doing}: completing an interrupted write failed with status ${status}`)
  }
}
