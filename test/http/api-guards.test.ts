/** Who may use the API at all, and what it does with requests that are malformed or too large. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { request } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { connect } from 'node:net'
import { json, text } from 'node:stream/consumers'
import { test } from 'node:test'
import { permissionOf } from '../../src/callers/permission.ts'
import { routes } from '../../src/contract/routes.ts'
import { defaultConfig } from '../../src/config/settings.ts'
import { apiHostCheck } from '../../src/http/gate/host-names.ts'
import { bodyValuesMax, parseBody } from '../../src/http/json-body.ts'
import { apiAt, newTopic, refused, startCluster, urlOf } from '../admin/support.ts'
import { fc } from '../support/fast-check.ts'
import { firstSeed } from '../support/seeds.ts'

const url = urlOf((await startCluster(1)).brokers[0]!)
const topic = await newTopic(apiAt(url))
const asJson = { 'content-type': 'application/json' }
const open = { http: { host: '0.0.0.0', port: 9644 } }

/** Returns the status and the code of the error. `fetch` does not let callers choose Host. */
async function ask(line: string, headers: Record<string, string> = {}, body?: string | Buffer): Promise<string> {
  const [method, path] = line.split(' ')
  const sent = request(`${url}/api/v1${path}`, { method: method!, headers, agent: false }).end(body)
  const [response] = (await once(sent, 'response')) as [IncomingMessage]
  assert.equal(response.headers['access-control-allow-origin'], undefined)
  return `${response.statusCode} ${((await json(response)) as { code?: string }).code ?? ''}`.trim()
}

test('an upgrade opens nothing: records and changes need a local client, authentication or the setting', () => {
  const allowed = (settings: Parameters<typeof defaultConfig>[0], isProxied = false) =>
    permissionOf(defaultConfig(settings), isProxied ? 'proxied' : 'direct').exposures.join()
  assert.equal(allowed({}), 'view,records,change')
  assert.equal(allowed({}, true), 'view')
  assert.equal(allowed(open), 'view')
  assert.equal(allowed({ listeners: 'SASL_PLAINTEXT://127.0.0.1:9092' }), 'view')
  assert.equal(allowed({ listeners: 'SSL://127.0.0.1:9092', 'ssl.client.auth': 'required' }), 'view')
  assert.equal(allowed({ ...open, 'http.auth': 'basic' }), 'view,records,change')
  assert.equal(allowed({ ...open, 'http.api': 'read' }), 'view,records')
  assert.equal(allowed({ ...open, 'http.api': 'write' }), 'view,records,change')
  assert.equal(allowed({ 'http.auth': 'basic', 'http.api': 'off' }), '')
})

test('a client that may only view is refused every route for records and changes, with the setting to change', async () => {
  const proxied = apiAt(url, { 'x-forwarded-for': '192.0.2.1' })
  const onlyView = ['POST /topic-sizes', 'POST /topic-summaries', 'POST /subject-summaries', 'POST /schemas/:schema/encodings']
  for (const [key, { exposes }] of Object.entries(routes)) {
    if (['POST /sql', 'POST /sql/export', 'POST /derived-topic-trials'].includes(key) || key.endsWith('/erasures/preview'))
      assert.equal(exposes, 'records')
    else if (!key.startsWith('GET') && !onlyView.includes(key)) assert.equal(exposes, 'change', key)
    if (exposes !== 'view') await refused(proxied.call(key as 'GET /topics/:topic', { topic }), 403, 'API_NOT_ALLOWED', /http\.api/)
    else assert.ok(!key.includes('/records'), key)
  }
  const { mayChange, mayReadRecords } = await proxied.call('GET /session', {})
  assert.deepEqual([mayChange, mayReadRecords], [false, false])
  assert.equal((await proxied.call('GET /topics/:topic', { topic })).name, topic)
})

test('pages of other origins can neither read nor change', async () => {
  const foreign = [
    { origin: 'https://other.example' },
    { origin: 'null' },
    { origin: 'http://127.0.0.1:1' },
    { 'sec-fetch-site': 'cross-site' },
    { 'sec-fetch-site': 'same-site' },
  ]
  for (const headers of foreign as Record<string, string>[])
    for (const line of [`GET /topics/${topic}/records`, `DELETE /topics/${topic}`, 'OPTIONS /topics'])
      assert.equal(await ask(line, headers), '403 OTHER_ORIGIN')
  for (const type of ['text/plain', 'application/x-www-form-urlencoded', 'text/plain; application/json'])
    assert.equal(await ask('POST /topics', { 'content-type': type }, '{"name":"x"}'), '415 NOT_JSON')
  assert.equal(await ask('GET /topics', { host: 'other.example' }), '421 UNKNOWN_HOST')
  assert.equal(await ask(`GET /topics/${topic}`, { origin: url }), '200')
  assert.equal(await ask(`GET /topics/${topic}`, { origin: 'https://proxy.example', 'sec-fetch-site': 'same-origin' }), '200')
  assert.equal(apiHostCheck(defaultConfig(open))('other.example'), false)
  assert.equal(apiHostCheck(defaultConfig({ ...open, 'http.hosts': 'kafka.example' }))('kafka.example:9644'), true)
})

