/** Who may see what over HTTP, with the broker as it runs: users, ACLs, tokens, names and TLS. */
import assert from 'node:assert/strict'
import { get } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { get as getTls } from 'node:https'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import type { TestContext } from 'node:test'
import { loadConfig } from '../../src/config/load.ts'
import { hostCheck } from '../../src/http/gate/host-names.ts'
import { Metrics } from '../../src/metrics/metrics.ts'
import { openHttp } from '../../src/wiring/open-http.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { CreateAcls } from '../../protocol/messages/30-create-acls.ts'
import { eventually } from '../support/broker.ts'
import { createAuthority, folderWith } from '../support/certificates.ts'
import { useEmbeddedBroker } from '../api/embedded.ts'
import { createTopic, isError } from '../api/support.ts'
import { silentLogger } from '../support/silent-logger.ts'

type Headers = Readonly<Record<string, string>>
type Answer = { readonly status: number; readonly body: string; readonly headers: IncomingMessage['headers'] }

/** `fetch` does not let callers choose the header Host. */
async function ask(url: string, headers: Headers = {}, ca?: string): Promise<Answer> {
  const request = ca === undefined ? get(url, { headers }) : getTls(url, { headers, ca, agent: false })
  const [response] = (await once(request, 'response')) as [IncomingMessage]
  let body = ''
  for await (const chunk of response.setEncoding('utf8')) body += chunk as string
  return { status: response.statusCode!, body, headers: response.headers }
}

function login(user: string, password: string): Headers {
  return { authorization: `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}` }
}

async function open(
  t: TestContext,
  settings: Readonly<Record<string, string>>,
): Promise<{ readonly origin: string; readonly port: number }> {
  const flags = { '--http': '127.0.0.1:0', ...settings }
  const { config } = loadConfig({ flags, environment: {} })
  const source = { notReady: () => null, topics: () => [], elsewhere: () => [], topic: () => null, versions: async () => null }
  const metrics = new Metrics({ process: false })
  const http = await openHttp({ config, clock: realEnv.clock, log: silentLogger(), metrics, source, broker: () => null })
  assert.ok(http !== null)
  t.after(() => http.close())
  return { origin: `${config['http.tls'] ? 'https' : 'http'}://127.0.0.1:${http.address.port}`, port: http.address.port }
}

describe('with the users of the broker', () => {
  const authorizer = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'
  const users = ['--sasl-users', 'admin:admin-secret,alice:alice-secret']
  const subject = useEmbeddedBroker([
    '--http-auth',
    'basic',
    ...users,
    '--authorizer-class-name',
    authorizer,
    '--super-users',
    'User:admin;User:ANONYMOUS',
  ])

  test('ACLs decide what a user sees', async () => {
    const [own, foreign] = [await createTopic(subject.client), await createTopic(subject.client)]
    const creation = {
      resourceType: 2,
      resourceName: own.name,
      resourcePatternType: 3,
      principal: 'User:alice',
      host: '*',
      operation: 3,
      permissionType: 3,
    }
    isError((await subject.client.send(CreateAcls, 3, { creations: [creation] })).results[0]?.errorCode, 'NONE')
    const { http } = subject.broker
    const alice = login('alice', 'alice-secret')
    const seen = JSON.parse((await ask(`${http}/v1/topics`, alice)).body) as { readonly topics: readonly { readonly name: string }[] }
    assert.deepEqual(
      seen.topics.map(({ name }) => name),
      [own.name],
    )
    assert.equal((await ask(`${http}/v1/topics/${own.name}`, alice)).status, 200)
    const hidden = await ask(`${http}/v1/topics/${foreign.name}`, alice)
    const missing = await ask(`${http}/v1/topics/missing`, alice)
    assert.deepEqual([hidden.status, hidden.body.replace(foreign.name, 'missing')], [404, missing.body])
    assert.equal((await ask(`${http}/metrics`, alice)).status, 403)
    const admin = login('admin', 'admin-secret')
    assert.equal((await ask(`${http}/v1/topics/${foreign.name}`, admin)).status, 200)
    assert.equal((await ask(`${http}/metrics`, admin)).status, 200)
  })

  test('everybody else sees health only', async () => {
    const { http, log } = subject.broker
    const wrong = [
      {},
      login('alice', 'admin-secret'),
      login('nobody', 'x'),
      login('alice', ''),
      { authorization: 'Basic ???' },
      { authorization: 'Bearer x' },
    ]
    for (const headers of wrong) {
      for (const path of ['/v1/topics', '/metrics', '/v1/topics/x', '/nowhere', '/health/../metrics', '/health/nowhere']) {
        const { status, headers: answered } = await ask(http + path, headers)
        assert.equal(status, 401, `${path} with ${JSON.stringify(headers)}`)
        assert.equal(answered['www-authenticate'], 'Basic realm="bayou"')
      }
      assert.equal((await ask(`${http}/health/ready`, headers)).status, 200)
    }
    assert.ok(!JSON.stringify(log).includes('admin-secret'))
  })
})

test('a token shows everything, and metrics can be public', async t => {
  const token = 'a-token-of-the-test'
  const { origin } = await open(t, { '--http-auth': 'bearer', '--http-token': token, '--http-metrics-public': 'true' })
  assert.equal((await ask(`${origin}/v1/topics`, { authorization: `Bearer ${token}` })).status, 200)
  assert.equal((await ask(`${origin}/v1/topics`, { authorization: `Bearer ${token}x` })).status, 401)
  assert.equal((await ask(`${origin}/v1/topics`)).status, 401)
  assert.equal((await ask(`${origin}/metrics`)).status, 200)
})

