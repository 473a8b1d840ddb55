/** What a proxy answers in the place of the store is an outage, for every method and service. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { test } from 'node:test'
import { credentials, variablesFor } from '../../scripts/s3-bucket.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { openBucket } from '../../storage/objects/open-store.ts'
import { startAzureMock } from './mocks/azure.ts'
import { startGcsMock } from './mocks/gcs.ts'
import { startS3Mock } from './mocks/s3.ts'
import { azureVariables } from './servers.ts'

const body = [Buffer.from('bytes')]
const [html, plain, json] = ['text/html; charset=utf-8', 'text/plain', 'application/json'].map(type => ({ 'content-type': type }))
const ofFile = { etag: '"5f3e-264"', 'last-modified': new Date(0).toUTCString() }
const page = '<!doctype html><html><body>Sign in</body></html>'

const answers = {
  'an ingress without a route': [404, '404 page not found\n', plain],
  'an empty 404': [404],
  "a web server's 404": [404, page, html],
  "a gateway's 404": [404, '{"error":"Not Found","status":404}', json],
  'a sign-in page': [200, page, { ...html, ...ofFile }],
  'a part of a sign-in page': [206, '<!do', { ...html, ...ofFile, 'content-range': 'bytes 0-3/48' }],
  'a range beyond a sign-in page': [416, page, html],
  'a notice as text': [200, 'Back soon', plain],
  'a notice as JSON': [200, '{"status":"maintenance"}', json],
  'an empty 200': [200],
  'a redirect': [302, '', { location: 'http://127.0.0.1:1/sign-in' }],
  'a permanent redirect': [308, 'Permanent Redirect', { ...plain, location: 'https://127.0.0.1:1/' }],
  'a demand to sign in': [401, 'Unauthorized', plain],
  "a firewall's refusal": [403, page, html],
  'a refused method': [405, page, html],
  'an unknown method': [501, page, html],
}

const services = {
  S3: [() => startS3Mock(), 's3', variablesFor],
  'R2, without request ids': [() => startS3Mock({ lacksRequestIds: true }), 's3', variablesFor],
  GCS: [startGcsMock, 'gs', endpoint => ({ STORAGE_EMULATOR_HOST: endpoint })],
  Azure: [startAzureMock, 'az', azureVariables],
}

async function open(t, scheme, variables, endpoint) {
  const store = await openBucket(`${scheme}://bayou/p`, { ...realEnv, variables }, { s3: { credentials, region: 'us-east-1', endpoint } })
  t.after(() => store.close())
  return store
}

for (const [name, [start, scheme, variablesOf]] of Object.entries(services)) {
  test(`${name}: no answer of a proxy counts as the store's`, async t => {
    const mock = await start()
    t.after(() => mock.close())
    const store = await open(t, scheme, variablesOf(mock.endpoint), mock.endpoint)
    const id = await store.multipart('large', { kind: 'begin' })
    const tag = await store.multipart('large', { kind: 'part', id, index: 0, body })
    const calls = {
      put: () => store.put('a', body),
      create: () => store.putIfAbsent('b', body).then(outcome => (outcome.kind === 'unknown' ? Promise.reject(outcome.cause) : outcome)),
      get: () => store.get('a'),
      range: () => store.getRange('a', 0, 4),
      head: () => store.head('a'),
      list: () => store.list(''),
      delete: () => store.delete(['b']),
      part: () => store.multipart('large', { kind: 'part', id, index: 0, body }),
      complete: () => store.multipart('large', { kind: 'complete', id, tags: [tag] }),
      abort: () => store.multipart('large', { kind: 'abort', id }),
    }
    for (const call of Object.values(calls)) await call()
    for (const [what, answer] of Object.entries(answers)) {
      mock.proxyReply = answer
      for (const [method, call] of Object.entries(calls)) await assert.rejects(call(), { kind: 'unavailable' }, `${method}: ${what}`)
      const [{ rules }] = await store.deletionRules(['lanes/'])
      assert.ok('problem' in rules, `the rules of the bucket: ${what}`)
    }
    mock.proxyReply = null
    assert.deepEqual([await store.get('c'), await store.getRange('c', 0, 1), await store.head('c')], [null, null, null])
    assert.equal((await store.getRange('a', 9, 10)).length, 0)
  })
}

for (const [name, [start, scheme, variablesOf]] of Object.entries(services)) {
  test(`${name}: a success without its documented proof counts for nothing, even as the first answer and with a request id`, async t => {
    const mock = await start()
    t.after(() => mock.close())
    const store = await open(t, scheme, variablesOf(mock.endpoint), mock.endpoint)
    const id = await store.multipart('large', { kind: 'begin' })
    const writes = {
      put: () => store.put('a', body),
      create: () => store.putIfAbsent('b', body).then(outcome => (outcome.kind === 'unknown' ? Promise.reject(outcome.cause) : outcome)),
      part: () => store.multipart('large', { kind: 'part', id, index: 0, body }),
      complete: () => store.multipart('large', { kind: 'complete', id, tags: ['tag'] }),
      abort: () => store.multipart('large', { kind: 'abort', id }),
      delete: () => store.delete(['b']),
      // Azure has no request for the beginning.
      ...(scheme !== 'az' && { begin: () => store.multipart('other', { kind: 'begin' }) }),
    }
    const reads = {
      get: () => store.get('a'),
      range: () => store.getRange('a', 0, 4),
      head: () => store.head('a'),
      list: () => store.list(''),
    }
    for (const status of [200, 201]) {
      for (const content of ['', '<CompleteMultipartUploadResult/>', '{"name":"p/a"}']) {
        mock.rule = () => [status, content, { 'x-amz-request-id': '1', etag: '' }]
        for (const [method, call] of Object.entries({ ...writes, ...reads }))
          await assert.rejects(call(), { kind: 'unavailable' }, `${method}: ${status} ${content}`)
      }
    }
    mock.rule = () => undefined
    await store.put('empty', [])
    assert.deepEqual([(await store.get('empty')).length, (await store.head('empty')).bytes], [0, 0])
    assert.deepEqual(await store.list('none/'), [])
  })
}

test('a static file of a proxy is no object of a store that sends request ids', async t => {
  const mock = await startS3Mock()
  t.after(() => mock.close())
  const store = await open(t, 's3', {}, mock.endpoint)
  await store.put('a', body)
  await store.get('a')
  mock.proxyReply = [200, 'Back soon', { ...plain, ...ofFile }]
  await assert.rejects(store.get('a'), { kind: 'unavailable', message: /a proxy or another server has answered/ })
})

test('a proxy may begin to hide request ids, but its own answers still count for nothing', async t => {
  const mock = await startS3Mock()
  t.after(() => mock.close())
  const store = await open(t, 's3', {}, mock.endpoint)
  const calls = [() => store.put('a', body), () => store.get('a'), () => store.head('a')]
  for (const call of calls) await call()
  mock.ownHeaders = {}
  let requests = 0
  mock.rule = () => void requests++
  for (const call of calls) await call()
  assert.deepEqual(await store.putIfAbsent('b', body), { kind: 'created' })
  assert.equal(requests, 5)
  assert.equal(await store.get('c'), null)
  for (const [what, answer] of Object.entries(answers)) {
    mock.proxyReply = answer
    for (const call of calls) await assert.rejects(call(), { kind: 'unavailable' }, what)
  }
})

test('a missing object of S3 costs one request', async t => {
  const mock = await startS3Mock()
  t.after(() => mock.close())
  const store = await open(t, 's3', {}, mock.endpoint)
  const methods = []
  mock.rule = ({ method }) => void methods.push(method)
  assert.deepEqual([await store.head('a'), await store.get('a')], [null, null])
  assert.deepEqual(methods, ['HEAD', 'GET'])
})

test('a body that a proxy has cut off is no object', async t => {
  const listing = '<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>'
  let reply = `200 OK\r\n\r\n${listing}`
  const server = createServer(socket => socket.on('error', () => {}).once('data', () => socket.end(`HTTP/1.1 ${reply}`)))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close())
  const store = await open(t, 's3', {}, `http://127.0.0.1:${server.address().port}`)
  const head = 'x-amz-request-id: 1\r\netag: "1"\r\nconnection: close'
  for (reply of [
    `200 OK\r\n${head}\r\n\r\nhal`,
    `200 OK\r\n${head}\r\ntransfer-encoding: chunked\r\n\r\n3\r\nhal\r\n`,
    `206 Partial Content\r\n${head}\r\ncontent-range: bytes 0-7/8\r\ncontent-length: 3\r\n\r\nhal`,
  ])
    await assert.rejects(store.getRange('a', 0, 8), { kind: 'unavailable' }, reply)
  reply = `200 OK\r\n${head}\r\n\r\n<DeleteResult>`
  await assert.rejects(store.delete(['a']), { kind: 'unavailable' })
  reply = `200 OK\r\n${head}\r\n\r\n<?xml version="1.0"?>\n<DeleteResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/"/>`
  await store.delete(['a'])
})
