/**
 * Lets a slow read finish without delaying the repetition of a lost one (ADR 212). While a MinIO host hangs, every read of an existing
 * object takes 30 s, so a read that is only repeated after each timeout never succeeds.
 */
import { HttpTimeoutError } from './http-pool.ts'
import type { HttpPool, HttpRequest } from './http-pool.ts'
import type { HttpResponse } from './http-response.ts'

/** With the original, this many copies are as many requests as `RetryingStore` makes. */
const COPIES_MAX = 3

/** A read has timed out after it was repeated as often as any other. */
export class RepeatedReadError extends HttpTimeoutError {}

/**
 * Like `pool.request`. While the request is overdue, copies of it are sent one after the other. The first response that begins counts, and
 * no other is downloaded. A failure of the overdue request does not count.
 */
export function readPatiently(pool: HttpPool, request: HttpRequest): Promise<HttpResponse> {
  const { promise, resolve, reject } = Promise.withResolvers<HttpResponse>()
  const [original, copies] = [new AbortController(), new AbortController()]
  /** Whichever is answered first aborts the other. */
  const send = (own: AbortController, other: AbortController, onOverdue?: () => void): Promise<void> => {
    const wantsResponse = (status: number): boolean => {
      if (own.signal.aborted || (own === original && copyCount > 0 && isFailure(status))) return false
      other.abort()
      return true
    }
    return pool.request({ ...request, signal: own.signal, wantsResponse, ...(onOverdue && { onOverdue }) }).then(resolve)
  }
  const fail = (own: AbortController, other: AbortController, error: unknown): void => {
    if (own.signal.aborted) return
    other.abort()
    reject(copyCount >= COPIES_MAX && error instanceof HttpTimeoutError ? new RepeatedReadError(error.message) : error)
  }
  let copyCount = 0
  /** Whether both requests still waited for their responses. */
  const bothWaited = (): boolean => copyCount > 0 && !copies.signal.aborted && !original.signal.aborted
  const isOutlasted = (error: unknown): boolean => bothWaited() && error instanceof HttpTimeoutError
  const sendCopy = (): void => {
    copyCount++
    send(copies, original).catch((error: unknown) => (isOutlasted(error) ? sendCopy() : fail(copies, original, error)))
  }
  send(original, copies, sendCopy).catch((error: unknown) => (bothWaited() ? original.abort() : fail(original, copies, error)))
  return promise
}

/** Whether a status says that the request has failed, so that it is no answer about the object. */
function isFailure(status: number): boolean {
  return status === 400 || status === 408 || status === 429 || status >= 499
}
