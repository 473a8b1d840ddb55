/** Whole sign-ins at a real provider, which also applies the rules that Authelia, Google and Entra ID document. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { loadConfig } from '../../src/config/load.ts'
import type { SignOnInput, SignOnOutput, SignOnStep } from '../../src/contract/sign-on.ts'
import { signOnRoutes } from '../../src/http/sign-on.ts'
import { createLogger } from '../../src/logging/logging.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { portTokenVerifier } from '../../src/security/port-tokens.ts'
import { clientSecret, startProvider } from './provider.ts'
import type { ProviderOptions } from './provider.ts'

const provider = await startProvider()
after(provider.stop)
const redirectUri = `${provider.issuer}/unused`
const withIdToken = { '--sasl-oauthbearer-expected-audience': 'kafka,console' }
const offline = { '--console-oidc-scope': 'openid offline_access email' }

/** The routes of a broker that has just started. */
function start(options: ProviderOptions, given: Record<string, string> = {}) {
  provider.configure(options)
  provider.state.events.length = 0
  const client = { '--console-oidc-client-id': 'console', '--console-oidc-client-secret': options.isPublic ? '' : clientSecret }
  const flags = { ...provider.flags, ...client, '--connection-failed-authentication-delay-ms': '0', '--log-format': 'json', ...given }
  const { config } = loadConfig({ flags, environment: {} })
  const lines: { level: string; principal?: string; hint?: string }[] = []
  const log = createLogger(config, { write: line => void lines.push(JSON.parse(line)) })
  const { clock } = realEnv
  const { all } = signOnRoutes({ config, clock, log, verify: portTokenVerifier(config, clock, log) })
  async function ask<Step extends SignOnStep>(step: Step, input: SignOnInput<Step>): Promise<SignOnOutput<Step>> {
    const answer = await all.find(({ key }) => key.endsWith(step))!.answer({ caller: { clientHost: '/127.0.0.1' } } as never, input)
    return (answer as { body: SignOnOutput<Step> }).body
  }
  async function signIn(): Promise<SignOnOutput<'finish'>> {
    const { url, attempt } = await ask('begin', { redirectUri })
    return await ask('finish', { attempt, query: await provider.signIn(url, 'alice') })
  }
  return { ask, signIn, lines, warnings: () => lines.filter(({ level }) => level === 'warn') }
}

for (const [secretMethod, refusals] of [
  ['client_secret_basic', ['invalid_client']],
  ['client_secret_post', []],
] as const) {
  test(`a client that is registered for ${secretMethod} signs in, renews and signs out`, async () => {
    const { ask, signIn, warnings } = start({ secretMethod })
    const { refreshToken, idToken } = await ask('renew', { refreshToken: (await signIn()).refreshToken! })
    await ask('end', { refreshToken, idToken, redirectUri })
    assert.deepEqual([provider.state.events, warnings()], [[...refusals, 'authorization_code', 'refresh_token', 'revoked'], []])
  })
}

test('sign-ins at the same time all find the method, and a wrong secret fails with both', async () => {
  const { signIn } = start({ secretMethod: 'client_secret_basic' })
  assert.equal(new Set((await Promise.all([signIn(), signIn(), signIn()])).map(({ token }) => token)).size, 3)
  const wrong = start({}, { '--console-oidc-client-secret': 'wrong' })
  await assert.rejects(wrong.signIn(), { status: 502, message: /invalid_client/, hint: /console\.oidc\.client\.secret/ })
})

test('offline_access renews sessions at Google, and other providers get the scope as it is', async () => {
  const google = { like: 'Google', hasJwts: false } as const
  const { ask, signIn } = start(google, { ...withIdToken, ...offline })
  const renewed = await ask('renew', { refreshToken: (await signIn()).refreshToken! })
  assert.equal(renewed.token, renewed.idToken)
  assert.equal((await start(google, withIdToken).signIn()).refreshToken, null)

  const { searchParams } = new URL((await start({}, offline).ask('begin', { redirectUri })).url)
  assert.deepEqual(
    ['scope', 'prompt', 'access_type'].map(name => searchParams.get(name)),
    ['openid offline_access email', null, null],
  )
})

test('a single-page application of Entra ID is told which platform to choose', async () => {
  await assert.rejects(start({ like: 'Entra ID', isPublic: true }).signIn(), { status: 502, hint: /platform "Web"/ })
})

test('a principal that holds only for the console causes one warning, and the claim oid avoids it', async () => {
  const entra = { like: 'Entra ID', hasJwts: false } as const
  const bySub = start(entra, withIdToken)
  await bySub.signIn()
  await bySub.signIn()
  assert.equal(bySub.lines[0]!.principal, 'User:alice-at-console')
  assert.deepEqual(
    bySub.warnings().map(({ hint }) => /sub\.claim\.name.*"oid"/.test(hint!)),
    [true],
  )
  const byOid = start(entra, { ...withIdToken, '--sasl-oauthbearer-sub-claim-name': 'oid' })
  await byOid.signIn()
  assert.deepEqual([byOid.lines[0]!.principal, byOid.warnings()], ['User:oid-alice', []])
  const plain = start({ hasJwts: false }, withIdToken)
  await plain.signIn()
  assert.deepEqual(plain.warnings(), [])
})
