/** GCS and Azure with the tokens of their makers' libraries, and their errors. Every source of tokens is a server of the test. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { findAccount } from '../../storage/objects/azure/account.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { openStore, openStoreAtStart } from '../../storage/objects/open-store.ts'
import { createAuthority, folderWith } from '../support/certificates.ts'
import { testEnv } from '../support/env.ts'
import { azureError, startAzureMock } from './mocks/azure.ts'
import { gcsError, startGcsMock } from './mocks/gcs.ts'
import { serve } from './mocks/mock-server.ts'
import type { MockServer } from './mocks/mock-server.ts'
import { azureVariables, openOn } from './servers.ts'

for (const name of Object.keys(process.env))
  if (/^(GOOGLE|GCE|AZURE|IDENTITY|IMDS|MSI|MSAL|HTTPS?_PROXY|REGION_NAME)/i.test(name)) delete process.env[name]
Object.assign(process.env, { METADATA_SERVER_DETECTION: 'none', CLOUDSDK_CONFIG: import.meta.dirname })

let aheadMs = 0
const real = testEnv()
const env = { ...real, clock: { ...real.clock, monotonic: () => real.clock.monotonic() + aheadMs } }
/** The pauses between tries take no time; deadlines, which are longer, stay. */
const sleep = async (ms: number, signal?: AbortSignal) => (ms > 5000 ? await real.clock.sleep(ms, signal) : void (aheadMs += ms))
const hurried = { ...env, clock: { ...env.clock, sleep } }

async function closing<T extends { close(): unknown }>(t: TestContext, opening: Promise<T>): Promise<T> {
  const opened = await opening
  t.after(() => opened.close())
  return opened
}

/** The store takes only the token that `state` has. It must get the next one when that changes. */
async function followsTokens(
  mock: MockServer,
  state: { token: string },
  open: () => Promise<ObjectStore>,
  rotate = () => {},
): Promise<void> {
  mock.rule = ({ headers }) => (headers.authorization === `Bearer ${state.token}` ? undefined : [401])
  const store = await open()
  await store.put('a', [])
  state.token += '+'
  rotate()
  aheadMs += 1000
  assert.equal((await store.head('a'))?.bytes, 0)
  await store.close()
}

const json = (value: object) => [200, JSON.stringify(value), { 'content-type': 'application/json', 'metadata-flavor': 'Google' }] as const

