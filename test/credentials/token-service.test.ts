/** Servers whose STS misbehaves, as MinIO's does not. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { defaultConfig } from '../../src/config/settings.ts'
import { checkTableCredentials } from '../../src/doctor/table-credentials.ts'
import { inspect } from 'node:util'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { TokenService } from '../../storage/objects/s3/token-service.ts'
import { testEnv } from '../support/env.ts'

const credentials = { accessKeyId: 'broker', secretAccessKey: 'broker-secret' }
const sessionWith = (secret: string): string =>
  `<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>id</AccessKeyId><SecretAccessKey>${secret}</SecretAccessKey>` +
  '<SessionToken>token</SessionToken><Expiration>2100-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleResult></AssumeRoleResponse>'

async function serviceWith(assumeRole: (response: ServerResponse) => void, { statusOf = (_url: string) => 200, deadlineMs = 60_000 } = {}) {
  const forms: URLSearchParams[] = []
  const server = createServer((request, response) => {
    if (request.method === 'GET') return void response.writeHead(statusOf(request.url!)).end('<ListBucketResult></ListBucketResult>')
    void text(request).then(form => {
      forms.push(new URLSearchParams(form))
      assumeRole(response)
    })
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  after(() => server.close().closeAllConnections())
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const options = { endpoint, region: 'us-east-1', credentials, roleArn: '', lifetimeMs: 900_000, deadlineMs }
  return { forms, service: await TokenService.open('s3://lake/prod', testEnv(), options) }
}

test('the trial fails if a session can list everything, or nothing', async () => {
  for (const [listStatus, message] of [
    [200, /ignores session policies/],
    [403, /needs s3:ListBucket/],
    [404, /status 404/],
  ] as const) {
    const { service } = await serviceWith(response => response.end(sessionWith('secret')), { statusOf: () => listStatus })
    await assert.rejects(service.verify(), message)
  }
})

test('the trial needs no read and no write, and the doctor tells of those that fail', async () => {
  let readStatus = 200
  const statusOf = (url: string): number => (!url.includes('list-type') ? readStatus : url.includes('trial') ? 200 : 403)
  const { service } = await serviceWith(response => response.end(sessionWith('secret')), { statusOf })
  const store = new MemoryStore()
  const vendor = { isEnabled: true, verify: () => service.verify(), readsObjects: () => service.readsObjects(store) }
  const told = async (): Promise<string> => {
    assert.ok((await service.verify()) > 0)
    const findings = await checkTableCredentials(vendor, defaultConfig())
    return findings.flatMap(({ id, severity, message }) => (id === 'credentials.read' ? `${severity}: ${message}` : [])).join()
  }
  assert.equal(await told(), '')
  readStatus = 403
  assert.match(await told(), /^info: .*cannot read its files/)
  assert.deepEqual(await store.list(''), [])
  store.put = () => Promise.reject(new StoreError('throttled', 'status 503'))
  assert.match(await told(), /^info: Could not test.*503/)
})

test('only Ceph gets a policy without the statements for MinIO', async () => {
  for (const requestId of ['tx00000feb1a72807e7e298-006b390083-100f-default', 'tx7c1e4a9b03d24f6a8b51c-006b390083', '18A3C1F09B2D77E4']) {
    const { service, forms } = await serviceWith(response => {
      if (!forms.at(-1)!.get('Policy')!.includes('admin:*')) response.end(sessionWith('secret'))
      else response.writeHead(400, { 'x-amz-request-id': requestId }).end('<Error><Code>MalformedPolicyDocument</Code></Error>')
    })
    const isIssued = await service.issue('topics/a', 'a').then(Boolean, () => false)
    assert.equal(isIssued, requestId.endsWith('default'))
    assert.equal(forms.at(-1)!.get('Policy')!.includes('s3:versionid'), !isIssued)
  }
})

test('any name of a user makes a valid name of a session', async () => {
  const { service, forms } = await serviceWith(response => response.end(sessionWith('secret')))
  await service.issue('topics/a', `CN=a b,O=${'ü😀'.repeat(40)}`)
  assert.match(forms[0]!.get('RoleSessionName')!, /^bayou-CN=a_b,O=_{49}$/)
  assert.equal(forms[0]!.get('DurationSeconds'), '900')
})

test("no answer passes on the broker's secrets", async () => {
  const quoting = '<ErrorResponse><Error><Code>SignatureDoesNotMatch</Code><Message>Wrong.\nbroker-secret</Message></Error></ErrorResponse>'
  for (const [status, body] of [
    [200, sessionWith('broker-secret')],
    [200, '<html></html>'],
    [200, ''],
    [403, quoting],
  ] as const) {
    const { service } = await serviceWith(response => response.writeHead(status).end(body))
    await assert.rejects(
      service.issue('topics/a', 'a'),
      (error: Error) => error.name === 'StoreError' && !inspect(error).includes('broker-secret'),
    )
  }
})

test('an answer that never ends is given up', async () => {
  const { service } = await serviceWith(response => response.write('<Assume'), { deadlineMs: 200 })
  await assert.rejects(service.issue('topics/a', 'a'), { name: 'StoreError', retriable: true })
})
