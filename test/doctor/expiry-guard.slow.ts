/** A broker acknowledges no record that a life-cycle rule will soon delete. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { credentials, variablesFor } from '../../scripts/s3-bucket.ts'
import { ExpiryGuard } from '../../src/doctor/monitor/expiry-guard.ts'
import { httpClient } from '../../src/contract/http-client.ts'
import { openBucket } from '../../storage/objects/open-store.ts'
import { journalKey } from '../../storage/paths.ts'
import { s3Error, startS3Mock } from '../stores/mocks/s3.ts'
import type { S3Mock } from '../stores/mocks/s3.ts'
import { eventually, startTestBroker } from '../support/broker.ts'
import { testEnv } from '../support/env.ts'

const DAY_MS = 86_400_000
const after = (days: number, prefix = ''): string =>
  `<Filter><Prefix>${prefix}</Prefix></Filter><Expiration><Days>${days}</Days></Expiration>`

function setRule(mock: S3Mock, rule: string): void {
  const xml = `<LifecycleConfiguration><Rule><ID>tidy</ID>${rule}<Status>Enabled</Status></Rule></LifecycleConfiguration>`
  mock.rule = ({ query }) => (query.has('lifecycle') ? [200, xml] : undefined)
}

/** The cluster is 100 days old, and its table `young` ten. */
async function open(t: TestContext) {
  const [mock, env] = [await startS3Mock(), { ...testEnv(), random: () => 0 }]
  t.after(() => mock.close())
  const store = await openBucket('s3://bayou/prod', env, { s3: { endpoint: mock.endpoint, region: 'us-east-1', credentials } })
  t.after(() => store.close())
  const inDays = (days: number): Date => new Date(env.clock.now() + days * DAY_MS)
  mock.objects.set(`prod/${journalKey(1)}`, { body: Buffer.from('{}'), at: inDays(-100) })
  mock.objects.set('prod/topics/young/file', { body: Buffer.from('1'), at: inDays(-10) })
  return { mock, store, inDays, guard: new ExpiryGuard([[store, 'store']], env) }
}

test('records are refused from a week before the first deletion', async t => {
  const { mock, guard, inDays } = await open(t)
  const on = (days: number): string => `<Expiration><Date>${inDays(days).toISOString()}</Date></Expiration>`
  for (const [rule, isRefused] of [
    [after(106), true],
    [after(108), false],
    [after(16, 'prod/topics/'), true],
    [after(18, 'prod/topics/'), false],
    [after(30, 'prod/topics/none'), false],
    [after(1, 'prod/topics/none'), false],
    [after(1, 'prod/topics/*'), false],
    [after(1, 'prod/topics//young'), false],
    [`<Prefix>prod/topics/none/</Prefix>${on(-1)}`, false],
    [after(1, 'prod/topics/you'), true],
    [after(1, 'prod/current/'), true],
    [after(1, 'scratch/'), false],
    [on(6), true],
    [on(8), false],
    ['<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>', false],
  ] as const) {
    setRule(mock, rule)
    const findings = await guard.run()
    assert.deepEqual([guard.refusal !== null, /refuse new records/.test(JSON.stringify(findings))], [isRefused, isRefused], rule)
  }
})

test('a rule counts as due if the first entry of the journal is gone, and the objects are too many to tell their age', async t => {
  const { mock, guard, inDays } = await open(t)
  const isRefused = () => guard.run().then(() => guard.refusal !== null)
  for (let n = 0; n < 1000; n++) mock.objects.set(`prod/lanes/${n}`, { body: Buffer.from('1'), at: inDays(0) })
  setRule(mock, after(365))
  assert.equal(await isRefused(), false)
  mock.objects.delete(`prod/${journalKey(1)}`)
  assert.equal(await isRefused(), true)
  setRule(mock, after(365, 'scratch/'))
  assert.equal(await isRefused(), false)
})

test('without the permission to read rules, the expiry of a new object shows that of the older ones', async t => {
  for (const [days, isRefused] of [
    [16, true],
    [18, false],
  ] as const) {
    const { mock, store, guard, inDays } = await open(t)
    const headers = {
      etag: '"1"',
      'content-length': '0',
      'last-modified': inDays(0).toUTCString(),
      'x-amz-expiration': `expiry-date="${inDays(days).toUTCString()}", rule-id="tidy"`,
    }
    mock.rule = ({ query, path }) =>
      query.has('lifecycle') ? s3Error(403, 'AccessDenied') : path.endsWith('/new') ? [200, '', headers] : undefined
    await store.put('topics/young/new', [])
    await guard.run()
    assert.equal(guard.refusal !== null, isRefused)
  }
})

test('a rule of over a year stops no start', async t => {
  const { mock, guard } = await open(t)
  mock.objects.clear()
  setRule(mock, after(366))
  await guard.start(true)
  assert.equal(guard.refusal, null)
  setRule(mock, after(365))
  await assert.rejects(guard.start(true), { name: 'ExpiringStoreError' })
})

test('rules that cannot be read stop no start', async t => {
  const { mock, guard } = await open(t)
  for (const reply of [s3Error(403, 'AccessDenied'), s3Error(500, 'InternalError'), s3Error(501, 'NotImplemented')]) {
    mock.rule = ({ query }) => (query.has('lifecycle') ? reply : undefined)
    await guard.start(true)
    assert.equal(guard.refusal, null)
  }
})

test('a new cluster does not start, and an existing one serves only reads until the rule is removed', async t => {
  const mock = await startS3Mock()
  const options = { store: 's3://bayou/prod', env: variablesFor(mock.endpoint) }
  let broker
  t.after(() => Promise.resolve(broker?.kill()).then(() => mock.close()))
  const api = () => httpClient({ url: broker.http })
  const send = (value: string) => api().call('POST /topics/:topic/records', { topic: 'orders', records: [{ value, partition: 0 }] })
  const read = async () =>
    (await api().call('GET /topics/:topic/records', { topic: 'orders', from: 'earliest' })).records.map(({ value }) => value)

  setRule(mock, after(365))
  await assert.rejects(startTestBroker(options), /the broker ended with [1-9]/)
  assert.equal(mock.objects.has(`prod/${journalKey(1)}`), false)

  setRule(mock, after(1, 'scratch/'))
  broker = await startTestBroker(options)
  await send('first')
  await broker.stop()

  setRule(mock, after(1))
  broker = await startTestBroker(options)
  await assert.rejects(send('refused'), /lifecycle rule/)
  assert.deepEqual(await read(), ['first'])

  setRule(mock, after(1, 'scratch/'))
  await eventually('the end of the refusal', () => send('second').catch(() => null))
  assert.deepEqual(await read(), ['first', 'second'])
})
