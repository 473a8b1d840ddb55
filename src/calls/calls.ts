/** Helpers with which the HTTP API and derived topics send Kafka requests to the cluster. Kafka errors become ApiErrors. */
import { UNKNOWN_TOPIC_CONFIG } from '../../protocol/error-text.ts'
import { KafkaError, errorMessage, errorName, isRetriable } from '../../protocol/errors.ts'
import type { KafkaErrorName } from '../../protocol/errors.ts'
import type { Api } from '../../protocol/schema/api.ts'
import type { Clock } from '../../storage/env.ts'
import { ApiError } from '../contract/api-error.ts'
import { compileFirstError } from '../server/response-errors.ts'

/**
 * A Kafka connection that reaches the whole cluster: it names its client software `bayou` (KIP-511), and the broker forwards all requests
 * of such clients.
 */
export interface KafkaCalls {
  /** Rejects if the connection ends. An operation has one request in flight at a time. */
  send<In, Out>(api: Api<unknown, In, Out, never>, version: number, request: NoInfer<In>): Promise<Out>
}

export interface Asking {
  readonly kafka: KafkaCalls
  readonly clock: Clock
  /** Aborted when the caller has gone. */
  readonly signal: AbortSignal
}

export const TIMEOUT_MS = 30_000
const REPEAT_MS = 10_000
const BACKOFF_MS = 50

/** Transient errors, which occur while a leader or the coordinator moves or loads. */
export const TRANSIENT: ReadonlySet<number> = new Set([
  KafkaError.NOT_LEADER_OR_FOLLOWER,
  KafkaError.NOT_COORDINATOR,
  KafkaError.COORDINATOR_LOAD_IN_PROGRESS,
  KafkaError.COORDINATOR_NOT_AVAILABLE,
])

/** Sends a request, and retries while its response has one of the `passing` errors, for up to REPEAT_MS. It must be safe to repeat. */
export async function ask<In, Out>(
  { kafka, clock, signal }: Asking,
  api: Api<unknown, In, Out, never>,
  version: number,
  request: NoInfer<In>,
  passing = TRANSIENT,
): Promise<Out> {
  const firstError = compileFirstError(api.response)
  const untilMs = clock.monotonic() + REPEAT_MS
  for (;;) {
    const response = await kafka.send(api, version, request)
    if (firstError(response, passing) === 0 || clock.monotonic() >= untilMs) return response
    await clock.sleep(BACKOFF_MS, signal)
    signal.throwIfAborted()
  }
}

const needsAcl = 'An administrator can grant this permission with an ACL.'
const stopMembers = 'Stop the members of the group first.'

/** HTTP status and hint by Kafka error. Other errors have the status 503 if they are retriable, otherwise 400. */
const outcomes: Partial<Record<KafkaErrorName, readonly [status: number, hint?: string]>> = {
  UNKNOWN_SERVER_ERROR: [500, 'The log of the broker has the cause.'],
  UNKNOWN_TOPIC_OR_PARTITION: [404],
  UNKNOWN_TOPIC_ID: [404],
  GROUP_ID_NOT_FOUND: [404],
  RESOURCE_NOT_FOUND: [404],
  TOPIC_AUTHORIZATION_FAILED: [403, needsAcl],
  GROUP_AUTHORIZATION_FAILED: [403, needsAcl],
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED: [403, needsAcl],
  CLUSTER_AUTHORIZATION_FAILED: [403, needsAcl],
  POLICY_VIOLATION: [403],
  TOPIC_DELETION_DISABLED: [403, 'Set delete.topic.enable.'],
  TOPIC_ALREADY_EXISTS: [409, 'Choose another name.'],
  NON_EMPTY_GROUP: [409, stopMembers],
  UNKNOWN_MEMBER_ID: [409, stopMembers],
  GROUP_SUBSCRIBED_TO_TOPIC: [409, stopMembers],
  SECURITY_DISABLED: [409, 'Set authorizer.class.name to use ACLs.'],
  MESSAGE_TOO_LARGE: [413, 'Raise max.message.bytes of the topic.'],
  CORRUPT_MESSAGE: [400],
  THROTTLING_QUOTA_EXCEEDED: [429, 'Try again later.'],
}

/** Converts a Kafka error to an ApiError. `subject` begins the message, for example `topic orders`. */
export function failure(code: number, subject: string, message?: string | null): ApiError {
  const name = errorName(code)
  const [status, hint] = outcomes[name as KafkaErrorName] ?? (isRetriable(code) ? [503, 'Try again.'] : [400])
  // Only this case of INVALID_CONFIG needs a hint. The other messages already say what is allowed.
  const isUnknownConfig = message?.startsWith(UNKNOWN_TOPIC_CONFIG) === true
  return new ApiError(
    status,
    name,
    `${subject}: ${message || errorMessage(code)}`,
    isUnknownConfig ? 'docs/CONFIG.md lists the configs of topics.' : hint,
  )
}

/** Throws the error of a part of a response. */
export function check(result: { readonly errorCode: number; readonly errorMessage?: string | null }, subject: string): void {
  if (result.errorCode !== KafkaError.NONE) throw failure(result.errorCode, subject, result.errorMessage)
}

/** Splits a list, so that no request is too large for a broker. */
export function* inChunks<T>(items: readonly T[], size: number): Generator<T[]> {
  for (let at = 0; at < items.length; at += size) yield items.slice(at, at + size)
}