test('bad input is refused with a reason', async () => {
  const records = `/topics/${topic}/records`
  for (const query of [
    'limit=0',
    'limit=10001',
    'limit=1.5',
    'offset=-1',
    'offset=1e3',
    'limt=1',
    'limit=1&limit=2',
    'time=2026-01-01T00:00',
    'cursor=0',
    'topic=other',
    'constructor=1',
  ])
    assert.equal(await ask(`GET ${records}?${query}`), '400 INVALID_INPUT', query)
  const bodies = [
    '',
    '{',
    'null',
    '[]',
    '{"records":[{}]}',
    '{"records":[{"value":1}]}',
    '{"records":[{"value":{"base64":"*"}}]}',
    Buffer.from('{"records":[{"value":"\xff"}]}', 'latin1'),
  ]
  for (const body of bodies) assert.equal(await ask(`POST ${records}`, asJson, body), '400 INVALID_INPUT', String(body))
  assert.equal(await ask(`POST ${records}`, asJson, '{"records":[]}'), '200')
  assert.equal(await ask(`POST ${records}`, asJson, '\uFEFF{"records":\r\n[{"value":"a"}]}'), '200')
  assert.equal(await ask(`POST ${records}`, asJson, `{"records":[${'0,'.repeat(bodyValuesMax)}0]}`), '413 BODY_TOO_LARGE')
  assert.equal(await ask(`POST ${records}`, { ...asJson, 'content-length': '9000000' }), '413 BODY_TOO_LARGE')
  assert.equal(await ask(`GET /groups/${'g'.repeat(40_000)}`), '400 INVALID_INPUT')
  assert.match(await ask('GET /groups/%ff'), /^400/)
  assert.equal(await ask('GET /nothing'), '404 NO_SUCH_ROUTE')
  assert.equal(await ask('DELETE /topics'), '405 METHOD_NOT_ALLOWED')
})

test('commas and brackets within strings do not count as values', async () => {
  const many = ',[{'.repeat(bodyValuesMax / 2)
  const property = fc.property(fc.string({ unit: fc.constantFrom('"', '\\', 'é', ',') }), text => {
    assert.deepEqual(parseBody(Buffer.from(JSON.stringify([text, many]))), [text, many])
  })
  await fc.assert(property, { seed: firstSeed + 24, numRuns: 30 })
})

test('a token for monitoring is no way around the authentication of the Kafka listeners', () => {
  const secured = { 'http.auth': 'bearer', listeners: 'SASL_PLAINTEXT://127.0.0.1:9092' } as const
  const exposures = (settings: object) => permissionOf(defaultConfig({ ...secured, ...settings }), 'direct').exposures.join()
  assert.equal(exposures({}), 'view')
  assert.equal(exposures({ 'http.api': 'read' }), 'view,records')
  assert.equal(exposures({ listeners: '' }), 'view,records,change')
  assert.equal(exposures({ 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' }), 'view,records,change')
})

test('a client that sends its whole body before it reads gets the refusal', async () => {
  const { hostname, port, host } = new URL(url)
  const body = Buffer.alloc(30_000_000, ' ')
  for (const [type, length, status] of [
    ['application/json', `content-length: ${body.length}\r\n\r\n`, 413],
    ['application/json', `transfer-encoding: chunked\r\n\r\n${body.length.toString(16)}\r\n`, 413],
    ['text/plain', `content-length: ${body.length}\r\n\r\n`, 415],
  ] as const) {
    const socket = connect(Number(port), hostname).pause()
    socket.write(
      `POST /api/v1/topics/${topic}/records HTTP/1.1\r\nhost: ${host}\r\nconnection: close\r\ncontent-type: ${type}\r\n${length}`,
    )
    assert.ifError(await new Promise(resolve => socket.write(body, resolve)))
    assert.match(await text(socket), new RegExp(`^HTTP/1.1 ${status} `))
  }
})
