import { KafkaError, errorName, isRetriable } from '../../../protocol/errors.ts'

/** The source of a link cannot be used. The message is for its operator, names what is wrong, and has no secret. */
export class SourceError extends Error {
  override readonly name = 'SourceError'
  /** Whether the source has answered with a retriable error. */
  readonly mayPass: boolean
  readonly errorCode: number

  constructor(message: string, errorCode: number = KafkaError.NONE) {
    super(message)
    this.errorCode = errorCode
    this.mayPass = isRetriable(errorCode)
  }
}

/** What an error code of the source means. `right` is the operation that the request needs on `subject`, such as `topic orders`. */
export function refusalText(errorCode: number, right: string, subject: string): string {
  const isDenied =
    errorCode === KafkaError.TOPIC_AUTHORIZATION_FAILED ||
    errorCode === KafkaError.GROUP_AUTHORIZATION_FAILED ||
    errorCode === KafkaError.CLUSTER_AUTHORIZATION_FAILED
  return isDenied
    ? `the link's user lacks ${right} on ${subject} at the source`
    : `the source returned ${errorName(errorCode)} for ${subject}`
}
