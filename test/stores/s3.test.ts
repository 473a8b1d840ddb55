/** S3 as companies set it up, and the services that differ from it, on a mock that checks every signature. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { credentials } from '../../scripts/s3-bucket.ts'
import { loadConfig } from '../../src/config/load.ts'
import { storeOptions } from '../../src/config/store-settings.ts'
import { examineStore } from '../../src/doctor/without-broker.ts'
import { bucketOf } from '../../storage/objects/bucket/bucket-store.ts'
import { listPages } from '../../storage/objects/list-pages.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import type { OpenStoreOptions } from '../../storage/objects/open-store.ts'
import { findEndpoint } from '../../storage/objects/s3/endpoint.ts'
import { bytes, keysOf, text } from '../storage/objects/contract.ts'
import { testEnv } from '../support/env.ts'
import type { Call } from './mocks/mock-server.ts'
import { s3Error, startS3Mock } from './mocks/s3.ts'
import type { S3Mock, S3MockOptions } from './mocks/s3.ts'

for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) delete process.env[name]
Object.assign(process.env, { AWS_EC2_METADATA_DISABLED: 'true', AWS_CONFIG_FILE: '/dev/null' })

let aheadMs = 0
const real = testEnv()
const env = { ...real, clock: { ...real.clock, now: () => real.clock.now() + aheadMs, monotonic: () => real.clock.monotonic() + aheadMs } }
const region = 'us-east-1'

async function start(t: TestContext, options?: S3MockOptions): Promise<S3Mock & { calls: Call[] }> {
  const mock = Object.assign(await startS3Mock(options), { calls: [] as Call[] })
  mock.rule = call => void mock.calls.push(call)
  t.after(() => mock.close())
  return mock
}

function optionsFor({ endpoint }: S3Mock, flags: Record<string, string> = {}): OpenStoreOptions {
  const options = storeOptions(loadConfig({ flags, environment: {} }).config)
  return { ...options, s3: { ...options.s3, endpoint, region, credentials } }
}

async function open(t: TestContext, mock: S3Mock, flags?: Record<string, string>): Promise<ObjectStore> {
  const store = await openStore(`s3://${mock.bucket}/p`, env, optionsFor(mock, flags))
  t.after(() => store.close())
  return store
}

const kms = { '--store-s3-encryption': 'aws:kms', '--store-s3-kms-key-id': 'arn:aws:kms:us-east-1:111111111111:key/k' }
const encryptionOf = ({ headers }: Call) => [
  headers['x-amz-server-side-encryption'],
  headers['x-amz-server-side-encryption-aws-kms-key-id'],
]

test('writes, and only writes, name the encryption; a policy that demands it leads to a hint', async t => {
  const mock = await start(t)
  const store = await open(t, mock, kms)
  await store.put('a', [bytes('x')])
  await store.putIfAbsent('b', [bytes('x')])
  await store.get('a')
  await store.delete(['a'])
  for (const call of mock.calls) assert.deepEqual(encryptionOf(call), call.method === 'PUT' ? Object.values(kms) : [undefined, undefined])

  const plain = await open(t, mock)
  mock.rule = () => s3Error(403, 'AccessDenied', 'not authorized to perform: s3:PutObject with an explicit deny in a resource-based policy')
  await assert.rejects(plain.put('a', []), { kind: 'denied', message: /set store\.s3\.encryption/ })
  assert.throws(() => optionsFor(mock, { '--store-s3-kms-key-id': 'k' }), /aws:kms/)
})

test('a bucket with Object Lock refuses one write, and gets a checksum from then on', async t => {
  const mock = await start(t, { hasLock: true })
  const store = await open(t, mock)
  const large = [Buffer.alloc(5_000_000, 1), bytes('end')]
  assert.deepEqual(await store.putIfAbsent('a', large), { kind: 'created' })
  await store.put('b', [])
  assert.ok(mock.objects.get('p/a')!.body.equals(Buffer.concat(large)))
  assert.deepEqual(
    mock.calls.filter(({ method }) => method === 'PUT').map(({ headers }) => 'x-amz-checksum-crc32' in headers),
    [false, true, true],
  )
})

test('an older server gets MD5, with deletions and where it asks for it', async t => {
  const mock = await start(t)
  const store = await open(t, mock)
  mock.rule = ({ method, headers }) => (method !== 'GET' && !('content-md5' in headers) ? s3Error(400, 'MissingContentMD5') : undefined)
  await store.put('a', [bytes('x')])
  await store.delete(['a'])
  assert.equal(mock.objects.size, 0)
})

test('a start in the wrong region names the right one', async t => {
  const mock = await start(t)
  const replies = [
    s3Error(301, 'PermanentRedirect', 'Use the specified endpoint', { 'x-amz-bucket-region': 'eu-west-1' }),
    [400, '<Error><Code>AuthorizationHeaderMalformed</Code><Region>eu-west-1</Region></Error>'] as const,
  ]
  for (const reply of replies) {
    mock.rule = () => reply
    await assert.rejects(open(t, mock), { kind: 'invalid', message: /set AWS_REGION=eu-west-1/ })
  }
})

test('a deletion that the policy forbids is denied, although its status is 200', async t => {
  const mock = await start(t)
  const store = await open(t, mock)
  mock.rule = () => [200, '<DeleteResult><Error><Key>p/a</Key><Code>AccessDenied</Code></Error></DeleteResult>']
  await assert.rejects(store.delete(['a']), { kind: 'denied' })
})

test('the bucket is in the host at AWS and Tigris, and wherever the setting says so', async () => {
  const express = 'b--use1-az4--x-s3'
  const cases = [
    ['bucket', {}, 'https://bucket.s3.us-east-1.amazonaws.com'],
    ['bucket', { addressing: 'path' }, 'https://s3.us-east-1.amazonaws.com/bucket'],
    [express, {}, `https://${express}.s3express-use1-az4.us-east-1.amazonaws.com`],
    ['bucket', { endpoint: 'https://t3.storage.dev' }, 'https://bucket.t3.storage.dev'],
    ['bucket', { endpoint: 'https://t3.storageapi.dev' }, 'https://bucket.t3.storageapi.dev'],
    ['bucket', { endpoint: 'https://fly.storage.tigris.dev' }, 'https://bucket.fly.storage.tigris.dev'],
    ['bucket', { endpoint: 'https://s3.example.com:9000/base' }, 'https://s3.example.com:9000/base/bucket'],
    ['bucket', { endpoint: 'https://s3.example.com', addressing: 'virtual' }, 'https://bucket.s3.example.com'],
  ] as const
  for (const [bucket, options, expected] of cases) {
    const { server, basePath } = await findEndpoint(bucket, { region, ...options })
    assert.equal(server.origin + basePath, expected)
  }
})

test('S3 Express: a session is shared, decides the encryption, and is renewed in time and when it is refused', async t => {
  const mock = await start(t, { isExpress: true })
  const store = await open(t, mock, kms)
  await Promise.all(['a', 'b'].map(key => store.put(key, [bytes(key)])))
  assert.equal(mock.sessions.size, 1)
  for (const call of mock.calls) assert.equal(encryptionOf(call)[0], call.query.has('session') ? 'aws:kms' : undefined)
  mock.sessions.clear()
  aheadMs += 1000
  assert.equal(text(await store.get('a')), 'a')
  aheadMs += 301_000
  t.after(() => (aheadMs = 0))
  assert.equal((await store.head('a'))?.bytes, 1)
  assert.equal(mock.sessions.size, 2)

  mock.rule = () => s3Error(403, 'AccessDenied')
  await assert.rejects(open(t, mock), { kind: 'denied', message: /create a session/ })
})

test('S3 Express: a listing reads only the folders that it needs, and a large folder at most twice', async t => {
  const mock = await start(t, { isExpress: true })
  const store = await open(t, mock)
  const keys = Array.from({ length: 4500 }, (_, i) => `lanes/0/1/${String(i).padStart(6, '0')}`)
  for (const key of ['attached/a', ...keys]) mock.objects.set(`p/${key}`, { body: Buffer.alloc(0), at: new Date() })
  mock.calls.length = 0
  assert.deepEqual(keysOf(await store.list('', { limit: 1 })), ['attached/a'])
  assert.equal(mock.calls.splice(0).length, 2)
  assert.deepEqual(keysOf((await Array.fromAsync(listPages(store, 'lanes/0/1/0'))).flat()), keys)
  assert.equal(mock.calls.length, 10)
})

test('the doctor finds versions that never expire', async t => {
  const mock = await start(t)
  const versions = '<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>'
  const markers = '<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>'
  const rule = (prefix: string, actions: string, status = 'Enabled') =>
    `<Rule><Filter><Prefix>${prefix}</Prefix></Filter><Status>${status}</Status>${actions}</Rule>`
  const rules = (...all: string[]) => [200, `<LifecycleConfiguration>${all.join('')}</LifecycleConfiguration>`] as const
  const cases = [
    [s3Error(404, 'NoSuchLifecycleConfiguration'), /^warning .*lanes\/ and meta\//],
    [rules(rule('p/lanes/', versions + markers), rule('p/meta/', versions), rule('', markers, 'Disabled')), /^warning .*under meta\//],
    [rules(rule('p/', versions), rule('', markers)), /^ok /],
    [s3Error(403, 'AccessDenied'), /^info .*life-cycle rules.*AccessDenied/],
  ] as const
  for (const [reply, expected] of cases) {
    mock.rule = ({ query }) => {
      if (query.has('versioning')) return [200, '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>']
      return query.has('lifecycle') ? reply : undefined
    }
    const found = (await examineStore('s3://bayou/p', env, () => {}, optionsFor(mock))).find(({ id }) => id === 'store.versions')
    assert.match(`${found?.severity} ${found?.message}`, expected)
  }
})

test('AWS_DEFAULT_REGION names the region unless AWS_REGION or an option does', async () => {
  const regionOf = async (variables: Record<string, string>, options = {}): Promise<string> =>
    (await findEndpoint('bucket', { endpoint: 'http://127.0.0.1:1', ...options }, variables)).region
  assert.equal(await regionOf({ AWS_DEFAULT_REGION: 'eu-west-1', AWS_REGION: '' }), 'eu-west-1')
  assert.equal(await regionOf({ AWS_DEFAULT_REGION: 'eu-west-1', AWS_REGION: 'eu-west-2' }), 'eu-west-2')
  assert.equal(await regionOf({ AWS_DEFAULT_REGION: 'eu-west-1' }, { region }), region)
})

test('in a bucket with versions, a listing begins after the dead keys, and lists versions after a timeout', async t => {
  const mock = await start(t)
  const store = await open(t, mock)
  for (const key of ['a', 'b', 'c']) await store.put(key, [])
  const listed = async (): Promise<string> => (await store.list('', { deletedUpTo: async () => 'a' })).map(({ key }) => key).join('')
  assert.equal(await listed(), 'abc')
  mock.rule = ({ method }) => (method === 'PUT' ? [200, '', { etag: '"1"', 'x-amz-version-id': 'v' }] : undefined)
  await store.put('a', [])
  assert.equal(await listed(), 'bc')

  const entry = (kind: string, key: string, isLatest: boolean): string =>
    `<${kind}><Key>p/${key}</Key><VersionId>1</VersionId><IsLatest>${isLatest}</IsLatest></${kind}>`
  const pages: Record<string, string> = {
    'p/a': `${entry('DeleteMarker', 'b', true)}<IsTruncated>true</IsTruncated><NextKeyMarker>p/b</NextKeyMarker>`,
    'p/b': entry('Version', 'b', false) + entry('Version', 'c', true) + entry('Version', 'c', false),
  }
  mock.rule = ({ query }) =>
    query.has('versions') ? [200, `<ListVersionsResult>${pages[query.get('key-marker')!]}</ListVersionsResult>`] : [408]
  assert.equal(await listed(), 'c')
  let tries = 0
  mock.rule = ({ query }) => (query.has('versions') ? s3Error(403, 'AccessDenied') : tries++ === 0 ? [408] : undefined)
  assert.equal(await listed(), 'bc')
})

test('an endpoint without a scheme is refused with the right form', async () => {
  for (const endpoint of ['127.0.0.1:1', 'localhost:1', 'localhost', '[::1]:1', 's3://localhost:1'])
    await assert.rejects(findEndpoint('bucket', { endpoint, region: 'us-east-1' }), /has the form https:\/\/host:port/, endpoint)
})

test('MinIO is recognized by its host id behind a proxy that replaces the header Server, and AWS is not taken for it', async t => {
  const ids = {
    ['dd9025bab4ad464b'.repeat(4)]: true,
    'ef8yU9AS1ed4OpIszj7UDNEHGranLUAgTvR3mWv0YpXeVuMb1xKq8ZhJcOd5nS2tEwF7gBiHkLo=': false,
  }
  for (const [id, locksKeys] of Object.entries(ids)) {
    const mock = await start(t)
    mock.ownHeaders = { ...mock.ownHeaders, server: 'nginx', 'x-amz-id-2': id }
    const store = await open(t, mock)
    await store.put('key', [bytes('content')])
    assert.equal(bucketOf(store).signs.locksKeys, locksKeys)
  }
})
