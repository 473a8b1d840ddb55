/** Settings for the requests to a bucket. Credentials, endpoints and proxies come from the variables of the provider (docs/STORES.md). */
import type { LaneStoreAddress } from '../../storage/journal/cluster-changes.ts'
import type { OpenStoreOptions } from '../../storage/objects/open-store.ts'
import { integer, oneOf, text } from './setting.ts'

const advertisedEndpoint = text(
  '',
  /^(https?:\/\/[^\s@?#]{1,1000})?$/,
  'an http or https URL without a password',
  'S3 endpoint advertised to table readers by `bayou table`, the console and table credentials. If empty, the endpoint that the brokers use is advertised.',
)

export const bucketSettings = {
  'store.request.timeout.ms': integer(
    10_000,
    100,
    600_000,
    'Timeout for an object store request that makes no progress, in milliseconds. Uploads get extra time for data that may still be in socket buffers.',
  ),
  'store.connections.max': integer(
    128,
    1,
    10_000,
    'Maximum number of connections to the object store, per pool. Heartbeats, journal requests and write-ahead log writes share a second pool, and listings and deletions a third.',
  ),
  'store.s3.addressing': oneOf(
    'auto',
    ['auto', 'path', 'virtual'],
    'S3 addressing style: path-style or virtual-hosted-style. `auto` means virtual for AWS and Tigris, and path for other servers.',
  ),
  'store.s3.advertised.endpoint': {
    ...advertisedEndpoint,
    schema: advertisedEndpoint.schema.refine(url => url === '' || URL.canParse(url)),
  },
  'store.s3.encryption': oneOf(
    'default',
    ['default', 'AES256', 'aws:kms', 'aws:kms:dsse'],
    "Server-side encryption to request on each S3 write, for bucket policies that require the header. `default` uses the bucket's default encryption.",
  ),
  'store.s3.kms.key.id': text(
    '',
    /^[!-~]{0,1000}$/,
    'a key id or ARN',
    'KMS key to request on each S3 write. If empty, the AWS managed key for S3 is used.',
  ),
}

type BucketConfig = { readonly [Name in keyof typeof bucketSettings]: (typeof bucketSettings)[Name]['default'] }

/** Converts the settings to the options of `openStore`. */
export function storeOptions(config: BucketConfig): OpenStoreOptions {
  const { 'store.s3.encryption': algorithm, 'store.s3.kms.key.id': kmsKeyId } = config
  return {
    connectionsMax: config['store.connections.max'],
    deadlineMs: config['store.request.timeout.ms'],
    s3: {
      addressing: config['store.s3.addressing'],
      ...(algorithm !== 'default' && { encryption: { algorithm, ...(kmsKeyId !== '' && { kmsKeyId }) } }),
    },
  }
}

/** Returns the server to which readers of a table at `location` are sent. `own` is the one that the broker uses for it. */
export function endpointForReaders(config: BucketConfig, location: string, own: string | null): string | null {
  const advertised = config['store.s3.advertised.endpoint']
  return advertised !== '' && location.startsWith('s3://') ? advertised.replace(/\/+$/, '') : own
}

export const laneStoreSettings = {
  'lane.store': text(
    '',
    /^((s3|az):\/\/[a-z0-9][a-z0-9.-]+[a-z0-9](\/.*)?|gs:\/\/[a-z0-9][a-z0-9._-]+[a-z0-9](\/.*)?|file:\/\/\/.*|[./].*|[^:]*)$/,
    'a path, file:///path, s3://bucket/prefix, gs://bucket/prefix or az://container/prefix',
    'Separate object store for the write-ahead log, such as an S3 Express bucket. Until records are flushed to their tables, they are only as durable as this store. If empty, `store` is used.',
  ),
  'lane.store.endpoint': text(
    '',
    /^(https?:\/\/[^\s@?#]{1,1000})?$/,
    'an http or https URL without a password',
    'S3 endpoint for an s3:// lane.store. If empty, it comes from the environment, as for `store`.',
  ),
  'lane.store.region': text(
    '',
    /^[\w-]{0,64}$/,
    'a region name',
    'Region of an s3:// lane.store. If empty, it is determined as for `store`.',
  ),
  'lane.store.lost': text(
    '',
    /^([0-9a-f]{32}(,[0-9a-f]{32})*)?$/,
    'comma-separated ids of 32 hexadecimal digits',
    'Ids of permanently lost write-ahead log stores (lane.store), as shown in the startup error. The broker then starts without the records in them.',
  ),
}

/** Returns the address of the separate lane store, or null if the write-ahead log is in `store`. */
export function laneStoreOf(config: { readonly [Name in keyof typeof laneStoreSettings]: string }): LaneStoreAddress | null {
  const { 'lane.store': address, 'lane.store.endpoint': endpoint, 'lane.store.region': region } = config
  return address === '' ? null : { address, ...(endpoint !== '' && { endpoint }), ...(region !== '' && { region }) }
}

/** Returns the options for a lane store: those of the main store, with the lane store's own endpoint and region. */
export function laneStoreOptions(options: OpenStoreOptions, { endpoint, region }: LaneStoreAddress): OpenStoreOptions {
  return { ...options, s3: { ...options.s3, ...(endpoint !== undefined && { endpoint }), ...(region !== undefined && { region }) } }
}
