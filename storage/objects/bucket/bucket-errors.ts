/** Failures of a bucket that carry the facts from which advice for the operator follows. */
import { StoreError } from '../object-store.ts'
import type { StoreErrorKind } from '../object-store.ts'

/** The error for a response with the status of a failure. */
export function responseError(kind: StoreErrorKind, doing: string, status: number, details: string): StoreError {
  return new StoreError(kind, `${doing}: status ${status} ${details}`.trim())
}

/** The answer lacks the form of the store's answers (`answers.ts`). */
export class ForeignAnswerError extends StoreError {
  readonly status: number

  constructor(doing: string, status: number) {
    super('unavailable', `${doing}: status ${status}, but not in the form of the store; a proxy or another server has answered`)
    this.status = status
  }
}

/** A success lacks the proof that the API of the store documents for it. */
export class UnprovenAnswerError extends StoreError {
  constructor(doing: string, status: number, proof: string) {
    super(
      'unavailable',
      `${doing}: status ${status}, but without ${proof}; the store is restarting, or a proxy has changed or replaced its answer`,
    )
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