test('GCS: a federated identity and a metadata server', async t => {
  const mock = await closing(t, startGcsMock())
  const state = { token: 't' }
  const source = await closing(
    t,
    serve(() => json({ access_token: state.token, expires_in: 3600, token_type: 'Bearer' })),
  )
  process.env['GCE_METADATA_HOST'] = new URL(source.endpoint).host
  const open = () => openStore('gs://bayou/p', env, { gcs: { endpoint: mock.endpoint } })

  const folder = await folderWith(t, { jwt: 'jwt' })
  const account = {
    type: 'external_account',
    audience: '//iam.googleapis.com/projects/1/locations/global/workloadIdentityPools/p/providers/q',
    subject_token_type: 'urn:ietf:params:oauth:token-type:jwt',
    token_url: `${source.endpoint}/v1/token`,
    credential_source: { file: join(folder, 'jwt') },
  }
  process.env['GOOGLE_APPLICATION_CREDENTIALS'] = join(folder, 'account.json')
  await assert.rejects(open(), { kind: 'denied', message: /^no credentials for the store \(set GOOGLE_APPLICATION_CREDENTIALS/ })
  writeFileSync(join(folder, 'account.json'), JSON.stringify(account))
  await followsTokens(mock, state, open)

  delete process.env['GOOGLE_APPLICATION_CREDENTIALS']
  process.env['METADATA_SERVER_DETECTION'] = 'assume-present'
  await followsTokens(mock, state, open)

  const start = (onWait: () => void) => openStoreAtStart('gs://bayou/p', hurried, { gcs: { endpoint: mock.endpoint } }, onWait)
  source.rule = () => [403, 'The identity of the pod is not known yet', { 'metadata-flavor': 'Google' }]
  const beganMs = aheadMs
  await assert.rejects(
    start(() => {}),
    { kind: 'denied' },
  )
  assert.ok(aheadMs - beganMs > 60_000)
  await (await start(() => (source.rule = () => undefined))).close()
})

test('Azure: a workload identity, whose token file changes', async t => {
  const authority = await createAuthority()
  const trusted = getCACertificates()
  t.after(() => setDefaultCACertificates(trusted))
  setDefaultCACertificates([authority.cert])
  const mock = await closing(t, startAzureMock())
  const state = { token: 't' }
  const file = join(await folderWith(t, { jwt: 'jwt t\n' }), 'jwt')
  const entra: MockServer = await closing(
    t,
    serve(
      ({ path, body }) => {
        const base = `${entra.endpoint}/tenant`
        if (path.endsWith('openid-configuration'))
          return json({
            issuer: `${base}/v2.0`,
            token_endpoint: `${base}/token`,
            authorization_endpoint: `${base}/a`,
            jwks_uri: `${base}/k`,
          })
        const form = new URLSearchParams(String(body))
        assert.deepEqual([form.get('client_id'), form.get('scope')], ['client', 'https://storage.azure.com/.default'])
        return json({ access_token: form.get('client_assertion')!.slice(4), expires_in: 3600, token_type: 'Bearer' })
      },
      await authority.issue([{ shortName: 'CN', value: 'entra' }]),
    ),
  )
  const variables = {
    AZURE_STORAGE_ACCOUNT_NAME: 'bayou',
    AZURE_STORAGE_ENDPOINT: mock.endpoint,
    AZURE_CLIENT_ID: 'client',
    AZURE_TENANT_ID: 'tenant',
    AZURE_AUTHORITY_HOST: `${entra.endpoint}/`,
    AZURE_FEDERATED_TOKEN_FILE: file,
  }
  const open = () => openStore('az://bayou/p', { ...env, variables })
  await followsTokens(mock, state, open, () => writeFileSync(file, `jwt ${state.token}`))
})

test('Azure: a managed identity', async t => {
  const mock = await closing(t, startAzureMock())
  const state = { token: 't' }
  const source = await closing(
    t,
    serve(({ query }) =>
      json({ access_token: state.token, expires_on: Math.round(Date.now() / 1000) + 3600, resource: query.get('resource') }),
    ),
  )
  Object.assign(process.env, {
    IDENTITY_ENDPOINT: source.endpoint,
    IDENTITY_HEADER: 'h',
    AZURE_POD_IDENTITY_AUTHORITY_HOST: source.endpoint,
  })
  const variables = { AZURE_STORAGE_ACCOUNT_NAME: 'bayou', AZURE_STORAGE_ENDPOINT: mock.endpoint }
  const open = () => openStore('az://bayou/p', { ...env, variables })
  await followsTokens(mock, state, open)
  mock.rule = () => undefined
  source.rule = () => [410, 'The service is being updated']
  await (await openStoreAtStart('az://bayou/p', { ...hurried, variables }, {}, () => (source.rule = () => undefined))).close()
  source.rule = () => [400, '{"error":"invalid_request","error_description":"Identity not found"}']
  await assert.rejects(
    openStoreAtStart('az://bayou/p', { ...hurried, variables }, {}, () => assert.fail('it waits')),
    { kind: 'denied', message: /^no credentials for the store \(set AZURE_STORAGE_ACCOUNT_KEY/ },
  )
})

test('Azure: connection strings and shared access signatures', async t => {
  const account = findAccount({
    AZURE_STORAGE_CONNECTION_STRING: 'AccountName=abc;AccountKey=a2V5eQ==;EndpointSuffix=core.chinacloudapi.cn;',
  })
  assert.deepEqual([account.endpoint.href, account.key], ['https://abc.blob.core.chinacloudapi.cn/', 'a2V5eQ=='])
  assert.throws(() => findAccount({}), { kind: 'invalid', message: /set AZURE_STORAGE_ACCOUNT_NAME/ })
  const mock = await closing(t, startAzureMock())
  mock.rule = ({ query, headers }) =>
    query.get('sig') === 'a+b=' && !headers.authorization ? undefined : azureError(403, 'NoAuthentication')
  const given = `AccountName=bayou;BlobEndpoint=${mock.endpoint}/;SharedAccessSignature=?sv=2023-11-03&sig=a%2Bb%3D`
  const store = await closing(t, openOn({ url: 'az://bayou', env: { AZURE_STORAGE_CONNECTION_STRING: given } }, 'p'))
  assert.deepEqual(await store.putIfAbsent('a', []), { kind: 'created' })
  assert.equal(store.description, `az://bayou/p/ at ${mock.endpoint}`)
})

test('both tell a missing bucket, a refusal and an unknown outcome apart, and take no other page for a listing', async t => {
  const [gcs, azure] = await Promise.all([closing(t, startGcsMock()), closing(t, startAzureMock())])
  const services = [
    [gcs, 'gs', { STORAGE_EMULATOR_HOST: gcs.endpoint }, gcsError(429, 'rate'), gcsError(404, 'The specified bucket does not exist.')],
    [azure, 'az', azureVariables(azure.endpoint), azureError(503, 'ServerBusy'), azureError(404, 'ContainerNotFound')],
  ] as const
  for (const [mock, scheme, variables, busy, gone] of services) {
    await assert.rejects(openOn({ url: `${scheme}://other`, env: variables }, 'p'), { kind: 'missing-bucket', message: /create it with/ })
    const store = await closing(t, openOn({ url: `${scheme}://bayou`, env: variables }, 'p'))
    mock.rule = () => busy
    assert.partialDeepStrictEqual(await store.putIfAbsent('a', []), { kind: 'unknown' })
    mock.rule = () => (scheme === 'gs' ? gcsError(403, 'forbidden') : [403])
    await assert.rejects(store.putIfAbsent('a', []), { kind: 'denied' })
    mock.rule = () => gone
    for (const call of [() => store.get('a'), () => store.head('a'), () => store.delete(['a'])])
      await assert.rejects(call(), { kind: 'missing-bucket' })
    mock.rule = () => [200, '<html></html>']
    await assert.rejects(store.list(''), { kind: 'unavailable' })
  }
})
