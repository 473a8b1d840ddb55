/** HTTPS_PROXY, NO_PROXY and AWS_CA_BUNDLE, with a store, a proxy and an authority of the test. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import { connect } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import { join } from 'node:path'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { credentials } from '../../scripts/s3-bucket.ts'
import { HttpPool } from '../../storage/objects/http/http-pool.ts'
import { Patience } from '../../storage/objects/http/patience.ts'
import { proxyFor } from '../../storage/objects/http/route.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import { defaultChain, trustedAuthorities } from '../../storage/objects/s3/credentials.ts'
import { createAuthority, folderWith } from '../support/certificates.ts'
import { realClock, testEnv } from '../support/env.ts'
import { serve } from './mocks/mock-server.ts'
import { startS3Mock } from './mocks/s3.ts'

for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) delete process.env[name]
Object.assign(process.env, { AWS_EC2_METADATA_DISABLED: 'true', AWS_CONFIG_FILE: '/dev/null', AWS_SHARED_CREDENTIALS_FILE: '/dev/null' })

const authority = await createAuthority()
const tls = await authority.issue([{ shortName: 'CN', value: 'store' }], { hosts: ['store.test'] })
/** Only the proxy of the test knows this name. */
const remote = 'https://store.test'
const bundle = async (t: TestContext): Promise<string> => join(await folderWith(t, { ca: authority.cert.replaceAll('\n', '\r\n') }), 'ca')

