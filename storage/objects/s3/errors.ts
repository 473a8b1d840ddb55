/** What the errors of S3 mean, and what the operator can do about them. */
import { kindOfStatus } from '../bucket/bucket-client.ts'
import { documentOf, textOf } from '../bucket/xml.ts'
import type { HttpResponse } from '../http/http-response.ts'
import { fullHint } from '../object-store.ts'
import type { StoreErrorKind } from '../object-store.ts'

/** AWS sends these with status 400, other stores also with 403. */
const expiredCodes: ReadonlySet<string> = new Set(['ExpiredToken', 'InvalidToken', 'InvalidTokenId', 'TokenRefreshRequired'])
/** Codes after which the source of the credentials is asked again. The last two follow the rotation of a key. */
const credentialCodes: ReadonlySet<string> = new Set([...expiredCodes, 'InvalidAccessKeyId', 'SignatureDoesNotMatch'])

const kindByCode: Readonly<Record<string, StoreErrorKind>> = {
  NoSuchBucket: 'missing-bucket',
  AccessDenied: 'denied',
  SlowDown: 'throttled',
  SlowDownRead: 'throttled',
  SlowDownWrite: 'throttled',
  TooManyRequests: 'throttled',
  RequestLimitExceeded: 'throttled',
  'KMS.ThrottlingException': 'throttled',
  XMinioStorageFull: 'full',
  XMinioAdminBucketQuotaExceeded: 'full',
  QuotaExceeded: 'full',
  EntityTooLarge: 'too-large',
  RequestTimeout: 'timeout',
  // The body was damaged on its way.
  BadDigest: 'unavailable',
  // The signer has adopted the store's clock, so the next attempt can succeed.
  RequestTimeTooSkewed: 'unavailable',
}

/** Classifies an error by S3's error code, or else by its status. */
export function kindOf(code: string, status: number): StoreErrorKind {
  if (Object.hasOwn(kindByCode, code)) return kindByCode[code]!
  return expiredCodes.has(code) ? 'unavailable' : kindOfStatus(status)
}

/** The `<Code>` of an error document; empty if there is none. */
export function codeOf(response: HttpResponse): string {
  return textOf(documentOf(response), 'Code') ?? ''
}

/** Whether other credentials may help. A response to HEAD has no body that names the reason. */
export function refusesCredentials(response: HttpResponse, method: string): boolean {
  return (response.status === 400 || response.status === 403) && (method === 'HEAD' || credentialCodes.has(codeOf(response)))
}

/** Code and message of an error, with a hint. `region`: the one for which the request was signed. */
export function describeError(response: HttpResponse, region: string): string {
  const xml = documentOf(response)
  const message = textOf(xml, 'Message')?.slice(0, 1000) ?? ''
  const text = `${textOf(xml, 'Code')?.slice(0, 100) ?? ''} ${message}`.trim()
  const theirs = response.header('x-amz-bucket-region') || textOf(xml, 'Region') || region
  if (response.status <= 400 && theirs !== region && /^[\w-]{1,64}$/.test(theirs))
    return `${text} (the bucket is in ${theirs}: set AWS_REGION=${theirs})`.trim()
  if (/s3:PutObject.*explicit deny/s.test(message)) return `${text} (if the policy demands encryption headers, set store.s3.encryption)`
  return kindOf(codeOf(response), response.status) === 'full' ? (text + fullHint).trim() : text
}
