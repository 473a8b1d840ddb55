/** Finds the address of a bucket. This uses the SDK, because only the SDK knows all endpoints, AWS partitions and profiles. */
import type { S3ClientConfig } from '@aws-sdk/client-s3'
import { GetBucketLifecycleConfigurationCommand, HeadBucketCommand, S3Client } from '@aws-sdk/client-s3'
import type { Variables } from '../../env.ts'
import { connectionError } from '../bucket/bucket-client.ts'
import { StoreError } from '../object-store.ts'
import { regionIn } from './region.ts'

/** Whether the bucket is named in the path or in the host. `auto`: in the host at AWS and Tigris, else in the path. */
export type S3Addressing = 'auto' | 'path' | 'virtual'

export interface EndpointOptions {
  /** Default: AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, the profile, then AWS. */
  readonly endpoint?: string
  /** Default: AWS_REGION, AWS_DEFAULT_REGION, the profile, then us-east-1. */
  readonly region?: string
  readonly addressing?: S3Addressing
}

export interface S3Endpoint {
  readonly server: URL
  /** Path before every key: `/bucket` in path style, empty if the host names the bucket. */
  readonly basePath: string
  readonly region: string
  /** The server's URL as it is shown to other programs. */
  readonly shown: string
}

/** Does not quote the endpoint, which may contain a password. */
const NO_URL = 'the endpoint of the store is not a URL: AWS_ENDPOINT_URL has the form https://host:port, or http://host:port without TLS'

/** Sends nothing. Throws StoreError. At AWS, a directory bucket has its `rules` at another server than its `objects`. */
export async function findEndpoint(
  bucket: string,
  { endpoint, region: given, addressing = 'auto' }: EndpointOptions,
  variables?: Variables,
  of: 'objects' | 'rules' = 'objects',
): Promise<S3Endpoint> {
  const config: S3ClientConfig = { ...(endpoint !== undefined && { endpoint }), region: given ?? regionIn(variables) ?? (await regionOf()) }
  try {
    const usual = await addressOf(config, bucket, of)
    const isAws = isAwsServer(usual.server)
    if (addressing === 'path' || (addressing === 'auto' && !isAws && !isTigrisServer(usual.server)))
      return await addressOf({ ...config, forcePathStyle: true }, bucket, of)
    return isAws || usual.basePath !== '' ? usual : { ...usual, shown: usual.shown.replace(`//${bucket}.`, '//') }
  } catch (error) {
    // `localhost:9000` parses as a URL with the scheme `localhost`, which only the SDK's rules refuse.
    if (error instanceof TypeError || String(error).includes('was not a valid URI'))
      throw new StoreError('invalid', NO_URL, { cause: error })
    throw connectionError(error, `open s3://${bucket}`)
  }
}

export function isAwsServer({ hostname }: URL): boolean {
  return /(^|\.)amazonaws\.com(\.cn)?$/.test(hostname)
}

export function isTigrisServer({ hostname }: URL): boolean {
  return /(^|\.)(storage|storageapi|tigris)\.dev$/.test(hostname)
}

/** Returns the server's URL with the path that precedes the bucket, if it has one. */
export function serviceUrlOf({ shown, basePath }: S3Endpoint, bucket: string): string {
  return shown + (basePath.endsWith(`/${bucket}`) ? basePath.slice(0, -bucket.length - 1) : basePath)
}

async function regionOf(): Promise<string> {
  const client = new S3Client({})
  try {
    return await client.config.region()
  } catch {
    return 'us-east-1'
  } finally {
    client.destroy()
  }
}

/** Lets the SDK build a request for the bucket and takes its address. */
async function addressOf(config: S3ClientConfig, bucket: string, of: 'objects' | 'rules'): Promise<S3Endpoint> {
  const credentials = { accessKeyId: 'unused', secretAccessKey: 'unused' }
  const client = new S3Client({ ...config, credentials, disableS3ExpressSessionAuth: true })
  const region = await client.config.region()
  let found: S3Endpoint | null = null
  client.middlewareStack.add(
    () => async args => {
      const { protocol, hostname, port, path } = args.request as { protocol: string; hostname: string; port?: number; path: string }
      const shown = `${protocol}//${hostname}${port === undefined ? '' : `:${port}`}`
      found = { server: new URL(shown), basePath: path.replace(/\/+$/, ''), region, shown }
      return { response: {}, output: { $metadata: {} } }
    },
    { step: 'build', priority: 'low', name: 'takeAddress' },
  )
  const input = { Bucket: bucket }
  const sent = of === 'rules' ? client.send(new GetBucketLifecycleConfigurationCommand(input)) : client.send(new HeadBucketCommand(input))
  await sent.finally(() => client.destroy())
  if (found === null) throw new StoreError('invalid', `no endpoint for s3://${bucket}`)
  return found
}
