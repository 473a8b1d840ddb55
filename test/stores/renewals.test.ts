/** Certificate authorities and keys that are replaced while a store is open. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { BucketClient } from '../../storage/objects/bucket/bucket-client.ts'
import { CredentialCache } from '../../storage/objects/bucket/credential-cache.ts'
import { defaultChain, trustedAuthorities } from '../../storage/objects/s3/credentials.ts'
import { createAuthority, folderWith } from '../support/certificates.ts'
import { testEnv } from '../support/env.ts'
import { serve } from './mocks/mock-server.ts'

for (const variable of ['AWS_CA_BUNDLE', 'NODE_EXTRA_CA_CERTS'])
  test(`a new connection trusts what the file in ${variable} has now`, async t => {
    const [old, renewed] = await Promise.all([createAuthority('Old'), createAuthority('Renewed')])
    const server = await serve(() => [200, '', { connection: 'close' }], await renewed.issue([{ shortName: 'CN', value: 'store' }]))
    t.after(() => server.close())
    const file = join(await folderWith(t, { 'ca.crt': old.cert }), 'ca.crt')
    const env = { ...testEnv(), variables: { [variable]: file } }
    const client = new BucketClient(new URL(server.endpoint), env, {
      authorities: trustedAuthorities(env.variables),
      isServiceError: () => true,
    })
    t.after(() => client.close())
    const credentials = new CredentialCache(async () => ({}), env.clock, 60_000)
    const statusWith = async (bundle: string): Promise<number> => {
      writeFileSync(file, bundle)
      const authentication = { credentials, sign: () => ({ path: '/', headers: { host: 'store' } }), isRefused: () => false }
      return (await client.send({ doing: 'get', method: 'GET', path: '/' }, authentication)).status
    }
    await assert.rejects(statusWith(old.cert), /certificate/)
    assert.equal(await statusWith(`${old.cert}\n${renewed.cert}`), 200)
    assert.equal(await statusWith(''), 200, 'a file that is being written changes nothing')
    await assert.rejects(statusWith(old.cert), /certificate/)
  })

test('keys in files are read at each lookup, and an empty file is named', async t => {
  const folder = await folderWith(t, { id: 'a\n', secret: 'b' })
  const [id, secret, token] = ['id', 'secret', 'token'].map(name => join(folder, name))
  const lookUp = defaultChain('us-east-1', 60_000, {
    AWS_ACCESS_KEY_ID_FILE: id,
    AWS_SECRET_ACCESS_KEY_FILE: secret,
    AWS_SESSION_TOKEN_FILE: token,
  })
  assert.deepEqual(await lookUp(), { accessKeyId: 'a', secretAccessKey: 'b', sessionToken: undefined })
  writeFileSync(token!, 'c')
  assert.equal((await lookUp()).sessionToken, 'c')
  writeFileSync(secret!, '')
  await assert.rejects(lookUp(), { kind: 'denied', message: 'AWS_SECRET_ACCESS_KEY_FILE cannot be used: the file is empty' })
})
