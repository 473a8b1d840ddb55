/** Tokens while the keys of the authorization server change or cannot be read. */
import assert from 'node:assert/strict'
import { generateKeyPairSync, sign } from 'node:crypto'
import { once } from 'node:events'
import { rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { pathToFileURL } from 'node:url'
import { SignJWT, exportJWK, generateKeyPair } from 'jose'
import { defaultConfig } from '../../src/config/settings.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { tokenVerifier } from '../../src/security/oauth-tokens.ts'
import { recordingLogger } from '../server/harness.ts'
import { folderWith } from '../support/certificates.ts'

async function signer(kid: string) {
  const { publicKey, privateKey } = await generateKeyPair('ES256')
  const token = await new SignJWT({ sub: kid }).setProtectedHeader({ alg: 'ES256', kid }).setExpirationTime('1 hour').sign(privateKey)
  return { token, jwks: JSON.stringify({ keys: [{ ...(await exportJWK(publicKey)), kid }] }) }
}
const [old, next] = [await signer('old'), await signer('next')]
const refreshMs = 60_000

/** Its time passes only when the test says so. */
function verifierOf(url: string) {
  const { log, lines } = recordingLogger()
  const time = { ms: 0, waitsEnd: false }
  const sleep = () => (time.waitsEnd ? Promise.resolve() : new Promise(() => undefined))
  const clock = { now: () => realEnv.clock.now(), monotonic: () => time.ms, sleep }
  const settings = defaultConfig({ 'sasl.oauthbearer.jwks.endpoint.url': url, 'sasl.oauthbearer.jwks.endpoint.refresh.ms': refreshMs })
  const verify = tokenVerifier(settings, clock, log)
  return { time, lines, verify, accepts: async ({ token }) => (await verify(token)).kind === 'verified' }
}

test('known keys stay in force while the server fails, and a removed key does not', async t => {
  let answer = response => response.writeHead(503).end()
  let requests = 0
  const server = createServer((_request, response) => answer(response, requests++))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())
  const { time, lines, accepts } = verifierOf(`http://127.0.0.1:${server.address().port}/keys`)
  assert.equal(await accepts(old), false)
  answer = response => response.end(old.jwks)
  time.ms += 1000
  assert.equal(await accepts(old), true)

  for (answer of [response => response.writeHead(503).end(), response => response.end('<html>'), response => response.destroy()]) {
    time.ms += refreshMs
    const before = requests
    assert.deepEqual([await accepts(old), await accepts(next), await accepts(old), requests - before], [true, false, true, 1])
  }
  assert.deepEqual(
    lines.map(({ message }) => message.split(': ')[1]),
    ['all tokens are refused', 'the known ones stay in force'],
  )

  // A server that hangs does not hold clients up.
  const hanging = new Promise(resolve => (answer = resolve))
  Object.assign(time, { ms: time.ms + 1000, waitsEnd: true })
  assert.equal(await accepts(old), true)
  time.waitsEnd = false
  const late = accepts(next)
  ;(await hanging).end(next.jwks)
  assert.deepEqual([await late, await accepts(old)], [true, false])

  // A new key counts before the refresh is due.
  answer = response => response.end(old.jwks)
  time.ms += 10_000
  assert.equal(await accepts(old), true)
})

test('the same holds for a file', async t => {
  const path = join(await folderWith(t, { 'keys.json': old.jwks }), 'keys.json')
  const { time, accepts } = verifierOf(pathToFileURL(path).href)
  await rm(path)
  time.ms += refreshMs
  assert.equal(await accepts(old), true)
  await writeFile(path, next.jwks)
  time.ms += refreshMs
  assert.deepEqual([await accepts(old), await accepts(next)], [false, true])
})

/** Signs without the library, which refuses short keys. */
function rsaSigner(kid?: string, modulusLength = 2048) {
  const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength })
  const parts = [
    { alg: 'RS256', kid },
    { sub: 'ann', exp: Math.floor(Date.now() / 1000) + 3600 },
  ]
  const signed = parts.map(part => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.')
  const token = `${signed}.${sign('sha256', Buffer.from(signed), privateKey).toString('base64url')}`
  return { token, key: { ...publicKey.export({ format: 'jwk' }), kid } }
}

async function verifierWith(t: TestContext, ...keys: object[]) {
  const path = join(await folderWith(t, { 'keys.json': JSON.stringify({ keys }) }), 'keys.json')
  return verifierOf(pathToFileURL(path).href)
}

for (const kid of ['twice', undefined])
  test(`a token ${kid ? 'whose key id is listed twice' : 'without a key id'} is checked against each key`, async t => {
    const [short, first, second, foreign] = [rsaSigner(kid, 1024), rsaSigner(kid), rsaSigner(kid), rsaSigner(kid)]
    const { accepts } = await verifierWith(t, short.key, first.key, second.key)
    assert.deepEqual(await Promise.all([first, second, foreign, short].map(accepts)), [true, true, false, false])
  })

test('a key that also names the operation sign is used, and a short or damaged one is refused and logged', async t => {
  const [both, short, damaged] = [rsaSigner('both'), rsaSigner('short', 1024), rsaSigner('damaged')]
  const keys = [{ ...both.key, key_ops: ['sign', 'verify'] }, short.key, { ...damaged.key, n: undefined }]
  const { accepts, verify, lines } = await verifierWith(t, ...keys)
  assert.deepEqual([await accepts(both), lines.length], [true, 0])
  for (const { token } of [short, damaged]) {
    const { reason, isTransient } = await verify(token)
    assert.match(reason, /its key cannot be used/)
    assert.equal(isTransient, undefined)
  }
  assert.deepEqual(
    lines.map(({ message }) => message),
    ['a key for tokens cannot be used: its tokens are refused'],
  )
})

test('redirects to the keys are followed, and the log names the status of a failure', async t => {
  const targets = { '/moved': '/keys', '/loop': '/loop', '/file': 'file:///keys.json' }
  const server = createServer(({ url }, response) => {
    if (url === '/keys') response.end(old.jwks)
    else response.writeHead(url in targets ? 302 : 404, { location: targets[url] ?? '' }).end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())
  const at = (path: string) => verifierOf(`http://127.0.0.1:${server.address().port}${path}`)
  assert.equal(await at('/moved').accepts(old), true)
  for (const [path, reason] of [
    ['/loop', /302 after 5 redirects/],
    ['/file', /302, with a redirect to file:/],
    ['/none', /status 404/],
  ] as const) {
    const { accepts, lines } = at(path)
    assert.equal(await accepts(old), false)
    assert.match(JSON.stringify(lines), reason)
  }
})

test('the keys are requested through HTTPS_PROXY', async t => {
  const asked: string[] = []
  const proxy = createServer().on('connect', ({ url, headers }, socket) => {
    asked.push(`${url} ${headers['proxy-authorization']}`)
    socket.end('HTTP/1.1 403 Forbidden\r\n\r\n')
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  t.after(() => proxy.close())
  const variables = { https_proxy: `http://user:p%40ss@127.0.0.1:${proxy.address().port}`, no_proxy: 'other.test' }
  t.mock.property(process, 'env', { ...process.env, ...variables })
  assert.equal(await verifierOf('https://login.test/keys').accepts(old), false)
  assert.deepEqual(asked, [`login.test:443 Basic ${btoa('user:p@ss')}`])
})
