/** Settings for the requests to a bucket. Credentials, endpoints and proxies come from the variables of the provider (docs/STORES.md). */
import type { LaneStoreAddress } from '../../storage/journal/cluster-changes.ts'
import type { OpenStoreOptions } from '../../storage/objects/open-store.ts'
import { integer, oneOf, text } from './setting.ts'

const advertisedEndpoint = text(
  '',
  /^(https?:\/\/[^\s@?#]{1,1000})?$/,
  'a URL with http or https, without a password',
  'The address under which readers of tables reach the S3 server. `bayou table`, the console and table credentials name it. Empty: the one that the brokers use.',
)

export const bucketSettings = {
  'store.request.timeout.ms': integer(
    10_000,
    100,
    600_000,
    'Milliseconds for which a request to the object store may make no progress. An upload gets more time for the bytes that socket buffers may hold.',
  ),
  'store.connections.max': integer(
    128,
    1,
    10_000,
    'Most connections to the object store. Heartbeats, the journal and writes to the write-ahead log can have as many of their own, and so can listings and deletions.',
  ),
  'store.s3.addressing': oneOf(
    'auto',
    ['auto', 'path', 'virtual'],
    'Whether requests to S3 name the bucket in the path or in the host. auto is virtual for AWS and Tigris, and path for other servers.',
  ),
  'store.s3.advertised.endpoint': {
    ...advertisedEndpoint,
    schema: advertisedEndpoint.schema.refine(url => url === '' || URL.canParse(url)),
  },
  'store.s3.encryption': oneOf(
    'default',
    ['default', 'AES256', 'aws:kms', 'aws:kms:dsse'],
    'Server-side encryption that each write to S3 asks for, for policies that demand the header. With default, the bucket decides.',
  ),
  'store.s3.kms.key.id': text(
    '',
    /^[!-~]{0,1000}$/,
    'the id or ARN of a key',
    'The KMS key that each write to S3 names. Empty: the key that AWS manages for S3.',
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
    'A store of its own for the write-ahead log, such as a bucket of S3 Express. Records are only as durable as this store until they are in their tables. Empty: `store`.',
  ),
  'lane.store.endpoint': text(
    '',
    /^(https?:\/\/[^\s@?#]{1,1000})?$/,
    'a URL with http or https, without a password',
    'The server of a lane.store with s3://. Empty: as for `store`, from the environment.',
  ),
  'lane.store.region': text('', /^[\w-]{0,64}$/, 'the name of a region', 'The region of a lane.store with s3://. Empty: as for `store`.'),
  'lane.store.lost': text(
    '',
    /^([0-9a-f]{32}(,[0-9a-f]{32})*)?$/,
    'ids of 32 hexadecimal digits, separated by commas',
    'Lane stores that are lost for good, by the ids that a refused start names. The broker starts without their records.',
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