test('a user who asks while the broker starts has to ask again', async t => {
  const { origin } = await open(t, { '--http-auth': 'basic' })
  const { status, headers } = await ask(`${origin}/v1/topics`, login('alice', 'x'))
  assert.deepEqual([status, headers['retry-after']], [503, '1'])
})

test('a web page cannot read the port through a name of its own', async t => {
  const { origin } = await open(t, { '--advertise': 'kafka.example.com:9092', '--http-hosts': 'metrics.example.com' })
  const status = async (host: string, path = '/v1/topics'): Promise<number> => (await ask(origin + path, { host })).status
  for (const host of [
    'evil.example.com',
    'evil.example.com:9644',
    '127.0.0.1.evil.example',
    'localhost.evil.example',
    'metrics.example.com.evil.example',
  ]) {
    assert.equal(await status(host), 421, host)
  }
  const own = [
    '127.0.0.1',
    'localhost:9644',
    '[::1]:9644',
    'bayou',
    'kafka.example.com:9644',
    'Metrics.Example.com',
    'metrics.example.com.',
  ]
  for (const host of own) assert.equal(await status(host), 200, host)
  assert.equal(await status('load-balancer.example.com', '/health/live'), 200)
  const { config } = loadConfig({ flags: { '--http-hosts': '*' }, environment: {} })
  assert.equal(hostCheck(config)('evil.example.com'), true)
})

test('a port that the operator has opened answers under every name, unless http.hosts lists some', () => {
  const check = (flags: Record<string, string>) => hostCheck(loadConfig({ flags, environment: {} }).config)('bayou.monitoring.example.com')
  for (const http of ['0.0.0.0:9644', '[::]:9644', '192.0.2.1:9644']) {
    assert.equal(check({ '--http': http }), true, http)
    assert.equal(check({ '--http': http, '--http-hosts': 'other.example.com' }), false, http)
  }
  for (const http of ['127.0.0.1:9644', 'localhost:9644', '[::1]:9644']) assert.equal(check({ '--http': http }), false, http)
})

test('the Services of the own Kubernetes namespace are names of the broker, and names that others can register are not', () => {
  const check = hostCheck(loadConfig({ flags: { '--advertise': 'b-0.b-headless.dev.svc.k8s.example:9092' }, environment: {} }).config)
  for (const name of ['b.dev.svc', 'B.dev.svc.k8s.example.:9644', 'b-1.b-headless.dev.svc']) assert.equal(check(name), true, name)
  for (const name of ['b.dev', 'b.dev.svc.evil.example', 'b.dev.svc.k8s', 'b.other-dev.svc', 'b.k8s.example'])
    assert.equal(check(name), false, name)
  const flags = { '--advertise': 'b-0.b-headless.dev.svc:9092', '--http-hosts': 'only.example' }
  assert.equal(hostCheck(loadConfig({ flags, environment: {} }).config)('b.dev.svc'), false)
})

test('a client that holds many connections does not keep out others', async t => {
  const { origin, port } = await open(t, {})
  const sockets = Array.from({ length: 101 }, () => connect({ host: '127.0.0.1', port, localAddress: '127.0.0.2' }))
  t.after(() => sockets.forEach(socket => socket.destroy()))
  const closed = sockets.map(socket => once(socket.on('error', () => undefined).resume(), 'close'))
  await Promise.race(closed)
  assert.equal((await ask(`${origin}/health/live`)).status, 200)
  assert.equal(sockets.filter(socket => socket.closed).length, 1)
})

test('TLS, also with a renewed certificate', async t => {
  const authority = await createAuthority()
  const [first, second] = [
    await authority.issue([{ shortName: 'CN', value: 'first' }]),
    await authority.issue([{ shortName: 'CN', value: 'second' }]),
  ]
  const folder = await folderWith(t, { 'http.pem': `${first.cert}\n${first.key}` })
  const { origin, port } = await open(t, { '--http-tls': 'true', '--ssl-keystore-location': join(folder, 'http.pem') })
  assert.equal((await ask(`${origin}/v1/topics`, {}, authority.cert)).status, 200)
  await assert.rejects(ask(`http://127.0.0.1:${port}/v1/topics`))
  const subject = async (): Promise<string> => {
    const request = getTls(`${origin}/health/live`, { ca: authority.cert, agent: false })
    const [response] = (await once(request, 'response')) as [
      IncomingMessage & { readonly socket: { getPeerCertificate(): { readonly subject: { readonly CN: string } } } },
    ]
    const { CN } = response.socket.getPeerCertificate().subject
    response.resume()
    return CN
  }
  assert.equal(await subject(), 'first')
  await writeFile(join(folder, 'http.pem'), `${second.cert}\n${second.key}`)
  await eventually('the new certificate is in use', async () => (await subject()) === 'second')
})

test('a token is needed for its kind of authentication', () => {
  assert.throws(() => loadConfig({ flags: { '--http-auth': 'bearer' }, environment: {} }), /http\.token/)
  assert.throws(() => loadConfig({ flags: { '--http-auth': 'bearer', '--http-token': 'too short' }, environment: {} }), {
    message: /^(?!.*too short).*http\.token/s,
  })
})
