/** What the operator of each kind of bucket has to check, as parts of sentences. */
import type { BucketScheme } from '../../storage/objects/bucket/address.ts'
import { ForeignAnswerError, OpenError } from '../../storage/objects/bucket/bucket-errors.ts'
import { ClosedError } from '../../storage/objects/http/http-response.ts'
import type { StoreError } from '../../storage/objects/object-store.ts'
import { findCause } from '../../storage/tasks/find-cause.ts'

interface StoreAdvice {
  readonly credentials: string
  readonly permissions: Readonly<Record<'write' | 'read' | 'list' | 'delete', string>>
  /** Completes a sentence after "check that". */
  readonly address: string
}

const blobRole = 'the role Storage Blob Data Contributor'

export const storeAdvice: Readonly<Record<BucketScheme, StoreAdvice>> = {
  s3: {
    credentials: 'the credentials (AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY)',
    permissions: { write: 's3:PutObject', read: 's3:GetObject', list: 's3:ListBucket', delete: 's3:DeleteObject' },
    address: 'AWS_ENDPOINT_URL and AWS_REGION are right',
  },
  gs: {
    credentials: 'the credentials (GOOGLE_APPLICATION_CREDENTIALS, or the workload identity)',
    permissions: {
      write: 'storage.objects.create',
      read: 'storage.objects.get',
      list: 'storage.objects.list',
      delete: 'storage.objects.delete',
    },
    address: 'it and the source of its tokens can be reached',
  },
  az: {
    credentials: 'the credentials (AZURE_STORAGE_ACCOUNT_KEY, or the identity)',
    permissions: { write: blobRole, read: blobRole, list: blobRole, delete: blobRole },
    address: 'AZURE_STORAGE_ACCOUNT_NAME and AZURE_STORAGE_ENDPOINT are right',
  },
}

/** Returns the remedy, without a full stop, if the error shows what is wrong with the address or the certificate of a bucket's server. */
export function endpointRemedy(error: StoreError, scheme: BucketScheme): string | null {
  const endpoint = scheme === 's3' ? 'AWS_ENDPOINT_URL' : 'the endpoint'
  const code = codeOf(error)
  if (/SELF_SIGNED_CERT|^UNABLE_TO_(VERIFY_LEAF|GET_ISSUER)/.test(code)) {
    const variable = scheme === 's3' ? 'AWS_CA_BUNDLE' : 'NODE_EXTRA_CA_CERTS'
    return `If the store's certificate is signed by a private certificate authority (CA), set ${variable} to the PEM file of that CA (store.ca in the Helm chart)`
  }
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID')
    return `Set ${endpoint} to a host name that the store's certificate covers, without the bucket name`
  if (/^CERT_(HAS_EXPIRED|NOT_YET_VALID)/.test(code)) return "Renew the store's certificate, or correct this machine's clock"
  if (
    /^ERR_SSL_(WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG)/.test(code) ||
    (code === 'EPROTO' && /wrong version|length too long/.test(error.message))
  )
    return `This port does not use TLS: use http:// in ${endpoint}`
  if (scheme === 's3' && error.message.includes('SignatureDoesNotMatch'))
    return `Check ${storeAdvice.s3.credentials}. A proxy in front of the store must forward the path and the Host header unchanged`

  // A store is opened with a listing, so a missing key cannot be the real cause.
  const opening = findCause(error, OpenError)
  if (opening === null) return null
  // A TLS port answers plain HTTP with an error that lacks the store's error document, or closes the connection.
  const response = findCause(error, ForeignAnswerError)
  const isRefused = response !== null && [301, 302, 307, 308, 400].includes(response.status)
  const isClosed = findCause(error, ClosedError) !== null || /^(ECONNRESET|EPIPE)$/.test(code)
  if (opening.endpoint.startsWith('http://') && (isRefused || isClosed))
    return `If this port uses TLS, use https:// in ${endpoint}. Otherwise check that it is the store's port`
  const isWrongPlace = response !== null || ['invalid', 'missing-bucket'].includes(error.kind)
  if (scheme === 's3' && isWrongPlace && (opening.hasPath || error.message.includes('NoSuchKey')))
    return `Remove the bucket name and any path from ${endpoint}: the bucket belongs only in s3://bucket/prefix`
  return null
}

/** The code of the socket's error, which is among the causes. */
function codeOf(error: unknown): string {
  if (!(error instanceof Error)) return ''
  return 'code' in error && typeof error.code === 'string' ? error.code : codeOf(error.cause)
}
