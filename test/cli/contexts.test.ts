/** `bayou context`, and which credentials go to which address. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { rootCertificates } from 'node:tls'
import { targetOf } from '../../src/cli/client/target.ts'
import { bayou, fails, output } from './support.ts'

async function saved(t: TestContext) {
  const env = { HOME: mkdtempSync(join(tmpdir(), 'bayou-contexts-')) }
  t.after(() => rmSync(env.HOME, { recursive: true }))
  await output(env, 'context save prod --bootstrap-server prod:1 --url prod:2 --user alice --password secret1')
  await output(env, 'context save test --url http://bob:secret2@test:2')
  await output(env, 'context save ask --broker ask:1 --user carol')
  await output(env, 'context use prod')
  return env
}

/** The host, and what it would be sent. */
async function sent(options: object, environment: Record<string, string>): Promise<string> {
  const { kafka, http } = await targetOf(options, environment, async () => 'asked')
  if (kafka !== null) return `${kafka.addresses[0]!.host} ${kafka.login === null ? kafka.token : Object.values(kafka.login).join(':')}`
  return `${new URL(http!.url).hostname} ${http!.authorization?.replace(/^Basic (.*)/, (_, pair) => atob(pair)) ?? null}`
}

test('contexts are private, and no output has their secrets', async t => {
  const env = await saved(t)
  const path = join(env.HOME, '.config/bayou/contexts.json')
  assert.equal(statSync(path).mode & 0o777, 0o600)
  assert.match(await output(env, 'context'), /^\* +prod +prod:1 +prod:2 +alice$/m)
  for (const line of ['context list', 'context list --json', 'context use test --json'])
    assert.doesNotMatch(await output(env, line), /secret/)
  await fails(bayou(env, 'context use other'), 2, /no context other/)
  await fails(bayou(env, 'context save other --user a'), 2, /needs --broker/)
  await output(env, 'context delete test')
  assert.equal(await sent({}, env), '127.0.0.1 null')
  writeFileSync(path, '{"password": "secret1" ')
  await fails(bayou(env, 'topics list'), 2, /^bayou: \S+ is not a valid file of contexts\n[^\n]*\n$/)
})

test('credentials go only to their own cluster', async t => {
  const env = await saved(t)
  const other = { ...env, BAYOU_BROKER: 'other:1', BAYOU_USER: 'dave', BAYOU_PASSWORD: 'secret3', BAYOU_HTTP_TOKEN: 'secret4' }
  const cases = [
    [{}, env, 'prod alice:secret1'],
    [{ context: 'test' }, env, 'test bob:secret2'],
    [{}, { ...env, BAYOU_CONTEXT: 'ask' }, 'ask carol:asked'],
    [{}, { ...env, BAYOU_CONTEXT: 'ask', BAYOU_PASSWORD: 'typed' }, 'ask carol:typed'],
    [{ context: 'ask' }, { ...env, BAYOU_CONTEXT: 'prod', BAYOU_PASSWORD: 'typed' }, 'ask carol:asked'],
    [{ user: 'erin' }, env, 'prod erin:asked'],
    [{ token: 't' }, env, 'prod t'],
    [{ broker: 'given:1' }, env, 'given null'],
    [{}, { ...env, BAYOU_URL: 'given:2' }, 'given null'],
    [{}, other, 'other dave:secret3'],
    [{ url: 'http://other:2' }, other, 'other dave:secret3'],
    [{ broker: 'other:1' }, other, 'other dave:secret3'],
    [{ broker: 'other:3' }, other, 'other null'],
    [{ url: 'given:2' }, other, 'given null'],
    [{ context: 'ask' }, other, 'ask carol:asked'],
    [{ broker: 'given:1' }, { BAYOU_USER: 'dave', BAYOU_PASSWORD: 'secret3' }, 'given dave:secret3'],
    [{ broker: 'given:1', user: 'erin' }, { BAYOU_BROKER: 'other:1', BAYOU_PASSWORD: 'typed' }, 'given erin:typed'],
    [{ context: 'ask' }, { ...env, BAYOU_BROKER: 'other:1', BAYOU_PASSWORD: 'typed' }, 'ask carol:asked'],
  ] as const
  for (const [options, environment, expected] of cases) assert.equal(await sent(options, environment), expected, JSON.stringify(options))
  await assert.rejects(sent({ context: 'prod', url: 'given:2' }, env), /--context cannot be used with/)
})

test('the variables of another cluster do not change whether a context uses TLS', async t => {
  const env = { ...(await saved(t)), BAYOU_BROKER: 'other:1' }
  const ca = join(env.HOME, 'ca.pem')
  writeFileSync(ca, rootCertificates[0]!)
  await output(env, ['context', 'save', 'safe', '--url', 'safe:2', '--tls-ca', ca, '--token', 'secret'])
  assert.equal((await targetOf({ context: 'safe' }, { ...env, BAYOU_TLS: 'false' })).http!.url, 'https://safe:2')
  assert.equal((await targetOf({ context: 'safe' }, { HOME: env.HOME, BAYOU_TLS: 'false' })).http!.url, 'https://safe:2')
  assert.equal((await targetOf({ context: 'prod' }, { ...env, BAYOU_TLS_CA: ca })).http!.url, 'http://prod:2')
})
