/** Failures of a bucket that carry the facts from which advice for the operator follows. */
import { StoreError } from '../object-store.ts'
import type { StoreErrorKind } from '../object-store.ts'

/** The server has answered with an error. */
export class ResponseError extends StoreError {
  readonly status: number
  /** False if the response has only a status, as from a server that is not the store. */
  readonly hasDetails: boolean

  constructor(kind: StoreErrorKind, doing: string, status: number, details: string) {
    super(kind, `${doing}: status ${status} ${details}`.trim())
    this.status = status
    this.hasDetails = details.trim() !== ''
  }
}

/** The listing with which a bucket is opened has failed. */
export class OpenError extends StoreError {
  readonly endpoint: string
  /** Whether the endpoint was configured with a path. */
  readonly hasPath: boolean

  constructor(message: string, { endpoint, hasPath = false }: { endpoint: string; hasPath?: boolean }, cause: StoreError) {
    super(cause.kind, message, { cause })
    this.endpoint = endpoint
    this.hasPath = hasPath
  }
}
