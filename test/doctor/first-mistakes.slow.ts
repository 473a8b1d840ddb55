/** The start and the doctor name the remedy of each usual mistake, with a real MinIO. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { createServer as createPlainServer, request } from 'node:http'
import { createServer } from 'node:https'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { findMinio, freePort } from '../../scripts/minio.ts'
import { credentials } from '../../scripts/s3-bucket.ts'
import { defaultConfig } from '../../src/config/settings.ts'
import { storeFailure } from '../../src/doctor/store.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { explain } from '../../src/start/start-error.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import { describeError } from '../../storage/objects/s3/errors.ts'
import { scratch } from '../package/support.ts'
import { eventually, startTestBroker } from '../support/broker.ts'
import { createAuthority } from '../support/certificates.ts'
import { startDaemon } from '../support/daemon.ts'
import { unless } from '../support/tools.ts'

describe('a wrong endpoint', { concurrency: true, skip: unless(findMinio() !== null, 'MinIO is not built') }, () => {
  const folder = scratch(after)
  const trusting = { AWS_CA_BUNDLE: join(folder, 'ca.crt') }
  const ports: Record<string, number> = {}
  const ends: (() => unknown)[] = []
  after(() => Promise.all(ends.map(end => end())))

  const open = (endpoint: string, variables = {}) =>
    openStore(
      's3://lake/dev',
      { ...realEnv, variables },
      {
        s3: {
          endpoint: endpoint.replace(/TLS|PLAIN|CLOSING|EXPIRED|PROXY/, name => String(ports[name])),
          credentials,
          region: 'us-east-1',
        },
      },
    )

  before(async () => {
    const authority = await createAuthority()
    const subject = [{ shortName: 'CN', value: 'minio' }] as const
    const issued = await authority.issue(subject)
    mkdirSync(join(folder, 'TLS'))
    writeFileSync(join(folder, 'TLS', 'public.crt'), issued.cert)
    writeFileSync(join(folder, 'TLS', 'private.key'), issued.key)
    writeFileSync(trusting.AWS_CA_BUNDLE, authority.cert)
    const env = {
      MINIO_ROOT_USER: credentials.accessKeyId,
      MINIO_ROOT_PASSWORD: credentials.secretAccessKey,
      MINIO_BROWSER: 'off',
      MINIO_UPDATE: 'off',
      HOME: folder,
    }
    for (const name of ['TLS', 'PLAIN']) {
      ports[name] = await freePort()
      const data = join(folder, `${name}-data`)
      mkdirSync(join(data, 'lake'), { recursive: true })
      const minio = startDaemon(
        [findMinio()!, 'server', '--quiet', '--certs-dir', join(folder, name), '--address', `127.0.0.1:${ports[name]}`, data],
        env,
      )
      ends.push(() => minio.kill())
    }
    for (const [name, certificate] of [
      ['CLOSING', issued],
      ['EXPIRED', await authority.issue(subject, { notAfter: new Date(Date.now() - 60_000) })],
    ] as const) {
      const server = createServer(certificate)
      await once(server.listen(0, '127.0.0.1'), 'listening')
      ports[name] = server.address().port
      ends.push(() => server.close())
    }
    // Like nginx by default, it puts the address of its target into Host.
    const proxy = createPlainServer((incoming, outgoing) => {
      const host = `127.0.0.1:${ports['PLAIN']}`
      const options = { method: incoming.method, path: incoming.url, headers: { ...incoming.headers, host } }
      incoming.pipe(request(`http://${host}`, options, answer => answer.pipe(outgoing.writeHead(answer.statusCode!, answer.headers))))
    })
    await once(proxy.listen(0, '127.0.0.1'), 'listening')
    ports['PROXY'] = proxy.address().port
    ends.push(() => proxy.close())
    for (const endpoint of ['https://127.0.0.1:TLS', 'http://127.0.0.1:PLAIN'])
      await eventually('MinIO', () =>
        open(endpoint, trusting).then(
          store => store.close().then(() => true),
          () => false,
        ),
      )
  })

  for (const [what, endpoint, variables, remedy] of [
    ['a private authority', 'https://127.0.0.1:TLS', {}, /set AWS_CA_BUNDLE to the PEM file/],
    ['an expired certificate', 'https://127.0.0.1:EXPIRED', trusting, /Renew the store's certificate/],
    ['http:// to a port with TLS', 'http://127.0.0.1:TLS', {}, /use https:\/\/ in AWS_ENDPOINT_URL/],
    ['http:// to a port with TLS that only closes', 'http://127.0.0.1:CLOSING', {}, /use https:\/\/ in AWS_ENDPOINT_URL/],
    ['https:// to a port without TLS', 'https://127.0.0.1:PLAIN', {}, /use http:\/\/ in AWS_ENDPOINT_URL/],
    ['the bucket in the path', 'http://127.0.0.1:PLAIN/lake', {}, /Remove the bucket name and any path from AWS_ENDPOINT_URL/],
    ['another path', 'https://127.0.0.1:TLS/browser/lake', trusting, /Remove the bucket name and any path from AWS_ENDPOINT_URL/],
    ['a proxy that changes Host', 'http://127.0.0.1:PROXY', {}, /AWS_SECRET_ACCESS_KEY.*proxy.*Host/],
  ] as const) {
    test(what, () =>
      assert.rejects(open(endpoint, variables), error => {
        assert.match(
          explain(error, { ...defaultConfig(), store: 's3://lake/dev' }, name => name)!,
          remedy,
        )
        assert.match(storeFailure(error, 's3://lake/dev').advice!, remedy, error.message)
        return true
      }),
    )
  }
})

test("a full MinIO's advice to delete objects is corrected", () => {
  const body = Buffer.from('<Error><Code>XMinioStorageFull</Code><Message>Please delete a few objects to proceed.</Message></Error>')
  assert.match(describeError({ status: 507, body, header: () => undefined }, 'us-east-1'), /add space.* none of the store/)
})

test('an advertised port on which nothing listens', async t => {
  const broker = await startTestBroker({ store: 'memory:', args: ['--advertise', `127.0.0.1:${await freePort()}`] })
  t.after(() => broker.stop())
  const remedy = `put the port ${broker.log.find(({ msg }) => msg === 'ready').kafka.split(':')[1]} into --advertise`
  await eventually('the warning', () => broker.log.some(({ msg }) => msg.includes(remedy)))
})
