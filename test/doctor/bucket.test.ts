/** What the doctor concludes from the rules of a bucket, and from the headers of its responses. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { credentials } from '../../scripts/s3-bucket.ts'
import { checkBucket } from '../../src/doctor/bucket.ts'
import { checkExpiry } from '../../src/doctor/expiry.ts'
import { openBucket } from '../../storage/objects/open-store.ts'
import { findEndpoint } from '../../storage/objects/s3/endpoint.ts'
import { heartbeatKey, journalKey } from '../../storage/paths.ts'
import { gcsError, startGcsMock } from '../stores/mocks/gcs.ts'
import { s3Error, startS3Mock } from '../stores/mocks/s3.ts'
import type { S3MockOptions } from '../stores/mocks/s3.ts'
import { eventually } from '../support/broker.ts'
import { testEnv } from '../support/env.ts'

async function open(t: TestContext, options?: S3MockOptions) {
  const [mock, env] = [await startS3Mock(options), { ...testEnv(), random: () => 0 }]
  t.after(() => mock.close())
  const store = await openBucket('s3://bayou/data/prod', env, { s3: { endpoint: mock.endpoint, region: 'us-east-1', credentials } })
  t.after(() => store.close())
  mock.objects.set(`data/prod/${journalKey(1)}`, { body: Buffer.from('{}'), at: new Date('2026-01-01T10:00Z') })
  const found = async (): Promise<string> =>
    (await checkBucket(store, env)).map(one => `${one.id} ${one.severity}: ${one.message}`).join('\n')
  return { mock, store, found }
}

test('only rules that take current objects of the store away are errors', async t => {
  const { mock, found } = await open(t)
  const expiry = '<Expiration><Days>30</Days></Expiration>'
  const below = (prefix: string): string => `<Filter><Prefix>${prefix}</Prefix></Filter>`
  const moves = (to: string): string => `<Transition><Days>0</Days><StorageClass>${to}</StorageClass></Transition>`
  const rules: [string, RegExp][] = [
    [`<Filter/>${expiry}`, /^store.expiry error: .*"tidy" deletes .* 30 days after they were written, starting on 2026-02-01\./],
    [`<Prefix>da</Prefix>${expiry}`, /written, starting on/],
    [below('data/prod/topics/a') + expiry, /under s3:\/\/bayou\/data\/prod\/topics\/a 30 days after they were written\./],
    [`<Filter><ObjectSizeGreaterThan>9</ObjectSizeGreaterThan></Filter>${expiry}`, /deletes/],
    ['<Expiration><Date>2030-05-01T00:00:00Z</Date></Expiration>', /starting on 2030-05-01/],
    ['<Expiration><Days>1e99</Days></Expiration>', /an unknown day/],
    [moves('DEEP_ARCHIVE'), /moves the objects under \S+ to DEEP_ARCHIVE/],
    [`<Filter><ObjectSizeLessThan>1000</ObjectSizeLessThan></Filter>${expiry}`, /deletes/],
    [`<Filter><ObjectSizeGreaterThan>${2 ** 40}</ObjectSizeGreaterThan></Filter>${expiry}`, /^$/],
    [`<Filter><And><Prefix>data/</Prefix><ObjectSizeLessThan>1</ObjectSizeLessThan></And></Filter>${expiry}`, /^$/],
    [`<Filter><ArchiveZone/></Filter>${expiry}`, /^$/],
    ['<Expiration><Days>2555</Days></Expiration>', /^store.expiry warning: .* 2555 days/],
    [moves('STANDARD_IA'), /^$/],
    [below('data/production/') + expiry, /^$/],
    [below('data/prod/parcels/') + expiry, /^$/],
    [`<Filter><Tag><Key>a</Key><Value>b</Value></Tag></Filter>${expiry}`, /^$/],
    [`<Status>Disabled</Status>${expiry}`, /^$/],
    ['<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>', /^$/],
    ['<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>', /^$/],
  ]
  for (const [rule, expected] of rules) {
    const xml = `<LifecycleConfiguration><Rule><ID>tidy</ID>${rule}<Status>Enabled</Status></Rule></LifecycleConfiguration>`
    mock.rule = ({ query }) => (query.has('lifecycle') ? [200, xml] : undefined)
    assert.match(await found(), expected, rule)
  }
})

test('without the permission to read rules, the header of an object names the rule until it is removed', async t => {
  const { mock, store, found } = await open(t)
  let headers: Record<string, string> = { 'x-amz-expiration': 'expiry-date="Sun, 01 Feb 2026 00:00:00 GMT", rule-id="tidy"' }
  mock.rule = ({ query, path }) =>
    query.has('lifecycle') ? s3Error(403, 'AccessDenied') : path.includes('/topics/') ? [200, '', { etag: '"1"', ...headers }] : undefined
  await store.put('topics/a/file', [])
  for (let i = 0; i < 2; i++) assert.match(await found(), /^store.expiry error: .*"tidy" deletes objects under \S+\/topics\/ by 2026-02-01/)
  headers = {}
  assert.match(await found(), /^store.expiry warning: .* could not be read: .*s3:GetLifecycleConfiguration/)
})

test('the rules of a directory bucket are read without a session, at AWS from the regional endpoint', async t => {
  const mock = await startS3Mock({ isExpress: true })
  t.after(() => mock.close())
  const store = await openBucket(`s3://${mock.bucket}/prod`, testEnv(), {
    s3: { endpoint: mock.endpoint, region: 'us-east-1', credentials },
  })
  t.after(() => store.close())
  const xml =
    '<LifecycleConfiguration><Rule><Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>'
  mock.rule = ({ query, headers }) => (query.has('lifecycle') && headers['x-amz-s3session-token'] === undefined ? [200, xml] : undefined)
  assert.partialDeepStrictEqual(await checkExpiry(store, Date.now()), [{ finding: { severity: 'error' } }])
  // This sends nothing.
  const { shown, basePath } = await findEndpoint(mock.bucket, { region: 'us-east-1' }, {}, 'rules')
  assert.equal(shown + basePath, `https://s3express-control.us-east-1.amazonaws.com/${mock.bucket}`)
})

test('a rule of GCS counts if a live object of the store can meet all of its conditions', async t => {
  const mock = await startGcsMock()
  t.after(() => mock.close())
  const store = await openBucket('gs://bayou/prod', { ...testEnv(), variables: { STORAGE_EMULATOR_HOST: mock.endpoint } })
  t.after(() => store.close())
  await store.put(journalKey(1), [Buffer.from('{}')])
  const cools = (days: number, prefix: string) => ({
    action: { type: 'SetStorageClass', storageClass: 'COLDLINE' },
    condition: { age: days, matchesPrefix: [prefix] },
  })
  for (const [condition, days, ...others] of [
    [{}, 1],
    [{ matchesStorageClass: ['STANDARD'] }, 1],
    [{ matchesStorageClass: ['REGIONAL', 'ARCHIVE'] }, 1],
    [{ matchesStorageClass: ['COLDLINE'] }, null],
    [{ matchesStorageClass: ['COLDLINE'] }, 90, cools(90, 'prod/topics/')],
    [{ matchesStorageClass: ['COLDLINE'] }, null, cools(90, 'logs/')],
    [{ matchesSuffix: ['.tmp', '.parquet'] }, 1],
    [{ matchesSuffix: ['.json'] }, 1],
    [{ matchesSuffix: ['.tmp', '.mp4', '-report.json'] }, null],
    [{ createdBefore: '2999-01-01' }, 1],
    [{ createdBefore: '2020-01-01' }, null],
    [{ sizeAboveBytes: '1000' }, 1],
    [{ sizeAboveBytes: String(2 ** 40) }, null],
    [{ isLive: true, laterCondition: 'x' }, 1],
    [{ isLive: false }, null],
    [{ numNewerVersions: 1 }, null],
    [{ daysSinceNoncurrentTime: 0 }, null],
    [{ daysSinceCustomTime: 3 }, null],
  ] as const) {
    const rule = [{ action: { type: 'Delete' }, condition: { age: 1, ...condition } }, ...others]
    const settings = JSON.stringify({ name: 'bayou', storageClass: 'STANDARD', lifecycle: { rule } })
    mock.rule = ({ path }) => (path === '/storage/v1/b/bayou' ? [200, settings] : undefined)
    const found = (await checkExpiry(store, Date.now())).map(({ finding }) => Number(/(\d+) days after/.exec(finding.message)![1]))
    assert.deepEqual(found, days === null ? [] : [days], JSON.stringify(rule))
  }
  mock.rule = ({ path }) => (path === '/storage/v1/b/bayou' ? gcsError(403, 'no access') : undefined)
  assert.partialDeepStrictEqual(await checkExpiry(store, Date.now()), [{ finding: { severity: 'warning' } }])
})

test('what Ceph announces for a version may be a rule for old versions', async t => {
  for (const [isCeph, version, rule, severity] of [
    [true, 'v', 'bayou-meta', 'info'],
    [true, 'null', 'bayou-meta', 'info'],
    [true, 'v', 'tidy', 'warning'],
    [true, undefined, 'bayou-meta', 'error'],
    [false, 'v', 'bayou-meta', 'error'],
  ] as const) {
    const { mock, found } = await open(t, { isCeph })
    const expiry = { 'x-amz-expiration': `expiry-date="Sun, 01 Feb 2026 00:00:00 GMT", rule-id="${rule}"` }
    mock.ownHeaders = { ...mock.ownHeaders, ...expiry, ...(version && { 'x-amz-version-id': version }) }
    mock.rule = ({ query }) => (query.has('lifecycle') ? s3Error(403, 'AccessDenied') : undefined)
    assert.match(await found(), new RegExp(`^store.expiry ${severity}: [^\n]*"${rule}"[^\n]*$`))
  }
})

test('Scaleway, whose request ids also begin with tx, is not taken for Ceph', async t => {
  const { mock, found } = await open(t)
  mock.ownHeaders = {
    'x-amz-request-id': 'txg0a1b2c3d4e5f60718293-006b390083',
    'x-amz-expiration': 'expiry-date="Sun, 01 Feb 2026 00:00:00 GMT", rule-id="tidy"',
    'x-amz-version-id': 'v',
  }
  mock.rule = ({ query }) => (query.has('lifecycle') ? s3Error(403, 'AccessDenied') : undefined)
  assert.match(await found(), /^store.expiry error: /)
})

test('the version ids of R2 are no versions, but a refusal to list real ones is a warning', async t => {
  for (const feignsVersions of [true, false]) {
    const { mock, store, found } = await open(t, { feignsVersions })
    mock.isVersioned = !feignsVersions
    let listings = 0
    mock.rule = ({ query }) => (query.has('versions') && ++listings && !feignsVersions ? s3Error(403, 'AccessDenied') : undefined)
    await store.put(heartbeatKey(1), [])
    await eventually('the listing of versions', () => listings > 0)
    await store.put(heartbeatKey(1), [])
    assert.match(await found(), feignsVersions ? /^$/ : /^store.versions warning: Old versions of heartbeats/)
    if (feignsVersions) await store.deleteVersions('topics/a/')
    assert.equal(listings, 1)
  }
})

test('a clock that differs from that of the store is a warning, and the end of an outage is counted', async t => {
  const { mock, store, found } = await open(t)
  for (const [hours, expected] of [
    [9, /^store.clock warning: .* 540 min behind/],
    [-1, / 60 min ahead/],
    [0, /^$/],
  ] as const) {
    const headers = { date: new Date(Date.now() + hours * 3_600_000).toUTCString() }
    mock.rule = ({ method }) => (method === 'PUT' ? [200, '', { etag: '"1"', ...headers }] : undefined)
    await store.put('a', [])
    assert.match(await found(), expected)
  }
  // The 200 is that of a frozen MinIO that restarts, and the 500 that of nginx after a failed health check.
  for (const [before, status] of [502, 500, 499, 200].entries()) {
    mock.rule = () => [status]
    await assert.rejects(store.get('a'))
    assert.equal(store.signs.recoveries, before)
    mock.rule = () => undefined
    await store.get('a')
    assert.equal(store.signs.recoveries, before + 1, `after ${status}`)
  }
})
