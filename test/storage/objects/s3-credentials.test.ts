/** Credentials that expire, are rotated, or come from a source that hangs. S3 and STS are servers of this test. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, beforeEach, test } from 'node:test'
import type { TestContext } from 'node:test'
import { CredentialCache } from '../../../storage/objects/bucket/credential-cache.ts'
import type { ObjectStore } from '../../../storage/objects/object-store.ts'
import { openStore } from '../../../storage/objects/open-store.ts'
import { defaultChain } from '../../../storage/objects/s3/credentials.ts'
import type { S3Credentials } from '../../../storage/objects/s3/credentials.ts'
import { SimulatedEnv, testEnv } from '../../support/env.ts'

const folder = mkdtempSync(join(tmpdir(), 'bayou-credentials-'))
after(() => rmSync(folder, { recursive: true }))
const [configFile, credentialsFile, tokenFile] = ['config', 'credentials', 'token'].map(name => join(folder, name)) as [
  string,
  string,
  string,
]

beforeEach(() => {
  for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) delete process.env[name]
  Object.assign(process.env, {
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_CONFIG_FILE: configFile,
    AWS_SHARED_CREDENTIALS_FILE: credentialsFile,
  })
  for (const file of [configFile, credentialsFile]) writeFileSync(file, '')
})

let aheadMs = 0
const real = testEnv()
const env = { ...real, clock: { ...real.clock, now: () => real.clock.now() + aheadMs, monotonic: () => real.clock.monotonic() + aheadMs } }

async function serve(t: TestContext, handle: (request: IncomingMessage, response: ServerResponse) => unknown): Promise<string> {
  const server = createServer((request, response) => request.resume().on('end', () => handle(request, response)))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** `refusal` returns the status and the code with which a request fails. */
async function open(t: TestContext, refusal: (token: unknown) => readonly [number, string] | null): Promise<ObjectStore> {
  const endpoint = await serve(t, ({ headers, method }, response) => {
    const refused = refusal(headers['x-amz-security-token'])
    if (refused !== null) return response.writeHead(refused[0]).end(`<Error><Code>${refused[1]}</Code></Error>`)
    response.setHeader('etag', '"1"')
    response.end(method === 'POST' ? '<DeleteResult/>' : '<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>')
  })
  const store = await openStore('s3://bucket/p', env, { s3: { endpoint, region: 'us-east-1' } })
  t.after(() => store.close())
  return store
}

const sources: Record<string, (token: string) => void> = {
  file: token => writeFileSync(credentialsFile, `[default]\naws_access_key_id=a\naws_secret_access_key=b\naws_session_token=${token}\n`),
  process(token) {
    writeFileSync(configFile, `[default]\ncredential_process = cat ${tokenFile}\n`)
    writeFileSync(tokenFile, JSON.stringify({ Version: 1, AccessKeyId: 'a', SecretAccessKey: 'b', SessionToken: token }))
  },
}

for (const [source, renew] of Object.entries(sources)) {
  test(`every kind of request gets new credentials from a ${source} when the store refuses the old ones`, async t => {
    let valid = 0
    let refusal: readonly [number, string] = [400, 'ExpiredToken']
    renew(`t${valid}`)
    const store = await open(t, token => (token === `t${valid}` ? null : refusal))
    const cases: [() => Promise<unknown>, typeof refusal][] = [
      [() => store.put('a', []), [400, 'ExpiredToken']],
      [() => store.get('a'), [400, 'TokenRefreshRequired']],
      [() => store.head('a'), [400, 'ExpiredToken']],
      [() => store.list(''), [400, 'ExpiredToken']],
      [() => store.delete(['a']), [403, 'InvalidAccessKeyId']],
      [
        async () =>
          assert.deepEqual([(await store.putIfAbsent('a', [])).kind, (await store.putIfAbsent('a', [])).kind], ['unknown', 'created']),
        [403, 'SignatureDoesNotMatch'],
      ],
    ]
    for (const [request, given] of cases) {
      aheadMs += 1000
      refusal = given
      renew(`t${++valid}`)
      await request()
    }
    aheadMs += 1000
    valid++
    await assert.rejects(store.get('a'), { kind: 'denied' }, 'the source has no others')
  })
}

test('a start outlasts passing failures of S3', async t => {
  sources['file']!('t')
  const failures: [number, string][] = [
    [503, 'SlowDown'],
    [500, 'InternalError'],
  ]
  await open(t, () => failures.shift() ?? null)
  assert.deepEqual(failures, [])
})

test('a request to STS that hangs is closed, and STS is asked again', async t => {
  const hanging: Promise<unknown>[] = []
  writeFileSync(tokenFile, 'jwt')
  const sts = await serve(t, (_, response) => {
    if (hanging.length === 0) return hanging.push(once(response, 'close'))
    const keys = '<AccessKeyId>a</AccessKeyId><SecretAccessKey>b</SecretAccessKey><SessionToken>t</SessionToken>'
    const result = `<Credentials>${keys}<Expiration>2999-01-01T00:00:00Z</Expiration></Credentials>`
    return response.end(`<Response><AssumeRoleWithWebIdentityResult>${result}</AssumeRoleWithWebIdentityResult></Response>`)
  })
  const role = 'arn:aws:iam::111111111111:role/test'
  Object.assign(process.env, { AWS_ENDPOINT_URL_STS: sts, AWS_WEB_IDENTITY_TOKEN_FILE: tokenFile, AWS_ROLE_ARN: role })
  assert.equal((await defaultChain('us-east-1', 3000)()).sessionToken, 't')
  assert.equal((await Promise.all(hanging)).length, 1)
})

test('while a lookup hangs, valid credentials are used; then requests fail in time, until a new lookup succeeds', async () => {
  const sim = new SimulatedEnv(1)
  const { clock } = sim
  let lookups = 0
  let isHanging = false
  const lookUp = async (): Promise<S3Credentials> => {
    const accessKeyId = `key ${++lookups}`
    if (isHanging) await new Promise(() => undefined)
    return { accessKeyId, secretAccessKey: 's', expiration: new Date(clock.now() + 3_600_000) }
  }
  const cache = new CredentialCache(lookUp, clock, 10_000)
  const story = async (): Promise<void> => {
    await Promise.all([cache.get(), cache.get()])
    await clock.sleep(3_299_000)
    await cache.get()
    assert.equal(lookups, 1)
    isHanging = true
    for (let second = 0; second < 300; second++) {
      await clock.sleep(1000)
      const beforeMs = clock.monotonic()
      assert.deepEqual([(await cache.get()).accessKeyId, clock.monotonic()], ['key 1', beforeMs])
    }
    assert.ok(lookups > 3 && lookups < 12, `${lookups} lookups`)
    await clock.sleep(70_000)
    const beforeMs = clock.monotonic()
    await assert.rejects(cache.get(), { kind: 'timeout', message: /source of credentials did not answer/ })
    assert.equal(clock.monotonic() - beforeMs, 10_000)
    isHanging = false
    await clock.sleep(60_000)
    assert.equal((await cache.get()).accessKeyId, `key ${lookups}`)
  }
  await sim.run(story())
})

test('many refusals cause one lookup a second', async () => {
  const sim = new SimulatedEnv(1)
  let lookups = 0
  const cache = new CredentialCache(async () => (lookups++, { accessKeyId: 'a', secretAccessKey: 'b' }), sim.clock, 10_000)
  const story = async (): Promise<void> => {
    for (let i = 0; i < 250; i++) {
      assert.equal(await cache.replace(await cache.get()), false)
      await sim.clock.sleep(10)
    }
  }
  await sim.run(story())
  assert.equal(lookups, 3)
})
