/**
 * Lets a slow read finish without delaying the repetition of a lost one (ADR 20). While a MinIO host hangs, every read of an existing
 * object takes 30 s, so a read that is only repeated after each timeout never succeeds.
 */
import { HttpTimeoutError } from './http-pool.ts'
import type { HttpPool, HttpRequest } from './http-pool.ts'
import type { HttpResponse } from './http-response.ts'

/** A read has timed out. `RetryingStore` counts each of its copies that has timed out too as a retry. */
export class RepeatedReadError extends HttpTimeoutError {
  readonly failedCopies: number
  constructor(message: string, failedCopies: number) {
    super(message)
    this.failedCopies = failedCopies
  }
}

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
      if (own.signal.aborted || (own === original && hasCopy && !isAnswer(status))) return false
      other.abort()
      return true
    }
    return pool.request({ ...request, signal: own.signal, wantsResponse, ...(onOverdue && { onOverdue }) }).then(resolve)
  }
  const fail = (own: AbortController, other: AbortController, error: unknown): void => {
    if (own.signal.aborted) return
    other.abort()
    reject(error instanceof HttpTimeoutError ? new RepeatedReadError(error.message, failedCopies) : error)
  }
  let hasCopy = false
  let failedCopies = 0
  /** Whether both requests still waited for their responses. */
  const bothWaited = (): boolean => hasCopy && !copies.signal.aborted && !original.signal.aborted
  const sendCopy = (): void => {
    hasCopy = true
    send(copies, original).catch((error: unknown) => {
      if (!copies.signal.aborted) failedCopies++
      return bothWaited() && error instanceof HttpTimeoutError ? sendCopy() : fail(copies, original, error)
    })
  }
  send(original, copies, sendCopy).catch((error: unknown) => (bothWaited() ? original.abort() : fail(original, copies, error)))
  return promise
}

/** Whether a status is an answer about the object. Any other says that the request has failed. */
function isAnswer(status: number): boolean {
  return status < 300 || status === 404
}
