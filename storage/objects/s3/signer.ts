/** Signs requests with AWS Signature Version 4. */
import { Sha256Node } from '@smithy/core/checksum'
import { SignatureV4 } from '@smithy/signature-v4'
import type { Clock } from '../../env.ts'
import { encodeQuery, parametersOf } from '../bucket/bucket-client.ts'
import type { BucketRequest } from '../bucket/bucket-client.ts'
import type { HttpRequest } from '../http/http-pool.ts'
import type { S3Credentials } from './credentials.ts'

export interface SignerOptions {
  readonly host: string
  readonly region: string
  readonly service: 's3' | 's3express'
  readonly clock: Pick<Clock, 'now'>
}

/** Paths are signed as they are given, since S3 does not encode them a second time. */
export function signatureOf(service: string, region: string, { accessKeyId, secretAccessKey, sessionToken }: S3Credentials): SignatureV4 {
  const credentials = { accessKeyId, secretAccessKey, ...(sessionToken !== undefined && { sessionToken }) }
  return new SignatureV4({ service, region, credentials, sha256: Sha256Node, uriEscapePath: false })
}

export class S3Signer {
  readonly #options: SignerOptions
  /** How far the store's clock is ahead of ours. */
  #skewMs = 0

  constructor(options: SignerOptions) {
    this.#options = options
  }

  /** The payload is not signed, so a body of many chunks is sent as it is. `tokenHeader` carries the session token of the credentials. */
  async sign(
    { method, path, query = {}, headers: given }: Pick<BucketRequest, 'method' | 'path' | 'query' | 'headers'>,
    { accessKeyId, secretAccessKey, sessionToken }: S3Credentials,
    tokenHeader = 'x-amz-security-token',
  ): Promise<Pick<HttpRequest, 'path' | 'headers'>> {
    const { host, region, service, clock } = this.#options
    const token = sessionToken !== undefined && { [tokenHeader]: sessionToken }
    const unsigned = { host, ...given, ...token, 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' }
    const { headers } = await signatureOf(service, region, { accessKeyId, secretAccessKey }).sign(
      { method, protocol: 'https:', hostname: host, path, query: Object.fromEntries(parametersOf(query)), headers: unsigned },
      { signingDate: new Date(clock.now() + this.#skewMs) },
    )
    const search = encodeQuery(query)
    return { path: search === '' ? path : `${path}?${search}`, headers }
  }

  /** Signs later requests by the clock of the store. `date`: the header of one of its responses. */
  learnClock(date: string | undefined): void {
    const theirs = Date.parse(String(date))
    // A signature needs a year of four digits.
    if (theirs > 0 && theirs < Date.UTC(9999, 0)) this.#skewMs = theirs - this.#options.clock.now()
  }
}