/** Leads every tunnel to the server, whatever name is asked for. */
async function startProxy(t: TestContext, server: string, scheme = 'http'): Promise<{ url: string; targets: string[] }> {
  const targets: string[] = []
  const proxy = (scheme === 'http' ? createServer() : createSecureServer(tls)).on('connect', (request: IncomingMessage, socket: Socket) => {
    socket.on('error', () => socket.destroy())
    if (request.headers['proxy-authorization'] !== `Basic ${btoa('user:p@ss')}`) return void socket.end('HTTP/1.1 407 No\r\n\r\n')
    targets.push(request.url!)
    const inner = connect(Number(new URL(server).port), '127.0.0.1').on('error', () => socket.destroy())
    socket.write('HTTP/1.1 200 Connection established\r\n\r\n')
    socket.pipe(inner).pipe(socket)
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  t.after(() => proxy.close())
  return { url: `${scheme}://user:p%40ss@127.0.0.1:${(proxy.address() as AddressInfo).port}`, targets }
}

for (const scheme of ['http', 'https']) {
  test(`requests use the tunnels of a proxy with ${scheme}, to a store with a private authority`, async t => {
    const mock = await startS3Mock({ tls })
    t.after(() => mock.close())
    const proxy = await startProxy(t, mock.endpoint, scheme)
    const variables = { HTTPS_PROXY: proxy.url, AWS_CA_BUNDLE: await bundle(t) }
    const store = await openStore('s3://bayou', { ...testEnv(), variables }, { s3: { endpoint: remote, region: 'us-east-1', credentials } })
    t.after(() => store.close())
    const body = Buffer.alloc(3_000_000, 'abcdefg')
    await store.put('a', [body])
    assert.ok(body.equals((await store.get('a'))!))
    await store.delete(['a'])
    const host = 'store.test:443'
    assert.deepEqual(proxy.targets, [host, host], 'one for objects, and one for listings and deletions')
  })
}

test('a refusal of the proxy, an unknown authority and a wrong name are errors without the password', async t => {
  const server = await serve(() => [200], tls)
  t.after(() => server.close())
  const { url } = await startProxy(t, server.endpoint)
  const authorities = trustedAuthorities({ AWS_CA_BUNDLE: await bundle(t) })
  const cases = [
    [{ proxy: new URL(url.replace('p%40ss', 'wrong')) }, /the proxy 127\.0\.0\.1:\d+ opened no tunnel to [\d.:]+ status 407$/],
    [{ proxy: new URL(url) }, /certificate/],
    [{ proxy: new URL(url), authorities, origin: 'https://127.0.0.2:1' }, /does not match/],
  ] as const
  for (const [route, message] of cases) {
    const pool = new HttpPool({ origin: server.endpoint, clock: realClock, connectionsMax: 1, patience: new Patience(60_000), ...route })
    await assert.rejects(pool.request({ method: 'GET', path: '/', headers: { host: 'a' }, body: [] }), message)
    pool.close()
  }
  assert.throws(() => trustedAuthorities({ AWS_CA_BUNDLE: import.meta.dirname }), { kind: 'invalid', message: /AWS_CA_BUNDLE/ })
})

test('STS is asked through the proxy, too, unless it is local', async t => {
  const keys = '<AccessKeyId>a</AccessKeyId><SecretAccessKey>b</SecretAccessKey><SessionToken>t</SessionToken>'
  const result = `<AssumeRoleWithWebIdentityResult><Credentials>${keys}</Credentials></AssumeRoleWithWebIdentityResult>`
  const sts = await serve(() => [200, `<Response>${result}</Response>`], tls)
  t.after(() => sts.close())
  const proxy = await startProxy(t, sts.endpoint)
  const [token, role] = [join(await folderWith(t, { token: 'jwt' }), 'token'), 'arn:aws:iam::111111111111:role/test']
  Object.assign(process.env, { AWS_ENDPOINT_URL_STS: remote, AWS_WEB_IDENTITY_TOKEN_FILE: token, AWS_ROLE_ARN: role })
  const variables = { HTTPS_PROXY: proxy.url, AWS_CA_BUNDLE: await bundle(t) }
  assert.equal((await defaultChain('us-east-1', 60_000, variables, trustedAuthorities(variables))()).sessionToken, 't')
  assert.deepEqual(proxy.targets, ['store.test:443'])
  process.env['AWS_ENDPOINT_URL_STS'] = sts.endpoint
  for (const HTTPS_PROXY of [proxy.url, 'socks5://127.0.0.1:1']) {
    const local = { ...variables, HTTPS_PROXY, AWS_ENDPOINT_URL_STS: sts.endpoint }
    assert.equal((await defaultChain('us-east-1', 60_000, local, trustedAuthorities(local))()).sessionToken, 't')
  }
  assert.equal(proxy.targets.length, 1)
})

test('NO_PROXY names domains, addresses, networks and ports', () => {
  const isDirect = (url: string, exceptions: string) =>
    proxyFor(new URL(url), { https_proxy: 'proxy:3128', NO_PROXY: exceptions }) === undefined
  const cases = [
    [
      'https://s3.example.com',
      ['*', 'example.com', '.example.com', '*.example.com', 'a, S3.Example.com:443'],
      ['', 'ample.com', 'example.com:80'],
    ],
    [
      'https://192.0.2.3:9000',
      ['192.0.2.3', '192.0.0.0/8', '192.0.2.3:9000'],
      ['2.3', '192.0.0.0/24', '192.0.0.0/33', '::/0', '192.0.0.0/'],
    ],
    ['https://[2001:db8::1]', ['2001:db8::1', '[2001:db8::1]:443', '2001:db8::/32'], ['2001:db8::2']],
    ['http://s3.example.com', [''], []],
  ] as const
  for (const [url, direct, proxied] of cases) {
    for (const exceptions of direct) assert.ok(isDirect(url, exceptions), exceptions)
    for (const exceptions of proxied) assert.ok(!isDirect(url, exceptions), exceptions)
  }
  assert.throws(
    () => proxyFor(new URL(remote), { HTTPS_PROXY: 'socks5://u:secret@b' }),
    /^StoreError: HTTPS_PROXY is no URL with http: or https:$/,
  )
})

test('a local store is reached directly, as it was before proxies were used', () => {
  const isDirect = (host: string): boolean => proxyFor(new URL(`https://${host}:9000`), { HTTPS_PROXY: 'proxy:3128' }) === undefined
  const names = ['localhost', 'minio', 'a.localhost', 'minio.data.svc', 'minio.data.svc.cluster.local.', 'host.docker.internal']
  for (const host of [...names, '127.0.0.2', '10.1.2.3', '172.31.0.1', '192.168.1.1', '[::1]', '[fd00::1]']) assert.ok(isDirect(host), host)
  for (const host of ['s3.amazonaws.com', 'local.example.com', '172.32.0.1', '[2001:db8::1]']) assert.ok(!isDirect(host), host)
})
