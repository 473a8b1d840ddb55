/** Tokens of a real provider on the HTTP port, and the steps of a sign-in where they fail. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { UnsecuredJWT } from 'jose'
import { loadConfig } from '../../src/config/load.ts'
import { fails, bayou, output } from '../cli/support.ts'
import { AUTHORIZER } from '../security/support.ts'
import { TestCluster } from '../support/cluster.ts'
import { startProvider } from './provider.ts'

const provider = await startProvider()
provider.configure()
const cluster = await TestCluster.start(1, {
  flags: {
    ...provider.flags,
    '--listeners': 'SASL_PLAINTEXT://127.0.0.1:0,INNER://127.0.0.1:0',
    '--listener-security-protocol-map': 'SASL_PLAINTEXT:SASL_PLAINTEXT,INNER:SASL_PLAINTEXT',
    '--listener-name': '{"inner.sasl.oauthbearer.unsecured.tokens.enable": true}',
    '--http-auth': 'basic',
    '--sasl-users': 'bob:his-password',
    '--authorizer-class-name': AUTHORIZER,
    '--super-users': 'User:alice',
    '--acls': 'TOPIC:LITERAL:open ALLOW READ * User:bob',
    '--connection-failed-authentication-delay-ms': '0',
    '--console-oidc-client-id': 'console',
    '--console-oidc-client-secret': 'not the secret',
  },
})
after(() => cluster.stop().finally(provider.stop))
const broker = cluster.brokers[0]!
const url = `http://127.0.0.1:${broker.addresses.http!.port}`
const [alice, bob] = [await provider.tokenOf('alice'), await provider.tokenOf('bob')]

async function call(token: string | null, path: string, body?: object) {
  const headers = { ...(token !== null && { authorization: `Bearer ${token}` }), 'content-type': 'application/json' }
  const response = await fetch(url + path, { headers, ...(body && { method: 'POST', body: JSON.stringify(body) }) })
  return { status: response.status, text: await response.text() }
}

async function refused(answer: ReturnType<typeof call>, status: number, reason: RegExp): Promise<void> {
  assert.match((await answer).text, reason)
  assert.equal((await answer).status, status)
}

test('while the provider is down, tokens and sign-ins are asked to try again', async t => {
  provider.state.isDown = true
  t.after(() => (provider.state.isDown = false))
  await refused(call(null, '/sign-on/begin', { redirectUri: `${url}/` }), 503, /cannot be read: status 503.*expected\.issuer/)
  const other = await TestCluster.start(1, { flags: provider.flags })
  t.after(() => other.stop())
  const headers = { authorization: `Bearer ${alice}` }
  assert.equal((await fetch(`http://127.0.0.1:${other.brokers[0]!.addresses.http!.port}/api/v1/session`, { headers })).status, 503)
})

test('a token is the same principal with the same ACLs in every dialect', async () => {
  for (const name of ['open', 'closed']) {
    assert.equal((await call(alice, '/api/v1/topics', { name })).status, 200)
    assert.equal((await call(alice, `/subjects/${name}-value/versions`, { schema: '"string"' })).status, 200)
  }
  for (const path of ['/api/v1/topics', '/v1/topics', '/subjects', '/iceberg/v1/namespaces/topics/tables']) {
    const seen = async (token: string) => new Set((await call(token, path)).text.match(/(?<=")(open|closed)(?="|-value)/g))
    assert.deepEqual([await seen(alice), await seen(bob)], [new Set(['open', 'closed']), new Set(['open'])], path)
    assert.equal((await call(null, path)).status, 401)
  }
  assert.deepEqual([(await call(alice, '/metrics')).status, (await call(bob, '/metrics')).status], [200, 403])
  assert.match((await call(bob, '/api/v1/session')).text, /"principal":"User:bob","authentication":"oauth"/)
  assert.equal((await call(bob, '/api/v1/topics', { name: 'his' })).status, 403)
})

test('the command line takes one token for either port', async () => {
  for (const target of [{ BAYOU_URL: url }, { BAYOU_BROKER: broker.address }])
    assert.deepEqual((await output({ ...target, BAYOU_TOKEN: bob }, 'topics list')).match(/open|closed/g), ['open'])
  await fails(bayou({ BAYOU_URL: url, BAYOU_TOKEN: await provider.tokenOf('bob', 'mail') }, 'topics list'), 1, /'aud' claim/)
})

test('tokens for another service, changed ones, and those of a single listener without signatures are refused', async () => {
  await refused(call(await provider.tokenOf('alice', 'mail'), '/api/v1/session'), 401, /aud/)
  const [header, , signature] = bob.split('.')
  await refused(call([header, alice.split('.')[1], signature].join('.'), '/api/v1/session'), 401, /signature/)
  const unsigned = new UnsecuredJWT({ sub: 'alice', iss: provider.issuer, aud: 'kafka' }).setExpirationTime('1 hour').encode()
  assert.equal((await call(unsigned, '/api/v1/session')).status, 401)
})

test('a token cannot be exchanged for one of the catalog, which would outlive it', async () => {
  const body = new URLSearchParams({ grant_type: 'urn:ietf:params:oauth:grant-type:token-exchange' })
  const response = await fetch(`${url}/iceberg/v1/oauth/tokens`, { method: 'POST', body, headers: { authorization: `Bearer ${bob}` } })
  assert.equal(response.status, 400)
})

test('a stream ends when its token expires', async t => {
  provider.state.lifeSeconds = 2
  t.after(() => (provider.state.lifeSeconds = 3600))
  const token = await provider.tokenOf('bob')
  // The broker resets the connection. On a busy machine, the token can expire before the stream begins.
  const ended = await call(token, '/api/v1/topics/open/records/follow').then(
    ({ status }) => status,
    () => 'reset',
  )
  assert.ok(ended === 'reset' || ended === 401)
  await refused(call(token, '/api/v1/session'), 401, /exp/)
})

test('a failed step of a sign-in names the setting to check, and no secret', async () => {
  const { attempt, url: page } = JSON.parse((await call(null, '/sign-on/begin', { redirectUri: `${url}/` })).text)
  assert.equal(new URL(page).searchParams.get('code_challenge_method'), 'S256')
  const finish = (state: string) => call(null, '/sign-on/finish', { attempt, query: `?code=x&state=${state}&iss=${provider.issuer}` })
  await refused(finish('another'), 401, /state.*Sign in again/)
  await refused(finish(attempt.state), 502, /^(?!.*not the secret).*invalid_client.*console\.oidc\.client\.secret/)
  await refused(call(null, '/sign-on/begin', { redirectUri: 'javascript:alert(1)' }), 400, /redirectUri/)
})

test('settings for a sign-in that cannot work stop the start', () => {
  const load = (flags: Record<string, string>) => () =>
    loadConfig({ flags: { ...provider.flags, '--console-oidc-client-id': 'console', ...flags }, environment: {} })
  assert.deepEqual(load({})().warnings, [])
  assert.throws(load({ '--http-auth': 'none' }), /requires http.auth/)
  assert.throws(load({ '--sasl-oauthbearer-expected-issuer': '' }), /identity provider URL/)
  assert.throws(load({ '--sasl-enabled-mechanisms': 'PLAIN' }), /listener with OAUTHBEARER/)
  assert.throws(load({ '--console-oidc-scope': 'email' }), /scopes that include openid/)
})
