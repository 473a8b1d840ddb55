/**
 * Lets a slow read finish without delaying the repetition of a lost one (ADR 212). While a MinIO host hangs, every read of an existing
 * object takes 30 s, so a read that is only repeated after each timeout never succeeds.
 */
import { HttpTimeoutError } from './http-pool.ts'
import type { HttpPool, HttpRequest } from './http-pool.ts'
import type { HttpResponse } from './http-response.ts'

/** Like `pool.request`. While the request is overdue, copies of it are sent one after the other, and the first response counts. */
export function readPatiently(pool: HttpPool, request: HttpRequest): Promise<HttpResponse> {
  const { promise, resolve, reject } = Promise.withResolvers<HttpResponse>()
  const sendCopies = async (): Promise<void> => {
    const over = new AbortController()
    const end = (): void => over.abort()
    promise.then(end, end)
    while (!over.signal.aborted) {
      try {
        return resolve(await pool.request({ ...request, signal: over.signal }))
      } catch (error) {
        if (!(error instanceof HttpTimeoutError)) return reject(error)
      }
    }
  }
  const onOverdue = (giveUp: () => void): void => void sendCopies().then(giveUp)
  pool.request({ ...request, onOverdue }).then(resolve, reject)
  return promise
}
